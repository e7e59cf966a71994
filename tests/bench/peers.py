"""The other systems, three members each. Their programs are the first on the PATH."""
import base64
import contextlib
import http.client
import json
import shutil
import socket

import generators
from systems import BIN, System, quorate_cluster

PROGRAMS = {"etcd": ("etcd",), "mongodb": ("mongod",), "redis": ("valkey-server", "redis-server")}


def program_of(peer):
    """Its path; None if it is not installed."""
    return next(filter(None, map(shutil.which, PROGRAMS[peer])), None)


class Etcd(System):
    """Three members, asked at their leader, which answers linearizable requests without a hop."""
    dialect = "etcd"

    def __init__(self, name="etcd"):
        super().__init__(name)
        self.members = [(f"m{i}", self.ports.take(), self.ports.take()) for i in range(3)]

    def start(self):
        for number in range(len(self.members)):
            self.start_member(number, ["127.0.0.1"] * len(self.members))
        self.port = quorate_cluster.wait_until(self.leader, 60, "etcd has a leader")

    def start_member(self, number, hosts):
        """The members reach each other at `hosts`. Clients always use loopback."""
        peers = {name: f"http://{host}:{peer}"
                 for (name, _, peer), host in zip(self.members, hosts)}
        name, client, _ = self.members[number]
        self.spawn("etcd", "--name", name, "--data-dir", self.folder / name,
                   "--listen-client-urls", f"http://127.0.0.1:{client}",
                   "--advertise-client-urls", f"http://127.0.0.1:{client}",
                   "--listen-peer-urls", peers[name], "--initial-advertise-peer-urls", peers[name],
                   "--initial-cluster", ",".join(f"{name}={url}" for name, url in peers.items()),
                   "--initial-cluster-state", "new", "--quota-backend-bytes", str(8 << 30))

    def client_ports(self):
        return [port for _, port, _ in self.members]

    def leader(self):
        for port in self.client_ports():
            with contextlib.suppress(OSError, ValueError, KeyError):
                status = self.ask(port, "/v3/maintenance/status", {})
                if status.get("leader") and status["leader"] == status["header"]["member_id"]:
                    return port
        return None

    @staticmethod
    def ask(port, path, body):
        connection = http.client.HTTPConnection("127.0.0.1", port, timeout=10)
        connection.request("POST", path, json.dumps(body))
        answer = json.loads(connection.getresponse().read())
        connection.close()
        return answer

    @staticmethod
    def key(name):
        return base64.b64encode(name.encode()).decode()


class Redis(System):
    """One that takes writes and syncs each before it answers, and two replicas that do likewise."""
    dialect = "redis"

    def __init__(self, name="redis"):
        super().__init__(name)
        self.members = [self.ports.take() for _ in range(3)]
        self.port = self.members[0]

    def start(self):
        for number, port in enumerate(self.members):
            (self.folder / str(number)).mkdir(exist_ok=True)
            follow = ["--replicaof", f"127.0.0.1 {self.port}"] if number else []
            self.spawn(program_of("redis"), "--port", port, "--dir", self.folder / str(number),
                       "--appendonly", "yes", "--appendfsync", "always", "--save", "",
                       "--repl-diskless-sync-delay", "0", *follow)
        quorate_cluster.wait_until(
            lambda: self.ask(b"INFO replication\r\n").count(b"state=online") == 2, 60,
            "redis has two replicas")
        # Replicas that have just taken everything over write it all to a new log first.
        quorate_cluster.wait_until(
            lambda: all(b"aof_rewrite_in_progress:0" in answer
                        and b"aof_rewrite_scheduled:0" in answer
                        for answer in (self.ask(b"INFO persistence\r\n", port)
                                       for port in self.members)), 60, "redis has its logs")

    def stop(self):
        """Killed: while one writes its first log it does not hear SIGTERM, and all is on disk."""
        for process in self.processes:
            process.kill()
        super().stop()

    def ask(self, command, port=None):
        with contextlib.suppress(OSError):
            with socket.create_connection(("127.0.0.1", port or self.port), 5) as s:
                s.sendall(command)
                return s.recv(1 << 20)
        return b""


class MongoDB(System):
    """A replica set, asked at its primary."""
    dialect = "mongodb"

    def __init__(self, name="mongodb"):
        super().__init__(name)
        self.members = [self.ports.take() for _ in range(3)]

    def start(self):
        is_new = not (self.folder / "0").exists()
        for number, port in enumerate(self.members):
            (self.folder / str(number)).mkdir(exist_ok=True)
            self.spawn(program_of("mongodb"), "--replSet=r", f"--dbpath={number}", f"--port={port}",
                       "--bind_ip=127.0.0.1", "--nounixsocket", "--quiet", "--slowms=10000",
                       "--wiredTigerCacheSizeGB=2", "--oplogSize=2000",
                       "--setParameter=diagnosticDataCollectionEnabled=false",
                       "--setParameter=shutdownTimeoutMillisForSignaledShutdown=100")
        for port in self.members:
            self.await_port(port)
        if is_new:
            self.ask(self.members[0], replSetInitiate={"_id": "r", "members": [
                {"_id": number, "host": f"127.0.0.1:{port}"}
                for number, port in enumerate(self.members)]})
        self.port = self.addresses()[0]

    @staticmethod
    def ask(port, **command):
        return json.loads(generators.run_tool(
            [BIN / "quorate-bench-ycsb", "--system", "mongodb", "--port", port, "--clients", 1,
             "--command", json.dumps(command)]))

    def leader(self):
        """Calls an election if there is none, which spares ten seconds."""
        states = [self.ask(port, hello=1) for port in self.members]
        primaries = [port for port, state in zip(self.members, states)
                     if state.get("isWritablePrimary")]
        secondaries = sum(bool(state.get("secondary")) for state in states)
        if secondaries == 3:
            self.ask(self.members[0], replSetStepUp=1)
        return primaries[0] if primaries and secondaries == 2 else None

    def client_ports(self):
        return self.members
