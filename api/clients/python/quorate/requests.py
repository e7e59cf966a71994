"""Builds the requests of the HTTP interface."""
from __future__ import annotations

import dataclasses
import urllib.parse
from typing import Any, Dict, List, Mapping, Optional, Protocol, Sequence, Tuple

from .arguments import _ask, _bytes, _milliseconds, _path, _quoted, _snapshot_id
from .limits import DURATIONS, Key, PAGE, _Ask, _Name

ATTEMPT_SECONDS = 30.0  # an attempt gets half of the time that is left, but at most this


class _Part(Protocol):
    """A request, or a line of a batch."""

    namespace: str
    ask: _Ask
    is_write: bool

    def records(self) -> Optional[List[_Name]]:
        """Returns what it is about, or None if that is all the keys with its prefix."""


@dataclasses.dataclass
class _Request:
    """An HTTP request. `namespace` is set if it takes a level and session tokens, and `is_timed` if
    it has no namespace but takes a timeout. It waits up to `wait` seconds for a change. An atomic
    batch has no namespace, but takes tokens: it `joins` the session of its first line's namespace.
    `has_keys` marks a batch in which every write has its own Idempotency-Key, or a copy, which
    needs none. `names` are those in the body of a read of several, and `lines` those of a
    transaction."""

    method: str
    path: str
    query: Mapping[str, Key] = dataclasses.field(default_factory=dict)
    headers: Mapping[str, str] = dataclasses.field(default_factory=dict)
    body: Optional[bytes] = None
    namespace: str = ""
    ask: _Ask = dataclasses.field(default_factory=dict)
    is_write: bool = False
    is_timed: bool = False
    wait: float = 0
    has_keys: bool = False
    joins: str = ""
    names: Optional[List[str]] = None
    lines: Sequence[_Part] = ()

    def records(self) -> Optional[List[_Name]]:
        kind, _, *rest = self.path.split("/")[2:]
        if not rest and self.names is None:
            return None
        keys = [urllib.parse.unquote_to_bytes(rest[0].partition(":")[0])] if rest else \
            [_bytes("a name", name) for name in self.names or ()]
        return [(self.namespace, {"timelines": "timeline", "sets": "set"}.get(kind), key)
                for key in keys]

    def attempt(self, left: float) -> Tuple[str, float]:
        """Returns the path and query for one attempt, and how long to wait for the proxy. Half of
        the `left` seconds are kept for another proxy, but `within` is not cut short."""
        query: Dict[str, Key] = {**self.query, **self.ask}
        within = int(self.ask.get("within", 0)) / 1000
        if within >= left:  # earlier attempts have waited already
            within = left / 2
            query["within"] = str(_milliseconds(within))
        more = min((left - within) / 2, ATTEMPT_SECONDS)
        if self.namespace or self.is_timed:
            limit = max(_milliseconds(within + 0.9 * more), _milliseconds(within) + 1)
            query["timeout"] = str(min(limit, int(self.ask.get("timeout", DURATIONS["timeout"]))))
        if self.wait:
            query["wait"] = f"{_milliseconds(self.wait)}ms" if self.wait % 1 else f"{self.wait:g}s"
        text = "&".join([f"{name}={_quoted(value)}" for name, value in query.items()])
        return f"{self.path}?{text}" if text else self.path, within + more + self.wait


def _as_of(snapshot: Optional[str], request: _Request) -> _Request:
    """Adds the snapshot to a request. The proxy checks whether it conflicts with a level."""
    return request if snapshot is None else dataclasses.replace(
        request, ask={**request.ask, "snapshot": _snapshot_id(snapshot)})


def _about(method: str, kind: str, namespace: str, key: Key, level: Optional[str], rest: str = "",
           **members: Any) -> _Request:
    """Builds a request for one key, counter, timeline or set. `rest` ends the path."""
    if not (quoted := _quoted(key)):
        raise ValueError("a key has at least one byte")
    return _Request(method, f"{_path(kind, namespace)}/{quoted}{rest}", namespace=namespace,
                    ask=_ask(level), is_write=method != "GET", **members)


def _listing(namespace: str, prefix: Key, level: Optional[str], **query: Key) -> _Request:
    return _Request("GET", _path("kv", namespace),
                    {"prefix": _bytes("the prefix", prefix), "limit": str(PAGE), **query},
                    namespace=namespace, ask=_ask(level))
