"""Keeps what a backup has copied when it loses its snapshot, as it does when a node restarts.

The next attempt reads only the rest, from a new snapshot. At the end, whatever has changed since
the first of these snapshots is read again from the last one, as for an increment. So the backup is
a copy of that moment. This needs a settled position in the changes, and so only begins after a
first loss, which most backups never have.
"""
import contextlib
import json
import pathlib
import sqlite3
import urllib.parse
from itertools import groupby
from typing import BinaryIO, Dict, Iterable, List, Set, Tuple

from quorate_command.cluster.connections import Connections
from quorate_command.cluster.wire import Document, moment, now
from quorate_command.copies.backup.contents import Contents
from quorate_command.copies.backup.increments import SETTLED, ChainBroken, ChangeReader, Tracker
from quorate_command.copies.backup.ranges import Piece
from quorate_command.copies.backup.records import Reader, in_pieces
from quorate_command.copies.directory.archive import (Archive, NewArchive, pack, write_file,
                                                      writing_to)
from quorate_command.copies.directory.index import NOUNS, Index, subjects_of
from quorate_command.copies.directory.reserve import Reserve
from quorate_command.terminal.progress import Progress


class Draft:
    """The lines of one namespace so far. The first `size` bytes of its file have the keys of the
    first `partitions`, and the collections up to `last`."""

    def __init__(self, folder: pathlib.Path, name: str, database: sqlite3.Connection) -> None:
        self.full, self.changes = (folder / f"{name}.{end}.part" for end in ("draft", "changes"))
        self.database, self.changed = database, Index(database)
        self.link: Document = {"contains_writes_before": moment(now())}
        self.size = self.partitions = self.largest = 0
        self.last: Tuple[int, bytes] = (-1, b"")
        self.overflowed: Set[bytes] = set()

    def remove(self) -> None:
        self.full.unlink(missing_ok=True)
        self.changes.unlink(missing_ok=True)

    def _extend(self, reader: Reader, file: BinaryIO, progress: Progress) -> None:
        reserve = Reserve(self.full.parent)

        def write(pieces: Iterable[Piece]) -> None:
            for piece in pieces:
                progress.add(0, piece.lines)
                reserve.check(len(piece.data))
                file.write(piece.data)
                self.largest = max(self.largest, reader.largest)

        def reach(share: float) -> None:
            self.size, self.partitions = file.tell(), round(share * (reader.partitions or 0))
            progress.reach(share)
        reader.left_out = range(self.partitions)
        reader.is_wanted = lambda kind, name: \
            (NOUNS.index(kind[:-1]), urllib.parse.unquote_to_bytes(name)) > self.last
        write(reader.keys(reach, pack))
        for collection, lines in groupby(reader.collections(),
                                         lambda line: subjects_of(json.loads(line))[0][:2]):
            write(in_pieces(lines, pack))
            self.size, self.last = file.tell(), collection

    def finish(self, connections: Connections, namespace: Document, snapshot: Document,
               progress: Progress) -> Contents:
        """Reads the rest and the changes from this snapshot, and returns the merged lines."""
        with writing_to(self.full.parent):
            self.full.touch(0o600)
            with open(self.full, "r+b") as file:
                file.seek(self.size)
                file.truncate()
                self._extend(Reader(connections, namespace, snapshot["id"],
                                    overflowed=self.overflowed), file, progress)
                file.write(pack(b""))
        reader = ChangeReader(connections, namespace, snapshot, self.overflowed)
        write_file(self.changes, (piece.data for piece in in_pieces(
            reader.changes(subject for subject, _ in self.changed), pack)))
        entry = {"name": namespace["name"], "settings": {},
                 "largest_value": max(self.largest, reader.largest)}
        archive = Archive(self.full.parent, {"namespaces": []})
        contents = Contents([(archive, {**entry, "file": path.name})
                             for path in (self.full, self.changes)], b"", self.database)
        contents.count()
        return contents


class Drafts:
    """The drafts of one backup, by the name of their namespace."""

    def __init__(self, archive: NewArchive, database: sqlite3.Connection) -> None:
        self._folder, self._database = archive.folder, database
        self.of: Dict[str, Draft] = {}

    def __enter__(self) -> "Drafts":
        return self

    def __exit__(self, *_: object) -> None:
        while self.of:
            self.of.popitem()[1].remove()

    def count_done(self) -> int:
        return sum(draft.size + draft.partitions for draft in self.of.values())

    def resume(self, trackers: Dict[str, Tracker]) -> None:
        """Follows the changes since the drafts' positions, and drops those that cannot go on."""
        for name, draft in list(self.of.items()):
            with contextlib.suppress(ChainBroken):
                if name in trackers:
                    trackers[name].resume(draft.link, [], draft.changed)
                    continue
            self.of.pop(name).remove()

    def begin(self, namespaces: List[Document], trackers: Dict[str, Tracker]) -> None:
        """Begins a draft for each namespace that is copied in full from a settled position."""
        for namespace in namespaces:
            tracker = trackers.get(namespace["name"])
            if tracker and tracker.is_full and tracker.stage == SETTLED and \
                    namespace.get("partitions"):
                draft = self.of[tracker.name] = Draft(self._folder, tracker.name, self._database)
                tracker.changed = draft.changed
        for name, draft in self.of.items():
            draft.link["position"] = trackers[name].position
