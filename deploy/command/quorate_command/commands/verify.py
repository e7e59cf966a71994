"""quorate verify: checks a backup's files, and compares a backup or a mirror with the cluster.

Clients go on writing meanwhile. The feed of changes names all that they have written since the copy
was made, so any other record that differs is a fault.
"""
import argparse
import pathlib
from collections import deque
from functools import partial
from itertools import chain
from typing import Callable, Iterable, Iterator, List, NamedTuple, Optional, Tuple

from quorate_command.cluster.client import Client, Failure, Misuse
from quorate_command.cluster.closing import MIRROR
from quorate_command.cluster.connections import Connections, connect
from quorate_command.cluster.namespaces import add_choice, choose, find_cluster, list_namespaces
from quorate_command.cluster.snapshots import one_moment
from quorate_command.cluster.wire import Document
from quorate_command.copies.backup.contents import Contents
from quorate_command.copies.backup.increments import ChainBroken, Tracker, read_tail
from quorate_command.copies.backup.records import Reader, counted
from quorate_command.copies.backup.taking import tell, with_attempts
from quorate_command.copies.destination.rclone import is_remote
from quorate_command.copies.directory.archive import Chain
from quorate_command.copies.directory.differing import find_differences
from quorate_command.copies.directory.history import find_replicas, is_repeat
from quorate_command.copies.directory.index import Index, Subject, temporary_database
from quorate_command.copies.restore.choosing import Choice, add_before, open_backups, tell_origin
from quorate_command.copies.restore.listing import list_backups
from quorate_command.copies.restore.verdict import Evidence, Finding, conclude, judge_entries
from quorate_command.mirror import second_cluster
from quorate_command.mirror.folder import check_source, check_target, is_mirror
from quorate_command.mirror.ledger import FILE, Ledger
from quorate_command.mirror.second_cluster import find_expiry_limit
from quorate_command.terminal.progress import Progress, quantity, warn
from quorate_command.terminal.streams import interruptible

NAMED_MAX = 100  # differences of each namespace


class Copy(NamedTuple):
    """One namespace of a copy. `entry` describes it as a manifest does, and has a `position` if it
    is part of a chain. `read` returns blocks of its lines."""

    entry: Document
    tail: Iterable[Subject]
    read: Callable[[], Iterable[bytes]]


def register(subparsers) -> None:
    parser = subparsers.add_parser(
        "verify", help="list or check backups, or compare one or a mirror with the cluster",
        description="Checks that a backup and the earlier ones that it needs are undamaged. With "
                    "--cluster or --to, it compares every record with the cluster, while that "
                    "serves clients. Exit status: 0 if nothing is damaged or differs, 3 if "
                    "something is incomplete, passed over or not checked, else 1.")
    parser.add_argument("directory", metavar="DIRECTORY",
                        help="of backups, or of a mirror; or a destination, as REMOTE:PATH")
    parser.add_argument("--cluster", action="store_true", help="compare a backup with the cluster")
    second_cluster.add_options(parser, is_required=False)
    add_choice(parser)
    add_before(parser)
    parser.add_argument("--list", action="store_true",
                        help="only list all backups there, with their clusters, moments and sizes, "
                             "and whether all their files are there")
    parser.set_defaults(run=run_verify, outlasts_proxies=True)


def read_blocks(connections: Connections, namespace: Document, snapshot: Document,
                progress: Progress) -> Iterator[bytes]:
    reader = Reader(connections, namespace, snapshot.get("id"), overflowed=set())
    return counted(reader.pieces(progress.reach), progress)


def compare(source: Connections, copies: List[Copy], noun: str,
            others: Iterable[Connections] = ()) -> Evidence:
    """Prints how the cluster differs from the copies. `others` are the clusters whose clocks also
    decide what has expired."""
    listed = list_namespaces(source)
    there = {one["name"]: one for one in listed["namespaces"]}
    evidence = {copy.entry["name"]: (Finding.WRONG, "the cluster has no such namespace")
                for copy in copies if copy.entry["name"] not in there}
    report = [f"{name}: {reason}" for name, (_, reason) in evidence.items()]
    copies = [copy for copy in copies if copy.entry["name"] in there]
    with temporary_database() as database, Progress() as progress:
        trackers = [Tracker(source, there[copy.entry["name"]], progress) for copy in copies]
        for copy, tracker in zip(copies, trackers):
            try:
                if "position" in copy.entry and copy.entry["cluster"] == listed["cluster"]:
                    tracker.is_ignored = partial(is_repeat, copy.entry["position"])
                    tracker.resume(copy.entry, copy.tail, Index(database))
            except ChainBroken as broken:
                warn(str(broken))
        names = [tracker.name for tracker in trackers]
        if names:
            source.yield_to_clients(names[0])
        with one_moment(source, names, bool(names)) as snapshot:
            for tracker in trackers:
                deque(tracker.tail(snapshot["id"]) if tracker.changed and snapshot else [], 0)
            for copy, tracker in zip(copies, trackers):
                progress.begin(f"{tracker.name}, comparing")
                before = progress.lines
                differences = find_differences(
                    copy.read(), read_blocks(source, there[tracker.name], snapshot, progress),
                    lambda: max(map(find_expiry_limit, [source, *others])))
                evidence[tracker.name] = judge(tracker, copy, differences, noun, report,
                                               lambda: progress.lines - before)
    print("\n".join(report))
    return evidence


def judge(tracker: Tracker, copy: Copy, differences: Iterable[tuple[Subject, Optional[int]]],
          noun: str, report: List[str], count_lines: Callable[[], int]) -> Tuple[Finding, str]:
    """Adds one namespace to the report. Differences are faults unless later writes explain them."""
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
    # A new node may name all its keys in the feed, although no client has written them.
    if newer and not faults and \
            not find_replicas(tracker.position) <= find_replicas(copy.entry["position"]):
        return Finding.NOT_CHECKED, "the cluster has a new node, so later writes cannot be told " \
            "from faults. Verify again after the next backup or round"
    return Finding.WRONG if faults else Finding.RIGHT, ""


def tell_end(source: Connections, args: argparse.Namespace, names: List[str], evidence: Evidence,
             noun: str, remedy: str) -> int:
    rest = {one["name"] for one in list_namespaces(source)["namespaces"]}.difference(names)
    if rest and not args.namespace:
        print(f"Not in the {noun}: {', '.join(sorted(rest))}.")
    if (status := conclude(names, evidence)) == 1:
        raise Failure(f"the {noun} and the cluster differ\n  What to do: {remedy}")
    return status


def check_lines(chains: List[Chain]) -> None:
    """Takes chains that end in the same backup."""
    archive = chains[0][-1][0]
    for link, entry in chain(*chains):
        link.count_lines(entry)
    earlier = {link.folder for link, _ in chain(*chains)} - {archive.folder}
    print(f"{archive.folder}: {tell([files[-1][1] for files in chains])}, as of "
          f"{archive.manifest['contains_writes_before']}. Its files are undamaged"
          + (f", and so are those that it needs of {quantity(len(earlier), 'earlier backups')}."
             if earlier else "."))


def verify_backup(client: Client, args: argparse.Namespace, choice: Choice) -> int:
    chains, damaged, passed_over = choice
    ends = [files[-1] for files in chains]
    for archive, entry in ends:
        archive.check([entry["tail"]] if "tail" in entry else [])
    evidence = judge_entries([entry for _, entry in ends])
    names, others = list(evidence), {**passed_over, **dict.fromkeys(damaged, (Finding.WRONG, ""))}
    if not args.cluster:
        for archive in dict(ends):
            check_lines([files for files in chains if files[-1][0] is archive])
        return conclude(names, {**evidence, **others})

    def read(files: Chain) -> Iterator[bytes]:
        with temporary_database() as database:
            yield from Contents(files, b"", database).blocks()

    def attempt(source: Connections) -> Evidence:
        return compare(source, [Copy(
            {**archive.manifest, **entry}, read_tail(archive, entry) if "tail" in entry else [],
            partial(read, files)) for (archive, entry), files in zip(ends, chains)], "backup")
    source = connect(client, args, MIRROR)
    evidence.update((name, found) for name, found in with_attempts(source, attempt).items()
                    if found[0] != Finding.RIGHT)
    status = tell_end(source, args, names, evidence, "backup",
                      "if the cluster is right, keep this backup and begin a new chain. To look at "
                      "the backup's values, restore it with --into.")
    return conclude([], others) or status


def verify_mirror(client: Client, args: argparse.Namespace) -> int:
    folder = pathlib.Path(args.directory)
    if not args.to:
        raise Misuse(f"{folder} is the directory of a mirror; name its second cluster with --to")
    if not (folder / FILE).exists():
        raise Failure(f"{folder} is as release 0.2.0 left it\n"
                      "  What to do: run the mirror once with this release.")
    ledger, second = Ledger(folder), second_cluster.read_options(args)()
    source = connect(client, args, MIRROR)
    check_target(folder, list_namespaces(second)["cluster"])
    check_source(ledger, *(list_namespaces(one)["cluster"] for one in (source, second)))
    wanted = [one["name"] for one in choose([{"name": name} for name in ledger.states()],
                                            args.namespace, "the mirror")]
    if not wanted:
        raise Failure(f"the mirror in {folder} has copied nothing yet\n  What to do: run it.")

    def attempt(first: Connections) -> Evidence:
        """The ledger is read first, then the copy, and then the original. So whatever a running
        mirror writes meanwhile is among the changes since the ledger's positions."""
        with second.again() as copy, temporary_database() as database:
            there = {one["name"]: one for one in list_namespaces(copy)["namespaces"]}
            with ledger.transaction():
                copies = {name: (whole, Index(database)) for name in wanted
                          if (whole := ledger.state(name).whole) and name in there}
                for name, (_, tail) in copies.items():
                    tail.add(ledger.tail(name))
            for name in sorted(wanted - copies.keys()):
                print(f"{name}: the second cluster has no complete copy of it")
            with one_moment(copy, list(copies), bool(copies)) as snapshot:
                return {**dict.fromkeys(wanted - copies.keys(), (Finding.WRONG, "")), **compare(
                    first, [Copy(whole, (subject for subject, _ in tail), partial(
                        read_blocks, copy, there[name], snapshot, Progress(False)))
                        for name, (whole, tail) in copies.items()], "copy", [copy])}
    return tell_end(source, args, wanted, with_attempts(source, attempt), "copy",
                    "if the first cluster is right, stop the mirror and add --repair --once.")


def run_verify(client: Client, args: argparse.Namespace) -> int:
    if args.list:
        if args.cluster or args.to or args.namespace or args.before:
            raise Misuse("--list shows all backups; give it only the directory")
        with interruptible():
            return list_backups(args.directory)
    if is_mirror(pathlib.Path(args.directory)):
        if args.before:
            raise Misuse(f"--before is for backups, and {args.directory} is a mirror's directory")
        return verify_mirror(client, args)
    if args.to:
        raise Misuse(f"--to is for the directory of a mirror, and {args.directory} is none")
    own = find_cluster(client, args) if args.cluster or is_remote(args.directory) else ""
    with interruptible(), open_backups(args, False, own, lambda one: one == own) as choice:
        tell_origin(choice.chains, own)
        return verify_backup(client, args, choice)
