"""The rows for an account's latest payments: a ledger or listing, and PostgreSQL's query."""
import json
import pathlib
import typing

import generators
import machine
import postgres
from row import Context, Row
from systems import LAST, VALUE_BYTES, Quorate, System, fill, http_request, quorate_cluster, value

ENTRIES, PAGE, CLIENTS = 100, 20, 64  # Each account has ENTRIES.
Result: typing.TypeAlias = dict[str, typing.Any]
UNCACHED, CACHED = "quorate, uncached", "quorate, cached"


class Grouped(Quorate):
    """Each account is a key group, and the nodes' caches hold the pages of all accounts."""
    cluster: typing.Any
    has_groups = True
    hit_rates = (0.8, 1.0)  # A row outside this range would not measure what its name says.

    def count_pages(self, cache: str) -> list[float]:
        return [sum(node.metric(f"quorate_node_record_cache_{cache}{name}_total")
                    for node in self.cluster.nodes) for name in ("hits", "misses")]


class Uncached(Grouped):
    """The caches are far too small, as in a large bank. Unlike no cache at all, that also costs
    the work of filling them."""
    node_settings = "record_cache_bytes = 131072;"
    hit_rates = (0.0, 0.2)


class Database(System):
    """PostgreSQL as a system of the main run. It keeps running between rounds."""

    def __init__(self, name: str) -> None:
        super().__init__(name)
        # PostgreSQL's user may not enter the folder of the run. These rows only read.
        self.postgres = postgres.Postgres(parent=pathlib.Path("/var/tmp"))

    def start(self) -> None:
        if not self.postgres.servers:
            self.postgres.start()

    def pids(self) -> list[int]:
        return [pid for server in self.postgres.servers
                for pid in (server.pid, *machine.children_of(server.pid))]

    def remove(self) -> None:
        self.postgres.remove()
        super().remove()


def key_of(account: int, number: int) -> str:
    return f"entry/{account}/{number:012}"


def accounts_in(keys: int) -> int:
    return max(1, keys // ENTRIES)


def prepare(system: typing.Any, keys: int, step: str) -> None:
    """Writes the entries of all accounts in turn, as a bank does, or else reads them all once."""
    accounts = accounts_in(keys)
    if isinstance(system, Database):
        system.postgres.ask("select count(body) from entries" if step == "warm" else f"""
            create table entries (account int, number bigint, body text,
                                  primary key (account, number));
            insert into entries select i % {accounts}, i / {accounts}, '{value().decode()}'
                from generate_series(0, {accounts * ENTRIES - 1}) i;
            vacuum analyze;
            checkpoint;""")
    elif step == "warm":
        for query in "limit=1000", f"order=key-desc&limit={PAGE}":
            fill(system.port, (http_request("GET", f"/v1/kv/bank?prefix=entry/{account}/&{query}"
                                            "&values=1&level=all&timeout=30s")
                               for account in range(accounts)),
                 size=1 << 19)  # This size allows eight requests at a time.
    else:
        fill(system.port, (http_request(
            "PUT", f"/v1/kv/bank/{key_of(account, number)}?level=all&timeout=30s", value(),
            ["Content-Type: text/plain"]) for number in range(ENTRIES)
            for account in range(accounts)))


def prepare_ledgers(system: typing.Any, keys: int, step: str) -> None:
    accounts = range(accounts_in(keys))
    if step == "warm":
        fill(system.port, (http_request("GET", f"/v1/ledgers/bank/ledger/{account}?order=desc"
                                        f"&limit={PAGE}&level=all&timeout=30s")
                           for account in accounts), size=1 << 16)
        return
    for number in range(ENTRIES):
        fill(system.port, (http_request(
            "POST", "/v1/batch?atomic=1&timeout=30s",
            json.dumps([{"op": "book", "ns": "bank", "key": f"ledger/{account}", "by": 1,
                         "value": value().decode()}]).encode(),
            ["Content-Type: application/json", f"Idempotency-Key: p{number}"])
            for account in accounts))


def ledger_statement(accounts: int) -> typing.Callable[[Context], Result]:
    def run(context: Context) -> Result:
        requests = context.file("ledgers", lambda: (http_request(
            "GET", f"/v1/ledgers/bank/ledger/{account}?order=desc&limit={PAGE}")
            for account in range(accounts)))
        entries = b"\n".join(b'"n":%d,' % (ENTRIES - back) for back in range(PAGE))
        answers = context.file("their entries", lambda: [entries + b"\n" + value()] * accounts)
        result: Result = generators.load(context.system.port, requests, context.seconds, CLIENTS,
                                         "--answers", answers)
        return result
    return run


def listing(query: str, numbers: range, accounts: int) -> typing.Callable[[Context], Result]:
    """Each answer must have the entries with these numbers, in this order."""
    def run(context: Context) -> Result:
        requests = context.file(f"listing {query}", lambda: (http_request(
            "GET", f"/v1/kv/bank?prefix=entry/{account}/&{query}&limit={PAGE}&values=1")
            for account in range(accounts)))
        answers = context.file(f"entries {query}", lambda: (
            b"\n".join([*(key_of(account, number).replace("/", "%2F").encode()
                          for number in numbers), value()])
            for account in range(accounts)))
        result: Result = generators.load(context.system.port, requests, context.seconds, CLIENTS,
                                         "--answers", answers)
        return result
    return run


def with_hits(cache: str, measure: typing.Callable[[Context], Result]) \
        -> typing.Callable[[Context], Result]:
    """Also checks that the caches had as many of the pages as the system's name says."""
    def run(context: Context) -> Result:
        system, before = context.system, context.system.count_pages(cache)
        result = measure(context)
        hits, misses = (now - then for now, then in zip(system.count_pages(cache), before))
        if not system.hit_rates[0] <= hits / max(hits + misses, 1) <= system.hit_rates[1]:
            raise RuntimeError(f"the caches had {hits:.0f} of {hits + misses:.0f} pages, which "
                               "does not fit this row: leave --keys at its default")
        return result
    return run


def indexed_query(accounts: int, clients: int) -> typing.Callable[[Context], Result]:
    def run(context: Context) -> Result:
        system, before = context.system, set(context.system.pids())
        rate = system.postgres.measure(
            f"\\set a random(0, {accounts - 1})\nselect number, body from entries "
            f"where account = :a order by number desc limit {PAGE};", clients, context.seconds)
        # The time of a connection's process is counted once the process has ended.
        quorate_cluster.wait_until(lambda: set(system.pids()) <= before, 60, "its clients are gone")
        return {"per_second": rate, "refused": 0, "broken": 0}
    return run


def statement_rows(keys: int) -> typing.Iterator[Row]:
    accounts, data = accounts_in(keys), (("entries", keys, VALUE_BYTES),)
    for system in ("quorate", LAST):
        yield Row(system, "sorted page, quorum", "statements",
                  listing("level=quorum&order=key", range(PAGE), accounts), data)
    statement = listing("level=strong&order=key-desc", range(ENTRIES - 1, ENTRIES - 1 - PAGE, -1),
                        accounts)
    yield Row("quorate", "statement", "statements", statement, data)
    for system in (UNCACHED, CACHED):
        yield Row(system, "statement in a key group", "statements", with_hits("head_", statement),
                  data)
        yield Row(system, "statement of a ledger", "statements",
                  with_hits("", ledger_statement(accounts)), (("ledgers", keys, VALUE_BYTES),))
    for clients in (8, CLIENTS):
        yield Row("postgres", f"statement, {clients} clients", "statements",
                  indexed_query(accounts, clients), data)
