"""Words the changes of the map that take machines into a cluster. Nothing here sends or writes."""
from typing import Any, NamedTuple, Optional

from quorate_command.cluster import machines
from quorate_command.cluster.growing import COPIES
from quorate_command.joining import counting, peers
from quorate_command.joining.machine import Notes, new_id

NODES_MAX, PROXIES_MAX = 256, 64  # A map cannot list more.


def unique(name: str, replica: str, others: list[dict[str, Any]], number: int = 1) -> str:
    """Returns a name for the machine's node with this number."""
    plain = machines.further_name(name, number)
    if all(one["name"] != plain for one in others):
        return plain
    return machines.further_name(f"{name if number == 1 else name[:55]}-{replica[:4]}", number)


def all_named(cluster: peers.Map) -> list[dict[str, Any]]:
    return cluster["nodes"] + cluster.get("removed", []) + cluster.get("proxies", [])


def first_map(founders: list[peers.Peer], partitions: int = 0) -> peers.Map:
    replicas, zones = min(COPIES, len(founders)), [one.zone for one in founders]
    # One more machine must fit into the map, or none could be replaced.
    further = max((NODES_MAX - machines.NODES_MAX) // len(founders) - 1, 0)
    if counting.why_one_node(set(zones) - {""}, replicas):
        further = 0
    if further and not any(zones) and any(one.further for one in founders):
        zones = counting.free_machine_zones({}, len(founders))
    nodes: list[machines.Node] = []
    proxies = []
    for one, zone in zip(founders, zones):
        name = unique(one.name, one.replica, nodes)
        proxies.append({"name": name, "host": one.host, "port": peers.PROXY_PORT})
        for at, replica in enumerate([one.replica, *one.further[:further]]):
            nodes.append({"name": unique(name, replica, nodes, at + 1), "replica": replica,
                          "host": one.host, "port": peers.NODE_PORT + at,
                          **({"zone": zone} if zone else {})})
    return {"cluster": new_id(), "epoch": 1, "replicas": replicas, "nodes": nodes, "ledgers": True,
            **({"partitions": partitions} if partitions else {}), "proxies": proxies[:PROXIES_MAX],
            "namespaces": [{"id": 1, "name": "default", "kind": "mixed"}]}


class Change(NamedTuple):
    request: dict[str, Any]
    what: str
    new: list[machines.Node]


def _make_machines_zones(cluster: peers.Map) -> Change:
    hosts: dict[str, list[str]] = {}
    for node in cluster["nodes"]:
        hosts.setdefault(node["host"], []).append(node["name"])
    zones = dict(zip(counting.free_machine_zones(cluster, len(hosts)), hosts.values()))
    return Change({"zones": zones}, "each machine is a zone", [])


def next_change(cluster: peers.Map, notes: Notes, ports: dict[str, int]) -> Optional[Change]:
    """Returns the next plan for the machine whose nodes have these replica ids and ports, or None
    if the map has them all. One plan does it, unless the cluster first needs zones."""
    nodes = cluster["nodes"]
    known = {node["replica"]: node for node in nodes}
    missing = {number: replica for number, replica in enumerate(ports, 1) if replica not in known}
    if not missing:
        return None
    own: machines.Node = next((known[replica] for replica in ports if replica in known), {})
    machine = machines.machine_of(nodes, own.get("name", notes.replace))
    old = [node["name"] for node in machine if node["replica"] not in ports]
    if notes.replace and not machine:
        old = [notes.replace]  # It has left meanwhile, and the cluster will say so.
    has_zones = any(node.get("zone") for node in nodes)
    if len(ports) > 1 and not has_zones:
        if not old:
            return _make_machines_zones(cluster)
        missing = {1: missing[1]}  # A plan for zones would wait for the old node.
    zone = own.get("zone") or notes.zone or has_zones and (
        machine[0].get("zone") if machine else counting.free_machine_zones(cluster, 1)[0])
    first = next(iter(ports))
    name = known[first]["name"] if first in known else unique(notes.name, first, all_named(cluster))
    new: list[machines.Node] = [
        {"name": unique(name, replica, all_named(cluster), number), "host": notes.address,
         "port": ports[replica], **({"zone": zone} if zone else {})}
        for number, replica in missing.items()]
    request = {"replace": dict(zip(old, new)), "add": new[len(old):], "remove": old[len(new):]}
    return Change({verb: named for verb, named in request.items() if named},
                  f"{new[0]['name']} takes the place of {old[0]}" if old else
                  " and ".join(node["name"] for node in new) + " added", new)
