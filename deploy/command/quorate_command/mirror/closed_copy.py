"""Keeps clients out of a mirror's copy until the mirror is finished.

Before a namespace is first closed, its epoch is saved. Every later attempt names that epoch, so the
cluster refuses it if the copy has been opened since.
"""
import json
import pathlib
from typing import Dict

from quorate_command.cluster.client import Failure, Refused
from quorate_command.cluster.closing import MIRROR, CannotClose, Closing, Lost, Range, find_epoch
from quorate_command.cluster.connections import Connections
from quorate_command.cluster.wire import Document
from quorate_command.copies.directory.files import replace_file


class NotClosed(Failure):
    """Clients could see half of a round, or lose a write to it, so the round is only saved."""


def report_opening(name: str) -> Lost:
    return Lost(f"somebody else has opened or closed the copy of {name}\n  What to do: if the "
                "second cluster has taken over, end the mirror with --finish --force. Otherwise "
                "run it with --repair --once, which closes the copy again.")


class ClosedCopy(Closing):
    def __init__(self, connections: Connections, folder: pathlib.Path) -> None:
        self._path = folder / "closing"
        saved = json.loads(self._path.read_text()) if self._path.exists() else {}
        super().__init__(connections, MIRROR, saved.get("id", ""))
        self._after: Dict[str, int] = saved.get("after", {})
        self._listed: Document = {}

    def _save(self) -> None:
        replace_file(self._path, json.dumps({"id": self.id, "after": self._after}))

    def adopt(self, listed: Document) -> None:
        super().adopt(listed)
        self._listed = listed

    def is_lost(self, name: str) -> bool:
        return name in self._after and Range(name) not in self.ranges and \
            find_epoch(self._listed, [name]) > self._after[name]

    def forget_losses(self) -> None:
        """The operator has asked for the copy to be replaced, so it may be closed again."""
        if lost := list(filter(self.is_lost, self._after)):
            self._after = {name: epoch for name, epoch in self._after.items() if name not in lost}
            self._save()

    def keep_closed(self, name: str) -> bool:
        """Returns whether it was closed just now."""
        if Range(name) in self.ranges:
            return False
        is_first, epoch = name not in self._after, find_epoch(self._listed, [name])
        if is_first or epoch < self._after[name]:  # A cluster may have been installed again.
            self._after[name] = epoch
            self._save()
        try:
            self.close([Range(name)], self._after[name])
            return True
        except Failure as failure:
            if isinstance(failure, Refused) and failure.kind == "closing-conflict":
                raise report_opening(name) from None
            if is_first and isinstance(failure, CannotClose):
                del self._after[name]
                self._save()
            raise NotClosed(
                f"the copy of {name} cannot be closed to clients, so its changes are saved, but "
                f"not written there: {str(failure).splitlines()[0]}\n  What to do: mend that in "
                "the second cluster, or keep all clients away from the copy yourself, and add "
                "--leave-open.") from None
