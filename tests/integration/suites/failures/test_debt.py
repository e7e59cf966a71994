#!/usr/bin/env python3
# labels: integration
"""What is known of replicas that lag: the debt page, reads with a bound, and the comparison of all
bytes."""
import time
import unittest

import stutter
from cluster import ClusterTest, wait_until
from operations.command import run_unattended

KEYS = 60


class DebtTest(ClusterTest):
    namespace = "cache"

    def debt(self):
        answer = self.client.request("GET", "/v1/cluster/debt?timeout=2s")
        self.assertEqual(answer.status, 200, answer)
        return answer.json

    def wait_for_debt(self, condition, what):
        """The first debt for which condition(debt) is true."""
        return wait_until(lambda: (debt := self.debt()) and condition(debt) and debt, 30, what)


class Debt(DebtTest):
    def test_it_rises_with_a_node_away_and_falls_to_nothing(self):
        node = self.cluster.nodes[2]
        debt = self.wait_for_debt(lambda debt: debt["unreachable"] == 0, "all nodes answer")
        self.assertEqual([one["node"] for one in debt["nodes"]],
                         [node.name for node in self.cluster.nodes])
        self.assertEqual(debt["hints"], 0)
        self.assertEqual(debt["partitions"], 1024)
        self.assertEqual(debt["pairs"], 3 * 1024)
        for one in debt["nodes"]:
            self.assertLess(abs(one["clock_ahead_ms"]), 5000)
        node.kill()
        for i in range(KEYS):
            put = self.client.put(f"{self.prefix}{i}", b"x" * 100, "level=eventual&timeout=2s")
            self.assertEqual(put.status, 204, put)
        # On a busy machine others may have missed a write as well, for a moment.
        debt = self.wait_for_debt(lambda debt: debt["hints"] >= KEYS / 2 and
                                  debt["unreachable"] == 1 and self.targets(debt) == {node.name},
                                  "hints are kept")
        self.assertIsNone(debt["converged_in_seconds"])
        self.assertGreater(debt["hint_bytes"], 100)
        node.start()
        wait_until(self.cluster.owes_nothing, 240, "nothing is owed")
        self.wait_for_debt(lambda debt: (debt["hints"], debt["pairs_differing"],
                                         debt["unreachable"]) == (0, 0, 0), "the page says so")

    @staticmethod
    def targets(debt):
        """Names of the nodes that hints are kept for."""
        return {hint["node"] for one in debt["nodes"] for hint in one.get("hints_for", [])}

    def test_head_and_nonsense(self):
        head = self.client.request("HEAD", "/v1/cluster/debt")
        self.assertEqual((head.status, head.body), (200, b""))
        for query in ("level=strong", "timeout=5", "partition=1", "timeout=1s&timeout=1s", "x=1"):
            answer = self.client.request("GET", f"/v1/cluster/debt?{query}")
            self.assertEqual(answer.status == 400, query != "timeout=5", (query, answer))


class Equality(DebtTest):
    def look(self, partition):
        answer = self.client.request("GET", f"/v1/cluster/equality?partition={partition}")
        self.assertEqual(answer.status, 200, answer)
        return answer.json

    def compare(self, *partitions):
        return run_unattended(self.cluster.proxies[0], "compare", *map(str, partitions))

    @stutter.exempt("each of the 1,024 comparisons waits for the paused node, for minutes in all")
    def test_a_node_that_missed_writes_is_seen_to_differ_until_it_has_them(self):
        node = self.cluster.nodes[1]
        for i in range(KEYS):
            put = self.client.put(f"{self.prefix}{i}", b"old", "level=all&timeout=5s")
            self.assertEqual(put.status, 204, put)
        status, text = self.compare()
        self.assertEqual(status, 0, text)
        answer = self.look(0)
        self.assertIs(answer["equal"], True)
        self.assertEqual({one["node"] for one in answer["groups"][0]["nodes"]},
                         {node.name for node in self.cluster.nodes})
        self.assertEqual(self.compare("x")[0], 2)
        self.assertIn("it is none of 0 to 1023", self.compare(1024)[1])
        node.kill()
        status, text = self.compare(0, 1)
        self.assertEqual(status, 2, text)
        self.assertIn(f"{node.name} did not answer", text)
        for i in range(KEYS):
            self.client.put(f"{self.prefix}{i}", b"new", "level=strong&timeout=5s")
        node.start()
        wait_until(self.cluster.owes_nothing, 240, "nothing is owed")
        status, text = self.compare()
        self.assertEqual(status, 0, text)
        self.assertIn("1024 partitions", text)

    def test_slices_add_up_to_their_partition(self):
        def count(answer):
            return sum(group["nodes"][0]["records"] for group in answer["groups"])
        lines = "".join(f'{{"op":"put","ns":"default","key":"{self.prefix}{i}","value":"v",'
                        '"level":"all","timeout":"20s"}\n' for i in range(1000))
        self.client.request("POST", "/v1/batch", lines.encode(),
                            {"Content-Type": "application/x-ndjson"})
        partition = next(one for one in range(1024) if count(self.look(one)) > 2)
        slices = [self.look(f"{partition}&limit=1")]
        while "cursor" in slices[-1]:
            slices.append(self.look(f"{partition}&limit=1&cursor={slices[-1]['cursor']}"))
        self.assertGreater(len(slices), 2)
        self.assertEqual({one["equal"] for one in slices}, {True})
        self.assertEqual(sum(map(count, slices)), count(self.look(partition)))
        damaged = self.client.request("GET", "/v1/cluster/equality?partition=0&limit=1&cursor=A")
        self.assertEqual(damaged.slug, "bad-cursor")

    def test_nonsense_is_refused(self):
        for query in ("", "?partition=1&limit=0", "?partition=1&cursor=AwAAAAFr",
                      "?partition=", "?partition=1024", "?partition=-1", "?partition=x",
                      "?partition=1&partition=1", "?partition=1&level=strong"):
            answer = self.client.request("GET", f"/v1/cluster/equality{query}")
            self.assertEqual((answer.status, answer.slug), (400, "bad-query"), (query, answer))


class Bounded(ClusterTest):
    """In the default namespace, by level, header and default."""

    # A replica that is behind, or slow, would have another one asked.
    options = {"proxy_settings": "loops = 1; hedge_percent = 0;", "namespaces": [
        {"id": 1, "name": "default", "kind": "mixed"},
        {"id": 2, "name": "lazy", "kind": "lww", "read": "bounded", "max_stale_ms": 60000}]}

    def test_a_hot_key_asks_one_replica(self):
        key = self.prefix
        self.assertEqual(self.client.put(key, b"v", "level=all&timeout=10s").status, 204)
        got = self.client.get(key, "level=bounded&max-stale=20s")
        self.assertEqual((got.status, got.body), (200, b"v"), got)
        self.assertEqual(got.receipt["level"], "bounded")
        self.assertEqual(got.receipt["replies"], 1)
        self.assertTrue(1 <= got.receipt["bound"] <= 20000, got)
        # What another loop, or nobody, has read is asked of a quorum.
        fresh = self.client.get(f"{key}-absent", "level=bounded&max-stale=500ms")
        self.assertEqual(fresh.status, 404, fresh)
        self.assertEqual((fresh.receipt["replies"], fresh.receipt["bound"]), (2, 0))
        again = self.client.get(f"{key}-absent", headers={"Consistency": "bounded;max-stale=9000"})
        self.assertEqual((again.status, again.receipt["replies"]), (404, 1), again)

    def test_its_own_default(self):
        put = self.client.put(self.prefix, b"v", "level=all&timeout=10s", namespace="lazy")
        self.assertEqual(put.status, 204, put)
        got = self.client.get(self.prefix, namespace="lazy")
        self.assertEqual((got.body, got.receipt["asked"]), (b"v", "bounded"), got)
        self.assertEqual(got.receipt["replies"], 1)

    def test_what_cannot_be_meant_is_refused(self):
        for query in ("level=bounded", "max-stale=1s", "level=strong&max-stale=1s",
                      "level=bounded&max-stale=0", "level=bounded&max-stale=2d"):
            got = self.client.get(self.prefix, query)
            self.assertEqual((got.status, got.slug), (400, "bad-consistency"), (query, got))
        put = self.client.put(self.prefix, b"v", "level=bounded&max-stale=1s")
        self.assertEqual((put.status, put.slug), (400, "bad-consistency"), put)

    def test_compared_replicas_answer_alone(self):
        """After a round of comparisons one replica will do, whatever the key."""
        def alone():
            got = self.client.get(f"{self.prefix}{time.monotonic_ns() % 10}x",
                                  "level=bounded&max-stale=1h")
            return got.receipt["replies"] == 1 and got.receipt["bound"] > 0
        wait_until(lambda: all(alone() for _ in range(5)), 60, "comparisons prove a bound")


class BoundedWithANodeBehind(ClusterTest):
    def test_it_is_never_older_than_allowed(self):
        """One replica is paused while the key is written again and again."""
        node = self.cluster.nodes[0]
        node.pause()
        try:
            for i in range(20):
                value = str(i).encode()
                self.assertEqual(
                    self.client.put(self.prefix, value, "level=strong&timeout=10s").status, 204)
        finally:
            node.resume()
        time.sleep(0.2)
        for _ in range(60):
            got = self.client.get(self.prefix, "level=bounded&max-stale=100ms&timeout=10s")
            self.assertEqual((got.status, got.body), (200, b"19"), got)
            time.sleep(0.01)


if __name__ == "__main__":
    unittest.main()
