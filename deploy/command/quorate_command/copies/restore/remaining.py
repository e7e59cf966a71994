"""Keeps an import from counting twice: refuses such lines, and saves what a failed one has left."""
import os
import shlex
import tempfile
import time
from itertools import chain
from typing import Callable, Iterable, Iterator, Optional

from quorate_command.cluster.client import Failure
from quorate_command.cluster.wire import dump
from quorate_command.copies.backup.records import is_exported_sum, is_made_id
from quorate_command.copies.restore.sending import GIVEN_KEY, Sender
from quorate_command.tables.lines import Item
from quorate_command.terminal.progress import quantity

NAMED_MAX = 20  # refused lines
TRUSTED = 0.9  # The rest of the retention is a margin for the time that a line takes to arrive.


def find_recount(item: Item) -> str:
    """Returns what the line would do again in a second import, or "". An Idempotency-Key is no
    protection, because it is forgotten, and no copy of the cluster has it."""
    if item["op"] == "add" and not is_exported_sum(item):
        return "adds to a counter"
    if item["op"] == "append" and not ("id" in item or is_made_id(item.get("idempotency-key", ""))):
        return "appends an entry without an id"
    if item["op"] == "delete-timeline" and item.get("keep", 0) not in (0, "0"):
        return "shortens a timeline"
    return ""


def refuse_recount(item: Item, where: str) -> Item:
    if what := find_recount(item):
        keyed = " An idempotency-key protects it only for a while." * ("idempotency-key" in item)
        other = " Or import the amounts from a table, with --add and --markers." * \
            (item["op"] == "add")
        raise Failure(f"{where}, line {item.line}: it {what}, and would do so again in another "
                      f"import.{keyed}\n  What to do: make sure that these lines are imported only "
                      f"once, and add --allow-recount.{other}")
    return item


def refuse_late(items: Iterable[Item], where: str, retention: int) -> Iterator[Item]:
    """Stops at an addition that an earlier import has sent under a key that may be forgotten."""
    for item in items:
        given = item["op"] == "add" and GIVEN_KEY.fullmatch(item.get("idempotency-key", ""))
        if given and abs(time.time() - int(given["made"] or 0)) > TRUSTED * retention:
            raise Failure(f"{where}, line {item.line}: an earlier import has sent this addition, "
                          "and the cluster may have forgotten whether it took effect\n  What to "
                          "do: check the keys of all lines whose idempotency-key begins with "
                          "quorate-. Remove the lines that have counted, and the idempotency-key "
                          "of the others.")
        yield item


def save_lines(items: Iterable[Item], source: str) -> tuple[str, int, bool]:
    """Writes a new file beside the source, or else in TMPDIR. Returns its path, its lines, and
    whether they need --allow-recount."""
    folder, name = os.path.split(os.path.realpath(source) if os.path.isfile(source) else "import")
    handle, path = tempfile.mkstemp(".ndjson", f"{name[:50]}.remaining-",
                                    folder if os.access(folder, os.W_OK) else None)
    count, may_recount = 0, False
    try:
        with open(handle, "w", encoding="utf-8", errors="backslashreplace") as file:
            for count, item in enumerate(items, 1):
                file.write(dump(item) + "\n")
                may_recount = may_recount or bool(find_recount(item))
            file.flush()
            os.fsync(handle)
    except BaseException:
        os.unlink(path)
        raise
    return path, count, may_recount


def tell_remaining(sender: Sender, retention: int,
                   read_again: Optional[Callable[[], Iterable[Item]]]) -> str:
    """Returns the advice. `read_again` is None for a pipe, whose rest may never end."""
    left, last = sender.find_unfinished(), sender.last_line
    advice = ["Do not import the whole input again: some of its lines would take effect twice."]
    unread = (item for item in read_again() if item.line > last) if read_again else ()
    try:
        path, count, may_recount = save_lines(chain(left, unread), sender.where)
    except (OSError, Failure) as error:
        return (f"{advice[0]} The rest cannot be saved: {error}\n  It is all after line {last}, "
                f"and these lines, unless they took effect without an answer: "
                + ", ".join(str(item.line) for item in left))
    if read_again and not count:
        os.unlink(path)
        return f"No line remains. {advice[0]}"
    if refused := [f"{item.line} (now {number})" for number, item in enumerate(left, 1)
                   if item.is_refused()]:
        advice.append(f"Refused {'line' if len(refused) == 1 else 'lines'}: "
                      + ", ".join(refused[:NAMED_MAX] + ["..."] * (len(refused) > NAMED_MAX))
                      + ". Mend the cause, or edit the new file.")
    advice.append(f"To continue, import the {quantity(count, 'remaining lines')} once:\n    "
                  f"{sender.connections.clients[0].command} import {sender.name} "
                  + shlex.quote(path) + " --allow-recount" * may_recount)
    if any("idempotency-key" in item and not item.is_refused() for item in left):
        advice.append(f"Do so soon: {int(TRUSTED * retention)} s after a line was first sent, the "
                      "cluster may no longer know whether it took effect.")
    if not read_again:
        advice.append(f"Then import whatever follows line {last} of the input.")
    return "\n  ".join(advice)
