"""Lists, chooses and changes namespaces, and names the command that adds one."""
import argparse
import contextlib
import re
import shlex
import time
import urllib.parse
from http.client import HTTPException
from typing import Any, Dict, List, Optional

from quorate_command.cluster.client import (CONNECT_SECONDS, Client, Failure, Misuse, Refused,
                                            urls_of)
from quorate_command.cluster.connections import Connections
from quorate_command.cluster.plans import PLANS

# These settings can never change.
FIXED = ("rs", "ws", "idempotency_retention", "group_depth")
# After this time every proxy has the map that most nodes have, or knows that its own may be out of
# date (QUO_MAP_LEASE_US).
KNOWN_SECONDS = 2.0
PATIENCE_SECONDS = 30.0


def option_of(member: str) -> str:
    return "--" + member.replace("_", "-")


def adding_command(name: str, kind: str, settings: Dict[str, Any]) -> str:
    """Returns the command that adds such a namespace."""
    return shlex.join(["quorate", "namespace", "add", name, "--kind", kind, *as_options(settings)])


def as_options(settings: Dict[str, Any]) -> List[str]:
    return [word for member, value in settings.items()
            for word in (option_of(member), format_setting(value))]


def format_setting(value: Any) -> str:
    return ("yes" if value else "no") if isinstance(value, bool) else str(value or "none")


def add_choice(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--namespace", action="append", metavar="NAME",
                        help="only this namespace; may be repeated")


def list_namespaces(connections: Connections) -> Any:
    return connections.call(lambda client: client.get("/v1/namespaces"))


def find_cluster(client: Client, args: argparse.Namespace) -> str:
    """Returns the cluster's id, or "" if no proxy tells it at once."""
    for url in urls_of(args):
        with contextlib.suppress(Failure, OSError, HTTPException):
            return str(client.again(url, CONNECT_SECONDS).get("/v1/namespaces")["cluster"])
    return ""


def choose(all_of_them: List[Dict[str, Any]], names: Optional[List[str]], where: str) \
        -> List[Dict[str, Any]]:
    """Returns the named namespaces, or all if none is named."""
    known = {one["name"]: one for one in all_of_them}
    for name in names or []:
        if name not in known:
            raise Misuse(f"there is no namespace {name} in {where}; there are: "
                         + ", ".join(sorted(known)))
    return [one for one in all_of_them if not names or one["name"] in names]


def carry_out(client: Client, plan: Any) -> Any:
    """Returns the proxy's answer, once the other proxies have had time to learn of the change."""
    try:
        done = client.send("POST", f"{PLANS}/{urllib.parse.quote(str(plan['id']))}:apply")
    except Refused:
        raise
    except Failure as failure:
        raise Failure(f"{failure}\n"
                      "  It may have been done. Run the command again to do it, or to confirm that "
                      "it was done.") from None
    until = time.monotonic() + PATIENCE_SECONDS
    while client.get("/v1/cluster/map")["epoch"] < done["id"]:
        if time.monotonic() > until:
            raise Failure(f"the cluster has been changed, and the proxy at {client.url} does not "
                          "know it yet\n"
                          "  What to do: check that it can reach the nodes: quorate status")
        time.sleep(0.1)
    time.sleep(KNOWN_SECONDS)
    return done


def read_sizes(client: Client) -> Dict[str, int]:
    """Returns the bytes that count against each namespace's quota, where they are known."""
    metrics = client.open("GET", "/metrics").read().decode(errors="replace")
    return {name: int(count) for name, count in
            re.findall(r'(?m)^quo_namespace_bytes{namespace="(.+)"} ([0-9]+)$', metrics)}
