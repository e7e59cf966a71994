"""quorate backup --keep: extends the chains of a directory (shelf.py), and deletes old ones.

Several jobs may share the directory. A job is known by its cluster and the namespaces that it
names, and each backup records its job's --keep, so that no other job deletes it earlier.

Old backups are deleted before the new one is made, so that a lower --keep frees a full disk. One
that is being read stays, and so does one that cannot be read. Nothing is deleted while this
machine's clock is over a minute away from the cluster's. The last backup of a history stays too,
but loses its other namespaces.
"""
import argparse
import contextlib
import fcntl
import os
import pathlib
import re
import secrets
import shlex
import shutil
import time
from itertools import takewhile
from typing import Callable, Dict, List, Optional, Set, Tuple

from quorate_command.cluster.client import Failure, Misuse
from quorate_command.cluster.wire import Document
from quorate_command.copies.directory.archive import (MANIFEST, NOTES, Archive, Damaged,
                                                      write_manifest)
from quorate_command.copies.directory.files import Claim, explain, is_locked, lock_folder
from quorate_command.copies.directory.retention import CLOCK_ERROR_MAX, Backup, find_replaced
from quorate_command.copies.directory.shelf import (LATEST, NAME, History, Shelf, is_shelf,
                                                    is_unfinished, name_of, time_of)
from quorate_command.terminal.progress import quantity, warn

DAY = 86400
MONTH = 31 * DAY
UNITS = {name: seconds for seconds, names in {
    0.001: "ms", 1: "s second seconds", 60: "m min minute minutes", 3600: "h hour hours",
    DAY: "d day days", 7 * DAY: "w week weeks"}.items() for name in names.split()}


def read_duration(text: str) -> float:
    match = re.fullmatch("([1-9][0-9]{0,4}) ?([a-z]+)", text)
    if not match or match[2] not in UNITS:
        raise argparse.ArgumentTypeError("it should be a duration such as 12h, 14d or 2w; write "
                                         "months and years as days")
    return int(match[1]) * UNITS[match[2]]


def format_duration(seconds: float) -> str:
    unit = next((one for one in ("d", "h", "min", "s") if seconds % UNITS[one] == 0), "ms")
    return f"{round(seconds / UNITS[unit])}{unit}"


class PerhapsMinutes(float):
    """A duration whose unit m was taken for months."""


def read_keep(text: str) -> float:
    """Other backup tools take m for months, and what is deleted too early cannot be got back."""
    if match := re.fullmatch("([1-9][0-9]{0,4}) ?m", text):
        return PerhapsMinutes(int(match[1]) * MONTH)
    return read_duration(text)


def find_doubt(args: argparse.Namespace) -> Optional[Failure]:
    """A refusal would leave an unattended job without backups, so this is asked after each one."""
    for option in "keep", "copy-keep", "base-every":
        if isinstance(seconds := getattr(args, option.replace("-", "_")), PerhapsMinutes):
            count = round(seconds / MONTH)
            return Failure(f"the backup was made, but --{option} {count}m can mean minutes or "
                           "months. It was taken for months, which may fill the disk\n  What to "
                           f"do: write {count}min or {format_duration(seconds)}.")
    return None


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--keep", type=read_keep, metavar="DURATION",
                        help="add the next backup of a chain to DIRECTORY, and delete the chains "
                             "that are not needed to go back this far, such as 14d")
    parser.add_argument("--copy-keep", type=read_keep, metavar="DURATION",
                        help="with --copy-to, go back this far at the destination, if that is "
                             "longer than --keep")
    parser.add_argument("--base-every", type=read_keep, metavar="DURATION",
                        help="with --keep, how often a new chain begins (default: 7d)")
    parser.add_argument("--forget", action="append", metavar="NAMESPACE",
                        help="make no backup, but let --keep delete what this namespace had before "
                             "it was removed or lost data; may be repeated")


def forget(folder: pathlib.Path, names: List[str]) -> None:
    if not is_shelf(folder):
        raise Misuse(f"--forget needs the directory of --keep, and {folder} is none")
    ended = [one for one in Shelf(folder).find_ended() if one.namespace in names]
    if unknown := sorted(set(names) - {one.namespace for one in ended}):
        raise Misuse(f"{folder} keeps no earlier data of {', '.join(unknown)} beyond --keep\n"
                     "  What to do: leave it out. quorate verify names what there is to forget.")
    for history in ended:
        history.forget()
        print(f"Forgotten: {history.describe()}")
    print("--keep deletes these backups when their time is over. Until then, you can restore them "
          "by name.")


class Rotation:
    """Holds the directory's lock until its `claim` is released. The cluster's clock is
    `clock_error` seconds ahead of this machine's, and dates the backup if that is much. The
    proxy that says so may run on this machine, so `nodes_time` has to agree as well."""

    def __init__(self, args: argparse.Namespace, cluster: str, clock_error: float,
                 nodes_time: float) -> None:
        self.args, self.folder, self.cluster = args, pathlib.Path(args.directory), cluster
        self.clock_error = max(abs(clock_error), time.time() - nodes_time)
        self.job = {"namespaces": sorted(set(args.namespace or [])), "keep": args.keep}
        self.claim = claim = Claim(self.folder, "another backup is being written to")
        if MANIFEST in claim.names:
            claim.release()
            raise Misuse(f"{self.folder} is one backup, and --keep needs a directory for several\n"
                         "  What to do: choose another directory.")
        # A run that was killed may have left these. The last one with drafts is continued.
        left = [name for name in claim.names if NAME.fullmatch(name.removesuffix(".part")) and
                (name.endswith(".part") or is_unfinished(self.folder / name))]
        drafted = [name for name in left if NAME.fullmatch(name) and
                   os.access(self.folder / name, os.W_OK) and
                   any((self.folder / name).glob(f"*{NOTES}"))][-1:]
        for name in set(left).difference(drafted):
            shutil.rmtree(self.folder / name, ignore_errors=True)
        self.now = time.time() + (clock_error if abs(clock_error) > CLOCK_ERROR_MAX else 0)
        self.shelf = Shelf(self.folder, self.now)
        # Each backup passes --copy-keep on, so that it outlasts those that were made with it.
        copy_keep = args.copy_keep or next((
            one.manifest.get("job", {}).get("copy_keep") for one in reversed(self.archives.values())
            if self.is_own(one)), None)
        self.job.update({"copy_keep": copy_keep} if copy_keep else {})
        if self.clock_error > CLOCK_ERROR_MAX:
            warn("no old backup is deleted until the clocks agree; check them with quorate status")
        self._past = [name for name in sorted([*self.archives, *self.shelf.unreadable])
                      if time_of(name) < self.now + CLOCK_ERROR_MAX]
        # The name sorts last even if the clock was set back a little.
        self.name = name_of(max([self.now, *(time_of(name) + 0.002 for name in self._past)]))
        for name in drafted:
            (self.folder / name).rename(self.folder / self.name)

    @property
    def archives(self) -> Dict[str, Archive]:
        return self.shelf.archives

    def is_own(self, archive: Archive) -> bool:
        """Releases up to 0.3.0 recorded no job."""
        own = self.job["namespaces"]
        if archive.manifest.get("cluster") != self.cluster:
            return False
        return bool(archive.manifest["job"]["namespaces"] == own) if "job" in archive.manifest \
            else not own or all(entry["name"] in own for entry in archive.namespaces)

    def _describe(self, left_out: List[History]) -> Dict[str, Backup]:
        """The histories that are `left_out` keep no backup whose time is over."""
        # Another job may have raised its --keep, which only its newest backup shows.
        jobs = {name: one.manifest.get("job", {}) for name, one in sorted(self.archives.items())}
        owners = {name: (one.manifest.get("cluster"), str(jobs[name].get("namespaces")))
                  for name, one in self.archives.items()}
        newest_keep = {owners[name]: job.get("keep", 0) for name, job in jobs.items()}
        backups = {name: Backup(
            name, time_of(name),
            self.args.keep if self.is_own(one) else jobs[name].get("keep", 1e99), set(), set(),
            os.path.basename(one.manifest.get("since", {}).get("directory", "")),
            0 if self.is_own(one) else max(self.args.keep, newest_keep[owners[name]]))
            for name, one in self.archives.items()}
        for history in self.shelf.histories:
            for name, archive in history.backups.items():
                backup, entry = backups[name], archive.entries[history.namespace]
                keep = max(backup.spared, jobs[name].get("keep", 0)) if backup.spared else \
                    backup.keep
                if history not in left_out or backup.time > self.now - keep:
                    backup.namespaces.add(history.name)
                if entry.keys().isdisjoint(("changes", "missing_partitions")):
                    backup.full.add(history.name)
        return backups

    def find_earlier(self) -> Tuple[Optional[Archive], bool]:
        """Returns the backup to continue from, and whether a new chain is due."""
        own = [name for name in self._past
               if name in self.archives and self.is_own(self.archives[name])]
        base = max(["", *(name for name in own if "since" not in self.archives[name].manifest)])
        return (self.archives[own[-1]] if own else None,
                base <= name_of(self.now - (self.args.base_every or 7 * DAY)))

    def note_histories(self, manifest: Document,
                       find_loss: Callable[[str, Archive], Optional[Tuple[str, bool]]]) -> None:
        """Lets each namespace of the new backup continue the history of its newest one, whichever
        job made that, unless `find_loss` gives a reason, and says whether the loss is certain."""
        newest = {one.namespace: one for one in self.shelf.histories
                  if one.cluster == self.cluster}
        # Releases up to 0.4.1 tell histories apart by this count alone.
        losses = max([0, *(one.last.manifest.get("losses", 0) for one in newest.values())])
        for entry in manifest["namespaces"]:
            name, entry["history"] = entry["name"], secrets.token_hex(8)
            if name in newest and (loss := find_loss(name, newest[name].last)):
                why, is_certain = loss
                warn(f"{name} may have lost its data: its changes are not known, and {why}")
                entry.update({"follows_loss": True} if is_certain else {})
                losses += 1
            elif name in newest:
                for backup, archive in newest[name].backups.items():
                    if "history" in (earlier := archive.entries[name]):
                        entry.update({one: earlier[one] for one in ("history", "follows_loss")
                                      if one in earlier})
                    elif "changes" not in earlier:
                        entry.setdefault("continues", []).append(backup)
        manifest.update({"losses": losses} if losses else {})

    def finish(self, is_loss_certain: Callable[[str, Archive, Archive], bool]) -> Optional[Failure]:
        """Returns a trouble for the status if a namespace has lost data that earlier backups have.
        The function gets its name, and the backups before and after the end of its history."""
        def has_lost(history: History) -> bool:
            later = next((one for name, one in self.archives.items()
                          if name > max(history.backups) and history.namespace in one.entries
                          and one.origin == self.cluster), self.archives[self.name])
            return is_loss_certain(history.namespace, history.last, later)

        self.archives[self.name] = Archive(self.folder / self.name)
        self.shelf.find_histories()
        latest = self.folder / LATEST
        with contextlib.suppress(OSError, Failure):
            # Tools that follow links have turned it into a second copy of a backup.
            if not latest.is_symlink() and Archive(latest).manifest in (
                    one.manifest for one in self.archives.values()):
                shutil.rmtree(latest)
        with contextlib.suppress(OSError):  # many file systems have no links
            latest.unlink(missing_ok=True)
            latest.symlink_to(self.name)
        if latest.exists() and latest.resolve().name != self.name:
            warn(f"{latest} is out of date, and cannot be replaced by a link; move it away")
        self.now = max(time.time(), time_of(self.name))
        self.delete_old()
        # Another cluster that has made a backup since this one's first may still be in use.
        first = min(name for name, one in self.archives.items()
                    if one.manifest.get("cluster") == self.cluster)
        ended = [one for one in self.shelf.find_ended()
                 if (one.is_over or max(one.backups) < first) and one.matters()]
        for history in ended:
            print(f"Kept as the last copy of {history.describe()}")
        if ended:
            print(self.shelf.advise_forgetting(ended))
        if rivals := [one for one in ended if one.namespace in self.archives[self.name].entries
                      and has_lost(one)]:
            return Failure(
                f"{', '.join(sorted({one.namespace for one in rivals}))} may lack data that "
                "earlier backups have, so a restore will ask which is meant.\n"
                + self.shelf.advise_forgetting(rivals))
        return None

    def delete_old(self) -> None:
        def find_spent() -> List[History]:
            return [one for one in self.shelf.find_ended()
                    if one.is_forgotten() or one.is_over and not one.matters()]
        if deleted := list(takewhile(self._delete, self._find_old(find_spent()))):
            print(f"Deleted {quantity(len(deleted), 'backups')}, up to {deleted[0]}.")
            self.shelf.find_histories()
        spent = find_spent()
        if kept := [one for one in self.shelf.histories if one.is_over and one not in spent]:
            self._trim_all(self._find_old(spent + kept), kept)
            self.shelf.find_histories()

    def advise_on_earlier_jobs(self) -> None:
        """A job whose --namespace options were edited is a new one, so its lower --keep does not
        apply to the backups from before."""
        first = min([self.name, *(name for name, one in self.archives.items() if self.is_own(one))])
        jobs: Dict[Tuple[str, ...], List[str]] = {}
        for name, one in self.archives.items():
            if one.manifest.get("cluster") == self.cluster and "job" in one.manifest:
                jobs.setdefault(tuple(one.manifest["job"]["namespaces"]), []).append(name)
        for namespaces, names in jobs.items():
            if len(names) > 1 and names[-1] < first and \
                    self.archives[names[-1]].manifest["job"]["keep"] > self.args.keep:
                print(f"{len(names)} backups, up to {names[-1]}, are kept longer for a job with "
                      "other --namespace options. If it has ended, lower its --keep too: "
                      + shlex.join(["quorate", "backup", str(self.folder), "--keep",
                                    format_duration(self.args.keep),
                                    *(f"--namespace={one}" for one in namespaces)]))

    def _find_old(self, left_out: List[History]) -> List[str]:
        old = find_replaced(list(self._describe(left_out).values()), self.now, self.clock_error,
                            self._is_whole)
        return [name for name in old if name != self.name]

    def _is_whole(self, name: str) -> bool:
        archive = self.archives[name]
        try:
            archive.chains([entry for entry in archive.namespaces if "changes" not in entry])
        except Damaged as damaged:
            warn(f"{str(damaged).splitlines()[0]}. So the backups before it are kept.")
            return False
        return True

    def _trim_all(self, old: List[str], kept: List[History]) -> None:
        """Deletes all other namespaces from the backups that stay only for these histories."""
        needed = {name: {one.namespace for one in kept if name in one.backups} for name in old}
        for name in old:
            archive = self.archives[name]
            if since := archive.manifest.get("since"):
                needed.get(os.path.basename(since["directory"]), set()).update(
                    one for one in needed[name] if "changes" in archive.entries.get(one, {}))
            if not self._change(name, lambda: self._trim(name, needed[name])):
                return

    def _trim(self, name: str, needed: Set[str]) -> None:
        archive = self.archives[name]
        gone = sorted(archive.entries.keys() - needed)
        trimmed = archive.manifest.get("trimmed", []) + gone
        if gone:
            write_manifest(archive.folder, {**archive.manifest, "trimmed": trimmed, "namespaces": [
                entry for entry in archive.namespaces if entry["name"] in needed]})
            self.archives[name] = Archive(archive.folder)
            print(f"Deleted {', '.join(gone)} from {name}.")
        # A run that was killed may have left the files of earlier ones.
        for file in os.listdir(archive.folder):
            if file.endswith(".gz") and file.partition(".")[0] in trimmed:
                (archive.folder / file).unlink()

    def _delete(self, name: str) -> bool:
        """Returns False if it has to stay, and so the backups that it may need."""
        def remove() -> None:
            part = (self.folder / name).rename(self.folder / f"{name}.part")
            del self.archives[name]
            shutil.rmtree(part)
        self._change(name, remove)
        return name not in self.archives

    def _change(self, name: str, change: Callable[[], None]) -> bool:
        """Returns False if that fails, or if the backup is being restored or verified."""
        try:
            if (lock := lock_folder(self.folder / name)) is None:
                return False
            try:
                # This lock is only tried, because SMB cannot rename what has an open file.
                if is_locked(self.folder / name / MANIFEST, fcntl.LOCK_EX):
                    return False
                change()
            finally:
                os.close(lock)
        except OSError as error:
            warn(f"{self.folder / name} cannot be deleted: {explain(error, self.folder)}")
            return False
        return True
