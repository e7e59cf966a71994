"""Three places that are far apart, on one machine, and the systems that run in them.

Each place is a network namespace, and wire.c delays the packets between them. Sockets and child
processes belong to the place that this thread has entered last. It never returns to the machine's
own network.
"""
import base64
import contextlib
import ctypes
import fcntl
import os
import pathlib
import struct
import subprocess
import typing

from peers import Etcd
from systems import BIN, NAMESPACES, quorate_cluster

PLACES = "abc"
HOSTS = [f"192.0.2.{number}" for number in range(1, len(PLACES) + 1)]
CLONE_NEWUSER, CLONE_NEWNET = 0x10000000, 0x40000000
TUNSETIFF, IFF_TUN, IFF_NO_PI = 0x400454CA, 0x0001, 0x1000
_libc = ctypes.CDLL(None, use_errno=True)


def _check_call(result: int) -> None:
    if result != 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))


def _become_root() -> None:
    """Any user may make network namespaces inside a user namespace in which it is root."""
    uid, gid = os.geteuid(), os.getegid()
    if uid == 0:
        return
    _check_call(_libc.unshare(CLONE_NEWUSER))
    for name, text in (("setgroups", "deny"), ("uid_map", f"0 {uid} 1"), ("gid_map", f"0 {gid} 1")):
        pathlib.Path("/proc/self", name).write_text(text)


def _make_place(host: str, mtu: int) -> tuple[int, int]:
    """Enters a new namespace, and returns descriptors of it and of its end of the wire."""
    _check_call(_libc.unshare(CLONE_NEWNET))
    device = os.open("/dev/net/tun", os.O_RDWR | os.O_NONBLOCK)
    fcntl.ioctl(device, TUNSETIFF, struct.pack("16sH22x", b"wire", IFF_TUN | IFF_NO_PI))
    subprocess.run(["ip", "-batch", "-"], check=True, text=True, input=(
        f"link set lo up\naddress add {host}/24 dev wire\n"
        f"link set wire mtu {mtu} txqueuelen 30000 up\n"))
    return os.open("/proc/thread-self/ns/net", os.O_RDONLY), device


class Network:
    """`round_trips` are the milliseconds from a to b, from a to c, and from b to c."""

    def __init__(self, round_trips: tuple[int, int, int], mtu: int) -> None:
        try:
            _become_root()
            self.namespaces, devices = zip(*(_make_place(host, mtu) for host in HOSTS))
        except OSError as error:
            raise SystemExit(f"the places cannot be made: {error}. They need the command ip, "
                             "/dev/net/tun, and root or user namespaces.") from None
        self.wire = subprocess.Popen(
            [BIN / "quorate-bench-wire", *map(str, devices),
             *(str(1000 * ms) for ms in round_trips)],
            pass_fds=devices, preexec_fn=quorate_cluster.die_with_parent)

    def enter(self, place: int) -> None:
        _check_call(_libc.setns(self.namespaces[place], CLONE_NEWNET))

    def visit_places(self) -> typing.Iterator[int]:
        """Enters each place in turn, and yields its number."""
        for place in range(len(PLACES)):
            self.enter(place)
            yield place

    def close(self) -> None:
        self.wire.kill()
        self.wire.wait()


def read_balances(port: int, prefix: str) -> dict[str, int]:
    """Returns the accounts of Quorate whose names begin with the prefix. They are read from a
    snapshot, because a transfer that has failed may still be half done."""
    def ask(method: str, path: str) -> typing.Any:
        answer = client.request(method, path)
        if answer.status // 100 != 2:
            raise RuntimeError(f"the accounts cannot be read: {answer}")
        return answer.json

    balances: dict[str, int] = {}
    with contextlib.closing(quorate_cluster.Client(port, timeout=60, contract=None)) as client:
        snapshot = ask("POST", "/v1/snapshots?timeout=30s")["id"]
        path = f"/v1/kv/bank?prefix={prefix}&values=1&limit=1000&snapshot={snapshot}&timeout=30s"
        page = ask("GET", path)
        while True:
            balances.update({item["key"]: int(item["value"]) for item in page["keys"]})
            if not page["cursor"]:
                break
            page = ask("GET", f"{path}&cursor={page['cursor']}")
        ask("DELETE", f"/v1/snapshots/{snapshot}")
    return balances


def read_etcd_balances(port: int, prefix: str) -> dict[str, int]:
    """Returns the accounts of etcd whose names begin with the prefix."""
    answer = Etcd.ask(port, "/v3/kv/range",
                      {"key": Etcd.key(prefix), "range_end": Etcd.key(prefix + "~")})
    return {base64.b64decode(pair["key"]).decode(): int(base64.b64decode(pair["value"]))
            for pair in answer.get("kvs", [])}


class SpreadQuorate:
    """Each place has a node and a proxy, and is their zone."""
    name, dialect = "Quorate", "quorate-http2"

    def __init__(self, network: Network, timeout_ms: int) -> None:
        self.network = network
        self.cluster = cluster = quorate_cluster.Cluster(
            proxies=len(PLACES), environment={
                "QUORATE_NODE_MEMORY_BYTES": str(1 << 30), "QUORATE_NODE_CLUSTER_TLS": "off",
                "QUORATE_PROXY_CLUSTER_TLS": "off"},
            namespaces=[{**namespace, "timeout_ms": timeout_ms} for namespace in NAMESPACES])
        cluster.write_map(
            nodes=[{"name": node.name, "replica": node.replica, "zone": zone, "host": host,
                    "port": node.port} for node, zone, host in zip(cluster.nodes, PLACES, HOSTS)],
            proxies=[{"name": proxy.name, "host": host, "port": cluster.ports.take()}
                     for proxy, host in zip(cluster.proxies, HOSTS)])
        for proxy, zone in zip(cluster.proxies, PLACES):
            proxy.environment.update(QUORATE_PROXY_NAME=proxy.name, QUORATE_PROXY_ZONE=zone)
        self.ports = [proxy.http_port for proxy in cluster.proxies]

    def start(self) -> None:
        for place in self.network.visit_places():
            self.cluster.nodes[place].start(wait=False)
            self.cluster.proxies[place].start(wait=False)
        for place in self.network.visit_places():
            node = self.cluster.nodes[place]
            node.wait_ready()
            self.cluster.proxies[place].wait_ready()
            quorate_cluster.wait_until(lambda: self.cluster.reaches_all(place), 10,
                                       "the proxy reaches all nodes")
            # Until then, the proxy would read in other zones.
            quorate_cluster.wait_until(
                lambda: b"\nquorate_node_partitions_behind 0\n" in node.get("/metrics")[2], 30,
                "the node has caught up")

    def pids(self) -> list[int]:
        return [process.pid for process in self.cluster.processes()]

    def balances(self, prefix: str) -> dict[str, int]:
        self.network.enter(0)
        return read_balances(self.ports[0], prefix)

    def close(self) -> None:
        self.cluster.__exit__(None, None, None)


class SpreadEtcd:
    """Each place has a member. The leader is in place a, which is nearest to the others."""
    name = dialect = "etcd"

    def __init__(self, network: Network) -> None:
        self.network, self.etcd = network, Etcd()
        self.ports = self.etcd.client_ports()

    def start(self) -> None:
        for place in self.network.visit_places():
            self.etcd.start_member(place, HOSTS)
        quorate_cluster.wait_until(self._move_leader, 10, "etcd's leader is in place a")

    def _move_leader(self) -> bool:
        """Returns whether all members know that the leader is in place a."""
        with contextlib.suppress(OSError, ValueError, KeyError):
            states = [Etcd.ask(self.ports[place], "/v3/maintenance/status", {})
                      for place in self.network.visit_places()]
            members = [state["header"]["member_id"] for state in states]
            leader = members.index(states[0]["leader"])
            if leader != 0:
                self.network.enter(leader)
                Etcd.ask(self.ports[leader], "/v3/maintenance/transfer-leadership",
                         {"targetID": members[0]})
            return all(state["leader"] == members[0] for state in states)
        return False

    def pids(self) -> list[int]:
        return self.etcd.pids()

    def balances(self, prefix: str) -> dict[str, int]:
        self.network.enter(0)
        return read_etcd_balances(self.ports[0], prefix)

    def close(self) -> None:
        # A leader that is asked to stop would first spend seconds on finding a successor.
        for process in self.etcd.processes:
            process.kill()
        self.etcd.remove()
