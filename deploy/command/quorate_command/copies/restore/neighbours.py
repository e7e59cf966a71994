"""Finds the manifests of the backups that lie beside those which a restore has chosen. They may be
of a later time, and so know of later revocations."""
import contextlib
import pathlib
import re
from typing import Iterable, Iterator, List

from quorate_command.cluster.client import Failure, Misuse
from quorate_command.cluster.wire import format_seconds
from quorate_command.copies.destination.downloading import downloading
from quorate_command.copies.destination.rclone import Remote, is_remote
from quorate_command.copies.directory.archive import Archive, Damaged, Unreadable
from quorate_command.copies.directory.shelf import is_backup_name, time_of

# A destination has a directory for each cluster, and below that one for each machine.
CLUSTER = re.compile(r"(?<=[:/])[0-9a-f]{16}(/[^/]+){0,2}/*\Z")


def _read(folders: Iterable[pathlib.Path], as_of: str) -> Iterator[Archive]:
    for folder in folders:
        try:
            yield Archive(folder)
        except Unreadable as failure:
            if is_backup_name(folder.name) and format_seconds(time_of(folder.name)) > as_of:
                raise Failure(f"a later backup may know of revoked tokens, but {failure}\n  What "
                              "to do: make it readable, or leave out --tokens.") from None
        except (Damaged, Misuse):
            pass  # This is no backup, or it has no list that could be trusted.


def _list(folder: pathlib.Path, pattern: str) -> List[pathlib.Path]:
    with contextlib.suppress(OSError):
        return [one for one in folder.glob(pattern) if one.is_dir()]
    return []


def _find_destination(path: str) -> str:
    """Returns the whole destination, unless the credentials allow only this part of it."""
    if (whole := CLUSTER.sub("", path)) != path:
        with contextlib.suppress(Failure):
            Remote(whole).list_files(1)
            return whole
    return path


def find_neighbours(directory: str, chosen: Iterable[Archive], as_of: str) -> List[Archive]:
    """Only their manifests can be used. Fails if one from after `as_of` cannot be read now."""
    if is_remote(directory):
        with downloading(_find_destination(directory)) as (download, _):
            shelves = download.find_shelves()
            for shelf in shelves:
                download.fetch_manifests(shelf)
            return list(_read((one for shelf in shelves
                               for one in _list(download.folder / shelf, "*")), as_of))
    folders = set[pathlib.Path]()
    for archive in chosen:
        above = archive.folder.parent
        is_copy_of_destination = above.parent.name == archive.origin
        folders.update(_list(above.parent, "*/*Z") if is_copy_of_destination else _list(above, "*"))
    return list(_read(folders, as_of))
