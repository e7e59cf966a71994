#!/usr/bin/env python3
# labels: integration
"""No request starves on a key that is written without a pause through a proxy nearer to the nodes.
"""
import json
import subprocess
import threading
import unittest
from collections.abc import Callable
from typing import Any

from cluster import Threads, delaying_relay, die_with_parent
from security.linked import SeatedCluster
from traffic.batches import AtomicTest, get

DELAY_MS = 2
WRITERS = 3
REPEATS = 4
KEYS = 3  # Which proxy is a key's own one differs from key to key.


class DistantProxy(AtomicTest):
    """The first proxy, to which transactions are forwarded, is far from two of the three nodes."""

    cluster: Any

    @classmethod
    def setUpClass(cls) -> None:
        cls.cluster = cluster = SeatedCluster(proxies=2, namespaces=[
            {"id": 1, "name": "bank", "kind": "cas", "timeout_ms": 10000},
            {"id": 2, "name": "shop", "kind": "mixed", "timeout_ms": 10000}])
        document = json.loads((cluster.folder / "map.json").read_text())
        for node in document["nodes"][1:]:
            port = cluster.ports.take()
            relay = cls.enterClassContext(subprocess.Popen(
                delaying_relay(port, node["port"], DELAY_MS), preexec_fn=die_with_parent))
            cls.addClassCleanup(relay.kill)
            node["port"] = port
        (cluster.folder / "far.json").write_text(json.dumps(document))
        cluster.proxies[0].environment["QUORATE_PROXY_MAP"] = str(cluster.folder / "far.json")
        cluster.__enter__()

    def ask_beside_writers(self, namespace: str, ask: Callable[[str], Any]) -> list[Any]:
        """Returns the distant proxy's answers about several keys, each while it is busy."""
        answers = []
        for number in range(KEYS):
            key, is_over = f"{self.prefix}{number}", threading.Event()

            def write(client: Any, key: str = key) -> None:
                answer = client.request("PUT", f"/v1/kv/{namespace}/{key}?level=strong", b"1")
                # Only a write that has met a weak one in kind mixed may lose its outcome.
                self.assertIn(answer.status, (204, 504) if namespace == "shop" else (204,), answer)

            def keep_writing(_: int, is_over: threading.Event = is_over) -> None:
                client = self.cluster.client(1)
                while not is_over.is_set():
                    write(client)

            write(self.cluster.client(1))
            with Threads(keep_writing, WRITERS):
                try:
                    answers += [ask(key) for _ in range(REPEATS)]
                finally:
                    is_over.set()
        return answers

    def assert_served(self, ask: Callable[[str], Any], namespace: str = "bank",
                      status: int = 200) -> list[Any]:
        answers = self.ask_beside_writers(namespace, ask)
        for answer in answers:
            self.assertEqual(answer.status, status, answer)
        return answers

    def test_reads_are_forwarded(self) -> None:
        before = self.cluster.proxies[0].metric("quo_consensus_forwards_total")
        for level in "strong", "all":
            for answer in self.assert_served(lambda key: self.client.get(key, f"level={level}")):
                self.assertEqual((answer.body, answer.receipt["level"]), (b"1", level))
        self.assertGreater(self.cluster.proxies[0].metric("quo_consensus_forwards_total"), before)

    def test_waiting_reads(self) -> None:
        def wait(key: str) -> Any:
            known = self.client.get(key).headers["ETag"]
            return self.client.request("GET", f"/v1/kv/bank/{key}?wait=60s",
                                       headers={"If-None-Match": known})

        self.assert_served(wait)

    def test_listings(self) -> None:
        for query in "", "&level=strong":
            for answer in self.assert_served(lambda key: self.client.request(
                    "GET", f"/v1/kv/bank?prefix={key}&order=key{query}")):
                self.assertEqual(len(answer.json["keys"]), 1, answer)

    def test_multi_gets(self) -> None:
        self.assert_served(lambda key: self.client.request(
            "POST", "/v1/counters/bank:get", json.dumps({"names": [key, f"{key}-quiet"]})))

    def test_reading_transactions(self) -> None:
        for level in "strong", "all":
            self.assert_served(lambda key: self.send(get(key, level=level),
                                                     get(f"{key}-quiet", level=level), key=""))

    def test_weak_writes(self) -> None:
        self.assert_served(lambda key: self.client.request(
            "PUT", f"/v1/kv/shop/{key}?w=2&dw=1", b"2"), "shop", 204)


if __name__ == "__main__":
    unittest.main()
