"""quorate backup --skip-unavailable: copies the partitions that have a quorum, and names the rest.

A snapshot needs every partition, so a namespace that lacks some is read without one.
"""
from functools import partial
from typing import List

from quorate_command.cluster.client import Client, until_refused
from quorate_command.cluster.connections import Connections
from quorate_command.cluster.wire import Document
from quorate_command.copies.backup.batches import find
from quorate_command.copies.backup.records import Reader

ASK = "level=quorum&timeout=5s"


def is_readable(target: str, client: Client) -> bool:
    with until_refused("quorum-unavailable"):
        find(client, target)
        return True
    return False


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
