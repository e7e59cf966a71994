#!/usr/bin/env python3
# labels: integration plain
"""In either library, a refusal stops the earlier calls with its marker, however many there were.
And no follower asks for a level that can show a write which is refused later."""
import contextlib
import hashlib
import re
import unittest
from typing import Any

from clients import javascript
from clients.client_cases import LONG
from clients.javascript import quorate
from cluster import ClusterTest
from traffic.faulty_relay import FaultyRelay


class Refusals(ClusterTest):
    cluster: Any
    options = {"nodes": 1}

    def setUp(self) -> None:
        super().setUp()
        self.relay, node = FaultyRelay(self.cluster.proxies[0].http_port), javascript.Node()
        self.addCleanup(self.relay.close)
        self.addCleanup(node.close)
        self.clients = [self.enterContext(quorate.Quorate(self.relay.url, timeout=LONG)),
                        javascript.Client(node, self.relay.url, timeout=LONG)]
        for client in self.clients:  # This begins its session, so that faults meet only payments.
            client.delete("bank", "nothing")

    def lines(self, name: str) -> list[dict[str, Any]]:
        return [{"op": "add", "ns": "bank", "key": f"ada-{name}", "by": -5, "min": 0},
                {"op": "add", "ns": "bank", "key": f"shop-{name}", "by": 5}]

    def pay(self, client: Any, name: str) -> Any:
        return client.transaction(self.lines(name), marker=f"paid/{name}")

    def test_the_thousandth_refusal_is_as_final_and_nearly_as_cheap_as_the_first(self) -> None:
        digest = hashlib.sha256(b"paid%2Frent").hexdigest()[:32]
        with quorate.Quorate(f"http://127.0.0.1:{self.relay.proxy_port}", timeout=LONG) as direct:
            for number in range(1, 1001):  # This is the last request of each of as many calls.
                self.assertRaises(quorate.ConditionFailed, direct.transaction, self.lines("rent"),
                                  idempotency_key=f"marker-{number}-{digest}")
        for number, client in enumerate(self.clients, 1001):
            self.relay.plan([])
            self.assertRaises(quorate.ConditionFailed, self.pay, client, "rent")
            self.assertLess(len(self.relay.requests), 30)
            self.assertIn(f"marker-{number}-{digest}", self.relay.requests[-1])
        # A search that has found the key free must not have used it up.
        self.relay.plan([None] * (len(self.relay.requests) - 1) + ["delayed"], "outage")
        self.assertRaises(quorate.OutcomeUnknown, self.pay, self.clients[0], "rent")
        self.assertIn(f"marker-1003-{digest}", str(self.relay.delayed))
        self.relay.plan([])
        self.assertRaises(quorate.ConditionFailed, self.pay, self.clients[1], "rent")
        self.clients[0].add("bank", "ada-rent", 7)
        self.assertEqual(self.relay.deliver(), [422])
        self.assertEqual([len(self.pay(client, "rent")) for client in self.clients], [2, 0])
        self.assertEqual(self.clients[0].get_counters("bank", ["ada-rent", "shop-rent"]), [2, 5])

    def test_only_the_call_that_has_paid_gets_the_results(self) -> None:
        for name, client in zip("ab", self.clients):
            client.add("bank", f"ada-{name}", 10)
            for count in 2, 0:
                self.relay.plan(["answer-lost"])
                self.assertEqual(len(self.pay(client, name)), count)

    def test_followers_list_only_final_values(self) -> None:
        for client in self.clients:
            for namespace, level in {"bank": "", "default": "", "cache": "quorum"}.items():
                client.put(namespace, "price", "100")
                for follow in client.follow_prefix, client.follow_changes:
                    self.relay.plan([])
                    with contextlib.closing(follow(namespace, "price")) as follower:
                        next(follower)
                    listing, = (one for one in self.relay.requests if "/v1/kv/" in one)
                    self.assertEqual("".join(re.findall(r"level=(\w+)", listing)), level)


if __name__ == "__main__":
    unittest.main()
