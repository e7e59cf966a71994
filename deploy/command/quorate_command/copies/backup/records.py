"""Reads everything in a namespace, as lines that POST /v1/batch takes.

Keys come first, as ranges.py reads them or in the order of their bytes; in kind crdt then
timelines, sets and counters, by name. The entries of a timeline come oldest first, each under an
Idempotency-Key made of its id, so that it is appended once however often the line is sent.
"""
import base64
import datetime
import hashlib
import json
import re
import secrets
import tempfile
import time
import urllib.parse
from collections import deque
from concurrent.futures import Future
from functools import partial
from itertools import chain, islice
from typing import (IO, Callable, Container, Deque, Dict, Iterable, Iterator, List, Optional, Set,
                    Tuple, TypeVar, Union)

from quorate_command.cluster.client import Client, Failure, printable
from quorate_command.cluster.connections import Connections
from quorate_command.cluster.wire import Document, dump, moment, now, read_header, text_or_base64
from quorate_command.copies.backup.batches import find, submit_reads
from quorate_command.copies.backup.ranges import LONG, Piece, Source, read_ranges, split_page
from quorate_command.tables.lines import key_of
from quorate_command.terminal.progress import Progress, warn

PAGE_BYTES = 4 << 20
PAGE_VALUE = 64 << 10  # a page does not include values that are longer than this
# Nodes look into all partitions for each page in the order of keys. Values longer than this would
# make for many short pages, and are cheaper to read one by one.
ALONE = 8 << 10
AHEAD_BYTES, AHEAD_ITEMS = 64 << 20, 256
# The limit in bytes assumes that every value is as long as it can be.
BATCH_LINES, BATCH_BYTES, BATCHES_AHEAD = 256, 32 << 20, 4
FIRST_ENTRIES = 16  # a batch has this many entries of each timeline
SPOOL_BYTES, PIECE_BYTES = 8 << 20, 1 << 20
ELEMENTS_MAX = 256  # a batch line holds at most this many elements of a set
ANY_TYPE = "application/octet-stream"
ENTRY_ID = re.compile("[0-9a-f]{32}([0-9a-f]{32})?")
SUM_KEY = re.compile("[0-9a-f]{16}-[0-9a-f]{32}")
FIRST_ID_MS = 1_700_000_000_000  # No proxy has made an id before this moment, in 2023.
OVERFLOWED_MAX = 1000  # A manifest names at most this many counters of a namespace.

# This is a line, or the future of a request that fetches it, with its size. A record that has been
# deleted meanwhile may have an empty line.
Coming = Tuple[int, Union[bytes, "Future[bytes]"]]
# A page has blocks of lines, and the items of keys whose values have to be fetched. It comes with
# the next page's cursor, and the average size of a key.
SortedPage = Tuple[List[Union[bytes, Document]], Optional[str], int]
T = TypeVar("T")


def is_made_id(text: str) -> bool:
    """Tells the id that a proxy has given an entry from a UUID or hash that somebody uses as an
    Idempotency-Key. An id begins with 48 bits of milliseconds, and a counter that is small."""
    return bool(ENTRY_ID.fullmatch(text)) and text[12] == "0" and \
        FIRST_ID_MS < int(text[:12], 16) < 1000 * (time.time() + 86400)


def is_exported_sum(item: Document) -> bool:
    """Every release has ended the Idempotency-Key of a counter's line with a hash of its name.
    Those before 0.4.0 hashed the name in other spellings."""
    key, name = item.get("idempotency-key", ""), key_of(item)
    if not (SUM_KEY.fullmatch(key) and isinstance(item.get("by"), int) and
            item.keys() <= {"op", "ns", "key", "key-base64", "by", "idempotency-key"}):
        return False
    older = (dump([text]).encode() for text in (urllib.parse.quote(name, safe=""), name.hex()))
    return key[17:] in map(_hash_name, [name, *older])


def _hash_name(name: bytes) -> str:
    return hashlib.sha256(name).hexdigest()[:32]


def read_ahead(items: Iterable[Tuple[int, T]]) -> Iterator[T]:
    """Takes items before they are needed, so that their requests run side by side. Each comes with
    its size, which limits how far that goes."""
    waiting: Deque[Tuple[int, T]] = deque()
    held = 0
    for item in items:
        waiting.append(item)
        held += item[0]
        while held > AHEAD_BYTES or len(waiting) > AHEAD_ITEMS:
            held -= waiting[0][0]
            yield waiting.popleft()[1]
    yield from (item for _, item in waiting)


def in_order(lines: Iterable[Coming]) -> Iterator[bytes]:
    return filter(None, (one if isinstance(one, bytes) else one.result()
                         for one in read_ahead(lines)))


def fit_page(usual: int) -> int:
    """Returns how many items of this size to ask for. Their size is 0 until a page has shown it."""
    return max(16, min(1000, PAGE_BYTES // usual)) if usual else 100


def describe_value(content_type: Optional[str], expires: Optional[str]) -> Document:
    """Returns the members of a line that come before its value."""
    return {**({} if content_type in (None, ANY_TYPE) else {"content-type": content_type}),
            **({"expires": expires} if expires else {})}


def in_pieces(lines: Iterable[bytes], pack: Callable[[bytes], bytes] = bytes) -> Iterator[Piece]:
    rest = iter(lines)
    for line in rest:
        block = bytearray(line)
        while len(block) < PIECE_BYTES and (line := next(rest, b"")):
            block += line
        yield Piece(pack(bytes(block)), len(block), block.count(b"\n"))


def counted(pieces: Iterable[Piece], progress: Progress) -> Iterator[bytes]:
    for piece in pieces:
        progress.add(piece.size, piece.lines)
        yield piece.data


class Reader:
    """Reads one namespace, from a snapshot if one is given. `counts` has the number of keys,
    timelines and so on that were read, and `largest` the size of the longest value. `prefix` limits
    it to the keys and collections whose names begin with that. `left_out` has the partitions whose
    keys are not read, and `is_wanted` chooses the collections by their kind and encoded name.
    A counter whose sum has overflowed is an error, unless `overflowed` is there to collect it."""

    def __init__(self, connections: Connections, namespace: Document,
                 snapshot: Optional[str] = None, prefix: bytes = b"",
                 overflowed: Optional[Set[bytes]] = None) -> None:
        self._overflowed = overflowed
        self._prefix = f"&prefix={urllib.parse.quote(prefix, safe='')}" if prefix else ""
        self._level = {**({"snapshot": snapshot} if snapshot else {"level": "quorum"}),
                       "timeout": "20s"}
        self._ask = urllib.parse.urlencode(self._level)
        self.connections, self.name = connections, str(namespace["name"])
        self.is_crdt = namespace["kind"] == "crdt"
        self.partitions = namespace["partitions"]
        self.counts: Dict[str, int] = {"keys": 0}
        self.largest = 0
        self.left_out: Container[int] = ()
        self.is_wanted: Callable[[str, str], bool] = lambda kind, name: True
        self.names_query = "limit=1000" + self._prefix
        self._run = secrets.token_hex(8)

    def sorted_keys(self) -> Iterator[bytes]:
        """Yields blocks of lines. The next page is read while one is passed on."""
        coming: "Optional[Future[SortedPage]]" = self.connections.submit(self._sorted_page)
        while coming:
            parts, cursor, usual = coming.result()
            coming = self.connections.submit(
                partial(self._sorted_page, cursor=cursor, usual=usual)) if cursor else None
            yield from in_order((0, part) if isinstance(part, bytes) else self._key(part)
                                for part in parts)

    def keys(self, reach: Callable[[float], None], pack: Callable[[bytes], bytes] = bytes,
             span: Optional[range] = None) -> Iterator[Piece]:
        """Yields the keys in the cheapest order that the proxy offers. Calls `reach` with the share
        that is done, if that is known. A `span` limits it to these partitions."""
        source = Source(f"/v1/kv/{self.name}?{self._ask}{self._prefix}", self._long_key, pack)
        for piece in read_ranges(self.connections, source, self.partitions, reach, self.left_out,
                                 span):
            self.counts["keys"] += piece.lines
            self.largest = max(self.largest, piece.largest)
            yield piece

    def pieces(self, reach: Callable[[float], None], pack: Callable[[bytes], bytes] = bytes) \
            -> Iterator[Piece]:
        """Like keys(), for the whole namespace."""
        return chain(self.keys(reach, pack), in_pieces(self.collections(), pack))

    def collections(self) -> Iterator[bytes]:
        if not self.is_crdt:
            return
        self.counts.update(timelines=0, entries=0, sets=0, elements=0, counters=0)
        with tempfile.SpooledTemporaryFile(SPOOL_BYTES) as spool:
            for name, pages in self._collections("timelines", "entries", "before", {
                    "limit": FIRST_ENTRIES, "values": "bytes"}, "limit={limit}&values=bytes"):
                before = self.counts["entries"]
                for line in self._timeline(name, pages, spool):
                    self.counts["entries"] += 1
                    yield line
                self.counts["timelines"] += self.counts["entries"] > before
        for name, pages in self._collections("sets", "elements", "cursor", {
                "limit": ELEMENTS_MAX}, f"limit={ELEMENTS_MAX}"):
            before = self.counts["elements"]
            for elements in (page["elements"] for page in pages if page["elements"]):
                self.counts["elements"] += len(elements)
                yield self._line("add-elements", name, {"elements": elements})
            self.counts["sets"] += self.counts["elements"] > before
        for name, answer in self._ask_each(self._names("counters"),
                                           self._question("counter", {"numbers": "text"}), 1):
            if answer and (line := self._counter(name, answer)):
                self.counts["counters"] += 1
                yield line

    def _line(self, op: str, key: bytes, members: Document) -> bytes:
        line = {"op": op, "ns": self.name, **text_or_base64(key, "key", "key-base64"), **members}
        return dump(line).encode() + b"\n"

    def _question(self, op: str, members: Document) -> Callable[[bytes], bytes]:
        """Returns a function that makes the line for a name. The rest is encoded only once."""
        head = dump({"op": op, "ns": self.name, **self._level, **members})[:-1].encode()
        return lambda name: b'%s,"key-base64":"%s"}' % (head, base64.b64encode(name))

    # Paging and reading ahead

    def _sorted_page(self, client: Client, cursor: str = "", usual: int = 0) -> SortedPage:
        """`usual` is the average size on the page before, or 0 if that is not known yet."""
        target = f"/v1/kv/{self.name}?{self._ask}{self._prefix}&order=key&cursor={cursor}"
        parts: List[Union[bytes, Document]]
        if usual >= ALONE:
            last = client.get(f"{target}&limit=1000")
            parts = last["keys"]
        else:
            blocks, last = split_page(
                client.open("GET", f"{target}&limit={fit_page(usual)}&values=lines").read())
            parts = [json.loads(block) if block.startswith(LONG) else block for block in blocks]
        count = sum(part.count(b"\n") if isinstance(part, bytes) else 1 for part in parts)
        size = sum(len(part) if isinstance(part, bytes) else min(part["size"], PAGE_VALUE)
                   for part in parts)
        return parts, last["cursor"], 1 + size // count if count else usual

    def _pages(self, path: str, query: str, list_name: str, next_name: str = "cursor",
               start: Optional[str] = None) -> Iterator[Document]:
        """Iterates over a listing's pages, and reads one ahead. The first is requested at once."""
        limit = fit_page(0)

        def ask(place: Optional[str]) -> "Future[Document]":
            where = f"&{next_name}={place}" if place else ""
            target = f"{path}?{self._ask}&{query.format(limit=limit)}{where}"
            return self.connections.submit(lambda client: client.get(target))

        def follow(coming: Optional["Future[Document]"]) -> Iterator[Document]:
            nonlocal limit
            while coming:
                page = coming.result()
                sizes = [min(item["size"], PAGE_VALUE) for item in page[list_name]
                         if "size" in item]
                if sizes:
                    limit = fit_page(1 + sum(sizes) // len(sizes))
                coming = ask(page[next_name]) if page[next_name] else None
                yield page

        return follow(ask(start))

    def _names(self, kind: str) -> Iterator[bytes]:
        """Yields the names of all timelines, sets or counters."""
        for page in self._pages(f"/v1/{kind}/{self.name}", self.names_query, kind):
            yield from (urllib.parse.unquote_to_bytes(item["name"]) for item in page[kind]
                        if self.is_wanted(kind, item["name"]))

    def _ask_each(self, subjects: Iterator[T], ask: Callable[[T], bytes], size: int) \
            -> Iterator[Tuple[T, Optional[Document]]]:
        """Yields each subject with the answer to its line, which has at most `size` bytes."""
        groups = iter(lambda: list(islice(subjects, min(BATCH_LINES, BATCH_BYTES // size))), [])
        for some, answers in read_ahead((AHEAD_BYTES // BATCHES_AHEAD, (some, submit_reads(
                self.connections, list(map(ask, some))))) for some in groups):
            yield from zip(some, answers.result())

    def _collections(self, kind: str, op: str, next_name: str, first: Document, query: str) \
            -> Iterator[Tuple[bytes, Iterable[Document]]]:
        """The first pages come in batches, and most collections have no other."""
        def follow(name: bytes, page: Document) -> Iterable[Document]:
            return chain([page], self._pages(self._path(kind, name), query, op, next_name,
                                             page[next_name])) if page[next_name] else [page]
        answers = self._ask_each(self._names(kind), self._question(op, first),
                                 FIRST_ENTRIES * PAGE_VALUE)
        return read_ahead((PAGE_BYTES, (name, follow(name, answer["document"])))
                          for name, answer in answers if answer)

    def _path(self, kind: str, name: bytes) -> str:
        return f"/v1/{kind}/{self.name}/{urllib.parse.quote(name, safe='')}"

    # Values. If a long one is deleted before it is fetched, `gone` takes the place of its line.

    def _value(self, item: Document) -> Document:
        """Converts the value of a listed item into the members of a batch line."""
        return {**describe_value(item["content-type"], item.get("expires")),
                "value" if item["encoding"] == "text" else "base64": item["value"]}

    def _long_value(self, client: Client, path: str, item: Document) -> Optional[Document]:
        """Fetches a value that was too long for its page, and returns it as _value() does. Returns
        None if it has been deleted."""
        start = now()
        if not (found := find(client, f"{path}?{self._ask}")):
            return None
        (headers, raw), expires = found, None
        if left := headers.get("Quorate-Ttl"):
            # The value may have been replaced since it was listed.
            is_listed = item.get("etag") in (None, headers["ETag"])
            expires = (is_listed and item.get("expires")) or moment(
                start + datetime.timedelta(seconds=float(left)))
        return {**describe_value(read_header(headers["Content-Type"]), expires),
                **text_or_base64(raw, "value", "base64")}

    def _long_key(self, client: Client, item: Document, gone: bytes = b"") -> bytes:
        members = self._long_value(client, f"/v1/kv/{self.name}/{item['key']}", item)
        return self._line("put", base64.b64decode(item["key-base64"]), members) if members else gone

    def _key(self, item: Document, gone: bytes = b"") -> Coming:
        self.largest = max(self.largest, item["size"])
        if "value" not in item:
            return item["size"], self.connections.submit(
                partial(self._long_key, item=item, gone=gone))
        key = base64.b64decode(item["key-base64"])
        return item["size"], self._line("put", key, self._value(item))

    def _entry(self, name: bytes, entry: Document, gone: bytes = b"") -> Coming:
        def append(members: Optional[Document]) -> bytes:
            return self._line("append", name, {"idempotency-key": entry["id"], **members}) \
                if members else gone
        self.largest = max(self.largest, entry["size"])
        if "value" in entry:
            return entry["size"], append(self._value(entry))
        path = f"{self._path('timelines', name)}/entries/{entry['id']}"
        return entry["size"], self.connections.submit(
            lambda client: append(self._long_value(client, path, entry)))

    # Timelines and counters

    def _timeline(self, name: bytes, pages: Iterable[Document], spool: IO[bytes]) \
            -> Iterator[bytes]:
        """Yields the entries oldest first. Pages arrive newest first, so all but the last one are
        spooled."""
        ends = [0]
        for page in pages:
            lines = in_order(self._entry(name, entry) for entry in reversed(page["entries"]))
            if page["before"]:
                spool.seek(ends[-1])
                ends.append(ends[-1] + sum(map(spool.write, lines)))
            else:
                yield from lines
        while (end := ends.pop()) > 0:
            spool.seek(ends[-1])
            yield from spool.read(end - ends[-1]).splitlines(keepends=True)

    def _counter(self, name: bytes, answer: Document) -> bytes:
        """Returns no line if the sum has overflowed."""
        if "document" in answer:
            return self._line("add", name, {"by": int(answer["document"]["value"]),
                                            "idempotency-key": f"{self._run}-{_hash_name(name)}"})
        shown = printable(f"{self.name}/{name.decode(errors='backslashreplace')}")
        why = (f"the counter {shown} cannot be read, because its sum has more than 64 bits\n  What "
               "to do: stop the client that adds to it, and delete it with quorate del --counter.")
        if self._overflowed is None or len(self._overflowed) >= OVERFLOWED_MAX:
            raise Failure(why)
        warn(why)
        self._overflowed.add(name)
        return b""
