#!/usr/bin/env python3
# labels: integration night
"""With 48 nodes, requests that ask all of them stay within their bounds. While the nodes restart in
turn, clients see no failure, a follower misses nothing, and backups and a mirror stay whole."""
import itertools
import time
import unittest
from typing import Any

from cluster import Threads, wait_until
from operations import many_nodes
from operations.backups import BackupTest, url_of
from operations.copies import connect_client, read_backup, read_cluster
from preloaded import COMMAND

NODES, ACCOUNTS = 48, 20
NAMESPACES = [{"id": 1, "name": "bank", "kind": "cas", "timeout_ms": 10000}]


class Counts(many_nodes.ManyNodes):
    options = {"nodes": NODES, "replicas": 3}
    records_max, waits = 1000, 900

    def test_an_idle_node_sends_and_receives_few_frames(self) -> None:
        def count_frames() -> float:
            return sum(node.metric(f"quorate_node_frames_{way}_total")
                       for node in self.cluster.nodes for way in ("sent", "received"))
        wait_until(self.cluster.owes_nothing, 120, "all nodes are equal")
        began, before = time.monotonic(), count_frames()
        wait_until(lambda: time.monotonic() > began + 30, 30, "half a minute has passed")
        self.assertLess((count_frames() - before) / (time.monotonic() - began) / NODES, 30)


class TwoDead(many_nodes.TwoDead):
    nodes = NODES


class RollingRestart(BackupTest):
    def transfer(self) -> None:
        with connect_client(self.source) as client:
            for turn in itertools.takewhile(lambda _: not self.work.stop.wait(0.05),
                                            itertools.count()):
                client.transaction({"op": "add", "ns": "bank", "by": by,
                                    "key": f"account/{(turn * step) % ACCOUNTS + offset}"}
                                   for by, step, offset in ((-1, 1, 0), (1, 7, ACCOUNTS)))
                self.transfers += 1

    def follow(self) -> None:
        with connect_client(self.source) as client:
            for page in client.follow_changes("bank"):
                self.followed.update((one.name, one.value.text) for one in page.changes)
                if "end" in self.followed and page.complete:
                    return

    def back_up(self) -> None:
        while not self.work.stop.is_set():
            name = f"backup-{self.backups}"
            self.run_it(self.source, "backup", name)
            self.assertEqual(sum(map(int, read_backup(self.folder / name)["bank"].values())), 0)
            self.backups += 1

    def test_nobody_notices(self) -> None:
        self.source = self.cluster(nodes=NODES, replicas=3, namespaces=NAMESPACES)
        target = self.cluster(nodes=1, namespaces=NAMESPACES)
        words = "mirror", "state", "--to", url_of(target)
        self.run_it(self.source, *words, "--once")
        mirror = self.enterContext(self.begin(self.source, COMMAND, *words, "--every=2"))
        self.addCleanup(mirror.kill)
        self.transfers = self.backups = 0
        self.followed: dict[str, Any] = {}
        self.work = Threads(lambda number: (self.transfer, self.back_up)[number](), 2)
        with Threads(lambda _: self.follow(), 1), connect_client(self.source) as client:
            try:
                with self.work:
                    for node in self.source.nodes:
                        self.assertEqual(node.terminate(), 0)
                        node.start()
                        self.source.wait_for_links()
                    self.assertGreater(self.backups, 0)
            finally:
                client.put("bank", "end", "0")
            books = read_cluster(client, ["bank"])
        self.assertEqual({("key", key, ""): text for key, text in self.followed.items()},
                         books["bank"])
        self.assertEqual(sum(max(int(text), 0) for text in books["bank"].values()), self.transfers)
        self.assertIsNone(mirror.poll())
        with connect_client(target) as copy:
            wait_until(lambda: read_cluster(copy, ["bank"]) == books, 60, "the mirror has it all")
        print(f"{self.transfers} transfers and {self.backups} backups")


if __name__ == "__main__":
    unittest.main()
