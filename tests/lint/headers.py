"""Every header compiles alone, with all warnings. One compiler is enough for that: both compile
what includes them."""
import concurrent.futures
import os
import shutil
import subprocess

from tree import CODE, CannotRun

COMPILER = "gcc"
PACKAGES = ("libh2o-evloop", "openssl", "rocksdb", "yajl", "libconfig", "libcurl")
FLAGS = ["-std=gnu23", "-fsyntax-only", "-D_GNU_SOURCE", "-DH2O_USE_LIBUV=0", "-Iinclude", "-I.",
         "-Wall", "-Wextra", "-Wpedantic", "-Werror", "-Wshadow", "-Wstrict-prototypes",
         "-Wmissing-prototypes", "-Wundef", "-Wdouble-promotion", "-Wold-style-definition",
         '-DQUO_SOURCE_DIR="."', '-DQUO_BINARY_DIR="build"']


def check(tree):
    if not shutil.which(COMPILER):
        raise CannotRun(f"{COMPILER} is missing")
    flags = FLAGS + _package_flags()
    with concurrent.futures.ThreadPoolExecutor(os.cpu_count()) as pool:
        results = pool.map(lambda path: _compile(tree, flags, path),
                           tree.files({".h"}, CODE + ("tests",)))
        return [finding for finding in results if finding]


def _package_flags():
    flags = []
    for package in PACKAGES:
        run = subprocess.run(["pkg-config", "--cflags", package], capture_output=True, text=True)
        flags += run.stdout.split() if run.returncode == 0 else []
    return flags


def _compile(tree, flags, path):
    # Included from a file of its own: compiled as the main file, "pragma once" and unused statics
    # would be judged differently.
    source = f'#include "{path}"\nextern int quo_alone;\n'
    run = subprocess.run([COMPILER, *flags, "-x", "c", "-"], cwd=tree.root, input=source,
                         capture_output=True, text=True)
    if run.returncode == 0:
        return None
    first = next((line for line in run.stderr.splitlines() if "error" in line), run.stderr[:200])
    return f"{path}:1: {first.strip()}"
