"""Installs the one file quorate.py as a package, because type checkers only use packages' types."""
import pathlib

import setuptools
from setuptools.command.build_py import build_py


class BuildAsPackage(build_py):
    def get_module_outfile(self, build_dir: str, package: object, module: str) -> str:
        return str(pathlib.Path(build_dir, module, "__init__.py"))

    def run(self) -> None:
        super().run()
        if not getattr(self, "editable_mode", False):
            pathlib.Path(self.build_lib, "quorate", "py.typed").touch()


setuptools.setup(cmdclass={"build_py": BuildAsPackage})
