"""quorate restore --replace: finds the writes that make a namespace equal to its backup.

They follow from a comparison alone, so a run that was interrupted needs no notes.
"""
import contextlib
import json
import sqlite3
from collections import Counter
from itertools import chain
from typing import Iterable, Iterator, List, NamedTuple, Optional, Tuple

from quorate_command.cluster.client import Failure, printable
from quorate_command.cluster.connections import Connections
from quorate_command.cluster.namespaces import read_sizes
from quorate_command.cluster.wire import Document
from quorate_command.copies.backup.contents import Contents
from quorate_command.copies.backup.records import Reader
from quorate_command.copies.directory.differing import find_differences
from quorate_command.copies.directory.index import (COUNTER, Index, Subject, deletion, select,
                                                    subjects_of)
from quorate_command.copies.restore.fitting import stored_size
from quorate_command.mirror.second_cluster import find_expiry_limit
from quorate_command.terminal.formats import size
from quorate_command.terminal.progress import Progress, quantity

IN_BACKUP, IN_CLUSTER, IN_BOTH = 0, 1, None  # These are the sides of find_differences().


class Sizes(NamedTuple):
    """The bytes that are `there`, that deletes have `freed`, and by which writes make records grow.
    Records that shrink do not count, because they may be the last to be written."""

    there: int
    freed: int
    growth: int
    is_whole: bool


class Replacement:
    """It is about one prefix of a namespace. `counts` has the differences by their side.
    Within one process, `fingerprint` tells whether two comparisons have read the same data."""

    def __init__(self, connections: Connections, namespace: Document, contents: Contents,
                 database: sqlite3.Connection) -> None:
        self._connections, self.namespace, self._contents = connections, namespace, contents
        self._name, self._database = namespace["name"], database
        self._deletes, self._writes = Index(database), Index(database)
        self.was_empty, self.fingerprint = False, 0
        self.counts = Counter[Optional[int]]()

    def compare(self, exists: bool) -> None:
        """Reads all of the backup, and so proves it whole before anything is deleted. A namespace
        that does not exist yet counts as empty."""
        there = map(self._note_block, filter(None, self._read_cluster() if exists else []))
        if (first := next(there, None)) is None:
            self.was_empty = True
            self.counts[IN_BACKUP] = sum(
                len(json.loads(line)["elements"]) if line.startswith(b'{"op":"add-elements"') else 1
                for line in self._contents.lines())
            return
        for subject, side in self._find_differences(chain([first], there)):
            self.counts[side] += 1
            (self._deletes if side == IN_CLUSTER else self._writes).add([subject])

    def _note_block(self, block: bytes) -> bytes:
        """A counter's line ends with an Idempotency-Key that is new in each reading."""
        self.fingerprint += sum(
            hash(line.rpartition(b",")[0] if line.startswith(b'{"op":"add",') else line)
            for line in block.splitlines())
        return block

    def describe(self) -> str:
        prefix = printable(self._contents.prefix.decode(errors="backslashreplace"))
        return (f"{self._name}/{prefix}: {quantity(self.counts[IN_CLUSTER], 'records')} to delete, "
                f"{self.counts[IN_BOTH]:,} to overwrite, {self.counts[IN_BACKUP]:,} to bring back.")

    def _read_cluster(self) -> Iterator[bytes]:
        reader = Reader(self._connections, self.namespace, prefix=self._contents.prefix)
        # With --into, lines get the backup's namespace, so that equal ones need not be parsed.
        own, original = (f'","ns":"{name}",'.encode()
                         for name in (self._name, self._contents.entry["name"]))
        with Progress() as progress:
            progress.begin(f"{self._name}, comparing")
            for piece in reader.pieces(progress.reach):
                # What an interrupted run has left on too few replicas is written again.
                for line in [] if piece.is_stable else piece.data.splitlines():
                    self._writes.add(subjects_of(json.loads(line)))
                yield piece.data if own == original else piece.data.replace(own, original)

    def _find_differences(self, there: Iterable[bytes]) -> Iterator[Tuple[Subject, Optional[int]]]:
        return find_differences(self._contents.blocks(), there,
                                lambda: find_expiry_limit(self._connections))

    def estimate_sizes(self) -> Optional[Sizes]:
        """Returns None if there is nothing to write, since deletes need no room."""
        if self.was_empty and not self._contents.prefix or next(self.writes(), None) is None:
            return None
        old, there, freed, growth = Index(self._database), 0, 0, 0
        for subject, count in self._measure([] if self.was_empty else (
                line for block in self._read_cluster() for line in block.splitlines())):
            there += count
            # A deleted counter of kind crdt goes on counting against the quota.
            freed += count * (subject.kind != COUNTER and subject in self._deletes)
            old.add([subject] if subject in self._writes else [], b"%d" % count)
        for subject, count in self._measure(self.writes()):
            growth += max(0, count - int(old.line_of(subject) or 0))
        return Sizes(there, freed, growth, not self._contents.prefix)

    def _measure(self, lines: Iterable[bytes]) -> Iterator[Tuple[Subject, int]]:
        for item in map(json.loads, lines):
            count = stored_size(item, self.namespace["kind"])
            yield from ((subject, count) for subject in subjects_of(item))

    def deletes(self) -> Iterator[bytes]:
        return (deletion(self._name, subject) for subject, _ in self._deletes)

    def writes(self) -> Iterator[bytes]:
        if self.was_empty:
            yield from self._contents.lines()
        elif any(self._writes):
            yield from (line for _, line in
                        select(self._contents.lines(), self._writes.__contains__))

    def check(self) -> None:
        for subject, _ in self._find_differences(self._read_cluster()):
            raise Failure(f"{subject} of {self._name} is not as in the backup, although all was "
                          "written")


def check_room(connections: Connections, parts: List[Replacement]) -> None:
    """Takes the compared parts of one namespace, and raises Failure if its quota would stop them
    halfway. A namespace at its quota refuses even values that are shorter than those it has."""
    name, quota = parts[0].namespace["name"], parts[0].namespace.get("bytes_max")
    if not quota or not (sizes := [*filter(None, (part.estimate_sizes() for part in parts))]):
        return
    there, freed, growth, is_whole = map(sum, zip(*sizes))
    used = there
    with contextlib.suppress(Failure):  # The token may lack the right to watch.
        used = max(there, connections.call(read_sizes, patience=0).get(name, 0))
    # What the estimate misses in a whole namespace is spread over its records.
    needed = used - (freed * used // max(there, 1) if is_whole else freed) + growth
    if needed > quota:
        raise Failure(f"{name} would hold about {size(needed)} while it is replaced, and its quota "
                      f"is {size(quota)}, so nothing was replaced\n  What to do: lift the quota, "
                      "restore again, and set it again afterwards:\n    "
                      f"{connections.clients[0].command} namespace set {name} --bytes-max none")
