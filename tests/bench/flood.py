"""A bank next to a feed that asks for ten times what the cluster can take, to a crowd of readers,
or to the cluster's own work. See README.md.

The bank sends 100 transfers and 100 strong reads a second with the default timeout, to the same
proxy as the feed. Exit status: 0, or 1 if a goal was missed.
"""
import argparse
import concurrent.futures
import contextlib
import dataclasses
import json
import os
import pathlib
import random
import resource
import statistics
import tempfile
import time
import typing

import generators
import postgres
from flood_crowds import CLIENTS, CROWDS, PHOTOS, photo_path, put_photos
from flood_disks import Disks
from flood_site import BANK_RATE, LINES, Result, Site
from flood_work import WORK
from report import markdown_table
from systems import BIN, fill, http_request, prepare, write_requests

POSTS, BATCH_LINES, COPIED_POSTS = 50000, 200, 500
PHASE_SECONDS = 5  # The measurements before a flood take at most this long.
SLICE_SECONDS = 3  # The cluster's own work is measured in slices, and the worst one counts.
QUIET_SECONDS = 1.2  # After this long, a proxy has forgotten that the bank is active.
OURS, OTHER, POSTGRES = "Quorate", "--against", "PostgreSQL"
Figures: typing.TypeAlias = dict[str, float]
COLUMNS = {"failed": "bank: failed", "rest": "transfers' p99 in ms: alone", "p99": "beside",
           "reads": "reads' p99", "alone": "feed a second: alone", "beside": "beside the bank",
           "flood": "in the flood", "closed": "its connections: closed", "broken": "broken",
           "served": "crowd: served", "lost": "links lost",
           "seconds": "work: s", "node": "MiB: node", "proxy": "proxy"}


def small_writes() -> typing.Iterator[bytes]:
    for user in range(10000):
        yield http_request("POST", f"/v1/timelines/social/u{user}?level=eventual", os.urandom(200))


def large_values() -> typing.Iterator[bytes]:
    for photo in range(100):
        yield http_request("PUT", f"/v1/kv/social/photo{photo}?level=eventual", os.urandom(1 << 20))


def photos() -> typing.Iterator[bytes]:
    return (http_request("GET", photo_path(number)) for number in range(PHOTOS))


def batches() -> typing.Iterator[bytes]:
    for _ in range(50):
        yield http_request("POST", "/v1/batch", "\n".join(json.dumps({
            "op": "append", "ns": "social", "key": f"u{random.randrange(10000)}",
            "level": "eventual", "value": os.urandom(100).hex()
        }) for _ in range(BATCH_LINES)).encode(), LINES)


def post_path(number: int) -> str:
    return f"/v1/timelines/social/author/entries/{number + 1:032x}"


def copies() -> typing.Iterator[bytes]:
    """Each edit makes the next copies of its post real writes again."""
    for number in range(COPIED_POSTS):
        names = [f"u{user}" for user in random.sample(range(10000), 1000)]
        yield http_request("POST", f"{post_path(number)}:copy?level=eventual",
                           json.dumps({"names": names}).encode())
        yield http_request("PUT", post_path(number), os.urandom(200))


def listings() -> typing.Iterator[bytes]:
    for first in random.sample(range(POSTS - 1000), 1000):
        yield http_request("GET", f"/v1/kv/social?prefix=post/&after=post/{first:06}&limit=1000"
                                  "&values=1&level=eventual")


def home_feeds() -> typing.Iterator[bytes]:
    for _ in range(1000):
        names = [f"u{user}" for user in random.sample(range(10000), 50)]
        yield http_request("POST", "/v1/timelines/social:merge?limit=20&level=eventual",
                           json.dumps({"names": names}).encode())


def feeds_and_gets() -> typing.Iterator[bytes]:
    for number, home in enumerate(home_feeds()):
        names = [f"post/{post:06}" for post in random.sample(range(POSTS),
                                                             20 if number % 10 else 1000)]
        yield home
        for kind in ("kv", "counters"):
            yield http_request("POST", f"/v1/{kind}/social:get?level=eventual",
                               json.dumps({"names": names}).encode())


@dataclasses.dataclass(frozen=True)
class Feed:
    requests: typing.Callable[[], typing.Iterator[bytes]]
    polite: tuple[int, ...]  # Its best rate is the highest with these numbers of clients.
    connections: int  # The flood uses up to this many.
    options: tuple[str, ...] = ()


FEEDS = {"small": Feed(small_writes, (64, 512), 10000),
         "large": Feed(large_values, (4, 16), 320),
         "photos": Feed(photos, (4, 32), CLIENTS),
         "batches": Feed(batches, (4, 32), 2000, ("--body", '"failed":0,"unknown":0')),
         "copies": Feed(copies, (4, 32), 2000),
         "listings": Feed(listings, (4, 16), 2000),
         "homes": Feed(home_feeds, (4, 32), 2000, ("--body", '"timeline"')),
         "gets": Feed(feeds_and_gets, (4, 32), 2000)}
# These are the same floods for PostgreSQL. Its values come from a table, not over the network.
POSTGRES_FEEDS = {
    "small": "\\set user random(0, 9999)\ninsert into posts(author, body) "
             "select :user, body from samples where size = 200;",
    "large": "\\set photo random(0, 99)\ninsert into photos select :photo, body from samples "
             "where size = 1048576 on conflict (id) do update set body = excluded.body;"}
POSTGRES_TABLES = """
create table samples(size int, body bytea);
create table posts(author int, id bigserial, body bytea, primary key (author, id));
create table photos(id int primary key, body bytea);
insert into samples select size, substr(string_agg(sha256(int4send(i)), ''), 1, size)
    from unnest(array[200, 1048576]) size, generate_series(1, 32768) i group by size;
"""
POSTGRES_TRANSFER = ("\\set payer random(0, 499)\n\\set payee random(500, 999)\nselect transfer("
                     "gen_random_uuid(), array[:payer, :payee]::int[], array[-1, 1]);")
POSTGRES_CLIENTS = 48  # of the bank, and of the flood


def fill_for(feed: Feed, port: int) -> None:
    if feed.requests is photos:
        put_photos(port)
    if feed.requests is copies:
        fill(port, (http_request("POST", post_path(number).replace("/entries/", "?level=all&id="),
                                 os.urandom(200)) for number in range(COPIED_POSTS)))
    if feed.requests in (listings, feeds_and_gets):
        fill(port, (http_request("PUT", f"/v1/kv/social/post%2F{number:06}?timeout=30s",
                                 os.urandom(150).hex().encode()) for number in range(POSTS)))
    if feed.requests in (home_feeds, feeds_and_gets):
        fill(port, (http_request("POST", f"/v1/timelines/social/u{number % 10000}?timeout=30s",
                                 os.urandom(70).hex().encode()) for number in range(POSTS)))


def measure_feed(site: Site, feed: Feed, seconds: int) -> Figures:
    """The feed runs without a pause from its warm-up on, so the store is compacting throughout."""
    phase = min(seconds, PHASE_SECONDS)
    fill_for(feed, site.port)
    requests = write_requests(site.folder / "feed", feed.requests())
    rest = site.measure(phase)[0]
    generators.load(site.port, requests, phase, feed.polite[-1], *feed.options)
    alone = beside = 0.0
    for clients in feed.polite:
        polite = requests, phase, clients, *feed.options
        alone = max(alone, generators.load(site.port, *polite)["succeeded"] / phase)
        beside = max(beside, site.measure(phase, *polite)[2]["succeeded"] / phase)
    moved, read, fed = site.measure(seconds, requests, seconds, feed.connections, *feed.options,
                                    "--rate", max(1, int(10 * beside)))
    return {"rest": rest["p99_us"] / 1000, "p99": moved["p99_us"] / 1000,
            "reads": read["p99_us"] / 1000, "alone": alone, "beside": beside,
            "flood": fed["succeeded"] / seconds, "closed": fed["closed"], "broken": fed["broken"]}


def measure_beside(site: Site, work: typing.Callable[[], object],
                   slices: list[tuple[Result, Result, Result]]) -> float:
    """Adds slices of the bank's results until the work is done, and returns how long that took."""
    def timed() -> float:
        began = time.monotonic()
        work()
        return time.monotonic() - began

    with concurrent.futures.ThreadPoolExecutor() as pool:
        running = pool.submit(timed)
        slices.append(site.measure(SLICE_SECONDS))
        while not running.done():
            slices.append(site.measure(SLICE_SECONDS))
    return running.result()


def measure_work(site: Site, name: str, seconds: int) -> Figures:
    """The work, or the crowd, is repeated until the bank has been measured for so long."""
    rest = site.measure(min(seconds, PHASE_SECONDS))[0]
    slices, took, served = list[tuple[Result, Result, Result]](), [], list[int]()
    while len(slices) * SLICE_SECONDS < seconds:
        if name in WORK:
            took.append(measure_beside(site, WORK[name](site), slices))
            continue
        with contextlib.ExitStack() as connections:
            crowd = CROWDS[name](site, connections)
            time.sleep(QUIET_SECONDS)
            took.append(measure_beside(site, lambda: served.append(crowd()), slices))
    return {"rest": rest["p99_us"] / 1000, "seconds": statistics.median(took),
            "p99": max(one[0]["p99_us"] for one in slices) / 1000,
            "reads": max(one[1]["p99_us"] for one in slices) / 1000,
            **({"served": min(served)} if served else {})}


def measure_quorate(disks: Disks, programs: pathlib.Path, name: str, seconds: int) -> Figures:
    site = Site(disks, programs)
    with site:
        figures = (measure_feed(site, FEEDS[name], seconds) if name in FEEDS
                   else measure_work(site, name, seconds))
        if name not in WORK:  # The cluster's own work stops nodes.
            figures["lost"] = site.proxies[0].metric("quo_peer_disconnects_total")
        node, proxy = site.peak_mib()
    return {**figures, "failed": site.failed, "node": node, "proxy": proxy}


def measure_postgres(disks: Disks, name: str, seconds: int) -> Figures:
    """Its transfers have no timeout, so none fails."""
    phase, feed = min(seconds, PHASE_SECONDS), POSTGRES_FEEDS[name]
    theirs = postgres.Postgres({server: disks.make() for server in postgres.SERVERS})
    try:
        theirs.start()
        theirs.ask(POSTGRES_TABLES)
        bank = POSTGRES_TRANSFER, POSTGRES_CLIENTS, BANK_RATE
        rest = theirs.measure_p99_ms(*bank, phase)
        alone = theirs.measure(feed, POSTGRES_CLIENTS, phase)
        with concurrent.futures.ThreadPoolExecutor() as pool:
            moved = pool.submit(theirs.measure_p99_ms, *bank, seconds)
            time.sleep(0.2)  # The bank has its connections before the flood begins.
            fed = theirs.measure(feed, POSTGRES_CLIENTS, seconds)
        return {"rest": rest, "p99": moved.result(), "alone": alone, "flood": fed}
    finally:
        theirs.remove()


def find_misses(name: str, runs: dict[str, list[Figures]], mb_per_s: int | None) -> list[str]:
    """Judges the medians of the rounds. `mb_per_s` is None if the nodes share a disk."""
    def median(figure: str, system: str = OURS) -> float:
        return statistics.median(one[figure] for one in runs[system])

    p99, is_bulk = median("p99"), name == "large" or name in WORK
    goals = {"no request of the bank fails": not any(one["failed"] for one in runs[OURS])}
    goals["no link is lost"] = not any(one.get("lost") for one in runs[OURS])
    if name == "followers":
        goals["every follower is told"] = all(one["served"] == CLIENTS for one in runs[OURS])
    if name in CROWDS:
        goals["the proxy stays under 512 MiB"] = median("proxy") < 512
    elif not is_bulk:
        goals["the p99 is within 100 ms"] = max(p99, median("reads")) <= 100
    elif mb_per_s:
        goals["the p99 is within three times its value alone, plus the time for 8 MiB"] = (
            p99 <= 3 * median("rest") + (8 << 20) / mb_per_s / 1000)
    elif name in FEEDS and OTHER in runs:
        goals["the p99 is no higher than the other release's"] = p99 <= median("p99", OTHER)
    if mb_per_s and POSTGRES in runs:
        goals["the p99 is below PostgreSQL's"] = p99 < median("p99", POSTGRES)
    if name in FEEDS:
        goals["the feed keeps two thirds"] = 3 * median("beside") >= 2 * median("alone")
    if name in FEEDS and OTHER in runs:
        goals["alone, the feed has 95 % of the other release's rate"] = (
            median("alone") >= 0.95 * median("alone", OTHER))
    return [f"{name}: {goal}" for goal, is_met in goals.items() if not is_met]


def format_range(runs: list[Figures], figure: str) -> str:
    values = sorted(one[figure] for one in runs if figure in one)
    return " to ".join(dict.fromkeys(f"{value:,.0f}" for value in values[:1] + values[-1:]))


def parse_arguments(words: list[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="run --flood", description=__doc__)
    floods = [*FEEDS, *CROWDS, *WORK]
    parser.add_argument("--only", nargs="+", choices=floods, default=floods, metavar="FLOOD",
                        help=f"of {', '.join(floods)} (all)")
    parser.add_argument("--seconds", type=int, default=10, help="of each flood (10)")
    parser.add_argument("--rounds", type=int, default=1, help="of each flood and system (1)")
    parser.add_argument("--disks", choices=("shared", "simulated", "ext4"), default="shared",
                        help="the disk of --folder for all; or for each server one in memory, "
                             "simulated or as ext4 on a throttled loop device, which needs root "
                             "(shared)")
    parser.add_argument("--mb-per-second", type=int, default=125, help="of such a disk (125)")
    parser.add_argument("--sync-ms", type=int, default=1, help="of a simulated disk (1)")
    parser.add_argument("--against", type=pathlib.Path, metavar="FOLDER",
                        help="also measure the programs in it, such as those of the last release")
    parser.add_argument("--postgres", action="store_true",
                        help=f"also measure PostgreSQL, beside {' and '.join(POSTGRES_FEEDS)}")
    parser.add_argument("--folder", type=pathlib.Path, default=pathlib.Path("/var/tmp"),
                        help="on the disk to measure, and open to PostgreSQL's user (/var/tmp)")
    arguments = parser.parse_args(words)
    if min(arguments.seconds, arguments.rounds, arguments.mb_per_second) < 1:
        parser.error("--seconds, --rounds and --mb-per-second must be at least 1")
    if arguments.disks == "ext4" and os.geteuid() != 0:
        parser.error("--disks ext4 needs root; --disks simulated does not")
    if arguments.against and not (arguments.against / "quorate-node").exists():
        parser.error(f"--against: {arguments.against} has no quorate-node")
    return arguments


def main(words: list[str]) -> int:
    arguments = parse_arguments(words)
    prepare()
    if arguments.postgres and not postgres.PROGRAMS:
        raise SystemExit("PostgreSQL is missing: apt install postgresql")
    arguments.folder.mkdir(exist_ok=True)
    tempfile.tempdir = str(arguments.folder.resolve())
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    programs = {OURS: BIN, **({OTHER: arguments.against.resolve()} if arguments.against else {})}
    lines, misses = [], []
    for name in arguments.only:
        has_postgres = arguments.postgres and name in POSTGRES_FEEDS
        systems = [*programs, *([POSTGRES] if has_postgres else [])]
        runs: dict[str, list[Figures]] = {system: [] for system in systems}
        # The systems take turns, so that a slow minute hits all of them.
        for system in systems * arguments.rounds:
            with Disks(arguments.disks, arguments.mb_per_second, arguments.sync_ms) as disks:
                figures = (measure_postgres(disks, name, arguments.seconds) if system == POSTGRES
                           else measure_quorate(disks, programs[system], name, arguments.seconds))
            runs[system].append(figures)
            print(f"{name}, {system}:", *(f"{what}={value:.0f}" for what, value in figures.items()),
                  flush=True)
        lines += [[name, system, *(format_range(runs[system], figure) for figure in COLUMNS)]
                  for system in systems]
        misses += find_misses(name, runs,
                              None if arguments.disks == "shared" else arguments.mb_per_second)
    print(markdown_table(["flood", "system", *COLUMNS.values()], lines, True))
    for miss in misses:
        print(f"MISSED: {miss}")
    return 1 if misses else 0
