"""Reads and writes a backup: a directory with a file for each namespace, and a manifest.

    manifest.json        what there is, with lengths and SHA-256, and a checksum of itself
    NAME.ndjson.gz       the namespace NAME, a JSON object a line
    NAME.A-B.ndjson.gz   instead of that, the keys of its partitions A to B (drafts.py)
    NAME.collections.ndjson.gz    beside those, its timelines, sets and counters
    NAME.amendment.gz    changes that belong on top of those, if the backup was interrupted
    NAME.tail.gz         in a chain, what the next backup must read again (increments.py)
    NAME.damaged         an empty file, once a check has found that namespace's file damaged
    NAME.forgotten       an empty file, once the operator no longer needs its history (shelf.py)

An increment names the backup before it in `since`. If a namespace's entry has `changes`, its file
holds only those; otherwise it holds the whole namespace.

Until a file is whole its name ends in .part. So a directory without a manifest is no backup.
"""
import contextlib
import fcntl
import hashlib
import json
import math
import os
import pathlib
import random
import re
import zlib
from collections import deque
from concurrent.futures import ThreadPoolExecutor
from functools import cached_property, lru_cache
from itertools import chain
from typing import BinaryIO, Callable, Dict, Iterable, Iterator, List, Optional, Tuple, Union

from quorate_command.cluster.client import Failure, Misuse
from quorate_command.cluster.wire import Document
from quorate_command.copies.directory.files import (Claim, create_file, explain, lock_folder,
                                                    names_in, replace_file, sync_folder, take_lock)
from quorate_command.copies.directory.reserve import LOWER_KEEP, NoRoom, Reserve
from quorate_command.terminal.progress import warn

MANIFEST = "manifest.json"
MANIFEST_MAX = 64 << 20  # bytes
NOT_FETCHED = "not-fetched"  # In a download, this file says why the manifest has not arrived.
FORMAT = "quorate-backup-1"
INCREMENT = "quorate-increment-1"  # older releases must not take it for a full backup
PARTIAL = "quorate-partial-1"  # nor this one, which lacks some partitions
RANGES = "quorate-ranges-1"  # In any of these three, a namespace has several files.
NOTES = ".draft.part"
# The groups are the namespace, and the range of a file of keys.
DRAFT_FILE = re.compile(r"([^.]+)\.(?:(?:(\d+-\d+)|collections)\.ndjson\.gz|draft|changed)"
                        r"(?:\.part)+")
BLOCK, SAMPLE, PACKED_BLOCK = 1 << 20, 1 << 14, 1 << 16
GZIP = 31  # this selects the format for zlib
HEADER = b"\x1f\x8b\x08\0\0\0\0\0"  # each member that pack() makes begins with this
# An increment checks this many bytes of its chain, or one of that many parts if those are longer.
PART_BYTES, PARTS_MAX = 4 << 20, 128
CHECKS_AT_ONCE = 8
# Releases up to 0.3.0 wrote no checksum. In their manifests, any other member shows damage.
OLD_MEMBERS = set("""format id contains_writes_before one_moment ended namespaces cluster since
    directory name kind settings largest_value lines changes keys timelines entries sets elements
    counters file bytes sha256 missing_partitions position stage tail""".split())
Chain = List[Tuple["Archive", Document]]


class Damaged(Failure):
    """The backup cannot be used."""


class Unreadable(Damaged):
    """The backup may well be whole, so no older one is restored in its place."""


def pack(block: bytes) -> bytes:
    """Compresses a block into one gzip member; a file is a sequence of such members. Data that
    hardly shrinks, such as base64, is not searched for repetitions, because that takes four times
    as long as all other work."""
    sample = block[:SAMPLE]
    is_dense = len(zlib.compress(sample, 1)) > 0.7 * len(sample)
    packer = zlib.compressobj(1, zlib.DEFLATED, GZIP,
                              strategy=zlib.Z_HUFFMAN_ONLY if is_dense else zlib.Z_DEFAULT_STRATEGY)
    return packer.compress(block) + packer.flush()


def files_of(entry: Document) -> List[Document]:
    """Returns the name, length, SHA-256 and number of lines of each file with an entry's data."""
    return [*entry.get("files", [entry]), *filter(None, [entry.get("amendment")])]


def split_lines(blocks: Iterable[bytes]) -> Iterator[bytes]:
    return chain.from_iterable(block.splitlines(keepends=True) for block in blocks)


def find_checksum(manifest: Document) -> str:
    rest = {name: value for name, value in manifest.items() if name != "checksum"}
    return hashlib.sha256(json.dumps(rest, sort_keys=True).encode()).hexdigest()


def write_manifest(folder: pathlib.Path, manifest: Document) -> None:
    text = json.dumps({**manifest, "checksum": find_checksum(manifest)}, indent=2)
    replace_file(folder / MANIFEST, text + "\n", owner=folder.stat().st_uid)


def is_intact(manifest: Document) -> bool:
    if "checksum" in manifest:
        return bool(manifest["checksum"] == find_checksum(manifest))
    entries = manifest["namespaces"]
    return OLD_MEMBERS.issuperset(chain(manifest, manifest.get("since", ()), *entries,
                                        *(entry.get("tail", ()) for entry in entries)))


@lru_cache(maxsize=4096)
def hash_file(path: pathlib.Path, _modified: int) -> str:
    """The cache saves reading a base again for each of its increments."""
    sha = hashlib.sha256()
    with open(path, "rb") as file:
        while block := file.read(BLOCK):
            sha.update(block)
    return sha.hexdigest()


@contextlib.contextmanager
def writing_to(folder: pathlib.Path) -> Iterator[None]:
    try:
        yield
    except OSError as error:
        raise NoRoom(f"{folder} cannot take the backup: {error.strerror}; nothing is left of it\n"
                     f"  What to do: free some space, {LOWER_KEEP}, or choose another directory."
                     ) from None


def write_file(path: pathlib.Path, members: Iterable[bytes]) -> Document:
    """Writes blocks from pack(). Returns the file's members for a manifest once it is on disk."""
    sha, reserve = hashlib.sha256(), Reserve(path.parent)
    with writing_to(path.parent), create_file(path) as file:
        for packed in chain(members, [pack(b"")]):  # an empty file is not valid gzip
            reserve.check(len(packed))
            file.write(packed)
            sha.update(packed)
        file.flush()
        os.fsync(file.fileno())
        return {"file": path.name, "bytes": file.tell(), "sha256": sha.hexdigest()}


class NewArchive:
    """A backup that is being written. Its files are removed unless finish() is called. With
    `has_drafts`, those of drafts are left to the caller."""

    def __init__(self, folder: Union[str, pathlib.Path], has_drafts: bool = False) -> None:
        self.folder, self._is_made = pathlib.Path(folder), not os.path.exists(folder)
        self._names: List[str] = []
        self._adopted: List[str] = []
        self._has_drafts = has_drafts
        self._claim = Claim(self.folder, "another backup is being written to")
        # The .part files of a backup that was killed do not count.
        if others := [name for name in self._claim.names if not name.endswith(".part")]:
            self._claim.release()
            raise Misuse(f"{folder} is not empty: it contains {others[0]}\n"
                         "  What to do: choose a directory that is empty or does not exist yet.")

    def __enter__(self) -> "NewArchive":
        for left in self._claim.names:
            if not (self._has_drafts and DRAFT_FILE.fullmatch(left)):
                (self.folder / left).unlink()
        return self

    def write(self, name: str, members: Iterable[bytes]) -> Document:
        self._names.append(name)
        return {**write_file(self.folder / f"{name}.part", members), "file": name}

    def adopt(self, names: Iterable[str]) -> None:
        """Includes files of a draft, which start_again() does not remove."""
        self._adopted += names

    def start_again(self) -> None:
        self._adopted = []
        while self._names:
            for end in ".part", "":
                (self.folder / (self._names[-1] + end)).unlink(missing_ok=True)
            self._names.pop()

    def preview(self, manifest: Document) -> "Archive":
        """Opens it for reading before it is finished."""
        copy = json.loads(json.dumps(manifest))
        for file in chain.from_iterable(map(files_of, copy["namespaces"])):
            file["file"] += ".part"
        return Archive(self.folder, copy)

    def finish(self, manifest: Document) -> None:
        members = set(chain(*manifest["namespaces"]))
        manifest = {"format": RANGES if "files" in members else
                    PARTIAL if "missing_partitions" in members else
                    INCREMENT if "since" in manifest else FORMAT, **manifest}
        self._names += self._adopted
        with writing_to(self.folder):
            for name in self._names:
                (self.folder / f"{name}.part").rename(self.folder / name)
            sync_folder(self.folder)
            self._names.append(MANIFEST)
            write_manifest(self.folder, manifest)
        self._names, self._is_made = [], False

    def __exit__(self, *_: object) -> None:
        try:
            self.start_again()
        finally:
            self._claim.release()
        if self._is_made and not names_in(self.folder):
            self.folder.rmdir()


def report_damage(path: pathlib.Path, why: str) -> Damaged:
    return Damaged(f"{path} {why}\n  What to do: copy the backup again from its source, or restore "
                   "an older one.")


@contextlib.contextmanager
def reading(path: pathlib.Path) -> Iterator[BinaryIO]:
    try:
        with open(path, "rb") as file:
            yield file
    except FileNotFoundError:
        if path.with_name(NOT_FETCHED).exists():
            raise Unreadable(path.with_name(NOT_FETCHED).read_text()) from None
        raise report_damage(path, "is missing" + (
            ": the backup did not finish, or this is not a backup" if path.name == MANIFEST else "")
        ) from None
    except zlib.error as error:
        raise report_damage(path, f"cannot be unpacked: {error}") from None
    except OSError as error:
        raise Unreadable(f"{path} cannot be read: {explain(error, path.parent)}") from None


def unpack(file: BinaryIO, path: pathlib.Path, on_read: Callable[[bytes], object] = len,
           end: float = math.inf) -> Iterator[bytes]:
    """Yields the text of the members up to the first that begins at `end` or later. The module gzip
    is far slower at splitting lines, and a buffer around it can swallow Ctrl-C."""
    unpacker, is_last = zlib.decompressobj(GZIP), False
    while not (is_last and unpacker.eof):
        if not (packed := unpacker.unused_data or unpacker.unconsumed_tail):
            on_read(packed := file.read(PACKED_BLOCK))
        if not packed:
            break
        if unpacker.eof:
            unpacker, is_last = zlib.decompressobj(GZIP), file.tell() - len(packed) >= end
        yield unpacker.decompress(packed, BLOCK)
    if not unpacker.eof:
        raise report_damage(path, "ends in the middle")


class Archive:
    """A finished backup, where its path led when it was opened. Raises Damaged if it is incomplete
    or corrupt. With a `manifest`, it reads files that none lists yet."""

    def __init__(self, folder: Union[str, pathlib.Path], manifest: Optional[Document] = None):
        self.folder = pathlib.Path(os.path.realpath(folder))
        if not self.folder.is_dir():
            raise Misuse(f"there is no directory {folder}")
        self.manifest = manifest or self._read_manifest(self.folder / MANIFEST)
        self.namespaces: List[Document] = self.manifest["namespaces"]
        self._is_held = False

    @cached_property
    def entries(self) -> Dict[str, Document]:
        return {entry["name"]: entry for entry in self.namespaces}

    @property
    def origin(self) -> str:
        """Returns its cluster's id. Up to release 0.6.0, only backups of chains recorded that."""
        return str(self.manifest.get("cluster") or self.manifest.get("origin", ""))

    @staticmethod
    def _read_manifest(path: pathlib.Path) -> Document:
        with reading(path) as file, \
                contextlib.suppress(ValueError, TypeError, KeyError, RecursionError):
            manifest: Document = json.loads(file.read(MANIFEST_MAX).decode())
            if manifest["format"] not in (FORMAT, INCREMENT, PARTIAL, RANGES):
                raise (Unreadable if is_intact(manifest) else Damaged)(
                    f"{path} has format {manifest['format']}, which this program does not "
                    "know\n  What to do: restore with the release that made it.")
            if is_intact(manifest):
                return manifest
        raise report_damage(path, "is damaged, or is not the manifest of a backup")

    def hold(self) -> "Archive":
        """Keeps a rotation from deleting it, and so its chain, until this process ends."""
        if not self._is_held:
            with contextlib.suppress(OSError):  # a later read explains what is wrong
                lock_folder(self.folder, fcntl.LOCK_SH)
                take_lock(os.open(self.folder / MANIFEST, os.O_RDONLY), fcntl.LOCK_SH)
        self._is_held = True
        return self

    def is_empty(self, name: str) -> bool:
        """Returns whether the manifests show that it has no record of this namespace."""
        with contextlib.suppress(Damaged):
            return not (self.entries[name]["lines"] or any(
                file["lines"] for _, entry in self.find_chains([self.entries[name]])[0]
                for file in files_of(entry)))
        return False

    def check(self, entries: List[Document], part: int = 0, parts: int = 1) -> None:
        """Compares each file's length and SHA-256 with the manifest. To check only one of several
        parts, it unpacks the members that begin there, each of which has a CRC."""
        files = [file for entry in entries for file in files_of(entry)]
        if len(files) == 1:
            self._check_file(files[0], part, parts)
            return
        # Hashing leaves the interpreter free, so threads are enough to use all cores.
        pool = ThreadPoolExecutor(min(os.cpu_count() or 1, CHECKS_AT_ONCE))
        try:
            deque(pool.map(lambda file: self._check_file(file, part, parts), files), 0)
        finally:
            pool.shutdown(wait=False, cancel_futures=True)

    def _check_file(self, entry: Document, part: int, parts: int) -> None:
        with reading(path := self.folder / entry["file"]) as file:
            status = os.fstat(file.fileno())
            if (size := status.st_size) != entry["bytes"]:
                raise report_damage(path, f"has {size} bytes instead of {entry['bytes']}")
            if parts == 1 and hash_file(path, status.st_mtime_ns) != entry["sha256"]:
                raise report_damage(path, "is damaged: its SHA-256 does not match the manifest")
            begin, end = size * part // parts, size * (part + 1) // parts
            for at in range(begin, end if parts > 1 else 0, PACKED_BLOCK):
                text = os.pread(file.fileno(), min(PACKED_BLOCK, end - at) + len(HEADER), at)
                if (found := text.find(HEADER) if at else 0) >= 0:
                    file.seek(at + found)
                    deque(unpack(file, path, end=end), 0)
                    break

    def find_chains(self, entries: List[Document]) -> List[Chain]:
        """Returns the files of each of these namespaces, from its last full copy up to this backup.
        It reads only manifests."""
        chains = [[(self, entry)] for entry in entries]
        archive, seen = self, set()
        while partial := [files for files in chains if "changes" in files[-1][1]]:
            seen.add(archive.manifest["id"])
            archive = archive.earlier()
            known = {entry["name"]: entry for entry in archive.namespaces}
            for files in partial:
                if files[0][1]["name"] not in known or archive.manifest["id"] in seen:
                    raise report_damage(archive.folder / MANIFEST, "does not fit into its chain")
                files.append((archive, known[files[0][1]["name"]]))
        return [files[::-1] for files in chains]

    def chains(self, entries: List[Document], is_quick: bool = False) -> List[Chain]:
        """Finds the chains and checks their files. A quick check reads only a part, which moves on
        as the chain grows. It draws the part of this backup, since many increments may follow the
        same one."""
        chains, damage = self.find_chains(entries), None
        for files in chains:
            count = sum(entry["bytes"] for _, entry in files) // PART_BYTES if is_quick else 0
            parts = min(1 << count.bit_length(), PARTS_MAX)
            try:
                for age, (archive, entry) in enumerate(reversed(files)):
                    part = age % parts if age else random.randrange(parts)
                    archive.check_link(entry, part, parts)
            except Damaged as found:
                # The other namespaces may need their marks too.
                damage = found if isinstance(found, Unreadable) else damage or found
        if damage:
            raise damage
        return chains

    def check_link(self, entry: Document, part: int = 0, parts: int = 1) -> None:
        """Marks a damaged file, so that quick checks read all of it until it has been mended."""
        mark = self.folder / f"{entry['name']}.damaged"
        is_marked = mark.exists()
        try:
            self.check([entry], *((0, 1) if is_marked else (part, parts)))
        except Damaged:
            try:
                if "cluster" in self.manifest and not is_marked:
                    mark.touch(0o600)
            except OSError as error:
                warn(f"the damage cannot be noted in {self.folder}: {error.strerror}. If backups "
                     "are still added to its chain, begin a new one.")
            raise
        if is_marked:
            with contextlib.suppress(OSError):
                mark.unlink()

    def earlier(self) -> "Archive":
        since = self.manifest["since"]
        folder = (self.folder / since["directory"]).resolve()
        if folder.exists():
            archive = Archive(folder)
            if archive.manifest["id"] == since["id"]:
                return archive
        raise Damaged(f"{self.folder} has only the changes since the backup {since['id']}, which "
                      f"is not in {folder}\n  What to do: put that backup there, or restore an "
                      "older one.")

    def blocks(self, entry: Document) -> Iterator[bytes]:
        """Yields a file's text in blocks of whole lines. It is hashed again meanwhile, in case it
        has been replaced or has decayed since it was checked."""
        sha, rest = hashlib.sha256(), bytearray()
        with reading(path := self.folder / entry["file"]) as file:
            for text in unpack(file, path, sha.update):
                if end := text.rfind(b"\n") + 1:
                    yield b"".join((rest, memoryview(text)[:end]))
                    rest.clear()
                rest += text[end:]
        if rest or entry.get("sha256") not in (None, sha.hexdigest()):
            raise report_damage(path, "has changed while it was read")

    def lines(self, entry: Document) -> Iterator[bytes]:
        return split_lines(self.blocks(entry))

    def count_lines(self, entry: Document) -> None:
        """Unpacks a namespace's files, and compares their numbers of lines with the manifest."""
        for file in files_of(entry):
            count = sum(block.count(b"\n") for block in self.blocks(file))
            if count != file["lines"]:
                raise report_damage(self.folder / file["file"],
                                    f"has {count} lines instead of {file['lines']}")
