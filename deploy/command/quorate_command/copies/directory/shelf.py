"""Reads a directory of backups, and finds the histories of their namespaces.

    2026-12-29T08-00-00.000Z/   a backup, named by when it began
    latest                      a link to the newest one, for people; nothing needs it
"""
import contextlib
import pathlib
import re
import shlex
import time
from typing import Dict, List, Tuple

from quorate_command.cluster.client import Misuse
from quorate_command.cluster.wire import format_seconds, parse_moment
from quorate_command.copies.directory.archive import MANIFEST, Archive, Chain, Damaged, Unreadable
from quorate_command.copies.directory.files import is_claimed, names_in, sync_folder
from quorate_command.copies.directory.history import name_histories
from quorate_command.terminal.progress import quantity, warn

NAME = re.compile(r"\d{4}-\d\d-\d\dT\d\d-\d\d-\d\d\.\d{3}Z")
LATEST = "latest"
FUTURE_SECONDS = 3600  # a backup that is dated further ahead was made with a wrong clock


def name_of(seconds: float) -> str:
    """Names sort by time. They have no colons, which many tools take for a host's name."""
    return format_seconds(seconds).replace(":", "-")


def time_of(name: str) -> float:
    return parse_moment(name[:10] + name[10:].replace("-", ":")).timestamp()


def is_backup_name(name: str) -> bool:
    with contextlib.suppress(ValueError):  # its digits may not be a date
        return bool(NAME.fullmatch(name) and time_of(name))
    return False


def read_shelf(folder: pathlib.Path) -> Tuple[Dict[str, Archive], Dict[str, bool]]:
    """Returns the finished backups by name, oldest first, and the unreadable ones, each with
    whether it is proven to be damaged."""
    archives, unreadable = {}, {}
    for name in filter(is_backup_name, names_in(folder)):
        try:
            archives[name] = Archive(folder / name)
        except (Damaged, Misuse) as failure:
            with contextlib.suppress(OSError):
                if is_unfinished(folder / name) or is_claimed(folder / name):
                    continue
            unreadable[name] = not isinstance(failure, Unreadable)
            advice = f"\n  If you do not need it: rm -r {shlex.quote(str(folder / name))}"
            warn(str(failure) + advice * unreadable[name])
    return archives, unreadable


def is_unfinished(folder: pathlib.Path) -> bool:
    with contextlib.suppress(OSError):
        return all(name.endswith(".part") for name in names_in(folder))
    return False


def is_shelf(folder: pathlib.Path) -> bool:
    return any(NAME.fullmatch(one.name) for one in folder.glob("*Z")) and \
        not (folder / MANIFEST).exists()


def tell_chain(files: Chain) -> str:
    """Says what a backup has of one namespace, from the manifests alone."""
    (_, full), (archive, _) = files[0], files[-1]
    changes = sum(entry["lines"] for _, entry in files[1:])
    records = sum(full[kind] for kind in ("keys", "entries", "elements", "counters")) \
        if "elements" in full else full["lines"]
    return (f"{full['name']}: {quantity(records, 'records')}"
            + (f" and {quantity(changes, 'later changes')}" if changes else "")
            + f", as of {archive.manifest['contains_writes_before']}, in {archive.folder}")


class History:
    """The `backups` of a namespace, oldest first, between which only clients have changed it. It
    `is_over` once a later backup of its cluster should have continued it, and has not."""

    def __init__(self, name: str, namespace: str, first: Archive) -> None:
        self.name, self.namespace, self.last = name, namespace, first
        self.cluster = first.manifest.get("cluster")
        self.backups: Dict[str, Archive] = {}
        self.is_over = False

    def _mark(self, archive: Archive) -> pathlib.Path:
        return archive.folder / f"{self.namespace}.forgotten"

    def forget(self) -> None:
        """Each backup gets a mark, because the last one is deleted first."""
        for archive in self.backups.values():
            if not self._mark(archive).exists():
                self._mark(archive).touch(0o600)
                sync_folder(archive.folder)

    def is_forgotten(self) -> bool:
        return self._mark(self.last).exists()

    def matters(self) -> bool:
        return not (self.is_forgotten() or self.last.is_empty(self.namespace))

    def describe(self) -> str:
        with contextlib.suppress(Damaged):
            return tell_chain(self.last.find_chains([self.last.entries[self.namespace]])[0])
        return f"{self.namespace}: a damaged chain, in {self.last.folder}"


class Shelf:
    """`archives` are sorted by age, and `histories` by that of their last backups, oldest first."""

    def __init__(self, folder: pathlib.Path, now: float = 0) -> None:
        self.folder, self._future = folder, name_of((now or time.time()) + FUTURE_SECONDS)
        self.archives, self.unreadable = read_shelf(folder)
        self.histories: List[History] = []
        if self.archives and min(self.archives) < self._future < max(self.archives):
            warn(f"{folder / max(self.archives)} is dated in the future, so it does not count as "
                 "the newest")
        self.find_histories()

    def go_back(self, before: str) -> None:
        """Leaves out the backups that had not ended by that moment."""
        self.archives = {name: one for name, one in self.archives.items()
                         if one.manifest["ended"] <= before}
        self.unreadable = {name: is_damaged for name, is_damaged in self.unreadable.items()
                           if format_seconds(time_of(name)) < before}
        self.find_histories()

    def sort_by_age(self, archives: Dict[str, Archive]) -> Dict[str, Archive]:
        """A backup that is dated in the future comes first, or it would stay the newest."""
        return dict(sorted(archives.items(), key=lambda pair: (pair[0] < self._future, pair[0])))

    def find_histories(self) -> None:
        """This has to be called after `archives` has changed."""
        names = name_histories({name: one.manifest for name, one in sorted(self.archives.items())})
        self.archives = self.sort_by_age(self.archives)
        found: Dict[str, History] = {}
        for backup, archive in self.archives.items():
            copies_all = archive.manifest.get("job", {}).get("namespaces") == []
            for one in found.values():
                one.is_over |= one.cluster == archive.manifest.get("cluster") and \
                    (copies_all or one.namespace in archive.entries) and \
                    one.namespace not in archive.manifest.get("half_restored", [])
            for namespace in archive.entries:
                name = names[backup, namespace]
                # This moves it to the end.
                one = found[name] = found.pop(name, History(name, namespace, archive))
                one.backups[backup], one.last, one.is_over = archive, archive, False
        self.histories = list(found.values())

    def find_ended(self) -> List[History]:
        """Returns those that are over, and those of other clusters than the newest backup's."""
        return [one for one in self.histories
                if one.is_over or one.cluster != self.histories[-1].cluster]

    def advise_forgetting(self, histories: List[History]) -> str:
        return "Once you no longer need the earlier data: " + shlex.join([
            "quorate", "backup", str(self.folder.resolve()),
            *sorted({f"--forget={one.namespace}" for one in histories})])
