"""flake8 and mypy have nothing to say about new Python files. mypy judges functions with types."""
import shutil
import subprocess

from cache import cache_folder
from new_files import new_files
from tree import CannotRun

FLAKE8 = ["flake8", "--max-line-length=100", "--extend-ignore=E402,W503"]
MYPY = ["mypy", "--ignore-missing-imports", "--follow-imports=silent", "--no-error-summary",
        "--explicit-package-bases", "--scripts-are-modules"]


def check(tree):
    paths = new_files(tree, (".py",)) + [
        path for path in new_files(tree, ("",))
        if "." not in path.rsplit("/", 1)[-1] and "/corpus/" not in path
        and tree.text(path).startswith("#!/usr/bin/env python3")]
    # To the examples, quorate is the client library and not the command.
    groups = [[path for path in paths if path.startswith("api/examples/") == is_example]
              for is_example in (False, True)]
    findings = []
    # mypy knows files by their names and times, so each checkout has a cache of its own.
    cache = cache_folder("mypy") / str(tree.root).lstrip("/") if tree.build else "/dev/null"
    for command in (FLAKE8, [*MYPY, f"--cache-dir={cache}"]):
        if not shutil.which(command[0]):
            raise CannotRun(f"{command[0]} is missing")
        for some in filter(None, groups):
            run = subprocess.run(command + some, cwd=tree.root, capture_output=True, text=True,
                                 check=False)
            findings += [line for line in (run.stdout + run.stderr).splitlines() if line]
    return findings
