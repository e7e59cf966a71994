#!/usr/bin/env python3
# labels: integration night clock
"""The RocksDB that releases are built with (deploy/fetch-rocksdb) passes the suites of the engine
and opens the data of all releases. What it has stored, the RocksDB of this system opens as well."""
import pathlib
import re
import shutil
import tempfile
import unittest

from cluster import BIN, ROOT
from releases import PROGRAMS, call, compile_in
from stores import stored_data

SUITES = r"conformance\.\w+|unit\.engine\.[\w.]+"
WHOLE_PROGRAMS = r"integration\.(stored_data|main_job|damage|archive)"
BUILD = BIN / "released-rocksdb"


def setUpModule():
    if not shutil.which("micromamba"):
        raise unittest.SkipTest("micromamba is not installed, so conda-forge's RocksDB is not here")
    prefix = call(ROOT / "deploy" / "fetch-rocksdb", BIN.parent).strip()
    options = ["-Wno-author", "-DQUO_TESTPOINTS=ON", f"-DCMAKE_PREFIX_PATH={prefix}"]
    compile_in(BUILD, ROOT, options, (*PROGRAMS, "test-clock"))
    suites = re.findall(rf"(?m)#\d+: ({SUITES})$", call("ctest", "--test-dir", BUILD, "-N"))
    assert suites
    call("ninja", "-C", BUILD, *suites)
    assert f"{prefix}/lib/librocksdb" in call("ldd", BUILD / "quorate-node")


class Suites(unittest.TestCase):
    def test_all_that_meet_the_engine(self):
        print(call("ctest", "--test-dir", BUILD, "--output-on-failure", "--no-tests=error",
                   "-R", r"^(conformance\.|unit\.engine\.)|" + WHOLE_PROGRAMS + "$"))


class WayBack(stored_data.Growth):
    def get_archive(self):
        archive = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()), "data.tar.xz")
        self.make(archive, BUILD)
        return archive


if __name__ == "__main__":
    unittest.main()
