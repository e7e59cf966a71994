"""Reads everything in a namespace, as lines that POST /v1/batch takes.

Keys come first, as ranges.py reads them or in the order of their bytes; in kind crdt then
timelines, sets and counters, by name. The entries of a timeline come oldest first, each under an
Idempotency-Key made of its id, so that it is appended once however often the line is sent.
"""
import base64
import datetime
import hashlib
import secrets
import tempfile
import urllib.parse
from collections import deque
from concurrent.futures import Future
from functools import partial
from itertools import chain, islice
from typing import (Any, Callable, Container, Deque, Dict, Iterable, Iterator, List, Optional,
                    Tuple, TypeVar, Union)

from cluster.client import Client, Failure, Refused
from cluster.connections import Connections
from cluster.wire import Document, dump, moment, now, text_or_base64
from copies.batches import find, submit_reads
from copies.ranges import Piece, Source, read_ranges

PAGE_BYTES = 4 << 20
PAGE_VALUE = 64 << 10  # a page does not include values that are longer than this
# Nodes look into all partitions for each page in the order of keys. Values longer than this would
# make for many short pages, and are cheaper to read one by one.
ALONE = 8 << 10
AHEAD_BYTES, AHEAD_ITEMS, AHEAD_NAMES = 64 << 20, 256, 16
# The limit in bytes assumes that every value is as long as it can be.
BATCH_LINES, BATCH_BYTES, BATCHES_AHEAD = 256, 32 << 20, 4
FIRST_ENTRIES = 16  # a batch has this many entries of each timeline
SPOOL_BYTES, PIECE_BYTES = 8 << 20, 1 << 20
ELEMENTS_MAX = 256  # a batch line holds at most this many elements of a set
ANY_TYPE = "application/octet-stream"

Page = Dict[str, Any]
# This is a line, or the future of a request that fetches some. A deleted record has None.
Coming = Union[bytes, "Future[Optional[bytes]]", "Future[List[Optional[bytes]]]"]
T = TypeVar("T")


def short_hash(*texts: object) -> str:
    return hashlib.sha256(dump(texts).encode()).hexdigest()[:32]


def in_groups(items: Iterable[T], count: int) -> Iterator[List[T]]:
    rest = iter(items)
    return iter(lambda: list(islice(rest, count)), [])


def read_ahead(items: Iterable[T], count: int) -> Iterator[T]:
    coming: Deque[T] = deque()
    for item in items:
        coming.append(item)
        if len(coming) > count:
            yield coming.popleft()
    yield from coming


def in_pieces(lines: Iterable[bytes], pack: Callable[[bytes], bytes] = bytes) -> Iterator[Piece]:
    rest = iter(lines)
    for line in rest:
        block = bytearray(line)
        while len(block) < PIECE_BYTES and (line := next(rest, b"")):
            block += line
        yield Piece(pack(bytes(block)), len(block), block.count(b"\n"))


class Reader:
    """Reads one namespace, from a snapshot if one is given. `counts` has the number of keys,
    timelines and so on that were read, and `largest` the size of the longest value. `prefix` limits
    it to the keys and collections whose names begin with that. `left_out` has the partitions whose
    keys are not read, and `is_wanted` chooses the collections by their kind and encoded name."""

    def __init__(self, connections: Connections, namespace: Dict[str, Any],
                 snapshot: Optional[str] = None, prefix: bytes = b"") -> None:
        self._prefix = f"&prefix={urllib.parse.quote(prefix, safe='')}" if prefix else ""
        self._level = {**({"snapshot": snapshot} if snapshot else {"level": "quorum"}),
                       "timeout": "20s"}
        self._ask = urllib.parse.urlencode(self._level)
        self.connections, self.name = connections, str(namespace["name"])
        self.is_crdt = namespace["kind"] == "crdt"
        # Earlier releases cannot list by partition, and omit this.
        self.partitions = namespace.get("partitions")
        self.counts: Dict[str, int] = {"keys": 0}
        self.largest = 0
        self.left_out: Container[int] = ()
        self.is_wanted: Callable[[str, str], bool] = lambda kind, name: True
        self.names_query = "limit=1000" + self._prefix
        self._run = secrets.token_hex(8)

    def sorted_keys(self) -> Iterator[bytes]:
        return self._in_order(self._keys())

    def keys(self, reach: Callable[[float], None], pack: Callable[[bytes], bytes] = bytes) \
            -> Iterator[Piece]:
        """Yields the keys in the cheapest order that the proxy offers. Calls `reach` with the share
        that is done, if that is known."""
        source = Source(f"/v1/kv/{self.name}?{self._ask}{self._prefix}", self._long_key, pack)
        for piece in read_ranges(self.connections, source, self.partitions, reach, self.left_out) \
                if self.partitions else in_pieces(self.sorted_keys(), pack):
            self.counts["keys"] += piece.lines
            self.largest = max(self.largest, piece.largest)
            yield piece

    def collections(self) -> Iterator[bytes]:
        if self.is_crdt:
            self.counts.update(timelines=0, entries=0, sets=0, elements=0, counters=0)
            last = None
            for name, pages in self._collections("timelines", "entries", "before", {
                    "limit": FIRST_ENTRIES, "values": "bytes"}, "limit={limit}&values=bytes"):
                yield from self._timeline(name, pages)
            for name, pages in self._collections("sets", "elements", "cursor", {
                    "limit": ELEMENTS_MAX}, f"limit={ELEMENTS_MAX}"):
                for elements in (page["elements"] for page in pages if page["elements"]):
                    yield self._line("add-elements", name, {"elements": elements})
                    self.counts["elements"] += len(elements)
                    self.counts["sets"] += name != last
                    last = name
            for name, sum_ in self._ask_each("counters", "counter", {"numbers": "text"}, 1):
                self.counts["counters"] += 1
                yield self._counter(name, sum_)

    def _question(self, op: str, key: bytes, members: Document) -> Document:
        return {"op": op, "ns": self.name, **text_or_base64(key, "key", "key-base64"),
                **self._level, **members}

    def _line(self, op: str, key: bytes, members: Dict[str, Any]) -> bytes:
        line = {"op": op, "ns": self.name, **text_or_base64(key, "key", "key-base64"), **members}
        return dump(line).encode() + b"\n"

    # Paging and reading ahead

    def _pages(self, path: str, query: str, list_name: str, next_name: str = "cursor",
               start: Optional[str] = None) -> Iterator[Page]:
        """Iterates over a listing's pages, and reads one ahead. The first is requested at once."""
        limit, values = 100, "order=key"

        def ask(place: Optional[str]) -> "Future[Page]":
            where = f"&{next_name}={place}" if place else ""
            target = f"{path}?{self._ask}&{query.format(limit=limit, values=values)}{where}"
            return self.connections.submit(lambda client: client.get(target))

        def follow(coming: Optional["Future[Page]"]) -> Iterator[Page]:
            nonlocal limit, values
            while coming:
                page = coming.result()
                sizes = [min(item["size"], PAGE_VALUE) for item in page[list_name]
                         if "size" in item]
                if sizes:
                    usual = 1 + sum(sizes) // len(sizes)
                    is_small = usual < ALONE or "{values}" not in query
                    limit = max(16, min(1000, PAGE_BYTES // usual)) if is_small else 1000
                    values = "values=bytes" if is_small else "order=key"
                coming = ask(page[next_name]) if page[next_name] else None
                yield page

        return follow(ask(start))

    def _names(self, kind: str) -> Iterator[str]:
        """Yields the names of all timelines, sets or counters, percent-encoded."""
        try:
            for page in self._pages(f"/v1/{kind}/{self.name}", self.names_query, kind):
                yield from filter(partial(self.is_wanted, kind),
                                  (item["name"] for item in page[kind]))
        except Refused as refused:
            if refused.kind != "not-found":
                raise
            raise Failure(f"the proxy cannot list the {kind} of {self.name}, as earlier releases "
                          "could not\n  What to do: upgrade it, or name other namespaces with "
                          "--namespace.") from None

    def _ask_each(self, kind: str, op: str, members: Document, size: int) \
            -> Iterator[Tuple[bytes, Page]]:
        """Yields each name of this kind with its answer, which has at most `size` bytes."""
        def submit(names: List[bytes]) -> "Future[List[Any]]":
            lines = [self._question(op, name, members) for name in names]
            return submit_reads(self.connections, lines,
                                lambda _, at, answer: answer and (names[at], answer["document"]))
        for batch in read_ahead(map(submit, in_groups(
                map(urllib.parse.unquote_to_bytes, self._names(kind)),
                min(BATCH_LINES, BATCH_BYTES // size))), BATCHES_AHEAD):
            yield from filter(None, batch.result())

    def _collections(self, kind: str, op: str, next_name: str, first: Document, query: str) \
            -> Iterator[Tuple[bytes, Iterator[Page]]]:
        """The first pages come in batches, and most collections have no other."""
        return read_ahead(((name, chain([page], self._pages(
            f"/v1/{kind}/{self.name}/{urllib.parse.quote(name, safe='')}", query, op, next_name,
            page[next_name]) if page[next_name] else []))
            for name, page in self._ask_each(kind, op, first, FIRST_ENTRIES * PAGE_VALUE)),
            AHEAD_NAMES)

    def _in_order(self, items: Iterator[Tuple[int, Coming]]) -> Iterator[bytes]:
        """Yields the items' lines in order. Each item comes with its size, which limits how far
        requests may run ahead."""
        waiting: Deque[Tuple[int, Coming]] = deque()
        held = 0
        for size, item in items:
            if isinstance(item, bytes) and not waiting:
                yield item
                continue
            waiting.append((size, item))
            held += size
            while waiting and (held > AHEAD_BYTES or len(waiting) > AHEAD_ITEMS
                               or isinstance(waiting[0][1], bytes) or waiting[0][1].done()):
                held -= waiting[0][0]
                yield from self._taken(waiting.popleft()[1])
        for _, item in waiting:
            yield from self._taken(item)

    @staticmethod
    def _taken(item: Coming) -> Iterator[bytes]:
        lines = item if isinstance(item, bytes) else item.result()
        return filter(None, lines if isinstance(lines, list) else [lines])

    # Values

    def _value(self, item: Dict[str, Any]) -> Dict[str, str]:
        """Converts the value of a listed item into the members of a batch line."""
        members = {}
        if item["content-type"] != ANY_TYPE:
            members["content-type"] = item["content-type"]
        if "expires" in item:
            members["expires"] = item["expires"]
        members["value" if item["encoding"] == "text" else "base64"] = item["value"]
        return members

    def _long_value(self, client: Client, path: str, item: Dict[str, Any]) \
            -> Optional[Dict[str, str]]:
        """Fetches a value that was too long for its page, and returns it as _value() does. Returns
        None if it has been deleted."""
        start = now()
        if not (found := find(client, f"{path}?{self._ask}")):
            return None
        (headers, raw), members = found, {}
        if headers.get("Content-Type", ANY_TYPE) != ANY_TYPE:
            members["content-type"] = headers["Content-Type"]
        if left := headers.get("Quorate-Ttl"):
            # The value may have been replaced since it was listed.
            is_listed = item.get("etag") in (None, headers["ETag"])
            members["expires"] = (is_listed and item.get("expires")) or moment(
                start + datetime.timedelta(seconds=float(left)))
        return {**members, **text_or_base64(raw, "value", "base64")}

    def _keys(self) -> Iterator[Tuple[int, Coming]]:
        query = "limit={limit}&{values}" + self._prefix
        for page in self._pages(f"/v1/kv/{self.name}", query, "keys"):
            for item in page["keys"]:
                self.largest = max(self.largest, item["size"])
                if "value" in item:
                    key = base64.b64decode(item["key-base64"])
                    yield item["size"], self._line("put", key, self._value(item))
                else:
                    yield item["size"], self.connections.submit(partial(self._long_key, item=item))

    def _long_key(self, client: Client, item: Dict[str, Any]) -> Optional[bytes]:
        members = self._long_value(client, f"/v1/kv/{self.name}/{item['key']}", item)
        key = base64.b64decode(item["key-base64"])
        return None if members is None else self._line("put", key, members)

    # Timelines and counters

    def _timeline(self, name: bytes, pages: Iterator[Page]) -> Iterator[bytes]:
        """Yields the entries oldest first. Pages arrive newest first, so they are spooled."""
        places: List[Tuple[int, int]] = []
        with tempfile.SpooledTemporaryFile(SPOOL_BYTES) as spool:
            for page in pages:
                begin = spool.tell()
                for line in self._in_order(self._entries(name, page["entries"])):
                    spool.write(line)
                    self.counts["entries"] += 1
                places.append((begin, spool.tell() - begin))
            self.counts["timelines"] += any(length for _, length in places)
            for begin, length in reversed(places):
                spool.seek(begin)
                yield from spool.read(length).splitlines(keepends=True)

    def _entries(self, name: bytes, entries: List[Document]) -> Iterator[Tuple[int, Coming]]:
        for entry in reversed(entries):
            self.largest = max(self.largest, entry["size"])
            yield entry["size"], self._append(name, entry, self._value(entry)) if "value" in entry \
                else self.connections.submit(partial(self._long_entry, name, entry))

    def _append(self, name: bytes, entry: Document, members: Dict[str, str]) -> bytes:
        return self._line("append", name, {"idempotency-key": entry["id"], **members})

    def _long_entry(self, name: bytes, entry: Document, client: Client) -> Optional[bytes]:
        path = f"/v1/timelines/{self.name}/{urllib.parse.quote(name, safe='')}"
        members = self._long_value(client, f"{path}/entries/{entry['id']}", entry)
        return None if members is None else self._append(name, entry, members)

    def _counter(self, name: bytes, document: Document) -> bytes:
        return self._line("add", name, {"by": int(document["value"]), "idempotency-key":
                                        f"{self._run}-{short_hash(name.hex())}"})
