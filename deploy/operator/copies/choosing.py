"""Chooses the backup that restore and verify read for each namespace, and checks its files."""
import contextlib
import pathlib
import shlex
from typing import Callable, Dict, Iterator, List, NamedTuple, Optional

from cluster.client import Failure
from cluster.namespaces import choose
from cluster.wire import Document
from copies.archive import MANIFEST, Archive, Chain, Damaged
from copies.downloading import Download, downloading
from copies.rclone import is_remote
from copies.shelf import LATEST, History, Shelf, is_shelf, tell_chain
from copies.verdict import Evidence, Finding
from terminal.progress import warn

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


@contextlib.contextmanager
def open_backups(place: str, names: Optional[List[str]], is_restore: bool = False) \
        -> Iterator[Choice]:
    """The `place` is a local directory, or one that rclone reaches."""
    if is_remote(place):
        with downloading(place, is_restore) as (directory, download):
            yield choose_among_machines(directory, names, download) if is_restore else \
                choose_backups(directory, names, fetch=download.fetch_chains)
    else:
        yield choose_backups(place, names, is_restore)


def choose_among_machines(directory: str, names: Optional[List[str]], download: Download) -> Choice:
    """If the newest backup is damaged, another machine may have a later one than this directory's
    last whole one. All namespaces come from one machine."""
    best, damage = Choice([], [], {}), None
    try:
        best = choose_backups(directory, names, True, download.fetch_chains)
        if not best.damaged:
            return best
    except Damaged as found:
        damage = found
    for other, newest in download.find_substitutes(directory):
        if newest <= best.oldest():
            break
        print(f"Trying {other} instead.")
        try:
            choice = choose_backups(other, names, True, download.fetch_chains)
            best = max(best, choice._replace(damaged=[directory, *choice.damaged]),
                       key=Choice.oldest)
        except Failure as failure:
            warn(str(failure))
    if damage and not best.chains:
        raise damage
    for files in best.chains:
        print(f"Chosen for {tell_chain(files)}")
    return best


def choose_backups(directory: str, names: Optional[List[str]], is_restore: bool = False,
                   fetch: Fetch = lambda *_: None) -> Choice:
    given = pathlib.Path(directory)
    if is_shelf(given / "chains") and not is_shelf(given) and not (given / MANIFEST).exists():
        given /= "chains"  # The hourly job keeps its backups there.
    folder = given.parent if given.name == LATEST else given
    if not is_shelf(folder):
        return open_one(directory, names, fetch)
    shelf = Shelf(folder)
    histories = [one for one in shelf.histories if not names or one.namespace in names]
    if missing := set(names or []) - {one.namespace for one in histories}:
        raise refuse_lack(folder, sorted(missing))
    if not histories:
        raise refuse_lack(folder, [])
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
    return Choice(archive.chains(entries), [], dict.fromkeys(
        [] if names else archive.manifest.get("trimmed", []),
        (Finding.INCOMPLETE, "--keep has deleted it from this backup")))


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
            except Damaged as damage:
                warn(f"{name} cannot be restored: {str(damage).splitlines()[0]}")
                damaged.append(name)
    if missing := sorted(wanted.keys() - chains.keys()):
        raise Damaged(str(refuse_lack(shelf.folder, missing)))
    for _, files in sorted(chains.items()):
        print(tell_chain(files))
    return Choice([files for _, files in sorted(chains.items())],
                  damaged + [name for name in shelf.unreadable if name > oldest], {})
