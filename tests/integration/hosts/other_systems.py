"""Other Debian systems in a folder, from the mirror that this machine's apt uses."""
import os
import pathlib
import shutil
import subprocess
import tempfile
import unittest

from cluster import ROOT
from releases import call

KEYS = "/usr/share/keyrings/debian-archive-keyring.gpg"


def require(*programs: str) -> None:
    for program in programs:
        if not shutil.which(program):
            raise unittest.SkipTest(f"{program} is not installed: deploy/install-packages night")


def packages_of(section: str) -> list[str]:
    lines = (ROOT / "deploy" / "packages.txt").read_text().splitlines()
    return [line.split()[1] for line in lines if line.startswith(f"{section} ")]


def mirror() -> str:
    mirrors = subprocess.run(
        ["apt-get", "indextargets", "--format", "$(REPO_URI)", "Label: Debian"],
        capture_output=True, text=True, check=False).stdout.split()
    if not mirrors:
        raise unittest.SkipTest("apt knows no mirror of Debian here")
    return mirrors[0]


def make_system(folder: pathlib.Path, suite: str, *options: str) -> None:
    """`options` are those of mmdebstrap. Skips the test where that is not possible."""
    require("mmdebstrap")
    if os.geteuid() != 0:
        raise unittest.SkipTest("only root can make another system")
    call("mmdebstrap", *options, suite, folder, mirror())


def fetch_source(suite: str, package: str, folder: pathlib.Path) -> None:
    """Downloads a package's source archives, and leaves this machine's package lists alone."""
    folder.mkdir(parents=True)
    with tempfile.TemporaryDirectory() as work:
        pathlib.Path(work, "sources").write_text(
            f"deb-src [signed-by={KEYS}] {mirror()} {suite} main\n", encoding="utf-8")
        os.mkdir(f"{work}/lists")
        options = [f"-o{option}" for option in (
            f"Dir::Etc::SourceList={work}/sources", "Dir::Etc::SourceParts=-",
            f"Dir::State::Lists={work}/lists", f"Dir::Cache={work}", "APT::Sandbox::User=root")]
        call("apt-get", *options, "update")
        call("env", "-C", folder, "apt-get", *options, "source", "--download-only", package)
