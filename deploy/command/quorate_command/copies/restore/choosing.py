"""Chooses the backup that restore and verify read for each namespace, and checks its files.

That is the newest whole backup of the namespace's newest history, whichever job made it.

    the directory also has                 restore                  verify
    an earlier history, or another         refuses, and lists them  names it; exit status 3
    cluster's
    a namespace that was removed           3, unless it is named    the same
    a later backup that is damaged         3                        1
    a later backup that cannot be read     refuses                  1

`latest` is a single backup, which may lack the namespaces of other jobs.
"""
import argparse
import contextlib
import datetime
import pathlib
import posixpath
import shlex
from typing import Callable, Dict, Iterator, List, NamedTuple, Optional

from quorate_command.cluster.client import Failure, Misuse
from quorate_command.cluster.namespaces import choose
from quorate_command.cluster.wire import Document, format_seconds, moment, parse_moment
from quorate_command.copies.destination.downloading import Download, downloading
from quorate_command.copies.destination.rclone import is_remote
from quorate_command.copies.directory.archive import MANIFEST, Archive, Chain, Damaged, Unreadable
from quorate_command.copies.directory.shelf import (LATEST, History, Shelf, is_shelf, tell_chain,
                                                    time_of)
from quorate_command.copies.restore.verdict import Evidence, Finding, judge_left_out
from quorate_command.terminal.progress import warn

# This is called before the files of these entries are read.
Fetch = Callable[[Archive, List[Document]], None]


class Choice(NamedTuple):
    """No rotation deletes the `chains` while the process runs. `damaged` names later backups that
    are not whole, and `passed_over` has other data that the operator may have meant."""

    chains: List[Chain]
    damaged: List[str]
    passed_over: Evidence

    def oldest(self) -> str:
        """Returns the name of the oldest backup in which a chain ends."""
        return min((files[-1][0].folder.name for files in self.chains), default="")


def _read_moment(text: str) -> str:
    with contextlib.suppress(ValueError, OverflowError):
        if (when := parse_moment(text)).tzinfo and when.year >= 1970:
            return moment(when.astimezone(datetime.timezone.utc))
    raise argparse.ArgumentTypeError("write a date and a time with its zone, such as "
                                     "2026-12-29T08:00Z or 2026-12-29T09:00+01:00")


def add_before(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--before", type=_read_moment, metavar="TIME",
                        help="take the newest backup that had ended by then, such as "
                             "2026-12-29T08:00Z")


@contextlib.contextmanager
def open_backups(args: argparse.Namespace, is_restore: bool, own: str,
                 is_meant: Callable[[str], bool]) -> Iterator[Choice]:
    """The directory is a local one, or one that rclone reaches. `own` is the id of the cluster that
    the command talks to, if any, and `is_meant` picks one of a destination's clusters."""
    if not is_remote(args.directory):
        yield choose_backups(args.directory, args.namespace, is_restore, before=args.before)
        return
    with downloading(args.directory) as (download, name):
        if args.before and name:
            raise refuse_before(args.directory)
        shelf = download.choose_shelf(is_restore, own, is_meant, args.before,
                                      bool(args.before) or is_restore and args.replace)
        directory = str(download.folder / shelf / name)
        choice = choose_among_machines(directory, args, download) if is_restore else \
            choose_backups(directory, args.namespace, False, download.fetch_chains, args.before)
        if not is_restore and own and (whose := posixpath.dirname(shelf)) not in ("", own):
            choice.passed_over[f"the cluster {own}"] = (
                Finding.NOT_CHECKED, "it has no backup there. If you mean the other one, name "
                + download.remote.below(whose).path)
        if shelf in download.partly_read and not name:
            choice.passed_over["the choice"] = (
                Finding.NOT_CHECKED, "the backups that cannot be read may be of another history. "
                "To leave no doubt, name the backup")
        yield choice


def tell_origin(chains: List[Chain], own: str) -> None:
    for origin in sorted({files[-1][0].origin for files in chains}):
        print("The backup does not record its cluster." if not origin else
              f"The backup is of the cluster {origin}" + (
                  "." if not own else ", which is this one." if origin == own else
                  f", and this one is {own}."))


def refuse_before(directory: str) -> Misuse:
    return Misuse(f"--before chooses among the backups in the directory of --keep, and {directory} "
                  "is not one")


def find_shelf(directory: str) -> pathlib.Path:
    """Accepts the hourly job's home for its directory of backups."""
    given = pathlib.Path(directory)
    if is_shelf(given / "chains") and not is_shelf(given) and not (given / MANIFEST).exists():
        return given / "chains"
    return given


def choose_among_machines(directory: str, args: argparse.Namespace, download: Download) -> Choice:
    """If the newest backup is damaged, another machine may have a later one than this directory's
    last whole one. All namespaces come from one machine."""
    best, damage = Choice([], [], {}), None
    try:
        best = choose_backups(directory, args.namespace, True, download.fetch_chains, args.before)
        if not best.damaged:
            return best
    except Unreadable:
        raise
    except Damaged as found:
        damage = found
    for other, newest in download.find_substitutes(directory):
        if newest <= best.oldest():
            break
        print(f"Trying {other} instead.")
        try:
            choice = choose_backups(other, args.namespace, True, download.fetch_chains, args.before)
            best = max(best, choice._replace(damaged=[directory, *choice.damaged]),
                       key=Choice.oldest)
        except Unreadable:
            raise
        except Failure as failure:
            warn(str(failure))
    if damage and not best.chains:
        raise damage
    for files in best.chains:
        print(f"Chosen for {tell_chain(files)}")
    return best


def choose_backups(directory: str, names: Optional[List[str]], is_restore: bool = False,
                   fetch: Fetch = lambda *_: None, before: Optional[str] = None) -> Choice:
    given = find_shelf(directory)
    folder = given.parent if given.name == LATEST else given
    if before and not is_shelf(given):
        raise refuse_before(directory)
    if not is_shelf(folder):
        return open_one(directory, names, fetch)
    shelf = Shelf(folder)
    if before:
        shelf.go_back(before)
        if not shelf.archives:
            raise Failure(f"{folder} has no backup that had ended by {before}\n  What to do: see "
                          "which there are with quorate verify --list.")
    histories = [one for one in shelf.histories if not names or one.namespace in names]
    if missing := set(names or []) - {one.namespace for one in histories}:
        raise refuse_lack(folder, sorted(missing))
    if not histories:
        lack = refuse_lack(folder, [])
        refuse_unreadable(shelf, "")
        raise Damaged(str(lack)) if shelf.unreadable else lack
    # A namespace that was removed comes back only if it is asked for.
    wanted = {one.namespace: one for one in histories
              if names or one.cluster == histories[-1].cluster and not one.is_over}
    others = [one for one in histories if one is not wanted.get(one.namespace) and one.matters()]
    if is_restore:
        refuse_rivals(shelf, wanted, others)
    if given != folder and given.is_dir():
        choice = open_one(directory, names, fetch)
        if not is_restore:
            return choice
        found = {files[-1][1]["name"] for files in choice.chains}
        others += [one for one in wanted.values() if one.namespace not in found and one.matters()]
    else:
        choice = open_newest(shelf, wanted, fetch)
    for one in others:
        print(f"Passed over: {one.describe()}. To restore it: quorate restore "
              f"{shlex.quote(str(one.last.folder))} --namespace {one.namespace}")
        choice.passed_over[f"the choice for {one.namespace}"] = (
            Finding.INCOMPLETE, "a backup that was passed over may have the only copy of some data")
    if ended := [one for one in others if one is not wanted.get(one.namespace)]:
        print(shelf.advise_forgetting(ended))
    return choice


def open_one(directory: str, names: Optional[List[str]], fetch: Fetch) -> Choice:
    archive = Archive(directory).hold()
    fetch(archive, entries := choose(archive.namespaces, names, directory))
    return Choice(archive.chains(entries), [], {} if names else {
        **judge_left_out(archive.manifest),
        **dict.fromkeys(archive.manifest.get("trimmed", []),
                        (Finding.INCOMPLETE, "--keep has deleted it from this backup"))})


def refuse_lack(folder: pathlib.Path, names: List[str]) -> Failure:
    return Failure(f"{folder} has no whole backup{' of ' + ', '.join(names) if names else ''}\n"
                   "  What to do: copy it again from its source, or name a namespace that is "
                   "undamaged with --namespace.")


def refuse_rivals(shelf: Shelf, wanted: Dict[str, History], others: List[History]) -> None:
    """After a disaster, the timer may have reached the new, empty namespace before the operator."""
    if rivals := [one for one in others if one.namespace in wanted]:
        names = sorted({one.namespace for one in rivals})
        raise Failure(
            f"the newest backup of {', '.join(names)} may lack data that an earlier one has, as "
            "when a namespace is added again, a cluster is installed again or loses data, or two "
            "clusters share the directory. If none of that has happened, clients made the changes "
            "while the change feed had a gap, and the newest backup is the right one.\n"
            "  What to do: name the backup that you want, with "
            "--namespace if you want only a part of it:" + "".join(
                f"\n    {one.describe()}" for name in names for one in [*rivals, wanted[name]]
                if one.namespace == name) + f"\n  {shelf.advise_forgetting(rivals)}")


def refuse_older(name: str, why: str) -> Unreadable:
    return Unreadable(f"{why}\n  The backup may be whole, so no older one is taken in its place. "
                      f"If you want one, add --before {format_seconds(time_of(name) - 0.001)}")


def refuse_unreadable(shelf: Shelf, after: str) -> None:
    for name, is_damaged in shelf.unreadable.items():
        if name > after and not is_damaged:
            raise refuse_older(name, f"{shelf.folder / name} cannot be read")


def open_newest(shelf: Shelf, wanted: Dict[str, History], fetch: Fetch) -> Choice:
    """Takes the newest whole backup of each history."""
    chains: Dict[str, Chain] = {}
    damaged, oldest = list[str](), ""
    for name, archive in reversed(shelf.archives.items()):
        entries = [entry for namespace, entry in archive.entries.items() if namespace in wanted
                   and namespace not in chains and name in wanted[namespace].backups]
        # An atomic batch can span the namespaces of kind cas, so they fall back together.
        for group in filter(None, [[one for one in entries if one["kind"] == "cas"],
                                   *([one] for one in entries if one["kind"] != "cas")]):
            try:
                if not damaged:  # a long, damaged chain would use up the file descriptors
                    archive.hold()
                fetch(archive, group)
                chains.update(zip((one["name"] for one in group), archive.chains(group)))
                archive.hold()
                oldest = name
            except Unreadable as failure:
                raise refuse_older(name, str(failure)) from None
            except Damaged as damage:
                warn(f"{name} cannot be restored: {str(damage).splitlines()[0]}")
                damaged.append(name)
    refuse_unreadable(shelf, oldest)
    if missing := sorted(wanted.keys() - chains.keys()):
        raise Damaged(str(refuse_lack(shelf.folder, missing)))
    for _, files in sorted(chains.items()):
        print(tell_chain(files))
    return Choice([files for _, files in sorted(chains.items())],
                  damaged + [name for name in shelf.unreadable if name > oldest], {})
