"""Notices that a cluster has lost its data, so that its next backups replace no earlier ones.

The feed of changes refuses older positions after a loss, but also after a busy node has trimmed its
list. So it counts as a loss only if most of the records are gone as well.
"""
import json
import sqlite3
from itertools import groupby

from cluster.wire import Document
from copies.archive import Archive, Chain, Damaged
from copies.contents import Contents
from copies.index import SET, subjects_of
from tables.lines import is_over


def count_records(chain: Chain, at: str, database: sqlite3.Connection) -> int:
    """Counts what has not expired by that moment. A set counts once, because increments spread it
    over more lines than a full backup does."""
    items = map(json.loads, Contents(chain, b"", database).lines())
    subjects = (subjects_of(item)[0] for item in items if not is_over(item, at))
    return sum(1 for _ in groupby(subjects, lambda one: one[:2] if one.kind == SET else one))


def has_lost_most(manifest: Document, earlier: Archive, database: sqlite3.Connection) -> bool:
    """Compares a new full backup with the earlier one, in the namespaces that both have."""
    lines = {entry["name"]: entry["lines"] for entry in manifest["namespaces"]}
    entries = [entry for entry in earlier.namespaces if entry["name"] in lines]
    limit = 2 * sum(lines[entry["name"]] for entry in entries)
    try:
        chains = earlier.chains(entries, is_quick=True)
        # The manifests alone usually show that the chain is too small, and nothing has to be read.
        return sum(entry["lines"] for chain in chains for _, entry in chain) > limit and \
            sum(count_records(chain, manifest["ended"], database) for chain in chains) > limit
    except Damaged:
        return sum(entry["lines"] for entry in entries) > limit
