"""Writes and deletes a post with its copies in many timelines."""
from __future__ import annotations

import base64
import contextlib
import dataclasses
import itertools
from typing import (Any, AsyncIterable, Callable, Collection, Dict, Iterable, Iterator, List,
                    Optional, Union)

from .arguments import _bytes, _content, _entry_id, _several, _ttl
from .batches import _batch
from .call import _Call
from .errors import QuorateError, _error, _is_passing, _recast, _slug
from .limits import BATCH_BYTES, BATCH_LINES, Key
from .lines import _Line
from .requests import _Request, _about
from .sender import _Sender
from .waits import _TASK_WAITS, _TaskWaits, _waits

Followers = Union[Iterable[Key], AsyncIterable[Key]]


def _post(sender: _Sender, namespace: str, name: Key, value: Union[bytes, str],
          followers: Followers, content_type: Optional[str], ttl: Union[float, str, None],
          entry_id: Optional[str], level: Optional[str], call: _Call) -> str:
    body, headers = _content(value, content_type)
    request = _about("POST", "timelines", namespace, name, level, query=_ttl(ttl), headers=headers,
                     body=body)
    known_id = None if entry_id is None else _entry_id("entry_id", entry_id)
    content = {"value": value} if headers and isinstance(value, str) else \
        {"base64": base64.b64encode(body).decode()}
    line = {"op": "append", **_ttl(ttl), **content,
            **{header.lower(): text for header, text in headers.items()}}
    # After a weak append, a repetition could get another id, and make each copy twice.
    original = dataclasses.replace(
        request, ask={"level": "all" if request.ask.get("level") == "all" else "strong"})
    return _fan_out(sender, request, line, followers, call, known_id, lambda: str(
        sender.write("append", original, call, name, is_exact=True).json()["id"]))


def _delete_post(sender: _Sender, namespace: str, name: Key, entry_id: str, followers: Followers,
                 level: Optional[str], call: _Call) -> None:
    request = _about("DELETE", "timelines", namespace, name, level,
                     "/entries/" + _entry_id("id", entry_id))

    def delete_original() -> str:
        sender.write("delete-entry", request, call, name)
        return entry_id

    _fan_out(sender, request, {"op": "delete-entry"}, followers, call, None, delete_original)


def _fan_out(sender: _Sender, request: _Request, line: Dict[str, Any], followers: Followers,
             call: _Call, entry_id: Optional[str], write_original: Callable[[], str]) -> str:
    """Writes the author's timeline unless the id is known, and then sends the line for each
    follower, with that id. Only one batch is in memory at a time."""
    names = _follower_names(followers)
    count = max(1, min(BATCH_LINES, BATCH_BYTES // max(1, len(request.body or b""))))
    line = {**line, **request.ask, "ns": request.namespace}
    unsent: Optional[List[Key]] = None  # It stays None if reading the names fails.
    missing: List[Key] = []
    failure = key = None
    try:
        unsent = list(itertools.islice(names, count))
        entry_id = line["id"] = entry_id or write_original()
        key, call.key = call.key, None
        while unsent:
            call.restart()
            # A session token for each copy would be costly, and few authors read their copies.
            sender.namespace(request.namespace, call)
            call.lane = "" if sender.session.is_relied_on_by(_Line(line)) else "copies"
            answers = _batch(sender, ({**line, "key": one} for one in unsent), call, True)
            failed = [(one, answer) for one, answer in zip(unsent, answers) if "problem" in answer]
            missing += [one for one, _ in failed]
            unsent = []
            for _, answer in failed:
                # A refusal concerns one name, but an outage would hold up each further batch.
                is_outage = _is_passing(answer["status"], _slug(answer["problem"]))
                if is_outage or not failure:
                    failure = _error(answer["problem"], answer["status"], "unknown")
                if is_outage:
                    raise failure
            unsent = None
            unsent = list(itertools.islice(names, count))
        if failure:
            raise failure
        return entry_id
    except QuorateError as last:
        error = last if entry_id is None else _recast(
            last, "unknown", " The author's timeline is done, but not those of all followers.")
        error.entry_id, error.idempotency_key = entry_id, key or call.key
        with contextlib.suppress(Exception):  # An iterator that fails now must not hide the error.
            if unsent is not None:
                error.missing = [*missing, *unsent, *names]
        raise error from None
    except BaseException as other:  # It keeps its class, but the caller has to be able to go on.
        vars(other).update(idempotency_key=key or call.key, entry_id=entry_id, missing=None)
        raise


def _follower_names(followers: Followers) -> Iterator[Key]:
    """A list is checked at once, and an iterator while it is read."""
    if isinstance(followers, AsyncIterable) and _waits() is _TASK_WAITS:
        followers = _awaiting(followers)
    given: Any = followers
    for one in _several("followers", given) if isinstance(given, Collection) else ():
        _follower_name(one)
    return map(_follower_name, _several("followers", given))


def _follower_name(name: Key) -> Key:
    if not _bytes("the name of a timeline", name):
        raise ValueError("the name of a timeline should have at least one byte")
    return name


def _awaiting(names: AsyncIterable[Key]) -> Iterator[Key]:
    steps = names.__aiter__()
    with contextlib.suppress(StopAsyncIteration):
        while True:
            yield _TaskWaits.result_of(steps.__anext__())
