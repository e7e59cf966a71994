"""Decides whether a namespace's new backup continues the history of its last one.

It does if the cluster shows that only clients have changed the namespace since. Otherwise the two
backups are compared, and one record that may have been lost is enough to end the history.

A comparison cannot tell a loss from a client's write. So if the feed has a gap and two nodes have
restarted, a history may end although nothing was lost. The status fails only for a certain loss.
"""
import contextlib
import sqlite3
from collections import Counter
from itertools import islice
from typing import NamedTuple, Optional

from quorate_command.cluster.client import Failure, Refused
from quorate_command.cluster.connections import Connections
from quorate_command.cluster.wire import Document, format_seconds, parse_moment
from quorate_command.copies.backup.batches import read_write_times
from quorate_command.copies.backup.contents import Contents
from quorate_command.copies.backup.increments import FOLLOW_SECONDS, read_pages, subject_of
from quorate_command.copies.directory.archive import Archive, Damaged
from quorate_command.copies.directory.differing import find_differences
from quorate_command.copies.directory.history import (SKEW_SECONDS, find_oldest_new_version,
                                                      has_moved, has_started_over,
                                                      have_kept_running, is_repeat, may_hide_loss,
                                                      read_time)
from quorate_command.copies.directory.index import KEY, Index
from quorate_command.terminal.progress import quantity

TOMBSTONE_SECONDS = 18 * 3600  # By default, nodes keep a delete for a day.
READS_AT_ONCE = 32


class Loss(NamedTuple):
    why: str
    is_certain: bool = False


def find_loss(connections: Connections, namespace: Document, old: Archive, new: Archive,
              database: sqlite3.Connection, may_have_lost: bool) -> Optional[Loss]:
    """Returns why the new backup cannot stand in for the old one, or None if it can.
    `may_have_lost` is what the new backup's Tracker has found."""
    name = namespace["name"]
    before, after = old.entries[name], new.entries[name]
    if "changes" in after and new.manifest["since"]["id"] == old.manifest["id"] or \
            old.is_empty(name):
        return None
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
        return None
    # Clients go on writing during a move to other machines, so other values are expected then.
    sides = (0,) if has_moved(position, after["position"]) else (0, None)
    limit = format_seconds(parse_moment(new.manifest["ended"]).timestamp() + SKEW_SECONDS)
    counts, keys = Counter[Optional[int]](), Index(database)
    try:
        left, right = (Contents(one.find_chains([one.entries[name]])[0], b"", database).blocks()
                       for one in (old, new))
        for subject, side in find_differences(left, right, lambda: limit):
            if side != 1 and subject not in written:
                counts[side] += side in sides
                keys.add([subject] if subject.kind == KEY else [])
    except (Damaged, ValueError, KeyError):  # a damaged line may come before the checksum
        return Loss(f"{old.folder.name} is too damaged to compare")
    if may_hide_loss(position, after["position"], namespace) and \
            has_gone_back(connections, namespace, keys, position, after["position"]):
        return Loss(f"it has lost writes that {old.folder.name} has", is_certain=True)
    found = [f"{verb} {quantity(counts[side], 'records')}"
             for side, verb in ((0, "lacks"), (None, "has other values in")) if counts[side]]
    return Loss(f"it {' and '.join(found)} of {old.folder.name}") if found else None


def has_gone_back(connections: Connections, namespace: Document, keys: Index, before: str,
                  after: str) -> bool:
    """Takes the keys that differ between the backups of two positions. Returns whether one has not
    been written since the first, as after `quorate recover`: a client would have left a later
    version, or a tombstone."""
    has_tombstones = read_time(after) - read_time(before) < TOMBSTONE_SECONDS
    since = find_oldest_new_version(before, namespace) - SKEW_SECONDS
    left = (subject.name for subject, _ in keys)
    while some := list(islice(left, READS_AT_ONCE)):
        if any(seconds < since and (seconds or has_tombstones)
               for seconds in read_write_times(connections, namespace["name"], some)):
            return True
    return False


def is_loss_certain(connections: Connections, name: str, old: Archive, new: Archive) -> bool:
    """Returns whether more than a comparison shows that the namespace has lost its data between two
    backups of different histories. Clients can cause any difference that a comparison finds."""
    before, after = old.entries[name].get("position", "now"), new.entries[name]
    quorums = {"n": 3, **after.get("quorums", {})}  # Early releases did not record them.
    if after.get("follows_loss") or old.origin != new.origin or \
            has_started_over(before, after.get("position", "now"), quorums):
        return True
    with contextlib.suppress(Failure):
        try:
            next(read_pages(connections, name, before, "limit=1&timeout=5s", FOLLOW_SECONDS))
        except Refused as refused:  # A namespace that was added again knows no earlier position.
            return refused.kind == "bad-position"
    return False
