#!/usr/bin/env python3
# labels: integration sanitized
"""Map files: none gives a partition to other replicas, whoever reads it and whatever its epoch."""
import json
import subprocess
import unittest

from cluster import BIN, PATIENCE, Cluster, wait_until


def check(process, *arguments):
    return subprocess.run([BIN / process.program, "--check", "--config", process.config,
                           *arguments], capture_output=True, text=True, timeout=60, check=False)


def files_of(folder):
    """Name, size and time of all files below: what a look at them must not change."""
    return {path: (path.stat().st_size, path.stat().st_mtime_ns) for path in folder.rglob("*")}


class ReplicasChangedByHand(unittest.TestCase):
    def setUp(self):
        self.cluster = Cluster()
        self.cluster.__enter__()
        self.addCleanup(self.cluster.__exit__, None, None, None)
        client = self.cluster.client()
        for number in range(20):
            self.assertEqual(client.put(f"key-{number}", b"value", "level=all").status, 204)
        self.spare = self.cluster.init_node(self.cluster.folder / "node-4", self.cluster.cluster_id)

    def write_map(self, epoch, replace):
        """A map; to `replace` node-3, a node that nobody knows has its place."""
        document = json.loads((self.cluster.folder / "map.json").read_text())
        document["epoch"] = epoch
        if replace:
            document["nodes"][2]["replica"] = self.spare
            document["nodes"][2]["name"] = "node-4"
        path = self.cluster.folder / f"map-{epoch}-{replace}.json"
        path.write_text(json.dumps(document))
        return path

    def test_a_node_refuses_and_says_why(self):
        node = self.cluster.nodes[0]
        for running in (True, False):
            if not running:
                node.terminate()
            before = None if running else files_of(node.data)
            for epoch in (1, 2, 3, 9):
                run = check(node, "--map", self.write_map(epoch, True))
                self.assertNotEqual(run.returncode, 0, f"epoch {epoch}")
                self.assertIn("names other replicas", run.stderr)
                self.assertIn("new: node-4", run.stderr)
            run = check(node, "--map", self.write_map(9, False))
            self.assertEqual(run.returncode, 0, run.stderr)
            if not running:
                self.assertEqual(files_of(node.data), before)
        started = subprocess.run([BIN / "quorate-node", "--config", node.config, "--map",
                                  self.write_map(3, True)], capture_output=True, text=True,
                                 timeout=60, check=False)
        self.assertNotEqual(started.returncode, 0)
        self.assertIn("names other replicas", started.stderr)
        node.start()

    def test_a_proxy_moves_nothing_either(self):
        """Its requests carry what the file says, and the nodes refuse them."""
        proxy = self.cluster.proxies[0]
        proxy.terminate()
        config = proxy.config.read_text()
        proxy.config.write_text(config.replace("map.json", self.write_map(3, True).name))
        proxy.start(wait=False)
        wait_until(lambda: proxy.get("/livez")[0] == 200, 30, "the proxy serves")
        client = self.cluster.client()
        for number in range(20):
            self.assertEqual(client.get(f"key-{number}", "level=strong").status, 503)
        proxy.terminate()
        proxy.config.write_text(config)
        proxy.start()
        client = self.cluster.client()
        for number in range(20):
            self.assertEqual(client.get(f"key-{number}", "level=strong").body, b"value")


class NodeReplacedWithDowntime(unittest.TestCase):
    """A node is gone for good, another one is named in its place, and all start with that map."""

    def setUp(self):
        self.cluster = Cluster(node_settings=f"vote_wait_ms = {int(3000 * PATIENCE)};",
                               timeout_ms=int(2500 * PATIENCE))
        self.cluster.__enter__()
        self.addCleanup(self.cluster.__exit__, None, None, None)

    def replace(self, node):
        """Names a new node where this one was, with an empty directory."""
        data = self.cluster.folder / "node-4"
        node.config.write_text(node.config.read_text().replace(str(node.data), str(data)))
        node.data, node.name = data, "node-4"
        node.replica = self.cluster.init_node(data, self.cluster.cluster_id)
        self.cluster.write_map(epoch=3)

    def test_no_acknowledged_write_is_missing(self):
        first, second, third = self.cluster.nodes
        proxy = self.cluster.proxies[0]
        first.kill()
        client = self.cluster.client()
        for number in range(20):
            put = client.put(f"key-{number}", b"value", "level=strong&timeout=5s")
            self.assertEqual(put.status, 204, put)
        for process in (proxy, second, third):
            process.kill()
        self.replace(third)
        refused = check(first)
        self.assertEqual(refused.returncode, 1)
        self.assertIn("start them with this map and --new-replicas", refused.stderr)
        for process in self.cluster.nodes:
            process.arguments = ["--new-replicas"]
            allowed = check(process, *process.arguments)
            self.assertEqual(allowed.returncode, 0, allowed.stderr)
        # Without the only one that has the writes, nobody may say that there are none.
        for process in (first, third, proxy):
            process.start(wait=False)
        wait_until(lambda: proxy.get("/livez")[0] == 200, 30, "the proxy serves")
        client = self.cluster.client()
        wait_until(lambda: b"waits for node-2" in first.get("/readyz")[2], 30, "it waits")
        for number in range(20):
            got = client.get(f"key-{number}", "level=strong&timeout=200ms")
            self.assertIn(got.status, (503, 504), got)
        second.start(wait=False)
        for number in range(20):
            wait_until(lambda n=number: client.get(f"key-{n}", "level=strong").status
                       not in (503, 504), 60, "all nodes vote")
            self.assertEqual(client.get(f"key-{number}", "level=strong").body, b"value")
        for node in self.cluster.nodes:
            node.wait_ready()
        second.kill()
        for number in range(20):
            got = client.get(f"key-{number}", "level=strong&timeout=5s")
            self.assertEqual(got.body, b"value", got)
        # The word does no harm where it has nothing to do.
        wait_until(lambda: "event=voting.resumed" in first.log(), 30, "the log says so")
        first.terminate()
        second.start(wait=False)
        first.start()
        self.assertNotIn("voting.stopped", first.log().rsplit("event=voting.resumed", 1)[1])

    def test_two_of_three_are_too_many(self):
        first, second, third = self.cluster.nodes
        second.terminate()
        first.terminate()
        self.replace(third)
        second.replica = self.cluster.init_node(self.cluster.folder / "node-5",
                                                self.cluster.cluster_id)
        self.cluster.write_map(epoch=3)
        for arguments in ([], ["--new-replicas"]):
            run = check(first, *arguments)
            self.assertEqual(run.returncode, 1)
            self.assertIn("names other replicas", run.stderr)
            self.assertNotIn("--new-replicas", run.stderr)


class ProxyWithAnotherMap(unittest.TestCase):
    """Nodes refuse what such a proxy asks: it learns a newer one, or says so and is not ready."""

    def start(self, epoch_of_nodes, epoch_of_proxy):
        """The proxy's map has another replica id for node-3."""
        cluster = Cluster()
        cluster.write_map(epoch=epoch_of_nodes)
        proxy = cluster.proxies[0]
        document = json.loads((cluster.folder / "map.json").read_text())
        document["epoch"] = epoch_of_proxy
        document["nodes"][2]["replica"] = cluster.init_node(cluster.folder / "x",
                                                            cluster.cluster_id)
        (cluster.folder / "other.json").write_text(json.dumps(document))
        proxy.config.write_text(proxy.config.read_text().replace("map.json", "other.json"))
        for process in cluster.processes():
            process.start(wait=False)
        self.addCleanup(cluster.__exit__, None, None, None)
        for node in cluster.nodes:
            node.wait_ready()
        wait_until(lambda: proxy.get("/livez")[0] == 200, 30, "the proxy serves")
        return cluster, proxy

    def test_one_of_the_same_epoch_is_refused(self):
        cluster, proxy = self.start(epoch_of_nodes=1, epoch_of_proxy=1)
        client = cluster.client()
        wait_until(lambda: client.get("key", "level=strong").problem["type"] ==
                   "/problems/map-outdated", 30, "nodes refuse the map")

        def names_the_refusal():
            """Just after its start, the proxy may still say that it is asking the nodes."""
            status, _, page = proxy.get("/readyz")
            self.assertEqual(status, 503, page)
            return b"nodes refuse this proxy's cluster map in 1 of" in page

        wait_until(names_the_refusal, 30, "the proxy says why it is not ready")
        wait_until(lambda: "event=map.refused" in proxy.log(), 10, "the log says so")
        self.assertEqual(proxy.metric("quo_partitions_refusing_map"), 1)
        for _ in range(3):
            client.get("other", "level=strong")
        self.assertEqual(proxy.log().count("event=map.refused"), 1)

    def test_an_older_one_is_replaced(self):
        """The proxy learns the nodes' map from them, and forgets the node that is not there."""
        cluster, proxy = self.start(epoch_of_nodes=3, epoch_of_proxy=1)
        proxy.wait_ready()
        wait_until(cluster.reaches_all, 30, "all nodes are reached")
        self.assertIn("event=map.taken", proxy.log())
        debt = json.loads(proxy.get("/v1/cluster/debt")[2])
        self.assertEqual([node["node"] for node in debt["nodes"]], ["node-1", "node-2", "node-3"])


if __name__ == "__main__":
    unittest.main()
