"""Other Debian systems in a folder, from the mirror that this machine's apt uses."""
import os
import pathlib
import shutil
import subprocess
import unittest

from cluster import ROOT
from releases import call


def require(*programs: str) -> None:
    for program in programs:
        if not shutil.which(program):
            raise unittest.SkipTest(f"{program} is not installed: deploy/install-packages night")


def packages_of(section: str) -> list[str]:
    lines = (ROOT / "deploy" / "packages.txt").read_text().splitlines()
    return [line.split()[1] for line in lines if line.startswith(f"{section} ")]


def make_system(folder: pathlib.Path, suite: str, *options: str) -> None:
    """`options` are those of mmdebstrap. Skips the test where that is not possible."""
    require("mmdebstrap")
    if os.geteuid() != 0:
        raise unittest.SkipTest("only root can make another system")
    mirrors = subprocess.run(
        ["apt-get", "indextargets", "--format", "$(REPO_URI)", "Label: Debian"],
        capture_output=True, text=True, check=False).stdout.split()
    if not mirrors:
        raise unittest.SkipTest("apt knows no mirror of Debian here")
    call("mmdebstrap", *options, suite, folder, mirrors[0])
