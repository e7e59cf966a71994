"""For `run --large`: what everyday requests make the nodes read, beside large values."""
import http.client
import json
import os
import random
import time
import typing

import large_mending
import machine
from goals import Goal
from large_site import Site, file_reads, key, text, value_bytes, wait_for
from peers import Etcd

PHOTO_BYTES = 512 * 1024
PHOTOS_MAX = 2000  # a gigabyte; stores of less than 600,000 values get fewer
KEYS_PER_PHOTO = 300
SAMPLES = 50  # requests of each kind
MISSED = 1000
ETCD_KEYS_MAX = 600000
ETCD_TRANSACTION_MAX = 128
PREFIX, PAGE = "prefix with ten keys", "sorted page of 100"
ROWS = ("cold GET", PREFIX, PAGE, "page of a timeline", "status", "adding a namespace",
        "1,000 undelivered writes")
# A page that shows too little would look cheap.
LEAST_SHOWN = {PREFIX: ("keys", 10), PAGE: ("keys", 10), "page of a timeline": ("entries", 4)}


def growth(name: str) -> typing.Callable[..., float]:
    """Anything below one block counts as one, so that a row may cost nothing."""
    return lambda m: m("large", name) / max(m("small", name), 4)


GOALS = [
    *(Goal(f"{row}, read by the nodes, large to small", "<=", 2, growth(f"{row}, kB read"))
      for row in ROWS),
    *(Goal(f"{row} from cold tables, the slowest", "<=", 1000,
           large_mending.large(f"{row}, slowest ms"), " ms") for row in (PREFIX, PAGE)),
]


def sample_keys(count: int) -> list[str]:
    return [key(number) for number in random.Random(1).choices(range(count), k=SAMPLES)]


def ask(site: Site, method: str, path: str, body: bytes | None = None) -> bytes:
    link = http.client.HTTPConnection("127.0.0.1", site.proxies[0].http_port, timeout=120)
    link.request(method, path, body)
    answer = link.getresponse()
    content = answer.read()
    link.close()
    assert answer.status < 300, f"{method} {path} has failed: {content[:400]!r}"
    return content


def add_photos_and_prefixes(site: Site) -> None:
    for owner in sample_keys(site.keys):
        site.load("put", range(10), prefix=f"{owner}/", streams=1)
    for number in range(min(site.keys // KEYS_PER_PHOTO, PHOTOS_MAX)):
        ask(site, "PUT", f"/v1/kv/social/photo/{number}?level=all", os.urandom(PHOTO_BYTES))


def drop_tables_from_kernel_cache(site: Site) -> None:
    for table in (table for node in site.nodes for table in node.data.glob("store/*.sst")):
        with open(table, "rb") as file:
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def measure_requests(site: Site, row: str, paths: list[str]) -> dict[str, float]:
    drop_tables_from_kernel_cache(site)
    before, used, slowest = file_reads(site.nodes), site.usage(), 0.0
    for path in paths:
        began = time.monotonic()
        answer = ask(site, "GET", path)
        slowest = max(slowest, time.monotonic() - began)
        if row in LEAST_SHOWN:
            field, count = LEAST_SHOWN[row]
            assert len(json.loads(answer)[field]) >= count, f"{path} shows only {answer!r}"
    return {f"{row}, kB read": (file_reads(site.nodes) - before) / len(paths) / 1e3,
            f"{row}, processor ms": (site.usage() - used).seconds / len(paths) * 1e3,
            f"{row}, slowest ms": slowest * 1e3}


def request_paths(site: Site) -> dict[str, list[str]]:
    """A mixed store has one timeline for every twelve values."""
    keys = sample_keys(site.keys)
    return {"cold GET": [f"/v1/kv/default/{name}" for name in keys],
            PREFIX: [f"/v1/kv/default?level=quorum&prefix={name}/" for name in keys],
            PAGE: [f"/v1/kv/default?level=quorum&limit=100&after={name}" for name in keys],
            "page of a timeline": [f"/v1/timelines/social/{name.replace('/', '%2F')}?level=quorum"
                                   for name in sample_keys(site.keys // 12)],
            "status": ["/v1/cluster"]}


def measure_undelivered_writes(site: Site) -> dict[str, float]:
    """The proxy looks for the last node at a port where nobody listens. The nodes stay linked."""
    proxy, count = site.proxies[0], min(site.keys, MISSED)
    settings, wrong = proxy.config.read_text(), json.loads((site.folder / "map.json").read_text())
    wrong["nodes"][-1]["port"] = site.ports.take()
    (site.folder / "wrong.json").write_text(json.dumps(wrong))
    proxy.terminate()
    proxy.config.write_text(settings.replace("map.json", "wrong.json"))
    proxy.start()
    wait_for(lambda: proxy.get("/readyz?quorum=1")[0] == 200, "the proxy reaches two nodes")
    before, stored = file_reads(site.nodes), site.metric("quorate_node_committed_total")
    site.load("put", range(count), namespace="bank", prefix="missed/", streams=1)
    proxy.terminate()
    stored += count * len(site.nodes)
    wait_for(lambda: site.metric("quorate_node_committed_total") >= stored, "all nodes have them")
    proxy.config.write_text(settings)
    proxy.start()
    site.wait_for_links()
    large_mending.settle(site)
    return {"1,000 undelivered writes, kB read": (file_reads(site.nodes) - before) / 1e3}


def measure_new_namespace(site: Site) -> dict[str, float]:
    before = file_reads(site.nodes)
    site.operate("namespace", "add", "--kind", "lww", "empty")
    large_mending.settle(site)
    large_mending.wait_quiet(site)
    return {"adding a namespace, kB read": (file_reads(site.nodes) - before) / 1e3}


def fill_etcd(etcd: Etcd, numbers: range, prefix: str = "user/") -> None:
    for first in range(0, len(numbers), ETCD_TRANSACTION_MAX):
        answer = etcd.ask(etcd.port, "/v3/kv/txn", {"success": [
            {"request_put": {"key": etcd.key(key(number, prefix)),
                             "value": etcd.key(text()[:value_bytes(number)])}}
            for number in numbers[first:first + ETCD_TRANSACTION_MAX]]})
        assert answer.get("succeeded"), f"etcd has answered {answer}"


def measure_etcd(site: Site) -> dict[str, float]:
    """The same two listings. etcd maps its file into memory, so its reads cannot be counted."""
    etcd, count, figures = Etcd(), min(site.keys, ETCD_KEYS_MAX), {}
    owners = sample_keys(count)
    ranges = {PREFIX: [(f"{name}/", f"{name}0") for name in owners],
              PAGE: [(name, "user0") for name in owners]}
    try:
        etcd.start()
        fill_etcd(etcd, range(count))
        for name in owners:
            fill_etcd(etcd, range(10), f"{name}/")
        machine.settle(etcd.pids())
        for row, bounds in ranges.items():
            before = machine.cpu_seconds(etcd.pids())
            for first, end in bounds:
                answer = etcd.ask(etcd.port, "/v3/kv/range", {
                    "key": etcd.key(first), "range_end": etcd.key(end), "limit": 100,
                    "keys_only": True})
                assert len(answer.get("kvs", [])) >= 10, f"etcd has answered {answer}"
            figures[f"etcd, {row}, processor ms"] = (
                (machine.cpu_seconds(etcd.pids()) - before) / SAMPLES * 1e3)
    finally:
        etcd.remove()
    return {**figures, "etcd, keys": count}
