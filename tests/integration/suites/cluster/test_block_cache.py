#!/usr/bin/env python3
# labels: integration
"""Short pages fill a node's block cache. Long pages, large entries and backups leave it alone."""
import json
import subprocess
import unittest

from cluster import ROOT, ClusterTest

ENTRIES, SIZE, PHOTO = 100, 8000, 200000


class BlockCache(ClusterTest):
    options = {"nodes": 1}

    def cached(self):
        return self.cluster.nodes[0].metric("quorate_node_block_cache_bytes")

    def read(self, target):
        self.assertGreater(len(self.client.request("GET", target).body), ENTRIES * SIZE)

    def write_table(self, name, count, size):
        line = json.dumps({"op": "append", "ns": "social", "key": name, "value": size * "x"})
        self.client.request("POST", "/v1/batch", "\n".join(count * [line]))
        self.cluster.nodes[0].terminate()  # After the restart, the entries are in a table.
        self.cluster.nodes[0].start()
        self.cluster.wait_for_links()

    def test_only_short_pages_fill_it(self):
        self.write_table("ada", ENTRIES, SIZE)
        self.read("/v1/timelines/social/ada?limit=1000")
        subprocess.check_output([ROOT / "deploy" / "quorate", "--url",
                                 f"http://127.0.0.1:{self.cluster.proxies[0].http_port}",
                                 "backup", self.cluster.folder / "backup"])
        self.assertLess(self.cached(), ENTRIES * SIZE / 4)
        self.read("/v1/timelines/social/ada")
        self.assertGreater(self.cached(), ENTRIES * SIZE)
        self.write_table("photos", 10, PHOTO)
        photos = self.client.request("GET", "/v1/timelines/social/photos").json["entries"]
        self.assertEqual(len(photos), 10)
        self.assertLess(self.cached(), 3 * PHOTO)


if __name__ == "__main__":
    unittest.main()
