"""Runs a test file once more in a network of its own, where addresses are as the test wants them
and no other machine reaches anything."""
import os
import subprocess
import sys
import tempfile
import unittest

import skips

INSIDE = "QUORATE_INSIDE" in os.environ
# These mark the class that calls run_inside, and the classes that then run.
outside = unittest.skipIf(INSIDE, skips.RUNS_ELSEWHERE)
inside = unittest.skipUnless(INSIDE, skips.RUNS_ELSEWHERE)
skips.count()


def run_inside(test, file, setup, **environment):
    """`setup` are shell commands, with $folder for their files; then `file` runs, where INSIDE."""
    unshare = ["unshare", "--net", "--mount"]
    if os.geteuid() != 0:
        unshare.append("--map-root-user")
    with tempfile.TemporaryDirectory() as folder:
        run = subprocess.run(
            [*unshare, "sh", "-euc", setup + 'exec "$@"', "sh", sys.executable, file],
            env={**os.environ, **environment, "folder": folder, "QUORATE_INSIDE": "1"},
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
    test.assertEqual(run.returncode, 0, run.stdout)
