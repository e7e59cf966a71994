#!/usr/bin/env python3
# labels: integration night
"""by-hand.md and the other operators' pages are typed on machines that have the archive, with the
commands of packages.md in the place of each `apt install`."""
import unittest

from hosts.sites import FromArchive
from manual import operating
from manual.pages import block


class Installing(FromArchive):
    def test_every_command(self):
        self.lay_packages(self.first_release)
        self.assertIn("Logs and data", self.type(3, block("packages", "quorate try")))
        self.type(3, "quorate-*/bin/quorate try stop")
        for heading, _ in self.follow_page():
            if heading.startswith("The tutorial"):
                for number in range(3):
                    self.type(number, block("packages", "daemon-reload")
                              + block("upgrade", "--may-stop").splitlines()[-1])
            if heading.startswith("Prepare"):
                self.machines[2].switch_off()
        self.assertEqual(self.type(3, "quorate get --level all default/colour"), "blue")
        self.type(1, "systemctl start quorate-backup && systemctl is-enabled quorate-node")


class Changing(FromArchive, operating.Changing):
    pass


class Guarding(FromArchive, operating.Guarding):
    pass


class Repairing(FromArchive, operating.Repairing):
    pass


if __name__ == "__main__":
    unittest.main()
