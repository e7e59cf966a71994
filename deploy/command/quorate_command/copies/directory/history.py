"""Tells histories apart, because a namespace or a cluster can be made again under its name or id.

A position in the feed of changes names the replicas that it has read. So every chain and mirror
knows them, whichever release wrote it, and no right beyond reading is needed to learn today's.

In a directory of backups, each namespace's entry names its `history` (losses.py). Releases up to
0.4.1 wrote none, and only counted the whole cluster's `losses`. Later entries list the full copies
by those releases that their history `continues`. All entries of a history that began with a certain
loss have `follows_loss`.
"""
import base64
import os
import re
from typing import Dict, Optional, Set, Tuple

from quorate_command.cluster.wire import Document

SKEW_SECONDS = 5.0  # replicas accept versions that are this far ahead of their clocks
PROMISE_SECONDS = 5.0  # In kind cas, a write can use a version that was promised this long ago.
SLOW_WRITE_SECONDS = 60
SEAT = (1).to_bytes(10, "big")  # this cursor marks the seat of a replaced node


def read_cursors(position: str) -> Dict[bytes, bytes]:
    """Returns each replica's line in six bytes, and its boot in four. The layout is that of
    proxy/change_feed/position.h. The position "now" has none."""
    raw = base64.urlsafe_b64decode(position + "==")
    return {raw[at:at + 8]: raw[at + 8:at + 18] for at in range(15, len(raw) - 8, 18)
            if raw[at + 8] < 0x80}


def find_replicas(position: str, with_seats: bool = False) -> Set[bytes]:
    """A seat is the id that a replaced node passes on to its successor. It does not show that the
    data is the same, because a cluster that is installed from the old map has it too."""
    return {replica for replica, cursor in read_cursors(position).items()
            if with_seats or cursor != SEAT}


def read_time(position: str) -> float:
    """Returns when it was last complete, in seconds since 1970, by the nodes' earliest clock."""
    return int.from_bytes(base64.urlsafe_b64decode(position + "==")[9:15], "big") / 1000


def time_of_etag(etag: str) -> float:
    """Returns when the value was written, or 0 if a server in between has replaced the ETag."""
    found = re.search('"([0-9a-f]{12})', etag)
    return int(found[1], 16) / 1000 if found else 0.0


def find_oldest_new_version(position: str, namespace: Document) -> float:
    """Returns the earliest time that the ETag of a write after the position can show."""
    return read_time(position) - (PROMISE_SECONDS if namespace["kind"] == "cas" else 0)


def is_repeat(position: str, item: Document) -> bool:
    """Returns whether an item of the feed was written long before the position. A node that was
    emptied names all its keys again."""
    return "etag" in item and time_of_etag(item["etag"]) < read_time(position) - SLOW_WRITE_SECONDS


def may_hide_loss(before: str, after: str, namespace: Document) -> bool:
    """Returns whether too few of a position's nodes are left to show that the cluster has gone back
    in time. That takes a write quorum of each partition, but the feed goes on without."""
    return are_too_few(find_replicas(before), find_replicas(after), namespace)


def are_too_few(known: Set[bytes], left: Set[bytes], namespace: Document) -> bool:
    # With several replicas, a write quorum has a second node that would show the loss.
    return len(known - left) > (1 if len(known) > 2 and namespace["n"] > 1 else 0)


def have_kept_running(before: str, after: str, namespace: Document) -> bool:
    """Returns whether enough nodes have not even restarted, and so have forgotten nothing."""
    old, new, known = read_cursors(before), read_cursors(after), find_replicas(before)
    running = {one for one in known & new.keys()
               if any(old[one][6:]) and old[one][6:] == new[one][6:] and old[one] <= new[one]}
    return bool(running) and not are_too_few(known, running, namespace)


def has_started_over(before: str, after: str, namespace: Document) -> bool:
    """Returns whether the cluster was installed again, or too many nodes have gone back in time."""
    old, new, known = read_cursors(before), read_cursors(after), find_replicas(before)
    rewound = {one for one in known & find_replicas(after)
               if any(new[one][6:]) and new[one][6:] != old[one][6:] and new[one] < old[one]}
    return bool(old and new) and (old.keys().isdisjoint(new) or
                                  are_too_few(known, known - rewound, namespace))


def has_moved(before: str, after: str) -> bool:
    """Returns whether nodes have left, and the others are their successors or were there before."""
    return not (find_replicas(before) <= find_replicas(after) or
                find_replicas(before, True).isdisjoint(find_replicas(after, True)))


def name_installations(manifests: Dict[str, Document]) -> Dict[str, str]:
    """Takes backups by name, the oldest first. Returns for each the first one since its cluster was
    installed, or lost its data."""
    known: Dict[Tuple[Optional[str], int, bytes], str] = {}
    histories: Dict[str, str] = {}
    for name, manifest in manifests.items():
        losses = manifest.get("losses", 0)
        nodes = [(manifest.get("cluster"), losses, replica) for entry in manifest["namespaces"]
                 for replica in find_replicas(entry.get("position", ""))]
        # A chain has one history, even if all nodes have been replaced.
        earlier = os.path.basename(manifest.get("since", {}).get("directory", ""))
        histories[name] = histories.get(
            earlier, next((known[node] for node in nodes if node in known), name))
        known.update(dict.fromkeys(nodes, histories[name]))
    return histories


def name_histories(manifests: Dict[str, Document]) -> Dict[Tuple[str, str], str]:
    """Takes backups by name, the oldest first. Returns a name for the history of each backup and
    namespace, which no other namespace has."""
    installations = name_installations(manifests)
    histories: Dict[Tuple[str, str], str] = {}
    by_id: Dict[str, str] = {}
    last: Dict[Tuple[str, str], str] = {}  # by installation and namespace
    lines: Dict[str, int] = {}  # of each history's last full copy that increments could follow
    for backup, manifest in manifests.items():
        for entry in manifest["namespaces"]:
            name, new = entry["name"], f"{backup}/{entry['name']}"
            history = last.get((installations[backup], name), new)
            if "history" in entry:
                history = by_id.setdefault(entry["history"], next((
                    histories[one, name] for one in entry.get("continues", [])
                    if (one, name) in histories), new))
            elif "since" in manifest and "changes" not in entry and \
                    entry["lines"] < lines.get(history, 0):
                history = new  # its changes were not known, and records are gone
            if "changes" not in entry:
                lines[history] = 0 if "stage" in entry else entry["lines"]
            histories[backup, name] = last[installations[backup], name] = history
    return histories
