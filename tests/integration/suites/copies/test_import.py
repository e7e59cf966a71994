#!/usr/bin/env python3
# labels: integration plain
"""quorate import: files as people have them, and lines whose order matters."""
import gzip
import hashlib
import json
import os
import re
import subprocess
import sys
import time
import unittest

from client import ROOT, Client
from clients.client_cases import LONG
from clients.javascript import quorate
from cluster import Cluster
from manual.printed import examples_of
from operations.command import run_command
from preloaded import run_preloaded

# What the command finds wrong with each of several files.
READ = """
import ast, io, sys
from quorate_command.cluster.client import Failure
from quorate_command.tables.lines import read_lines
for data in ast.literal_eval(sys.stdin.read()):
    try:
        list(read_lines(io.BytesIO(data), "file"))
        print("nothing")
    except Failure as failure:
        print(repr(str(failure)))
"""
JUDGE = """
import json, sys
from quorate_command.cluster.client import Failure
from quorate_command.tables.lines import read_lines
from quorate_command.tables.rules import Demands
for line, namespace in json.load(sys.stdin):
    try:
        Demands(read_lines([json.dumps(line).encode()], "file"), "file").check(namespace)
        print("valid")
    except Failure as failure:
        print(repr(str(failure)))
"""


def line(op, key, **members):
    return json.dumps({"op": op, "ns": "any", "key": key, **members}).encode()


RECOUNT = ["--allow-recount"]
GOOD = line("put", "a", value="1")
BOOK = ["--key-column=account", "--add=amount", "--together=booking", "--allow-unbalanced",
        "--side=none"]


class Import(unittest.TestCase):
    cluster: Cluster
    client: Client

    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Cluster(nodes=1, replicas=1, namespaces=[
            {"id": 1, "name": "default", "kind": "mixed"},
            {"id": 2, "name": "social", "kind": "crdt"}, {"id": 3, "name": "bank", "kind": "cas"},
            {"id": 4, "name": "unused", "kind": "mixed"},
            {"id": 5, "name": "large", "kind": "lww"}]))
        cls.client = cls.cluster.client()

    def take(self, data, namespace="default", status=0, from_pipe=False, options=()):
        """What the command prints, or says if it fails as it should."""
        clean = {name: text for name, text in os.environ.items() if "QUORATE" not in name}
        with open(self.cluster.folder / "lines", "wb+") as file:
            file.write(data)
            file.seek(0)
            run = run_preloaded(
                ["import", namespace, *options], stdin=data if from_pipe else file, text=False,
                env={**clean, "TMPDIR": str(self.cluster.folder),
                     "QUORATE_URL": f"http://127.0.0.1:{self.client.port}"})
        said = run.stderr.decode()
        self.assertEqual(run.returncode, status, said)
        self.assertNotIn("internal error", said)
        return (said if status else "") + ("" if status in (1, 2) else run.stdout.decode())

    def export(self, namespace):
        return run_command(self.cluster.proxies[0], "export", namespace, status=0,
                           text=False).stdout

    def test_files_of_other_systems(self):
        for data, count in ((GOOD, "1 line,"), (2 * (GOOD + b"\r\n"), "2 lines,"),
                            (b"\xef\xbb\xbf" + GOOD + b"\n", "1 line,")):
            self.assertTrue(self.take(data).startswith(count), data)

    def test_the_export_of_an_empty_namespace_is_no_failed_one(self) -> None:
        self.assertEqual(self.export("unused"), b"\n")
        for from_pipe in False, True:
            self.assertIn("0 lines", self.take(b"\n", from_pipe=from_pipe))
            # A killed export leaves no bytes, and so did an empty one of earlier releases.
            self.assertIn("--allow-empty", self.take(b"", status=1, from_pipe=from_pipe))
        self.assertIn("0 lines", self.take(b"", options=["--allow-empty"]))
        for name, status in ("unused.ndjson", 0), ("etcd.json", 1), ("prices.CSV", 1):
            (path := self.cluster.folder / name).write_text("\n")
            run_command(self.cluster.proxies[0], "import", "default", path, status=status)

    def test_a_killed_export_is_refused(self) -> None:
        """It is killed while it waits for room in the pipe. Its lines have 128 bytes, so the end
        of one would coincide with that of the pipe's buffer."""
        size = len(b'{"op":"put","ns":"large","key":"0000","value":""}\n')
        self.take(b"\n".join(line("put", f"{number:04}", value="x" * (128 - size))
                             for number in range(2000)), "large")
        with subprocess.Popen([ROOT / "deploy" / "quorate", "--url",
                               f"http://127.0.0.1:{self.client.port}", "export", "large"],
                              stdout=subprocess.PIPE) as export:
            assert export.stdout
            first = export.stdout.readline()
            export.kill()
            left = first + export.stdout.read()
        self.assertEqual(len(first), 128, first)
        for from_pipe in False, True:
            self.assertIn("truncated", self.take(left, "large", status=1, from_pipe=from_pipe))

    def test_an_array_of_writes(self) -> None:
        writes = [{"op": "add", "ns": "bank", "key": "array", "by": by} for by in (1, 2)]
        for data, from_pipe in ((json.dumps(writes).encode(), False),
                                (json.dumps(writes, indent=2).encode("utf-16"), True)):
            self.assertIn("2 lines", self.take(data, from_pipe=from_pipe, options=RECOUNT))
            self.assertIn("--documents", self.take(data, status=2, options=["--key-column=key"]))
        for data, said in (data[:-4], "truncated"), (json.dumps([*writes, 5]).encode(), "line 3"):
            self.assertIn(said, self.take(data, status=1, from_pipe=True, options=RECOUNT))
        self.assertEqual(self.client.get("array").body, b"6")

    def test_what_would_count_again_needs_a_decision(self) -> None:
        first, named = line("put", "undecided", value="x"), {"idempotency-key": 32 * "e"}
        for one in (line("add", "undecided", by=5), line("add", "undecided", by=5, **named),
                    line("append", "undecided"), line("append", "undecided", **named),
                    line("append", "undecided", **{"idempotency-key": f"{17:032}"}),
                    line("delete-timeline", "undecided", keep=1)):
            for data, from_pipe, options in ((first + b"\n" + one, False, []),
                                             (first + b"\n" + one, True, ["--check"]),
                                             (b"[%s,%s]" % (first, one), True, [])):
                self.assertRegex(self.take(data, "social", 1, from_pipe, options),
                                 "(?s)line 2: .*--allow-recount.*Nothing was written")
            self.assertIn("--allow-recount", self.take(one, "social", 1, from_pipe=True))
        self.assertNotIn(b"undecided", self.export("social"))

    def test_no_advice_relies_on_the_key_of_a_line(self) -> None:
        lines = [line("add", "own-key", by=5, **{"idempotency-key": "own"}),
                 line("put", "b", level="most")]
        self.assertIn("Do not import the whole input again", self.take(
            b"\n".join(lines), status=1, from_pipe=True, options=RECOUNT))

    def test_remaining_additions_are_not_continued_late(self) -> None:
        self.client.put("late", b"0")
        refused = line("add", "late", by=5, level="most")
        said = self.take(GOOD + b"\n" + refused, status=1, from_pipe=True, options=RECOUNT)
        with open(re.findall(r"quorate import default (\S+)", said)[0], "rb") as file:
            saved = file.read().replace(b"most", b"quorum")
        key, _, made = json.loads(saved)["idempotency-key"].rpartition("-")
        for end in f"-{int(made) - 600}", "":
            old = saved.replace(f"{key}-{made}".encode(), f"{key}{end}".encode())
            self.assertIn("may have forgotten", self.take(old, status=1, options=RECOUNT))
        for _ in range(2):
            self.take(saved, options=RECOUNT)
        self.assertEqual(self.client.get("late").body, b"5")
        self.take(old.replace(f',"idempotency-key":"{key}"'.encode(), b""), options=RECOUNT)
        self.assertEqual(self.client.get("late").body, b"10")

    def test_a_name_that_has_lost_its_zeros_is_no_new_booking(self) -> None:
        for name, amount, status in ("007", 5, 0), ("7", 5, 1), ("07", 5, 1), ("7", 6, 0):
            said = self.take(f"booking,account,amount\n{name},zeros,{amount}\n".encode(), "bank",
                             status, options=[*BOOK, "--markers=zeros paid/"])
            self.assertEqual("seems to be the booking 007" in said, bool(status))
        self.assertEqual(self.client.get("zeros", namespace="bank").body, b"11")

    def test_a_failed_export_is_refused(self) -> None:
        failed = run_command(self.cluster.proxies[0], "export", "unknown", status=2,
                             text=False).stdout
        for from_pipe in False, True:
            self.assertIn("the export has failed", self.take(failed, status=1, from_pipe=from_pipe))
        self.take(GOOD + b"\n" + failed, "unused", status=1)
        self.assertEqual(self.export("unused"), b"\n")

    def test_a_doubtful_file_is_refused_with_the_option_that_settles_it(self) -> None:
        item = b'{"Item":{"a":{"S":"%s"},"b":{"S":"%s"}}}\n'
        keys = "--key-column a --key-column b"
        for data, options, remedy, result in (
                (b"", "--consul", "--allow-empty", "0 JSON lines"),
                (b"\n \n", keys, "--allow-empty", "0 JSON lines"),
                (b'{"kvs":[{"key":"YQ=="}],"count":1}', "", "--all-rows", "1 record"),
                (b'{"Items":[{"a":{"S":"x"}}],"Count":2}', "--key-column a", "--all-rows", "be x:"),
                (b'[{"key":"a","value":"cmVk"}]', "", "--consul", "  red\n"),
                (item % (b"x/y", b"z") + item % (b"x", b"y/z"), keys, "--key-separator +", "x/y+z"),
                (b"a,b,c\nx/y,z,1\nx,y/z,2\n", keys, "--key-separator +", "x/y+z"),
                (b'{"kvs":[{"key":"YQ==","value":"YQ==","lease":7}]}', "", "--values-only", "a:"),
                (b'{"Item":"tea"}', "--key-column Item", "--documents", "be tea:"),
                (b'{"Item":{"a":{"S":"x"},"b":{"N":"-1"}}}', keys, "--key-digits 0", "x/-1"),
                (b"ada,London\nbob,Paris\n", "", "--columns user,city", "be ada:"),
                (b'[{"a":"\xe9"}]', "--key-column a", "--encoding cp1252", "be \u00e9:"),
                (b"a,b,c\nx,5,D\n", "--add b --account x", "--side c=D,C", "add -5 "),
                (b"a,b,c\nx,5,D\n", "--add b --key-column a", "--side none", "add 5 "),
                (b"a,b,c\nx,,5\n", "--add b --key-column a", "--subtract c", "add -5 "),
                (b"a,b\nx,\ny,5\n", "--add b --account z --side none", "--skip-empty-amounts",
                 "no amount: 1 row.\n1 row, of which the first would add 5 to z"),
                (b"1,a\\\\n\n", "--cassandra --columns a,b", "--backslashes once", "a\\\\")):
            with self.subTest(data):
                self.assertIn(remedy.split()[0],
                              self.take(data, status=1, options=["--check", *options.split()]))
                self.assertIn(result, self.take(data, from_pipe=True,
                                                options=f"--check {options} {remedy}".split()))

    def test_the_format_is_judged_before_the_options(self) -> None:
        for data, said in ((b"\x1f\x8b\x08\0data", "gunzip"), (b"$ion_1_0 {Item:{}}", "Amazon Ion"),
                           (b'{"Metadata":{},"Keys":{}}', "full export"),
                           (b'{"a":' * 9999 + b"\n", "line 1: "),
                           (b'{"Item":{"a":{"S":"x"},"b":{"S":"%s"}}}' % (b"x" * (16 << 20)),
                            "the most that any namespace takes")):
            self.assertIn(said, self.take(data, status=1, options=["--check", "--key-column", "a"]))
        self.assertIn("longer than any write", self.take(b'{"op":"put","key":"' + b"x" * (97 << 20),
                                                         status=1, options=["--check"]))
        self.assertIn("another order", self.take(b"id,a,b\n1,2,3\n", status=1,
                                                 options=["--columns", "id,b,a"]))

    def test_a_table(self):
        table = "sku;name\r\ntable-1;Tea\r\n007;Gr\u00fcn, 1,5\r\n".encode()
        header = ["--names-line=1"]
        self.assertIn("--names-line 1", self.take(table, status=1))
        for from_pipe in False, True, True:
            said = self.take(table, from_pipe=from_pipe, options=header)
            self.assertRegex(said, "^standard input: utf-8, cells between semicolons, .*\n2 rows, ")
            answer = self.client.get("007")
            self.assertEqual((answer.body.decode(), answer.headers["Content-Type"]),
                             ('{"name":"Gr\u00fcn, 1,5"}', "application/json"))
            self.client.put("007", b"something else")
        self.assertIn("Nothing was written.", self.take(table, options=["--check", *header]))
        bad = {"line 4: the key 007": b"007;x\r\n", "line 4: it has 3 cells": b"b2;x;\n",
               f"line 4: the row makes a document of {(1 << 20) + 11} bytes":
               b"b2;" + b"x" * (1 << 20) + b"\n"}
        for said, row in bad.items():
            told = self.take(table + row, status=1, from_pipe=True, options=header)
            self.assertIn(said, told)
            self.assertIn("Nothing was written.", told)
        self.assertEqual(self.client.get("007").body, b"something else")
        self.assertIn("for tables", self.take(GOOD, status=2, options=["--number", "a"]))

    def test_amounts_need_markers_and_bookings_have_to_balance(self) -> None:
        books = b"booking,account,amount\nn1,need-a,-7\nn1,need-b,6\n"
        options = ["--add=amount"]
        for more, status, said in (("--side=none", 2, "--account"),
                                   ("--key-column=account", 2, "with --together"),
                                   ("--together=booking", 2, "--markers"),
                                   ("--markers=needed/", 1, "--allow-unbalanced")):
            options.append(more)
            self.assertIn(said, self.take(books, "bank", status, options=options))
        for _ in range(2):
            self.take(books, "bank", options=[*options, "--allow-unbalanced"])
        self.assertEqual(self.client.get("need-a", namespace="bank").body, b"-7")

    def test_bookings(self):
        options = [*BOOK, "--allow-recount"]
        head = b"booking,account,amount\n"
        books = head + b"1,rent,-7\n1,owner,5\n1,owner,2\n2,rent,+1\n"

        def balances():
            return [self.client.get(key, namespace="bank").body for key in ("rent", "owner")]

        for more, status, said in (([], 0, "\n4 rows, "), ([], 3, "cannot be compared: 2 bookings"),
                                   (["--repetition"], 0, "not written again: 2 bookings")):
            self.assertIn(said, self.take(books, "bank", status, options=options + more))
            self.assertEqual(balances(), [b"-6", b"7"])
        for data, namespace, said in (
                (books.replace(b"-7", b"-8"), "bank", "line 2: 1 was written before, with other"),
                (books, "default", "default is of kind mixed"),
                (head + b"".join(b"3,a%d,1\n" % i for i in range(101)), "bank",
                 "line 102: booking 3 has more than 100 keys"),
                (books + b"4.10294E+11,rent,1\n", "bank", "line 6: 4.10294E+11 in the column book"),
                (books + b"1,rent,1\n", "bank", "line 6: booking 1 has ended in line 4 already"),
                (books + b"3,rent,1.5\n", "bank", "line 6: '1.5' is not a whole number"),
                (books + b",rent,1\n", "bank", "line 6: there is nothing in the column booking")):
            told = self.take(data, namespace, status=1, options=options)
            self.assertIn(said, told)
            self.assertIn("What to do", told)
        self.assertEqual(balances(), [b"-6", b"7"])

    def test_markers(self):
        def book(rows, status=0, markers=("--markers", "paid/", "--repetition")):
            return self.take(f"booking,account,amount\n{rows}".encode(), "bank", status,
                             options=[*BOOK, *markers])

        long = "".join(f"m2,marked-{number},1\n" for number in range(99))
        self.client.put("paid/m3", b"rows of an application", namespace="bank")
        book("m4,marked-0,1000\n", markers=["--allow-recount"])
        day = f"m1,marked-0,10\nm1,marked-1,-10\n{long}m3,marked-0,100\n"
        self.assertIn("markers exist: 1 booking.", book(day))
        self.assertIn("markers exist: 1 booking.", book("m1,marked-1,-10\nm1,marked-0,10\n"))
        told = book(day + "m4,marked-0,1000\n", 3)
        self.assertRegex(told, "exist: 3 bookings.\n.*without markers has written them: 1 booking")
        self.assertIn("m4 was imported without a marker", told)
        for rows, said in (("m1,marked-0,11\n", "line 2: m1 was written before, with other rows"),
                           ("m4,marked-0,7\n", "line 2: m4 was written before, with other rows"),
                           (long + "m2,x,1\n", "more than 99 keys"),
                           ("m5,paid/x,1\n", "could be taken for a marker"),
                           (4092 * "m" + ",x,1\n", "marker would be longer")):
            self.assertIn(said, book(rows, 1))
        self.assertIn("or with --markers", book(long, 1, markers=["--allow-recount"]))
        for value in b"", b"\xff", b'{"paid":1}':
            self.client.put("paid/m3", value, namespace="bank")
            self.assertIn("markers exist: 1 booking.", book("m3,marked-0,100\n"))
        self.assertEqual(self.client.get("marked-0", namespace="bank").body, b"1011")
        # Markers last for good, so their values must never change between releases.
        sums = hashlib.sha256(b"/marked-0/10 /marked-1/-10").hexdigest()[:32]
        self.assertEqual(self.client.get("paid/m1", namespace="bank").body.decode(), f"sums {sums}")
        # Release 0.9.0 wrote this one.
        rows = hashlib.sha256(b'[[["marked-0",10,null],["marked-1",-10,null]]]').hexdigest()[:32]
        self.client.put("paid/m6", f"rows {rows}".encode(), namespace="bank")
        self.assertIn("markers exist: 1 booking.", book("m6,marked-1,-10\nm6,marked-0,10\n"))
        self.assertIn("m6 was written before, with other rows", book("m6,marked-0,11\n", 1))

    def test_next_months_payroll_is_not_taken_for_paid(self) -> None:
        def book(month: str, names: str, status: int, *more: str, separator: str = ",") -> str:
            text = "booking,account,amount,text\n" + "".join(
                f"{name},staff-{name},30,{month}\n" for name in names)
            return str(self.take(text.replace(",", separator).encode(), "bank", status,
                                 options=[*BOOK, "--markers=salary/", *more]))

        book("January", "ab", 0)
        self.assertIn("markers exist: 2 bookings", book("January", "ba", 0, separator=";"))
        self.assertRegex(book("February", "cab", 1),
                         "(?s)line 3: a was written before, .* other cells.*Nothing was written")
        self.assertEqual(self.client.get("staff-c", namespace="bank").status, 404)
        self.assertIn("markers exist: 2 bookings", book("Jan.", "ab", 0, "--repetition"))
        # Markers last for good, so the record of the rows must never change between releases.
        found = self.client.get("salary/a", namespace="bank")
        rows = hashlib.sha256(b'[[["staff-a",30,null,["a","staff-a","January"]]]]').hexdigest()
        self.assertEqual(found.headers["Content-Type"], f"text/plain; rows={rows[:32]}")
        # Earlier releases wrote the same value without it.
        for marker in found.body, b"paid by an application":
            self.client.put("salary/a", marker, namespace="bank")
            self.assertRegex(book("January", "ab", 3), "(?s)a is known, .*compared: 1 booking")
            book("January", "ab", 0, "--repetition")
        self.assertEqual(self.client.get("staff-a", namespace="bank").body, b"30")

    def test_imports_and_libraries_compare_their_markers(self) -> None:
        def book(status, **amounts):
            rows = "".join(f"{name},both/é 1,{amount - 1}\n{name},both/2,{-amount}\n"
                           f"{name},both/é 1,1\n" for name, amount in amounts.items())
            return self.take(f"booking,account,amount\n{rows}".encode(), "bank", status,
                             options=[*BOOK, "--markers=both paid/", "--repetition"])

        def pay(name, amount, **options):
            return library.transaction([quorate.Line.add("bank", "both/2", -amount),
                                        quorate.Line.add("bank", "both/é 1", amount)],
                                       marker=f"both paid/{name}", **options)

        library = self.enterContext(quorate.Quorate(f"http://127.0.0.1:{self.client.port}",
                                                    timeout=LONG))
        pay("a", 10)
        pay("b", 20, marker_terms="tea")
        self.assertIn("markers exist: 2 bookings.", book(0, a=10, b=21))
        # The rest of the day is booked, because the application may only have had further lines.
        self.assertRegex(book(3, a=11, c=300), "(?s)a has the marker of a different payment")
        self.assertEqual(pay("c", 300), [])
        self.assertRaises(quorate.MarkerConflict, pay, "c", 301)
        self.assertEqual(pay("c", 301, marker_terms="tea"), [])
        self.assertEqual(library.counter("bank", "both/2"), -330)

    def test_amounts_with_decimals(self):
        for cell, options, status, said in (
                ("-0.29", "--scale 2", 0, "add -29 "), ("7", "--scale 3", 0, "add 7000 "),
                ("+12.500", "--scale 2 --decimal .", 0, "add 1250 "),
                ("1234,5", "--scale 2 --decimal ,", 0, "add 123450 "),
                ("92233720368547758.07", "--scale 2", 0, f"add {2 ** 63 - 1} "),
                ("92233720368547758.08", "--scale 2", 1, "64 bits"), ("12.00", "", 1, "--scale 2"),
                ("0.005", "--scale 2", 1, "more decimals"), ("1.230", "--scale 2", 1, "--decimal"),
                ("1,5", "--scale 2", 1, "--decimal ,"), (5000 * "9", "", 1, "19 digits"),
                ("1.234,50", "--scale 2 --decimal ,", 0, "add 123450 ")):
            self.assertIn(said, self.take(f"account;amount\ntill;{cell}\n".encode(), "bank", status,
                                          options=[*BOOK[:2], "--side=none", "--check",
                                                   *options.split()]))

    def test_plain_documents(self):
        first, second = b'{"count":1,"id":"p1","op":"put"}', b'{ "id": 17.0, "price": 19.90 }'
        for number, data in enumerate((first + b"\r" + second, b"[%s,\n%s]" % (first, second))):
            self.take(data, options=["--key-column=id", f"--prefix=plain-{number}"])
            self.assertEqual([self.client.get(f"plain-{number}{key}").body
                              for key in ("p1", "17.0")], [first, second])
        for data, said in ((b'{"id":null}', "record 2: it has no text or number in id"),
                           (b'{"id":1,"a":NaN}', "record 2: it is no valid"), (first, "same key")):
            self.assertIn(said, self.take(first + data, status=1, options=["--key-column=id"]))
        self.assertIn("--key-column", self.take(second + b"\n", status=1))

    def test_an_export_gives_back_what_went_in(self):
        """One entry has an id that its client has chosen."""
        def export():
            return [re.sub(rb'"[0-9a-f]{16}-', b'"', one)
                    for one in self.export("social").splitlines() if b'"whole"' in one]

        self.take(b"\n".join([line("add", "whole", by=21), line("append", "whole", value="new"),
                              line("append", "whole", value="old", id="0100" + 28 * "1")]),
                  "social", options=RECOUNT)
        before, file = export(), self.export("social")
        self.assertEqual(len(before), 3)
        for damage in ([], [line("add", "whole", by=5)],
                       [line(f"delete-{kind}", "whole") for kind in ("counter", "timeline")]):
            self.take(b"\n".join([*damage, file]), "social", options=RECOUNT * (len(damage) == 1))
            self.assertEqual(export(), before)

    def test_a_booking_with_other_rows_counts_once(self):
        """This holds with more keys or fewer."""
        options = [*BOOK, "--allow-recount", "--repetition"]

        def book(name, accounts, status=0):
            rows = "".join(f"{name},{name}-{account},5\n" for account in accounts)
            return self.take(f"booking,account,amount\n{rows}".encode(), "bank", status,
                             options=options)

        cases = ("a", "ab"), ("ab", "a"), ("ab", "b"), ("ab", "abc")
        for number, (before, after) in enumerate(cases):
            with self.subTest(before=before, after=after):
                book(f"x{number}", before)
                self.assertIn("was written before", book(f"x{number}", after, status=1))
                listed = self.client.request("GET", f"/v1/kv/bank?values=1&prefix=x{number}-").json
                self.assertEqual({item["key"][-1]: item["value"] for item in listed["keys"]},
                                 dict.fromkeys(before, 5))
        for accounts in "a", "ab":
            book(f"same-{accounts}", accounts)
            self.assertIn("again: 1 booking ", book(f"same-{accounts}", accounts))
            self.assertEqual(self.client.get(f"same-{accounts}-a", namespace="bank").body, b"5")
        # Only an atomic batch is remembered for a day, so a booking of one key has to be one.
        changes = "/v1/changes/bank?prefix=deposit&since="
        position = self.client.request("GET", f"{changes}now").json["position"]
        book("deposit", "a")
        key = hashlib.sha256(b'["together","deposit"]').hexdigest()[:32]
        rows = [line("add", f"deposit-{account}", ns="bank", by=5) for account in "ab"]
        self.assertIn(b"took effect", self.client.request(
            "POST", "/v1/batch?atomic=1", b"\n".join(rows),
            {"Content-Type": "application/x-ndjson", "Idempotency-Key": key}).body)
        self.assertNotIn(b"%00", self.client.request("GET", f"{changes}{position}").body)

    def test_the_check_and_the_cluster_agree(self):
        """On each member with many values, right and wrong, in each operation and kind."""
        tag = '"' + 32 * "1" + '"'
        values = {
            "by": [-1 << 63, 1 << 63, "5", "n/a", 1.5, True, None], "min": [-9, "x"], "max": [9],
            "elements": [["a"], [], [""], "a", [1], 257 * ["a"], [1025 * "a"]],
            "ttl": ["30s", "3653d", "3654d", "0s", 30, "1w"], "value": ["{}"], "base64": ["e30="],
            "expires": ["2031-02-28T10:00:00+01:00", "2031-02-30T10:00:00Z", "2999-01-01T00:00:00Z",
                        "tomorrow"],
            "level": ["all", "bounded", "most"], "else": ["strong"], "w": [1, 0, "x"],
            "timeout": [9000, "9s", "61s", "1m"], "sloppy": [False, 2], "numbers": ["text", 1],
            "content-type": ["a\nb"], "if-match": [tag, "*", f"W/{tag}, {tag}", tag[1:-1], ""],
            "if-none-match": ["*", tag], "idempotency-key": ['a "b"', "", 256 * "a", "\u00fc"],
            "key": [1025 * "k", 4097 * "k"], "key-base64": ["YQ=="], "colour": ["red"],
            "keep": [0, "5", 10000, 10001, -1, False, 1.5], "before": [32 * "1", 64 * "a", "x", 1],
            "id": ["0100" + 28 * "1", "x"]}
        bases = {"put": {"value": "1"}, "delete": {}, "add": {"by": 1}, "append": {"value": "1"},
                 "patch": {"value": "{}", "content-type": "application/merge-patch+json"},
                 "add-elements": {"elements": ["a"]}, "delete-timeline": {}, "delete-set": {},
                 "delete-counter": {}, "delete-entry": {"id": "0100" + 28 * "1"}}
        lines = [{"op": op, "key": op, **base, name: value} for op, base in bases.items()
                 for name in values for value in values[name]] + [{"op": "add", "key": "add"}]
        namespaces = self.client.request("GET", "/v1/namespaces").json["namespaces"]
        cases = [({**one, "ns": namespace["name"]}, namespace)
                 for namespace in namespaces for one in lines]
        with Cluster(nodes=1, replicas=1, namespaces=self.cluster.namespaces) as cluster:
            answers = cluster.client().request(
                "POST", "/v1/batch", headers={"Content-Type": "application/x-ndjson"},
                body="\n".join(json.dumps(one) for one, _ in cases).encode()).body.splitlines()
        run = subprocess.run([sys.executable, "-B", "-c", JUDGE], cwd=ROOT / "deploy" / "command",
                             input=json.dumps(cases), text=True, check=True, stdout=subprocess.PIPE)
        differing = []
        verdicts = run.stdout.splitlines()
        for (one, _), answer, said in zip(cases, answers[:-1], verdicts, strict=True):
            problem = json.loads(answer).get("problem", {})
            is_valid = not re.search("/(bad-|kind-|key-too|patch-type|not-found)",
                                     problem.get("type", ""))
            # The cluster ignores the unset members of generated clients, but a file may have none.
            is_valid &= one.get("by", 0) is not None and one.get("elements") != []
            if is_valid != (said == "valid"):
                differing.append((str(one)[:150], problem.get("detail"), said))
        self.assertFalse(differing, "\n".join(map(str, differing)))

    def test_what_the_page_prints(self):
        """Its examples in one shell. Those that begin with `cat` show the files of the others."""
        page = (ROOT / "deploy/docs/reference/import.md").read_text(encoding="utf-8")
        examples = list(examples_of(page))
        folder = self.cluster.folder / "page"
        folder.mkdir()
        for example in examples:
            if example.command.startswith("cat "):
                (folder / example.command.split()[-1]).write_text(example.output + "\n",
                                                                  encoding="utf-8")
        url = f"http://127.0.0.1:{self.client.port}"
        clean = {name: text for name, text in os.environ.items() if "QUORATE" not in name}
        clean["PATH"] = f"{ROOT / 'deploy'}:{clean['PATH']}"
        self.assertGreater(len(examples), 2)
        for example in examples:
            command = example.command.replace("http://127.0.0.1:8080", url)
            printed = subprocess.run(command, shell=True, cwd=folder, check=True, text=True,
                                     env={**clean, "QUORATE_URL": url, "no_proxy": "*"},
                                     stdout=subprocess.PIPE).stdout.rstrip("\n")
            self.assertEqual(*(re.sub(r"in [0-9.]+ s\b", "in <> s", text)
                               for text in (printed, example.output)))

    def test_a_bad_line_is_told(self):
        cases = (
            (gzip.compress(GOOD), "compressed with gzip"),
            (GOOD.decode().encode("utf-16"), "iconv -f UTF-16"),
            (b"PK\3\4", "is a workbook"),
            (GOOD[:-9], "line 1: the file ends in the middle"),
            (b"a;b;c\n", "line 1: it is not JSON"),
            (GOOD + b"\r" + GOOD + b"\r", "end with CR alone"),
            (b'{"op":"add","key":"a","by":%s}\n' % (5000 * b"9"), "thousands of digits"),
            (b'{"op":"get","key":"a"}\n', "a write was expected"),
            (b'{"op":"put"}\n', "it has no key"),
            (line("put", "x", value=5), '"value" is not a string'),
            (line("put", "x", value="x", expires=5), '"expires" is not a string'),
            (line("delete-timeline", "x", keep=False), '"keep" is not a number'),
            (line("append", "x", base64="%%"), "its value is not base64"))
        run = subprocess.run([sys.executable, "-B", "-c", READ], cwd=ROOT / "deploy" / "command",
                             input=repr([data for data, _ in cases]), text=True, check=True,
                             stdout=subprocess.PIPE)
        for told, (_, said) in zip(run.stdout.splitlines(), cases, strict=True):
            self.assertIn(said, told)

    def test_a_file_with_a_bad_line_is_refused_whole(self):
        first = line("put", "before", value="x") + b"\n"
        for bad in (b"{", line("add", "n", by="n/a"), line("append", "n", value="x"),
                    line("put", "n", value="x" * ((1 << 20) + 1))):
            self.assertRegex(self.take(first + bad, status=1, options=RECOUNT),
                             "(?s)line 2: .*Nothing was written.")
        self.assertIn('line 2: "by" is "n/a", and should be a whole number', self.take(
            first + line("add", "n", by="n/a"), status=1, options=["--check"]))
        self.assertEqual(self.client.get("before").status, 404)

    def test_a_refusal_names_the_line_and_what_is_written(self):
        bad = line("put", "b", value="x", level="most")
        said = self.take(b"\n".join([GOOD, b"", bad]), status=1, from_pipe=True)
        self.assertRegex(said, r"standard input, line 3: .*\(400 bad-consistency\)")
        self.assertIn("Written already: 1 line. To continue, import the whole file again", said)

    def test_the_remaining_lines_pay_everybody_once(self):
        """An addition with a bound waits for an earlier one, so later lines are never read."""
        for name, from_pipe in ("file", False), ("pipe", True), ("table", False):
            keys = [f"{name}-{number}" for number in (0, 1, 2, 3, 1, 4, 5)]
            lines = [b"k,v", *(f"{key},5".encode() for key in keys)] if name == "table" else \
                [b"", *(line("add", key, by=5, min=0) for key in keys)]
            for key in keys[1:4:2]:
                self.client.put(key, b"closed")
            table = ["--key-column=k", "--add=v", "--side=none"] * (name == "table")
            said = self.take(b"\n".join([*lines, b""]), status=1, from_pipe=from_pipe,
                             options=RECOUNT + table)
            self.assertIn("Refused lines: 3 (now 1), 5 (now 2)", said)
            for key in keys[1:4:2]:
                self.client.put(key, b"0")
            self.take(b"", options=re.findall(r"quorate import default (.+)", said)[0].split())
            for last in re.findall(r"whatever follows line (\d+)", said):
                self.take(b"\n".join(lines[int(last):]), options=RECOUNT)
            self.assertEqual([int(self.client.get(key).body) for key in keys],
                             [5 * keys.count(key) for key in keys], name)

    def test_exports_of_other_stores(self):
        pair = {"key": "a", "flags": 0, "value": "/w=="}
        for number, (data, options, value) in enumerate((
                (json.dumps([pair], indent="\t").encode("utf-16"), [], b"\xff"),
                (b'{"header":{},"kvs":[{"key":"YQ==","value":"cmVk"}]}', [], b"red"),
                (b'{"Item":{"k":{"S":"a"}}}\n', ["--key-column=k"], b'{"k":"a"}'),
                (b'a,\\"b\r\n', ["--cassandra", "--columns=k,v"], b'{"v":"\\"b"}'))):
            self.take(data, from_pipe=number % 2, options=[f"--prefix=store-{number}", *options])
            self.assertEqual(self.client.get(f"store-{number}a").body, value)
        self.assertIn("is one JSON document", self.take(b'[\n{"id": 1}\n]\n', status=1))

    def test_moments_as_databases_write_them(self):
        day = time.strftime("%Y-%m-%d", time.gmtime(time.time() + 9 * 86400))
        texts = "10:00:00Z", "11:00:00+01", "11:30:00.000+0130", "10:00:00 UTC"
        self.take(b"\n".join(line("put", text, expires=f"{day} {text}") for text in texts))
        self.assertEqual(self.export("default").count(f"{day}T10:00:00.000Z".encode()), 4)
        self.assertIn("its zone", self.take(line("put", "a", expires=f"{day} 10:00:00"), status=1))

    def test_what_concerns_the_same_key_keeps_its_order(self):
        steps = [line("put", "n", value=str(number)) for number in range(20)]
        self.take(b"\n".join([*steps, line("add", "n", by=5), line("add", "n", by=5)]),
                  options=RECOUNT)
        self.assertEqual(self.client.get("n").body, b"29")
        self.take(b"\n".join(line("append", f"t{number % 2}", value=str(number), ttl="1h")
                             for number in range(20)), "social", options=RECOUNT)
        page = self.client.request("GET", "/v1/timelines/social/t1?level=quorum").json
        self.assertEqual([int(entry["value"]) for entry in page["entries"]],
                         list(range(19, 0, -2)))
        self.assertTrue(all("expires" in entry for entry in page["entries"]))

    def test_deletions_are_complete_before_the_next_line(self):
        """One request deletes only 1,000 elements."""
        self.take(b"\n".join([
            *(line("add-elements", "gone", elements=[f"{part}-{n}" for n in range(250)])
              for part in range(5)),
            line("delete-set", "gone"), line("add-elements", "gone", elements=["new"]),
            line("add", "gone", by=5), line("delete-counter", "gone"), line("add", "gone", by=1),
            *(line("append", "gone", value=value) for value in "ab"),
            line("delete-timeline", "gone", keep=1), line("append", "gone", value="c")]), "social",
            options=RECOUNT)
        left = {kind: self.client.request("GET", f"/v1/{kind}/social/gone?level=quorum").json
                for kind in ("sets", "counters", "timelines")}
        self.assertEqual((left["sets"]["elements"], left["counters"]["value"],
                          [entry["value"] for entry in left["timelines"]["entries"]]),
                         (["new"], 1, ["c", "b"]))

    def test_exported_entries_come_back_after_each_deletion(self):
        path = "/v1/timelines/social/diary"
        self.client.request("POST", path, b"monday")
        lines = b"\n".join(one for one in self.export("social").splitlines() if b'"diary"' in one)
        for _ in range(3):
            self.assertEqual(self.client.request("DELETE", path).json["deleted"], 1)
            for _ in range(2):
                self.take(lines, "social")
                self.assertEqual(len(self.client.request("GET", path).json["entries"]), 1)

    def test_an_earlier_releases_import_of_entries_can_be_repeated(self):
        """It appended them under new ids, with the exported ones as Idempotency-Keys."""
        path, lines = "/v1/timelines/social/moved?level=quorum", []
        for value in "ab":
            name = self.client.request("POST", "/v1/timelines/social/source", b"").json["id"]
            lines.append(line("append", "moved", value=value, **{"idempotency-key": name}))
            self.client.request("POST", path, value.encode(), headers={
                "Content-Type": "application/octet-stream", "Idempotency-Key": f'"{name}"'})
        before = self.client.request("GET", path).json["entries"]
        self.take(b"\n".join(lines), "social")
        self.assertEqual((len(before), self.client.request("GET", path).json["entries"]),
                         (2, before))

    def test_values_end_when_they_did_before(self):
        end = time.strftime("%Y-%m-%dT%H:%M:%S.123Z", time.gmtime(time.time() + 3600))
        self.take(line("put", "ends", value="x", expires=end))
        self.take(line("append", "ends", value="x", expires=end), "social", options=RECOUNT)
        for namespace in "default", "social":
            for _ in range(2):
                lines = self.export(namespace)
                ends = [json.loads(text).get("expires") for text in lines.splitlines()
                        if b'"ends"' in text]
                self.assertEqual(set(ends), {end}, lines)
                self.take(lines, namespace)


if __name__ == "__main__":
    unittest.main()
