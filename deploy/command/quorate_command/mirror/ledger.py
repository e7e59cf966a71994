"""The mirror's record of its copy, in SQLite, so that it changes whole or not at all.

    states   for each namespace, the State as JSON
    kept     a digest of each record that the mirror has left in the second cluster
    due      the digests of what the unfinished round writes; NULL for what it deletes
    tails    the tail of the last finished round (increments.py)
    found    what was read from the second cluster just now; after judge_found(), only what nothing
             in this ledger explains
"""
import contextlib
import dataclasses
import json
import pathlib
import sqlite3
from typing import Any, Dict, Iterable, Iterator, Optional, Tuple

from quorate_command.cluster.client import Failure
from quorate_command.cluster.wire import Document
from quorate_command.copies.directory.index import (CACHE_KIB, COUNTER, KINDS, Subject, content,
                                                    subjects_of)
from quorate_command.copies.restore.fitting import stored_size

FILE = "ledger.db"
# A pending round has this member if none of it can have been written into an open copy.
AWAITS_CLOSING = "awaits_closing"
SUBJECT = "ns, kind, name, member"
# `is_sure` says that a quorum is known to have the record, so that it need not be written again.
RECORD = f"({SUBJECT}, digest, expires, size, is_sure, PRIMARY KEY ({SUBJECT})) WITHOUT ROWID"
TABLES = f"""
    CREATE TABLE IF NOT EXISTS states (ns PRIMARY KEY, state);
    CREATE TABLE IF NOT EXISTS tails ({SUBJECT}, PRIMARY KEY ({SUBJECT})) WITHOUT ROWID;
    CREATE TABLE IF NOT EXISTS kept {RECORD};
    CREATE TABLE IF NOT EXISTS due {RECORD};
    CREATE TEMP TABLE found {RECORD};
    CREATE TEMP TABLE explained ({SUBJECT}, is_due, is_done);"""


def alive(table: str) -> str:
    """Returns SQL for a record's digest, which is NULL if it is missing or has expired."""
    return f"(CASE WHEN {table}.expires <= :now THEN NULL ELSE {table}.digest END)"


def same(one: str, other: str) -> str:
    return " AND ".join(f"{one}.{name} = {other}.{name}" for name in SUBJECT.split(", "))


# What somebody else has written is never replaced, because it may exist nowhere else.
IS_OURS = f"NOT EXISTS (SELECT 1 FROM found WHERE {same('found', 'due')})"


@dataclasses.dataclass
class State:
    """`whole` describes the last round that the namespace has completed, and `pending` the one
    that is being applied: an entry of a manifest, with that manifest's `cluster`, `directory` and
    `contains_writes_before`. The table `kept` means something only if `is_known` is set; `size` is
    what it counts against a quota. `position` is in the second cluster's feed of changes.
    `checked` is the moment of the last round after which the copy was found to be right."""

    whole: Optional[Document] = None
    pending: Optional[Document] = None
    is_known: bool = False
    size: int = 0
    position: Optional[str] = None
    checked: Optional[str] = None


class Ledger:
    """Readers can open it while a mirror runs."""

    def __init__(self, folder: pathlib.Path) -> None:
        self.path = folder / FILE
        with self._explaining():
            self.path.touch(0o600)
            self._database = sqlite3.connect(self.path, isolation_level=None)
            self._database.executescript(f"PRAGMA cache_size = -{CACHE_KIB}; PRAGMA journal_mode = "
                                         f"WAL; PRAGMA journal_size_limit = 16777216; {TABLES}")

    @contextlib.contextmanager
    def _explaining(self) -> Iterator[None]:
        try:
            yield
        except sqlite3.DatabaseError as error:
            raise Failure(f"{self.path} cannot be used: {error}\n  What to do: if this disk or "
                          "TMPDIR is full, make room. If the file is damaged, begin a new mirror "
                          "in another directory, with --overwrite.") from None

    @contextlib.contextmanager
    def transaction(self) -> Iterator[None]:
        """Transactions can be nested."""
        with self._explaining():
            self._database.execute("SAVEPOINT inner")
            try:
                yield
            except BaseException:
                if self._database.in_transaction:  # SQLite ends it by itself at a full disk
                    self._database.execute("ROLLBACK TO inner")
                raise
            finally:
                if self._database.in_transaction:
                    self._database.execute("RELEASE inner")

    def _run(self, sql: str, name: str, **more: Any) -> sqlite3.Cursor:
        return self._database.execute(sql, {"ns": name, **more})

    def _clear(self, name: str, *tables: str) -> None:
        for table in tables:
            self._run(f"DELETE FROM {table} WHERE ns = :ns", name)

    # States

    def states(self) -> Dict[str, State]:
        with self._explaining():
            return {name: State(**json.loads(text)) for name, text in
                    self._database.execute("SELECT * FROM states ORDER BY ns")}

    def state(self, name: str) -> State:
        row = self._run("SELECT state FROM states WHERE ns = :ns", name).fetchone()
        return State(**json.loads(row[0])) if row else State()

    def update(self, name: str, **members: Any) -> None:
        with self.transaction():
            self._run("REPLACE INTO states VALUES (:ns, :state)", name,
                      state=json.dumps({**vars(self.state(name)), **members}))

    def forget(self, name: str) -> None:
        with self.transaction():
            self._clear(name, "states", "tails", "kept", "due")

    def tail(self, name: str) -> Iterator[Subject]:
        return (Subject(*row[1:]) for row in self._run("SELECT * FROM tails WHERE ns = :ns", name))

    def replace_tail(self, name: str, tail: Iterable[Subject]) -> None:
        self._clear(name, "tails")
        self._database.executemany("REPLACE INTO tails VALUES (?, ?, ?, ?)",
                                   ((name, *subject) for subject in tail))

    def _add(self, table: str, namespace: Document, lines: Iterable[bytes], is_sure: bool) -> None:
        def rows() -> Iterator[Tuple[Any, ...]]:
            for item in map(json.loads, lines):
                expires = item.get("expires")
                record = (content(item) + (expires or "").encode(), expires,
                          stored_size(item, namespace["kind"])) if item["op"] in KINDS else \
                    (None, None, 0)
                for subject in subjects_of(item):
                    yield (namespace["name"], *subject, *record, is_sure)
        self._database.executemany(f"REPLACE INTO {table} VALUES (?, ?, ?, ?, ?, ?, ?, ?)", rows())

    def _add_missing(self, table: str, name: str) -> None:
        """Notes in a table that has the whole namespace that all other kept records are gone."""
        self._run(f"INSERT OR IGNORE INTO {table} SELECT {SUBJECT}, NULL, NULL, 0, 0 FROM kept "
                  "WHERE ns = :ns", name)

    def _keep(self, table: str, name: str) -> None:
        self._run(f"REPLACE INTO kept SELECT * FROM {table} WHERE ns = :ns AND digest NOT NULL",
                  name)
        self._run(f"DELETE FROM kept WHERE ({SUBJECT}) IN (SELECT {SUBJECT} FROM {table} "
                  "WHERE ns = :ns AND digest IS NULL)", name)
        self._clear(name, table)

    # What the second cluster has. `now` is a moment by which expired values count as missing.

    def forget_found(self, name: str) -> None:
        self._clear(name, "found")

    def add_found(self, namespace: Document, lines: Iterable[bytes], is_sure: bool) -> None:
        self._add("found", namespace, lines, is_sure)

    def end_found(self, name: str, now: str) -> bool:
        """Says that the whole namespace was read. Returns whether it has lost all its records."""
        has_found = self._run(f"SELECT 1 FROM found WHERE ns = :ns AND {alive('found')} NOT NULL",
                              name, now=now).fetchone()
        has_kept = self._run(f"""SELECT 1 FROM kept LEFT JOIN due ON {same('due', 'kept')}
            WHERE kept.ns = :ns AND {alive('kept')} NOT NULL AND
                (due.ns IS NULL OR {alive('due')} NOT NULL)""", name, now=now).fetchone()
        self._add_missing("found", name)
        return bool(has_kept and not has_found)

    def judge_found(self, name: str, now: str) -> Tuple[int, Optional[Subject]]:
        """Returns how many found records are neither as they were left nor as they are due, and the
        first of them. Those that are as they are due need not be written again."""
        is_due = f"(due.ns NOT NULL AND {alive('found')} IS {alive('due')})"
        # A counter passes through other sums on its way to the one that is due.
        self._run(f"""INSERT INTO explained
            SELECT found.ns, found.kind, found.name, found.member, {is_due},
                {is_due} AND found.is_sure AND found.digest IS due.digest
            FROM found LEFT JOIN kept ON {same('kept', 'found')}
                LEFT JOIN due ON {same('due', 'found')}
            WHERE found.ns = :ns AND ({alive('found')} IS {alive('kept')} OR {is_due} OR
                due.ns NOT NULL AND found.kind = {COUNTER})""", name, now=now)
        among = f"({SUBJECT}) IN (SELECT {SUBJECT} FROM explained WHERE %s)"
        for sql in (f"DELETE FROM kept WHERE {among % 'is_due'}",
                    f"INSERT INTO kept SELECT * FROM due WHERE {among % 'is_due'} AND "
                    "digest NOT NULL",
                    f"DELETE FROM due WHERE {among % 'is_done'}",
                    f"DELETE FROM found WHERE {among % 'TRUE'}", "DELETE FROM explained"):
            self._database.execute(sql)
        count, = self._run("SELECT count(*) FROM found WHERE ns = :ns", name).fetchone()
        row = self._run("SELECT kind, name, member FROM found WHERE ns = :ns", name).fetchone()
        return count, row and Subject(*row)

    def adopt_found(self, name: str) -> None:
        """Takes the found records for the mirror's own, so that it may replace them."""
        if not self.state(name).is_known:
            self._clear(name, "kept")
        self._keep("found", name)
        size, = self._run("SELECT total(size) FROM kept WHERE ns = :ns", name).fetchone()
        self.update(name, is_known=True, size=int(size))

    # What a round writes

    def stage(self, namespace: Document, entry: Document, lines: Iterable[bytes]) -> Optional[int]:
        """Makes an entry the pending round. Returns what the namespace will then count against a
        quota, or None if the round only deletes."""
        name, state = namespace["name"], self.state(namespace["name"])
        self._add("due", namespace, lines, True)
        if "changes" not in entry:
            self._add_missing("due", name)
        if state.is_known:
            self._run(f"""DELETE FROM due WHERE ns = :ns AND digest IS (
                SELECT CASE WHEN is_sure THEN digest ELSE 0 END FROM kept
                WHERE {same('kept', 'due')})""", name)
        growth, puts = self._measure_due(name)
        # After a full copy, reading the namespace is cheaper than following its changes.
        self.update(name, pending={**entry, AWAITS_CLOSING: True}, size=state.size + growth,
                    position=state.position if "changes" in entry else None)
        return state.size + growth if puts else None

    def stop_awaiting_closing(self) -> None:
        """This is for all namespaces at once, because an atomic batch can span several."""
        with self.transaction():
            for name, state in self.states().items():
                if state.pending and state.pending.pop(AWAITS_CLOSING, False):
                    self.update(name, pending=state.pending)

    def _measure_due(self, name: str) -> Tuple[int, int]:
        """Returns by how many bytes the pending round grows the namespace, and its writes."""
        growth, puts = self._run(f"""SELECT total(due.size) - total(kept.size), count(due.digest)
            FROM due LEFT JOIN kept ON {same('kept', 'due')} WHERE due.ns = :ns""", name).fetchone()
        return int(growth), puts

    def unstage(self, name: str) -> None:
        """Drops the pending round for one that has read all its subjects again. It may have begun
        to write them, so they are written even if they are back at their kept values."""
        self.update(name, pending=None, size=self.state(name).size - self._measure_due(name)[0])
        self._run(f"UPDATE kept SET is_sure = 0 WHERE ({SUBJECT}) IN "
                  f"(SELECT {SUBJECT} FROM due WHERE ns = :ns)", name)
        self._clear(name, "due")

    def due_subjects(self, name: str) -> Iterator[Subject]:
        return (Subject(*row) for row in
                self._run("SELECT kind, name, member FROM due WHERE ns = :ns", name))

    def recount(self, name: str, now: str) -> int:
        """Returns what stage() did, without the values that have expired. The first cluster reports
        those as deleted only a day later, but they stop counting against a quota long before."""
        self._run("DELETE FROM kept WHERE ns = :ns AND expires <= :now", name, now=now)
        due, = self._run("SELECT total(size) FROM due WHERE ns = :ns", name).fetchone()
        kept, = self._run(f"""SELECT total(size) FROM kept WHERE ns = :ns AND NOT EXISTS
            (SELECT 1 FROM due WHERE {same('due', 'kept')})""", name).fetchone()
        self.update(name, size=int(due + kept))
        return int(due + kept)

    def differences(self, name: str, now: str) -> Iterator[Tuple[Subject, bool]]:
        """Yields what the pending round has yet to change, and whether the second cluster has
        it now."""
        rows = self._run(f"""SELECT due.kind, due.name, due.member, {alive('kept')} NOT NULL
            FROM due LEFT JOIN kept ON {same('kept', 'due')}
            WHERE due.ns = :ns AND {alive('due')} IS NOT {alive('kept')} AND {IS_OURS}""",
                         name, now=now)
        return ((Subject(*row[:3]), row[3]) for row in rows)

    def _select_due(self, name: str, condition: str, **more: Any) -> sqlite3.Cursor:
        return self._run(f"SELECT kind, name, member FROM due WHERE ns = :ns AND {condition} AND "
                         f"{IS_OURS}", name, **more)

    def due_deletions(self, name: str) -> Iterator[Subject]:
        return (Subject(*row) for row in self._select_due(name, "digest IS NULL"))

    def is_write_due(self, name: str, subject: Subject) -> bool:
        return bool(self._select_due(
            name, "kind = :kind AND name = :key AND member = :member AND digest NOT NULL",
            kind=subject.kind, key=subject.name, member=subject.member).fetchone())

    def count_due(self, name: str) -> int:
        return int(self._run("SELECT count(*) FROM due WHERE ns = :ns", name).fetchone()[0])

    def complete(self, name: str, tail: Iterable[Subject], is_right: bool) -> None:
        with self.transaction():
            self._keep("due", name)
            self.replace_tail(name, tail)
            entry: Any = self.state(name).pending
            entry.pop(AWAITS_CLOSING, None)
            self.update(name, whole=entry, pending=None)
            if is_right:
                self.update(name, checked=entry["contains_writes_before"])
