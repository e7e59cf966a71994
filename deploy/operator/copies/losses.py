"""Decides whether a namespace's new backup continues the history of its last one.

It does if the cluster shows that only clients have changed the namespace since. Otherwise the two
backups are compared, and one record that may have been lost is enough to end the history.
"""
import sqlite3
from collections import Counter

from cluster.client import Refused
from cluster.connections import Connections
from cluster.wire import Document, format_seconds, parse_moment
from copies.archive import Archive, Damaged
from copies.contents import Contents
from copies.differing import find_differences
from copies.fence import SKEW_SECONDS
from copies.history import has_moved, have_kept_running, is_repeat, may_hide_loss
from copies.increments import FOLLOW_SECONDS, read_pages, subject_of
from copies.index import Index
from terminal.progress import quantity


def find_loss(connections: Connections, namespace: Document, old: Archive, new: Archive,
              database: sqlite3.Connection, may_have_lost: bool) -> str:
    """Returns why the new backup cannot stand in for the old one, or "" if it can.
    `may_have_lost` is what the new backup's Tracker has found."""
    name = namespace["name"]
    before, after = old.entries[name], new.entries[name]
    if "changes" in after and new.manifest["since"]["id"] == old.manifest["id"] or \
            old.is_empty(name):
        return ""
    position, written, is_known = before["position"], Index(database), True
    try:
        for page in read_pages(connections, name, position, "limit=1000&timeout=5s",
                               FOLLOW_SECONDS):
            is_known = is_known and not may_hide_loss(position, page["position"], namespace)
            written.add(subject_of(one) for one in page["changes"] if not is_repeat(position, one))
    except Refused as refused:
        # Busy nodes trim their lists between any two backups, and lose nothing by that.
        is_known = is_known and not may_have_lost and refused.kind != "bad-position" and \
            have_kept_running(position, after["position"], namespace)
    if is_known:
        return ""
    # Clients go on writing during a move to other machines, so other values are expected then.
    sides = (0,) if has_moved(position, after["position"]) else (0, None)
    limit = format_seconds(parse_moment(new.manifest["ended"]).timestamp() + SKEW_SECONDS)
    try:
        left, right = (Contents(one.find_chains([one.entries[name]])[0], b"", database).blocks()
                       for one in (old, new))
        counts = Counter(side for subject, side in find_differences(left, right, lambda: limit)
                         if side in sides and subject not in written)
    except (Damaged, ValueError, KeyError):  # a damaged line may come before the checksum
        return f"{old.folder.name} is too damaged to compare"
    found = [f"{verb} {quantity(counts[side], 'records')}"
             for side, verb in ((0, "lacks"), (None, "has other values in")) if counts[side]]
    return f"it {' and '.join(found)} of {old.folder.name}" if found else ""
