#!/usr/bin/env python3
# labels: integration plain clock
"""Transfers that are repeated hours later get their first answers, and move no money."""
import json
import unittest

from cluster import BIN, FAKETIME, Cluster, wait_until
from test_deletes import metric

HOUR = 3600


class LateRepeats(unittest.TestCase):
    def first_programs(self):
        return BIN

    def pay(self, name, amount):
        """Returns what a repetition has to show again: the status, sums, ETags and ids."""
        lines = [{"op": "add", "ns": "bank", "key": "payer", "by": -amount, "min": 0},
                 {"op": "add", "ns": "bank", "key": "payee", "by": amount}]
        answer = self.client.request(
            "POST", "/v1/batch?atomic=1&timeout=60s", "\n".join(map(json.dumps, lines)),
            {"Content-Type": "application/x-ndjson", "Idempotency-Key": f'"{name}"'})
        names = ("status", "document", "value", "etag", "operation-id")
        return [{name: line.get(name) for name in names}
                for line in map(json.loads, answer.body.splitlines())]

    def restart(self, cluster, seconds, programs):
        for process in cluster.processes():
            process.kill()
            process.programs = programs
            process.environment.update(FAKETIME, FAKETIME=f"+{seconds}")
        cluster.start()
        self.client = cluster.client(namespace="bank", contract=None)

    def check_repetitions(self, rent, yacht):
        self.assertEqual(self.pay("rent", 30), rent)
        self.assertEqual(self.pay("yacht", 500), yacht)
        # A repetition that has timed out gets an id that ends with its own time.
        now = self.client.put("now", b"").headers["ETag"].strip('"')[:16]
        for operation in rent[0]["operation-id"], rent[0]["operation-id"][:32] + now:
            path = f"/v1/kv/bank/payer/operations/{operation}"
            for method, suffix in ("GET", ""), ("POST", ":resolve"):
                answer = self.client.request(method, path + suffix)
                self.assertEqual(answer.json["state"], "applied", answer)

    def test_a_day_holds_although_deletes_are_kept_for_only_four_hours(self):
        cluster = self.enterContext(Cluster(
            nodes=1, programs=self.first_programs(), timeout_ms=60000,
            node_settings=f"delete_grace_ms = {4000 * HOUR}; collect_every_ms = 200;"))
        self.client = cluster.client(namespace="bank", contract=None)
        self.client.put("payer", b"100")
        rent, yacht = self.pay("rent", 30), self.pay("yacht", 500)
        self.assertEqual((rent[0]["status"], yacht[0]["status"]), (200, 412))
        self.client.add("payer", 1000)
        # Release 0.3.0 makes notes only beyond 64 transfers.
        for number in range(70):
            self.pay(f"coffee-{number}", 1)
        self.client.delete("gone", namespace="cache")

        # These writes make the accounts forget that they have notes.
        self.restart(cluster, HOUR, self.first_programs())
        for key in 3 * ("payer", "payee"):
            self.assertEqual(self.client.add(key, 0).status, 200)

        self.restart(cluster, 23 * HOUR, BIN)
        wait_until(lambda: metric(cluster.nodes[0], "collected_total") > 0, 60,
                   "the delete of kind lww is dropped")
        self.check_repetitions(rent, yacht)
        self.assertEqual(self.client.get("payee").body, b"100")
        self.assertEqual(metric(cluster.nodes[0], "collected_total"), 1)

        self.restart(cluster, 26 * HOUR, BIN)
        wait_until(lambda: metric(cluster.nodes[0], "tombstones") == 0, 60, "the notes are dropped")


if __name__ == "__main__":
    unittest.main()
