"""quorate restore: what a backup has kept, back into a cluster."""
import argparse
import json
import sys
from itertools import takewhile
from typing import Any, Dict, Iterator, List

from archive import Archive
from backup import add_choice, choose, connect, tell
from client import Client, Failure
from connections import Connections
from lines import Item, read_lines
from namespaces import adding_command
from present import KINDS, Present, find_other_collection, find_other_keys
from progress import Progress, amount
from records import Reader
from sending import LINE_MAX, Sender

AGAIN = "Restore again%s: it goes on where it has stopped."
# With --merge, reading more keys than this for each line of the backup costs more than it can save.
READ_MAX = 2


def register(subparsers) -> None:
    parser = subparsers.add_parser(
        "restore", help="restore a backup",
        description="Restores a backup into a cluster of any size that has the backup's "
                    "namespaces. Run it again if it was interrupted. Exit status: 0 if everything "
                    "is restored, 1 if not.")
    parser.add_argument("directory", metavar="DIRECTORY", help="a directory made by quorate backup")
    parser.add_argument("--merge", action="store_true",
                        help="restore over other data: the backup's keys are overwritten, all "
                             "others stay")
    add_choice(parser)
    parser.set_defaults(run=run_restore)


# Whether the namespaces are there

def find_namespaces(connections: Connections, entries: List[Dict[str, Any]]) \
        -> Dict[str, Dict[str, Any]]:
    """Those of the cluster, by name. Raises Failure unless all that is to come has its place."""
    there = {one["name"]: one for one in
             connections.call(lambda client: client.get("/v1/namespaces"))["namespaces"]}
    missing = [entry for entry in entries if entry["name"] not in there]
    if missing:
        commands = [f"    {adding_command(entry['name'], entry['kind'], entry['settings'])}"
                    for entry in missing]
        raise Failure("the cluster lacks namespaces that the backup has (or the token has no right "
                      "to them)\n  What to do: add them, and restore again:\n"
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


# What is there already

def find_present(connections: Connections, archive: Archive, entry: Dict[str, Any],
                 namespace: Dict[str, Any], may_merge: bool) -> Present:
    """Raises Failure if the namespace has something else, unless `may_merge`."""
    def kept() -> Iterator[Item]:
        with Progress() as progress:
            progress.begin(f"{entry['name']} is not empty; reading the backup", entry["lines"])
            for item in read_lines(archive.lines(entry), entry["file"]):
                progress.add(item.size)
                yield item

    reader, present = Reader(connections, namespace), Present()
    with Progress() as progress:
        def reach(share: float) -> None:
            if reader.counts["keys"] > 0:
                progress.reach(share)
        progress.begin(f"{entry['name']}, comparing")
        there = takewhile(
            lambda _: not may_merge or reader.counts["keys"] <= READ_MAX * entry["lines"],
            reader.keys(reach))
        other = next((key for key in find_other_keys(there, kept, present) if not may_merge), None)
    if not may_merge and not other:
        other = find_other_collection(map(json.loads, reader.collections()), kept())
    if other:
        raise Failure(f"the namespace {entry['name']} is not empty: {KINDS[other[0]]} "
                      f"{other[1].decode(errors='backslashreplace')!r} is not as in the backup\n"
                      "  What to do: restore into an empty namespace, or add --merge: then what "
                      "the backup has wins, and everything else stays.")
    return present


# Sending

def read_missing(archive: Archive, entry: Dict[str, Any], present: Present, progress: Progress) \
        -> Iterator[Item]:
    """The file is as it was written, so most lines need not be parsed."""
    head = b'{"op":"put","ns":"%s",' % entry["name"].encode()
    for number, line in enumerate(archive.lines(entry), 1):
        if present.count and number in present:
            progress.skip(len(line))
        elif line.startswith(head) and len(line) <= LINE_MAX // 2 and b'"expires":' not in line:
            item = Item(op="put")
            item.line, item.size, item.rest = number, len(line), line[len(head):].rstrip()
            yield item
        else:
            yield from read_lines([line], entry["file"], number)


def run_restore(client: Client, args: argparse.Namespace) -> int:
    archive = Archive(args.directory)
    entries = choose(archive.namespaces, args.namespace, args.directory)
    with Progress() as progress, connect(client, args) as connections:
        there = find_namespaces(connections, entries)
        archive.check(entries)
        found = [find_present(connections, archive, entry, there[entry["name"]], args.merge)
                 for entry in entries]
        try:
            for entry, present in zip(entries, found):
                progress.begin(entry["name"], entry["lines"] - present.count)
                sender = Sender(connections, there[entry["name"]], progress, entry["file"],
                                restores=True)
                sender.send(read_missing(archive, entry, present, progress))
        except Failure as failure:
            raise Failure(f"{failure}\n  {AGAIN % ' when that is mended'}") from None
        except KeyboardInterrupt:
            print(f"\nquorate: {AGAIN % ''}", file=sys.stderr)
            raise
    print(f"restored {tell(entries)}: {amount(progress.size)} as lines of JSON, in "
          f"{progress.seconds():.1f} s")
    print("They are as they were at or after "
          f"{archive.manifest['contains_writes_before']}.")
    if any(present.count for present in found):
        print(f"{sum(present.count for present in found):,} keys were there already.")
    return 0
