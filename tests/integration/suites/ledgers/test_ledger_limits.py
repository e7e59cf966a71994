#!/usr/bin/env python3
# labels: integration
"""Rights, quotas and namespaces apply to ledgers."""
import unittest
from typing import Any

from cluster import ClusterTest, wait_until
from security.access import OPENING, TOKENS, AccessTest, bearer, identity
from traffic.payments import book, pay, read_amounts, transact


class Rights(AccessTest):
    cluster: Any

    def test_a_right_to_a_name_with_a_slash_covers_that_ledger_and_no_sibling(self) -> None:
        self.guard(identity("watcher", "watch = true;"), OPENING,
                   identity("prefix", 'write = "bank/ada/";'))
        token = bearer(TOKENS["prefix"])
        for name, status in ("ada", 200), ("ada/savings", 200), ("adam", 403), ("ad", 403):
            self.assertEqual(transact(self.client, [book(name, 1)]).status, 200)
            answers = [transact(self.client, [book("ada", 0), book(f"{name}/x", 0)], headers=token),
                       transact(self.client, [book(name, 1)], headers=token)] + [
                self.client.request(method, f"/v1/ledgers/bank/{name}?before=2000", headers=token)
                for method in ("GET", "DELETE")]
            self.assertEqual([answer.status for answer in answers], [status] * 4, name)
        self.assertEqual(self.cluster.quorate("ledger", "list", "bank/ada/", "--limit", "1", "-H",
                                              f"Authorization: {token['Authorization']}"),
                         "bank/ada\t2\n")


class Namespaces(ClusterTest):
    cluster: Any
    options = {"nodes": 1}

    def test_a_payment_books_in_one_and_a_trimming_needs_room_for_a_page(self) -> None:
        self.cluster.quorate("namespace", "add", "shop", "--kind", "cas")
        till = {**book("till", 1), "ns": "shop"}
        wait_until(lambda: transact(self.client, [till], "first").status == 200, 30, "it exists")
        refused = transact(self.client, [book("ada", -1), till])
        self.assertEqual((refused.status, b"in one namespace" in refused.body), (400, True))
        self.cluster.quorate("namespace", "set", "shop", "--value-max", "200")
        wait_until(lambda: b"--value-max" in self.client.request(
            "DELETE", "/v1/ledgers/shop/till?before=2000").body, 30, "the trimming names the limit")
        self.assertEqual(self.client.request("GET", "/v1/ledgers/shop/till").json["sum"], 1)


class Quota(ClusterTest):
    cluster: Any
    options = {"nodes": 1}

    def test_over_its_quota_a_bank_answers_repetitions_and_can_be_trimmed(self) -> None:
        pay(self.client, range(60))
        self.cluster.quorate("namespace", "set", "bank", "--bytes-max", "25kB")
        wait_until(lambda: transact(self.client, [book("eve", 0)]).slug == "quota-exceeded", 30,
                   "the namespace is full")
        self.assertEqual(pay(self.client, range(60)), [])
        new = [book("ada", -60), book("bob", 60)]
        self.assertEqual(transact(self.client, new, "new").slug, "quota-exceeded")
        self.cluster.quorate("ledger", "trim", "bank/ada", "--before", "2999", "--yes")
        wait_until(lambda: transact(self.client, new, "new").status == 200, 30, "there is room")
        self.assertEqual(read_amounts(self.client, "bob"), [*range(61)])


if __name__ == "__main__":
    unittest.main()
