#!/usr/bin/env python3
# labels: integration
"""A transaction or a read over too many bytes is not advised to retry, and harms nobody else."""
import json
import os
import unittest
from typing import Any

from client import new_key
from cluster import ClusterTest


class Heavy(ClusterTest):
    cluster: Any
    namespace = "bank"

    def transact(self, op: str, keys: list[str], headers: dict[str, str]) -> Any:
        return self.client.request(
            "POST", "/v1/batch?atomic=1&timeout=15s",
            json.dumps([{"op": op, "ns": "bank", "key": key} for key in keys]),
            {"Content-Type": "application/json", **headers})

    def test_it_works_or_is_told_to_split(self) -> None:
        keys = [f"{self.prefix}{number}" for number in range(100)]
        for key in keys:
            self.assertEqual(self.client.put(key, os.urandom(10**6), "timeout=30s").status, 204)
        self.assertEqual(self.transact("get", keys[:16], {}).status, 200)
        many = self.client.request("POST", "/v1/kv/bank:get?timeout=15s",
                                   json.dumps({"names": keys}))
        for answer in many, self.transact("get", keys[:17], {}), self.transact("get", keys, {}):
            self.assertEqual(answer.status, 413, answer)
            self.assertIn("fewer", answer.problem["do"])
        self.assertNotIn("event=peer.down", self.cluster.proxies[0].log())
        answer = self.transact("delete", keys, new_key())
        self.assertIn(answer.status, (200, 413), answer)
        if answer.status == 413:
            self.assertEqual(answer.problem["outcome"], "not-applied")
            self.assertIn("fewer keys", answer.problem["do"])


if __name__ == "__main__":
    unittest.main()
