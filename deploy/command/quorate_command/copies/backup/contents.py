"""Reads the lines to restore from one namespace of a backup.

The increments of a chain are merged into its full backup while that is read. So a restore writes
only the last state of each key, and treats a chain like any other backup.
"""
import heapq
import json
import sqlite3
from collections import Counter, deque
from itertools import chain as concatenate
from typing import Any, Dict, Iterable, Iterator, List, Optional, Tuple

from quorate_command.copies.backup.records import in_pieces
from quorate_command.copies.backup.workers import run_side_by_side
from quorate_command.copies.directory.archive import Archive, split_lines
from quorate_command.copies.directory.index import (KEY, KINDS, NOUNS, Index, Subject, select,
                                                    share_with_worker, subjects_of)
from quorate_command.terminal.progress import Progress

FILTER_BYTES, FILTER_BYTES_MAX, BYTES_EACH = 1 << 22, 1 << 26, 32


class Contents:
    """`chain` has the namespace's entries, from the full copy to the last increment. `entry`
    describes the merged result like an entry of a manifest. That result has one part for each of
    the full copy's `files`, and the last part also has all that is newer. `part_lines` and the
    counts of `entry` are only estimates until it `is_counted`."""

    def __init__(self, chain: List[Tuple[Archive, Dict[str, Any]]], prefix: bytes,
                 database: sqlite3.Connection) -> None:
        (self._archive, self._full), self.prefix, self._database = chain[0], prefix, database
        self.files: list[Dict[str, Any]] = self._full.get("files") or [self._full]
        self.part_lines: list[int] = [one["lines"] for one in self.files]
        self.entry = {"file": f"{self._full['name']}.*.ndjson.gz", **self._full,
                      "settings": chain[-1][1]["settings"],
                      "largest_value": max(entry["largest_value"] for _, entry in chain)}
        self._head = b'{"op":"put","ns":"%s",' % self._full["name"].encode()
        later = [(self._archive, self._full["amendment"])] if "amendment" in self._full else []
        later += chain[1:]
        self._is_plain = self.is_counted = not later and not prefix
        self.entry["lines"] += (changes := sum(entry["lines"] for _, entry in later))
        # Lines in this index replace those of the full copy. A subject that is in it without a line
        # is left out.
        self._newer = Index(database)
        # A byte is set here for the hash of each name in that index, which saves most lookups.
        self._filter = bytearray(
            0 if self._is_plain else min(max(BYTES_EACH * changes, FILTER_BYTES), FILTER_BYTES_MAX))
        for archive, entry in later:
            for line in archive.lines(entry):
                item = json.loads(line)
                self._replace(item, line if item["op"] in KINDS else None)

    def _replace(self, item: Dict[str, Any], line: Optional[bytes]) -> None:
        subjects = subjects_of(item)
        if subjects[0].name.startswith(self.prefix):
            self._filter[hash(subjects[0].name) % len(self._filter)] = 1
            self._newer.add(subjects, line)

    def leave_out(self, lines: Iterator[bytes]) -> None:
        """Drops whatever is about the same keys, entries, elements or counters as these lines."""
        self._is_plain = self.is_counted = False
        self._filter = self._filter or bytearray(FILTER_BYTES)
        for line in lines:
            self._replace(json.loads(line), None)

    def prepare_worker(self) -> None:
        share_with_worker(self._database)

    def count(self, workers: int = 1) -> None:
        def count_part(part: int, _: Progress) -> "Counter[str]":
            deque(self.counted_blocks_of(part, counts := Counter[str]()), 0)
            return counts

        def note(part: int, counts: "Counter[str]") -> None:
            parts[part] = counts
            progress.reach(len(parts) / len(self.files))

        if self.is_counted:
            return
        parts: dict[int, "Counter[str]"] = {}
        with Progress(len(self.files) > 1) as progress:
            progress.begin(f"{self.entry['name']}, counting")
            run_side_by_side(min(workers, len(self.files)), reversed(range(len(self.files))),
                             count_part, note, progress, lambda _: self.prepare_worker())
        self.take_counts(parts)

    def take_counts(self, parts: dict[int, "Counter[str]"]) -> None:
        """Takes what counted_blocks_of() has found in each part."""
        if not self.is_counted:
            total, self.is_counted = sum(parts.values(), Counter[str]()), True
            self.part_lines = [parts[part]["lines"] for part in range(len(self.files))]
            self.entry.update({f"{noun}s": total[f"{noun}s"] for noun in NOUNS},
                              lines=total["lines"])

    def counted_blocks_of(self, part: int, counts: "Counter[str]") -> Iterator[bytes]:
        last = None
        for block in self.blocks_of(part):
            yield block
            if self.is_counted:
                continue
            counts["lines"] += (lines := block.count(b"\n"))
            # Keys come first, so they are all there is before a line with a key.
            if block.startswith(self._head, block.rfind(b"\n", 0, -1) + 1):
                counts["keys"] += lines
                continue
            for line in block.splitlines():
                subject = subjects_of(json.loads(line))[0]
                counts[f"{NOUNS[subject.kind]}s"] += subject[:2] != last
                last = subject[:2]

    def lines(self) -> Iterator[bytes]:
        """Returns the lines in the order of a full backup, which is the same on every call."""
        return split_lines(self.blocks())

    def blocks(self) -> Iterator[bytes]:
        """Returns the same lines in blocks."""
        return concatenate.from_iterable(map(self.blocks_of, range(len(self.files))))

    def blocks_of(self, part: int) -> Iterator[bytes]:
        blocks = self._archive.blocks(self.files[part])
        return blocks if self._is_plain else self._merge(blocks, part == len(self.files) - 1)

    def _is_kept(self, subject: Subject) -> bool:
        return subject.name.startswith(self.prefix) and subject not in self._newer

    def _filter_keys(self, block: bytes) -> tuple[bytes, bytes]:
        """Returns the lines of the keys that stay, and all from the first collection on."""
        head, marks, prefix = self._head + b'"key":"', self._filter, self.prefix
        start, size, kept, lines = len(head), len(marks), [], block.split(b"\n")
        for place, line in enumerate(lines[:-1]):
            key = line[start:line.find(b'"', start)] if line.startswith(head) else b"\\"
            if 92 not in key and not marks[hash(key) % size]:  # 92 is the backslash.
                if not prefix or key.startswith(prefix):
                    kept.append(line)
            elif (subject := subjects_of(json.loads(line))[0]).kind != KEY:
                return b"\n".join([*kept, b""]), b"\n".join(lines[place:])
            elif self._is_kept(subject):
                kept.append(line)
        return b"\n".join([*kept, b""]), b""

    def _merge(self, blocks: Iterator[bytes], is_last: bool) -> Iterator[bytes]:
        # The keys of a full backup are not sorted, but they all come before the collections.
        rest = b""
        for block in blocks:
            keys, rest = self._filter_keys(block)
            if keys:
                yield keys
            if rest:
                break
        older = select(split_lines(concatenate([rest], blocks)), self._is_kept)
        newer = ((subject, line) for subject, line in self._newer if line)
        merged: Iterable[Tuple[Subject, bytes]] = heapq.merge(older, newer) if is_last else older
        yield from (piece.data for piece in in_pieces(line for _, line in merged))
