"""quorate backup and quorate export: copy the cluster's data to files or to standard output."""
import argparse
import contextlib
import email.utils
import math
import os
import secrets
import stat
import sys
import time
from itertools import chain
from typing import Any, Dict, Iterable, Iterator, List, Optional, Tuple

from archive import Archive, NewArchive, pack
from client import Client, Failure, Misuse, Refused, urls_of
from connections import Connections, SnapshotLost
from increments import ChangeReader, Tracker, track
from index import Index, temporary_database
from progress import Progress, amount, quantity
from ranges import Piece
from records import Reader, in_pieces, moment, now

ATTEMPTS = 5  # a backup starts over if its snapshot is lost
# A backup records these settings of a namespace. The values are their defaults.
SETTINGS: Dict[str, Any] = {"read": "strong", "write": "strong", "timeout_ms": 1000,
                            "max_stale_ms": None, "read_else": None, "read_within_ms": None,
                            "write_else": None, "write_within_ms": None,
                            "value_max": 1 << 20, "weight": 1, "bytes_max": None, "ttl": None,
                            "idempotency_retention": 600, "require_idempotency_key": False}


def register(subparsers) -> None:
    parser = subparsers.add_parser(
        "backup", help="back up the cluster into a directory",
        description="Copies all namespaces as of one moment, while the cluster keeps serving. "
                    "Needs the right to read them all. Exit status: 0 if the backup is complete, "
                    "else 1.")
    parser.add_argument("directory", metavar="DIRECTORY", help="a new or empty directory")
    add_choice(parser)
    parser.add_argument("--chain", action="store_true",
                        help="make a full backup that increments can follow; needs all nodes")
    parser.add_argument("--since", metavar="EARLIER",
                        help="copy only what has changed since this backup of a chain")
    add_no_snapshot(parser)
    parser.set_defaults(run=run_backup)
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


def connect(client: Client, args: argparse.Namespace) -> Connections:
    """Fails at once if no proxy answers. Requests are retried only after one has answered."""
    clients = [client.again(url) for url in urls_of(args)]
    failures = []
    for one in clients:
        try:
            one.open("GET", "/livez").read()
            break
        except Refused:
            break
        except Failure as failure:
            failures.append(failure)
    else:
        raise failures[0]
    return Connections(clients)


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
    def ask(client: Client) -> Optional[str]:
        answer = client.open("GET", "/livez")
        answer.read()
        return answer.headers["Date"]
    begin = time.time()
    date = connections.call(ask)
    end = time.time()
    if date:
        theirs = email.utils.parsedate_to_datetime(date).timestamp() + 0.5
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
def one_moment(connections: Connections, args: argparse.Namespace, names: Optional[List[str]]) \
        -> Iterator[Dict[str, Any]]:
    """Takes a snapshot, yields its `id` and `time`, and ends it afterwards. Yields {} if no
    snapshot is wanted, or if the cluster is too old to take one."""
    path = "/v1/snapshots" + (f"?namespaces={','.join(names)}" if names else "")
    try:
        snapshot = {} if args.no_snapshot else \
            connections.call(lambda one: one.send("POST", path)).require("id")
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
        # If no proxy can end the snapshot, it expires a few minutes later.
        for client in connections.clients if snapshot else []:
            with contextlib.suppress(Failure):
                client.open("DELETE", f"/v1/snapshots/{snapshot['id']}?timeout=1s").read()
                break


def run_backup(client: Client, args: argparse.Namespace) -> int:
    if args.no_snapshot and (args.chain or args.since is not None):
        raise Misuse("a chain needs snapshots; leave out --no-snapshot")
    manifest, progress = back_up(client, args)
    print(f"{args.directory}: {tell(manifest['namespaces'])}: {amount(progress.size)} as JSON "
          f"lines, in {progress.seconds():.1f} s")
    print("It has every strong write that was completed before "
          f"{manifest['contains_writes_before']}, by the clock of this machine.")
    print("It is a point-in-time copy." if manifest["one_moment"] else
          "It is not a point-in-time copy: it may contain only part of an atomic batch.")
    if args.since is not None:
        print(f"To restore it, keep {args.since} and the backups that it needs."
              if "since" in manifest else "It is a full backup, and needs no earlier one.")
    return 0


def back_up(client: Client, args: argparse.Namespace, may_start_over: bool = True) \
        -> Tuple[Dict[str, Any], Progress]:
    """Makes a backup and returns its manifest. If a namespace's changes are not known, it is copied
    in full with `may_start_over`; otherwise ChainBroken is raised."""
    earlier = None if args.since is None else Archive(args.since)
    if earlier and "cluster" not in earlier.manifest:
        raise Misuse(f"{args.since} is not part of a chain\n  What to do: begin one with --chain.")
    for attempt in range(1, ATTEMPTS + 1):
        try:
            with connect(client, args) as connections, NewArchive(args.directory) as archive, \
                    Progress() as progress, temporary_database() as database:
                namespaces, origin = prepare(connections, args, earlier)
                trackers = track(connections, [one["name"] for one in namespaces], earlier,
                                 may_start_over, database) if origin else {}
                manifest = {**copy_all(connections, args, namespaces, trackers, archive, progress),
                            **origin}
                if earlier and any(tracker.changed for tracker in trackers.values()):
                    path = os.path.relpath(earlier.folder.resolve(), archive.folder.resolve())
                    manifest["since"] = {"id": earlier.manifest["id"], "directory": path}
                archive.finish(manifest)
                return manifest, progress
        except SnapshotLost as lost:
            print(f"quorate: attempt {attempt} of {ATTEMPTS} has lost its snapshot: {lost}",
                  file=sys.stderr)
    raise Failure("no snapshot lasted until the backup was complete\n"
                  "  What to do: try again when the nodes are stable, or use --no-snapshot if you "
                  "need no point-in-time copy.")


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


def copy_all(connections: Connections, args: argparse.Namespace, namespaces: List[Dict[str, Any]],
             trackers: Dict[str, Tracker], archive: NewArchive, progress: Progress) \
        -> Dict[str, Any]:
    start = now()
    with one_moment(connections, args, args.namespace) as snapshot:
        if trackers and not snapshot:
            raise Failure("a chain needs snapshots\n  What to do: upgrade all proxies and nodes.")
        # The tails are saved first, because nodes may drop old changes during a long copy.
        links = {name: tracker.save(snapshot["id"], archive) for name, tracker in trackers.items()}
        entries = []
        for namespace in namespaces:
            name = namespace["name"]
            changed = trackers[name].changed if trackers else None
            entries.append({**copy_namespace(connections, namespace, snapshot, changed, archive,
                                             progress), **links.get(name, {})})
    return {"id": secrets.token_hex(8), "contains_writes_before": moment(start),
            "one_moment": bool(snapshot), "ended": moment(now()), "namespaces": entries}


def copy_namespace(connections: Connections, namespace: Dict[str, Any], snapshot: Dict[str, Any],
                   changed: Optional[Index], archive: NewArchive, progress: Progress) \
        -> Dict[str, Any]:
    """Copies what has changed, or else everything. Returns the entry for the manifest."""
    progress.begin(namespace["name"])
    before = progress.lines
    reader: Reader
    if changed:
        reader = ChangeReader(connections, namespace, snapshot)
        pieces = in_pieces(reader.changes(subject for subject, _ in changed), pack)
    else:
        reader = Reader(connections, namespace, snapshot.get("id"))
        pieces = chain(reader.keys(progress.reach, pack), in_pieces(reader.collections(), pack))
    file = archive.write(f"{namespace['name']}.ndjson.gz", counted(pieces, progress))
    lines = progress.lines - before
    return {**describe(namespace), "largest_value": reader.largest, "lines": lines,
            **({"changes": lines} if changed else reader.counts), **file}


def describe(namespace: Dict[str, Any]) -> Dict[str, Any]:
    return {"name": namespace["name"], "kind": namespace["kind"],
            "settings": {name: namespace[name] for name, usual in SETTINGS.items()
                         if namespace.get(name, usual) != usual}}


def tell(entries: List[Dict[str, Any]]) -> str:
    """Returns a summary such as "2 namespaces, 1,000 keys"."""
    texts = [quantity(len(entries), "namespaces")]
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
        with one_moment(connections, args, [args.namespace]) as snapshot:
            # Printed lines cannot be taken back, so wait for a node as long as allowed.
            if snapshot:
                connections.snapshot_since = -math.inf
            print_lines(Reader(connections, namespace, snapshot.get("id")), args.unsorted, progress)
    return 0


def print_lines(reader: Reader, is_unsorted: bool, progress: Progress) -> None:
    try:
        keys = reader.keys(progress.reach) if is_unsorted else in_pieces(reader.sorted_keys())
        for lines in counted(chain(keys, in_pieces(reader.collections())), progress):
            sys.stdout.buffer.write(lines)
    except SnapshotLost as lost:
        raise Failure(f"the export is incomplete, because it has lost its snapshot: {lost}\n"
                      "  What to do: run it again, or use --no-snapshot if you need no "
                      "point-in-time copy.") from None
    sys.stdout.buffer.flush()
