"""Finds out which parts of a backup a namespace already has, and whether it has other data.

Without the notes of an interrupted restore (finished.py), the next one reads what has arrived. The
cluster and the backup may have their keys in any order, so those of the backup are looked up in an
index.
"""
import json
from itertools import chain, groupby
from typing import Any, Callable, Dict, Iterable, Iterator, Optional, Tuple

from quorate_command.cluster.wire import moment, now
from quorate_command.copies.backup.ranges import Piece
from quorate_command.copies.directory.index import KEY, KINDS, SET, content, temporary_database
from quorate_command.copies.restore.sending import LINE_MAX
from quorate_command.tables.lines import Item, is_over, key_of, read_lines
from quorate_command.terminal.progress import Progress

Place = Tuple[int, bytes]


class Present:
    """A bitmap of the backup's lines that the cluster already has, and that need not be sent.
    `is_empty` says that the cluster has nothing at all there. It has all of the `parts` too."""

    def __init__(self) -> None:
        self.count, self.is_empty = 0, True
        self.parts: set[int] = set()
        self._bits = bytearray()

    def has_lines(self) -> bool:
        return bool(self._bits)

    def add(self, line: int) -> None:
        self._bits.extend(bytes(max(0, line // 8 + 1 - len(self._bits))))
        self._bits[line // 8] |= 1 << line % 8
        self.count += 1

    def __contains__(self, line: int) -> bool:
        return line // 8 < len(self._bits) and self._bits[line // 8] >> line % 8 & 1 == 1


def find_other_keys(there: Iterator[Piece], kept: Callable[[], Iterable[Item]], present: Present) \
        -> Iterator[Place]:
    """Yields the keys that differ from the backup. Equal keys are added to `present`, unless they
    may be on too few replicas, as after an interrupted write."""
    first = next(there, None)
    if first is None:
        return
    at = moment(now())
    with temporary_database() as index:
        index.execute("CREATE TABLE kept (content, line, expires)")
        index.executemany("INSERT INTO kept VALUES (?, ?, ?)",
                          ((content(item), item.line, item.get("expires")) for item in kept()
                           if item["op"] == "put" and not is_over(item, at)))
        index.execute("CREATE INDEX by_content ON kept (content, line, expires)")
        for piece in chain([first], there):
            for item in map(json.loads, piece.data.splitlines()):
                found = index.execute("SELECT line, expires FROM kept WHERE content = ?",
                                      (content(item),)).fetchone()
                if not found and not is_over(item, at):
                    yield KEY, key_of(item)
                elif found and piece.is_stable and found[1] == item.get("expires"):
                    present.add(found[0])


def by_place(items: Iterable[Item]) -> Iterator[Tuple[Place, Iterator[Item]]]:
    at = moment(now())
    return groupby((item for item in items if item["op"] != "put" and not is_over(item, at)),
                   lambda item: (KINDS[item["op"]], key_of(item)))


def is_part(place: Place, there: Iterator[Item], kept: Iterator[Item]) -> bool:
    """Returns whether all that the cluster has of a collection or counter came from the backup."""
    if place[0] == SET:
        return {element for item in there for element in item["elements"]} <= \
            {element for item in kept for element in item["elements"]}
    found, whole = ([(content(item), item.get("idempotency-key")) for item in items]
                    for items in (there, kept))
    # Older releases give entries new ids, and restore them in their order.
    return set(found) <= set(whole) or \
        [one for one, _ in found] == [one for one, _ in whole[:len(found)]]


def find_other_collection(there: Iterable[Item], kept: Iterable[Item]) -> Optional[Place]:
    """Returns the first timeline, set or counter in the cluster that is not from the backup. Both
    inputs must be in the same order."""
    rest = by_place(kept)
    last: Tuple[Place, Iterator[Item]] = ((-1, b""), iter(()))
    for place, items in by_place(there):
        while last[0] < place:
            following = next(rest, None)
            if following is None:
                return place
            last = following
        if last[0] != place or not is_part(place, items, last[1]):
            return place
    return None


def read_missing(lines: Iterable[bytes], entry: Dict[str, Any], present: Present,
                 progress: Progress, first: int = 1, before: int = 0) -> Iterator[Item]:
    """Yields the lines that are not in `present`. Most need not be parsed, because the checksum has
    shown that the file is as the backup wrote it. They are numbered from `first`, and the earlier
    files have `before` lines."""
    head = b'{"op":"put","ns":"%s",' % entry["name"].encode()
    for number, line in enumerate(lines, first):
        if present.count and before + number in present:
            progress.skip(len(line))
        elif line.startswith(head) and len(line) <= LINE_MAX // 2 and b'"expires":' not in line:
            item = Item(op="put")
            item.line, item.size, item.rest = number, len(line), line[len(head):].rstrip()
            yield item
        else:
            yield from read_lines([line], entry["file"], number)
