"""Decides how many nodes a machine runs. Only zones keep a key's replicas on different machines, so
a machine with several nodes is made a zone, unless the operator has named zones."""
import contextlib
import itertools
import re
import subprocess
from typing import NamedTuple, Optional

from quorate_command.cluster import machines
from quorate_command.cluster.client import Failure
from quorate_command.cluster.growing import COPIES
from quorate_command.joining import peers
from quorate_command.joining.machine import Machine
from quorate_command.joining.places import programs

CORES_PER_NODE = 4
BYTES_PER_NODE = 1 << 30  # That is twice what a node needs, because the proxy needs some too.


class Room(NamedTuple):
    """How many nodes the machine has room for."""

    by_cores: int
    by_memory: int


def _measure(machine: Machine) -> Optional[Room]:
    """The node's program knows about the quotas of containers."""
    with contextlib.suppress(OSError, ValueError, subprocess.CalledProcessError):
        cores, memory = map(int, subprocess.check_output(
            [programs() / "quorate-node", "--resources"], stderr=subprocess.DEVNULL).split())
        if given := re.match(r"\d{9,}", machine.setting("node", "memory_bytes")):
            memory = int(given[0])
        return Room(max(cores // CORES_PER_NODE, 1), max(memory // BYTES_PER_NODE, 1))
    return None


def are_machine_zones(zones: set[str]) -> bool:
    return all(re.fullmatch(r"machine-\d+", zone) for zone in zones)


def free_machine_zones(cluster: peers.Map, count: int) -> list[str]:
    taken = {one.get("zone") for one in cluster.get("nodes", []) + cluster.get("removed", [])}
    names = (f"machine-{number}" for number in itertools.count(1))
    return list(itertools.islice((name for name in names if name not in taken), count))


def why_one_node(zones: set[str], replicas: int) -> str:
    """Zones that the operator has named must also do for the three copies that come later."""
    needed = replicas if are_machine_zones(zones) else max(replicas, COPIES)
    if not 0 < len(zones) < needed:
        return ""
    return (f"with fewer than {needed} zones, two copies of a key could be on one machine; once "
            "there are more, join again with --nodes")


def _count_kept(machine: Machine, nodes: list[machines.Node]) -> int:
    """Returns how many nodes the map has on this machine, even if some have lost their data."""
    names = {node["replica"]: node["name"] for node in nodes}
    return max((max(own.number, len(machines.machine_of(nodes, names[own.identity("replica")])))
                for own in machine.possible_nodes if own.identity("replica") in names), default=0)


def note_count(machine: Machine, cluster: peers.Map, asked: Optional[int]) -> str:
    """Sets the number of nodes in the machine's notes. Returns why it is less than was asked for or
    would fit, or ""."""
    notes, nodes = machine.notes, cluster.get("nodes", [])
    kept = _count_kept(machine, nodes)
    if asked and asked < kept:
        raise Failure(f"this machine has {kept} nodes in the cluster, and keeps them\n"
                      "  What to do: leave out --nodes. For fewer, replace the machine.")
    notes.asked_nodes = asked = asked or notes.asked_nodes
    if kept and notes.member and asked <= kept:
        notes.nodes = kept
        return ""
    room = _measure(machine)
    if asked > 1 and not room:
        raise Failure(f"{programs()}/quorate-node is missing, or of an earlier release\n"
                      "  What to do: install the same release as that of this command.")
    room = room or Room(1, 1)
    wanted = asked or min(*room, machines.NODES_MAX)
    replaced = 0 if kept else len(machines.machine_of(nodes, notes.replace))
    notes.nodes = kept or min(replaced, asked or room.by_memory) or 1
    if wanted <= notes.nodes:
        return ""
    zones = {node.get("zone", "") for node in nodes if not node.get("leaving")}
    why = why_one_node({*zones, "" if kept else notes.zone} - {""},
                       cluster["replicas"]) if cluster else ""
    if cluster and not (why or asked) and \
            (kept or replaced or not any(map(machines.is_further, nodes))):
        why = "a cluster gets more nodes on a machine only when you ask for them with --nodes"
    if not why:
        notes.nodes = wanted
    return why and f"runs {notes.nodes} of {wanted} nodes: {why}"
