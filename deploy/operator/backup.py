"""quorate backup and quorate export: what the cluster holds, as files or as lines."""
import argparse
import email.utils
import os
import secrets
import stat
import sys
import time
from itertools import chain
from typing import Any, Dict, Iterable, Iterator, List, Optional

from archive import NewArchive, pack
from client import Client, Failure, Misuse, Refused, urls_of
from connections import Connections
from progress import Progress, amount
from ranges import Piece
from records import Reader, in_pieces, moment, now

# What a namespace is to have again, with what holds if a map says nothing of it.
SETTINGS: Dict[str, Any] = {"read": "strong", "write": "strong", "timeout_ms": 1000,
                            "max_stale_ms": None, "read_else": None, "read_within_ms": None,
                            "write_else": None, "write_within_ms": None,
                            "value_max": 1 << 20,
                            "idempotency_retention": 600, "require_idempotency_key": False}


def register(subparsers) -> None:
    parser = subparsers.add_parser(
        "backup", help="back up the cluster into a directory",
        description="Copies all namespaces while the cluster serves. Needs the right to read them "
                    "all. Exit status: 0 if the backup is complete, else 1.")
    parser.add_argument("directory", metavar="DIRECTORY", help="a new or empty directory")
    add_choice(parser)
    parser.set_defaults(run=run_backup)
    parser = subparsers.add_parser(
        "export", help="print a namespace as lines of JSON",
        description="Prints what a namespace holds as lines that POST /v1/batch and quorate import "
                    "take.")
    parser.add_argument("namespace", metavar="NAMESPACE")
    parser.add_argument("--unsorted", action="store_true",
                        help="do not sort the keys, which is several times as fast")
    parser.set_defaults(run=run_export)


def add_choice(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--namespace", action="append", metavar="NAME",
                        help="only this namespace; may be repeated")


def connect(client: Client, args: argparse.Namespace) -> Connections:
    """Fails at once if no proxy answers: only those that were there are waited for."""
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


def choose(all_of_them: List[Dict[str, Any]], names: Optional[List[str]], where: str) \
        -> List[Dict[str, Any]]:
    """Those with the names, or all."""
    known = {one["name"]: one for one in all_of_them}
    for name in names or []:
        if name not in known:
            raise Misuse(f"there is no namespace {name} in {where}; there are: "
                         + ", ".join(sorted(known)))
    return [one for one in all_of_them if not names or one["name"] in names]


def check_rights(connections: Connections) -> None:
    """Only namespaces that one may read are listed, so a backup could lack others silently. Whoever
    may read all is told that there is none of a name; others are not even told that."""
    try:
        connections.call(lambda client: client.get(f"/v1/kv/no-{secrets.token_hex(8)}?limit=1"))
    except Refused as refused:
        if refused.status == 404:
            return
        if refused.kind == "forbidden":
            raise Failure('the token may not read everything: for that the access file has to say '
                          'read = "*" of it\n  What to do: use such a token, or name what to copy '
                          "with --namespace.") from None
        raise


def warn_of_clocks(connections: Connections) -> None:
    """Moments are of this machine's clock, ends of values of the proxies'."""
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


def run_backup(client: Client, args: argparse.Namespace) -> int:
    with connect(client, args) as connections, NewArchive(args.directory) as archive, \
            Progress() as progress:
        if not args.namespace:
            check_rights(connections)
        warn_of_clocks(connections)
        namespaces = choose(connections.call(lambda one: one.get("/v1/namespaces"))["namespaces"],
                            args.namespace, "the cluster")
        start = now()
        entries = []
        for namespace in namespaces:
            progress.begin(namespace["name"])
            reader, before = Reader(connections, namespace), progress.lines
            pieces = chain(reader.keys(progress.reach, pack), in_pieces(reader.collections(), pack))
            archive.part(namespace["name"]).write(counted(pieces, progress))
            entries.append({"name": namespace["name"], "kind": namespace["kind"],
                            "settings": {name: namespace[name] for name, usual in SETTINGS.items()
                                         if namespace.get(name, usual) != usual},
                            "largest_value": reader.largest, "lines": progress.lines - before,
                            **reader.counts})
        archive.finish({"id": secrets.token_hex(8), "contains_writes_before": moment(start),
                        "ended": moment(now()), "namespaces": entries})
    print(f"{args.directory}: {tell(entries)}: {amount(progress.size)} as lines of JSON, in "
          f"{progress.seconds():.1f} s")
    print(f"It has every strong write that was completed before {moment(start)}, by the clock of "
          "this machine.")
    return 0


def tell(entries: List[Dict[str, Any]]) -> str:
    """How much there is of everything."""
    texts = [f"{len(entries)} namespaces"]
    for kind in ("keys", "timelines", "sets", "counters"):
        count = sum(entry.get(kind, 0) for entry in entries)
        if count or kind == "keys":
            texts.append(f"{count:,} {kind}")
    return ", ".join(texts)


def run_export(client: Client, args: argparse.Namespace) -> int:
    # What reads a pipe may write to the terminal as well.
    is_shown = sys.stderr.isatty() and stat.S_ISREG(os.fstat(sys.stdout.fileno()).st_mode)
    with connect(client, args) as connections, Progress(is_shown) as progress:
        namespaces = connections.call(lambda one: one.get("/v1/namespaces"))["namespaces"]
        namespace, = choose(namespaces, [args.namespace], "the cluster")
        progress.begin(args.namespace)
        reader = Reader(connections, namespace)
        keys = reader.keys(progress.reach) if args.unsorted else in_pieces(reader.sorted_keys())
        for lines in counted(chain(keys, in_pieces(reader.collections())), progress):
            sys.stdout.buffer.write(lines)
        sys.stdout.buffer.flush()
    return 0
