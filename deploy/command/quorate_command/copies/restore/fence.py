"""Keeps writes that were given up from replacing later ones.

A request that got no answer may still arrive, however late. So each write carries `not-after`, a
moment some seconds ahead. After one whose outcome is unknown, all further writes wait for that
moment, and carry it as `not-before`. A file passes the moment on to the next run.
"""
import contextlib
import fcntl
import os
import pathlib
import secrets
import shutil
import threading
import time
import urllib.parse
from typing import Any, Dict, Iterable, Iterator, List, Optional

from quorate_command.cluster.client import Client, Failure, NotSent, Refused
from quorate_command.cluster.connections import Connections, read_clock
from quorate_command.cluster.wire import format_seconds
from quorate_command.copies.directory.files import (is_claimed, lock_folder, make_folder,
                                                    replace_file, state_folder)
from quorate_command.copies.directory.history import SKEW_SECONDS
from quorate_command.terminal.progress import warn

# A write may take this share of --timeout at first. That doubles whenever it is too short.
WINDOW_SHARE, WINDOW_MAX = 1 / 3, 300.0
# After this time even a slow proxy's versions are later. Dropping `not-before` then lets a counter
# be deleted while a replica is down.
FORGET_SECONDS = 60.0


def read_floor(path: pathlib.Path) -> float:
    with contextlib.suppress(FileNotFoundError):
        return float(path.read_text())
    return 0.0


class Attempt:
    """One request, whose `target` has the fence's parameters. The code that reads the answer to a
    batch puts the `refusals` of its lines here."""

    def __init__(self, target: str) -> None:
        self.target = target
        self.refusals: List[Refused] = []


class Fence:
    """Fences the writes to one namespace. All times are the cluster's, in seconds since 1970. When
    its block ends without an error, nothing that was given up can take effect any more."""

    def __init__(self, connections: Connections, path: Optional[pathlib.Path],
                 earlier: Iterable[pathlib.Path] = ()) -> None:
        """`earlier` are the files of runs that have ended, and that wrote to other paths."""
        self._connections, self._path = connections, path
        floors = {one: read_floor(one) for one in [*earlier, path] if one}
        self._saved = floors[path] if path else 0.0
        self._source = max(floors, key=floors.__getitem__, default=None)
        # No write that was given up, in this run or an earlier one, has a later `not-after`.
        self._floor = max(floors.values(), default=0.0)
        self._window = min(connections.clients[0].timeout * WINDOW_SHARE, WINDOW_MAX)
        self._running: List[float] = []
        self._offset: Optional[float] = None
        self._lock = threading.RLock()

    def __enter__(self) -> "Fence":
        return self

    def __exit__(self, error: object, *_: object) -> None:
        if error:
            self._connections.close()
        else:
            self.wait()
        with self._lock:
            self._save(max([self._floor, *self._running]))

    def now(self) -> float:
        """Returns a time that is at most a second behind the cluster's clock."""
        with self._lock:
            if self._offset is None:
                self._offset = (read_clock(self._connections) or time.time()) - time.monotonic()
            return time.monotonic() + self._offset

    def wait(self, margin: float = 0) -> None:
        """With SKEW_SECONDS as the margin, this also protects writes that carry no `not-before`."""
        while self._floor and (left := self._floor + margin - self.now()) > 0:
            if left > 2 * WINDOW_MAX:
                raise Failure(f"an earlier write may take effect until "
                              f"{format_seconds(self._floor)}, so the cluster's clocks were wrong "
                              "then, or are now\n  What to do: check them with quorate status. "
                              f"If they are right now, delete {self._source}.")
            self._connections.pause(left)
        if self._floor and self._floor < self.now() - FORGET_SECONDS:
            self._floor = 0.0

    def forget_earlier_runs(self) -> None:
        """Outlasts them instead of sending `not-before`, with which the deletion of a counter would
        need all replicas."""
        self.wait(SKEW_SECONDS)
        self._floor = 0.0

    def _save(self, seconds: float) -> None:
        if self._path and not seconds:
            self._path.unlink(missing_ok=True)
        elif self._path and seconds != self._saved:
            replace_file(self._path, f"{seconds:.3f}\n")
        self._saved = seconds

    @contextlib.contextmanager
    def write(self, client: Client, target: str) -> Iterator[Attempt]:
        """Wraps one request, whose answer must be read within the block."""
        floor = self._floor
        self.wait()
        with self._lock:
            end = round(self.now() + 1 + self._window, 3)
            if end > self._saved:
                self._save(end + self._window / 2)
            self._running.append(end)
            window, floor = self._window, min(floor, self._floor)
        query = f"not-after={format_seconds(end)}" + \
            (f"&not-before={format_seconds(floor)}" if floor else "")
        separator = "&" if "?" in target else "?"
        attempt = Attempt(target + separator + query)
        repeats, is_answered = client.repeats, False
        try:
            yield attempt
            is_answered = True
        except NotSent:
            is_answered = True
            raise
        except Refused as refused:
            attempt.refusals, is_answered = [refused], True
            raise
        finally:
            with self._lock:
                self._running.remove(end)
                if not is_answered or client.repeats != repeats or \
                        any(refused.is_in_doubt for refused in attempt.refusals):
                    self._floor = max(self._floor, end)
                if any(refused.kind == "too-late" for refused in attempt.refusals):
                    self._window, self._offset = min(2 * window, WINDOW_MAX), None


@contextlib.contextmanager
def own_fence(connections: Connections, listed: Dict[str, Any], namespace: str) -> Iterator[Fence]:
    """Makes the fence of a command that has no directory of its own, and whose end lets clients
    write. `listed` is the cluster's list of namespaces. Each run keeps its file in a directory that
    it has locked, so that runs side by side wait only for those that were killed or gave up."""
    folder = state_folder() / "fences"
    name = urllib.parse.quote(f"{listed.get('cluster', '')}-{namespace}", safe="")
    path = None
    earlier: List[pathlib.Path] = []
    with contextlib.ExitStack() as stack:
        try:
            make_folder(own := folder / f"{name}+{secrets.token_hex(8)}")
            stack.callback(os.close, lock_folder(own, fcntl.LOCK_EX) or -1)
            stack.callback(remove_if_empty, own)
            earlier += filter(has_ended, folder.glob(f"{name}+*/fence"))
            path = own / "fence"
        except OSError:
            warn(f"{folder} cannot be written, so if this command is killed, wait a minute before "
                 "you run it again. XDG_STATE_HOME names another place.")
        with Fence(connections, path, earlier if path else []) as fence:
            yield fence
            fence.wait(SKEW_SECONDS)
        for file in earlier:
            if read_floor(file) < fence.now() - FORGET_SECONDS:
                shutil.rmtree(file.parent, ignore_errors=True)


def remove_if_empty(folder: pathlib.Path) -> None:
    with contextlib.suppress(OSError):
        folder.rmdir()


def has_ended(file: pathlib.Path) -> bool:
    with contextlib.suppress(FileNotFoundError):
        return not is_claimed(file.parent)
    return False
