"""quorate backup --copy-to: copies a directory of backups (shelf.py) to a destination.

    CLUSTER/MACHINE-TAG/    the backups of that cluster from one local directory

A directory draws its own tag, and changes nothing under another one. A backup counts once its
manifest is there, which is sent last and deleted first.

Files are checked before they are sent, and after an outage the newest chain goes first. The first
file that fails ends the upload. An old backup is deleted only once a later full backup of the same
history has been downloaded, once, and has the right SHA-256. If it has not, it is sent again.
"""
import contextlib
import os
import pathlib
import re
import secrets
import tempfile
import time
from typing import Dict, List, Set

from quorate_command.cluster.client import Failure
from quorate_command.cluster.wire import Document
from quorate_command.copies.backup.reporting import machine_name
from quorate_command.copies.destination.downloading import FORGOTTEN, Download
from quorate_command.copies.destination.rclone import Remote
from quorate_command.copies.directory.archive import MANIFEST, Archive, Damaged, files_of
from quorate_command.copies.directory.files import (Claim, make_folder, replace_file,
                                                    try_if_supported)
from quorate_command.copies.directory.retention import Backup, find_replaced
from quorate_command.copies.directory.rotation import DAY, Rotation
from quorate_command.copies.directory.shelf import Shelf, is_backup_name, time_of
from quorate_command.terminal.progress import quantity, warn

OWN_NAME = "name-at-destination"
READ_BACK = "read-back-from"  # In a local backup, this file names where its copy was found whole.
UPLOADING = "upload-lock"  # It has a lock of its own, so that local backups can go on.
LOOKED = "looked-at-destination"  # Its time is that of the last look for backups to delete there.


def _own_name(folder: pathlib.Path) -> str:
    path = folder / OWN_NAME
    if not path.exists() or not re.fullmatch(rb"[\w-]+\n", path.read_bytes()):
        replace_file(path, f"{machine_name()}-{secrets.token_hex(4)}\n", owner=folder.stat().st_uid)
    return path.read_text().strip()


def _earlier_name(archive: Archive) -> str:
    return pathlib.Path(archive.manifest.get("since", {}).get("directory", "")).name


class Upload:
    def __init__(self, kept: Rotation, destination: str) -> None:
        self._kept = kept
        self._remote = Remote(destination).below(f"{kept.cluster}/{_own_name(kept.folder)}")
        self._local = {name: one for name, one in kept.archives.items()
                       if one.manifest.get("cluster") == kept.cluster}
        self._there: Dict[str, int] = {}
        self._damaged_there: Set[str] = set()  # These count as missing until they are sent again.

    def run(self) -> None:
        """Raises Failure unless the newest backup can be restored from there afterwards."""
        with contextlib.ExitStack() as stack:
            lock = self._kept.folder / UPLOADING
            if make_folder(lock) and os.geteuid() == 0:  # Root must not lock the job's user out.
                try_if_supported(os.chown, lock, self._kept.folder.stat().st_uid, -1)
            stack.callback(Claim(lock, "an earlier upload is still running, and holds").release)
            self._copy()

    def _copy(self) -> None:
        self._list()
        try:
            self._delete_old()  # This may make the room that the upload needs.
        except Failure as failure:  # The credentials may forbid it on purpose.
            warn(str(failure))
        if self._damaged_there:
            self._list()
        for archive in self._sort_by_urgency():
            with contextlib.suppress(FileNotFoundError):  # A later run has deleted it here.
                self._send(self._find_sound(archive))
                self._send(self._find_manifest(archive))
        self._list()
        newest = self._local[self._kept.name]
        for files in newest.find_chains(newest.namespaces):
            for archive, entry in files:
                if not self._has(archive, entry["name"]):
                    raise Failure(f"{self._remote.path} lacks {entry['name']} of "
                                  f"{archive.folder.name}\n  What to do: make another backup.")
        print(f"Copied to {self._remote.path}.")

    def _list(self) -> None:
        self._there = {path: size for path, size in self._remote.list_files(2).items()
                       if path not in self._damaged_there}

    def _sort_by_urgency(self) -> List[Archive]:
        """The chain with the newest backup comes first. Within a chain the oldest does, so that a
        manifest is sent only once all that its backup needs has arrived."""
        bases: Dict[str, str] = {}
        for name, archive in sorted(self._local.items()):
            bases[name] = bases.get(_earlier_name(archive), name)
        ends = {base: name for name, base in bases.items()}
        return [self._local[name]
                for name in sorted(bases, key=lambda name: ends[bases[name]], reverse=True)]

    def _send(self, paths: List[str]) -> None:
        self._remote.upload(self._kept.folder, paths)
        self._damaged_there.difference_update(paths)

    def _find_lacking(self, archive: Archive, namespace: str) -> List[str]:
        entry, name = archive.entries[namespace], archive.folder.name
        return [path for one in filter(None, [*files_of(entry), entry.get("tail")])
                if self._there.get(path := f"{name}/{one['file']}") != one["bytes"]]

    def _has_manifest(self, archive: Archive) -> bool:
        """It is longer there if --keep has since deleted namespaces from the local backup."""
        return self._there.get(f"{archive.folder.name}/{MANIFEST}", 0) >= \
            (archive.folder / MANIFEST).stat().st_size

    def _has(self, archive: Archive, namespace: str) -> bool:
        return self._has_manifest(archive) and not self._find_lacking(archive, namespace)

    def _find_sound(self, archive: Archive) -> List[str]:
        """Returns the files that the destination lacks, without the damaged ones."""
        paths = []
        for name, entry in archive.entries.items():
            if lacking := self._find_lacking(archive, name):
                try:
                    archive.check_link(entry)
                    paths += lacking
                except Damaged as damage:
                    warn(f"{str(damage).splitlines()[0]}. So it is not copied.")
        return paths

    def _find_manifest(self, archive: Archive) -> List[str]:
        """Returns its manifest and marks, unless they are there. A damaged file does not hold them
        back, because other namespaces' chains lead through its backup."""
        name = archive.folder.name
        marks = {f"{name}/{mark.name}" for mark in archive.folder.glob(f"*{FORGOTTEN}")}
        return [*marks - self._there.keys(),
                *([] if self._has_manifest(archive) else [f"{name}/{MANIFEST}"])]

    def _is_time_to_look(self) -> bool:
        """Looking takes a download of every manifest, which a long history makes costly."""
        keep, note = self._kept.job.get("copy_keep", 0), self._kept.folder / LOOKED
        if keep <= self._kept.args.keep:
            return True
        with contextlib.suppress(OSError):
            if 0 <= time.time() - note.stat().st_mtime < min(DAY, keep / 100):
                return False
        replace_file(note, "", owner=note.parent.stat().st_uid)
        return True

    def _delete_old(self) -> None:
        """A backup that is gone here may have been lost, so it also needs stand-ins there."""
        gone = {name for path in self._there if is_backup_name(name := path.partition("/")[0])
                and not (self._kept.folder / name).exists()}
        if not gone or not self._is_time_to_look():
            return
        with tempfile.TemporaryDirectory() as folder:
            download = Download(self._remote, pathlib.Path(folder), self._there)
            download.fetch_manifests()
            if download.partly_read:  # Nothing tells what the unread backups need.
                raise download.partly_read[""]
            shelf = Shelf(pathlib.Path(folder))
            backups = self._describe(shelf, gone)
        self._damaged_there.update(f"{name}/{MANIFEST}" for name in self._local
                                   if name not in shelf.archives)
        old = find_replaced(backups, self._kept.now, self._kept.clock_error,
                            lambda name: self._read_back(shelf.archives[name]))
        unfinished = {name for name in gone if not self._there.get(f"{name}/{MANIFEST}")}
        if old:
            self._remote.delete(f"{name}/{MANIFEST}" for name in old)
            print(f"Deleted {quantity(len(old), 'backups')} at the destination, up to {old[0]}.")
        if names := unfinished.union(old):
            self._remote.delete(path for path in self._there if path.partition("/")[0] in names)
            self._remote.delete_empty_folders()

    def _read_back(self, archive: Archive) -> bool:
        """Returns whether its full copies are whole at the destination. Success is noted, or else a
        destination that forbids deleting would be read again every hour."""
        name = archive.folder.name
        note = self._kept.folder / name / READ_BACK
        with contextlib.suppress(OSError):
            if note.read_bytes() == self._remote.path.encode():
                return True
        wanted = {f"{name}/{file['file']}": file["sha256"] for entry in archive.namespaces
                  if "changes" not in entry for file in files_of(entry)}
        found = self._remote.hash_files({path: self._there[path] for path in wanted
                                         if path in self._there})
        if damaged := [path for path in wanted if found.get(path) != wanted[path]]:
            warn(f"{self._remote.path}/{damaged[0]} is damaged. So the backups before it are kept.")
            self._damaged_there.update(damaged)
            return False
        with contextlib.suppress(OSError):
            replace_file(note, self._remote.path, owner=note.parent.stat().st_uid)
        return True

    def _describe(self, shelf: Shelf, gone: Set[str]) -> List[Backup]:
        spent, backups = [one for one in shelf.find_ended() if not one.matters()], []
        # Each job's last options count, whether that backup is only here or only there.
        jobs: Dict[str, Document] = {}
        known = shelf.sort_by_age({**shelf.archives, **self._local})
        for job in [*(one.manifest.get("job", {}) for one in known.values()), self._kept.job]:
            jobs.setdefault(str(job.get("namespaces")), {}).update(job)
        for name, archive in shelf.archives.items():
            histories = [one for one in shelf.histories if name in one.backups and one not in spent]
            made_with = archive.manifest.get("job", self._kept.job)
            last = jobs[str(made_with["namespaces"])]
            # Only its own job shortens a backup's time: a wrong clock can confuse which was last.
            keep = max(max(job["keep"], job.get("copy_keep", 0))
                       for job in ([last] if self._kept.is_own(archive) else [last, made_with]))
            may_go = name in gone and time_of(name) <= self._kept.now - keep
            backups.append(Backup(
                name, time_of(name), keep,
                {one.name for one in histories} if may_go else {"nothing stands in for this"},
                {one.name for one in histories if self._has(archive, one.namespace)
                 and "changes" not in archive.entries[one.namespace]},
                _earlier_name(archive)))
        return backups
