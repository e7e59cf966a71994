"""Reads the keys of a namespace in the order in which nodes store them, which is the cheapest.

Several ranges of partitions are read at once. The proxy sends their keys as lines of a batch, and
these are passed on without being parsed, so threads are enough to keep all processors busy.
"""
import json
import re
from collections import deque
from concurrent.futures import Future
from typing import (Any, Callable, Container, Deque, Dict, Iterator, List, NamedTuple, Optional,
                    Tuple)

from quorate_command.cluster.client import Client
from quorate_command.cluster.connections import Connections

AT_ONCE = 4  # this many ranges are read in parallel
HELD_MAX = 8 << 20  # bytes that a range reads ahead
# A range is chosen so that it is likely to fit on one page.
RANGE_KEYS, RANGE_BYTES, RANGES_MIN = 800, 2 << 20, 16
LONG = b'{"key":'  # a line begins like this if its value was too long for the page
STABLE = re.compile(r"\bstable(,|$)")


class Piece(NamedTuple):
    """A block of lines. `size` is their length before they were packed into `data`. `is_stable`
    says that a quorum is known to have them on disk."""

    data: bytes
    size: int
    lines: int
    largest: int = 0
    is_stable: bool = False


class Source(NamedTuple):
    """`listing` is the path and query to read. `read_long` fetches the line of a key whose value
    was too long for its page, and returns None if the key is gone."""

    listing: str
    read_long: Callable[[Client, Dict[str, Any]], Optional[bytes]]
    pack: Callable[[bytes], bytes]


def split_page(page: bytes) -> Tuple[List[bytes], Dict[str, Any]]:
    """Takes a page of `values=lines` apart. Returns its blocks of lines, in which each line for a
    long value stands alone, and the members of its last line."""
    end = page.rfind(b"\n", 0, -1) + 1
    lines = page[:end]
    has_long = lines.startswith(LONG) or b"\n" + LONG in lines
    return (re.split(b"(?m)^(%s.*\n)" % re.escape(LONG), lines) if has_long else [lines],
            json.loads(page[end:]))


class Range:
    """Reads the partitions from `first` up to, but not including, `end`."""

    def __init__(self, source: Source, first: int, end: int) -> None:
        self.source, self.first, self.end = source, first, end
        self._cursor: Optional[str] = ""  # None after the last page
        self._left: Deque[bytes] = deque()  # the unprocessed part of the last page
        self._largest, self._is_stable = 0, False
        self._pieces: List[Piece] = []
        self._held = 0

    def is_over(self) -> bool:
        return self._cursor is None and not self._left

    def read(self, client: Client) -> List[Piece]:
        """Returns the next pieces. After a failure, another call continues at the same place."""
        while self._held < HELD_MAX and not self.is_over():
            if not self._left:
                self._read_page(client)
                continue
            lines: Optional[bytes] = self._left[0]
            is_long = self._left[0].startswith(LONG)
            if is_long:
                lines = self.source.read_long(client, json.loads(self._left[0]))
            self._left.popleft()
            if lines:
                self._pieces.append(Piece(self.source.pack(lines), len(lines), lines.count(b"\n"),
                                          self._largest, self._is_stable and not is_long))
                self._held += len(self._pieces[-1].data)
        pieces, self._pieces, self._held = self._pieces, [], 0
        return pieces

    def _read_page(self, client: Client) -> None:
        answer = client.open("GET", f"{self.source.listing}&limit=1000&values=lines&partitions="
                                    f"{self.first}-{self.end - 1}&cursor={self._cursor}")
        blocks, last = split_page(answer.read())
        self._cursor, self._largest = last["cursor"], last["largest"]
        self._is_stable = bool(STABLE.search(answer.headers["Consistency-Receipt"]))
        self._left.extend(blocks)


def read_ranges(connections: Connections, source: Source, partitions: int,
                reach: Callable[[float], None], left_out: Container[int] = (),
                span: Optional[range] = None) -> Iterator[Piece]:
    """Yields the pieces in the order of the partitions, so that the same data gives the same
    output. Calls `reach` with the share of the partitions whose pieces have all been yielded.
    With a `span`, it reads only those partitions."""
    coming: Deque[Tuple[Range, "Future[List[Piece]]"]] = deque()
    first, stop = (span.start, span.stop) if span else (0, partitions)
    width, done, keys, size = 1, 0, 0, 0
    while coming or first < stop:
        while first < stop and len(coming) < AT_ONCE:
            end = min(first + width, stop)
            end = next((number for number in range(first, end) if number in left_out), end)
            if end > first:
                one = Range(source, first, end)
                coming.append((one, connections.submit(one.read)))
            first = max(end, first + 1)
        if not coming:
            break
        one, future = coming.popleft()
        pieces = future.result()
        keys += sum(piece.lines for piece in pieces)
        size += sum(piece.size for piece in pieces)
        if is_over := one.is_over():
            done += one.end - one.first
            fitting = min(RANGE_KEYS / (keys + 1), RANGE_BYTES / (size + 1)) * done
            width = max(1, min(int(fitting), partitions // RANGES_MIN))
        else:
            coming.appendleft((one, connections.submit(one.read)))
        yield from pieces
        if is_over:
            reach(one.end / partitions)
