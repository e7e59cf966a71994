"""The programs of former releases, built from the history of this repository."""
import fcntl
import os
import pathlib
import shutil
import subprocess

from cluster import BIN, ROOT

# Commits.
FIRST, SECOND, THIRD, FOURTH = "ad14f02", "626bc63", "d9a1bc9", "91574d1"
FIFTH = "7f2dc95"  # 0.2.0
SIXTH = "65c06d0"  # 0.3.0
SEVENTH = "c35f6f0"  # 0.4.0
EIGHTH = "d7d6891"  # 0.4.1
NINTH = "02873f1"  # 0.5.0
PROGRAMS = ("quorate-node", "quorate-proxy")


def why_impossible(release: str = FIRST) -> str:
    """What keeps them from being built; "" if nothing does."""
    found = subprocess.run(["git", "-C", ROOT, "cat-file", "-e", f"{release}^{{commit}}"],
                           capture_output=True, check=False)
    if found.returncode == 0:
        return ""
    return (f"git does not know the release {release} here: that takes the whole history "
            "(git fetch --unshallow)")


def call(*command: str | pathlib.Path, **environment: str) -> str:
    """What it prints."""
    run = subprocess.run(command, check=False, text=True, env={**os.environ, **environment},
                         stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    if run.returncode != 0:
        raise AssertionError(f"{command}\n{run.stdout[-3000:]}")
    return run.stdout


def compile_in(folder: pathlib.Path, sources: pathlib.Path, options: list[str],
               targets: tuple[str, ...] = PROGRAMS, **environment: str) -> None:
    """Quickly: with little optimisation, and none across files."""
    launcher = ["-DCMAKE_C_COMPILER_LAUNCHER=ccache"] if shutil.which("ccache") else []
    call("cmake", "-G", "Ninja", "-S", sources, "-B", folder, "-DCMAKE_BUILD_TYPE=RelWithDebInfo",
         "-DCMAKE_C_FLAGS_RELWITHDEBINFO=-O1", *launcher, *options, **environment)
    call("ninja", "-C", folder, *targets)


def build(release: str = FIRST, optimised: bool = False) -> pathlib.Path:
    """The folder with the two programs, which is made once for each build folder."""
    name = "first-release" if release == FIRST else f"release-{release}"
    folder = BIN / (f"{name}-optimised" if optimised else name)
    folder.mkdir(exist_ok=True)
    with open(folder / "lock", "w", encoding="utf-8") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)  # several tests may want them at once
        if all((folder / program).exists() for program in PROGRAMS):
            return folder
        sources = folder / "sources"
        sources.mkdir(parents=True, exist_ok=True)
        archive = folder / "sources.tar"
        call("git", "-C", ROOT, "archive", "--output", archive, release)
        call("tar", "-xf", archive, "-C", sources)
        # They know neither the warnings of later compilers nor later releases of RocksDB.
        compile_in(folder, sources,
                   ["-DQUO_TESTS=OFF", "-DCMAKE_C_FLAGS=-w", "-DQUO_OTHER_LIBRARIES=ON",
                    "-DCMAKE_BUILD_TYPE=Release" if optimised
                    else "-DCMAKE_C_FLAGS_RELWITHDEBINFO=-O0"])
    return folder
