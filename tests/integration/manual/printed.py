"""Commands in documents, and whether what a run prints is what the document shows.

What has to differ from run to run (ids, times, versions, tokens) is compared by its form, and lists
of nodes may have any order. Receipts also say how quick each replica was: there the numbers have to
fit together instead.
"""
import difflib
import re

FORMS = (
    (re.compile(r"\b[0-9a-f]{64}\b"), "<entry>"),
    (re.compile(r"\b[0-9a-f]{48}\b"), "<operation>"),
    (re.compile(r"\b[0-9a-f]{32}\b"), "<version>"),
    (re.compile(r"\b[0-9a-f]{16}\b"), "<id>"),
    # Known once the partition's deletes were collected, some minutes after the start.
    (re.compile(r'"complete-before":(null|"<version>")'), '"complete-before":<version or null>'),
    (re.compile(r'"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z"'), '"<time>"'),
    (re.compile(r"(?im)^(date|server-timing|session-token): .*$"), r"\1: <>"),
    (re.compile(r'"cursor":"[\w-]+"'), '"cursor":"<>"'),
    (re.compile(r'"quorate-ttl":"[\d.]+"'), '"quorate-ttl":"<>"'),
    (re.compile(r"\bpid \d+ *"), "pid <> "),
    (re.compile(r"127\.0\.0\.1:\d+"), "127.0.0.1:<port>"),
)
NAMES = re.compile(r"\bnode-\d(?:, node-\d)+")
RECEIPT = re.compile(r"(?:level=\w+, )?asked=\w+, n=\d.*?replicas=\([^)]*\)")
# Members that say who was quick, not what was done.
SPEED = ("replies", "acks", "disk", "rtt", "hedges", "repaired", "replicas")
STATUS = re.compile(r'^HTTP/[\d.]+ ([45]\d\d)\b|"status":([45]\d\d)\b|^([45]\d\d)$', re.M)


class Example:
    """One command of a document and the lines, from `begin` to `end`, with what it prints. `text`
    is the prose above it."""

    def __init__(self, command, begin, end, output, text):
        self.command, self.begin, self.end = command, begin, end
        self.output, self.text = output, text

    def unexplained(self):
        """Statuses of failures that it shows and that the prose above it does not name."""
        shown = {next(filter(None, found)) for found in STATUS.findall(self.output)}
        return sorted(status for status in shown if status not in self.text)


def examples_of(document):
    """Those of all ```console blocks. A command begins with "$ " and goes on while its lines end
    with a backslash."""
    lines = document.split("\n")
    found, text, number, fence = [], [], 0, None
    while number < len(lines):
        line = lines[number]
        number += 1
        if line.startswith("```"):
            text = [] if fence else text
            fence = None if fence else line
        elif not fence:
            text.append(line)
        elif fence == "```console" and line.startswith("$ "):
            command = [line[2:]]
            while command[-1].endswith("\\"):
                command.append(lines[number])
                number += 1
            begin = number
            while not lines[number].startswith(("$ ", "```")):
                number += 1
            output = "\n".join(lines[begin:number]).rstrip("\n")
            found.append(Example("\n".join(command), begin, number, output, " ".join(text)))
    return found


def differences(said, printed):
    """Lines that say where what was printed is not what the document shows; empty if nowhere."""
    receipts = RECEIPT.findall(said), RECEIPT.findall(printed)
    if len(receipts[0]) == len(receipts[1]):
        found = [f"{problem}: {new}" for old, new in zip(*receipts)
                 for problem in _disagreement(_members_of(old), _members_of(new))]
    else:
        found = [f"{len(receipts[1])} receipts, not {len(receipts[0])}"]
    return found + [line for line in difflib.ndiff(_form_of(said), _form_of(printed))
                    if not line.startswith("  ")]


def _form_of(text):
    text = RECEIPT.sub("<receipt>", text)
    for pattern, word in FORMS:
        text = pattern.sub(word, text)
    return NAMES.sub(lambda names: ", ".join(sorted(names[0].split(", "))), text).split("\n")


def _members_of(receipt):
    """{"level": "strong", "replies": 2, ...}; a member without a value is True."""
    members = {}
    for name, value in re.findall(r'(\w+)(?:=(\([^)]*\)|\\?"[^"]*"|[^,]*))?(?:, |$)', receipt):
        members[name] = int(value) if value.isdigit() else value or True
    return members


def _disagreement(said, printed):
    for name in {*said, *printed}.difference(SPEED, ["version"]):
        if said.get(name) != printed.get(name):
            yield f"{name} is {printed.get(name)!r}, not {said.get(name)!r}"
    if ("version" in said) != ("version" in printed):
        yield "one has a version, the other has none"
    replies, acks, disk = (printed[name] for name in ("replies", "acks", "disk"))
    if not (disk <= acks <= replies <= printed["n"] and
            replies == len(re.findall(r"[\w-]+", printed["replicas"]))):
        yield "its counts do not fit together"
    if "level" in said and (replies < printed.get("r", 0) or acks < printed.get("w", 1) or
                            disk < printed.get("dw", 0)):
        yield "fewer replicas than the level needs"
    # Where a slow replica lacks the newest record, a quorum settles it in one more round trip. How
    # often that happens is not for this test: tests/golden and bench/smoke hold what is sent.
    extra = printed["asked"] != "eventual"
    if not said["rtt"] <= printed["rtt"] <= said["rtt"] + extra:
        yield f"rtt is {printed['rtt']}, not {said['rtt']}"
