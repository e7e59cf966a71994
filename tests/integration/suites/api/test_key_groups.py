#!/usr/bin/env python3
# labels: integration
"""Keys of one group live together, and whatever lists them asks only their replicas."""
import json
import os
import tempfile
import unittest
import urllib.parse
from typing import Any, Dict, List, Set

import stutter
from client import new_key
from cluster import NAMESPACES, TIMEOUT_MS, Cluster, ClusterTest, wait_until

JSON = {"Content-Type": "application/json"}
STATEMENT = "level=strong&order=key-desc&limit=20&values=1"


def entries(group: str, count: int) -> List[str]:
    return [f"{group}/{number:04}" for number in range(count)]


class KeyGroups(ClusterTest):
    cluster: Any
    namespace = "ledger"
    options = {"nodes": 6, "namespaces": [
        {"id": number, "name": name, "kind": kind, "timeout_ms": int(TIMEOUT_MS),
         **({"group_depth": 2} if name == "ledger" else {})}
        for number, (name, kind) in enumerate({**NAMESPACES, "ledger": "cas"}.items(), 1)]}

    def setUp(self) -> None:
        super().setUp()
        self.group = f"entry/{self.prefix}"
        self.keys = entries(self.group, 30)
        self.put(self.keys + entries(self.group + "x", 2))

    def put(self, keys: List[str]) -> None:
        lines = [{"op": "put", "ns": "ledger", "key": key, "value": key, "level": "all"}
                 for key in keys]
        answer = self.client.request("POST", "/v1/batch", json.dumps(lines), JSON)
        self.assertEqual(answer.status, 200, answer)

    def list_keys(self, prefix: str, query: str, namespace: str = "ledger") -> List[str]:
        keys: List[str] = []
        path, cursor = f"/v1/kv/{namespace}?prefix={prefix}&{query}", ""
        while cursor is not None:
            answer = self.client.request("GET", path + (cursor and f"&cursor={cursor}"))
            self.assertEqual(answer.status, 200, answer)
            keys += [urllib.parse.unquote(one["key"]) for one in answer.json["keys"]]
            cursor = answer.json["cursor"]
        return keys

    def find_replicas(self, key: str) -> Set[str]:
        return set(self.client.get(key, "level=all").receipt["replicas"])

    def count_scans(self) -> Dict[str, float]:
        return {node.name: node.metric("quorate_node_scans_total") for node in self.cluster.nodes}

    def test_a_group_has_one_set_of_replicas(self) -> None:
        replicas = self.find_replicas(self.group)
        self.assertEqual(len(replicas), 3)
        for key in self.keys:
            self.assertEqual(self.find_replicas(key), replicas)
        others = {frozenset(self.find_replicas(f"entry/{number}/1")) for number in range(30)}
        self.assertGreater(len(others), 1)

    def test_every_level_asks_only_the_replicas(self) -> None:
        replicas = self.find_replicas(self.group)
        snapshot = self.client.request("POST", "/v1/snapshots").json["id"]
        before = self.count_scans()
        for query in ("", "level=eventual", "level=session", "level=quorum", "level=strong",
                      "level=all", f"snapshot={snapshot}"):
            self.assertEqual(self.list_keys(f"{self.group}/", f"limit=7&order=key&{query}"),
                             self.keys, query)
        self.assertEqual(self.list_keys(f"{self.group}/", STATEMENT), self.keys[::-1])
        self.client.request("DELETE", f"/v1/kv/ledger?prefix={self.group}/001")
        self.assertEqual(self.list_keys(f"{self.group}/", ""), self.keys[:10] + self.keys[20:])
        asked = {name for name, count in self.count_scans().items() if count > before[name]}
        self.assertEqual(asked, replicas)

    def test_a_prefix_without_the_slash_lists_other_groups_too(self) -> None:
        self.assertEqual(self.list_keys(self.group, "level=strong"),
                         self.keys + entries(self.group + "x", 2))

    @stutter.exempt("it stops all nodes but two itself")
    def test_a_statement_needs_only_two_nodes(self) -> None:
        needed = sorted(self.find_replicas(self.group))[:2]
        with self.cluster.paused([node for node in self.cluster.nodes if node.name not in needed]):
            self.assertEqual(self.list_keys(f"{self.group}/", STATEMENT), self.keys[::-1])

    def test_a_cached_statement_follows_writes_and_deletes(self) -> None:
        for key in entries(self.group, 34)[30:]:
            self.assertEqual(self.list_keys(f"{self.group}/", STATEMENT), self.keys[::-1])
            self.assertEqual(self.client.put(key, b"new").status, 204)
            self.assertEqual(self.client.delete(self.keys.pop(-3)).status, 204)
            self.keys.append(key)
        self.assertEqual(self.list_keys(f"{self.group}/", STATEMENT), self.keys[::-1])

    def test_a_payment_is_remembered_behind_many_others(self) -> None:
        def pay(headers: Dict[str, str]) -> Any:
            lines = [{"op": "add", "ns": "ledger", "key": f"{self.group}/{name}", "by": 1}
                     for name in ("balance", "count")]
            return self.client.request("POST", "/v1/batch?atomic=1", json.dumps(lines),
                                       {**JSON, **headers})

        first = new_key()
        self.assertEqual(pay(first).status, 200)
        for _ in range(150):
            self.assertEqual(self.client.add(f"{self.group}/balance", 1, headers=new_key()).status,
                             200)
        self.assertEqual(pay(first).status, 200)
        self.assertEqual(self.client.counter(f"{self.group}/balance").json, {"value": 151})

    def test_the_depth_cannot_be_changed(self) -> None:
        for name, depth in ("ledger", "1"), ("ledger", "0"), ("bank", "2"):
            self.assertIn("Add another namespace", self.cluster.quorate(
                "namespace", "set", name, "--group-depth", depth, status=1))
        self.assertIn("group_depth", self.cluster.quorate(
            "namespace", "add", "deep", "--kind", "cas", "--group-depth", "9", status=1))
        self.assertRegex(self.cluster.quorate("namespace", "list"), r"(?m)^ledger .* 2$")

    def test_a_backup_fits_a_namespace_without_groups(self) -> None:
        folder = self.enterContext(tempfile.TemporaryDirectory()) + "/backup"
        self.cluster.quorate("backup", folder, "--namespace", "ledger")
        said = self.cluster.quorate("restore", folder, "--namespace", "ledger", "--into", "bank")
        self.assertIn("group_depth 2 (here none)", said)
        self.assertEqual(self.list_keys(f"{self.group}/", "level=strong", "bank"), self.keys)

    def test_top_names_a_busy_group(self) -> None:
        def is_named() -> bool:
            for _ in range(100):
                self.client.get(f"{self.group}/{new_key()['Idempotency-Key'][1:-1]}")
            return f"ledger/{self.group}/\n" in self.cluster.quorate("top")

        wait_until(is_named, 20, "the group is among the busiest keys")


class Skew(unittest.TestCase):
    def test_the_status_names_the_partition_of_a_huge_group(self) -> None:
        cluster = self.enterContext(Cluster(
            nodes=1, node_settings="write_buffer_bytes = 1048576;", namespaces=[
                {"id": 1, "name": "default", "kind": "lww", "group_depth": 1,
                 "timeout_ms": int(TIMEOUT_MS)}]))
        client = cluster.client()
        self.assertNotIn("large_partition", client.request("GET", "/v1/cluster").json)
        for key in entries("log", 60):
            self.assertEqual(client.put(key, os.urandom(250000)).status, 204)
        number = wait_until(lambda: client.request("GET", "/v1/cluster").json.get(
            "large_partition"), 60, "the partition is measured")["partition"]
        self.assertIn(f"Partition {number} has ", cluster.quorate("status"))
        page = client.request("GET", f"/v1/kv/default?partitions={number}-{number}").json
        self.assertEqual(page["keys"][0]["key"], "log%2F0000")


if __name__ == "__main__":
    unittest.main()
