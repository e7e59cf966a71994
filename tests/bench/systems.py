"""The systems that are compared, how they are started, filled and asked.

Each keeps its data while it is stopped, so that every round starts it anew.
"""
import contextlib
import http.client
import itertools
import os
import pathlib
import shutil
import signal
import socket
import subprocess
import sys
import tempfile

HERE = pathlib.Path(__file__).resolve().parent
ROOT = HERE.parents[1]
sys.path.insert(0, str(HERE.parent / "integration"))
os.environ.setdefault("QUORATE_BIN", str(ROOT / "build" / "bench"))

import cluster as quorate_cluster  # noqa: E402
import releases  # noqa: E402

BIN, LAST = quorate_cluster.BIN, releases.LAST
VALUE_BYTES = 100
FILL_CONNECTIONS, FILL_BATCH, FILL_BYTES = 64, 50, 1 << 22  # at most so much under way
# Those that deploy/quickstart makes, and one more.
NAMESPACES = [{"id": 1, "name": "default", "kind": "mixed"},
              {"id": 2, "name": "bank", "kind": "cas"}, {"id": 3, "name": "social", "kind": "crdt"},
              {"id": 4, "name": "lww", "kind": "lww"}]


def namespaces(has_groups: bool) -> list[dict[str, object]]:
    """With groups, `bank` has the depth that a trial gives it. Release 0.9.0 knows no groups."""
    return [{**one, "group_depth": 2} if has_groups and one["name"] == "bank" else one
            for one in NAMESPACES]


def path_of(key):
    return f"/v1/kv/default/{key}"


def value(size=VALUE_BYTES):
    return b"v" * size


def http_request(method, path, body=b"", headers=()):
    lines = [f"{method} {path} HTTP/1.1", "Host: x", *headers]
    if body or method in ("PUT", "POST"):
        lines.append(f"Content-Length: {len(body)}")
    return "\r\n".join(lines).encode() + b"\r\n\r\n" + body


def write_requests(path, requests):
    """The form that load.c and requests.lua read."""
    with open(path, "wb") as file:
        for request in requests:
            file.write(b"%d\n" % len(request) + request)
    return path


def fill(port, requests, size=VALUE_BYTES):
    """Sends every request once, over many connections at a time, and insists on success."""
    count = min(FILL_CONNECTIONS, FILL_BYTES // size)
    sockets = [socket.create_connection(("127.0.0.1", port), 60) for _ in range(count)]
    requests = iter(requests)
    batch_max = max(1, min(FILL_BATCH, FILL_BYTES // count // size))
    more = True
    while more:
        sent = []
        for s in sockets:
            batch = list(itertools.islice(requests, batch_max))
            more = len(batch) == batch_max
            if batch:
                s.sendall(b"".join(batch))
                sent.append((s, len(batch)))
            if not more:
                break
        for s, count in sent:
            received = b""
            while received.count(b"HTTP/1.1 2") < count:
                piece = s.recv(1 << 16)
                received += piece
                if not piece or b"HTTP/1.1 4" in received or b"HTTP/1.1 5" in received:
                    raise SystemExit(f"a write was refused: {received[-500:]!r}")
    for s in sockets:
        s.close()


class System:
    """`processes` are those whose time counts as the system's own."""

    def __init__(self, name):
        self.name = name
        self.folder = pathlib.Path(tempfile.mkdtemp(prefix="system-"))
        self.ports = quorate_cluster.Ports()
        self.processes, self.filled = [], set()
        self.port = None

    def spawn(self, *command):
        with open(self.folder / "log", "ab") as log:
            process = subprocess.Popen(
                [str(word) for word in command], stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                cwd=self.folder, preexec_fn=quorate_cluster.die_with_parent)
        self.processes.append(process)
        return process

    def pids(self):
        return [process.pid for process in self.processes]

    def client_ports(self):
        """In the order of the processes."""
        return [self.port]

    def leader(self):
        """Its port; None while there is none."""
        return self.port

    def addresses(self):
        """Ports for clients, the leader's first."""
        leader = quorate_cluster.wait_until(self.leader, 90, f"{self.name} has a leader")
        return [leader, *(port for port in self.client_ports() if port != leader)]

    def victim(self):
        """The pid of the member whose loss hurts most."""
        return self.processes[self.client_ports().index(self.addresses()[0])].pid

    def stop(self):
        for process in self.processes:
            process.send_signal(signal.SIGTERM)
        for process in self.processes:
            process.wait(60)
        self.processes = []

    def remove(self):
        self.stop()
        self.ports.release()
        shutil.rmtree(self.folder, ignore_errors=True)

    def accepts(self, port):
        with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", port), 1):
            return True
        return False

    def await_port(self, port):
        quorate_cluster.wait_until(lambda: self.accepts(port), 30, f"{self.name} listens")


class Quorate(System):
    """Three nodes with the default memory, and a proxy with one event loop."""
    dialect = "quorate"
    programs = BIN
    cluster = None
    has_groups = False
    node_settings = ""

    def start(self):
        if self.cluster is None:
            self.cluster = quorate_cluster.Cluster(
                namespaces=namespaces(self.has_groups), programs=self.programs,
                proxy_settings="loops = 1;\n", node_settings=self.node_settings,
                environment={"QUORATE_NODE_MEMORY_BYTES": "auto"})
        self.cluster.start()
        self.port = self.cluster.proxies[0].http_port

    def pids(self):
        return super().pids() + [p.pid for p in (self.cluster.processes() if self.cluster else [])
                                 if p.process and p.process.poll() is None]

    def victim(self):
        """There is no leader, and each node has all keys."""
        return self.cluster.nodes[0].pid

    def fill(self, name, count, size):
        fill(self.port, (http_request("PUT", path_of(f"{name}-{i}?level=strong&timeout=30s"),
                                      value(size)) for i in range(count)), size)

    def check(self, name, count, size):
        """What was filled in is still there."""
        connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=30)
        for i in (0, count - 1):
            connection.request("GET", path_of(f"{name}-{i}?level=strong"))
            response = connection.getresponse()
            found = response.read()
            if response.status != 200 or len(found) != size:
                raise SystemExit(f"{self.name}: {name}-{i}: {response.status}, {len(found)} bytes")
        connection.close()

    def warm(self, name, count, _size):
        fill(self.port, (http_request("GET", path_of(f"{name}-{i}?level=all&timeout=30s"))
                         for i in range(count)))

    def session_token(self, paths):
        """Returns the token of a session that has written these paths."""
        connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=30)
        headers = {}
        for path in paths:
            connection.request("PUT", f"{path}?level=session", value(), headers)
            response = connection.getresponse()
            response.read()
            headers["Session-Token"] = response.headers["Session-Token"]
        connection.close()
        return headers["Session-Token"]

    def stop(self):
        if self.cluster:
            for process in reversed(self.cluster.processes()):
                if process.process and process.process.poll() is None:
                    process.terminate()
        super().stop()

    def remove(self):
        if self.cluster:
            self.cluster.__exit__(None, None, None)
        super().remove()


class EarlierRelease(Quorate):
    """The release or the commit that is its name, optimised, but without a profile and with the
    system's RocksDB."""

    def __init__(self, name):
        super().__init__(name)
        self.programs = releases.build(name, optimised=True)


def prepare():
    """Installs what is needed and builds the programs, unless QUORATE_BIN names others."""
    subprocess.run([ROOT / "deploy" / "install-packages", "build", "bench"], check=True)
    if BIN != ROOT / "build" / "bench":
        return
    BIN.mkdir(parents=True, exist_ok=True)
    (BIN / "log").write_text("")
    build(ROOT / "deploy" / "configure", "release", BIN)
    build("cmake", "--build", BIN, "--target", "test-clock", "test-disk", "chaos-relay",
          "bench-bank", "quorate-bench-load", "quorate-bench-ycsb", "quorate-bench-wire")
    unpack_release()


def build(*command):
    """Returns the last line that the command prints."""
    with open(BIN / "log", "a") as log:
        run = subprocess.run(command, cwd=ROOT, stdout=subprocess.PIPE, stderr=log, text=True)
        log.write(run.stdout)
    if run.returncode != 0:
        raise SystemExit(f"the build failed, see {BIN / 'log'}")
    return run.stdout.rstrip().rsplit("\n", 1)[-1]


def unpack_release():
    """Takes the programs from an archive that is made as deploy/docs/release.md says. That takes
    minutes, so it is made once for each commit, and for a changed checkout every time."""
    name = build(ROOT / "deploy" / "build-name")
    folder = BIN / "release"
    if name.endswith("changed") or not (folder / name).exists():
        print("building the archive of a release", flush=True)
        shutil.rmtree(folder, ignore_errors=True)
        archive = build(ROOT / "deploy" / "package", "--profile-guided", "--archive", folder)
        build("tar", "-xf", archive, "-C", folder, "--strip-components=1")
        (folder / name).touch()
    for program in releases.PROGRAMS:
        (BIN / program).unlink(missing_ok=True)
        (BIN / program).symlink_to(folder / "bin" / program)
