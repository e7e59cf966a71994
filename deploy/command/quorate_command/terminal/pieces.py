"""Prints lines so that the output is visibly incomplete until the last of them is out."""
import select
from typing import BinaryIO


class Pieces:
    """Every write but the last ends inside a line, and is small enough for a pipe to take all of it
    or nothing. So a process that is killed leaves either no output or half a line."""

    def __init__(self, output: BinaryIO) -> None:
        self._output, self._held = output, b""

    def write(self, lines: bytes) -> None:
        # After an interruption, nothing of this may be printed again behind half a line.
        data, start, self._held = self._held + lines, 0, b""
        while (end := start + select.PIPE_BUF) < len(data):
            while b"\n" in data[end - 1:end + 1]:
                end -= 1
            self._output.write(data[start:end])
            self._output.flush()
            start = end
        self._held = data[start:]

    def finish(self) -> None:
        """Prints an empty line if there were no others."""
        self._output.write(self._held or b"\n")
        self._output.flush()
