"""Reads listings page by page, and fetches the values that were too large for a page."""
from __future__ import annotations

import dataclasses
from typing import Any, Dict, Iterator, List, Optional, Tuple

from .answers import _Answer, _key_of_row, _value, _value_of_row
from .arguments import _json
from .call import _Call
from .errors import NotFound
from .requests import _Request, _about
from .results import Entry, Receipt, Value, _made
from .sender import _Sender


def _pages(sender: _Sender, request: _Request, call: _Call, cursor: str = "cursor") \
        -> Iterator[Tuple[_Request, _Answer, Dict[str, Any]]]:
    """Yields each page of a listing. `cursor` names the page's member, and the query parameter,
    that says where the next page begins."""
    while True:
        call.restart()
        answer = sender.read(request, call)
        page = answer.page()
        yield request, answer, page
        if page[cursor] is None:
            return
        query = {**request.query, cursor: page[cursor]}
        # A listing's cursor takes the place of its bounds.
        if "entries" not in page:
            query.pop("after", None)
            query.pop("before", None)
        request = dataclasses.replace(request, query=query)


def _find(sender: _Sender, request: _Request, call: _Call) -> Optional[Value]:
    """Fetches a value that was too large for its page. Returns None if it is gone."""
    call.restart()
    try:
        return _value(sender.read(request, call))
    except NotFound:
        return None


def _entry(sender: _Sender, timeline: _Request, row: Dict[str, Any], receipt: Optional[Receipt],
           call: _Call) -> Optional[Entry]:
    value = _value_of_row(row, f'"{row["id"][:32]}"', receipt) or _find(sender, dataclasses.replace(
        timeline, path=f"{timeline.path}/entries/{row['id']}", query={}), call)
    return _made(Entry, {**vars(value), "id": row["id"], "cursor": None}) if value else None


def _items(sender: _Sender, listing: _Request, call: _Call) -> Iterator[Tuple[str, Value]]:
    for _, answer, page in _pages(sender, listing, call):
        for row in page["keys"]:
            key = _key_of_row(row)
            value = _value_of_row(row, row["etag"], answer.receipt) or _find(
                sender, dataclasses.replace(_about("GET", "kv", listing.namespace, key, None),
                                            ask=listing.ask or {"level": "strong"}), call)
            if value:
                yield key, value


def _read_many(sender: _Sender, request: _Request, names: List[str], call: _Call) \
        -> Tuple[List[Dict[str, Any]], Optional[Receipt]]:
    if not names:
        return [], None
    request = dataclasses.replace(request, headers={"Content-Type": "application/json"},
                                  body=_json({"names": names}), names=names)
    answer = sender.read(request, call, names[0])
    return answer.page()["items"], answer.receipt
