"""quorate backup and quorate export: copy the cluster's data to files or to standard output."""
import argparse
import contextlib
import math
import os
import re
import secrets
import sqlite3
import stat
import sys
import time
from collections import deque
from itertools import chain
from itertools import count as count_from
from typing import Any, Callable, Dict, Iterable, Iterator, List, Optional, Tuple, TypeVar

import gauges
import rotation
from archive import Archive, Damaged, NewArchive, pack
from client import Client, Failure, Misuse, Refused
from connections import Connections, SnapshotLost, connect, read_clock
from drafts import Draft, Drafts
from increments import OPEN, ChainBroken, ChangeReader, Tracker, read_tail, settle_all
from index import Index, temporary_database
from progress import Progress, amount, quantity
from ranges import Piece
from records import Reader, in_pieces, moment, now
from skipping import find_missing, skip_missing, tell_missing

ATTEMPTS = 5  # a copy ends when so many in a row have lost their snapshots and got no further
# A backup records these settings of a namespace. The values are their defaults.
SETTINGS: Dict[str, Any] = {"read": "strong", "write": "strong", "timeout_ms": 1000,
                            "max_stale_ms": None, "read_else": None, "read_within_ms": None,
                            "write_else": None, "write_within_ms": None,
                            "value_max": 1 << 20, "weight": 1, "bytes_max": None, "ttl": None,
                            "idempotency_retention": 600, "require_idempotency_key": False}
# This matches the line of a value that never expires. Inside a value, quotation marks are escaped.
PERMANENT = re.compile(rb'(?m)^(?!.*,"expires":")(\{"op":"(?:put|append)".*)\}$')
T = TypeVar("T")


def register(subparsers) -> None:
    parser = subparsers.add_parser(
        "backup", help="back up the cluster into a directory",
        description="Copies all namespaces as of one moment, while the cluster keeps serving. "
                    "Needs the right to read them all. Exit status: 0 if the backup is complete, "
                    "3 if --skip-unavailable has left something out, else 1.")
    parser.add_argument("directory", metavar="DIRECTORY",
                        help="a new or empty directory; with --keep, always the same one")
    add_choice(parser)
    parser.add_argument("--chain", action="store_true",
                        help="make a full backup that increments can follow")
    parser.add_argument("--since", metavar="EARLIER",
                        help="copy only what has changed since this backup of a chain")
    rotation.add_options(parser)
    gauges.add_option(parser)
    add_no_snapshot(parser)
    parser.add_argument("--skip-unavailable", action="store_true",
                        help="if some partitions have no quorum, copy the others, without a "
                             "snapshot")
    parser.set_defaults(run=run_backup, outlasts_proxies=True)
    parser = subparsers.add_parser(
        "export", help="print a namespace as JSON lines",
        description="Prints what a namespace holds at one moment, as lines that POST /v1/batch and "
                    "quorate import take.")
    parser.add_argument("namespace", metavar="NAMESPACE")
    parser.add_argument("--unsorted", action="store_true",
                        help="do not sort the keys, which is several times as fast")
    add_no_snapshot(parser)
    parser.set_defaults(run=run_export)


def add_no_snapshot(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--no-snapshot", action="store_true",
                        help="read without a snapshot: keys are read at different times, but a "
                             "node's restart does not interrupt it")


def add_choice(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--namespace", action="append", metavar="NAME",
                        help="only this namespace; may be repeated")


def list_namespaces(connections: Connections) -> Any:
    return connections.call(lambda client: client.get("/v1/namespaces"))


def choose(all_of_them: List[Dict[str, Any]], names: Optional[List[str]], where: str) \
        -> List[Dict[str, Any]]:
    """Returns the named namespaces, or all if none is named."""
    known = {one["name"]: one for one in all_of_them}
    for name in names or []:
        if name not in known:
            raise Misuse(f"there is no namespace {name} in {where}; there are: "
                         + ", ".join(sorted(known)))
    return [one for one in all_of_them if not names or one["name"] in names]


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


def warn_of_clocks(connections: Connections) -> None:
    """Warns if the clocks differ, because a backup's times come from this machine's clock, and the
    expiry times of values from the proxies' clocks."""
    begin = time.time()
    date = read_clock(connections)
    end = time.time()
    if date:
        theirs = date + 0.5
        # A slow answer may have been written at any moment in between.
        ahead = theirs - min(max(theirs, begin), end)
        if abs(ahead) > 2:
            print(f"quorate: warning: the proxy's clock is {abs(ahead):.0f} s "
                  f"{'ahead of' if ahead > 0 else 'behind'} this machine's", file=sys.stderr)


def counted(pieces: Iterable[Piece], progress: Progress) -> Iterator[bytes]:
    for piece in pieces:
        progress.add(piece.size, piece.lines)
        yield piece.data


@contextlib.contextmanager
def one_moment(connections: Connections, names: Optional[List[str]], is_wanted: bool = True) \
        -> Iterator[Dict[str, Any]]:
    """Takes a snapshot, yields its `id` and `time`, and ends it afterwards. Yields {} if no
    snapshot is wanted, or if the cluster is too old to take one."""
    path = "/v1/snapshots" + (f"?namespaces={','.join(names)}" if names else "")
    try:
        snapshot = connections.call(lambda one: one.send("POST", path)).require("id") \
            if is_wanted else {}
    except Refused as refused:
        if refused.kind not in ("not-found", "release-too-old"):
            raise
        snapshot = {}
        print(f"quorate: warning: {'the proxy' if refused.status == 404 else 'some nodes'} of an "
              "earlier release cannot take a snapshot, so this copy is not a point-in-time copy",
              file=sys.stderr)
    connections.snapshot_since = time.monotonic() if snapshot else None
    try:
        yield snapshot
    finally:
        connections.snapshot_since = None
        # If no proxy can end the snapshot, it expires a few minutes later.
        with contextlib.suppress(Failure):
            if snapshot:
                connections.call(lambda client: client.open(
                    "DELETE", f"/v1/snapshots/{snapshot['id']}?timeout=1s").read(), patience=0)


def run_backup(client: Client, args: argparse.Namespace) -> int:
    if args.no_snapshot and (args.chain or args.keep or args.since is not None):
        raise Misuse("a chain needs snapshots; leave out --no-snapshot")
    if args.skip_unavailable and (args.chain or args.keep or args.since is not None):
        raise Misuse("a chain needs all partitions; leave out --skip-unavailable")
    if args.keep and args.since is not None:
        raise Misuse("--keep finds the earlier backup by itself; leave out --since")
    if args.base_every and not args.keep:
        raise Misuse("--base-every is for a directory of backups; add --keep")
    # A timer that names a new directory each time must not start a new series each time.
    label = os.path.abspath(args.directory if args.keep else os.path.join(args.directory, ".."))
    if args.metrics and not args.metrics.exists():
        gauges.write_gauge(args.metrics, gauges.BACKUP, {label: None})
    with rotation.Rotation(args) if args.keep else contextlib.nullcontext() as kept:
        args = kept.plan_next() if kept else args
        manifest, progress = back_up(client, args, is_base=bool(kept and kept.is_base_due()))
        print(f"{args.directory}: {tell(manifest['namespaces'])}: {amount(progress.size)} as JSON "
              f"lines, in {progress.seconds():.1f} s")
        if status := tell_missing(manifest["namespaces"]):
            return status
        print("It has every strong write that was completed before "
              f"{manifest['contains_writes_before']}, by the clock of this machine.")
        print("It is a point-in-time copy." if manifest["one_moment"] else
              "It is not a point-in-time copy: it may contain only part of an atomic batch.")
        if args.since is not None:
            print(f"To restore it, keep {args.since} and the backups that it needs."
                  if "since" in manifest else "It is a full backup, and needs no earlier one.")
        if kept:
            kept.finish()
    if args.metrics:
        gauges.write_gauge(args.metrics, gauges.BACKUP, {label: manifest["contains_writes_before"]})
    return 0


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


def back_up(client: Client, args: argparse.Namespace, is_base: bool = False) \
        -> Tuple[Dict[str, Any], Progress]:
    """Makes a backup and returns its manifest. With `is_base`, it needs no earlier one even if it
    continues at one's positions."""
    earlier = None if args.since is None else Archive(args.since)
    if earlier and "cluster" not in earlier.manifest:
        raise Misuse(f"{args.since} is not part of a chain\n  What to do: begin one with --chain.")
    tails = find_tails(earlier, args.namespace) if earlier and not is_base else {}
    attempts = count_from()

    def attempt(connections: Connections) -> Tuple[Dict[str, Any], Progress]:
        archive.start_again()
        is_again = next(attempts) > 0
        with Progress() as progress:
            namespaces, origin = prepare(connections, args, earlier)
            trackers = {one["name"]: Tracker(connections, one["name"], progress)
                        for one in namespaces if origin}
            if origin:
                drafts.resume(trackers)
            if earlier:
                resume_all({name: one for name, one in trackers.items() if name not in drafts.of},
                           earlier, tails, database)
            settle_all(trackers.values())
            if is_again and origin:
                drafts.begin(namespaces, trackers)
            elif is_again:
                drafts.track(connections, namespaces, progress)
            for one in namespaces if args.skip_unavailable else []:
                one["missing"] = find_missing(connections, one)
            has_snapshot = not args.no_snapshot and not any(
                one.get("missing") for one in namespaces)
            manifest = {**copy_all(connections, namespaces, trackers, archive, progress,
                                   not args.namespace, has_snapshot, drafts), **origin}
        if earlier and any("changes" in entry for entry in manifest["namespaces"]):
            path = os.path.relpath(earlier.folder.resolve(), archive.folder.resolve())
            manifest["since"] = {"id": earlier.manifest["id"], "directory": path}
        return manifest, progress
    source = connect(client, args)
    with NewArchive(args.directory) as archive, temporary_database() as database:
        with Drafts(archive, database) as drafts:
            manifest, progress = with_attempts(source, attempt, drafts.count_done)
        archive.finish(manifest)
    return manifest, progress


def find_tails(earlier: Archive, names: Optional[List[str]]) -> Dict[str, Dict[str, Any]]:
    """Returns the entries of the namespaces whose chains can be restored, and so be continued."""
    whole = {}
    for entry in (one for one in earlier.namespaces if not names or one["name"] in names):
        try:
            earlier.chains([entry])
            earlier.check([entry["tail"]])
            whole[entry["name"]] = entry
        except Damaged as damaged:
            print(f"quorate: warning: {str(damaged).splitlines()[0]}. So {entry['name']} is copied "
                  "in full.", file=sys.stderr)
    return whole


def resume_all(trackers: Dict[str, Tracker], earlier: Archive, tails: Dict[str, Dict[str, Any]],
               database: sqlite3.Connection) -> None:
    for entry in sorted(earlier.namespaces, key=lambda one: one.get("stage") == OPEN):
        if tracker := trackers.get(entry["name"]):
            try:
                tracker.resume({**earlier.manifest, **entry},
                               read_tail(earlier, entry) if entry["name"] in tails else [],
                               Index(database), any(not one.is_full for one in trackers.values()))
            except ChainBroken as broken:
                print(f"quorate: warning: {broken} So it is copied in full.", file=sys.stderr)
            tracker.is_full |= entry["name"] not in tails


def prepare(connections: Connections, args: argparse.Namespace, earlier: Optional[Archive]) \
        -> Tuple[List[Dict[str, Any]], Dict[str, str]]:
    """Returns the namespaces to copy and, for a chain, the manifest's member `cluster`."""
    if not args.namespace:
        check_rights(connections)
    warn_of_clocks(connections)
    listed = list_namespaces(connections)
    if earlier and earlier.manifest["cluster"] != listed["cluster"]:
        raise Misuse(f"{args.since} is a backup of the cluster {earlier.manifest['cluster']}, and "
                     f"this is {listed['cluster']}\n"
                     "  What to do: correct --url, or start a new chain.")
    return (choose(listed["namespaces"], args.namespace, "the cluster"),
            {"cluster": listed["cluster"]} if args.chain or earlier else {})


def copy_all(connections: Connections, namespaces: List[Dict[str, Any]],
             trackers: Dict[str, Tracker], archive: NewArchive, progress: Progress,
             is_all: bool = False, has_snapshot: bool = True, drafts: Optional[Drafts] = None) \
        -> Dict[str, Any]:
    """Copies the namespaces as of one moment, and returns the manifest. `is_all` says that they are
    meant to be all that the cluster has."""
    names = [one["name"] for one in namespaces]
    if names:
        connections.yield_to_clients(names[0])
    start = now()
    with one_moment(connections, None if is_all else names, has_snapshot) as snapshot:
        if trackers and not snapshot:
            raise Failure("a chain needs snapshots\n  What to do: upgrade all proxies and nodes.")
        check_namespaces(connections, namespaces, is_all)
        # The tails are saved first, because nodes may drop old changes during a long copy.
        links = {name: tracker.save(snapshot["id"], archive) for name, tracker in trackers.items()}
        for tracker in drafts.trackers.values() if drafts and snapshot and not trackers else []:
            deque(tracker.tail(snapshot["id"]), 0)
        entries = []
        for namespace, name in zip(namespaces, names):
            changed = trackers[name].changed if trackers and not trackers[name].is_full else None
            draft = drafts.of.get(name) if drafts and snapshot else None
            entries.append({**(
                copy_draft(connections, namespace, snapshot, draft, archive, progress) if draft else
                copy_namespace(connections, namespace, snapshot, changed, archive, progress)
            ), **links.get(name, {})})
    return {"id": secrets.token_hex(8), "contains_writes_before": moment(start),
            "one_moment": bool(snapshot), "ended": moment(now()), "namespaces": entries}


def check_namespaces(connections: Connections, namespaces: List[Dict[str, Any]],
                     is_all: bool) -> None:
    """An atomic batch may have moved something into a namespace that was added since the list was
    read, so the snapshot is of no use then."""
    before = {one["name"]: one["kind"] for one in namespaces}
    after = {one["name"]: one["kind"] for one in list_namespaces(connections)["namespaces"]
             if is_all or one["name"] in before}
    if before != after:
        raise SnapshotLost("a namespace was added or removed meanwhile")


def copy_namespace(connections: Connections, namespace: Dict[str, Any], snapshot: Dict[str, Any],
                   changed: Optional[Index], archive: NewArchive, progress: Progress) \
        -> Dict[str, Any]:
    """Copies what has changed, or else everything. Returns the entry for the manifest."""
    progress.begin(namespace["name"])
    before = progress.lines
    reader: Reader
    file: Dict[str, Any] = {}
    if changed:
        reader = ChangeReader(connections, namespace, snapshot)
        pieces = in_pieces(reader.changes(subject for subject, _ in changed), pack)
    else:
        reader = Reader(connections, namespace, snapshot.get("id"))
        if missing := namespace.get("missing"):
            skip_missing(reader, missing)
            file = {"missing_partitions": missing}
        pieces = chain(reader.keys(progress.reach, pack), in_pieces(reader.collections(), pack))
    file |= archive.write(f"{namespace['name']}.ndjson.gz", counted(pieces, progress))
    lines = progress.lines - before
    return {**describe(namespace), "largest_value": reader.largest, "lines": lines,
            **({"changes": lines} if changed else reader.counts), **file}


def copy_draft(connections: Connections, namespace: Dict[str, Any], snapshot: Dict[str, Any],
               draft: Draft, archive: NewArchive, progress: Progress) -> Dict[str, Any]:
    """Like copy_namespace(), for a namespace of which earlier attempts may have copied a part."""
    progress.begin(namespace["name"])
    contents = draft.finish(connections, namespace, snapshot, progress)
    file = archive.write(f"{namespace['name']}.ndjson.gz",
                         counted(in_pieces(contents.lines(), pack), progress))
    return {**contents.entry, **describe(namespace), **file}


def describe(namespace: Dict[str, Any]) -> Dict[str, Any]:
    return {"name": namespace["name"], "kind": namespace["kind"],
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


def run_export(client: Client, args: argparse.Namespace) -> int:
    # Progress is not shown with a pipe, because its reader may write to the terminal too.
    is_shown = sys.stderr.isatty() and stat.S_ISREG(os.fstat(sys.stdout.fileno()).st_mode)
    with connect(client, args) as connections, Progress(is_shown) as progress:
        namespace, = choose(list_namespaces(connections)["namespaces"], [args.namespace],
                            "the cluster")
        progress.begin(args.namespace)
        with one_moment(connections, [args.namespace], not args.no_snapshot) as snapshot:
            # Printed lines cannot be taken back, so wait for a node as long as allowed.
            if snapshot:
                connections.snapshot_since = -math.inf
            print_lines(Reader(connections, namespace, snapshot.get("id")), args.unsorted,
                        "ttl" in namespace, progress)
    return 0


def print_lines(reader: Reader, is_unsorted: bool, has_ttl: bool, progress: Progress) -> None:
    try:
        keys = reader.keys(progress.reach) if is_unsorted else in_pieces(reader.sorted_keys())
        for lines in counted(chain(keys, in_pieces(reader.collections())), progress):
            # Without a word about their end, an import would give these values the default ttl.
            if has_ttl:
                lines = PERMANENT.sub(rb'\1,"ttl":"none"}', lines)
            sys.stdout.buffer.write(lines)
    except SnapshotLost as lost:
        raise Failure(f"the export is incomplete, because it has lost its snapshot: {lost}\n"
                      "  What to do: run it again, or use --no-snapshot if you need no "
                      "point-in-time copy.") from None
    sys.stdout.buffer.flush()
