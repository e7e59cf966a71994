"""Makes directories and small files that are private, survive a power cut, and have one writer."""
import contextlib
import errno
import fcntl
import os
import pathlib
import shlex
import tempfile
from typing import BinaryIO, Callable, Iterator, List, Optional

from quorate_command.cluster.client import Failure, Misuse
from quorate_command.terminal.progress import warn

# Network shares and FAT refuse to set modes, to lock or to sync directories, in one of these ways.
UNSUPPORTED = (errno.EINVAL, errno.EPERM, errno.EACCES, errno.EBADF, errno.ENOSYS, errno.ENOTSUP,
               errno.ENOLCK)
LOCK = "lock.part"  # earlier releases take a file with this ending for a worthless remnant


def try_if_supported(call: Callable[..., None], *arguments: object) -> None:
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


def state_folder() -> pathlib.Path:
    """Returns where a command without a directory of its own leaves word for the next run."""
    home = os.environ.get("XDG_STATE_HOME") or os.path.expanduser("~/.local/state")
    return pathlib.Path(home, "quorate")


@contextlib.contextmanager
def scratch_folder() -> Iterator[pathlib.Path]:
    """It is for large files, so it avoids /tmp, which many systems keep in memory."""
    home = os.environ.get("TMPDIR") or ("/var/tmp" if os.access("/var/tmp", os.W_OK) else None)
    with tempfile.TemporaryDirectory(prefix="quorate-", dir=home) as folder:
        yield pathlib.Path(folder).resolve()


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


def take_lock(handle: int, how: int) -> Optional[int]:
    """Returns the descriptor, which holds the lock until it is closed. If another process has the
    lock, this closes it and returns None."""
    try:
        fcntl.flock(handle, how)
    except (BlockingIOError, PermissionError):  # SMB reports a conflict in the second way
        os.close(handle)
        return None
    except OSError as error:
        if error.errno not in UNSUPPORTED:
            raise
        warn("this file system has no locks, so do not run two commands on it at once")
    return handle


def lock_folder(folder: pathlib.Path, how: int = fcntl.LOCK_EX | fcntl.LOCK_NB) -> Optional[int]:
    """Only this machine sees such a lock, but it is the one that releases up to 0.4.1 take."""
    return take_lock(os.open(folder, os.O_RDONLY | os.O_DIRECTORY), how)


def is_locked(path: pathlib.Path, how: int) -> bool:
    """Returns whether another process is in the way of such a lock."""
    # NFS grants an exclusive lock only on a file that is open for writing.
    mode = os.O_RDWR if how == fcntl.LOCK_EX and os.access(path, os.W_OK) else os.O_RDONLY
    if (lock := take_lock(os.open(path, mode), how | fcntl.LOCK_NB)) is not None:
        os.close(lock)
    return lock is None


def is_claimed(folder: pathlib.Path) -> bool:
    with contextlib.suppress(FileNotFoundError):
        if is_locked(folder / LOCK, fcntl.LOCK_SH):
            return True
    return is_locked(folder, fcntl.LOCK_SH)


class Claim:
    """Locks a directory, which it makes unless `mode` is 0, and lists its `names`. It also locks a
    file in it, because NFS and SMB tell other machines only of those locks."""

    def __init__(self, folder: pathlib.Path, busy: str, mode: int = 0o700) -> None:
        self._file, self._locks = folder / LOCK, contextlib.ExitStack()
        try:
            if mode:
                make_folder(folder, mode)
            is_ours = self._keep(lock_folder(folder)) and self._lock_file()
            self.names = names_in(folder)
        except OSError as error:
            self.release()
            raise Misuse(f"the directory {folder} cannot be used: {error.strerror}") from None
        if not is_ours:
            self.release()
            raise Failure(f"{busy} {folder}\n  What to do: stop it, or wait until it has ended.")

    def _keep(self, lock: Optional[int]) -> bool:
        if lock is not None:
            self._locks.callback(os.close, lock)
        return lock is not None

    def _lock_file(self) -> bool:
        try:
            handle = os.open(self._file, os.O_RDWR | os.O_CREAT | os.O_EXCL, 0o600)
            if os.geteuid() == 0:  # root must not lock the directory's owner out
                try_if_supported(os.fchown, handle, self._file.parent.stat().st_uid, -1)
        except FileExistsError:
            handle = os.open(self._file, os.O_RDWR | os.O_NOFOLLOW)
        # The last holder may have removed the file since it was opened.
        if not (self._keep(take_lock(handle, fcntl.LOCK_EX | fcntl.LOCK_NB)) and
                self._file.exists() and os.path.samestat(os.fstat(handle), self._file.stat())):
            return False
        self._locks.callback(self._file.unlink, missing_ok=True)
        return True

    def release(self) -> None:
        """Without this call, the lock lasts until the process ends."""
        self._locks.close()


def names_in(folder: pathlib.Path) -> List[str]:
    """Lists a directory, without its lock and lost+found, which the root of a new volume has."""
    return sorted(set(os.listdir(folder)) - {"lost+found", LOCK})


def create_file(path: pathlib.Path, mode: int = 0o600) -> BinaryIO:
    """Follows no link, because root may be writing into a directory of the service's user."""
    return open(path, "wb", opener=lambda name, flags: os.open(name, flags | os.O_NOFOLLOW, mode))


def replace_file(path: pathlib.Path, text: str, mode: int = 0o600,
                 owner: Optional[int] = None) -> None:
    """Readers see the old text or the new one, and never a missing or partial file. Root gives
    it to the `owner`."""
    part = path.with_name(path.name + ".part")
    part.unlink(missing_ok=True)  # it may be another user's
    with create_file(part, mode) as file:
        # A service's umask would hide it from a monitor.
        try_if_supported(os.fchmod, file.fileno(), mode)
        if owner is not None and os.geteuid() == 0:
            try_if_supported(os.fchown, file.fileno(), owner, -1)
        file.write(text.encode(errors="surrogateescape"))
        file.flush()
        os.fsync(file.fileno())
    part.rename(path)
    sync_folder(path.parent)
