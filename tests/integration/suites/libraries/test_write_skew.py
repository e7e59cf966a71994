#!/usr/bin/env python3
# labels: integration plain
"""transact() shows no write skew in either library, while nodes and proxies are killed."""
import contextlib
import functools
import itertools
import threading
import unittest
from typing import Any

from chance import drawn
from clients import javascript
from clients.client_cases import LONG
from clients.javascript import quorate
from cluster import ClusterTest, Threads, wait_until

KEYS = ("a", "b", "c")
KILLS, COMMITS_BETWEEN_KILLS = 4, 12


@unittest.skipUnless(javascript.NODE, "Node.js is not installed (package nodejs)")
class WriteSkew(ClusterTest):
    """Each worker reads all keys, and writes their maximum plus 1 to only one of them. In a serial
    order, no two commits write the same number. Write skew would make two that do."""

    options = {"proxies": 2}
    cluster: Any

    def step(self, key: str, marker: str, draft: Any) -> None:
        found = [draft.get("bank", name) for name in KEYS]
        number = str(1 + max(int(one.text) if one else 0 for one in found))
        draft.write(*({"op": "put", "ns": "bank", "key": name, "value": number}
                      for name in (key, f"log/{marker}")))

    def work(self, q: Any, worker: int) -> None:
        for turn in itertools.takewhile(lambda _: not self.is_over.is_set(), itertools.count()):
            marker = f"{worker}-{turn}"

            def commit() -> Any:
                with contextlib.suppress(quorate.OutcomeUnknown):
                    return q.transact(functools.partial(self.step, KEYS[worker], marker),
                                      marker=marker, marker_namespace="bank", marker_terms="step")
            wait_until(commit, 2 * LONG, "it commits")
            self.done.append(marker)

    def kill(self) -> None:
        chance = drawn("write skew")
        for number in range(KILLS):
            victim = chance.choice(self.cluster.nodes if number % 2 else self.cluster.proxies)
            for action in victim.kill, victim.start:
                goal = len(self.done) + chance.randint(1, COMMITS_BETWEEN_KILLS)
                wait_until(lambda: len(self.done) >= goal, 2 * LONG, "the workers go on")
                action()
            self.cluster.wait_for_links()

    def test_commits_have_a_serial_order(self) -> None:
        urls = [f"http://127.0.0.1:{proxy.http_port}" for proxy in self.cluster.proxies]
        node = self.enterContext(contextlib.closing(javascript.Node()))
        clients = [*(self.enterContext(quorate.Quorate(urls, timeout=LONG)) for _ in range(2)),
                   javascript.Client(node, urls, timeout=LONG)]
        self.done: list[str] = []
        self.is_over = threading.Event()
        with Threads(lambda number: self.work(clients[number], number), len(clients)):
            try:
                self.kill()
            finally:
                self.is_over.set()
        log = dict(clients[0].items("bank", "log/", level="strong"))
        self.assertEqual(set(log), {f"log/{marker}" for marker in self.done})
        self.assertEqual(sorted(int(one.text) for one in log.values()), [*range(1, len(log) + 1)])


if __name__ == "__main__":
    unittest.main()
