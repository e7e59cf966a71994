"""Copies namespaces as of one snapshot, for a backup or a round of the mirror.

If a node of the snapshot fails, a backup takes another (drafts.py). An export cannot take back what
it has printed, so it fails. Both wait up to a minute for a quorum.
"""
import secrets
import sys
import time
import urllib.parse
from typing import Any, Callable, Dict, List, Optional, Set, TypeVar

from quorate_command.cluster.client import Failure, Refused
from quorate_command.cluster.closing import find_closed, find_epoch, find_half_restored
from quorate_command.cluster.connections import Connections, SnapshotLost, read_clock
from quorate_command.cluster.namespaces import list_namespaces
from quorate_command.cluster.snapshots import one_moment
from quorate_command.cluster.wire import moment, now
from quorate_command.copies.backup.drafts import Draft, Drafts
from quorate_command.copies.backup.increments import ChangeReader, Tracker
from quorate_command.copies.backup.records import Reader, counted, in_pieces
from quorate_command.copies.backup.skipping import skip_missing
from quorate_command.copies.directory.archive import NewArchive, pack
from quorate_command.copies.directory.index import Index
from quorate_command.terminal.progress import Progress, quantity, warn

ATTEMPTS = 5  # a copy ends when so many in a row have lost their snapshots and got no further
# A backup records these settings of a namespace. The values are their defaults.
SETTINGS: Dict[str, Any] = {"read": "strong", "write": "strong", "timeout_ms": 1000,
                            "max_stale_ms": None, "read_else": None, "read_within_ms": None,
                            "write_else": None, "write_within_ms": None,
                            "value_max": 1 << 20, "weight": 1, "bytes_max": None, "ttl": None,
                            "idempotency_retention": 600, "require_idempotency_key": False,
                            "group_depth": None}
T = TypeVar("T")


def check_rights(connections: Connections) -> None:
    """Fails unless the token may read all namespaces, because the list silently omits the others.
    The test asks for a namespace that does not exist: only a token that may read all gets 404."""
    try:
        connections.call(lambda client: client.get(f"/v1/kv/no-{secrets.token_hex(8)}?limit=1"))
    except Refused as refused:
        if refused.status == 404:
            return
        if refused.kind == "forbidden":
            raise Failure('the token may not read everything: the access file has to give it '
                          'read = "*"\n  What to do: use such a token, or name what to copy '
                          "with --namespace.") from None
        raise


def warn_of_clocks(connections: Connections) -> float:
    """Returns how many seconds the cluster's clock is ahead, and warns if that matters: a backup's
    times come from this machine's clock, and the expiry times of values from the proxies'."""
    begin, date, end = time.time(), read_clock(connections), time.time()
    # A slow answer may have been written at any moment in between.
    ahead = date + 0.5 - min(max(date + 0.5, begin), end) if date else 0
    if abs(ahead) > 2:
        warn(f"the proxy's clock is {abs(ahead):.0f} s {'ahead of' if ahead > 0 else 'behind'} "
             "this machine's")
    return ahead


def with_attempts(connections: Connections, attempt: Callable[[Connections], T],
                  count_done: Callable[[], int] = int) -> T:
    """Tries again, with new connections, whenever the attempt loses its snapshot. An attempt that
    has raised `count_done` above all earlier ones starts the count of attempts again."""
    number = most = 0
    while number < ATTEMPTS:
        try:
            with connections.again() as own:
                return attempt(own)
        except SnapshotLost as lost:
            number, most = 1 if count_done() > most else number + 1, max(most, count_done())
            print(f"quorate: attempt {number} of {ATTEMPTS} has lost its snapshot: {lost}",
                  file=sys.stderr)
    raise Failure("no snapshot lasted until the copy was complete\n"
                  "  What to do: try again when the nodes are stable. A backup that need not be a "
                  "point-in-time copy can use --no-snapshot.")


def copy_all(connections: Connections, namespaces: List[Dict[str, Any]],
             trackers: Dict[str, Tracker], archive: NewArchive, progress: Progress,
             is_all: bool = False, has_snapshot: bool = True, drafts: Optional[Drafts] = None,
             listed: Optional[Dict[str, Any]] = None) -> Dict[str, Any]:
    """Copies the namespaces as of one moment, and returns the manifest. `is_all` says that they are
    meant to be all that the cluster has. `listed` is the list that they were chosen from, unless
    the caller itself is what rewrites them."""
    names = [one["name"] for one in namespaces]
    if names:
        connections.yield_to_clients(names[0])
    start = now()
    whole = [one["name"] for one in namespaces if not one.get("missing")]
    # The snapshot of a mirror's copy may fall into a round, and have only a part of it.
    mirrored = {one["namespace"] for one in find_closed(listed or {})}
    with one_moment(connections, whole, has_snapshot and bool(whole or not names),
                    is_all and whole == names) as snapshot:
        check_namespaces(connections, namespaces, is_all, listed)
        # The tails are saved first, because nodes may drop old changes during a long copy.
        links = {name: tracker.save(snapshot["id"], archive)
                 for name, tracker in trackers.items() if snapshot}
        entries = []
        for namespace, name in zip(namespaces, names):
            progress.begin(name)
            tracker = trackers.get(name)
            draft = drafts.of.get(name) if drafts else None
            if draft and tracker and tracker.may_have_lost:
                draft.start_again()
            changed = tracker.changed if tracker and tracker.is_chain and not tracker.is_full \
                else None
            entries.append({**(
                copy_draft(connections, namespace, snapshot, draft, progress) if draft else
                copy_namespace(connections, namespace, snapshot if name in whole else {}, changed,
                               archive, progress)
            ), **links.get(name, {}), **({"mirrored": True} if name in mirrored else {})})
    steady = [name for name in whole if name not in mirrored]
    return {"id": secrets.token_hex(8), "contains_writes_before": moment(start),
            "one_moment": bool(snapshot) and steady == names, "ended": moment(now()),
            "namespaces": entries,
            **({"of_one_moment": steady} if snapshot and steady and steady != names else {})}


def check_namespaces(connections: Connections, namespaces: List[Dict[str, Any]],
                     is_all: bool, earlier: Optional[Dict[str, Any]]) -> None:
    """An atomic batch may have moved something into a namespace that was added since the list was
    read, so the snapshot is of no use then. Nor is it if one was closed or opened since the
    `earlier` list, which then does not show what was being rewritten at that moment."""
    before = {one["name"]: one["kind"] for one in namespaces}
    closed = find_half_restored(listed := list_namespaces(connections))
    after = {one["name"]: one["kind"] for one in listed["namespaces"]
             if (is_all or one["name"] in before) and one["name"] not in closed}
    if before != after:
        raise SnapshotLost("a namespace was added or removed meanwhile" if not closed else
                           f"a restore has closed {', '.join(closed)}")
    if earlier and find_epoch(listed, before) != find_epoch(earlier, before):
        raise SnapshotLost("a namespace was closed or opened meanwhile")


def copy_namespace(connections: Connections, namespace: Dict[str, Any], snapshot: Dict[str, Any],
                   changed: Optional[Index], archive: NewArchive, progress: Progress) \
        -> Dict[str, Any]:
    """Copies what has changed, or else everything. Returns the entry for the manifest."""
    before = progress.lines
    reader: Reader
    file: Dict[str, Any] = {}
    overflowed: Set[bytes] = set()
    if changed:
        reader = ChangeReader(connections, namespace, snapshot, overflowed)
        pieces = in_pieces(reader.changes(subject for subject, _ in changed), pack)
    else:
        reader = Reader(connections, namespace, snapshot.get("id"), overflowed=overflowed)
        if missing := namespace.get("missing"):
            skip_missing(reader, missing)
            file = {"missing_partitions": missing}
        pieces = reader.pieces(progress.reach, pack)
    file |= archive.write(f"{namespace['name']}.ndjson.gz", counted(pieces, progress))
    lines = progress.lines - before
    return {**describe(namespace), "largest_value": reader.largest, "lines": lines,
            **({"changes": lines} if changed else reader.counts), **file,
            **describe_overflowed(overflowed)}


def copy_draft(connections: Connections, namespace: Dict[str, Any], snapshot: Dict[str, Any],
               draft: Draft, progress: Progress) -> Dict[str, Any]:
    """Like copy_namespace(), for a namespace of which earlier attempts may have copied a part."""
    members = draft.copy(connections, namespace, snapshot, progress)
    return {**describe(namespace), **members, **describe_overflowed(draft.overflowed)}


def describe_overflowed(names: Set[bytes]) -> Dict[str, Any]:
    return {"overflowed_counters": sorted(map(urllib.parse.quote, names))} if names else {}


def describe(namespace: Dict[str, Any]) -> Dict[str, Any]:
    return {"name": namespace["name"], "kind": namespace["kind"],
            # A cluster of another size needs other numbers, so these are kept apart.
            "quorums": {name: namespace[name] for name in ("n", "rs", "ws") if name in namespace},
            "settings": {name: namespace[name] for name, usual in SETTINGS.items()
                         if namespace.get(name, usual) != usual}}


def tell(entries: List[Dict[str, Any]]) -> str:
    """Returns a summary such as "2 namespaces, 1,000 keys"."""
    texts = [quantity(len({entry["name"] for entry in entries}), "namespaces")]
    always = "changes" if any("changes" in entry for entry in entries) else "keys"
    for kind in ("changes", "keys", "timelines", "sets", "counters"):
        count = sum(entry.get(kind, 0) for entry in entries)
        if count or kind == always:
            texts.append(quantity(count, kind))
    return ", ".join(texts)
