#!/usr/bin/env python3
# labels: integration
"""api/examples/bank: its commands, and its books while proxies, nodes and workers are killed."""
import contextlib
import itertools
import json
import os
import random
import subprocess
import sys
import tempfile
import threading
import unittest

from cluster import PATIENCE, ROOT, ClusterTest, Threads, die_with_parent, wait_until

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
        self.q = quorate.Quorate(urls, timeout=60 * PATIENCE)
        self.addCleanup(self.q.close)
        self.bank = bank.Bank(self.q)

    def command(self, words):
        done = subprocess.run([sys.executable, EXAMPLE / "bank.py", *words.split()], text=True,
                              env=self.environment, capture_output=True, check=False)
        return done.returncode, (done.stdout + done.stderr).strip()


class Commands(BankTest):
    def test_a_day(self):
        for words, said in (("open vault", ""), ("open ada", ""), ("open ada", ""),
                            ("pay vault ada 100 --payment p", "paid"),
                            ("pay vault ada 100 --payment p", "paid before"),
                            ("audit", "the books are right"),
                            ("statement ada --to 2000-01-01", "0 balance"),
                            ("statement ada --from 9999-12-31 --to 9999-12-31", "100 balance")):
            self.assertEqual(self.command(words), (0, said))
        for words, why in (("pay ada vault 101", "ada has 100, less than 101"),
                           ("statement eda", "eda has no account")):
            self.assertEqual(self.command(words), (1, f"bank: {why}"))
        for words, why in ((("q", "ada", "eda", 1), "eda has no account"),
                           (("r", "eda", "ada", 1), "eda has no account"),
                           (("s", "vault", "ada", 2**63 - 1), "more than the accounts can take")):
            self.assertRaisesRegex(bank.Refused, why, self.bank.pay, *words)
        self.assertRaises(quorate.PaymentIdReused, self.bank.pay, "p", "vault", "ada", 5)
        today = self.bank.statement("ada")[-1].time[:10]
        self.assertRegex(self.command(f"statement ada --from {today} --to {today} --limit 1")[1],
                         rf"^{today} \S{{8}} +\+100 +100 from vault \(p\)\n +100 balance$")
        self.q.transaction([quorate.Line.book("bank", "account/eve", 1)], id="theft")
        self.assertEqual(self.command("audit"), (1, "eve has 1, and the journal makes 0"))


class Killed(BankTest):
    def start_worker(self, log):
        worker = subprocess.Popen(
            [sys.executable, EXAMPLE / "bank.py", "work"], stdout=log,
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
        # A read waits for a node of its snapshot as long as it may.
        auditor = bank.Bank(self.enterContext(
            quorate.Quorate(self.environment["QUORATE_URL"], timeout=2 * PATIENCE)))
        paid, audits, over = {}, [], threading.Event()

        def act(number):
            chance = random.Random(number)
            for turn in itertools.takewhile(lambda _: not over.is_set(), itertools.count()):
                if number == 0:
                    with contextlib.suppress(quorate.NotApplied):  # The snapshot may be gone.
                        audits.append(auditor.audit())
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
            shown = self.bank.statement(name)[1:]
            self.assertEqual((sorted((one.id, one.amount) for one in shown),
                              self.bank.balance(name)),
                             (sorted(entries.items()), sum(entries.values())))
        wait_until(lambda: self.q.counter("bank", "sent") >= len(paid), 60, "all are delivered")
        self.bank.work(self.fail, wait=0)
        self.assertEqual(self.q.counter("bank", "sent"), len(paid))
        log.seek(0)
        self.assertEqual({json.loads(line)["payment"] for line in log}, set(paid))


if __name__ == "__main__":
    unittest.main()
