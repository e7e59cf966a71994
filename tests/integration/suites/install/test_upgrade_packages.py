#!/usr/bin/env python3
# labels: integration night
"""Three machines are set up with the packages of the last release, and upgraded to these as
deploy/docs/by-hand.md says, while a client on each of them writes."""
import itertools
import pathlib
import unittest

import releases
from cluster import BIN, ROOT, wait_until
from hosts.packages import make_packages
from hosts.sites import PAGE, Site
from manual.pages import commands_of
from releases import LAST, call

NO_HISTORY = releases.why_impossible(LAST)
URL = "http://127.0.0.1:8080/v1/kv/default"
# A line for each write: its key, and the status; 000 if no proxy answered.
WRITER = f"""systemd-run --unit writer sh -c 'n=0; while n=$$((n + 1)); do
    key=$$(hostname)-$$n
    curl -s -o /dev/null -X PUT -d $$key -w "$$key %{{http_code}}\\n" {URL}/$$key?timeout=30s
    sleep 0.1
done >/root/written'"""


@unittest.skipIf(NO_HISTORY, NO_HISTORY)
class Upgrade(Site):
    def make_releases(self, release: pathlib.Path) -> None:
        old = releases.build(LAST)
        make_packages(old / "sources", old, self.first_release)
        make_packages(ROOT, BIN, self.next_release)

    def written(self, number):
        """[key, status] of each."""
        return [line.split() for line in self.type(number, "cat written").split("\n")[:-1]]

    def await_writes(self):
        for number, before in [(number, len(self.written(number))) for number in range(3)]:
            wait_until(lambda: [status for _, status in self.written(number)[before:]]
                       .count("204") >= 5, 60, "writes go on")

    def install_former_release(self):
        """Returns the manual's command for the upgrade, whose packages are laid out."""
        self.lay_packages(self.first_release)
        next(step for step in self.follow_page() if step[0].startswith("5."))
        self.machines.at_once([0, 1, 2], lambda number: self.type(number, "rm quorate-*.deb"))
        self.lay_packages(self.next_release)
        upgrade, = (command for heading, _, command in commands_of(PAGE.read_text())
                    if heading.endswith("Upgrade"))
        return upgrade

    def test_every_command(self):
        upgrade = self.install_former_release()
        self.machines.at_once([0, 1, 2],
                              lambda number: self.type(number, f"touch written; {WRITER}"))
        for number in range(3):
            self.await_writes()
            self.type(number, upgrade)
        self.await_writes()
        build = call(BIN / "quorate-node", "--version").split()[-1]
        for number in range(3):
            self.type(number, "systemctl stop writer")
            self.assertIn(f'build="{build}"', self.type(number, "curl 127.0.0.1:8080/metrics"))
            self.type(number, "grep -q /usr/lib/quorate-node/librocksdb "
                              "/proc/$(systemctl show --value -p MainPID quorate-node)/maps")
            self.assert_only_its_own_restart_was_noticed(number)

    def assert_only_its_own_restart_was_noticed(self, number):
        written = self.written(number)
        phases = [is_good for is_good, _ in itertools.groupby(written, lambda row: row[1] == "204")]
        self.assertIn(phases, ([True], [True, False, True]), written)
        keys = [key for key, status in written if status == "204"]
        found = self.type(0, f"curl -w '\\n' '{URL}/{{{','.join(keys)}}}?level=all'")
        self.assertEqual(found.split(), keys)
        print(f"node-{number + 1}: {len(keys)} of {len(written)} writes succeeded")


if __name__ == "__main__":
    unittest.main()
