#!/usr/bin/env python3
# labels: integration plain
"""A client's eventual writes wait for one disk, and its session still outlives any one node."""
import time
import unittest
import unittest.mock
from typing import Any

from clients import javascript
from clients.client_cases import LONG
from clients.javascript import quorate
from cluster import Cluster
from traffic.faulty_relay import FaultyRelay

WRITES = 60
PASSIVE = {"level": "eventual"}
SESSION = {"level": "session"}


class Sessions(unittest.TestCase):
    cluster: Cluster
    node: javascript.Node

    @classmethod
    def setUpClass(cls) -> None:
        cls.cluster, cls.node = cls.enterClassContext(Cluster()), javascript.Node()
        cls.addClassCleanup(cls.node.close)

    def setUp(self) -> None:
        self.url = f"http://127.0.0.1:{self.cluster.proxies[0].http_port}"
        self.judge = self.enterContext(quorate.Quorate(self.url, timeout=LONG))
        self.run_only(self.cluster.nodes)

    def clients(self, name: str, url: str = "") -> dict[str, Any]:
        """Returns new clients by the prefix of their names. None has used level session."""
        url = url or self.url
        return {f"{name}/python/": self.enterContext(quorate.Quorate(url, timeout=LONG)),
                f"{name}/node/": javascript.Client(self.node, url, timeout=LONG)}

    def run_only(self, nodes: list[Any]) -> None:
        """Kills the other nodes, and then starts these."""
        for node in self.cluster.nodes:
            if node not in nodes and node.is_running():
                node.kill()
        for node in nodes:
            if not node.is_running():
                node.start(wait=False)
        self.assertEqual(self.judge.counter("bank", "none", level=f"r={len(nodes)}"), 0)

    def write(self, q: Any, prefix: str) -> None:
        """A third of the writes are lines of a batch."""
        receipts: list[Any] = []
        for i in range(2 * WRITES // 3):
            q.put("default", f"{prefix}{i}", str(i), on_receipt=receipts.append, **PASSIVE)
            q.append("social", f"{prefix}{i % 6}", str(i), on_receipt=receipts.append, **PASSIVE)
            q.add("social", f"{prefix}{i % 6}", 1, on_receipt=receipts.append, **PASSIVE)
        self.assertEqual({(one.w, one.dw) for one in receipts}, {(1, 1)})
        self.assertGreater([one.disk for one in receipts].count(1), WRITES)
        lines: list[dict[str, object]] = []
        for i in range(2 * WRITES // 3, WRITES):
            lines += [{"op": "put", "ns": "default", "key": f"{prefix}{i}", "value": str(i)},
                      {"op": "append", "ns": "social", "key": f"{prefix}{i % 6}", "value": str(i)},
                      {"op": "add", "ns": "social", "key": f"{prefix}{i % 6}", "by": 1}]
        q.batch([dict(line, **PASSIVE) for line in lines])
        q.delete("default", f"{prefix}0", **PASSIVE)
        # This stands for a pause in which the other replicas get the writes.
        self.judge.get_many("default", [f"{prefix}{i}" for i in range(WRITES)], level="all")

    def use_other_names(self, q: Any, prefix: str) -> None:
        other = "other/" + prefix
        self.assertRaises(quorate.NotFound, q.get, "default", other + "none", **SESSION)
        self.assertEqual(q.add("default", other, 1, **SESSION),
                         q.counter("default", other, **SESSION))
        self.assertEqual(list(q.keys("default", other, **SESSION)), [other])
        self.assertEqual(list(q.entries("social", other, **SESSION)), [])

    def read(self, q: Any, prefix: str, numbers: range) -> None:
        for number in numbers:
            own = range(number, WRITES, 6)
            self.assertEqual(q.get("default", f"{prefix}{own[1]}", **SESSION).json(), own[1])
            self.assertEqual([value and value.json() for value in q.get_many(
                "default", [f"{prefix}{i}" for i in own], **SESSION)], [i or None for i in own])
            entries = q.entries("social", f"{prefix}{number}", **SESSION)
            self.assertEqual([entry.json() for entry in entries], list(reversed(own)))
            self.assertEqual(q.counter("social", f"{prefix}{number}", **SESSION), len(own))

    def test_any_one_node_may_be_killed_and_all_may_restart_in_turn(self) -> None:
        """Some clients begin their session in each outage, and the others go through all."""
        lasting = self.clients("lasting")
        for prefix, q in lasting.items():
            self.write(q, prefix)
        for number, node in enumerate(self.cluster.nodes):
            new = self.clients(node.name)
            for prefix, q in new.items():
                self.write(q, prefix)
            self.run_only([other for other in self.cluster.nodes if other is not node])
            for prefix, q in {**lasting, **new}.items():
                self.use_other_names(q, prefix)
                self.read(q, prefix, range(6 if prefix in new else 2 * number + 1))
                self.use_other_names(q, prefix)
            if node is self.cluster.nodes[-1]:
                for prefix, q in lasting.items():
                    self.assertEqual(len(list(q.keys("default", prefix, **SESSION))), WRITES - 1)
            self.run_only(self.cluster.nodes)
        for prefix in lasting:
            self.assertEqual(self.judge.get_counters(
                "social", [f"{prefix}{i}" for i in range(6)], level="all"), 6 * [WRITES // 6])

    def test_a_write_that_only_an_absent_node_has_binds_only_its_name(self) -> None:
        *others, holder = self.cluster.nodes
        clients = self.clients("alone")
        for prefix in clients:
            self.judge.put("cache", prefix, "old", level="all")
        self.run_only([holder])
        for prefix, q in clients.items():
            q.put("cache", prefix, "new", **PASSIVE)
            q.add_elements("social", prefix, ["new"], **PASSIVE)
        self.run_only(others)
        for prefix, q in clients.items():
            self.assertEqual(self.judge.get("cache", prefix).text, "old")
            for call in (lambda **given: q.get("cache", prefix, **given),
                         lambda **given: q.get_many("cache", ["a", prefix], **given),
                         lambda **given: list(q.items("cache", prefix[:-2], **given)),
                         lambda **given: list(q.elements("social", prefix, **given))):
                self.assertRaises(quorate.NotApplied, call, timeout=0.5, **SESSION)
            line = {"op": "get", "ns": "cache", "key": prefix, **SESSION}
            self.assertNotEqual(q.batch([line], timeout=0.5)[0]["status"], 200)
            self.use_other_names(q, prefix)
        self.run_only(self.cluster.nodes)
        for prefix, q in clients.items():
            self.assertEqual(q.get("cache", prefix, **SESSION).text, "new")
            self.assertEqual(list(q.elements("social", prefix, **SESSION)), ["new"])

    def test_an_addition_is_repeated_only_if_it_is_sure_to_count_once(self) -> None:
        """The caller may have sent its own Idempotency-Key long ago."""
        relay = FaultyRelay(self.cluster.proxies[0].http_port)
        self.addCleanup(relay.close)

        def is_repeated(q: Any, name: str) -> bool:
            relay.plan([])
            self.assertEqual(q.counter("social", name, **SESSION), 1)
            return "POST /v1/batch" in "".join(relay.requests)

        for name, options in [("usual", {}), ("given", {"idempotency_key": "k"})]:
            for prefix, q in self.clients(name, relay.url).items():
                receipts: list[Any] = []
                q.add("social", prefix, 1, on_receipt=receipts.append, **options, **PASSIVE)
                self.assertEqual(is_repeated(q, prefix), name == "usual" and not receipts[0].stable)
        q = self.clients("old", relay.url)["old/python/"]
        q.add("social", "old", 1, **PASSIVE)
        with unittest.mock.patch("time.time", return_value=time.time() + 301):
            self.assertFalse(is_repeated(q, "old"))

    def test_a_session_read_adds_nothing_to_a_namespace_that_was_made_anew(self) -> None:
        self.cluster.quorate("namespace", "add", "likes", "--kind=crdt")
        clients = self.clients("anew")
        self.run_only(self.cluster.nodes[:1])  # so no addition is stable when it is answered
        for prefix, q in clients.items():
            q.add("likes", prefix, 1, **PASSIVE)
        self.run_only(self.cluster.nodes)
        self.cluster.quorate("namespace", "remove", "likes", "--yes")
        self.cluster.quorate("namespace", "add", "likes", "--kind=crdt")
        for prefix, q in clients.items():
            self.assertEqual(q.counter("likes", prefix, **SESSION), 0)

    def test_a_session_read_never_stores_an_entry_again(self) -> None:
        """The copy would get another id, and would outlive the entry's deletion or expiry."""
        *others, holder = self.cluster.nodes
        clients = self.clients("lone")
        self.run_only([holder])
        ids = {prefix: q.append("social", prefix, "x", **PASSIVE) for prefix, q in clients.items()}
        self.run_only(others)
        for prefix, q in clients.items():
            with self.assertRaises(quorate.NotApplied):
                list(q.entries("social", prefix, timeout=0.5, **SESSION))
            self.assertEqual(list(self.judge.entries("social", prefix, level="quorum")), [])
        self.run_only(self.cluster.nodes)
        for prefix, q in clients.items():
            self.assertEqual([entry.id for entry in q.entries("social", prefix, **SESSION)],
                             [ids[prefix]])

    def test_the_node_that_missed_a_checked_entry_does_not_answer_alone(self) -> None:
        clients = self.clients("missed")
        self.run_only(self.cluster.nodes[:2])
        for prefix, q in clients.items():
            q.append("social", prefix, 3000 * "x", **PASSIVE)
        for prefix, q in clients.items():
            self.assertEqual(len(list(q.entries("social", prefix, **SESSION))), 1)
        self.run_only(self.cluster.nodes[2:])
        for prefix, q in clients.items():
            with self.assertRaises(quorate.NotApplied):
                list(q.entries("social", prefix, timeout=0.5, **SESSION))

    def test_no_write_is_forgotten_when_there_are_too_many_to_track(self) -> None:
        *others, holder = self.cluster.nodes
        clients = self.clients("many")
        self.run_only([holder])
        for prefix, q in clients.items():
            q.batch([{"op": "put", "ns": "cache", "key": f"{prefix}{i}", "value": "x", **PASSIVE}
                     for i in range(quorate.session.PASSIVE_MAX + 1)])
        self.run_only(others)
        for prefix, q in clients.items():
            with self.assertRaises(quorate.NotApplied) as raised:
                q.get("cache", f"{prefix}0", timeout=0.5, **SESSION)
            self.assertNotIsInstance(raised.exception, quorate.NotFound)


if __name__ == "__main__":
    unittest.main()
