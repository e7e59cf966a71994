"""Reads the lines to restore from one namespace of a backup.

The increments of a chain are merged into its full backup while that is read. So a restore writes
only the last state of each key, and treats a chain like any other backup.
"""
import heapq
import json
import sqlite3
from itertools import chain as concatenate
from typing import Any, Dict, Iterator, List, Optional, Tuple

from quorate_command.copies.backup.records import in_pieces
from quorate_command.copies.directory.archive import Archive
from quorate_command.copies.directory.index import (KEY, KINDS, NOUNS, Index, Subject, select,
                                                    subjects_of)

FILTER_BYTES = 1 << 22


class Contents:
    """`chain` has the namespace's files, from the full copy to the last increment. `entry`
    describes the merged result like an entry of a manifest; its counts are right after count()."""

    def __init__(self, chain: List[Tuple[Archive, Dict[str, Any]]], prefix: bytes,
                 database: sqlite3.Connection) -> None:
        (self._archive, self._full), self.prefix = chain[0], prefix
        self.entry = {**self._full, "settings": chain[-1][1]["settings"],
                      "largest_value": max(entry["largest_value"] for _, entry in chain)}
        self._is_plain = len(chain) == 1 and not prefix
        # Lines in this index replace those of the full copy. A subject that is in it without a line
        # is left out.
        self._newer = Index(database)
        # A byte is set here for the hash of each name in that index, which saves most lookups.
        self._filter = bytearray(0 if self._is_plain else FILTER_BYTES)
        for archive, entry in chain[1:]:
            for line in archive.lines(entry):
                item = json.loads(line)
                self._replace(item, line if item["op"] in KINDS else None)

    def _replace(self, item: Dict[str, Any], line: Optional[bytes]) -> None:
        subjects = subjects_of(item)
        if subjects[0].name.startswith(self.prefix):
            self._filter[hash(subjects[0].name) % FILTER_BYTES] = 1
            self._newer.add(subjects, line)

    def leave_out(self, lines: Iterator[bytes]) -> None:
        """Drops whatever is about the same keys, entries, elements or counters as these lines."""
        self._is_plain, self._filter = False, self._filter or bytearray(FILTER_BYTES)
        for line in lines:
            self._replace(json.loads(line), None)

    def count(self) -> None:
        if self._is_plain:
            return
        self.entry.update({f"{noun}s": 0 for noun in NOUNS}, lines=0)
        last = None
        for line in self.lines():
            subject = subjects_of(json.loads(line))[0]
            self.entry["lines"] += 1
            self.entry[f"{NOUNS[subject.kind]}s"] += subject[:2] != last
            last = subject[:2]

    def lines(self) -> Iterator[bytes]:
        """Returns the lines in the order of a full backup, which is the same on every call."""
        if self._is_plain:
            return self._archive.lines(self._full)
        return self._merged()

    def blocks(self) -> Iterator[bytes]:
        """Returns the same lines in blocks."""
        if self._is_plain:
            return self._archive.blocks(self._full)
        return (piece.data for piece in in_pieces(self._merged()))

    def _is_kept(self, subject: Subject) -> bool:
        return subject.name.startswith(self.prefix) and subject not in self._newer

    def _merged(self) -> Iterator[bytes]:
        head = b'{"op":"put","ns":"%s","key":"' % self._full["name"].encode()
        older = self._archive.lines(self._full)
        # The keys of a full backup are not sorted, but they all come before the collections.
        for line in older:
            key = line[len(head):line.find(b'"', len(head))] if line.startswith(head) else b"\\"
            if b"\\" not in key and not self._filter[hash(key) % FILTER_BYTES]:
                if key.startswith(self.prefix):
                    yield line
            elif (subject := subjects_of(json.loads(line))[0]).kind != KEY:
                older = concatenate([line], older)
                break
            elif self._is_kept(subject):
                yield line
        newer = ((subject, line) for subject, line in self._newer if line)
        yield from (line for _, line in heapq.merge(select(older, self._is_kept), newer))
