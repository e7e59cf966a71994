#!/usr/bin/env python3
# labels: integration night
"""by-hand.md and the other operators' pages are typed on machines that have the archive, with the
commands of packages.md in the place of each `apt install`."""
import unittest

import operating
from machines import why_impossible
from own_network import outside, run_inside
from pages import block
from sites import FromArchive


@outside
class Outside(unittest.TestCase):
    def test_in_a_network_of_their_own(self):
        if why_impossible():
            self.skipTest(why_impossible())
        run_inside(self, __file__, "ip link set lo up\n")


class Installing(FromArchive):
    def test_every_command(self):
        self.lay_packages(self.first_release)
        self.assertIn("Logs and data", self.type(3, block("packages", "quorate try")))
        self.type(3, "quorate-*/bin/quorate try stop")
        for heading, _ in self.follow_page():
            if heading.startswith("Prepare"):
                self.machines[2].switch_off()
        self.assertEqual(self.type(3, "quorate get --level all default/colour"), "blue")
        self.assertRegex(self.type(0, "quorate status || :"), r"(?m)^node-5 .*machine-1")
        self.type(1, "systemctl start quorate-backup && systemctl is-enabled quorate-node")


class Changing(FromArchive, operating.Changing):
    pass


class Guarding(FromArchive, operating.Guarding):
    pass


class Repairing(FromArchive, operating.Repairing):
    pass


if __name__ == "__main__":
    unittest.main()
