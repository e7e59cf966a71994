#!/usr/bin/env python3
# labels: integration
"""A prefix that a restore has closed can be a user's name, so other tenants are not shown it."""
import json
import unittest

from cluster import wait_until
from security.access import IDENTITIES, TOKENS, AccessTest, bearer


class Prefixes(AccessTest):
    def test_only_its_readers_and_operators_see_a_prefix(self) -> None:
        self.guard(*IDENTITIES)
        shop, ada = b"sho".hex(), b"other/ada/".hex()
        ranges = [{"namespace": "default", "prefix": prefix} for prefix in (shop, ada)]
        answer = self.client.request(
            "POST", "/v1/cluster/closings/00000000000000ff:close",
            json.dumps({"command": "restore", "after": 0, "ranges": ranges}),
            {"Content-Type": "application/json", **bearer(TOKENS["operator"])})
        self.assertEqual(answer.status, 200, answer)

        def shown(name: str, path: str) -> list[str]:
            document = self.client.request("GET", path, headers=bearer(TOKENS[name])).json
            return [closing["prefix"] for closing in document.get("closings", [])]

        wait_until(lambda: shown("writer", "/v1/namespaces") == [shop, ada], 10, "it is closed")
        self.assertEqual(shown("reader", "/v1/namespaces"), [shop])
        self.assertEqual(shown("prefix", "/v1/namespaces"), [ada])
        self.assertEqual(shown("watcher", "/v1/cluster/map"), ["hidden", "hidden"])


if __name__ == "__main__":
    unittest.main()
