#!/usr/bin/env python3
# labels: integration
"""What happens to people who change a cluster in a hurry: wrong names, Ctrl-C, and once more."""
import unittest

from cluster import Cluster, wait_until


class Operators(unittest.TestCase):
    def setUp(self):
        # Reads of one replica: a node that came back could answer them with old values.
        self.cluster = Cluster(namespaces=[{"id": 1, "name": "default", "kind": "lww", "n": 3,
                                            "rs": 1, "ws": 3}])
        self.cluster.write_map(partitions=8)
        self.cluster.__enter__()
        self.addCleanup(self.cluster.__exit__, None, None, None)

    def refuse(self, words, *arguments):
        output = self.cluster.quorate(*arguments, "--yes", status=1)
        self.assertIn(words, output)

    def test_a_replacement_survives_its_operator(self):
        old = self.cluster.nodes[1]
        new = self.cluster.start_waiting_node(4)
        change = ("replace", "node-2", f"node-4=127.0.0.1:{new.port}", "--yes", "--accept-loss")
        # The old name is judged first: nobody listens at that port.
        self.refuse("no node node-9", "replace", "node-9", "node-5=127.0.0.1:1")
        self.refuse("another protocol", "add", f"node-5=127.0.0.1:{new.http_port}")
        self.refuse("The cluster cannot be changed in this way (400 bad-body)\n  The node at",
                    "add", f"node-5=127.0.0.1:{old.port}")
        old.pause()  # the plan waits until somebody says that this one never comes back
        self.cluster.quorate(*change, "--no-wait")
        wait_until(lambda: "plan" in self.cluster.quorate("status", status=None), 30,
                   "the proxy knows of the plan")
        self.refuse("is under way", "remove", "node-1")
        new.pause()  # whoever repeats the command now joins the plan all the same
        self.cluster.quorate(*change, "--no-wait")
        new.resume()
        self.cluster.quorate(*change, "--destroyed")
        output = self.cluster.quorate(*change)
        self.assertIn("this was done before", output)
        output = self.cluster.quorate("add", f"node-4=127.0.0.1:{new.port}", "--yes")
        self.assertEqual(output, "The cluster has node-4: this was done before.\n")
        new.pause()
        wait_until(lambda: "node-4 has been silent" in self.cluster.quorate("status", status=None),
                   30, "its silence")
        self.refuse("node-4 does not answer", "add", f"node-4=127.0.0.1:{new.port}")
        new.resume()
        old.resume()
        self.assert_out(old)
        self.remove_again(new)

    def remove_again(self, new):
        """Whoever repeats a removal learns that it was done; whoever mistypes a name, that there is
        no such node."""
        said = r"node-2 is not in the cluster: it was removed at 20\d\d-\d\d-\d\dT[0-9:]+Z\.\n"
        output = self.cluster.quorate("remove", "node-2", "--yes")
        self.assertRegex(output, f"^{said}$")
        self.refuse("no node node-9.", "remove", "node-2", "node-9")
        self.refuse("no node node-9.", "replace", "node-9", f"node-4=127.0.0.1:{new.port}")
        self.refuse("no node node-2: it was removed at", "replace", "node-2", "node-5=127.0.0.1:1")

    def assert_out(self, node):
        """A node that is out of the cluster says so, whoever still watches it."""
        wait_until(lambda: b"was removed" in node.get("/readyz")[2], 30, "the old node says it")
        wait_until(lambda: "event=node.removed name=node-2" in node.log(), 30, "it logs it")


class Restart(unittest.TestCase):
    def test_a_proxy_finds_nodes_that_its_file_does_not_name(self):
        cluster = Cluster(nodes=1)
        cluster.write_map(epoch=2)
        proxy = cluster.proxies[0]
        state = cluster.folder / "proxy-state"
        state.mkdir()
        with open(proxy.config, "a") as config:
            config.write(f'state = "{state}";\n')
        with cluster:
            self.assertEqual(cluster.client().put("key", b"value").status, 204)
            wait_until((state / "MAP").exists, 30, "the map is kept")
            proxy.terminate()
            # As the file was before the node took the place of another one.
            cluster.write_map(nodes=[{"name": "gone", "replica": "1", "host": "127.0.0.1",
                                      "port": 1}])
            proxy.start()
            self.assertEqual(cluster.client().get("key").body, b"value")
            self.assertIn("event=map.outdated epoch=1 newest=2", proxy.last_log())


if __name__ == "__main__":
    unittest.main()
