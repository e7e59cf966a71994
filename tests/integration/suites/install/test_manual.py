#!/usr/bin/env python3
# labels: integration night
"""The operators' pages are typed as they stand, on machines that by-hand.md has set up from the
packages. test_manual_archive.py does the same with the archive."""
import pathlib
import re
import unittest

from hosts.sites import Installed
from manual import operating
from manual.pages import DOCS, block, blocks_of

# These pages have tests of their own, or are about building.
OTHER_PAGES = {"by-hand", "containers-by-hand", "joining", "destination", "recovery",
               "backup", "command", "containers", "etcd", "import", "install", "mirror", "release",
               "monitoring", "verify"}
# These files type the blocks of all other pages.
TYPISTS = ("manual/operating.py", "hosts/sites.py", "suites/install/test_manual.py",
           "suites/install/test_manual_archive.py", "suites/install/test_upgrade_packages.py")
# A machine made of namespaces has no disks, no keys for gpg, and no sources.
NOT_TYPED = ("cryptsetup", "gpg --encrypt", "deploy/build-programs")
# test_five_commands.py types the commands for the operator's computer.
OVER_SSH = "ssh root@"


class Blocks(unittest.TestCase):
    def test_no_block_is_left_out(self):
        typed = re.findall(r'block\("([\w-]+)", "([^"]+)"\)', "".join(
            (pathlib.Path(__file__).parents[2] / name).read_text() for name in TYPISTS))
        for page in {path.stem for path in DOCS.rglob("*.md")} - OTHER_PAGES:
            known = [*NOT_TYPED, OVER_SSH, *(words for name, words in typed if name == page)]
            for text in blocks_of(page):
                self.assertTrue(any(words in text for words in known), f"{page}.md: {text}")


class Changing(operating.Changing):
    pass


class Upgrading(Installed):
    def test_with_a_full_stop(self) -> None:
        self.lay_packages(self.next_release)
        for command in block("upgrade", "systemctl stop").splitlines():
            for number in range(3):
                self.type(number, command)
        self.assert_nothing_is_lost()


class Guarding(operating.Guarding):
    pass


class Repairing(operating.Repairing):
    pass


if __name__ == "__main__":
    unittest.main()
