"""clang-tidy has nothing to say about new C files; .clang-tidy says what it looks for."""
import concurrent.futures
import json
import os
import re
import subprocess
import tempfile

from formatting import require_release
from new_files import new_files
from tree import CannotRun

# The analyzer follows the ways through a function until it has seen so many states. By default it
# takes six times as many, needs four times as long, and finds little more.
STATES_MAX = 40000

_FINDING = re.compile(r"^(?P<place>[^\s:]+:\d+):\d+: (warning|error): (?P<text>.*)$")


def check(tree):
    require_release("clang-tidy")
    if tree.build is None or not (tree.build / "compile_commands.json").exists():
        raise CannotRun("tidy needs --build, a configured build directory")
    commands = json.loads((tree.build / "compile_commands.json").read_text(encoding="utf-8"))
    # The product's files are compiled anew for tests, and clang-tidy looks at each compilation.
    first = {}
    for entry in commands:
        first.setdefault(os.path.join(entry["directory"], entry["file"]), entry)
    paths = [path for path in new_files(tree, (".c",)) if str(tree.root / path) in first]
    with tempfile.TemporaryDirectory(prefix="quorate-tidy-") as folder:
        with open(f"{folder}/compile_commands.json", "w", encoding="utf-8") as database:
            json.dump(list(first.values()), database)
        with concurrent.futures.ThreadPoolExecutor(os.cpu_count()) as pool:
            findings = list(pool.map(lambda path: _run(tree, folder, path), paths))
    return sorted({finding for found in findings for finding in found})


def _run(tree, database, path):
    limit = [] if tree.is_deep else [f"--extra-arg={word}" for word in (
        "-Xclang", "-analyzer-config", "-Xclang", f"max-nodes={STATES_MAX}")]
    run = subprocess.run(
        ["clang-tidy", "--quiet", "-p", database, "--extra-arg=-Wno-unknown-warning-option",
         "--extra-arg=-Wno-ignored-optimization-argument", *limit, path],
        cwd=tree.root, capture_output=True, text=True, check=False)
    findings = []
    for line in run.stdout.splitlines():
        match = _FINDING.match(line.replace(f"{tree.root}/", ""))
        if match:
            findings.append(f"{match.group('place')}: {match.group('text')}")
    if run.returncode != 0 and not findings:
        findings.append(f"{path}:1: clang-tidy failed: {run.stderr.strip()[-300:]}")
    return findings
