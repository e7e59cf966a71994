#!/usr/bin/env python3
# labels: integration plain
"""deploy/build-name: what a program that is built from these sources calls itself."""
import os
import pathlib
import shutil
import subprocess
import tempfile
import unittest

from client import ROOT

# Whoever runs the test may have settings of their own.
CLEAN = {**{name: text for name, text in os.environ.items() if not name.startswith("GIT_")},
         "GIT_CONFIG_GLOBAL": "/dev/null", "GIT_CONFIG_SYSTEM": "/dev/null"}
GIT = ["git", "-c", "user.name=x", "-c", "user.email=x@example.com"]


class BuildName(unittest.TestCase):
    def setUp(self) -> None:
        self.folder = pathlib.Path(tempfile.mkdtemp(prefix="quorate with spaces "))
        self.addCleanup(shutil.rmtree, self.folder)
        (self.folder / "deploy").mkdir()
        shutil.copy(ROOT / "deploy" / "build-name", self.folder / "deploy")
        (self.folder / "CMakeLists.txt").write_text("project(quorate VERSION 7.8.9 LANGUAGES C)\n")

    def call(self, *command: str | pathlib.Path, **environment: str) -> str:
        return subprocess.run(command, cwd=self.folder, env={**CLEAN, **environment}, text=True,
                              stdout=subprocess.PIPE, check=True).stdout.strip()

    def name(self, **environment: str) -> str:
        return self.call(self.folder / "deploy" / "build-name", **environment)

    def test_release_and_commit(self) -> None:
        self.assertEqual(self.name(), "7.8.9")
        self.assertEqual(self.name(QUO_COMMIT="0123456789abcdef"), "7.8.9+g0123456")
        self.call("git", "init", "-q")
        self.assertEqual(self.name(), "7.8.9")  # there is no commit yet
        self.call("git", "add", ".")
        self.call(*GIT, "commit", "-qm", "one")
        self.call(*GIT, "tag", "-a", "v7", "-m", "v7")
        commit = self.call("git", "rev-parse", "--short=7", "HEAD")
        self.assertEqual(self.name(), f"7.8.9+g{commit}")
        (self.folder / "CMakeLists.txt").write_text("project(quorate VERSION 7.8.10)\n")
        self.assertEqual(self.name(), f"7.8.10+g{commit}.changed")

    def test_the_header_is_written_for_another_name_only(self) -> None:
        header = self.folder / "name.h"
        for commit, is_new in (("aaaaaaa", True), ("aaaaaaa", False), ("bbbbbbb", True)):
            if header.exists():
                os.utime(header, (1, 1))
            self.call(self.folder / "deploy" / "build-name", header, QUO_COMMIT=commit)
            self.assertEqual(header.read_text(), f'#define QUO_BUILD "7.8.9+g{commit}"\n')
            self.assertEqual(header.stat().st_mtime != 1, is_new)


if __name__ == "__main__":
    unittest.main()
