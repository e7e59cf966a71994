"""Checks batch lines as a proxy would, so that a file can be refused before anything is sent.

The proxy has the last word: it also knows the data, and which levels go with which numbers.
"""
import datetime
import re
from typing import Any, Callable, Dict, Iterable, Optional, Tuple

from quorate_command.cluster.client import Failure, printable
from quorate_command.cluster.wire import VALUE_MAX, dump
from quorate_command.tables.lines import Item, body_of, key_of

KEY_MAX, NAME_MAX = 4096, 1024  # bytes
ELEMENTS_MAX, ELEMENT_MAX = 256, 1024
AMOUNT_MAX = (1 << 63) - 1
TTL_MAX_DAYS = 3653
UNITS = {"": 1, "ms": 1, "s": 1000, "m": 60_000, "h": 3_600_000, "d": 86_400_000}
MOMENT = re.compile(r"([0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9]{2}:[0-9]{2}:[0-9]{2})(\.[0-9]+)?"
                    r"(Z|[-+][0-9]{2}:[0-9]{2})", re.I)
MEDIA_TYPE = re.compile(rb"[^\0-\x08\n-\x1f\x7f]{0,255}")
KEEP_MAX = 10_000  # entries
COLLECTIONS = ("append", "add-elements", "remove-elements", "delete-entry", "delete-timeline",
               "delete-set")
CONDITIONS = ("if-match", "if-none-match")
CONDITIONAL = ("cas", "mixed")  # These kinds of namespace take conditions.
LIFETIMES = ("ttl", "expires")
Test = Callable[[Any], object]


def _word(pattern: str) -> Test:
    """Returns a test for a parameter, which may be a string, a number, true or false."""
    return lambda value: isinstance(value, (str, int)) and re.fullmatch(
        pattern, value if isinstance(value, str) else str(int(value)))


def _text(pattern: str) -> Test:
    compiled = re.compile(pattern, re.S)
    return lambda value: isinstance(value, str) and compiled.fullmatch(value)


def _duration(units: str, most_ms: int) -> Test:
    def test(value: Any) -> object:
        match = re.fullmatch(f"([0-9]{{1,20}})({units})", str(value))
        return match and 0 < int(match[1]) * UNITS[match[2]] <= most_ms
    return test


def _is_amount(value: Any) -> object:
    return re.fullmatch("-?[0-9]{1,19}", str(value)) and -AMOUNT_MAX - 1 <= int(value) <= AMOUNT_MAX


def _is_moment(value: str) -> object:
    match = MOMENT.fullmatch(value)
    try:
        days = (datetime.datetime.fromisoformat(match[1] if match else "")
                - datetime.datetime.now()).days
    except ValueError:
        return False
    return days <= TTL_MAX_DAYS


def _are_elements(value: Any) -> object:
    return isinstance(value, list) and 0 < len(value) <= ELEMENTS_MAX and all(
        isinstance(one, str) and 0 < len(one.encode()) <= ELEMENT_MAX for one in value)


AMOUNT = (_is_amount, "a whole number of 64 bits")
COUNT = (_word("0*[1-7]"), "a number of replicas")
WAIT = (_duration("|ms|s", 60_000), "a duration of up to 60s, such as 250ms")
# Each member of a line has a test for its value, and a description for the error message. Members
# with None are checked in lines.py.
MEMBERS: Dict[str, Optional[Tuple[Test, str]]] = {
    **dict.fromkeys(("op", "ns", "key", "key-base64", "value", "base64")),
    "by": AMOUNT, "min": AMOUNT, "max": AMOUNT, "numbers": (_text("text"), '"text"'),
    "elements": (_are_elements, f"a list of 1 to {ELEMENTS_MAX} texts of 1 to {ELEMENT_MAX} bytes"),
    "ttl": (lambda ttl: ttl == "none" or _duration("ms|s|m|h|d", TTL_MAX_DAYS * UNITS["d"])(ttl),
            f"a duration of up to {TTL_MAX_DAYS}d, such as 30s or 12h"),
    "expires": (_is_moment,
                "a moment within ten years, with its zone, such as 2026-12-18T19:00:09Z"),
    "level": (_text("eventual|session|quorum|strong|all"),
              "eventual, session, quorum, strong or all"),
    "else": (_text("eventual|session"), "eventual or session"),
    "r": COUNT, "w": COUNT, "dw": (_word("0*[0-7]"), COUNT[1]), "sloppy": (_word("[01]"), "1 or 0"),
    "timeout": WAIT, "within": WAIT,
    "max-stale": (_duration("|ms|s|m|h|d", 1 << 32), "a duration such as 500ms"),
    "content-type": (lambda text: MEDIA_TYPE.fullmatch(text.encode()),
                     "a media type of up to 255 bytes"),
    "if-match": (_text(r'[ \t,]*(\*[ \t,]*|((W/)?"[^"]*"([ \t,]+|$))+)'),
                 "an ETag with its own quotation marks, or *"),
    "if-none-match": (_text(r"\*"), "*"),
    "idempotency-key": (_text("[ -~]{1,255}"), "1 to 255 printable ASCII characters"),
    "keep": (lambda value: _word("[0-9]{1,9}")(value) and int(value) <= KEEP_MAX,
             f"a number of entries up to {KEEP_MAX}"),
    **dict.fromkeys(("before", "id"), (_text("[0-9a-f]{32}([0-9a-f]{32})?"), "the id of an entry")),
    "prefer": (_text(".*"), "a text"), "session-token": (_text(".*"), "a text"),
}
# Members that only some operations have.
OWNERS = {**dict.fromkeys(("value", "base64"), ("put", "patch", "append")),
          **dict.fromkeys(LIFETIMES, ("put", "patch", "append", "add")),
          **dict.fromkeys(("by", "min", "max", "numbers"), ("add",)),
          **dict.fromkeys(CONDITIONS, ("put", "patch", "delete", "add")),
          "idempotency-key": ("put", "patch", "delete", "add", "append"),
          "elements": ("add-elements", "remove-elements"), "id": ("append", "delete-entry"),
          **dict.fromkeys(("keep", "before"), ("delete-timeline",))}
NEEDS = {"add": "by", "add-elements": "elements", "remove-elements": "elements",
         "delete-entry": "id"}
RIVALS = (("key", "key-base64"), ("value", "base64"), LIFETIMES, ("keep", "before"), CONDITIONS)


def find_fault(item: Item) -> str:
    """Returns why every cluster would refuse the line, or "" if it may be accepted. A file
    may not have the nulls and empty lists that generated clients send for unset members."""
    op = item["op"]
    for name, value in item.items():
        if name not in MEMBERS or op not in OWNERS.get(name, (op,)):
            return f"{op} has no member {dump(name)}"
        rule = MEMBERS[name]
        is_ignored = name == "content-type" and op not in OWNERS["value"] and isinstance(value, str)
        if rule and not is_ignored and not rule[0](value):
            return f'"{name}" is {dump(value)[:60]}, and should be {rule[1]}'
    if op in ("patch", "add") and item.get("ttl") == "none":
        return f'{op} takes no "ttl" of none; leave it out'
    if op in NEEDS and NEEDS[op] not in item:
        return f'{op} needs the member "{NEEDS[op]}"'
    for one, other in RIVALS:
        if other in item and one in item:
            return f'it has both "{one}" and "{other}"; leave one of them out'
    if "min" in item and "max" in item and int(item["min"]) > int(item["max"]):
        return '"min" is above "max"'
    most = NAME_MAX if op in COLLECTIONS else KEY_MAX
    return f"its key is longer than {most} bytes" if len(key_of(item)) > most else ""


def find_kinds(item: Item) -> Tuple[str, ...]:
    """Returns the kinds of namespace that accept the line, or () if all do."""
    op = item["op"]
    if op in COLLECTIONS:
        return ("crdt",)
    by_consensus = ("min", "max", *CONDITIONS, *(LIFETIMES if op == "add" else ()))
    if op == "patch" or not item.keys().isdisjoint(by_consensus):
        return "cas", "mixed"
    is_counter = op in ("add", "delete-counter")
    if is_counter and len(key_of(item)) <= NAME_MAX:
        return "cas", "mixed", "crdt"
    return ("cas", "mixed") if is_counter or "idempotency-key" in item else ()


class Demands:
    """A file's demands on a namespace. Raises Failure if no namespace would accept some line.
    `inspect` gets each valid line, and may raise Failure too."""

    def __init__(self, items: Iterable[Item], where: str,
                 inspect: Callable[[Item], object] = lambda _: None) -> None:
        self.where, self.lines = where, 0
        # Each maps to the first line that needs one of these kinds.
        self._kinds: Dict[Tuple[str, ...], int] = {}
        self._largest = (0, 0)  # the size of the largest value, and its line
        for item in items:
            size = len(body_of(item))
            try:
                fault = find_fault(item)
            except UnicodeEncodeError:
                fault = "it has an unpaired surrogate"
            if size > VALUE_MAX:
                fault = f"its value is longer than {VALUE_MAX} bytes"
            if fault:
                raise Failure(f"{where}, line {item.line}: {printable(fault)}")
            inspect(item)
            self.lines += 1
            self._kinds.setdefault(find_kinds(item), item.line)
            if size > self._largest[0]:
                self._largest = size, item.line

    def check(self, namespace: Dict[str, Any]) -> None:
        name = namespace["name"]
        for kinds, line in self._kinds.items():
            if kinds and namespace["kind"] not in kinds:
                raise Failure(f"{self.where}, line {line}: this write needs a namespace of kind "
                              f"{' or '.join(kinds)}, and {name} is of kind {namespace['kind']}\n"
                              "  What to do: import the file into such a namespace, or remove the "
                              "line.\n"
                              "  Nothing was written.")
        size, line = self._largest
        if size > namespace["value_max"]:
            raise Failure(f"{self.where}, line {line}: the value has {size} bytes, and {name} "
                          f"takes up to {namespace['value_max']}\n  What to do: shorten it, or "
                          f"allow more: quorate namespace set {name} --value-max {size}\n"
                          "  Nothing was written.")
