"""Pages are short, begin with a title and a sentence that says what they are for, and are listed in
an index."""
import posixpath
import re

from links import LINK

WORDS_MAX = 3000
# Its tables of results are looked up, not read.
BENCHMARK = "tests/bench/README.md"
# This page is made from the help texts, and grows with the commands.
COMMANDS = "deploy/docs/command.md"
INDEXES = {"api/docs": "api/docs/README.md", "deploy/docs": "api/docs/README.md",
           "api/protocol": "api/protocol/README.md"}


def check(tree):
    findings = []
    for path in tree.files({".md"}):
        text = tree.text(path)
        words = len((re.sub(r"(?m)^\|.*", "", text) if path == BENCHMARK else text).split())
        if words > WORDS_MAX and path != COMMANDS:
            findings.append(f"{path}:1: has {words} words, more than {WORDS_MAX}: shorten it, or "
                            "give one of its topics a page of its own")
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
