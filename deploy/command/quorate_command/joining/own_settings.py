"""Reads the operator's settings, and keeps the machines' identities in the access file."""
import hashlib
import json
import re
from typing import Dict, List, Optional

from quorate_command.cluster.client import Failure
from quorate_command.joining.cluster_file import ClusterFile, Keys

STRING = r'"(?:[^"\\]|\\.)*"'
RIGHTS = {"machine": 'write = "*"; watch = true; operate = true; grant = true;',
          "backup": 'read = "*"; watch = true;'}


def _blank_comments(text: str) -> str:
    return re.sub(rf"(?s)({STRING})|(?:#|//)[^\n]*|/\*.*?\*/",
                  lambda found: found[1] or " " * len(found[0]), text)


def parse(text: str) -> Dict[str, str]:
    """Returns the settings of a program by their dotted names. The program checks the syntax."""
    settings = {}
    groups: List[str] = []
    for name, value in re.findall(rf"(\w+)\s*[:=]\s*({STRING}|{{|\w+)|}}", _blank_comments(text)):
        if value == "{":
            groups.append(name)
        elif name:
            settings[".".join([*groups, name])] = value.strip('"')
        else:
            del groups[-1:]
    return settings


def hash_of(keys: Keys, name: str) -> str:
    return hashlib.sha256(keys.token(name).encode()).hexdigest()


def _find_identity(access: str, name: str) -> Optional[re.Match]:
    return re.search(rf'{{[^{{}}]*\bname\s*[:=]\s*"quorate-{name}"[^{{}}]*}}',
                     _blank_comments(access))


def without_machine_tokens(access: str) -> str:
    """Empties the lists of tokens that join maintains in an access file, if it does."""
    for name in RIGHTS if _find_identity(access, "machine") else ():
        if old := _find_identity(access, name):
            entry = re.sub(r'"[0-9a-f]{64}",?', "", old[0])
            access = access[:old.start()] + entry + access[old.end():]
    return access


def with_identities(access: str, file: ClusterFile) -> str:
    """Adds or updates two identities, and leaves the rest of an access file as it is. They carry
    the stamp, so that the proxies' files are equal only if their cluster files are."""
    access = access or "identities = (\n);\n"
    for name, rights in RIGHTS.items():
        hashes = [hash_of(keys, name) for keys in file.keys]
        entry = (f'{{ name = "quorate-{name}"; /* quorate join rewrites this: {file.stamp()} */\n'
                 f"    tokens = {json.dumps(hashes)};\n    {rights} }}")
        if old := _find_identity(access, name):
            access = access[:old.start()] + entry + access[old.end():]
        elif start := re.search(r"\bidentities\s*[:=]\s*\((?=\s*(\S))", _blank_comments(access)):
            comma = "" if start[1] == ")" else ","
            access = f"{access[:start.end()]}\n  {entry}{comma}{access[start.end():]}"
        else:
            raise Failure("the access file has no list of identities\n"
                          "  What to do: correct it, as deploy/docs/reference/access.md shows.")
    return access
