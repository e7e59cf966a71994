"""Transfers that share hot accounts, in Quorate, PostgreSQL and etcd. See README.md.

Exit status: 0, or 1 if a transfer of Quorate failed or its accounts do not add up.
"""
import argparse
import contextlib
import dataclasses
import pathlib
import tempfile

import generators
import postgres
from distance import check_books
from distance_rows import RECORDS, Result, count_failed
from peers import Etcd, program_of
from places import read_balances
from report import markdown_table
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
    fee: str = ""  # The name of an account that is in every transfer.
    settlement: str = ""  # The same, in place of a customer.

    def options(self, prefix: str) -> list[object]:
        return ["--keys", self.accounts, "--prefix", prefix, "--clients", CLIENTS,
                *(() if self.is_skewed else ("--uniform",)),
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


def run_case(system: Proxies | Etcd, case: Case, prefix: str, seconds: int) -> list[Result]:
    """Returns the results of all runs on the case's accounts. The last is the measurement."""
    options = case.options(prefix)
    results: list[Result] = []
    while case.is_old and 2 * sum(one["applied"] for one in results) < HISTORY * case.accounts:
        results.append(generators.ycsb(system, "transfer", *options, "--seconds", 1))
        if not results[-1]["applied"]:
            raise RuntimeError("no transfer succeeds")
    return [*results, generators.ycsb(system, "transfer", *options, "--seconds", seconds)]


def main(words: list[str]) -> int:
    parser = argparse.ArgumentParser(prog="run --bank", description=__doc__)
    parser.add_argument("--seconds", type=int, default=3, help="of each measurement (3)")
    parser.add_argument("--folder", type=pathlib.Path, default=pathlib.Path("/var/tmp"),
                        help="on the disk to measure, and open to PostgreSQL's user (/var/tmp)")
    arguments = parser.parse_args(words)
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
        etcd.start()
        # The systems take turns within each case, so that a slow minute hits all of them.
        for number, case in enumerate(CASES):
            prefix = f"case{number}."
            results = run_case(ours, case, prefix, arguments.seconds)
            fault = check_books(read_balances(ours.addresses()[0], prefix),
                                case.fee and prefix + case.fee, results)
            if fault or count_failed(results):
                faults.append(f"{case.name}: {fault or f'{count_failed(results)} failed'}")
            rate = results[-1]["per_second"]
            best = max(theirs.transfer(case.script(), clients, arguments.seconds)
                       for clients in POSTGRES_CLIENTS)
            slow = run_case(etcd, dataclasses.replace(case, is_old=False), prefix,
                            arguments.seconds)
            lines.append([case.name, f"{rate:,.0f}", f"{best:,.0f}", f"{rate / max(best, 1):.2f}",
                          f"{slow[-1]['per_second']:,.0f}"])
    print(markdown_table(["per second", "Quorate", "PostgreSQL", "ratio", "etcd"], lines, True))
    for fault in faults:
        print(f"FAULT: {fault}")
    return 1 if faults else 0
