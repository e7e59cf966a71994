"""Gives the commands the retry rules and the followers of the client library.

Only this file knows the library's insides.
"""
import ssl
from typing import Any, Callable, Dict, List, Optional

from quorate import NotFound, Quorate, QuorateError, Value
from quorate.answers import _restore_etag as restore_etag
from quorate.arguments import _urls
from quorate.cluster import _Cluster
from quorate.errors import PASSING
from quorate.errors import _is_passing as is_passing
from quorate.sender import _Backoff as Backoff
from quorate.sender import _Sender

__all__ = ["Backoff", "Library", "NotFound", "QuorateError", "Rotation", "Value", "is_passing",
           "restore_etag"]


class Rotation:
    """Says which proxy is asked: the same one, until it is in trouble."""

    def __init__(self, count: int, current: int) -> None:
        self._count, self.current = count, current

    def note_failure(self, place: int, status: int) -> None:
        """Another thread may have moved on already, and then this one must not skip a proxy."""
        if status in PASSING and status != 429 and self.current == place:
            self.current = (place + 1) % self._count


class Library(Quorate):
    """The library's client, with the command's headers and certificates. `on_outage` is called
    with the first error of each outage, and `on_receipt` with the text of each receipt."""

    def __init__(self, urls: List[str], headers: Dict[str, str], tls: Optional[ssl.SSLContext],
                 timeout: float, on_outage: Callable[[QuorateError], None],
                 on_receipt: Callable[[str], None]) -> None:
        super().__init__(urls, timeout=timeout)
        self._sender = _ReportingSender(_Cluster(_urls("urls", urls), len(urls), tls),
                                        self._sender.timeout, headers, on_outage, on_receipt)


class _ReportingSender(_Sender):
    def __init__(self, cluster: _Cluster, timeout: float, headers: Dict[str, str],
                 on_outage: Callable[[QuorateError], None],
                 on_receipt: Callable[[str], None]) -> None:
        super().__init__(cluster, timeout, headers)
        self._on_outage, self._on_receipt, self._is_failing = on_outage, on_receipt, False

    def try_once(self, request: Any, call: Any) -> Any:
        try:
            answer = super().try_once(request, call)
        except QuorateError as error:
            is_outage = is_passing(error.status, error.slug)
            if is_outage and not self._is_failing:
                self._on_outage(error)
            self._is_failing = is_outage
            raise
        self._is_failing = False
        if answer.receipt and answer.status != 304:
            self._on_receipt(answer.headers["consistency-receipt"])
        return answer
