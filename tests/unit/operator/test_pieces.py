#!/usr/bin/env python3
"""What an export has printed looks complete only once it is."""
import io
import pathlib
import select
import sys
import unittest
from typing import Any, List

sys.path.insert(0, str(pathlib.Path(__file__).parents[3] / "deploy" / "command"))

from quorate_command.terminal.pieces import Pieces


class Output(io.BytesIO):
    def __init__(self) -> None:
        super().__init__()
        self.writes: List[bytes] = []

    def write(self, data: Any) -> int:
        self.writes.append(data)
        return super().write(data)


class Writes(unittest.TestCase):
    def test_only_the_last_write_ends_a_line(self) -> None:
        for length in (*range(10, 70), 4095, 4096, 4097, 9000):
            output, lines = Output(), (b"{%s}\n" % (b"x" * (length - 3))) * (9000 // length)
            pieces = Pieces(output)
            for part in lines, b"", lines:
                pieces.write(part)
            pieces.finish()
            self.assertEqual(output.getvalue(), 2 * lines)
            self.assertLessEqual(max(map(len, output.writes)), select.PIPE_BUF)
            self.assertFalse([one for one in output.writes[:-1] if one.endswith((b"}", b"\n"))])


if __name__ == "__main__":
    unittest.main()
