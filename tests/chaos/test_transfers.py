#!/usr/bin/env python3
"""The judge of transfers must notice what it is there for."""
import asyncio
import json
import random
import types
import unittest

from transfers import DEBT_MAX, Bank, Sight, Transfer, Transfers
from wire import Answer


class FakeCluster:
    """One that does what it is asked, but for one `fault`."""

    def __init__(self):
        self.balances, self.done, self.answers, self.fault = {}, {}, {}, None
        self.proxy, self.connections = 0, self
        self.load = types.SimpleNamespace(
            random=random.Random(1), problems=[], outcomes={}, proxies=["a", "b"], retention=20,
            client=lambda: self, fresh=lambda: str(len(self.done) + 1))
        self.transfers = Transfers(self.load)
        self.bank = self.transfers.fresh(0)

    def wander(self):
        self.proxy = 1 - self.proxy

    async def ask(self, _proxy, _method, _path, fields, body, _seconds):
        lines = [json.loads(line) for line in body.splitlines()]
        name = dict(fields).get("Idempotency-Key")
        if name is None:
            answers = [{"value": str(self.balances.get(line["key"], 0))} for line in lines]
        else:
            is_new, status = name not in self.done, self.move(name, *lines)
            if status != 200:
                return Answer(status, b"", b'{"type":"/problems/counter-bound"}')
            answers = [{"operation-id": name, "etag": f"{len(self.done):04}",
                        "document": {"value": self.balances.get(line["key"], 0)}} for line in lines]
            if self.fault == "first sum" and is_new:
                answers[0]["document"]["value"] = 0
            if self.fault != "present":
                answers = self.answers.setdefault(name, answers)
        return Answer(200, b"", b"\n".join(json.dumps(one).encode() for one in [*answers, {}]))

    def move(self, name, payer, payee):
        is_new = name not in self.done
        if is_new or self.fault == "twice":
            has_it = self.balances.get(payer["key"], 0) + payer["by"] >= payer["min"]
            self.done[name] = 200 if has_it or self.fault == "bound" else 412
            for line in (payer, payee) if self.done[name] == 200 else ():
                if self.fault != "half" or line is payer:
                    self.balances[line["key"]] = self.balances.get(line["key"], 0) + line["by"]
        elif self.fault == "forgotten":
            return 412 if self.done[name] == 200 else 200
        return self.done[name]

    def run(self, fault):
        """Some transfers, and one audit; then everything is judged."""
        self.fault = fault
        for _ in range(60):
            asyncio.run(self.transfers.move(self, self.bank))
        asyncio.run(self.transfers.read_everything())
        return self.load.problems


class TransferTest(unittest.TestCase):
    def expect(self, fault, said):
        problems = FakeCluster().run(fault)
        self.assertTrue(any(said in problem for problem in problems), problems)

    def test_all_is_well(self):
        cluster = FakeCluster()
        self.assertEqual(cluster.run(None), [])
        self.assertIn(412, cluster.done.values())
        self.assertNotEqual(cluster.bank.expected(), [0, 0, 0, 0])

    def test_money_is_lost(self):
        self.expect("half", "instead of 0")

    def test_a_transfer_counts_twice(self):
        self.expect("twice", "and the transfers make")

    def test_a_limit_is_ignored(self):
        self.expect("bound", f"below its limit, {-DEBT_MAX}")

    def test_a_repeated_answer_shows_the_present(self):
        self.expect("present", "and then")

    def test_a_sum_is_not_that_of_the_history(self):
        self.expect("first sum", "the transfers until then make")

    def test_answers_contradict_each_other(self):
        self.expect("forgotten", "was said to be done, and to have failed")


class OrderTest(unittest.TestCase):
    """One transfer runs from 10 to 20, and another one, of other accounts, from 30 to 40."""

    def judge(self, *sights):
        bank = Bank("bank")
        for began, payer, payee in ((10, "a", "b"), (30, "c", "d")):
            one = Transfer(payer, payer, payee, 1)
            one.began, one.ended, one.statement = began, began + 10, [("", "5", -1), ("", "5", 1)]
            bank.transfers.append(one)
        bank.sights = [Sight(*sight) for sight in sights]
        return bank.judge_order()

    def test_what_is_under_way_may_be_missing(self):
        self.assertIsNone(self.judge((11, 12, False, {"a": ("", 0)}),
                                     (13, 14, False, {"b": ("5", 1)}),
                                     (15, 16, True, {"a": ("4", -1), "b": ("5", 1)})))

    def test_half_a_transfer(self):
        self.assertIn("lacks a", self.judge((11, 12, False, {"b": ("5", 1)}),
                                            (13, 14, False, {"a": ("", 0)})))

    def test_a_snapshot_lacks_what_was_completed(self):
        self.assertIn("lacks a", self.judge((21, 22, True, {"a": ("", 0)})))

    def test_a_snapshot_has_only_the_later_one(self):
        self.assertIn("lacks a", self.judge((0, 50, True, {"a": ("", 0), "c": ("5", -1)})))

    def test_a_snapshot_shows_the_future(self):
        self.assertIn("began after", self.judge((0, 5, True, {"a": ("5", -1)})))


if __name__ == "__main__":
    unittest.main()
