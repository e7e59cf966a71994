#!/usr/bin/env python3
# labels: integration night clock
"""The programs are cross-compiled for arm64, and do the main job and open the data of all releases
under qemu. That shows no faults of memory order: qemu keeps that of the machine below it."""
import os
import pathlib
import platform
import shlex
import shutil
import sys
import unittest

import other_systems
from cluster import BIN, ROOT
from first_release import PROGRAMS, call, compile_in

TRIPLET = "aarch64-linux-gnu"
FOLDER = BIN / "arm64"


def make_libraries() -> pathlib.Path:
    """Those of Debian 12 for arm64, only unpacked: this machine's packages stay as they are."""
    root, new = FOLDER / "root", FOLDER / "root.new"
    if root.exists():
        return root
    shutil.rmtree(new, ignore_errors=True)
    FOLDER.mkdir(exist_ok=True)
    wanted = [name for name in other_systems.packages_of("build") if name.endswith("-dev")]
    other_systems.make_system(new, "bookworm", "--variant=extract", "--architectures=arm64",
                              "--skip=check/qemu", f"--include={','.join(wanted)}")
    for link in [path for path in new.rglob("*.so*") if path.is_symlink()]:
        target = link.readlink()
        if target.is_absolute():  # it would lead to a file of this machine
            link.unlink()
            link.symlink_to(os.path.relpath(new / target.relative_to("/"), link.parent))
    return new.rename(root)


@unittest.skipIf(platform.machine() == "aarch64", "all other tests run on arm64 here")
class Arm64(unittest.TestCase):
    def test_under_qemu(self):
        other_systems.require(f"{TRIPLET}-gcc", "qemu-aarch64-static")
        root, build = make_libraries(), FOLDER / "build"
        libraries = f"{root}/usr/lib/{TRIPLET}:{root}/lib/{TRIPLET}"
        compile_in(build, ROOT, [
            "-DQUO_TESTS=OFF", "-DCMAKE_SYSTEM_NAME=Linux", "-DCMAKE_SYSTEM_PROCESSOR=aarch64",
            f"-DCMAKE_C_COMPILER={TRIPLET}-gcc", f"-DCMAKE_SYSROOT={root}",
            "-DCMAKE_FIND_ROOT_PATH_MODE_PROGRAM=NEVER", "-DCMAKE_COMPILE_WARNING_AS_ERROR=ON",
            f"-DCMAKE_EXE_LINKER_FLAGS=-Wl,-rpath-link,{libraries}"],
            PKG_CONFIG_SYSROOT_DIR=str(root),
            PKG_CONFIG_LIBDIR=f"{root}/usr/lib/{TRIPLET}/pkgconfig:{root}/usr/share/pkgconfig")
        for program in PROGRAMS:
            command = shlex.join(["qemu-aarch64-static", "-L", str(root), "-E",
                                  f"LD_LIBRARY_PATH={libraries}", str(build / program)])
            (FOLDER / program).write_text(f'#!/bin/sh\nexec {command} "$@"\n')
            (FOLDER / program).chmod(0o755)
        for test in ("test_main_job.py", "test_first_release.py"):
            print(test, call(sys.executable, pathlib.Path(__file__).with_name(test),
                             QUORATE_BIN=str(FOLDER), QUORATE_PATIENCE="4"))


if __name__ == "__main__":
    unittest.main()
