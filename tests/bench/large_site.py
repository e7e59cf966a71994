"""A cluster with many keys, for `run --large`: how it is filled, kept, copied and watched.

Key number n is a prefix and eight scattered hexadecimal digits. Its value is text that gzip shrinks
to about a half.
"""
import dataclasses
import functools
import http.client
import json
import os
import pathlib
import random
import re
import shutil
import subprocess
import threading
import time
import typing

import machine
from systems import ROOT, quorate_cluster

HOUR = 3600
LINES = 2000  # of one batch
STREAMS = 8  # batches under way at once
VALUE_BYTES = [100, 1000]  # the shortest and the longest, unless --value-bytes has changed them
NAMESPACES = [{"id": number, "name": name, "kind": kind, "timeout_ms": 30000}
              for number, (name, kind) in enumerate(
                  (("default", "mixed"), ("bank", "cas"), ("social", "crdt")), 1)]

Process: typing.TypeAlias = quorate_cluster.Process


def key(number: int, prefix: str = "user/") -> str:
    return f"{prefix}{number * 2654435761 % 2 ** 32:08x}"


def value_bytes(number: int) -> int:
    least, most = VALUE_BYTES
    return least + number * 7919 % (most - least + 1)


@functools.cache
def text() -> str:
    """What values are cut from."""
    chance = random.Random(1)
    words = ["".join(chance.choices("etaoinshrdlucmfw", k=chance.randint(3, 9)))
             for _ in range(300)]
    fields = "id name email city status created_at updated_at amount currency note tags".split()
    parts = []
    for _ in range(120000):
        what = chance.choice([chance.choice(words), str(chance.getrandbits(24)),
                              f"{chance.getrandbits(48):012x}",
                              " ".join(chance.choices(words, k=3))])
        parts.append(f"'{chance.choice(fields)}': '{what}', ")
    return "".join(parts)


@dataclasses.dataclass(frozen=True)
class Usage:
    """Of processes since they began; subtract one from a later one."""

    seconds: float  # of processor time
    read: int  # bytes from files and sockets, also from the page cache

    def __sub__(self, earlier: "Usage") -> "Usage":
        return Usage(self.seconds - earlier.seconds, self.read - earlier.read)


def wait_for(condition: typing.Callable[[], object], what: str, seconds: float = HOUR) -> None:
    """Looks seldom, since looking costs the nodes something too."""
    deadline = time.monotonic() + seconds
    while not condition():
        assert time.monotonic() < deadline, f"not within {seconds:g} s: {what}"
        time.sleep(1)


def proc_number(process: Process, file: str, name: str) -> int:
    found = re.search(rf"^{name}:\s+(\d+)", pathlib.Path(f"/proc/{process.pid}/{file}").read_text(),
                      re.MULTILINE)
    assert found, f"/proc/PID/{file} has no {name}"
    return int(found[1])


def file_reads(nodes: typing.Sequence[Process], what: str = "rchar") -> int:
    """Returns the bytes, or with "syscr" the calls, that nodes have read from files. Their first
    thread is left out: it reads the sockets, and once started no table."""
    return sum(proc_number(node, "io", what) - proc_number(node, f"task/{node.pid}/io", what)
               for node in nodes)


def copy_file(source: str, target: str) -> None:
    """Tables never change, so a copy can share them."""
    if source.endswith(".sst") and os.stat(source).st_dev == os.stat(
            os.path.dirname(target)).st_dev:
        os.link(source, target)
    else:
        shutil.copy2(source, target)


class Site(quorate_cluster.Cluster):
    """Three nodes and a proxy, which run in a `with` block, with keys number 0 to `keys` - 1.

    They work on a copy of `source`, which has map.json and a data directory for each node, as
    keep() and deploy/quickstart leave them. Without a source the cluster is empty.
    """

    def __init__(self, keys: int = 0, source: pathlib.Path | None = None,
                 node_settings: str = "", programs: pathlib.Path = quorate_cluster.BIN,
                 command: pathlib.Path = ROOT / "deploy" / "quorate") -> None:
        self.keys, self.source, self.command = keys, source, command
        self.kept_map = json.loads((source / "map.json").read_text()) if source else None
        super().__init__(namespaces=NAMESPACES, node_settings=node_settings, programs=programs)
        if self.kept_map:
            # The nodes have other ports now.
            self.cluster_id = self.kept_map["cluster"]
            self.write_map(epoch=self.kept_map["epoch"] + 1)

    def init_node(self, data: pathlib.Path, cluster_id: str) -> str:
        if self.source and self.kept_map:
            for node in self.kept_map["nodes"]:
                if node["name"] == data.name:
                    shutil.copytree(self.source / data.name, data, copy_function=copy_file)
                    return str(node["replica"])
        return str(super().init_node(data, cluster_id))

    def start(self) -> "Site":
        """A node does not vote for a while after it has noticed that its data is a copy. No request
        can be left over here, so the first start need not wait for those."""
        for node in self.nodes:
            node.environment["QUORATE_NODE_VOTE_WAIT_MS"] = "1000"
            node.start(wait=False)
            del node.environment["QUORATE_NODE_VOTE_WAIT_MS"]
        wait_for(lambda: all(node.is_ready() for node in self.nodes), "the nodes are ready")
        self.proxies[0].start()
        self.wait_for_links()
        return self

    def keep(self, folder: pathlib.Path) -> None:
        """Stops the cluster, and moves its data to a folder, which can be a source then."""
        for process in reversed(self.processes()):
            process.terminate()
        unfinished = folder.with_name(folder.name + ".new")
        shutil.rmtree(unfinished, ignore_errors=True)
        unfinished.mkdir(parents=True)
        for path in (self.folder / "map.json", *(node.data for node in self.nodes)):
            shutil.move(path, unfinished)
        shutil.rmtree(folder, ignore_errors=True)
        unfinished.rename(folder)

    @property
    def url(self) -> str:
        return f"http://127.0.0.1:{self.proxies[0].http_port}"

    def load(self, op: str, numbers: typing.Sequence[int], level: str = "strong",
             ttl: str | None = None, prefix: str = "user/", namespace: str = "default",
             streams: int = STREAMS, attempts: int = 1) -> None:
        """Does a batch's op, such as "put" or "add", with these keys, and insists on success."""
        pool = text() if op in ("put", "append") else ""
        head = json.dumps({"op": op, "ns": namespace, "level": level,
                           **({"ttl": ttl} if ttl else {}),
                           **({"by": 1} if op == "add" else {})})[:-1]
        starts, lock = iter(range(0, len(numbers), LINES)), threading.Lock()

        def line(number: int) -> str:
            if not pool:
                return f'{head},"key":"{key(number, prefix)}"}}\n'
            at = int(random.random() * (len(pool) - 1000))
            return (f'{head},"key":"{key(number, prefix)}",'
                    f'"value":"{pool[at:at + value_bytes(number)]}"}}\n')

        def stream(_: int) -> None:
            link = http.client.HTTPConnection("127.0.0.1", self.proxies[0].http_port, timeout=600)
            while True:
                with lock:
                    start = next(starts, None)
                if start is None:
                    return link.close()
                part = numbers[start:start + LINES]
                for left in reversed(range(attempts)):
                    link.request("POST", "/v1/batch", "".join(map(line, part)).encode(),
                                 {"Content-Type": "application/x-ndjson"})
                    last = link.getresponse().read().rstrip().rsplit(b"\n", 1)[-1]
                    if json.loads(last).get("summary", {}).get("succeeded") == len(part):
                        break
                    assert left, f"a batch of {op} has failed: {last[:400]!r}"
                    print(f"a batch of {op} is sent again after {last[:400]!r}", flush=True)
                    link.close()
                    time.sleep(5)

        quorate_cluster.in_threads(stream, streams)

    def operate(self, *arguments: object) -> str:
        """Runs the operator's command, insists on success, and returns what it has printed."""
        done = subprocess.run([self.command, "--url", self.url, *map(str, arguments)],
                              stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
        assert done.returncode == 0, f"quorate {arguments[0]} has failed: {done.stderr[-1000:]}"
        return done.stdout

    def usage(self, processes: typing.Sequence[Process] | None = None) -> Usage:
        """None: of all that run."""
        if processes is None:
            processes = [process for process in self.processes() if process.is_running()]
        return Usage(machine.cpu_seconds([process.pid for process in processes]),
                     sum(proc_number(process, "io", "rchar") for process in processes))

    def metric(self, name: str) -> float:
        """The sum over the nodes that run; one that does not have it counts as 0."""
        pages = (node.get("/metrics")[2].decode() for node in self.nodes if node.is_running())
        return sum(float(value) for page in pages
                   for value in re.findall(rf"^{name}(?:{{.*}})? (\S+)$", page, re.MULTILINE))
