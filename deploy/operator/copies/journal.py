"""Notes how far this user's restores have come, so that a repeated one can act on that."""
import contextlib
import hashlib
import time

from copies.files import make_folder, replace_file, state_folder
from terminal.progress import warn

KEPT_SECONDS = 7 * 86400


class Journal:
    """It is about the restores into one cluster. A note is any list of facts."""

    def __init__(self, cluster: str) -> None:
        self._folder, self.cluster = state_folder() / "restores", cluster

    def _name(self, facts: object) -> str:
        return hashlib.sha256(ascii([self.cluster, facts]).encode()).hexdigest()[:32]

    def has(self, *facts: object) -> bool:
        with contextlib.suppress(OSError):
            return (self._folder / self._name(facts)).stat().st_mtime > time.time() - KEPT_SECONDS
        return False

    def forget(self, *facts: object) -> None:
        with contextlib.suppress(OSError):
            (self._folder / self._name(facts)).unlink()

    def note(self, *facts: object) -> None:
        try:
            make_folder(self._folder)
            replace_file(self._folder / self._name(facts), "")
        except OSError:
            warn(f"{self._folder} cannot be written, so do not repeat this restore once clients "
                 "write. XDG_STATE_HOME names another place.")
        with contextlib.suppress(OSError):
            for path in self._folder.iterdir():
                if path.stat().st_mtime < time.time() - KEPT_SECONDS:
                    path.unlink()
