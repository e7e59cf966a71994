#!/usr/bin/env python3
# labels: integration sanitized
"""The cluster map changes while clients write and read: none of them notices."""
import json
import os
import re
import signal
import unittest

from cluster import TIMEOUT_MS, Cluster, Threads, wait_until


def reread(*processes):
    for process in processes:
        os.kill(process.pid, signal.SIGHUP)


class ChangesUnderLoad(unittest.TestCase):
    def setUp(self):
        self.cluster = Cluster(proxies=2, proxy_settings="loops = 2;")
        self.cluster.__enter__()
        self.addCleanup(self.cluster.__exit__, None, None, None)

    def map_of(self, proxy=0):
        return json.loads(self.cluster.proxies[proxy].get("/v1/cluster/map")[2])

    def change(self, **changes):
        """Writes the next map and has one node read it; returns when all processes have it."""
        self.cluster.write_map(**changes)
        reread(self.cluster.nodes[0])
        for process in self.cluster.processes():
            wait_until(lambda p=process: re.search(
                f"event=map.taken .* epoch={changes['epoch']} ", p.log()), 30,
                f"{process.name} has the map")

    def write_and_read(self, number):
        """One client's endless round; every request has to succeed."""
        client = self.cluster.client(number % 2)
        count = 0
        while not self.load.stop.is_set():
            for namespace in ("default", "bank", "cache"):
                key, value = f"key-{number}-{count % 50}", str(count).encode()
                put = client.put(key, value, "timeout=10s", namespace=namespace)
                self.assertIn(put.status, (200, 201, 204), put)
                got = client.get(key, "timeout=10s", namespace=namespace)
                self.assertEqual(got.body, value, got)
            count += 1
            self.counts[number] = count

    def progress(self):
        """Every client goes on."""
        before = dict(self.counts)
        wait_until(lambda: all(self.counts.get(n, 0) > before.get(n, 0) + 1 for n in range(4)), 30,
                   "all clients go on")

    def test_a_namespace_comes_and_a_node_moves(self):
        cluster, self.counts = self.cluster, {}
        node = cluster.nodes[2]
        client = cluster.client()
        self.load = Threads(self.write_and_read, 4)
        with self.load:
            self.progress()
            self.assertEqual(client.get("key", namespace="fresh").status, 404)
            cluster.namespaces.append({"id": 77, "name": "fresh", "kind": "mixed"})
            self.change(epoch=2)
            for proxy in range(2):
                put = self.client_of_fresh(proxy).put(f"key-{proxy}", b"value",
                                                      "level=all&timeout=10s")
                self.assertEqual(put.status, 204, put)
            self.progress()
            node.port = cluster.ports.take()
            self.change(epoch=3)
            self.assertIn("event=node.moved", node.log())
            self.progress()
            node.terminate()
            node.start()
            wait_until(lambda: cluster.reaches_all(0) and cluster.reaches_all(1), 30,
                       "all are reached at the new address")
            self.progress()
        self.assertEqual(self.map_of(1)["nodes"][2]["port"], node.port)
        self.start_with_an_older_file(node)

    def client_of_fresh(self, proxy):
        """Its connection may be in a loop that takes the map from the first one."""
        client = self.cluster.client(proxy, namespace="fresh")
        wait_until(lambda: client.get("key").slug == "key-not-found", 10, "the namespace has come")
        return client

    def start_with_an_older_file(self, node):
        """What was learned since is not forgotten."""
        proxy = self.cluster.proxies[1]
        self.cluster.write_map(epoch=1, namespaces=self.cluster.namespaces[:-1])
        for process in (node, proxy):
            process.terminate()
            process.start()
        self.assertIn("event=map.outdated epoch=1 newest=3", node.log())
        wait_until(lambda: self.map_of(1)["epoch"] == 3, 30, "the proxy learns the map")
        put = self.client_of_fresh(1).put("key", b"value", "timeout=10s")
        self.assertEqual(put.status, 204, put)

    def test_what_cannot_be_taken_changes_nothing(self):
        cluster = self.cluster
        good = (cluster.folder / "map.json").read_text()
        for text, why in ((good[:-2], "map.json: line 1: "),
                          (good.replace('"epoch": 1', '"epoch": 2').replace('"cas"', '"lww"'),
                           "kind of bank cannot change in a map file"),
                          (good.replace(f'"timeout_ms": {TIMEOUT_MS}', '"timeout_ms": 900'),
                           "epoch: must be above that of the map in force, 1")):
            (cluster.folder / "map.json").write_text(text)
            reread(*cluster.processes())
            for process in cluster.processes():
                wait_until(lambda p=process, w=why: "event=map.not_taken" in p.log()
                           and w in p.log(), 30, f"{process.name} says: {why}")
        self.assertEqual(self.map_of(), json.loads(good))
        put = cluster.client(namespace="bank").put("key", b"value")
        self.assertEqual(put.status, 204, put)
        self.start_with_another_file()

    def start_with_another_file(self):
        """It says something else, and nobody raised its epoch: the last text of the test above."""
        node = self.cluster.nodes[0]
        node.terminate()
        node.start()
        wait_until(lambda: "event=map.differs" in node.log(), 30, "the node says that maps differ")


if __name__ == "__main__":
    unittest.main()
