#!/usr/bin/env python3
# labels: integration long
"""A changed byte on one disk: readers do not notice, the node says so and takes from the others
what it lost."""
import json
import random
import unittest

from cluster import PATIENCE, Cluster, ClusterTest, wait_until
from stores.damage import HEALING_SECONDS, damage_largest_table, flip_a_byte

KEYS = 400


def value_of(number):
    return random.Random(number).randbytes(1000)


class Damage(ClusterTest):
    def setUp(self):
        super().setUp()
        self.keys = {f"{self.prefix}{number}": value_of(number) for number in range(KEYS)}
        for key, value in self.keys.items():
            self.assertEqual(self.client.put(key, value, "level=all").status, 204)

    def damage(self, node, place):
        """Starting writes what is in the log to tables."""
        node.terminate()
        node.start()
        node.terminate()
        tables = sorted((node.data / "store").glob("*.sst"), key=lambda path: path.stat().st_size)
        flip_a_byte(tables[-1], place)
        node.start()
        wait_until(self.reaches_all, 30, "all nodes answer again")

    def reaches_all(self):
        """Also when some keys cannot be read."""
        answers = [self.client.get(f"{self.prefix}none-{number}", "level=all").status
                   for number in range(9)]
        return answers.count(404) > 6

    def unreadable(self):
        """Keys that not all replicas can read."""
        keys = []
        for key, value in self.keys.items():
            answer = self.client.get(key, "level=all")
            if answer.status == 200:
                self.assertEqual(answer.body, value)
            else:
                self.assertEqual((answer.status, answer.slug), (500, "storage-failed"), answer)
                keys.append(key)
        return keys

    def test_a_changed_byte_heals(self):
        node = self.cluster.nodes[0]
        self.damage(node, 0.4)
        for level in ("strong", "quorum", "eventual"):
            for key, value in self.keys.items():
                answer = self.client.get(key, f"level={level}")
                self.assertEqual((answer.status, answer.body), (200, value), answer)
        lost = self.unreadable()
        self.assertGreater(len(lost), 0)
        self.assertLess(len(lost), 20)
        self.assertIn("event=storage.damaged", node.log())
        self.assertIn(".sst at byte", node.log())
        self.assertEqual(node.metric("quorate_node_damaged_blocks_total"), 1)
        self.assertIn("node-1 has lost keys to a damaged block",
                      str(self.client.request("GET", "/v1/cluster").json["troubles"]))

        # What is newer than all that was lost needs nobody else.
        self.keys[lost[0]] = b"written again"
        wait_until(lambda: self.client.put(lost[0], b"written again", "level=all").status == 204,
                   20, "the key can be written on all replicas")
        answer = self.client.get(lost[0], "level=all")
        self.assertEqual((answer.status, answer.body), (200, b"written again"), answer)

        wait_until(lambda: not self.unreadable(), HEALING_SECONDS, "all replicas read all keys")
        self.assertEqual(node.metric("quorate_node_damaged_ranges"), 0)
        self.assertGreater(node.metric("quorate_node_records_healed_total"), 0)


class LastingDamage(unittest.TestCase):
    """More than one bit is damaged, in what only this node has."""

    def damage(self, keys, tenths=7, **changes):
        cluster = self.cluster = Cluster(nodes=1, replicas=1, node_settings="vote_wait_ms = 1000;")
        cluster.write_map(**changes)
        self.enterContext(cluster)
        node, client = cluster.nodes[0], cluster.client()
        for first in range(0, keys, 400):
            lines = (json.dumps({"op": "put", "ns": "default", "key": value_of(number)[:40].hex(),
                                 "ttl": "1h"}) for number in range(first, first + 400))
            client.request("POST", "/v1/batch", body="\n".join(lines).encode(),
                           headers={"Content-Type": "application/x-ndjson"})
        damage_largest_table(node, containing=b"namemeta", tenths=tenths)
        return node.start(wait=False), client

    def test_a_damaged_expiry_index_is_rebuilt(self):
        def is_found():
            """A compaction finds it, and each start adds a table to those that it merges."""
            node.wait_ready()
            client.put("key", b"x", "ttl=1h")
            if "event=storage.damaged" in node.log():
                return True
            node.terminate()
            node.start()
            return False
        node, client = self.damage(12000, partitions=4)
        wait_until(is_found, 60, "it is found")
        self.assertIn("the node rebuilds it from its records", node.log())
        wait_until(lambda: client.put("key", b"y", "ttl=1h").status == 204 and
                   client.request("GET", "/v1/cluster").json["well"], 60, "all is well")
        for number in range(0, 12000, 100):
            self.assertEqual(client.get(value_of(number)[:40].hex()).status, 200)

    def test_a_namespace_with_one_replica_comes_back_from_its_last_backup(self):
        cluster = Cluster(nodes=1, replicas=1, node_settings="vote_wait_ms = 1000;")
        cluster.write_map(partitions=4)
        self.enterContext(cluster)
        node, client, backup = cluster.nodes[0], cluster.client(), cluster.folder / "backup"
        values = {f"key-{number}": value_of(number) for number in range(KEYS)}
        for key, value in values.items():
            client.put(key, value)
        cluster.quorate("backup", backup)
        damage_largest_table(node)
        node.start()
        cluster.wait_for_links()
        self.assertEqual({client.get(key).status for key in values}, {200, 500})
        wait_until(lambda: "it never heals" in str(
            client.request("GET", "/v1/cluster").json["troubles"]), 60, "it is reported")
        node.terminate()
        (node.data / "store").rename(cluster.folder / "aside")
        node.start()
        cluster.wait_for_links()
        for words in (("restore", backup, "--namespace=default", "--only-missing"),
                      ("backup", cluster.folder / "next")):
            cluster.quorate(*words)
        self.assertEqual({key: client.get(key).body for key in values}, values)

    def test_a_node_that_cannot_start_blames_its_store(self):
        node, _ = self.damage(400, tenths=0)  # The first block has the entries of partitions.
        self.assertEqual(node.process.wait(60 * PATIENCE), 1)
        self.assertRegex(node.last_log(), "(?s)move store/ aside only.*cannot be read: stored")


if __name__ == "__main__":
    unittest.main()
