"""Finds this machine's address, and asks the other machines who they are and for the map."""
import contextlib
import re
import select
import socket
import ssl
import threading
from concurrent.futures import ThreadPoolExecutor
from http.client import HTTPException
from typing import Any, Dict, Iterator, List, NamedTuple, Optional, Tuple

from quorate_command.cluster.client import Client, Failure, Refused
from quorate_command.cluster.plans import PLANS
from quorate_command.joining.certificates import is_ip_address
from quorate_command.joining.cluster_file import ClusterFile

NODE_PORT, PROXY_PORT, HTTPS_PORT = 7101, 7201, 7443
SECONDS = 5
THREADS = 32
# A machine without a map offers this protocol on the node's port. A node offers none.
WAITING = "quorate-waiting"
# A first node's certificate names the machine's further nodes: their replica ids, with this ending.
FURTHER = ".further"
MAP = "/v1/cluster/map"
Map = Dict[str, Any]


class Peer(NamedTuple):
    """What a TLS handshake on a node's port has shown."""

    host: str
    distrust: str = ""  # This says why its certificate was rejected.
    is_waiting: bool = False
    replica: str = ""
    name: str = ""
    zone: str = ""
    stamp: str = ""
    further: tuple[str, ...] = ()

    def revision(self) -> int:
        number = self.stamp.partition("-")[0]
        return int(number) if number.isdecimal() else 0


def _resolve(host: str) -> List[Tuple[int, Any]]:
    try:
        return [(one[0], one[4]) for one in socket.getaddrinfo(host, 0, type=socket.SOCK_DGRAM)]
    except OSError:
        return []


def _source_for(family: int, address: Any) -> str:
    """Returns the address from which this machine would reach another. Nothing is sent."""
    with contextlib.suppress(OSError), socket.socket(family, socket.SOCK_DGRAM) as probe:
        probe.connect((address[0], NODE_PORT))
        return probe.getsockname()[0]
    return ""


def _is_own(host: str) -> bool:
    for family, address in _resolve(host):
        with contextlib.suppress(OSError), socket.socket(family, socket.SOCK_DGRAM) as probe:
            probe.bind(address)
            return True
    return False


def own_address(hosts: List[str]) -> str:
    """Returns this machine's entry in `hosts`, or else the address from which it reaches them."""
    own = set(filter(_is_own, hosts))
    found = own or {_source_for(*one) for host in hosts for one in _resolve(host)[:1]} - {""}
    if len(found) != 1:
        raise Failure(f"cannot tell at which address {', '.join(hosts)} would reach this machine\n"
                      "  What to do: check that this is the right file, and give --address.")
    return found.pop()


def any_address(host: str) -> str:
    return "::" if {family for family, _ in _resolve(host)} == {socket.AF_INET6} else "0.0.0.0"


def listening_address(host: str) -> str:
    """A machine's own name often resolves to loopback, and behind NAT it lacks its address."""
    return host if is_ip_address(host) and _is_own(host) else any_address(host)


def url_of(host: str, port: object = HTTPS_PORT, scheme: str = "https") -> str:
    return f"{scheme}://[{host}]:{port}" if ":" in host else f"{scheme}://{host}:{port}"


def look_at(file: ClusterFile, places: List[Tuple[str, int]]) -> List[Peer]:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False  # Nodes are known by their replica ids.
    context.load_verify_locations(cadata=file.authorities("links"))
    context.set_alpn_protocols([WAITING])

    def look(place: Tuple[str, int]) -> Peer:
        try:
            with context.wrap_socket(socket.create_connection(place, SECONDS)) as link:
                shown: Any = link.getpeercert()
                is_waiting = link.selected_alpn_protocol() == WAITING
        except ssl.SSLCertVerificationError as error:
            return Peer(place[0], error.verify_message)
        except OSError:
            return Peer(place[0])
        subject = dict(part[0] for part in shown["subject"])
        return Peer(place[0], "", is_waiting, shown["subjectAltName"][0][1],
                    subject.get("commonName", ""), subject.get("localityName", ""),
                    subject.get("organizationalUnitName", ""),
                    tuple(name.removesuffix(FURTHER) for _, name in shown["subjectAltName"]
                          if re.fullmatch(f"[0-9a-f]{{16}}{re.escape(FURTHER)}", name)))

    with ThreadPoolExecutor(THREADS) as pool:
        return list(pool.map(look, places))


def look_at_nodes(file: ClusterFile, cluster: Map) -> List[Peer]:
    return look_at(file, [(node["host"], node["port"]) for node in cluster["nodes"]])


def answers(file: ClusterFile, node: Dict[str, Any]) -> bool:
    """Returns whether this very node runs at the address that the map has for it."""
    return look_at(file, [(node["host"], node["port"])])[0].replica == node["replica"]


@contextlib.contextmanager
def shown_as_waiting(host: str, certificate: str) -> Iterator[None]:
    """Answers handshakes on the node's port. The certificate has all that a founder has to say."""
    context, done = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER), threading.Event()
    context.load_cert_chain(certificate)
    context.set_alpn_protocols([WAITING])

    def answer() -> None:
        while not done.is_set():
            if select.select([server], [], [], 0.1)[0]:
                with contextlib.suppress(OSError), server.accept()[0] as plain:
                    plain.settimeout(SECONDS / 2)
                    context.wrap_socket(plain, server_side=True).close()

    with socket.create_server((host, NODE_PORT),
                              family=socket.AF_INET6 if ":" in host else socket.AF_INET) as server:
        server.setblocking(False)
        thread = threading.Thread(target=answer, daemon=True)
        thread.start()
        try:
            yield
        finally:
            done.set()
            thread.join()


def client_for(file: ClusterFile, host: str, trusted: str = "") -> Client:
    """`host` may also be a URL."""
    return Client(host if "/" in host else url_of(host),
                  {"Authorization": f"Bearer {file.keys[0].token('machine')}"},
                  ssl.create_default_context(cadata=file.authorities("https") + trusted))


def describe_ports(of_nodes: list[int]) -> str:
    return f"ports {', '.join(map(str, [*of_nodes, PROXY_PORT]))} and {HTTPS_PORT}"


def check_reached(file: ClusterFile, hosts: List[str], trusted: str, new: list[dict[str, Any]],
                  change: Map) -> None:
    """Has other machines' proxies draft a plan, for which each connects to the `new` nodes. A
    machine cannot see its own firewall. Raises Refused if one of them fails to connect."""
    def ask(host: str) -> None:
        client = client_for(file, host, trusted)
        try:
            if not client.try_connect():
                client.send("POST", PLANS, change)
        except (Failure, OSError, HTTPException) as failure:
            if isinstance(failure, Refused) and failure.kind == "node-unreachable" and \
                    failure.problem["detail"].partition(" at ")[0] in [one["name"] for one in new]:
                raise Refused(client.url, failure.status, {
                    **failure.problem, "title": f"{host} cannot reach this machine",
                    "do": f"Open {describe_ports([one['port'] for one in new])} in its "
                          "firewall, or give the right --address."}) from None

    with ThreadPoolExecutor(THREADS) as pool:
        list(pool.map(ask, list(dict.fromkeys(hosts))[:THREADS]))


class Search(NamedTuple):
    """The newest map that any proxy sent, a client for that proxy, and why others sent none."""

    cluster: Map
    client: Optional[Client]
    failures: List[Exception]

    def failure(self) -> Failure:
        return Failure("\n  ".join([
            "no machine of the cluster accepts this file",
            *(str(failure).partition("\n")[0] for failure in self.failures),
            "What to do: check that the file is this cluster's, and was not rotated out. If these "
            "machines are gone, name a running one with --via. If all are lost, use quorate new "
            "--from, as deploy/docs/recovery.md says."]))


def search(file: ClusterFile, hosts: List[str], trusted: str, cluster_id: str = "") -> Search:
    """Asks the proxies at `hosts`, which may also be URLs. Other clusters' maps do not count."""
    failures: List[Exception] = []

    def ask(host: str) -> Search:
        client = client_for(file, host, trusted)
        try:
            cluster = client.again(timeout=SECONDS).get(MAP)
            if cluster_id in ("", cluster["cluster"]):
                return Search(cluster, client, failures)
            failures.append(Failure(f"{host} is in cluster {cluster['cluster']}, and this machine "
                                    f"in cluster {cluster_id}"))
        except (Failure, OSError, HTTPException) as failure:
            failures.append(failure)
        return Search({}, None, failures)

    with ThreadPoolExecutor(THREADS) as pool:
        return max(pool.map(ask, list(dict.fromkeys(hosts))[:THREADS]),
                   key=lambda found: found.cluster.get("epoch", 0))
