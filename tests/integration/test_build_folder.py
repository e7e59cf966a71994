#!/usr/bin/env python3
# labels: integration plain
"""The scripts that prepare a build: a project that was moved or copied with its builds is built
where it is, and a system without apt is told what it lacks."""
import json
import os
import pathlib
import re
import shutil
import subprocess
import tempfile
import unittest

from client import ROOT

PRESETS = {"version": 6, "configurePresets": [{
    "name": "release", "generator": "Ninja", "binaryDir": "${sourceDir}/build/${presetName}"}]}
PROJECT = """cmake_minimum_required(VERSION 3.25)
project(small LANGUAGES NONE)
"""


class BuildFolder(unittest.TestCase):
    def setUp(self):
        self.above = pathlib.Path(tempfile.mkdtemp(prefix="quorate with spaces "))
        self.addCleanup(shutil.rmtree, self.above)
        self.project = self.above / "first"
        (self.project / "deploy").mkdir(parents=True)
        shutil.copy(ROOT / "deploy" / "configure", self.project / "deploy")
        (self.project / "CMakeLists.txt").write_text(PROJECT)
        (self.project / "CMakePresets.json").write_text(json.dumps(PRESETS))

    def configure(self, project):
        run = subprocess.run([project / "deploy" / "configure", "release", project / "build" / "x"],
                             stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                             check=False)
        self.assertEqual(run.returncode, 0, run.stdout)
        cache = (project / "build" / "x" / "CMakeCache.txt").read_text()
        self.assertIn(f"CMAKE_HOME_DIRECTORY:INTERNAL={project}\n", cache)
        return run.stdout

    def test_copied_and_moved(self):
        self.configure(self.project)
        self.assertNotIn("anew", self.configure(self.project))
        copied = shutil.copytree(self.project, self.above / "second")
        self.assertIn("is built anew", self.configure(copied))
        self.assertIn("is built anew", self.configure(copied.rename(self.above / "third")))

    def test_the_tools_from_conda_forge_never_mix_with_those_of_the_system(self):
        self.configure(self.project)
        cache = self.project / "build" / "x" / "CMakeCache.txt"
        cache.write_text(re.sub(r"(?m)^(CMAKE_COMMAND:INTERNAL=).*",
                                r"\1/home/quorate/tools-0123abcd/bin/cmake", cache.read_text()))
        self.assertIn("is built anew", self.configure(self.project))


class WithoutApt(unittest.TestCase):
    """test_any_linux.py goes the whole way. These are the failures on it."""

    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def fails(self, *command, **environment):
        run = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False,
                             env={"HOME": self.folder, "PATH": "/usr/bin", **environment})
        self.assertEqual((run.returncode, run.stdout), (1, ""), run.stderr)
        return run.stderr

    def test_without_micromamba_it_says_how_to_get_it_and_writes_nothing(self):
        tools = "bash awk cat cut dirname getconf readlink sed sha256sum tr uname".split()
        for tool in tools:
            (self.folder / tool).symlink_to(shutil.which(tool))
        said = self.fails("deploy/install-packages", "--or-fetch", "build", PATH=self.folder)
        self.assertRegex(said, "(?s)no apt.*needs micromamba.*https://")
        self.assertCountEqual(os.listdir(self.folder), tools)

    def test_releases_that_are_too_old_lead_to_conda_forge(self):
        (self.folder / "micromamba").symlink_to("/bin/false")
        for program, says, words in (("pkg-config", "6.11.4", "RocksDB 6.11.4"),
                                     ("cmake", "cmake version 3.22.1", "CMake 3.22.1")):
            (self.folder / program).write_text(f"#!/bin/sh\necho {says}\n")
            (self.folder / program).chmod(0o755)
            self.assertRegex(self.fails("deploy/install-packages", "--or-fetch", "build",
                                        PATH=f"{self.folder}:/usr/bin"),
                             f"(?s){words}.*micromamba could not install")

    def test_missing_and_altered_sources_of_h2o_are_refused(self):
        build = ("deploy/build-h2o", "/nowhere", self.folder / "h2o")
        self.assertIn("could not be got", self.fails(*build, QUORATE_H2O_SOURCE=self.folder))
        for line in (ROOT / "deploy/h2o-checksums.txt").read_text().splitlines():
            (self.folder / line.split()[1]).write_text("other")
        for source in self.folder, self.folder.as_uri():
            self.assertIn("has other archives", self.fails(*build, QUORATE_H2O_SOURCE=source))
        self.assertFalse((self.folder / "h2o").exists())


if __name__ == "__main__":
    unittest.main()
