"""Transfers and payments with ledgers, in Quorate and PostgreSQL. See README.md.

Exit status: 0, or 1 if a transfer of Quorate failed or its accounts do not add up.
"""
import argparse
import concurrent.futures
import contextlib
import dataclasses
import json
import mmap
import pathlib
import re
import statistics
import tempfile
import time
import urllib.request

import generators
import machine
import postgres
from distance import check_books
from distance_rows import RECORDS, Result, count_failed
from places import read_balances
from report import markdown_table, publish
from systems import BIN, HERE, fill, http_request, namespaces, prepare, quorate_cluster

CLIENTS = 64
POSTGRES_CLIENTS = (8, CLIENTS)  # The better result counts.
# Nearly every account has outgrown its ring once it has had this many transfers on average.
HISTORY = 24
# That history is made in so many turns, which are a day in the row that deletes notes. With a turn
# this long, the notes of one turn come due at the start of each turn of the second day.
TURNS_A_DAY, TURN_SECONDS = 8, 190 * 60
# The default is 1,024 partitions, each of which is collected every ten minutes. With fewer, a
# turn of some seconds still gives each collection several hundred notes to delete.
PARTITIONS_A_DAY_LATER = 64
# Each is collected once in a turn. A node waits up to half as long again for its next collection.
COLLECT_SECONDS = 14
ENGINE_COUNTS = ("rows", "lookups", "bytes")  # These follow the clock in bank_preload.c's page.
OURS, OTHER = "Quorate", "--against"
PREFIX = "case."
LEDGER, JOURNAL = "account/", "journal"
OPENING_BALANCE = 10**9


@dataclasses.dataclass(frozen=True)
class Case:
    name: str
    accounts: int = RECORDS
    is_skewed: bool = False
    is_old: bool = False
    deletes_notes: bool = False
    fee: str = ""  # The name of an account that is in every transfer.
    is_payment: bool = False  # It books into ledgers.
    has_journal: bool = False

    def ledgers(self) -> list[str]:
        return [f"{LEDGER}{number:08}" for number in range(self.accounts)]

    @property
    def turn(self) -> int:
        """Returns the number of transfers in one turn of the history."""
        return HISTORY * self.accounts // 2 // TURNS_A_DAY

    def options(self) -> list[object]:
        return ["pay" if self.is_payment else "transfer", "--keys", self.accounts,
                "--prefix", LEDGER if self.is_payment else PREFIX, "--clients", CLIENTS,
                *(() if self.is_skewed else ("--uniform",)),
                *(("--fee", PREFIX + self.fee) if self.fee else ()),
                *(("--journal", JOURNAL) if self.has_journal else ())]

    def script(self) -> str:
        """Returns the same transfer for pgbench, whose skew must be above 1."""
        last = self.accounts - 1
        payer = f"random_zipfian(0, {last}, 1.001)" if self.is_skewed else f"random(0, {last})"
        payee = f"(:a + random(1, {last})) % {self.accounts}"
        ids, amounts = (f", {RECORDS + 1}", "-2, 1, 1") if self.fee else ("", "-1, 1")
        call = f"pay(replace(gen_random_uuid()::text, '-', ''), :a, :b, 1, {self.has_journal})" \
            if self.is_payment else \
            f"transfer(gen_random_uuid(), array[:a, :b{ids}]::int[], array[{amounts}])"
        return f"\\set a {payer}\n\\set b {payee}\nselect {call};\n"


CASES = [Case("a payment with a journal", is_old=True, is_payment=True, has_journal=True),
         Case("a payment", is_old=True, is_payment=True),
         Case("a payment among ten accounts", 10, is_payment=True),
         Case("old accounts", is_old=True),
         Case("old accounts, a day later", is_old=True, deletes_notes=True),
         Case("new accounts"), Case("Zipfian payers", is_skewed=True), Case("ten accounts", 10),
         Case("a fee account in every transfer", fee="fee")]


class Proxies:
    """Three machines, each with a node and a proxy that is listed in the map."""
    dialect = "quorate-http2"

    def __init__(self, case: Case, programs: pathlib.Path) -> None:
        self.case, self.results, self.ended = case, list[Result](), 0.0
        self.cluster = cluster = quorate_cluster.Cluster(
            proxies=3, programs=programs,
            namespaces=[{**namespace, "timeout_ms": 1000} for namespace in namespaces(False)],
            node_settings=f"collect_every_ms = {COLLECT_SECONDS}000;" if case.deletes_notes else "")
        cluster.write_map(
            proxies=[{"name": proxy.name, "host": "127.0.0.1", "port": cluster.ports.take()}
                     for proxy in cluster.proxies],
            **({"partitions": PARTITIONS_A_DAY_LATER} if case.deletes_notes else {}))
        with open(cluster.folder / "page", "w+b") as file:
            file.truncate(mmap.PAGESIZE)
            self.page = memoryview(mmap.mmap(file.fileno(), 0)).cast("q")
        for process in cluster.processes():
            process.environment.update(
                QUORATE_NODE_MEMORY_BYTES="auto", QUORATE_BANK_PAGE=file.name,
                LD_PRELOAD=str(BIN / "bench-bank.so"))
        for proxy in cluster.proxies:
            proxy.environment.update(QUORATE_PROXY_NAME=proxy.name)

    def addresses(self) -> list[int]:
        return [proxy.http_port for proxy in self.cluster.proxies]

    def cpu_seconds(self) -> list[float]:
        return [machine.cpu_seconds([node.pid, proxy.pid])
                for node, proxy in zip(self.cluster.nodes, self.cluster.proxies)]

    def counts(self) -> dict[str, float]:
        """Returns what one node has done so far. In a bank, only notes are stored and collected."""
        nodes = self.cluster.nodes
        return {**{name: count / len(nodes) for name, count in zip(ENGINE_COUNTS, self.page[1:])},
                "written": nodes[0].metric("quorate_node_stores_total"),
                "deleted": nodes[0].metric("quorate_node_collected_total")}

    def open_accounts(self) -> None:
        fill(self.addresses()[0], (http_request(
            "POST", "/v1/batch?atomic=1&timeout=30s",
            json.dumps([{"op": "book", "ns": "bank", "key": name, "by": OPENING_BALANCE}]).encode(),
            ["Content-Type: application/json", "Idempotency-Key: opening"])
            for name in self.case.ledgers()))

    def read_last_entries(self, names: list[str]) -> list[dict[str, int]]:
        lines = [{"op": "statement", "ns": "bank", "key": name, "order": "desc", "limit": 1,
                  "timeout": "30s"} for name in names]
        request = urllib.request.Request(f"http://127.0.0.1:{self.addresses()[0]}/v1/batch",
                                         json.dumps(lines).encode(),
                                         {"Content-Type": "application/json"})
        with urllib.request.urlopen(request) as answer:
            return [one["document"]["entries"][0] for one in json.load(answer)["results"]]

    def audit(self) -> str | None:
        """The money must add up, and each payment must have its entries."""
        made, last = sum(one["applied"] for one in self.results), \
            self.read_last_entries(self.case.ledgers())
        found = [sum(one["sum"] - OPENING_BALANCE for one in last),
                 sum(one["n"] - 1 for one in last) / 2,
                 self.read_last_entries([JOURNAL])[0]["n"] if self.case.has_journal else made]
        return None if found == [0, made, made] else f"{made} payments have left {found}"

    def transfer(self, seconds: int | None) -> Result:
        """Takes a turn of that length, or else one of the history."""
        if self.results and self.results[-1]["deleted"]:
            time.sleep(max(self.ended + 1.5 * COLLECT_SECONDS - time.monotonic(), 0))
        counts, before = self.counts(), self.cpu_seconds()
        if self.case.deletes_notes:
            self.page[0] += TURN_SECONDS
        limit = ("--seconds", seconds) if seconds else ("--seconds", 600, "--count", self.case.turn)
        result: Result = generators.ycsb(self, *self.case.options(), "--spread", *limit)
        machine.settle([process.pid for process in self.cluster.processes()], 60)
        self.ended = time.monotonic()
        count = max(result["applied"] + result["conflicts"], 1)
        self.results.append({
            **result, **costs(before, self.cpu_seconds(), count),
            **{name: (now - counts[name]) / count for name, now in self.counts().items()}})
        return self.results[-1]

    def find_fault(self, measured: list[Result]) -> str | None:
        case, failed = self.case, count_failed(self.results)
        if case.deletes_notes and mean(measured, "deleted") < 0.9 * mean(measured, "written"):
            return "fewer notes were deleted than written"
        fault = self.audit() if case.is_payment else check_books(
            read_balances(self.addresses()[0], PREFIX), case.fee and PREFIX + case.fee,
            self.results)
        return fault or (f"{failed} failed" if failed else None)


def costs(before: list[float], after: list[float], count: float) -> dict[str, float]:
    """Turns each machine's processor seconds into microseconds for one transfer."""
    used = [1e6 * (end - start) / count for start, end in zip(before, after)]
    return {"cpu_us": sum(used), "busiest_us": max(used)}


def add_old_keys(theirs: postgres.Postgres, case: Case) -> None:
    """Gives PostgreSQL the keys of a first day, and an index that finds the oldest."""
    theirs.ask(f"""
        alter table transfers add made_at timestamptz default now();
        create index on transfers(made_at);
        insert into transfers select gen_random_uuid(), array[0, 0], clock_timestamp()
            from generate_series(1, {TURNS_A_DAY * case.turn});
        vacuum analyze;""")


def delete_old_keys(theirs: postgres.Postgres, count: int) -> None:
    theirs.ask(f"""
        delete from transfers where made_at <
            (select made_at from transfers order by made_at offset {count} limit 1);
        vacuum transfers;""")


def transfer_in_postgres(theirs: postgres.Postgres, case: Case, clients: int, seconds: int,
                         old_keys: int) -> dict[str, float]:
    """Deletes so many old keys meanwhile."""
    before = theirs.cpu_seconds()
    with concurrent.futures.ThreadPoolExecutor() as pool:
        deleting = pool.submit(delete_old_keys, theirs, old_keys) if old_keys else None
        rate = theirs.transfer(case.script(), clients, seconds)
        if deleting:
            deleting.result()
    return {"per_second": rate, **costs(before, theirs.cpu_seconds(), max(rate * seconds, 1))}


def mean(results: list[Result], name: str) -> float:
    """A median would leave out the compactions, which fall into few of the rounds."""
    return float(statistics.mean(one[name] for one in results))


def measure_turns(builds: dict[str, Proxies], theirs: postgres.Postgres | None, case: Case,
                  arguments: argparse.Namespace) -> dict[str, list[Result]]:
    """Returns the results of each build, and those of PostgreSQL's better number of clients. The
    systems take turns, so that a slow minute hits all of them."""
    for _ in range(TURNS_A_DAY if case.is_old else 0):
        for ours in builds.values():
            ours.transfer(None)
    results: dict[str, list[Result]] = {name: [] for name in builds}
    by_clients: dict[int, list[Result]] = {clients: [] for clients in POSTGRES_CLIENTS}
    for _ in range(arguments.rounds):
        for name, ours in builds.items():
            results[name].append(ours.transfer(None if case.deletes_notes else arguments.seconds))
        if theirs is None:
            continue
        for clients, found in by_clients.items():
            # It deletes as many keys as it wrote in its last turn.
            written = int(found[-1]["per_second"] * arguments.seconds) if found else case.turn
            found.append(transfer_in_postgres(theirs, case, clients, arguments.seconds,
                                              written if case.deletes_notes else 0))
    return {**results, "PostgreSQL": max(
        by_clients.values(), key=lambda found: sum(one["per_second"] for one in found))}


def measure_case(case: Case, arguments: argparse.Namespace) -> tuple[dict[str, list[Result]],
                                                                     list[str]]:
    """Returns the results of each system, and what is wrong with Quorate's."""
    programs = {OURS: BIN, **({OTHER: arguments.against.resolve()} if arguments.against else {})}
    with contextlib.ExitStack() as stack:
        theirs = None
        if "postgres" in arguments.peers:
            theirs = postgres.Postgres()
            stack.callback(theirs.remove)
            theirs.start()
            if case.deletes_notes:
                add_old_keys(theirs, case)
        builds = {}
        for name, folder in programs.items():
            builds[name] = Proxies(case, folder)
            stack.enter_context(builds[name].cluster)
            if case.is_payment:
                builds[name].open_accounts()
        results = measure_turns(builds, theirs, case, arguments)
        faults = [f"{case.name}, {name}: {fault}" for name, ours in builds.items()
                  if (fault := ours.find_fault(results[name]))]
    return results, faults


def cells(results: list[Result], *names: str, digits: int = 0) -> list[str]:
    return [f"{mean(results, name):,.{digits}f}" if results else "" for name in names]


def ratio(first: list[Result], second: list[Result], name: str) -> str:
    """Returns the ratio of the means, and its range over the rounds."""
    if not first or not second:
        return ""
    rounds = [ours[name] / max(theirs[name], 1) for ours, theirs in zip(first, second)]
    return (f"{mean(first, name) / max(mean(second, name), 1):.2f} "
            f"({min(rounds):.2f} to {max(rounds):.2f})")


def make_tables(measured: dict[Case, dict[str, list[Result]]], has_other: bool) -> str:
    speed = "per_second", "cpu_us", "busiest_us"
    rates = markdown_table(
        ["per second", "Quorate", "CPU µs", "busiest", "p99 ms", "PostgreSQL", "CPU µs", "busiest",
         "ratio", "by CPU", "by the busiest"],
        [[case.name, *cells(found[OURS], *speed), f"{mean(found[OURS], 'p99_us') / 1000:.0f}",
          *cells(found["PostgreSQL"], *speed),
          ratio(found[OURS], found["PostgreSQL"], "per_second"),
          *(ratio(found["PostgreSQL"], found[OURS], name).partition(" ")[0] for name in speed[1:])]
         for case, found in measured.items()], True)
    counts = markdown_table(
        ["for one transfer, on each node", "rows written", "lookups", "bytes"],
        [[case.name + (f", {OTHER}" if name == OTHER else ""),
          *cells(found[name], "rows", "lookups", digits=1), *cells(found[name], "bytes")]
         for case, found in measured.items() for name in (OURS, OTHER) if name in found], True)
    other = [markdown_table(
        [f"times that of {OTHER}", "per second", "CPU µs"],
        [[case.name, *(ratio(found[OURS], found[OTHER], name) for name in speed[:2])]
         for case, found in measured.items()], True)] if has_other else []
    return "\n\n".join([rates, counts, *other])


def main(words: list[str]) -> int:
    parser = argparse.ArgumentParser(prog="run --bank", description=__doc__)
    parser.add_argument("--seconds", type=int, default=2, help="of each measurement (2)")
    parser.add_argument("--rounds", type=int, default=3, help="of Quorate and PostgreSQL (3)")
    parser.add_argument("--only", default="", metavar="REGEX", help="cases in whose name it is")
    parser.add_argument("--against", type=pathlib.Path, metavar="FOLDER",
                        help="other programs of Quorate, which take turns with these")
    parser.add_argument("--peers", default="postgres", choices=("postgres", ""),
                        help="what to compare with (postgres); '' for nothing")
    parser.add_argument("--report", action="store_true",
                        help="also write the tables into README.md")
    parser.add_argument("--folder", type=pathlib.Path, default=pathlib.Path("/var/tmp"),
                        help="on the disk to measure, and open to PostgreSQL's user (/var/tmp)")
    arguments = parser.parse_args(words)
    cases = [case for case in CASES if re.search(arguments.only, case.name)]
    if not cases:
        parser.error(f"--only matches none of: {'; '.join(case.name for case in CASES)}")
    if arguments.against and not (arguments.against / "quorate-node").exists():
        parser.error(f"--against: {arguments.against} has no quorate-node")
    if arguments.report and (arguments.against or not arguments.peers):
        parser.error("--report is for this release beside PostgreSQL: drop --against and --peers")
    prepare()
    if arguments.peers and not postgres.PROGRAMS:
        raise SystemExit("PostgreSQL is missing: apt install postgresql")
    tempfile.tempdir = str(arguments.folder.resolve())
    measured, faults = {}, []
    for case in cases:
        measured[case], found = measure_case(case, arguments)
        faults += found
    tables = make_tables(measured, bool(arguments.against))
    print(tables)
    if arguments.report:
        publish(HERE / "README.md", "bank", machine.describe(postgres.SERVER), tables)
    for fault in faults:
        print(f"FAULT: {fault}")
    return 1 if faults else 0
