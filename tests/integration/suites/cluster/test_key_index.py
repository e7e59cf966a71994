#!/usr/bin/env python3
# labels: integration
"""Listings cost what they show, an old store gets its key index while it serves, and large values
survive damage."""
import json
import pathlib
import random
import shutil
import tempfile
import unittest

from cluster import Cluster, Process, wait_until
from stores.damage import HEALING_SECONDS, damage_largest_table
from stores.stored_data import find_archive, unpack

PHOTOS = {f"photo/{number:02}": random.Random(number).randbytes(200000) for number in range(20)}
RESERVE = "QUORATE_NODE_DISK_RESERVE_BYTES"


def count_bytes_read(node: Process) -> int:
    """The first thread is left out, because it reads only sockets. So are RocksDB's own threads,
    which may begin a compaction at any moment."""
    return sum(int((task / "io").read_text().split()[1])
               for task in pathlib.Path(f"/proc/{node.pid}/task").iterdir()
               if task.name != str(node.pid) and "rocksdb:" not in (task / "comm").read_text())


class NewStore(unittest.TestCase):
    def start(self, nodes: int) -> None:
        self.cluster = self.enterContext(Cluster(nodes=nodes))
        self.client, self.node = self.cluster.client(), self.cluster.nodes[0]
        for key, value in PHOTOS.items():
            self.assertEqual(self.client.put(key, value, "level=all").status, 204)

    def test_a_listing_reads_neither_other_keys_nor_large_values(self) -> None:
        self.start(nodes=1)
        lines = (json.dumps({"op": "put", "ns": "default", "key": f"user/{number}",
                             "value": random.Random(number).randbytes(500).hex()})
                 for number in range(2000))
        self.client.request("POST", "/v1/batch", "\n".join(lines).encode(),
                            {"Content-Type": "application/x-ndjson"})
        self.node.terminate()
        self.node.start()
        self.cluster.wait_for_links()
        wait_until(lambda: self.client.request("GET", "/v1/kv/bank?order=key").status == 200, 30,
                   "the node lists in order")
        for prefix, count in (("photo/1", 10), ("user/199", 11)):
            before = count_bytes_read(self.node)
            page = self.client.request("GET", f"/v1/kv/default?order=key&prefix={prefix}")
            self.assertEqual(len(page.json["keys"]), count)
            self.assertLess(count_bytes_read(self.node) - before, 150000)

    def count_unreadable(self, level: str) -> int:
        return sum(self.client.get(key, f"level={level}").body != value
                   for key, value in PHOTOS.items())

    def test_a_damaged_large_value_is_taken_from_the_others(self) -> None:
        self.start(nodes=3)
        damage_largest_table(self.node)
        self.node.start()
        self.cluster.wait_for_links()
        self.assertEqual((self.count_unreadable("all"), self.count_unreadable("strong")), (1, 0))
        wait_until(lambda: self.count_unreadable("all") == 0, HEALING_SECONDS, "the value is back")
        self.assertEqual(self.node.metric("quorate_node_records_healed_total"), 1)

    def test_large_values_whose_stubs_are_damaged_are_taken_from_the_others(self) -> None:
        self.start(nodes=3)
        self.assertEqual(self.client.put("deleted", bytes(200000), "level=all").status, 204)
        self.assertEqual(self.client.delete("deleted", "level=all").status, 204)
        damage_largest_table(self.node, containing=b"namedata", tenths=1)
        self.node.start()
        wait_until(lambda: self.client.get("photo/00", "level=all").status == 500, 30,
                   "the damage is found")
        self.assertEqual(self.count_unreadable("strong"), 0)
        wait_until(lambda: self.node.metric("quorate_node_damaged_ranges") == 0, HEALING_SECONDS,
                   "it heals")
        self.assertEqual(self.count_unreadable("all"), 0)
        self.assertEqual(self.client.get("deleted", "level=all").status, 404)
        self.assertEqual(self.node.metric("quorate_node_records_healed_total"), len(PHOTOS) + 1)


class UnreadyCluster(Cluster):
    """A node without room is never ready, so this waits only until all processes run."""

    def start(self) -> "UnreadyCluster":
        for process in self.processes():
            process.start(wait=False)
        wait_until(lambda: all(".started " in one.log() for one in self.processes()), 60, "all run")
        return self


class StoreWithoutIndex(unittest.TestCase):
    """The last node has no room to build its index."""

    def setUp(self) -> None:
        # Commits need only a third of the reserve.
        reserve = shutil.disk_usage(tempfile.gettempdir()).free * 3 // 2
        if reserve > 2 ** 40:
            self.skipTest("this disk has more room than a node can be told to keep free")
        self.cluster = UnreadyCluster(node_settings="vote_wait_ms = 1000;")
        unpack(find_archive("data", "0.5.0"), self.cluster)
        self.node = self.cluster.nodes[-1]
        self.node.environment[RESERVE] = str(reserve)
        self.client = self.enterContext(self.cluster).client()

    def wait_for_index(self) -> None:
        self.cluster.wait_for_links()
        wait_until(lambda: self.node.metric("quorate_node_unindexed_partitions") == 0, 60,
                   "it is indexed")

    def test_status_shows_the_progress_and_compare_finds_a_wrong_index(self) -> None:
        other = self.cluster.nodes[1]
        wait_until(lambda: other.metric("quorate_node_unindexed_partitions") == 0, 60,
                   "another node is done")
        wait_until(lambda: "1024 partitions left to index" in
                   self.cluster.quorate("status", status=None), 60, "status shows what is left")
        # With the other's file, the node takes its empty index for complete.
        self.node.terminate()
        shutil.copy(other.data / "store" / "UNINDEXED", self.node.data / "store")
        del self.node.environment[RESERVE]
        self.node.start()
        self.wait_for_index()
        wait_until(self.cluster.owes_nothing, 60, "all replicas are equal")
        partition = next(str(number) for number in range(1024) if self.client.request(
            "GET", f"/v1/kv/cache?prefix=key-&partitions={number}-{number}").json["keys"])
        said = self.cluster.quorate("compare", partition, status=1)
        self.assertRegex(said, "node-3 .* key index wrong")
        self.assertIn("the node rebuilds the index", self.node.log())
        self.wait_for_index()
        self.cluster.quorate("compare", partition)


if __name__ == "__main__":
    unittest.main()
