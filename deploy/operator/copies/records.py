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
from typing import (Any, Callable, Container, Deque, Dict, Iterable, Iterator, List, Optional,
                    Tuple, Union)

from cluster.client import Client, Failure, Refused
from cluster.connections import Connections
from cluster.wire import dump, moment, now, text_or_base64
from copies.ranges import Piece, Source, read_ranges

PAGE_BYTES = 4 << 20
PAGE_VALUE = 64 << 10  # a page does not include values that are longer than this
# Nodes look into all partitions for each page in the order of keys. Values longer than this would
# make for many short pages, and are cheaper to read one by one.
ALONE = 8 << 10
AHEAD_BYTES, AHEAD_ITEMS, AHEAD_NAMES = 64 << 20, 256, 16
SPOOL_BYTES, PIECE_BYTES = 8 << 20, 1 << 20
ELEMENTS_MAX = 256  # a batch line holds at most this many elements of a set
ANY_TYPE = "application/octet-stream"

Page = Dict[str, Any]
# This is a line, or the future of a request that fetches one. The future's result is None if the
# record has been deleted.
Coming = Union[bytes, "Future[Optional[bytes]]"]


def short_hash(*texts: object) -> str:
    return hashlib.sha256(dump(texts).encode()).hexdigest()[:32]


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
        self._ask = (f"snapshot={snapshot}" if snapshot else "level=quorum") + "&timeout=20s"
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
            for name, pages in self._collections("timelines", "limit={limit}&values=bytes"):
                yield from self._timeline(name, pages)
            for name, pages in self._collections("sets", f"limit={ELEMENTS_MAX}"):
                yield from self._set(name, pages)
            for line in self._in_order(self._counters()):
                self.counts["counters"] += 1
                yield line

    def _line(self, op: str, key: bytes, members: Dict[str, Any]) -> bytes:
        line = {"op": op, "ns": self.name, **text_or_base64(key, "key", "key-base64"), **members}
        return dump(line).encode() + b"\n"

    # Paging and reading ahead

    def _pages(self, path: str, query: str, list_name: str, next_name: str = "cursor") \
            -> Iterator[Page]:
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

        return follow(ask(None))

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

    def _collections(self, kind: str, query: str) -> Iterator[Tuple[str, Iterator[Page]]]:
        coming: Deque[Tuple[str, Iterator[Page]]] = deque()
        members = {"timelines": ("entries", "before"), "sets": ("elements", "cursor")}[kind]
        for name in self._names(kind):
            coming.append((name, self._pages(f"/v1/{kind}/{self.name}/{name}", query, *members)))
            if len(coming) > AHEAD_NAMES:
                yield coming.popleft()
        yield from coming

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
        line = item if isinstance(item, bytes) else item.result()
        if line is not None:
            yield line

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
        try:
            answer = client.open("GET", f"{path}?{self._ask}")
        except Refused as refused:
            if refused.kind == "key-not-found":
                return None
            raise
        raw = answer.read()
        members = {}
        if answer.headers.get("Content-Type", ANY_TYPE) != ANY_TYPE:
            members["content-type"] = answer.headers["Content-Type"]
        left = answer.headers.get("Quorate-Ttl")
        if left:
            # The value may have been replaced since it was listed.
            is_listed = item.get("etag") in (None, answer.headers["ETag"])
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

    def _long_entry(self, path: str, item: Dict[str, Any], key: bytes, more: Dict[str, str]) \
            -> "Future[Optional[bytes]]":
        def step(client: Client) -> Optional[bytes]:
            members = self._long_value(client, path, item)
            return None if members is None else self._line("append", key, {**more, **members})
        return self.connections.submit(step)

    # Timelines, sets, counters

    def _timeline(self, name: str, pages: Iterator[Page]) -> Iterator[bytes]:
        """Yields the entries oldest first. Pages arrive newest first, so they are spooled."""
        places: List[Tuple[int, int]] = []
        with tempfile.SpooledTemporaryFile(SPOOL_BYTES) as spool:
            for page in pages:
                begin = spool.tell()
                lines = 0
                for line in self._in_order(self._entries(name, page["entries"])):
                    spool.write(line)
                    lines += 1
                places.append((begin, spool.tell() - begin))
                self.counts["entries"] += lines
            self.counts["timelines"] += any(length for _, length in places)
            for begin, length in reversed(places):
                spool.seek(begin)
                yield from spool.read(length).splitlines(keepends=True)

    def _entries(self, name: str, entries: List[Dict[str, Any]]) -> Iterator[Tuple[int, Coming]]:
        key = urllib.parse.unquote_to_bytes(name)
        for entry in reversed(entries):
            once = {"idempotency-key": entry["id"]}
            self.largest = max(self.largest, entry["size"])
            if "value" in entry:
                line: Coming = self._line("append", key, {**once, **self._value(entry)})
            else:
                path = f"/v1/timelines/{self.name}/{name}/entries/{entry['id']}"
                line = self._long_entry(path, entry, key, once)
            yield entry["size"], line

    def _set(self, name: str, pages: Iterator[Page]) -> Iterator[bytes]:
        count = 0
        for page in pages:
            if page["elements"]:
                yield self._line("add-elements", urllib.parse.unquote_to_bytes(name),
                                 {"elements": page["elements"]})
            count += len(page["elements"])
        self.counts["elements"] += count
        self.counts["sets"] += count > 0

    def _counters(self) -> Iterator[Tuple[int, Coming]]:
        for name in self._names("counters"):
            yield 100, self._counter(name)

    def _counter(self, name: str) -> "Future[Optional[bytes]]":
        def step(client: Client) -> Optional[bytes]:
            answer = client.get(f"/v1/counters/{self.name}/{name}?{self._ask}&numbers=text")
            return self._line("add", urllib.parse.unquote_to_bytes(name),
                              {"by": int(answer["value"]),
                               "idempotency-key": f"{self._run}-{short_hash(name)}"})
        return self.connections.submit(step)
