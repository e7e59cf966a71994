"""Finds what has changed in a namespace between the snapshots of two backups.

The feed names the keys that may differ, and the new snapshot supplies their values. The feed is
followed up to a position just before the snapshot. What the snapshot's nodes have stored after that
position is its tail. A key in the tail can change without being named again, as when an atomic
batch is decided. So each backup keeps its tail, and the next one reads those keys once more.

That holds only from a position at which all nodes agreed. Until a namespace has one, its entry in
the manifest has a `stage`, and each backup copies it in full.
"""
import datetime
import json
import threading
import time
import urllib.parse
from functools import partial
from itertools import filterfalse, groupby
from typing import Callable, Dict, Iterable, Iterator, List, Optional, Tuple

from cluster.client import Client, Failure, Refused, printable
from cluster.connections import Connections, SnapshotLost
from cluster.library import is_passing
from cluster.wire import LOST, Document, dump, moment, parse_moment
from copies.archive import Archive, NewArchive, pack
from copies.batches import find, submit_reads
from copies.history import check_descent
from copies.index import COUNTER, KEY, SET, TIMELINE, Index, Subject, deletion
from copies.records import (AHEAD_BYTES, ANY_TYPE, BATCH_BYTES, BATCH_LINES, BATCHES_AHEAD,
                            PAGE_VALUE, Coming, Reader, in_groups, in_pieces)
from tables.lines import body_of
from terminal.progress import Progress, quantity, warn

# These members of an item of the feed name its subject, for each kind of subject.
MEMBERS = {KEY: ("key", ""), TIMELINE: ("timeline", "entry"), SET: ("set", "element"),
           COUNTER: ("counter", "")}
QUESTIONS: Dict[int, Tuple[str, Document]] = {
    KEY: ("get", {}), SET: ("elements", {"limit": 100}), COUNTER: ("counter", {"numbers": "text"})}
# A position is open if it was taken without some node, and settling until all nodes have agreed.
OPEN, SETTLING, SETTLED = "open", "settling", "settled"
# A backup waits this many seconds for that if all namespaces need it, and else only briefly.
SETTLE_SECONDS, BRIEF_SECONDS = 600.0, 10.0
FOLLOW_SECONDS = 2.0  # after this time, the changes that cannot be read are left to the tail


class ChainBroken(Failure):
    """The feed cannot tell what has changed since the earlier backup."""


def subject_of(change: Document) -> Subject:
    kind = next(kind for kind, (name, _) in MEMBERS.items() if name in change)
    name, member = MEMBERS[kind]
    return Subject(kind, urllib.parse.unquote_to_bytes(change[name]), change.get(member, ""))


def read_tail(archive: Archive, entry: Document) -> Iterator[Subject]:
    archive.check([entry["tail"]])
    return (subject_of(json.loads(line)) for line in archive.lines(entry["tail"]))


def read_pages(connections: Connections, name: str, position: str, query: str,
               patience: Optional[float] = None) -> Iterator[Document]:
    """Yields the pages of changes after the position, up to the first complete one. A copy is of no
    use without all partitions, so a page that leaves some out counts as a refusal."""
    page: Document = {"position": position, "complete": False}

    def read(client: Client) -> Document:
        answer: Document = client.get(f"/v1/changes/{name}?since={page['position']}&{query}")
        if count := answer.get("partitions_without_quorum"):
            raise Refused(name, 503, {
                "type": "/problems/quorum-unavailable", "title": "Too few replicas are available",
                "detail": f"{name} has no quorum in {quantity(count, 'partitions')}."})
        check_descent(client, name, page["position"], answer["position"])
        return answer
    while not page["complete"]:
        page = connections.call(read, patience)
        yield page


def warn_of_full_copies(name: str, why: str) -> None:
    warn(f"{name} is copied in full each time, until all nodes answer and agree. {printable(why)}")


class Tracker:
    """Follows the feed of one namespace. `changed` has what has changed since the earlier backup,
    if that is known. The namespace is copied in full if `is_full` is set. `warn` is told why the
    position does not settle. Items for which `is_ignored` is true do not count as changes."""

    def __init__(self, connections: Connections, name: str, progress: Progress,
                 warn: Callable[[str, str], None] = warn_of_full_copies) -> None:
        self.connections, self.name, self.progress, self._warn = connections, name, progress, warn
        self.position, self.stage, self.is_full = "now", OPEN, True
        self.changed: Optional[Index] = None
        self.is_ignored: Callable[[Document], bool] = lambda item: False

    def _pages(self, query: str, patience: Optional[float] = None) -> Iterator[Document]:
        try:
            for page in read_pages(self.connections, self.name, self.position, query, patience):
                self.progress.add(0, 0)
                yield {**page, "changes": list(filterfalse(self.is_ignored, page["changes"]))}
        except Refused as refused:
            if refused.kind != "not-found":
                raise
            raise Failure("the proxy is of an earlier release, which cannot tell what has "
                          "changed\n  What to do: upgrade it.") from None

    def probe(self, patience: Optional[float] = None) -> str:
        """Returns the position of this moment, or fails because the namespace lacks a quorum."""
        return str(next(read_pages(self.connections, self.name, "now", "timeout=5s",
                                   patience))["position"])

    def resume(self, entry: Document, tail: Iterable[Subject], changed: Index,
               is_history_checked: bool = False) -> bool:
        """Continues at a manifest's entry. Returns False if the feed cannot be read now: a strong
        read may need a node that a snapshot does not. `is_history_checked` says that another
        namespace has shown that the cluster has forgotten nothing."""
        changed.add(tail)
        self.progress.begin(f"{self.name}, finding changes")
        self.position, self.stage = entry["position"], entry.get("stage", SETTLED)
        self.changed, self.is_full = changed, self.stage != SETTLED
        try:
            # A position that moved on would never settle, so it is only checked.
            for page in self._pages(f"limit={1 if self.is_full else 1000}&timeout=5s",
                                    FOLLOW_SECONDS):
                if self.is_full:
                    break
                changed.add(map(subject_of, page["changes"]))
                self.position = page["position"]
        except Refused as refused:
            if refused.status >= 500:
                return False
            if refused.kind not in LOST:
                raise
            # The node that an open position lacks may have trimmed its list long ago.
            was_open = self.stage == OPEN and refused.status == 410
            self.position, self.stage, self.is_full, self.changed = "now", OPEN, True, None
            if not (was_open and is_history_checked):
                why = printable(refused.problem["detail"]) if refused.status == 410 else \
                    "It was removed and added again."
                raise ChainBroken(f"the changes of {self.name} since "
                                  f"{entry['contains_writes_before']} are not known. {why}"
                                  ) from None
        return True

    def begin(self, seconds: float) -> None:
        """Takes a new position, from all nodes if they answer in time."""
        self.position = "now"
        try:
            self.position = next(self._pages("level=all&timeout=5s", seconds))["position"]
            self.stage = SETTLING
        except Refused as refused:
            if not is_passing(refused.status, refused.kind):
                raise
            self.position = self.probe()
            self._warn(self.name, refused.problem.get("detail", str(refused)))

    def settle(self, end: float) -> None:
        """Waits until the writes from before begin() can no longer change what a snapshot shows,
        but not beyond `end`, by time.monotonic()."""
        self.progress.begin(f"{self.name}, waiting until all replicas have the earlier writes")
        seconds = max(end - time.monotonic(), 0)
        wait = f"&wait={int(1000 * min(seconds, BRIEF_SECONDS)) + 1}ms" if seconds else ""
        why = "The nodes have not yet found their data equal."
        try:
            for page in self._pages(f"level=all&timeout=10s{wait}", min(seconds, BRIEF_SECONDS)):
                self.position = page["position"]
                if page["complete"]:
                    self.stage = SETTLED
                elif time.monotonic() >= end:
                    break
        except Refused as refused:
            if not is_passing(refused.status, refused.kind):
                raise
            why = refused.problem.get("detail", str(refused))
        if seconds and self.stage != SETTLED:
            self._warn(self.name, why)

    def tail(self, snapshot: str) -> Iterator[Document]:
        """Yields the items of the tail, and adds them to `changed`."""
        try:
            for page in self._pages(f"limit=1000&snapshot={snapshot}&timeout=20s"):
                if self.changed:
                    self.changed.add(map(subject_of, page["changes"]))
                yield from page["changes"]
        except Refused as refused:
            if refused.kind not in LOST:
                raise
            raise SnapshotLost(f"{self.name} was removed and added again") from None

    def save(self, snapshot: str, archive: NewArchive) -> Document:
        """Writes the tail, and returns the members for the manifest that resume() needs."""
        pieces = in_pieces((dump(item).encode() + b"\n" for item in self.tail(snapshot)), pack)
        return {"position": self.position, **({} if self.stage == SETTLED else
                                              {"stage": self.stage}),
                "tail": archive.write(f"{self.name}.tail.gz", (piece.data for piece in pieces))}


def settle_all(trackers: Iterable[Tracker], brief: float = BRIEF_SECONDS) -> None:
    """Brings the trackers to the point at which the snapshot can be taken. Namespaces that were
    copied before wait at most `brief` seconds for the others."""
    trackers = list(trackers)
    seconds = brief if any(tracker.changed for tracker in trackers) else SETTLE_SECONDS
    start = time.monotonic()
    for tracker in trackers:
        if tracker.stage == OPEN:
            is_late = time.monotonic() > start + BRIEF_SECONDS
            tracker.begin(0 if is_late else min(seconds, BRIEF_SECONDS))
    for tracker in trackers:
        if tracker.stage == SETTLING:
            tracker.settle(start + seconds)


class ChangeReader(Reader):
    """Reads given subjects from a snapshot, or at level quorum if that is {}. Each becomes a line
    that writes or deletes it."""

    largest: int

    def __init__(self, connections: Connections, namespace: Document, snapshot: Document) -> None:
        super().__init__(connections, namespace, snapshot.get("id"))
        self._snapshot = snapshot
        self._value_max = max(namespace["value_max"], 1)
        self._lock = threading.Lock()

    def _note_size(self, size: int) -> None:
        with self._lock:
            self.largest = max(self.largest, size)

    def changes(self, subjects: Iterable[Subject]) -> Iterator[bytes]:
        return self._in_order(self._batches(subjects))

    def items(self, items: List[Document]) -> Iterator[bytes]:
        """Like changes(), for items of the feed. Those of keys have their values."""
        def keys() -> Iterator[Tuple[int, Coming]]:
            for item in (item for item in items if "key" in item):
                gone = deletion(self.name, subject_of(item))
                if "value" in item or item.get("deleted"):
                    yield 0, gone if item.get("deleted") else \
                        self._line("put", subject_of(item).name, self._value(item))
                else:
                    yield item["size"], self.connections.submit(partial(read_long, item, gone))

        def read_long(item: Document, gone: bytes, client: Client) -> bytes:
            return self._long_key(client, item) or gone
        yield from self._in_order(keys())
        yield from self.changes(sorted(subject_of(item) for item in items if "key" not in item))

    def _batches(self, subjects: Iterable[Subject]) -> Iterator[Tuple[int, Coming]]:
        for kind, group in groupby(subjects, lambda subject: subject.kind):
            size = 1 if kind == COUNTER else self._value_max if kind == KEY else 4 * PAGE_VALUE
            for some in in_groups(group, min(BATCH_LINES, BATCH_BYTES // size)):
                yield AHEAD_BYTES // BATCHES_AHEAD, submit_reads(
                    self.connections, list(map(self._ask_for, some)), partial(self._finish, some))

    def _ask_for(self, subject: Subject) -> Document:
        if subject.kind != TIMELINE:
            op, members = QUESTIONS[subject.kind]
            return self._question(op, subject.name, members)
        # A read by id may answer with the entry of another attempt at the same append.
        version = int(subject.member[:32], 16)
        return self._question("entries", subject.name, {
            "values": "bytes", "after": f"{version - 1:032x}", "before": f"{version + 1:032x}"})

    def _finish(self, subjects: List[Subject], client: Client, place: int,
                answer: Optional[Document]) -> Optional[bytes]:
        subject = subjects[place]
        return answer and self._write(client, subject, answer) or deletion(self.name, subject)

    def _has_element(self, client: Client, subject: Subject, page: Document) -> bool:
        """Batches cannot ask for one element, but most sets fit on their first page."""
        if subject.member in page["elements"] or not page["cursor"]:
            return subject.member in page["elements"]
        name, element = (urllib.parse.quote(one, safe="")
                         for one in (subject.name, subject.member.encode()))
        return bool(find(client, f"/v1/sets/{self.name}/{name}/elements/{element}?{self._ask}"))

    def _write(self, client: Client, subject: Subject, answer: Document) -> Optional[bytes]:
        """Returns the line that writes what the answer shows, or None if there is nothing."""
        if subject.kind == COUNTER:
            return self._counter(subject.name, answer["document"])
        if subject.kind == SET:
            return self._line("add-elements", subject.name, {"elements": [subject.member]}) \
                if self._has_element(client, subject, answer["document"]) else None
        if subject.kind == TIMELINE:
            for entry in answer["document"]["entries"]:
                if entry["id"] == subject.member:
                    self._note_size(entry["size"])
                    return self._append(subject.name, entry, self._value(entry)) \
                        if "value" in entry else self._long_entry(subject.name, entry, client)
            return None
        members = {name: answer[name] for name in ("value", "base64") if name in answer}
        if answer.get("content-type", ANY_TYPE) != ANY_TYPE:
            members["content-type"] = answer["content-type"]
        if "quorate-ttl" in answer:  # the ttl counts from the snapshot's time
            left = datetime.timedelta(seconds=float(answer["quorate-ttl"]))
            members["expires"] = moment(parse_moment(self._snapshot["time"]) + left)
        self._note_size(len(body_of(members)))
        return self._line("put", subject.name, members)
