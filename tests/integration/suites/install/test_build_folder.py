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
from cluster import BIN

PRESETS = {"version": 6, "configurePresets": [{
    "name": "release", "generator": "Ninja", "binaryDir": "${sourceDir}/build/${presetName}"}]}
PROJECT = """cmake_minimum_required(VERSION 4.4)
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

    def test_a_folder_of_an_older_cmake_forgets_its_tools(self):
        self.configure(self.project)
        cache = self.project / "build" / "x" / "CMakeCache.txt"
        cache.write_text(re.sub(r"(?m)^(CMAKE_CACHE_MAJOR_VERSION:INTERNAL=).*", r"\g<1>3",
                                cache.read_text()))
        self.assertIn("with CMake 3.", self.configure(self.project))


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

    def add_program(self, name, script):
        (self.folder / name).write_text(f"#!/bin/sh\n{script}\n")
        (self.folder / name).chmod(0o755)
        return self.folder / name

    def test_what_cannot_work_is_refused_before_anything_is_fetched(self):
        self.add_program("micromamba", "echo fetching; exit 1")
        path = f"{self.folder}:/usr/bin"
        self.assertIn("because of the space",
                      self.fails("deploy/fetch-tools", PATH=path, HOME=self.folder / "Ada Byron"))
        for release, words in ("2.17", "need 2.28 or later"), ("2.28", "fetching"):
            self.assertCountEqual(set(os.listdir(self.folder)) - {"getconf"}, ["micromamba"])
            self.add_program("getconf", f"echo glibc {release}")
            self.assertIn(words, self.fails("deploy/fetch-tools", PATH=path))

    def test_the_micromamba_of_the_shell_is_used_without_the_pins_of_the_user(self):
        (self.folder / "bin").mkdir()
        for tool in "bash awk cat cut dirname env flock getconf mkdir readlink rm sed sha256sum " \
                "tail uname".split():
            (self.folder / "bin" / tool).symlink_to(shutil.which(tool))
        program = self.add_program("mamba", 'echo "$@"; exit 1')
        for command in (["deploy/fetch-tools"], ["deploy/fetch-compiler"],
                        ["deploy/fetch-rocksdb", self.folder]):
            self.assertRegex(self.fails(*command, PATH=self.folder / "bin", MAMBA_EXE=program),
                             "create .* --no-pin .* --override-channels")

    def test_fetched_tools_get_no_other_compiler_or_libraries(self):
        said = self.fails(
            "bash", "-c", "source deploy/conda-forge.bash; use_fetched_tools /tools; "
            'echo "$PATH$CC$PKG_CONFIG_PATH" >&2; exit 1', CC="clang", PKG_CONFIG_PATH="/other")
        self.assertRegex(said, r"without your CC PKG_CONFIG_PATH\n/tools:/usr/bin\n\Z")

    def test_the_programs_call_no_function_that_glibc_2_28_lacks(self):
        def output(*command):
            return subprocess.run(command, capture_output=True, text=True, check=True).stdout
        libc = re.search(r"libc\.so\.6 => (\S+)", output("ldd", BIN / "quorate-node"))[1]
        versioned = r"(?m)GLIBC_2\.(\d+)\S* +(?:__isoc23_)?(\w+)$"
        old = {name for minor, name in re.findall(versioned, output("objdump", "-T", libc))
               if int(minor) <= 28}
        called = re.findall(versioned, output("objdump", "-T", BIN / "quorate-node",
                                              BIN / "quorate-proxy", BIN / "test-clock.so"))
        self.assertGreater(len(called), 100)
        # Older releases have stat and its kin under other names, which their headers know.
        self.assertEqual({name for minor, name in called if int(minor) > 28 and name not in old
                          and not re.fullmatch("[fl]?stat(at)?(64)?", name)}, set())

    def test_releases_that_are_too_old_lead_to_conda_forge(self):
        (self.folder / "micromamba").symlink_to("/bin/false")
        # Each round adds a fault that is noticed before the earlier ones.
        self.add_program("cc", "echo 16")
        self.add_program("cmake", "echo cmake version 4.4.0")
        self.add_program("node", "echo v26.0.0")
        for program, says, words in (
                ("pkg-config", "6.11.4", "RocksDB 6.11.4"),
                ("node", "v20.20.2", "Node.js 20.20.2.*needs 26"),
                ("cmake", "cmake version 4.3.9", "CMake 4.3.9.*needs 4.4"),
                ("cc", "12", "GCC 12.*needs 16"), ("cc", "clang 19", "Clang 19.*needs 22"),
                ("cc", "", "no GCC")):
            self.add_program(program, f"echo {says}")
            self.assertRegex(self.fails("deploy/install-packages", "--or-fetch", "build", "test",
                                        PATH=f"{self.folder}:/usr/bin"),
                             f"(?s){words}.*micromamba could not install")

    def test_packaging_with_an_old_cmake_names_the_remedy_and_fetches_nothing(self):
        copy = self.folder / "copy"
        shutil.copytree(ROOT / "deploy", copy / "deploy")
        shutil.copy(ROOT / "CMakeLists.txt", copy)
        self.add_program("cmake", "echo cmake version 3.25.1")
        self.add_program("micromamba", "echo fetching; exit 1")
        said = self.fails(copy / "deploy/package", "--system-rocksdb",
                          PATH=f"{self.folder}:/usr/bin")
        self.assertRegex(said, "needs CMake 4.4, and the PATH has 3.25.1. deploy/fetch-compiler")
        self.assertNotIn("fetching", said)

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
