#!/usr/bin/env python3
# labels: integration night
"""A cluster of release 0.2.0 is upgraded like one of the fourth release. Whoever follows its
changes goes on from the position that the old programs gave out, and misses nothing."""
import unittest
import urllib.parse

import test_release
import test_upgrade_fourth
from first_release import FIFTH, build


class UpgradeFifth(test_upgrade_fourth.UpgradeFourth):
    release = FIFTH

    def upgrade(self, *arguments):
        client = self.cluster.client(contract=None)
        page = {**client.request("GET", "/v1/changes/bank?since=now").json, "complete": False}
        super().upgrade(*arguments)
        client, changed = self.cluster.client(), set()
        while not page["complete"]:
            answer = client.request("GET", f"/v1/changes/bank?since={page['position']}")
            self.assertEqual(answer.status, 200, answer)
            page = answer.json
            changed |= {urllib.parse.unquote(change["key"]) for change in page["changes"]}
        written = {key for customer in self.customers for namespace, key in customer.values
                   if namespace == "bank"}
        self.assertEqual(written - changed, set())


class IntentsLeftBehind(test_release.Release):
    """The old programs were killed in the middle of a transfer."""

    def first_programs(self):
        return build(FIFTH)


if __name__ == "__main__":
    unittest.main()
