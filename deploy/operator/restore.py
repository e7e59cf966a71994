"""quorate restore: what a backup has kept, back into a cluster."""
import argparse
import json
from itertools import groupby
from typing import Any, Dict, Iterable, Iterator, List, Optional, Tuple

from archive import Archive
from backup import add_choice, choose, connect, tell
from client import Client, Failure
from connections import Connections
from lines import Item, is_over, key_of, read_lines
from namespaces import adding_command
from progress import Progress, amount
from records import Reader, moment, now
from sending import Sender

# The order in which records.py reads them.
PLACES = {"put": 0, "append": 1, "add-elements": 2, "add": 3}
KINDS = ("the key", "the timeline", "the set", "the counter")
Place = Tuple[int, bytes]


def register(subparsers) -> None:
    parser = subparsers.add_parser(
        "restore", help="restore a backup",
        description="Writes a backup into a cluster of any size, whose map has its namespaces. Run "
                    "it again if it was interrupted. Exit status: 0 if all is restored, 1 if not.")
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


# Whether something else is there

def by_place(items: Iterable[Item]) -> Iterator[Tuple[Place, Iterator[Item]]]:
    at = moment(now())
    return groupby((item for item in items if not is_over(item, at)),
                   lambda item: (PLACES[item["op"]], key_of(item)))


def content(item: Item) -> int:
    """Tells values from each other."""
    return hash((item.get("content-type"), item.get("value"), item.get("base64"), item.get("by")))


def is_part(place: Place, there: Iterator[Item], kept: Iterator[Item]) -> bool:
    """Whether what the cluster has at a place came from the backup, maybe not all of it yet."""
    if PLACES["add-elements"] == place[0]:
        return {element for item in there for element in item["elements"]} <= \
            {element for item in kept for element in item["elements"]}
    found = [content(item) for item in there]
    return found == [content(item) for item, _ in zip(kept, found)]


def find_other(there: Iterable[Item], kept: Iterable[Item]) -> Optional[Place]:
    """The first thing in the cluster that is not from the backup. Both come in the same order."""
    rest = by_place(kept)
    last: Tuple[Place, Iterator[Item]] = ((-1, b""), iter(()))
    for place, items in by_place(there):
        while last[0] < place:
            following = next(rest, None)
            if following is None:
                return place
            last = following
        if last[0] != place or not is_part(place, items, last[1]):
            return place
    return None


def check_empty(connections: Connections, archive: Archive, entry: Dict[str, Any],
                namespace: Dict[str, Any]) -> None:
    """What a restore has brought before it was cut is no hindrance."""
    there = (json.loads(line) for line in Reader(connections, namespace).lines())
    other = find_other(there, read_lines(archive.lines(entry), entry["file"]))
    if other:
        raise Failure(f"the namespace {entry['name']} is not empty: {KINDS[other[0]]} "
                      f"{other[1].decode(errors='backslashreplace')!r} is not as in the backup\n"
                      "  What to do: restore into an empty namespace, or add --merge: then what "
                      "the backup has wins, and everything else stays.")


def run_restore(client: Client, args: argparse.Namespace) -> int:
    archive = Archive(args.directory)
    entries = choose(archive.namespaces, args.namespace, args.directory)
    with connect(client, args) as connections:
        there = find_namespaces(connections, entries)
        archive.check(entries)
        if not args.merge:
            for entry in entries:
                check_empty(connections, archive, entry, there[entry["name"]])
        progress = Progress(sum(entry["lines"] for entry in entries))
        try:
            for entry in entries:
                progress.what = entry["name"]
                sender = Sender(connections, there[entry["name"]], progress, entry["file"],
                                as_sums=True)
                sender.send(read_lines(archive.lines(entry), entry["file"]))
        except Failure as failure:
            progress.end()
            raise Failure(f"{failure}\n  Restore again when that is mended: what has come back "
                          "already is no hindrance.") from None
        seconds = progress.end()
    print(f"restored {tell(entries)}: {amount(progress.size)} as lines of JSON, in {seconds:.1f} s")
    print("They are as they were at or after "
          f"{archive.manifest['contains_writes_before']}.")
    return 0
