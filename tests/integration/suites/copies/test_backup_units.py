#!/usr/bin/env python3
# labels: integration plain
"""The backup's units under a real systemd, with a script in the place of the command."""
import tempfile
import unittest

from client import ROOT
from cluster import wait_until
from hosts.machines import Machines, call, why_impossible
from own_network import in_own_network

STATE = "/var/lib/quorate-backup"


@unittest.skipIf(why_impossible(), why_impossible())
@in_own_network("")
class Units(unittest.TestCase):
    def setUp(self):
        machines = Machines(folder := self.enterContext(tempfile.TemporaryDirectory()), 1)
        self.addCleanup(call, "umount", "--lazy", folder)
        self.addCleanup(machines.switch_off)
        self.machine, units = machines[0], ROOT / "deploy" / "systemd"
        for unit in *units.glob("quorate-backup*"), units / "quorate-mirror.service":
            text = unit.read_text()
            for old, new in (("@QUO_BIN@", "/bin/sh /etc"), ("@QUO_ETC@", "/nowhere"),
                             ("/quorate ", "/command "), ("OnActiveSec=5min", "OnActiveSec=2"),
                             ("[Timer]", "[Timer]\nAccuracySec=1ms"),
                             ("@QUO_SANDBOX@", (units / "sandbox.conf").read_text())):
                text = text.replace(old, new)
            self.machine.write(f"etc/systemd/system/{unit.name}", text)
        self.machine.write("etc/command", f"echo $1 >>{STATE}/runs; test -e {STATE}/chains\n")
        machines.boot()

    def await_success(self, script):
        wait_until(lambda: self.machine.run(script)[0] == 0, 60, script)

    def test_a_failure_shows_and_is_retried_and_the_backups_are_verified(self):
        self.await_success("id quorate || useradd -r quorate; systemctl start quorate-backup.timer")
        self.await_success("! systemctl start quorate-backup")
        self.await_success(f"test $(wc -l <{STATE}/runs) -gt 3")
        self.await_success("systemctl is-failed quorate-backup")
        self.await_success(f"mkdir -p {STATE}/chains/1; touch {STATE}/chains/1/manifest.json")
        self.await_success("systemctl is-active quorate-backup | grep -x inactive")
        self.await_success("! systemctl is-active quorate-backup-retry.timer")
        self.await_success("systemctl is-active quorate-backup-verify.timer")
        self.await_success(f"systemctl start quorate-backup-verify; grep verify {STATE}/runs")
        self.await_success("systemctl stop quorate-backup.timer")
        self.await_success("! systemctl is-active quorate-backup-verify.timer")


if __name__ == "__main__":
    unittest.main()
