"""`run --large`: whether a key costs as much among millions as among few.

Each scenario runs once with each size, on a copy of its own of a filled cluster.
"""
import argparse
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

import large_mending
import machine
from goals import Goal, judge
from large_site import Site, key, proc_number, wait_for
from systems import ROOT, prepare

Figures = dict[str, float]
SHORT_GRACE = "delete_grace_ms = 2000; allow_short_delete_grace = true; collect_every_ms = 2000;\n"
SPACE_SECONDS = 300  # after the collection
TYPES = {"values": ["put"], "counters": ["add"], "timelines": 3 * ["append"]}  # what makes one
NODE_MIB = 512  # as deploy/docs/sizing.md says


def wait_for_rest(site: Site) -> None:
    wait_for(lambda: site.metric("quorate_node_old_tables") +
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


def shorten_grace(site: Site) -> None:
    for node in site.nodes:
        node.terminate()
        node.config.write_text(node.config.read_text() + SHORT_GRACE)
    for node in site.nodes:
        node.start(wait=False)
    wait_for(lambda: all(node.is_ready() for node in site.nodes), "the nodes are ready")
    site.wait_for_links()


def measure_trickle(site: Site) -> Figures:
    """As on a store's second day, each collection finds a few deletes. They come in ten parts."""
    shorten_grace(site)
    large_mending.settle(site)
    wait_for_rest(site)
    doomed = random.Random(1).sample(range(site.keys), min(site.keys, 1000))
    before = site.usage(site.nodes)
    for part in range(10):
        site.load("delete", doomed[part::10], streams=1)
        time.sleep(1)
    wait_for(lambda: site.metric("quorate_node_collected_total") >= len(doomed) * len(site.nodes),
             "the deletes are collected")
    return {"trickle of deletes, MB read": (site.usage(site.nodes) - before).read / 1e6}


def measure_expiry(site: Site) -> Figures:
    """A fifth more keys are written, expire, and are collected."""
    count, before = site.keys // 5, disk_bytes(site)
    site.load("put", range(count), ttl="1s", prefix="session/")
    wait_for_rest(site)
    time.sleep(1)
    taken = disk_bytes(site) - before
    figures = {"expired, first page, ms": page_ms(site, "prefix=session/"),
               "writes, peak MiB of a node": peak_mib(site)}
    shorten_grace(site)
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
    """A node is replaced, and 100 keys change. A follower should be told of nothing else."""
    def page_since(position: str) -> typing.Any:
        status, _, body = site.proxies[0].get(f"/v1/changes/default?since={position}&limit=1000")
        assert status == 200, f"the follower cannot go on: {body[:400]!r}"
        return json.loads(body)

    large_mending.settle(site)
    page, new = page_since("now"), site.start_waiting_node(len(site.nodes) + 1)
    site.operate("replace", site.nodes[2].name, f"{new.name}=127.0.0.1:{new.port}", "--yes")
    site.load("put", range(100))
    began, told = time.monotonic(), list[str]()
    while not told or not page["complete"]:
        page = page_since(page["position"])
        told += [urllib.parse.unquote(change["key"]) for change in page["changes"]]
        assert told or not page["complete"], "the follower is told of no change"
    assert set(told) >= set(map(key, range(100))), "the follower has missed changes"
    return {"follower after replace, changes told": len(told),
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
    site.operate("backup", site.folder / "full", "--chain")
    count = min(site.keys, 1000)
    site.load("put", random.Random(1).sample(range(site.keys), count))
    began, before = time.monotonic(), site.usage(site.nodes)
    said = site.operate("backup", site.folder / "increment", "--since", site.folder / "full")
    seconds, used = time.monotonic() - began, site.usage(site.nodes) - before
    assert f" {count:,} changes" in said, f"the increment is not of {count} changes: {said}"
    return {"increment, s": seconds, "increment, MB read": used.read / 1e6}


SCENARIOS: dict[str, typing.Callable[[Site], Figures]] = {
    "reads": measure_reads, "expiry": measure_expiry, "backup": measure_backup,
    "restore": measure_restore, "verify": measure_verify, "increment": measure_increment,
    "types": measure_types, "trickle": measure_trickle, "follower": measure_follower,
    "mending": large_mending.measure}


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
    Goal("trickle of deletes, read by the nodes, large to small", "<=", 1.5,
         growth("trickle of deletes, MB read")),
    Goal("100 changes after a replacement, told to a follower", "<=", 200,
         of_large("follower after replace, changes told"), ""),
    *large_mending.GOALS,
    *(Goal(f"first page of a listing, keys are {state}", "<=", 200,
           of_large(f"{state}, first page, ms"), " ms") for state in ("expired", "collected")),
    Goal("space of expired keys, within five minutes of their collection", "<=", 10,
         of_large("collected, % of the space left"), " %"),
    *(Goal(f"memory of a node, during {what}", "<=", NODE_MIB,
           of_large(f"{what}, peak MiB of a node"), " MiB")
      for what in ("reads", "writes", "collection")),
]


def parse_arguments(words: list[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="run --large", description=__doc__)
    parser.add_argument("--sizes", type=int, nargs=2, default=[500000, 5000000],
                        metavar=("SMALL", "LARGE"), help="numbers of keys (500000 5000000)")
    parser.add_argument("--size", choices=("small", "large"), help="measure only this one")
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
    return arguments


def provide(keys: int, folder: pathlib.Path) -> pathlib.Path:
    """Returns the data of a cluster at rest with so many keys, in today's tables."""
    kept = folder / str(keys)
    with Site(keys, kept if kept.exists() else None) as site:
        if kept.exists() and site.metric("quorate_node_old_tables") == 0:
            return kept
        print(f"{keys:,} keys: {'rewriting tables' if kept.exists() else 'filling'}", flush=True)
        if not kept.exists():
            site.load("put", range(keys))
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

    def measure(self, name: str, site: Site, scenario: typing.Callable[[Site], Figures]) -> None:
        keys = site.keys  # a scenario may add some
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
    prepare()
    run = Run(arguments.json, dict(zip(("small", "large"), arguments.sizes)))
    arguments.folder.mkdir(exist_ok=True)
    folder = pathlib.Path(tempfile.mkdtemp(prefix="bench-", dir=arguments.folder)).resolve()
    tempfile.tempdir = str(folder)
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(128 + signal.SIGTERM))
    try:
        if arguments.earlier:
            programs, command, data = (path.resolve() for path in arguments.earlier)
            run.measure("earlier", Site(run.sizes["small"], data, programs=programs,
                                        command=command),
                        lambda site: measure_backup(site, "earlier"))
        for size, keys in run.sizes.items():
            if arguments.size in (None, size):
                source = provide(keys, arguments.keep or folder)
                for name in arguments.only:
                    run.measure(name, Site(keys, source), SCENARIOS[name])
    finally:
        shutil.rmtree(folder, ignore_errors=True)
    run.show()
    return 1 if run.faults else 0
