"""quorate backup --keep: extends the chains of a directory (shelf.py), and deletes old ones.

Several jobs may share the directory. A job is known by its cluster and the namespaces that it
names, and each backup records its job's --keep, so that no other job deletes it earlier.
"""
import argparse
import contextlib
import os
import pathlib
import re
import shlex
import shutil
import time
from itertools import takewhile
from typing import Dict, Optional, Tuple

from cluster.client import Failure, Misuse
from copies.archive import MANIFEST, Archive, Damaged
from copies.files import claim_folder, explain, lock_folder
from copies.history import name_histories
from copies.retention import CLOCK_ERROR_MAX, Backup, find_unneeded
from copies.shelf import LATEST, NAME, is_unfinished, name_of, read_shelf, tell_last_copies, time_of
from terminal.progress import quantity, warn

DAY = 86400
UNITS = {name: seconds for seconds, names in {
    0.001: "ms", 1: "s second seconds", 60: "m min minute minutes", 3600: "h hour hours",
    DAY: "d day days", 7 * DAY: "w week weeks"}.items() for name in names.split()}


def read_duration(text: str) -> float:
    match = re.fullmatch("([1-9][0-9]{0,4}) ?([a-z]+)", text)
    if not match or match[2] not in UNITS:
        raise argparse.ArgumentTypeError("it should be a duration such as 12h, 14d or 2w; write "
                                         "months and years as days")
    return int(match[1]) * UNITS[match[2]]


def read_keep(text: str) -> float:
    """Other backup tools take m for months, and what is deleted too early cannot be got back."""
    if not re.fullmatch("[1-5]?[0-9] ?m", text):
        return read_duration(text)
    days = 31 * round(read_duration(text) / 60)
    warn(f"--keep {text} can mean minutes or months, so backups are kept for {days} days. Write "
         f"{text.replace(' ', '')}in or {days}d.")
    return days * DAY


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--keep", type=read_keep, metavar="DURATION",
                        help="add the next backup of a chain to DIRECTORY, and delete the chains "
                             "that are not needed to go back this far, such as 14d")
    parser.add_argument("--base-every", type=read_duration, metavar="DURATION",
                        help="with --keep, how often a new chain begins (default: 7d)")


class Rotation:
    """Holds the directory's lock for as long as the process runs. The cluster's clock is
    `clock_error` seconds ahead of this machine's, and dates the backup if that is much. The
    proxy that says so may run on this machine, so `nodes_time` has to agree as well."""

    def __init__(self, args: argparse.Namespace, cluster: str, clock_error: float,
                 nodes_time: float) -> None:
        self.args, self.folder, self._cluster = args, pathlib.Path(args.directory), cluster
        self._clock_error = max(abs(clock_error), time.time() - nodes_time)
        self.job = {"namespaces": sorted(set(args.namespace or [])), "keep": args.keep}
        names = claim_folder(self.folder, "another backup is being written to")[1]
        if MANIFEST in names:
            raise Misuse(f"{self.folder} is one backup, and --keep needs a directory for several\n"
                         "  What to do: choose another directory.")
        for name in names:  # a run that was killed may have left these
            if NAME.fullmatch(name.removesuffix(".part")) and \
                    (name.endswith(".part") or is_unfinished(self.folder / name)):
                shutil.rmtree(self.folder / name, ignore_errors=True)
        self.archives, unreadable = read_shelf(self.folder)
        # A loss that any job has noticed ends the history for all jobs of this cluster.
        self.losses: int = max([0, *(one.manifest.get("losses", 0) for one in self.archives.values()
                                     if one.manifest.get("cluster") == cluster)])
        self._now = time.time() + (clock_error if abs(clock_error) > CLOCK_ERROR_MAX else 0)
        if self._clock_error > CLOCK_ERROR_MAX:
            warn("no old backup is deleted until the clocks agree; check them with quorate status")
        self._past = [name for name in sorted([*self.archives, *unreadable])
                      if time_of(name) < self._now + CLOCK_ERROR_MAX]
        # The name sorts last even if the clock was set back a little.
        self.name = name_of(max([self._now, *(time_of(name) + 0.002 for name in self._past)]))

    def _is_own(self, archive: Archive) -> bool:
        """Releases up to 0.3.0 recorded no job."""
        own = self.job["namespaces"]
        if archive.manifest.get("cluster") != self._cluster:
            return False
        return bool(archive.manifest["job"]["namespaces"] == own) if "job" in archive.manifest \
            else not own or all(entry["name"] in own for entry in archive.namespaces)

    def _describe(self) -> Dict[str, Backup]:
        histories = name_histories({name: one.manifest for name, one in self.archives.items()})
        # Another job may have raised its --keep, which only its newest backup shows.
        jobs = {name: one.manifest.get("job", {}) for name, one in sorted(self.archives.items())}
        owners = {name: (one.manifest.get("cluster"), str(jobs[name].get("namespaces")))
                  for name, one in self.archives.items()}
        newest_keep = {owners[name]: job.get("keep", 0) for name, job in jobs.items()}
        return {name: Backup(
            name, time_of(name),
            self.args.keep if self._is_own(one) else jobs[name].get("keep", 1e99),
            histories[name], {entry["name"] for entry in one.namespaces},
            {entry["name"] for entry in one.namespaces
             if entry.keys().isdisjoint(("changes", "missing_partitions"))},
            os.path.basename(one.manifest.get("since", {}).get("directory", "")),
            0 if self._is_own(one) else max(self.args.keep, newest_keep[owners[name]]))
            for name, one in self.archives.items()}

    def find_earlier(self) -> Tuple[Optional[Archive], bool]:
        """Returns the backup to continue from, and whether a new chain is due."""
        own = [name for name in self._past
               if name in self.archives and self._is_own(self.archives[name])]
        base = max(["", *(name for name in own if "since" not in self.archives[name].manifest
                          and self.archives[name].manifest.get("losses", 0) == self.losses)])
        return (self.archives[own[-1]] if own else None,
                base <= name_of(self._now - (self.args.base_every or 7 * DAY)))

    def find_newest(self) -> Dict[str, Archive]:
        """Returns each namespace's newest backup since the last loss, whichever job made it."""
        archives = (self.archives[name] for name in self._past if name in self.archives)
        return {entry["name"]: one for one in archives for entry in one.namespaces
                if one.manifest.get("cluster") == self._cluster
                and one.manifest.get("losses", 0) == self.losses}

    def finish(self) -> None:
        self.archives[self.name] = Archive(self.folder / self.name)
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
        self._now = max(time.time(), time_of(self.name))
        self.delete_old()
        # Only the operator knows whether new nodes have got the data of the old ones.
        for names in tell_last_copies(self.archives, self.name):
            print(f"Once you no longer need {names[-1]} and the backups before it:\n    cd "
                  f"{shlex.quote(str(self.folder.resolve()))} && rm -r {' '.join(names)}")

    def delete_old(self) -> None:
        backups = self._describe()
        old = find_unneeded(list(backups.values()), self._now, self._clock_error)
        while damaged := [name for name in set().union(*old.values())
                          if not self._is_whole(backups[name])]:
            backups.update({name: backups[name]._replace(full=set()) for name in damaged})
            old = find_unneeded(list(backups.values()), self._now, self._clock_error)
        if deleted := list(takewhile(self._delete, old)):
            print(f"Deleted {quantity(len(deleted), 'backups')}, up to {deleted[0]}.")

    def _is_whole(self, backup: Backup) -> bool:
        archive = self.archives[backup.name]
        try:
            archive.check([entry for entry in archive.namespaces if entry["name"] in backup.full])
        except Damaged as damaged:
            warn(f"{str(damaged).splitlines()[0]}. So the backups before it are kept.")
            return False
        return True

    def _delete(self, name: str) -> bool:
        """Returns False if it has to stay, and so the backups that it may need."""
        try:
            if (lock := lock_folder(self.folder / name)) is None:
                return False  # it is being restored or verified
            try:
                (self.folder / name).rename(self.folder / f"{name}.part")
            finally:
                os.close(lock)
            del self.archives[name]
            shutil.rmtree(self.folder / f"{name}.part")
        except OSError as error:
            warn(f"{self.folder / name} cannot be deleted: {explain(error, self.folder)}")
        return name not in self.archives
