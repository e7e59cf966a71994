"""No new file imports a test file. What several tests need is in a module that is named after its
subject, where a newcomer finds it, and importing it adds no cases to another file's run."""
import re

import python_style
from tree import Tree, line_of

IMPORT = re.compile(r"^[ \t]*(?:from|import(?: [\w.]+,)*) (test_\w+)", re.MULTILINE)


def check(tree: Tree) -> list[str]:
    return [f"{path}:{line_of(tree.text(path), found.start())}: {found[1]} is a test file: move "
            "what both files need into a module that is named after its subject"
            for path in python_style.files(tree) for found in IMPORT.finditer(tree.text(path))]
