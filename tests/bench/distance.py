"""Measures Quorate and etcd in three regions or zones, beside the physical limit. See README.md.

The tables go to standard output, as Markdown. Exit status: 0, or 1 if a system did not start, a
request failed, or the accounts do not add up.
"""
import argparse
import concurrent.futures
import contextlib
import json
import os
import pathlib
import re
import signal
import statistics
import sys
import tempfile
import time
import typing

import generators
import machine
import report
from distance_rows import (LAYOUTS, RECORDS, ROWS, Layout, Result, Results, Row, count_failed,
                           make_comparison, make_levels_table)
from peers import program_of
from places import PLACES, Network, SpreadEtcd, SpreadQuorate
from systems import BIN, HERE, ROOT, prepare

NEW_KEYS = 1000000  # No measurement gets through so many.
LEVELS_PAGE, BENCHMARK_PAGE = ROOT / "deploy/docs/reference/zones.md", HERE / "README.md"
Spread: typing.TypeAlias = SpreadQuorate | SpreadEtcd


def measure_sync(folder: str) -> float:
    """Returns the median of the milliseconds that it takes to append a record and sync it."""
    times = []
    with tempfile.TemporaryFile(dir=folder, buffering=0) as file:
        for _ in range(200):
            start = time.perf_counter()
            file.write(bytes(1024))
            os.fdatasync(file.fileno())
            times.append(1000 * (time.perf_counter() - start))
    return statistics.median(times)


def check_books(balances: dict[str, int], fee: str, results: list[Result]) -> str | None:
    """Returns what is wrong with accounts that all began at 0, or None. A transfer that failed
    may have taken effect."""
    applied = sum(result["applied"] for result in results)
    if sum(balances.values()) != 0:
        return f"the accounts add up to {sum(balances.values())}, not to 0"
    if applied and not balances:
        return f"there are no accounts after {applied} transfers"
    if fee and not applied <= balances.get(fee, 0) <= applied + count_failed(results):
        return f"the fee account has {balances.get(fee, 0)} after {applied} transfers"
    return None


class Run:
    def __init__(self, network: Network, layout: Layout, seconds: int | None) -> None:
        self.network, self.layout, self.seconds = network, layout, seconds
        self.results: Results = {}
        self.faults: list[str] = []
        self.others: list[float] = []  # Other processes took this share of the cores, by row.

    def generate(self, system: Spread, place: int, *options: object) -> Result:
        self.network.enter(place)
        return generators.with_rate(json.loads(generators.run_tool(
            [BIN / "quorate-bench-ycsb", "--system", system.dialect, "--port", system.ports[place],
             *options])))

    def fill_records(self, system: Spread) -> None:
        """This is not measured, so it may try again after a slow moment of the machine."""
        for _ in range(3):
            result = self.generate(system, 0, "--workload", "fill", "--keys", RECORDS,
                                   "--clients", 128)
            if result["requests"] == RECORDS:
                return
        raise RuntimeError(f"{result['failed']} records could not be written; the last status was "
                           f"{result['failed_status']}")

    def load_place(self, system: Spread, row: Row, place: int) -> Result:
        prefix = f"row{ROWS.index(row)}."
        keys = {"records": ("--keys", row.count),
                "new": ("--keys", NEW_KEYS, "--sequential", "--prefix", prefix + PLACES[place]),
                "shared": ("--keys", row.count, "--prefix", prefix)}[row.keys]
        clients, seconds = 1, self.layout.alone_seconds
        if row.clients > 1:
            clients, seconds = len(range(place, row.clients, len(PLACES))), self.layout.many_seconds
        return self.generate(
            system, place, "--workload", row.workload, "--level", row.level, *keys, *row.options,
            *(("--fee", prefix + row.fee) if row.fee else ()),
            "--clients", clients,
            "--seconds", self.seconds or seconds, "--ramp", self.layout.ramp_ms)

    def measure_row(self, system: Spread, row: Row) -> None:
        machine.settle(system.pids(), 2)
        watch = machine.Watch([*system.pids(), self.network.wire.pid])
        results: list[Result] = []
        with concurrent.futures.ThreadPoolExecutor(len(PLACES)) as pool:
            for turn in self.layout.turns if row.clients == 1 else [tuple(range(len(PLACES)))]:
                results += pool.map(lambda place: self.load_place(system, row, place), turn)
        self.results[row, system.name] = results
        self.others.append(watch.result()["others"])
        name = f"{system.name}: {row.name}"
        print(f"{name}:", ", ".join(f"{result['per_second']:,.0f}/s in {result['p50_us']:,} µs"
                                    for result in results), file=sys.stderr)
        if count_failed(results):
            statuses = sorted({result["failed_status"] for result in results if result["failed"]})
            self.faults.append(f"{name}: {count_failed(results)} requests failed or had wrong "
                               f"answers; the last statuses were {statuses}")
        elif not any(result["requests"] for result in results):
            self.faults.append(f"{name}: no request was answered")
        if row.workload == "transfer":
            prefix = f"row{ROWS.index(row)}."
            if fault := check_books(system.balances(prefix), row.fee and prefix + row.fee, results):
                self.faults.append(f"{name}: {fault}")

    def measure_system(self, system: Spread, rows: list[Row]) -> None:
        """A fault ends the measurements of this system, but keeps the results so far."""
        try:
            with contextlib.closing(system):
                system.start()
                if any(row.keys == "records" for row in rows):
                    self.fill_records(system)
                for row in rows:
                    self.measure_row(system, row)
        except (AssertionError, OSError, RuntimeError) as error:
            self.faults.append(f"{system.name}: {error}")


def parse_arguments(words: list[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="run --distance", description=__doc__)
    parser.add_argument("layout", nargs="?", choices=LAYOUTS, default="regions",
                        help="regions are 30, 60 and 70 ms apart, zones 1 ms (regions)")
    parser.add_argument("--only", metavar="REGEX", default="", help="rows whose name matches")
    parser.add_argument("--list", action="store_true", help="print the rows and stop")
    parser.add_argument("--no-etcd", action="store_true", help="measure only Quorate")
    parser.add_argument("--seconds", type=int, help="of each measurement (1 to 4, by row)")
    parser.add_argument("--timeout-ms", type=int, default=1000, help="of the namespaces (1000)")
    parser.add_argument("--report", action="store_true",
                        help="also write the tables into README.md and "
                             "deploy/docs/reference/zones.md")
    parser.add_argument("--folder", type=pathlib.Path, default=ROOT / "build",
                        help="on the disk to measure (build)")
    arguments = parser.parse_args(words)
    try:
        arguments.rows = [row for row in ROWS if re.search(arguments.only, row.name)]
    except re.error as error:
        parser.error(f"--only is not a regular expression: {error}")
    if not arguments.rows:
        parser.error("no row is selected: --list shows their names")
    if arguments.report and (arguments.rows != ROWS or arguments.no_etcd):
        parser.error("--report replaces whole tables, so it needs all rows and etcd")
    return arguments


def describe_run(run: Run, has_etcd: bool, sync_ms: float) -> str:
    return (f"{machine.describe(*['etcd'] * has_etcd)} A sync took {sync_ms:.2f} ms, and other "
            f"processes took {100 * statistics.mean(run.others or [0]):.0f} % of the machine.")


def main(words: list[str]) -> int:
    arguments = parse_arguments(words)
    if arguments.list:
        print("\n".join(row.name for row in arguments.rows))
        return 0
    prepare()
    etcd_rows = [row for row in arguments.rows if row.has_etcd and not arguments.no_etcd]
    if etcd_rows and not program_of("etcd"):
        raise SystemExit("etcd is not on the PATH: install it, or use --no-etcd")
    layout = LAYOUTS[arguments.layout]
    arguments.folder.mkdir(exist_ok=True)
    # The signal becomes an exception, so that the folder is removed.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(128 + signal.SIGTERM))
    with tempfile.TemporaryDirectory(prefix="bench-", dir=arguments.folder.resolve()) as folder, \
            contextlib.closing(Network(layout.round_trips, layout.mtu)) as network:
        tempfile.tempdir = folder
        sync_ms = measure_sync(folder)
        run = Run(network, layout, arguments.seconds)
        run.measure_system(SpreadQuorate(network, arguments.timeout_ms), arguments.rows)
        if etcd_rows:
            run.measure_system(SpreadEtcd(network), etcd_rows)
    pages = {LEVELS_PAGE: make_levels_table(run.results),
             BENCHMARK_PAGE: "\n\n".join([describe_run(run, bool(etcd_rows), sync_ms),
                                          make_comparison(run.results, layout, sync_ms)])}
    print("\n\n".join(filter(None, pages.values())))
    if arguments.report:
        for page, text in pages.items():
            report.publish(page, arguments.layout, text)
    for fault in run.faults:
        print(f"FAULT: {fault}", file=sys.stderr)
    return 1 if run.faults else 0
