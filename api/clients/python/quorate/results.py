"""What calls return: receipts, values and entries."""
from __future__ import annotations

import dataclasses
import datetime
import functools
import json
import re
from typing import Any, Callable, Iterable, List, Mapping, Optional, Tuple, Type, Union

from .limits import LEVELS, PAGE, _T

OnReceipt = Optional[Callable[["Receipt"], object]]
NODE_TIMING = r'\bnode;dur=([0-9.]+);desc="([^"]*)"'


@dataclasses.dataclass(frozen=True)
class Receipt:
    """The replicas' confirmation, with the members of the header Consistency-Receipt.
    `level` is None if the level was not reached. `bound` is in seconds. `request_id` finds the
    request in the proxy's logs, and `timing` is its header Server-Timing."""

    level: Optional[str] = None
    asked: Optional[str] = None
    n: int = 0
    r: Optional[int] = None
    w: Optional[int] = None
    dw: Optional[int] = None
    replies: int = 0
    acks: int = 0
    disk: int = 0
    rtt: int = 0
    hedges: int = 0
    hints: int = 0
    epoch: int = 0
    version: Optional[str] = None
    bound: Optional[float] = None
    stable: bool = False
    repaired: bool = False
    superseded: bool = False
    sloppy: bool = False
    replicas: Tuple[str, ...] = ()
    zones: Tuple[str, ...] = ()
    snapshot: Optional[str] = None
    namespace: Optional[int] = None
    request_id: Optional[str] = dataclasses.field(default=None, compare=False)
    timing: Optional[str] = dataclasses.field(default=None, compare=False)

    @property
    def waited_for(self) -> Optional[str]:
        """Returns the name of the node for which the proxy has waited longest."""
        found = re.search(NODE_TIMING, self.timing or "")
        return found[2] if found else None

    @property
    def waited(self) -> Optional[float]:
        """Returns how many seconds the slowest reply of that node took."""
        found = re.search(NODE_TIMING, self.timing or "")
        return float(found[1]) / 1000 if found else None

    @property
    def fell_back(self) -> bool:
        """Returns whether the answer has a weaker level than was asked for, as `else` allows."""
        return self.asked in LEVELS and self.level in LEVELS[:LEVELS.index(self.asked)]

    @classmethod
    def parse(cls, text: str) -> Receipt:
        """Parses the header, or the member "consistency-receipt" of a line's answer."""
        # Receipts mostly differ only in their version, so the rest is parsed once.
        before, _, rest = text.partition(', version="')
        version, _, after = rest.partition('"')
        receipt = _made(cls, _members_of_receipt(before + after))
        if rest:
            vars(receipt)["version"] = version
        return receipt


@dataclasses.dataclass(frozen=True)
class Value:
    """A key's value. `ttl` is the number of seconds until it expires, or None if it never does.
    `receipt` belongs to the read, or to the page of the listing that had the value."""

    value: bytes
    etag: str
    content_type: Optional[str] = None
    ttl: Optional[float] = None
    receipt: Optional[Receipt] = dataclasses.field(default=None, compare=False, repr=False)

    @property
    def text(self) -> str:
        return self.value.decode()

    def json(self) -> Any:
        return json.loads(self.value)


@dataclasses.dataclass(frozen=True)
class Entry(Value):
    """A value in a timeline. Later entries have greater ids. An entry from merged_entries() has a
    `cursor`, with which a later call continues after it."""

    id: str = ""
    cursor: Optional[str] = dataclasses.field(default=None, compare=False, repr=False)

    @property
    def time(self) -> datetime.datetime:
        """Returns when the entry was appended, by the clock of the proxy."""
        return datetime.datetime.fromtimestamp(_seconds_of_id(self.id), datetime.timezone.utc)


@dataclasses.dataclass(frozen=True)
class Change:
    """The new state of something. `value` is None if it is gone; otherwise it depends on `kind`:

    "key"       the Value. No change follows when it expires, so heed its `ttl`
    "timeline"  the Entry whose id is `member`
    "set"       the element, which is also `member`
    "counter"   the sum, in a namespace of kind crdt
    """

    kind: str
    name: str
    member: Optional[str]
    value: Union[Value, str, int, None]


@dataclasses.dataclass(frozen=True)
class Changes:
    """A page of changes. Save `position` after handling them; it is None during the first listing.
    If it is `complete`, you have seen every write that was on a quorum before it was requested."""

    changes: List[Change]
    position: Optional[str]
    complete: bool


class Results(List[Any]):
    """The results of a transaction's lines. If it `was_made_before`, an earlier call has made it.
    False does not prove the opposite after a lost answer, and a caller can crash before it acts on
    either. So leave what must follow a payment to process_journal()."""

    def __init__(self, results: Iterable[Any] = (), was_made_before: bool = False) -> None:
        super().__init__(results)
        self.was_made_before = was_made_before


@dataclasses.dataclass(frozen=True)
class Committed:
    """What transact() returns: the `value` of its function, and the `results` of its lines. If
    it `was_made_before`, the value is None and there are no results."""

    value: Any
    results: list[Any]
    was_made_before: bool


@dataclasses.dataclass(frozen=True)
class Booking:
    """An entry of a ledger, with the `balance` after it and the `id` of its payment. Entries are
    numbered from 1. `time` is like "2027-01-31T12:00:00.000000Z", and serves as a cursor."""

    number: int
    time: str
    amount: int
    balance: int
    id: str
    text: str


@dataclasses.dataclass(frozen=True)
class Statement:
    """A ledger's present balance, and a page of its entries. If there may be `more`, go on from the
    last entry's time. Line.book() takes the `etag` as if_match."""

    balance: int
    entries: list[Booking]
    more: bool
    etag: str


def _made(kind: Type[_T], fields: Mapping[str, Any]) -> _T:
    """Makes a frozen dataclass in a fraction of the time that its constructor takes."""
    made = object.__new__(kind)
    vars(made).update(fields)
    return made


@functools.lru_cache(maxsize=PAGE)
def _members_of_receipt(text: str) -> Mapping[str, Any]:
    members = dataclasses.asdict(Receipt())
    for name, value in re.findall(r'([a-z]+)(?:=(\([^)]*\)|[^,]*))?', text):
        if name not in members:
            continue
        if value.startswith("("):
            members[name] = tuple(re.findall(r'"([^"]*)"', value))
        elif value in ("", "?0", "?1"):
            members[name] = value != "?0"
        else:
            members[name] = int(value) if value.isdigit() else value.strip('"')
    if members["bound"] is not None:
        members["bound"] /= 1000
    return members


def _receipt(text: Optional[str], headers: Optional[Mapping[str, str]] = None) -> Optional[Receipt]:
    """`headers` are those of the answer that has brought it."""
    receipt = Receipt.parse(text) if text else None
    if receipt and headers:
        vars(receipt).update(request_id=headers.get("request-id"),
                             timing=headers.get("server-timing"))
    return receipt


def _seconds_of_id(entry_id: str) -> float:
    return int(entry_id[:12], 16) / 1000
