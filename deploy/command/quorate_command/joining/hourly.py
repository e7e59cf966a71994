"""Makes a container's backups, as the timers and services of systemd do on a machine."""
import contextlib
import os
import pathlib
import re
import shlex
import shutil
import subprocess
import sys
import time
from http.client import HTTPException
from typing import Callable, Dict, List, Optional

from quorate_command.cluster.client import Failure, Misuse
from quorate_command.copies.backup.reporting import send_report
from quorate_command.copies.directory.files import make_folder, names_in
from quorate_command.copies.directory.shelf import is_backup_name, time_of
from quorate_command.joining import backups, peers
from quorate_command.joining.cluster_file import ClusterFile
from quorate_command.joining.machine import Machine
from quorate_command.joining.places import volume

HOUR, DAY, RETRY_SECONDS = 3600, 86400, 300


def _home() -> pathlib.Path:
    return volume() / "backups"


def read_options() -> Optional[List[str]]:
    """Returns None if the operator wants no backups."""
    text = os.environ.get("QUORATE_BACKUP_OPTIONS") or "--keep 14d"
    with contextlib.suppress(ValueError):
        if text == "none":
            return None
        if any(word.partition("=")[0] == "--keep" for word in shlex.split(text)):
            return shlex.split(text)
    raise Misuse(f"QUORATE_BACKUP_OPTIONS is {text!r}; it should be none, or options of quorate "
                 "backup that include --keep")


def _find_room_to_leave() -> int:
    """Nobody has sized the node's volume for backups, so they get only half of its spare room."""
    if _home().stat().st_dev != volume().stat().st_dev:
        return 0
    taken = 0
    for path in _home().glob("chains/*/*"):
        with contextlib.suppress(FileNotFoundError):
            taken += path.stat().st_size
    return (shutil.disk_usage(_home()).free + taken) // 2


def _begin(words: List[str], variables: Dict[str, str]) -> "subprocess.Popen[bytes]":
    return subprocess.Popen(["nice", sys.executable, sys.argv[0], *words], stdin=subprocess.DEVNULL,
                            env={**variables, **os.environ})


def begin_backup(machine: Machine, file: ClusterFile) -> "subprocess.Popen[bytes]":
    if (options := read_options()) is None:
        raise Failure("this container makes no backups, because QUORATE_BACKUP_OPTIONS is none")
    make_folder(_home())
    return _begin(["backup", str(_home() / "chains"), *options], {
        **machine.connection("backup"), "QUORATE_BACKUP_MAX_AGE": "3h",
        "QUORATE_BACKUP_COPY_TO": file.backup_to,
        "QUORATE_BACKUP_TOKENS": machine.setting("proxy", "state"),
        "QUORATE_BACKUP_LEAVE_BYTES": str(_find_room_to_leave())})


def end_backup(machine: Machine, file: ClusterFile, status: int) -> int:
    """A job with a wrong command line cannot report that itself. Its values may be secret."""
    if status == Misuse.exit_status:
        names = re.findall(r"(?<!\S)--[a-z-]+", " ".join(read_options() or []))
        with contextlib.suppress(Failure, OSError, HTTPException):
            send_report(peers.client_for(file, machine.url()), failure=(
                f"it was refused with QUORATE_BACKUP_OPTIONS ({' '.join(names)[:300]}); the "
                "container's log says why"))
    return status


class Hourly:
    """Runs one job at a time. The first waits five minutes, so that a container which keeps
    restarting makes none, and a new cluster has time to get its data back."""

    def __init__(self, machine: Machine, file: ClusterFile,
                 clock: Callable[[], float] = time.monotonic) -> None:
        self._machine, self._file, self._clock = machine, file, clock
        self._job: "Optional[subprocess.Popen[bytes]]" = None
        self._is_backup = False
        age = HOUR
        with contextlib.suppress(OSError, ValueError):
            age = int(time.time() - time_of(max(filter(is_backup_name,
                                                       names_in(_home() / "chains")))))
        self._backup_due = clock() + min(max(HOUR - age, RETRY_SECONDS), HOUR)
        self._check_due = clock() + DAY

    def tick(self) -> None:
        """Begins what is due, and never waits for it."""
        now = self._clock()
        if self._job:
            if self._job.poll() is None:
                return
            status, self._job = self._job.returncode, None
            if self._is_backup and status not in (0, 3):
                self._backup_due = now + RETRY_SECONDS
                end_backup(self._machine, self._file, status)
        if now >= self._backup_due:
            self._backup_due = now + RETRY_SECONDS  # This stays if the job cannot be begun.
            if read_options() and backups.is_on_duty(self._machine, self._file):
                self._job, self._is_backup = begin_backup(self._machine, self._file), True
            self._backup_due = now + HOUR
        elif now >= self._check_due:
            self._check_due = now + DAY
            if any(_home().glob("chains/*/manifest.json")):
                self._job, self._is_backup = _begin(["verify", str(_home())], {}), False

    def stop(self) -> None:
        if self._job:
            self._job.terminate()
            self._job.wait()
