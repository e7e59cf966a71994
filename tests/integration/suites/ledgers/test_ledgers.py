#!/usr/bin/env python3
# labels: integration quick sanitized
"""Payments with `book` lines, and GET and DELETE of /v1/ledgers/."""
import concurrent.futures
import itertools
import json
import random
import unittest
import urllib.parse

from cluster import in_threads, wait_until
from traffic.batches import LINES, AtomicTest, add

LONG = "x" * 300  # A page is full after three such entries.


class Ledgers(AtomicTest):
    def book(self, name, by=None, **members):
        return {"op": "book", "ns": "bank", "key": self.prefix + name,
                **({} if by is None else {"by": by}), **members}

    def order(self, state):
        return {"op": "put", "ns": "bank", "key": self.prefix + "order", "value": state}

    def ask(self, name, query="", method="GET", client=None, **options):
        target = f"/v1/ledgers/bank/{self.prefix}{name}?{query}"
        return (client or self.client).request(method, target, **options)

    def entries(self, name, query=""):
        answer = self.ask(name, query)
        self.assertEqual(answer.status, 200, answer)
        return answer.json["entries"]

    def fill(self, name, count, text=LONG):
        for i in range(count):
            self.done(self.book(name, i, value=text), key=f"{name}-{i}")
        return self.entries(name, "limit=1000")

    def is_replayed(self, *lines, **options):
        return "idempotent-replayed" in self.done(*lines, **options)[0]

    def remove(self, name, query):
        while (answer := self.ask(name, query, "DELETE")).json["more"]:
            pass
        self.assertEqual(answer.status, 200, answer)

    def keys(self):
        page = self.client.request("GET",
                                   f"/v1/kv/bank?prefix={self.prefix}&limit=1000&level=strong")
        return [urllib.parse.unquote(item["key"])[len(self.prefix):] for item in page.json["keys"]]

    def test_a_payment_counts_once_also_after_its_entry_was_filed(self):
        rent = [self.book("ada", -30, value='the "rent"\nfür Mai'), self.book("bob", 30)]
        self.assertEqual([one["document"]["value"] for one in self.done(*rent, key="rent")],
                         [-30, 30])
        for _ in "in the head", "filed":
            self.assertEqual(self.done(*rent, key="rent")[0]["document"]["value"], -30)
            self.assertTrue(self.is_replayed(*rent[::-1], key="rent"))
            self.assertTrue(self.is_replayed(*rent, query="&id=rent"))
            for other in ([self.book("ada", -31), self.book("bob", 31)],
                          [rent[0], self.book("eve", 30)], [rent[0], {**rent[1], "value": "new"}],
                          [*rent, add(self.prefix + "fees", 1)]):
                self.refused(422, "payment-id-reused", *other, key="rent", line=1)
            self.fill("ada", 8)
        first = self.entries("ada")[0]
        self.assertEqual({**first, "time": ""}, {"n": 1, "time": "", "by": -30, "sum": -30,
                                                 "id": "rent", "value": rent[0]["value"]})
        self.assertEqual(len(self.entries("bob")), 1)

    def test_a_payment_is_not_made_again_with_a_journal(self):
        rent = [self.book("ada", -30), self.book("bob", 30)]
        self.done(*rent, key="rent")
        self.refused(422, "payment-id-reused", self.book("journal"), *rent, key="rent", line=2)

    def test_a_repetition_shows_no_etag_of_a_later_write(self):
        order = [self.book("ada", 100), self.order("paid")]
        self.done(*order, key="salary")
        self.done(self.book("ada", -70), self.order("cancelled"))
        self.assertEqual([one.get("etag") for one in self.done(*order, key="salary")], [None] * 2)

    def test_a_payment_is_not_called_paid_once_its_ledger_is_deleted(self):
        order = [self.book("ada", 100), self.order("paid")]
        self.done(*order, key="salary")
        self.remove("ada", "whole=1")
        self.refused(422, "idempotency-key-reused", *order, key="salary", line=2)
        self.assertFalse(self.is_replayed(*order, key="anew", query="&id=salary"))

    def test_each_first_ledger_has_ids_of_its_own(self):
        for payer in "ada", "eve":
            self.assertFalse(self.is_replayed(self.book(payer, -1), self.book("bob", 1),
                                              add(self.prefix + "count", 1), key="rent"))
        self.assertFalse(self.is_replayed(self.book("bob", -1), self.book("ada", 1), key="rent"))
        self.assertEqual([one["sum"] for one in self.entries("bob")], [1, 2, 1])

    def test_a_refusal_stays_with_its_key_and_leaves_the_id_free(self):
        rent = [self.book("ada", -30, min=0), self.book("bob", 30)]
        self.refused(412, "counter-bound", *rent, key="try-1", query="&id=Miete+f%C3%BCr", line=1)
        self.assertEqual((self.ask("ada").status, self.ask("bob").status), (404, 404))
        self.done(self.book("ada", 50))
        self.refused(412, "counter-bound", *rent, key="try-1", query="&id=Miete+f%C3%BCr", line=1)
        self.assertFalse(self.is_replayed(*rent, key="try-2", query="&id=Miete+f%C3%BCr"))
        self.assertTrue(self.is_replayed(*rent, key="try-1", query="&id=Miete+f%C3%BCr"))
        self.assertEqual(self.entries("bob")[0]["id"], "Miete für")

    def test_twins_that_race_make_each_payment_once(self):
        def pay(number):
            client = self.cluster.client()
            for i in range(25):
                lines = [self.book("journal"), self.book(f"a{i % 3}", -i, value=LONG),
                         self.book("bob", i)]
                while self.send(*lines, key=f"p{i}", client=client).status != 200:
                    pass
        in_threads(pay, 4)
        self.assertEqual(sorted(one["id"] for one in self.entries("journal")),
                         sorted(f"p{i}" for i in range(25)))
        self.assertEqual(self.ask("bob").json["sum"], sum(range(25)))

    def test_any_range_is_read_in_either_order(self):
        entries, draw = self.fill("ada", 40), random.Random(1)
        self.assertEqual([(one["n"], one["sum"]) for one in entries],
                         list(zip(range(1, 41), itertools.accumulate(range(40)))))
        for _ in range(60):
            after, before = sorted(draw.choice(entries)["time"][:draw.choice((27, 27, 23, 19, 7))]
                                   for _ in "ab")
            limit = draw.choice((1, 7, 100))
            inside = [one for one in entries if after < one["time"] < before]
            for order, wanted in ("asc", inside), ("desc", inside[::-1]):
                page = self.ask("ada", f"after={after}&before={before}&limit={limit}&order={order}")
                self.assertEqual(page.json["entries"], wanted[:limit])
                self.assertTrue(page.json["more"] or len(wanted) <= limit)
        self.assertEqual(self.entries("ada", "order=desc&limit=20"), entries[:-21:-1])
        self.assertEqual(self.entries("ada", "after=2000-01-01T00:00:00%2B01:00&before="), entries)
        self.assertEqual(self.ask("ada", "numbers=text&limit=1").json["sum"], "780")

    def test_a_snapshot_keeps_the_entries_of_its_moment(self):
        entries = self.fill("ada", 10)
        snapshot = self.client.request("POST", "/v1/snapshots").json["id"]
        self.remove("ada", "whole=1")
        self.assertEqual(self.entries("ada", f"snapshot={snapshot}"), entries)
        self.assertEqual(self.entries("ada", f"snapshot={snapshot}&order=desc"), entries[::-1])
        self.client.request("DELETE", f"/v1/snapshots/{snapshot}")

    def test_a_reader_waits_for_the_next_entry(self):
        cursor = self.fill("ada", 1)[0]["time"]
        self.assertEqual(self.entries("ada", f"after={cursor}&wait=20ms"), [])
        etag = self.ask("ada").headers["ETag"]
        self.assertEqual(self.ask("ada", headers={"If-None-Match": etag}).status, 304)
        proxy = self.cluster.proxies[0]
        with concurrent.futures.ThreadPoolExecutor() as pool:
            waits = proxy.metric("quo_waits_total")
            reader = pool.submit(self.ask, "ada", f"after={cursor}&wait=1m",
                                 client=self.cluster.client())
            wait_until(lambda: proxy.metric("quo_waits_total") > waits, 10, "it waits")
            self.done(self.book("ada", 7, **{"if-match": etag}))
            self.assertEqual([one["by"] for one in reader.result().json["entries"]], [7])

    def test_trimmed_entries_are_gone_but_their_ids_count(self):
        entries = self.fill("ada", 12)
        for kept in 8, 8, 1:
            self.remove("ada", f"before={entries[-kept]['time']}")
            self.assertEqual(self.entries("ada"), entries[-kept:])
            self.assertEqual(self.entries("ada", "order=desc"), entries[:-kept - 1:-1])
        self.remove("ada", "before=2999")
        self.assertEqual(self.ask("ada").json, {"sum": 66, "entries": [], "more": False})
        for key in self.keys():
            stored = self.client.get(self.prefix + key)
            self.assertEqual((stored.status, b"xxx" in stored.body), (200, False))
        for i in 0, 11:
            self.assertTrue(self.is_replayed(self.book("ada", i, value=LONG), key=f"ada-{i}"))
        self.done(self.book("ada", 1))
        self.assertEqual([(one["n"], one["sum"]) for one in self.entries("ada")], [(13, 67)])

    def test_a_deleted_ledger_leaves_nothing_and_spares_its_neighbours(self):
        self.fill("ada", 8)
        self.fill("ada/savings", 1)
        for _ in "once", "twice":
            self.remove("ada", "whole=1")
        self.assertEqual((self.keys(), self.ask("ada").status), (["ada/savings/\1ledger"], 404))
        self.assertEqual(len(self.fill("ada", 8)), 8)

    def test_a_prefix_is_deleted_with_whole_ledgers(self):
        for number in range(10):
            self.fill(f"a/{number}", 5)
        self.client.put(self.prefix + "a/0", b"a plain key")
        kept = self.fill("ab", 5)
        part = self.client.request("DELETE", f"/v1/kv/bank?prefix={self.prefix}ab/%01ledger/p")
        self.assertEqual(part.slug, "ledger-protected")
        self.client.put(self.prefix + "ab/cart", b"")
        below = self.client.request("DELETE", f"/v1/kv/bank?prefix={self.prefix}ab/")
        self.assertEqual((below.slug, self.client.get(self.prefix + "ab/cart").status),
                         ("ledger-protected", 200))
        while self.client.request("DELETE", f"/v1/kv/bank?prefix={self.prefix}a/").json["more"]:
            pass
        self.assertEqual([key for key in self.keys() if not key.startswith("ab/")], [])
        self.assertEqual(self.entries("ab"), kept)

    def test_plain_writes_cannot_touch_a_ledger(self):
        entries = self.fill("ada", 5)
        for key in [*self.keys(), "ada/\1ledger/id/new"]:
            key = self.prefix + key
            for answer in (self.client.put(key, b"1"), self.client.delete(key),
                           self.client.add(key, 1), self.client.counter(key, method="DELETE"),
                           self.send(add(key, 1))):
                self.assertEqual(answer.slug, "ledger-protected", answer)
        loose = self.client.request("POST", "/v1/batch", json.dumps(self.book("ada", 1)), LINES)
        self.assertIn(b"add atomic=1", loose.body)
        self.assertEqual(self.client.put(self.prefix + "ada", b"mine").status, 204)
        self.assertEqual(self.entries("ada"), entries)

    def test_bad_requests_change_nothing(self):
        for status, slug, line in ((400, "bad-query", self.book("a", 1, ttl="1h")),
                                   (400, "bad-body", {**self.book("a"), "by": None}),
                                   (400, "bad-body", self.book("a", base64="AA==")),
                                   (400, "bad-body", self.book("a", min=0)),
                                   (400, "bad-key", self.book("a/\1ledger/id/p")),
                                   (414, "key-too-long", self.book("a" * 1024)),
                                   (413, "value-too-large", self.book("a", value="x" * 4097)),
                                   (409, "kind-mismatch", {**self.book("a"), "ns": "default"})):
            self.refused(status, slug, line, line=1)
        for id in "", "%0A", "%FF", "x" * 256:
            self.refused(400, "bad-query", self.book("a"), query=f"&id={id}")
        self.refused(400, "bad-query", add(self.prefix + "a", 1), query="&id=p1")
        for method, query in (("GET", "after=2027-1"), ("GET", "after=2028&before=2027"),
                              ("GET", "order=key"), ("DELETE", ""), ("DELETE", "before="),
                              ("DELETE", "whole=0"), ("DELETE", "whole=1&before=2027")):
            self.assertEqual(self.ask("a", query, method).slug, "bad-query", query)
        self.assertEqual(self.keys(), [])


if __name__ == "__main__":
    unittest.main()
