"""Keeps session tokens, and has a proxy merge them when there are too many."""
from __future__ import annotations

import base64
import concurrent.futures
import functools
from typing import Any, Dict, List, Optional, Protocol

from .answers import _Answer
from .arguments import _json
from .call import _Call
from .cluster import _Cluster
from .limits import LOOK_SECONDS, PAGE
from .requests import _Request
from .waits import _waits

MERGE_TOKENS = 64  # tokens that one request can merge


class _Channel(Protocol):
    """What a session needs of its sender, for the requests that it makes itself."""

    cluster: _Cluster

    def run(self, request: _Request, call: _Call) -> _Answer:
        ...

    def try_once(self, request: _Request, call: _Call) -> _Answer:
        ...

    def namespace(self, name: str, call: _Call) -> Dict[str, Any]:
        ...


class _Tokens:
    """Session tokens that together cover something. Parallel requests each add one. The list is
    replaced rather than changed, so a caller can keep it."""

    def __init__(self, sender: _Channel, texts: List[str]) -> None:
        self._sender, self.texts = sender, texts
        self._merging: Optional[concurrent.futures.Future[None]] = None

    def replace(self, sent: List[str], got: List[str]) -> None:
        """Replaces the tokens that were sent by those of the answer, which cover them."""
        with self._sender.cluster.lock:
            self.texts = list(dict.fromkeys([one for one in self.texts if one not in sent] + got))

    def newest(self) -> List[str]:
        """Returns the token with the newest time, and a few more that its answer will replace."""
        with self._sender.cluster.lock:
            some = self.texts[:3]
            self.texts = self.texts[3:] + some
            return some + sorted(self.texts, key=_time_of_token)[-1:]

    def at_most(self, count: int, call: _Call) -> List[str]:
        """Returns all tokens. If there are more than `count`, a proxy merges them first."""
        # Parallel calls share merges, but wait only briefly for one that may never end.
        for _ in range(3):
            if (other := self._merging) and len(self.texts) > count:
                _waits().for_future(other, min(LOOK_SECONDS, call.left() / 10))
        if len(texts := self.texts) <= count:
            return texts
        own: concurrent.futures.Future[None] = concurrent.futures.Future()
        self._merging = own
        try:
            while len(texts) > count:
                texts = texts[MERGE_TOKENS:] + [self._merge(texts[:MERGE_TOKENS], call)]
            return texts
        finally:
            self._merging = None
            own.set_result(None)

    def _merge(self, some: List[str], call: _Call) -> str:
        request = _Request("POST", "/v1/sessions:merge", {}, {"Content-Type": "application/json"},
                           _json({"tokens": some}))
        try:
            merged = str(self._sender.run(request, call).json()["token"])
        finally:
            call.tokens = some
        self.replace(some, [merged])
        return merged


@functools.lru_cache(maxsize=PAGE)
def _time_of_token(token: str) -> int:
    """Returns the newest time that the token has seen: milliseconds, and 16 bits of a counter."""
    return int.from_bytes(base64.urlsafe_b64decode(token[:20])[5:13], "big")
