"""log.md lists every event that the programs log, with its levels, and no other."""
import re

from tree import line_of

LIST = "deploy/docs/reference/log.md"
NAME = r"[a-z]+\.[a-z_]+"
ROW = re.compile(rf"^\| `({NAME})` \| ([a-z, ]+) \|", re.MULTILINE)
TEXT = re.compile(rf'"({NAME})"')
SETTING = re.compile(rf'^QUO_\w+\(\s*\w+, "({NAME})"', re.MULTILINE)
# Up to the event, if the call itself names one.
CALL = re.compile(rf'\bquo_log\(([^;"]*)"({NAME})"')

UNKNOWN = "?"  # the level, where a function logs what its callers name


def check(tree):
    logged = _logged(tree)
    if not logged and not (tree.root / LIST).exists():
        return []
    text = tree.text(LIST) if (tree.root / LIST).exists() else ""
    rows = {row.group(1): (line_of(text, row.start()), set(row.group(2).split(", ")))
            for row in ROW.finditer(text)}
    findings = [f"{place}: {LIST} does not list the event {event}"
                for event, (place, _) in logged.items() if event not in rows]
    for event, (number, levels) in rows.items():
        if event not in logged:
            findings.append(f"{LIST}:{number}: no program logs {event}")
        elif not _agree(logged[event][1], levels):
            findings.append(f"{LIST}:{number}: {event} is logged at level "
                            f"{', '.join(sorted(logged[event][1]))}")
    if list(rows) != sorted(rows):
        findings.append(f"{LIST}:1: the events are not in the order of their names")
    return findings


def _agree(logged, listed):
    return logged - {UNKNOWN} <= listed if UNKNOWN in logged else logged == listed


def _logged(tree):
    """By event: a place, and the levels that stand beside its name. Some functions log what their
    callers name: so every text that looks like an event is one, unless it is a setting."""
    settings = {name for path in tree.files({".def"}) for name in SETTING.findall(tree.text(path))}
    found = {}
    for path in tree.sources():
        text, code = tree.text(path), tree.code(path)
        calls = {call.start(2): call.group(1) for call in CALL.finditer(text)}
        for match in TEXT.finditer(text):
            is_comment = code[match.start()] != '"'
            if is_comment or (match.group(1) in settings and match.start(1) not in calls):
                continue
            _, levels = found.setdefault(
                match.group(1), (f"{path}:{line_of(text, match.start())}", set()))
            levels.update(level.lower() for level in
                          re.findall(r"QUO_LOG_([A-Z]+)", calls.get(match.start(1), "")))
            if match.start(1) not in calls:
                levels.add(UNKNOWN)
    return found
