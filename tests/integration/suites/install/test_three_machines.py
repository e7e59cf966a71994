#!/usr/bin/env python3
# labels: integration long
"""The packages, and deploy/docs/reference/by-hand.md: every command of that page is typed, in the
order in which it stands there, on the machines that the text before it names in bold. They have
systemd of their own, and the packages are installed as the page says.
"""
import unittest

from cluster import wait_until
from hosts.sites import SERVICES, Site
from manual.pages import under


class Page(Site):
    def test_every_command(self) -> None:
        self.lay_packages(self.first_release)
        last, everything = {}, ""
        for heading, printed in self.follow_page():
            if heading not in last and heading.startswith("2."):
                self.look_at_one_that_is_not_set_up()
            if heading not in last and heading.startswith("Prepare"):
                self.machines[2].switch_off()
            last[heading] = printed
            everything += printed
            if heading.startswith("The tutorial"):
                self.restore_and_upgrade()
        # curl has reported each try that came too early.
        self.assertEqual(last["4. Start"].splitlines()[-1], "ready")
        self.assertEqual(last["5. The first write, the first read"], "blue")
        self.assertRegex(last["The tutorial on these machines"],
                         r"(?m)^bank +cas .*\n.*^social +crdt ")
        self.assertRegex(self.type(0, "dpkg-query -W quorate-node"), r"\.1$")
        self.assertIn("node-4 takes the place of node-3", everything)
        wait_until(lambda: self.machines[0].run("quorate status")[0] == 0, 60, "all is well")
        self.use_from_python()
        self.run_the_copies()
        self.lose_power()
        self.purge_and_come_back()

    def restore_and_upgrade(self) -> None:
        self.type(0, "quorate backup monday; quorate del default/colour\n"
                     "quorate restore monday --only-missing")
        self.assertEqual(self.type(0, "quorate get default/colour"), "blue")
        self.lay_packages(self.next_release)
        for number in range(3):
            said = self.type(number, under("One machine at a time"))
        self.assertRegex(said, "(?s)Stop nothing yet: .*may be stopped.$")

    def look_at_one_that_is_not_set_up(self) -> None:
        self.type(2, "ls /usr/lib/quorate/command/*/commands/__pycache__/status.*.pyc")
        self.assertIn("Assertion failed", self.type(2, "systemctl start quorate-node", fails=True))
        self.assertIn("AssertPathExists=/etc/quorate/map.json was not met",
                      self.type(2, "systemctl --no-pager status quorate-node", fails=True))
        self.type(2, f"systemd-analyze security --threshold=20 {SERVICES}")

    def purge_and_come_back(self) -> None:
        says = self.type(0, "apt purge quorate-node")
        self.assertIn("The data in /var/lib/quorate stays", says)
        self.type(0, "dpkg --purge quorate-node && test -e /var/lib/quorate/IDENTITY")
        # The purge has taken the settings for encrypted links, and the node must not run without.
        self.type(0, "apt install ./quorate-node*.deb && ! systemctl is-active quorate-node")
        self.type(0, "sed -i 's/^#cluster/cluster/' /etc/quorate/node.conf && "
                     "systemctl restart quorate-node && systemctl is-active quorate-node")
        # What only the operator can delete is told, once nothing uses it any more.
        self.assertNotIn("private keys", says)
        says = self.type(0, f"apt purge {SERVICES}")
        self.assertEqual(says.count("/etc/quorate stays, with private keys"), 1, says)
        self.type(0, "test -e /etc/quorate/node.key && ! test -e /etc/quorate/node.conf")

    def use_from_python(self) -> None:
        """With the client library, which leaves nothing behind."""
        self.type(1, "apt install ./python3-quorate*.deb")
        self.assertEqual(self.type(1, """/usr/bin/python3 -c '
from quorate import Quorate
q = Quorate("http://127.0.0.1:8080"); q.put("default", "k", b"one")
print(q.get("default", "k").text)'"""), "one\n")
        self.type(1, "apt remove python3-quorate")
        self.type(1, "! find /usr/lib/python3/dist-packages | grep -i quorate")

    def run_the_copies(self) -> None:
        """The services of backup.md and mirror.md. The second cluster is that of quorate try."""
        self.type(1, "systemctl enable --now quorate-backup.timer && "
                     "systemctl start quorate-backup && systemctl start quorate-backup")
        self.assertIn("1 earlier backup", self.type(
            1, "quorate verify /var/lib/quorate-backup/chains/latest"))
        self.type(1, "QUORATE_PORT=18080 QUORATE_NODE_PORT=18100 QUORATE_NODES=1 QUORATE_PROXIES=1 "
                     "quorate try start")
        self.type(1, "echo 'OPTIONS=--to http://127.0.0.1:18080 --namespace default --overwrite' "
                     ">/etc/quorate/mirror.env && systemctl enable --now quorate-mirror")
        wait_until(lambda: self.machines[1].run(
            "runuser -u nobody -- grep -q 'default.} [1-9]' "
            "/var/lib/quorate-mirror/quorate-mirror.prom")[0] == 0, 60, "the copy is whole")
        read = "quorate get --url http://127.0.0.1:18080 default/k"
        self.assertIn("namespace-closed", self.type(1, read, fails=True))
        self.assertEqual(self.type(1, read + " --level eventual"), "one")
        self.type(1, "runuser -u nobody ls /var/lib/quorate-backup/chains", fails=True)
        self.type(1, "systemctl disable --now quorate-mirror && quorate try stop && "
                     "! systemctl is-failed quorate-mirror")

    def lose_power(self) -> None:
        """What was set up starts at boot."""
        machine = self.machines[1]
        machine.switch_off()
        machine.boot()
        machine.await_booted()
        wait_until(lambda: machine.run("curl -fs 'http://127.0.0.1:8080/readyz?quorum=1'")[0] == 0,
                   60, "its services are back")
        self.assertEqual(self.type(1, f"systemctl is-active {SERVICES}"), "active\nactive\n")


if __name__ == "__main__":
    unittest.main()
