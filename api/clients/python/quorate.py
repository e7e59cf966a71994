"""A client for Quorate, the replicated key-value store: one file, without dependencies.

    from quorate import Quorate
    q = Quorate(["http://127.0.0.1:8080", "http://127.0.0.1:8081"])
    q.put("bank", "k", b"one")
    q.get("bank", "k").value

Each call ends within its timeout, whatever happens to proxies and nodes meanwhile. Until then it is
sent again, to another proxy if one is gone, and takes effect once. A call that fails raises
NotApplied if nothing happened and nothing will, and OutcomeUnknown if that cannot be told.

An object may be used by several threads. All of them are one session: at level "session" they read
what any of them wrote, through any proxy.
"""
from __future__ import annotations

import base64
import dataclasses
import datetime
import http.client
import json
import random
import re
import select
import ssl
import threading
import time
import urllib.parse
import uuid
from email.message import Message
from typing import Any, Dict, Iterator, List, Mapping, Optional, Sequence, Tuple, Type, Union

__all__ = ["ConditionFailed", "LevelNotReached", "NotApplied", "NotFound", "OutcomeUnknown",
           "Quorate", "QuorateError", "Value"]

TIMEOUT = 10.0  # seconds for one call, with all attempts
CONNECT_SECONDS = 2.0  # after which another proxy is tried
ATTEMPT_SECONDS = 30.0  # for one attempt at most; else half of the time that is left
# No further attempt begins with less time than this, or than a tenth of all. It would run out of
# time, and turn a call that is known to have done nothing into one of which nobody knows.
ATTEMPT_MIN_SECONDS = 0.1
WAIT_SECONDS = 50  # shorter than the patience of load balancers
PAUSE_MIN, PAUSE_MAX = 0.05, 1.0  # seconds between attempts, where no Retry-After says more
IDLE_SECONDS = 50.0  # proxies close connections that were idle for a minute
IDLE_MAX = 16  # connections that are kept for each proxy
TOKENS_MAX = 64  # session tokens in one request; more are merged first
ANSWER_MAX = 256 * 1024 * 1024  # bytes
NAMESPACES_SECONDS = 300.0  # after which their kinds and default levels are asked for again
FOLLOWED_MAX = 10000  # keys with one prefix
BATCH_LINES, BATCH_BYTES = 256, 4 * 1024 * 1024  # of one request
PIECE = 65536

# What may be answered otherwise a moment later; 0: no proxy has answered.
PASSING = {0, 429, 500, 502, 503, 504}
# Answers that decide a write with an Idempotency-Key for good, so earlier attempts did nothing.
DECISIONS = {"precondition-failed", "counter-bound", "not-a-counter", "not-json", "value-too-large",
             "operation-fenced"}
BLIND_LEVELS = {"eventual", "session"}

Key = Union[str, bytes]


class QuorateError(Exception):
    """A call that failed.

    slug         the kind of problem, such as "quorum-unavailable"; every proxy explains it at
                 /problems/SLUG. Two are the client's own: "unreachable" and "not-trusted"
    status       the HTTP status, or 0 if no proxy has answered
    outcome      "not-applied", "unknown", or "applied" if only the level was not reached
    detail       what was wrong with this request
    remedy       what to do
    etag         of the current value, if a condition was not met
    line         of a transfer that was refused: the number of the line, from 1
    operation    where a proxy tells what became of the write, if it is unknown
    idempotency_key  of the write: give it to the same call to continue it, also in another process
    """

    def __init__(self, slug: str, status: int, outcome: str, title: str, detail: str,
                 remedy: str) -> None:
        super().__init__(f"{title} ({status or 'no answer'}, {slug}). {detail}\n"
                         f"What to do: {remedy}")
        self.slug, self.status, self.outcome = slug, status, outcome
        self.title, self.detail, self.remedy = title, detail, remedy
        self.etag: Optional[str] = None
        self.line: Optional[int] = None
        self.operation: Optional[str] = None
        self.idempotency_key: Optional[str] = None
        self._retry_after = 0.0


class NotApplied(QuorateError):
    """Nothing happened, and nothing will."""


class NotFound(NotApplied):
    """There is no such key at the level of the read."""


class ConditionFailed(NotApplied):
    """The key does not meet the condition, or a counter would leave its bounds."""


class OutcomeUnknown(QuorateError):
    """The write may have taken effect, or may yet. To find out, repeat the call with the
    `idempotency_key` of this error."""


class LevelNotReached(QuorateError):
    """The write took effect, but on fewer replicas than were asked for."""


@dataclasses.dataclass(frozen=True)
class Value:
    """`ttl`: for how many more seconds the key has it; None: for good."""

    value: bytes
    etag: str
    content_type: Optional[str] = None
    ttl: Optional[float] = None

    @property
    def text(self) -> str:
        return self.value.decode()

    def json(self) -> Any:
        return json.loads(self.value)


@dataclasses.dataclass(frozen=True)
class _Answer:
    status: int
    headers: Message
    body: bytes

    def json(self) -> Any:
        return json.loads(self.body)


@dataclasses.dataclass(frozen=True)
class _Request:
    """`again`: another attempt does no harm, even if an earlier one took effect. `is_data`: it
    takes a timeout and session tokens. `wait`: for a change, in seconds. `is_patient`: it is tried
    for as long as it takes. `only_reads`: whatever its method is."""

    method: str
    path: str
    query: Dict[str, str] = dataclasses.field(default_factory=dict)
    headers: Dict[str, str] = dataclasses.field(default_factory=dict)
    body: Optional[bytes] = None
    level: Optional[str] = None
    idempotency_key: Optional[str] = None
    again: bool = True
    is_data: bool = True
    wait: int = 0
    is_patient: bool = False
    only_reads: bool = False

    @property
    def is_write(self) -> bool:
        return self.method not in ("GET", "HEAD") and not self.only_reads

    def target(self, seconds: float) -> str:
        """`seconds`: after which a proxy should answer."""
        query = dict(self.query)
        if self.wait:
            query["wait"] = f"{self.wait}s"
        if self.is_data and not self.level:
            query["timeout"] = _milliseconds(seconds)
        text = urllib.parse.urlencode(query, errors="surrogateescape")
        return f"{self.path}?{text}" if text else self.path

    def all_headers(self, seconds: float) -> Dict[str, str]:
        headers = dict(self.headers)
        if self.level:
            headers["Consistency"] = f"{self.level};timeout={_milliseconds(seconds)[:-2]}"
        if self.idempotency_key:
            headers["Idempotency-Key"] = f'"{self.idempotency_key}"'
        return headers


class _NotSent(Exception):
    """There was no connection. The cause is an OSError."""


class _Proxy:
    """One proxy, and connections to it that are not in use."""

    def __init__(self, url: str, context: Optional[ssl.SSLContext]) -> None:
        parts = urllib.parse.urlsplit(url)
        if parts.scheme not in ("http", "https") or not parts.hostname or parts.query or \
                parts.fragment or parts.username is not None:
            raise ValueError(f"the URL of a proxy is {url!r}, it should be like "
                             "http://127.0.0.1:8080")
        self.url, self.prefix = url.rstrip("/"), parts.path.rstrip("/")
        self._host, self._port = parts.hostname, parts.port
        self._context = context if parts.scheme == "https" else None
        self._idle: List[Tuple[float, http.client.HTTPConnection]] = []
        self._lock = threading.Lock()

    def close(self) -> None:
        with self._lock:
            idle, self._idle = self._idle, []
        for _, connection in idle:
            connection.close()

    def _connection(self, is_new: bool, seconds: float) -> http.client.HTTPConnection:
        with self._lock:
            while self._idle and not is_new:
                since, connection = self._idle.pop()
                if time.monotonic() - since < IDLE_SECONDS and not _is_closed(connection.sock):
                    return connection
                connection.close()
        if self._context:
            connection = http.client.HTTPSConnection(self._host, self._port, timeout=seconds,
                                                     context=self._context)
        else:
            connection = http.client.HTTPConnection(self._host, self._port, timeout=seconds)
        try:
            connection.connect()
        except OSError as error:
            connection.close()
            raise _NotSent() from error
        return connection

    def exchange(self, request: _Request, headers: Dict[str, str], seconds: float,
                 end: float) -> _Answer:
        """`seconds`: how long the proxy may be silent; `end`: when the whole answer must be there.
        Raises _NotSent, OSError or HTTPException."""
        # A connection that was idle may be closed at this moment. Then nobody can tell whether the
        # request has arrived.
        connection = self._connection(not request.again, min(seconds, CONNECT_SECONDS))
        try:
            sock = connection.sock
            sock.settimeout(seconds + request.wait)
            connection.request(request.method, self.prefix + request.target(0.9 * seconds),
                               request.body, headers)
            response = connection.getresponse()
            body = _read_body(response, sock, seconds, end)
        except BaseException:
            connection.close()
            raise
        if response.will_close:
            connection.close()
        else:
            response.close()
            self._keep(connection)
        return _Answer(response.status, response.headers, body)

    def _keep(self, connection: http.client.HTTPConnection) -> None:
        with self._lock:
            if len(self._idle) < IDLE_MAX:
                self._idle.append((time.monotonic(), connection))
                return
        connection.close()


def _is_closed(sock: Any) -> bool:
    """Whether the proxy has ended an idle connection: a request on it would never arrive."""
    try:
        return bool(select.select([sock], [], [], 0)[0])
    except (OSError, ValueError):  # more open files than select() can tell of
        return True


def _read_body(response: http.client.HTTPResponse, sock: Any, seconds: float, end: float) -> bytes:
    expected, pieces, count = response.length, [], 0
    while expected is None or count < expected:
        left = end - time.monotonic()
        if left <= 0:
            raise TimeoutError("the time was over before the whole answer had come")
        sock.settimeout(min(seconds, left))
        piece = response.read1(PIECE if expected is None else min(PIECE, expected - count))
        if not piece:
            break
        pieces.append(piece)
        count += len(piece)
        if count > ANSWER_MAX:
            raise http.client.HTTPException(f"the answer has more than {ANSWER_MAX} bytes")
    if expected is not None and count < expected:
        raise http.client.IncompleteRead(b"", expected - count)
    return b"".join(pieces)


class Quorate:
    """A cluster.

    urls     where proxies serve the API. Calls go to any one of them, and to the next if it fails
    token    for proxies with an access file: sent as "Authorization: Bearer TOKEN"
    cafile   for https: a file with the certificates of authorities, instead of the system's
    cert     for https: the files of a certificate that says who asks, and of its key
    timeout  for how many seconds a call is tried

    Keys are text or bytes. Namespaces and levels are as in the HTTP reference; a level may have its
    parameters: "bounded;max-stale=2s", "eventual;w=2;dw=1".
    """

    def __init__(self, urls: Union[str, Sequence[str]], *, token: Optional[str] = None,
                 cafile: Optional[str] = None, cert: Optional[Tuple[str, str]] = None,
                 timeout: float = TIMEOUT) -> None:
        context = None
        urls = [urls] if isinstance(urls, str) else list(urls)
        if any(url.startswith("https:") for url in urls):
            context = ssl.create_default_context(cafile=cafile)
            if cert:
                context.load_cert_chain(*cert)
        if not urls:
            raise ValueError("there must be the URL of at least one proxy")
        self._proxies = [_Proxy(url, context) for url in urls]
        self._current = random.randrange(len(urls))  # so that clients share the proxies
        self._headers = {"Authorization": f"Bearer {token}"} if token else {}
        self._timeout = timeout
        self._lock = threading.Lock()
        self._tokens: List[str] = []  # of the session; those of parallel requests stand beside
        self._lost_session: Optional[QuorateError] = None
        self._namespaces: Dict[str, Dict[str, Any]] = {}
        self._namespaces_end = 0.0

    def __enter__(self) -> "Quorate":
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """Closes idle connections. The object can still be used."""
        for proxy in self._proxies:
            proxy.close()

    # Keys

    def get(self, namespace: str, key: Key, *, level: Optional[str] = None,
            timeout: Optional[float] = None) -> Value:
        """Raises NotFound if there is no value."""
        request = _Request("GET", _path("kv", namespace, key), level=level)
        return _value(self._call(request, self._end(timeout)))

    def put(self, namespace: str, key: Key, value: Union[bytes, str], *,
            content_type: Optional[str] = None, ttl: Union[float, str, None] = None,
            if_match: Optional[str] = None, only_new: bool = False, level: Optional[str] = None,
            idempotency_key: Optional[str] = None, timeout: Optional[float] = None) -> str:
        """Writes a value, and returns its ETag. `ttl`: after how many seconds it expires.
        `if_match`: writes only if the current value has this ETag; `only_new`: only if there is no
        value. Otherwise raises ConditionFailed."""
        body = value.encode() if isinstance(value, str) else _copy(value)
        if content_type is None and isinstance(value, str):
            content_type = "text/plain; charset=utf-8"
        query = {} if ttl is None else {"ttl": ttl if isinstance(ttl, str) else _milliseconds(ttl)}
        headers = {"Content-Type": content_type} if content_type else {}
        return self._write("PUT", namespace, key, query, {**headers, **_condition(if_match,
                           only_new)}, body, level, idempotency_key, timeout)

    def delete(self, namespace: str, key: Key, *, if_match: Optional[str] = None,
               level: Optional[str] = None, idempotency_key: Optional[str] = None,
               timeout: Optional[float] = None) -> None:
        """Succeeds also if there is no value, unless `if_match` is given."""
        self._write("DELETE", namespace, key, {}, _condition(if_match, False), None, level,
                    idempotency_key, timeout)

    def patch(self, namespace: str, key: Key, document: Any, *, if_match: Optional[str] = None,
              level: Optional[str] = None, idempotency_key: Optional[str] = None,
              timeout: Optional[float] = None) -> str:
        """Changes a JSON value by a merge patch (RFC 7396), and returns the new ETag."""
        headers = {"Content-Type": "application/merge-patch+json",
                   **_condition(if_match, False)}
        return self._write("PATCH", namespace, key, {}, headers, json.dumps(document).encode(),
                           level, idempotency_key, timeout)

    def keys(self, namespace: str, prefix: Key = "", *, level: Optional[str] = None,
             timeout: Optional[float] = None) -> Iterator[str]:
        """The keys that begin with the prefix. The timeout is for each page. Bytes that are not
        UTF-8 become surrogates, as in names of files, and such a key can be used as it is."""
        for _, rows in self._pages(namespace, {"prefix": _text(prefix)}, level, timeout):
            yield from rows

    def items(self, namespace: str, prefix: Key = "", *, level: Optional[str] = None,
              timeout: Optional[float] = None) -> Iterator[Tuple[str, Value]]:
        """Keys that begin with the prefix, with their values, sorted. Otherwise like keys()."""
        query = {"prefix": _text(prefix), "values": "bytes"}
        for _, rows in self._pages(namespace, query, level, timeout):
            for key, row in rows.items():
                value = _value_of_row(row) or self._find(namespace, key, timeout)
                if value:
                    yield key, value

    def _find(self, namespace: str, key: str, timeout: Optional[float] = None) -> Optional[Value]:
        try:
            return self.get(namespace, key, level="strong", timeout=timeout)
        except NotFound:
            return None

    def _pages(self, namespace: str, query: Dict[str, str], level: Optional[str],
               timeout: Optional[float], is_patient: bool = False) \
            -> Iterator[Tuple[Tuple[str, str], Dict[str, Any]]]:
        """Of each page of a listing its cursor and its ETag, and its rows by key."""
        cursor: Optional[str] = ""
        while cursor is not None:
            answer = self._run(_Request("GET", _path("kv", namespace), {**query, "limit": "1000",
                               "cursor": cursor}, level=level, is_patient=is_patient),
                               self._end(timeout))
            page = answer.json()
            yield ((cursor, str(answer.headers["ETag"])),
                   {_text(urllib.parse.unquote_to_bytes(row["key"])): row for row in page["keys"]})
            cursor = page["cursor"]

    # Following

    def follow(self, namespace: str, key: Key, *, level: Optional[str] = None) \
            -> Iterator[Optional[Value]]:
        """Yields the value, and then each newer one; None when it was deleted. It never ends, and
        goes on when proxies and nodes fail and come back. Of changes that follow each other quickly
        only the last one may appear."""
        tag: Optional[str] = None
        while True:
            request = _Request("GET", _path("kv", namespace, key), level=level, wait=WAIT_SECONDS,
                               headers={"If-None-Match": tag} if tag else {}, is_patient=True)
            try:
                answer = self._run(request, self._end(None))
            except NotFound:
                if tag:
                    tag = None
                    yield None
                continue
            if answer.status == 200:
                value = _value(answer)
                tag = value.etag
                yield value

    def follow_prefix(self, namespace: str, prefix: Key = "") \
            -> Iterator[Tuple[str, Optional[Value]]]:
        """Yields each key that begins with the prefix, with its value, and then each change: the
        key and its new value, or None when it was deleted. Otherwise like follow(). For up to
        10,000 keys; above 1,000, a change may take some seconds to appear."""
        query = {"prefix": _text(prefix), "values": "bytes"}
        known: Dict[str, str] = {}
        while True:
            tags: List[Tuple[str, str]] = []
            rows: Dict[str, Any] = {}
            for tag, some in self._pages(namespace, query, "quorum", None, is_patient=True):
                tags.append(tag)
                rows.update(some)
                if len(rows) > FOLLOWED_MAX:
                    raise ValueError(f"more than {FOLLOWED_MAX} keys begin with {prefix!r}: follow "
                                     "longer prefixes")
            for key in [key for key in known if key not in rows]:
                del known[key]
                yield key, None
            is_complete = True
            for key, row in rows.items():
                if known.get(key, "") >= row["etag"]:
                    continue
                value = _value_of_row(row) or self._find_patiently(namespace, key)
                if value:
                    known[key] = value.etag
                    yield key, value
                # A write that is still under way may be listed and not be read yet.
                is_complete = is_complete and value is not None and value.etag >= row["etag"]
            if is_complete:
                self._wait_for_pages(namespace, query, tags)
            else:
                time.sleep(PAUSE_MAX)

    def _find_patiently(self, namespace: str, key: str) -> Optional[Value]:
        request = _Request("GET", _path("kv", namespace, key), level="strong", is_patient=True)
        try:
            return _value(self._run(request, self._end(None)))
        except NotFound:
            return None

    def _wait_for_pages(self, namespace: str, query: Dict[str, str],
                        tags: List[Tuple[str, str]]) -> None:
        """Returns when one of them has changed."""
        while True:
            for cursor, tag in tags:
                answer = self._run(_Request(
                    "GET", _path("kv", namespace), {**query, "limit": "1000", "cursor": cursor},
                    {"If-None-Match": tag}, level="quorum", is_patient=True,
                    wait=WAIT_SECONDS if len(tags) == 1 else 1), self._end(None))
                if answer.status != 304:
                    return

    # Counters

    def add(self, namespace: str, name: Key, by: int = 1, *, min: Optional[int] = None,
            max: Optional[int] = None, is_exact: bool = True,
            idempotency_key: Optional[str] = None, timeout: Optional[float] = None) \
            -> Optional[int]:
        """Adds to a counter once, and returns the sum; None in namespaces of kind crdt, which do
        not know it at once. If the sum would leave `min` or `max`, raises ConditionFailed.

        A counter of kind crdt remembers some hundred exact additions at a time. For more of them
        say `is_exact=False`; then a lost answer raises OutcomeUnknown."""
        bounds = {"min": min, "max": max}
        body = {"by": by, **{name: bound for name, bound in bounds.items() if bound is not None}}
        is_given = idempotency_key is not None
        if is_exact and not is_given:
            idempotency_key = _new_key()
        answer = self._call(_Request(
            "POST", _path("counters", namespace, name) + ":add", {},
            {"Content-Type": "application/json"}, json.dumps(body).encode(),
            idempotency_key=idempotency_key, again=idempotency_key is not None),
            self._end(timeout), is_given)
        return int(answer.json()["value"]) if answer.body else None

    def counter(self, namespace: str, name: Key, *, level: Optional[str] = None,
                timeout: Optional[float] = None) -> int:
        """The value of a counter; 0 if nothing was added yet."""
        request = _Request("GET", _path("counters", namespace, name), level=level)
        try:
            answer = self._call(request, self._end(timeout))
        except NotFound:
            return 0
        return int(answer.json()["value"])

    # Batches

    def batch(self, lines: Sequence[Mapping[str, Any]], *, timeout: Optional[float] = None) \
            -> List[Dict[str, Any]]:
        """Many requests in few: each line and each answer is an object as in the HTTP reference. A
        `value` may also be bytes. Lines that fail for a moment are sent again, and take effect
        once. Raises nothing for a line: its answer has `status`, `outcome` and `problem`."""
        end = self._end(timeout)
        tokens = ", ".join(self._session(end, 1))  # each line has them
        ready = [self._line(line, tokens, end) for line in lines]
        answers: List[Dict[str, Any]] = [{} for _ in ready]
        open_lines, pause = list(range(len(ready))), PAUSE_MIN
        while open_lines:
            later: List[int] = []
            for numbers in _portions(open_lines, ready):
                for number, answer in zip(numbers, self._send_lines(numbers, ready, end)):
                    before = answers[number].get("outcome", "not-applied")
                    if before != "not-applied" and answer.get("outcome") == "not-applied" and \
                            not _is_decided(answer):
                        answer["outcome"] = before  # this attempt did nothing, an earlier one may
                    answers[number] = answer
                    if answer["status"] in PASSING:
                        later.append(number)
            open_lines = later
            if later and time.monotonic() + pause >= end:
                break
            if later:
                time.sleep(pause)
                pause = min(2 * pause, PAUSE_MAX)
        return answers

    def transfer(self, lines: Sequence[Mapping[str, Any]], *,
                 idempotency_key: Optional[str] = None, timeout: Optional[float] = None) \
            -> List[Dict[str, Any]]:
        """Changes 2 to 16 keys of kind cas: all lines take effect, or none. Lines and answers are
        those of a batch. If a condition or bound does not hold, raises ConditionFailed, and `line`
        of that says whose. If all lines are `get`, they show the values of one moment.

        A transfer is of no session: to see it at once, read at level "strong"."""
        end = self._end(timeout)
        only_reads = all(line.get("op") == "get" for line in lines)
        body = b"".join(json.dumps(_packed(line)).encode() + b"\n" for line in lines)
        while True:
            seconds = 0.8 * min((end - time.monotonic()) / 2, ATTEMPT_SECONDS)
            request = _Request(
                "POST", "/v1/batch", {"atomic": "1", "timeout": _milliseconds(seconds)},
                {"Content-Type": "application/x-ndjson"}, body, is_data=False,
                only_reads=only_reads,
                idempotency_key=None if only_reads else idempotency_key or _new_key())
            try:
                answer = self._run(request, end, True)
            except NotApplied as error:
                # Others that wanted its keys have given it up. They may do so only once for a key.
                if error.slug != "operation-fenced" or idempotency_key or time.monotonic() >= end:
                    raise
                time.sleep(random.uniform(0, PAUSE_MIN))
            else:
                return [json.loads(line) for line in answer.body.splitlines()[:len(lines)]]

    def _line(self, line: Mapping[str, Any], tokens: str, end: float) -> bytes:
        ready = _packed(line)
        if tokens:
            ready.setdefault("session-token", tokens)
        operation = ready.get("op")
        is_keyed = operation in ("patch", "add", "append") or (
            operation in ("put", "delete") and self._remembers(
                str(ready.get("ns")), ready.get("level"),
                "if-match" in ready or "if-none-match" in ready, end))
        if is_keyed:
            ready.setdefault("idempotency-key", _new_key())
        return json.dumps(ready).encode() + b"\n"

    def _send_lines(self, numbers: List[int], lines: List[bytes], end: float) \
            -> List[Dict[str, Any]]:
        body = b"".join(lines[number] for number in numbers)
        try:
            answer = self._run(_Request("POST", "/v1/batch", {},
                                        {"Content-Type": "application/x-ndjson"}, body,
                                        is_data=False), end)
        except QuorateError as error:
            problem = {"type": f"/problems/{error.slug}", "title": error.title,
                       "detail": error.detail, "do": error.remedy}
            return [{"status": error.status, "outcome": error.outcome, "problem": problem}
                    for _ in numbers]
        answers = [json.loads(line) for line in answer.body.splitlines()[:len(numbers)]]
        self._learn([], [one.pop("session-token") for one in answers if "session-token" in one])
        return answers

    # How a request is carried out

    def _end(self, timeout: Optional[float]) -> float:
        return time.monotonic() + (self._timeout if timeout is None else timeout)

    def _write(self, method: str, namespace: str, key: Key, query: Dict[str, str],
               headers: Dict[str, str], body: Optional[bytes], level: Optional[str],
               idempotency_key: Optional[str], timeout: Optional[float]) -> str:
        end = self._end(timeout)
        is_given = idempotency_key is not None
        has_condition = "If-Match" in headers or "If-None-Match" in headers
        if not is_given and (method == "PATCH" or self._remembers(namespace, level, has_condition,
                                                                  end)):
            idempotency_key = _new_key()
        answer = self._call(_Request(method, _path("kv", namespace, key), query, headers, body,
                                     level, idempotency_key), end, is_given)
        return str(answer.headers["ETag"])

    def _remembers(self, namespace: str, level: Optional[str], has_condition: bool,
                   end: float) -> bool:
        """Whether replicas remember the Idempotency-Key of a PUT or DELETE. Elsewhere the last
        writer wins, and what is sent again counts from then."""
        known = self._namespace(namespace, end)
        if known.get("kind") != "mixed" or has_condition:
            return known.get("kind") in ("cas", "mixed")
        return (level or str(known["write"])).split(";")[0] not in BLIND_LEVELS

    def _namespace(self, name: str, end: float) -> Dict[str, Any]:
        """Its kind and default levels; empty if there is none, or none for this client."""
        if time.monotonic() > self._namespaces_end or name not in self._namespaces:
            answer = self._run(_Request("GET", "/v1/namespaces", is_data=False), end)
            self._namespaces = {one["name"]: one for one in answer.json()["namespaces"]}
            self._namespaces_end = time.monotonic() + NAMESPACES_SECONDS
        return self._namespaces.get(name, {})

    def _run(self, request: _Request, end: float, is_key_given: bool = False) -> _Answer:
        """Sends a request until it is answered for good, or the time is over. `is_key_given`: it
        may have been sent before, by somebody else."""
        doubt: Optional[QuorateError] = None  # of an attempt that may have taken effect
        failures, pause, is_session_over = 0, PAUSE_MIN, False
        last_begin = end - min(ATTEMPT_MIN_SECONDS, (end - time.monotonic()) / 10)
        while True:
            if request.is_patient:
                end = self._end(None) + request.wait
            result = self._try(request, end)
            if isinstance(result, _Answer):
                return result
            error, failures = result, failures + 1
            error.idempotency_key = request.idempotency_key
            if error.slug == "bad-session-token" and not is_session_over:
                self._end_session(request, error, end)
                is_session_over = True
                continue
            if error.slug == "history-lost" and not doubt and not is_key_given:
                # An eventual write has erased what the key remembers, and nothing was sent before.
                request = dataclasses.replace(request, idempotency_key=None, again=False)
                continue
            if error.outcome != "not-applied" and request.is_write:
                state, answer = self._look_up(request, error, end)
                if answer:
                    return answer
                if state == "not-applied":
                    error = NotApplied(error.slug, error.status, state, error.title, error.detail,
                                       error.remedy)
                elif not request.again:
                    raise error
                elif not doubt or doubt.outcome != "applied":
                    doubt = error
            delay = self._delay(error, failures, pause)
            if error.status not in PASSING and error.slug != "contention" or \
                    error.slug == "not-trusted" and failures >= len(self._proxies) or \
                    time.monotonic() + delay >= last_begin and not request.is_patient:
                is_decided = request.idempotency_key and error.slug in DECISIONS
                raise doubt if doubt and not is_decided else error
            if delay:
                time.sleep(delay)
                pause = min(2 * pause, PAUSE_MAX)

    def _delay(self, error: QuorateError, failures: int, pause: float) -> float:
        """Before the next attempt. Another proxy is tried at once, unless this client sends too
        much; all of them are given time."""
        if error.status != 429 and failures % len(self._proxies):
            return 0
        return error._retry_after + pause * random.uniform(0.5, 1)

    def _look_up(self, request: _Request, error: QuorateError, end: float) \
            -> Tuple[str, Optional[_Answer]]:
        """What became of a write without an Idempotency-Key, and its answer if it was applied. With
        one, sending it again tells as well."""
        if request.idempotency_key or not error.operation or self._wants_more(request, end):
            return error.outcome, None
        is_blind = error.operation.rsplit("/", 1)[1].startswith("v")
        question = _Request("GET", error.operation) if is_blind else \
            _Request("POST", error.operation + ":resolve")
        try:
            story = self._run(question, end).json()
        except QuorateError:
            return error.outcome, None
        if story["state"] != "applied":
            return str(story["state"]), None
        headers = Message()
        headers["ETag"] = story.get("etag", "")
        return "applied", _Answer(204, headers, b"")

    def _try(self, request: _Request, end: float) -> Union[_Answer, QuorateError]:
        """One attempt, at the current proxy; after a failure another one is the current."""
        left = end - time.monotonic() - request.wait
        seconds = max(min(left / 2, ATTEMPT_SECONDS), 0.001)
        tokens = self._session(end) if request.is_data else []
        headers = {**self._headers, **request.all_headers(0.9 * seconds)}
        if tokens:
            headers["Session-Token"] = ", ".join(tokens)
        place = self._current
        proxy = self._proxies[place]
        try:
            answer = proxy.exchange(request, headers, seconds, end)
        except _NotSent as error:
            failure = _unreachable(proxy.url, error.__cause__, "not-applied")
        except (OSError, http.client.HTTPException) as error:
            proxy.close()  # its other connections are probably broken, too
            failure = _unreachable(proxy.url, error,
                                   "unknown" if request.is_write else "not-applied")
        else:
            self._learn(tokens, answer.headers.get_all("Session-Token") or [])
            if _is_done(answer):
                return answer
            failure = _failure(request, answer)
        if failure.status in PASSING and failure.status != 429 and self._current == place:
            self._current = (place + 1) % len(self._proxies)
        return failure

    # The session

    def _session(self, end: float, count_max: int = TOKENS_MAX) -> List[str]:
        """The tokens to send: together they stand for everything that the session has seen."""
        with self._lock:
            tokens = list(self._tokens)
        while len(tokens) > count_max:
            some = tokens[:TOKENS_MAX]
            answer = self._run(_Request("POST", "/v1/sessions:merge", {},
                                        {"Content-Type": "application/json"},
                                        json.dumps({"tokens": some}).encode(), is_data=False), end)
            self._learn(some, [answer.json()["token"]])
            with self._lock:
                tokens = list(self._tokens)
        return tokens

    def _learn(self, sent: List[str], got: List[str]) -> None:
        """An answer's token covers those that were sent."""
        if got:
            with self._lock:
                self._tokens = [one for one in self._tokens if one not in sent] + got

    def _call(self, request: _Request, end: float, is_key_given: bool = False) -> _Answer:
        """A request about one key, as a part of the session. Only with a token do answers bring the
        next one, so the first request is preceded by one that begins the session."""
        lost = self._lost_session
        if lost and self._level(request, end).startswith("session"):
            self._lost_session = None
            raise lost
        if not self._tokens:
            path = "/v1/kv/" + request.path.split("/", 3)[3].split(":")[0]
            try:
                self._run(_Request("HEAD", path, level="session"), end)
            except NotApplied as error:
                if error.status in PASSING:
                    raise
        return self._run(request, end, is_key_given)

    def _level(self, request: _Request, end: float) -> str:
        known = {} if request.level else \
            self._namespace(urllib.parse.unquote(request.path.split("/")[3]), end)
        return request.level or str(known.get("write" if request.is_write else "read"))

    def _wants_more(self, request: _Request, end: float) -> bool:
        """Than the write quorum, which is what an operation tells of."""
        level = self._level(request, end)
        quorum = self._namespace(urllib.parse.unquote(request.path.split("/")[3]), end).get("ws", 0)
        return level.startswith("all") or any(int(count) > quorum
                                              for count in re.findall(r"w=(\d+)", level))

    def _end_session(self, request: _Request, error: QuorateError, end: float) -> None:
        """The proxies do not accept its tokens any more, since they have another session_key than
        before. Raises the error if the request relies on the session; else the next one that does
        will fail, once."""
        with self._lock:
            self._tokens = []
        if self._level(request, end).startswith("session"):
            raise error
        self._lost_session = error


def _milliseconds(seconds: float) -> str:
    return f"{max(int(1000 * seconds), 1)}ms"


def _new_key() -> str:
    return str(uuid.uuid4())


def _bytes(key: Key) -> bytes:
    return key.encode("utf-8", "surrogateescape") if isinstance(key, str) else _copy(key)


def _copy(value: bytes) -> bytes:
    """Raises TypeError for a number, of which bytes() would make as many zeros."""
    return memoryview(value).tobytes()


def _text(key: Key) -> str:
    return key if isinstance(key, str) else key.decode("utf-8", "surrogateescape")


def _path(kind: str, namespace: str, key: Optional[Key] = None) -> str:
    path = f"/v1/{kind}/{urllib.parse.quote(namespace, safe='')}"
    if key is None:
        return path
    if not key:
        raise ValueError("a key has at least one byte")
    return f"{path}/{urllib.parse.quote(_bytes(key), safe='')}"


def _condition(if_match: Optional[str], only_new: bool) -> Dict[str, str]:
    if only_new:
        return {"If-None-Match": "*"}
    return {"If-Match": if_match} if if_match else {}


def _value(answer: _Answer) -> Value:
    ttl = answer.headers["Quorate-Ttl"]
    return Value(answer.body, str(answer.headers["ETag"]), answer.headers["Content-Type"],
                 float(ttl) if ttl else None)


def _value_of_row(row: Dict[str, Any]) -> Optional[Value]:
    """Of a listing with values; None if it is too large to be there."""
    if "encoding" not in row:
        return None
    text = row["value"]
    value = base64.b64decode(text) if row["encoding"] == "base64" else text.encode()
    ttl = None
    if row.get("expires"):
        moment = datetime.datetime.fromisoformat(row["expires"].replace("Z", "+00:00"))
        ttl = max(moment.timestamp() - time.time(), 0.0)
    return Value(value, row["etag"], row.get("content-type"), ttl)


def _portions(numbers: List[int], lines: List[bytes]) -> Iterator[List[int]]:
    """The numbers of lines that fit into one batch."""
    portion: List[int] = []
    size = 0
    for number in numbers:
        if portion and (len(portion) == BATCH_LINES or size + len(lines[number]) > BATCH_BYTES):
            yield portion
            portion, size = [], 0
        portion.append(number)
        size += len(lines[number])
    if portion:
        yield portion


def _packed(line: Mapping[str, Any]) -> Dict[str, Any]:
    """A line of a batch with its bytes as JSON can have them."""
    ready = dict(line)
    if isinstance(ready.get("value"), (bytes, bytearray)):
        ready["base64"] = base64.b64encode(ready.pop("value")).decode()
    if isinstance(ready.get("key"), bytes):
        ready["key-base64"] = base64.b64encode(ready.pop("key")).decode()
    return ready


def _is_decided(answer: Mapping[str, Any]) -> bool:
    return str(answer.get("problem", {}).get("type")).rsplit("/", 1)[-1] in DECISIONS


def _kind(outcome: str) -> Type[QuorateError]:
    return {"unknown": OutcomeUnknown, "applied": LevelNotReached}.get(outcome, NotApplied)


def _unreachable(url: str, error: Optional[BaseException], outcome: str) -> QuorateError:
    kind = _kind(outcome)
    reason = str(error) or type(error).__name__
    if isinstance(error, ssl.SSLCertVerificationError):
        return kind("not-trusted", 0, outcome, "The certificate of the proxy is not trusted",
                    f"{url}: {error.verify_message}.", "Give the authority's certificate as "
                    "`cafile`, and use a host name that the proxy's certificate has.")
    return kind("unreachable", 0, outcome, "No proxy answers", f"{url}: {reason}.",
                "Make sure that a proxy runs there and that this machine reaches it, or give the "
                "URLs of more proxies.")


def _is_done(answer: _Answer) -> bool:
    """Whether a proxy has done what was asked. Another server at that URL may say so as well."""
    return (answer.status == 304 or answer.status // 100 == 2) and "Request-Id" in answer.headers


def _failure(request: _Request, answer: _Answer) -> QuorateError:
    """The exception for an answer that is none of those."""
    problem: Dict[str, Any] = {}
    if answer.headers.get_content_type() == "application/problem+json" and answer.body:
        problem = answer.json()
    # Another server on the way may answer without a word about the outcome.
    is_refused = 300 <= answer.status < 500
    guess = "unknown" if request.is_write and not is_refused else "not-applied"
    outcome = problem.get("outcome", guess)
    slug = problem.get("type", "/http-error").rsplit("/", 1)[1]
    kind = _kind(outcome)
    if kind is NotApplied:
        kind = {"key-not-found": NotFound, "precondition-failed": ConditionFailed,
                "counter-bound": ConditionFailed}.get(slug, NotApplied)
    error = kind(slug, answer.status, outcome, problem.get("title", "No proxy has answered"),
                 problem.get("detail", f"The answer to {request.method} {request.path} is not from "
                                       "a proxy of Quorate."),
                 problem.get("do", "Correct the URL of the proxy, or look at the server in front "
                                   "of it."))
    error.etag, error.operation = answer.headers["ETag"], problem.get("operation")
    error.line = problem.get("line")
    retry = answer.headers["Retry-After"] or ""
    error._retry_after = float(retry) if retry.isdigit() else 0.0
    return error
