"""quorate verify --list: shows the backups in a directory or at a destination, from their manifests
and the sizes of their files."""
import contextlib
import os
import pathlib
from typing import Callable, Dict, List, Optional

from quorate_command.cluster.client import Failure
from quorate_command.copies.destination.downloading import downloading
from quorate_command.copies.destination.rclone import is_remote
from quorate_command.copies.directory.archive import Archive, Damaged, files_of
from quorate_command.copies.directory.shelf import is_shelf, read_shelf
from quorate_command.copies.restore.choosing import find_shelf
from quorate_command.copies.restore.verdict import describe_lack
from quorate_command.terminal.formats import size, table

WHOLE = "whole"
FindSize = Callable[[pathlib.Path], Optional[int]]


def _local_size(path: pathlib.Path) -> Optional[int]:
    with contextlib.suppress(FileNotFoundError):
        return path.stat().st_size
    return None


def _find_broken(archive: Archive, find_size: FindSize, known: Dict[str, List[str]]) -> List[str]:
    """Returns the namespaces that cannot be restored from it. `known` has those of earlier backups,
    by id, which saves walking each chain again."""
    try:
        earlier = known.get(archive.manifest["since"]["id"]) if "since" in archive.manifest else []
        if earlier is None:
            earlier = _find_broken(archive.earlier(), find_size, known)
    except Damaged:
        earlier = list(archive.entries)
    broken = known[archive.manifest["id"]] = [
        name for name, entry in archive.entries.items()
        if any(find_size(archive.folder / one["file"]) != one["bytes"] for one in files_of(entry))
        or (archive.folder / f"{name}.damaged").exists() or "changes" in entry and name in earlier]
    return broken


def _print_shelf(folder: pathlib.Path, find_size: FindSize, only: str = "") -> bool:
    """Returns whether all its backups are whole."""
    archives, unreadable = read_shelf(folder) if is_shelf(folder) else \
        ({folder.name: Archive(folder)}, {})
    rows = {name: [name, "", "", "", "", "damaged" if is_damaged else "unreadable"]
            for name, is_damaged in unreadable.items()}
    known: Dict[str, List[str]] = {}
    for name, archive in archives.items():
        broken = _find_broken(archive, find_size, known)
        earlier = rows.get(os.path.basename(archive.manifest.get("since", {}).get("directory", "")))
        why = "unreadable" if earlier and earlier[-1].startswith("unreadable") else "damaged"
        lacking = archive.manifest.get("trimmed", []) + [
            one["name"] for one in archive.namespaces if describe_lack(one)]
        rows[name] = [name, archive.origin or "unknown", archive.manifest["contains_writes_before"],
                      "increment" if "since" in archive.manifest else "full",
                      size(sum(one["bytes"] for one in archive.namespaces)),
                      f"{why}: {', '.join(broken)}" if broken else
                      f"incomplete: {', '.join(lacking)}" if lacking else WHOLE]
    shown = [row for name, row in sorted(rows.items()) if only in ("", name)]
    if not shown:
        raise Failure(f"{folder} has no {only or 'finished backup'}")
    print(f"{folder}:", *table([["BACKUP", "CLUSTER", "AS OF", "KIND", "SIZE", "STATE"], *shown]),
          sep="\n  ")
    return all(row[-1] == WHOLE for row in shown)


def list_backups(place: str) -> int:
    """Returns the exit status, which is 3 if a backup is not whole."""
    if not is_remote(place):
        return 0 if _print_shelf(find_shelf(place), _local_size) else 3
    with downloading(place) as (download, name):
        results = []
        for shelf in reversed(download.require_shelves()):
            download.fetch_manifests(shelf)
            results.append(_print_shelf(
                download.folder / shelf,
                lambda path: download.files.get(os.path.relpath(path, download.folder)), name))
        return 0 if all(results) else 3
