#!/usr/bin/env python3
# labels: integration
"""What an operation of a quiet key costs: round trips as its receipt says, requests and syncs as
the nodes' counters say."""
import re
import time
import unittest

import beat
from cluster import PATIENCE, Cluster, wait_until

NAMESPACES = [{"id": 1, "name": "bank", "kind": "cas", "timeout_ms": 5000},
              {"id": 2, "name": "default", "kind": "mixed", "timeout_ms": 5000},
              {"id": 3, "name": "cache", "kind": "lww", "timeout_ms": 5000}]
COUNTED = ("queries", "stores", "prepares", "accepts", "syncs")
KEPT = ("committed",)  # counted when they are on disk
SLOW_US = 1000  # QUO_SLOW_MIN_US


def counters(cluster):
    """Over all nodes: {name: count}."""
    total = dict.fromkeys(COUNTED + KEPT, 0)
    for node in cluster.nodes:
        text = node.get("/metrics")[2].decode()
        for name in total:
            found = re.search(rf"^quorate_node_{name}_total (\d+)$", text, re.MULTILINE)
            total[name] += int(found.group(1))
    return total


@unittest.skipIf(PATIENCE > 1, "sanitised nodes are so slow that links drop, and that costs")
class Costs(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = Cluster(namespaces=NAMESPACES, proxy_settings="loops = 1; hedge_percent = 0;")
        cls.cluster.start()
        cls.addClassCleanup(cls.cluster.__exit__, None, None, None)
        cls.wait_until_quiet()
        # Nodes do nothing by themselves from here on, and their horizons do not run out.
        cls.enterClassContext(beat.standing())
        cls.wait_until_none_is_slow()

    @classmethod
    def wait_until_quiet(cls):
        """Nodes keep what they tell each other of their boots: at the start, then once a minute."""
        seen = [counters(cls.cluster)]

        def is_quiet():
            time.sleep(1)
            seen.append(counters(cls.cluster))
            return seen[-1] == seen[-2]

        wait_until(is_quiet, 30, "the nodes are quiet")

    @classmethod
    def wait_until_none_is_slow(cls):
        """A node that once answered late gets an extra query, to see whether it is still slow.
        While time stands, each answer takes no time and lowers the proxy's estimate."""
        client = cls.cluster.client()

        def are_all_fast():
            assert cls.cluster.reaches_all()
            nodes = client.request("GET", "/v1/cluster").json["nodes"]
            return all(node["latency_us"] < SLOW_US for node in nodes)

        wait_until(are_all_fast, 30, "no node seems slow")

    def setUp(self):
        self.client = self.cluster.client()
        self.addCleanup(self.client.close)

    def bring_horizon(self):
        """After a pause, the first promise of a node would need a sync of its own. Returns the
        counters when all nodes have another write on disk."""
        before, now = counters(self.cluster), {}

        def is_stored():
            now.update(counters(self.cluster))
            return now["committed"] >= before["committed"] + 3

        self.client.request("PUT", "/v1/kv/default/before", body=b"")
        beat.wait_meanwhile(is_stored, "all nodes are done")
        return now

    def cost(self, status, method, path, body=None, headers=None):
        """(round trips, {name: count}) of one request, once every node is done with it. A batch
        has no receipt, and so no round trips, as a whole."""
        before = self.bring_horizon()
        answer = self.client.request(method, path, body=body, headers=headers or {})
        self.assertEqual(answer.status, status, answer)
        receipt = answer.headers.get("Consistency-Receipt")
        trips = receipt and int(re.search(r"\brtt=(\d+)", receipt).group(1))
        spent = {}

        def settled():
            # The answer comes with the quorum; the last replica follows.
            now = counters(self.cluster)
            spent.update({name: now[name] - before[name] for name in now})
            return (all(spent[name] % 3 == 0 for name in ("stores", "prepares", "accepts")) and
                    spent["committed"] == spent["stores"] + spent["accepts"])

        beat.wait_meanwhile(settled, "all nodes are done")
        return trips, {name: spent[name] for name in COUNTED if spent[name]}

    def assert_costs(self, namespace, *steps):
        """Each step is the arguments of cost() but for the key, and what it costs."""
        key = f"/v1/kv/{namespace}/key"
        found = [self.cost(status, method, key, *more) for status, method, *more, _ in steps]
        self.assertEqual(found, [cost for *_, cost in steps])

    def test_consensus(self):
        only_new, name = {"If-None-Match": "*"}, {"Idempotency-Key": '"k"'}
        both = {"prepares": 3, "accepts": 3, "syncs": 3}
        self.assert_costs(
            "bank", (204, "PUT", b"1", (2, both)),
            (204, "PUT", b"2", (1, {"accepts": 3, "syncs": 3})),
            # What a condition refuses leaves a promise in memory and nothing else.
            (412, "PUT", b"3", only_new, (1, {"prepares": 3})),
            # With a key the refusal is remembered.
            (412, "PUT", b"3", {**only_new, **name}, (2, both)),
            # Promises beside the record cost a reader nothing.
            (200, "GET", (1, {"queries": 2})))

    def test_mixed_is_never_warm(self):
        put = (204, "PUT", b"1", (2, {"prepares": 3, "accepts": 3, "syncs": 3}))
        self.assert_costs(
            "default", put, put, put, (200, "GET", (1, {"queries": 2})),
            (204, "PUT", b"2", {"Consistency": "eventual"}, (1, {"stores": 3, "syncs": 3})))

    def test_two_keys_all_or_none(self):
        """Four phases, one after the other: two for the intents on both keys, one for the decision
        at one key, and one to carry out the other's intent."""
        headers = {"Content-Type": "application/x-ndjson", "Idempotency-Key": '"transfer"'}
        lines = "".join(f'{{"op":"add","ns":"bank","key":"{name}","by":{by}}}\n'
                        for name, by in (("payer", -1), ("payee", 1))).encode()
        _, found = self.cost(200, "POST", "/v1/batch?atomic=1", lines, headers)
        # Both intents may share a sync, and the replica that no quorum has waited for may sync
        # several phases at once.
        self.assertIn(found.pop("syncs"), range(7, 13))
        self.assertEqual(found, {"prepares": 6, "accepts": 12})

    def test_last_writer_wins(self):
        self.assert_costs("cache", (204, "PUT", b"1", (2, {"queries": 2, "stores": 3, "syncs": 3})),
                          (200, "GET", (1, {"queries": 2})))


if __name__ == "__main__":
    unittest.main()
