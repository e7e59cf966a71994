"""quorate verify: checks a backup's files, and compares a backup or a mirror with the cluster.

Clients go on writing meanwhile. The feed of changes names all that they have written since the copy
was made, so any other record that differs is a fault.
"""
import argparse
import pathlib
import sys
from functools import partial
from itertools import chain
from typing import Any, Callable, Iterable, Iterator, List, NamedTuple, Optional

from cluster.client import Client, Failure, Misuse
from cluster.connections import Connections, connect
from cluster.namespaces import add_choice, choose, list_namespaces
from cluster.wire import Document
from copies.archive import Archive
from copies.contents import Contents
from copies.differing import find_differences
from copies.increments import ChainBroken, Tracker, read_tail
from copies.index import Index, Subject, temporary_database
from copies.records import Reader, in_pieces
from copies.skipping import tell_missing
from copies.taking import one_moment, tell, with_attempts
from mirror import second_cluster
from mirror.folder import check_target, is_mirror
from mirror.ledger import FILE, Ledger
from mirror.second_cluster import find_expiry_limit
from terminal.progress import Progress, quantity

NAMED_MAX = 100  # differences of each namespace


class Copy(NamedTuple):
    """One namespace of a copy. `entry` describes it as a manifest does, and has a `position` if it
    is part of a chain. `read` returns blocks of its lines."""

    entry: Document
    tail: Iterable[Subject]
    read: Callable[[], Iterable[bytes]]


def register(subparsers) -> None:
    parser = subparsers.add_parser(
        "verify", help="check a backup, or compare a backup or a mirror with the cluster",
        description="Checks that a backup and the earlier ones that it needs are undamaged. With "
                    "--cluster or --to, it compares every record with the cluster, while that "
                    "serves clients. Exit status: 0 if nothing is damaged or differs, 3 if the "
                    "backup is incomplete, else 1.")
    parser.add_argument("directory", metavar="DIRECTORY", help="of a backup, or of a mirror")
    parser.add_argument("--cluster", action="store_true", help="compare a backup with the cluster")
    second_cluster.add_options(parser, is_required=False)
    add_choice(parser)
    parser.set_defaults(run=run_verify, outlasts_proxies=True)


def read_blocks(connections: Connections, namespace: Document, snapshot: Document,
                progress: Progress) -> Iterator[bytes]:
    reader = Reader(connections, namespace, snapshot.get("id"))
    for piece in chain(reader.keys(progress.reach), in_pieces(reader.collections())):
        progress.add(piece.size, piece.lines)
        yield piece.data


def compare(source: Connections, copies: List[Copy], noun: str,
            others: Iterable[Connections] = ()) -> int:
    """Prints how the cluster differs from the copies, and returns in how many places. `others` are
    the clusters whose clocks also decide what has expired."""
    listed = list_namespaces(source)
    there = {one["name"]: one for one in listed["namespaces"]}
    report = [f"{copy.entry['name']}: the cluster has no such namespace" for copy in copies
              if copy.entry["name"] not in there]
    faults, copies = len(report), [copy for copy in copies if copy.entry["name"] in there]
    with temporary_database() as database, Progress() as progress:
        trackers = [Tracker(source, copy.entry["name"], progress) for copy in copies]
        for copy, tracker in zip(copies, trackers):
            try:
                if "position" in copy.entry and copy.entry["cluster"] == listed["cluster"]:
                    tracker.resume(copy.entry, copy.tail, Index(database))
            except ChainBroken as broken:
                print(f"quorate: warning: {broken}", file=sys.stderr)
        names = [tracker.name for tracker in trackers]
        if names:
            source.yield_to_clients(names[0])
        with one_moment(source, names, bool(names)) as snapshot:
            for tracker in trackers:
                for _ in tracker.tail(snapshot["id"]) if tracker.changed and snapshot else []:
                    pass
            for copy, tracker in zip(copies, trackers):
                progress.begin(f"{tracker.name}, comparing")
                before = progress.lines
                differences = find_differences(
                    copy.read(), read_blocks(source, there[tracker.name], snapshot, progress),
                    lambda: max(map(find_expiry_limit, [source, *others])))
                faults += judge(tracker, differences, noun, report, lambda: progress.lines - before)
    print("\n".join(report))
    return faults


def judge(tracker: Tracker, differences: Iterable[tuple[Subject, Optional[int]]], noun: str,
          report: List[str], count_lines: Callable[[], int]) -> int:
    """Adds one namespace to the report. Returns how many differences no later write explains."""
    ways = {None: "differs", 0: f"is only in the {noun}", 1: f"is missing from the {noun}"}
    faults = newer = 0
    for subject, side in differences:
        if tracker.changed and subject in tracker.changed:
            newer += 1
            continue
        faults += 1
        if faults <= NAMED_MAX:
            report.append(f"{tracker.name}: {subject} {ways[side]}")
    report.append(f"{tracker.name}: {quantity(count_lines(), 'lines')} compared, "
                  f"{quantity(faults, 'differences')}"
                  + (f"; the first {NAMED_MAX} are named" if faults > NAMED_MAX else "")
                  + (f"; {quantity(newer, 'records')} written since the {noun}" if newer else "")
                  + ("; later writes count as differences, because they are not known"
                     if faults and not tracker.changed else ""))
    return faults


def tell_uncopied(source: Connections, names: Iterable[str], noun: str) -> None:
    if rest := {one["name"] for one in list_namespaces(source)["namespaces"]}.difference(names):
        print(f"Not in the {noun}: {', '.join(sorted(rest))}.")


def verify_backup(client: Client, args: argparse.Namespace) -> int:
    archive = Archive(args.directory)
    entries = choose(archive.namespaces, args.namespace, args.directory)
    chains = archive.chains(entries)
    archive.check([entry["tail"] for entry in entries if "tail" in entry])
    if not args.cluster:
        for link, entry in chain(*chains):
            link.count_lines(entry)
        earlier = {link.folder for link, _ in chain(*chains)} - {archive.folder}
        print(f"{args.directory}: {tell(entries)}, as of "
              f"{archive.manifest['contains_writes_before']}. Its files are undamaged"
              + (f", and so are those that it needs of {quantity(len(earlier), 'earlier backups')}."
                 if earlier else "."))
        return tell_missing(entries)

    def read(files: Any) -> Iterator[bytes]:
        with temporary_database() as database:
            yield from Contents(files, b"", database).blocks()

    def attempt(source: Connections) -> int:
        return compare(source, [Copy(
            {**archive.manifest, **entry}, read_tail(archive, entry) if "tail" in entry else [],
            partial(read, files)) for entry, files in zip(entries, chains)], "backup")
    source = connect(client, args)
    faults = with_attempts(source, attempt)
    if not args.namespace:
        tell_uncopied(source, (entry["name"] for entry in entries), "backup")
    status = tell_missing(entries)
    if faults:
        raise Failure("the backup and the cluster differ\n  What to do: if the cluster is right, "
                      "keep this backup and begin a new chain. To look at the backup's values, "
                      "restore it with --into.")
    return status


def verify_mirror(client: Client, args: argparse.Namespace) -> int:
    folder = pathlib.Path(args.directory)
    if not args.to:
        raise Misuse(f"{folder} is the directory of a mirror; name its second cluster with --to")
    if not (folder / FILE).exists():
        raise Failure(f"{folder} is as release 0.2.0 left it\n"
                      "  What to do: run the mirror once with this release.")
    ledger, second = Ledger(folder), second_cluster.read_options(args)()
    source = connect(client, args)
    check_target(folder, list_namespaces(second)["cluster"])

    def attempt(first: Connections) -> int:
        """The ledger is read first, then the copy, and then the original. So whatever a running
        mirror writes meanwhile is among the changes since the ledger's positions."""
        with second.again() as copy, temporary_database() as database:
            with ledger.transaction():
                states = choose([{"name": name, **(state.whole or {})} for name, state in
                                 ledger.states().items()], args.namespace, "the mirror")
                tails = {one["name"]: Index(database) for one in states}
                for name, tail in tails.items():
                    tail.add(ledger.tail(name))
            there = {one["name"]: one for one in list_namespaces(copy)["namespaces"]}
            names = [one["name"] for one in states if "position" in one and one["name"] in there]
            for name in sorted(tails.keys() - names):
                print(f"{name}: the second cluster has no complete copy of it")
            if not names:
                return 1
            with one_moment(copy, names) as snapshot:
                return len(states) - len(names) + compare(first, [Copy(
                    one, (subject for subject, _ in tails[one["name"]]),
                    partial(read_blocks, copy, there[one["name"]], snapshot, Progress(False)))
                    for one in states if one["name"] in names], "copy", [copy])
    faults = with_attempts(source, attempt)
    if not args.namespace:
        tell_uncopied(source, ledger.states(), "copy")
    if faults:
        raise Failure("the copy and the cluster differ\n  What to do: if the first cluster is "
                      "right, stop the mirror and start it with --repair.")
    return 0


def run_verify(client: Client, args: argparse.Namespace) -> int:
    if is_mirror(pathlib.Path(args.directory)):
        return verify_mirror(client, args)
    if args.to:
        raise Misuse(f"--to is for the directory of a mirror, and {args.directory} is none")
    return verify_backup(client, args)
