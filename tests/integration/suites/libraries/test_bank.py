#!/usr/bin/env python3
# labels: integration
"""api/examples/bank: its commands, and its books while proxies, nodes and workers are killed."""
import contextlib
import datetime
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
    options: dict[str, object] = {"proxies": 2}

    def setUp(self):
        super().setUp()
        urls = [f"http://127.0.0.1:{proxy.http_port}" for proxy in self.cluster.proxies]
        self.environment = {**os.environ, "PYTHONPATH": str(CLIENT), "QUORATE_URL": ",".join(urls)}
        self.q = quorate.Quorate(urls, timeout=3 * PATIENCE)
        self.addCleanup(self.q.close)
        self.bank = bank.Bank(self.q)

    def command(self, words):
        done = subprocess.run([sys.executable, EXAMPLE / "bank.py", *words.split()], text=True,
                              env=self.environment, capture_output=True, check=False)
        return done.returncode, (done.stdout + done.stderr).strip()


class Commands(BankTest):
    def test_a_day(self):
        self.assertEqual(self.command("open vault"), (0, ""))
        self.bank.open("ada")
        for _ in range(2):
            self.assertEqual(self.command("pay vault ada 100 --payment p"), (0, "vault has -100"))
        self.assertEqual(self.command("pay ada vault 101"),
                         (1, "bank: ada has 100, less than 101"))
        for words, why in ((("q", "ada", "eda", 1), "eda has no account"),
                           (("r", "eda", "ada", 1), "eda has no account"),
                           (("s", "vault", "ada", 2**63 - 1), "more than the accounts can take"),
                           (("p", "vault", "ada", 5), "already is a payment p")):
            self.assertRaisesRegex(bank.Refused, why, self.bank.pay, *words)
        self.assertEqual(self.command("statement eda"), (1, "bank: eda has no account"))
        self.assertRegex(self.command("statement ada")[1],
                         r"^0 opening balance\n\S{10} \S{8} +\+100 +100 p\n +100 balance$")
        self.assertEqual(self.command("audit"), (0, "the books are right"))
        self.q.add("bank", "ledger/ada", 1)
        self.assertEqual(self.bank.audit(), ["ada has 101, and its entries make 100",
                                             "the balances add up to 1"])
        for name in 2 * ["caf\u00e9", 256 * "p"]:
            self.bank.pay(name, "vault", "ada", 1)
        self.assertEqual(self.q.counter("bank", "ledger/ada"), 103)

    def test_it_says_why_it_waits(self):
        outage = quorate.NotApplied("unreachable", 0, "not-applied", "No proxy answers", "", "")
        with contextlib.redirect_stderr(io.StringIO()) as said:
            self.assertEqual(bank.insist(unittest.mock.Mock(side_effect=[outage, outage, 7])), 7)
        self.assertEqual(said.getvalue().count("No proxy answers"), 1)


class Statements(BankTest):
    options = {"namespaces": [{"id": 1, "name": "bank", "kind": "cas", "group_depth": 2}]}

    def setUp(self):
        super().setUp()
        for prefix in "ledger/", "booked/":
            self.addCleanup(self.q.delete_prefix, "bank", prefix)
        self.ada, self.shop = (f"{name}-{self._testMethodName}" for name in ("ada", "shop"))
        for name in "vault", self.ada, self.shop:
            self.bank.open(name)

    def through_relay(self):
        relay = FaultyRelay(self.cluster.proxies[0].http_port)
        self.addCleanup(relay.close)
        q = self.enterContext(quorate.Quorate(relay.url, timeout=30 * PATIENCE))
        return bank.Bank(q), relay

    def test_it_has_the_balances_of_its_days(self):
        times = ["2026-12-31T23:59:59.999999", "2027-01-01T00:00:00", "2027-01-31T23:59:59.999999",
                 "2027-02-01T00:00:00"]
        with unittest.mock.patch.object(bank, "datetime") as clock:
            clock.datetime.now.side_effect = map(datetime.datetime.fromisoformat, times)
            for payment in (("old", "vault", self.ada, 100), ("rent", self.ada, self.shop, 80),
                            ("gift", "vault", self.ada, 5), ("tea", self.ada, self.shop, 2)):
                self.bank.pay(*payment)
        self.assertEqual(self.command(f"statement {self.ada} --from 2027-01-01 --to 2027-01-31"), (
            0, "100 opening balance\n"
               "2027-01-01 00:00:00       -80        20 rent\n"
               "2027-01-31 23:59:59        +5        25 gift\n"
               "                                     25 balance"))
        for first, last, limit, balances in (
                (None, None, None, [0, 100, 20, 25, 23]), (None, None, 1, [25, 23]),
                ("2027-01-31", None, None, [20, 25, 23]), (None, "2027-01-31", 1, [20, 25]),
                ("2027-01-01", "2027-01-01", None, [100, 20]), (None, "2026-01-01", None, [0]),
                ("2027-01-02", "2027-01-30", None, [20]), ("9999-12-31", "9999-12-31", 5, [23])):
            days = (text and bank.day(text) for text in (first, last))
            self.assertEqual(self.bank.statement(self.ada, *days, limit).balances, balances)
        self.assertIn("later than the last",
                      self.command(f"statement {self.ada} --from 2027-02-01 --to 2027-01-01")[1])

    def test_an_account_that_is_never_quiet_gets_its_statement(self):
        latest, numbers = self.bank.latest, itertools.count()

        def pay_and_list(*arguments):
            self.bank.pay(f"sale-{next(numbers)}", "vault", self.shop, 1)
            return latest(*arguments)

        with unittest.mock.patch.object(self.bank, "latest", pay_and_list):
            self.assertEqual(self.bank.statement(self.shop).balances, [0, 1, 2])

    def test_the_latest_payments_are_one_strong_listing(self):
        for number in range(30, 0, -1):
            self.bank.pay(f"tea-{number}", "vault", self.shop, 1)
        watched, relay = self.through_relay()
        self.assertEqual([entry[1:] for entry in watched.latest(self.shop)],
                         [(f"tea-{number}", 1) for number in range(1, 21)])
        self.assertEqual(["level=strong" in one for one in relay.requests], [True])

    def test_refused_and_repeated_payments_write_nothing(self):
        """Their transactions would leave deletes among the entries."""
        self.bank.pay("salary", "vault", self.ada, 100)
        self.bank.pay("rent", self.ada, self.shop, 80)
        watched, relay = self.through_relay()
        self.assertEqual(watched.pay("rent", self.ada, self.shop, 80), 20)
        for payment in (("rent", self.ada, self.shop, 1), ("car", self.ada, self.shop, 21),
                        ("tip", self.ada, "nobody", 1), ("tip", "nobody", self.shop, 1)):
            self.assertRaises(bank.Refused, watched.pay, *payment)
        self.assertEqual([one for one in relay.requests if "/v1/batch" in one], [])
        self.assertEqual(watched.pay("gas", self.ada, self.shop, 20), 0)
        self.assertIn("/v1/batch", relay.requests[-1])

    def test_a_payment_that_is_overtaken_after_its_look_is_judged_again(self):
        def overtake(*payment):
            def look_and_pay(*arguments, **options):
                found = look(*arguments, **options)
                other.pay(*payment)
                return found
            return unittest.mock.patch.object(self.q, "get_many", look_and_pay)

        look, other = self.q.get_many, self.through_relay()[0]
        self.bank.pay("salary", "vault", self.ada, 100)
        with overtake("rent", self.ada, self.shop, 80):
            self.assertEqual(self.bank.pay("rent", self.ada, self.shop, 80), 20)
        with overtake("gas", self.ada, self.shop, 15):
            self.assertRaisesRegex(bank.Refused, "has 5, less than 20", self.bank.pay, "tea",
                                   self.ada, self.shop, 20)
        with overtake("gift", "vault", self.ada, 15):
            self.assertEqual(self.bank.pay("tea", self.ada, self.shop, 20), 0)

    def test_the_data_of_earlier_banks_is_not_taken_for_its_own(self):
        for key in "account/ann", "entry/ann/rent", "payment/rent":
            self.q.put("bank", key, "80")
        self.assertRaisesRegex(bank.Refused, "no account", self.bank.statement, "ann")
        self.assertEqual(self.bank.pay("rent", "vault", self.ada, 1), -1)
        self.assertEqual(self.bank.audit(), [])


class Fenced(BankTest):
    def test_a_worker_that_has_lost_its_lock_writes_nothing(self):
        tokens = []

        def deliver(_, token):
            tokens.append(token)
            if len(tokens) == 2:
                raise InterruptedError
            tokens.append(self.q.put("bank", "lock/sender.fence", b""))  # as another worker does
            tokens.pop(0)

        self.q.put("bank", "unsent/p", b"{}")
        self.assertRaises(InterruptedError, self.bank.work, deliver, 1)
        self.assertLess(*tokens)
        self.assertEqual(list(self.q.keys("bank", "unsent/")), ["unsent/p"])
        self.assertEqual(self.q.counter("bank", "sent"), 0)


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
                    self.assertEqual(self.bank.statement(chance.choice(names)).balances[0], 0)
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
            shown, balances = self.bank.statement(name)
            self.assertEqual((sorted(entry[1:] for entry in shown), balances[-1]),
                             (sorted(entries.items()), sum(entries.values())))
        wait_until(lambda: not list(self.q.keys("bank", "unsent/")), 60, "the outbox is empty")
        self.assertEqual(self.q.counter("bank", "sent"), len(paid))
        log.seek(0)
        self.assertEqual({json.loads(line)["payment"] for line in log}, set(paid))


if __name__ == "__main__":
    unittest.main()
