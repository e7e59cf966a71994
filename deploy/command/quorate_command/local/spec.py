"""Reads the wanted shape of the cluster from the environment, its folder or the defaults."""
import os
import re
from typing import NamedTuple

from quorate_command.cluster.client import Failure
from quorate_command.local.folder import HOME, REGIONS, RELAY, Folder

RANGES = {"GUARD": (0, 1), "NODES": (1, 32), "ZONES": (0, 26), "PROXIES": (1, 16),
          "PORT": (0, 65000), "TLS_PORT": (0, 65000), "NODE_PORT": (1, 65000), "TRIP_MS": (1, 600)}


class Spec(NamedTuple):
    guard: bool
    nodes: int
    zones: int
    proxies: int
    port: int  # 0 means that free ports have yet to be picked
    tls_port: int  # 0 means no HTTPS
    node_port: int = 7101  # unless the environment says otherwise, nodes get ports from here on
    trip_ms: int = 0  # the round trip between regions, if there are any


def variable(name: str, otherwise: int) -> int:
    """Returns the number in QUORATE_`name`, or `otherwise` if that is unset or empty."""
    text = os.environ.get(f"QUORATE_{name}")
    if not text:
        return otherwise
    least, most = RANGES[name]
    if not re.fullmatch(r"0|[1-9][0-9]{0,4}", text) or not least <= int(text) <= most:
        raise Failure(f"QUORATE_{name} is {text!r}, it should be {least} to {most}")
    return int(text)


def host() -> str:
    """Returns where the proxies listen for clients. This program itself uses loopback."""
    text = os.environ.get("QUORATE_LISTEN") or "127.0.0.1"
    if text not in ("127.0.0.1", "0.0.0.0"):
        raise Failure(f"QUORATE_LISTEN is {text!r}, it should be 127.0.0.1 or 0.0.0.0")
    return text


def check_variables() -> None:
    host()
    for name in RANGES:
        variable(name, 0)


def _with_regions(folder: Folder, spec: Spec, had_port: int) -> Spec:
    count = len(REGIONS)
    for name in ("NODES", "ZONES", "PROXIES"):
        if variable(name, count) != count:
            raise Failure(f"each of the {count} regions has one node and one proxy; leave out "
                          f"QUORATE_{name}")
    had_trip = re.search(r'"trip_ms": ([0-9]+)', folder.read(f"{RELAY}.conf"))
    return spec._replace(nodes=count, zones=count, proxies=count, node_port=7201,
                         port=variable("PORT", had_port or 8091) or had_port,
                         trip_ms=variable("TRIP_MS", int(had_trip[1]) if had_trip else 200))


def read(folder: Folder) -> Spec:
    """Raises Failure for settings that contradict each other or the data."""
    guard = bool(variable("GUARD", folder.is_guarded()))
    if guard and variable("TLS_PORT", 0):
        raise Failure("a guarded cluster serves HTTPS on QUORATE_PORT; leave out QUORATE_TLS_PORT")
    had_tls_port = None if guard or folder.is_guarded() else folder.port("proxy-1", "tls")
    had_port = folder.served_port("proxy-1") or 0
    has_data = folder.has("map.json")
    nodes = len(folder.map()["nodes"]) if has_data else 3
    zones = len(set(folder.zones())) if has_data else 0
    spec = Spec(guard, variable("NODES", nodes), variable("ZONES", zones),
                variable("PROXIES", len(folder.names("proxy")) or 2),
                variable("PORT", had_port or 8080) or had_port,
                variable("TLS_PORT", had_tls_port or 0))
    if folder.has_regions:
        spec = _with_regions(folder, spec, had_port)
    if has_data and spec.zones != zones:
        raise Failure(f"the data in {folder.path} is of {zones} zones, QUORATE_ZONES is "
                      f"{spec.zones}; set it to {zones}, or say which nodes are in which zone: "
                      f"{HOME}/quorate zones --help")
    if has_data and spec.nodes != nodes:
        raise Failure(f"the data in {folder.path} is of {nodes} nodes, QUORATE_NODES is "
                      f"{spec.nodes}; set it to {nodes}, or stop the cluster and remove the "
                      "directory to start over")
    if spec.zones > spec.nodes:
        raise Failure(f"{spec.nodes} nodes cannot be in {spec.zones} zones: set QUORATE_NODES")
    if spec.port and spec.tls_port and abs(spec.tls_port - spec.port) < spec.proxies:
        raise Failure(f"{spec.proxies} proxies need as many ports from QUORATE_PORT "
                      f"({spec.port}) on, and from QUORATE_TLS_PORT ({spec.tls_port}) on: set "
                      "these further apart")
    return spec
