"""Tells which kind of JSON a file has. An option decides, and otherwise the first record does."""
import contextlib
import re
from itertools import islice
from typing import Any, Dict

from quorate_command.cluster.client import Failure, Misuse
from quorate_command.cluster.wire import VALUE_MAX
from quorate_command.tables.lines import FAILED_EXPORT, WRITES
from quorate_command.tables.options import Options
from quorate_command.tables.stream import JsonStream

BATCH, PLAIN = "writes", "JSON documents"
# Each store's export begins with one of these members.
MEMBERS = {"etcd": ("header", "kvs", "count"),
           "Consul": ("key", "flags", "value", "Key", "LockIndex", "CreateIndex"),
           "DynamoDB": ("Item", "Items", "Count", "ScannedCount", "ConsumedCapacity",
                        "LastEvaluatedKey", "NextToken", "Metadata", "Keys")}
MEMBERS_MAX = 1000  # The format is told from this many members.
OPS = (*WRITES, FAILED_EXPORT["op"])


def has_lines(begin: str, options: Options) -> bool:
    """Returns whether JSON that begins so is a write on each line. Such input may never end, so
    this is decided without reading on."""
    if options.key_columns or options.is_consul or not re.match(r"\s*\{[ \t]*\S", begin):
        return False
    first = re.match(r'\s*\{\s*"(\w+)"', begin)
    return not (first and first[1] in MEMBERS["etcd"] + MEMBERS["DynamoDB"]) or \
        bool(re.search(rf'"op"\s*:\s*"({"|".join(OPS)})"', begin))


def _read_members(stream: JsonStream) -> Dict[str, Any]:
    """Returns the members of the next object, of which only "op" keeps its value. A mistake ends
    them early, and is reported when the records are read."""
    members: Dict[str, Any] = {}
    with contextlib.suppress(Failure):
        for name in islice(stream.names(), MEMBERS_MAX):
            members[name] = None
            if name == "op":
                members[name] = stream.value(VALUE_MAX)
            elif name in ("kvs", "Items") and stream.peek() == "[":
                for _ in stream.elements(VALUE_MAX):
                    pass
            else:
                stream.value(VALUE_MAX)
    return members


def find_format(stream: JsonStream, options: Options) -> str:
    """Returns BATCH, PLAIN, the name of a store, or "" if it is none of them."""
    if options.is_consul or options.are_documents:
        return "Consul" if options.is_consul else PLAIN
    if is_array := stream.peek() == "[":
        stream.expect("[")
    if is_array and stream.peek() == "]":
        return PLAIN if options.key_columns else "Consul"
    members = _read_members(stream)
    is_write = members.get("op") in OPS
    store = next((store for store in (["Consul"] if is_array else ["etcd", "DynamoDB"])
                  if next(iter(members), "") in MEMBERS[store]), "")
    if not options.key_columns:
        return BATCH if is_write else store
    if is_write and (members.keys() & {"ns", "key", "key-base64"} or members == FAILED_EXPORT):
        raise Misuse(f"{stream.where} seems to have writes, as POST /v1/batch takes them\n  What "
                     "to do: leave out --key-column to carry them out. To store their text "
                     "instead, add --documents.")
    # DynamoDB has the keys inside its items, and a document has them beside its other members.
    has_keys = set(options.key_columns) <= members.keys() and members.keys() - MEMBERS["DynamoDB"]
    return store if store == "DynamoDB" and not has_keys else PLAIN
