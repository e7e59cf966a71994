"""Notes which cluster's backups an unfinished restore has chosen at a destination."""
import argparse
import contextlib
import pathlib
import time

from quorate_command.copies.directory.files import make_folder, replace_file, state_folder

KEPT_SECONDS = 86400


class Journal:
    """It is about one command and the cluster that it writes to. Without a note, a repeated restore
    asks which backups are meant, so it does no harm if none can be written."""

    def __init__(self, cluster: str, args: argparse.Namespace) -> None:
        self._folder, self._cluster = state_folder() / "restores", cluster
        self._command = ascii([args.directory, args.namespace, args.prefix, args.into, args.before,
                               args.merge, args.only_missing, args.replace])

    def _path(self, origin: str) -> pathlib.Path:
        return self._folder / f"{self._cluster}-{origin}".encode().hex()

    def is_unfinished(self, origin: str) -> bool:
        """Returns whether this very command was interrupted with the backups of that cluster."""
        with contextlib.suppress(OSError):
            return self._path(origin).read_text() == self._command and \
                self._path(origin).stat().st_mtime > time.time() - KEPT_SECONDS
        return False

    def begin(self, origin: str) -> None:
        with contextlib.suppress(OSError):
            make_folder(self._folder)
            replace_file(self._path(origin), self._command)

    def end(self, origin: str) -> None:
        with contextlib.suppress(OSError):
            self._path(origin).unlink()
