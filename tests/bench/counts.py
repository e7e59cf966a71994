"""What operations cost, counted and not timed: programs that count what they do (counts.c), and a
load that is the same each time.

One after the other: N operations over one connection. At once: rounds of one operation from each of
many connections; the proxy stands still while the requests of a round are sent, so it finds all of
them at once, however slow the machine is.
"""
import collections
import contextlib
import hashlib
import json
import mmap
import os
import pathlib
import re
import statistics
import signal
import socket
import struct
import subprocess
import sys
import time

HERE = pathlib.Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parent / "integration"))

import beat  # noqa: E402
import cluster as quorate_cluster  # noqa: E402

LIBRARY = quorate_cluster.BIN / "tests" / "libbench-counts.so"
HEAD_BYTES = 4096  # as in counts.c
VALUE = b"v" * 100
# Nothing is given up because the machine is busy.
NAMESPACES = [{"id": number, "name": name, "kind": kind, "timeout_ms": 60000}
              for number, name, kind in ((1, "default", "mixed"), (2, "bank", "cas"),
                                         (3, "social", "crdt"), (4, "lww", "lww"))]
KEYS, LANES, STRIDE, ALONE = 256, 64, 7919, 100
TOKEN = "bench-" + 32 * "t"
# With the token two rights, the second of which is for the keys; without it enough to begin.
ACCESS = f"""identities = (
  {{ name = "anyone"; read = "*"; }},
  {{ name = "bench"; tokens = [ "{hashlib.sha256(TOKEN.encode()).hexdigest()}" ];
     write = [ "social", "default/key-" ]; }} );
"""
WARM = 34  # over QUO_RING_UNKEYED_MAX
WARM_ROUNDS = 16
FOUND = (200, 201, 204)
SYSCALLS = ("socket_reads", "socket_writes", "file_reads", "file_writes", "other_reads",
            "other_writes", "epoll_waits", "epoll_ctls", "syncs", "range_syncs", "randoms")
ENDS = ("proxy.socket_reads", "nodes.syncs")  # what the end of a write shows in
FRAMES = {"sent": "quo_peer_frames_out_total", "received": "quo_peer_frames_in_total"}


class Operation:
    """`method` and `path`, with {key} in it, are those of each request. `own`: each connection asks
    for a key of its own, which remembers its latest writers, and so costs more until it has WARM of
    them; others go through all keys."""

    def __init__(self, method, path, value=b"", own=False, conditional=False, token=None):
        self.method, self.path, self.value = method, path, value
        self.own, self.conditional, self.token = own, conditional, token

    def request(self, key, tag):
        condition = f"If-Match: {tag}\r\n" if self.conditional else ""
        token = f"Authorization: Bearer {self.token}\r\n" if self.token else ""
        head = (f"{self.method} {self.path.format(key=key)} HTTP/1.1\r\nHost: x\r\n"
                f"{token}{condition}Content-Length: {len(self.value)}\r\n\r\n")
        return head.encode() + self.value


def operations(value=VALUE):
    add = b'{"by":1}'
    return {
        "strong GET": Operation("GET", "/v1/kv/default/{key}?level=strong"),
        "eventual GET": Operation("GET", "/v1/kv/default/{key}?level=eventual"),
        "strong PUT": Operation("PUT", "/v1/kv/default/{key}?level=strong", value),
        "lww PUT": Operation("PUT", "/v1/kv/lww/{key}?level=strong", value),
        "eventual PUT": Operation("PUT", "/v1/kv/default/{key}?level=eventual", value),
        "warm CAS": Operation("PUT", "/v1/kv/bank/{key}", value, own=True, conditional=True),
        "strong add": Operation("POST", "/v1/counters/bank/sum-{key}:add", add, own=True),
        "eventual add": Operation("POST", "/v1/counters/social/{key}:add", add),
        "append": Operation("POST", "/v1/timelines/social/{key}?level=eventual", value),
    }


LISTING = Operation("GET", "/v1/kv/default?prefix=key-&limit=4&level=quorum")


class Lane:
    """A connection with a key of its own, which insists on an `accepted` status. `tag`: of the last
    answer, if it had one; `replicas`: whose replies that answer came from."""

    HEAD = re.compile(rb"HTTP/1\.1 (\d{3})[^\r]*\r\n(.*?)\r\n\r\n", re.DOTALL)
    LENGTH = re.compile(rb"^content-length: *(\d+)", re.IGNORECASE | re.MULTILINE)
    TAG = re.compile(rb"^etag: *([^\r\n]+)", re.IGNORECASE | re.MULTILINE)
    REPLICAS = re.compile(rb"^consistency-receipt:.* replicas=\(([^)]*)\)",
                          re.IGNORECASE | re.MULTILINE)

    def __init__(self, port, key, accepted):
        self.socket = socket.create_connection(("127.0.0.1", port), 120)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.key, self.accepted, self.tag, self.replicas = key, accepted, None, []

    def send(self, operation, key):
        self.socket.sendall(operation.request(key, self.tag))

    def receive(self):
        data = bytearray()
        while not (head := self.HEAD.match(data)):
            self._more(data)
        if int(head.group(1)) not in self.accepted:
            raise AssertionError(f"refused: {bytes(data)!r}")
        length = self.LENGTH.search(head.group(2))
        while len(data) < head.end() + int(length.group(1) if length else 0):
            self._more(data)
        tag = self.TAG.search(head.group(2))
        self.tag = tag.group(1).decode() if tag else None
        replicas = self.REPLICAS.search(head.group(2))
        self.replicas = replicas.group(1).decode().replace('"', "").split() if replicas else []

    def _more(self, data):
        piece = self.socket.recv(1 << 20)
        if not piece:
            raise AssertionError(f"closed after {bytes(data)!r}")
        data += piece

    def close(self):
        self.socket.close()


class Load:
    """Many connections to the only proxy of a cluster. They go through the keys; what needs a tag
    stays with the connection's own."""

    def __init__(self, cluster, accepted):
        self.proxy = cluster.proxies[0]
        self.lanes = [Lane(self.proxy.http_port, f"key-{i}", accepted) for i in range(LANES)]
        self.keys, self.sent = KEYS, 0
        self.answered = collections.Counter()  # answers by whose replies they came from
        self.in_step = contextlib.nullcontext  # surrounds each lone operation, and each round

    def prepare(self, operation):
        """Brings the keys of the operation to where further ones cost the same."""
        first = operation
        if operation.conditional or operation.method == "GET":
            first = Operation("PUT", operation.path, VALUE, own=operation.own)
        if operation.own:
            self._round(first)
            for _ in range(WARM):
                self._round(operation)
        else:
            self.fill(first, self.keys)
            self._round(operation)

    def fill(self, operation, keys):
        for first in range(0, keys, LANES):
            used = [lane for lane, _ in zip(self.lanes, range(first, keys))]
            for number, lane in enumerate(used, first):
                lane.send(operation, f"key-{number}")
            for lane in used:
                lane.receive()
        self.keys = keys

    def one_by_one(self, operation, count):
        for _ in range(count):
            with self.in_step(operation):
                self._send(operation, self.lanes[0])
                self._receive(self.lanes[0])
        return count

    def at_once(self, operation, rounds):
        for _ in range(rounds):
            os.kill(self.proxy.pid, signal.SIGSTOP)
            while self.proxy.state() not in "Tt":
                pass
            self._round(operation, lambda: os.kill(self.proxy.pid, signal.SIGCONT))
        return rounds * len(self.lanes)

    def _round(self, operation, when_sent=lambda: None):
        with self.in_step(operation):
            for lane in self.lanes:
                self._send(operation, lane)
            when_sent()
            for lane in self.lanes:
                self._receive(lane)

    def _receive(self, lane):
        lane.receive()
        self.answered.update(lane.replicas)

    def _send(self, operation, lane):
        self.sent += 1
        spread = f"key-{self.sent * STRIDE % self.keys}"
        lane.send(operation, lane.key if operation.own else spread)

    def close(self):
        for lane in self.lanes:
            lane.close()


class Counted:
    """What one process has counted so far."""

    def __init__(self, process):
        self.path = process.config.with_suffix(".counts")
        # It comes before the test's clock, and so counts what the program asks for, not the clock.
        libraries = f"{LIBRARY}:{os.environ.get('LD_PRELOAD', '')}"
        process.environment.update({"LD_PRELOAD": libraries, "QUORATE_COUNTS": str(self.path)})
        self.map = None

    def now(self):
        """Of all threads."""
        if self.map is None:
            with open(self.path, "rb") as file:
                self.map = mmap.mmap(file.fileno(), 0, prot=mmap.PROT_READ)
            self.names = self.map[:self.map.find(b"\n\n")].decode().split("\n")
        total = collections.Counter()
        for row in struct.iter_unpack(f"={len(self.names)}Q", self.map[HEAD_BYTES:]):
            if not any(row):
                break  # nor has any thread after this one counted anything
            total.update(dict(zip(self.names, row)))
        total["syscalls"] = sum(total[name] for name in SYSCALLS)
        return total


class BenchCluster:
    """A proxy of one loop, and nodes. Reads ask whom they need and nobody else, and connections
    may be idle however long a busy machine takes. `access`: what the proxy's access file says;
    without it everybody may do everything."""

    def __init__(self, nodes=3, engine="rocksdb", hedge_percent=0, access=None):
        # The null engine keeps nothing.
        self.accepted = (*FOUND, 404) if engine == "null" else FOUND
        self.cluster = quorate_cluster.Cluster(
            nodes=nodes, namespaces=NAMESPACES, node_settings=f'engine = "{engine}";',
            proxy_settings=f"loops = 1; hedge_percent = {hedge_percent}; idle_timeout = 86400;")
        self.proxy = self.cluster.proxies[0]
        if access:
            file = self.cluster.folder / "access.conf"
            file.write_text(access)
            with open(self.proxy.config, "a", encoding="utf-8") as config:
                config.write(f'access = "{file}";\n')

    def __enter__(self):
        self.cluster.__enter__()
        # The repair of a replica that was late would be charged to whatever is counted then.
        self.cluster.stutter.stop()
        self.settle()
        self.load = Load(self.cluster, self.accepted)
        return self

    def settle(self):
        """Runs between the start of the cluster and the first request of the load."""

    def __exit__(self, *error):
        self.load.close()
        self.cluster.__exit__(*error)

    @contextlib.contextmanager
    def standing(self):
        """Time stands in this block, so nothing is counted that programs do now and then by
        themselves. And all nodes answer at once by this clock, so that none seems slow: the proxy
        would go round such a node, and send it extra requests to see whether it still is."""
        with beat.standing():
            self.load.prepare(Operation("GET", "/v1/kv/default/{key}?level=all"))
            yield

    def rest(self):
        """Waits until the nodes have done what writes leave behind: for some seconds they compare
        the partitions written to and collect what is outdated, and commit the results."""
        def is_still():
            before = self._commits()
            time.sleep(2)
            return self._commits() == before
        quorate_cluster.wait_until(is_still, 120, "nodes that write nothing")

    def collect_merging(self):
        """Writes the first records that merge, and lets the nodes collect what is outdated in each
        of their partitions. They do so again only minutes later, so it is not charged to
        operations that are counted until then."""
        for name in ("eventual add", "append"):
            self.load.fill(operations()[name], KEYS)
        self.rest()

    def _commits(self):
        """Groups of writes, of each node."""
        return [re.search(rb"^quorate_node_commits_total (\d+)$", node.get("/metrics")[2],
                          re.M).group(1) for node in self.cluster.nodes]


class SlowNodeCluster(BenchCluster):
    """Whatever the last node is sent, and says, arrives SLOW_MS later."""

    SLOW_MS = 250

    def __init__(self):
        super().__init__(hedge_percent=10)
        self.slow = self.cluster.nodes[-1]
        self.ports, self.relay = quorate_cluster.Ports(), None

    def __enter__(self):
        port = self.ports.take()
        with open(self.slow.config, "a", encoding="utf-8") as config:
            config.write(f"listen : {{ port = {port}; }};\n")
        self.relay = subprocess.Popen(
            quorate_cluster.delaying_relay(self.slow.port, port, self.SLOW_MS),
            preexec_fn=quorate_cluster.die_with_parent)
        return super().__enter__()

    def settle(self):
        """A busy machine must not make a fast node worse than the slow one. So no node is still
        catching up, the proxy has not heard otherwise, and time stands while one waits to run."""
        quorate_cluster.wait_until(
            lambda: all(b"\nquorate_node_partitions_behind 0\n" in node.get("/metrics")[2]
                        for node in self.cluster.nodes), 60, "all nodes have caught up")
        self.proxy.terminate()
        self.proxy.start()
        self.cluster.wait_for_links()
        for process in self.cluster.processes():
            beat.wait_for(process.process)

    def __exit__(self, *error):
        super().__exit__(*error)
        self.relay.terminate()
        self.relay.wait(60)
        self.ports.release()

    def waited(self, run, *arguments):
        """The share of the operations whose answer the slow node had a part in: all others came
        without it. run(*arguments) does some and returns how many."""
        before = self.load.answered[self.slow.name]
        count = run(*arguments)
        return (self.load.answered[self.slow.name] - before) / count


class ZonedCluster(BenchCluster):
    """Two nodes in each of three zones, and the proxy in the first one."""

    ZONES = ("a", "b", "c")

    def __init__(self):
        super().__init__(nodes=2 * len(self.ZONES))
        zones = dict(zip([node.name for node in self.cluster.nodes], 2 * self.ZONES))
        document = json.loads((self.cluster.folder / "map.json").read_text())
        self.cluster.write_map(nodes=[{**node, "zone": zones[node["name"]]}
                                      for node in document["nodes"]])
        self.others = [node for node in self.cluster.nodes if zones[node.name] != self.ZONES[0]]
        with open(self.proxy.config, "a", encoding="utf-8") as config:
            config.write(f'zone = "{self.ZONES[0]}";\n')

    def _asked(self):
        """Requests that nodes of other zones got."""
        counters = re.compile(rb"^quorate_node_(?:queries|scans)_total (\d+)$", re.M)
        return sum(int(count) for node in self.others
                   for count in counters.findall(node.get("/metrics")[2]))

    def is_known(self):
        """Whether reads stay in the zone. Time goes on only between two calls: else a busy machine
        makes the nodes of the zone seem slow, and reads go round them."""
        return self.left(self.load.one_by_one, operations()["eventual GET"], ALONE) == 0

    def left(self, run, *arguments):
        """Requests to other zones, for each operation. run(*arguments) does some and returns how
        many."""
        with self.standing():
            before = self._asked()
            count = run(*arguments)
            return (self._asked() - before) / count


class CountedCluster(BenchCluster):
    """All programs count what they ask of the kernel and the allocator."""

    def __init__(self):
        super().__init__()
        self.counted = [("proxy", Counted(self.proxy))]
        self.counted += [("nodes", Counted(node)) for node in self.cluster.nodes]
        self.frames_at_rest = 0

    def __enter__(self):
        super().__enter__()
        self.load.in_step = self._in_step
        return self

    @contextlib.contextmanager
    def _in_step(self, operation):
        """Waits until every node syncs a write. The answer needs only a quorum, so the scheduler
        could leave one node behind, which would allocate memory for its backlog."""
        before = [(node, node.now()["syncs"]) for _, node in self.counted[1:]]
        yield
        if operation.method != "GET":
            beat.wait_meanwhile(lambda: all(node.now()["syncs"] > syncs for node, syncs in before),
                                "every node syncs the write")

    def _now(self):
        counts = collections.Counter()
        for prefix, process in self.counted:
            counts.update({f"{prefix}.{name}": n for name, n in process.now().items()})
        return counts

    def _frames(self):
        text = self.proxy.get("/metrics")[2].decode()
        return {f"proxy.frames_{name}": int(re.search(rf"^{metric} (\d+)$", text, re.M).group(1))
                for name, metric in FRAMES.items()}

    def _frames_ahead(self):
        """How many more the proxy has sent than received."""
        frames = self._frames()
        return frames["proxy.frames_sent"] - frames["proxy.frames_received"]

    def _settled(self):
        """The counts, once the replicas that nobody waits for are done. Something stirs always."""
        before, now = None, self._now()
        for _ in range(50):
            if before and all(before[name] == now[name] for name in ENDS):
                break
            beat.sleep_meanwhile(0.02)
            before, now = now, self._now()
        return now

    @contextlib.contextmanager
    def standing(self):
        with super().standing():
            self.frames_at_rest = self._frames_ahead()
            yield

    def usual_cost(self, run, operation, rounds):
        """As cost(), the median of so many rounds. On a busy machine a process now and then has
        more to do at once than ever before, and needs more memory for that, once. That
        happens in many of the first ten rounds, so those are not counted."""
        run(operation, WARM_ROUNDS)
        costs = [self.cost(run, operation, 1) for _ in range(rounds)]
        return {name: statistics.median(cost[name] for cost in costs) for name in costs[0]}

    def cost(self, run, *arguments):
        """Counts of each operation; those of the nodes are of all together. run(*arguments) does
        some and returns how many. To be called in a block of standing()."""
        beat.wait_meanwhile(lambda: self._frames_ahead() <= self.frames_at_rest,
                            "all nodes have answered what was sent before")
        frames, before = self._frames(), self._settled()
        count = run(*arguments)
        after = self._settled()
        after.update(self._frames())
        before.update(frames)
        return {name: (after[name] - before[name]) / count for name in after}
