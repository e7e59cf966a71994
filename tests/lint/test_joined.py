#!/usr/bin/env python3
"""Each client library's single file is what api/clients/join.py makes of its modules."""
import pathlib
import shutil
import subprocess
import sys
import tempfile
import unittest

CLIENTS = pathlib.Path(__file__).resolve().parents[2] / "api" / "clients"


def check(folder):
    run = subprocess.run([sys.executable, folder / "join.py", "--check"], capture_output=True,
                         text=True, check=False)
    return run.returncode, run.stderr


class Joined(unittest.TestCase):
    def test_the_files_match_their_modules(self):
        self.assertEqual(check(CLIENTS), (0, ""))

    def test_mistakes_are_noticed(self):
        for path, line, said in [
                ("python/quorate.py", "EDITED = 1", "quorate.py differs"),
                ("javascript/modules/lock.js", "const EDITED = 1;", "quorate.js differs"),
                ("python/modules/lock.py", "PIECE = 1", "defines PIECE"),
                ("javascript/modules/call.js", "import { Lease } from './lock.js';", "imports")]:
            with self.subTest(path), tempfile.TemporaryDirectory() as folder:
                copy = shutil.copytree(CLIENTS, pathlib.Path(folder, "clients"))
                (copy / path).write_text(f"{(copy / path).read_text()}{line}\n")
                status, errors = check(copy)
                self.assertEqual(status, 1)
                self.assertIn(said, errors)


if __name__ == "__main__":
    unittest.main()
