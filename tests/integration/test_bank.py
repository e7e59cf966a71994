#!/usr/bin/env python3
# labels: integration
"""api/examples/bank: its commands, and its books while proxies, nodes and workers are killed."""
import contextlib
import io
import itertools
import json
import os
import random
import subprocess
import sys
import tempfile
import threading
import unittest
import unittest.mock

from cluster import PATIENCE, ROOT, ClusterTest, Threads, die_with_parent, wait_until
from traffic.faulty_relay import FaultyRelay

CLIENT, EXAMPLE = ROOT / "api/clients/python", ROOT / "api/examples/bank"
sys.path[:0] = [str(CLIENT), str(EXAMPLE)]
import bank  # noqa: E402
import quorate  # noqa: E402


class BankTest(ClusterTest):
    options = {"proxies": 2}

    def setUp(self):
        super().setUp()
        urls = [f"http://127.0.0.1:{proxy.http_port}" for proxy in self.cluster.proxies]
        self.environment = {**os.environ, "PYTHONPATH": str(CLIENT), "QUORATE_URL": ",".join(urls)}
        self.q = quorate.Quorate(urls, timeout=3 * PATIENCE)
        self.addCleanup(self.q.close)
        self.bank = bank.Bank(self.q)


class Commands(BankTest):
    def command(self, words):
        done = subprocess.run([sys.executable, EXAMPLE / "bank.py", *words.split()], text=True,
                              env=self.environment, capture_output=True, check=False)
        return done.returncode, (done.stdout + done.stderr).strip()

    def test_a_day(self):
        self.assertEqual(self.command("open vault"), (0, ""))
        self.bank.open("ada")
        for _ in range(2):
            self.assertEqual(self.command("pay vault ada 100 --payment p"), (0, "vault has -100"))
        self.assertEqual(self.command("pay ada vault 101"),
                         (1, "bank: ada has 100, less than 101"))
        for words, why in ((("q", "ada", "eda", 1), "eda has no account"),
                           (("r", "eda", "ada", 1), "eda has no account"),
                           (("p", "vault", "ada", 5), "already is a payment p")):
            self.assertRaisesRegex(bank.Refused, why, self.bank.pay, *words)
        self.assertEqual(self.command("statement ada")[1].split(), ["+100", "p", "100", "balance"])
        self.assertEqual(self.command("audit"), (0, "the books are right"))
        self.q.add("bank", "account/ada", 1)
        self.assertEqual(self.bank.audit(), ["ada has 101, and its entries make 100",
                                             "the balances add up to 1"])
        for name in 2 * ["caf\u00e9", 256 * "p"]:
            self.bank.pay(name, "vault", "ada", 1)
        self.assertEqual(self.q.counter("bank", "account/ada"), 103)

    def test_a_repetition_is_not_blamed_for_what_its_payment_has_done(self):
        """The rent was paid by the bank of release 0.8.0, which wrote these lines."""
        record = json.dumps({"payment": "rent", "payer": "ann", "payee": "zoe", "amount": 80})
        self.q.put("bank", "account/ann", "100")
        self.addCleanup(self.q.delete_prefix, "bank", "account/")
        self.addCleanup(self.q.delete_prefix, "bank", "entry/")
        self.q.transaction([quorate.Line.add("bank", "account/ann", -80),
                            quorate.Line.add("bank", "account/zoe", 80),
                            *(quorate.Line.put("bank", f"{folder}/rent", record)
                              for folder in ("entry/ann", "entry/zoe"))], idempotency_key="rent")
        self.assertEqual(self.bank.pay("rent", "ann", "zoe", 80), 20)
        self.assertEqual([self.bank.pay("gas", "ann", "zoe", 15) for _ in range(2)], [5, 5])
        self.assertEqual(self.bank.statement("zoe"), ([("gas", 15), ("rent", 80)], 95))

    def test_a_statement_is_one_strong_listing(self):
        self.q.put("bank", "account/max", "30")
        self.addCleanup(self.q.delete_prefix, "bank", "account/")
        self.addCleanup(self.q.delete_prefix, "bank", "entry/")
        self.bank.open("kim")
        for number in range(30, 0, -1):
            self.bank.pay(f"tea-{number}", "max", "kim", 1)
        relay = FaultyRelay(self.cluster.proxies[0].http_port)
        self.addCleanup(relay.close)
        with quorate.Quorate(relay.url, timeout=30 * PATIENCE) as q:
            self.assertEqual(bank.Bank(q).latest("kim"), [(f"tea-{n}", 1) for n in range(1, 21)])
        self.assertEqual(["level=strong" in one for one in relay.requests], [True])

    def test_it_says_why_it_waits(self):
        outage = quorate.NotApplied("unreachable", 0, "not-applied", "No proxy answers", "", "")
        with contextlib.redirect_stderr(io.StringIO()) as said:
            self.assertEqual(bank.insist(unittest.mock.Mock(side_effect=[outage, outage, 7])), 7)
        self.assertEqual(said.getvalue().count("No proxy answers"), 1)


class Fenced(BankTest):
    def test_a_worker_that_has_lost_its_lock_writes_nothing(self):
        tokens = []

        def deliver(_, token):
            tokens.append(token)
            if len(tokens) == 2:
                raise InterruptedError
            tokens.append(self.q.put("bank", "lock/outbox.fence", b""))  # as another worker does
            tokens.pop(0)

        self.q.put("bank", "outbox/p", b"{}")
        self.assertRaises(InterruptedError, self.bank.work, deliver, 1)
        self.assertLess(*tokens)
        self.assertEqual(list(self.q.keys("bank", "outbox/")), ["outbox/p"])
        self.assertEqual(self.q.counter("bank", "delivered"), 0)


class Killed(BankTest):
    def start_worker(self, log):
        worker = subprocess.Popen(
            [sys.executable, EXAMPLE / "bank.py", "work", "--lock-seconds", "1"], stdout=log,
            env=self.environment, preexec_fn=die_with_parent)
        self.addCleanup(worker.wait)
        self.addCleanup(worker.kill)
        return worker

    def test_the_books_are_right(self):
        names = ["vault", "ada", "bob", "cy", "dee"]
        for name in names:
            self.bank.open(name)
        log = self.enterContext(tempfile.TemporaryFile("a+"))
        workers = [self.start_worker(log) for _ in range(2)]
        paid, audits, over = {}, [], threading.Event()

        def act(number):
            chance = random.Random(number)
            for turn in itertools.takewhile(lambda _: not over.is_set(), itertools.count()):
                if number == 0:
                    audits.append(self.bank.audit())
                    continue
                payment = (*chance.sample(names, 2), chance.randint(1, 50))
                try:
                    self.bank.pay(f"{number}-{turn}", *payment)
                    paid[f"{number}-{turn}"] = payment
                except bank.Refused as refused:
                    self.assertIn(", less than", str(refused))

        def await_progress():
            payments, looks = len(paid), len(audits)
            wait_until(lambda: len(paid) > payments + 2 and len(audits) > looks, 60, "it goes on")

        with Threads(act, 4):
            try:
                for victim in self.cluster.proxies + self.cluster.nodes:
                    await_progress()
                    victim.kill()
                    await_progress()
                    victim.start()
                    self.cluster.wait_for_links()
                workers[0].kill()
                await_progress()
            finally:
                over.set()
        self.assertEqual([faults for faults in audits if faults], [])
        for name in names:
            entries = {key: by if payee == name else -by for key, (payer, payee, by) in paid.items()
                       if name in (payer, payee)}
            shown, balance = self.bank.statement(name, len(paid))
            self.assertEqual((sorted(shown), balance),
                             (sorted(entries.items()), sum(entries.values())))
        wait_until(lambda: not list(self.q.keys("bank", "outbox/")), 60, "the outbox is empty")
        self.assertEqual(self.q.counter("bank", "delivered"), len(paid))
        log.seek(0)
        self.assertEqual({json.loads(line)["payment"] for line in log}, set(paid))


if __name__ == "__main__":
    unittest.main()
