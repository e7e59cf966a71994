"""quorate export: prints a namespace, or a part of it, as the lines of a batch."""
import argparse
import contextlib
import math
import os
import re
import stat
import sys
from itertools import chain

from quorate_command.cluster.client import Client, Failure, Misuse, printable
from quorate_command.cluster.connections import SnapshotLost, connect
from quorate_command.cluster.ledgers import refuse_cutting
from quorate_command.cluster.namespaces import choose, list_namespaces
from quorate_command.cluster.snapshots import add_no_snapshot, one_moment
from quorate_command.cluster.wire import dump
from quorate_command.copies.backup.records import Reader, counted, in_pieces, is_made_id
from quorate_command.copies.restore.whole_ledgers import select_ledgers
from quorate_command.tables.lines import FAILED_EXPORT
from quorate_command.terminal.pieces import Pieces
from quorate_command.terminal.progress import Progress, warn

# This matches the line of a value that never expires. Inside a value, quotation marks are escaped.
PERMANENT = re.compile(rb'(?m)^(?!.*,"expires":")(\{"op":"(?:put|append)".*)\}$')
ENTRY = re.compile(rb'(?m)^(\{"op":"append",.*?,"idempotency-key":"([0-9a-f]+)")')


def register(subparsers) -> None:
    parser = subparsers.add_parser(
        "export", help="print a namespace as JSON lines",
        description="Prints what a namespace holds at one moment, as lines that POST /v1/batch and "
                    "quorate import take.")
    parser.add_argument("namespace", metavar="NAMESPACE")
    parser.add_argument("--prefix", metavar="TEXT",
                        help="only keys, timelines, sets and counters that begin with this")
    parser.add_argument("--unsorted", action="store_true",
                        help="do not sort the keys, which is several times as fast")
    add_no_snapshot(parser)
    parser.set_defaults(run=run_export)


def run_export(client: Client, args: argparse.Namespace) -> int:
    output = Pieces(sys.stdout.buffer)
    try:
        export(client, args, output)
    except (Exception, KeyboardInterrupt):
        # Otherwise the output would pass for that of a smaller or empty namespace.
        with contextlib.suppress(OSError):
            output.write(b"" if sys.stdout.isatty() else dump(FAILED_EXPORT).encode() + b"\n")
            output.finish()
        raise
    output.finish()
    return 0


def export(client: Client, args: argparse.Namespace, output: Pieces) -> None:
    if args.prefix == "":  # A variable that is not set must not hand out everybody's data.
        raise Misuse("--prefix is empty; to export all of the namespace, leave it out")
    refuse_cutting(prefix := os.fsencode(args.prefix or ""))
    # Progress is not shown with a pipe, because its reader may write to the terminal too.
    is_shown = sys.stderr.isatty() and stat.S_ISREG(os.fstat(sys.stdout.fileno()).st_mode)
    with connect(client, args) as connections, Progress(is_shown) as progress:
        namespace, = choose(list_namespaces(connections)["namespaces"], [args.namespace],
                            "the cluster")
        progress.begin(args.namespace)
        with one_moment(connections, [args.namespace], not args.no_snapshot,
                        prefix=prefix) as snapshot:
            # Printed lines cannot be taken back, so wait for a node as long as allowed.
            if snapshot:
                connections.snapshot_since = -math.inf
            reader = Reader(connections, namespace, snapshot.get("id"), prefix)
            print_lines(reader, args, "ttl" in namespace, progress, output)
    if args.prefix and not progress.lines:
        warn(f"nothing in {args.namespace} begins with {printable(args.prefix)}")


def name_id(entry: "re.Match[bytes]") -> bytes:
    """An import would not recognise an id that a client has chosen."""
    return entry[1] if is_made_id(entry[2].decode()) else b'%s,"id":"%s"' % (entry[1], entry[2])


def print_lines(reader: Reader, args: argparse.Namespace, has_ttl: bool, progress: Progress,
                output: Pieces) -> None:
    try:
        keys = reader.keys(progress.reach) if args.unsorted else in_pieces(reader.sorted_keys())
        for lines in counted(chain(keys, in_pieces(reader.collections())), progress):
            if args.no_snapshot and any(select_ledgers(lines.splitlines())):
                warn("without a snapshot, a ledger that changes meanwhile is not exported whole, "
                     "and import then refuses the file")
            # Without a word about their end, an import would give these values the default ttl.
            if has_ttl:
                lines = PERMANENT.sub(rb'\1,"ttl":"none"}', lines)
            output.write(ENTRY.sub(name_id, lines) if reader.is_crdt else lines)
    except SnapshotLost as lost:
        raise Failure(f"the export is incomplete, because it has lost its snapshot: {lost}\n"
                      "  What to do: run it again, or use --no-snapshot if you need no "
                      "point-in-time copy.") from None
