"""Files that came after the first release. Only they are held to the linters that came with them:
a pass over all older files would change much and mend little."""
import re
import subprocess

from tree import NoHistory

FIRST_RELEASE = "ad14f02"
# Git does not recognise a file that was moved after half of it had changed. Each pair is a pattern
# for the beginning of today's paths, and the folder that the first release had in its place.
MOVED = (("api/shared/records/", "api/version/"), ("api/shared/", "api/"),
         (r"tests/integration/suites/\w+/", "tests/integration/"),
         ("tests/unit/(http/syntax|text)/", "tests/unit/http/"),
         ("tests/unit/server/background/", "tests/unit/server/"))


def new_files(tree, suffixes):
    """Relative paths with one of the suffixes that the first release had under no name, sorted."""
    run = subprocess.run(
        ["git", "diff", "--name-only", "--diff-filter=A", "--find-renames", FIRST_RELEASE, "--"],
        cwd=tree.root, capture_output=True, text=True, check=False)
    if run.returncode != 0:
        raise NoHistory(f"git does not know {FIRST_RELEASE}, after which files are new: fetch the "
                        f"whole history (git fetch --unshallow)")
    first = set(subprocess.check_output(["git", "ls-tree", "-r", "--name-only", FIRST_RELEASE],
                                        cwd=tree.root, text=True).splitlines())
    return sorted(path for path in run.stdout.splitlines()
                  if path.endswith(suffixes) and (tree.root / path).is_file()
                  and first.isdisjoint(re.sub(f"^{now}", then, path) for now, then in MOVED))


def changed_since_release(tree):
    """The paths whose text differs from that in the last release; None if that is not known."""
    table = tree.root / "tests/integration/releases.py"
    commits = re.findall(r'^    "[\w.-]+": "(\w+)",$', table.read_text(encoding="utf-8"),
                         re.MULTILINE) if table.exists() else []
    if not commits:
        return None
    run = subprocess.run(["git", "diff", "--name-only", commits[-1], "--"], cwd=tree.root,
                         capture_output=True, text=True, check=False)
    return set(run.stdout.splitlines()) if run.returncode == 0 else None
