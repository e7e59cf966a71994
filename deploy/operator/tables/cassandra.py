"""Undoes the backslashes in the CSV of Cassandra's COPY TO.

cqlsh first escapes backslashes and control characters in each text. Its CSV writer then escapes
quotation marks, and since Python 3.10 also every backslash once more.
"""
import re
from typing import Iterable

ESCAPE = re.compile(r"\\(x[0-9a-f]{2}|[\\nrt])")
CHARACTERS = {"\\": "\\", "n": "\n", "r": "\r", "t": "\t"}
TWICE = re.compile(r'\\"|\\\\(\\\\|x[0-9a-f]{2}|[nrt])')


def is_escaped_twice(lines: Iterable[str]) -> bool:
    return not any("\\" in TWICE.sub("", line) for line in lines if "\\" in line)


def escape_again(line: str) -> str:
    """Makes a line that was escaped once into one that was escaped twice."""
    return ESCAPE.sub(lambda match: match[0].replace("\\", "\\\\"), line)


def unescape(cell: str) -> str:
    return ESCAPE.sub(lambda match: CHARACTERS.get(match[1]) or chr(int(match[1][1:], 16)), cell)
