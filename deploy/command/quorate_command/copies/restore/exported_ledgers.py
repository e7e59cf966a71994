"""Imports the ledgers of an export: each of them whole, and never over another one.

The proxy takes their keys only under the closing of a restore. Heads are written last, so a ledger
that has its head is whole, and an import that was interrupted needs no notes.
"""
import base64
import contextlib
import hashlib
import os
import secrets
import sqlite3
from itertools import islice
from typing import Iterable, Iterator

from quorate_command.cluster import ledgers
from quorate_command.cluster.client import Failure
from quorate_command.cluster.closing import (PREFIX_MAX, RESTORE, CannotClose, Closing, Lost, Range,
                                             find_closed, find_epoch)
from quorate_command.cluster.connections import Connections
from quorate_command.cluster.namespaces import list_namespaces
from quorate_command.cluster.wire import Document, dump, text_or_base64
from quorate_command.copies.backup.batches import submit_reads
from quorate_command.copies.restore.fence import own_fence
from quorate_command.copies.restore.fitting import check_quota
from quorate_command.copies.restore.sending import Sender
from quorate_command.copies.restore.whole_ledgers import Collected, find_obstacle
from quorate_command.tables.lines import Item, body_of, key_of
from quorate_command.terminal.formats import escaped
from quorate_command.terminal.progress import Progress, quantity, warn

HEADS_AT_ONCE = 200
WITHOUT = "remove the lines that have \\u0001ledger in their key"


def is_of_ledger(item: Item) -> bool:
    return bool(ledgers.head_of(key_of(item)))


class ExportedLedgers:
    """It takes all lines of ledgers before it writes any. `where` names their file."""

    def __init__(self, database: sqlite3.Connection, where: str) -> None:
        self._keys, self._where = Collected(database), where
        self.lines = self._written = self._present = 0
        self._is_begun = False  # This run or an earlier one may have written a part of a ledger.

    def take(self, item: Item) -> bool:
        """Returns whether the line belongs to a ledger."""
        if not is_of_ledger(item):
            return False
        if item["op"] != "put":
            raise Failure(f"{self._where}, line {item.line}: it would change a part of the ledger "
                          f"{ledgers.show_name(ledgers.head_of(key_of(item)))}\n  What to do: "
                          "remove it. quorate ledger trims and deletes ledgers.")
        self._keys.add(item, item.line)
        self.lines += 1
        return True

    def check(self) -> None:
        if torn := self._keys.find_torn():
            raise Failure(f"in {self._where}, {torn}\n  What to do: export it again, from a "
                          "snapshot, and keep all its lines. To import only the other keys, "
                          f"{WITHOUT}.")

    def describe(self) -> str:
        return (f"Imported whole: {quantity(self._written, 'ledgers')}."
                + f" There already, and equal: {self._present:,}." * bool(self._present))

    def write(self, connections: Connections, namespace: Document, progress: Progress) -> None:
        """Raises Failure before it writes, if one of the ledgers exists in another state."""
        if not self.lines:
            return
        if obstacle := find_obstacle(connections.clients[0], namespace):
            raise Failure(f"the ledgers of {self._where} cannot be imported, because {obstacle}")
        check_quota(connections.clients[0], namespace, self._keys.size)
        name, tag, listed = namespace["name"], self._make_tag(), list_namespaces(connections)
        common = os.path.commonprefix([end(self._keys.heads()).hex() for end in (min, max)])
        whole = Range(name, common[:2 * min(len(common) // 2, PREFIX_MAX)])
        earlier = [one for one in find_closed(listed) if Range.of(one).overlaps(whole)]
        if not all(one["id"].startswith(tag) for one in earlier):
            raise Failure(f"a restore, a mirror or the import of other ledgers has closed {name}\n"
                          "  What to do: let it finish, or run it again. See quorate status.")
        with connections.again() as own:
            if not earlier and not self._find_missing(own, name):
                return
            closing = Closing(own, RESTORE, tag + secrets.token_hex(4))
            self._is_begun = bool(earlier)
            with self._closed(closing, whole, find_epoch(listed, [name])):
                closing.admit(own, name)
                # A first booking may have come before the closing.
                missing, self._is_begun = self._find_missing(own, name), True
                with own_fence(own, listed, name) as fence:
                    sender = Sender(own, namespace, progress, self._where, fence, restores=True)
                    for are_heads in False, True:
                        sender.send(self._items(missing, are_heads))

    @contextlib.contextmanager
    def _closed(self, closing: Closing, whole: Range, epoch: int) -> Iterator[None]:
        """If the block fails, what is half imported stays closed. No write of a client is ever
        undone, so the range opens as unchanged, and their Idempotency-Keys stay valid."""
        try:
            closing.close([whole], epoch)
        except CannotClose as failure:
            raise Failure("clients have to be kept out while ledgers are imported, and "
                          f"{failure}") from None
        try:
            closing.await_proxies()
            yield
            closing.check()
        except Lost:
            raise
        except BaseException:
            if self._is_begun:
                warn(f"the keys below {whole.namespace}/{escaped(bytes.fromhex(whole.prefix))} "
                     "stay closed until you have imported the same file again")
            else:
                closing.open([whole], is_unchanged=True)
            raise
        closing.open([whole], is_unchanged=True)
        closing.await_proxies()

    def _make_tag(self) -> str:
        """The id of the closing begins with this. So an import takes over only what an import of
        the same ledgers has left closed, and never opens what a restore has half written."""
        digest = hashlib.sha256()
        for head in self._keys.heads():
            digest.update(head + (self._keys.value(head) or b""))
        return digest.hexdigest()[:8]

    def _find_missing(self, connections: Connections, namespace: str) -> list[bytes]:
        missing, heads, self._present = [], self._keys.heads(), 0
        while some := list(islice(heads, HEADS_AT_ONCE)):
            reads = [dump({"op": "get", "ns": namespace, "level": "strong", "timeout": "20s",
                           **text_or_base64(head, "key", "key-base64")}).encode() for head in some]
            for head, found in zip(some, submit_reads(connections, reads).result()):
                if not found:
                    missing.append(head)
                elif body_of(found) == self._keys.value(head):
                    self._present += 1
                else:
                    raise Failure(
                        f"the ledger {ledgers.show_name(head)} exists in {namespace}, and is not "
                        f"as in {self._where}, so no ledger was changed\n  What to do: import into "
                        "another namespace, or go back with quorate restore --replace. To import "
                        f"only the other keys, {WITHOUT}.")
        self._written = len(missing)
        return missing

    def _items(self, heads: Iterable[bytes], are_heads: bool) -> Iterator[Item]:
        for head in heads:
            for key, value, line in self._keys.rows(head):
                if (key == head) == are_heads:
                    item = Item(op="put", **text_or_base64(key, "key", "key-base64"),
                                base64=base64.b64encode(value).decode())
                    item.line, item.size = line, len(key) + len(value)
                    yield item
