"""Writes the contents of a backup into one namespace, with its files side by side."""
from collections import Counter
from itertools import accumulate
from typing import Callable, Iterable, Iterator, NamedTuple, Union

from quorate_command.cluster.connections import Connections
from quorate_command.cluster.wire import Document
from quorate_command.copies.backup.contents import Contents
from quorate_command.copies.backup.workers import run_side_by_side
from quorate_command.copies.restore import parcels
from quorate_command.copies.restore.fence import own_fence
from quorate_command.copies.restore.parcels import Puts
from quorate_command.copies.restore.present import Present, read_missing
from quorate_command.copies.restore.sending import LINE_MAX, Sender
from quorate_command.tables.lines import Item
from quorate_command.terminal.progress import Progress

Write = Union[Item, Puts]


class Skipped(NamedTuple):
    """The values that have `expired`, and the `existing` keys that --only-missing has met."""

    expired: int = 0
    existing: int = 0


def read_writes(blocks: Iterable[bytes], entry: Document, present: Present, progress: Progress,
                before: int = 0) -> Iterator[Write]:
    """Like read_missing(), but yields whole parcels for blocks that have only plain keys. `before`
    is the number of lines that come before the first block."""
    head, puts, number = b'{"op":"put","ns":"%s",' % entry["name"].encode(), Puts(), 1
    start = len(head)
    for block in blocks:
        lines = block.split(b"\n")[:-1]
        rests = [line[start:] for line in lines if line.startswith(head)]
        if len(rests) < len(lines) or present.has_lines() or b'"expires":' in block or \
                len(block) > LINE_MAX // 2 and max(map(len, lines)) >= LINE_MAX // 2:
            yield puts
            puts = Puts()
            yield from read_missing(block.splitlines(keepends=True), entry, present, progress,
                                    number, before)
            rests = []
        at = 0
        while some := rests[at:at + parcels.PARCEL_LINES - len(puts.rests)]:
            puts.extend(some, number + at, sum(map(len, some)) + (start + 1) * len(some))
            at += len(some)
            if puts.is_full():
                yield puts
                puts = Puts()
        number += len(lines)
    yield puts


class Writer:
    """`listed` is the cluster's list of namespaces. `on_write` is called before anything may have
    been written."""

    def __init__(self, connections: Connections, listed: Document, namespace: Document,
                 only_missing: bool, on_write: Callable[[], None]) -> None:
        self._connections, self._listed, self._namespace = connections, listed, namespace
        self._only_missing, self._on_write = only_missing, on_write

    def _note(self, writes: Iterable[Write]) -> Iterator[Write]:
        for write in writes:
            if not isinstance(write, Puts) or write.rests:
                self._on_write()
                yield write

    def write(self, stages: Iterable[Iterable[Write]], where: str, progress: Progress,
              workers: int = 1, deletes: bool = False) -> Skipped:
        """Finishes each stage before it begins the next."""
        with self._connections.for_worker(workers) as connections, \
                own_fence(connections, self._listed, self._namespace["name"]) as fence:
            sender = Sender(connections, self._namespace, progress, where, fence, restores=True,
                            only_missing=self._only_missing)
            if deletes:
                fence.forget_earlier_runs()
            for writes in stages:
                sender.send(self._note(writes))
        return Skipped(sender.expired, sender.existing)

    def write_parts(self, contents: Contents, present: Present, workers: int, progress: Progress,
                    on_done: Callable[[int], None]) -> Skipped:
        """Leaves out what is `present`, and calls `on_done` for each part that is written."""
        def write_part(part: int, own_progress: Progress) -> tuple[Skipped, "Counter[str]"]:
            entry, counts = {**contents.entry, "file": contents.files[part]["file"]}, Counter[str]()
            writes = read_writes(contents.counted_blocks_of(part, counts), entry, present,
                                 own_progress, starts[part])
            return self.write([writes], entry["file"], own_progress, workers), counts

        def prepare(number: int) -> None:
            self._connections.move_on(number)
            contents.prepare_worker()

        def note(part: int, result: tuple[Skipped, "Counter[str]"]) -> None:
            results.append(result[0])
            counted[part] = result[1]
            on_done(part)

        # What is present is known by its place, so only then does counting need a pass of its own.
        if present.count or present.parts:
            contents.count(workers)
        counted: dict[int, "Counter[str]"] = {}
        starts, results = [0, *accumulate(contents.part_lines)], [Skipped()]
        # The last part may take longest, because it has the collections and the increments.
        last = len(contents.files) - 1
        parts = [part for part in (last, *range(last)) if part not in present.parts]
        workers = max(1, min(workers, len(parts)))
        if workers > 1:
            self._on_write()
        run_side_by_side(workers, parts, write_part, note, progress, prepare)
        contents.take_counts(counted)
        return Skipped(*map(sum, zip(*results)))
