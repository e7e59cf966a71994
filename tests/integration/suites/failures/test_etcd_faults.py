#!/usr/bin/env python3
# labels: integration
"""An etcd that answers and is of no use all the same: it is full, its tokens expire, or it was
restored and knows of none. Operators are told what is wrong, and nothing has to be restarted."""
import json
import shutil
import unittest

from cluster import Cluster, wait_until
from operations.etcds import PASSWORD, Etcd, change, encode, error_of, needs_etcd

QUOTA = 1000000
GAUGE = "quo_cluster_state_unavailable_seconds"


@needs_etcd
class Faults(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cluster = Cluster(nodes=1)
        cls.proxy = cluster.proxies[0]
        cls.etcd = Etcd(cluster.folder, cluster.ports, options=(
            f"--quota-backend-bytes={QUOTA}", "--auth-token-ttl=2", "--bcrypt-cost=4"))
        cls.addClassCleanup(cls.etcd.kill)
        cls.etcd.start()
        cls.etcd.guard()
        cls.etcd.log_in()
        password = cluster.folder / "password"
        password.write_text(PASSWORD)
        password.chmod(0o600)
        with open(cls.proxy.config, "a") as config:
            config.write(f'etcd : {{ endpoints = "{cls.etcd.endpoints()}"; user = "root"; '
                         f'password_file = "{password}"; }};\n')
        cluster.__enter__()
        cls.addClassCleanup(cluster.__exit__, None, None, None)
        cls.weigh(101)

    @classmethod
    def weigh(cls, weight):
        """Begins a plan that moves nothing, when the last one has ended."""
        def has_begun():
            return change(cls.proxy, "weights", f"node-1={weight}", "--no-wait")[0] == 0
        wait_until(has_begun, 60, "a plan begins")
        wait_until(lambda: cls.weight() == weight, 30, "the proxy has its map")

    @classmethod
    def weight(cls):
        return json.loads(cls.proxy.get("/v1/cluster/map")[2])["nodes"][0]["weight"]

    def overview(self):
        return json.loads(self.proxy.get("/v1/cluster")[2])

    def gauge(self):
        return self.proxy.metric(GAUGE)

    def fill(self):
        """Puts values until etcd has no room for more."""
        filler = encode("x" * (QUOTA // 8))

        def is_full():
            status, answer = self.etcd.send("kv/put", {"key": encode("filler"), "value": filler})
            if status == 401:  # tokens expire
                self.etcd.log_in()
            return "database space exceeded" in error_of(answer)
        wait_until(is_full, 30, "etcd is full")

    def make_room(self):
        """As its manual says."""
        key = encode("filler")
        header = self.etcd.does("kv/deleterange", {"key": key})["header"]
        self.etcd.does("kv/compaction", {"revision": header["revision"], "physical": True})
        self.etcd.does("maintenance/defragment", {})
        self.etcd.does("maintenance/alarm", {"memberID": header["member_id"], "alarm": "NOSPACE",
                                             "action": "DEACTIVATE"})

    def test_a_full_one_takes_no_changes(self):
        wait_until(lambda: self.overview()["plan"] is None, 30, "the plan has ended")
        wait_until(lambda: self.gauge() == 0, 30, "etcd serves the proxy")
        self.fill()
        for weight in (102, 103, 104):
            status, output = change(self.proxy, "weights", f"node-1={weight}")
            self.assertEqual(status, 1, output)
            self.assertIn("etcd, which keeps the state of the cluster, takes no changes of it, and "
                          "nothing was changed: etcdserver: mvcc: database space exceeded", output)
        overview = self.overview()
        self.assertIn("etcd has refused changes to the cluster for", overview["summary"])
        self.assertIn("database space exceeded", overview["state_trouble"])
        self.assertGreater(overview["state_read_only_seconds"], 0)
        self.assertGreater(self.gauge(), 0)
        self.assertEqual(self.weight(), 101)
        self.assertEqual(self.proxy.log().count("database space exceeded"), 1)
        self.make_room()
        self.weigh(105)
        wait_until(lambda: self.gauge() == 0, 30, "etcd serves the proxy")
        self.assertIn("event=etcd.back", self.proxy.log())

    def save(self):
        prefix = {"key": encode("/quorate/"), "range_end": encode("/quorate0")}
        return self.etcd.does("kv/range", prefix)["kvs"]

    def restore(self, saved):
        """It has these keys and its users again, and counts its changes anew."""
        self.etcd.kill()
        shutil.rmtree(self.etcd.settings(0)["data-dir"])
        self.etcd.token = ""
        self.etcd.start()
        for pair in saved:
            self.etcd.does("kv/put", {"key": pair["key"], "value": pair["value"]})
        self.etcd.guard()

    def test_a_restored_one_is_used_again(self):
        saved = self.save()
        for _ in range(30):
            self.etcd.does("kv/put", {"key": encode("counted")})
        self.weigh(107)
        epoch = self.overview()["epoch"]
        self.proxy.pause()
        try:
            self.restore(saved)
        finally:
            self.proxy.resume()
        self.weigh(108)
        self.assertGreater(self.overview()["epoch"], epoch)


if __name__ == "__main__":
    unittest.main()
