"""Tells which nodes quorate join has started on one machine, as api/shared/map/machines.h does.
A node may be one of a map, or of the status."""
import re
from typing import Any, Iterable

Node = dict[str, Any]
NODES_MAX = 8
NAME_MAX = 63


def further_name(first: str, number: int) -> str:
    """Returns the name of the node with this number, on the machine whose first node is `first`."""
    return first if number == 1 else f"{first[:NAME_MAX - 3]}_n{number}"


def is_further(node: Node) -> bool:
    return bool(re.search(rf"_n[2-{NODES_MAX}]\Z", node["name"]))


def _place(node: Node) -> tuple[str, bool]:
    """A leaving node is apart from the staying ones, which may be its successors there."""
    return node.get("host") or node.get("address", "").rpartition(":")[0], bool(node.get("leaving"))


def group(nodes: list[Node]) -> list[list[Node]]:
    """Returns the nodes of each machine. Machines are in the order in which they came."""
    shared = {_place(node) for node in nodes if is_further(node)}
    machines: dict[object, list[Node]] = {}
    for node in nodes:
        machines.setdefault(_place(node) if _place(node) in shared else node["name"],
                            []).append(node)
    return list(machines.values())


def staying(nodes: list[Node]) -> list[list[Node]]:
    return group([node for node in nodes if not node.get("leaving")])


def third(nodes: list[Node]) -> list[Node]:
    """Returns the nodes of the machine that brings three copies, or [] if it has not come yet."""
    return next(iter(group(nodes)[2:]), [])


def machine_of(nodes: list[Node], name: str) -> list[Node]:
    """Returns the node with this name and the others of its machine, or [] if there is none."""
    return next((machine for machine in group(nodes)
                 if any(node["name"] == name for node in machine)), [])


def with_neighbours(nodes: list[Node], names: Iterable[str]) -> list[str]:
    """Adds the other nodes of these nodes' machines. Unknown names stay."""
    return list(dict.fromkeys(
        one for name in names
        for one in [node["name"] for node in machine_of(nodes, name)] or [name]))


def successors(old: list[str], first: Node) -> dict[str, Node]:
    """Pairs the nodes of a machine with those that join starts on the machine of `first`."""
    return {name: {**first, "name": further_name(first["name"], at + 1), "port": first["port"] + at}
            for at, name in enumerate(old)}
