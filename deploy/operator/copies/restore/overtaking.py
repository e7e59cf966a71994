"""Stops a restore that others have overtaken, before it overwrites what they have written.

A restore can outlive its terminal. Somebody repeats it, lets the clients in, and then the first one
goes on. So after each pause, a restore asks the change feed what was written meanwhile. One that is
merely slow finds keys that another has restored ahead of it. Neither check writes anything.

With --merge and --only-missing, clients may be writing all along. They touch only some records of a
request, whereas another restore writes them all.

The feed also names old changes again, when a late replica gets them, and only values tell their
age. So deletes and changes of collections stop a restore only after a long pause.
"""
import contextlib
import json
import sqlite3
import threading
import time
import urllib.parse
from typing import Callable, Iterator, List, Optional

from cluster.client import Client, Failure, Misuse, Refused, until_refused
from cluster.connections import Connections
from cluster.library import is_passing
from cluster.wire import LOST, NO_FEED, Document, moment, now
from copies.backup.batches import find
from copies.backup.increments import ChangeReader, read_pages, subject_of
from copies.directory.history import find_oldest_new_version, find_replicas, read_time, time_of_etag
from copies.directory.index import KINDS, Index, Subject, content, subjects_of
from tables.lines import Item, body_of, key_of
from tables.rules import CONDITIONAL

# It is a pause if the process has not run for the first time, or has sent nothing for the second.
FROZEN_SECONDS, STALLED_SECONDS = 0.5, 5.0
# A slow cluster can stall a restore for this long, although nobody has forgotten it.
FORGOTTEN_SECONDS = 60.0
SAMPLES = 5  # Beside clients, this many keys are read before another restore is assumed.
# The cluster is asked at most this often, and for at most this share of the time.
LOOK_SECONDS, LOOK_SHARE = 1.0, 0.05
SOMEBODY_ELSE = "somebody else has written {} of {} meanwhile"


class Overtaken(Misuse):
    """As with any Misuse, no request is retried."""

    exit_status = 1

    def __init__(self, why: str) -> None:
        super().__init__(f"{why}, so this restore writes nothing more\n  What to do: if another "
                         "restore has taken its place, nothing. Otherwise keep the clients away.")


class Heartbeat:
    """Notices when the process stands still. The wall clock also runs while a machine sleeps."""

    def __init__(self) -> None:
        self._last, self._frozen, self._lock = time.time(), 0.0, threading.Lock()
        self.long_freezes = 0
        threading.Thread(target=self._beat, daemon=True).start()

    def _beat(self) -> None:
        while True:
            time.sleep(FROZEN_SECONDS / 5)
            self.count_frozen_seconds()

    def count_frozen_seconds(self) -> float:
        with self._lock:
            before, self._last = self._last, time.time()
            if self._last - before > FROZEN_SECONDS:
                self._frozen += self._last - before
                self.long_freezes += self._last - before > STALLED_SECONDS
            return self._frozen


def _parse(item: Item) -> Document:
    return {**item, **json.loads(b"{" + item.rest)} if item.rest else item


class Lookout:
    """Watches one prefix of a namespace. It has to be made before the restore reads that. Threads
    may share it, if nothing else uses the `database`. Unless it `expects_clients`, it also gives
    way to values that were written before its first check. Where there are conditions, a restore
    of `only_missing` keys leaves those of clients alone by itself."""

    def __init__(self, connections: Connections, namespace: Document, prefix: bytes,
                 heartbeat: Heartbeat, database: sqlite3.Connection, expects_clients: bool,
                 only_missing: bool = False) -> None:
        self._connections, self._namespace, self._name = connections, namespace, namespace["name"]
        self._query = f"limit=1000&prefix={urllib.parse.quote(prefix, safe='')}"
        self._heartbeat, self._frozen = heartbeat, heartbeat.count_frozen_seconds()
        self._long_freezes = heartbeat.long_freezes
        self._has_conditions = only_missing and namespace["kind"] in CONDITIONAL
        self._written = Index(database)  # Anybody may have written these, this restore too.
        self._named = Index(database)  # These include the changes of unknown age.
        self._lock, self._why_overtaken = threading.Lock(), ""
        self._first_check = self._last_check = self._next_look = 0.0
        self._expects_clients = expects_clients  # A long pause ends this.
        self._position = self._first_position = self._find_position(is_needed=not expects_clients)

    def _find_position(self, is_needed: bool = False) -> str:
        """Returns "" if the cluster gives none. If one `is_needed`, a temporary failure is retried,
        and raised if it lasts, because writes before the first position go unnoticed."""
        timeout, patience = ("20s", None) if is_needed else ("2s", 0)
        try:
            return str(next(read_pages(self._connections, self._name, "now",
                                       f"{self._query}&timeout={timeout}", patience))["position"])
        except Failure as failure:
            has_no_feed = isinstance(failure, Refused) and \
                not is_passing(failure.status, failure.kind)
            if is_needed and not has_no_feed:
                raise
            return ""

    def _read_changes(self) -> Iterator[Document]:
        """Yields the pages since the position, of which none is complete if the feed cannot tell.
        They lack older values, which the feed names again when a late replica gets them."""
        with until_refused(*LOST, *NO_FEED):
            for page in read_pages(self._connections, self._name, self._position,
                                   f"{self._query}&timeout=20s") if self._position else []:
                # Nobody is blamed for a version from before the restore began.
                since = max(find_oldest_new_version(self._position, self._namespace),
                            read_time(self._first_position))
                yield {**page, "changes": [one for one in page["changes"] if "etag" not in one
                                           or time_of_etag(one["etag"]) >= since]}

    def find_new_values(self) -> Iterator[Subject]:
        """Yields the keys that have got a value since the start. Other items of the feed do not
        count, because expiry and repair cause those too."""
        return (subject_of(one) for page in self._read_changes() for one in page["changes"]
                if "etag" in one)

    def check(self, client: Client, items: List[Item], clock: Callable[[], float]) -> None:
        """Raises Overtaken unless these lines may be sent now. The clock is the cluster's."""
        with self._lock:
            if self._why_overtaken:
                raise Overtaken(self._why_overtaken)
            if not self._first_check:
                self._written.add([] if self._expects_clients else self.find_new_values())
                self._first_check = self._last_check = clock()
            if (began := clock()) >= self._next_look:
                self._refuse_rival(client, items, began)
                position = self._find_position()
                # A node that is missing from a position would later name all that it ever stored.
                if not self._has_paused(clock()) and \
                        find_replicas(position) >= find_replicas(self._position):
                    self._position = position
                self._next_look = began + max(LOOK_SECONDS, (clock() - began) / LOOK_SHARE)
            while self._has_paused(clock()):
                self._catch_up(clock())
                self._last_check = clock()
            if not (self._has_conditions and self._expects_clients) and any(self._written):
                self._refuse_written([item.origin or item for item in items])
            self._last_check = clock()

    def _has_paused(self, seconds: float) -> bool:
        return self._heartbeat.count_frozen_seconds() > self._frozen or \
            seconds - self._last_check > STALLED_SECONDS

    def _catch_up(self, seconds: float) -> None:
        frozen, position = self._heartbeat.count_frozen_seconds(), ""
        earlier, self._long_freezes = self._long_freezes, self._heartbeat.long_freezes
        was_long_frozen = self._long_freezes != earlier
        if is_forgotten := was_long_frozen or seconds - self._last_check > FORGOTTEN_SECONDS:
            self._expects_clients = False
        for page in self._read_changes():
            self._named.add(map(subject_of, page["changes"]))
            self._written.add(subject_of(one) for one in page["changes"]
                              if is_forgotten or "etag" in one)
            position = page["position"] if page["complete"] else ""
        if was_long_frozen and not position:
            raise self._give_up(f"the change feed cannot tell what was written to {self._name} "
                                "while this process stood still")
        self._frozen, self._position, self._next_look = frozen, position, 0.0

    def _refuse_rival(self, client: Client, items: List[Item], seconds: float) -> None:
        *others, last = items[-SAMPLES if self._expects_clients else -1:]
        if self._is_newly_restored(client, last, seconds) and len(others) <= 2 * sum(
                self._is_newly_restored(client, one, seconds) for one in others):
            raise self._give_up(f"another restore is ahead of this one in {self._name}")

    def _is_newly_restored(self, client: Client, item: Item, seconds: float) -> bool:
        # The clock may be a second behind, and an interrupted run may have written just before.
        since = self._first_check + 1
        if item["op"] != "put" or item.was_sent or seconds < since:
            return False
        line, found = _parse(item), None
        with contextlib.suppress(Failure):
            found = find(client, f"/v1/kv/{self._name}/{urllib.parse.quote(key_of(line), safe='')}"
                                 "?level=quorum&timeout=2s")
        return found is not None and found[1] == body_of(line) and \
            time_of_etag(found[0].get("ETag", "")) > since

    def _refuse_written(self, items: List[Item]) -> None:
        """The feed may name a line that was sent before because of that very attempt."""
        written = [(item, subjects[0]) for item in items if (subjects := [
            one for one in subjects_of(_parse(item)) if one in self._written])]
        if self._expects_clients and max(2, len(items) / 2) > sum(
                any(map(self._named.__contains__, subjects_of(_parse(item)))) for item in items):
            return
        for item, subject in written:
            if not item.was_sent:
                raise self._give_up(SOMEBODY_ELSE.format(subject, self._name))
        self.require_restored([item for item, _ in written], self._written.__contains__)

    def require_restored(self, items: List[Item],
                         is_chosen: Callable[[Subject], bool] = lambda _: True) -> None:
        """Raises Overtaken unless the lines' records already are as the lines would make them."""
        def effect(line: Document) -> Optional[bytes]:
            return content(line) if line["op"] in KINDS else None

        wanted = {subject: effect(line) for line in map(_parse, items)
                  for subject in filter(is_chosen, subjects_of(line))}
        # All threads of the restore's own pool may be waiting for this one.
        with self._connections.again() as connections:
            reader = ChangeReader(connections, self._namespace, {"time": moment(now())})
            for line in map(json.loads, reader.changes(sorted(wanted))):
                subject = subjects_of(line)[0]
                if effect(line) != wanted[subject]:
                    raise self._give_up(SOMEBODY_ELSE.format(subject, self._name))

    def _give_up(self, why: str) -> Overtaken:
        """The other threads end at their next check."""
        self._why_overtaken = why
        return Overtaken(why)
