#!/usr/bin/env python3
# labels: integration sanitized
"""Multi-gets and listings keep the promise of their level."""
from __future__ import annotations

import json
import threading
import unittest
from typing import Any

from cluster import ClusterTest, Threads, wait_until
from security.access import TOKENS, AccessTest, bearer, identity
from traffic.batches import AtomicTest, add


class MultiGets(AtomicTest):
    cluster: Any
    options = {"proxies": 2}

    def read_beside_transfers(self, names: list[str], query: str = "") -> list[Any]:
        """Returns the answers to multi-gets while money moves from the first name to the last."""
        names, is_over = [self.prefix + name for name in names], threading.Event()

        def pay(number: int) -> None:
            client = self.cluster.client(number)
            while not is_over.is_set():
                self.send(add(names[0], -5), add(names[-1], 5), client=client)

        self.done(add(names[0], -5), add(names[-1], 5))
        with Threads(pay, 2):
            try:
                return [self.client.request("POST", f"/v1/counters/bank:get?timeout=20s{query}",
                                            json.dumps({"names": names})) for _ in range(20)]
            finally:
                is_over.set()

    def assert_adds_up(self, answer: Any, level: str = "strong") -> None:
        self.assertEqual(answer.status, 200, (level, answer))
        self.assertEqual(answer.receipt["level"], level)
        self.assertEqual(sum(int(one.get("value", 0)) for one in answer.json["items"]), 0, answer)

    def test_busy_accounts_add_up(self) -> None:
        for level in "strong", "all":
            for answer in self.read_beside_transfers(["a", "none", "none", "z"], f"&level={level}"):
                self.assert_adds_up(answer, level)

    def test_over_a_hundred_add_up_or_are_told_the_way_out(self) -> None:
        names = [f"{number:03}" for number in range(101)]
        for answer in self.read_beside_transfers(names):
            if answer.status == 200:
                self.assert_adds_up(answer)
            else:
                self.assertEqual(answer.slug, "keys-changing", answer)
                self.assertRegex(answer.problem["do"], "snapshot.*level=quorum")
        for answer in self.read_beside_transfers(names, "&else=quorum&within=5s"):
            self.assertEqual(answer.status, 200, answer)
            if answer.receipt["level"] != "quorum":
                self.assert_adds_up(answer)

    def test_quiet_keys_are_not_held(self) -> None:
        self.done(add(self.prefix + "a", 1), add(self.prefix + "b", -1))
        before = self.cluster.proxies[0].metric("quo_atomic_reads_looks_total")
        self.assert_adds_up(self.client.request(
            "POST", "/v1/counters/bank:get",
            json.dumps({"names": [self.prefix + "a", self.prefix + "b"]})))
        self.assertEqual(self.cluster.proxies[0].metric("quo_atomic_reads_looks_total"), before)


class Readers(AccessTest):
    cluster: Any

    def test_a_token_that_may_only_read_gets_through_on_busy_keys(self) -> None:
        self.guard(identity("reader", 'read = "bank";'), identity("writer", 'write = "bank";'),
                   identity("watcher", "watch = true;"))
        body, is_over = json.dumps({"names": ["busy", "quiet"]}), threading.Event()

        def write(_: int) -> None:
            client = self.cluster.client()
            while not is_over.is_set():
                client.put("busy", b"1", "timeout=20s", "bank", headers=bearer(TOKENS["writer"]))

        def has_held_keys() -> bool:
            answer = self.client.request("POST", "/v1/kv/bank:get?timeout=20s", body,
                                         bearer(TOKENS["reader"]))
            self.assertEqual(answer.status, 200, answer)
            metrics = self.client.request("GET", "/metrics", headers=bearer(TOKENS["watcher"]))
            return b"\nquo_atomic_reads_total 0\n" not in metrics.body

        self.assertFalse(has_held_keys())
        with Threads(write, 3):
            try:
                wait_until(has_held_keys, 60, "a multi-get meets a write")
            finally:
                is_over.set()


class Listings(ClusterTest):
    cluster: Any
    namespace = "cache"

    def list_all(self, query: str, headers: dict[str, str]) -> set[str]:
        """Follows the links, and keeps the session's token in the headers."""
        target, keys = f"/v1/kv/cache?timeout=20s&{query}", set()
        while True:
            answer = self.client.request("GET", target, headers=headers)
            self.assertEqual(answer.status, 200, answer)
            keys |= {one["key"] for one in answer.json["keys"] if self.prefix in one["key"]}
            if token := answer.headers["Session-Token"]:
                headers["Session-Token"] = token
            if not (link := answer.headers["Link"]):
                return keys
            target = link[1:link.index(">")]

    def test_what_a_listing_has_shown_outlives_its_only_replica(self) -> None:
        first, *others = self.cluster.nodes
        proxy = self.cluster.proxies[0]
        for level in "all", "session":
            for node in others:
                node.kill()
            self.prefix += level
            for number in range(100):
                self.assertEqual(self.client.put(f"{self.prefix}{number}", b"x",
                                                 "level=eventual").status, 204)
            proxy.kill()  # It forgets its hints.
            for process in *others[:1 if level == "session" else 2], proxy:
                process.start()
            self.client = self.cluster.client(namespace="cache")
            wait_until(lambda: self.client.get("none", "level=all" if level == "all" else
                                               "level=quorum").status == 404, 30, "nodes return")
            headers: dict[str, str] = {}
            order = "&order=key" if level == "session" else ""
            shown = self.list_all(f"level={level}{order}", headers)
            self.assertEqual(len(shown), 100)
            first.kill()
            if level == "session":
                others[1].start()
            wait_until(lambda: self.client.get("none", "level=quorum").status == 404, 30, "quorum")
            self.assertEqual(self.list_all("level=session", headers), shown)
            first.start()
            self.cluster.wait_for_links()

    def test_writes_from_memory_are_listed_and_deleted(self) -> None:
        for number in range(30):
            key = f"{self.prefix}{number:02}"
            self.assertEqual(self.client.put(key, b"x", "level=eventual&w=3&dw=0").status, 204)
            answer = self.client.request("DELETE" if number % 2 else "GET",
                                         f"/v1/kv/cache?prefix={key}")
            self.assertEqual(answer.json["deleted"] if number % 2 else len(answer.json["keys"]), 1)


if __name__ == "__main__":
    unittest.main()
