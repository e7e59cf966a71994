#!/usr/bin/env python3
# labels: integration
"""Listing an outbox does not read the tombstones of delivered messages, whatever their names."""
import json
import unittest

from chance import drawn
from cluster import ClusterTest

CHANCE = drawn("outbox")
EVERY_NODE = "r=3"  # Level all would have to read the deletes.
LEVELS = (EVERY_NODE, "", "level=quorum", "level=eventual")


class Outbox(ClusterTest):
    def names(self, count):
        return sorted(f"{self.prefix}{CHANCE.getrandbits(64):016x}" for _ in range(count))

    def write(self, op, keys):
        for start in range(0, len(keys), 250):
            lines = [json.dumps({"op": op, "ns": self.namespace, "key": key, "level": "all",
                                 "timeout": "20s", **({"value": "x"} if op == "put" else {})})
                     for key in keys[start:start + 250]]
            answer = self.client.request("POST", "/v1/batch", "\n".join(lines).encode(),
                                         {"Content-Type": "application/x-ndjson"})
            self.assertEqual(answer.body.count(b'"status":204'), len(lines), answer)

    def skipped(self):
        return sum(node.metric("quorate_node_skipped_total") for node in self.cluster.nodes)

    def skipped_by_listing(self, keys, level):
        before = self.skipped()
        answer = self.client.request(
            "GET", f"/v1/kv/{self.namespace}?prefix={self.prefix}&timeout=20s&{level}")
        self.assertEqual([key["key"] for key in answer.json["keys"]], keys)
        self.assertIsNone(answer.json["cursor"])
        return self.skipped() - before

    def test_ten_times_as_many_tombstones_cost_nothing(self):
        self.assertEqual(self.skipped_by_listing([], EVERY_NODE), 0)
        for count in (300, 3000):
            delivered, waiting = self.names(count), self.names(10)
            self.write("put", delivered[:100])
            self.write("delete", delivered)
            waiting = sorted(waiting + delivered[:1])
            self.write("put", waiting)
            for level in LEVELS:
                self.assertEqual(self.skipped_by_listing(waiting, level), 0, level)
            self.write("delete", waiting)

    def test_a_restarted_node_reads_them_once(self):
        self.write("delete", self.names(500))
        self.assertEqual(self.skipped_by_listing([], EVERY_NODE), 3 * 500)
        self.cluster.nodes[0].terminate()
        self.cluster.nodes[0].start()
        self.cluster.wait_for_links()
        waiting = self.names(10)
        self.write("put", waiting)
        self.assertEqual(self.skipped_by_listing(waiting, EVERY_NODE), 500)
        self.assertEqual(self.skipped_by_listing(waiting, EVERY_NODE), 0)


class OutboxOfKindCas(Outbox):
    """Its default listing proves the keys that it shows, and must still skip the deletes."""

    namespace = "bank"


if __name__ == "__main__":
    unittest.main()
