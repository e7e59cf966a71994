"""A bank next to a feed that asks for ten times what the cluster can take. See README.md.

The bank sends 100 transfers and 100 strong reads a second with the default timeout, to the same
proxy as the feed. Exit status: 0, or 1 if the bank has missed a goal.
"""
import argparse
import concurrent.futures
import dataclasses
import json
import os
import pathlib
import random
import resource
import tempfile
import time
import typing

import generators
import transfers
from large_site import proc_number
from systems import ROOT, fill, http_request, prepare, quorate_cluster, write_requests

ACCOUNTS, BANK_RATE, POSTS, BATCH_LINES = 1000, 100, 50000, 200
NAMESPACES = [{"id": 1, "name": "bank", "kind": "cas", "timeout_ms": 1000},
              {"id": 2, "name": "social", "kind": "crdt", "timeout_ms": 1000}]
LINES = [f"Content-Type: {transfers.LINES}"]
Result: typing.TypeAlias = dict[str, typing.Any]


def small_writes() -> typing.Iterator[bytes]:
    for user in range(10000):
        yield http_request("POST", f"/v1/timelines/social/u{user}?level=eventual", os.urandom(200))


def large_values() -> typing.Iterator[bytes]:
    for photo in range(100):
        yield http_request("PUT", f"/v1/kv/social/photo{photo}?level=eventual", os.urandom(1 << 20))


def batches() -> typing.Iterator[bytes]:
    for _ in range(50):
        yield http_request("POST", "/v1/batch", "\n".join(json.dumps({
            "op": "append", "ns": "social", "key": f"u{random.randrange(10000)}",
            "level": "eventual", "value": os.urandom(100).hex()
        }) for _ in range(BATCH_LINES)).encode(), LINES)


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
         "batches": Feed(batches, (4, 32), 2000, ("--body", '"failed":0,"unknown":0')),
         "listings": Feed(listings, (4, 16), 2000),
         "homes": Feed(home_feeds, (4, 32), 2000, ("--body", '"timeline"')),
         "gets": Feed(feeds_and_gets, (4, 32), 2000)}


def bank_transfers(count: int) -> typing.Iterator[bytes]:
    for number in range(count):
        payer, payee = random.sample(range(ACCOUNTS), 2)
        yield http_request("POST", "/v1/batch?atomic=1", transfers.lines(
            {"op": "add", "key": f"account-{payer}", "by": -1},
            {"op": "add", "key": f"account-{payee}", "by": 1}),
            [*LINES, f'Idempotency-Key: "{time.time_ns()}-{number}"'])


class Site:
    """A cluster with default settings, its bank, and the files of their requests."""

    def __init__(self, cluster: typing.Any, seconds: int) -> None:
        self.cluster, self.seconds = cluster, seconds
        self.port = cluster.proxies[0].http_port
        self.reads = write_requests(cluster.folder / "reads", (
            http_request("GET", f"/v1/kv/bank/account-{number}") for number in range(ACCOUNTS)))
        fill(self.port, (http_request("PUT", f"/v1/kv/bank/account-{number}?timeout=30s", b"0")
                         for number in range(ACCOUNTS)))

    def measure(self, *feed: object) -> tuple[Result, Result, Result]:
        """Returns the results of the transfers, of the reads, and of the feed if there is one."""
        moves = write_requests(self.cluster.folder / "transfers",
                               bank_transfers(4 * BANK_RATE * self.seconds))
        bank = self.seconds, 64, "--rate", BANK_RATE
        with concurrent.futures.ThreadPoolExecutor() as pool:
            moved = pool.submit(generators.load, self.port, moves, *bank, "--sequential")
            read = pool.submit(generators.load, self.port, self.reads, *bank)
            time.sleep(0.2)  # The bank has its connections before the flood begins.
            fed = generators.load(self.port, *feed) if feed else {}
            return moved.result(), read.result(), fed

    def memory(self) -> int:
        """Returns the most MiB that a node has ever had resident, its program's pages included."""
        return max(proc_number(node, "status", "VmHWM") for node in self.cluster.nodes) >> 10


def count_failed(*results: Result) -> int:
    return sum(one["refused"] + one["broken"] + one["unanswered"] for one in results)


def run_flood(site: Site, name: str) -> bool:
    """Prints one row of the table, and returns whether the bank has met its goals."""
    feed, seconds = FEEDS[name], site.seconds
    if feed.requests in (listings, feeds_and_gets):
        fill(site.port, (http_request("PUT", f"/v1/kv/social/post%2F{number:06}?timeout=30s",
                                      os.urandom(150).hex().encode()) for number in range(POSTS)))
    if feed.requests in (home_feeds, feeds_and_gets):
        fill(site.port, (http_request("POST", f"/v1/timelines/social/u{number % 10000}?timeout=30s",
                                      os.urandom(70).hex().encode()) for number in range(POSTS)))
    requests = write_requests(site.cluster.folder / "feed", feed.requests())
    rest = site.measure()[0]
    best = max(site.measure(requests, seconds, clients, *feed.options)[2]["succeeded"]
               for clients in feed.polite)
    moved, read, fed = site.measure(requests, seconds, feed.connections, *feed.options,
                                    "--rate", 10 * best // seconds)
    time.sleep(1)
    after = site.measure()
    alone = max(generators.load(site.port, requests, seconds, clients, *feed.options)["succeeded"]
                for clients in feed.polite)
    failed = count_failed(moved, read) / (2 * BANK_RATE * seconds)
    p99s = [f"{one['p99_us'] / 1000:.0f}" for one in (rest, moved, after[0], read)]
    print(f"| {name} | {failed:.2%} | {p99s[0]}, **{p99s[1]}**, {p99s[2]} | {p99s[3]}",
          f"{alone / seconds:,.0f}, {best / seconds:,.0f}",
          f"{(fed['succeeded'] + fed['refused']) / best:.0%}, {fed['succeeded'] / best:.0%}",
          f"{site.memory()} |", sep=" | ", flush=True)
    slowest = max(5 * rest["p99_us"], 100000)
    return (failed <= 0.001 and max(moved["p99_us"], read["p99_us"]) <= slowest
            and count_failed(*after[:2]) == 0)


def main(words: list[str]) -> int:
    parser = argparse.ArgumentParser(prog="run --flood", description=__doc__)
    parser.add_argument("--only", nargs="+", choices=FEEDS, default=list(FEEDS), metavar="FEED",
                        help=f"of {', '.join(FEEDS)} (all)")
    parser.add_argument("--seconds", type=int, default=10, help="of each measurement (10)")
    parser.add_argument("--folder", type=pathlib.Path, default=ROOT / "build",
                        help="on the disk to measure (build)")
    arguments = parser.parse_args(words)
    prepare()
    arguments.folder.mkdir(exist_ok=True)
    tempfile.tempdir = str(arguments.folder.resolve())
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    print("| flood | bank: failed | transfers' p99 in ms: before, during, after | reads' p99 "
          "| feed's best rate: alone, beside the bank | of that, in the flood: sent, done "
          "| MiB of a node |\n|---" + "|--:" * 6 + "|")
    met = []
    for name in arguments.only:
        with quorate_cluster.Cluster(namespaces=NAMESPACES,
                                     node_settings="memory_bytes = 536870912;") as cluster:
            met.append(run_flood(Site(cluster, arguments.seconds), name))
    return 0 if all(met) else 1
