"""A social feed's requests, in Quorate and PostgreSQL. See feed.md.

Exit status: 0, or 1 if an answer of Quorate was wrong or missing.
"""
import argparse
import collections
import concurrent.futures
import contextlib
import dataclasses
import functools
import heapq
import http.client
import itertools
import json
import os
import pathlib
import random
import re
import statistics
import tempfile
import typing

import generators
import libraries
import machine
import postgres
from report import markdown_table, publish
from systems import HERE, LAST, http_request, prepare, quorate_cluster, releases, write_requests

POSTS, COUNTERS, PAGE, CLIENTS = 100, 10, 20, 32
KEYED_POSTS = 25  # Each author has these in a second timeline, appended with an Idempotency-Key.
FOLLOWERS, POSTS_A_SECOND_MAX = 100, 1500
POSTGRES_CLIENTS = (8, CLIENTS)  # The better result counts.
TEXT = "A post of the usual length. " * 5
TYPE = "text/plain; charset=utf-8"
NEWEST = f"select * from posts where author = {{}} order by id desc limit {PAGE}"
HOME = f"select p.* from authors, lateral ({NEWEST.format('a')}) p order by id desc limit {PAGE}"
Line: typing.TypeAlias = dict[str, object]
# A request, and the texts that its answer must have in this order.
Exchange: typing.TypeAlias = tuple[bytes, list[str]]


def body_of(lines: typing.Iterable[Line], **common: str) -> bytes:
    return "\n".join(json.dumps({"ns": "social", **common, **line}) for line in lines).encode()


def batch(lines: typing.Iterable[Line]) -> bytes:
    return http_request("POST", "/v1/batch", body_of(lines, level="eventual"))


class Site:
    """Quorate with its data. It remembers the newest ids of each timeline, to check pages."""

    def __init__(self, cluster: typing.Any) -> None:
        self.cluster, self.port = cluster, cluster.proxies[0].http_port
        self.ids = collections.defaultdict[object, list[str]](list)
        self.originals: list[str] = []
        self.faults = 0

    def send(self, lines: list[Line]) -> list[tuple[Line, typing.Any]]:
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.port)) as connection:
            connection.request("POST", "/v1/batch", body_of(lines, level="all", timeout="30s"))
            return list(zip(lines, map(json.loads, connection.getresponse().readlines()[:-1]),
                            strict=True))

    def fill(self, lines: typing.Iterator[Line]) -> None:
        """Writes the lines, and restarts all processes, so that the data is read from tables."""
        with concurrent.futures.ThreadPoolExecutor(16) as pool:
            while some := list(itertools.islice(lines, 10000)):
                batches = (some[at:at + 100] for at in range(0, len(some), 100))
                for line, answer in itertools.chain.from_iterable(pool.map(self.send, batches)):
                    if answer["status"] >= 300:
                        raise SystemExit(f"a write was refused: {answer}")
                    if line["op"] == "append":
                        ids = self.ids[line["key"]]
                        ids[:] = sorted([*ids, answer["document"]["id"]])[-PAGE:]
        for process in self.cluster.processes():
            process.terminate()
            process.start()
        self.cluster.wait_for_links()

    def take_original(self) -> str:
        """Returns the path of a new post that has not been copied yet."""
        if not self.originals:
            lines: list[Line] = [{"op": "append", "key": f"o{number}", "value": TEXT,
                                  "content-type": TYPE, "idempotency-key": os.urandom(16).hex()}
                                 for number in range(100)]
            self.originals = [f"/v1/timelines/social/{line['key']}/entries/{one['document']['id']}"
                              for line, one in reversed(self.send(lines))]
        return self.originals.pop()

    def newest(self, names: list[str]) -> list[str]:
        return heapq.nlargest(PAGE, (one for name in names for one in self.ids[name]))

    def page(self, authors: list[int], prefix: str = "p") -> Exchange:
        name = f"{prefix}{authors[0]}"
        return (http_request("GET", f"/v1/timelines/social/{name}?limit={PAGE}&level=eventual"),
                [*self.newest([name]), f'{TEXT}"}}]'])

    def home(self, authors: list[int], prefix: str = "p") -> Exchange:
        names = [f"{prefix}{author}" for author in authors]
        return (http_request("POST", f"/v1/timelines/social:merge?limit={PAGE}&level=eventual",
                             json.dumps({"names": names}).encode()),
                [*self.newest(names), f'{TEXT}"}}]'])

    def choose(self, exchanges: list[Exchange]) -> None:
        """Sets the requests for the following measurements."""
        write_requests(self.cluster.folder / "requests", (request for request, _ in exchanges))
        write_requests(self.cluster.folder / "answers",
                       ("\n".join(texts).encode() for _, texts in exchanges))

    def measure_cost(self, run: typing.Callable[[], float]) -> list[float]:
        """Returns the processor's microseconds in proxy and nodes for each of the operations that
        `run` counts."""
        groups = [[one.pid for one in kind] for kind in (self.cluster.proxies, self.cluster.nodes)]
        before = list(map(machine.cpu_seconds, groups))
        count = run()
        machine.settle(groups[1])
        return [1e6 * (machine.cpu_seconds(group) - was) / max(count, 1)
                for group, was in zip(groups, before)]

    def measure(self, seconds: int, steps: int) -> list[float]:
        """Returns the rate and the cost of operations that take so many requests each."""
        def run() -> float:
            result.update(generators.load(
                self.port, self.cluster.folder / "requests", seconds, CLIENTS, "--answers",
                self.cluster.folder / "answers", *["--sequential"] * (steps > 1)))
            return result["requests"] / steps

        result: dict[str, float] = {}
        cost = self.measure_cost(run)
        self.faults += int(result["refused"] + result["broken"] + result["unanswered"])
        if result["wrapped"]:
            raise SystemExit("some posts were sent twice: raise POSTS_A_SECOND_MAX")
        return [result["per_second"] / steps, *cost]


def get_many(kind: str, names: list[str]) -> bytes:
    return http_request("POST", f"/v1/{kind}/social:get?level=eventual",
                        json.dumps({"names": names}).encode())


def likes(_: Site, authors: list[int]) -> Exchange:
    return (get_many("counters", [f"l{author * COUNTERS}" for author in authors]),
            [f'"value":{author + 1}}}' for author in authors])


def profiles(_: Site, authors: list[int]) -> Exchange:
    return (get_many("kv", [f"u{author}" for author in authors]),
            [f'"{author} {TEXT}"' for author in authors])


def batch_of_profiles(_: Site, authors: list[int]) -> Exchange:
    return (batch({"op": "get", "key": f"u{author}"} for author in authors),
            [f'"{author} {TEXT}"' for author in authors])


def fan_out(_: Site, authors: list[int]) -> Exchange:
    return (batch({"op": "append", "key": f"p{author}", "value": TEXT} for author in authors),
            [f'"succeeded":{len(authors)},'])


def original(_: Site, authors: list[int]) -> Exchange:
    """This request and the next are those of the libraries' post()."""
    return (http_request("POST", f"/v1/timelines/social/k{authors[0]}?level=strong", TEXT.encode(),
                         [f"Content-Type: {TYPE}", f'Idempotency-Key: "{os.urandom(16).hex()}"']),
            ['{"id":'])


def copies(site: Site, authors: list[int]) -> Exchange:
    """The generator cannot pass the original's id on, so this copies one that was made before."""
    return (http_request("POST", f"{site.take_original()}:copy?level=eventual",
                         json.dumps({"names": [f"p{one}" for one in authors]}).encode()),
            ['{"deleted":false,"skipped":0,"too-old":false}'])


@dataclasses.dataclass(frozen=True)
class Row:
    name: str
    authors: int  # So many take part in one request.
    steps: list[typing.Callable[[Site, list[int]], Exchange]]  # The requests of one operation.
    sql: str  # It may use :a, a random author, and the table `authors`.

    def script(self, authors: int) -> str:
        some = (f"from (select (:a + 37 * i) % {authors} a "
                f"from generate_series(1, {self.authors}) i) authors")
        return f"\\set a random(0, {authors - 1})\n{self.sql.replace('from authors', some)};"

    def exchanges(self, site: Site, authors: int, seconds: int) -> list[Exchange]:
        """Each client gets all steps in their order. A keyed post writes nothing when it comes
        again, so that list must last to the end."""
        count = POSTS_A_SECOND_MAX * seconds if original in self.steps else \
            5 * authors // self.authors
        return [step(site, random.sample(range(authors), self.authors))
                for _ in range(count // CLIENTS + 1) for step in self.steps for _ in range(CLIENTS)]


PROFILES = "select body from authors, lateral (select body from profiles where id = a limit 1) p"
LIKES = f"select n from authors join likes on post = a * {COUNTERS}"
POST = f"insert into posts (author, body) select a, '{TEXT}' from authors"
# The rows that write come last, because they change what the pages show.
ROWS = [
    Row("a page of 20 posts", 1, [Site.page], NEWEST.format(":a")),
    Row("a page of keyed posts", 1, [functools.partial(Site.page, prefix="k")],
        NEWEST.format(":a")),
    Row("a home feed of 50 authors", 50, [Site.home], HOME),
    Row("a home feed of keyed posts", 50, [functools.partial(Site.home, prefix="k")], HOME),
    Row("20 profiles", 20, [profiles], PROFILES),
    Row("20 counters", 20, [likes], LIKES),
    Row("a batch of 20 profiles", 20, [batch_of_profiles], PROFILES),
    Row("a post to 100 timelines, plain", FOLLOWERS, [fan_out], POST),
    Row("a post to 100 timelines, as the libraries send it", FOLLOWERS, [original, copies], POST)]


def social_data(authors: int) -> typing.Iterator[Line]:
    for number in range(POSTS * authors):
        yield {"op": "append", "key": f"p{number % authors}", "value": TEXT}
    for number in range(KEYED_POSTS * authors):
        yield {"op": "append", "key": f"k{number % authors}", "value": TEXT,
               "idempotency-key": str(number)}
    for number in range(COUNTERS * authors):
        yield {"op": "add", "key": f"l{number}", "by": number // COUNTERS + 1}
    for author in range(authors):
        yield {"op": "put", "key": f"u{author}", "value": f"{author} {TEXT}"}


def fill_postgres(theirs: postgres.Postgres, authors: int) -> None:
    """A write at level eventual waits for one disk, so PostgreSQL's does not wait for two."""
    theirs.ask(f"""
        create table posts (author int, id bigserial, at timestamptz default now(), body text,
                            primary key (author, id));
        insert into posts (author, body)
            select i % {authors}, '{TEXT}' from generate_series(1, {POSTS * authors}) i;
        create table likes (post int primary key, n bigint);
        insert into likes select generate_series(0, {COUNTERS * authors - 1}), 1;
        create table profiles (id int primary key, body text);
        insert into profiles select generate_series(0, {authors - 1}), '{TEXT}';
        alter database postgres set synchronous_commit = local;
        vacuum analyze;
        checkpoint;""")


def measure_postgres(theirs: postgres.Postgres, script: str, clients: int,
                     seconds: int) -> tuple[float, float]:
    """Returns the rate, and the primary's microseconds for each operation."""
    before = theirs.cpu_seconds()[0]
    rate = theirs.measure(script, clients, seconds)
    return rate, 1e6 * (theirs.cpu_seconds()[0] - before) / max(rate * seconds, 1)


def measure_row(site: Site, theirs: postgres.Postgres, row: Row,
                arguments: argparse.Namespace) -> list[str]:
    authors, seconds = arguments.authors, arguments.seconds
    script, rounds, by_busiest = row.script(authors), [], []
    # This warms the caches, which the restart has emptied, and takes longer with more authors.
    warming = max(1, authors // 1000)
    site.choose(row.exchanges(site, authors, warming))
    site.measure(warming, len(row.steps))
    # The systems take turns, so that a slow minute hits both.
    for _ in range(arguments.rounds):
        site.choose(row.exchanges(site, authors, seconds))
        rate, *cost = site.measure(seconds, len(row.steps))
        their_rate, primary_us = max(measure_postgres(theirs, script, clients, seconds)
                                     for clients in POSTGRES_CLIENTS)
        rounds.append((rate, *cost, their_rate))
        by_busiest.append(primary_us / max(sum(cost) / len(site.cluster.nodes), 1))
    ratios = [one[0] / max(one[-1], 1) for one in rounds]
    return [row.name, *(f"{statistics.median(column):,.0f}" for column in zip(*rounds)),
            f"**{statistics.median(ratios):.2f}**", f"{min(ratios):.2f} to {max(ratios):.2f}",
            f"{statistics.median(by_busiest):.2f}"]


def compare(site: Site, rows: list[Row], arguments: argparse.Namespace) -> str:
    if not postgres.PROGRAMS:
        raise SystemExit("PostgreSQL is missing: apt install postgresql")
    theirs = postgres.Postgres()
    try:
        theirs.start()
        fill_postgres(theirs, arguments.authors)
        site.fill(social_data(arguments.authors))
        return markdown_table(
            ["per second", "Quorate", "proxy µs", "nodes µs", "PostgreSQL", "ratio", "its range",
             "busiest"],
            [measure_row(site, theirs, row, arguments) for row in rows], True)
    finally:
        theirs.remove()


def compare_libraries(site: Site, arguments: argparse.Namespace) -> str:
    """Measures what post() costs the servers, in today's library and in the last release's."""
    def send_all(client: typing.Any) -> int:
        def post(names: list[str]) -> object:
            return client.post("social", names[0], TEXT, names[1:], level="eventual")

        names = [[f"p{one}" for one in random.sample(range(arguments.authors), FOLLOWERS + 1)]
                 for _ in range(100 * arguments.seconds)]
        with concurrent.futures.ThreadPoolExecutor(CLIENTS) as pool:
            return len(list(pool.map(post, names)))

    new, old = (
        releases.import_library(libraries.find_libraries(commit, site.cluster.folder), name)
        .Quorate(f"http://127.0.0.1:{site.port}", timeout=60)
        for name, commit in (("new", ""), ("old", releases.COMMITS[LAST])))
    ways = {"post()": new, f"post() of {LAST}": old}
    rounds = [[site.measure_cost(functools.partial(send_all, way)) for way in ways.values()]
              for _ in range(arguments.rounds)]
    costs = [[float(statistics.median(part)) for part in zip(*found)] for found in zip(*rounds)]
    return markdown_table(
        ["a post to 100 timelines", "proxy µs", "nodes µs", "times the last"],
        [[name, *(f"{one:,.0f}" for one in cost), f"{sum(cost) / sum(costs[-1]):.2f}"]
         for name, cost in zip(ways, costs)], True)


def main(words: list[str]) -> int:
    parser = argparse.ArgumentParser(prog="run --feed", description=__doc__)
    parser.add_argument("--authors", type=int, default=2000, help="with 100 posts each (2000)")
    parser.add_argument("--seconds", type=int, default=2, help="of each measurement (2)")
    parser.add_argument("--rounds", type=int, default=3, help="in which the systems take turns (3)")
    parser.add_argument("--only", default="", metavar="REGEX", help="rows in whose name it is")
    parser.add_argument("--memory", default="auto", metavar="BYTES",
                        help="memory_bytes of each node (auto, which is the default of a node)")
    parser.add_argument("--beside-last", action="store_true",
                        help="also compare the cost of a post with that in the last library")
    parser.add_argument("--report", action="store_true", help="also write the table into feed.md")
    parser.add_argument("--folder", type=pathlib.Path, default=pathlib.Path("/var/tmp"),
                        help="for the data of both, and open to PostgreSQL's user (/var/tmp)")
    arguments = parser.parse_args(words)
    rows = [row for row in ROWS if re.search(arguments.only, row.name)]
    if not rows:
        parser.error(f"--only matches none of: {'; '.join(row.name for row in ROWS)}")
    if arguments.authors < 100 or min(arguments.seconds, arguments.rounds) < 1:
        parser.error("it needs at least 100 authors, one second and one round")
    prepare()
    tempfile.tempdir = str(arguments.folder.resolve())
    with quorate_cluster.Cluster(environment={"QUORATE_NODE_MEMORY_BYTES": arguments.memory},
                                 proxy_settings="") as cluster:
        site = Site(cluster)
        table = compare(site, rows, arguments)
        print(table, flush=True)
        if arguments.report:
            publish(HERE / "feed.md", "feed", machine.describe(postgres.SERVER), table)
        if arguments.beside_last:
            print(f"\n{compare_libraries(site, arguments)}")
    if site.faults:
        print(f"FAULT: {site.faults} answers were wrong or missing")
    return 1 if site.faults else 0
