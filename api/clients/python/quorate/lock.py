"""Takes, renews and releases a lock, and keeps its waiters in order."""
from __future__ import annotations

import contextlib
import functools
import itertools
import json
import os
import re
import threading
import time
from typing import Any, Callable, Dict, Iterable, List, Optional, Sequence, Set, Tuple

from .arguments import _bytes, _further_headers, _is_number, _seconds, _several, _shown, _ttl
from .batches import TRANSACTION_LINES, _batch, _transact
from .call import _Call, _Stopped, _new_key
from .errors import (ConditionFailed, LockLost, NotApplied, NotFound, QuorateError, _error,
                     _is_passing, _recast, _slug)
from .limits import Key, LEFT_OUT, PAUSE_MAX, PAUSE_MIN, Seconds, Ttl, WAIT_SECONDS
from .lines import AnyLine, Line, _Line, _members_of, _result_of_line
from .payments import _once
from .requests import _about
from .results import OnReceipt, Results, Value
from .sender import _Sender
from .waits import _Flag, _waits

LOCK_SECONDS = 10.0
LOCK_MARK = b"quorate-lock "  # the value of a lock's key is this and its holder's random name
LOCK_ORDER = re.compile(rb'\{("[0-9a-f]{16}":1(,(?=")|(?=\})))*\}')  # the ids of a lock's waiters
LOCK_KEY_BYTES = 4000  # a lock with a longer name has no room for the names of its queue
TICKET_SECONDS = 5.0  # the ticket of a waiter that has died lasts at most this long
UNCLAIMED_SECONDS = 2.0  # a waiter loses its place if it leaves a free lock alone for this long


class _Lease:
    """One caller's use of a lock. It notes each write before sending it, so that release() can undo
    it wherever the caller is interrupted.

    A lock is two keys, whose value is the holder's name; that of release 0.6.0 is empty. KEY
    expires unless it is renewed. KEY.fence is written once by each holder, so its ETag can guard
    the holder's transactions whatever the renewals are doing.

    The callers of one client wait for each other, and only the first asks the cluster. If it has to
    wait there, it keeps a ticket KEY.lock-queue.ID alive, appends ID to the JSON object in
    KEY.lock-queue-order, and watches the ticket before its own. That queue only gives the order: a
    waiter that misses its place tries too early, and is refused by KEY."""

    def __init__(self, sender: _Sender, namespace: str, key: Key, ttl: Ttl,
                 wait: Seconds, on_lost: Callable[[], None]) -> None:
        if ttl == "none":
            raise ValueError("the ttl of a lock should be a duration, or a dead holder keeps it")
        if (seconds := _seconds(wait)) is not None and not (_is_number(seconds) and seconds >= 0):
            raise ValueError(f"wait is {_shown(wait)}, it should be 0 or more seconds, or None")
        _about("GET", "kv", namespace, key, None)  # this checks both
        self._sender, self._namespace, self._key = sender, namespace, _bytes("the key", key)
        self._fence, self._queue = self._key + b".fence", self._key + b".lock-queue"
        self._order, self._id = self._queue + b"-order", os.urandom(8).hex()
        self._has_queue = len(self._key) <= LOCK_KEY_BYTES
        self._ttl = int(_ttl(LOCK_SECONDS if ttl is None else ttl)["ttl"][:-2]) / 1000
        self._timeout = min(self._ttl, sender.timeout)
        self._wait_end = time.monotonic() + (float("inf") if seconds is None else seconds)
        self._name, self._pid = LOCK_MARK + os.urandom(16).hex().encode(), os.getpid()
        self._on_lost = on_lost
        self._first_headers, self._has_sent = _further_headers(sender.more_headers), False
        self._thread, self._prefers_first_headers = threading.get_ident(), False
        self._turn, self.decided, self.stop, self.ended = _Flag(), _Flag(), _Flag(), _Flag()
        self._doubt: Optional[Tuple[List[Line], _Call]] = None  # an attempt without an answer
        self.failure: BaseException = RuntimeError("the wait for the lock was cancelled")
        self.token, self._etag, self._renewed = "", "", 0.0
        self._ticket_ttl, self._ticket_due = min(self._ttl, TICKET_SECONDS), 0.0
        self._gone: Set[str] = set()  # these waiters have left or died, but may still be listed
        self.is_held = self.is_over = False
        self.error: Optional[LockLost] = None

    def transaction(self, lines: Iterable[AnyLine], id: str, old_marker: Key, marker: Key,
                    marker_namespace: Optional[str], marker_terms: Optional[Key],
                    idempotency_key: Optional[str], timeout: Seconds,
                    on_receipt: OnReceipt) -> Results:
        call = self._sender.begin(timeout, on_receipt, idempotency_key)
        return _once(self._sender, lines, id, old_marker, marker, marker_namespace, marker_terms,
                     call, lambda whole: self._fenced(whole, call))

    def _fenced(self, lines: Iterable[AnyLine], call: _Call) -> Results:
        """The proxy remembers a former holder's refusal under its Idempotency-Key. So every holder
        that meets one goes on with the same next key, and at most one of those takes effect."""
        given = list(itertools.islice(_several("lines", lines), TRANSACTION_LINES))
        for line in map(_Line, given):
            namespace, _, key = line.record()
            if line.operation not in ("check", "book") and namespace == self._namespace and \
                    (key in (self._key, self._fence) or key.startswith(self._queue)):
                raise ValueError(f"a line has the key {_shown(key)}, which the lock itself uses: "
                                 "the lock should have another name than the data")
        check = {**_members_of(Line.check(self._namespace, self._fence, if_match=self.token)),
                 "prefer": "check=fence"}
        own_key, number = call.key, 1
        while True:
            try:
                results = _transact(self._sender, [*given, check], call)
                return Results(results[:-1], results.was_made_before)
            except QuorateError as last:
                error = last
            error.idempotency_key = own_key or error.idempotency_key
            if error.earlier_outcome == "not-applied" and error.failed_line is check:
                error.earlier_outcome = "unknown"
                error.remedy = "Find out by reading its keys, before you use a new Idempotency-Key."
                raise _recast(error, error.outcome, " But a later holder of the lock may have "
                                                    "repeated the earlier one with success.")
            if not (isinstance(error, ConditionFailed) and error.failed_line is check):
                raise error
            if call.payment and error._is_replayed:  # A payment counts its keys itself.
                raise error
            if not (own_key and (error._is_replayed or error.etag == self.token)):
                raise self._lose("It has been released, or somebody else has taken it.")
            number += 1
            # The key may have no room for a suffix, and JavaScript has no hash function at hand.
            digest = int.from_bytes(own_key.encode(), "big") % 3 ** 80
            call.key, call.doubt = f"holder-{number}-{digest}", None

    # With asyncio

    def keep(self) -> None:
        """Does all the work in a task of its own, for which an event loop waits before it ends."""
        try:
            self.take()
            self.decided.set()
            self.renew()
            self.stop.wait_until()
        except GeneratorExit:  # its event loop is gone, so nothing can be sent
            self._make_way()
            raise
        except BaseException as error:
            self.failure = error
            self.decided.set()
            if self.is_held and not self.stop.is_set():  # the holder may still be at work
                self._lose("The task that renews it was cancelled.", error)
                return
        self.give_back()

    def end(self) -> None:
        if self._pid == os.getpid():
            self.stop.set()
            self._turn.set()

    def wait_for_end(self) -> None:
        if self._pid == os.getpid():
            self.ended.wait_until(time.monotonic() + self.patience())

    # Taking it

    def take(self) -> None:
        cluster = self._sender.cluster
        cluster.enter_process()
        with cluster.lock:
            callers = cluster.lock_callers.setdefault((self._namespace, self._key), {})
            callers[self._turn] = None
            next(iter(callers)).set()
        self._turn.wait_until(self._wait_end)
        pause = PAUSE_MIN
        while True:
            try:
                self._undo_attempt(time.monotonic() + self._timeout)
                self.token = ""
                return self._take_when_free()
            except QuorateError as error:
                if not _is_passing(error.status, error.slug) or error.slug == "not-trusted" or \
                        time.monotonic() >= self._wait_end:
                    raise
                delay = pause + min(error._retry_after, TICKET_SECONDS)
            if self.stop.wait_until(min(time.monotonic() + delay, self._wait_end)):
                raise _Stopped()
            pause = min(2 * pause, PAUSE_MAX)

    def _take_when_free(self) -> None:
        fence, is_first = None, True  # a dead holder may have left a fence
        while True:
            is_last = time.monotonic() >= self._wait_end
            try:
                return self._attempt(fence, self._has_queue and is_first and not is_last)
            except ConditionFailed as error:
                refusal = error
            seen = self._wait_in_queue()
            tried, found = fence, seen.get(self._fence)
            fence, is_first = found.etag if found and not found.ttl else None, False
            if is_last and (self._held_key(seen) or fence == tried):
                raise self._busy(refusal)

    def _busy(self, refusal: ConditionFailed) -> ConditionFailed:
        error = ConditionFailed(
            refusal.slug, refusal.status, refusal.outcome, "The lock is not free",
            f"Others hold the lock {_shown(self._key.decode(errors='replace'))} of namespace "
            f"{self._namespace}, or are ahead in its queue.", "Try again, or give a longer wait.")
        error.etag, error.ttl, error.receipt = refusal.etag, refusal.ttl, refusal.receipt
        error.line, error.failed_line = refusal.line, refusal.failed_line
        error.request_id = refusal.request_id
        return error

    def _make_way(self) -> None:
        """Lets the client's next caller ask the cluster."""
        cluster, name = self._sender.cluster, (self._namespace, self._key)
        with cluster.lock:
            callers = cluster.lock_callers.get(name, {})
            callers.pop(self._turn, None)
            if callers:
                next(iter(callers)).set()
            else:
                cluster.lock_callers.pop(name, None)

    def _attempt(self, old_fence: Optional[str], needs_empty_queue: bool) -> None:
        if self.stop.is_set():
            raise _Stopped()
        lines = [Line.put(self._namespace, self._key, self._name, ttl=self._ttl, only_new=True),
                 Line.put(self._namespace, self._fence, self._name, ttl="none",
                          if_match=old_fence or LEFT_OUT, only_new=not old_fence)]
        if needs_empty_queue:
            lines.append(Line.check(self._namespace, self._order, only_new=True))
        call, self._renewed = self._call("take", self._timeout), time.monotonic()
        call.key = _new_key()
        self._doubt = lines, call
        try:
            self._etag, self.token = _transact(self._sender, lines, call)[:2]
        except NotApplied:
            self._doubt = None
            raise
        self._doubt, self.is_held = None, True

    def _held_key(self, seen: Dict[bytes, Value]) -> Optional[bytes]:
        """Any value that expires counts as a holder. It may have been written with curl, or belong
        to another lock, whose name is KEY.fence."""
        return next((key for key in (self._key, self._fence) if key in seen and seen[key].ttl),
                    None)

    def _wait_in_queue(self) -> Dict[bytes, Value]:
        """Waits until the lock is worth another attempt, and returns the last look at it."""
        while True:
            seen = self._look_at_lock()
            held, order = self._held_key(seen), seen.get(self._order)
            waiters = list(order.json()) if order else []
            self._gone &= set(waiters)
            if time.monotonic() >= self._wait_end or not (held or self._ahead(waiters)):
                return seen
            if self._has_queue and self._ticket_due and self._id not in waiters:
                # It has lost its place. The old ticket must expire, because a waiter that is now
                # ahead of it may still be watching that.
                self._id, self._ticket_due = os.urandom(8).hex(), time.monotonic()
            is_fresh = order and (order.ttl or 0) > 2 * self._ticket_ttl
            if self._has_queue and (self._id not in waiters or self._gone or not is_fresh):
                waiters = self._join()
            if ahead := self._ahead(waiters):
                # The first waiter takes a free lock at once, or else it has died or stalled.
                is_due = len(ahead) == 1 and not held
                seconds = UNCLAIMED_SECONDS if is_due else WAIT_SECONDS
                if self._is_gone(self._ticket(ahead[-1]), seconds) or \
                        is_due and time.monotonic() < self._wait_end:
                    self._gone.add(ahead[-1])
            elif held:  # the first waiter comes back in time to keep the order from expiring
                self._is_gone(held, self._ticket_ttl)

    def _ahead(self, waiters: List[str]) -> List[str]:
        earlier = waiters[:waiters.index(self._id)] if self._id in waiters else waiters
        return [one for one in earlier if one not in self._gone]

    def _join(self) -> List[str]:
        """Returns all waiters. If the order has no room, this one waits without a place."""
        self._keep_ticket()
        answer, = self._send([self._change_of_order(1)])
        self._has_queue = answer["status"] < 300
        # A repeated patch may not return the value. The next look then shows it.
        return list(json.loads(answer.get("value", "{}")))

    def _keep_ticket(self) -> None:
        if self._has_queue and time.monotonic() >= self._ticket_due:
            self._ticket_due = time.monotonic() + 2 / 3 * self._ticket_ttl
            self._send([Line.put(self._namespace, self._ticket(self._id), self._name,
                                 ttl=self._ticket_ttl)])

    def _is_gone(self, key: bytes, seconds: float) -> bool:
        """Returns whether the key is deleted or expires in that time. If the waits of other locks
        have all turns, it only pauses."""
        end = min(time.monotonic() + seconds, self._wait_end)
        while (left := end - time.monotonic()) > 0:
            self._keep_ticket()
            call = self._call("watch", min(left, PAUSE_MAX))
            call.stop = self.stop
            with self._sender.under_way([], call):
                if call.left() <= 0:
                    return False
                until = min(end, self._ticket_due) if self._has_queue else end
                call.timeout = self._sender.timeout
                call.restart(wait := max(until - time.monotonic(), 0) + 0.002)
                try:
                    self._sender.has_changed(_about("GET", "kv", self._namespace, key, "strong"),
                                             "*", wait, call)
                except NotFound:
                    return True
        return False

    # Holding it

    def renew(self) -> None:
        """Runs until the lock is released or lost. Its time counts from before each request, so
        the holder gives up no later than the key expires."""
        cause: Optional[Exception] = None
        while not self.error and not self.stop.wait_until(max(
                self._renewed + self._ttl / 3, time.monotonic() + min(PAUSE_MIN, self._ttl / 10))):
            began = time.monotonic()
            end = self._renewed + 0.9 * self._ttl
            if began >= end:
                reason = str(cause).partition("\n")[0] if cause else "This process has stalled."
                self._lose(f"It could not be renewed in time: {reason}", cause)
                return
            try:
                if self._renew_once(end):
                    self._renewed, cause = began, None
            except Exception as error:
                cause = cause or error  # later attempts may fail only for lack of time
                if isinstance(error, QuorateError) and error.status in (401, 403):
                    self._prefers_first_headers = not self._prefers_first_headers

    def _renew_once(self, end: float) -> bool:
        def call() -> _Call:
            return self._call("renew", min(max(end - time.monotonic(), 0.001), self._timeout))

        try:
            self._etag, _ = _transact(self._sender, [
                Line.put(self._namespace, self._key, self._name, ttl=self._ttl,
                         if_match=self._etag),
                Line.check(self._namespace, self._fence, if_match=self.token)], call())
            return True
        except ConditionFailed:
            seen = self._look([self._key, self._fence], call())
        value, fence = seen.get(self._key), seen.get(self._fence)
        if not fence or fence.etag != self.token:
            self._lose("Somebody else has taken it, or has changed its fence.")
        elif not value:
            self._lose("Its key has expired, or was deleted.")
        elif value.value != self._name:
            self._lose("Its key was overwritten. A lock needs another name than the data.")
        else:  # an earlier renewal has taken effect unseen
            self._etag = value.etag
        return False

    def _lose(self, reason: str, cause: Optional[BaseException] = None) -> LockLost:
        error = LockLost("lock-lost", 412, "not-applied", "The lock is no longer held", reason,
                         "Take the lock again, and read again what it guards.")
        error.__cause__ = cause
        if not self.stop.is_set() and not self.error:
            self.error = error
            self._on_lost()
            self._make_way()
        return error

    # Giving it back

    def patience(self) -> float:
        """Returns how long the caller waits for the release."""
        return self._timeout if self.is_held else PAUSE_MAX

    def release(self, seconds: float) -> None:
        """Sets `is_over`, unless it is worth another try."""
        if self._pid != os.getpid():  # a child that was forked leaves its parent's lock alone
            self.is_over = True
            return
        try:
            self.stop.set()
            self._remove_traces(time.monotonic() + seconds)
            self.is_over = True
        except QuorateError as error:
            self.is_over = not _is_passing(error.status, error.slug)
        finally:
            self._make_way()
            self.ended.set()

    def give_back(self) -> None:
        """Runs in the background, and goes on trying until all has expired anyway."""
        end, pause = time.monotonic() + self._ttl, PAUSE_MIN
        while True:
            try:
                self.release(self._timeout)
            except (Exception, GeneratorExit):
                raise
            except BaseException:  # the event loop is about to end, and waits for this task
                return self.release(self._timeout)
            if self.is_over or time.monotonic() + pause > end:
                return
            _waits().sleep(pause, None)
            pause = min(2 * pause, PAUSE_MAX)

    def _call_until(self, end: float, key: Optional[str] = None) -> _Call:
        return self._call("release", max(end - time.monotonic(), 0.001), key)

    def _undo_attempt(self, end: float) -> None:
        """Gives back what the last attempt has taken, even if its answer was lost."""
        call = functools.partial(self._call_until, end)
        if self._doubt:
            # Once the attempt has been repeated, it cannot take effect any later.
            attempt, first = self._doubt
            with contextlib.suppress(NotApplied):
                self._etag, self.token = _transact(self._sender, attempt, call(first.key))[:2]
            self._doubt = None
        if self.token:
            # Single writes would fight with the transactions of rivals, instead of joining them.
            fence = self._deletion(self._fence, self.token)
            try:
                _transact(self._sender, [self._deletion(self._key, self._etag), fence], call())
            except ConditionFailed:
                # A renewal may have taken effect unseen. Without the fence, no further one can.
                self._send([fence], call())
                value = self._look([self._key], call()).get(self._key)
                if value and value.value == self._name:
                    self._send([self._deletion(self._key, value.etag)], call())

    def _remove_traces(self, end: float) -> None:
        call = functools.partial(self._call_until, end)
        self._undo_attempt(end)
        if self._ticket_due:
            _, order = self._send([self._deletion(self._ticket(self._id), None),
                                   self._change_of_order(None)], call())
            if order.get("value") == "{}":
                self._send([self._deletion(self._order, order["etag"])], call())

    # Requests

    def _ticket(self, waiter: str) -> bytes:
        return b"%b.%b" % (self._queue, waiter.encode())

    def _deletion(self, key: bytes, etag: Optional[str]) -> Line:
        return Line.delete(self._namespace, key, if_match=etag or LEFT_OUT)

    def _change_of_order(self, own: Optional[int]) -> AnyLine:
        """A patch appends a new member, leaves a known one in its place, and removes a null."""
        line = Line.patch(self._namespace, self._order,
                          {**dict.fromkeys(self._gone), self._id: own}, ttl=3 * self._ticket_ttl)
        return {**_members_of(line), "prefer": "return=representation"}

    def _look_at_lock(self) -> Dict[bytes, Value]:
        """Reads the lock and the order of its waiters. Raises NotApplied if that is data."""
        seen = self._look([self._key, self._fence, *[self._order] * self._has_queue])
        for key, found in seen.items():
            is_fence = key == self._fence and (found.value.startswith(LOCK_MARK) or not found.value)
            if not (found.ttl or is_fence) or \
                    key == self._order and not LOCK_ORDER.fullmatch(found.value):
                raise NotApplied("not-a-lock", 409, "not-applied", "The lock's name is in use",
                                 f"The key {_shown(key.decode(errors='replace'))} of namespace "
                                 f"{self._namespace} has a value that is no lock.",
                                 'Give the lock a name that holds no data, such as "lock/NAME".')
        return seen

    def _look(self, keys: List[bytes], call: Optional[_Call] = None) -> Dict[bytes, Value]:
        lines = [Line("get", self._namespace, key, {"level": "strong"}) for key in keys]
        values = map(_result_of_line, lines, self._send(lines, call))
        return {key: value for key, value in zip(keys, values) if value}

    def _send(self, lines: Sequence[AnyLine], call: Optional[_Call] = None) -> List[Dict[str, Any]]:
        """Sends a batch. An absent key, a false condition and a full order are no errors here."""
        answers = _batch(self._sender, lines, call or self._call("queue", self._sender.timeout))
        for answer in answers:
            if "problem" in answer and _slug(answer["problem"]) not in (
                    "key-not-found", "precondition-failed", "value-too-large"):
                raise _error(answer["problem"], answer["status"], "not-applied")
        return answers

    def _call(self, lane: str, timeout: float, idempotency_key: Optional[str] = None) -> _Call:
        call = self._sender.begin(timeout, None, idempotency_key)
        call.on_every_receipt = None  # The caller's function must not hold up a renewal.
        call.lane, call.headers = lane, self._headers
        return call

    def _headers(self) -> Dict[str, str]:
        """The client's function may depend on the caller's thread, or on a request that has ended.
        So its first result, from that thread, fills in whatever it fails to give later. In other
        threads, that result also replaces credentials that the proxy has refused."""
        fresh: Dict[str, str] = {}
        is_callers_thread = threading.get_ident() == self._thread
        if self._has_sent and (is_callers_thread or not self._prefers_first_headers):
            with contextlib.suppress(Exception):
                fresh = _further_headers(self._sender.more_headers)
        self._has_sent = True
        return {**self._first_headers, **fresh}


class Lock:
    """A lock that is held. `token` is its fencing token: each later holder has a greater one.
    The event `lost` is set when the lock is lost, or could not be renewed in time."""

    def __init__(self, lease: _Lease, lost: threading.Event) -> None:
        self._lease, self.token, self.lost = lease, lease.token, lost

    @property
    def error(self) -> Optional[LockLost]:
        """Says why the lock was lost, once `lost` is set."""
        return self._lease.error

    def transaction(self, lines: Iterable[AnyLine], *, id: str = LEFT_OUT,
                    old_marker: Key = LEFT_OUT, marker: Key = LEFT_OUT,
                    marker_namespace: Optional[str] = None, marker_terms: Optional[Key] = None,
                    idempotency_key: Optional[str] = None, timeout: Seconds = None,
                    on_receipt: OnReceipt = None) -> Results:
        """Like Quorate.transaction(), with one key less. Raises LockLost, and changes nothing, if
        somebody else has taken the lock since. Any later holder can repeat the call."""
        return self._lease.transaction(lines, id, old_marker, marker, marker_namespace,
                                       marker_terms, idempotency_key, timeout, on_receipt)
