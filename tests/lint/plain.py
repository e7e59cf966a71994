"""New C files speak plainly: comments name who does something, and functions say to what they do
it. Lines that were only moved into a new file may stay as they are."""
import re
import subprocess

from new_files import new_files
from tree import line_of

# Files and lines that came later are held to this.
SINCE = "2dae8a6"
WORDS = {
    "whoever": "say which program, part or person",
    "likewise": "say what holds here, too",
}
WORD = re.compile(r"\b(" + "|".join(WORDS) + r")\b", re.IGNORECASE)
# A definition: its name stands on a line that is not indented, and no semicolon ends it.
FUNCTION = re.compile(r"^(?=[a-z])[\w *]*?\b(?:quo_)?(\w+)\((?![^;{]*;)", re.MULTILINE)
# After a verb they name no object either: go_on, give_up.
PARTICLES = {"on", "off", "up", "down", "in", "out", "over", "back", "away", "along", "again"}
NO_VERBS = {"on", "is", "was", "has"}  # on_up, is_down
# Other programs call them by these names.
GIVEN = {"main", "setup", "teardown", "fallocate", "flock", "fstatvfs", "ftruncate", "kill",
         "pwrite", "pwritev", "rename", "renameat"}


def check(tree):
    findings = []
    for path in new_files(tree, (".c", ".h"), SINCE):
        findings += _words(tree, path) + _names(tree, path)
    old = _old_lines(tree, {line for _, _, line, _ in findings})
    return [f"{path}:{number}: {what}" for path, number, line, what in findings if line not in old]


def _words(tree, path):
    text = tree.comments(path)
    return [_finding(tree, path, line_of(text, match.start()),
                     f'"{match.group(1)}": {WORDS[match.group(1).lower()]}')
            for match in WORD.finditer(text)]


def _names(tree, path):
    code = tree.code(path)
    return [_finding(tree, path, line_of(code, match.start()),
                     f"{match.group(1)}(): say what it is done to, as in scan_fail")
            for match in FUNCTION.finditer(code) if _is_bare(match.group(1))]


def _is_bare(name):
    verb, *others = name.split("_")
    return name not in GIVEN and (not others or (
        len(others) == 1 and others[0] in PARTICLES and verb not in NO_VERBS))


def _finding(tree, path, number, what):
    return path, number, tree.text(path).split("\n")[number - 1].strip(), what


def _old_lines(tree, lines):
    """Those of the lines that some C file had before."""
    if not lines:
        return set()
    run = subprocess.run(["git", "grep", "-h", "-F", "-f", "-", SINCE, "--", "*.c", "*.h"],
                         input="\n".join(lines), cwd=tree.root, capture_output=True, text=True,
                         check=False)
    return {line.strip() for line in run.stdout.splitlines()}
