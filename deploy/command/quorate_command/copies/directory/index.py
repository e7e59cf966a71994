"""Identifies the record that each line of a backup is for, and indexes lines on disk by that."""
import contextlib
import hashlib
import json
import sqlite3
from typing import Any, Callable, Dict, Iterable, Iterator, List, NamedTuple, Optional, Tuple

from quorate_command.cluster.client import Failure, printable
from quorate_command.cluster.ledgers import head_of, show_name
from quorate_command.cluster.wire import dump, text_or_base64
from quorate_command.tables.lines import body_of, key_of

# Backups have their lines in this order.
KEY, TIMELINE, SET, COUNTER = range(4)
NOUNS = ("key", "timeline", "set", "counter")
KINDS = {"put": KEY, "append": TIMELINE, "add-elements": SET, "add": COUNTER}
DELETES = {"delete": KEY, "delete-entry": TIMELINE, "remove-elements": SET,
           "delete-counter": COUNTER}
CACHE_KIB = 64 << 10


class Subject(NamedTuple):
    """A key, a counter, or a `member` of a collection: the id of an entry, or an element."""

    kind: int
    name: bytes
    member: str = ""

    def __str__(self) -> str:
        if self.kind == KEY and (head := head_of(self.name)):
            return "a part of " * (head != self.name) + f"the ledger '{show_name(head)}'"
        whole = f"the {NOUNS[self.kind]} '{self.name.decode(errors='backslashreplace')}'"
        part = "entry" if self.kind == TIMELINE else "element"
        return printable(f"the {part} '{self.member}' of {whole}" if self.member else whole)


def subjects_of(item: Dict[str, Any]) -> List[Subject]:
    kind = KINDS[item["op"]] if item["op"] in KINDS else DELETES[item["op"]]
    members = [item.get("id") or item["idempotency-key"]] if kind == TIMELINE else \
        item.get("elements", [""])
    return [Subject(kind, key_of(item), member) for member in members]


def content(item: Dict[str, Any]) -> bytes:
    """Returns a hash of a write's key and value, by which equal writes are recognised."""
    head = repr((key_of(item), item.get("content-type"), item.get("by"))).encode()
    return hashlib.blake2b(head + body_of(item), digest_size=16).digest()


def deletion(namespace: str, subject: Subject) -> bytes:
    """Returns the line of an increment that deletes the subject."""
    members: Any = {TIMELINE: {"id": subject.member}, SET: {"elements": [subject.member]}}
    return dump({"op": list(DELETES)[subject.kind], "ns": namespace,
                 **text_or_base64(subject.name, "key", "key-base64"),
                 **members.get(subject.kind, {})}).encode() + b"\n"


def select(lines: Iterable[bytes], is_wanted: Callable[[Subject], bool]) \
        -> Iterator[Tuple[Subject, bytes]]:
    """Yields the wanted lines, each with its first subject. A set's line may lose elements."""
    for line in lines:
        item = json.loads(line)
        subjects = subjects_of(item)
        wanted = list(filter(is_wanted, subjects))
        if 0 < len(wanted) < len(subjects):
            line = dump({**item, "elements": [one.member for one in wanted]}).encode() + b"\n"
        if wanted:
            yield wanted[0], line


@contextlib.contextmanager
def temporary_database() -> Iterator[sqlite3.Connection]:
    try:
        # With an empty name, SQLite moves the database to a temporary file when its cache is full.
        with contextlib.closing(sqlite3.connect("", check_same_thread=False)) as database:
            database.executescript(f"PRAGMA cache_size = -{CACHE_KIB}; PRAGMA journal_mode = OFF")
            yield database
    except sqlite3.OperationalError as error:
        raise Failure(f"a temporary file cannot be written: {error}\n  What to do: set TMPDIR to a "
                      "directory with room for 150 bytes a key, and for all increments.") from None


def share_with_worker(database: sqlite3.Connection) -> None:
    """Called in a forked worker, which only reads. A temporary database has no locks, so it is
    enough that the worker writes no cached page to the file that it shares with its command."""
    database.execute(f"PRAGMA cache_spill = {1 << 30}")


class Index:
    """A sorted set of subjects, each of which may have a line. Several can share a database."""

    def __init__(self, database: sqlite3.Connection) -> None:
        self._database = database
        self._table = "t%d" % database.execute("SELECT count(*) FROM sqlite_master").fetchone()
        database.execute(f"CREATE TABLE {self._table} "
                         "(kind, name, member, line, PRIMARY KEY (kind, name, member))")

    def add(self, subjects: Iterable[Subject], line: Optional[bytes] = None) -> None:
        """Adds the subjects with this line, which replaces any line that they had before."""
        self._database.executemany(f"REPLACE INTO {self._table} VALUES (?, ?, ?, ?)",
                                   ((*subject, line) for subject in subjects))

    def __contains__(self, subject: Subject) -> bool:
        return bool(self._database.execute(f"SELECT 1 FROM {self._table} WHERE kind = ? AND "
                                           "name = ? AND member = ?", subject).fetchone())

    def line_of(self, subject: Subject) -> Optional[bytes]:
        row = self._database.execute(f"SELECT line FROM {self._table} WHERE kind = ? AND name = ? "
                                     "AND member = ?", subject).fetchone()
        return row[0] if row else None

    def __iter__(self) -> Iterator[Tuple[Subject, Optional[bytes]]]:
        rows = self._database.execute(f"SELECT * FROM {self._table} ORDER BY kind, name, member")
        return ((Subject(*row[:3]), row[3]) for row in rows)
