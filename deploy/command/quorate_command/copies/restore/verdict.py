"""Turns what a command has found out about each namespace into its verdict and exit status."""
import enum
import urllib.parse
from typing import Dict, Iterable, List, Tuple

from quorate_command.cluster.client import printable
from quorate_command.cluster.wire import Document
from quorate_command.terminal.progress import quantity


class Finding(enum.Enum):
    RIGHT, INCOMPLETE, NOT_CHECKED, WRONG = "right", "incomplete", "not checked", "wrong"


KEYS_STAY_BEHIND = ("A copy has no Idempotency-Keys, so a payment that is repeated here counts "
                    "again, unless it has a marker or books into a ledger.")
Evidence = Dict[str, Tuple[Finding, str]]  # by namespace, each with its reason


def conclude(names: Iterable[str], evidence: Evidence) -> int:
    """Returns 0 only if there is evidence that each of the names is right, 1 if anything is wrong,
    and otherwise 3. What is wrong has been told already; this prints the rest."""
    found = {**dict.fromkeys(names, (Finding.NOT_CHECKED, "it was not reached")), **evidence}
    for name, (finding, reason) in found.items():
        if finding in (Finding.INCOMPLETE, Finding.NOT_CHECKED):
            print(f"{name} is {finding.value}: {reason}.")
    findings = {finding for finding, _ in found.values()} - {Finding.RIGHT}
    return 1 if Finding.WRONG in findings else 3 if findings else 0


def judge_entries(entries: List[Document]) -> Evidence:
    """Returns the evidence for these namespaces of a backup, once all their lines were handled."""
    return {entry["name"]: (Finding.INCOMPLETE if (lack := describe_lack(entry)) else Finding.RIGHT,
                            lack) for entry in entries}


def judge_left_out(manifest: Document) -> Evidence:
    return dict.fromkeys(manifest.get("half_restored", []), (
        Finding.INCOMPLETE, "it was left out of the backup, because a restore had closed it"))


def describe_mirrored(entries: List[Document]) -> str:
    names = ", ".join(entry["name"] for entry in entries if entry.get("mirrored"))
    return names and (f"A mirror was keeping {names} up to date, so the backup may have half of a "
                      "transaction. Backups of the mirror's first cluster do not.")


def describe_lack(entry: Document) -> str:
    if missing := entry.get("missing_partitions"):
        return f"the backup lacks {quantity(len(missing), 'partitions')}, which had no quorum"
    if names := entry.get("overflowed_counters"):
        more = f" and {len(names) - 1:,} more" if names[1:] else ""
        return (f"the copy lacks the sum of the counter {printable(urllib.parse.unquote(names[0]))}"
                f"{more}, which had overflowed")
    return ""
