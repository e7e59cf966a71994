"""Undoes the backslashes in the CSV of Cassandra's COPY TO.

cqlsh first escapes backslashes and control characters in each text. Its CSV writer then escapes
quotation marks, and since Python 3.10 also every backslash once more.
"""
import re
from typing import Iterable, Optional

from quorate_command.cluster.client import Failure, printable

ESCAPE = re.compile(r"\\(x[0-9a-f]{2}|[\\nrt])")
CHARACTERS = {"\\": "\\", "n": "\n", "r": "\r", "t": "\t"}
TWICE = re.compile(r'\\"|\\\\(\\\\|x[0-9a-f]{2}|[nrt])')
SAMPLE = re.compile(r'[^,"\\]{0,20}\\\\[^,"\r\n]{0,30}')
NAMES = {"\n": "<line break>", "\r": "<carriage return>", "\t": "<tab>"}


def is_escaped_once(lines: Iterable[str], where: str, said: Optional[str]) -> bool:
    """`said` is the user's answer. Raises Failure if the file contradicts it, or if there is none
    and the two readings give different texts."""
    doubt = None
    for number, line in enumerate(lines, 1):
        if "\\" in TWICE.sub("", line):
            if said == "twice":
                raise Failure(f"{where}, line {number}: a backslash is escaped only once\n"
                              "  What to do: leave out --backslashes.")
            return True
        if not doubt and "\\\\" in line and (found := SAMPLE.search(line)):
            doubt = number, unescape(found[0])
    if doubt and not said:
        number, once = doubt
        twice = re.sub("[\0-\x1f]", lambda match: NAMES.get(match[0], "<control character>"),
                       unescape(once))
        raise Failure(
            f"{where}, line {number}: the file does not say how often its backslashes are escaped\n"
            "  What to do: add the option for the Python that ran cqlsh, or whose text is right.\n"
            f"    --backslashes once   (up to 3.9)    {printable(once)}\n"
            f"    --backslashes twice  (from 3.10 on) {printable(twice)}")
    return said == "once"


def escape_again(line: str) -> str:
    """Makes a line that was escaped once into one that was escaped twice."""
    return ESCAPE.sub(lambda match: match[0].replace("\\", "\\\\"), line)


def unescape(cell: str) -> str:
    return ESCAPE.sub(lambda match: CHARACTERS.get(match[1]) or chr(int(match[1][1:], 16)), cell)
