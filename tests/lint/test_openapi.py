#!/usr/bin/env python3
"""redocly and spectral have nothing to say about api/http/openapi.yaml.

They are installed into the user's cache, in the versions that openapi/package-lock.json names.
"""
import os
import pathlib
import subprocess
import tempfile
import unittest

from npm_tools import install

HERE = pathlib.Path(__file__).resolve().parent
CONTRACT = HERE.parents[1] / "api" / "http" / "openapi.yaml"


class OpenApi(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.folder = install(HERE / "openapi")

    def lint(self, document):
        """{linter: what it finds}, warnings too; empty if it finds nothing."""
        commands = {
            "redocly": ["lint", "--format=checkstyle"],
            "spectral": ["lint", "--format=text", "--fail-severity=warn", "--quiet", "--ruleset",
                         HERE / "openapi" / "spectral.yaml"],
        }
        found = {}
        for name, arguments in commands.items():
            run = subprocess.run([self.folder / "node_modules" / ".bin" / name, *arguments,
                                  document], cwd=self.folder, capture_output=True, text=True,
                                 env={**os.environ, "REDOCLY_TELEMETRY": "off"}, check=False)
            if run.returncode or "<error" in run.stdout:
                found[name] = run.stdout + run.stderr
        return found

    def test_the_contract_is_clean(self):
        self.assertEqual(self.lint(CONTRACT), {})

    def test_an_offence_is_found(self):
        broken = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()), "broken.yaml")
        broken.write_text("openapi: 3.1.0\ninfo: {title: No version}\npaths: {}\n")
        self.assertEqual(set(self.lint(broken)), {"redocly", "spectral"})


if __name__ == "__main__":
    unittest.main()
