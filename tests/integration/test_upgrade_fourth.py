#!/usr/bin/env python3
# labels: integration night
"""A cluster of the fourth release is upgraded like one of the third. Its proxies and today's also
agree on timeline entries that either of them has deleted."""
import unittest

import test_upgrade_third
from cluster import BIN, wait_until
from first_release import FOURTH

POSTS = "/v1/timelines/social/posts"


class UpgradeFourth(test_upgrade_third.UpgradeThird):
    release = FOURTH

    def test_deleted_entries_stay_deleted_through_either_release(self):
        for process in (self.cluster.nodes[0], self.cluster.proxies[1]):
            self.assertEqual(process.terminate(), 0)
            process.programs = BIN
            process.start()
        wait_until(lambda: self.cluster.reaches_all(0) and self.cluster.reaches_all(1), 30,
                   "both proxies reach all nodes")
        clients = [self.cluster.client(proxy, contract=None) for proxy in range(2)]

        def append(client, name):
            answer = client.request("POST", f"{POSTS}?level=all", name, {"Idempotency-Key": name})
            self.assertIn(answer.status, (200, 201), answer)
            return answer.json["id"]

        ids = {}
        for number, deleter in enumerate(clients):
            ids |= {name: append(clients[0], name) for name in (f"one-{number}", f"all-{number}")}
            for path in (f"{POSTS}/entries/{ids[f'one-{number}']}", POSTS):
                self.assertLess(deleter.request("DELETE", f"{path}?level=all").status, 300)
        for client in clients:
            for name, entry in ids.items():
                append(client, name)
                self.assertEqual(client.request("GET", f"{POSTS}/entries/{entry}?level=all").status,
                                 404)
            self.assertEqual(client.request("GET", f"{POSTS}?level=all").json["entries"], [])
        self.assertEqual({name: append(clients[1], name) for name in ids}, ids)


if __name__ == "__main__":
    unittest.main()
