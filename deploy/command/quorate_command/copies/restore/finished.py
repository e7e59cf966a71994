"""Notes which files of a backup a restore has written, so that the next run need not compare.

A note counts only while the closing of the run that made it is still in force, because nobody else
can have written then. Its position in the changes shows whether the cluster has lost data since.
"""
import contextlib
import hashlib
import json
import urllib.parse
from collections import deque
from typing import Optional

from quorate_command.cluster.client import Failure
from quorate_command.cluster.closing import Range, find_closed
from quorate_command.cluster.connections import Connections
from quorate_command.cluster.wire import Document, dump
from quorate_command.copies.backup.increments import FOLLOW_SECONDS, read_pages
from quorate_command.copies.directory.files import make_folder, replace_file, state_folder


class Finished:
    """It is about one `prefix` of a namespace. `what` describes the backup and the options. It does
    no harm if no note can be written."""

    def __init__(self, connections: Connections, listed: Document, place: Range, prefix: bytes,
                 what: str) -> None:
        self._connections, self._namespace, self._what = connections, place.namespace, what
        self._closings = {one["id"] for one in find_closed(listed) if Range.of(one) == place}
        name = hashlib.sha256(ascii([listed.get("cluster"), place.namespace, prefix]).encode())
        self._path = state_folder() / "restores" / f"files-{name.hexdigest()}"
        # Hardly any key has this prefix, so the feed need not read records.
        self._query = f"prefix={urllib.parse.quote(prefix, safe='')}~pace&timeout=5s"

    def _follow(self, position: str) -> str:
        pages = read_pages(self._connections, self._namespace, position, self._query,
                           FOLLOW_SECONDS)
        return str(deque(pages, 1)[0]["position"])

    def load(self) -> Optional[set[int]]:
        """Returns the parts that an interrupted run has written, or None if that is not known."""
        with contextlib.suppress(OSError, ValueError, KeyError, Failure):
            note = json.loads(self._path.read_bytes())
            if note["what"] == self._what and note["closing"] in self._closings:
                self._follow(note["position"])
                return set(note["parts"])
        return None

    def save(self, closing: str, parts: set[int]) -> None:
        with contextlib.suppress(OSError, Failure):
            make_folder(self._path.parent)
            replace_file(self._path, dump({"what": self._what, "closing": closing,
                                           "position": self._follow("now"),
                                           "parts": sorted(parts)}))

    def remove(self) -> None:
        with contextlib.suppress(OSError):
            self._path.unlink()
