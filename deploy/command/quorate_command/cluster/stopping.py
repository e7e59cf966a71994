"""Judges from a cluster's status whether some of its members may be stopped."""
from typing import Any, Collection, Dict, Iterable, List

from quorate_command.cluster.client import Failure, printable
from quorate_command.cluster.machines import with_neighbours


def check_names(members: List[Dict[str, Any]], names: Iterable[str]) -> None:
    for name in names:
        if name and all(one["name"] != name for one in members):
            raise Failure(f"no node or proxy is named {printable(name)}; quorate status lists them")


def may_stop(status: Dict[str, Any], stopped: Collection[str], slow: Collection[str]) -> bool:
    """The operator relies on the members in `slow`, even if they do not keep up. A node's name
    stands for its machine."""
    if "stop_waits_for" not in status:  # It is present only if nothing else forbids a stop.
        return bool(status["may_stop"])
    stopped, slow = (with_neighbours(status.get("nodes", []), names) for names in (stopped, slow))
    # A node that has not reported its state may also be catching up, which nobody has accepted.
    unknown = {one["name"] for one in status.get("nodes", []) if not one["takes_writes"]}
    return set(status["stop_waits_for"]) <= {*stopped, *(set(slow) - unknown)}
