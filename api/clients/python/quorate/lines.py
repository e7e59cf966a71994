"""The lines of batches and transactions."""
from __future__ import annotations

import base64
import contextlib
import dataclasses
import re
from typing import Any, Dict, List, Mapping, Optional, Union

from .answers import _seconds_left
from .arguments import (_addition, _bytes, _condition, _content, _is_given, _json, _matching,
                        _patch, _shown, _ttl)
from .errors import DECISIONS, MISTAKES, PASSING, _is_decision, _is_passing, _slug
from .limits import Key, LEFT_OUT, PARAMETERS, PATCH_TYPE, Ttl, _Name
from .requests import _about
from .results import Value, _receipt
from .stamps import _other_key

READS = {"get", "entries", "entry", "elements", "counter", "statement"}  # these change nothing
# A timeline, a set and a key of the same name are different things.
COLLECTIONS = {**dict.fromkeys(("append", "entries", "entry", "delete-entry", "delete-timeline"),
                               "timeline"),
               **dict.fromkeys(("add-elements", "remove-elements", "elements", "delete-set"),
                               "set")}
# Lines with one of these operations may overtake others with the same operation, unless they have a
# condition or a bound.
COMMUTING = {"add", "append", "add-elements", "remove-elements"}
GUARDS = {"if-match", "if-none-match", "by", "min", "max", "keep"}


@dataclasses.dataclass(frozen=True)
class Line:
    """A line of a transaction or a batch. Its functions have the arguments of the client's methods
    of the same names, and a transaction returns for each line what that method returns. Only
    a line of a batch can have an `idempotency_key` of its own."""

    op: str
    namespace: str
    key: Key
    _members: Mapping[str, Any] = dataclasses.field(repr=False, hash=False)

    def __post_init__(self) -> None:
        _about("GET", "kv", self.namespace, self.key, None)  # this checks both

    @classmethod
    def get(cls, namespace: str, key: Key) -> Line:
        """Gives None if the key has no value. A transaction has only such lines, or none."""
        return cls("get", namespace, key, {})

    @classmethod
    def put(cls, namespace: str, key: Key, value: Union[bytes, str], *,
            content_type: Optional[str] = None, ttl: Ttl = None,
            if_match: str = LEFT_OUT, only_new: bool = False,
            idempotency_key: Optional[str] = None) -> Line:
        body, headers = _content(value, content_type)
        return cls("put", namespace, key, {"value": body, **headers, **_ttl(ttl),
                                           **_line_guards(if_match, only_new, idempotency_key)})

    @classmethod
    def delete(cls, namespace: str, key: Key, *, if_match: str = LEFT_OUT,
               idempotency_key: Optional[str] = None) -> Line:
        return cls("delete", namespace, key, _line_guards(if_match, False, idempotency_key))

    @classmethod
    def patch(cls, namespace: str, key: Key, document: Any, *, ttl: Ttl = None,
              if_match: str = LEFT_OUT, only_new: bool = False,
              idempotency_key: Optional[str] = None) -> Line:
        return cls("patch", namespace, key, {"value": _patch(document), **PATCH_TYPE, **_ttl(ttl),
                                             **_line_guards(if_match, only_new, idempotency_key)})

    @classmethod
    def add(cls, namespace: str, name: Key, by: int = 1, *, min: float = LEFT_OUT,
            max: float = LEFT_OUT, ttl: Ttl = None,
            if_match: str = LEFT_OUT, idempotency_key: Optional[str] = None) -> Line:
        """With if_match="*", a counter that does not exist is refused instead of created."""
        return cls("add", namespace, name, {**_addition(by, min, max), **_ttl(ttl),
                                            **_line_guards(if_match, False, idempotency_key)})

    @classmethod
    def book(cls, namespace: str, name: Key, by: int, *, text: Optional[str] = None,
             min: float = LEFT_OUT, max: float = LEFT_OUT, if_match: str = LEFT_OUT) -> Line:
        """Adds to a ledger's balance, appends an entry with the text, and gives the new balance.
        The transaction needs an `id`. With if_match="*", a ledger that does not exist is refused
        instead of created."""
        entry = {} if text is None else {"value": _matching("text", text, "(?s).*", "a text")}
        return cls("book", namespace, name,
                   {**_addition(by, min, max), **entry, **_condition(if_match, False)})

    @classmethod
    def check(cls, namespace: str, key: Key, *, if_match: str = LEFT_OUT,
              only_new: bool = False) -> Line:
        """Makes the transaction depend on a key that it does not write."""
        if not (condition := _condition(if_match, only_new)):
            raise ValueError("a check should have if_match or only_new")
        return cls("check", namespace, key, condition)


AnyLine = Union[Line, Mapping[str, Any]]


class _Line:
    """One line of a batch, across all attempts to send it. `doubt` is the outcome of an earlier
    attempt that may have taken effect. An idempotent line needs no Idempotency-Key."""

    def __init__(self, given: AnyLine) -> None:
        # str() would give the name of an enum's member instead of its text.
        line = {name: str.__str__(member) if isinstance(member, str) else member
                for name, member in _members_of(given).items()}
        self.members = _packed(line)
        self.namespace, self.key = str(line.get("ns")), line.get("key")
        self.ask = {name: str(line[name]) for name in ("level", *PARAMETERS)
                    if name in line and (name == "dw" or line[name] not in (None, False, "0"))}
        self.is_write = str(line.get("op")) not in READS
        self.is_key_given, self.is_once = "idempotency-key" in line, False
        self.doubt: Optional[str] = None
        self.answer: Dict[str, Any] = {}
        self.batch_headers: Dict[str, str] = {}  # These are of the last batch that carried it.
        self.operation = str(line.get("op"))
        self.has_condition = "if-match" in line or "if-none-match" in line

    def record(self) -> _Name:
        """Returns what the line is about, however its key is spelled."""
        key = str(self.members.get("key")).encode()
        with contextlib.suppress(KeyError, TypeError, ValueError):  # the proxy refuses bad base64
            key = base64.b64decode(self.members["key-base64"])
        return self.namespace, COLLECTIONS.get(self.operation), key

    def records(self) -> List[_Name]:
        return [self.record()]

    def idempotency_key(self) -> str:
        return str(self.members.get("idempotency-key") or "")

    def kind(self) -> object:
        """Lines of one record have the same kind only if their order does not matter."""
        is_free = not self.has_condition and self.members.keys().isdisjoint({"min", "max"})
        return self.operation if is_free and self.operation in COMMUTING else self

    def is_fixed(self, is_resent: bool) -> bool:
        """Returns whether this write may already have its final place among those of its key. One
        without an Idempotency-Key gets a new place when it is sent again."""
        if is_resent:
            return bool(self.doubt) and "idempotency-key" in self.members
        return bool(self.doubt) or 0 < self.answer["status"] < 400 or \
            _slug(self.answer.get("problem", {})) in DECISIONS

    def take(self, answer: Dict[str, Any], is_sent_twice: bool) -> bool:
        """Keeps the answer, with the outcome of all attempts. Returns whether to send it again."""
        slug, self.answer = _slug(answer.get("problem", {})), answer
        if answer["status"] not in PASSING and answer["status"] < 400:
            return False
        if not self.is_write:
            if answer.get("outcome") == "unknown":
                answer["outcome"] = "not-applied"
            return _is_passing(answer["status"], slug)
        self.doubt = self.doubt or ("unknown" if is_sent_twice else None)
        if "idempotency-key" in self.members and not self.doubt and not self.is_key_given:
            # These two cases are handled as _Sender.run() handles them for a single write.
            if slug == "history-lost":
                del self.members["idempotency-key"]
                self.is_once = True
                return True
            if slug == "quorum-unavailable" and self.members.get("op") == "add":
                self.members["idempotency-key"] = _other_key(self.idempotency_key())
        if answer.get("outcome", "not-applied") != "not-applied" and self.doubt != "applied":
            self.doubt = answer["outcome"]
        if not _is_decision(slug, self.operation, bool(self.doubt)) or \
                "idempotency-key" not in self.members:
            is_open = self.is_key_given and slug not in MISTAKES
            answer["outcome"] = self.doubt or ("unknown" if is_open else "not-applied")
            if "idempotency-key" in self.members and answer["outcome"] != "not-applied":
                answer["idempotency-key"] = self.members["idempotency-key"]
        return _is_passing(answer["status"], slug) and not (self.is_once and self.doubt)


def _line_guards(if_match: str, only_new: object, key: Optional[str]) -> Dict[str, str]:
    return {**_condition(if_match, only_new), **({} if key is None else {"idempotency-key": key})}


def _members_of(line: AnyLine) -> Mapping[str, Any]:
    """Returns a line in the spelling of the HTTP reference."""
    if isinstance(line, Line):
        return {"op": line.op, "ns": line.namespace, "key": line.key,
                **{name.lower(): member for name, member in line._members.items()}}
    if not isinstance(line, Mapping):
        raise TypeError(f"a line is {_shown(line)}, it should be a Line or a dict")
    return line


def _packed(line: Mapping[str, Any]) -> Dict[str, Any]:
    """Returns a copy of a batch line in which bytes are encoded as base64."""
    for name, member in line.items():
        if name in GUARDS or name == "before" and line.get("op") == "delete-timeline":
            _is_given(name, member)
    ready = {name: member for name, member in line.items()
             if member is not None or name not in ("key", "key-base64")}
    key = ready.get("key")
    if isinstance(key, str) and not key.isascii() and re.search("[\ud800-\udfff]", key):
        ready["key"] = _bytes("the key", key)
    for name, twin in (("value", "base64"), ("key", "key-base64")):
        if isinstance(ready.get(name), (bytes, bytearray, memoryview)):
            if twin in ready:
                raise ValueError(f"a line has both {name} and {twin}")
            ready[twin] = base64.b64encode(ready.pop(name)).decode()
    _json(ready)  # an invalid line has to fail now, before earlier lines are sent
    return ready


def _result_of_line(line: AnyLine, answer: Dict[str, Any],
                    headers: Optional[Dict[str, str]] = None) -> Any:
    if not isinstance(line, Line):
        return answer
    if line.op in ("add", "book"):
        return answer.get("document", {}).get("value")
    if line.op != "get" or answer["status"] != 200:
        return answer.get("etag") if line.op in ("put", "patch") else None
    body = base64.b64decode(answer["base64"]) if "base64" in answer else answer["value"].encode()
    return Value(body, answer["etag"], answer.get("content-type"),
                 _seconds_left(answer.get("quorate-ttl")),
                 _receipt(answer["consistency-receipt"], headers))
