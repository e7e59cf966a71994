"""Turns the answers of proxies into results and errors."""
from __future__ import annotations

import base64
import datetime
import email.utils
import http.client
import json
import re
import time
import urllib.parse
from typing import Any, Dict, List, Optional, Union

from .errors import QuorateError, _error
from .requests import _Request
from .results import Receipt, Value, _made, _receipt

# A load balancer may answer with these statuses after it has passed the request on.
ABANDONED = {408, 499}


class _Answer:
    """The names of its `headers` are in lower case."""

    def __init__(self, status: int, headers: Dict[str, str], body: bytes) -> None:
        self.status, self.headers, self.body = status, headers, body
        self.receipt = _receipt(headers.get("consistency-receipt"), headers)

    def json(self) -> Any:
        return json.loads(self.body.decode())

    def lead(self) -> float:
        """Returns by how many seconds the header Date is ahead of this machine's clock."""
        date = email.utils.parsedate_tz(self.headers.get("date", ""))
        return email.utils.mktime_tz(date) - time.time() if date else 0

    def page(self) -> Dict[str, Any]:
        """Returns a document with rows. Each row that expires gets the proxy's `lead` in seconds
        over this machine's clock, as far as the whole seconds of the header Date show one."""
        page: Dict[str, Any] = self.json()
        if b'"expires"' in self.body:
            ahead = self.lead()
            for name in "keys", "items", "entries", "changes":
                for row in page.get(name, ()):
                    row["lead"] = min(max(0, ahead), ahead + 1)
        return page


def _restore_etag(method: str, answer: Union[_Answer, http.client.HTTPResponse]) -> None:
    """A server that compresses answers weakens, extends or drops their ETag, and some do so even if
    the client wants no compression. It would then fail in If-Match, or compare wrongly with those
    in listings."""
    headers = answer.headers
    if len(headers.get("etag", "")) == 34:  # this is the length of one that is intact
        return
    # The receipt of a repeated write has the key's current version, which may be somebody else's.
    if "etag" in headers or answer.status >= 300 or method not in ("GET", "HEAD"):
        version = re.search('"([0-9a-f]{32})', headers.get("etag", ""))
    else:
        version = re.search('version="([0-9a-f]{32})', headers.get("consistency-receipt", ""))
    if version:
        name = "etag" if isinstance(answer, _Answer) else "ETag"  # the command prints the name
        if name in headers:
            del headers[name]  # http.client would add a second one
        headers[name] = f'"{version[1]}"'


def _value(answer: _Answer) -> Value:
    headers = answer.headers
    return _made(Value, {"value": answer.body, "etag": headers.get("etag", ""),
                         "content_type": headers.get("content-type"),
                         "ttl": _seconds_left(headers.get("quorate-ttl")),
                         "receipt": answer.receipt})


def _seconds_left(ttl: Optional[str]) -> Optional[float]:
    return max(float(ttl), 0.001) if ttl else None


def _key_of_row(row: Dict[str, Any]) -> str:
    return urllib.parse.unquote(row["key"], errors="surrogateescape")


def _value_of_row(row: Dict[str, Any], etag: str, receipt: Optional[Receipt]) -> Optional[Value]:
    """Returns the value in a listing's row, or None if it was too large to be included."""
    if "encoding" not in row:
        return None
    text = row["value"]
    value = base64.b64decode(text) if row["encoding"] == "base64" else text.encode()
    ttl = None
    if row.get("expires"):
        moment = datetime.datetime.fromisoformat(row["expires"].replace("Z", "+00:00"))
        ttl = max(moment.timestamp() - time.time() - row.get("lead", 0), 0.001)
    return _made(Value, {"value": value, "etag": etag, "content_type": row.get("content-type"),
                         "ttl": ttl, "receipt": receipt})


def _lines_of(answer: _Answer, count: int) -> List[Dict[str, Any]]:
    return [json.loads(line) for line in answer.body.splitlines()[:count]]


def _headers_of_batch(answer: _Answer) -> Dict[str, str]:
    """The head of a batch's answer leaves before its lines run, so its last line has the timing."""
    last = answer.body.rstrip().rpartition(b"\n")[2]
    timing = json.loads(last).get("server-timing") if last.startswith(b'{"summary"') else None
    return {**answer.headers, "server-timing": timing} if timing else answer.headers


def _is_done(answer: _Answer) -> bool:
    """Returns whether a proxy reports success. The Request-Id rules out some other server."""
    return (answer.status == 304 or answer.status // 100 == 2) and "request-id" in answer.headers


def _failure(request: _Request, answer: _Answer) -> QuorateError:
    """Returns the exception for an answer that is not a success."""
    try:
        problem = answer.json()
        is_ours = problem["type"].startswith("/problems/") and "title" in problem
    except (ValueError, TypeError, KeyError, AttributeError):
        is_ours = False
    if not is_ours:
        problem = {"title": "No proxy has answered",
                   "detail": f"The answer to {request.method} {request.path} is not from a proxy "
                             "of Quorate.",
                   "do": "Correct the URL of the proxy, or look at the server in front of it."}
    # Another server on the way may answer without a word about the outcome.
    is_refused = 300 <= answer.status < 500 and answer.status not in ABANDONED
    guess = "unknown" if request.is_write and not is_refused else "not-applied"
    error = _error(problem, answer.status,
                   problem.get("outcome", guess) if request.is_write else guess)
    error.etag, error.receipt = answer.headers.get("etag"), answer.receipt
    error.request_id = answer.headers.get("request-id")
    error.ttl = _seconds_left(answer.headers.get("quorate-ttl"))
    retry = answer.headers.get("retry-after") or ""
    error._retry_after = float(retry) if re.fullmatch("[0-9]{1,6}", retry) else 0.0
    error._is_replayed = "idempotent-replayed" in answer.headers
    return error
