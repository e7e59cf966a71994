"""Reads the lines to restore from one namespace of a backup.

The increments of a chain are merged into its full backup while that is read. So a restore writes
only the last state of each key, and treats a chain like any other backup.
"""
import heapq
import json
import sqlite3
from typing import Any, Dict, Iterable, Iterator, List, Tuple

from archive import Archive
from index import COUNTER, KEY, KINDS, SET, TIMELINE, Index, Subject, select, subjects_of

COUNTED = {KEY: "keys", TIMELINE: "timelines", SET: "sets", COUNTER: "counters"}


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
        for archive, entry in chain[1:]:
            for line in archive.lines(entry):
                item = json.loads(line)
                self._newer.add((one for one in subjects_of(item) if one.name.startswith(prefix)),
                                line if item["op"] in KINDS else None)

    def leave_out(self, lines: Iterator[bytes]) -> None:
        """Drops whatever is about the same keys, entries, elements or counters as these lines."""
        self._newer.add_subjects_of(lines)
        self._is_plain = False

    def count(self) -> None:
        if self._is_plain:
            return
        self.entry.update(dict.fromkeys(COUNTED.values(), 0), lines=0)
        last = None
        for subject, _ in self._merged():
            self.entry["lines"] += 1
            self.entry[COUNTED[subject.kind]] += subject[:2] != last
            last = subject[:2]

    def lines(self) -> Iterator[bytes]:
        """Returns the lines in the order of a full backup, which is the same on every call."""
        if self._is_plain:
            return self._archive.lines(self._full)
        return (line for _, line in self._merged())

    def _merged(self) -> Iterable[Tuple[Subject, bytes]]:
        older = select(self._archive.lines(self._full),
                       lambda one: one.name.startswith(self.prefix) and one not in self._newer)
        newer = ((subject, line) for subject, line in self._newer if line)
        # The keys of a full backup are not sorted, but they all come before the collections.
        return heapq.merge(older, newer, key=lambda pair: pair[0] if pair[0].kind != KEY else ())
