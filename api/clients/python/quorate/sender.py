"""Repeats a request until it is answered, so that it takes effect once."""
from __future__ import annotations

import contextlib
import dataclasses
import functools
import http.client
import json
import random
import re
import time
from typing import Any, Callable, Dict, Iterator, List, Mapping, Optional, Sequence, Set, Tuple

from .answers import _Answer, _failure, _is_done
from .arguments import _further_headers, _timeout
from .call import _Call, _new_key
from .cluster import _Cluster
from .defaults import _Defaults, _default_for
from .errors import (NotApplied, OUTDATED, PASSING, QuorateError, _error, _is_passing,
                     _note_if_cancelled, _recast, _unreachable)
from .limits import CONNECT_SECONDS, Key, PAUSE_MAX, PAUSE_MIN, SLOW_SECONDS, Seconds, _Ask
from .requests import _Part, _Request
from .results import OnReceipt
from .session import PASSIVE, _SessionState
from .stamps import FORGOTTEN, _Memory, _is_stamped, _other_key
from .transport import _NotSent, _new_request_id
from .waits import _TASK_WAITS, _Flag, _Turns, _waits

COOKIE_TOKENS = 8  # tokens in Session.token: 2 KB, half of what a cookie holds
NAMESPACES_SECONDS = 300.0  # the namespaces' kinds and default levels are cached this long
# A call waits this share of its time for another call's read of the namespaces. Then it asks by
# itself, since that read may be stuck.
WAIT_SHARE = 0.1
BLIND_LEVELS = {"eventual", "session"}
# Without an Idempotency-Key, these count or delete anew each time, whatever their level.
UNREPEATABLE = {"add", "append", "patch", "deletion", "delete-counter", "delete-set",
                "delete-timeline"}
REPLIES = ("level", "else", "r", "w", "dw", "sloppy")  # these say which replies a request needs


class _Backoff:
    """Says how long a request waits after each of its `failures`."""

    def __init__(self, proxies: int) -> None:
        self._proxies, self._pause, self.failures = proxies, PAUSE_MIN, 0

    def next_delay(self, status: int, retry_after: float) -> float:
        self.failures += 1
        # Another proxy is tried at once, unless this client sends too much.
        if status != 429 and self.failures % self._proxies:
            return 0
        pause, self._pause = self._pause, min(2 * self._pause, PAUSE_MAX)
        return retry_after + pause * random.uniform(0.5, 1)


class _Sender:
    """Carries out the requests of a client or of a user's session: it chooses their proxies and
    Idempotency-Keys, and repeats them until their outcome is known or their time is over."""

    def __init__(self, cluster: _Cluster, timeout: float, headers: Dict[str, str],
                 more_headers: Optional[Callable[[], Mapping[str, str]]] = None,
                 tokens: Optional[List[str]] = None, defaults: _Defaults = _Defaults()) -> None:
        self.cluster, self.timeout, self.defaults = cluster, timeout, defaults
        self.headers, self.more_headers = headers, more_headers
        self.session = _SessionState(self, tokens)

    def begin(self, timeout: Seconds, on_receipt: OnReceipt, key: object = None) -> _Call:
        self.cluster.enter_process()
        return _Call(self.timeout if timeout is None else _timeout(timeout), on_receipt, key,
                     self.defaults.on_receipt)

    def _with_default(self, request: _Request, ask: _Ask, call: _Call,
                      needs_consensus: bool = False) -> _Request:
        """The library's own reads name their level, and followers choose theirs."""
        if request.ask or not request.namespace or call.is_patient:
            return request
        return dataclasses.replace(request, ask=_default_for(
            request, ask, self.namespace(request.namespace, call), needs_consensus))

    @contextlib.contextmanager
    def under_way(self, parts: Sequence[_Part], call: _Call) -> Iterator[None]:
        """Surrounds each read, write and batch. A call takes turns only with those that need the
        same replies, so that strong ones cannot hold up eventual ones in an outage. Threads need no
        turns, since their number limits the connections."""
        if not call.is_patient and _waits() is _TASK_WAITS:
            needs = frozenset([(part.namespace, part.is_write, *map(part.ask.get, REPLIES))
                               for part in parts])
            # A write waits for the time of its token, which must not cost other users their turns.
            call.take_turn(_Turns.of((self.cluster, call.lane, needs, self.session.is_ahead())))
        try:
            yield
        finally:
            call.end_turn()

    def read(self, request: _Request, call: _Call, key: Optional[Key] = None) -> _Answer:
        """Runs a read, and reports its receipt. A read of a `key` joins the session first."""
        _check_within(request, call)
        try:
            if self.defaults.read:
                request = self._with_default(request, self.defaults.read, call)
            with self.under_way(request.lines or [request], call):
                if key and self.session.is_joined_by(request):
                    self.session.join(request.namespace, [request], call)
                else:
                    self.session.activate([request])
                answer = self.run(request, call)
        except QuorateError as error:
            call.tell(error.receipt)
            raise
        if answer.status != 304:
            call.tell(answer.receipt)
        return answer

    def write(self, operation: str, request: _Request, call: _Call, key: Optional[Key] = None,
              is_exact: Optional[bool] = None) -> _Answer:
        _check_within(request, call)
        has_condition = "If-Match" in request.headers or "If-None-Match" in request.headers

        def needs_key() -> bool:
            return is_exact if is_exact is not None else self.needs_key(
                operation, request.namespace, request.ask, has_condition, call)

        def send(has_key: bool) -> _Answer:
            call.key = self._key_of_write(request, call) if has_key else None
            call.is_once = self.is_once(operation, request, has_key,
                                        "id" in request.query and not call.payment, call)
            if key:
                self.session.join(request.namespace, [request], call)
            return self.run(request, call)

        try:
            if self.defaults.write:
                request = self._with_default(request, self.defaults.write, call, has_condition or
                                             bool(call.key) or operation in ("add", "patch"))
            with self.under_way(request.lines or [request], call):
                has_key = bool(call.key) or needs_key()
                try:
                    answer = send(has_key)
                except NotApplied as refusal:
                    if refusal.slug not in OUTDATED or call.is_key_given or call.doubt:
                        raise
                    self.cluster.namespaces_end = 0.0
                    if refusal.slug == "namespace-not-found" or needs_key() == has_key:
                        raise
                    answer = send(not has_key)
        except QuorateError as last:
            error = call.verdict(last, operation)
            call.tell(error.receipt)
            raise error from None
        except BaseException as other:
            _note_if_cancelled(other, idempotency_key=call.key)
            raise
        call.tell(answer.receipt)
        return answer

    def _key_of_write(self, request: _Request, call: _Call) -> str:
        """The keys of markers and of a lock's own calls are never handed out, and need no stamp."""
        if not call.key and (call.is_key_given or call.lane):
            return _new_key()
        if call.key and not _is_stamped(call.key):
            return call.key
        if call.is_key_given:
            self.cluster.namespaces_end = 0.0  # The URL may lead to another cluster by now.
        memory = self.memory(request.lines or [request], bool(request.lines), call)
        key = call.key or _new_key() + memory.stamp()
        call.key_end = memory.end_of(key)
        if self._may_be_forgotten(call):
            raise _error(FORGOTTEN, 409, "unknown")
        return key

    def memory(self, parts: Sequence[_Part], is_transaction: bool, call: _Call) -> _Memory:
        known = [self.namespace(name, call) for name in {part.namespace for part in parts}]
        return _Memory.of(self.cluster.id, self.cluster.lead, known, is_transaction)

    def _may_be_forgotten(self, call: _Call) -> bool:
        return bool(call.doubt or call.is_key_given) and time.time() > call.key_end

    def is_once(self, operation: str, part: _Part, has_key: bool, has_id: bool,
                call: _Call) -> bool:
        """Returns whether a write must not be sent again while an attempt is in doubt. That attempt
        could arrive after the call has returned, and undo later writes. Weak levels promise no such
        order. No key protects an append with an id."""
        if operation in ("delete-entry", "copy") or has_key and not has_id:
            return False
        if operation in UNREPEATABLE and not has_key:
            return True
        known = self.namespace(part.namespace, call)
        return not _is_weak(known, part.ask) and _fallback(known, part.ask) not in BLIND_LEVELS

    def has_changed(self, page: _Request, tag: Optional[str], wait: float, call: _Call) -> bool:
        """A cache may leave out If-None-Match, so an answer with the same ETag is no change."""
        began, headers = time.monotonic(), {"If-None-Match": tag} if tag else {}
        answer = self.run(dataclasses.replace(page, headers=headers, wait=wait), call)
        if answer.status != 304 and not (tag and tag in ("*", answer.headers.get("etag"))):
            return True
        call.rest(began, wait)
        return False

    def needs_key(self, operation: str, namespace: str, ask: _Ask, has_condition: bool,
                  call: _Call) -> bool:
        """Returns whether the write gets an Idempotency-Key. Last-writer-wins writes do not, since
        the cluster would not remember it. Nor do writes that may fall back to a weaker level."""
        if "else" in ask or operation not in ("put", "delete", "append"):
            return "else" not in ask and operation in ("patch", "add", "transaction")
        known = self.namespace(namespace, call)
        if operation == "append":
            return not _fallback(known, ask)
        if known.get("kind") != "mixed" or has_condition or known.get("require_idempotency_key"):
            return has_condition or known.get("kind") in ("cas", "mixed")
        return not _fallback(known, ask) and not _is_weak(known, ask)

    def namespace(self, name: str, call: _Call) -> Dict[str, Any]:
        """Returns a namespace's settings, or {} if it does not exist or may not be read."""
        def is_due() -> bool:
            return time.monotonic() > self.cluster.namespaces_end or \
                name not in self.cluster.namespaces and not call.has_listed

        if is_due() and self.cluster.namespaces_read:
            self.cluster.namespaces_read.wait_until(time.monotonic() + WAIT_SHARE * call.left())
        if is_due():
            self._read_namespaces(call)
        return self.cluster.namespaces.get(name, {})

    def _read_namespaces(self, call: _Call) -> None:
        read = self.cluster.namespaces_read = _Flag()
        try:
            answer = self.run(_Request("GET", "/v1/namespaces"), call)
            listed, call.has_listed = answer.json(), True
            self.cluster.namespaces = {one["name"]: one for one in listed["namespaces"]}
            self.cluster.id, self.cluster.lead = listed.get("cluster", ""), answer.lead()
            self.cluster.namespaces_end = time.monotonic() + NAMESPACES_SECONDS
        finally:
            read.set()

    def run(self, request: _Request, call: _Call) -> _Answer:
        """Sends a request until it is answered for good, or the time is over. Raises the failure of
        the last attempt."""
        if request.joins:
            self.session.join(request.joins, [], call)
        backoff = _Backoff(len(self.cluster.proxies))
        while True:
            if call.is_patient:
                call.restart(request.wait)
            try:
                return self.try_once(request, call)
            except QuorateError as failure:
                error = failure
            if request.wait and not call.is_patient:  # the call may have no time for a second wait
                request = dataclasses.replace(request, wait=0)
            if (request.joins or request.namespace) and self.session.mend(request, error, call):
                continue
            if request.is_write and call.key and not call.is_key_given and not call.doubt:
                if error.slug == "history-lost" and request.namespace:
                    # An eventual write has erased the record's idempotency history. No earlier
                    # attempt took effect, so the write is sent once without a key.
                    call.key, call.is_once = None, True
                    continue
                if error.slug == "quorum-unavailable" and request.path.endswith(":add"):
                    call.key = _other_key(call.key)  # in kind crdt, it may pick another replica
            if request.is_write and error.outcome != "not-applied":
                state, answer = self._look_up(request, error, call)
                if answer:
                    return answer
                if state == "not-applied":
                    error = _recast(error, state)
                else:
                    if not call.doubt or call.doubt.outcome != "applied":
                        call.doubt = error
                    if call.is_once:
                        raise error
            delay = backoff.next_delay(error.status, error._retry_after)
            # A read may have to write back, so a follower also waits until the disks have room.
            is_passing = _is_passing(error.status, error.slug) or \
                call.is_patient and error.status == 507
            if not is_passing or not call.has_time_after(delay) or \
                    error.slug == "not-trusted" and backoff.failures >= len(self.cluster.proxies):
                raise error
            if delay:
                call.sleep(delay)
                if not call.has_time_after(0):  # a busy machine can sleep much longer
                    raise error
            if request.is_write and self._may_be_forgotten(call):
                raise error

    def _look_up(self, request: _Request, error: QuorateError, call: _Call) \
            -> Tuple[str, Optional[_Answer]]:
        """Looks up the outcome of a write without an Idempotency-Key, and its answer if it was
        applied. A write with a key needs no lookup, because resending it gives the outcome."""
        path = error.operation or ""
        if call.key or not re.fullmatch(r"/v1/kv/[!-~]+/operations/\w+", path):
            return error.outcome, None
        is_blind = path.rsplit("/", 1)[1].startswith("v")
        try:
            # The lookup only shows whether a write quorum has it, so it cannot confirm more.
            known = self.namespace(request.namespace, call)
            if request.ask.get("level", known.get("write")) == "all" or \
                    any(int(request.ask.get(name, 0)) > known.get("ws", 0) for name in ("w", "dw")):
                return error.outcome, None
            answer = self.run(_Request("GET" if is_blind else "POST",
                                       path if is_blind else path + ":resolve",
                                       namespace=request.namespace), call)
        except QuorateError:
            return error.outcome, None
        story = answer.json()
        if story["state"] != "applied":
            return str(story["state"]), None
        return "applied", _Answer(204, {**answer.headers, "etag": story.get("etag", "")}, b"")

    def try_once(self, request: _Request, call: _Call) -> _Answer:
        """Makes one attempt at the current proxy, and moves on to the next if it is in trouble."""
        self.cluster.enter_process()
        tokens = call.tokens = self.session.tokens_for(request, call)
        further = call.headers() if call.headers else _further_headers(self.more_headers)
        headers = {**further, **self.headers, **request.headers, "Request-Id": _new_request_id()}
        if tokens:
            headers["Session-Token"] = ", ".join(tokens)
            if self.session.is_passive and request.is_write and request.namespace:
                headers["Prefer"] = PASSIVE
        if call.key and request.is_write:
            headers["Idempotency-Key"] = json.dumps(call.key)
        left = call.left() - request.wait
        if left <= 0:
            raise NotApplied("timeout", 0, "not-applied", "The time of the call is over",
                             "The request was not sent.", "Give the call a longer timeout.")
        proxies, route = self.cluster.proxies, call.route or self.cluster.route()
        proxy, began = proxies[route[0]], time.monotonic()
        # The silent proxy may still carry out the request, so a repetition has to be harmless.
        is_harmless = not request.is_write or (call.key or request.has_keys) and not call.is_once
        may_leave = is_harmless and request.path != "/v1/snapshots" and not request.wait and \
            call.departures < len(proxies) - 1
        call.is_silent = functools.partial(proxy.is_silent, proxies) if may_leave else None
        try:
            answer = proxy.exchange(request, left, headers, call)
        except _NotSent as error:
            failure = _unreachable(proxy.url, error.__cause__, "not-applied")
        except (OSError, http.client.HTTPException) as error:
            proxy.close()  # its other connections are probably broken, too
            failure = _unreachable(proxy.url, error,
                                   "unknown" if request.is_write else "not-applied")
            failure.request_id = headers["Request-Id"]
        else:
            if time.monotonic() - began > SLOW_SECONDS and not request.wait:
                self.cluster.note_slow_answer(route[0])
            self.session.learn_from_answer(request, answer, call)
            if call.route and answer.status not in PASSING:
                self.cluster.note_answer(route[0])
                call.route = []
            if _is_done(answer):
                return answer
            failure = _failure(request, answer)
        if failure.status in PASSING and failure.status != 429:
            call.route = route[1:] + route[:1]
            if failure.slug in ("unreachable", "not-trusted", "http-error"):
                self.cluster.note_absence(route[0], call.route[0])
        raise failure


class _UserSender(_Sender):
    """The sender of a user's session, whose tokens have to fit a cookie."""

    def __init__(self, shared: _Sender, defaults: _Defaults, tokens: List[str]) -> None:
        super().__init__(shared.cluster, shared.timeout, shared.headers, shared.more_headers,
                         tokens, defaults)
        self._calls: Set[_Call] = set()

    @contextlib.contextmanager
    def under_way(self, parts: Sequence[_Part], call: _Call) -> Iterator[None]:
        """The last of several parallel calls merges their tokens."""
        if not call.is_patient and not call.lane:
            self._calls.add(call)
        try:
            with super().under_way(parts, call):
                yield
        finally:
            self._calls.discard(call)
            if not self._calls:
                merge = _Call(min(call.end - time.monotonic(), CONNECT_SECONDS), None)
                merge.headers = call.headers
                with contextlib.suppress(QuorateError):  # the tokens stay valid, only longer
                    self.session.tokens.at_most(COOKIE_TOKENS, merge)


def _fallback(known: Mapping[str, Any], ask: _Ask) -> Optional[str]:
    """Returns the level to which a write may fall back, given its namespace's settings."""
    return ask.get("else", None if ask.keys() & {"level", "w", "dw"} else known.get("write_else"))


def _is_weak(known: Mapping[str, Any], ask: _Ask) -> bool:
    """Returns whether a write may be acknowledged before a write quorum has it on disk."""
    disks = ask.get("dw", ask.get("w", ""))
    if "sloppy" in ask:
        return True
    if "level" not in ask and disks.isdigit():
        return bool(int(disks) < known.get("ws", 0))
    return ask.get("level", known.get("write")) in BLIND_LEVELS


def _check_within(request: _Request, call: _Call) -> None:
    if int(request.ask.get("within", 0)) >= 1000 * call.timeout:
        raise ValueError(f"within={request.ask['within']}ms leaves no time for else: it should be "
                         f"less than the timeout, {call.timeout:g} seconds")
