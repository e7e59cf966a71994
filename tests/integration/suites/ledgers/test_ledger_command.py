#!/usr/bin/env python3
# labels: integration
"""quorate ledger, the move from counters, and the import of bookings into ledgers."""
import itertools
import json
import random
import subprocess
import unittest
from typing import Any

from client import Client
from cluster import PATIENCE, ClusterTest, Threads, wait_until
from operations.command import begin_command
from security.access import identity
from security.guarded import GuardedCluster, GuardedTest, write_access
from traffic.payments import book, pay, read_amounts, read_entries, transact

BOOKINGS = ["1;ada;-50;May;rent", "1;bob;30;May;from ada", "1;bob;20;May;heating",
            "2;bob;-5;June;tea", "2;eve;5;June;"]


class LedgerTest(ClusterTest):
    cluster: Any
    options = {"nodes": 1}
    namespace = "bank"

    def ledger(self, verb: str, name: str, *words: Any, status: int = 0) -> str:
        return str(self.cluster.quorate("ledger", verb, f"bank/{self.prefix}{name}", *words,
                                        status=status))

    def balances(self) -> dict[str, int]:
        return {one["key"].removeprefix(self.prefix): one["sum"]
                for one in map(json.loads, self.ledger("list", "", "--json").splitlines())}


class Command(LedgerTest):
    def numbers(self, *words: str) -> list[int]:
        lines = self.ledger("show", "ada", *words).splitlines()
        return [int(line.split("\t")[0]) for line in lines]

    def test_a_statement_is_shown_in_any_range(self) -> None:
        pay(self.client, range(1, 13), prefix=self.prefix)
        entries = read_entries(self.client, f"{self.prefix}ada")
        self.assertEqual([*map(json.loads, self.ledger("show", "ada", "--json").splitlines())],
                         entries)
        between = "--after", entries[2]["time"], "--before", entries[8]["time"]
        self.assertEqual(self.numbers(*between), [4, 5, 6, 7, 8])
        self.assertEqual(self.numbers(*between, "--latest", "2"), [7, 8])
        self.assertEqual(self.numbers("--latest", "99", "--limit", "2"), [1, 2])
        self.assertIn("no such ledger", self.ledger("show", "nobody", status=1))
        self.assertIn("2027-01", self.ledger("show", "ada", "--after", "May", status=1))

    def test_a_follower_prints_new_entries_and_escapes_their_texts(self) -> None:
        pay(self.client, range(1, 3), prefix=self.prefix)
        with begin_command(self.cluster.proxies[0], "ledger", "show", f"bank/{self.prefix}bob",
                           "--follow", "--latest", "1", "--limit", "2",
                           stdout=subprocess.PIPE) as run:
            assert run.stdout
            self.assertTrue(run.stdout.readline().startswith("2\t"))
            transact(self.client, [book(f"{self.prefix}bob", -1, value="a\tb\n\x1b[2J")], "odd")
            self.assertRegex(run.stdout.read(), r"\A3\t\S+Z\t-1\t2\todd\ta\\tb\\n\\x1b\[2J\n\Z")
            self.assertEqual(run.wait(30 * PATIENCE), 0)

    def test_a_list_skips_the_keys_of_a_long_ledger(self) -> None:
        pay(self.client, range(500), prefix=self.prefix)
        transact(self.client, [book(f"{self.prefix}ada/savings", 7)])
        self.client.put(f"{self.prefix}ada!", b"a plain key")
        proxy, total = self.cluster.proxies[0], sum(range(500))
        before = proxy.metric("quo_scan_keys_total")
        self.assertEqual(self.balances(), {"ada": -total, "ada/savings": 7, "bob": total})
        self.assertLess(proxy.metric("quo_scan_keys_total") - before, 500)

    def test_trimming_and_deleting_ask_first(self) -> None:
        pay(self.client, range(1, 9), prefix=self.prefix)
        before = "--before", read_entries(self.client, f"{self.prefix}ada")[5]["time"]
        self.assertIn("up to number 5", self.ledger("trim", "ada", *before, status=2))
        self.assertIn("balance of -36", self.ledger("delete", "ada", status=2))
        self.ledger("trim", "ada", "--before", "", "--yes", status=2)
        self.assertEqual(len(self.numbers()), 8)
        for says in "Trimmed", "no entries before":
            self.assertIn(says, self.ledger("trim", "ada", *before, "--yes"))
        self.assertEqual(self.numbers(), [6, 7, 8])
        for says in "Deleted", "There is no ledger":
            self.assertIn(says, self.ledger("delete", "ada", "--yes"))
        self.assertEqual(self.cluster.quorate("ls", f"bank/{self.prefix}"),
                         f"bank/{self.prefix}bob/\\x01ledger\n")
        self.cluster.quorate("del", f"bank/{self.prefix}bob/\1ledger", status=1)
        self.cluster.quorate("del", "--prefix", f"bank/{self.prefix}b")
        self.assertEqual(self.balances(), {})


class MovingOver(LedgerTest):
    """The steps are those of api/docs/reference/ledgers.md."""

    def is_counter(self, client: Client, account: str) -> bool:
        answer = client.get(account, "level=strong")
        return bool(answer.status == 200 and answer.body != b"moved")

    def pay_as_in(self, step: int, client: Client, name: str, amounts: dict[str, int]) -> None:
        marker = {"ns": "bank", "key": f"paid/{name}", "if-none-match": "*"}
        while True:
            lines = [{**book(account, by), "op": "add" if step == 0 or step < 3 and
                      self.is_counter(client, account) else "book"}
                     for account, by in amounts.items()]
            has_id = any(line["op"] == "book" for line in lines)
            if step < 4:
                lines.insert(0, {**marker, "op": "put", "value": ""} if step < 3 else
                             {**marker, "op": "check"})
            answer = transact(client, lines, name * has_id)
            if answer.status == 200 or answer.status in (412, 422) and \
                    client.get(marker["key"], "level=strong").status == 200:
                return
            self.assertTrue(answer.slug in ("not-a-counter", "contention") or answer.status >= 500,
                            answer)

    def test_each_payment_counts_once_in_every_step(self) -> None:
        payments: list[tuple[str, dict[str, int]]] = []
        steps, in_use, numbers = [0, 0, 0], [0, 0, 0], itertools.count()
        oldest = 0  # Earlier payments are not repeated.

        def run(number: int) -> None:
            client, draw = self.cluster.client(namespace="bank"), random.Random(number)
            while not payers.stop.is_set():
                in_use[number] = own = steps[number]
                payer, payee = draw.sample(range(4 + 2 * own), 2)
                new = f"p{next(numbers)}", {f"{self.prefix}{payer}": -7, f"{self.prefix}{payee}": 7}
                payments.append(new)
                for name, amounts in new, draw.choice(payments[oldest:]):
                    self.pay_as_in(own, client, name, amounts)

        def go_on(*programs: int) -> None:
            """Each of three programs gets a step, since they cannot all change at once."""
            steps[:], count = programs, len(payments)
            wait_until(lambda: payers.problems or len(payments) > count + 30 and in_use == steps,
                       60, "payments go on")

        with (payers := Threads(run, 3)):
            for programs in (0, 0, 0), (0, 1, 1), (1, 1, 1):
                go_on(*programs)
            self.ledger("move", "0", "--yes")
            go_on(1, 1, 1)
            self.assertRegex(self.ledger("move", "", "--prefix", "--yes"), r"\d counters moved\n")
            self.assertEqual(self.ledger("move", "", "--prefix"), "0 counters moved\n")
            go_on(1, 3, 3)
            go_on(3, 3, 3)
            count = len(payments)
            for name, amounts in payments[:count]:
                self.pay_as_in(3, self.client, name, amounts)
            go_on(3, 3, 3)
            # Step 4 has to wait until nobody repeats a payment that has a marker.
            oldest = count
            go_on(3, 4, 4)
            go_on(4, 4, 4)
            self.cluster.quorate("del", "--prefix", "bank/paid/")
            for number in range(4):
                self.assertEqual(self.client.get(f"{self.prefix}{number}").body, b"moved")
                self.cluster.quorate("del", f"bank/{self.prefix}{number}")
            go_on(4, 4, 4)
        wanted: dict[str, int] = {}
        for name, amounts in payments:
            for account, by in amounts.items():
                wanted[account[len(self.prefix):]] = wanted.get(account[len(self.prefix):], 0) + by
        self.assertEqual(self.balances(), wanted)

    def test_a_counter_that_comes_back_is_not_moved_again(self) -> None:
        self.client.put(f"{self.prefix}ada", b"70")
        self.client.put(f"{self.prefix}bob", b"a name")
        self.ledger("move", "ada", status=2)
        self.assertIn("1 counter moved", self.ledger("move", "ada", "--yes"))
        self.assertIn("1 moved already", self.ledger("move", "ada", "--yes"))
        self.assertIn("holds no counter", self.ledger("move", "bob", "--yes", status=1))
        for value in b"70", b"71":
            self.client.put(f"{self.prefix}ada", value)
            self.assertIn("a counter again", self.ledger("move", "ada", "--yes", status=1))
        self.assertEqual(self.balances(), {"ada": 70})


class Bookings(LedgerTest):
    def load(self, rows: list[str], *words: str, status: int = 0) -> str:
        file = self.cluster.folder / "bookings.csv"
        file.write_text("\n".join(["booking;account;amount;month;memo", *rows, ""]))
        return str(self.cluster.quorate(
            "import", "bank", file, "--prefix", self.prefix, "--key-column", "account", "--add",
            "amount", "--together", "booking", *words, status=status))

    def test_a_file_books_once_in_any_order(self) -> None:
        words = "--ledgers", "--journal", f"{self.prefix}journal"
        self.assertIn("--journal none", self.load(BOOKINGS, "--ledgers", status=2))
        self.load(BOOKINGS[:3], *words)
        self.assertIn("have paid: 1 booking.", self.load(BOOKINGS[::-1], *words))
        said = self.load([row.replace("May", "July") for row in BOOKINGS], *words, status=3)
        self.assertIn("1 is the id of a payment with other", said)
        self.assertEqual(self.balances(), {"ada": -50, "bob": 45, "eve": 5, "journal": 0})
        self.assertEqual([(one["id"], one["value"])
                          for one in read_entries(self.client, f"{self.prefix}bob")],
                         [("1", "May from ada; May heating"), ("2", "June tea")])

    def test_a_corrected_booking_is_not_paid_again_nor_added_beside_its_ledgers(self) -> None:
        words, shop = ("--ledgers", "--journal", "none"), "1;shop;100;May;"
        self.load(["1;ada;-60;May;", "1;bob;-40;May;", shop], *words)
        corrected = ["1;ada;-40;May;", "1;bob;-60;May;", shop]
        self.load(corrected, *words, status=3)
        self.load(["1;ada;60;May;", "1;bob;40;May;", "1;shop;-100;May;"], *words, status=3)
        self.assertIn("is a ledger", self.load(corrected, "--markers", "paid/", status=1))
        self.assertEqual(self.balances(), {"ada": -60, "bob": -40, "shop": 100})

    def test_an_id_is_recognised_with_other_signs_or_zeros_even_once_it_is_filed(self) -> None:
        def rows(name: str, by: int, memo: str = "") -> list[str]:
            return [f"{name};ada;{-by};May;{memo}", f"{name};bob;{by};May;{memo}"]

        for journal, first in ("none", 1), (f"{self.prefix}journal", 4):
            words, filed, latest = ("--ledgers", "--journal", journal), first, first + 2
            # The long text fills the head, so only the last of these ids stays there.
            paid = [*rows(f"00{filed}", 5), *rows(f"00{first + 1}", 5, 1024 * "x"),
                    *rows(f"00{latest}", 5)]
            self.load(paid, *words)
            for number in filed, latest:
                self.assertIn(f"line 4: {number} seems to be the booking 00{number}", self.load(
                    rows("new", 1) + rows(str(number), 5, "changed"), *words, status=1))
                self.load(rows(f"00{number}", -5), *words, status=3)
            self.assertIn("have paid: 3 bookings", self.load(paid, *words))
        self.assertIn("0001 seems to be", self.load(
            rows("0001", 5), "--ledgers", "--journal", "none", status=1))
        self.load(rows("7", 5), *words)
        self.assertEqual(self.balances(), {"ada": -35, "bob": 35, "journal": 0})

    def test_an_account_that_has_lost_its_zeros_pays_nothing_again(self) -> None:
        words, changed = ("--ledgers", "--journal", "none"), ["1;7;-5;May;", "1;shop;5;May;"]
        self.load(["1;007;-5;May;", "1;shop;5;May;"], *words)
        self.assertIn(f"seems to be the ledger {self.prefix}007",
                      self.load(changed, *words, status=1))
        self.assertEqual(self.balances(), {"007": -5, "shop": 5})
        self.load(changed, *words, "--allow-recount")
        self.assertIn("have paid: 1 booking", self.load(changed, *words))

    def test_lost_zeros_are_found_in_a_joined_key_and_behind_a_busy_ledger(self) -> None:
        def rows(name: Any, payer: str) -> list[str]:
            return [f"{name};{payer};-1;May;{600 * 'x'}", f"{name};shop;1;May;"]

        words = "--ledgers", "--journal", "none", "--key-column", "month", "--text", "memo"
        self.load([row for name in range(110) for row in rows(name, "0")] + rows("a", "00001")
                  + rows("b", "077"), *words)
        self.assertIn(f"seems to be the ledger {self.prefix}077/May",
                      self.load(rows("b", "77"), *words, status=1))
        self.load(rows("b", "78"), *words)
        self.assertEqual(self.balances()["shop/May"], 113)

    def test_a_correction_that_adds_an_earlier_payer_is_not_paid_again(self) -> None:
        words = "--ledgers", "--journal", "none"
        self.load(["1;bob;-100;May;", "1;shop;100;May;"], *words)
        for bob in 100, 90:
            self.load([f"1;ada;{bob - 110};May;", f"1;bob;{-bob};May;", "1;shop;110;May;"], *words,
                      status=3)
        self.assertEqual(self.balances(), {"bob": -100, "shop": 100})

    def test_with_a_journal_no_correction_is_paid_again(self) -> None:
        words = "--ledgers", "--journal", f"{self.prefix}journal"
        self.load(["1;amy;-3;May;", "1;zoe;-5;May;", "1;shop;8;May;"], *words)
        for by in 8, 9:
            self.load([f"1;zoe;{-by};May;", f"1;shop;{by};May;"], *words, status=3)
        self.assertEqual(self.balances(), {"amy": -3, "zoe": -5, "shop": 8, "journal": 0})

    def test_an_id_is_found_whichever_ledger_an_application_has_put_first(self) -> None:
        words, amounts = ("--ledgers", "--journal", "none"), {"amy": -3, "zoe": -5, "shop": 8}
        for number, first in enumerate(amounts, 1):
            transact(self.client, [book(self.prefix + name, amounts[name], value="May") for name in
                                   (first, *sorted(amounts.keys() - {first}))], f"00{number}")
            rows = [f"{number};{name};{by};May;" for name, by in amounts.items()]
            self.assertIn(f"seems to be the booking 00{number}", self.load(rows, *words, status=1))
            self.assertIn("have paid: 1 booking", self.load([f"00{row}" for row in rows], *words))
        self.assertEqual(self.balances(), {name: 3 * by for name, by in amounts.items()})

    def test_the_id_of_a_payee_does_not_stop_another_payer(self) -> None:
        words = "--ledgers", "--journal", "none"
        self.load(["1;ada;-50;May;", "1;bob;50;May;"], *words)
        self.load(["1;bob;-7;May;", "1;ada;7;May;"], *words)
        self.load(["01;kim;-3;May;", "01;ada;3;May;"], *words)
        self.assertEqual(self.balances(), {"ada": -40, "bob": 43, "kim": -3})

    def test_a_refused_booking_is_made_once_its_cause_is_gone(self) -> None:
        words = "--ledgers", "--journal", "none", "--text", "memo"
        transact(self.client, [book(f"{self.prefix}eve", 2**63 - 1)])
        self.load(BOOKINGS, *words, status=1)
        transact(self.client, [book(f"{self.prefix}eve", 1 - 2**63)])
        self.load(BOOKINGS, *words)
        self.assertEqual(self.balances(), {"ada": -50, "bob": 45, "eve": 5})
        self.assertEqual(read_entries(self.client, f"{self.prefix}ada")[0]["value"], "rent")

    def test_a_booking_with_an_old_marker_is_not_made_again(self) -> None:
        words, markers = ("--ledgers", "--journal", "none"), ("--markers", f"paid/{self.prefix}")
        self.load(BOOKINGS[:3], *markers)
        self.assertIn("still a counter", self.load(BOOKINGS, *words, *markers, status=1))
        self.ledger("move", "", "--prefix", "--yes")
        self.assertIn("was a counter", self.load(BOOKINGS, *words, status=1))
        for _ in "once", "twice":
            self.assertIn("markers exist: 1 booking", self.load(BOOKINGS, *words, *markers))
        self.assertEqual(read_amounts(self.client, f"{self.prefix}bob"), [50, -5])


class Rights(GuardedTest):
    def test_a_token_for_single_accounts_imports_their_bookings(self) -> None:
        cluster = GuardedCluster(nodes=1)
        write_access(cluster.proxies[0],
                     identity("till", 'write = [ "bank/1001", "bank/007" ];', "till" * 8))
        self.begin(cluster)
        (file := cluster.folder / "bookings.csv").write_text("id;to;by\n1;1001;-5\n1;007;5\n")
        self.quorate("import", "bank", file, "--key-column", "to", "--add", "by", "--together",
                     "id", "--ledgers", "--journal", "none", token="till" * 8)
        self.assertIn("bank/007\t5", self.quorate("ledger", "list", "bank").stdout)


if __name__ == "__main__":
    unittest.main()
