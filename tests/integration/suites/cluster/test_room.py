#!/usr/bin/env python3
# labels: integration
"""A node whose disk is too small for its share is not taken into a cluster."""
import json
import os
import unittest

from cluster import Cluster, wait_until
from own_network import in_own_network

MIB = 1 << 20
DISK = """
ip link set lo up
mount -t tmpfs -o size=24m tmpfs "$folder"
"""
SETTINGS = f"write_buffer_bytes = {MIB}; disk_reserve_bytes = {MIB};"


@in_own_network(DISK)
class Inside(unittest.TestCase):
    def test_a_node_with_too_little_room_is_refused(self):
        with Cluster(node_settings=SETTINGS) as cluster:
            client = cluster.client()
            for number in range(48):
                self.assertEqual(client.put(f"key-{number}", os.urandom(MIB)).status, 204)
            new = cluster.start_waiting_node(4, SETTINGS, os.environ["folder"])
            # A node that does not say in time how much room it has is not refused.
            said = wait_until(
                lambda: "too-little-room" in (text := self.add(cluster, new)) and text, 30,
                "a refusal")
            self.assertIn("node-4 has room for", said)
            nodes = json.loads(cluster.proxies[0].get("/v1/cluster/map")[2])["nodes"]
            self.assertEqual(len(nodes), 3)

    def add(self, cluster, new):
        """Returns what the command says."""
        return cluster.quorate("add", f"node-4=127.0.0.1:{new.port}", status=None)


if __name__ == "__main__":
    unittest.main()
