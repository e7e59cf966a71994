"""Reads and writes a backup: a directory with a file for each namespace, and a manifest.

    manifest.json        what there is, with lengths and SHA-256
    NAME.ndjson.gz       the namespace NAME, a JSON object a line
    NAME.tail.gz         in a chain, what the next backup must read again (increments.py)

An increment names the backup before it in `since`. If a namespace's entry has `changes`, its file
holds only those; otherwise it holds the whole namespace.

Until a file is whole its name ends in .part. So a directory without a manifest is no backup.
"""
import hashlib
import json
import os
import pathlib
import zlib
from itertools import chain
from typing import Any, Dict, Iterable, Iterator, List, Tuple, Union

from cluster.client import Failure, Misuse
from copies.files import create_file, lock_folder, make_folder, names_in, replace_file, sync_folder

MANIFEST = "manifest.json"
FORMAT = "quorate-backup-1"
INCREMENT = "quorate-increment-1"  # older releases must not take it for a full backup
PARTIAL = "quorate-partial-1"  # nor this one, which lacks some partitions
BLOCK, SAMPLE, PACKED_BLOCK = 1 << 20, 1 << 14, 1 << 16
GZIP = 31  # this selects the format for zlib


class Damaged(Failure):
    """The backup cannot be used."""


def pack(block: bytes) -> bytes:
    """Compresses a block into one gzip member; a file is a sequence of such members. Data that
    hardly shrinks, such as base64, is not searched for repetitions, because that takes four times
    as long as all other work."""
    sample = block[:SAMPLE]
    is_dense = len(zlib.compress(sample, 1)) > 0.7 * len(sample)
    packer = zlib.compressobj(1, zlib.DEFLATED, GZIP,
                              strategy=zlib.Z_HUFFMAN_ONLY if is_dense else zlib.Z_DEFAULT_STRATEGY)
    return packer.compress(block) + packer.flush()


def report_no_room(folder: pathlib.Path, error: OSError) -> Failure:
    return Failure(f"{folder} cannot take the backup: {error.strerror}; nothing is left of it\n"
                   "  What to do: choose a directory with more free space.")


class Part:
    """A file of the backup that is being written, under a temporary name."""

    def __init__(self, path: pathlib.Path) -> None:
        self.path = path
        self.size, self.sha = 0, hashlib.sha256()

    def write(self, members: Iterable[bytes]) -> None:
        """Writes blocks that pack() has compressed, and returns when they are on disk."""
        try:
            with create_file(self.path) as file:
                for packed in chain(members, [pack(b"")]):  # an empty file is not valid gzip
                    file.write(packed)
                    self.sha.update(packed)
                    self.size += len(packed)
                file.flush()
                os.fsync(file.fileno())
        except OSError as error:
            raise report_no_room(self.path.parent, error) from None


class NewArchive:
    """A backup that is being written. Its files are removed unless finish() is called."""

    def __init__(self, folder: Union[str, pathlib.Path]) -> None:
        self.folder = pathlib.Path(folder)
        self.parts: Dict[str, Part] = {}
        self.is_finished = False
        try:
            self.is_made = make_folder(self.folder)
            lock = lock_folder(self.folder)
            names = names_in(self.folder)
        except OSError as error:
            raise Misuse(f"the backup cannot be kept in {folder}: {error.strerror}") from None
        if lock is None:
            raise Failure(f"another backup is being written to {folder}\n"
                          "  What to do: choose another directory.")
        self._lock = lock
        # The .part files of a backup that was killed are worthless, so they do not count.
        if others := [name for name in names if not name.endswith(".part")]:
            os.close(lock)
            raise Misuse(f"{folder} is not empty: it contains {others[0]}\n"
                         "  What to do: choose a directory that is empty or does not exist yet.")

    def __enter__(self) -> "NewArchive":
        for left in self.folder.glob("*.part"):
            left.unlink()
        return self

    def write(self, name: str, members: Iterable[bytes]) -> Dict[str, Any]:
        """Writes blocks from pack() to a file. Returns the file's members for the manifest."""
        part = self.parts[name] = Part(self.folder / f"{name}.part")
        part.write(members)
        return {"file": name, "bytes": part.size, "sha256": part.sha.hexdigest()}

    def start_again(self) -> None:
        while self.parts:
            self.parts.popitem()[1].path.unlink(missing_ok=True)

    def finish(self, manifest: Dict[str, Any]) -> None:
        for part in self.parts.values():
            part.path.rename(part.path.with_suffix(""))
        sync_folder(self.folder)
        is_partial = any("missing_partitions" in entry for entry in manifest["namespaces"])
        name = PARTIAL if is_partial else INCREMENT if "since" in manifest else FORMAT
        text = json.dumps({"format": name, **manifest}, indent=2) + "\n"
        replace_file(self.folder / MANIFEST, text)
        self.is_finished = True

    def __exit__(self, *_: object) -> None:
        try:
            if not self.is_finished:
                self._remove_files()
        finally:
            os.close(self._lock)

    def _remove_files(self) -> None:
        manifest = self.folder / f"{MANIFEST}.part"
        for path in (manifest, *(part.path for part in self.parts.values())):
            path.unlink(missing_ok=True)
            path.with_suffix("").unlink(missing_ok=True)
        if self.is_made:
            self.folder.rmdir()


class Archive:
    """A finished backup. Raises Damaged if it is incomplete or corrupt."""

    def __init__(self, folder: Union[str, pathlib.Path]) -> None:
        self.folder = pathlib.Path(folder)
        self.manifest = self._read_manifest()
        self.namespaces: List[Dict[str, Any]] = self.manifest["namespaces"]

    def _read_manifest(self) -> Dict[str, Any]:
        path = self.folder / MANIFEST
        if not self.folder.is_dir():
            raise Misuse(f"there is no directory {self.folder}")
        try:
            manifest = json.loads(path.read_text(encoding="utf-8"))
            name = manifest["format"]
        except FileNotFoundError:
            raise Damaged(f"{path} is missing: the backup did not finish, or this is not a backup\n"
                          "  What to do: take another backup, or restore an older one."
                          ) from None
        except (ValueError, TypeError, KeyError):
            raise self._damaged(path, "is not a backup manifest") from None
        if name not in (FORMAT, INCREMENT, PARTIAL):
            raise Damaged(f"{path} has format {name}, which this program does not know\n"
                          "  What to do: restore with the release that made the backup.")
        return manifest

    @staticmethod
    def _damaged(path: pathlib.Path, why: str) -> Damaged:
        return Damaged(f"{path} {why}\n"
                       "  What to do: copy the backup again from its source, or restore an older "
                       "one.")

    def check(self, namespaces: List[Dict[str, Any]]) -> None:
        """Compares the length and SHA-256 of each namespace's file with the manifest."""
        for entry in namespaces:
            path = self.folder / entry["file"]
            sha = hashlib.sha256()
            try:
                size = path.stat().st_size
                if size != entry["bytes"]:
                    raise self._damaged(path, f"has {size} bytes instead of {entry['bytes']}")
                with open(path, "rb") as file:
                    for block in iter(lambda: file.read(BLOCK), b""):
                        sha.update(block)
            except FileNotFoundError:
                raise self._damaged(path, "is missing") from None
            if sha.hexdigest() != entry["sha256"]:
                raise self._damaged(path, "is damaged: its SHA-256 does not match the manifest")

    def chains(self, entries: List[Dict[str, Any]]) -> List[List[Tuple["Archive", Dict[str, Any]]]]:
        """Returns the files of each of these namespaces, from its last full copy up to this
        backup, after checking them all."""
        chains = [[(self, entry)] for entry in entries]
        archive, seen = self, set()
        while partial := [files for files in chains if "changes" in files[-1][1]]:
            seen.add(archive.manifest["id"])
            archive = archive.earlier()
            known = {entry["name"]: entry for entry in archive.namespaces}
            for files in partial:
                if files[0][1]["name"] not in known or archive.manifest["id"] in seen:
                    raise self._damaged(archive.folder / MANIFEST, "does not fit into its chain")
                files.append((archive, known[files[0][1]["name"]]))
        for archive, entry in chain(*chains):
            archive.check([entry])
        return [files[::-1] for files in chains]

    def earlier(self) -> "Archive":
        since = self.manifest["since"]
        folder = (self.folder / since["directory"]).resolve()
        if (folder / MANIFEST).exists():
            archive = Archive(folder)
            if archive.manifest["id"] == since["id"]:
                return archive
        raise Damaged(f"{self.folder} has only the changes since the backup {since['id']}, which "
                      f"is not in {folder}\n  What to do: put that backup there, or restore an "
                      "older one.")

    def blocks(self, entry: Dict[str, Any]) -> Iterator[bytes]:
        """Yields a file's text in blocks of whole lines. The module gzip is far slower at splitting
        lines, and a buffer around it can swallow Ctrl-C."""
        path, unpacker, rest = self.folder / entry["file"], zlib.decompressobj(GZIP), bytearray()
        with open(path, "rb") as file:
            while packed := unpacker.unused_data or unpacker.unconsumed_tail or \
                    file.read(PACKED_BLOCK):
                unpacker = zlib.decompressobj(GZIP) if unpacker.eof else unpacker
                try:
                    text = unpacker.decompress(packed, BLOCK)
                except zlib.error as error:
                    raise self._damaged(path, f"cannot be unpacked: {error}") from None
                if end := text.rfind(b"\n") + 1:
                    yield bytes(rest) + text[:end]
                    rest.clear()
                rest += text[end:]
        if rest or not unpacker.eof:
            raise self._damaged(path, "ends in the middle")

    def lines(self, entry: Dict[str, Any]) -> Iterator[bytes]:
        return chain.from_iterable(block.splitlines(keepends=True) for block in self.blocks(entry))

    def count_lines(self, entry: Dict[str, Any]) -> None:
        """Unpacks a namespace's file, and compares its number of lines with the manifest."""
        count = sum(block.count(b"\n") for block in self.blocks(entry))
        if count != entry["lines"]:
            raise self._damaged(self.folder / entry["file"],
                                f"has {count} lines instead of {entry['lines']}")
