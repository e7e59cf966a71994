"""Keeps a restore that others have overtaken from overwriting what they have written.

A restore can outlive its terminal. Somebody repeats it, lets the clients in, and then the first one
goes on. Three rules make that harmless, and none of them writes anything:

- Before its requests, a restore looks at what has been written meanwhile.
- A request is valid for only a second after the last look (fence.py).
- A restore ends a second after its last write. By then, all that others sent without having seen
  that write is too late.

A look reads the change feed. That names the restore's own writes too, and reading them all would
slow it down. So unless it has paused, a restore may skip the feed, and read only a sample of the
records that it is about to write.
"""
import contextlib
import json
import math
import sqlite3
import threading
import time
import urllib.parse
from itertools import chain, groupby, takewhile
from typing import Callable, Collection, Dict, Iterable, Iterator, List, Optional, Set

from cluster.client import Client, Failure, Misuse, until_refused
from cluster.connections import Connections
from cluster.wire import LOST, NO_FEED, Document, moment, now
from copies.backup.batches import find, read_write_times
from copies.backup.increments import ChangeReader, read_pages, subject_of
from copies.directory.history import read_cursors, read_time, time_of_etag
from copies.directory.index import KEY, KINDS, SET, TIMELINE, Index, Subject, content, subjects_of
from copies.restore.fence import Fence
from tables.lines import Item, body_of, key_of

FROZEN_SECONDS = 0.5  # It is a pause if the process has not run for this long.
# So is this long without a request, however slow the line. After so long a freeze, a restore goes
# on only if the feed can tell what was written.
LONG_SECONDS = 5.0
READ_SECONDS = 1.0  # Without a pause, reading the feed is given up after this time.
# Without a pause, the feed may take this share of the time, on average over so many seconds.
READ_SHARE, AVERAGE_SECONDS = 0.05, 10.0
LOOKS_PER_WINDOW = 4
SAMPLES = 5  # Beside clients, this many keys are read before another restore is assumed.
SOMEBODY_ELSE = "somebody else has written {} of {} meanwhile"


class Overtaken(Misuse):
    """As with any Misuse, no request is retried."""

    exit_status = 1

    def __init__(self, why: str) -> None:
        super().__init__(f"{why}, so this restore writes nothing more\n  What to do: if another "
                         "restore has taken its place, nothing. Otherwise keep the clients away.")


class Spared(Overtaken):
    """The restore may go on with the `rest` of the request's lines."""

    rest: List[Item]


class Heartbeat:
    """Notices when the process stands still. The wall clock also runs while a machine sleeps."""

    def __init__(self) -> None:
        self._last, self._frozen, self._lock = time.time(), 0.0, threading.Lock()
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
            return self._frozen


def _parse(item: Item) -> Document:
    return {**item, **json.loads(b"{" + item.rest)} if item.rest else item


def _effect(line: Document) -> Optional[bytes]:
    return content(line) if line["op"] in KINDS else None


def _leave_out(item: Item, taken: Collection[Subject]) -> bool:
    """Takes those elements out of a set's line. Returns whether the line has anything left."""
    left = [one for one in subjects_of(_parse(item.origin or item)) if one not in taken]
    if left and "elements" in item:
        item["elements"] = [one.member for one in left]
    return bool(left)


def _is_as_far(position: str, earlier: str) -> bool:
    """A node that is missing from a position, or was late, would name its older writes again."""
    cursors = read_cursors(position)
    return all(cursors.get(node, b"") >= cursor for node, cursor in read_cursors(earlier).items())


class Lookout:
    """Watches one prefix of a namespace. It has to be made before the restore reads that. Threads
    may share it, if nothing else uses the `database`.

    A restore ends when it comes to a record that somebody else has written. One that
    `expects_clients` leaves the record alone instead, and notes it in `spared` unless it is as
    wanted. One that also `overwrites` does so only after a pause, or for a member of a collection,
    because otherwise it could never restore a busy key. Set `had_no_collections` if the comparison
    has found no timeline, set or counter."""

    def __init__(self, connections: Connections, namespace: Document, prefix: bytes,
                 heartbeat: Heartbeat, database: sqlite3.Connection, expects_clients: bool,
                 overwrites: bool) -> None:
        self._connections, self._namespace, self._name = connections, namespace, namespace["name"]
        self._query = f"limit=1000&prefix={urllib.parse.quote(prefix, safe='')}"
        self._heartbeat, self._frozen = heartbeat, heartbeat.count_frozen_seconds()
        self._expects_clients, self._overwrites = expects_clients, overwrites
        self.had_no_collections = False
        # Anybody may have written these, this restore too. The second were written during pauses.
        self._written, self._missed = Index(database), Index(database)
        self.spared = Index(database)
        self._lock, self._why_overtaken = threading.Lock(), ""
        self._first_check = self._seen = self._next_look = self._next_read = 0.0
        self._stalled_at = math.inf
        self._position = self._find_position()
        self._start = read_time(self._position)

    # The change feed

    def _find_position(self) -> str:
        """Returns "" if the cluster gives none."""
        with contextlib.suppress(Failure):
            return str(next(read_pages(self._connections, self._name, "now",
                                       f"{self._query}&timeout=2s", patience=0))["position"])
        return ""

    def _read_changes(self, is_needed: bool = True) -> Iterator[Document]:
        """Yields the items since the position, and moves that on; to "" if the feed cannot tell.
        They lack older values, which the feed names again when a late replica gets them."""
        pages = read_pages(self._connections, self._name, self._position,
                           f"{self._query}&timeout={20 if is_needed else 2}s",
                           None if is_needed else 0)
        with until_refused(*LOST, *NO_FEED):
            for page in pages if self._position else []:
                yield from (one for one in page["changes"]
                            if "etag" not in one or time_of_etag(one["etag"]) >= self._start)
                self._position = page["position"]
            return
        self._position = ""

    def end_comparison(self) -> Optional[Subject]:
        """Returns a key that has got a value since the start, unless clients are expected. Other
        items count only after a pause, because the feed may still be repeating the very deletes
        that the restore is to undo."""
        if self._heartbeat.count_frozen_seconds() > self._frozen:
            self._catch_up()
        if self._expects_clients:
            self._skip_to(self._find_position())
            return None
        self._written.add(subject_of(one) for one in self._read_changes() if "etag" in one)
        return next(self._keep_new(subject for subject, _ in chain(self._missed, self._written)
                                   if subject.kind == KEY), None)

    def _skip_to(self, position: str) -> None:
        if self._heartbeat.count_frozen_seconds() == self._frozen and \
                _is_as_far(position, self._position):
            self._position, self._start = position, self._start or read_time(position)

    def _catch_up(self) -> None:
        frozen = self._heartbeat.count_frozen_seconds()
        self._missed.add(map(subject_of, self._read_changes()))
        if frozen - self._frozen > LONG_SECONDS and not self._position:
            raise self._give_up(f"the change feed cannot tell what was written to {self._name} "
                                "while this process stood still")
        self._frozen = frozen

    def _read_briefly(self, clock: Callable[[], float]) -> bool:
        """Returns False if the feed has failed, or if clients write faster than it is read."""
        began, is_whole = clock(), False
        with contextlib.suppress(Failure):
            self._written.add(map(subject_of, takewhile(
                lambda _: clock() < began + READ_SECONDS, self._read_changes(is_needed=False))))
            is_whole = clock() < began + READ_SECONDS
        self._next_read = max(self._next_read, began - AVERAGE_SECONDS) + \
            (clock() - began) / READ_SHARE
        return is_whole

    # Requests

    def check(self, client: Client, items: List[Item], fence: Fence) -> float:
        """Raises Overtaken unless these lines may be sent. Returns the moment of the last look, by
        the cluster's clock. Without a feed, that is now."""
        with self._lock:
            if self._why_overtaken:
                raise Overtaken(self._why_overtaken)
            self._first_check = self._first_check or fence.now()
            if is_due := fence.now() >= self._next_look or self._has_paused(fence.now()):
                self._look(client, items, fence)
            seen = self._seen or fence.now() + 1
            # A look that has taken long counts towards a pause.
            self._expect_check(min(seen, fence.now()) if is_due else fence.now(), fence)
            if any(self._written) or any(self._missed):
                self._refuse_written(items)
            return seen

    def _expect_check(self, seconds: float, fence: Fence) -> None:
        self._stalled_at = seconds + min(fence.window, LONG_SECONDS)

    def _has_paused(self, seconds: float) -> bool:
        """It has if it was frozen, or has sent nothing for so long that another restore may have
        ended unseen."""
        return self._heartbeat.count_frozen_seconds() > self._frozen or seconds > self._stalled_at

    def _look(self, client: Client, items: List[Item], fence: Fence) -> None:
        while self._has_paused(fence.now()):
            self._catch_up()
            self._expect_check(fence.now(), fence)
        began, position = fence.now(), self._find_position()
        took = fence.now() - began
        self._refuse_rival(client, items, began)
        # A node that has returned since the last position would name all that it ever stored.
        may_read = began >= self._next_read and position and self._position and \
            read_cursors(position).keys() <= read_cursors(self._position).keys()
        is_stalled = self._has_paused(fence.now())
        if may_read and self._read_briefly(fence.now):
            position = self._position
        elif not is_stalled:
            self._skip_to(position)
        # A position has milliseconds, unlike the fence's clock, but a node's clock may be wrong.
        self._seen = min(max(read_time(position), began), fence.now() + 1) if position else 0
        self._next_look = fence.now() + max(fence.window / LOOKS_PER_WINDOW,
                                            0 if position else took / READ_SHARE)

    def _refuse_rival(self, client: Client, items: List[Item], seconds: float) -> None:
        *others, last = items[-SAMPLES if self._expects_clients else -1:]
        if self._is_newly_restored(client, last, seconds) and len(others) <= 2 * sum(
                self._is_newly_restored(client, one, seconds) for one in others):
            raise self._give_up(f"another restore is ahead of this one in {self._name}")

    def _is_newly_restored(self, client: Client, item: Item, seconds: float) -> bool:
        # The last requests of an interrupted run may have arrived just after the start.
        since, line = (self._start or self._first_check) + 1, _parse(item.origin or item)
        if (item.origin or item).was_sent or seconds < since:
            return False
        with contextlib.suppress(Failure):
            if line["op"] != "put":
                return self.had_no_collections and \
                    not self._find_unrestored({subjects_of(line)[-1]: line}, patience=0)
            found = find(client, f"/v1/kv/{self._name}/{urllib.parse.quote(key_of(line), safe='')}"
                                 "?level=quorum&timeout=2s")
            return found is not None and found[1] == body_of(line) and \
                time_of_etag(found[0].get("ETag", "")) > since
        return False

    def _is_in_the_way(self, subject: Subject) -> bool:
        needs_pause = self._overwrites and subject.kind not in (TIMELINE, SET)
        return subject in self._missed or not needs_pause and subject in self._written

    def _refuse_written(self, items: List[Item]) -> None:
        named: Dict[Subject, Document] = {}
        sent: Set[Subject] = set()
        for item in (one.origin or one for one in items):
            for subject in subjects_of(line := _parse(item)):
                if not item.is_midway and self._is_in_the_way(subject):
                    named[subject] = line
                    sent.update([subject] * item.was_sent)
        # The feed may name a line that was sent before because of that very attempt.
        own = sent - self._find_unrestored({one: named[one] for one in sent}).keys()
        taken = {one: named[one] for one in self._keep_new(sorted(named.keys() - own))}
        if taken and not self._expects_clients:
            raise self._give_up(SOMEBODY_ELSE.format(min(taken), self._name))
        if taken:
            self.spared.add(subject for subject, exists in self._find_unrestored(taken).items()
                            if self._overwrites or not exists)
            spared = Spared(SOMEBODY_ELSE.format(min(taken), self._name))
            spared.rest = [item for item in items if _leave_out(item, taken)]
            raise spared

    def _keep_new(self, subjects: Iterable[Subject]) -> Iterator[Subject]:
        """Leaves out the keys that were deleted before the start, which the feed does not tell."""
        for kind, group in groupby(subjects, lambda subject: subject.kind):
            if kind == KEY:
                times = read_write_times(self._connections, self._name, (one.name for one in group))
                yield from (Subject(KEY, key) for key, seconds in times if seconds >= self._start)
            else:
                yield from group

    def require_restored(self, items: List[Item]) -> None:
        """Raises Overtaken unless the lines' records already are as the lines would make them."""
        for subject in self._find_unrestored({subject: line for line in map(_parse, items)
                                              for subject in subjects_of(line)}):
            raise self._give_up(SOMEBODY_ELSE.format(subject, self._name))

    def _find_unrestored(self, lines: Dict[Subject, Document],
                         patience: Optional[float] = None) -> Dict[Subject, bool]:
        """Returns the records that are not as their lines would make them, and whether each
        exists."""
        if not lines:
            return {}
        # All threads of the restore's own pool may be waiting for this one.
        with self._connections.again() as connections:
            connections.patience = connections.patience if patience is None else patience
            reader = ChangeReader(connections, self._namespace, {"time": moment(now())})
            found = {subjects_of(line)[0]: _effect(line)
                     for line in map(json.loads, reader.changes(sorted(lines)))}
        return {subject: effect is not None for subject, effect in found.items()
                if effect != _effect(lines[subject])}

    def _give_up(self, why: str) -> Overtaken:
        """The other threads end at their next check."""
        self._why_overtaken = why
        return Overtaken(why)
