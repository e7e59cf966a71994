#!/usr/bin/env python3
"""Tables as people and spreadsheets save them: read rightly, or refused with cause and remedy."""
import csv
import io
import json
import pathlib
import sys
import unittest
from unittest import mock

sys.path.insert(0, str(pathlib.Path(__file__).parents[3] / "deploy" / "command"))

from quorate_command.cluster.client import Failure, Misuse
from quorate_command.tables.options import Options
from quorate_command.tables.table import Table

PLAIN = "sku,name,price\na-1,Tea,1.5\n007,Grün,12\n"
HOLDS = {"a-1": {"name": "Tea", "price": "1.5"}, "007": {"name": "Grün", "price": "12"}}


def read(data, **options):
    """What the keys are to hold. Unless the options speak of a header, it is in line 1."""
    if not options.keys() & {"columns", "key_columns", "numbers"}:
        options.setdefault("names_line", 1)
    table = Table(io.BytesIO(data if isinstance(data, bytes) else data.encode()), "t.csv",
                  Options(**options))
    rows = table.check().rows
    items = {item["key"]: item["value"] for item in table.items()}
    assert len(items) == rows
    return {key: json.loads(value) for key, value in items.items()}


class Tables(unittest.TestCase):
    def refused(self, data, *said, error=Failure, **options):
        """Each part of a message that a file has to get."""
        with self.assertRaises(error) as raised:
            found = read(data, **options)
            self.fail(f"{data!r} was read as {found}")
        for part in said:
            self.assertIn(part, str(raised.exception))
        self.assertIn("What to do" if error is Failure else "", str(raised.exception))

    def test_one_table_saved_in_many_ways(self):
        semicolons, tabs = PLAIN.replace(",", ";"), PLAIN.replace(",", "\t")
        for name, data in {
                "plain": PLAIN,
                "UTF-8 with its mark": PLAIN.encode("utf-8-sig"),
                "semicolons": semicolons,
                "tabs": tabs,
                "bars": PLAIN.replace(",", "|"),
                "Excel's Unicode text": tabs.replace("\n", "\r\n").encode("utf-16"),
                "UTF-16 of the other order": b"\xfe\xff" + PLAIN.encode("utf-16-be"),
                "Excel's line for the separator": "sep=;\r\n" + semicolons,
                "the same, saved once more": '"sep=,",,\n' + PLAIN,
                "CRLF": PLAIN.replace("\n", "\r\n"),
                "CR": PLAIN.replace("\n", "\r"),
                "CR CR LF": PLAIN.replace("\n", "\r\r\n"),
                "no last end of line": PLAIN[:-1],
                "a title": "Stock of December\n\n" + PLAIN,
                "a title in a table": "Stock of December,,\n,,\n" + PLAIN,
                "a title with another separator": "Stock, December\n\n" + semicolons,
                "empty rows": PLAIN.replace("\n", "\n,,\n  \n") + "\n\n",
                "empty columns": "".join(f",{line},,\n" for line in PLAIN.splitlines()),
                "blanks around cells": PLAIN.replace(",", " , "),
                "quotes around all": '"' + PLAIN[:-1].replace(",", '","').replace("\n", '"\n"')
                + '"\n',
                "a cell as text for Excel": PLAIN.replace("007", '="007"'),
                "a header on each page": PLAIN.replace("007", "sku,name,price\n007"),
                "two files in one": PLAIN[:27].encode("utf-8-sig")
                + (PLAIN[:15] + PLAIN[27:]).encode("utf-8-sig")}.items():
            with self.subTest(name):
                self.assertEqual(read(data, key_columns=["sku"]), HOLDS)

    def test_text_stays_text(self):
        for text in ("0049", "1,5", "1.50", "4006381333931000000001", "2024-12-01", "1/2/24",
                     "TRUE", "null", "-", "#N/A", "a\nb", 'the "best"', "Coffee, black; or; not",
                     "\\n", "Gi\u00eb \u955c\u7f34 \U0001f469\u200d\U0001f3a8"):
            quoted = '"' + text.replace('"', '""') + '"'
            with self.subTest(text):
                self.assertEqual(read(f"id;text;x\r\n1;{quoted};y\r\n"),
                                 {"1": {"text": text, "x": "y"}})
        self.assertEqual(read('id,text\r\n1,"a\r\nb"\r\n'), {"1": {"text": "a\nb"}})

    def test_encodings_that_do_not_say_their_name(self):
        ansi = PLAIN.encode("windows-1252")
        self.refused(ansi, "t.csv is not utf-8, near '", "Gr\\xfcn", "--encoding")
        for encoding in "windows-1252", "gb18030", "utf-16-le", "utf-16-be":
            self.refused(PLAIN.encode(encoding), "--encoding")
            self.assertEqual(read(PLAIN.encode(encoding), encoding=encoding), HOLDS)
        for encoding in "utf-16", "UTF8", "utf-8-sig":
            self.assertEqual(read(PLAIN.encode(encoding), encoding=encoding), HOLDS)
        self.refused(PLAIN, "is UTF-8", "leave out --encoding", encoding="windows-1252")
        self.assertEqual(read("id,n\na,1\n", encoding="windows-1252"), {"a": {"n": "1"}})
        self.refused(PLAIN, "is not utf-32", "--encoding", encoding="utf-32")
        self.refused(PLAIN.encode("utf-16"), "byte order mark of utf-16", encoding="utf-8")
        self.refused("id,n\n1,2\n".encode("utf-16-le"), "line 1: it has a null byte", "--encoding")
        self.refused(PLAIN.replace("Tea", "Tea\0"), "line 2: it has a null byte")
        # The wrong byte comes long after the lines from which the format is told.
        long = "id,n\n" + "".join(f"{number},x\n" for number in range(9000))
        self.refused(long.encode() + b"b,\xfc\n", "is not utf-8")
        for name in "ansi", "hex":
            self.refused(ansi, "windows-1252 is one", error=Misuse, encoding=name)

    def test_separators(self):
        self.assertEqual(read("id;price\n1;1,5\n2;2,5\n"), {"1": {"price": "1,5"},
                                                            "2": {"price": "2,5"}})
        self.assertEqual(read("id|text\n1|Yes, you\n2|No, me\n")["2"], {"text": "No, me"})
        self.assertEqual(read('id,tags\n1,"a;b"\n2,"c;d"\n')["2"], {"tags": "c;d"})
        both = "id;price,EUR\n1;1,5\n"
        self.refused(both, "between commas or semicolons", "--separator")
        self.assertEqual(read(both, separator=";"), {"1": {"price,EUR": "1,5"}})
        self.refused("a:b\n1:2\n", "has no table", "--separator")
        self.assertEqual(read("a:b\n1:2\n", separator=":"), {"1": {"b": "2"}})
        self.refused("sep=;\na;b\n1;2\n", "leave out --separator", separator=",")
        self.refused('id;name\n1;"x"y, z\n2;a, b\n', "line 2: there is more text after")
        self.assertEqual(read("1;2,5;x\n", columns="abc"), {"1": {"b": "2,5", "c": "x"}})

    def test_names_of_columns(self):
        self.refused("a,b,b\n1,2,3\n", "line 1: two columns have the name b")
        self.refused("a,b,\n1,2,3\n", "line 2: the column of '3' has no name in line 1")
        self.refused("Details,,Values\nsku,name,price\n1,2,3\n", "--names-line")
        self.assertEqual(read("country,2019\n\nCH,5\nDE,6\n", key_columns=["country"])["CH"],
                         {"2019": "5"})
        self.assertEqual(read("country,2019\nCH,5\n", names_line=1), {"CH": {"2019": "5"}})
        report = "Report;December\n\nsku;name\na;Tea\n"
        self.refused(report, "line 1: it begins with", "--names-line", names_line=None)
        self.assertEqual(read(report, names_line=3), {"a": {"name": "Tea"}})
        for above in "Stock list\n", "sep=;\n":
            self.refused(f"{above}sku;name\na;Tea\n", "line 2: it begins", "--names-line 2",
                         names_line=None)
        self.refused(report, "line 9 does not have several cells", names_line=9)
        self.refused("a,b\n", "line 1: there are no rows")
        for empty in "", "\n \n", "\ufeff":
            self.refused(empty, "t.csv is empty")

    def test_keys(self):
        self.assertEqual(read(PLAIN, key_columns=["name"], prefix="product/")["product/Tea"],
                         {"sku": "a-1", "price": "1.5"})
        self.refused(PLAIN, "no column Names; there are: sku, name, price", error=Misuse,
                     key_columns=["Names"])
        self.refused(PLAIN + "\na-1 ,Coffee,3\n", "line 5: the key a-1 is in line 2 already")
        self.refused(PLAIN + ",Coffee,3\n", "line 4: there is no key in the column sku")
        self.refused("a,b\n4.00638E+12,Tea\n", "line 2: 4.00638E+12")
        self.refused('a,b\n"x\ny",Tea\n', "line 2: the key 'x\\ny' has a line break",
                     names_line=1)
        self.refused(f"a,b\n{2048 * 'ü'}x,12\n", "line 2: the key", "longer than 4096 bytes")
        self.assertEqual(len(read(f"a,b\n{2048 * 'ü'},12\n")), 1)

    def test_the_parts_of_a_key_do_not_run_into_each_other(self) -> None:
        for part, separator in ("a/b", "/"), ("a/", "/"), ("a:", "::"):
            self.refused(f"x,y,z\n{part},c,1\n", f"line 2: '{part}' would run into",
                         "--key-separator", key_columns="xy", key_separator=separator)
        self.assertEqual(list(read("x,y,z\na,b/c,1\n", key_columns="xy")), ["a/b/c"])

    def test_rows_that_cannot_be_right(self):
        self.refused("a,b\n1,2\n2,black, strong\n", "line 3: it has 3 cells", "2 columns in line 1")
        self.refused('a,b\n1,"x\ny"\n2,"never\nends\n', "line 4: a cell has an opening quotation")
        self.refused('a,b\n1,"x"y\n', "line 2: there is more text after")
        self.refused("a,b,c\n1,2,3\n2,x", "line 3: the file ends in the middle")
        self.assertEqual(read("a,b,c\n1,2,3\n2,x\n")["2"], {"b": "x", "c": ""})

    def test_rows_that_may_be_none(self):
        noted = PLAIN + "Source: the warehouse,,\n"
        self.refused(noted, "line 4: it has nothing but 'Source: the warehouse'", "--all-rows")
        self.assertEqual(len(read(noted, all_rows=True)), 3)
        for row, said in (("Total,,13.5", "the sum"), ("Total for tea:,,1.5", "the sum"),
                          ("Sub-total May,,1.5", "the sum"), ("a-1 Total,,1.5", "the sum"),
                          ("Zwischensumme,,1.5", "the sum"), ("---,----,-----", "a line"),
                          (":--,:-:,--:", "a line"), ("===,,=====", "a line")):
            table = PLAIN.replace("007", f"{row}\n007")
            self.refused(table, "line 3: ", f"looks like {said}", "--all-rows")
            self.assertEqual(len(read(table, all_rows=True)), 3)
        for key in "Total Recall", "Dim Sum", "summer", "-":
            self.assertIn(key, read(PLAIN.replace("a-1", key)))
        notes = "user,note\nada,\nbob,x\n"
        self.assertEqual(read(notes, names_line=1)["ada"], {"note": ""})
        self.refused(notes + "```\n", "line 4: it has nothing but '```'", names_line=1)

    def test_numbers(self):
        def number(text, **options):
            table = Table(io.BytesIO(f"id;n\n1;{text}\n".encode()), "t.csv",
                          Options(separator=";", numbers=["n"], **options))
            table.check()
            return next(table.items())["value"]
        for text in "12", "-0.50", "1.5E+03", "9007199254740992":
            self.assertEqual(number(text), f'{{"n":{text}}}')
        self.assertEqual(number('""'), '{"n":null}')
        self.assertEqual(number("1,234", decimal=","), '{"n":1.234}')
        self.assertEqual(number("1.234", decimal="."), '{"n":1.234}')
        for text, said, options in (
                ("007", "is not written as a number", {}), ("1,5", "add --decimal ,", {}),
                ("1.234,5", "is not written", {"decimal": ","}), ("NaN", "is not written", {}),
                ("1.234", "may be a whole number", {}), ("1.5", "is not", {"decimal": ","}),
                ("9007199254740993", "more digits", {}), ("1e999999999999999999999", "digits", {})):
            with self.subTest(text), self.assertRaises(Failure) as raised:
                number(text, **options)
            self.assertIn("t.csv, line 2: ", str(raised.exception))
            self.assertIn(said, str(raised.exception))
        self.refused(PLAIN, "which are text", error=Misuse, numbers=["sku"])
        self.refused(PLAIN, "no column cost", error=Misuse, numbers=["cost"])

    def test_columns_are_found_in_any_case_unless_two_are_alike(self):
        self.assertEqual(read(PLAIN, numbers=["PRICE"])["a-1"]["price"], 1.5)
        self.assertEqual(read("k,ab,AB\nx,1,2\n", numbers=["AB"]), {"x": {"ab": "1", "AB": 2}})
        self.refused("k,ab,AB\nx,1,2\n", "no column Ab", error=Misuse, numbers=["Ab"])

    def test_a_table_without_a_header_loses_no_row(self):
        for rows in ("ada,Ada Lovelace,London\nbob,Bob Noyce,Burlington\n",
                     "ada,free,London\nbob,12,Leeds\ncarol,free,Paris\n",
                     "ada,pending,London\nbob,12,London\n",
                     "ada,n/a,London\nbob,12,Area 51\ncarol,7,Paris\n",
                     "ada,pending,London\nbob,12,Leeds\ncarol,7,Paris\n",
                     "ada,x,London\n" + 30 * "\n" + "bob,y,Leeds\n",
                     "ada,Rose Cottage,London\nbob,12 High Street,Leeds\n"):
            self.refused(rows, "line 1: it begins with 'ada'", "--names-line 1", "--columns",
                         names_line=None)
            self.assertIn("ada", read(rows, columns="abc"))
        for options in {"names_line": 1}, {"key_columns": ["user"]}:
            self.assertEqual(read("user,city\nada,Rome\n", **options), {"ada": {"city": "Rome"}})
        self.refused("1,2\n", "2 cells, and --columns names 3", columns="abc")
        self.assertEqual(read("1,2,3\n", columns="abc", key_columns="ba"), {"2/1": {"c": "3"}})

    def test_no_cell_or_line_is_read_without_end(self):
        self.refused('a,b\n1,2\n3,"' + ("x" * 99999 + "\n") * 170, "line 3: a cell is longer",
                     separator=",")
        with mock.patch("quorate_command.tables.table.LINE_MAX", 99):
            self.refused("a,b\n1,2\n" + "3," * 99, "line 3: it is far longer")

    def test_the_backslashes_of_cassandra(self):
        texts = ['the "best", black', '"a" b', "C:\\new\\", " two\nlines\0 ", ""]
        twice = io.StringIO()
        csv.writer(twice, escapechar="\\", doublequote=False).writerows(
            (number, repr(text)[1:-1]) for number, text in enumerate(texts))
        once = twice.getvalue().replace("\\\\", "\\")
        self.refused(once, "only once", columns="kv", is_cassandra=True, backslashes="twice")
        for data, said in (twice.getvalue(), "twice"), (once, None):
            found = read(data, columns="kv", is_cassandra=True, backslashes=said)
            self.assertEqual([row["v"] for row in found.values()], texts)
        with mock.patch("quorate_command.tables.table.warn") as warn:
            read('k,v\na,the \\"best\\"\n', names_line=1)
        self.assertIn("--cassandra", str(warn.mock_calls))

    def test_clustering_columns_keep_their_order(self) -> None:
        rows, options = "7,9,a\n10,10,b\n", {"columns": "kcv", "key_columns": "kc"}
        self.refused(rows, "line 2: '10' in c", "--key-digits", is_cassandra=True, **options)
        self.assertEqual(list(read(rows, is_cassandra=True, key_digits=3, **options)),
                         ["7/009", "10/010"])
        self.assertEqual(list(read(rows, **options)), ["7/9", "10/10"])

    def test_backslashes_with_two_readings_are_not_guessed(self) -> None:
        row = r'1,"C:\\temp\\new"' + "\n"
        self.refused(row, r"C:\temp\new", "C:<tab>emp<line break>ew", "--backslashes",
                     columns="kv", is_cassandra=True)
        for said, text in ("once", r"C:\temp\new"), ("twice", "C:\temp\new"):
            self.assertEqual(read(row, columns="kv", is_cassandra=True, backslashes=said),
                             {"1": {"v": text}})
        self.assertEqual(read('1,a\\"b\n', columns="kv", is_cassandra=True), {"1": {"v": 'a"b'}})


if __name__ == "__main__":
    unittest.main()
