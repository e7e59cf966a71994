"""Notices that a cluster has lost its data, so that its next backups replace no earlier ones.

The feed of changes refuses older positions after a loss, but also after a busy node has trimmed its
list. So it counts as a loss only if most of the records are gone as well.
"""
import json
import sqlite3
from itertools import groupby
from typing import Callable, Dict, List

from cluster.client import Refused
from cluster.connections import Connections
from cluster.wire import Document
from copies.archive import Archive, Chain, Damaged
from copies.contents import Contents
from copies.history import may_hide_loss
from copies.increments import read_pages
from copies.index import SET, subjects_of
from tables.lines import is_over


def count_lines(archive: Archive, entry: Document) -> int:
    return sum(one["lines"] for _, one in archive.find_chains([entry])[0])


def count_records(chain: Chain, at: str, database: sqlite3.Connection) -> int:
    """Counts what has not expired by that moment. A set counts once, because increments spread it
    over more lines than a full backup does."""
    items = map(json.loads, Contents(chain, b"", database).lines())
    subjects = (subjects_of(item)[0] for item in items if not is_over(item, at))
    return sum(1 for _ in groupby(subjects, lambda one: one[:2] if one.kind == SET else one))


def are_changes_unknown(connections: Connections, namespaces: List[Document],
                        positions: Dict[str, str]) -> bool:
    """A namespace that is gone, or was added again, was removed on purpose only if another one
    shows that the cluster still has its history."""
    has_history = False
    for namespace in (one for one in namespaces if one["name"] in positions):
        position = positions[namespace["name"]]
        try:
            if any(may_hide_loss(position, page["position"], namespace) for page in read_pages(
                    connections, namespace["name"], position, "limit=1000&timeout=5s")):
                return True
            has_history = True
        except Refused as refused:
            if refused.status == 410 or refused.status >= 500:
                return True
    return not has_history


def has_lost_data(connections: Connections, namespaces: List[Document], manifest: Document,
                  backups: Dict[str, Archive], database: sqlite3.Connection) -> bool:
    """Compares a new full backup with these earlier ones, by namespace. The records of a namespace
    that it lacks count as gone."""
    earlier = [(archive, entry) for name, archive in backups.items()
               for entry in archive.namespaces if entry["name"] == name]
    positions = {entry["name"]: entry["position"] for _, entry in earlier}
    limit = 2 * sum(entry["lines"] for entry in manifest["namespaces"] if entry["name"] in backups)

    def has_more(count: Callable[[Archive, Document], int]) -> bool:
        try:
            return sum(count(archive, entry) for archive, entry in earlier) > limit
        except Damaged:
            return True  # it may have had any number of records

    # The manifests alone usually show that the chains are too small, and nothing has to be read.
    return has_more(count_lines) and are_changes_unknown(connections, namespaces, positions) \
        and has_more(lambda archive, entry: count_records(
            archive.chains([entry])[0], manifest["ended"], database))
