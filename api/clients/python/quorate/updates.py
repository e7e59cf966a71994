"""Replaces a value by what a function makes of it, exactly once."""
from __future__ import annotations

import contextlib
import dataclasses
import random
import time
from typing import Callable, Iterator, Optional, Tuple, Union

from .answers import _value
from .arguments import _content, _matching, _shown, _ttl
from .call import _Call, _new_key
from .errors import ConditionFailed, NotApplied, NotFound, QuorateError, _error, _note_if_cancelled
from .limits import Key, Ttl
from .requests import _Request, _about
from .results import Value
from .sender import _Sender

# After a conflict, update() waits up to this many seconds; the limit doubles with each one.
CONFLICT_MIN, CONFLICT_MAX = 0.005, 0.2
UNDONE = {"type": "history-lost", "title": "The outcome of the update is no longer known",
          "detail": "Its idempotency key was used, but a restore may have undone that write.",
          "do": "Read the value, and update it with a new key if your change is missing."}


def _close_turns(sender: _Sender, write: _Request, name: str, call: _Call) -> Tuple[int, bool]:
    """An update's writes have the Idempotency-Keys NAME/0, NAME/1 and so on, each only after
    the one before was refused. This sends writes that cannot succeed with those keys, up to the
    first unused one, which a late write of an earlier call then cannot use either. Returns the
    next turn, and whether an earlier one took effect."""
    turn, probe = 0, dataclasses.replace(write, headers={"If-Match": '"never"'},
                                         body=_new_key().encode())
    while True:
        call.key, turn = f"{name}/{turn}", turn + 1
        try:
            sender.write("put", probe, call)
        except NotApplied as error:
            if (is_done := _took_effect_earlier(error)) or isinstance(error, ConditionFailed):
                return turn, is_done


def _update(sender: _Sender, namespace: str, key: Key,
            function: Callable[[Optional[Value]], Union[bytes, str]], content_type: Optional[str],
            ttl: Ttl, call: _Call) -> Optional[Value]:
    if not callable(function):
        raise TypeError(f"function is {_shown(function)}, it should be a function")
    _content(b"", content_type), _ttl(ttl)  # a wrong option must fail before the first request
    read, write = (_about(one, "kv", namespace, key, "strong") for one in ("GET", "PUT"))
    name = _matching("the idempotency_key of an update", call.key, ".{1,240}",
                     "at most 240 characters long") if call.key else \
        _new_key() + sender.memory([write], False, call).stamp()
    with _failing_as_update(call, name):
        turn, is_done = _close_turns(sender, write, name, call) if call.key else (0, False)
    pause = CONFLICT_MIN
    while True:
        began, old = time.monotonic(), None
        with _failing_as_update(call, name), contextlib.suppress(NotFound):
            old = _value(sender.read(read, call, key))
        if is_done:
            return old
        body, headers = _content(function(old), old.content_type
                                 if old and content_type is None else content_type)
        query = _ttl(ttl if ttl is not None or not old else
                     max(old.ttl - (time.monotonic() - began), 0.001) if old.ttl else "none")
        headers.update({"If-Match": old.etag} if old else {"If-None-Match": "*"})
        call.key = f"{name}/{turn}"
        with _failing_as_update(call, name):
            try:
                new = _value(sender.write("put", dataclasses.replace(
                    write, query=query, headers=headers, body=body), call))
                return Value(body, new.etag, headers.get("Content-Type"), new.ttl, new.receipt)
            except NotApplied as error:
                is_done = _took_effect_earlier(error)
                if not is_done and not call.has_time_after(pause):
                    raise
        turn, call.doubt = turn + bool(call.key), None
        call.sleep(random.uniform(0, pause))
        pause = min(2 * pause, CONFLICT_MAX)


def _took_effect_earlier(refusal: QuorateError) -> bool:
    """Judges a refused write of an update: True if another call has made the update, False if the
    next turn may be taken. Raises the refusal if the update cannot go on."""
    if refusal.earlier_outcome == "unknown":
        raise _error(UNDONE, 409, "unknown")
    if not refusal.earlier_outcome and not isinstance(refusal, ConditionFailed):
        raise refusal
    return refusal.earlier_outcome == "applied"


@contextlib.contextmanager
def _failing_as_update(call: _Call, name: str) -> Iterator[None]:
    """Gives an error the key that continues the whole update, instead of that of one write."""
    try:
        yield
    except QuorateError as last:
        error = call.verdict(last)
        error.idempotency_key = call.key and name
        raise error from None
    except BaseException as other:
        _note_if_cancelled(other, idempotency_key=call.key and name)
        raise
