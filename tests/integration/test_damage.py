#!/usr/bin/env python3
# labels: integration long
"""A changed byte on one disk: readers do not notice, the node says so and takes from the others
what it lost."""
import json
import random
import shutil
import unittest

from cluster import PATIENCE, Cluster, ClusterTest, wait_until
from test_operators import quorate

KEYS = 400
# The longest deadline that an operation can have, and what healing takes besides.
HEALING_SECONDS = 65 + 30


def flip_a_byte(path, place):
    """Within a block of data: index and filter come last."""
    with open(path, "r+b") as table:
        table.seek(int(path.stat().st_size * place))
        byte = table.read(1)
        table.seek(-1, 1)
        table.write(bytes([byte[0] ^ 0x10]))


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

    def metric(self, node, name):
        lines = node.get("/metrics")[2].decode().split("\n")
        return next(int(line.split()[1]) for line in lines if line.startswith(name + " "))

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
        self.assertEqual(self.metric(node, "quorate_node_damaged_blocks_total"), 1)
        self.assertIn("node-1 has lost keys to a damaged block",
                      str(self.client.request("GET", "/v1/cluster").json["troubles"]))

        # What is newer than all that was lost needs nobody else.
        self.keys[lost[0]] = b"written again"
        wait_until(lambda: self.client.put(lost[0], b"written again", "level=all").status == 204,
                   20, "the key can be written on all replicas")
        answer = self.client.get(lost[0], "level=all")
        self.assertEqual((answer.status, answer.body), (200, b"written again"), answer)

        wait_until(lambda: not self.unreadable(), HEALING_SECONDS, "all replicas read all keys")
        self.assertEqual(self.metric(node, "quorate_node_damaged_ranges"), 0)
        self.assertGreater(self.metric(node, "quorate_node_records_healed_total"), 0)


def damage_largest_table(node, containing=b""):
    """Restarts the node, which turns its log into tables, and leaves it stopped."""
    node.terminate()
    node.start()
    node.terminate()
    table = max((path for path in (node.data / "store").glob("*.sst")
                 if containing in path.read_bytes()), key=lambda path: path.stat().st_size)
    with open(table, "r+b") as file:
        file.seek(table.stat().st_size * 7 // 10)
        file.write(bytes(16))


class LastingDamage(unittest.TestCase):
    """More than one bit is damaged, in what only this node has."""

    def damage(self, keys, **changes):
        cluster = self.cluster = Cluster(nodes=1, replicas=1, node_settings="vote_wait_ms = 1000;")
        cluster.write_map(**changes)
        self.enterContext(cluster)
        node, client = cluster.nodes[0], cluster.client()
        for first in range(0, keys, 400):
            lines = (json.dumps({"op": "put", "ns": "default", "key": value_of(number)[:40].hex(),
                                 "ttl": "1h"}) for number in range(first, first + 400))
            client.request("POST", "/v1/batch", body="\n".join(lines).encode(),
                           headers={"Content-Type": "application/x-ndjson"})
        damage_largest_table(node, containing=b"namemeta")
        return node.start(wait=False), client

    def test_the_cluster_reports_damage_in_the_expiry_index(self):
        def is_reported():
            """A compaction finds it, and each start adds a table to those that it merges."""
            node.wait_ready()
            if "cannot be mended in place" not in node.last_log():
                client.put("key", b"x", "ttl=1h")
                node.terminate()
                node.start()
            return "node-1 has lost keys to a damaged block" in str(
                client.request("GET", "/v1/cluster").json["troubles"])
        node, client = self.damage(12000, partitions=4)
        wait_until(is_reported, 60, "it is reported")
        self.assertIn("empty its store. Back up the namespaces with only one replica first",
                      str(client.request("GET", "/v1/cluster").json["troubles"]))
        with self.subTest("the advice loses nothing"):
            client.put("kept", b"x", namespace="bank")
            backup = self.cluster.folder / "backup"
            self.assertEqual(quorate(self.cluster, "backup", backup, "--namespace=bank")[0], 0)
            node.terminate()
            shutil.rmtree(node.data / "store")
            node.start()
            self.cluster.wait_for_links()
            self.assertEqual(quorate(self.cluster, "restore", backup, "--only-missing")[0], 0)
            self.assertEqual(client.get("kept", namespace="bank").body, b"x")

    def test_a_namespace_with_one_replica_comes_back_from_its_last_backup(self):
        cluster = Cluster(nodes=1, replicas=1, node_settings="vote_wait_ms = 1000;")
        cluster.write_map(partitions=4)
        self.enterContext(cluster)
        node, client, backup = cluster.nodes[0], cluster.client(), cluster.folder / "backup"
        values = {f"key-{number}": value_of(number) for number in range(KEYS)}
        for key, value in values.items():
            client.put(key, value)
        self.assertEqual(quorate(cluster, "backup", backup)[0], 0)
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
            status, said = quorate(cluster, *words)
            self.assertEqual(status, 0, said)
        self.assertEqual({key: client.get(key).body for key in values}, values)

    def test_a_node_that_cannot_start_blames_its_store(self):
        node, _ = self.damage(400)
        self.assertEqual(node.process.wait(60 * PATIENCE), 1)
        self.assertRegex(node.last_log(), "(?s)remove the directory store/.*cannot be read: stored")


if __name__ == "__main__":
    unittest.main()
