#!/usr/bin/env python3
# labels: integration sanitized
"""Namespaces go from three replicas to five while clients use them and nodes die."""
import json
import random
import unittest

from client import new_key
from cluster import Cluster, Threads, wait_until

KEYS, ACCOUNTS, CLIENTS = 300, 8, 2
NAMESPACES = [{"id": 1, "name": "bank", "kind": "cas", "n": 3, "timeout_ms": 10000},
              {"id": 2, "name": "likes", "kind": "crdt", "n": 3, "timeout_ms": 10000},
              {"id": 3, "name": "odd", "kind": "lww", "n": 3, "rs": 1, "ws": 3},
              {"id": 4, "name": "other", "kind": "lww", "n": 3, "timeout_ms": 10000}]


class Growth(unittest.TestCase):
    def setUp(self):
        self.cluster = Cluster(nodes=7, proxies=2, replicas=5, namespaces=NAMESPACES)
        self.cluster.write_map(partitions=64)
        self.cluster.__enter__()
        self.addCleanup(self.cluster.__exit__, None, None, None)
        self.client = self.cluster.client(namespace="bank")
        self.paid = [0] * CLIENTS

    def expect(self, words, *arguments, status=0):
        said = " ".join(self.cluster.quorate(*arguments, status=status).split())
        self.assertIn(words, said)
        return said

    def grow(self, words, name, *more, status=0):
        return self.expect(words, "namespace", "set", name, "--n", "5", "--yes", *more,
                           status=status)

    def map(self):
        return json.loads(self.cluster.proxies[0].get("/v1/cluster/map")[2])

    def sizes(self):
        return {one["name"]: one.get("n", 5) for one in self.map()["namespaces"]}

    def pay(self, number):
        """Each payment must succeed, and be seen at once through the other proxy."""
        own, other = (self.cluster.client(at, namespace="bank") for at in (number, 1 - number))
        chance = random.Random(number)
        while not self.load.stop.is_set():
            payer, payee = chance.sample(range(ACCOUNTS), 2)
            body = "".join(json.dumps({"op": "add", "ns": "bank", "key": key, "by": by}) + "\n"
                           for key, by in ((f"account-{payer}", -1), (f"account-{payee}", 1),
                                           (f"payments-{number}", 1)))
            answer = own.request("POST", "/v1/batch?atomic=1", body.encode(),
                                 {"Content-Type": "application/x-ndjson", **new_key()})
            self.assertEqual(answer.status, 200, answer)
            self.paid[number] += 1
            self.assertEqual(self.count(other, f"payments-{number}"), self.paid[number])
            self.load.stop.wait(0.02)

    def count(self, client, key, query="", namespace=None):
        answer = client.counter(key, query, namespace)
        self.assertEqual(answer.status, 200, answer)
        return json.loads(answer.body)["value"]

    def grows(self, number):
        return any(f"+{number}," in entry for entry in self.map().get("entries", ()))

    def filled_epochs(self):
        """Returns the epochs of the entries whose new replicas have all the likes."""
        return {int(entry.split(":")[0]) for entry in self.map().get("entries", ())
                if "+2," in entry and ">" not in entry}

    def check_snapshot_of_other_namespace(self):
        """Its reads are stable even in partitions where the likes have more replicas."""
        epochs = self.filled_epochs()
        snapshot = self.client.request("POST", "/v1/snapshots?timeout=10s").json["id"]
        answers = (self.client.get(f"other-{number}", f"snapshot={snapshot}", namespace="other")
                   for number in range(KEYS))
        self.assertTrue(any(answer.receipt["epoch"] in epochs and answer.receipt.get("stable")
                            for answer in answers if answer.status == 200))

    def begin_and_cancel(self):
        """The plan fills the partitions that a dead node does not hold, and waits for the rest."""
        for number in range(KEYS):
            answer = self.client.put(f"other-{number}", b"", "level=all", namespace="other")
            self.assertEqual(answer.status, 204, answer)
        self.cluster.nodes[6].kill()
        self.grow("is under way", "likes", "--no-wait")
        wait_until(self.filled_epochs, 60, "a partition is filled")
        self.check_snapshot_of_other_namespace()
        number = str(self.map()["plan"]["id"])
        self.expect("is under way", "remove", "node-1", "--yes", status=1)
        self.expect("was stopped", "cancel", number)
        self.cluster.nodes[6].start()
        self.cluster.wait_for_links()
        wait_until(lambda: not self.grows(2), 30, "the growth is taken back")
        self.assertEqual(self.sizes()["likes"], 3)

    def like(self, keys):
        for key in keys:
            answer = self.client.add("post", 1, "level=quorum", "likes", key)
            self.assertEqual(answer.status // 100, 2, answer)

    def test_three_become_five(self):
        self.expect("first run: quorate replicas 6", "namespace", "set", "bank", "--n", "6",
                    status=1)
        self.grow("rs and ws are not both a majority", "odd", status=1)
        self.grow("rs and ws of namespace bank become 3", "bank", "--ws", "4", status=1)
        for number in range(KEYS):
            self.assertEqual(self.client.put(f"old-{number}", b"%d" % number).status, 204)
        likes = [new_key() for _ in range(20)]
        self.like(likes)
        self.load = Threads(self.pay, CLIENTS)
        with self.load:
            wait_until(lambda: all(self.paid), 30, "payments")
            self.grow("get more replicas of bank", "bank", "--no-wait")
            wait_until(lambda: self.grows(1), 60, "a partition grows")
            self.cluster.nodes[0].kill()
            self.cluster.nodes[0].start()
            wait_until(lambda: "plan" not in self.map(), 120, "the plan has ended")
            # The plan can end before this proxy has linked to that node again.
            self.cluster.wait_for_links()
            self.begin_and_cancel()
            self.grow("Done: namespace likes has 5 replicas.", "likes")
        self.grow("Namespace bank is changed", "bank")
        self.assertEqual(self.sizes(), {"bank": 5, "likes": 5, "odd": 3, "other": 3,
                                        "_cluster": 5})
        self.like(likes)
        self.assertEqual(self.count(self.client, "post", "level=all", "likes"), len(likes))
        self.lose_two_nodes()

    def lose_two_nodes(self):
        for node in self.cluster.nodes[1:3]:
            node.kill()
        for number in range(KEYS):
            answer = self.client.get(f"old-{number}")
            self.assertEqual(answer.body, b"%d" % number)
            self.assertIn("n=5", answer.headers["consistency-receipt"])
        self.assertEqual(sum(self.count(self.client, f"account-{n}") for n in range(ACCOUNTS)), 0)
        for number, paid in enumerate(self.paid):
            self.assertEqual(self.count(self.client, f"payments-{number}"), paid)


if __name__ == "__main__":
    unittest.main()
