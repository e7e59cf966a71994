"""Makes directories and small files that are private, survive a power cut, and have one writer."""
import errno
import fcntl
import os
import pathlib
import shlex
from typing import BinaryIO, Callable, List, Optional, Tuple

from cluster.client import Failure, Misuse

# Network shares and FAT refuse to set modes or to sync directories, in one of these ways.
UNSUPPORTED = (errno.EINVAL, errno.EPERM, errno.EACCES, errno.EBADF, errno.ENOSYS, errno.ENOTSUP)


def try_if_supported(call: Callable[..., None], *arguments: int) -> None:
    try:
        call(*arguments)
    except OSError as error:
        if error.errno not in UNSUPPORTED:
            raise


def explain(error: OSError, folder: pathlib.Path) -> str:
    return str(error.strerror) + (
        f"\n  What to do: run this as the owner. If one run as root has left it, give it back: "
        f"chown -R {os.geteuid()} {shlex.quote(str(folder.resolve()))}"
        if isinstance(error, PermissionError) else "")


def sync_folder(folder: pathlib.Path) -> None:
    handle = os.open(folder, os.O_RDONLY)
    try:
        try_if_supported(os.fsync, handle)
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


def lock_folder(folder: pathlib.Path, how: int = fcntl.LOCK_EX | fcntl.LOCK_NB) -> Optional[int]:
    """Returns a descriptor that holds the lock until it is closed, or None if another process has
    the lock."""
    handle = os.open(folder, os.O_RDONLY | os.O_DIRECTORY)
    try:
        fcntl.flock(handle, how)
    except BlockingIOError:
        os.close(handle)
        return None
    return handle


def is_claimed(folder: pathlib.Path) -> bool:
    if (lock := lock_folder(folder, fcntl.LOCK_SH | fcntl.LOCK_NB)) is not None:
        os.close(lock)
    return lock is None


def claim_folder(folder: pathlib.Path, busy: str, mode: int = 0o700) -> Tuple[int, List[str]]:
    """Locks a directory, which it makes unless `mode` is 0. Returns the lock, and its names."""
    try:
        if mode:
            make_folder(folder, mode)
        lock, names = lock_folder(folder), names_in(folder)
    except OSError as error:
        raise Misuse(f"the directory {folder} cannot be used: {error.strerror}") from None
    if lock is None:
        raise Failure(f"{busy} {folder}\n  What to do: stop it, or wait until it has ended.")
    return lock, names


def names_in(folder: pathlib.Path) -> List[str]:
    """Lists a directory, without lost+found, which the root of a new volume has."""
    return sorted(set(os.listdir(folder)) - {"lost+found"})


def create_file(path: pathlib.Path, mode: int = 0o600) -> BinaryIO:
    return open(path, "wb", opener=lambda name, flags: os.open(name, flags, mode))


def replace_file(path: pathlib.Path, text: str, mode: int = 0o600) -> None:
    """Readers see the old text or the new one, and never a missing or partial file."""
    part = path.with_name(path.name + ".part")
    part.unlink(missing_ok=True)  # it may be another user's
    with create_file(part, mode) as file:
        # A service's umask would hide it from a monitor.
        try_if_supported(os.fchmod, file.fileno(), mode)
        file.write(text.encode(errors="surrogateescape"))
        file.flush()
        os.fsync(file.fileno())
    part.rename(path)
    sync_folder(path.parent)
