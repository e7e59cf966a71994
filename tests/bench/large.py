"""`run --large`: whether a key costs as much among millions as among few.

Each scenario runs once with each size, on a copy of its own of a filled cluster.
"""
import argparse
import functools
import http.client
import json
import os
import pathlib
import random
import re
import resource
import shutil
import signal
import statistics
import subprocess
import sys
import tempfile
import time
import typing
import urllib.parse

import large_chores
import large_costs
import large_mending
import machine
from goals import Goal, judge
from large_site import VALUE_BYTES, Site, file_reads, key, proc_number, wait_for
from systems import ROOT, prepare

Figures = dict[str, float]
SHORT_GRACE = "delete_grace_ms = 2000; allow_short_delete_grace = true; collect_every_ms = 2000;\n"
SPACE_SECONDS = 300  # after the collection
TYPES = {"values": ["put"], "counters": ["add"], "timelines": 3 * ["append"]}  # what makes one
MISSED = 300000  # writes during an outage
# These scenarios get a store in which a fifth of the records are counters, and a fifth are entries
# of short timelines.
MIXED = "increment", "trickle", "outage", "listing", "follower", "costs", "etcd", "index"
NODE_MIB = 512  # as deploy/docs/sizing.md says
# This memory makes new keys cheaper to write.
FILL_SETTINGS = (f"cache_bytes = {512 << 20}; record_cache_bytes = 0; "
                 f"write_buffer_bytes = {256 << 20}; disk_reserve_bytes = {512 << 20};")
FILL_ROUNDS = 4  # Each adds one entry to every timeline.
FILL_ATTEMPTS = 20  # A stall of the machine should not waste half an hour of filling.


def wait_for_rest(site: Site) -> None:
    wait_for(lambda: site.metric("quorate_node_old_tables") +
             site.metric("quorate_node_unindexed_partitions") +
             site.metric("quorate_node_compactions_running") == 0, "tables are at rest")


def peak_mib(site: Site) -> float:
    return max(proc_number(node, "status", "VmHWM") for node in site.nodes) / 1024


def disk_bytes(site: Site) -> float:
    """Of a node, on average."""
    total = 0
    for entry in (entry for node in site.nodes for entry in os.scandir(node.data / "store")):
        try:
            total += entry.stat().st_size
        except FileNotFoundError:
            pass
    return total / len(site.nodes)


def page_ms(site: Site, query: str) -> float:
    link = http.client.HTTPConnection("127.0.0.1", site.proxies[0].http_port, timeout=120)
    began = time.monotonic()
    link.request("GET", f"/v1/kv/default?limit=100&timeout=60s&{query}")
    answer = link.getresponse()
    body = answer.read()
    assert answer.status == 200, f"a listing has failed: {body[:400]!r}"
    link.close()
    return (time.monotonic() - began) * 1000


def measure_reads(site: Site) -> Figures:
    """The first reads fill the caches, and are not counted. The kernel's is filled too, or the
    larger store alone might pay for the device."""
    for table in (table for node in site.nodes for table in node.data.glob("store/*.sst")):
        table.read_bytes()
    chance, count, pages = random.Random(1), min(site.keys, 30000), 10
    site.load("get", chance.choices(range(site.keys), k=min(site.keys, 100000)), streams=4)
    nodes, proxy = site.usage(site.nodes), site.usage(site.proxies)
    site.load("get", chance.choices(range(site.keys), k=count), streams=4)
    nodes, proxy = site.usage(site.nodes) - nodes, site.usage(site.proxies) - proxy
    before = site.usage(site.nodes)
    for _ in range(pages):
        page_ms(site, f"order=key&after=user/{chance.getrandbits(32):08x}")
    return {"GET, kB read": nodes.read / count / 1000,
            "GET, us of the nodes": nodes.seconds / count * 1e6,
            "GET, us in all": (nodes.seconds + proxy.seconds) / count * 1e6,
            "sorted page, ms of the nodes": (site.usage(site.nodes) - before).seconds / pages * 1e3,
            "disk, bytes a key": disk_bytes(site) / site.keys,
            "reads, peak MiB of a node": peak_mib(site)}


def restart_nodes(site: Site, settings: str = "") -> None:
    """Empties their caches, which would hide what a small store costs."""
    for node in site.nodes:
        node.terminate()
        node.config.write_text(node.config.read_text() + settings)
    for node in site.nodes:
        node.start(wait=False)
    wait_for(lambda: all(node.is_ready() for node in site.nodes), "the nodes are ready")
    site.wait_for_links()


def come_to_rest(site: Site) -> None:
    large_mending.settle(site)
    wait_for_rest(site)
    large_mending.wait_quiet(site)


def compact_recent_writes(site: Site) -> None:
    """Each start makes a table of the recent writes, and four such tables start a compaction. Else
    chance would decide whether they are read from one small table, or a compaction is counted."""
    for _ in range(4):
        site.load("put", range(64), "all", namespace="bank")
        restart_nodes(site)
    come_to_rest(site)


def measure_trickle(site: Site) -> Figures:
    """As on a store's second day, few deletes are due, and their blocks are no longer cached."""
    come_to_rest(site)
    doomed = random.Random(1).sample(range(site.keys), min(site.keys, 1000))
    site.load("delete", doomed, "all", streams=1)
    compact_recent_writes(site)
    restart_nodes(site, SHORT_GRACE)
    wait_for(lambda: site.metric("quorate_node_collected_total") >= len(doomed) * len(site.nodes),
             "the deletes are collected")
    return {"collecting deletes, MB read": file_reads(site.nodes) / 1e6}


def measure_outage(site: Site) -> Figures:
    """A node misses writes of new keys. Compactions count too."""
    come_to_rest(site)
    *others, away = site.nodes
    away.terminate()
    site.load("put", range(min(site.keys, MISSED)), prefix="job/")
    wait_for_rest(site)
    before, began = file_reads(others), time.monotonic()
    away.start()
    large_mending.settle(site)
    return {"catching up, s": time.monotonic() - began,
            "catching up, MB read": (file_reads(site.nodes) - before) / 1e6}


def measure_listing(site: Site) -> Figures:
    """The first sorted page after a start, of a prefix with one key."""
    come_to_rest(site)
    before, reads = file_reads(site.nodes), file_reads(site.nodes, "syscr")
    page_ms(site, f"order=key&level=quorum&prefix={key(1)}")
    return {"cold sorted page, reads": file_reads(site.nodes, "syscr") - reads,
            "cold sorted page, MB read": (file_reads(site.nodes) - before) / 1e6,
            "mixed store, MB of a node": disk_bytes(site) / 1e6}


def measure_costs(site: Site) -> Figures:
    """Each row begins after a restart. Repair goes before the plan, which would give the proxy
    the cluster's map."""
    figures: Figures = {"mixed store, MB of a node": disk_bytes(site) / 1e6}
    large_mending.settle(site)
    large_costs.add_photos_and_prefixes(site)
    compact_recent_writes(site)
    for row, paths in large_costs.request_paths(site).items():
        restart_nodes(site)
        come_to_rest(site)
        figures |= large_costs.measure_requests(site, row, paths)
    restart_nodes(site)
    come_to_rest(site)
    figures["a start, MB read in the background"] = file_reads(site.nodes) / 1e6
    figures |= large_costs.measure_undelivered_writes(site)
    return figures | large_costs.measure_new_namespace(site)


def measure_index(site: Site) -> Figures:
    """One node builds its key index again, as in an upgrade, while reads fill its caches. Another
    node serves the same reads, so the difference in processor time is that of indexing."""
    come_to_rest(site)
    node, other, _ = site.nodes
    (node.data / "store" / "UNINDEXED").unlink()
    began = time.monotonic()
    restart_nodes(site)
    site.load("get", range(min(site.keys, 100000)), "all", streams=4)
    wait_for_rest(site)
    return {"indexing, s": time.monotonic() - began,
            "indexing, processor s of a node": (site.usage([node]) - site.usage([other])).seconds,
            "indexing, peak MiB of a node": peak_mib(site)}


def measure_expiry(site: Site) -> Figures:
    """A fifth more keys are written, expire, and are collected."""
    count, before = site.keys // 5, disk_bytes(site)
    site.load("put", range(count), ttl="1s", prefix="session/")
    wait_for_rest(site)
    time.sleep(1)
    taken = disk_bytes(site) - before
    figures = {"expired, first page, ms": page_ms(site, "prefix=session/"),
               "writes, peak MiB of a node": peak_mib(site)}
    restart_nodes(site, SHORT_GRACE)
    wait_for(lambda: site.metric("quorate_node_collected_total") >= count * len(site.nodes),
             "expired keys are collected")
    collected = time.monotonic()
    figures["collected, first page, ms"] = page_ms(site, "prefix=session/")
    figures["collected, later pages, ms"] = statistics.median(
        page_ms(site, "prefix=session/") for _ in range(5))
    while disk_bytes(site) - before >= taken / 10 and time.monotonic() < collected + SPACE_SECONDS:
        time.sleep(1)
    return {**figures, "collected, s until the space is back": time.monotonic() - collected,
            "collected, % of the space left": max(0, disk_bytes(site) - before) / taken * 100,
            "collection, peak MiB of a node": peak_mib(site)}


def cost_of(what: str, site: Site, count: int, work: typing.Callable[[], object]) -> Figures:
    """Processor time is that of the cluster and of the commands that `work` runs."""
    def spent() -> float:
        return site.usage().seconds + sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])

    began, before = time.monotonic(), spent()
    work()
    return {f"{what}, keys a second": count / (time.monotonic() - began),
            f"{what}, us a key": (spent() - before) / count * 1e6}


def measure_backup(site: Site, what: str = "backup") -> Figures:
    return cost_of(what, site, site.keys, lambda: site.operate("backup", site.folder / "backup"))


def measure_restore(site: Site) -> Figures:
    """Into an empty cluster. Plain batches go into another one, up to half a million keys."""
    figures, count = measure_backup(site), min(site.keys, 500000)
    with Site() as empty:
        figures |= cost_of("restore", empty, site.keys,
                           lambda: empty.operate("restore", site.folder / "backup"))
    with Site() as plain:
        return figures | cost_of("batches", plain, count, lambda: plain.load("put", range(count)))


def measure_types(site: Site) -> Figures:
    """Each type has a cluster of its own, with a tenth as many names as the site has keys."""
    figures: Figures = {}
    names = range(site.keys // 10)
    for kind, ops in TYPES.items():
        backup = site.folder / kind
        with Site() as filled, Site() as empty:
            for op in ops:
                filled.load(op, names, "quorum", namespace="social")
            figures |= cost_of(f"backup of {kind}", filled, len(names),
                               lambda: filled.operate("backup", backup))
            figures |= cost_of(f"restore of {kind}", empty, len(names),
                               lambda: empty.operate("restore", backup))
    return figures


def measure_follower(site: Site) -> Figures:
    """A dead node is replaced, whose keys would fill its list of changes more than ten times. Then
    100 keys change. A follower, a chain and a mirror of their namespace should get just these."""
    def page_since(position: str) -> typing.Any:
        status, _, body = site.proxies[0].get(f"/v1/changes/bank?since={position}&limit=1000")
        assert status == 200, f"the follower cannot go on: {body[:400]!r}"
        return json.loads(body)

    def copy(*backup: object) -> str:
        site.operate("mirror", site.folder / "mirror", "--to", second.url, "--namespace", "bank",
                     "--once")
        return site.operate("backup", *backup, "--namespace", "bank")

    short_list = f"changes_bytes = {max(site.keys * 5, 65536)};\n"
    restart_nodes(site, short_list)
    site.load("put", range(100, 200), namespace="bank")
    large_mending.settle(site)
    with Site() as second:
        copy(site.folder / "full", "--chain")
        page, dead = page_since("now"), site.nodes[2]
        new = site.start_waiting_node(len(site.nodes) + 1, short_list)
        dead.kill()
        began = time.monotonic()
        site.operate("replace", dead.name, f"{new.name}=127.0.0.1:{new.port}", "--yes")
        seconds = time.monotonic() - began
        site.load("put", range(100), namespace="bank")
        said = copy(site.folder / "increment", "--since", site.folder / "full")
        assert " 100 changes" in said, f"the increment is not of 100 changes: {said}"
        assert second.proxies[0].get(f"/v1/kv/bank/{key(99)}?level=eventual")[0] == 200, \
            "the mirror lags"
    began, told = time.monotonic(), list[str]()
    while not told or not page["complete"]:
        page = page_since(page["position"])
        told += [urllib.parse.unquote(change["key"]) for change in page["changes"]]
        assert told or not page["complete"], "the follower is told of no change"
    assert set(told) >= set(map(key, range(100))), "the follower has missed changes"
    return {"replace, s": seconds, "follower after replace, changes told": len(told),
            "follower after replace, s": time.monotonic() - began}


def measure_verify(site: Site) -> Figures:
    """After a backup, one key is changed, one deleted and one added. It has to name just these."""
    def verify() -> None:
        with subprocess.Popen([site.command, "--url", site.url, "verify", site.folder / "backup",
                               "--cluster"], stdout=subprocess.PIPE, stderr=subprocess.DEVNULL,
                              text=True) as run:
            named.update(re.findall("the key '(.*)'", run.stdout.read() if run.stdout else ""))
            figures["verify, peak MiB"] = os.wait4(run.pid, 0)[2].ru_maxrss / 1024
    figures, named = measure_backup(site), set[str]()
    site.load("put", [1, site.keys])
    site.load("delete", [2])
    figures.update(cost_of("verify", site, site.keys, verify))
    assert named == set(map(key, (1, 2, site.keys))), f"verify has named {named}"
    return figures


def measure_increment(site: Site) -> Figures:
    """After the full backup of a chain, 1,000 keys change, or all if there are fewer."""
    site.operate("backup", site.folder / "full", "--chain", "--namespace", "default")
    count = min(site.keys, 1000)
    site.load("put", random.Random(1).sample(range(site.keys), count))
    compact_recent_writes(site)
    restart_nodes(site)
    come_to_rest(site)
    began, before = time.monotonic(), file_reads(site.nodes)
    said = site.operate("backup", site.folder / "increment", "--since", site.folder / "full",
                        "--namespace", "default")
    seconds, read = time.monotonic() - began, file_reads(site.nodes) - before
    assert f" {count:,} changes" in said, f"the increment is not of {count} changes: {said}"
    return {"increment, s": seconds, "increment, MB read": read / 1e6}


SCENARIOS: dict[str, typing.Callable[[Site], Figures]] = {
    "reads": measure_reads, "expiry": measure_expiry, "backup": measure_backup,
    "restore": measure_restore, "verify": measure_verify, "increment": measure_increment,
    "types": measure_types, "trickle": measure_trickle, "outage": measure_outage,
    "listing": measure_listing, "follower": measure_follower, "mending": large_mending.measure,
    "costs": measure_costs, "etcd": large_costs.measure_etcd, "index": measure_index,
    "chores": large_chores.measure}


def of_large(name: str) -> typing.Callable[..., float]:
    return lambda m: m("large", name)


def growth(name: str) -> typing.Callable[..., float]:
    return lambda m: m("large", name) / m("small", name)


def to_values(work: str, kind: str) -> typing.Callable[..., float]:
    return lambda m: (m("large", f"{work} of {kind}, us a key")
                      / m("large", f"{work} of values, us a key"))


GOALS = [
    Goal("strong GET, read by the nodes", "<=", 16, of_large("GET, kB read"), " kB"),
    Goal("strong GET, processor time, large to small", "<=", 1.3, growth("GET, us in all")),
    Goal("backup, processor time a key, large to small", "<=", 1.3, growth("backup, us a key")),
    Goal("restore, processor time a key, large to small", "<=", 1.3, growth("restore, us a key")),
    Goal("backup, small, to that of --earlier", ">=", 3,
         lambda m: m("small", "backup, keys a second") / m("small", "earlier, keys a second")),
    Goal("restore, small, to plain batches", ">=", 0.7,
         lambda m: m("small", "restore, keys a second") / m("small", "batches, keys a second")),
    Goal("verify, time to that of a backup", "<=", 2,
         lambda m: m("large", "backup, keys a second") / m("large", "verify, keys a second")),
    Goal("increment of 1,000 keys", "<=", 5, of_large("increment, s"), " s"),
    Goal("increment, read by the nodes", "<=", 50, of_large("increment, MB read"), " MB"),
    *(Goal(f"{work} of {kind}, processor time to that of values", "<=", 3, to_values(work, kind))
      for work in ("backup", "restore") for kind in ("counters", "timelines")),
    *(Goal(f"{what}, read by the nodes, large to small", "<=", 1.5, growth(f"{what}, MB read"))
      for what in ("collecting deletes", "catching up", "increment")),
    Goal("100 changes after a replacement, told to a follower", "<=", 200,
         of_large("follower after replace, changes told"), ""),
    *large_costs.GOALS,
    *large_mending.GOALS,
    *(Goal(f"first page of a listing, keys are {state}", "<=", 200,
           of_large(f"{state}, first page, ms"), " ms") for state in ("expired", "collected")),
    Goal("space of expired keys, within five minutes of their collection", "<=", 10,
         of_large("collected, % of the space left"), " %"),
    *(Goal(f"memory of a node, during {what}", "<=", NODE_MIB,
           of_large(f"{what}, peak MiB of a node"), " MiB")
      for what in ("reads", "writes", "collection", "indexing")),
]


def parse_arguments(words: list[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="run --large", description=__doc__)
    parser.add_argument("--sizes", type=int, nargs=2, default=[500000, 5000000],
                        metavar=("SMALL", "LARGE"), help="numbers of keys (500000 5000000)")
    parser.add_argument("--size", choices=("small", "large"), help="measure only this one")
    parser.add_argument("--value-bytes", type=int, nargs=2, default=VALUE_BYTES,
                        metavar=("LEAST", "MOST"),
                        help="of a value (100 1000); each choice needs its own --keep and --json")
    parser.add_argument("--only", nargs="+", choices=SCENARIOS, metavar="SCENARIO",
                        default=[name for name in SCENARIOS if name != "backup"],
                        help=f"of {', '.join(SCENARIOS)}; restore and verify include backup (all)")
    parser.add_argument("--keep", type=pathlib.Path, metavar="FOLDER",
                        help="keeps the filled clusters in FOLDER/KEYS, and uses those that are "
                             "there; one of an earlier release is brought up to date first")
    parser.add_argument("--earlier", type=pathlib.Path, nargs=3,
                        metavar=("PROGRAMS", "COMMAND", "DATA"),
                        help="of a release to compare the backup with: the folder of its programs, "
                             "its deploy/quorate, and a small cluster that it has filled")
    parser.add_argument("--json", type=pathlib.Path, metavar="FILE",
                        help="keeps the figures; those that are there already count too")
    parser.add_argument("--folder", type=pathlib.Path, default=ROOT / "build",
                        help="on the disk to measure (build)")
    arguments = parser.parse_args(words)
    if not 100 <= arguments.sizes[0] < arguments.sizes[1]:
        parser.error("--sizes: the first must be at least 100, and the second larger")
    if not 1 <= arguments.value_bytes[0] <= arguments.value_bytes[1] <= 1000:
        parser.error("--value-bytes: both must be from 1 to 1000, and the second not smaller")
    return arguments


def count_values(size: int, is_mixed: bool) -> int:
    return size * 3 // 5 if is_mixed else size


def fill_store(site: Site, size: int, is_mixed: bool) -> None:
    """The types take turns, so that each ends up in old and in new tables, as in a store in use."""
    load = functools.partial(site.load, level="all" if is_mixed else "strong",
                             attempts=FILL_ATTEMPTS)
    for turn in range(FILL_ROUNDS):
        load("put", range(turn, site.keys, FILL_ROUNDS))
        if is_mixed:
            load("add", range(turn, size // 5, FILL_ROUNDS), namespace="social")
            load("append", range(size // 5 // FILL_ROUNDS), namespace="social")
        print(f"{size:,} keys: {(turn + 1) / FILL_ROUNDS:.0%} filled, in "
              f"{site.usage().seconds:.0f} processor seconds", flush=True)


def provide(size: int, is_mixed: bool, folder: pathlib.Path) -> pathlib.Path:
    """Returns the data of a cluster at rest with so many records, in today's tables."""
    kept = folder / f"{size}{'-mixed' * is_mixed}"
    with Site(count_values(size, is_mixed), kept if kept.exists() else None, FILL_SETTINGS) as site:
        if kept.exists() and not (site.metric("quorate_node_old_tables") or
                                  site.metric("quorate_node_unindexed_partitions")):
            return kept
        print(f"{size:,} keys: {'rewriting tables' if kept.exists() else 'filling'}", flush=True)
        if not kept.exists():
            fill_store(site, size, is_mixed)
        large_mending.settle(site)
        wait_for_rest(site)
        site.keep(kept)
    return kept


class Run:
    def __init__(self, path: pathlib.Path | None, sizes: dict[str, int]) -> None:
        self.path, self.sizes = path, sizes
        self.faults: list[str] = []
        # By the number of keys.
        self.figures: dict[str, Figures] = (
            json.loads(path.read_text()) if path and path.exists() else {})

    def measure(self, name: str, keys: int, site: Site,
                scenario: typing.Callable[[Site], Figures]) -> None:
        try:
            with site:
                machine.settle([process.pid for process in site.processes()])
                figures = scenario(site)
        except (AssertionError, OSError) as error:
            self.faults.append(f"{name}, {keys:,} keys: {error}")
            return
        figures[f"{name}, load average"] = os.getloadavg()[0]
        print(f"{keys:,} keys: {name}: {json.dumps(figures)}", flush=True)
        self.figures.setdefault(str(keys), {}).update(figures)
        if self.path:
            self.path.write_text(json.dumps(self.figures, indent=1))

    def figure(self, size: str, name: str) -> float:
        return self.figures[str(self.sizes[size])][name]

    def show(self) -> None:
        columns = [self.figures.get(str(keys), {}) for keys in self.sizes.values()]
        print(f"\n{'keys':<72}", *(f"{keys:>12,}" for keys in self.sizes.values()))
        for name in {**columns[0], **columns[1]}:
            print(f"{name:<72}", *(f"{own[name]:>12,.1f}" if name in own else f"{'-':>12}"
                                   for own in columns))
        print()
        for goal in GOALS:
            value, reached = judge(goal, self.figure)
            print(f"{goal.text:<72} {goal.sign} {goal.limit:g}{goal.unit}:",
                  "not measured" if value is None else
                  f"{value:,.2f}{goal.unit}, {'reached' if reached else 'not reached'}")
        for fault in self.faults:
            print(f"FAULT: {fault}")


def main(words: list[str]) -> int:
    arguments = parse_arguments(words)
    VALUE_BYTES[:] = arguments.value_bytes
    prepare()
    run = Run(arguments.json, dict(zip(("small", "large"), arguments.sizes)))
    arguments.folder.mkdir(exist_ok=True)
    folder = pathlib.Path(tempfile.mkdtemp(prefix="bench-", dir=arguments.folder)).resolve()
    tempfile.tempdir = str(folder)
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(128 + signal.SIGTERM))
    try:
        if arguments.earlier:
            programs, command, data = (path.resolve() for path in arguments.earlier)
            run.measure("earlier", run.sizes["small"],
                        Site(run.sizes["small"], data, programs=programs, command=command),
                        lambda site: measure_backup(site, "earlier"))
        source = functools.cache(provide)
        for size, keys in run.sizes.items():
            for name in arguments.only if arguments.size in (None, size) else ():
                is_mixed = name in MIXED
                site = Site(count_values(keys, is_mixed),
                            source(keys, is_mixed, arguments.keep or folder))
                run.measure(name, keys, site, SCENARIOS[name])
    finally:
        shutil.rmtree(folder, ignore_errors=True)
    run.show()
    return 1 if run.faults else 0
