"""quorate restore --replace: finds the writes that make a namespace equal to its backup.

They follow from a comparison alone, so a run that was interrupted needs no notes.
"""
import json
import sqlite3
from collections import Counter
from itertools import chain
from typing import Iterable, Iterator, Optional, Tuple

from cluster.client import Failure, printable
from cluster.connections import Connections
from cluster.wire import Document
from copies.backup.contents import Contents
from copies.backup.records import Reader
from copies.directory.differing import find_differences
from copies.directory.index import Index, Subject, deletion, select, subjects_of
from mirror.second_cluster import find_expiry_limit
from terminal.progress import Progress, quantity

IN_BACKUP, IN_CLUSTER, IN_BOTH = 0, 1, None  # These are the sides of find_differences().


class Replacement:
    """It is about one prefix of a namespace. `counts` has the differences by their side."""

    def __init__(self, connections: Connections, namespace: Document, contents: Contents,
                 database: sqlite3.Connection) -> None:
        self._connections, self._namespace, self._contents = connections, namespace, contents
        self._name = namespace["name"]
        self._deletes, self._writes = Index(database), Index(database)
        self._was_empty = False
        self.counts = Counter[Optional[int]]()

    def compare(self, exists: bool) -> None:
        """Reads all of the backup, and so proves it whole before anything is deleted. A namespace
        that does not exist yet counts as empty."""
        there = filter(None, self._read_cluster() if exists else [])
        if (first := next(there, None)) is None:
            self._was_empty = True
            self.counts[IN_BACKUP] = sum(
                len(json.loads(line)["elements"]) if line.startswith(b'{"op":"add-elements"') else 1
                for line in self._contents.lines())
            return
        for subject, side in self._find_differences(chain([first], there)):
            self.counts[side] += 1
            (self._deletes if side == IN_CLUSTER else self._writes).add([subject])

    def describe(self) -> str:
        prefix = printable(self._contents.prefix.decode(errors="backslashreplace"))
        return (f"{self._name}/{prefix}: {quantity(self.counts[IN_CLUSTER], 'records')} to delete, "
                f"{self.counts[IN_BOTH]:,} to overwrite, {self.counts[IN_BACKUP]:,} to bring back.")

    def _read_cluster(self) -> Iterator[bytes]:
        reader = Reader(self._connections, self._namespace, prefix=self._contents.prefix)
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

    def deletes(self) -> Iterator[bytes]:
        return (deletion(self._name, subject) for subject, _ in self._deletes)

    def writes(self) -> Iterator[bytes]:
        if self._was_empty:
            yield from self._contents.lines()
        elif any(self._writes):
            yield from (line for _, line in
                        select(self._contents.lines(), self._writes.__contains__))

    def check(self) -> None:
        for subject, _ in self._find_differences(self._read_cluster()):
            raise Failure(f"{subject} of {self._name} is not as in the backup, although all was "
                          "written\n  What to do: stop the clients that write there.")
