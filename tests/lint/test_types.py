#!/usr/bin/env python3
"""The types of the client for JavaScript fit the program, and what others write with it.

TypeScript is installed into the user's cache.
"""
import pathlib
import shutil
import subprocess
import tempfile
import unittest

from npm_tools import install

HERE = pathlib.Path(__file__).resolve().parent
CLIENT = HERE.parents[1] / "api" / "clients" / "javascript"
OPTIONS = ["--strict", "--noEmit", "--allowJs", "--target", "es2026", "--module", "nodenext",
           "--lib", "es2026,dom"]


class Types(unittest.TestCase):
    folder: pathlib.Path

    @classmethod
    def setUpClass(cls) -> None:
        cls.folder = install(HERE / "javascript")

    def check(self, declaration: str) -> str:
        """What the compiler says of the program with these types."""
        with tempfile.TemporaryDirectory(dir=self.folder) as name:
            folder = pathlib.Path(name)
            (folder / "package.json").write_text('{"type": "module"}')
            (folder / "quorate.d.ts").write_text(declaration)
            shutil.copy(CLIENT / "quorate.js", folder / "made.js")
            shutil.copytree(CLIENT / "modules", folder / "modules")
            shutil.copy(HERE / "javascript" / "uses.ts", folder)
            compiler = self.folder / "node_modules" / ".bin" / "tsc"
            run = subprocess.run([compiler, *OPTIONS, "uses.ts"], cwd=folder, text=True,
                                 stdout=subprocess.PIPE, check=False)
        return run.stdout

    def test_the_types_fit(self) -> None:
        declaration = (CLIENT / "quorate.d.ts").read_text()
        self.assertEqual(self.check(declaration), "")
        # One method more than the program has.
        self.assertIn("forget", self.check(declaration.replace(
            "\n    counter<", "\n    forget(key: Key): void;\n    counter<")))


if __name__ == "__main__":
    unittest.main()
