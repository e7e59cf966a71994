#!/usr/bin/env python3
"""Ledgers as banks write them are booked exactly, or refused with cause and remedy."""
import io
import itertools
import pathlib
import sys
import unittest
from typing import Any, List, Tuple, Union

sys.path.insert(0, str(pathlib.Path(__file__).parents[3] / "deploy" / "command"))

from quorate_command.cluster.client import Failure
from quorate_command.tables.options import NO_SIDE, Options, Side
from quorate_command.tables.table import Table

SIDE = Side("side", ["d", "fee"], ["c"])
ROWS = [("1", "Zoë", "-1980.50"), ("1", "ben", "1980.50"), ("12", "ben", "-0.05"),
        ("12", "ben-2", "0.05")]
BOOKED = [("1", "Zoë", -198050), ("1", "ben", 198050), ("12", "ben", -5), ("12", "ben-2", 5)]
NAMES = ("booking", "account", "amount")


def book(data: Union[str, bytes], **options: Any) -> List[Tuple[str, str, int]]:
    options = {"key_columns": ["account"], "add": ["amount"], "together": "booking", "scale": 2,
               "side": NO_SIDE, **options}
    table = Table(io.BytesIO(data if isinstance(data, bytes) else data.encode()), "t.csv",
                  Options(**options))
    table.check()
    return [(item.group, item["key"], item["by"]) for item in table.items()]


def statement(header: str, *rows: str, **options: Any) -> List[int]:
    """Returns the amounts of a file in which each row is a booking."""
    text = f"booking;account;{header}\n" + "".join(f"{number};ada;{row}\n"
                                                   for number, row in enumerate(rows))
    return [amount for _, _, amount in book(text, separator=";", **options)]


def ledger(separator: str = ",", order: Tuple[int, ...] = (0, 1, 2)) -> str:
    return "".join(separator.join(row[place] for place in order) + "\n" for row in [NAMES, *ROWS])


class Ledgers(unittest.TestCase):
    def refuses(self, cause: str, remedy: str = "") -> Any:
        return self.assertRaisesRegex(Failure, f"(?s)t.csv.*{cause}.*What to do.*{remedy}")

    def test_spellings_of_one_amount(self) -> None:
        numbers = {None: ("1234.5", "1,234.50", "1'234.50", "1\u2019234.50", "1 234.500"),
                   ".": ("001234.50", "1,234.50"),
                   ",": ("1234,50", "1.234,50", "1\xa0234,5", "1\u202f234,50")}
        forms = {1: ("{}", "+{}", "{}+", "${}", "$+{}", "{} €", "EUR {}", "R$ {}", "{} kr.",
                     "{} CR", "Fr. {}", "\u200e{}"),
                 -1: ("-{}", "\u2212{}", "\u2013 {}", "{}-", "({})", "$({})", "(£{})", "({} CHF)",
                      "-${}", "$-{}", "-{} zł", "{}Dr", "₹ {} DR")}
        for decimal, sign in itertools.product(numbers, forms):
            for form, number in itertools.product(forms[sign], numbers[decimal]):
                with self.subTest(text := form.format(number)):
                    self.assertEqual(statement("amount", text, decimal=decimal), [sign * 123450])
        self.assertEqual(statement("amount", "-.50", "12,34,567.00", "1,234,567", "0.500", "-0"),
                         [-50, 123456700, 123456700, 50, 0])
        self.assertEqual([statement("amount", "1.230", decimal=sign) for sign in ".,"],
                         [[123], [123000]])

    def test_an_amount_with_two_readings_is_refused_by_name(self) -> None:
        for text in "1,234", "-1.234", "$1,234":
            with self.refuses(f"line 2: '.?{text[-5:]}' may be a whole number", "--decimal"):
                statement("amount", text)
        for text in ("12,34.50", "1.234,50", "0,500", "1,234.567,8", "1,234 567", "12.-", "1.2.3",
                     "--5", "-5-", "(-5)", "(5", ")5(", "5()", "-5 CR", "5 D", "5 MIO", "50¢", "5k",
                     "1.2E+3", "$5 EUR", "5 5", "n/a", "١٢", "²", "2024-01-02", "5%", "0.005"):
            with self.subTest(text), self.refuses("line 2: '"):
                statement("amount", text)
        for text in "", "-", "$ -":
            with self.refuses("line 3: the amount is empty", "--subtract"):
                statement("amount", "1", text)
        with self.refuses("line 4: '7 USD' has another currency"):
            statement("amount", "5 EUR", "6", "7 USD")
        with self.refuses("others have no mark"):
            statement("amount", "5", "6 CR")

    def test_columns_for_debit_and_credit(self) -> None:
        apart, signed = {"add": ["credit"], "subtract": ["debit"]}, {"add": ["credit", "debit"]}
        self.assertEqual(statement("debit;credit", "5;", ";6", "0.00;7", "8 DR;-", ";-9", **apart),
                         [-500, 600, 700, -800, -900])
        self.assertEqual(statement("debit;credit", "-5;", ";6", **signed), [-500, 600])
        for row, cause in ("-5;", "'-5' has a sign"), ("5 CR;", "has a sign"), (";", "is empty"):
            with self.refuses(cause):
                statement("debit;credit", row, **apart)

    def test_a_column_of_sides(self) -> None:
        self.assertEqual(statement("amount;side", "5;D", "6;c", "7;Fee", "0;", side=SIDE),
                         [-500, 600, -700, 0])
        for row, cause in ("5;X", "whether 'X' is"), ("5;", "whether '' is"), ("-5;D", "both a"):
            with self.refuses(cause):
                statement("amount;side", row, side=SIDE)

    def test_the_direction_of_amounts_is_proved_or_stated(self) -> None:
        self.assertEqual(book(ledger(), side=None), BOOKED)
        for rows in ("5;OUT", "6;IN"), ("5;支出", "-6;支出"), ("-5;", "5;"), ("0;7", "0;8"):
            with self.subTest(rows), self.refuses(
                    f"which amounts are debits.*amount . type\n +0 . ada . {rows[0][0]}",
                    "--side none.*--side type=OUT,IN.*--subtract"):
                statement("amount;type", *rows, side=None)
        options: Any
        for text, options in ((ledger() + "3,ada,5\n", {"allows_unbalanced": True}),
                              (ledger(), {"together": None})):
            with self.refuses("which amounts are debits"):
                book(text, side=None, **options)
        self.assertEqual(statement("debit;credit", "5;", ";6", add=["credit"], subtract=["debit"],
                                   side=None), [-500, 600])

    def test_one_account_for_the_whole_file(self) -> None:
        self.assertEqual(book("date,booking,amount\n2027-01-04,T1,-80\n", key_columns=(),
                              prefix="own/", account="checking"), [("T1", "own/checking", -8000)])

    def test_several_currencies_in_any_column_are_refused(self) -> None:
        for name, first, other in (("unit", "usd", "jpy"), ("Währung", "GHS", "UGX"),
                                   ("币种", "¥", "€"), ("coin", "USDT", "EUR"),
                                   ("Currency", "Euro", "Yen"), ("Währung", "Euro", "Yen"),
                                   ("currency_code", "978", "392")):
            rows = f"amount;converted;{name}", f"5;EUR;{first}", "1;EUR;", f"7;EUR;{other}"
            with self.refuses(f"line 4: the column {name} has .* '{first}' and '{other}'",
                              "--key-column.*--one-currency"):
                statement(*rows)
            self.assertEqual(statement(*rows, has_one_currency=True), [500, 100, 700])
            self.assertEqual(statement(*rows[:2], rows[3], key_columns=["account", name]),
                             [500, 700])
        self.assertEqual(statement("amount;unit;type;payee", "5;EUR;ATM;Bob", "6;eur;POS;Ron"),
                         [500, 600])

    def test_cells_that_are_not_used_stop_nothing(self) -> None:
        for more, first, second in (("", "-80.00,", "100.00,"), (",2027", "-80,a", "100,b"),
                                    (",text", '"-80"\t,"a ""b"" ,c" ', '"100" ,d'),
                                    (",balance,", "-80.00,EUR,20.00", "100.00,EUR,120.00"),
                                    (",note,note", "-80,a,b", "100,c,d")):
            with self.subTest(first):
                self.assertEqual(book(f"booking,account,amount{more}\n1,a,{first}\n2,a,{second}\n"),
                                 [("1", "a", -8000), ("2", "a", 10000)])
        with self.refuses("two columns have the name amount"):
            statement("amount;amount", "1;2")

    def test_shifted_cells_are_no_amounts(self) -> None:
        for more, rows, cause in ((",note", "1,a,5,\n2,a,1,234.50,\n", "line 3: it has 5 cells"),
                                  (",note", "1,a,80,50,\n", "'80,50' may be one amount"),
                                  (",", "1,a,1,234.50\n", "'1,234.50' may be one amount"),
                                  ("", "1,a,80,50\n", "line 2: it has 4 cells")):
            with self.subTest(rows), self.refuses(cause):
                book(f"booking,account,amount{more}\n{rows}")

    def test_rows_without_an_amount_are_skipped_only_on_request(self) -> None:
        text = ledger() + "3,ada,\nNew terms from March\n"
        with self.refuses("line 6: the amount is empty", "--skip-empty-amounts"):
            book(text)
        self.assertEqual(book(text, skips_empty_amounts=True), BOOKED)

    def test_a_subtotal_is_no_booking(self) -> None:
        for row in "3,ada Total,30", "Subtotal,ada,30", "Total January,ada,30":
            with self.refuses("looks like the sum of other rows", "--all-rows"):
                book(f"booking,account,amount\n1,ada,10\n2,ada,20\n{row}\n4,bob,5\n")

    def test_a_total_is_no_booking_in_any_language(self) -> None:
        text = "booking,account,amount\n1,ada,5\n2,ada,-2\nYhteensä,ada,3\n"
        with self.refuses("line 4: its amount is the sum", "--all-rows"):
            book(text)
        self.assertEqual(len(book(text, all_rows=True)), 3)

    def test_all_bookings_add_up_to_0_if_any_has_several_rows(self) -> None:
        for more, total in (("3,ada,5\n", "5.00"),
                            ("3,ada,5\n3,ben,-5.01\n4,a,1\n4,b,-1\n", "-0.01")):
            with self.refuses(f"booking 3, .* add up to {total} ", "--allow-unbalanced"):
                book(ledger() + more)
            self.assertEqual(book(ledger() + more, allows_unbalanced=True)[4], ("3", "ada", 500))
        with self.refuses("more to ada than 64 bits"):
            book("booking,account,amount\n" + 2 * f"3,ada,{2 ** 62}\n", scale=0)

    def test_a_cut_file_books_whole_bookings_or_nothing(self) -> None:
        for order in itertools.permutations(range(3)):
            whole = ledger(order=order).encode()
            self.assertEqual(book(whole, side=None), BOOKED)
            for end in range(len(whole)):
                try:
                    booked = book(whole[:end], side=None)
                except Failure:
                    continue
                self.assertIn(booked, (BOOKED[:2], BOOKED), whole[:end])

    def test_a_last_line_break_is_needed_only_if_nothing_else_shows_a_cut(self) -> None:
        for text in ledger()[:-1], 'booking,account,amount\n1,a,"5"', \
                "booking,account,amount,note\n1,a,5,rent":
            self.assertTrue(book(text))
        with self.refuses("line 2: .* last amount may be truncated", "add a line break"):
            book("booking,account,amount\n1,ada,98")

    def test_a_formatted_name_is_no_new_booking(self) -> None:
        for name in "1001.0", "1,001", "1.001", "1\xa0001", "1'001", "1,001.00":
            with self.refuses(f"line 2: {name} in the column account", "--all-rows"):
                book(f"booking;account;amount\n1;{name};5\n")
            text = f"booking;account;amount\n{name};ada;5\n"
            with self.refuses(f"line 2: {name} in the column booking", "--all-rows"):
                book(text)
            self.assertEqual(book(text, all_rows=True), [(name, "ada", 500)])

    def test_one_ledger_saved_in_many_ways(self) -> None:
        german = ledger(";").replace(".", ",").replace("1980", "1.980")
        preamble = "Account;DE02\nBalance;12,00\n\n" + german
        data: Any
        options: Any
        for data, options in (
                (ledger().encode("utf-8-sig"), {}), ("Day book,,\n,,\n" + ledger(), {}),
                (ledger("\t").replace("\n", "\r\n").encode("utf-16"), {}),
                (ledger().replace("-1980.50", '"($1,980.50)"'), {}),
                (f"sep=;\n{german}".encode("cp1252"), {"decimal": ",", "encoding": "cp1252"}),
                (preamble, {"decimal": ",", "names_line": 4})):
            self.assertEqual(book(data, **options), BOOKED)
        for data, remedy in ((german, "--decimal ,"), (preamble, "--names-line 4"),
                             (ledger().encode("cp1252"), "--encoding"),
                             (ledger().encode("utf-16-le"), "--encoding")):
            with self.refuses("", remedy):
                book(data)


if __name__ == "__main__":
    unittest.main()
