#!/usr/bin/env python3
# labels: integration quick sanitized
"""Counters of kind crdt: each replica adds to its own part, and nothing is added twice."""
import re
import time
import unittest

from chance import drawn
from client import new_key
from cluster import ClusterTest, Threads, in_threads, wait_until

MOST, LEAST = 2**63 - 1, -2**63


class CounterTest(ClusterTest):
    namespace = "social"
    options = {"proxies": 2}

    def read(self, key, query="level=quorum", client=None):
        return (client or self.client).counter(key, query)

    def assert_added(self, answer):
        self.assertEqual((answer.status, answer.body), (204, b""), answer)
        self.assertNotIn("ETag", answer.headers)
        self.assertNotIn("Operation-Id", answer.headers)

    def assert_value(self, key, value, query="level=quorum"):
        answer = self.read(key, query)
        self.assertEqual((answer.status, answer.json), (200, {"value": value}), answer)
        return answer


class Additions(CounterTest):
    def test_additions(self):
        self.assert_added(self.client.add(self.prefix, 5))
        self.assert_value(self.prefix, 5)
        self.assert_added(self.client.add(self.prefix, -7))
        self.assert_added(self.client.add(self.prefix, 0))
        self.assert_value(self.prefix, -2)
        self.assert_value(self.prefix, -2, "level=all")
        other = self.cluster.client(proxy=1, namespace=self.namespace)
        self.assert_added(other.add(self.prefix, 10))
        self.assert_value(self.prefix, 8)

    def test_nobody_added(self):
        for level in ("eventual", "quorum", "all"):
            answer = self.read(self.prefix, f"level={level}")
            self.assertEqual((answer.status, answer.slug), (404, "key-not-found"), answer)

    def test_head(self):
        self.client.add(self.prefix, 5)
        head = self.client.counter(self.prefix, method="HEAD")
        self.assertEqual((head.status, head.body), (200, b""))

    def test_names(self):
        for name in (b"\0\xff/%", b":add", b"x" * 1024):
            self.assert_added(self.client.add(name, 3))
            self.assert_value(name, 3)
        # Neither the start of another's name nor a key is the same counter.
        self.client.add(self.prefix + "ab", 1)
        self.client.put(self.prefix + "a", b"100")
        self.client.add(self.prefix + "a", 2)
        self.assert_value(self.prefix + "ab", 1)
        self.assert_value(self.prefix + "a", 2)
        self.assertEqual(self.client.get(self.prefix + "a").body, b"100")
        self.assertEqual(self.client.add(b"x" * 1025, 3).slug, "key-too-long")

    def test_receipts(self):
        def add(level, w):
            """Whether nobody had to be asked again, as one is who was late."""
            answer = self.client.add(self.prefix, 1, f"level={level}")
            self.assert_added(answer)
            receipts.append(answer.receipt)
            self.assertEqual([answer.receipt[name] for name in ("level", "w", "dw")], [level, w, w])
            self.assertGreaterEqual(answer.receipt["acks"], w)
            self.assertEqual(answer.receipt["acks"], answer.receipt["disk"])
            return answer.receipt["rtt"] == (1 if w == 1 else 2)

        receipts = []
        for level, w in (("eventual", 1), ("quorum", 2), ("all", 3)):
            wait_until(lambda level=level, w=w: add(level, w), 10, "as few round trips as needed")
            answer = self.assert_value(self.prefix, len(receipts), "level=all")
            self.assertEqual((answer.receipt["level"], answer.receipt["replies"]), ("all", 3))

    def test_what_needs_consensus(self):
        refused = (409, "kind-mismatch")
        for answer in (self.client.add(self.prefix, 1, min=0),
                       self.client.add(self.prefix, 1, max=9),
                       self.client.add(self.prefix, 1, headers={"If-None-Match": "*"}),
                       self.client.counter(self.prefix, namespace="cache")):
            self.assertEqual((answer.status, answer.slug), refused, answer)
        for level in ("strong", "bounded"):
            for answer in (self.client.add(self.prefix, 1, f"level={level}"),
                           self.read(self.prefix, f"level={level}")):
                self.assertEqual((answer.status, answer.slug), (400, "bad-consistency"), answer)
        self.assertEqual(self.read(self.prefix).status, 404)

    def test_64_bits(self):
        """Each replica has a sum of its own, and another one may take an addition if the first is
        busy. One more than there are replicas cannot all be taken."""
        answers = [self.client.add(self.prefix, MOST) for _ in range(len(self.cluster.nodes) + 1)]
        refused = [answer for answer in answers if answer.status != 204]
        self.assertTrue(refused)
        for answer in refused:
            self.assertEqual((answer.status, answer.slug), (412, "counter-bound"), answer)
            self.assertEqual(answer.problem["outcome"], "not-applied")
        for number, by in enumerate((MOST, LEAST)):
            counter = f"{self.prefix}-{number}"
            self.assert_added(self.client.add(counter, by))
            self.assert_value(counter, by)
        self.assert_added(self.client.add(f"{self.prefix}-0", -MOST))
        self.assert_value(f"{self.prefix}-0", 0)

    def test_of_other_kinds(self):
        for namespace in ("default", "bank"):
            added = self.client.add(self.prefix, 5, namespace=namespace)
            answer = self.client.counter(self.prefix, namespace=namespace)
            self.assertEqual((answer.status, answer.json), (200, {"value": 5}), answer)
            self.assertEqual(answer.headers["ETag"], added.headers["ETag"])
            self.client.put(self.prefix, b"ten", namespace=namespace)
            answer = self.client.counter(self.prefix, namespace=namespace)
            self.assertEqual((answer.status, answer.slug), (409, "not-a-counter"), answer)
            self.client.delete(self.prefix, namespace=namespace)
            self.assertEqual(self.client.counter(self.prefix, namespace=namespace).status, 404)

    def test_keys(self):
        key = new_key()
        first = self.client.add(self.prefix, 5, headers=key)
        self.assert_added(first)
        self.assertNotIn("Idempotent-Replayed", first.headers)
        for proxy in (0, 1, 0):
            client = self.cluster.client(proxy=proxy, namespace=self.namespace)
            again = client.add(self.prefix, 5, headers=key)
            self.assert_added(again)
            self.assertEqual(again.headers["Idempotent-Replayed"], "?1")
        reused = self.client.add(self.prefix, 6, headers=key)
        self.assertEqual((reused.status, reused.slug), (422, "idempotency-key-reused"), reused)
        # A key belongs to one counter.
        self.assert_added(self.client.add(self.prefix + "b", 6, headers=key))
        self.assert_value(self.prefix, 5)
        self.assert_value(self.prefix + "b", 6)

    def test_more_keys_than_a_slot_holds(self):
        def add(number):
            client = self.cluster.client(proxy=number % 2, namespace=self.namespace)
            for key in keys[number::4]:
                self.assert_added(client.add(self.prefix, 1, headers=key))

        keys = [new_key() for _ in range(800)]
        in_threads(add, 4)
        for key in keys[::20]:
            again = self.client.add(self.prefix, 1, headers=key)
            self.assertEqual((again.status, again.headers["Idempotent-Replayed"]), (204, "?1"))
        self.assertEqual(self.client.add(self.prefix, 2, headers=keys[0]).status, 422)
        self.assert_value(self.prefix, 800)

    def test_sessions(self):
        added = self.client.add(self.prefix, 5, headers={"Session-Token": self.token()})
        read = self.client.counter(self.prefix, headers={
            "Session-Token": added.headers["Session-Token"]})
        put = self.client.put(self.prefix, b"after", "level=session", headers={
            "Session-Token": read.headers["Session-Token"]})
        self.assertGreater(put.receipt["version"], added.receipt["version"])

    def token(self):
        return self.client.put(self.prefix + "-", b"", "level=session").headers["Session-Token"]


class Racing(CounterTest):
    def test_all_proxies_at_once(self):
        def add(number):
            client = self.cluster.client(proxy=number % 2, namespace=self.namespace)
            for i in range(100):
                level = ("eventual", "quorum")[i % 2]
                answer = client.add(self.prefix, number + 1, f"level={level}&timeout=20s")
                if answer.status != 204:
                    problems.append(answer)

        problems = []
        in_threads(add, 8)
        self.assertEqual(problems, [])
        # An addition at eventual may still be on one replica only, which a quorum need not ask.
        self.assert_value(self.prefix, 100 * 36, "level=all")
        # A single replica shows it all, once the background is done.
        wait_until(lambda: self.read(self.prefix, "level=eventual").json == {"value": 3600}, 10,
                   "all parts are there")


class AwayTest(CounterTest):
    """A replica goes away and comes back while additions with keys are tried again and again."""

    def test_additions_are_deferred_and_folded(self):
        def add_all(is_repeated):
            """Returns whether each was deferred: a slot's version ends in its replica's id."""
            replicas, deferred = tuple(node.replica for node in self.cluster.nodes), []
            for key in keys:
                answer = self.client.add(self.prefix, 1, "level=quorum&timeout=5s", headers=key)
                self.assert_added(answer)
                self.assertEqual("Idempotent-Replayed" in answer.headers, is_repeated, answer)
                deferred.append(not answer.receipt["version"].endswith(replicas))
            return deferred

        keys, gone = [new_key() for _ in range(300)], self.prefix + "gone"
        self.cluster.nodes[2].kill()
        try:
            self.assertGreater(sum(add_all(False)), 50)
            add_all(True)
            for key in keys[:30]:
                self.assertEqual(self.client.add(self.prefix, 2, headers=key).status, 422)
                self.assert_added(self.client.add(gone, 1, headers=key))
            self.assert_value(self.prefix, 300)
            self.assertEqual(self.client.request("DELETE", f"/v1/counters/social/{gone}").json,
                             {"deleted": 1, "more": False})
            # Without a key any replica will do.
            for _ in range(20):
                self.assert_added(self.client.add(self.prefix, 1, "level=quorum&timeout=5s"))
            snapshot = self.client.request("POST", "/v1/snapshots").json["id"]
            self.assert_value(self.prefix, 320, f"snapshot={snapshot}")
            self.assertGreater(self.count_deferring(self.cluster.nodes[0]), 0)
        finally:
            self.cluster.nodes[2].start()
        self.cluster.wait_for_links()
        wait_until(lambda: self.assert_value(self.prefix, 320) and
                   not any(map(self.count_deferring, self.cluster.nodes)),
                   30, "the replica has folded its additions")
        add_all(True)
        self.assert_value(self.prefix, 320, "level=all&timeout=10s")
        for key in keys[:30]:
            self.assert_added(self.client.add(gone, 1, headers=key))
        self.assertEqual(self.read(gone).status, 404)
        names = self.client.request("GET", f"/v1/counters/social?prefix={self.prefix}").json
        self.assertEqual(names["counters"], [{"name": self.prefix}])

    @staticmethod
    def count_deferring(node):
        page = node.get("/metrics")[2]
        return int(re.search(rb"^quorate_node_partitions_deferring (\d+)$", page, re.M)[1])

    def test_a_replica_that_stands_still_counts_nothing_twice(self):
        keys = [new_key() for _ in range(12)]
        with self.cluster.paused(self.cluster.nodes[:1]):
            in_threads(lambda number: self.assert_added(
                self.cluster.client(namespace=self.namespace).add(
                    self.prefix, 1, "level=quorum&timeout=2s", headers=keys[number])), len(keys))
            self.assert_value(self.prefix, 12, "level=quorum&timeout=10s")
        # After a long pause the proxy has given up on the node, and must connect again.
        self.cluster.wait_for_links()
        self.assert_value(self.prefix, 12, "level=all&timeout=10s")

    def test_retries_through_all_proxies(self):
        """Whatever is killed, each addition counts once in the end."""
        counters = [f"{self.prefix}{i}" for i in range(10)]
        for counter in counters:
            self.assert_added(self.client.add(counter, 0, "level=quorum&timeout=10s"))
        sums = [dict.fromkeys(counters, 0) for _ in range(6)]
        problems = []

        def add(number):
            chance = drawn(number)
            clients = [self.cluster.client(proxy=proxy, namespace=self.namespace)
                       for proxy in range(2)]
            while not adders.stop.is_set():
                counter, by = chance.choice(counters), chance.randrange(-100, 200)
                sums[number][counter] += by
                problems.extend(self.add_once(clients, chance, counter, by))

        adders = Threads(add, len(sums))
        with adders:
            # In the main thread: what another one starts dies with that.
            self.kill_one_after_the_other()
        self.assertEqual(problems, [])
        wait_until(self.cluster.reaches_all, 30, "all three answer")
        for counter in counters:
            value = sum(by[counter] for by in sums)
            self.assert_value(counter, value, "level=quorum&timeout=10s")
            self.assert_value(counter, value, "level=all&timeout=10s")

    def kill_one_after_the_other(self):
        for number in range(4):
            node = self.cluster.nodes[number % 3]
            time.sleep(0.3)
            node.kill()
            time.sleep(0.3)
            node.start()

    def add_once(self, clients, chance, counter, by):
        """Sends it until it is added, and sometimes once more all the same. Yields what went
        wrong."""
        key, deadline = new_key(), time.monotonic() + 60
        while time.monotonic() < deadline:
            level = chance.choice(("eventual", "quorum"))
            answer = chance.choice(clients).add(counter, by, f"level={level}&timeout=300ms",
                                                headers=key)
            # What was added on one replica only may still be on its way when the sums are read.
            if answer.status == 204 and level == "quorum" and chance.random() < 0.8:
                return
            if answer.status not in (204, 503, 504):
                yield answer
                return
            time.sleep(0.01)
        yield f"{counter} by {by} in vain: {answer}"

    def test_a_replica_that_was_away_gets_all_parts(self):
        node, others = self.cluster.nodes[0], self.cluster.nodes[1:]
        node.kill()
        for i in range(30):
            self.assert_added(self.client.add(f"{self.prefix}{i}", i, "level=quorum&timeout=5s"))
        node.start()
        wait_until(self.cluster.owes_nothing, 120, "all parts have come")
        for other in others:
            other.kill()
        try:
            for i in range(30):
                self.assert_value(f"{self.prefix}{i}", i, "level=eventual&timeout=5s")
        finally:
            for other in others:
                other.start()
        wait_until(self.cluster.reaches_all, 30, "all three answer")


if __name__ == "__main__":
    unittest.main()
