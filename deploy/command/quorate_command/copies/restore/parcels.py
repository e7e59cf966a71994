"""Groups lines into requests, and says which of them have to keep their order."""
import hashlib
from concurrent.futures import Future
from typing import Dict, List, Optional

from quorate_command.cluster.wire import dump
from quorate_command.tables.lines import Item

PARCEL_BYTES, PARCEL_LINES = 1 << 20, 1000


def short_hash(*texts: object) -> str:
    return hashlib.sha256(dump(texts).encode()).hexdigest()[:32]


class Timeline:
    """Keeps the appends to one timeline in order: each parcel waits for the `last` one."""

    def __init__(self) -> None:
        self.token = ""
        self.last: "Optional[Future[None]]" = None


class Parcel:
    """Lines that are sent together. `items` are those that are not done yet. If `group` is set,
    they are written atomically, and `is_in_doubt` says that an attempt may have done so."""

    def __init__(self, timeline: Optional[Timeline] = None, group: str = "") -> None:
        self.timeline, self.group = timeline, group
        self.items: List[Item] = []
        self.size, self.is_in_doubt = 0, False
        # This maps each key to the `op` of its lines if their order does not matter, else to "".
        self.changes: Dict[bytes, str] = {}

    def is_full(self) -> bool:
        return not self.group and (self.size >= PARCEL_BYTES or len(self.items) >= PARCEL_LINES)

    def add(self, item: Item, key: bytes) -> "Parcel":
        self.items.append(item)
        self.size += item.size
        self.changes[key] = change_of(item)
        return self

    def must_precede(self, item: Item, key: bytes) -> bool:
        change = self.changes.get(key)
        return change is not None and (not change or change != change_of(item))


class Puts(Parcel):
    """Plain keys on consecutive lines from `line` on. Each has only its `rest`, as an Item would,
    and they become items only if their first request fails."""

    def __init__(self) -> None:
        super().__init__()
        self.rests: List[bytes] = []
        self.line = 0

    def is_full(self) -> bool:
        return self.size >= PARCEL_BYTES or len(self.rests) >= PARCEL_LINES

    def extend(self, rests: List[bytes], line: int, size: int) -> None:
        self.line = self.line or line
        self.rests += rests
        self.size += size

    def encode(self, shared: Item) -> List[bytes]:
        """Each line gets the `shared` members, and its own ending of their Idempotency-Key."""
        members = {name: shared[name] for name in sorted(shared, key="idempotency-key".__eq__)}
        head = dump(members).encode()[:-1]
        if "idempotency-key" in shared:
            return [b'%s-%d",%s' % (head[:-1], *pair) for pair in enumerate(self.rests)]
        head += b","
        return [head + rest for rest in self.rests]

    def make_items(self, shared: Item) -> None:
        """The items encode to the same writes."""
        for place, rest in enumerate(self.rests):
            item = Item(shared)
            item.line, item.size, item.rest = self.line + place, self.size // len(self.rests), rest
            if "idempotency-key" in item:
                item["idempotency-key"] += f"-{place}"
            self.items.append(item)
        self.rests = []


def change_of(item: Item) -> str:
    is_free = item["op"] in ("add-elements", "remove-elements") or "id" in item or \
        (item["op"] == "add" and "min" not in item and "max" not in item and not item.steps)
    return str(item["op"]) if is_free else ""
