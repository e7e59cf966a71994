"""The keys of a namespace in the order in which nodes store them, which is the cheapest to read.

Several ranges of partitions are read at once. The proxy sends their keys as lines of a batch, and
these are passed on without being parsed, so threads are enough to keep all processors busy.
"""
import json
import re
from collections import deque
from concurrent.futures import Future
from typing import Any, Callable, Deque, Dict, Iterator, List, NamedTuple, Optional, Tuple

from client import Client, Failure, Refused
from connections import Connections

AT_ONCE = 4  # ranges
HELD_MAX = 8 << 20  # bytes that a range reads ahead
# A range is chosen so that it is likely to fit on one page.
RANGE_KEYS, RANGE_BYTES, RANGES_MIN = 800, 2 << 20, 16
LONG = b'{"key":'  # begins the line of a key whose value the page does not show
STABLE = re.compile(r"\bstable(,|$)")


class Piece(NamedTuple):
    """Some lines. `size`: their bytes before they were packed into `data`. `is_stable`: a quorum is
    known to have them on disk."""

    data: bytes
    size: int
    lines: int
    largest: int = 0
    is_stable: bool = False


class Source(NamedTuple):
    """`listing`: path and query. `read_long`: the line of a listed key; None if it is gone."""

    listing: str
    read_long: Callable[[Client, Dict[str, Any]], Optional[bytes]]
    pack: Callable[[bytes], bytes]


class Range:
    """The partitions from `first` to before `end`."""

    def __init__(self, source: Source, first: int, end: int) -> None:
        self.source, self.first, self.end = source, first, end
        self._cursor: Optional[str] = ""  # None: there is no further page
        self._left: Deque[bytes] = deque()  # of the last page
        self._largest, self._is_stable = 0, False
        self._pieces: List[Piece] = []
        self._held = 0

    def is_over(self) -> bool:
        return self._cursor is None and not self._left

    def read(self, client: Client) -> List[Piece]:
        """The next pieces. After a failure it goes on where it was."""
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
        try:
            answer = client.open("GET", f"{self.source.listing}&limit=1000&values=lines&partitions="
                                        f"{self.first}-{self.end - 1}&cursor={self._cursor}")
        except Refused as refused:
            if refused.kind != "bad-query":
                raise
            # During an upgrade; another proxy is tried.
            raise Failure(f"the proxy at {client.url} is of an earlier release than the one that "
                          "was asked first\n  What to do: name only one of them with --url.") \
                from None
        page = answer.read()
        end = page.rfind(b"\n", 0, -1) + 1
        last = json.loads(page[end:])
        self._cursor, self._largest = last["cursor"], last["largest"]
        self._is_stable = bool(STABLE.search(answer.headers["Consistency-Receipt"]))
        lines = page[:end]
        has_long = lines.startswith(LONG) or b"\n" + LONG in lines
        self._left.extend(re.split(b"(?m)^(%s.*\n)" % re.escape(LONG), lines) if has_long
                          else [lines])


def read_ranges(connections: Connections, source: Source, partitions: int,
                reach: Callable[[float], None]) -> Iterator[Piece]:
    """In the order of the partitions, so that the same data makes the same lines. `reach` is told
    what share of them is done."""
    coming: Deque[Tuple[Range, "Future[List[Piece]]"]] = deque()
    first, width, keys, size = 0, 1, 0, 0
    while coming or first < partitions:
        while first < partitions and len(coming) < AT_ONCE:
            one = Range(source, first, min(first + width, partitions))
            coming.append((one, connections.submit(one.read)))
            first = one.end
        one, future = coming.popleft()
        pieces = future.result()
        keys += sum(piece.lines for piece in pieces)
        size += sum(piece.size for piece in pieces)
        if one.is_over():
            fitting = min(RANGE_KEYS / (keys + 1), RANGE_BYTES / (size + 1)) * one.end
            width = max(1, min(int(fitting), partitions // RANGES_MIN))
            reach(one.end / partitions)
        else:
            coming.appendleft((one, connections.submit(one.read)))
        yield from pieces
