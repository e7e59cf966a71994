"""Finds the ledgers among the lines of a copy, and what would keep one from arriving whole.

A ledger that lacks a page has a gap in its statement, and one that lacks an id pays again.
"""
import json
import sqlite3
from typing import Iterable, Iterator, Optional

from quorate_command.cluster import ledgers
from quorate_command.cluster.client import Client, Failure
from quorate_command.cluster.wire import Document
from quorate_command.tables.lines import body_of, key_of


def select_ledgers(lines: Iterable[bytes]) -> Iterator[Document]:
    """Takes lines as the command writes them, and parses only those that may be a ledger's."""
    items = (json.loads(line) for line in lines
             if b"\\u0001ledger" in line or b'"key-base64"' in line)
    return (item for item in items if ledgers.head_of(key_of(item)))


def find_obstacle(client: Client, namespace: Document) -> str:
    """Returns why the namespace can hold no ledgers, with the remedy, or "" if it can."""
    name = namespace["name"]
    if namespace["kind"] != "cas":
        return (f"{name} is of kind {namespace['kind']}, which has no ledgers\n  What to do: use a "
                "namespace of kind cas.")
    if namespace["value_max"] < ledgers.VALUE_MAX_NEEDED:
        return (f"{name} takes values of only {namespace['value_max']} bytes\n  What to do: "
                f"{client.command} namespace set {name} --value-max {ledgers.VALUE_MAX_NEEDED}")
    return ""


def refuse_ledgers(lines: Iterable[bytes], verb: str, obstacle: str) -> None:
    """Reads the lines only if there is an obstacle."""
    for item in select_ledgers(lines) if obstacle else ():
        name = ledgers.show_name(ledgers.head_of(key_of(item)))
        raise Failure(f"the ledger {name} cannot be {verb}, because {obstacle}")


class Collected:
    """The keys of any number of ledgers, in a temporary database. It takes one collection at a
    time. `size` is what their keys and values add up to."""

    def __init__(self, database: sqlite3.Connection) -> None:
        self._database, self.size = database, 0
        database.executescript("DROP TABLE IF EXISTS ledgers; CREATE TABLE ledgers "
                               "(head, key, value, line, PRIMARY KEY (head, key)) WITHOUT ROWID")

    def add(self, item: Document, line: int = 0) -> None:
        key, value = key_of(item), body_of(item)
        self._database.execute("REPLACE INTO ledgers VALUES (?, ?, ?, ?)",
                               (ledgers.head_of(key), key, value, line))
        self.size += len(key) + len(value)

    def heads(self) -> Iterator[bytes]:
        """Yields the key of each ledger's head, sorted, even if only its other keys are here."""
        rows = self._database.execute("SELECT DISTINCT head FROM ledgers ORDER BY head")
        return (head for head, in rows)

    def rows(self, head: bytes) -> Iterator[tuple[bytes, bytes, int]]:
        """Yields each key of a ledger with its value and its line."""
        return self._database.execute("SELECT key, value, line FROM ledgers WHERE head = ?",
                                      (head,))

    def value(self, key: bytes) -> Optional[bytes]:
        row = self._database.execute("SELECT value FROM ledgers WHERE head = ? AND key = ?",
                                     (ledgers.head_of(key), key)).fetchone()
        return bytes(row[0]) if row else None

    def find_torn(self) -> str:
        """Describes the first ledger that is not as of one moment, or returns "" if all are."""
        return next((f"the ledger {ledgers.show_name(head)} {fault}" for head in self.heads()
                     if (fault := self._find_fault(head))), "")

    def _find_fault(self, head: bytes) -> str:
        if not (latest := ledgers.decode(self.value(head) or b"")):
            return "lacks its balance"
        if latest.is_sealed:  # It is being deleted, and takes no bookings.
            return ""
        later = self._database.execute(
            "SELECT 1 FROM ledgers WHERE head = ? AND key > ?",
            (head, ledgers.page_key(head, latest.closed))).fetchone()
        if later:
            return "has entries that are later than its balance"
        time = latest.opened
        while time and time >= latest.trimmed:
            page = ledgers.decode(self.value(ledgers.page_key(head, time)) or b"")
            if not page or page.opened >= time:
                return "lacks some of its entries"
            if any(self.value(ledgers.id_key(head, one)) is None for one in page.ids):
                return "lacks the ids of some payments"
            time = page.opened
        return ""
