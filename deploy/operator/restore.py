"""quorate restore: writes a backup into a cluster."""
import argparse
import json
import os
import sqlite3
import sys
from itertools import takewhile
from typing import Any, Dict, Iterable, Iterator, List, Optional, Tuple

from archive import Archive
from backup import add_choice, choose, connect, list_namespaces, tell
from client import Client, Failure, Misuse
from connections import Connections
from contents import Contents
from index import temporary_database
from lines import Item, read_lines
from namespaces import adding_command
from present import Present, find_other_collection, find_other_keys
from progress import Progress, amount, quantity
from records import Reader
from sending import CONDITIONAL, LINE_MAX, Sender

AGAIN = "Restore again%s: it continues where it stopped."
MERGE = ("restore into an empty namespace, or add --merge: the backup's keys are then overwritten, "
         "and all others stay. --only-missing overwrites nothing.")
NOUNS = ("the key", "the timeline", "the set", "the counter")
# With --merge, the comparison stops after this many keys for each line of the backup, because
# reading more would cost more than it can save.
READ_MAX = 2


class NotEmpty(Failure):
    """A namespace has data that the backup does not have."""


def register(subparsers) -> None:
    parser = subparsers.add_parser(
        "restore", help="restore a backup",
        description="Restores a backup into a cluster of any size that has the backup's "
                    "namespaces. Run it again if it was interrupted. Exit status: 0 if everything "
                    "is restored, 1 if not.")
    parser.add_argument("directory", metavar="DIRECTORY",
                        help="made by quorate backup; for an increment, the earlier backups are "
                             "restored too")
    choice = parser.add_mutually_exclusive_group()
    choice.add_argument("--merge", action="store_true",
                        help="restore over other data: the backup's keys are overwritten, all "
                             "others stay")
    choice.add_argument("--only-missing", action="store_true",
                        help="restore only what the cluster lacks, and overwrite nothing")
    add_choice(parser)
    parser.add_argument("--prefix", metavar="TEXT",
                        help="only keys, timelines, sets and counters that begin with this")
    parser.add_argument("--into", metavar="NAMESPACE", help="restore into another namespace")
    parser.set_defaults(run=run_restore)


# Checking the namespaces

def find_namespaces(connections: Connections, entries: List[Dict[str, Any]]) \
        -> Dict[str, Dict[str, Any]]:
    """Returns the cluster's namespaces by name. Raises Failure unless the backup fits them."""
    there = {one["name"]: one for one in list_namespaces(connections)["namespaces"]}
    missing = [entry for entry in entries if entry["name"] not in there]
    if missing:
        commands = [f"    {adding_command(entry['name'], entry['kind'], entry['settings'])}"
                    for entry in missing]
        raise Failure("the cluster lacks namespaces that the backup has (or the token has no right "
                      "to them)\n  What to do: add them, and try again:\n"
                      + "\n".join(commands))
    for entry in entries:
        namespace = there[entry["name"]]
        if (entry["kind"] == "crdt") != (namespace["kind"] == "crdt"):
            raise Failure(f"the namespace {entry['name']} is of kind {namespace['kind']}, and in "
                          f"the backup of kind {entry['kind']}\n  What to do: restore into a "
                          "cluster where it is of that kind, or name the others with --namespace.")
        if entry["largest_value"] > namespace["value_max"]:
            raise Failure(f"the namespace {entry['name']} takes values of up to "
                          f"{namespace['value_max']} bytes, and the backup has one of "
                          f"{entry['largest_value']}\n"
                          f"  What to do: quorate namespace set {entry['name']} --value-max "
                          f"{entry['largest_value']}")
    return there


# Data that the cluster already has

def find_present(connections: Connections, contents: Contents, namespace: Dict[str, Any],
                 remedy: Optional[str]) -> Present:
    """Returns the lines that the namespace already has. If it has other data, this raises NotEmpty
    with the `remedy`. Without a remedy, other data is allowed."""
    name, entry = namespace["name"], contents.entry

    def kept() -> Iterator[Item]:
        with Progress() as progress:
            progress.begin(f"{name} is not empty; reading the backup", entry["lines"])
            for item in read_lines(contents.lines(), entry["file"]):
                progress.add(item.size)
                yield item

    reader, present = Reader(connections, namespace, prefix=contents.prefix), Present()
    with Progress() as progress:
        def reach(share: float) -> None:
            if reader.counts["keys"] > 0:
                progress.reach(share)
        progress.begin(f"{name}, comparing")
        there = takewhile(lambda _: remedy or reader.counts["keys"] <= READ_MAX * entry["lines"],
                          reader.keys(reach))
        other = next((key for key in find_other_keys(there, kept, present) if remedy), None)
    if remedy and not other:
        other = find_other_collection(map(json.loads, reader.collections()), kept())
    if other:
        raise NotEmpty(f"the namespace {name} is not empty: {NOUNS[other[0]]} "
                       f"{other[1].decode(errors='backslashreplace')!r} is not as in the backup\n"
                       f"  What to do: {remedy}")
    return present


def read_existing(connections: Connections, namespace: Dict[str, Any], prefix: bytes,
                  may_be_unstable: bool) -> Iterator[bytes]:
    """Yields the namespace's lines. Keys that may be on too few replicas are left out, unless
    `may_be_unstable` is set."""
    reader = Reader(connections, namespace, prefix=prefix)
    with Progress() as progress:
        progress.begin(f"{namespace['name']}, comparing")
        for piece in reader.keys(progress.reach):
            if piece.is_stable or may_be_unstable:
                yield from piece.data.splitlines()
        yield from reader.collections()


# Sending

def read_missing(lines: Iterable[bytes], entry: Dict[str, Any], present: Present,
                 progress: Progress) -> Iterator[Item]:
    """Yields the lines that are not in `present`. Most need not be parsed, because the checksum has
    shown that the file is as the backup wrote it."""
    head = b'{"op":"put","ns":"%s",' % entry["name"].encode()
    for number, line in enumerate(lines, 1):
        if present.count and number in present:
            progress.skip(len(line))
        elif line.startswith(head) and len(line) <= LINE_MAX // 2 and b'"expires":' not in line:
            item = Item(op="put")
            item.line, item.size, item.rest = number, len(line), line[len(head):].rstrip()
            yield item
        # Only increments have this op, so read_lines() would refuse it.
        elif line.startswith(b'{"op":"delete-entry"'):
            item = Item(json.loads(line))
            item.line, item.size = number, len(line)
            yield item
        else:
            yield from read_lines([line], entry["file"], number)


def choose_entries(archive: Archive, args: argparse.Namespace) -> List[Dict[str, Any]]:
    entries = choose(archive.namespaces, args.namespace, args.directory)
    if args.prefix == "":
        raise Misuse("--prefix is empty; to restore everything, leave it out")
    if args.into == "":
        raise Misuse("--into is empty; it should be the name of a namespace")
    if args.into and len(entries) != 1:
        raise Misuse("--into restores one namespace of the backup; name it with --namespace")
    return entries


def plan_restore(connections: Connections, archive: Archive, args: argparse.Namespace,
                 database: sqlite3.Connection) -> List[Tuple[Dict[str, Any], Contents, Present]]:
    """Checks all that can be checked without writing. Returns what goes into which namespace."""
    entries = choose_entries(archive, args)
    chains = archive.chains(entries)
    parts = [Contents(chain, os.fsencode(args.prefix or ""), database) for chain in chains]
    there = find_namespaces(connections, [{**part.entry, "name": args.into or part.entry["name"]}
                                          for part in parts])
    for contents in parts:
        contents.count()
    if args.prefix and not any(contents.entry["lines"] for contents in parts):
        raise Failure(f"nothing in {args.directory} begins with {args.prefix!r}\n  What to do: "
                      "give the prefix without its namespace, or restore an older backup.")
    plan = []
    for contents in parts:
        namespace, present = there[args.into or contents.entry["name"]], Present()
        if args.only_missing:
            # Keys that may be on too few replicas are sent with If-None-Match, if the namespace
            # supports conditions.
            contents.leave_out(read_existing(connections, namespace, contents.prefix,
                                             namespace["kind"] not in CONDITIONAL))
            contents.count()
        else:
            present = find_present(connections, contents, namespace, None if args.merge else MERGE)
        plan.append((namespace, contents, present))
    return plan


def run_restore(client: Client, args: argparse.Namespace) -> int:
    archive = Archive(args.directory)
    with Progress() as progress, connect(client, args) as connections, \
            temporary_database() as database:
        plan = plan_restore(connections, archive, args, database)
        try:
            for namespace, contents, present in plan:
                entry = contents.entry
                progress.begin(namespace["name"], entry["lines"] - present.count)
                sender = Sender(connections, namespace, progress, entry["file"], restores=True,
                                only_missing=args.only_missing)
                sender.send(read_missing(contents.lines(), entry, present, progress))
                entry["keys"] -= sender.existing
        except Failure as failure:
            raise Failure(f"{failure}\n  {AGAIN % ' when that is mended'}") from None
        except KeyboardInterrupt:
            print(f"\nquorate: {AGAIN % ''}", file=sys.stderr)
            raise
    print(f"restored {tell([contents.entry for _, contents, _ in plan])}: {amount(progress.size)} "
          f"as JSON lines, in {progress.seconds():.1f} s")
    print("They are as they were at or after "
          f"{archive.manifest['contains_writes_before']}.")
    if count := sum(present.count for _, _, present in plan):
        print(f"{quantity(count, 'keys')} {'was' if count == 1 else 'were'} there already.")
    return 0
