#!/usr/bin/env python3
"""The parts of the benchmark that need no system to be measured."""
import argparse
import contextlib
import importlib.machinery
import importlib.util
import io
import pathlib
import subprocess
import sys
import tempfile
import unittest
import unittest.mock

sys.dont_write_bytecode = True
import distance  # noqa: E402
import distance_rows  # noqa: E402
import generators  # noqa: E402
import instructions  # noqa: E402
import report  # noqa: E402
import ycsb_rows  # noqa: E402
from rows import PEERS, SYSTEMS, Row, all_rows  # noqa: E402
from systems import HERE, LAST, http_request, write_requests  # noqa: E402

RUN = pathlib.Path(__file__).with_name("run")
_loader = importlib.machinery.SourceFileLoader("run", str(RUN))
COMMAND = importlib.util.module_from_spec(importlib.util.spec_from_loader("run", _loader))
_loader.exec_module(COMMAND)


def run_of(row, rate, p99=1000, **more):
    return {"row": row, "group": "levels", "per_second": rate, "p50_us": 500, "p99_us": p99,
            "p999_us": 2 * p99,
            "refused": 0, "broken": 0, "loaded": False, "system_cpu": 1, **more}


class Generators(unittest.TestCase):
    def test_percentile_is_by_rank(self):
        numbers = list(range(1, 101))
        self.assertEqual(generators.percentile(numbers, 0.5), 51)
        self.assertEqual(generators.percentile(numbers, 0.99), 100)
        self.assertEqual(generators.percentile([7], 0.999), 7)

    def test_requests_are_framed(self):
        with tempfile.TemporaryDirectory() as folder:
            path = write_requests(pathlib.Path(folder, "f"), [b"ab\n", b""])
            self.assertEqual(path.read_bytes(), b"3\nab\n0\n")

    def test_requests_have_lengths(self):
        self.assertEqual(http_request("PUT", "/k", b"abc", ["A: b"]),
                         b"PUT /k HTTP/1.1\r\nHost: x\r\nA: b\r\nContent-Length: 3\r\n\r\nabc")
        self.assertNotIn(b"Length", http_request("GET", "/k"))


class Rows(unittest.TestCase):
    def test_every_row_has_its_own_name_a_system_and_a_table(self):
        rows = all_rows(100000)
        ids = [row.id for row in rows]
        self.assertEqual(len(ids), len(set(ids)))
        for row in rows:
            self.assertIn(row.system, SYSTEMS)
            self.assertIn(row.group, report.GROUPS)
        self.assertLessEqual(set(PEERS), set(SYSTEMS))

    def test_systems_take_turns_and_members_fail_last(self):
        chosen = COMMAND.selected(argparse.Namespace(
            keys=1, peers="etcd", only="YCSB A, strong$|is killed"))
        turns = COMMAND.turns([row for rows in chosen.values() for row in rows], 5)
        self.assertEqual([(row.system, row.group, *rest) for row, *rest in turns], [
            ("quorate", "ycsb", 2, False), ("etcd", "ycsb", 2, False),
            ("quorate", "ycsb", 3, True), ("etcd", "ycsb", 3, True),
            ("quorate", "pauses", 5, True), ("etcd", "pauses", 5, True)])


class Report(unittest.TestCase):
    def setUp(self):
        self.results = report.Results()
        for rate in (100, 300, 200):
            self.results.add(run_of("quorate: strong PUT", rate))
        self.results.add(run_of("etcd: put", 40, 4000, loaded=True, refused=2))

    def test_medians(self):
        self.assertEqual(self.results.median("quorate: strong PUT", "per_second"), 200)

    def test_tables_mark_what_was_wrong(self):
        text = report.as_text(self.results, "")
        self.assertRegex(text, r"quorate: strong PUT +200 +100% +5000\.0 +0\.50 +1\.00 +2\.00 +0\n")
        self.assertRegex(text, r"etcd: put +40 .* 2  loaded$")

    def test_a_statement_is_compared_with_the_cheaper_row_of_postgres(self):
        for row, rate in (("quorate, cached: statement", 300), ("postgres: statement, 8", 400),
                          ("postgres: statement, 64", 200)):
            self.results.add({**run_of(row, rate), "group": "statements"})
        self.assertEqual([self.results.cells(row)[-1] for row in self.results.groups["statements"]],
                         ["0.75 of PostgreSQL", "", ""])

    def test_turns_make_one_measurement(self):
        whole = report.joined([run_of("", 100, 1000, lost=1), run_of("", 200, 9000, lost=2),
                               run_of("", 600, 2000, lost=0, loaded=True)])
        self.assertEqual([whole[name] for name in ("per_second", "p99_us", "lost", "loaded")],
                         [300, 2000, 3, True])

    def test_markdown_replaces_what_is_between_the_markers(self):
        old = f"before\n{report.BEGIN}\nold\n{report.END}\nafter\n"
        new = report.replace_between(old, report.as_markdown(self.results, "Measured."))
        self.assertTrue(new.startswith(f"before\n{report.BEGIN}\n\nMeasured."))
        self.assertTrue(new.endswith(f"loaded |\n\n{report.END}\nafter\n"))
        self.assertNotIn("old", new)
        self.assertEqual(report.replace_between(new, "x").count("x"), 1)

    def test_each_report_has_its_place(self):
        for page, names in (("README.md", ("results", "statements", "bank")),
                            ("feed.md", ("feed",)), ("libraries.md", ("libraries",))):
            for name in names:
                self.assertIn("new table",
                              report.replace_between((HERE / page).read_text(), "new table", name))

    def test_the_page_shows_bad_answers_and_only_this_release(self):
        self.results.add(run_of(f"{LAST}: strong PUT", 1))
        text = report.as_markdown(self.results, "")
        self.assertIn("| etcd: put | 40 | 0% | 25000.0 | 0.50 | 4.00 | 2 bad loaded |", text)
        self.assertNotIn(LAST, text)

    def test_markdown_has_as_many_cells_as_its_head(self):
        lines = report.markdown_table(report.HEAD, [self.results.cells("etcd: put")]).split("\n")
        self.assertEqual({line.count("|") for line in lines}, {len(report.HEAD) + 1})


def place_of(ms, **more):
    return {"requests": 9, "per_second": 100, "p50_us": 1000 * ms, "p99_us": 2000 * ms,
            "applied": 10, "failed": 0, "wrong": 0, "lost": 0, **more}


class Distance(unittest.TestCase):
    ROWS = {row.name: row for row in distance_rows.ROWS}
    REGIONS = distance_rows.LAYOUTS["regions"]

    def test_the_limit_depends_on_level_and_place(self):
        for name, limits in (("GET session", [0, 0, 0]), ("PUT eventual", [1, 1, 1]),
                             ("GET quorum", [30, 30, 60]), ("PUT strong", [31, 31, 61]),
                             ("PUT all", [61, 71, 71])):
            self.assertEqual([distance_rows.find_limit(self.ROWS[name], self.REGIONS, place, 1)
                              for place in range(3)], limits, name)

    def test_tables_show_the_worst_place_and_failures(self):
        results = {
            (self.ROWS["PUT strong"], "Quorate"): [place_of(31), place_of(62), place_of(61)],
            (self.ROWS["PUT strong"], "etcd"): [place_of(32), place_of(0, requests=0), place_of(9)],
            (self.ROWS["with a fee account"], "Quorate"): [place_of(5, failed=2),
                                                           place_of(7, lost=1)]}
        text = distance_rows.make_comparison(results, self.REGIONS, 1)
        self.assertIn("| PUT strong | 31/31/61 | 31/62/61 | 2.00 | 32/none/9.0 |", text)
        self.assertIn("| with a fee account | 200 (3 failed) | 14 |", text)
        self.assertIn("| `strong` |  | 31/62/61 |", distance_rows.make_levels_table(results))

    def test_accounts_must_add_up(self):
        def check(balances, failed=0):
            return distance.check_books(balances, "fee", [place_of(1, failed=failed)])

        self.assertIsNone(check({"a": -10, "fee": 10}))
        self.assertIsNone(check({"a": -11, "fee": 11}, failed=1))
        self.assertIn("add up to 1,", check({"a": -9, "fee": 10}))
        self.assertIn("fee account has 11", check({"a": -11, "fee": 11}))
        self.assertIn("fee account has 9", check({"a": -9, "fee": 9}, failed=1))
        self.assertIn("no accounts", check({}))

    def test_both_pages_have_a_place_for_each_layout(self):
        for page in (distance.LEVELS_PAGE, distance.BENCHMARK_PAGE):
            for name in distance_rows.LAYOUTS:
                self.assertIn("new table",
                              report.replace_between(page.read_text(), "new table", name))


class Faults(unittest.TestCase):
    """What ends a run with 1."""

    def faults_of(self, **result):
        def run(_):
            if result.get("fails"):
                raise RuntimeError("it fails")
            return {"per_second": 1, "requests": 1, "refused": 0, "broken": 0, **result}

        system = unittest.mock.Mock(pids=list)
        options = argparse.Namespace(seconds=1, rounds=1, keys=1)
        measured = COMMAND.Run(options, pathlib.Path("nowhere"))
        with contextlib.redirect_stdout(io.StringIO()), \
                unittest.mock.patch.dict(SYSTEMS, {"redis": lambda name: system}):
            measured.measure_all({"redis": [Row("redis", "row", "pauses", run)]})
        return measured.faults

    def test_answers_that_must_not_be(self):
        self.assertEqual(self.faults_of(), [])
        self.assertEqual(len(self.faults_of(refused=1)), 1)
        self.assertEqual(len(self.faults_of(broken=1)), 1)
        self.assertEqual(len(self.faults_of(requests=0)), 1)
        self.assertEqual(len(self.faults_of(fails=True)), 1)

    def test_a_level_is_held_to_its_own_promises(self):
        found = {"writes": {"p99_us": 1}, "failed": 0, "wrong": 1, "stale": 10, "lost": 100}
        self.assertEqual([ycsb_rows.judged(found, level)["refused"]
                          for level in ("strong", "eventual")], [111, 1])

    def test_what_the_hypervisor_disturbed_is_repeated_unless_it_was_wrong(self):
        def kept(*runs):
            measured = COMMAND.Run(None, None)
            answers = [{"steal": steal, "refused": refused, "broken": 0} for steal, refused in runs]
            with contextlib.redirect_stdout(io.StringIO()), \
                    unittest.mock.patch.object(measured, "measure_once", side_effect=answers):
                return answers.index(measured.measure_undisturbed(Row("", "", "", None), None, 1))

        self.assertEqual(kept((0.01, 0)), 0)
        self.assertEqual(kept((0.3, 0), (0.01, 0)), 1)
        self.assertEqual(kept((0.3, 0), (0.1, 0), (0.2, 0)), 1)
        self.assertEqual(kept((0.1, 0), (0.3, 1)), 1)

    def test_a_peer_that_is_not_installed_is_left_out(self):
        with contextlib.redirect_stdout(io.StringIO()) as said, \
                unittest.mock.patch.dict("os.environ", PATH=""):
            self.assertEqual(COMMAND.installed({"quorate": 1, "mongodb": 2}), {"quorate": 1})
        self.assertEqual(said.getvalue(), "mongodb is left out: mongod is not on the PATH\n")

    def test_a_system_that_does_not_start_is_tried_once(self):
        options = argparse.Namespace(seconds=1, rounds=3, keys=1)
        measured = COMMAND.Run(options, pathlib.Path("nowhere"))
        with contextlib.redirect_stdout(io.StringIO()), \
                unittest.mock.patch.dict(SYSTEMS, {"redis": lambda name: 1 / 0}):
            measured.measure_all({"redis": [Row("redis", "row", "levels", None)]})
        self.assertEqual(measured.faults, ["redis failed: ZeroDivisionError: division by zero"])


class InstructionParts(unittest.TestCase):
    """Names are in a dump once, later their numbers stand for them."""

    DUMP = """
ob=(1) /usr/bin/quorate-node
fn=(1) main
16 100
cfn=(2) step
calls=1 20
16 40
cob=(2) /usr/lib/librocksdb.so.7
cfn=(3) rocksdb_get
calls=3 0
+1 1000
cob=(3) /usr/lib/libc.so.6
cfn=(4) memcmp
calls=5 0
* 50

fn=(2)
20 40

ob=(2)
fn=(3)
0 700
cob=(3)
cfn=(4)
calls=9 0
0 300

ob=(3)
fn=(4)
0 350
totals: 1190
"""

    def test_rocksdb_and_what_it_calls_are_not_the_programs(self):
        parts = instructions.parts(self.DUMP)
        self.assertEqual(parts, {"all": 1190, "program": 190, "asks": 3, "without": 0})

    def test_a_function_is_counted_with_what_it_calls(self):
        self.assertEqual(instructions.parts(self.DUMP, "rocksdb_get")["without"], 1000)


class CommandLine(unittest.TestCase):
    def test_list(self):
        def listed(*options):
            return subprocess.run([RUN, "--list", *options], capture_output=True, text=True,
                                  check=True).stdout.splitlines()

        self.assertEqual(listed("--only", "^quorate: strong GET$"),
                         ["levels      quorate: strong GET"])
        self.assertFalse([line for line in listed("--peers", "redis") if "etcd" in line])


if __name__ == "__main__":
    unittest.main()
