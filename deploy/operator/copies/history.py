"""Tells histories apart by their replicas, because a cluster can be installed again under its id.

A position in the feed of changes names the replicas that it has read. So every chain and mirror
knows them, whichever release wrote it, and no right beyond reading is needed to learn today's.

Emptied nodes keep their ids, so a manifest also counts the `losses` of data (losses.py).
"""
import base64
import os
from typing import Dict, Optional, Set, Tuple

from cluster.client import Client, Refused
from cluster.wire import Document

SLOW_WRITE_MS = 60_000
SEAT = (1).to_bytes(10, "big")  # this cursor marks the seat of a replaced node


def find_replicas(position: str, with_seats: bool = False) -> Set[bytes]:
    """The layout is that of proxy/change_feed/position.h. The position "now" knows none. A seat
    proves no descent, because a cluster that is installed from the old map names it too."""
    raw = base64.urlsafe_b64decode(position + "==")
    return {raw[at:at + 8] for at in range(15, len(raw) - 8, 18)
            if raw[at + 8] < 0x80 and (with_seats or raw[at + 8:at + 18] != SEAT)}


def read_time(position: str) -> float:
    """Returns when it was last complete, in seconds since 1970, by the nodes' earliest clock."""
    return int.from_bytes(base64.urlsafe_b64decode(position + "==")[9:15], "big") / 1000


def is_repeat(position: str, item: Document) -> bool:
    """Returns whether an item of the feed was written long before the position. A node that was
    emptied names all its keys again."""
    return "etag" in item and \
        int(item["etag"][1:13], 16) < 1000 * read_time(position) - SLOW_WRITE_MS


def check_descent(client: Client, name: str, before: str, after: str) -> None:
    """Refuses a position whose replicas are all gone, which proxies up to 0.3.0 do not."""
    known = find_replicas(before, with_seats=True)
    if known and find_replicas(after, with_seats=True) != known and known.isdisjoint(find_replicas(
            client.get(f"/v1/changes/{name}?since=now&timeout=5s")["position"], with_seats=True)):
        raise Refused(name, 410, {"type": "/problems/position-too-old",
                                  "detail": "The cluster has none of the nodes that it had then."})


def may_hide_loss(before: str, after: str, namespace: Document) -> bool:
    """Returns whether too few of a position's nodes are left to show that the cluster has gone back
    in time. That takes a write quorum of each partition, but the feed goes on without."""
    known = find_replicas(before)
    # With several replicas, a write quorum has a second node that would show the loss.
    spare = 1 if len(known) > 2 and namespace["n"] > 1 else 0
    return len(known - find_replicas(after)) > spare


def name_histories(manifests: Dict[str, Document]) -> Dict[str, str]:
    """Takes backups by name, the oldest first. Returns the first one of each one's history."""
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
