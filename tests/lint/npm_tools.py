"""Linters from npm's registry, each in the version that its package-lock.json names."""
import fcntl
import hashlib
import pathlib
import shutil
import subprocess

from cache import cache_folder
from tree import CannotRun

LOCK = "package-lock.json"


def install(source: pathlib.Path) -> pathlib.Path:
    """The folder with the linters that `source` names; raises CannotRun if it cannot get them."""
    if not shutil.which("npm"):
        raise CannotRun("npm is missing: it comes with Node.js")
    folder = cache_folder("npm") / hashlib.sha256((source / LOCK).read_bytes()).hexdigest()[:16]
    folder.mkdir(parents=True, exist_ok=True)
    with open(folder / "lock", "w", encoding="utf-8") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)  # another checkout may be at it
        if not (folder / "installed").exists():
            _fetch(source, folder)
            (folder / "installed").touch()
    return folder


def _fetch(source: pathlib.Path, folder: pathlib.Path) -> None:
    for name in ("package.json", LOCK):
        shutil.copy(source / name, folder)
    for _ in range(3):  # npm itself breaks off now and then
        run = subprocess.run(["npm", "ci", "--ignore-scripts", "--no-audit", "--no-fund",
                              "--fetch-retries=1"], cwd=folder, capture_output=True, text=True,
                             check=False)
        if run.returncode == 0:
            return
    raise CannotRun(f"npm could not fetch the linters of {source} from its registry:\n{run.stderr}")
