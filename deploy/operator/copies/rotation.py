"""quorate backup --keep: a directory of chains that a timer extends, and that forgets old ones.

    2026-12-29T08-00-00.000Z/   a backup, named by when it began
    latest                      a link to the newest one

A chain is deleted once a later full backup is old enough to stand in for it. So the backups always
reach as far back as asked, however long the timer has not run.
"""
import argparse
import contextlib
import datetime
import os
import pathlib
import re
import shutil
import sys
from typing import Dict, List, Optional

from cluster.client import Failure, Misuse
from cluster.wire import moment, now
from copies.archive import MANIFEST, Archive, Damaged
from copies.files import lock_folder, make_folder, names_in, sync_folder
from tables.rules import UNITS
from terminal.progress import quantity

NAME = re.compile(r"\d{4}-\d\d-\d\dT\d\d-\d\d-\d\d\.\d{3}Z")
LATEST = "latest"
BASE_EVERY = datetime.timedelta(days=7)


def read_duration(text: str) -> datetime.timedelta:
    match = re.fullmatch("([1-9][0-9]{0,4})(ms|s|m|h|d)", text)
    if not match:
        raise argparse.ArgumentTypeError("it should be a duration such as 12h or 14d")
    return datetime.timedelta(milliseconds=int(match[1]) * UNITS[match[2]])


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--keep", type=read_duration, metavar="DURATION",
                        help="add the next backup of a chain to DIRECTORY, and delete the chains "
                             "that are not needed to go back this far, such as 14d")
    parser.add_argument("--base-every", type=read_duration, metavar="DURATION",
                        help="with --keep, how often a new chain begins (default: 7d)")


def name_of(when: datetime.datetime) -> str:
    """Names sort by time. They have no colons, which many tools take for a host's name."""
    return moment(when).replace(":", "-")


class Rotation:
    """Holds the directory's lock during its block."""

    def __init__(self, args: argparse.Namespace) -> None:
        self.args, self.folder, self.name = args, pathlib.Path(args.directory), name_of(now())
        self.archives: Dict[str, Archive] = {}

    def __enter__(self) -> "Rotation":
        try:
            make_folder(self.folder)
            lock, names = lock_folder(self.folder), names_in(self.folder)
        except OSError as error:
            raise Misuse(f"backups cannot be kept in {self.folder}: {error.strerror}") from None
        if lock is None:
            raise Failure(f"another backup is being written to {self.folder}\n"
                          "  What to do: wait until it has ended.")
        self._lock = lock
        if MANIFEST in names:
            raise Misuse(f"{self.folder} is one backup, and --keep needs a directory for several\n"
                         "  What to do: choose another directory.")
        for name in filter(NAME.fullmatch, names):
            if all(one.endswith(".part") for one in names_in(self.folder / name)):
                shutil.rmtree(self.folder / name)  # a run that was killed has left this
                continue
            try:
                self.archives[name] = Archive(self.folder / name)
            except Damaged as damaged:
                print(f"quorate: warning: {str(damaged).splitlines()[0]}", file=sys.stderr)
        return self

    def __exit__(self, *_: object) -> None:
        os.close(self._lock)

    def _find_chain(self, name: Optional[str]) -> List[str]:
        """Returns the names of a backup and of those that it follows, the newest first."""
        names: List[str] = []
        while name in self.archives and name not in names:
            names.append(name)
            since = self.archives[name].manifest.get("since")
            name = since and os.path.basename(since["directory"])
        return names

    def plan_next(self) -> argparse.Namespace:
        """Returns the arguments of the next backup."""
        since = str(self.folder / max(self.archives)) if self.archives else None
        return argparse.Namespace(**{**vars(self.args), "chain": True, "since": since,
                                     "directory": str(self.folder / self.name)})

    def is_base_due(self) -> bool:
        names = self._find_chain(max(self.archives, default=None))
        return not names or names[-1] <= name_of(now() - (self.args.base_every or BASE_EVERY))

    def finish(self) -> None:
        """Points `latest` at the new backup, and deletes the chains that are no longer needed."""
        self.archives[self.name] = Archive(self.folder / self.name)
        link = self.folder / f"{LATEST}.part"
        link.unlink(missing_ok=True)
        link.symlink_to(self.name)
        link.rename(self.folder / LATEST)
        sync_folder(self.folder)
        # The newest link of a chain goes first, so that the rest can be restored at any moment.
        if old := sorted(self._find_old(), reverse=True):
            for name in old:
                (self.folder / name / MANIFEST).unlink(missing_ok=True)
                shutil.rmtree(self.folder / name)
            print(f"Deleted {quantity(len(old), 'backups')}, up to {old[0]}.")

    def _find_old(self) -> List[str]:
        names, end = list(filter(NAME.fullmatch, names_in(self.folder))), now() - self.args.keep
        for base, archive in sorted(self.archives.items(), reverse=True):
            if base > name_of(end) or "since" in archive.manifest:
                continue
            needed = {one for name in self.archives if name >= min(base, self.name)
                      for one in self._find_chain(name)}
            old = [name for name in names if name < base and name not in needed]
            with contextlib.suppress(Damaged):
                archive.check(archive.namespaces if old else [])
                return old
        return []
