"""Transfers that share hot accounts, in Quorate, PostgreSQL and etcd. See README.md.

Exit status: 0, or 1 if a transfer of Quorate failed or its accounts do not add up.
"""
import argparse
import contextlib
import dataclasses
import pathlib
import re
import statistics
import tempfile

import generators
import machine
import postgres
from distance import check_books
from distance_rows import RECORDS, Result, count_failed
from peers import Etcd, program_of
from places import read_balances
from report import blur, markdown_table
from systems import NAMESPACES, prepare, quorate_cluster

CLIENTS = 64
POSTGRES_CLIENTS = (8, CLIENTS)  # The better result counts.
HISTORY = 70  # An old account has had more transfers than its record remembers.


@dataclasses.dataclass(frozen=True)
class Case:
    name: str
    accounts: int = RECORDS
    is_skewed: bool = False
    is_old: bool = False
    is_poor: bool = False  # Many transfers lack the money. Only Quorate runs this case.
    fee: str = ""  # The name of an account that is in every transfer.
    settlement: str = ""  # The same, in place of a customer.

    def options(self, prefix: str) -> list[object]:
        return ["--keys", self.accounts, "--prefix", prefix, "--clients", CLIENTS,
                *(() if self.is_skewed else ("--uniform",)),
                *(("--poor",) if self.is_poor else ()),
                *(("--fee", prefix + self.fee) if self.fee else ()),
                *(("--settlement", prefix + self.settlement) if self.settlement else ())]

    def script(self) -> str:
        """Returns the same transfer for pgbench, whose skew must be above 1."""
        last = self.accounts - 1
        payer = f"random_zipfian(0, {last}, 1.001)" if self.is_skewed else f"random(0, {last})"
        payee = RECORDS if self.settlement else f"(:a + random(1, {last})) % {self.accounts}"
        ids, amounts = (f", {RECORDS + 1}", "-2, 1, 1") if self.fee else ("", "-1, 1")
        return (f"\\set a {payer}\n\\set b {payee}\nselect transfer(gen_random_uuid(), "
                f"array[:a, :b{ids}]::int[], array[{amounts}]);\n")


# The customers' names continue with a digit, which sorts between "-" and "f".
CASES = [Case("random accounts"), Case("old accounts", RECORDS // 32, is_old=True),
         Case("Zipfian payers", is_skewed=True), Case("ten accounts", 10),
         Case("ten accounts with little money", 10, is_poor=True),
         Case("fee account, sorts last", fee="fee"), Case("fee account, sorts first", fee="-fee"),
         Case("settlement and fee", fee="fee", settlement="bank")]


class Proxies:
    """Three nodes, and three proxies that are listed in the map."""
    dialect = "quorate-http2"

    def __init__(self) -> None:
        self.cluster = cluster = quorate_cluster.Cluster(
            proxies=3, namespaces=[{**namespace, "timeout_ms": 1000} for namespace in NAMESPACES])
        cluster.write_map(proxies=[
            {"name": proxy.name, "host": "127.0.0.1", "port": cluster.ports.take()}
            for proxy in cluster.proxies])
        for proxy in cluster.proxies:
            proxy.environment.update(QUORATE_PROXY_NAME=proxy.name)

    def addresses(self) -> list[int]:
        return [proxy.http_port for proxy in self.cluster.proxies]

    def pids(self) -> list[int]:
        return [process.pid for process in self.cluster.processes()]

    def transfer(self, case: Case, prefix: str, seconds: int) -> Result:
        before = machine.cpu_seconds(self.pids())
        result: Result = generators.ycsb(self, "transfer", *case.options(prefix), "--spread",
                                         "--seconds", seconds)
        machine.settle(self.pids())
        used = machine.cpu_seconds(self.pids()) - before
        return {**result, "cpu_us": 1e6 * used / max(result["applied"] + result["conflicts"], 1)}


def age_accounts(ours: Proxies, case: Case, prefix: str) -> list[Result]:
    results: list[Result] = []
    while 2 * sum(one["applied"] for one in results) < HISTORY * case.accounts:
        results.append(ours.transfer(case, prefix, 2))
        if not results[-1]["applied"]:
            raise RuntimeError("no transfer succeeds")
    return results


def measure_case(ours: Proxies, theirs: postgres.Postgres, case: Case, prefix: str,
                 arguments: argparse.Namespace) -> tuple[list[str], str | None]:
    """Returns the case's cells for these two systems, and what is wrong with Quorate's results."""
    earlier = age_accounts(ours, case, prefix) if case.is_old else []
    results, rates = [], []
    # The systems take turns, so that a slow minute hits both.
    for _ in range(arguments.rounds):
        results.append(ours.transfer(case, prefix, arguments.seconds))
        rates.append([0 if case.is_poor else theirs.transfer(case.script(), one, arguments.seconds)
                      for one in POSTGRES_CLIENTS])
    rate, cpu = (statistics.median(one[name] for one in results)
                 for name in ("per_second", "cpu_us"))
    better = max(zip(*rates), key=statistics.median)
    best = statistics.median(better)
    ratio = best and (blur([one["per_second"] for one in results], better) or f"{rate / best:.2f}")
    results += earlier
    fault = check_books(read_balances(ours.addresses()[0], prefix), case.fee and prefix + case.fee,
                        results)
    return ([f"{rate:,.0f}", f"{cpu:,.0f}", *([f"{best:,.0f}", ratio] if best else ["", ""])],
            fault or (f"{count_failed(results)} failed" if count_failed(results) else None))


def main(words: list[str]) -> int:
    parser = argparse.ArgumentParser(prog="run --bank", description=__doc__)
    parser.add_argument("--seconds", type=int, default=2, help="of each measurement (2)")
    parser.add_argument("--rounds", type=int, default=3, help="of Quorate and PostgreSQL (3)")
    parser.add_argument("--only", default="", metavar="REGEX", help="cases in whose name it is")
    parser.add_argument("--folder", type=pathlib.Path, default=pathlib.Path("/var/tmp"),
                        help="on the disk to measure, and open to PostgreSQL's user (/var/tmp)")
    arguments = parser.parse_args(words)
    cases = [case for case in CASES if re.search(arguments.only, case.name)]
    if not cases:
        raise SystemExit(f"--only matches none of: {'; '.join(case.name for case in CASES)}")
    prepare()
    if not postgres.PROGRAMS or not program_of("etcd"):
        raise SystemExit("PostgreSQL or etcd is missing: apt install postgresql etcd-server")
    tempfile.tempdir = str(arguments.folder.resolve())
    lines, faults = [], []
    with contextlib.ExitStack() as stack:
        ours, theirs, etcd = Proxies(), postgres.Postgres(), Etcd()
        stack.callback(theirs.remove)
        stack.callback(etcd.remove)
        stack.enter_context(ours.cluster)
        theirs.start()
        for number, case in enumerate(cases):
            cells, fault = measure_case(ours, theirs, case, f"case{number}.", arguments)
            lines.append([case.name, *cells])
            faults += [f"{case.name}: {fault}"] if fault else []
        # It comes last, because it stays busy for a while after its conflicts.
        etcd.start()
        for number, case in enumerate(cases):
            lines[number].append("" if case.is_poor else "{per_second:,.0f}".format(
                **generators.ycsb(etcd, "transfer", *case.options(f"case{number}."), "--seconds",
                                  arguments.seconds)))
    print(markdown_table(["per second", "Quorate", "its CPU µs", "PostgreSQL", "ratio", "etcd"],
                         lines, True))
    for fault in faults:
        print(f"FAULT: {fault}")
    return 1 if faults else 0
