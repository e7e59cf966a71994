#!/usr/bin/env python3
# labels: integration plain
"""The libraries' locks exclude each other, stay with a living holder, and fence a stalled one."""
import json
import os
import signal
import subprocess
import sys
import time
import unittest
from typing import Any, Callable

import javascript
from client_cases import LONG
from cluster import ROOT, TIMEOUT_MS, Cluster, Threads, die_with_parent, nightly, wait_until
from faulty_relay import FaultyRelay
from javascript import FOLDER, quorate


class Locks(unittest.TestCase):
    cluster: Cluster
    node: javascript.Node

    @classmethod
    def setUpClass(cls) -> None:
        bank = {"id": 1, "name": "bank", "kind": "cas", "timeout_ms": int(TIMEOUT_MS), "ttl": 86400}
        cls.cluster, cls.node = cls.enterClassContext(Cluster(namespaces=[bank])), javascript.Node()
        cls.addClassCleanup(cls.node.close)

    def setUp(self) -> None:
        self.port = self.cluster.proxies[0].http_port
        self.url = f"http://127.0.0.1:{self.port}"
        self.q = self.enterContext(quorate.Quorate(self.url, timeout=LONG))

    def in_python(self, url: str, key: str, work: Callable[[Any], Any], **options: Any) -> None:
        """`work` gets a function that says whether the lock is lost."""
        with quorate.Quorate(url) as q, q.lock("bank", key, **options) as lock:
            work(lock.lost.is_set)

    def in_node(self, url: str, key: str, work: Callable[[Any], Any], **options: Any) -> None:
        self.node.call(
            javascript.Client(self.node, url).target, "withLock", "bank", key,
            {name: 1000 * seconds for name, seconds in options.items()}, javascript.Function(
                lambda lock: work(lambda: self.node.call(0, "read", lock["lost"], "aborted"))))

    def test_waiting_and_releasing(self) -> None:
        for hold in self.in_python, self.in_node:
            held: list[Any] = []
            with self.q.lock("bank", "door", ttl=3600) as first:
                for wait in 0, 0.05:
                    self.assertRaises(quorate.ConditionFailed, hold, self.url, "door", held.append,
                                      wait=wait)
                with self.assertRaises(quorate.ConditionFailed) as own:
                    first.transaction([quorate.Line.add("bank", "none", max=0)])
                self.assertEqual((own.exception.slug, own.exception.line), ("counter-bound", 1))
                waiter = Threads(lambda _: hold(self.url, "door", held.append), 1).__enter__()
                time.sleep(0.2)
                self.assertEqual(held, [])
            waiter.__exit__(None)
            self.assertEqual((len(held), list(self.q.keys("bank", "door"))), (1, []))
            self.assertRaises(quorate.LockLost, first.transaction, [quorate.Line.add("bank", "n")])
            for wrong in {"ttl": 0}, {"wait": -1}:
                self.assertRaises((TypeError, ValueError), hold, self.url, "door", id, **wrong)

    def test_the_default_ttl_of_the_namespace_does_not_end_it(self) -> None:
        ttls: list[Any] = []
        for hold in self.in_python, self.in_node:
            hold(self.url, "long", lambda _: ttls.append(self.q.get("bank", "long.fence").ttl))
        self.assertEqual(ttls, [None, None])

    def test_it_is_renewed_until_the_cluster_is_out_of_reach(self) -> None:
        def work(number: int, relay: FaultyRelay, is_lost: Callable[[], bool]) -> None:
            self.assertRaises(quorate.ConditionFailed, self.in_python, self.url, f"lease{number}",
                              id, wait=3.5)
            self.assertFalse(is_lost())
            relay.plan([], "outage")
            wait_until(is_lost, 30, "the holder is told")

        def hold(number: int) -> None:
            relay = FaultyRelay(self.port)
            self.addCleanup(relay.close)
            (self.in_python, self.in_node)[number](
                relay.url, f"lease{number}", lambda is_lost: work(number, relay, is_lost), ttl=3)

        with Threads(hold, 2):
            pass

    @nightly
    def test_stopped_holders_and_killed_nodes(self) -> None:
        """Each holder writes until it is refused, and a counter puts all writes in order."""
        logs = [self.cluster.folder / f"holder-{number}" for number in range(3)]
        python = [sys.executable, FOLDER / "lock_holder.py", self.url]
        commands: list[Any] = [python, [*python, "asyncio"],
                               ["node", FOLDER / "lock_holder.mjs", self.url]]
        holders = []

        def said(word: str, *numbers: int) -> list[list[Any]]:
            lines = [line for number in numbers
                     for line in logs[number].read_text().split("\n")[:-1]]
            return [rest for first, *rest in map(json.loads, lines) if first == word]

        for number, node in enumerate(self.cluster.nodes):
            with logs[number].open("w") as log:
                holders.append(self.enterContext(subprocess.Popen(
                    commands[number], stdout=log, preexec_fn=die_with_parent,
                    env={**os.environ, "PYTHONPATH": str(ROOT / "api/clients/python")})))
            self.addCleanup(holders[-1].kill)
            wait_until(lambda: said("wrote", number), 60, "the lock passes on")
            node.kill()
            wait_until(lambda: len(said("wrote", number)) > 10, 60, "it writes beside renewals")
            self.assertEqual(said("refused", number), [], "it has no rival that runs")
            holders[-1].send_signal(signal.SIGSTOP)
            node.start()
            self.cluster.wait_for_links()
        with self.q.lock("bank", "leader", ttl=LONG):
            for holder in holders:
                holder.send_signal(signal.SIGCONT)
            wait_until(lambda: len(said("refused", 0, 1, 2)) == 3, 60, "all are refused")
            self.assertEqual([is_lost for _, is_lost in said("refused", 0, 1, 2)], 3 * [True])
            before = len(said("wrote", 0, 1, 2))
        wait_until(lambda: len(said("wrote", 0, 1, 2)) > before + 3, 60, "a waiter takes over")
        tokens = [token for token, _ in sorted(said("wrote", 0, 1, 2), key=lambda one: one[1])]
        self.assertEqual(tokens, sorted(tokens))


if __name__ == "__main__":
    unittest.main()
