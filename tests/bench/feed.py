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
import machine
import postgres
from large_site import proc_number
from report import markdown_table
from systems import http_request, prepare, quorate_cluster, write_requests

POSTS, COUNTERS, PAGE, CLIENTS = 100, 10, 20, 32
KEYED_POSTS = 25  # Each author has these in a second timeline, appended with an Idempotency-Key.
BUSY_EVERY = 25  # One author in so many has a third timeline, which is newer than all others.
POSTGRES_CLIENTS = (8, CLIENTS)  # The better result counts.
TEXT = "A post of the usual length. " * 5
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
        self.faults = 0
        self.has_writers = False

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
        self.restart(self.cluster.processes())

    def restart(self, processes: list[typing.Any]) -> None:
        for process in processes:
            process.terminate()
            process.start()
        self.cluster.wait_for_links()

    def newest(self, names: list[str]) -> list[str]:
        if self.has_writers:  # Their ids are not known in advance, so entries are only counted.
            return PAGE * ['"id":']
        return heapq.nlargest(PAGE, (one for name in names for one in self.ids[name]))

    def page(self, authors: list[int], level: str = "eventual", prefix: str = "p") -> Exchange:
        name = f"{prefix}{authors[0]}"
        return (http_request("GET", f"/v1/timelines/social/{name}?limit={PAGE}&level={level}"),
                [*self.newest([name]), f'{TEXT}"}}]'])

    def home(self, authors: list[int], level: str = "eventual", prefix: str = "p") -> Exchange:
        return self.merge([f"{prefix}{author}" for author in authors], level)

    def uneven_home(self, authors: list[int]) -> Exchange:
        return self.merge([f"{'p' if one % BUSY_EVERY else 'b'}{one}" for one in authors])

    def merge(self, names: list[str], level: str = "eventual") -> Exchange:
        return (http_request("POST", f"/v1/timelines/social:merge?limit={PAGE}&level={level}",
                             json.dumps({"names": names}).encode()),
                [*self.newest(names), f'{TEXT}"}}]'])

    def choose(self, exchanges: list[Exchange]) -> None:
        """Sets the requests for the following measurements."""
        write_requests(self.cluster.folder / "requests", (request for request, _ in exchanges))
        write_requests(self.cluster.folder / "answers",
                       ("\n".join(texts).encode() for _, texts in exchanges))

    def measure(self, seconds: int, clients: int) -> list[float]:
        """Returns the rate, and the processor's microseconds per request in proxy and nodes."""
        groups = [[one.pid for one in kind] for kind in (self.cluster.proxies, self.cluster.nodes)]
        before = list(map(machine.cpu_seconds, groups))
        result = generators.load(self.port, self.cluster.folder / "requests", seconds, clients,
                                 "--answers", self.cluster.folder / "answers")
        machine.settle(groups[1])
        self.faults += result["refused"] + result["broken"] + result["unanswered"]
        return [result["per_second"],
                *(1e6 * (machine.cpu_seconds(group) - was) / max(result["requests"], 1)
                  for group, was in zip(groups, before))]


def get_many(kind: str, names: list[str]) -> bytes:
    return http_request("POST", f"/v1/{kind}/social:get?level=eventual",
                        json.dumps({"names": names}).encode())


def likes(_: Site, authors: list[int]) -> Exchange:
    return (get_many("counters", [f"l{author * COUNTERS}" for author in authors]),
            [f'"value":{author + 1}}}' for author in authors])


def profiles(_: Site, authors: list[int]) -> Exchange:
    return (get_many("kv", [f"u{author}" for author in authors]),
            [f'"{author} {TEXT}"' for author in authors])


def batch_of_likes(_: Site, authors: list[int]) -> Exchange:
    return (batch({"op": "counter", "key": f"l{author * COUNTERS}"} for author in authors),
            [f'"document":{{"value":{author + 1}}}' for author in authors])


def batch_of_profiles(_: Site, authors: list[int]) -> Exchange:
    return (batch({"op": "get", "key": f"u{author}"} for author in authors),
            [f'"{author} {TEXT}"' for author in authors])


def fan_out(_: Site, authors: list[int]) -> Exchange:
    return (batch({"op": "append", "key": f"p{author}", "value": TEXT} for author in authors),
            [f'"succeeded":{len(authors)},'])


@dataclasses.dataclass(frozen=True)
class Write:
    """This write changes what a row reads of one author, but not the values that it expects."""
    line: typing.Callable[[int], Line]
    sql: str


POST = Write(lambda author: {"op": "append", "key": f"p{author}", "value": TEXT},
             f"insert into posts (author, body) values (:a, '{TEXT}')")
KEYED_POST = Write(lambda author: {**POST.line(author), "key": f"k{author}",
                                   "idempotency-key": os.urandom(8).hex()}, POST.sql)
EDIT = Write(lambda author: {"op": "put", "key": f"u{author}", "value": f"{author} {TEXT}"},
             "update profiles set body = body where id = :a")
LIKE = Write(lambda author: {"op": "add", "key": f"l{author * COUNTERS}", "by": 0},
             f"update likes set n = n + 1 where post = :a * {COUNTERS}")


@dataclasses.dataclass(frozen=True)
class Row:
    name: str
    authors: int  # So many take part in one request.
    exchange: typing.Callable[[Site, list[int]], Exchange]
    sql: str  # It may use :a, a random author, and the table `authors`.
    write: Write = POST

    def script(self, authors: int, has_writers: bool) -> str:
        some = (f"from (select (:a + 37 * i) % {authors} a "
                f"from generate_series(1, {self.authors}) i) authors")
        sql = f"{self.sql.replace('from authors', some)};"
        if has_writers:
            sql = f"\\if random(0, 10) = 0\n{self.write.sql};\n\\else\n{sql}\n\\endif"
        return f"\\set a random(0, {authors - 1})\n{sql}"

    def exchanges(self, site: Site, authors: int, seconds: int) -> list[Exchange]:
        reads = [self.exchange(site, random.sample(range(authors), self.authors))
                 for _ in range(5 * authors // self.authors)]
        if not site.has_writers:
            return reads
        # A keyed post writes nothing when it comes again, so the list must last to the end.
        return [random.choice(reads) if number % 11
                else (batch([self.write.line(random.randrange(authors))]), ['"succeeded":1,'])
                for number in range(30000 * seconds)]


PROFILES = "select body from authors, lateral (select body from profiles where id = a limit 1) p"
LIKES = f"select n from authors join likes on post = a * {COUNTERS}"
# The row that writes comes last, because it changes what the pages show.
ROWS = [
    Row("a page of 20 posts", 1, Site.page, NEWEST.format(":a")),
    Row("a page of keyed posts", 1, functools.partial(Site.page, prefix="k"), NEWEST.format(":a"),
        KEYED_POST),
    Row("a page at `quorum`", 1, functools.partial(Site.page, level="quorum"), NEWEST.format(":a")),
    Row("a home feed of 50 authors", 50, Site.home, HOME),
    Row("a home feed of keyed posts", 50, functools.partial(Site.home, prefix="k"), HOME,
        KEYED_POST),
    Row("a home feed of uneven authors", 50, Site.uneven_home, HOME),
    Row("a home feed at `quorum`", 50, functools.partial(Site.home, level="quorum"), HOME),
    Row("20 profiles", 20, profiles, PROFILES, EDIT),
    Row("20 counters", 20, likes, LIKES, LIKE),
    Row("a batch of 20 profiles", 20, batch_of_profiles, PROFILES, EDIT),
    Row("a batch of 20 counters", 20, batch_of_likes, LIKES, LIKE),
    Row("a post to 100 timelines", 100, fan_out,
        f"insert into posts (author, body) select a, '{TEXT}' from authors")]


def social_data(authors: int) -> typing.Iterator[Line]:
    for number in range(POSTS * authors):
        yield {"op": "append", "key": f"p{number % authors}", "value": TEXT}
    for number in range(KEYED_POSTS * authors):
        yield {"op": "append", "key": f"k{number % authors}", "value": TEXT,
               "idempotency-key": str(number)}
    for author in PAGE * list(range(0, authors, BUSY_EVERY)):
        yield {"op": "append", "key": f"b{author}", "value": TEXT}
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


def measure_row(site: Site, theirs: postgres.Postgres, row: Row,
                arguments: argparse.Namespace) -> list[str]:
    authors, seconds = arguments.authors, arguments.seconds
    script, rounds = row.script(authors, site.has_writers), []
    site.choose(row.exchanges(site, authors, seconds))
    # This warms the caches, which the restart has emptied, and takes longer with more authors.
    site.measure(max(seconds, authors // 1000), CLIENTS)
    # The systems take turns, so that a slow minute hits both.
    for _ in range(arguments.rounds):
        site.choose(row.exchanges(site, authors, seconds))
        rounds.append((*site.measure(seconds, CLIENTS),
                       max(theirs.measure(script, one, seconds) for one in POSTGRES_CLIENTS)))
    ratios = [one[0] / max(one[-1], 1) for one in rounds]
    return [row.name, *(f"{statistics.median(column):,.0f}" for column in zip(*rounds)),
            f"**{statistics.median(ratios):.2f}**", f"{min(ratios):.2f} to {max(ratios):.2f}"]


def compare(site: Site, rows: list[Row], arguments: argparse.Namespace) -> None:
    if not postgres.PROGRAMS:
        raise SystemExit("PostgreSQL is missing: apt install postgresql")
    theirs = postgres.Postgres(standbys=1)
    try:
        theirs.start()
        fill_postgres(theirs, arguments.authors)
        site.fill(social_data(arguments.authors))
        site.has_writers = arguments.writes
        print(markdown_table(
            ["per second", "Quorate", "proxy µs", "nodes µs", "PostgreSQL", "ratio", "its range"],
            [measure_row(site, theirs, row, arguments) for row in rows], True))
    finally:
        theirs.remove()


def measure_sizes(site: Site, seconds: int) -> None:
    """Shows what a merged page costs as names, timelines and entries grow."""
    lines, proxy = [], site.cluster.proxies[0]
    for prefix, length, size in (("a", 5, len(TEXT)), ("b", 100, len(TEXT)), ("c", 3, 65536)):
        site.fill({"op": "append", "key": f"{prefix}{number % 1000}",
                   "value": os.urandom((size - len(TEXT)) // 2).hex() + TEXT}
                  for number in range(1000 * length))
        for names in (100, 1000):
            site.restart([proxy])
            idle = proc_number(proxy, "status", "VmHWM")
            site.choose([site.home(random.sample(range(1000), names), prefix=prefix)
                         for _ in range(20)])
            rate, *used = site.measure(seconds, 1)
            lines.append([f"{length} of {size:,} bytes", f"{names:,}", f"{1000 / rate:.1f}",
                          *(f"{one / 1000:.1f}" for one in used),
                          f"{(proc_number(proxy, 'status', 'VmHWM') - idle) / 1024:.0f}"])
    print(markdown_table(["entries of each timeline", "names", "ms", "proxy ms", "nodes ms",
                          "more MiB in the proxy"], lines, True))


def main(words: list[str]) -> int:
    parser = argparse.ArgumentParser(prog="run --feed", description=__doc__)
    parser.add_argument("--authors", type=int, default=2000, help="with 100 posts each (2000)")
    parser.add_argument("--seconds", type=int, default=2, help="of each measurement (2)")
    parser.add_argument("--rounds", type=int, default=3, help="in which the systems take turns (3)")
    parser.add_argument("--only", default="", metavar="REGEX", help="rows in whose name it is")
    parser.add_argument("--memory", default="auto", metavar="BYTES",
                        help="memory_bytes of each node (auto, which is the default of a node)")
    parser.add_argument("--writes", action="store_true", help="with one write for ten reads")
    parser.add_argument("--sizes", action="store_true",
                        help="merged pages of 100 and 1,000 names instead, with one client")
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
        if arguments.sizes:
            measure_sizes(site, arguments.seconds)
        else:
            compare(site, rows, arguments)
    if site.faults:
        print(f"FAULT: {site.faults} answers were wrong or missing")
    return 1 if site.faults else 0
