"""For `run --large`: how fast a node that was away, or has lost its disk, is equal again."""
import shutil
import statistics
import time
import typing
import urllib.parse

import generators
from goals import Goal
from large_site import Process, Site, key, text, value_bytes
from systems import quorate_cluster, write_requests

FEW = 100  # writes that a short outage misses
MANY_IN = 5  # a long one misses a write for so many keys
RATE = 1000  # requests a second, half of them writes
SLICE_SECONDS = 3  # of which a p99 is taken
QUIET_BYTES = 200000
PATIENCE_SECONDS = 3600


def large(name: str, divisor: float = 1) -> typing.Callable[..., float]:
    return lambda m: m("large", name) / divisor


GOALS = [
    Goal("many missed writes, mended a second to written a second", ">=", 2,
         lambda m: m("large", "mended_per_second") / m("large", "missed_per_second")),
    Goal("100 missed writes after a stop, until equal", "<=", 5, large("stop_seconds"), " s"),
    Goal("100 missed writes after kill -9, until equal", "<=", 5, large("kill_seconds"), " s"),
    Goal("100 missed writes after a stop, read to mend them", "<=", 20,
         large("stop_read_bytes", 1e6), " MB"),
    Goal("100 missed writes after kill -9, read to mend them", "<=", 20,
         large("kill_read_bytes", 1e6), " MB"),
    Goal("p99 of 1,000 requests a second, while mending to at rest", "<=", 2,
         lambda m: m("large", "mending_p99_us") / m("large", "rest_p99_us")),
    Goal("an emptied disk, keys a second to those of replace", ">=", 1,
         lambda m: m("large", "emptied_per_second") / m("large", "replace_per_second")),
]


def wait_until(condition: typing.Callable[[], bool], what: str) -> None:
    """Asks seldom enough not to disturb what is measured."""
    deadline = time.monotonic() + PATIENCE_SECONDS
    while not condition():
        assert time.monotonic() < deadline, f"not within {PATIENCE_SECONDS} s: {what}"
        time.sleep(0.2)


def settle(site: Site) -> None:
    wait_until(lambda: not site.metric("quorate_node_partitions_not_voting"), "all replicas vote")
    wait_until(site.owes_nothing, "all replicas are equal")


def wait_quiet(site: Site) -> None:
    """What compactions read would count as a cost of mending."""
    def is_quiet() -> bool:
        before = site.usage(site.nodes)
        time.sleep(3)
        return (site.usage(site.nodes) - before).read < QUIET_BYTES

    wait_until(is_quiet, "the nodes read nothing by themselves")


def miss(site: Site, count: int) -> float:
    """Writes so many keys, every second one over an old one. Returns the seconds."""
    first = site.keys - count // 2
    began = time.monotonic()
    site.load("put", range(first, first + count), streams=1 if count <= FEW else 8)
    site.keys = first + count
    return time.monotonic() - began


def come_back(site: Site, node: Process) -> dict[str, float]:
    """`seconds` count from the start of the program. What the node reads to open its store is in
    `open_bytes`; `read_bytes` is all else that any node reads."""
    others = [other for other in site.nodes if other is not node]
    before, began = site.usage(others), time.monotonic()
    node.start(wait=False)
    quorate_cluster.wait_until(lambda: ".started " in node.last_log(), PATIENCE_SECONDS, "a start")
    opened = site.usage([node])
    wait_until(site.owes_nothing, "all replicas are equal")
    used = site.usage(site.nodes) - before
    return {"seconds": time.monotonic() - began, "processor_seconds": used.seconds,
            "open_bytes": opened.read, "read_bytes": used.read - opened.read}


def short_outages(site: Site, node: Process) -> dict[str, float]:
    figures: dict[str, float] = {}
    for name, end in (("stop", node.terminate), ("kill", node.kill)):
        miss(site, FEW)  # so that the crash is not that of a node that has written nothing
        settle(site)
        wait_quiet(site)
        end()
        miss(site, FEW)
        figures |= {f"{name}_{what}": value for what, value in come_back(site, node).items()}
    return figures


def long_outage(site: Site, node: Process, count: int) -> dict[str, float]:
    node.terminate()
    before = site.usage()
    seconds = miss(site, count)
    writing = site.usage() - before
    back = come_back(site, node)
    return {"missed_per_second": count / seconds, "missed_us": writing.seconds * 1e6 / count,
            "mended_per_second": count / back["seconds"],
            "mended_us": back["processor_seconds"] * 1e6 / count}


def request(number: int, is_write: bool) -> bytes:
    value = text()[:value_bytes(number)] if is_write else ""
    path = urllib.parse.quote(key(number), safe="")
    return (f"{'PUT' if is_write else 'GET'} /v1/kv/default/{path} HTTP/1.1\r\nHost: x\r\n"
            f"Content-Length: {len(value)}\r\n\r\n{value}").encode()


def latency(site: Site, node: Process, count: int) -> dict[str, float]:
    """The p99 of strong requests, as the median over slices of time."""
    requests = write_requests(site.folder / "mending.requests", (
        request(number, i % 2 == 0)
        for i, number in enumerate(range(0, site.keys, max(1, site.keys // 50000)))))

    def p99() -> float:
        result = generators.load(site.proxies[0].http_port, requests, SLICE_SECONDS, 16,
                                 "--rate", RATE)
        assert not result["refused"] and not result["broken"], f"requests have failed: {result}"
        return float(result["p99_us"])

    rest = [p99() for _ in range(5)]
    node.terminate()
    miss(site, count)
    node.start()
    began, mending = time.monotonic(), [p99()]
    while not site.owes_nothing():
        assert time.monotonic() < began + PATIENCE_SECONDS, "replicas do not become equal"
        mending.append(p99())
    return {"rest_p99_us": statistics.median(rest), "mending_p99_us": statistics.median(mending),
            "loaded_mended_per_second": count / (time.monotonic() - began)}


def lost_disk(site: Site, node: Process) -> dict[str, float]:
    node.terminate()
    shutil.rmtree(getattr(node, "data") / "store")
    emptied = come_back(site, node)
    settle(site)
    new = site.start_waiting_node(len(site.nodes) + 1)
    before, began = site.usage(site.nodes), time.monotonic()
    site.operate("replace", node.name, f"{new.name}=127.0.0.1:{new.port}", "--yes")
    return {"emptied_per_second": site.keys / emptied["seconds"],
            "emptied_us": emptied["processor_seconds"] * 1e6 / site.keys,
            "replace_per_second": site.keys / (time.monotonic() - began),
            "replace_us": (site.usage(site.nodes) - before).seconds * 1e6 / site.keys}


def measure(site: Site) -> dict[str, float]:
    """Figures that end in _us, but for p99, are processor time for each key."""
    node, count = site.nodes[2], site.keys // MANY_IN
    settle(site)
    return {**short_outages(site, node), **long_outage(site, node, count),
            **latency(site, node, count // 2), **lost_disk(site, node)}
