"""Holds a snapshot while a command reads."""
import argparse
import contextlib
import time
from typing import Any, Dict, Iterator, List, Optional

from quorate_command.cluster.client import Failure
from quorate_command.cluster.connections import Connections


def add_no_snapshot(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--no-snapshot", action="store_true",
                        help="read without a snapshot: keys are read at different times, but a "
                             "node's restart does not interrupt it")


@contextlib.contextmanager
def one_moment(connections: Connections, names: Optional[List[str]], is_wanted: bool = True) \
        -> Iterator[Dict[str, Any]]:
    """Takes a snapshot, yields its `id` and `time`, and ends it afterwards. Yields {} if no
    snapshot is wanted."""
    path = "/v1/snapshots" + (f"?namespaces={','.join(names)}" if names else "")
    snapshot = connections.call(lambda one: one.send("POST", path)).require("id") \
        if is_wanted else {}
    connections.snapshot_since = time.monotonic() if snapshot else None
    try:
        yield snapshot
    finally:
        connections.snapshot_since = None
        # If no proxy can end the snapshot, it expires a few minutes later.
        with contextlib.suppress(Failure):
            if snapshot:
                connections.call(lambda client: client.open(
                    "DELETE", f"/v1/snapshots/{snapshot['id']}?timeout=1s").read(), patience=0)
