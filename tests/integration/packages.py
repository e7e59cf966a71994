"""Makes the archive and the Debian packages of a build."""
import os
import pathlib
import re
import shutil
from typing import Callable

from cluster import BIN, ROOT
from releases import call


def make_archive(folder):
    return pathlib.Path(call(ROOT / "deploy" / "package", "--archive", "--build", BIN, folder)
                        .splitlines()[-1])


def make_packages(sources: pathlib.Path, build: pathlib.Path, folder: pathlib.Path) -> None:
    # Debian's python3 begins quicker than another that may come first.
    call(sources / "deploy" / "package", "--build", build, folder,
         PATH=f"/usr/bin:{os.environ['PATH']}", DPKG_DEB_COMPRESSOR_TYPE="none")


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
