#!/usr/bin/env python3
# labels: integration sanitized
"""The space of what is deleted, has expired or was removed comes back, with no other write."""
import os
import pty
import subprocess
import unittest

from cluster import Cluster, wait_until
from operations.command import run_command

COUNT, SIZE = 100, 50000
SMALL_BUFFER = "write_buffer_bytes = 1048576;\n"
SHORT_GRACE = "delete_grace_ms = 500; allow_short_delete_grace = true; collect_every_ms = 200;\n"


def bytes_on_disk(node):
    total = 0
    for entry in os.scandir(node.data / "store"):
        try:
            total += entry.stat().st_size if entry.name.endswith((".sst", ".log")) else 0
        except FileNotFoundError:
            pass
    return total


class Space(unittest.TestCase):
    def fill(self, cluster, query=""):
        client = cluster.client()
        for number in range(COUNT):
            self.assertLess(client.put(f"key-{number}", os.urandom(SIZE), query).status, 300)
        self.assertGreater(bytes_on_disk(cluster.nodes[0]), COUNT * SIZE)
        return client

    def assert_space_comes_back(self, cluster):
        wait_until(lambda: bytes_on_disk(cluster.nodes[0]) < COUNT * SIZE / 10, 60,
                   "nine tenths of the space are free")

    def test_after_deletes_while_the_tombstones_are_still_kept(self):
        with Cluster(nodes=1, node_settings=SMALL_BUFFER) as cluster:
            client = self.fill(cluster)
            for number in range(COUNT):
                self.assertEqual(client.delete(f"key-{number}").status, 204)
            self.assert_space_comes_back(cluster)

    def test_after_expired_keys_are_collected(self):
        with Cluster(nodes=1, node_settings=SMALL_BUFFER) as cluster:
            self.fill(cluster, "ttl=1s")
            node = cluster.nodes[0]
            node.terminate()
            node.config.write_text(node.config.read_text() + SHORT_GRACE)
            node.start()
            self.assert_space_comes_back(cluster)

    def test_after_a_namespace_is_removed_also_on_a_node_that_was_down(self):
        def namespace(*words, typed=None):
            terminal, stdin = pty.openpty()
            os.write(terminal, typed or b"")
            run = run_command(cluster.proxies[0], "namespace", *words,
                              stdin=stdin if typed else subprocess.DEVNULL)
            for descriptor in (terminal, stdin):
                os.close(descriptor)
            return run.returncode

        with Cluster(node_settings=SMALL_BUFFER) as cluster:
            client = self.fill(cluster, "level=all")
            client.put("key-1", b"stays", namespace="bank")
            self.assertEqual([namespace("remove", "default"), namespace("remove", "none", "-y"),
                              namespace("remove", "default", typed=b"y\n")], [2, 1, 1])
            self.assertEqual(client.get("key-1").status, 200)
            # The first time all nodes must confirm that they know what it means.
            self.assertEqual(namespace("remove", "cache", "--yes"), 0)
            cluster.nodes[0].kill()
            self.assertEqual(namespace("remove", "default", typed=b"default\n"), 0)
            self.assertEqual(client.get("key-1").slug, "namespace-not-found")
            self.assertEqual([one["name"] for one in
                              client.request("GET", "/v1/namespaces").json["namespaces"]],
                             ["bank", "social"])
            cluster.nodes[0].start()
            self.assertEqual(namespace("add", "default", "--kind", "lww"), 0)
            self.assertEqual(client.get("key-1").slug, "key-not-found")
            wait_until(lambda: max(map(bytes_on_disk, cluster.nodes)) < COUNT * SIZE / 10, 60,
                       "nine tenths of the space are free")
            wait_until(cluster.owes_nothing, 90, "the replicas are equal")
            self.assertEqual(client.get("key-1", namespace="bank").body, b"stays")


if __name__ == "__main__":
    unittest.main()
