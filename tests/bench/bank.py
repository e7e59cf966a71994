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
# A record remembers ten transfers, and older ones become notes. Nearly every account has had
# more than ten once the average is this.
HISTORY = 24
# In place of a day and of ten minutes, notes are kept so long, and collected so often.
NOTE_SECONDS = 20


@dataclasses.dataclass(frozen=True)
class Case:
    name: str
    accounts: int = RECORDS
    is_skewed: bool = False
    is_old: bool = False
    deletes_notes: bool = False
    is_poor: bool = False  # Many transfers lack the money.
    fee: str = ""  # The name of an account that is in every transfer.
    settlement: str = ""  # The same, in place of a customer.

    @property
    def is_for_quorate_only(self) -> bool:
        return self.is_poor or self.deletes_notes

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
CASES = [Case("old accounts", is_old=True),
         Case("old accounts, a day later", is_old=True, deletes_notes=True),
         Case("new accounts"), Case("312 old accounts", 312, is_old=True),
         Case("Zipfian payers", is_skewed=True), Case("ten accounts", 10),
         Case("ten accounts with little money", 10, is_poor=True),
         Case("fee account, sorts last", fee="fee"), Case("fee account, sorts first", fee="-fee"),
         Case("settlement and fee", fee="fee", settlement="bank")]


class Proxies:
    """Three machines, each with a node and a proxy that is listed in the map."""
    dialect = "quorate-http2"

    def __init__(self, deletes_notes: bool = False) -> None:
        retention = {"idempotency_retention": NOTE_SECONDS // 4} if deletes_notes else {}
        self.cluster = cluster = quorate_cluster.Cluster(
            proxies=3, environment={"QUORATE_NODE_MEMORY_BYTES": "auto"},
            namespaces=[{**namespace, "timeout_ms": 1000,
                         **(retention if namespace["name"] == "bank" else {})}
                        for namespace in NAMESPACES],
            node_settings=f"delete_grace_ms = {1000 * NOTE_SECONDS}; collect_every_ms = "
            f"{1000 * NOTE_SECONDS}; allow_short_delete_grace = true;" if deletes_notes else "")
        cluster.write_map(proxies=[
            {"name": proxy.name, "host": "127.0.0.1", "port": cluster.ports.take()}
            for proxy in cluster.proxies])
        for proxy in cluster.proxies:
            proxy.environment.update(QUORATE_PROXY_NAME=proxy.name)

    def addresses(self) -> list[int]:
        return [proxy.http_port for proxy in self.cluster.proxies]

    def cpu_seconds(self) -> list[float]:
        return [machine.cpu_seconds([node.pid, proxy.pid])
                for node, proxy in zip(self.cluster.nodes, self.cluster.proxies)]

    def count_collected(self) -> float:
        return float(self.cluster.nodes[0].metric("quorate_node_collected_total"))

    def transfer(self, case: Case, prefix: str, seconds: int) -> Result:
        before, collected = self.cpu_seconds(), self.count_collected()
        result: Result = generators.ycsb(self, "transfer", *case.options(prefix), "--spread",
                                         "--seconds", seconds)
        if not case.deletes_notes:  # Such a cluster stays busy with the notes of this turn.
            machine.settle([process.pid for process in self.cluster.processes()])
        count = max(result["applied"] + result["conflicts"], 1)
        return {**result, **costs(before, self.cpu_seconds(), count),
                "collected": (self.count_collected() - collected) / count}


def costs(before: list[float], after: list[float], count: float) -> dict[str, float]:
    """Turns each machine's processor seconds into microseconds for one transfer."""
    used = [1e6 * (end - start) / count for start, end in zip(before, after)]
    return {"cpu_us": sum(used), "busiest_us": max(used)}


def transfer_in_postgres(theirs: postgres.Postgres, case: Case, clients: int,
                         seconds: int) -> dict[str, float]:
    before = theirs.cpu_seconds()
    rate = theirs.transfer(case.script(), clients, seconds)
    return {"per_second": rate, **costs(before, theirs.cpu_seconds(), max(rate * seconds, 1))}


def age_accounts(ours: Proxies, case: Case, prefix: str) -> list[Result]:
    results: list[Result] = []
    while 2 * sum(one["applied"] for one in results) < HISTORY * case.accounts:
        results.append(ours.transfer(case, prefix, 1 + case.accounts // 2000))
        if not results[-1]["applied"]:
            raise RuntimeError("no transfer succeeds")
    if case.deletes_notes:  # After this, notes are deleted as fast as they are written.
        results.append(ours.transfer(case, prefix, 3 * NOTE_SECONDS))
    return results


def median_of(results: list[Result], name: str) -> float:
    return float(statistics.median(one[name] for one in results))


def cost_cells(results: list[Result]) -> list[str]:
    return [f"{median_of(results, name):,.0f}" for name in ("per_second", "cpu_us", "busiest_us")]


def measure_turns(ours: Proxies, theirs: postgres.Postgres, case: Case, prefix: str,
                  arguments: argparse.Namespace) -> tuple[list[Result], list[Result]]:
    """Returns the results of Quorate, and those of PostgreSQL's better number of clients."""
    results: list[Result] = []
    by_clients: list[list[Result]] = [[] for _ in POSTGRES_CLIENTS]
    for _ in range(arguments.rounds):
        results.append(ours.transfer(case, prefix,
                                     NOTE_SECONDS if case.deletes_notes else arguments.seconds))
        # The systems take turns, so that a slow minute hits both. But notes have to be written
        # without a pause, or some would be deleted unmeasured, and beside PostgreSQL.
        if case.is_for_quorate_only:
            continue
        for clients, found in zip(POSTGRES_CLIENTS, by_clients):
            found.append(transfer_in_postgres(theirs, case, clients, arguments.seconds))
    return results, max(by_clients, key=lambda found: sum(one["per_second"] for one in found))


def measure_case(ours: Proxies, theirs: postgres.Postgres, case: Case, prefix: str,
                 arguments: argparse.Namespace) -> tuple[list[str], str | None]:
    """Returns the case's cells for these two systems, and what is wrong with Quorate's results."""
    earlier = age_accounts(ours, case, prefix) if case.is_old else []
    results, others = measure_turns(ours, theirs, case, prefix, arguments)
    cells = [*cost_cells(results), f"{median_of(results, 'p99_us') / 1000:.0f}"]
    if others:
        rates = [[one["per_second"] for one in side] for side in (results, others)]
        cells += [*cost_cells(others), blur(*rates) or
                  f"{statistics.median(rates[0]) / max(statistics.median(rates[1]), 1):.2f}"]
    else:
        cells += [""] * 4
    failed = count_failed(results + earlier)
    fault = check_books(read_balances(ours.addresses()[0], prefix), case.fee and prefix + case.fee,
                        results + earlier)
    if case.deletes_notes:
        collected = median_of(results, "collected")
        print(f"{case.name}: a node deleted {collected:.1f} notes for each transfer")
        fault = fault or (None if collected else "no note was deleted")
    return cells, fault or (f"{failed} failed" if failed else None)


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
        theirs, etcd = postgres.Postgres(), Etcd()
        stack.callback(theirs.remove)
        stack.callback(etcd.remove)
        theirs.start()
        for case in cases:
            ours = Proxies(case.deletes_notes)
            with ours.cluster:
                cells, fault = measure_case(ours, theirs, case, "case.", arguments)
            lines.append([case.name, *cells])
            faults += [f"{case.name}: {fault}"] if fault else []
        # It comes last, because it stays busy for a while after its conflicts.
        etcd.start()
        for number, case in enumerate(cases):
            lines[number].append("" if case.is_for_quorate_only else "{per_second:,.0f}".format(
                **generators.ycsb(etcd, "transfer", *case.options(f"case{number}."), "--seconds",
                                  arguments.seconds)))
    print(markdown_table(["per second", "Quorate", "CPU µs", "busiest", "p99 ms", "PostgreSQL",
                          "CPU µs", "busiest", "ratio", "etcd"], lines, True))
    for fault in faults:
        print(f"FAULT: {fault}")
    return 1 if faults else 0
