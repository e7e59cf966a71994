"""Lists the names of timelines, sets, counters and ledgers, and deletes what has a prefix."""
from __future__ import annotations

import contextlib
import dataclasses
import urllib.parse
import warnings
from typing import Iterator, Optional

from .answers import _key_of_row
from .arguments import _bytes, _path
from .call import _Call
from .errors import QuorateError, _recast
from .limits import Key
from .pages import _pages
from .requests import _Request, _about, _listing
from .sender import _Sender

COLLECTIONS = ("timeline", "set", "counter")
LEDGER = "/\x01ledger"  # The keys of a ledger begin with its name and this.


def _names_of(sender: _Sender, kind: str, keys: _Request, call: _Call) -> Iterator[str]:
    """`keys` is the listing of the keys with the same prefix."""
    if kind == "ledger":
        yield from _ledgers(sender, keys, call)
        return
    listing = dataclasses.replace(keys, path=_path(f"{kind}s", keys.namespace))
    for _, _, page in _pages(sender, listing, call):
        for row in page[f"{kind}s"]:
            yield urllib.parse.unquote(row["name"], errors="surrogateescape")


def _ledgers(sender: _Sender, keys: _Request, call: _Call) -> Iterator[str]:
    """A ledger has a key for each payment, so a page that ends among those skips the rest."""
    bound: dict[str, Key] = {}
    while True:
        listing = dataclasses.replace(keys, query={**keys.query, "order": "key", **bound})
        for _, _, page in _pages(sender, listing, call):
            found = list(map(_key_of_row, page["keys"]))
            yield from (key.removesuffix(LEDGER) for key in found
                        if key.partition(LEDGER)[1:] == (LEDGER, ""))
            name, is_inside, _ = (found or [""])[-1].partition(LEDGER + "/")
            if is_inside and page["cursor"]:
                bound = {"after": name + LEDGER + "0"}
                break
        else:
            return


def _delete_all(sender: _Sender, request: _Request, name: Key, call: _Call) -> int:
    count = 0
    while True:
        try:
            piece = sender.write("deletion", request, call, name).json()
        except QuorateError as error:
            raise _recast(error, "unknown", f" {count} are deleted.") if count else error
        count += piece["deleted"]
        if not piece["more"]:
            return count
        call.restart()


def _delete_prefix(sender: _Sender, namespace: str, prefix: Key, level: Optional[str],
                   all_types: Optional[bool], call: _Call) -> int:
    if not _bytes("the prefix", prefix):
        raise ValueError("the prefix is empty, which would delete the whole namespace")
    keys = _listing(namespace, prefix, level)
    count = _delete_all(sender, dataclasses.replace(
        keys, method="DELETE", query={"prefix": keys.query["prefix"]}, is_write=True), prefix, call)
    is_thorough = (keys.ask or sender.defaults.write).get("level") == "all"
    keys = _listing(namespace, prefix, "all" if is_thorough else "quorum")
    if all_types is None:
        # The deletion has succeeded, so a failure to look must not fail the call.
        with contextlib.suppress(QuorateError):
            _warn_of_collections(sender, keys, _Call(call.timeout, None))
    elif all_types:
        try:
            for kind in _collections_in(sender, namespace, call):
                for name in _names_of(sender, kind, keys, call):
                    call.restart()
                    count += _delete_all(sender, _about("DELETE", f"{kind}s", namespace, name,
                                                        level), name, call)
        except QuorateError as error:
            raise _recast(error, "unknown", " The keys are deleted, but not all of the "
                                            "timelines, sets and counters.") from None
    return count


def _collections_in(sender: _Sender, namespace: str, call: _Call) -> tuple[str, ...]:
    """In other kinds, a counter is a key."""
    return COLLECTIONS if sender.namespace(namespace, call).get("kind") == "crdt" else ()


def _warn_of_collections(sender: _Sender, keys: _Request, call: _Call) -> None:
    first = dataclasses.replace(keys, query={**keys.query, "limit": "1"})
    if left := [f"{kind}s" for kind in _collections_in(sender, keys.namespace, call)
                if any(_names_of(sender, kind, first, call))]:
        warnings.warn(f"delete_prefix() has left the {' and '.join(left)} with this prefix in "
                      f"namespace {keys.namespace}. Pass all_types=True to delete them too, or "
                      "all_types=False to keep them", stacklevel=4)
