#!/usr/bin/env python3
# labels: integration plain clock
"""pip installs the client for Python, from its folder and from a git URL, with its types."""
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import unittest

from cluster import ROOT

CLIENT = pathlib.Path("api/clients/python")


class Pip(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.sources, self.site = self.folder / "sources", self.folder / "site"
        shutil.copytree(ROOT / CLIENT, self.sources / CLIENT,
                        ignore=shutil.ignore_patterns("build", "*.egg-info"))

    def call(self, *command, status=0):
        run = subprocess.run(command, cwd=self.folder, text=True, check=False,
                             stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                             env={**os.environ, "PYTHONPATH": str(self.site)})
        self.assertEqual(run.returncode, status, run.stdout)
        return run.stdout

    def install(self, what):
        # With the system's setuptools: no index is asked.
        self.call(sys.executable, "-m", "pip", "install", "--no-index", "--no-build-isolation",
                  "--no-cache-dir", "--target", self.site, what)
        self.assertEqual((self.site / "quorate" / "__init__.py").read_text(),
                         (ROOT / CLIENT / "quorate.py").read_text())
        licences = self.site.glob("quorate-*.dist-info/**/LICENSE")
        self.assertEqual([path.read_text() for path in licences], [(ROOT / "LICENSE").read_text()])
        release = self.call(ROOT / "deploy" / "build-name").strip().partition("+")[0]
        self.assertEqual(self.call(sys.executable, "-c", "import importlib.metadata as m, quorate\n"
                                   "print(quorate.Quorate.__name__, m.version('quorate'))"),
                         f"Quorate {release}\n")

    def test_from_its_folder_with_types(self):
        self.install(self.sources / CLIENT)
        (self.folder / "user.py").write_text(
            "from quorate import Quorate\nQuorate('http://127.0.0.1:8080').get(7, 'key')\n")
        said = self.call("mypy", "--cache-dir=/dev/null", "user.py", status=1)
        self.assertIn('Argument 1 to "get" of "Quorate" has incompatible type "int"', said)
        self.assertIn("Found 1 error", said)

    def test_from_a_git_url(self):
        git = ("git", "-C", self.sources, "-c", "user.name=test", "-c", "user.email=test@localhost")
        for words in (["init"], ["add", "."], ["commit", "--no-gpg-sign", "-m", "the client"]):
            self.call(*git, *words)
        self.install(f"git+{self.sources.as_uri()}#subdirectory={CLIENT}")


if __name__ == "__main__":
    unittest.main()
