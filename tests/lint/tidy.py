"""clang-tidy has nothing to say about new C files; .clang-tidy says what it looks for.

A file that was found clean is not looked at again until it changes, or a header of it, its options
or clang-tidy. An empty file in the cache is the note of that.

The static analyzer takes five times as long as all other checks together. So without --deep it gets
only the files whose own text has changed since the last release.
"""
import concurrent.futures
import contextlib
import functools
import hashlib
import json
import os
import pathlib
import re
import shlex
import subprocess
import tempfile
import time

from cache import cache_folder
from formatting import CLANG_TIDY, require
from new_files import changed_since_release, new_files
from tree import CannotRun

# The analyzer follows the ways through a function until it has seen so many states. By default it
# takes six times as many, needs four times as long, and finds little more.
STATES_MAX = 40000
# System headers depend on the last two, and tests are compiled without them.
COMPILER_OPTIONS = ["-Wno-unknown-warning-option", "-Wno-ignored-optimization-argument", "-O2",
                    "-D_FORTIFY_SOURCE=2"]
GCC_ONLY = " -fzero-init-padding-bits=unions"  # Clang refuses this option.
KEPT_SECONDS = 14 * 24 * 3600  # of a note that nobody uses

_FINDING = re.compile(r"^(?P<place>[^\s:]+:\d+):\d+: (warning|error): (?P<text>.*)$")


def check(tree):
    require(CLANG_TIDY)
    if tree.build is None or not (tree.build / "compile_commands.json").exists():
        raise CannotRun("tidy needs --build, a configured build directory")
    commands = json.loads((tree.build / "compile_commands.json").read_text(encoding="utf-8")
                          .replace(GCC_ONLY, ""))
    # A few files are compiled again for the simulator, and clang-tidy looks at each compilation.
    first = {}
    for entry in commands:
        first.setdefault(os.path.join(entry["directory"], entry["file"]), entry)
    paths = [path for path in new_files(tree, (".c",)) if str(tree.root / path) in first]
    changed = changed_since_release(tree)
    analysed = set(paths) if tree.is_deep or changed is None else changed
    with tempfile.TemporaryDirectory(prefix="quorate-tidy-") as folder:
        with open(f"{folder}/compile_commands.json", "w", encoding="utf-8") as database:
            json.dump(list(first.values()), database)
        with concurrent.futures.ThreadPoolExecutor(os.cpu_count()) as pool:
            findings = list(pool.map(lambda path: _run(tree, folder, path, path in analysed),
                                     paths))
    _drop_old_notes()
    return sorted({finding for found in findings for finding in found})


def _drop_old_notes():
    for note in cache_folder("tidy").glob("*"):
        with contextlib.suppress(OSError):
            if note.stat().st_mtime < time.time() - KEPT_SECONDS:
                note.unlink()


@functools.cache
def _version():
    return subprocess.run([CLANG_TIDY, "--version"], capture_output=True, text=True,
                          check=True).stdout


@functools.cache
def _entries(database):
    entries = json.loads(pathlib.Path(database, "compile_commands.json").read_bytes())
    return {os.path.join(entry["directory"], entry["file"]): entry for entry in entries}


def _note_of(tree, entry, options):
    """The file whose presence says that this was found clean; None if its headers are not known."""
    words = shlex.split(entry["command"])
    if "-o" in words:
        del words[words.index("-o"):words.index("-o") + 2]
    listed = subprocess.run([*words, "-M"], cwd=entry["directory"], capture_output=True, text=True,
                            check=False)
    if listed.returncode != 0:
        return None
    read = shlex.split(listed.stdout.replace("\\\n", " ").replace("'", "\\'"))[1:]
    names = repr([_version(), options, words, read])
    digest = hashlib.sha256(
        names.replace(str(tree.build), "BUILD").replace(str(tree.root), "ROOT").encode())
    for name in [tree.root / ".clang-tidy", *read]:
        digest.update(hashlib.sha256(pathlib.Path(entry["directory"], name).read_bytes()).digest())
    return cache_folder("tidy") / digest.hexdigest()


def _run(tree, database, path, is_analysed):
    limit = [] if tree.is_deep else ["-Xclang", "-analyzer-config", "-Xclang",
                                     f"max-nodes={STATES_MAX}"]
    options = [f"--extra-arg={word}" for word in COMPILER_OPTIONS + limit]
    options += [] if is_analysed else ["--checks=-clang-analyzer-*"]
    entry = _entries(database)[str(tree.root / path)]
    note = _note_of(tree, entry, options)
    findings = [] if note and note.exists() else _findings(tree, database, path, options)
    # A file that was edited meanwhile may not be the one that was found clean.
    if note and not findings and (note.exists() or note == _note_of(tree, entry, options)):
        with contextlib.suppress(OSError):  # without a cache it only takes longer
            note.parent.mkdir(parents=True, exist_ok=True)
            note.touch()
    return findings


def _findings(tree, database, path, options):
    run = subprocess.run([CLANG_TIDY, "--quiet", "-p", database, *options, path],
                         cwd=tree.root, capture_output=True, text=True, check=False)
    findings = []
    for line in run.stdout.splitlines():
        match = _FINDING.match(line.replace(f"{tree.root}/", ""))
        if match:
            findings.append(f"{match.group('place')}: {match.group('text')}")
    if run.returncode != 0 and not findings:
        findings.append(f"{path}:1: clang-tidy failed: {run.stderr.strip()[-300:]}")
    return findings
