"""A mistake in one row or record, raised by code that does not know where in the file that is."""
from quorate_command.cluster.client import printable


class Fault(Exception):
    """Whoever reads the file adds the place, and turns it into a Failure."""

    def __init__(self, cause: str, remedy: str) -> None:
        super().__init__(cause)
        self.cause, self.remedy = cause, remedy


def quoted(text: str) -> str:
    """Returns the beginning of a cell, quoted for a message."""
    return f"'{printable(text[:40])}'"
