"""Lets restore and verify read from a destination (uploading.py). The manifests are downloaded
first, and then only the files of the backups that are chosen.

at the destination                 restore                     verify
    several clusters have data         refuses, unless it repeats  checks the one that it talks to,
                                       a command (journal.py)      or else lists them
    only another cluster has backups   restores them               3, unless that one is named
    the newest backup is from a job    refuses, and lists the      checks it
    for only some namespaces           directories
    the newest backup is damaged       tries the cluster's other   fails
                                       directories too; 3
    an old backup cannot be read, as   3, unless a backup is       the same
    in cold storage                    named
    a download fails                   takes no older backup       fails
"""
import contextlib
import io
import os
import pathlib
import posixpath
import sys
from typing import Callable, Dict, Iterable, Iterator, List, Set, TextIO

from quorate_command.cluster.client import Failure
from quorate_command.cluster.wire import Document, format_seconds
from quorate_command.copies.destination.rclone import Remote
from quorate_command.copies.directory.archive import (MANIFEST, NOT_FETCHED, Archive, Damaged,
                                                      Unreadable, files_of)
from quorate_command.copies.directory.files import scratch_folder
from quorate_command.copies.directory.reserve import Reserve
from quorate_command.copies.directory.shelf import is_backup_name, read_shelf, time_of

FORGOTTEN = ".forgotten"
DEPTH = 4  # The levels are the cluster, the machine, the backup and the file.


class Download:
    """A local `folder` that stands for a remote directory with these `files`."""

    def __init__(self, remote: Remote, folder: pathlib.Path, files: Dict[str, int]) -> None:
        self.remote, self.folder, self.files = remote, folder, files
        self._fetched: Set[str] = set()
        self.partly_read: Dict[str, Failure] = {}  # These directories lack some manifests here.

    def _fetch(self, paths: Iterable[str]) -> None:
        """A file that is not there is reported when it is read."""
        paths = {one for one in paths if one in self.files} - self._fetched
        try:
            Reserve(self.folder, "set TMPDIR to a directory on another disk").check(
                sum(self.files[one] for one in paths))
            self.remote.download(self.folder, {one: self.files[one] for one in paths})
        except Failure as failure:
            raise Unreadable(str(failure)) from None
        for path in paths:  # A backup whose manifest cannot be decrypted must count as damaged.
            if path.endswith(MANIFEST) and not (self.folder / path).exists():
                (self.folder / path).parent.mkdir(parents=True, exist_ok=True)
                (self.folder / path).touch()
        self._fetched |= paths

    def fetch_manifests(self, shelf: str = "") -> None:
        """One that does not arrive, as from cold storage, makes only its own backup unreadable."""
        paths = [path for path, size in self.files.items() if _shelf_of(path) == shelf
                 and (path.endswith(MANIFEST) and size or path.endswith(FORGOTTEN))]
        try:
            self._fetch(paths)
        except Unreadable as failure:
            self.partly_read[shelf] = failure
            self._fetched.update(paths)
            for path in (self.folder / one for one in paths if not (self.folder / one).exists()):
                path.parent.mkdir(parents=True, exist_ok=True)
                path.with_name(NOT_FETCHED).write_text(str(failure))

    def fetch_chains(self, archive: Archive, entries: List[Document]) -> None:
        needed = [(one, file) for links in archive.find_chains(entries) for one, entry in links
                  for file in files_of(entry)] + \
            [(archive, entry["tail"]) for entry in entries if "tail" in entry]
        self._fetch(os.path.relpath(one.folder / file["file"], self.folder) for one, file in needed)

    def find_shelves(self) -> Dict[str, str]:
        """Returns the name of the newest backup in each directory, newest first."""
        newest = {_shelf_of(path): name for path, size in sorted(self.files.items())
                  if size and path.endswith(f"/{MANIFEST}")
                  and is_backup_name(name := path.split("/")[-2])}
        return dict(sorted(newest.items(), key=lambda pair: pair[1], reverse=True))

    def require_shelves(self) -> Dict[str, str]:
        if not (shelves := self.find_shelves()):
            raise Failure(f"{self.remote.path} has no whole backup\n  What to do: check the path. "
                          "If the destination is encrypted, a wrong password also hides its files.")
        return shelves

    def _go_back(self, before: str) -> None:
        """Leaves out the newest backups of each directory that had not ended by that moment."""
        def is_late(backup: str) -> bool:
            with contextlib.suppress(Damaged):
                self._fetch([f"{backup}/{MANIFEST}"])
                return bool(Archive(self.folder / backup).manifest["ended"] > before)
            return False

        self.files = {path: size for path, size in self.files.items()
                      if not is_backup_name(name := posixpath.basename(posixpath.dirname(path)))
                      or format_seconds(time_of(name)) <= before}
        while late := tuple(f"{backup}/" for shelf, name in self.find_shelves().items()
                            if is_late(backup := posixpath.join(shelf, name))):
            self.files = {path: size for path, size in self.files.items()
                          if not path.startswith(late)}
        if not self.find_shelves():
            raise Failure(f"{self.remote.path} has no backup that had ended by {before}\n  What to "
                          "do: see which there are with quorate verify --list.")

    def _read(self, shelf: str) -> List[Archive]:
        self.fetch_manifests(shelf)
        return list(read_shelf(self.folder / shelf)[0].values())

    def has_records(self, shelf: str) -> bool:
        """A directory whose manifests cannot be read may have some."""
        def is_only_a_lease(entry: Document) -> bool:
            """Each restore by release 0.7.0 has left a deletion in the next increment."""
            return entry["kind"] in ("cas", "mixed") and entry.get("changes") == 1 and \
                not entry["largest_value"]

        archives = self._read(shelf)
        return not archives or shelf in self.partly_read or any(
            entry["lines"] and not is_only_a_lease(entry)
            for archive in archives for entry in archive.namespaces)

    def _is_of_all(self, shelf: str) -> bool:
        return any(one.manifest.get("job", {}).get("namespaces") == [] for one in self._read(shelf))

    def _namespaces_in(self, shelf: str) -> Set[str]:
        return {name for archive in self._read(shelf) for name in archive.entries}

    def find_substitutes(self, directory: str) -> Iterator[tuple[str, str]]:
        """Yields the other directories that back up the same data, each with its newest backup."""
        shelves, chosen = self.find_shelves(), os.path.relpath(directory, self.folder)
        for shelf in shelves if chosen in shelves else []:
            if shelf == chosen or posixpath.dirname(shelf) != posixpath.dirname(chosen) or \
                    not self.has_records(shelf):
                continue
            if self._is_of_all(shelf) or self._namespaces_in(shelf) >= self._namespaces_in(chosen):
                yield str(self.folder / shelf), shelves[shelf]

    def _refuse_part(self, chosen: str, shelves: Dict[str, str]) -> None:
        """A job for a few namespaces must not pass for the whole cluster because it ran last."""
        if self._is_of_all(chosen):
            return
        held = {shelf: self._namespaces_in(shelf)
                for shelf in shelves if posixpath.dirname(shelf) == posixpath.dirname(chosen)}
        if any(names - held[chosen] for names in held.values()):
            raise Failure(f"the newest backup in {self.remote.path} has only some namespaces\n"
                          "  What to do: name the directory that you want:" + "".join(
                              f"\n    {self.remote.below(shelf).path}, up to {shelves[shelf]}: "
                              + ", ".join(sorted(names)) for shelf, names in held.items()))

    def choose_shelf(self, is_restore: bool, own: str = "",
                     is_meant: Callable[[str], bool] = lambda _: False, before: str = "",
                     goes_back: bool = False) -> str:
        """Returns the directory with the newest backup. If there are several clusters, exactly one
        has to be meant. After a disaster the timer may have reached the new cluster, `own`, before
        the operator, so directories without any record are passed over. A restore that `goes_back`
        follows no disaster."""
        shelves, clusters = self.require_shelves(), dict[str, str]()
        for shelf in shelves:
            if posixpath.dirname(shelf) not in clusters and self.has_records(shelf):
                clusters[posixpath.dirname(shelf)] = shelf
        for shelf in shelves:
            if is_meant(posixpath.dirname(shelf)):
                clusters.setdefault(posixpath.dirname(shelf), shelf)
        clusters = {one: shelf for one, shelf in clusters.items() if is_meant(one)} or clusters
        if len(clusters) > 1:
            raise Failure(
                f"{self.remote.path} has the backups of several clusters\n  What to do: name the "
                "one that you want:" + "".join(
                    f"\n    {self.remote.below(one).path}, up to {shelves[clusters[one]]}"
                    + ("" if one != own else " (of this cluster)" if goes_back else
                       " (of this cluster, so after a loss it is not the one)")
                    for one in sorted(clusters, key=lambda one: (one == own) != goes_back)))
        chosen = [*clusters.values(), *shelves][0]
        if before:  # The cluster is chosen first, because another one may have older backups.
            folder = posixpath.join(posixpath.dirname(chosen), "")
            self.files = {path: size for path, size in self.files.items()
                          if path.startswith(folder)}
            self._go_back(before)
            return self.choose_shelf(is_restore)
        if not self._read(chosen) and chosen in self.partly_read:
            raise self.partly_read[chosen]
        if is_restore:
            self._refuse_part(chosen, shelves)
        for shelf in (one for one in shelves if one != chosen):
            print(f"Also there: {self.remote.below(shelf).path}, up to {shelves[shelf]}.")
        return chosen


def _shelf_of(path: str) -> str:
    return posixpath.dirname(posixpath.dirname(path))


class _Renaming(io.StringIO):
    """Names the destination wherever a message has the temporary directory, so that its advice can
    be followed after that is gone."""

    def __init__(self, stream: TextIO, download: Download) -> None:
        super().__init__()
        self._stream, self._folder = stream, str(download.folder)
        self._path, self._prefix = download.remote.path, download.remote.below("x").path[:-1]

    def rename(self, text: str) -> str:
        return text.replace(f"{self._folder}/", self._prefix).replace(self._folder, self._path)

    def write(self, text: str) -> int:
        return self._stream.write(self.rename(text))

    def flush(self) -> None:
        self._stream.flush()

    def isatty(self) -> bool:
        return self._stream.isatty()

    def fileno(self) -> int:
        return self._stream.fileno()


@contextlib.contextmanager
def downloading(path: str) -> Iterator[tuple[Download, str]]:
    """Takes a destination, or one of its clusters, machines or backups. For a backup, it yields its
    machine's directory and its name."""
    parent, name = posixpath.split(path.rstrip("/"))
    remote = Remote(parent if is_backup_name(name) else path)
    with scratch_folder() as folder:
        download = Download(remote, folder, remote.list_files(DEPTH))
        output, errors = _Renaming(sys.stdout, download), _Renaming(sys.stderr, download)
        try:
            with contextlib.redirect_stdout(output), contextlib.redirect_stderr(errors):
                yield download, name if is_backup_name(name) else ""
        except Failure as failure:
            failure.args = (output.rename(str(failure)),)
            raise
