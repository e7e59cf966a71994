#!/usr/bin/env python3
# labels: integration night clock
"""The programs are cross-compiled for arm64, and under qemu do the main job, serve every route and
open the data of all releases. That shows no faults of memory order: qemu keeps that of the machine
below it."""
import errno
import os
import pathlib
import platform
import shlex
import shutil
import sys
import tempfile
import unittest

from cluster import BIN, ROOT
from hosts import other_systems
from releases import PROGRAMS, call, compile_in

TRIPLET = "aarch64-linux-gnu"
CLANG = ["clang-22", f"--target={TRIPLET}"]  # Debian's GCC for arm64 is too old.
FOLDER = BIN / "arm64"
PRINT_SIZES = """#include <stdio.h>
#include "proxy/http/pages/files.h"
int main(void) { printf("%zu %zu", quo_index_page_html().len, quo_openapi_document().len); }
"""
TIMED_WAIT = """#include <pthread.h>
#include <stdio.h>
int main(void) {
    static pthread_cond_t never = PTHREAD_COND_INITIALIZER;
    static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
    pthread_mutex_lock(&lock);
    printf("%d", pthread_cond_timedwait(&never, &lock, &(struct timespec){1, 0}));
}
"""


def make_libraries() -> pathlib.Path:
    """Those of Debian 12 for arm64, only unpacked: this machine's packages stay as they are."""
    root, new = FOLDER / "root", FOLDER / "root.new"
    if root.exists():
        return root
    shutil.rmtree(new, ignore_errors=True)
    FOLDER.mkdir(exist_ok=True)
    wanted = [name for name in other_systems.packages_of("build") if name.endswith("-dev")]
    wanted.append("libgcc-12-dev")  # Clang links its start files and libgcc.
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
        other_systems.require(CLANG[0], "qemu-aarch64-static")
        root, build = make_libraries(), FOLDER / "build"
        libraries = f"{root}/usr/lib/{TRIPLET}:{root}/lib/{TRIPLET}"
        compile_in(build, ROOT, [
            "-DQUO_TESTS=OFF", "-DCMAKE_SYSTEM_NAME=Linux", "-DCMAKE_SYSTEM_PROCESSOR=aarch64",
            f"-DCMAKE_C_COMPILER={';'.join(CLANG)}", f"-DCMAKE_SYSROOT={root}",
            "-DCMAKE_FIND_ROOT_PATH_MODE_PROGRAM=NEVER", "-DCMAKE_COMPILE_WARNING_AS_ERROR=ON",
            "-DCMAKE_EXE_LINKER_FLAGS=-fuse-ld=lld"],
            PKG_CONFIG_SYSROOT_DIR=str(root),
            PKG_CONFIG_LIBDIR=f"{root}/usr/lib/{TRIPLET}/pkgconfig:{root}/usr/share/pkgconfig")
        for program in PROGRAMS:
            command = shlex.join(["qemu-aarch64-static", "-L", str(root), "-E",
                                  f"LD_LIBRARY_PATH={libraries}", str(build / program)])
            (FOLDER / program).write_text(f'#!/bin/sh\nexec {command} "$@"\n')
            (FOLDER / program).chmod(0o755)
        for test, *cases in (["api/test_main_job.py"], ["copies/test_stored_data.py"],
                             ["cluster/test_access.py", "Rights.test_every_operation"]):
            print(test, call(sys.executable, pathlib.Path(__file__).parents[1] / test, *cases,
                             QUORATE_BIN=str(FOLDER), QUORATE_PATIENCE="4"))

    def run_program(self, source, *files):
        """Compiles it with the optimisation of a release, and returns what it prints."""
        other_systems.require(CLANG[0], "qemu-aarch64-static")
        cc = [*CLANG, "-std=gnu23", "-fuse-ld=lld", "-O3", "-fPIC", "-D_GNU_SOURCE", f"-I{ROOT}",
              f"-I{ROOT}/include"]
        with tempfile.TemporaryDirectory() as folder:
            pathlib.Path(folder, "main.c").write_text(source)
            call(*cc, "-shared", "-o", f"{folder}/clock.so", ROOT / "tests/support/clock.c")
            call(*cc, "-ffunction-sections", "-Wl,--gc-sections", "-o", f"{folder}/main",
                 f"{folder}/main.c", *files)
            return call("qemu-aarch64-static", "-L", f"/usr/{TRIPLET}", "-E",
                        f"LD_PRELOAD={folder}/clock.so", f"{folder}/main")

    def test_the_embedded_files_are_whole(self):
        pages = ROOT / "proxy/http/pages"
        printed = self.run_program(PRINT_SIZES, pages / "files.c")
        self.assertEqual(list(map(int, printed.split())),
                         [sum(part.stat().st_size for part in pages.glob("browser/*")),
                          (ROOT / "api/http/openapi.yaml").stat().st_size])

    def test_the_clock_of_tests_lets_a_wait_time_out(self):
        self.assertEqual(int(self.run_program(TIMED_WAIT)), errno.ETIMEDOUT)


if __name__ == "__main__":
    unittest.main()
