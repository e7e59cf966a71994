"""quorate ledger: shows, lists, trims and deletes ledgers, and moves counters into them."""
import argparse
import base64
import datetime
import math
import sys
import urllib.parse
from collections import Counter
from itertools import islice
from typing import Any, Callable, Iterator, Optional

from quorate_command.cluster import ledgers
from quorate_command.cluster.client import Client, Failure, Misuse, Refused, add_options, printable
from quorate_command.cluster.connections import Connections, SnapshotLost, connect
from quorate_command.cluster.moving_over import NotMoved, is_counter, move
from quorate_command.cluster.namespaces import choose, list_namespaces
from quorate_command.cluster.plans import is_confirmed
from quorate_command.cluster.snapshots import add_no_snapshot, one_moment
from quorate_command.cluster.wire import Document, dump, parse_moment, path_of, text_or_base64
from quorate_command.commands.values import OPTIONS, read_limit, split_prefix
from quorate_command.copies.backup.batches import parse_all, post_lines, take_answer
from quorate_command.copies.backup.records import read_ahead
from quorate_command.terminal.formats import escaped
from quorate_command.terminal.progress import quantity, warn

PAGE_ENTRIES = 1000
PAGE_KEYS = 200  # A listing reads at most so many keys of one ledger.
WAIT_MS = 20_000
SHOWN_MAX = 10  # counters, before the question
TIME = "a time in UTC or its beginning, such as 2027-01"


def register(subparsers) -> None:
    parser = subparsers.add_parser(
        "ledger", help="show, list, trim or delete ledgers, or move counters into them",
        description="Works on the ledgers that payments are booked into.",
        epilog="quorate ledger COMMAND --help explains each command.")
    commands = parser.add_subparsers(metavar="COMMAND", required=True)

    def add(name: str, run: Callable[[Connections, argparse.Namespace], int], text: str, more: str,
            argument: str = "NAMESPACE/NAME") -> argparse.ArgumentParser:
        command: argparse.ArgumentParser = commands.add_parser(
            name, help=text, description=f"{text[0].upper()}{text[1:]}. {more}")
        command.add_argument("name", metavar=argument)
        command.set_defaults(run=run_connected, work=run, outlasts_proxies=True)
        return command

    show = add("show", run_show, "print a statement",
               "Each line has an entry's number, time, amount, new balance, id and text.")
    show.add_argument("--after", metavar="TIME", help=f"only entries from then on: {TIME}")
    show.add_argument("--before", metavar="TIME", help="only earlier entries")
    show.add_argument("--latest", metavar="NUMBER", type=int, help="begin with so many last ones")
    show.add_argument("--follow", action="store_true", help="go on with new entries as they come")
    listing = add("list", run_list, "list ledgers with their balances",
                  "All balances are of one moment.", "NAMESPACE/PREFIX")
    add_no_snapshot(listing)
    for command in show, listing:
        command.add_argument("--limit", **OPTIONS["--limit"])
        command.add_argument("--json", action="store_true", help="print each line as JSON")
    trim = add("trim", run_trim, "delete a ledger's older entries",
               "Its balance stays, and their ids still count.")
    trim.add_argument("--before", metavar="TIME", required=True, help=TIME)
    delete = add("delete", run_delete, "delete a ledger with its balance and its ids",
                 "Run it again if it was interrupted.")
    moving = add("move", run_move, "move a counter's balance into the ledger of the same name",
                 "The counter's key then says moved. It can be repeated, and payments can go on, "
                 "if your programs are ready for it.")
    moving.add_argument("--prefix", action="store_true",
                        help="all keys that begin with NAME and hold a whole number")
    for command in trim, delete, moving:
        command.add_argument("--yes", "-y", action="store_true", help="do not ask")
    for command in commands.choices.values():
        add_options(command, default=argparse.SUPPRESS)


def run_connected(client: Client, args: argparse.Namespace) -> int:
    with connect(client, args) as connections:
        return int(args.work(connections, args))


def target_of(path: str, **query: Any) -> str:
    return f"{path}?" + urllib.parse.urlencode(
        {name: one for name, one in query.items() if one is not None})


def print_line(args: argparse.Namespace, members: Document, *fields: object) -> None:
    line = dump(members) if args.json else "\t".join(printable(str(one)) for one in fields)
    sys.stdout.buffer.write(f"{line}\n".encode())


# Statements

def read_statement(connections: Connections, name: str, patience: Optional[float] = None,
                   **query: Any) -> Any:
    target = target_of(path_of(name, "ledgers"), **query)
    return connections.call(lambda client: client.get(target), patience)


def find_start(connections: Connections, args: argparse.Namespace) -> Optional[str]:
    """Returns the time of the entry before the latest ones. Reading on from there keeps only one
    page in memory."""
    before, left = args.before, args.latest + 1
    while True:
        page = read_statement(connections, args.name, order="desc", after=args.after, before=before,
                              limit=min(left, PAGE_ENTRIES))
        left -= len(page["entries"])
        before = page["entries"][-1]["time"] if page["entries"] else before
        if left == 0 or not page["more"]:
            return before if left == 0 else args.after


def read_entries(connections: Connections, args: argparse.Namespace) -> Iterator[Document]:
    after = args.after if args.latest is None else find_start(connections, args)
    wait_ms = max(1, min(WAIT_MS, int(connections.clients[0].timeout * 500)))
    waiting: Document = {}
    while True:
        page = read_statement(connections, args.name, after=after, before=args.before,
                              limit=min(args.limit or PAGE_ENTRIES, PAGE_ENTRIES), **waiting)
        yield from page["entries"]
        after = page["entries"][-1]["time"] if page["entries"] else after
        if not page["more"] and not args.follow:
            return
        if not page["more"]:
            sys.stdout.flush()
            waiting = {"wait": f"{wait_ms}ms", "patience": math.inf}


def run_show(connections: Connections, args: argparse.Namespace) -> int:
    if args.latest is not None and args.latest < 0:
        raise Misuse(f"--latest is {args.latest}; it should be 0 or more")
    if args.follow and args.before is not None:
        raise Misuse("--follow waits for new entries, so it does not go with --before")
    entries = islice(read_entries(connections, args), read_limit(args))
    for entry in islice(entries, None if args.follow else args.latest):
        print_line(args, entry, *(entry[one] for one in ("n", "time", "by", "sum", "id", "value")))
    return 0


# Listing

def require_cas(connections: Connections, name: str) -> None:
    namespace, = choose(list_namespaces(connections)["namespaces"], [name], "the cluster")
    if namespace["kind"] != "cas":
        raise Failure(f"{name} is of kind {namespace['kind']}, and only kind cas has ledgers")


def list_pages(connections: Connections, namespace: str, prefix: bytes,
               **query: Any) -> Iterator[dict[bytes, Document]]:
    """Yields the keys of each page. If a page ends inside a ledger, the rest of that is skipped,
    because it has a key for each payment."""
    after, cursor = None, None
    while True:
        target = target_of(f"/v1/kv/{namespace}", prefix=prefix, order="key", limit=PAGE_KEYS,
                           timeout="20s", after=None if cursor else after, cursor=cursor, **query)
        page = connections.call(lambda client: client.get(target))
        yield (keys := {base64.b64decode(item["key-base64"]): item for item in page["keys"]})
        if not (cursor := page["cursor"]):
            return
        if head := ledgers.head_of(max(keys, default=b"")):
            after, cursor = ledgers.key_behind(head), None


def read_balances(client: Client, namespace: str, names: list[bytes],
                  level: Document) -> list[tuple[bytes, int]]:
    lines = [{"op": "statement", "ns": namespace, **text_or_base64(name, "key", "key-base64"),
              "order": "desc", "limit": 1, "timeout": "20s", **level} for name in names]
    answers, found = parse_all(post_lines(client, [dump(one).encode() for one in lines])), []
    for name, line, answer in zip(names, lines, answers):
        try:
            if take_answer(client, line, answer):
                found.append((name, answer["document"]["sum"]))
        except Refused as refused:
            if refused.kind != "ledger-being-deleted":
                raise
            warn(f"the deletion of {namespace}/{escaped(name)} is not finished; quorate ledger "
                 "delete finishes it")
    return found


def list_balances(connections: Connections, namespace: str, prefix: bytes,
                  level: Document) -> Iterator[tuple[bytes, int]]:
    for keys in list_pages(connections, namespace, prefix, **level):
        names = [key.removesuffix(ledgers.SUFFIX) for key in keys if ledgers.head_of(key) == key]
        if names:
            yield from connections.call(
                lambda client: read_balances(client, namespace, names, level))


def run_list(connections: Connections, args: argparse.Namespace) -> int:
    (namespace, prefix), limit = split_prefix(args.name), read_limit(args)
    require_cas(connections, namespace)
    try:
        with one_moment(connections, [namespace], not args.no_snapshot, prefix=prefix) as snapshot:
            level = {"snapshot": snapshot["id"]} if snapshot else {"level": "strong"}
            for name, balance in islice(list_balances(connections, namespace, prefix, level),
                                        limit):
                print_line(args, {"ns": namespace, **text_or_base64(name, "key", "key-base64"),
                                  "sum": balance}, f"{namespace}/{escaped(name)}", balance)
    except SnapshotLost as lost:
        raise Failure(f"the list is incomplete, because it has lost its snapshot: {lost}\n"
                      "  What to do: run it again, or use --no-snapshot.") from None
    return 0


# Trimming and deleting

def remove(connections: Connections, name: str, **query: Any) -> None:
    target = target_of(path_of(name, "ledgers"), timeout="20s", **query)
    while connections.call(lambda client: client.send("DELETE", target))["more"]:
        pass


def run_trim(connections: Connections, args: argparse.Namespace) -> int:
    if not args.before:  # To a statement, an empty time means no limit.
        raise Misuse(f"--before is empty; it should be {TIME}")
    page = read_statement(connections, args.name, order="desc", before=args.before, limit=1)
    if not page["entries"]:
        remove(connections, args.name, before="1970")  # This finishes an interrupted trimming.
        print(f"{printable(args.name)} has no entries before then.")
        return 0
    last, = page["entries"]
    print(f"This deletes the entries of {printable(args.name)} up to number {last['n']}, of "
          f"{last['time']}.", flush=True)
    if not is_confirmed(args):
        return 1
    # The user has not agreed to lose entries that were booked during the question.
    end = parse_moment(last["time"]) + datetime.timedelta(microseconds=1)
    remove(connections, args.name, before=end.strftime("%Y-%m-%dT%H:%M:%S.%fZ"))
    print(f"Trimmed {printable(args.name)}.")
    return 0


def run_delete(connections: Connections, args: argparse.Namespace) -> int:
    try:
        balance = read_statement(connections, args.name, order="desc", limit=1)["sum"]
    except Refused as refused:
        if refused.kind == "key-not-found":
            print(f"There is no ledger {printable(args.name)}.")
            return 0
        if refused.kind != "ledger-being-deleted":
            raise
    else:
        print(f"This deletes {printable(args.name)} with its balance of {balance} and all its "
              "entries. Its ids can then pay again.", flush=True)
        if not is_confirmed(args):
            return 1
    remove(connections, args.name, whole=1)
    print(f"Deleted {printable(args.name)}.")
    return 0


# Moving over

def list_counters(connections: Connections, namespace: str, prefix: bytes) -> Iterator[bytes]:
    for keys in list_pages(connections, namespace, prefix, level="strong", values="bytes"):
        yield from (key for key, item in keys.items() if not ledgers.head_of(key)
                    and item.get("encoding") == "text" and is_counter(item["value"].encode()))


def run_move(connections: Connections, args: argparse.Namespace) -> int:
    path_of(args.name)  # With an empty prefix, it would take any number for a balance.
    namespace, prefix = split_prefix(args.name)
    require_cas(connections, namespace)

    def list_names() -> Iterator[bytes]:
        return list_counters(connections, namespace, prefix) if args.prefix else iter([prefix])

    def move_one(name: bytes) -> Callable[[Client], bool]:
        return lambda client: move(client, namespace, name)

    if first := list(islice(list_names(), SHOWN_MAX + 1)):
        print(f"This moves these counters of {namespace} into ledgers, and programs that add to "
              "them are refused from then on:", *map(escaped, first[:SHOWN_MAX]),
              *["..."] * (len(first) > SHOWN_MAX), sep="\n  ", flush=True)
        if not is_confirmed(args):
            return 1
    counts = Counter[Optional[bool]]()
    for future in read_ahead((0, connections.submit(move_one(name)))
                             for name in (list_names() if first else ())):
        try:
            counts[future.result()] += 1
        except NotMoved as failure:
            print(f"quorate: {failure}", file=sys.stderr)
            counts[None] += 1
    print(f"{quantity(counts[True], 'counters')} moved"
          + f", {counts[False]:,} moved already" * bool(counts[False])
          + f", {counts[None]:,} not moved" * bool(counts[None]))
    return int(bool(counts[None]))
