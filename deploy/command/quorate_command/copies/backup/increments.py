"""Finds what has changed in a namespace between the snapshots of two backups.

The feed names the keys that may differ, and the new snapshot supplies their values. The feed is
followed up to a position just before the snapshot. What the snapshot's nodes have stored after that
position is its tail. A key in the tail can change without being named again, as when an atomic
batch is decided. So each backup keeps its tail, and the next one reads those keys once more.

That holds only from a position at which all nodes agreed. Until a namespace has one, its entry in
the manifest has a `stage`, and each backup copies it in full.

A namespace is also copied in full if its chain is damaged, if the feed no longer knows its changes,
or if so many nodes have left that it might hide a loss (history.py).
"""
import datetime
import json
import time
import urllib.parse
from collections import deque
from itertools import filterfalse, groupby, starmap
from typing import Callable, Dict, Iterable, Iterator, List, Optional, Set, Tuple

from quorate_command.cluster.client import Client, Failure, Refused, printable, until_refused
from quorate_command.cluster.connections import Connections, SnapshotLost
from quorate_command.cluster.library import is_passing
from quorate_command.cluster.wire import LOST, Document, dump, moment, parse_moment
from quorate_command.copies.backup.batches import find
from quorate_command.copies.backup.records import (PAGE_VALUE, Coming, Reader, describe_value,
                                                   in_order, in_pieces)
from quorate_command.copies.directory.archive import Archive, NewArchive, pack
from quorate_command.copies.directory.history import may_hide_loss
from quorate_command.copies.directory.index import (COUNTER, KEY, SET, TIMELINE, Index, Subject,
                                                    deletion)
from quorate_command.tables.lines import body_of
from quorate_command.terminal.progress import Progress, quantity, warn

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
        return answer
    while not page["complete"]:
        page = connections.call(read, patience)
        yield page


class Tracker:
    """Follows the feed of one namespace. `changed` has what has changed since the earlier backup,
    if that is known. The namespace is copied in full if `is_full` is set. Items for which
    `is_ignored` is true do not count as changes. Only a chain is warned if it does not settle.
    `may_have_lost` says that a loss of data since the earlier backup would have gone unnoticed."""

    def __init__(self, connections: Connections, namespace: Document, progress: Progress,
                 is_chain: bool = True) -> None:
        self.connections, self._namespace, self.progress = connections, namespace, progress
        self.name: str = namespace["name"]
        self.is_chain, self.may_have_lost = is_chain, False
        self.position, self.stage, self.is_full = "now", OPEN, True
        self.changed: Optional[Index] = None
        self.is_ignored: Callable[[Document], bool] = lambda item: False

    def _pages(self, query: str, patience: Optional[float] = None) -> Iterator[Document]:
        for page in read_pages(self.connections, self.name, self.position, query, patience):
            self.progress.add(0, 0)
            if may_hide_loss(self.position, page["position"], self._namespace):
                self.is_full = self.may_have_lost = True
                warn(f"too many nodes have left, so all of {self.name} is read again")
            yield {**page, "changes": list(filterfalse(self.is_ignored, page["changes"]))}

    def _warn(self, why: str) -> None:
        if self.is_chain:
            warn(f"{self.name} is copied in full each time, until all nodes answer and agree. "
                 + printable(why))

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
        # Each backup of the chain has to ask for these again, or it would pass for complete.
        changed.add(subject_of({"counter": name}) for name in entry.get("overflowed_counters", []))
        self.progress.begin(f"{self.name}, finding changes")
        self.position, self.stage = entry["position"], entry.get("stage", SETTLED)
        self.changed, self.is_full = changed, self.stage != SETTLED
        try:
            # A position that moved on would never settle, so it is only checked.
            for page in self._pages(f"limit={1 if self.is_full else 1000}&timeout=5s",
                                    FOLLOW_SECONDS):
                if self.stage != SETTLED:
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
            self.forget()
            if not (was_open and is_history_checked):
                why = printable(refused.problem["detail"]) if refused.status == 410 else \
                    "It was removed and added again."
                raise ChainBroken(f"the changes of {self.name} since "
                                  f"{entry['contains_writes_before']} are not known. {why}"
                                  ) from None
        return True

    def forget(self) -> None:
        """Gives up the position, so that the namespace is copied in full."""
        self.position, self.stage, self.is_full, self.changed = "now", OPEN, True, None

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
            self._warn(refused.problem.get("detail", str(refused)))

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
            self._warn(why)

    def tail(self, snapshot: str) -> Iterator[Document]:
        """Yields the items of the tail, and adds them to `changed`."""
        with until_refused(*LOST, then=SnapshotLost(f"{self.name} was removed and added again")):
            for page in self._pages(f"limit=1000&snapshot={snapshot}&timeout=20s"):
                if self.changed:
                    self.changed.add(map(subject_of, page["changes"]))
                yield from page["changes"]

    def save(self, snapshot: str, archive: NewArchive) -> Document:
        """Writes the tail, and returns the members for the manifest that resume() needs. Outside a
        chain, only a draft needs the tail, and nothing is written."""
        if not self.is_chain:
            deque(self.tail(snapshot) if self.changed else [], 0)
            return {}
        pieces = in_pieces((dump(item).encode() + b"\n" for item in self.tail(snapshot)), pack)
        return {"position": self.position, **({} if self.stage == SETTLED else
                                              {"stage": self.stage}),
                "tail": archive.write(f"{self.name}.tail.gz", (piece.data for piece in pieces))}


def settle_all(trackers: Iterable[Tracker], brief: float = BRIEF_SECONDS,
               longest: float = SETTLE_SECONDS) -> None:
    """Brings the trackers to the point at which the snapshot can be taken. Namespaces that were
    copied before wait at most `brief` seconds for the others."""
    trackers = list(trackers)
    seconds = brief if any(tracker.changed for tracker in trackers) else longest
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

    def __init__(self, connections: Connections, namespace: Document, snapshot: Document,
                 overflowed: Optional[Set[bytes]] = None) -> None:
        super().__init__(connections, namespace, snapshot.get("id"), overflowed=overflowed)
        self._snapshot = snapshot
        self._sizes = {KEY: max(namespace["value_max"], 1), COUNTER: 1}
        self._questions = {kind: self._question(*one) for kind, one in QUESTIONS.items()}

    def changes(self, subjects: Iterable[Subject]) -> Iterator[bytes]:
        for kind, group in groupby(subjects, lambda subject: subject.kind):
            yield from in_order(starmap(self._change, self._ask_each(
                group, self._ask_for, self._sizes.get(kind, 4 * PAGE_VALUE))))

    def items(self, items: List[Document]) -> Iterator[bytes]:
        """Like changes(), for items of the feed. Those of keys have their values."""
        keys = ((item, deletion(self.name, subject_of(item))) for item in items if "key" in item)
        yield from in_order((0, gone) if item.get("deleted") else self._key(item, gone)
                            for item, gone in keys)
        yield from self.changes(sorted(subject_of(item) for item in items if "key" not in item))

    def _ask_for(self, subject: Subject) -> bytes:
        if subject.kind != TIMELINE:
            return self._questions[subject.kind](subject.name)
        # A read by id may answer with the entry of another attempt at the same append.
        version = int(subject.member[:32], 16)
        return self._question("entries", {"values": "bytes", "after": f"{version - 1:032x}",
                                          "before": f"{version + 1:032x}"})(subject.name)

    def _change(self, subject: Subject, answer: Optional[Document]) -> Coming:
        if answer and subject.kind == KEY:
            return self._put(subject.name, answer)
        if answer and subject.kind == COUNTER:
            return 0, self._counter(subject.name, answer)
        gone = deletion(self.name, subject)
        if answer and subject.kind == SET:
            return self._element(subject, answer["document"], gone)
        for entry in answer["document"]["entries"] if answer else []:
            if entry["id"] == subject.member:
                return self._entry(subject.name, entry, gone)
        return 0, gone

    def _element(self, subject: Subject, page: Document, gone: bytes) -> Coming:
        """Batches cannot ask for one element, but most sets fit on their first page."""
        line = self._line("add-elements", subject.name, {"elements": [subject.member]})
        if subject.member in page["elements"] or not page["cursor"]:
            return 0, line if subject.member in page["elements"] else gone
        target = f"{self._path('sets', subject.name)}/elements/" \
            f"{urllib.parse.quote(subject.member, safe='')}?{self._ask}"
        return 0, self.connections.submit(lambda client: line if find(client, target) else gone)

    def _put(self, key: bytes, answer: Document) -> Coming:
        expires = None
        if "quorate-ttl" in answer:  # the ttl counts from the snapshot's time
            left = datetime.timedelta(seconds=float(answer["quorate-ttl"]))
            expires = moment(parse_moment(self._snapshot["time"]) + left)
        value = {name: answer[name] for name in ("value", "base64") if name in answer}
        self.largest = max(self.largest, size := len(body_of(value)))
        return size, self._line("put", key,
                                {**describe_value(answer.get("content-type"), expires), **value})
