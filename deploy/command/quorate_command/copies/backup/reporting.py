"""quorate backup --max-age: tells the cluster of each backup, so that it notices when they end.

A cluster that never got a report expects no backups. Trouble with them fails the status, but holds
up neither --may-stop nor a rotation of the keys.
"""
import argparse
import math
import os
import re
import socket
import time
from http.client import HTTPException
from typing import Any, Optional

from quorate_command.cluster.client import Client, Failure, urls_of
from quorate_command.cluster.wire import parse_moment
from quorate_command.copies.directory.rotation import read_duration
from quorate_command.terminal.progress import warn

FAILURE_MAX, MACHINE_MAX = 480, 64  # The proxy takes no longer texts.


def _read_max_age(text: str) -> int:
    return 0 if text == "none" else math.ceil(read_duration(text))


def add_option(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--max-age", type=_read_max_age, metavar="DURATION",
                        default=os.environ.get("QUORATE_BACKUP_MAX_AGE") or None,
                        help="report to the cluster, whose status then fails if a backup fails or "
                             "the newest is older than this, such as 3h; none ends that "
                             "(QUORATE_BACKUP_MAX_AGE)")


def machine_name() -> str:
    return re.sub(r"(?a)[^\w-]", "-", socket.gethostname().partition(".")[0])[:MACHINE_MAX]


def send_report(client: Client, **members: Any) -> None:
    client.send("POST", "/v1/cluster/backups",
                {"machine": machine_name(), **members}).require("stored")


def _shorten(failure: Exception) -> str:
    """The cause and the remedy stand at the end, so the middle is cut."""
    text = re.sub(r"[^ -~]", "?", re.sub(r"\.?\n *", ". ", str(failure)))
    return text if len(text) <= FAILURE_MAX else f"{text[:100]}...{text[103 - FAILURE_MAX:]}"


def report(client: Client, args: argparse.Namespace, failure: Optional[Exception] = None,
           **moments: str) -> bool:
    """Sends the age of each moment, and returns whether the status will show the report."""
    if args.max_age is None:
        return False
    members: dict[str, Any] = {name: max(0, int(time.time() - parse_moment(one).timestamp()))
                               for name, one in moments.items()}
    if args.copy_to:
        members["has_destination"] = args.copy_to != "none"
    if failure:
        members["failure"] = _shorten(failure)
    for url in urls_of(args):
        try:
            send_report(client.again(url), max_age_seconds=args.max_age, **members)
            return bool(args.max_age > 0)
        except (Failure, OSError, HTTPException) as refusal:
            warn(f"{url} has not taken the report for quorate status: {refusal}")
    return False
