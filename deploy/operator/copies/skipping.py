"""quorate backup --skip-unavailable: copies the partitions that have a quorum, and names the rest.

A snapshot needs every partition, so such a backup is read without one.
"""
from functools import partial
from typing import List

from cluster.client import Client, Refused
from cluster.connections import Connections
from cluster.wire import Document
from copies.records import Reader
from terminal.progress import quantity

INCOMPLETE = 3  # the exit status of every command that makes or uses such a backup
ASK = "level=quorum&timeout=5s"


def is_readable(target: str, client: Client) -> bool:
    try:
        client.open("GET", target).read()
    except Refused as refused:
        if refused.kind == "quorum-unavailable":
            return False
        if refused.kind != "key-not-found":
            raise
    return True


def find_missing(connections: Connections, namespace: Document) -> List[int]:
    """Returns the partitions in which the namespace cannot be read at level quorum."""
    listing = f"/v1/kv/{namespace['name']}?limit=1&{ASK}"
    if connections.call(partial(is_readable, f"{listing}&order=key")):
        return []
    answers = [connections.submit(partial(is_readable, f"{listing}&partitions={one}-{one}"))
               for one in range(namespace["partitions"])]
    return [one for one, answer in enumerate(answers) if not answer.result()]


def skip_missing(reader: Reader, missing: List[int]) -> None:
    """Only a proxy knows a collection's partition. So the names come from any replica, and each
    collection is tried before it is read."""
    def is_wanted(kind: str, name: str) -> bool:
        limit = "" if kind == "counters" else "&limit=1"
        return reader.connections.call(
            partial(is_readable, f"/v1/{kind}/{reader.name}/{name}?{ASK}{limit}"))
    reader.left_out, reader.is_wanted = set(missing), is_wanted
    reader.names_query += "&else=eventual"


def tell_missing(entries: List[Document]) -> int:
    """Prints what these namespaces of a backup lack. Returns the exit status."""
    lacking = [f"{quantity(len(one['missing_partitions']), 'partitions')} of {one['name']}"
               for one in entries if "missing_partitions" in one]
    if lacking:
        print(f"The backup is incomplete: it lacks {', '.join(lacking)}, which had no quorum.")
    return INCOMPLETE if lacking else 0
