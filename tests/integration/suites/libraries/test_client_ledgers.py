#!/usr/bin/env python3
# labels: integration plain
"""Payments, statements and journals through both libraries."""
import asyncio
import datetime
import re
import subprocess
import unittest

from clients import javascript
from clients.client_cases import LONG
from clients.javascript import Function, quorate
from cluster import ROOT, ClusterTest, in_threads
from traffic.faulty_relay import FaultyRelay

WITH_TEMPORAL = """
const { Quorate } = await import(process.argv[1]), [url, name, time] = process.argv.slice(2);
const q = new Quorate(url, { timeout: 60000 }), instant = Temporal.Instant.from(time);
for (const after of [instant, instant.toZonedDateTimeISO('Asia/Tokyo'), new Date(0),
    Temporal.PlainDate.from('2000-01-01')])
    console.log(String((await q.statement('bank', name, { after })).entries.length));"""


class Python(ClusterTest):
    def connect(self, url):
        return self.enterContext(quorate.Quorate(url, timeout=LONG))

    def line(self, op, name, *arguments, **options):
        return getattr(quorate.Line, op)("bank", self.prefix + name, *arguments, **options)

    def setUp(self):
        super().setUp()
        self.relay = FaultyRelay(self.cluster.proxies[0].http_port)
        self.addCleanup(self.relay.close)
        self.q, self.ada = self.connect(self.relay.url), ("bank", self.prefix + "ada")
        self.rent = [self.line("book", "ada", -30, min=0, text="für Mai"),
                     self.line("book", "bob", 30)]
        self.top_up(0, "opening")

    def top_up(self, amount, id):
        return self.q.transaction([self.line("book", "ada", amount)], id=id)

    def pay(self, by=None, **options):
        results = (by or self.q).transaction(self.rent, id="rent & more", **options)
        return results, results.was_made_before

    def refusal(self, call, *arguments, **options):
        with self.assertRaises(quorate.QuorateError) as raised:
            call(*arguments, **options)
        return raised.exception

    def test_an_id_pays_once_also_after_many_refusals(self):
        for _ in range(40):
            self.relay.plan([])
            error = self.refusal(self.pay)
            self.assertEqual((type(error), error.line, error.value, error.idempotency_key),
                             (quorate.ConditionFailed, 1, 0, None))
        self.assertLess(len(self.relay.requests), 20)
        self.top_up(100, "salary")
        self.assertEqual([self.pay(), self.pay()], [([70, 30], False), ([70, None], True)])
        self.assertIsInstance(self.refusal(self.top_up, 1, "salary"), quorate.PaymentIdReused)
        self.assertRaisesRegex((TypeError, ValueError), "should have an id", self.q.transaction,
                               self.rent)
        self.assertEqual(self.q.balance(*self.ada), 70)

    def test_a_refusal_stops_the_stalled_attempt_of_either_library(self):
        other = self.enterContext(quorate.Quorate(
            f"http://127.0.0.1:{self.relay.proxy_port}", timeout=LONG))
        rent = [quorate.Line.book(*self.ada, -30, min=0, text="für Mai"),
                quorate.Line.book("bank", self.prefix + "bob", 30)]
        for used in range(3):
            self.relay.plan(used * [None] + ["delayed"], "outage")
            self.assertIsInstance(self.refusal(self.pay), quorate.OutcomeUnknown)
            self.relay.plan([])
            self.assertRaises(quorate.ConditionFailed, other.transaction, rent, id="rent & more")
        self.top_up(100, "salary")
        self.assertEqual(self.relay.deliver(), 3 * [412])
        self.assertEqual(self.q.balance(*self.ada), 100)

    def test_a_payment_whose_answer_is_lost_is_sent_again(self):
        self.top_up(100, "salary")
        self.relay.plan(["answer-lost"])
        self.assertEqual([self.pay(), self.pay()], [([70, None], False), ([70, None], True)])

    def test_a_payment_from_before_the_move_is_not_made_again(self):
        marker = self.prefix + "paid"
        self.q.transaction([self.line("add", "ada", -30), self.line("add", "bob", 30)],
                           marker=marker)
        for funds in 0, 100:
            self.top_up(funds, f"salary {funds}")
            self.assertEqual([self.pay(marker=marker), self.pay(old_marker=marker)],
                             [([], True), ([None, None], True)])
        self.assertEqual(self.pay(old_marker=marker + "2"), ([70, 30], False))

    def test_the_old_marker_of_another_payment_is_a_conflict(self):
        marker = self.prefix + "paid"
        self.q.transaction([self.line("add", "ada", -7), self.line("add", "bob", 7)], marker=marker)
        self.assertIsInstance(self.refusal(lambda: self.pay(old_marker=marker)),
                              quorate.MarkerConflict)

    def test_only_the_holder_of_a_lock_pays(self):
        self.top_up(100, "salary")
        with self.q.lock(*self.ada, ttl=600) as deposed:
            pass
        for _ in range(2):
            self.assertIsInstance(self.refusal(self.pay, deposed), quorate.LockLost)
        with self.q.lock(*self.ada, ttl=600) as lock:
            self.assertEqual(self.pay(lock), ([70, 30], False))
        self.assertEqual(self.pay(deposed), ([70, None], True))

    def test_statements_trimming_and_deleting(self):
        q, big = self.q, 2 ** 62 + 1
        self.assertEqual([self.top_up(big, "big"), self.top_up(-1, 7)], [[big], [big - 1]])
        entries = list(q.bookings(*self.ada))
        self.assertEqual([(one.number, one.amount, one.balance, one.id) for one in entries],
                         [(1, 0, 0, "opening"), (2, big, big, "big"), (3, -1, big - 1, "7")])
        page = q.statement(*self.ada, order="desc", limit=2)
        self.assertEqual((page.balance, page.entries, page.more), (big - 1, entries[:0:-1], True))
        self.assertEqual(q.statement(*self.ada, after=entries[2].time, wait=0.02).entries, [])
        self.assertEqual(self.count_after(entries[1].time), [1, 1, 3, 3])
        q.trim_ledger(*self.ada, entries[2].time)
        self.assertEqual(list(q.bookings(*self.ada, after="2000")), entries[2:])
        error = self.refusal(q.transaction, [self.line("put", "ada/\1ledger", "x")],
                             idempotency_key="k")
        self.assertEqual((error.slug, error.outcome), ("ledger-protected", "not-applied"))
        q.delete_ledger(*self.ada)
        self.assertEqual((q.balance(*self.ada), list(q.bookings(*self.ada))), (0, []))
        self.assertRaises(quorate.NotFound, q.statement, *self.ada)

    def count_after(self, time):
        moment = datetime.datetime.fromisoformat(time)
        self.assertRaisesRegex(ValueError, "time zone", self.q.statement, *self.ada,
                               after=moment.replace(tzinfo=None))
        return [len(self.q.statement(*self.ada, after=after).entries) for after in (
            moment, moment.astimezone(datetime.timezone(datetime.timedelta(hours=9))),
            moment.replace(year=2000), datetime.date(2000, 1, 1))]

    def test_bookings_go_through_all_pages(self):
        def fill(number):
            for turn in range(126):
                self.q.transaction([self.line("book", "ada", 1)], id=f"{number}-{turn}")
        in_threads(fill, 8)
        for order, numbers in ("asc", range(1, 1010)), ("desc", range(1009, 0, -1)):
            self.assertEqual([one.number for one in self.q.bookings(*self.ada, order=order)],
                             list(numbers))

    def test_transact_rests_on_one_moment(self):
        """Between its two reads, a rival changes both keys. Only the second attempt counts."""
        def rival():
            self.q.transaction([self.line("add", "a", 1), self.line("add", "b", 1)])

        def play(ending):
            def function(draft):
                first = draft.get("bank", self.prefix + "a")
                if not seen:
                    rival()
                seen.append((first and first.text) == draft.get("bank", self.prefix + "b").text)
                draft.get("bank", self.prefix + "absent")
                return ending(draft, seen[-1])
            seen = []
            done = self.q.transact(function)
            self.assertEqual(seen, [False, True])
            return done

        self.assertIs(play(lambda _, is_equal: is_equal).value, True)
        play(lambda _, is_equal: self.assertTrue(is_equal))
        self.assertEqual(play(lambda draft, _: draft.write(self.line("add", "c", 1), self.line(
            "delete", "absent"))).results, [1, None])
        self.assertEqual(play(lambda draft, _: draft.write(self.line("add", "absent", 7))).results,
                         [7])

        def always_late(draft):
            draft.get("bank", self.prefix + "a")
            rival()
            draft.write(self.line("put", "a", "0"))
        self.assertEqual(self.refusal(self.q.transact, always_late, attempts=2).slug, "contention")

    def test_a_repeated_transact_is_not_refused_for_its_own_writes(self):
        def buy(draft):
            if draft.get("bank", self.prefix + seat):
                return sold_out()
            draft.write(*lines, self.line("put", seat, "ada"))
            return "bought"

        def fail():
            raise LookupError("sold out")
        self.top_up(100, "salary")
        for seat, lines, once in (
                ("id", self.rent, {"ledger": self.ada}),
                ("marker", [self.line("add", "n", 1)], {"marker_namespace": "bank"})):
            own, other = ({**once, seat: self.prefix + name} for name in ("own", "other"))
            self.relay.plan([None, "answer-lost"])
            done = self.q.transact(buy, **own)
            self.assertEqual((done.value, done.was_made_before), ("bought", False))
            for sold_out in lambda: "sold out", fail:
                self.assertEqual(self.q.transact(buy, **own), quorate.Committed(None, [], True))
            for _ in range(2):
                self.assertRaises(LookupError, self.q.transact, buy, **other)
            self.relay.plan([], "outage")
            self.assertRaises(quorate.OutcomeUnknown, self.q.transact, buy, **own)
            self.relay.plan([])
            self.q.delete("bank", self.prefix + seat)
            self.assertEqual(self.q.transact(buy, **own), quorate.Committed(None, [], True))
            self.assertEqual(self.q.transact(buy, **other).value, "bought")
        self.assertEqual(self.q.balance(*self.ada), 40)

    def test_a_transact_is_not_taken_for_another(self):
        self.top_up(100, "1")
        self.assertRaisesRegex((TypeError, ValueError), "first booking", self.q.transact,
                               lambda draft: draft.write(*self.rent[::-1]), id=1, ledger=self.ada)
        once = {"marker": self.prefix + "paid", "marker_namespace": "bank"}
        self.q.transaction([self.line("put", "a", "")], marker_terms="a", **once)
        self.assertTrue(self.q.transact(lambda _: 1, marker_terms="a", **once).was_made_before)
        for marker in "paid", "data":
            self.q.put("bank", self.prefix + "data", "text")
            self.assertRaises(quorate.MarkerConflict, self.q.transact, lambda _: 1,
                              **{**once, "marker": self.prefix + marker}, marker_terms="b")

    def work(self, handler):
        return self.q.process_journal(*self.ada, self.prefix + "cursor", Function(handler))

    def test_rival_workers_commit_each_entry_once(self):
        for number in range(1, 10):
            self.top_up(number, number)
        in_threads(lambda _: self.work(lambda entry: [
            self.line("book" if entry.number % 2 else "add", "fees", entry.amount),
            self.line("put", f"seen/{entry.number}", "", only_new=True)]), 3)
        fees = "bank", self.prefix + "fees"
        self.assertEqual([self.q.balance(*fees), self.q.counter(*fees)], [20, 25])
        self.top_up(1, "late")
        self.refusal(self.work, lambda _: [self.line("add", "fees", -99, min=0)])
        self.assertEqual([self.work(lambda _: None), self.work(self.fail)], [1, 0])

    def test_a_gap_stops_the_worker_until_its_advice_is_followed(self):
        for has_cursor in False, True:
            self.top_up(1, f"lost {has_cursor}")
            self.top_up(1, f"kept {has_cursor}")
            self.q.trim_ledger(*self.ada, list(self.q.bookings(*self.ada))[-1].time)
            error = self.refusal(self.work, self.fail)
            self.assertEqual(error.slug, "journal-gap")
            self.q.put("bank", self.prefix + "cursor", re.search('"(.*)"', error.remedy)[1])
            self.assertEqual(self.work(lambda _: None), 1)
        self.q.put("bank", self.prefix + "cursor", "data")
        self.assertEqual(self.refusal(self.work, self.fail).slug, "not-a-cursor")


class Asyncio(ClusterTest):
    options = {"nodes": 1}

    def test_a_handler_may_be_a_coroutine_function(self):
        async def play(q):
            async def copy(entry):
                return [quorate.Line.add("bank", "copy", await q.balance("bank", entry.text))]
            await q.transaction([quorate.Line.book("bank", "ada", 5, text="ada")], id="1")
            await q.process_journal("bank", "ada", "cursor", copy)

            async def read(draft):
                return (await draft.get("bank", "copy")).text
            self.assertEqual((await q.transact(read)).value, "5")
            return await q.counter("bank", "copy"), [one.id async for one in
                                                     q.bookings("bank", "ada")]
        q = quorate.AsyncQuorate(f"http://127.0.0.1:{self.client.port}", timeout=LONG)
        self.addCleanup(q.close)
        self.assertEqual(asyncio.run(play(q)), (5, ["1"]))


@unittest.skipUnless(javascript.NODE, "Node.js is not installed (package nodejs)")
class Node(Python):
    def connect(self, url):
        node = javascript.Node()
        self.addCleanup(node.close)
        return javascript.Client(node, url, timeout=LONG)

    def line(self, op, name, *arguments, **options):
        return javascript.Line(op, ["bank", self.prefix + name, *arguments], options)

    def count_after(self, time):
        return list(map(int, subprocess.check_output(
            ["node", "--input-type=module", "-e", WITH_TEMPORAL,
             ROOT / "api/clients/javascript/quorate.js", self.relay.url, self.ada[1],
             time]).split()))


if __name__ == "__main__":
    unittest.main()
