"""Decides whether a machine may join with a file and these options. Nothing here writes."""
import argparse
import re
import socket
import urllib.parse
from pathlib import Path
from typing import Optional

from quorate_command.cluster import machines
from quorate_command.cluster.client import Failure, Misuse, Refused
from quorate_command.joining import certificates, counting, own_settings, peers
from quorate_command.joining.cluster_file import ClusterFile, outdated
from quorate_command.joining.machine import NO_ACCESS_FILE, Machine, Notes
from quorate_command.joining.own_nodes import read_text
from quorate_command.joining.places import ETC

NAME_MAX = 58  # This leaves room for a suffix.
NEW_FILE_SECONDS = 86400


def admit(machine: Machine, file: ClusterFile, args: argparse.Namespace) -> peers.Map:
    """Fills in the machine's notes, and returns the newest map, or {} if there is none yet."""
    kept = machine.load()
    _check_files(machine, file, args)
    if kept and machine.cluster_id():
        file.check_follows(kept)
    elif machine.map():
        _check_adoption(machine, file, args.proxy_only)
    elif kept != file:
        machine.notes = Notes()  # It has waited with another file, which had other addresses.
    found = _find_cluster(machine, file, args)
    cluster = max(found.cluster, machine.map(), key=lambda one: one.get("epoch", 0))
    _note_options(machine, file, args, cluster)
    if not cluster and args.replace:
        raise found.failure()
    if not cluster:
        _check_waiting(machine, file, found, bool(kept), args.wait)
        if is_founder(machine, file):
            _check_founding(machine, file, args.found)
        _note_count(machine, {}, args.nodes)
        return {}
    machine.notes.may_found = False
    if kept != file:
        for peer in peers.look_at_nodes(file, cluster):
            if peer.revision() > file.revision:
                raise outdated(peer.host)
    if not machine.notes.proxy_only:
        _check_node(machine, cluster, args.replace)
        if not args.replace:
            _check_address_is_free(machine, file, cluster)
    _note_count(machine, cluster, args.nodes)
    if not machine.notes.proxy_only:
        _check_data(machine, cluster)
    return cluster


def _note_count(machine: Machine, cluster: peers.Map, asked: Optional[int]) -> None:
    if not machine.notes.proxy_only:
        machine.why_fewer_nodes = counting.note_count(machine, cluster, asked)
    elif asked:
        raise Misuse("this machine runs only a proxy, so leave out --nodes")


def _check_files(machine: Machine, file: ClusterFile, args: argparse.Namespace) -> None:
    for node in machine.possible_nodes:
        if node.has_data() and not node.identity("cluster"):
            raise Failure(f"{node.data} is not empty, but has no valid file IDENTITY\n  What to "
                          "do: put that file back, as deploy/docs/reference/trouble.md says, "
                          "or empty the directory.")
        if node.number > 1 and node.data.is_symlink():  # Root must not write where it points.
            raise Failure(f"{node.data} is a link\n  What to do: move the data there instead.")
    if args.replace or args.proxy_only:
        machine.notes.mount = ""
    if machine.map() and machine.lacks_disk():
        raise Failure(f"{machine.data} is empty, and no disk is mounted at {machine.notes.mount} "
                      "any more\n  What to do: mount it, or a new one. To go on without one, add "
                      "--replace with the name of this machine's node.")
    if machine.has_data() and args.proxy_only:
        raise Failure(f"this machine has a node's data in {machine.data}\n  What to do: leave out "
                      "--proxy-only, or run quorate remove and empty that directory.")
    if machine.map() and machine.map().get("cluster") != machine.cluster_id():
        raise Failure(f"{machine.data} and {machine.map_path} belong to different clusters\n"
                      "  What to do: check that the right disk is mounted.")
    if {path.stem for path in ETC.glob("node-*.conf")} - {
            node.role for node in machine.possible_nodes}:
        raise Failure(f"{ETC} has the settings of further nodes that were set up by hand\n"
                      "  What to do: remove those nodes and their files, and use --nodes instead.")
    if machine.setting("proxy", "tls.certificate") and \
            machine.setting("proxy", "listen.plain").lower() == "false":
        raise Failure("with your own tls.certificate, join reaches this machine's proxy by plain "
                      "HTTP\n  What to do: remove listen.plain, and set listen.host to 127.0.0.1.")
    own_settings.with_identities(read_text(machine.access_path), file)


def _check_adoption(machine: Machine, file: ClusterFile, proxy_only: bool) -> None:
    if not proxy_only and not machine.has_data():
        raise Failure(f"this machine was set up by hand, but {machine.data} is empty\n  What to "
                      "do: mount its disk, or give --proxy-only. To join as a new machine, remove "
                      f"{machine.map_path}.")
    machine.notes.proxy_only = proxy_only
    for role in machine.roles():
        if machine.setting(role, "cluster.tls") != "only":
            raise Failure("this machine was set up by hand, and allows plain links\n  What to do: "
                          "to adopt its cluster, first encrypt them as "
                          "deploy/docs/reference/tls.md says.")
        if file.keys[0].links.certificate.strip() not in \
                read_text(Path(machine.setting(role, "cluster.authority"))):
            raise Failure("this machine was set up by hand, with another authority than this "
                          "file's\n  What to do: make the file with quorate new --adopt.")
    if machine.setting("proxy", "access") in NO_ACCESS_FILE:
        raise Failure("this proxy lets everybody in, so joining would lock its clients out\n"
                      "  What to do: first switch on access control: "
                      "deploy/docs/reference/access.md.")
    machine.notes.is_adopted, machine.notes.member = True, machine.identity("replica")


def _find_cluster(machine: Machine, file: ClusterFile, args: argparse.Namespace) -> peers.Search:
    notes = machine.notes
    notes.via, notes.trusted = args.via or notes.via, args.trusted or notes.trusted
    return peers.search(file, machine.hosts_to_ask(file), notes.trusted, machine.cluster_id())


def _host_name() -> str:
    name = re.sub(r"[^a-z0-9-]", "-", socket.gethostname().lower().partition(".")[0])
    return (name if name[:1].isalpha() else f"node-{name}")[:NAME_MAX]


def _note_options(machine: Machine, file: ClusterFile, args: argparse.Namespace,
                  cluster: peers.Map) -> None:
    notes, nodes = machine.notes, cluster.get("nodes", [])
    own = _find_own_node(machine, cluster)
    if own and args.zone and args.zone != own.get("zone") and args.zone != notes.zone:
        raise Failure(f"{own['name']} has joined already: quorate zones changes its zone")
    if args.address and args.address != notes.address:
        if own and args.address != own["host"] and peers.answers(file, own):
            raise Failure(f"this machine has the data of {own['name']}, which is running at "
                          f"{own['host']}\n  What to do: leave out --address. To move that node, "
                          "stop it first.")
        if notes.replaced_host == notes.address:  # Only the old address led to that node.
            notes.replace = notes.replaced_host = ""
    via = urllib.parse.urlsplit(notes.via).hostname or notes.via
    notes.name = notes.name or _host_name()
    notes.address = args.address or notes.address or (own["host"] if own else peers.own_address(
        [node["host"] for node in nodes] or ([via] if via else file.addresses)))
    notes.zone = args.zone or notes.zone
    notes.proxy_only = args.proxy_only or notes.proxy_only and not args.replace
    notes.declines_copies = args.keep_copies or notes.declines_copies


def is_founder(machine: Machine, file: ClusterFile) -> bool:
    """A machine that knows of a cluster, by its files or its options, helps to found no other."""
    notes = machine.notes
    return file.may_found and notes.address in file.addresses and \
        not (machine.cluster_id() or notes.via or notes.proxy_only)


def _check_waiting(machine: Machine, file: ClusterFile, found: peers.Search, has_waited: bool,
                   is_patient: bool) -> None:
    """Fails if waiting for a map would be in vain."""
    if machine.has_data():
        raise Failure(f"{machine.data} has data of cluster {machine.cluster_id()}, so no new "
                      f"cluster is founded here, and {found.failure()}")
    if any(isinstance(one, Refused) and one.status == 401 for one in found.failures):
        raise found.failure()
    others = peers.look_at(file, [(host, peers.NODE_PORT) for host in file.addresses])
    # If all founders wait with a wrong file, the first to get the right one sees only certificates
    # that do not fit. So a machine that has already waited skips this check.
    for peer in [] if has_waited else others:
        if peer.distrust:
            raise Failure(f"{peer.host} has a certificate that does not fit this file "
                          f"({peer.distrust})\n  What to do: check that the file is this "
                          "cluster's and was not rotated out, and that the clocks are right.")
    if file.may_found and machine.notes.proxy_only and machine.notes.address in file.addresses:
        raise Failure("the cluster cannot be founded without this machine's node: leave out "
                      "--proxy-only")
    is_founding = file.may_found and (is_patient or any(peer.is_waiting for peer in others))
    if not is_founder(machine, file) and not is_founding:
        raise found.failure()


def _check_founding(machine: Machine, file: ClusterFile, is_wanted: bool) -> None:
    """Founders that were all reinstalled cannot tell that their cluster exists, except by the age
    of the file. Its authority for links is as old as the file, until a rotation."""
    notes = machine.notes
    notes.may_found = is_wanted or notes.may_found or \
        certificates.age_seconds(file.keys[0].links) < NEW_FILE_SECONDS
    if not notes.may_found:
        raise Failure("no machine of the cluster answers, and its file is over a day old, so no "
                      "new, empty cluster is founded\n  What to do: start its other machines, or "
                      "name a running one with --via. If all are lost, use quorate new --from, as "
                      "deploy/docs/recovery.md says. If you do want an empty cluster, add --found "
                      "on each of the file's machines.")


def _check_address_is_free(machine: Machine, file: ClusterFile, cluster: peers.Map) -> None:
    notes = machine.notes
    for node in cluster["nodes"]:
        if (node["name"], node["host"]) == (notes.replace, notes.address) and \
                peers.answers(file, node):
            raise Failure(f"{node['name']} is running at {notes.address}, so it is not replaced\n"
                          "  What to do: give this machine's own --address. If that node has lost "
                          "its data, stop it first.")


def _check_data(machine: Machine, cluster: peers.Map) -> None:
    notes, known = machine.notes, {node["replica"] for node in cluster["nodes"]}
    for node in machine.nodes():
        replica = node.identity("replica")
        if replica not in known and node.has_data() and \
                (replica in notes.member.split() or replica not in notes.newcomer.split()):
            raise Failure(f"the node in {node.data} was removed from the cluster, or never added\n"
                          "  What to do: check that the right disk is mounted. To join as a new "
                          "node, stop it and empty that directory.")


def _find_own_node(machine: Machine, cluster: peers.Map) -> Optional[machines.Node]:
    known = {node["replica"]: node for node in cluster.get("nodes", [])}
    replicas = (node.identity("replica") for node in machine.possible_nodes)
    return next((known[replica] for replica in replicas if replica in known), None)


def _check_node(machine: Machine, cluster: peers.Map, replace: str) -> None:
    """Notes which machine this one replaces: the one that was named, or the one at its address."""
    notes, nodes = machine.notes, cluster["nodes"]
    if own := _find_own_node(machine, cluster):
        if own["replica"] in notes.member.split() and \
                any(node["name"] == replace for node in nodes) and \
                replace not in machines.with_neighbours(nodes, [own["name"]]):
            raise Failure(f"this machine's node is in the cluster, so it cannot replace {replace}")
        return
    _check_data(machine, cluster)
    hosts = {node["name"]: node["host"] for node in nodes}
    if replace and replace not in hosts:
        raise Failure(f"the cluster has no node {replace}; it has {', '.join(hosts)}")
    notes.replace = replace or (notes.replace if notes.replace in hosts else "") or next(
        (node["name"] for node in nodes
         if node["host"] == notes.address and not node.get("leaving")), "")
    notes.replaced_host = hosts.get(notes.replace, "")
    zones = sorted({node["zone"] for node in nodes if node.get("zone")})
    if not (counting.are_machine_zones(set(zones)) or notes.zone or notes.replace):
        raise Failure(f"the cluster has the zones {', '.join(zones)}: give this machine's --zone")
    if notes.zone and not zones:
        raise Failure("the cluster has no zones: leave out --zone, or first run quorate zones")
