"""Opens a backup for reading. A directory of chains stands for its newest whole backup.

    2026-12-29T08-00-00.000Z/   a backup, named by when it began
    latest                      a link to the newest one, for people; nothing needs it
"""
import contextlib
import pathlib
import re
import shlex
import time
from typing import Dict, List, NamedTuple, Optional, Tuple

from cluster.client import Failure, Misuse
from cluster.namespaces import choose
from cluster.wire import Document, format_seconds, parse_moment
from copies.archive import MANIFEST, Archive, Chain, Damaged
from copies.files import is_claimed, names_in
from copies.history import name_histories
from terminal.progress import warn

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


def read_shelf(folder: pathlib.Path) -> Tuple[Dict[str, Archive], List[str]]:
    """Returns the finished backups by name, oldest first, and the names of the unreadable ones."""
    archives, unreadable = {}, []
    for name in filter(is_backup_name, names_in(folder)):
        try:
            archives[name] = Archive(folder / name)
        except (Damaged, Misuse) as failure:
            with contextlib.suppress(OSError):
                if is_unfinished(folder / name) or is_claimed(folder / name):
                    continue
            warn(f"{failure}\n  If you do not need it: rm -r {shlex.quote(str(folder / name))}")
            unreadable.append(name)
    return archives, unreadable


def is_unfinished(folder: pathlib.Path) -> bool:
    with contextlib.suppress(OSError):
        return all(name.endswith(".part") for name in names_in(folder))
    return False


def tell_last_copies(archives: Dict[str, Archive], newest: str) -> List[List[str]]:
    """Names the backups that have something which the newest one cannot stand in for. Returns the
    backups of each history that ended before its own began."""
    histories = name_histories({name: one.manifest for name, one in archives.items()})
    last = {(histories[name], entry["name"]): name for name in [*archives, newest]
            for entry in archives[name].namespaces}
    for name in sorted(set(last.values()) - {newest}):
        print(f"{archives[name].folder} is the last backup of "
              + ", ".join(namespace for (_, namespace), one in last.items() if one == name)
              + ("." if histories[name] == histories[newest] else
                 " from another cluster, or from before this one was installed again, lost its "
                 "data or had all its nodes replaced."))
    # Another cluster may share the directory, and its history has not ended.
    others = ([name for name in archives if histories[name] == history]
              for history in sorted(set(histories.values()) - {histories[newest]}))
    return [names for names in others if max(names) < histories[newest]]


def check_one_history(archives: Dict[str, Archive], fitting: List[str]) -> None:
    """After a disaster, the timer may have reached the new, empty cluster before the operator."""
    histories = name_histories({name: one.manifest for name, one in archives.items()})
    last = {histories[name]: name for name in fitting}
    if len(last) > 1:
        raise Failure("there are backups of several clusters, or of one that was installed again, "
                      "lost its data or had all its nodes replaced\n  What to do: name the backup "
                      "that you want; after a loss, the newest may be empty. These are the last "
                      "ones of each:" + "".join(
                          f"\n    {archives[name].folder}" for name in sorted(last.values())))


class Opened(NamedTuple):
    """A backup whose files were checked, and that no rotation deletes while the process runs.
    `passed_over` names the later backups of its directory that are not whole."""

    archive: Archive
    entries: List[Document]
    chains: List[Chain]
    passed_over: List[str]


def open_backup(directory: str, names: Optional[List[str]], is_restore: bool = False) -> Opened:
    def check(archive: Archive) -> Opened:
        entries = choose(archive.hold().namespaces, names, directory)
        return Opened(archive, entries, archive.chains(entries), [])
    given = pathlib.Path(directory)
    folder = given.parent if given.name == LATEST else given
    if not any(NAME.fullmatch(one.name) for one in folder.glob("*Z")) or \
            (folder / MANIFEST).exists():
        return check(Archive(directory))
    archives, spoilt = read_shelf(folder)
    future = name_of(time.time() + FUTURE_SECONDS)
    fitting = [name for name, one in archives.items()
               if {entry["name"] for entry in one.namespaces}.issuperset(names or [])]
    if is_restore:
        check_one_history(archives, fitting)
    if given != folder and given.is_dir():
        return check(Archive(directory))
    if fitting and fitting[0] < future < fitting[-1]:
        warn(f"{folder / fitting[-1]} is dated in the future, so it does not count as the newest")
    for name in sorted(fitting, key=lambda one: (one < future, one), reverse=True):
        try:
            opened = check(archives[name])
        except Damaged as damaged:
            warn(f"{name} cannot be restored: {str(damaged).splitlines()[0]}")
            del archives[name]
            spoilt.append(name)
            continue
        print(f"The newest whole backup is {folder / name}.")
        if not names:
            tell_last_copies(archives, name)
        return opened._replace(passed_over=[one for one in spoilt if one > name])
    raise Failure(f"{folder} has no whole backup{' of ' + ', '.join(names) if names else ''}\n"
                  "  What to do: copy it again from its source, or name a namespace that is "
                  "undamaged with --namespace.")
