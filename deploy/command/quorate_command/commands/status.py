"""quorate status: shows the health of the cluster and of each process."""
import argparse
import contextlib
import json
import re
import sys
import time
from http.client import HTTPException
from typing import Any, Dict, List

from quorate_command.cluster.client import Client, Failure, Misuse, NoProxy, Refused, printable
from quorate_command.cluster.machines import is_further
from quorate_command.cluster.plans import describe_plan
from quorate_command.cluster.stopping import check_names, may_stop
from quorate_command.terminal.formats import duration, size, table
from quorate_command.terminal.progress import warn

POLL_SECONDS = 1


def register(subparsers) -> None:
    parser = subparsers.add_parser(
        "status", help="show the health of the cluster, its nodes and its proxies",
        description="Tries a read, a listing and a page of changes, and says in one line whether "
                    "the cluster is healthy. Then lists problems, nodes and proxies. Exit status: "
                    "0 if it is healthy, 1 if not.")
    parser.add_argument("--may-stop", nargs="?", const="", metavar="NAME",
                        help="only say whether one machine, or the node or proxy with this name, "
                             "may be stopped now; exit status: 0 if so, 1 if not or if none has "
                             "that name")
    parser.add_argument("--accept-slow", action="append", default=[], metavar="NAME",
                        help="with --may-stop: rely on this node or proxy although it is slow, at "
                             "the risk that requests time out; may be repeated")
    parser.add_argument("--wait", type=int, default=0, metavar="SECONDS",
                        help="wait up to this long for the answer to become yes, also while the "
                             "proxy starts; a refused token ends it at once")
    parser.add_argument("--json", action="store_true", help="print the proxy's answer")
    parser.set_defaults(run=run)


def _is_fine(cluster: Dict[str, Any], args: argparse.Namespace) -> bool:
    if args.may_stop is None:
        return cluster["well"]
    check_names(cluster.get("nodes", []) + cluster.get("all_proxies", []),
                [args.may_stop, *args.accept_slow])
    return may_stop(cluster, [args.may_stop], args.accept_slow)


def _await_status(client: Client, args: argparse.Namespace) -> Dict[str, Any]:
    """Returns the first status that is fine, or the last one. Mentions each new obstacle."""
    end, said, is_about_stop = time.monotonic() + args.wait, "", args.may_stop is not None
    while time.monotonic() < end:
        try:
            cluster = client.get("/v1/cluster")
        except (Failure, OSError, HTTPException) as failure:
            if isinstance(failure, NoProxy) or \
                    isinstance(failure, Refused) and failure.status < 500 and failure.status != 429:
                raise
            why = str(failure).partition("\n")[0]
        else:
            if _is_fine(cluster, args):
                return cluster
            why = is_about_stop and cluster.get("why_not_stop") or cluster["summary"]
        if said != (said := re.sub(r"\b\d+ ", "", why)):  # Durations change all the time.
            print("Stop nothing yet:" if is_about_stop else "Waiting:", printable(why),
                  file=sys.stderr)
        time.sleep(POLL_SECONDS)
    return client.get("/v1/cluster")


def run(client: Client, args: argparse.Namespace) -> int:
    if args.accept_slow and args.may_stop is None:
        raise Misuse("--accept-slow needs --may-stop")
    cluster = _await_status(client, args)
    is_fine = _is_fine(cluster, args)
    if args.json:
        print(json.dumps(cluster, indent=2))
    elif args.may_stop is not None and is_fine:
        what = "machine" if any(map(is_further, cluster.get("nodes", []))) else "node or proxy"
        print(f"{printable(args.may_stop) or 'One ' + what} may be stopped.")
        if "may_stop" in cluster:
            warn_of_unprotected_namespaces(client)
    elif args.may_stop is not None:
        print(f"Stop nothing yet: {printable(cluster.get('why_not_stop') or cluster['summary'])}")
    else:
        print("\n".join(describe(cluster)))
        if cluster["plan"]:
            plan = client.get(cluster["plan"])
            is_enough = "summary" in plan and "plan_stalled_seconds" not in cluster
            print(printable(plan["summary"]) if is_enough else describe_plan(plan, True))
        with contextlib.suppress(Failure):  # It may be that no node answers.
            for one in client.get("/v1/cluster/snapshots?timeout=300ms")["snapshots"]:
                print(printable(f"snapshot {one['id']} of {one['time']}, kept until "
                                f"{one['expires']} unless it is used"))
    return 0 if is_fine else 1


def warn_of_unprotected_namespaces(client: Client) -> None:
    """No moment is safe for them, so a refusal would only keep every upgrade waiting for good."""
    with contextlib.suppress(Failure):
        for one in client.get("/v1/namespaces")["namespaces"]:
            if max(one["rs"], one["ws"]) == one["n"]:
                warn(f"namespace {printable(one['name'])} needs all its replicas, so some of its "
                     "requests will fail while a node is stopped")


def describe(cluster: Dict[str, Any]) -> List[str]:
    lines = [printable(cluster["summary"])]
    if len(cluster["troubles"]) > 1:
        lines += [f"  {printable(trouble)}" for trouble in cluster["troubles"]]
    if cluster.get("too_few_copies", cluster["summary"]) != cluster["summary"]:
        lines.append(printable(cluster["too_few_copies"]))
    lines += ["", f"cluster {cluster['cluster']}   map {cluster['epoch']}", "nodes:"]
    rows = [describe_node(node) for node in cluster["nodes"]]
    zones = any("zone" in node for node in cluster["nodes"])
    if zones:
        rows = [[*row[:2], f"zone {printable(node.get('zone', '-'))}", *row[2:]]
                for row, node in zip(rows, cluster["nodes"])]
    for proxy in cluster.get("all_proxies", []):
        name, address = printable(proxy["name"]), printable(proxy.get("address", ""))
        rows.append([name if address != name else "proxy", address, *[""] * zones,
                     *describe_process(proxy), "", "", ""])
    shown, count = table(rows), len(cluster["nodes"])
    lines += shown[:count] + ["proxies:"] * (len(shown) > count) + shown[count:]
    if large := cluster.get("large_partition"):
        number = int(large["partition"])
        lines.append(
            f"Partition {number} has {size(large['bytes'])}, and the median one "
            f"{size(large['median_bytes'])}. More nodes cannot spread it. If a key group is the "
            f"cause, GET /v1/kv/NAMESPACE?partitions={number}-{number} shows its keys; see "
            "api/docs/reference/key-groups.md.")
    if unlisted := cluster.get("unlisted_proxies"):
        lines.append(printable(
            f"Not listed in the map: {', '.join(unlisted)}. Such a proxy answers 503 to the "
            "cluster's tokens while it reaches no majority. To list it, run quorate join there, "
            "or see deploy/docs/reference/load-balancer.md."))
    if copies := [one["name"] for one in cluster.get("namespaces", [])
                  if one.get("closed_by") == "mirror"]:
        lines.append(printable(
            f"Closed, because a mirror keeps its copy there: {', '.join(copies)}. To switch over, "
            "run quorate mirror with --finish. If its directory is lost: quorate namespace open "
            "NAME."))
    return lines + [printable(text) for text in (
        cluster.get("repair"), cluster.get("promises"), cluster.get("backups", {}).get("summary"))
        if text]


def describe_process(process: Dict[str, Any]) -> List[str]:
    """Returns the state, release and map of a node or proxy, as far as they are known."""
    seconds = process.get("silent_seconds", process.get("uptime_seconds"))
    state = printable(process["state"])
    if seconds is not None:
        state = f"{'slow, up' if state == 'slow' else state} for {duration(seconds)}"
    return [state, printable(process.get("build", "")),
            f"map {process['epoch']}" if "epoch" in process else ""]


def describe_node(node: Dict[str, Any]) -> List[str]:
    remarks = ", ".join(node.get("remarks", []))
    return [printable(node["name"]), printable(node["address"]), *describe_process(node),
            f"{node['partitions']} partitions", disk(node), printable(remarks)]


def disk(node: Dict[str, Any]) -> str:
    if node["disk_free_bytes"] is None:
        return ""
    return f"{size(node['disk_free_bytes'])} of {size(node['disk_bytes'])} free"
