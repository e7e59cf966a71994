#!/usr/bin/env python3
# labels: integration full
"""The space of what is deleted or has expired comes back, although nothing else is written."""
import os
import unittest

from cluster import Cluster, wait_until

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


if __name__ == "__main__":
    unittest.main()
