"""Pages begin with a title and a sentence that says what they are for, and an index lists them."""
import posixpath
import re

from links import LINK

INDEXES = {"api/docs": "api/docs/README.md", "deploy/docs": "api/docs/README.md",
           "api/docs/reference": "api/docs/README.md",
           "deploy/docs/reference": "api/docs/README.md",
           "api/protocol": "api/protocol/README.md"}


def check(tree):
    findings = []
    for path in tree.files({".md"}):
        text = tree.text(path)
        if not re.match(r"# .+\n\n[\w`*\[]", text):
            findings.append(f"{path}:1: begin with a title, and a sentence on what the page is for")
        index = INDEXES.get(posixpath.dirname(path), path)
        if index != path and path not in _linked_from(tree, index):
            findings.append(f"{path}:1: {index} has no link to this page")
    return findings


def _linked_from(tree, index):
    folder = posixpath.dirname(index)
    return {posixpath.normpath(posixpath.join(folder, target.partition("#")[0]))
            for target in LINK.findall(tree.text(index))}
