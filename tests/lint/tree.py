"""The source tree as the checks see it."""
import os
import pathlib
import re

CODE = ("include", "api", "proxy", "storage-node")
SKIPPED_FOLDERS = {".git", "build", "__pycache__", "corpus"}


class CannotRun(Exception):
    """Something the check needs is missing; that must not pass for clean."""


class DoesNotApply(CannotRun):
    """The check has no meaning here, and is skipped."""


class NoHistory(DoesNotApply):
    """These sources do not tell which files are new: they are an export, or a shallow clone."""


class Tree:
    """Files below `root`, named by their path relative to it. `build` may be None. With `is_deep`,
    checks take the time that they can use."""

    def __init__(self, root, build=None, is_deep=False):
        self.root = pathlib.Path(root)
        self.build = pathlib.Path(build) if build else None
        self.is_deep = is_deep
        self._text = {}

    def files(self, suffixes, under=("",)):
        """Relative paths with one of the suffixes, below one of the folders, sorted."""
        found = []
        for folder in under:
            for at, names, files in os.walk(self.root / folder):
                names[:] = [n for n in names if n not in SKIPPED_FOLDERS]
                for name in files:
                    path = pathlib.Path(at, name)
                    if path.suffix in suffixes and not path.is_symlink():
                        found.append(path.relative_to(self.root).as_posix())
        return sorted(set(found))

    def sources(self):
        """The C files of the programs. The examples are for users, and have other rules."""
        return [path for path in self.files({".c", ".h"}, CODE)
                if not path.startswith("api/examples/")]

    def all_c(self):
        """The C files of programs and tests."""
        return sorted(self.sources() + self.files({".c", ".h"}, ("tests",)))

    def text(self, path):
        if path not in self._text:
            self._text[path] = (self.root / path).read_text(encoding="utf-8", errors="replace")
        return self._text[path]

    def code(self, path):
        """The text with comments and the inside of literals blanked; lines stay where they are."""
        return blank(self.text(path))

    def comments(self, path):
        """The text with everything but comments blanked; lines stay where they are."""
        text = self.text(path)
        kept, end = [], 0
        for match in _TOKEN.finditer(text):
            if match.group(0)[0] == "/":
                kept += [_spaces(text[end:match.start()]), match.group(0)]
                end = match.end()
        return "".join(kept) + _spaces(text[end:])

    def includes(self, path):
        """(line number, form, name) of every include; form is '"' or '<'."""
        found = []
        for number, line in enumerate(self.text(path).split("\n"), 1):
            match = re.match(r'\s*#\s*include\s*(["<])([^">]+)[">]', line)
            if match:
                found.append((number, match.group(1), match.group(2)))
        return found


_TOKEN = re.compile(
    r"""//[^\n]*|/\*.*?\*/|"(?:\\.|[^"\\\n])*"|'(?:\\.|[^'\\\n])*'""", re.DOTALL)


def _spaces(text):
    return re.sub(r"[^\n]", " ", text)


def blank(text):
    """Replaces comments and what stands between quotes by spaces, keeping newlines."""

    def replace(match):
        token = match.group(0)
        if token[0] in "\"'":
            return token[0] + " " * (len(token) - 2) + token[0]
        return _spaces(token)

    return _TOKEN.sub(replace, text)


def line_of(text, offset):
    return text.count("\n", 0, offset) + 1
