#!/usr/bin/env python3
# labels: integration night plain clock
"""Programs that were written for the client libraries of d9a1bc9 go on working: the tests of that
release pass, unchanged, with today's libraries."""
import pathlib
import sys
import tempfile
import unittest

from cluster import ROOT
from releases import COMMITS, call, why_impossible

COMMIT = COMMITS["0.1.0-3"]


@unittest.skipIf(why_impossible(COMMIT), why_impossible(COMMIT))
class OldTests(unittest.TestCase):
    def play(self, name):
        with tempfile.TemporaryDirectory() as temporary:
            folder = pathlib.Path(temporary)
            call("git", "-C", ROOT, "archive", "--output", folder / "old.tar", COMMIT, "tests")
            call("tar", "-xf", folder / "old.tar", "-C", folder)
            for part in ("api", "deploy"):
                (folder / part).symlink_to(ROOT / part)
            call(folder / "tests" / "support" / "with_clock", sys.executable,
                 folder / "tests" / "integration" / name)

    def test_python(self):
        self.play("test_client_libraries.py")

    def test_javascript(self):
        self.play("test_javascript_client.py")


if __name__ == "__main__":
    unittest.main()
