"""The mirror's work in the second cluster: checking it against the ledger, and writing a round.

A namespace that the second cluster has lost completely is filled again. The mirror never adds,
changes or removes a namespace, so one that the first cluster no longer has stays in the copy.
"""
import argparse
import os
import pathlib
import sys
import time
from functools import partial
from itertools import chain
from typing import Callable, Dict, Iterable, List, Optional

from quorate_command.cluster.client import Client, Failure, Misuse, until_refused
from quorate_command.cluster.closing import MIRROR, Range
from quorate_command.cluster.connections import Connections, connect, read_clock
from quorate_command.cluster.namespaces import list_namespaces
from quorate_command.cluster.wire import LOST, NO_FEED, Document, format_seconds
from quorate_command.copies.backup.increments import ChangeReader, read_pages, read_tail
from quorate_command.copies.backup.records import Reader
from quorate_command.copies.backup.taking import copy_all, with_attempts
from quorate_command.copies.directory.archive import Archive, NewArchive
from quorate_command.copies.directory.history import SKEW_SECONDS
from quorate_command.copies.directory.history import may_hide_loss
from quorate_command.copies.directory.index import deletion, select
from quorate_command.copies.directory.shelf import name_of
from quorate_command.copies.restore.fence import Fence
from quorate_command.copies.restore.fitting import check_fit, refuse_for_quota
from quorate_command.copies.restore.present import Present, read_missing
from quorate_command.copies.restore.sending import Sender
from quorate_command.copies.restore.whole_ledgers import find_obstacle, refuse_ledgers
from quorate_command.mirror.closed_copy import ClosedCopy
from quorate_command.mirror.ledger import Ledger
from quorate_command.terminal.progress import Progress, warn

NOT_CLOSED = ("clients could see a part of it while the copy is open\n  What to do: give the "
              "mirror the right operate in the second cluster, and do without --leave-open.")


def add_options(parser: argparse.ArgumentParser, is_required: bool) -> None:
    parser.add_argument("--to", action="append", required=is_required, metavar="URL",
                        help="a proxy of the second cluster; may be repeated")
    parser.add_argument("--to-header", action="append", metavar="LINE",
                        help="--header for the second cluster")
    for name in ("cacert", "cert", "key"):
        parser.add_argument(f"--to-{name}", metavar="FILE", help=f"--{name} for the second cluster")


def read_options(args: argparse.Namespace) -> Callable[[], Connections]:
    """Returns a function that connects to the second cluster."""
    # An empty URL would mean the default one.
    if not all(url.strip(", \t\n") for url in args.to):
        raise Misuse("--to is empty; it should be the URL of a proxy of the second cluster")
    to = argparse.Namespace(url=args.to, header=args.to_header, cacert=args.to_cacert,
                            cert=args.to_cert, key=args.to_key, timeout=args.timeout,
                            outlasts_proxies=True)
    # The environment holds the first cluster's token, which the second must not see: neither now,
    # nor when the operator pastes a command into the same shell.
    client = Client.of(to, environment={})
    client.names = {"url": "--to", "cacert": "--to-cacert", "header": "--to-header @FILE"}
    client.command = "".join(f"QUORATE_{name.upper()}= " for name in
                             ("header", "cacert", "cert", "key") if not getattr(to, name)
                             and os.environ.get(f"QUORATE_{name.upper()}")) + client.command
    return partial(connect, client, to, MIRROR)


def find_expiry_limit(connections: Connections) -> str:
    """Returns a moment by which some proxy of the cluster may think that values have expired."""
    return format_seconds((read_clock(connections) or time.time()) + 1 + SKEW_SECONDS)


class SecondCluster:
    """`namespaces` and `id` are as of the last call of look()."""

    def __init__(self, connections: Connections, ledger: Ledger, folder: pathlib.Path) -> None:
        self.connections, self.ledger, self.folder = connections, ledger, folder
        self.client = connections.clients[0]
        self.id, self.closing = "", ClosedCopy(connections, folder)
        self.namespaces: Dict[str, Document] = {}

    def look(self) -> None:
        listed = list_namespaces(self.connections)
        self.id = listed["cluster"]
        self.closing.adopt(listed)
        self.namespaces = {one["name"]: one for one in listed["namespaces"]}

    def find_namespaces(self, entries: List[Document]) -> List[Document]:
        return check_fit(self.client, list(self.namespaces.values()), entries)

    def find_namespace(self, entry: Document) -> Document:
        return self.find_namespaces([entry])[0]

    def refuse_ledgers(self, namespace: Document, entry: Document, lines: Iterable[bytes],
                       will_close: bool = False) -> None:
        """Raises Failure if the lines of a round have a ledger that the copy cannot take."""
        is_closed = will_close or Range(namespace["name"]) in self.closing.ranges
        if "cas" in (namespace["kind"], entry["kind"]):
            refuse_ledgers(lines, "mirrored", find_obstacle(self.client, namespace) or
                           NOT_CLOSED * (not is_closed))

    def check(self, namespace: Document, is_thorough: bool = False) -> Optional[str]:
        """Reads what has changed since the last check, or else everything. Returns how that differs
        from the ledger, if it does. The ledger forgets a namespace that has lost all its data."""
        name, ledger = namespace["name"], self.ledger
        with self.connections.again() as connections, ledger.transaction():
            self.closing.admit(connections, name)
            ledger.forget_found(name)
            state = ledger.state(name)
            position = None if is_thorough or not state.is_known else \
                self._read_changes(connections, namespace, state.position)
            is_whole_read = position is None
            if is_whole_read:
                position = self._read_all(connections, namespace)
            limit = find_expiry_limit(connections)
            if state.is_known and is_whole_read and ledger.end_found(name, limit):
                print(f"quorate: the second cluster has lost all of {name}", file=sys.stderr)
                ledger.forget(name)
                ledger.forget_found(name)
                ledger.update(name)
            if not ledger.state(name).is_known:
                return None
            count, first = ledger.judge_found(name, limit)
            if not first and position != state.position:
                ledger.update(name, position=position)
        return first and f"{first}{f' and {count - 1:,} more' if count > 1 else ''}"

    def _read_changes(self, connections: Connections, namespace: Document,
                      position: Optional[str]) -> Optional[str]:
        """Returns the new position, or None if the changes are not known."""
        reader = ChangeReader(connections, namespace, {})
        with until_refused(*LOST, *NO_FEED):
            for page in read_pages(connections, namespace["name"], position,
                                   "limit=1000&values=bytes&timeout=20s") if position else []:
                if may_hide_loss(str(position), page["position"], namespace):
                    break
                self.ledger.add_found(namespace, reader.items(page["changes"]), is_sure=True)
                position = page["position"]
            else:
                return position
        self.ledger.forget_found(namespace["name"])
        return None

    def _read_all(self, connections: Connections, namespace: Document) -> Optional[str]:
        """Returns the position from before the reading, if the cluster keeps its changes."""
        position = None
        with until_refused(*NO_FEED):
            position = next(read_pages(connections, namespace["name"], "now",
                                       "timeout=20s"))["position"]
        if not position:
            warn("the second cluster keeps no list of changes, so each round has to read all of it")
        with Progress() as progress:
            progress.begin(f"{namespace['name']}, checking the copy")
            for piece in Reader(connections, namespace).pieces(progress.reach):
                self.ledger.add_found(namespace, piece.data.splitlines(), piece.is_stable)
        return position

    def apply(self, namespace: Document, entry: Document, is_resumed: bool) -> Optional[str]:
        """Completes the pending round, once its writes have been read back: the cluster might have
        forgotten them since. Returns what check() has found then."""
        name, ledger = namespace["name"], self.ledger
        archive = Archive(self.folder / entry["directory"])
        archive.check([entry, entry["tail"]])
        self._write(namespace, archive, entry, is_resumed)
        what = None
        if ledger.state(name).is_known:
            what = self.check(namespace)
            if not ledger.state(name).pending or \
                    any(ledger.differences(name, find_expiry_limit(self.connections))):
                raise Failure(f"the second cluster does not show all that was written to {name}\n"
                              "  What to do: run the mirror again.")
        ledger.complete(name, read_tail(archive, entry), not what)
        return what

    def _write(self, namespace: Document, archive: Archive, entry: Document,
               is_resumed: bool) -> None:
        """Deletes come first, because they make room in a quota."""
        name, ledger = namespace["name"], self.ledger

        def read_due() -> tuple[Iterable[bytes], Iterable[bytes]]:
            writes = select(archive.lines(entry), partial(ledger.is_write_due, name))
            return (deletion(name, subject) for subject in ledger.due_deletions(name)), \
                (line for _, line in writes)
        self.refuse_ledgers(namespace, entry, chain(*read_due()))
        with self.connections.again() as connections, Progress() as progress, \
                Fence(connections, self.folder / f"fence-{name}") as fence:
            self.closing.admit(connections, name)
            progress.begin(name, count := ledger.count_due(name))
            sender = Sender(connections, namespace, progress, entry["file"], fence, restores=True)
            sender.sends_expired = True  # they replace older values
            mark = self.folder / f"adding-{name}"
            # An earlier release may have begun the round, and only its keys find its additions.
            sender.unkeyed_mark, sender.has_doubts = None if is_resumed else mark, mark.exists()
            with until_refused("quota-exceeded",
                               then=refuse_for_quota(self.client, namespace, "more")):
                if count:
                    connections.yield_to_clients(name)
                    for lines in read_due():
                        sender.send(read_missing(lines, entry, Present(), progress))
            mark.unlink(missing_ok=True)

    def open(self) -> None:
        try:
            self.closing.open(self.closing.ranges)
        except Failure as failure:
            raise Failure(f"the copy is still closed: {failure}\n  Run the same command again to "
                          "open it.") from None
        self.closing.await_proxies()

    def outlast_writes(self, name: str) -> None:
        """Waits until no write that the mirror has given up could replace one of a client."""
        with self.connections.again() as connections, \
                Fence(connections, self.folder / f"fence-{name}") as fence:
            fence.wait(SKEW_SECONDS)

    def save(self, names: List[str]) -> None:
        """Backs namespaces up before the mirror replaces data that may exist nowhere else."""
        folder = self.folder / f"replaced-{name_of(time.time())}"

        def attempt(connections: Connections) -> None:
            with NewArchive(folder) as archive, Progress() as progress:
                archive.finish(copy_all(connections, [self.namespaces[name] for name in names], {},
                                        archive, progress))
        try:
            with_attempts(self.connections, attempt)
        except Failure as failure:
            raise Failure(f"the second cluster's {', '.join(names)} cannot be saved, so nothing "
                          f"is replaced: {failure}") from None
        print(f"What the second cluster had in {', '.join(names)} is saved in the backup {folder}.",
              flush=True)
