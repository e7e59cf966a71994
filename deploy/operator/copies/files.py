"""Makes directories and small files that are private, survive a power cut, and have one writer."""
import fcntl
import os
import pathlib
from typing import BinaryIO, List, Optional


def sync_folder(folder: pathlib.Path) -> None:
    handle = os.open(folder, os.O_RDONLY)
    try:
        os.fsync(handle)
    finally:
        os.close(handle)


def make_folder(folder: pathlib.Path, mode: int = 0o700) -> bool:
    """Makes a directory and its parents. Returns False if it exists already."""
    if not folder.parent.exists():
        make_folder(folder.parent, 0o777)
    try:
        folder.mkdir(mode)
    except FileExistsError:
        return False
    sync_folder(folder.parent)
    return True


def lock_folder(folder: pathlib.Path) -> Optional[int]:
    """Returns a descriptor that holds the lock until it is closed, or None if another process has
    the lock."""
    handle = os.open(folder, os.O_RDONLY | os.O_DIRECTORY)
    try:
        fcntl.flock(handle, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        os.close(handle)
        return None
    return handle


def names_in(folder: pathlib.Path) -> List[str]:
    """Lists a directory, without lost+found, which the root of a new volume has."""
    return sorted(set(os.listdir(folder)) - {"lost+found"})


def create_file(path: pathlib.Path, mode: int = 0o600) -> BinaryIO:
    return open(path, "wb", opener=lambda name, flags: os.open(name, flags, mode))


def replace_file(path: pathlib.Path, text: str, mode: int = 0o600) -> None:
    """Readers see the old text or the new one, and never a missing or partial file."""
    part = path.with_name(path.name + ".part")
    with create_file(part, mode) as file:
        os.fchmod(file.fileno(), mode)  # a service's umask would hide it from a monitor
        file.write(text.encode(errors="surrogateescape"))
        file.flush()
        os.fsync(file.fileno())
    part.rename(path)
    sync_folder(path.parent)
