"""Reads what etcd, Consul and DynamoDB export as JSON, or plain documents, and turns each record
into a write.

An export is incomplete if it announces more pages or records than it has, or if etcd has left out
all values. One with etcd's leases, or Consul's sessions or flags, needs an option that drops them.
"""
import decimal
import json
import re
from base64 import b64decode
from typing import IO, Any, Dict, Iterator

from quorate_command.cluster.client import Failure, Misuse, printable
from quorate_command.cluster.wire import VALUE_MAX, Document, dump, text_or_base64
from quorate_command.tables.encoding import open_text
from quorate_command.tables.faults import Fault
from quorate_command.tables.formats import PLAIN
from quorate_command.tables.keys import Keys
from quorate_command.tables.lines import Item, body_of, key_of
from quorate_command.tables.options import Options
from quorate_command.tables.rules import KEY_MAX
from quorate_command.tables.stream import JsonStream
from quorate_command.tables.table import NUMBER, Content

COMMANDS = {"etcd": 'etcdctl get "" --prefix -w json', "Consul": "consul kv export",
            "DynamoDB": "aws dynamodb scan --table-name TABLE --output json",
            PLAIN: "a JSON object for each record"}
OPTIONS = {"etcd": ("values_only",), "Consul": ("values_only", "is_consul"),
           "DynamoDB": ("key_columns", "key_separator", "key_digits"),
           PLAIN: ("key_columns", "key_separator", "are_documents")}
MORE = ("more", "LastEvaluatedKey", "NextToken")  # these say that another page follows
# Quorate has no place for these members of a record.
LOSSES = {"lease": "a lease, without which its key would never expire",
          "session": "a session, without which its key would be neither locked nor released",
          "flags": "flags, which would be lost"}
MONGO_IDS = ({"$oid"}, {"$numberInt"}, {"$numberLong"})  # MongoDB wraps its ids in these.


def refuse_constant(name: str) -> None:
    """Python takes NaN and Infinity, which are not JSON."""
    raise ValueError(name)


def convert_attribute(attribute: Document) -> str:
    """Returns a typed value of DynamoDB as plain JSON, in which numbers keep all their digits."""
    (kind, value), = attribute.items()
    if kind == "N" and NUMBER.fullmatch(number := str(decimal.Decimal(value))):
        return str(value) if NUMBER.fullmatch(value) else number
    if kind == "M":
        return "{%s}" % ",".join(f"{dump(name)}:{convert_attribute(one)}"
                                 for name, one in value.items())
    if kind in ("L", "SS", "NS", "BS") and isinstance(value, list):
        return "[%s]" % ",".join(convert_attribute(one if kind == "L" else {kind[0]: one})
                                 for one in value)
    if not isinstance(value, {"S": str, "B": str, "BOOL": bool, "NULL": bool}[kind]):
        raise ValueError
    return dump(None if kind == "NULL" else value)


class Export:
    """It is used like a Table. An item's `line` is the number of its record."""

    def __init__(self, file: IO[bytes], where: str, options: Options, store: str) -> None:
        own: Dict[str, Any] = {name: getattr(options, name) for name in OPTIONS[store]}
        if options != Options(encoding=options.encoding, prefix=options.prefix,
                              all_rows=options.all_rows, **own):
            raise Misuse(f"{where} is an export of {store}, but one of the options is only for "
                         "tables or for other stores\n  What to do: leave it out.")
        self.where, self.options, self.store, self._start = where, options, store, file.tell()
        self._source, self._keys = open_text(file, where, options.encoding), Keys(options)
        self._has_more, self._announced = False, 0

    def describe(self) -> str:
        return f"{self.where}: an export of {self.store}" + (
            f", keys in {printable(' and '.join(self.options.key_columns))}"
            if self.options.key_columns else "")

    def _wrong(self, number: int, cause: str, remedy: str) -> Failure:
        return Failure(f"{self.where}, record {number}: {cause}\n  What to do: {remedy}.")

    def _advise(self) -> str:
        return f"use {COMMANDS[self.store]}" + (
            "" if self.store == PLAIN else ". For other JSON, use --documents and --key-column")

    def _records(self) -> Iterator[Any]:
        """The file may have several documents, such as the pages of a scan."""
        self._source.seek(self._start)
        stream, self._announced = JsonStream(self._source, self.where), 0
        if self.store == PLAIN:
            yield from stream.texts(VALUE_MAX)
        while stream.peek():
            if self.store == "Consul":
                yield from stream.elements()
                continue
            self._has_more, is_known = False, False
            for name in stream.names():
                is_known |= name in ("header", "kvs", "Items", "Item")
                if name in ("kvs", "Items"):
                    yield from stream.elements()
                elif name == "Item":
                    yield stream.value()
                else:
                    self._note_member(name, stream.value())
            if not is_known:
                raise Failure(f"{self.where}, line {stream.line}: this is not as {self.store} "
                              f"exports its data\n  What to do: {self._advise()}.")

    def _note_member(self, name: str, value: Any) -> None:
        """A page of DynamoDB counts its own records, and one of etcd those of later pages too."""
        if name == "Keys":
            raise Failure(f"{self.where} is an incremental export, which has only changes\n"
                          "  What to do: import a full export.")
        self._has_more |= bool(value) and name in MORE
        if name == "Count" and isinstance(value, int):
            self._announced += value
        elif name == "count" and re.fullmatch("[0-9]{1,19}", str(value)):
            self._announced = max(self._announced, int(value))

    def items(self) -> Iterator[Item]:
        for number, record in enumerate(self._records(), 1):
            try:
                item = self._document(number, record) if self.store == "DynamoDB" else \
                    self._plain(number, record) if self.store == PLAIN else self._pair(record)
                item.line, item.size = number, len(body_of(item))
            except Fault as fault:
                raise self._wrong(number, fault.cause, fault.remedy) from None
            except (ArithmeticError, AttributeError, KeyError, RecursionError, TypeError,
                    ValueError):
                raise self._wrong(number, "it is no valid JSON object" if self.store == PLAIN else
                                  f"it is not as {self.store} exports its data",
                                  self._advise()) from None
            if not 0 < len(key_of(item)) <= KEY_MAX:
                raise self._wrong(number, f"its key is empty, or longer than {KEY_MAX} bytes",
                                  "change or remove it")
            yield item

    def _put(self, key: bytes, members: Document) -> Item:
        return Item(op="put", **members,
                    **text_or_base64(self.options.prefix.encode() + key, "key", "key-base64"))

    def _pair(self, record: Document) -> Item:
        # Consul's HTTP API capitalises the names. Only etcd leaves out a value that is empty.
        record = {name.lower(): value for name, value in record.items()}
        if self.store == "etcd":
            key, value = b64decode(record["key"], validate=True), record.get("value")
        elif "flags" in record or self.options.is_consul:
            key, value = record["key"].encode(), record["value"]
        else:
            raise Failure(f"{self.where} has a record without Consul's flags, so its values may "
                          "only look like base64\n  What to do: add --consul if they are base64, "
                          "as for consul kv import. Otherwise turn the file into CSV.")
        for name, loss in LOSSES.items():
            if record.get(name) and not self.options.values_only:
                raise Fault(f"{printable(key.decode(errors='replace'))} has {loss}",
                            "remove such records, or add --values-only to import them without that")
        return self._put(key, text_or_base64(b64decode(value or "", validate=True), "value",
                                             "base64"))

    def _document(self, number: int, record: Document) -> Item:
        value, parts = convert_attribute({"M": record}), []
        for name in self.options.key_columns or [""]:
            if not record.get(name, {}).keys() & {"S", "N", "B"}:
                raise self._wrong(
                    number, f"it has no key in {printable(name)}" if name else
                    "an export of DynamoDB does not say which attributes are the key",
                    "name the partition key with --key-column, and a sort key with a second one; "
                    f"there are: {printable(', '.join(record))}")
            parts += record[name].values()
        key = self._keys.join(parts, ["N" in record[name] for name in self.options.key_columns])
        return self._put(key.encode(), {"content-type": "application/json", "value": value})

    def _plain(self, number: int, text: str) -> Item:
        """The document keeps its text, and so its numbers keep their digits."""
        record = json.loads(text, parse_int=str, parse_float=str, parse_constant=refuse_constant)
        parts = []
        for name in self.options.key_columns:
            part = record.get(name)
            if isinstance(part, dict) and part.keys() in MONGO_IDS:
                part, = part.values()
            if not (part and isinstance(part, str)):
                raise self._wrong(number, f"it has no text or number in {printable(name)}",
                                  "name the member with the keys with --key-column; there are: "
                                  + printable(", ".join(record)[:500]))
            parts.append(part)
        return self._put(self._keys.join(parts).encode(),
                         {"content-type": "application/json", "value": text})

    def _check_whole(self, records: int, largest: Item) -> None:
        if self._has_more or records < self._announced:
            cause = f"says that {self.store} has more records than these {records}"
        elif self.store == "etcd" and largest.size == 0:
            cause = "has keys but no values, as after --keys-only"
        else:
            return
        raise Failure(f"{self.where} {cause}\n  What to do: export all with "
                      f"{COMMANDS[self.store]}, or add --all-rows to import it as it is.")

    def check(self) -> Content:
        """Reads all records, raises Failure at the first mistake, and returns a summary."""
        numbers: Dict[bytes, int] = {}
        first = largest = None
        for item in self.items():
            if (earlier := numbers.setdefault(key_of(item), item.line)) != item.line:
                raise self._wrong(item.line, f"it has the same key as record {earlier}",
                                  "name the sort key with a second --key-column"
                                  if len(self.options.key_columns) == 1 else "remove one of them")
            first, largest = first or item, max(largest or item, item, key=lambda one: one.size)
        if not first or not largest:
            raise Failure(f"{self.where} has no records\n  What to do: export them with "
                          f"{COMMANDS[self.store]}")
        if not self.options.all_rows:
            self._check_whole(len(numbers), largest)
        return Content(len(numbers), first, largest)
