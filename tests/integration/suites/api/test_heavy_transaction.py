#!/usr/bin/env python3
# labels: integration
"""A transaction over too many bytes is not advised to retry."""
import json
import os
import unittest

from client import new_key
from cluster import ClusterTest


class Heavy(ClusterTest):
    namespace = "bank"

    def test_it_works_or_is_told_to_split(self) -> None:
        keys = [f"{self.prefix}{number}" for number in range(100)]
        for key in keys:
            self.assertEqual(self.client.put(key, os.urandom(10**6), "timeout=30s").status, 204)
        answer = self.client.request(
            "POST", "/v1/batch?atomic=1&timeout=15s",
            json.dumps([{"op": "delete", "ns": "bank", "key": key} for key in keys]),
            {"Content-Type": "application/json", **new_key()})
        self.assertIn(answer.status, (200, 413), answer)
        if answer.status == 413:
            self.assertEqual(answer.problem["outcome"], "not-applied")
            self.assertIn("fewer keys", answer.problem["do"])


if __name__ == "__main__":
    unittest.main()
