"""Finds what has changed in a namespace between the snapshots of two backups.

The feed names the keys that may differ, and the new snapshot supplies their values. The feed is
followed up to a position just before the snapshot. What the snapshot's nodes have stored after that
position is its tail. A key in the tail can change without being named again, as when an atomic
batch is decided. So each backup keeps its tail, and the next one reads those keys once more.
"""
import datetime
import json
import sqlite3
import sys
import threading
import urllib.parse
from functools import partial
from itertools import groupby, islice
from typing import Any, Dict, Iterable, Iterator, List, Optional, Tuple

from archive import Archive, NewArchive, pack
from client import Client, Failure, Refused, printable
from connections import Connections
from index import COUNTER, KEY, SET, TIMELINE, Index, Subject, deletion
from lines import body_of
from progress import Progress
from records import (AHEAD_BYTES, ANY_TYPE, Coming, Reader, dump, in_pieces, moment, parse_moment,
                     short_hash)

# The limit in bytes assumes that every value is as long as the namespace allows.
BATCH_LINES, BATCH_BYTES = 256, 32 << 20
BATCHES_AHEAD = 4
# These members of an item of the feed name its subject, for each kind of subject.
MEMBERS = {KEY: ("key", ""), TIMELINE: ("timeline", "entry"), SET: ("set", "element"),
           COUNTER: ("counter", "")}
Document = Dict[str, Any]


class ChainBroken(Failure):
    """The feed cannot tell what has changed since the earlier backup."""


def subject_of(change: Document) -> Subject:
    kind = next(kind for kind, (name, _) in MEMBERS.items() if name in change)
    name, member = MEMBERS[kind]
    return Subject(kind, urllib.parse.unquote_to_bytes(change[name]), change.get(member, ""))


class Tracker:
    """Follows the feed of one namespace. `changed` is None if the namespace is copied in full."""

    def __init__(self, connections: Connections, name: str, progress: Progress) -> None:
        self.connections, self.name, self.progress = connections, name, progress
        self.position = "now"
        self.changed: Optional[Index] = None

    def _pages(self, query: str) -> Iterator[Document]:
        """Yields the pages after the position, up to the first complete one."""
        page: Document = {"position": self.position, "complete": False}
        while not page["complete"]:
            target = f"/v1/changes/{self.name}?since={page['position']}&limit=1000&{query}"
            try:
                page = self.connections.call(lambda client: client.get(target))
            except Refused as refused:
                if refused.kind != "not-found":
                    raise
                raise Failure("the proxy is of an earlier release, which cannot tell what has "
                              "changed\n  What to do: upgrade it.") from None
            self.progress.add(0, 0)
            yield page

    def resume(self, earlier: Archive, entry: Document, changed: Index) -> None:
        earlier.check([entry["tail"]])
        changed.add(subject_of(json.loads(line)) for line in earlier.lines(entry["tail"]))
        self.progress.begin(f"{self.name}, finding changes")
        self.position = entry["position"]
        try:
            for page in self._pages("timeout=20s"):
                changed.add(map(subject_of, page["changes"]))
        except Refused as refused:
            if refused.kind not in ("position-too-old", "bad-position"):
                raise
            self.position = "now"
            why = printable(refused.problem["detail"]) if refused.status == 410 else \
                "It was removed and added again."
            raise ChainBroken(f"the changes of {self.name} since "
                              f"{earlier.manifest['contains_writes_before']} are not known. {why}"
                              ) from None
        self.position, self.changed = page["position"], changed

    def begin(self) -> None:
        self.position = next(self._pages("level=all&timeout=20s"))["position"]

    def settle(self) -> None:
        """Waits until the writes from before begin() can no longer change what a snapshot shows."""
        self.progress.begin(f"{self.name}, waiting until all replicas have the earlier writes")
        for page in self._pages("level=all&wait=10s&timeout=10s"):
            self.position = page["position"]

    def save(self, snapshot: str, archive: NewArchive) -> Document:
        """Writes the tail, and returns the members for the manifest that resume() needs."""
        pieces = in_pieces(self._tail(snapshot), pack)
        return {"position": self.position,
                "tail": archive.write(f"{self.name}.tail.gz", (piece.data for piece in pieces))}

    def _tail(self, snapshot: str) -> Iterator[bytes]:
        for page in self._pages(f"snapshot={snapshot}&timeout=20s"):
            if self.changed:
                self.changed.add(map(subject_of, page["changes"]))
            yield from (dump(change).encode() + b"\n" for change in page["changes"])


def track(connections: Connections, names: List[str], earlier: Optional[Archive],
          may_start_over: bool, database: sqlite3.Connection) -> Dict[str, Tracker]:
    """Brings a tracker for each namespace to the point at which the snapshot can be taken."""
    with Progress() as progress:
        trackers = {name: Tracker(connections, name, progress) for name in names}
        for entry in earlier.namespaces if earlier else []:
            try:
                if earlier and entry["name"] in trackers:
                    trackers[entry["name"]].resume(earlier, entry, Index(database))
            except ChainBroken as broken:
                if not may_start_over:
                    raise
                print(f"quorate: warning: {broken} So it is copied in full.", file=sys.stderr)
        fresh = [tracker for tracker in trackers.values() if not tracker.changed]
        for tracker in fresh:
            tracker.begin()
        for tracker in fresh:
            tracker.settle()
    return trackers


class ChangeReader(Reader):
    """Reads given subjects from a snapshot. Each becomes a line that writes or deletes it."""

    largest: int

    def __init__(self, connections: Connections, namespace: Document, snapshot: Document) -> None:
        super().__init__(connections, namespace, snapshot["id"])
        self._snapshot = snapshot["id"]
        self._time = parse_moment(snapshot["time"])
        self._batch_lines = min(BATCH_LINES, BATCH_BYTES // max(namespace["value_max"], 1))
        self._lock = threading.Lock()

    def _note_size(self, size: int) -> None:
        with self._lock:
            self.largest = max(self.largest, size)

    def changes(self, subjects: Iterable[Subject]) -> Iterator[bytes]:
        return self._in_order(self._batches(subjects))

    def _batches(self, subjects: Iterable[Subject]) -> Iterator[Tuple[int, Coming]]:
        for kind, group in groupby(subjects, lambda subject: subject.kind):
            while some := list(islice(group, self._batch_lines)):
                read = self._read_elements if kind == SET else self._read_batch
                yield AHEAD_BYTES // BATCHES_AHEAD, self.connections.submit(partial(read, some))

    def _read_elements(self, subjects: List[Subject], client: Client) -> bytes:
        lines = []
        for subject in subjects:
            name, element = (urllib.parse.quote(one, safe="")
                             for one in (subject.name, subject.member.encode()))
            try:
                client.get(f"/v1/sets/{self.name}/{name}/elements/{element}?{self._ask}")
                lines.append(self._line("add-elements", subject.name,
                                        {"elements": [subject.member]}))
            except Refused as refused:
                if refused.kind != "key-not-found":
                    raise
                lines.append(deletion(self.name, subject))
        return b"".join(lines)

    def _question(self, subject: Subject) -> bytes:
        ask = {"snapshot": self._snapshot, "timeout": "20s"}
        if subject.kind == KEY:
            return self._line("get", subject.name, ask)
        if subject.kind == COUNTER:
            return self._line("counter", subject.name, {**ask, "numbers": "text"})
        # A read by id may answer with the entry of another attempt at the same append.
        version = int(subject.member[:32], 16)
        return self._line("entries", subject.name, {
            **ask, "values": "bytes", "after": f"{version - 1:032x}",
            "before": f"{version + 1:032x}"})

    def _read_batch(self, subjects: List[Subject], client: Client) -> bytes:
        stream = client.open("POST", "/v1/batch", b"".join(map(self._question, subjects)),
                             {"Content-Type": "application/x-ndjson"}, is_safe=True)
        *answers, _ = stream.read().splitlines()
        if len(answers) != len(subjects):
            raise ConnectionError("the response to a batch was truncated")
        return b"".join(self._write(client, subject, json.loads(answer))
                        or deletion(self.name, subject)
                        for subject, answer in zip(subjects, answers))

    def _write(self, client: Client, subject: Subject, answer: Document) -> Optional[bytes]:
        """Returns the line that writes what the answer shows, or None if there is nothing."""
        if answer["status"] >= 400:
            refused = Refused(self.name, answer["status"], answer["problem"])
            if refused.kind != "key-not-found":
                raise refused
            return None
        if subject.kind == COUNTER:
            return self._line("add", subject.name, {
                "by": int(answer["document"]["value"]),
                "idempotency-key": f"{self._run}-{short_hash(subject.name.hex())}"})
        if subject.kind == TIMELINE:
            return self._append(client, subject, answer["document"]["entries"])
        members = {name: answer[name] for name in ("value", "base64") if name in answer}
        if answer.get("content-type", ANY_TYPE) != ANY_TYPE:
            members["content-type"] = answer["content-type"]
        if "quorate-ttl" in answer:  # the ttl counts from the snapshot's time
            left = datetime.timedelta(seconds=float(answer["quorate-ttl"]))
            members["expires"] = moment(self._time + left)
        self._note_size(len(body_of(members)))
        return self._line("put", subject.name, members)

    def _append(self, client: Client, subject: Subject, entries: List[Document]) -> Optional[bytes]:
        entry = next((one for one in entries if one["id"] == subject.member), None)
        if not entry:
            return None
        self._note_size(entry["size"])
        path = f"/v1/timelines/{self.name}/{urllib.parse.quote(subject.name, safe='')}"
        members = self._value(entry) if "value" in entry else \
            self._long_value(client, f"{path}/entries/{entry['id']}", entry)
        return None if members is None else \
            self._line("append", subject.name, {"idempotency-key": entry["id"], **members})
