"""Machines that each are one quorate run, at 127.0.0.1, 127.0.0.2 and so on. Their ports are fixed,
so a test needs a network of its own."""
import contextlib
import os
import pathlib
import re
import subprocess
import sys
import tempfile
import unittest

from cluster import BIN, ROOT, die_with_parent, wait_until


class InForeground(unittest.TestCase):
    gib = 1  # A machine has this much memory, so even many cores bring no second node.

    def setUp(self) -> None:
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def command(self, number: int, line: str) -> list[str]:
        return ["env", "-C", str(self.folder), f"QUORATE_BIN={BIN}", f"QUORATE_DATA={number}",
                sys.executable, str(ROOT / "deploy/quorate"), *line.split()]

    def quorate(self, line: str, status: int = 0, number: int = 1) -> str:
        run = subprocess.run(self.command(number, line), stdin=subprocess.DEVNULL, text=True,
                             stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=120)
        self.assertEqual(run.returncode, status, run.stdout)
        return run.stdout

    def start(self, number: int, line: str, **variables: str) -> subprocess.Popen:
        with open(self.folder / f"{number}.log", "wb") as log:
            process = self.enterContext(subprocess.Popen(
                self.command(number, line), stdout=log, stderr=log, preexec_fn=die_with_parent,
                env={**os.environ, **variables}))
        self.addCleanup(process.terminate)
        return process

    def start_machine(self, number: int, options: str = "") -> subprocess.Popen:
        host = f"127.0.0.{number}"
        return self.start(number, f"run a.secret --address {host} {options}",
                          QUORATE_PROXY_TLS_HOST=host, QUORATE_PROXY_LISTEN_HOST=host,
                          QUORATE_PROXY_STOP_DELAY="0",
                          QUORATE_NODE_MEMORY_BYTES=str(self.gib << 30))

    def await_words(self, number: int, words: str, seconds: int = 30) -> None:
        log = self.folder / f"{number}.log"
        with contextlib.suppress(AssertionError):  # The log says more.
            wait_until(lambda: re.search(f"(?m){words}|^quorate: ", log.read_text()), seconds,
                       words)
        self.assertIn(words, log.read_text())
