"""The cases that type the operators' pages. They run once with the packages, and once with the
archive."""
from cluster import wait_until
from hosts.sites import SERVICES, Installed
from manual.pages import block, inline

METRICS = "curl 127.0.0.1:8080/metrics | grep 'quo_open\\|quo_links_plain'"
# Stands in for the operator's editor: it raises the epoch, and changes a timeout.
EDITOR = """#!/usr/bin/python3
import json, sys
document = json.load(open(sys.argv[1]))
document["epoch"] += 1
document["namespaces"][0]["timeout_ms"] = 9000
json.dump(document, open(sys.argv[1], "w"))
"""


class Changing(Installed):
    count = 7

    def test_namespaces_map_nodes_and_zones(self):
        self.assertRegex(self.answer(block("cluster-map", "namespace add"), "shop"), r"shop +cas")
        self.type(0, "quorate namespace add bank --kind cas; quorate namespace add feed --kind lww")
        self.assertIn("Nothing holds", self.type(0, block("trouble", "quorate release")))
        self.type(0, inline("overload", "quorate namespace set"))
        self.type(0, inline("storage", "quorate namespace set"))
        self.machines[0].write("usr/local/bin/editor", EDITOR)
        self.type(0, "chmod +x /usr/local/bin/editor; " + block("cluster-map", "editor"))
        wait_until(lambda: "9000" in self.type(1, "curl 127.0.0.1:8080/v1/cluster/map"), 30,
                   "the other machines have the map")
        for number in range(3, 7):
            self.prepare(number)
        for start in ("replace", "add", "weights", "zones", "remove"):
            self.assertIn("Done: ", self.answer(inline("nodes", f"quorate {start} ")))
        self.assertIn("Done: ", self.answer(inline("zones", "quorate add ")))
        said = self.answer(block("nodes", "replicas 5"), "-e 'y\\ny'")
        self.assertRegex(said, "(?s)No data is copied.*stage 1 of 2.*bank has 5 replicas")
        self.type(0, block("zones", "prices"))
        self.assert_nothing_is_lost()


class Guarding(Installed):
    exported = ""  # what the shell on node-1 remembers from earlier commands

    def test_links_access_and_https(self):
        choose = "sed -i '$a cluster : { tls = \"off\"; };' /etc/quorate/{node,proxy}.conf\n"
        self.machines.at_once([0, 1, 2], lambda number: self.type(
            number, "sed -i 's/^cluster/#&/' /etc/quorate/*.conf\n"
                    f"{choose}systemctl restart {SERVICES}"))
        self.assertRegex(self.type(0, METRICS), r"\nquo_open\S* 1\n")
        for step in (block("tls", "s/^#//"), block("tls", "/^cluster/")):
            for number in range(3):
                self.type(number, step)
            self.assertIn("\nquo_links_plain 0\n", self.type(0, METRICS))
        self.assertNotRegex(self.type(0, METRICS), r"\nquo_open\S* 1\n")
        self.assert_nothing_is_lost()
        self.type(0, inline("tls", "quorate-make-certificate --member metrics"))
        self.add_access_control()
        self.add_https()
        self.prepare(3)
        self.assertIn("401", self.type(3, "quorate status", fails=True))

    def add_access_control(self):
        self.type(0, block("access", "sha256sum"))
        for number in (2, 1, 0):
            self.machines[number].write("etc/quorate/access.conf",
                                        self.type(0, "cat /etc/quorate/access.conf"))
            self.type(number, block("access", "chgrp"))
        self.await_quorum()
        backup = block("access", "backup.env")
        self.type(0, backup + "systemctl start quorate-backup")
        self.exported = backup.splitlines(keepends=True)[0]
        self.assertIn("Revoked 1 token", self.type(0, block("access", "token list")))
        self.type(0, inline("access", "runuser"))
        self.type(0, inline("access", "systemctl reload"))

    def add_https(self):
        self.type(0, "rm shop.header; " + block("access", "token list").splitlines()[0])
        self.type(0, block("tls", "https.pem"))
        self.await_quorum()
        self.type(0, "echo 127.0.0.1 proxy.example.com >>/etc/hosts; "
                     "echo cacert = /root/https/authority.pem >>.curlrc")
        self.type(0, inline("access", "QUORATE_HEADER") + " quorate put default/shop/cart tea")
        self.assertEqual(self.type(0, block("access", "curl -H")), "tea")

    def await_quorum(self):
        self.type(0, block("by-hand", "--retry-all-errors"))

    def type(self, number, command, fails=False):
        return super().type(number, (self.exported if number == 0 else "") + command, fails)


class Repairing(Installed):
    """The map must not change before the recovery. A process that starts with a newer map raises
    the epochs of all entries, and earlier comparisons no longer show which writes are safe."""

    count = 5

    def test_lost_stores_disks_and_machines(self):
        self.await_status("All is well")
        self.assertIn("\nready\n", self.type(0, block("trouble", "journalctl")))
        self.type(2, "systemctl stop quorate-node; rm -r /var/lib/quorate/*")
        self.type(2, block("trouble", "quorate-remake-identity"))
        self.await_status("node-3 is catching up")
        self.assertIn("event=voting.stopped", self.type(2, block("log", "journalctl")))
        self.assert_nothing_is_lost()
        # node-3 loses its store once more, and now cannot catch up with node-2.
        self.machines[1].switch_off()
        self.type(2, block("trouble", "store.old"))
        self.await_status("node-3 is catching up")
        self.type(2, block("trouble", "--accept-loss"))
        self.await_status("node-2 has been silent.*Every key still has its quorum")
        self.machines[2].switch_off()
        self.await_status("gone for good: quorate recover")
        for number in (3, 4):
            self.prepare(number)
        recover = block("trouble", "quorate recover").strip()
        # These machines use the real clock, and a node that answers a second late "cannot tell".
        wait_until(lambda: "node-1 has all" in self.type(0, recover, fails=True), 30,
                   "recover says which writes are safe")
        self.answer(f"{recover} --accept-loss")
        self.assertEqual(self.type(0, "quorate get --level all default/colour"), "blue")
