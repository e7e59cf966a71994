#!/usr/bin/env python3
# labels: integration
"""The cluster's own state is kept by etcd: a node is added while one of its members is killed, and
changes wait while all are away, but reads and writes do not."""
import json
import unittest

from cluster import Cluster, wait_until
from operations.etcds import PASSWORD, Etcd, change, encode, needs_etcd


@needs_etcd
class StateInEtcd(unittest.TestCase):
    def setUp(self):
        self.cluster = cluster = Cluster(proxies=2)  # the second one knows of no etcd
        cluster.write_map(partitions=32)
        self.etcd = Etcd(cluster.folder, cluster.ports, count=3)
        self.addCleanup(self.etcd.kill_all)
        for number in range(3):
            self.etcd.start(number)
        password = cluster.folder / "password"
        password.write_text(f"{PASSWORD}\n")
        with open(cluster.proxies[0].config, "a") as config:
            config.write(f'etcd : {{ endpoints = "{self.etcd.endpoints()}"; user = "root"; '
                         f'password_file = "{password}"; }};\n')
        cluster.__enter__()
        self.addCleanup(cluster.__exit__, None, None, None)
        self.etcd.guard()
        self.proxy = cluster.proxies[0]

    def overview(self):
        return json.loads(self.proxy.get("/v1/cluster")[2])

    def test_a_restore_closes_and_opens(self):
        saved, client = self.cluster.folder / "saved", self.cluster.client()
        client.put("k", b"old")
        self.cluster.quorate("backup", saved, "--namespace=default")
        client.put("k", b"new")
        self.cluster.quorate("restore", saved, "--merge")
        self.assertEqual(self.cluster.client(1).get("k").body, b"old")
        self.assertEqual(len(client.request("GET", "/v1/namespaces").json["closings"]), 1)

    def add(self, node):
        """Begins to add it; returns the status and what the command said."""
        return change(self.proxy, "add", f"{node.name}=127.0.0.1:{node.port}", "--no-wait")

    def refuse_a_change(self, node):
        """While no member is there; data are served all the same."""
        client = self.cluster.client()
        status, output = self.add(node)
        self.assertEqual(status, 1, output)
        self.assertIn("etcd, which keeps the state of the cluster, does not serve this proxy, and "
                      "nothing was changed: ", output)
        overview = self.overview()
        self.assertGreater(overview["state_silent_seconds"], 0)
        self.assertIsNone(overview["plan"])
        self.assertEqual(len(overview["nodes"]), 3)
        self.assertEqual(client.put("key", b"value", "level=all").status, 204)
        self.assertEqual(client.get("key", "level=strong").body, b"value")

    def says_that_it_waits(self):
        path = self.overview()["plan"]  # None until this proxy has its map
        waits = path and json.loads(self.proxy.get(path)[2])["waits"]
        return waits and waits[0]["why"].startswith("waits for etcd")

    def meet_a_proxy_without_etcd(self):
        """It changes nothing."""
        other = self.cluster.proxies[1]
        wait_until(lambda: "etcd" in json.loads(other.get("/v1/cluster")[2])["summary"], 30,
                   "it knows that others use etcd")
        status, output = change(other, "weights", "node-2=200")
        self.assertEqual(status, 1, output)
        self.assertIn("409 state-elsewhere", output)
        wait_until(lambda: change(self.proxy, "weights", "node-2=200")[0] == 0, 60,
                   "a plan of who knows etcd, whose members may be slow to answer")
        weights = [node["weight"] for node in
                   json.loads(self.proxy.get("/v1/cluster/map")[2])["nodes"]]
        self.assertEqual(weights[:2], [100, 200])

    def test_members_go_and_come(self):
        node = self.cluster.start_waiting_node(4)
        self.assertEqual(self.overview()["state"], "etcd")
        self.etcd.kill_all()
        self.refuse_a_change(node)
        for number in range(3):
            self.etcd.start(number)
        # A member may fail to say that it has begun.
        wait_until(lambda: self.add(node)[0] == 0 or self.overview()["plan"], 60, "a plan begins")
        self.etcd.kill_all()
        wait_until(self.says_that_it_waits, 30, "the plan says that it waits")
        for number in (1, 2):
            self.etcd.start(number)
        wait_until(lambda: self.overview()["plan"] is None, 60, "the plan has ended")
        overview = self.overview()
        self.assertIn(node.name, [one["name"] for one in overview["nodes"]])
        wait_until(lambda: "state_silent_seconds" not in self.overview(), 30, "etcd answers")
        for secret in (PASSWORD, encode(PASSWORD)):
            self.assertNotIn(secret, self.proxy.log())
        self.meet_a_proxy_without_etcd()


@needs_etcd
class TwoEtcds(unittest.TestCase):
    def test_who_asks_the_wrong_one_changes_nothing(self):
        """Each of them would let a plan begin, and both would have the same number."""
        cluster = Cluster(proxies=2)
        cluster.write_map(partitions=8)
        for number, proxy in enumerate(cluster.proxies):
            folder = cluster.folder / f"etcd-{number}"
            folder.mkdir()
            etcd = Etcd(folder, cluster.ports)
            self.addCleanup(etcd.kill)
            etcd.start()
            with open(proxy.config, "a") as config:
                config.write(f'etcd : {{ endpoints = "{etcd.endpoints()}"; }};\n')
        cluster.__enter__()
        self.addCleanup(cluster.__exit__, None, None, None)
        right, wrong = cluster.proxies
        wait_until(lambda: change(right, "weights", "node-1=200")[0] == 0, 30,
                   "a plan, once its etcd is up")
        wait_until(lambda: "in another etcd" in change(wrong, "weights", "node-2=300")[1], 30,
                   "the other one refuses, once its etcd is up")
        self.assertIn("in another etcd", json.loads(wrong.get("/v1/cluster")[2])["summary"])
        self.assertIn("event=state.elsewhere", wrong.log())
        weights = [node["weight"] for node in json.loads(right.get("/v1/cluster/map")[2])["nodes"]]
        self.assertEqual(weights, [200, 100, 100])


if __name__ == "__main__":
    unittest.main()
