#!/usr/bin/env python3
# labels: integration quick sanitized
"""POST /v1/batch?atomic=1: several keys, all or nothing, also when proxies die half-way; and read
as of one moment."""
import json
import random
import threading
import time
import unittest
import uuid

from client import new_key
from cluster import Cluster, Threads, in_threads, wait_until, with_grace
from traffic.batches import AtomicTest, add, get

ACCOUNTS, START = 4, 100


class Atomic(AtomicTest):
    def test_a_listing_has_the_values_of_keys_that_a_batch_holds(self):
        lines = [add(self.prefix + name, 1) for name in "abc"]
        self.done(*lines)
        payer = threading.Thread(target=lambda: [self.done(*lines) for _ in range(40)])
        reader, bare = self.cluster.client(), []
        payer.start()
        while payer.is_alive():
            page = reader.request("GET", f"/v1/kv/bank?prefix={self.prefix}&values=1")
            bare += [item for item in page.json["keys"] if "value" not in item]
        self.assertEqual((bare, self.balance(self.prefix + "a")), ([], 41))

    def test_all_lines_take_effect(self):
        a, b, c = (self.prefix + name for name in "abc")
        self.client.put(c, b"old")
        transfer = [add(b, 50), add(a, -50, min=-50),
                    {"op": "put", "ns": "bank", "key": c, "value": "new", "if-match": "*"}]
        answers = self.done(*transfer)
        self.assertEqual([one["status"] for one in answers], [200, 200, 204], answers)
        self.assertEqual([one["document"]["value"] for one in answers[:2]], [50, -50])
        for key, one, value in zip((b, a, c), answers, (b"50", b"-50", b"new")):
            got = self.client.get(key)
            self.assertEqual((got.body, got.headers["ETag"]), (value, one["etag"]))
            self.assertIn("level=strong", one["consistency-receipt"])

    def test_a_false_condition_names_its_line_and_nothing_happens(self):
        a, b = self.prefix + "a", self.prefix + "b"
        self.client.put(a, b"30")
        lines = [add(a, -50, min=0), add(b, 50)]
        for order, number in (lines, 1), (lines[::-1], 2):
            refused = self.refused(412, "counter-bound", *order, line=number)
            self.assertEqual(refused.problem["value"], 30)
        etag = self.client.get(a).headers["ETag"]
        self.assertEqual(refused.headers["ETag"], etag)
        self.refused(412, "precondition-failed", add(b, 1),
                     {"op": "put", "ns": "bank", "key": a, "value": "1", "if-none-match": "*"},
                     line=2)
        self.assertEqual((self.client.get(a).body, self.client.get(b).status), (b"30", 404))
        self.assertEqual(self.client.get(a).headers["ETag"], etag)
        # Nothing is held any more.
        self.assertEqual(self.client.add(a, 1).status, 200)

    def test_a_marker_is_named_before_the_lines_that_its_payment_has_made_fail(self):
        def marker(name):
            return {"op": "put", "ns": "bank", "key": self.prefix + name, "value": "",
                    "if-none-match": "*"}

        self.client.put(self.prefix + "a", b"80")
        pay, key = add(self.prefix + "a", -80, min=0), str(uuid.uuid4())
        self.done(pay, marker("z"), marker("y"))
        for _ in "judged", "replayed":
            self.refused(412, "precondition-failed", pay, marker("x"), marker("z"), marker("y"),
                         key=key, line=3)
        self.refused(412, "counter-bound", marker("x"), pay, line=2)

    def test_a_request_that_is_sent_again_takes_effect_once(self):
        a, b, key = self.prefix + "a", self.prefix + "b", str(uuid.uuid4())
        other = self.cluster.client(1, namespace="bank")
        first = self.done(add(a, -5), add(b, 5), key=key)
        again = self.done(add(a, -5), add(b, 5), key=key, client=other)
        self.assertEqual([one["etag"] for one in again], [one["etag"] for one in first])
        self.assertEqual({one.get("idempotent-replayed") for one in again}, {"?1"})
        self.assertEqual((self.balance(a), self.balance(b)), (-5, 5))
        paid = self.refused(422, "idempotency-key-reused", add(a, -6), add(b, 6), key=key, line=1)
        self.assertEqual(paid.problem["earlier_outcome"], "applied")
        self.assertIn("other content took effect", paid.problem["detail"])
        bound, key = [add(a, -5, min=0), add(b, 5)], str(uuid.uuid4())
        self.refused(412, "counter-bound", *bound, key=key, line=1)
        unpaid = self.refused(422, "idempotency-key-reused", add(a, -6), add(b, 6), key=key, line=1)
        self.assertEqual(unpaid.problem["earlier_outcome"], "not-applied")
        self.client.put(a, b"100")
        self.refused(412, "counter-bound", *bound, key=key, line=1, client=other)
        self.assertEqual((self.balance(a), self.balance(b)), (100, 5))

    def test_what_became_of_it_can_be_asked(self):
        a, b = self.prefix + "a", self.prefix + "b"
        for key, one in zip((a, b), self.done(add(a, -5), add(b, 5))):
            path = f"{self.target(key)}/operations/{one['operation-id']}"
            told = self.client.request("GET", path)
            self.assertEqual((told.json["state"], told.json["etag"]), ("applied", one["etag"]))
            resolved = self.client.request("POST", f"{path}:resolve")
            self.assertEqual(resolved.json["state"], "applied")

    def test_reads_show_one_moment(self):
        a, b = self.prefix + "a", self.prefix + "b"
        self.done(add(a, -7), add(b, 7))
        answers = self.done(get(a), get(b), key="")
        self.assertEqual([one["value"] for one in answers], ["-7", "7"])
        answer = self.send(get(a), get(self.prefix + "none"), key="")
        self.assertEqual([json.loads(line).get("status") for line in answer.body.splitlines()],
                         [200, 404, None])

    def test_what_is_refused(self):
        a, b = self.prefix + "a", self.prefix + "b"
        two = [add(a, 1), add(b, 1)]
        self.refused(428, "idempotency-key-required", *two, key="", line=1)
        self.refused(400, "bad-body")
        self.refused(400, "bad-body", *(add(f"{a}{i}", 1) for i in range(17)))
        self.refused(400, "bad-body", add(a, 1), add(a, 1), line=2)
        self.refused(400, "bad-body", add(a, 1), get(b), line=2)
        self.refused(400, "bad-body", add(a, 1), {"op": "add", "ns": "bank"}, line=2)
        self.refused(400, "bad-body", add(a, 1), add(b, 1, **{"idempotency-key": "x"}), line=2)
        self.refused(400, "bad-body", add(a, 1), add(b, 1, timeout="1s"), line=2)
        self.refused(400, "bad-body", get(a), get(b, **{"if-none-match": "*"}), line=2)
        self.refused(400, "bad-consistency", get(a), get(b, level="eventual"), line=2)
        self.refused(400, "bad-query", *two, query="&level=strong")
        self.refused(409, "kind-mismatch", add(a, 1), {**add(b, 1), "ns": "default"}, line=2)
        self.refused(404, "namespace-not-found", add(a, 1), {**add(b, 1), "ns": "none"}, line=2)
        self.assertEqual({self.client.get(key).status for key in (a, b)}, {404})


Atomic.options = {"proxies": 2}


class Repeated(AtomicTest):
    """Every answer to a request says what the first one said."""

    options = {"proxies": 2, "proxy_settings": "loops = 2;", "timeout_ms": 20000}

    def setUp(self):
        super().setUp()
        self.a, self.b, self.c = (self.prefix + name for name in "abc")
        self.key, self.other = str(uuid.uuid4()), self.cluster.client(1, namespace="bank")

    def push_into_notes(self):
        for _ in range(70):
            for key in self.a, self.b, self.c:
                self.assertEqual(self.client.put(key, b"1000", headers=new_key()).status, 204)

    def state(self, key, name):
        told = self.client.request("GET", f"{self.target(key)}/operations/{name}").json
        return told["state"], told.get("etag"), told.get("value")

    def test_sums_etags_and_ids(self):
        lines = [add(self.a, 70), {"op": "put", "ns": "bank", "key": self.b, "value": "mine"},
                 add(self.c, 30)]
        first = [{**one, "consistency-receipt": None} for one in self.done(*lines, key=self.key)]
        self.assertEqual([one.get("document") for one in first],
                         [{"value": 70}, None, {"value": 30}])
        self.assertEqual([one for one in first if "idempotent-replayed" in one], [])
        for meanwhile in (lambda: None), self.push_into_notes:
            meanwhile()
            again = self.done(*lines, key=self.key, client=self.other)
            for line, one, expected in zip(lines, again, first):
                self.assertEqual({**one, "consistency-receipt": None},
                                 {**expected, "idempotent-replayed": "?1"})
                self.assertEqual(self.state(line["key"], one["operation-id"]),
                                 ("applied", one["etag"], None))

    def test_a_refusal(self):
        self.client.put(self.b, b"30")
        lines = [add(self.a, 25), add(self.b, -50, min=0), add(self.c, 25)]
        first = self.refused(412, "counter-bound", *lines, key=self.key, line=2)
        self.assertIsNone(first.headers["Idempotent-Replayed"])
        name = first.headers["Operation-Id"]
        for meanwhile in (lambda: None), self.push_into_notes:
            meanwhile()
            self.assertEqual(self.state(self.b, name), ("not-applied", None, 30))
            again = self.refused(412, "counter-bound", *lines, key=self.key, line=2,
                                 client=self.other)
            self.assertEqual((again.problem["value"], again.headers["Operation-Id"],
                              again.headers["Idempotent-Replayed"]), (30, name, "?1"))
        # It is over, although the keys that it did not get to know nothing of it.
        self.assertEqual(self.state(self.a, name), ("unknown", None, None))

    def test_a_write_of_one_key(self):
        names = new_key(), new_key()

        def answers(client):
            both = client.add(self.a, 5, headers=names[0]), client.add(self.a, -9, min=0,
                                                                       headers=names[1])
            return [(one.status, json.loads(one.body)["value"], one.headers["Operation-Id"])
                    for one in both]

        first = answers(self.client)
        self.assertEqual([one[:2] for one in first], [(200, 5), (412, 5)])
        self.assertEqual(answers(self.other), first)
        self.push_into_notes()
        self.assertEqual(answers(self.other), first)

    def test_first_attempts_that_preempt_each_other(self):
        sums = []

        def pay(number):
            client = self.cluster.client(number % 2, namespace="bank")
            for _ in range(30):
                answers = self.done(add(self.a, 1), add(self.b, 1), client=client)
                alone = client.add(self.a, 1, headers=new_key())
                self.assertEqual([one for one in answers if "idempotent-replayed" in one], [])
                self.assertIsNone(alone.headers["Idempotent-Replayed"])
                sums.extend((answers[0]["document"]["value"], alone.json["value"]))

        in_threads(pay, 4)
        self.assertEqual(sorted(sums), list(range(1, 241)))

    def test_values_end_together(self):
        self.done(*({"op": "put", "ns": "bank", "key": f"{self.prefix}{i}", "value": "1",
                     "ttl": "1h"} for i in range(16)))
        page = self.client.request("GET", f"/v1/kv/bank?prefix={self.prefix}&values=1").json
        ends = [one["expires"] for one in page["keys"]]
        self.assertEqual(ends, [ends[0]] * 16)


class Killed(AtomicTest):
    """Proxies die at any moment, and clients go on through the other one."""

    options = {"proxies": 3, "timeout_ms": 20000}

    def transfer(self, accounts, by, key):
        """Sends a transfer until it is certain what became of it."""
        payer, payee = accounts
        while True:
            client = self.cluster.client(random.randrange(2), namespace="bank")
            try:
                answer = self.send(add(payer, -by, min=0), add(payee, by), key=key, client=client)
                if answer.status in (200, 412):
                    return answer.status == 200
                self.assertNotEqual(answer.slug, "operation-fenced")
            except OSError:
                time.sleep(0.01)
            finally:
                client.close()

    def test_the_books_are_right(self):
        accounts = [f"{self.prefix}{i}" for i in range(ACCOUNTS)]
        for account in accounts:
            self.client.put(account, str(START).encode())
        expected, lock, over = dict.fromkeys(accounts, START), threading.Lock(), threading.Event()
        audits = []

        def pay(_):
            for _ in range(40):
                pair, by = random.sample(accounts, 2), random.randint(1, 40)
                if self.transfer(pair, by, str(uuid.uuid4())):
                    with lock:
                        expected[pair[0]] -= by
                        expected[pair[1]] += by

        def audit():
            client = self.cluster.client(2, namespace="bank")
            while not over.is_set():
                answer = self.send(*map(get, accounts), key="", query="&timeout=20s",
                                   client=client)
                if answer.status == 200:
                    values = [json.loads(line) for line in answer.body.splitlines()][:-1]
                    audits.append([int(one["value"]) for one in values])

        auditor = threading.Thread(target=audit)
        auditor.start()
        try:
            with Threads(pay, 4):
                for number in range(6):
                    time.sleep(0.15)
                    self.cluster.proxies[number % 2].kill()
                    self.cluster.proxies[number % 2].start()
        finally:
            over.set()
            auditor.join()
        self.assertTrue(audits)
        for balances in audits:
            self.assertEqual(sum(balances), ACCOUNTS * START, balances)
            self.assertGreaterEqual(min(balances), 0)
        client = self.cluster.client(2, namespace="bank")
        self.assertEqual({account: int(client.get(account).body) for account in accounts},
                         expected)
        # Also what nobody asks for any more is released.
        wait_until(lambda: all(client.add(account, 0, "timeout=100ms").status == 200
                               for account in accounts), 30, "no account is held")


class SlowAccounts(AtomicTest):
    """Entries of batches stay in a record for a day, which may be longer than the grace period."""

    @classmethod
    def setUpClass(cls):
        bank = {"id": 1, "name": "bank", "kind": "cas", "timeout_ms": 10000,
                "idempotency_retention": 1}
        cls.cluster = Cluster(namespaces=[bank], **with_grace(12))
        cls.cluster.write_map(partitions=1)
        cls.cluster.__enter__()

    def test_entries_older_than_the_grace_period_make_room(self):
        for _ in range(20):
            self.done(add("ada", -1), add("bob", 1))
        self.assertEqual(self.client.delete("marker").status, 204)
        wait_until(lambda: all(node.metric("quorate_node_collected_total")
                               for node in self.cluster.nodes), 60,
                   "the gate has passed these transfers")
        for _ in range(230):
            self.done(add("ada", -1), add("bob", 1))
        self.assertEqual((self.balance("ada"), self.balance("bob")), (-250, 250))


if __name__ == "__main__":
    unittest.main()
