"""Copies a namespace into a file for each range of partitions, and notes each finished file.

A backup that loses its snapshot or is killed then reads only the rest, from a new snapshot.
Whatever has changed since the first of these snapshots is read from the last one, as for an
increment, and becomes the namespace's amendment. So the backup is a copy of that last moment.

This needs a settled position in the changes. So a small namespace gets a draft only after a first
loss, which most backups never have.
"""
import contextlib
import json
import os
import sqlite3
import time
import urllib.parse
from collections import Counter
from itertools import groupby
from typing import BinaryIO, Iterator, Optional

from quorate_command.cluster.client import Refused
from quorate_command.cluster.connections import Connections, SnapshotLost
from quorate_command.cluster.wire import Document, dump, moment, now
from quorate_command.copies.backup.increments import SETTLED, ChainBroken, ChangeReader, Tracker
from quorate_command.copies.backup.records import PIECE_BYTES, Reader, counted, in_pieces
from quorate_command.copies.backup.workers import WorkerKilled, choose_count, run_side_by_side
from quorate_command.copies.directory.archive import (DRAFT_FILE, NOTES, Archive, Damaged,
                                                      NewArchive, hash_file, pack, write_file,
                                                      writing_to)
from quorate_command.copies.directory.files import names_in, replace_file
from quorate_command.copies.directory.index import (COUNTER, NOUNS, SET, TIMELINE, Index, deletion,
                                                    subjects_of)
from quorate_command.copies.directory.reserve import NoRoom, Reserve
from quorate_command.terminal.progress import Progress, warn

LARGE_KEYS, LARGE_BYTES = 64_000, 256 << 20
SAMPLED_SHARE, SAMPLED_KEYS = 64, 1000
FILE_BYTES = 1 << 30
FILES_EACH = 16  # Each worker gets at least this many, so that a kill wastes little.
NOTE_SECONDS = 5.0  # The collections that are done are noted this often.
RECORDS = {TIMELINE: "entries", SET: "elements"}


class Draft:
    """One namespace so far. Its `notes` have the finished `files`, and how far the file of its
    collections is whole. `changed` has what has changed between its first position and that of the
    notes. Without a position, it cannot be continued."""

    def __init__(self, archive: NewArchive, name: str, notes: Document, changed: Index) -> None:
        self._archive, self._folder, self._name = archive, archive.folder, name
        self.notes, self.changed = notes, changed
        self.overflowed = set(map(urllib.parse.unquote_to_bytes, notes.get("overflowed", [])))
        self._collections = f"{name}.collections.ndjson.gz"
        if "files" not in notes:
            self.start_again()

    def start_again(self) -> None:
        self.remove()
        self.notes.update(files=[], largest=0, size=0, last=[-1, ""], counts={})
        self.overflowed.clear()

    def remove(self, keeps_data: bool = False) -> None:
        """The notes go first, so that they never name what is gone."""
        (self._folder / (self._name + NOTES)).unlink(missing_ok=True)
        for name in names_in(self._folder):
            if (match := DRAFT_FILE.fullmatch(name)) and match[1] == self._name and \
                    not (keeps_data and ".ndjson." in name):
                (self._folder / name).unlink()

    def count_done(self) -> int:
        return int(self.notes["size"] + sum(one["end"] - one["first"]
                                            for one in self.notes["files"]))

    def _name_file(self, first: int, end: int) -> str:
        return f"{self._name}.{first:04d}-{end - 1:04d}.ndjson.gz"

    # Notes

    def _save(self) -> None:
        if "position" in self.notes:
            self.notes["overflowed"] = sorted(map(urllib.parse.quote, self.overflowed))
            with writing_to(self._folder):
                replace_file(self._folder / (self._name + NOTES), dump(self.notes))

    def _save_changed(self) -> None:
        new = self._folder / f"{self._name}.changed.part.part"
        write_file(new, (piece.data for piece in in_pieces(
            (deletion(self._name, subject) for subject, _ in self.changed), pack)))
        new.rename(new.with_suffix(""))

    def load(self) -> bool:
        """Takes up what an earlier run has left. Returns False if any of it is missing."""
        sizes = {self._name_file(one["first"], one["end"]): one["bytes"]
                 for one in self.notes["files"]}
        if any((self._folder / f"{name}.part").stat().st_size != size
               for name, size in sizes.items()) or self.notes["size"] and \
                (self._folder / f"{self._collections}.part").stat().st_size < self.notes["size"]:
            return False
        for line in Archive(self._folder, {"namespaces": []}).lines(
                {"file": f"{self._name}.changed.part"}):
            self.changed.add(subjects_of(json.loads(line)))
        for name in names_in(self._folder):
            if (match := DRAFT_FILE.fullmatch(name)) and match[1] == self._name and match[2] and \
                    name.removesuffix(".part") not in sizes:
                (self._folder / name).unlink()
        return True

    # Copying

    def copy(self, connections: Connections, namespace: Document, snapshot: Document,
             progress: Progress) -> Document:
        """Reads the rest from this snapshot, whose tail must be in `changed`. Returns the members
        of the namespace's entry in the manifest."""
        is_continued = self.count_done() > 0
        if "position" in self.notes:
            self._save_changed()
        self._copy_keys(connections, namespace, snapshot, progress)
        files = [{name: one[name] for name in ("file", "bytes", "sha256", "lines")}
                 for one in sorted(self.notes["files"], key=lambda one: one["first"])]
        entry: Document = {"keys": sum(one["lines"] for one in files)}
        if namespace["kind"] == "crdt":
            files.append(self._copy_collections(
                Reader(connections, namespace, snapshot.get("id"), overflowed=self.overflowed),
                progress))
            entry |= {name: self.notes["counts"].get(name, 0)
                      for name in ("timelines", "entries", "sets", "elements", "counters")}
        self._archive.adopt(one["file"] for one in files)
        entry |= {"largest_value": self.notes["largest"], "files": files,
                  **{name: sum(one[name] for one in files) for name in ("lines", "bytes")}}
        if is_continued and any(self.changed):
            progress.begin(f"{self._name}, reading what has changed meanwhile")
            reader = ChangeReader(connections, namespace, snapshot, self.overflowed)
            before = progress.lines
            file = self._archive.write(f"{self._name}.amendment.gz", counted(in_pieces(
                reader.changes(subject for subject, _ in self.changed), pack), progress))
            entry["amendment"] = {**file, "lines": progress.lines - before}
            entry["largest_value"] = max(entry["largest_value"], reader.largest)
            entry["bytes"] += file["bytes"]
        return entry

    def _choose_ranges(self, left: list[int], partitions: int) -> Iterator[range]:
        """The files so far show how many partitions fit into the next one."""
        widest, at = partitions // (FILES_EACH * max(self.notes["workers"], 2)), 0
        while at < len(left):
            done = sum(one["end"] - one["first"] for one in self.notes["files"])
            size = sum(one["bytes"] for one in self.notes["files"])
            width = max(1, min(widest, FILE_BYTES * done // (size + 1), len(left) - at))
            while left[at + width - 1] != left[at] + width - 1:
                width -= 1
            yield range(left[at], left[at] + width)
            at += width

    def _copy_keys(self, connections: Connections, namespace: Document, snapshot: Document,
                   progress: Progress) -> None:
        def copy_range(span: range, own_progress: Progress) -> tuple[Document, int]:
            name = self._name_file(span.start, span.stop)
            with connections.for_worker(self.notes["workers"]) as own:
                reader = Reader(own, namespace, snapshot.get("id"))
                file = write_file(self._folder / f"{name}.part", counted(
                    reader.keys(lambda share: None, pack, span), own_progress))
            return {**file, "file": name, "lines": reader.counts["keys"]}, reader.largest

        def note(span: range, result: tuple[Document, int]) -> None:
            self.notes["files"].append({**result[0], "first": span.start, "end": span.stop})
            self.notes["largest"] = max(self.notes["largest"], result[1])
            self._save()
            progress.reach((self.count_done() - before) / len(left))

        before = self.count_done()
        left = sorted(set(range(namespace["partitions"])).difference(
            *(range(one["first"], one["end"]) for one in self.notes["files"])))
        try:
            run_side_by_side(self.notes["workers"],
                             self._choose_ranges(left, namespace["partitions"]), copy_range, note,
                             progress, connections.move_on)
        finally:
            whole = {f"{one['file']}.part" for one in self.notes["files"]}
            for path in self._folder.glob(f"{self._name}.[0-9]*.ndjson.gz.part"):
                if path.name not in whole:
                    path.unlink()

    def _copy_collections(self, reader: Reader, progress: Progress) -> Document:
        path = self._folder / f"{self._collections}.part"
        last = self.notes["last"][0], bytes.fromhex(self.notes["last"][1])
        reader.is_wanted = lambda kind, name: \
            (NOUNS.index(kind[:-1]), urllib.parse.unquote_to_bytes(name)) > last
        with writing_to(self._folder), \
                open(os.open(path, os.O_RDWR | os.O_CREAT | os.O_NOFOLLOW, 0o600), "r+b") as file:
            file.truncate(file.seek(self.notes["size"]))
            self._extend(reader, file, progress)
            file.write(pack(b""))
            file.flush()
            os.fsync(file.fileno())
            return {"file": self._collections, "bytes": file.tell(),
                    "sha256": hash_file.__wrapped__(path, 0),
                    "lines": self.notes["counts"].get("lines", 0)}

    def _extend(self, reader: Reader, file: BinaryIO, progress: Progress) -> None:
        """Notes only whole collections, because the amendment would not complete a part of one."""
        reserve, due = Reserve(self._folder), time.monotonic() + NOTE_SECONDS
        whole, counts, last = bytearray(), Counter[str](self.notes["counts"]), self.notes["last"]

        def write(text: bytearray) -> None:
            reserve.check(len(packed := pack(bytes(text))))
            file.write(packed)
            text.clear()

        def note_whole() -> None:
            nonlocal due
            write(whole)
            self.notes.update(size=file.tell(), last=last, counts=dict(counts),
                              largest=max(self.notes["largest"], reader.largest))
            if time.monotonic() >= due:
                file.flush()
                os.fsync(file.fileno())
                self._save()
                due = time.monotonic() + NOTE_SECONDS

        lines = ((subjects_of(json.loads(line)), line) for line in reader.collections())
        try:
            for (kind, name), group in groupby(lines, lambda pair: pair[0][0][:2]):
                text, own, is_long = bytearray(), Counter({f"{NOUNS[kind]}s": 1}), False
                for subjects, line in group:
                    progress.add(len(line))
                    text += line
                    own.update({"lines": 1} if kind == COUNTER else
                               {"lines": 1, RECORDS[kind]: len(subjects)})
                    if len(text) >= PIECE_BYTES:
                        if whole:
                            note_whole()
                        write(text)
                        is_long = True
                whole += text
                counts.update(own)
                last = [kind, name.hex()]
                if is_long or len(whole) >= PIECE_BYTES:
                    note_whole()
        except SnapshotLost:
            if whole:
                note_whole()
            file.flush()
            os.fsync(file.fileno())
            raise
        note_whole()


class Drafts:
    """The drafts of one backup, by the name of their namespace. With `workers`, every namespace
    counts as large. The drafts of large ones outlast an interruption, and with `is_retried` also a
    failure."""

    def __init__(self, archive: NewArchive, database: sqlite3.Connection, workers: Optional[int],
                 is_retried: bool) -> None:
        self._archive, self._database = archive, database
        self._workers, self._is_retried = workers, is_retried
        self._large: dict[str, bool] = {}
        self.of: dict[str, Draft] = {}

    def __enter__(self) -> "Drafts":
        folder = self._archive.folder
        for path in folder.glob(f"*{NOTES}"):
            with contextlib.suppress(OSError, Damaged, ValueError, KeyError, TypeError):
                name, notes = path.name.removesuffix(NOTES), json.loads(path.read_bytes())
                if (draft := Draft(self._archive, name, notes, Index(self._database))).load():
                    self.of[name] = draft
        for name in names_in(folder):
            if (match := DRAFT_FILE.fullmatch(name)) and match[1] not in self.of:
                (folder / name).unlink()
        return self

    def __exit__(self, _: object, error: Optional[BaseException], __: object) -> None:
        may_stay = isinstance(error, (KeyboardInterrupt, WorkerKilled)) or \
            error is not None and self._is_retried and not isinstance(error, NoRoom)
        for name, draft in self.of.items():
            if may_stay and self._large.get(name, True) and "position" in draft.notes and \
                    draft.count_done():
                warn("the next run goes on with what has been copied so far, in "
                     f"{self._archive.folder}")
            else:
                draft.remove(keeps_data=error is None)

    def count_done(self) -> int:
        return sum(draft.count_done() for draft in self.of.values())

    def is_large(self, connections: Connections, namespace: Document) -> bool:
        """Judges by one page of keys from the first partitions."""
        name = namespace["name"]
        if name not in self._large and not self._workers:
            width = max(1, namespace["partitions"] // SAMPLED_SHARE)
            keys = connections.call(lambda client: client.get(
                f"/v1/kv/{name}?level=quorum&timeout=20s&limit={SAMPLED_KEYS}&partitions=0-"
                f"{width - 1}"))["keys"]
            scale = namespace["partitions"] / width
            self._large[name] = len(keys) >= min(SAMPLED_KEYS, LARGE_KEYS / scale) or \
                sum(one["size"] for one in keys) * scale >= LARGE_BYTES
        return self._large.setdefault(name, True)

    def resume(self, trackers: dict[str, Tracker], cluster: str) -> None:
        """Follows the changes since the drafts' positions, and drops those that cannot go on."""
        for name, draft in list(self.of.items()):
            with contextlib.suppress(ChainBroken, Refused):
                if name in trackers and "position" in draft.notes and \
                        draft.notes["cluster"] == cluster:
                    trackers[name].resume(draft.notes, [], draft.changed)
                    if not trackers[name].is_full:
                        continue
            self.of.pop(name).remove()
            if name in trackers:
                trackers[name].forget()

    def begin(self, connections: Connections, namespaces: list[Document],
              trackers: dict[str, Tracker], cluster: str, is_again: bool) -> None:
        """Begins a draft for each namespace that is copied in full, and is large or has lost a
        snapshot."""
        for namespace in namespaces:
            tracker = trackers.get(name := namespace["name"])
            if namespace.get("missing") or name not in self.of and tracker and not tracker.is_full:
                continue
            is_large = self.is_large(connections, namespace)
            is_settled = tracker is not None and tracker.stage == SETTLED
            if name not in self.of and (is_large or is_again and is_settled):
                notes = {"cluster": cluster, "contains_writes_before": moment(now())}
                self.of[name] = Draft(self._archive, name, notes, Index(self._database))
            if draft := self.of.get(name):
                draft.notes["workers"] = choose_count(self._workers) if is_large else 1
                if tracker and is_settled:
                    tracker.changed, draft.notes["position"] = draft.changed, tracker.position
