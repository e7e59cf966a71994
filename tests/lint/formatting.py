"""clang-format has nothing to change."""
import re
import shutil
import subprocess

from tree import CannotRun, DoesNotApply

AT_ONCE = 50
# Debian 12's. Each release of clang-format breaks some lines differently, and each of clang-tidy
# has other checks, so no source satisfies them all.
LLVM = "14"


def require_release(tool):
    if not shutil.which(tool):
        raise CannotRun(f"{tool} is missing")
    said = subprocess.run([tool, "--version"], capture_output=True, text=True, check=False).stdout
    if f"version {LLVM}." not in said:
        raise DoesNotApply(f"the sources follow {tool} {LLVM}, and this is another release")


def check(tree):
    require_release("clang-format")
    paths = tree.all_c()
    findings = {}
    for start in range(0, len(paths), AT_ONCE):
        run = subprocess.run(
            ["clang-format", "--style=file", "--dry-run", "-Werror", *paths[start:start + AT_ONCE]],
            cwd=tree.root, capture_output=True, text=True)
        if run.returncode == 0:
            continue
        for line in run.stderr.splitlines():
            match = re.match(r"^(\S+?):(\d+):\d+: error", line)
            if match:
                # One finding a file: run clang-format -i on it.
                findings.setdefault(match.group(1), match.group(2))
        if not findings:
            raise CannotRun(run.stderr.strip()[:400])
    return [f"{path}:{line}: clang-format -i {path}" for path, line in sorted(findings.items())]
