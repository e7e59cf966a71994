"""Follows a key or a prefix for quorate watch, with the followers of the client library."""
import argparse
import math
import sys
import threading
import time
from typing import Dict, Generator, Iterable, Iterator, Optional, Tuple, cast

from quorate_command.cluster.client import Client, Misuse, Refused, printable, urls_of
from quorate_command.cluster.connections import connect
from quorate_command.cluster.library import Library, NotFound, QuorateError, Value
from quorate_command.cluster.namespaces import list_namespaces
from quorate_command.cluster.wire import LOST, NO_FEED

# A listing of more keys than this needs several pages, and no request can wait for them all.
LISTED_MAX = 1000
State = Tuple[str, Optional[Value]]


class Watcher:
    """It waits on a listing, which a proxy reads once for all watchers, and switches to the feed of
    changes if there are too many keys. It keeps the ETags that it has shown, and repeats none."""

    def __init__(self, client: Client, args: argparse.Namespace, namespace: str,
                 key: bytes) -> None:
        self.args, self.namespace, self.key = args, namespace, key
        self._tags: Dict[str, str] = {}
        with connect(client, args) as connections:
            known = {one["name"]: one for one in list_namespaces(connections)["namespaces"]}
        # The library's own level shows only final values. The namespace's default takes its place
        # only in the kinds that never refuse a write after a replica has stored it.
        own = known.get(namespace, {})
        usual = own.get("read") if args.prefix and own.get("kind") in ("lww", "crdt") else None
        level = args.level or (usual if usual in ("eventual", "all") and args.r is None else None)
        self._level = ";".join(filter(None, [
            level, None if args.r is None else f"r={args.r}",
            None if args.max_stale is None else f"max-stale={args.max_stale}"])) or None
        self._library = Library(urls_of(args), client.headers, client.tls, client.timeout,
                                self._tell_outage, self._tell_receipt)

    @staticmethod
    def _tell_outage(error: QuorateError) -> None:
        print(f"quorate: {printable(str(error).splitlines()[0])} So it is trying again.",
              file=sys.stderr)

    def _tell_receipt(self, receipt: str) -> None:
        if self.args.receipt:
            print(printable(receipt), file=sys.stderr)

    def changes(self) -> Iterator[State]:
        """Yields each new state of each key. The value is None if the key was deleted."""
        try:
            for name, value in self._follow_prefix() if self.args.prefix else self._follow_key():
                if (value and value.etag) != self._tags.pop(name, None):
                    yield name, value
                if value:
                    self._tags[name] = value.etag
        except QuorateError as error:
            raise Refused("", error.status, {"type": error.slug, "title": error.title,
                                             "detail": error.detail, "do": error.remedy}) from None
        except ValueError as error:
            raise Misuse(str(error)) from None

    def _follow_key(self) -> Iterator[State]:
        name = self.key.decode(errors="surrogateescape")
        return ((name, value) for value in
                self._library.follow(self.namespace, self.key, level=self._level))

    def _follow_prefix(self) -> Iterator[State]:
        # The feed always reads at level strong.
        has_feed = self.args.level != "all" and self.args.r is None
        while True:
            listing = self._library.follow_prefix(self.namespace, self.key, level=self._level)
            try:
                for state in listing:
                    yield state
                    if has_feed and len(self._tags) > LISTED_MAX:
                        break
            except ValueError as too_many:
                if not has_feed:
                    raise Misuse(f"{too_many}. The feed of changes could follow more, but it is "
                                 "switched off, or unavailable at this level.") from None
            while has_feed:
                has_feed = yield from self._follow_feed()

    def _follow_feed(self) -> Generator[State, None, bool]:
        """Follows the feed until its position is lost. Returns False if there is no feed."""
        unseen, position = set(self._tags), None
        ends: Dict[str, float] = {}  # the feed does not report that a value has expired
        try:
            while True:
                pages = self._library.follow_changes(self.namespace, self.key, since=position)
                alarm = threading.Timer(0, pages.close)
                for page in pages:
                    alarm.cancel()
                    position = page.position
                    states = [(one.name, cast(Optional[Value], one.value))
                              for one in page.changes if one.kind == "key"]
                    unseen.difference_update(name for name, _ in states)
                    while position and unseen:
                        states.append((unseen.pop(), None))
                    yield from self._note_ends(states, ends)
                    if position and ends:
                        alarm = threading.Timer(min(ends.values()) - time.monotonic(), pages.close)
                        alarm.daemon = True
                        alarm.start()
                over = [name for name, end in ends.items() if end <= time.monotonic()]
                yield from self._note_ends(((name, self._read(name)) for name in over), ends)
        except QuorateError as error:
            if error.slug not in LOST + NO_FEED:
                raise
            return error.slug in LOST

    @staticmethod
    def _note_ends(states: Iterable[State], ends: Dict[str, float]) -> Iterator[State]:
        for name, value in states:
            ends.pop(name, None)
            if value and value.ttl:
                ends[name] = time.monotonic() + value.ttl
            yield name, value

    def _read(self, name: str) -> Optional[Value]:
        try:
            return self._library.get(self.namespace, name, level="strong", timeout=math.inf)
        except NotFound:
            return None
