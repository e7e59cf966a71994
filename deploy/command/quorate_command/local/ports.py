"""Finds free ports for a local cluster, and checks that its own are not taken."""
import contextlib
import random
import re
import socket
from typing import Dict, Iterator, List, Optional

from quorate_command.cluster.client import Failure
from quorate_command.local.processes import Processes
from quorate_command.local.spec import Spec, variable

BLOCKS = range(61000, 65000, 100)  # the largest cluster needs 97 ports


def _is_taken(port: int) -> bool:
    """A port can be taken by a listener, or as the local port of an outgoing connection."""
    with socket.socket() as probe:
        probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        try:
            probe.bind(("127.0.0.1", port))
        except PermissionError:
            raise Failure(f"only root may listen on port {port}; choose one above 1023") from None
        except OSError:
            return True
    return False


def _of_proxies(spec: Spec) -> Dict[int, str]:
    """Returns the proxies' ports, each with the environment variable that sets it."""
    firsts = {"QUORATE_PORT": spec.port, "QUORATE_TLS_PORT": spec.tls_port}
    return {first + number: name for name, first in firsts.items() if first
            for number in range(spec.proxies)}


@contextlib.contextmanager
def picked(spec: Spec) -> Iterator[Spec]:
    """Gives a cluster without a port a block of free ones, above those of outgoing connections.
    Holding the block's first port keeps away the clusters that start at the same time."""
    if spec.port:
        yield spec
        return
    for first in random.sample(BLOCKS, len(BLOCKS)):
        with socket.socket() as guard:
            try:
                guard.bind(("127.0.0.1", first))
            except OSError:
                continue
            if not any(map(_is_taken, range(first + 1, first + BLOCKS.step))):
                yield spec._replace(port=first + 1, node_port=first + 1 + spec.proxies)
                return
    raise Failure(f"no {BLOCKS.step} ports in a row are free; set QUORATE_PORT to a free one")


def check_proxies(processes: Processes, spec: Spec) -> None:
    # The ports of our own proxies count as free, because a proxy is stopped before its port is
    # reused.
    ours = {processes.folder.port(name, setting) for name in processes.running("proxy")
            for setting in ("listen", "tls")}
    for port, name in _of_proxies(spec).items():
        if port not in ours and _is_taken(port):
            raise Failure(f"port {port} is taken by another program; set {name} to a free one")


def check_stopped(processes: Processes, names: List[str]) -> None:
    """Checks the ports of the processes that are about to start. Another program on such a port
    would answer in their place."""
    folder = processes.folder
    mapped = {one["name"]: one["port"] for kind in ("nodes", "proxies")
              for one in folder.map().get(kind, ()) if not folder.has_regions}
    for name in (name for name in names if not processes.pid(name)):
        check_free(name, [mapped.get(name), *(folder.port(name, setting)
                                              for setting in ("listen", "admin", "tls", "peers"))])


def check_free(name: str, ports: List[Optional[int]]) -> None:
    for port in ports:
        if port and _is_taken(port):
            raise Failure(f"{name} cannot start: its port {port} is taken by another program\n"
                          f"  What to do: stop that program; ss -tanp sport = {port} names it.")


def free(processes: Processes, spec: Optional[Spec] = None) -> Iterator[int]:
    """Yields free ports for nodes. The ports of stopped processes stay reserved."""
    folder, first = processes.folder, variable("NODE_PORT", spec.node_port if spec else 7101)
    text = "".join(map(folder.read, ["map.json", *(f"{name}.conf" for name in folder.names())]))
    promised = {int(port) for port in re.findall(r'port"?(?: =|:) *([0-9]+)', text)}
    promised.update(_of_proxies(spec) if spec else ())
    yield from (port for port in range(first, 65536)
                if port not in promised and not _is_taken(port))
    raise Failure(f"no free port above {first}; set QUORATE_NODE_PORT to a lower one")
