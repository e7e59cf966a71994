"""Makes the archive and the Debian packages of a build."""
import fcntl
import pathlib
import re
import shutil
from typing import Callable

from cluster import BIN, ROOT
from releases import PROGRAMS, call


def _describe_inputs(sources: pathlib.Path, build: pathlib.Path) -> str:
    """The result changes whenever a file that can get into a package does."""
    paths = [*sources.glob("*.md"), sources / "LICENSE", *(build / name for name in PROGRAMS),
             *(path for part in ("api", "deploy") for path in (sources / part).rglob("*"))]
    return "".join(f"{path} {path.stat().st_size} {path.stat().st_mtime_ns}\n"
                   for path in sorted(paths) if path.is_file() and path.suffix != ".pyc")


def _package(sources: pathlib.Path, build: pathlib.Path, folder: pathlib.Path,
             *options: str) -> list[pathlib.Path]:
    """Packaging takes 20 seconds of a processor and several tests need it, so the build folder
    keeps the result. Returns the copies that this call has put into `folder`."""
    # The name shows that deploy/package copes with a quote and a space.
    kept = build / "the tests' packages" / ("archive" if "--archive" in options else "packages")
    note, inputs = kept.with_suffix(".inputs"), _describe_inputs(sources, build)
    kept.parent.mkdir(exist_ok=True)
    with open(kept.with_suffix(".lock"), "w", encoding="utf-8") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not note.exists() or note.read_text(encoding="utf-8") != inputs:
            note.unlink(missing_ok=True)
            shutil.rmtree(kept, ignore_errors=True)
            call(sources / "deploy" / "package", *options, "--build", build, kept,
                 DPKG_DEB_COMPRESSOR_TYPE="none")
            note.write_text(inputs, encoding="utf-8")
        folder.mkdir(parents=True, exist_ok=True)
        return [pathlib.Path(shutil.copy(path, folder)) for path in kept.iterdir()]


def make_archive(folder: pathlib.Path) -> pathlib.Path:
    archive, = _package(ROOT, BIN, folder, "--archive")
    return archive


def make_packages(sources: pathlib.Path, build: pathlib.Path, folder: pathlib.Path) -> None:
    _package(sources, build, folder)


def repack(packages: pathlib.Path, folder: pathlib.Path,
           change: Callable[[pathlib.Path], None]) -> None:
    """The same packages in another folder, with what `change` makes of their files."""
    folder.mkdir()
    for package in packages.glob("*.deb"):
        tree = folder / "tree"
        call("dpkg-deb", "--raw-extract", package, tree)
        change(tree)
        call("dpkg-deb", "--root-owner-group", "-Znone", "--build", tree, folder / package.name)
        shutil.rmtree(tree)


def as_first_release(tree: pathlib.Path) -> None:
    """Settings belonged to the packages, so that dpkg looked after them."""
    for settings in sorted((tree / "usr/share/quorate").glob("*.conf")):
        (tree / "etc/quorate").mkdir(parents=True)
        settings.rename(tree / "etc/quorate" / settings.name)
        (tree / "DEBIAN/conffiles").write_text(f"/etc/quorate/{settings.name}\n")


def as_next_release(tree: pathlib.Path) -> None:
    """A higher version, with other settings than the release before."""
    control = tree / "DEBIAN" / "control"
    control.write_text(re.sub(r"(?m)^(Version: .*)$", r"\1.1", control.read_text()))
    for settings in tree.rglob("quorate/*.conf"):
        settings.write_text(settings.read_text() + "# The next release.\n")
