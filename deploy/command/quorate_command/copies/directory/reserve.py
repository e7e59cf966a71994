"""Keeps copies out of the free space that a node on the same file system needs."""
import contextlib
import os
import pathlib
import shutil
from typing import Dict

from quorate_command.cluster.client import Failure
from quorate_command.joining import own_settings
from quorate_command.joining.own_nodes import FOLDERS
from quorate_command.joining.places import DATA, ETC, volume
from quorate_command.terminal.formats import size

RESERVE_BYTES = 128 << 20  # This is the default of a node's disk_reserve_bytes.
COMPACTION_BYTES_MAX = 2 << 30
LOWER_KEEP = "lower --keep (with --copy-keep, a destination keeps its history)"


class NoRoom(Failure):
    """A copy cannot be written, and must give back the space that it has taken."""


def _find_nodes() -> Dict[pathlib.Path, int]:
    """Returns the reserve of each data directory that this machine may have."""
    def reserve(settings: Dict[str, str]) -> int:
        text = os.environ.get("QUORATE_NODE_DISK_RESERVE_BYTES") or \
            settings.get("disk_reserve_bytes", "").rstrip("L")
        return int(text) if text.isdecimal() else RESERVE_BYTES

    nodes = {pathlib.Path(os.environ.get("QUORATE_NODE_DATA") or volume() / "node"): reserve({})}
    for path in ETC.glob("node*.conf"):
        with contextlib.suppress(OSError):
            settings = own_settings.parse(path.read_text(errors="surrogateescape"))
            nodes[pathlib.Path(settings.get("data") or DATA)] = reserve(settings)
    # The further nodes that quorate join starts have their directories inside the first one's.
    return nodes | {data / name: nodes[data] for data in nodes for name in FOLDERS
                    if os.path.isdir(data / name / "store")}


def _compaction_bytes(data: pathlib.Path) -> int:
    if not os.access(data, os.R_OK | os.X_OK):
        return COMPACTION_BYTES_MAX
    total = 0
    for path in data.glob("store/*"):
        with contextlib.suppress(FileNotFoundError):  # The node keeps deleting files.
            total += path.stat().st_size
    return min(total, COMPACTION_BYTES_MAX)


class Reserve:
    """A node refuses writes below its reserve plus the room for a compaction. A copy leaves one
    more reserve, so that clients can go on writing."""

    def __init__(self, folder: pathlib.Path,
                 remedy: str = f"mount another disk there, free some space, or {LOWER_KEEP}"
                 ) -> None:
        self._folder, self._remedy, self._bytes = folder, remedy, 0
        for data, reserve in _find_nodes().items():
            with contextlib.suppress(OSError):
                if data.stat().st_dev == folder.stat().st_dev:
                    self._bytes += 2 * reserve + _compaction_bytes(data)
        if self._bytes:  # In a container, quorate run asks for more.
            self._bytes = max(self._bytes, int(os.environ.get("QUORATE_BACKUP_LEAVE_BYTES") or 0))

    def check(self, needed: int) -> None:
        """Raises Failure unless so many bytes may be written."""
        if self._bytes and shutil.disk_usage(self._folder).free - needed < self._bytes:
            raise NoRoom(f"the copy has stopped, because it would take some of the last "
                         f"{size(self._bytes)} on a disk that a node needs too. Earlier backups "
                         f"are kept.\n  What to do: {self._remedy}.")
