"""quorate get, put, del, ls and watch: read and write keys from the terminal.

What loads the client library is imported where it is used, so that get, put and ls start quickly.
"""
import argparse
import base64
import contextlib
import datetime
import functools
import http.client
import os
import sys
import urllib.parse
from binascii import a2b_base64
from itertools import islice
from typing import TYPE_CHECKING, Any, Callable, Dict, Iterator, List, NamedTuple, Optional, Tuple

from quorate_command.cluster.client import Client, Failure, Misuse, Refused, printable, sent_once
from quorate_command.cluster.wire import (LEVELS, VALUE_MAX, dump, moment, now, path_of,
                                          read_header, text_or_base64)
from quorate_command.terminal import streams
from quorate_command.terminal.formats import escaped
from quorate_command.terminal.progress import quantity, warn

if TYPE_CHECKING:
    from quorate_command.cluster.connections import Connections

PAGE_KEYS = 1000
# This runs a step with a client, and may repeat it, as Connections.call() does.
Call = Callable[[Callable[[Client], Any]], Any]


def read_status(text: str) -> int:
    """Parses an exit status. This command uses 1 and 2 itself, and shells use those above 125."""
    if not (text.isascii() and text.isdigit()) or int(text) in (1, 2) or int(text) > 125:
        raise argparse.ArgumentTypeError("it should be 0, or 3 to 125")
    return int(text)


OPTIONS: Dict[str, Dict[str, Any]] = {
    "--prefix": {"action": "store_true", "help": "all keys that begin with KEY"},
    "--all-types": {"action": "store_true",
                    "help": "also the timelines, sets and counters that have the prefix"},
    "--level": {"choices": LEVELS, "metavar": "LEVEL",
                "help": f"{', '.join(LEVELS)}; default: that of the namespace. Writes and "
                        "listings refuse bounded"},
    "-r": {"metavar": "NUMBER", "type": int, "help": "wait for this many replicas to answer"},
    "-w": {"metavar": "NUMBER", "type": int, "help": "wait for this many replicas to confirm"},
    "--max-stale": {"metavar": "DURATION", "help": "for level bounded, such as 500ms"},
    "--if-match": {"metavar": "ETAG", "help": "only if the key still has this ETag"},
    "--limit": {"metavar": "NUMBER", "type": int, "help": "stop after this many lines"},
    "--json": {"action": "store_true", "help": "print a line of JSON for each key, with its ETag"},
    "--receipt": {"action": "store_true", "help": "print the receipts on standard error"},
    "--absent-status": {"metavar": "NUMBER", "type": read_status, "dest": "own_status",
                        "help": "if there is no such key, exit silently with this status"},
    "--unmet-status": {"metavar": "NUMBER", "type": read_status, "dest": "own_status",
                       "help": "if the condition is false, exit silently with this status"},
}
# In kind crdt these types have names of their own, which a listing of keys does not show. Each has
# a noun for what del counts, in singular and plural.
COLLECTIONS = {"timeline": ("entry", "entries"), "set": ("element", "elements"),
               "counter": ("counter", "counters")}


class Key(NamedTuple):
    """`facts` has the members for --json, and is empty if the key was deleted. `value` is None if
    it was not read."""

    name: bytes
    facts: Dict[str, Any]
    value: Optional[bytes] = None


def register(subparsers) -> None:
    def add(name: str, run: Callable[[Client, argparse.Namespace], int], text: str, more: str,
            options: str, **argument: str) -> argparse.ArgumentParser:
        parser = subparsers.add_parser(name, help=text,
                                       description=f"{text[0].upper()}{text[1:]}. {more}")
        parser.add_argument("name", **{"metavar": "NAMESPACE/KEY", **argument})
        for option in f"{options} --level --receipt".split():
            parser.add_argument(option, **OPTIONS[option])
        parser.set_defaults(run=functools.partial(run_with_own_status, run), own_status=None)
        return parser

    add("get", run_get, "print the value of a key", "Files and pipes get its bytes unchanged. "
        "Exit status: 1 if there is no such key, as for any failure.",
        "--prefix --max-stale --json --absent-status -r")
    put = add("put", run_put, "write a key", "The value is VALUE, a file, or standard input.",
              "--if-match --json --unmet-status -w")
    put.add_argument("value", metavar="VALUE", nargs="?")
    put.add_argument("--file", help="read the value from this file")
    put.add_argument("--if-absent", action="store_true", help="only if the key has no value")
    put.add_argument("--ttl", metavar="DURATION",
                     help="let the value expire, such as after 30s; none: never")
    put.add_argument("--content-type", metavar="TYPE", help="such as application/json")
    delete = add("del", run_del, "delete a key, or many, or a timeline, set or counter",
                 "Many are deleted in pieces, not atomically. A prefix includes its ledgers.",
                 "--all-types --if-match --unmet-status -w")
    choice = delete.add_mutually_exclusive_group()
    for what in "prefix", *COLLECTIONS:
        choice.add_argument(f"--{what}", dest="what", action="store_const", const=what,
                            help=OPTIONS.get(f"--{what}", {"help": f"KEY names a {what}"})["help"])
    delete.add_argument("--keep", type=int, metavar="NUMBER", help="leave the newest entries")
    delete.add_argument("--before", metavar="ID", help="only entries older than this one")
    listing = add("ls", run_ls, "list keys, sorted", "Without an argument it lists the namespaces.",
                  "--all-types --limit --json -r", metavar="NAMESPACE/PREFIX", nargs="?")
    listing.add_argument("--reverse", action="store_true", help="begin at the end")
    for option, side in ("--after", "above"), ("--before", "below"):
        listing.add_argument(option, metavar="NAMESPACE/KEY", help=f"only keys {side} this one")
    add("watch", run_watch, "print a key, and again whenever it changes",
        "It shows the newest state, not every step, and continues after outages.",
        "--prefix --max-stale --limit --json -r")


# Requests

def split_prefix(name: str) -> Tuple[str, bytes]:
    namespace, _, prefix = name.partition("/")
    if not namespace:
        raise Misuse(f"{printable(name)!r} is not of the form NAMESPACE/PREFIX, such as "
                     "default/user/")
    return namespace, os.fsencode(prefix)


def ask(client: Client, args: argparse.Namespace, method: str, path: str,
        body: Optional[bytes] = None, headers: Optional[Dict[str, str]] = None,
        **query: Any) -> http.client.HTTPResponse:
    """Sends a request at the level that the options name, and prints the receipt if asked to."""
    query.update({name: getattr(args, name.replace("-", "_"), None)
                  for name in ("level", "r", "w", "max-stale")})
    text = urllib.parse.urlencode({name: one for name, one in query.items() if one is not None})
    with contextlib.nullcontext() if method == "GET" else sent_once():
        answer = client.open(method, f"{path}?{text}", body, headers)
    receipt = answer.headers["Consistency-Receipt"]
    if not receipt:
        raise client.no_proxy(path, "without a receipt")
    if args.receipt:
        print(printable(receipt), file=sys.stderr)
    return answer


def key_of_answer(name: bytes, answer: http.client.HTTPResponse) -> Key:
    value = answer.read()
    facts = {"etag": answer.headers["ETag"], "size": len(value),
             "content-type": read_header(answer.headers["Content-Type"])}
    if answer.headers["Quorate-Ttl"]:
        left = datetime.timedelta(seconds=float(answer.headers["Quorate-Ttl"]))
        facts["expires"] = moment(now() + left)
    return Key(name, facts, value)


def read_key(client: Client, args: argparse.Namespace, name: bytes) -> Key:
    path = path_of(f"{split_prefix(args.name)[0]}/{os.fsdecode(name)}")
    try:
        return key_of_answer(name, ask(client, args, "GET", path))
    except Refused as refused:
        if refused.kind != "key-not-found":
            raise
        return Key(name, {})


def read_page(client: Client, args: argparse.Namespace, **query: Any) -> Any:
    namespace, prefix = split_prefix(args.name)
    path = f"/v1/kv/{urllib.parse.quote(os.fsencode(namespace), safe='')}"
    order = "key-desc" if getattr(args, "reverse", False) else "key"
    answer = ask(client, args, "GET", path, prefix=prefix, order=order, **query)
    return client.document(path, answer)


def key_of_item(client: Client, args: argparse.Namespace, item: Dict[str, Any],
                needs_value: bool) -> Key:
    name = base64.b64decode(item["key-base64"])
    if needs_value and "value" not in item:  # the value was too long for the page
        return read_key(client, args, name)
    facts = {one: item[one] for one in ("etag", "size", "content-type", "expires") if one in item}
    decode: Callable[[str], bytes] = str.encode
    if item.get("encoding") == "base64":
        decode = base64.b64decode
    return Key(name, facts, decode(item["value"]) if needs_value else None)


def list_items(client: Client, args: argparse.Namespace, with_values: bool = False,
               limit: Optional[int] = None, **bounds: bytes) -> Iterator[List[Dict[str, Any]]]:
    """Yields the items of each page, up to `limit` in all."""
    page: Dict[str, Any] = {"cursor": ""}
    while page["cursor"] is not None and limit != 0:
        page = read_page(client, args, **({"cursor": page["cursor"]} if page["cursor"] else bounds),
                         limit=min(limit or PAGE_KEYS, PAGE_KEYS),
                         values="bytes" if with_values else None)
        items = page["keys"][:limit]
        limit = limit and limit - len(items)
        yield items


def list_keys(client: Client, args: argparse.Namespace, with_values: bool = False,
              limit: Optional[int] = None, **bounds: bytes) -> Iterator[Key]:
    for items in list_items(client, args, with_values, limit, **bounds):
        keys = (key_of_item(client, args, item, with_values) for item in items)
        yield from (key for key in keys if key.facts)


def read_namespaces(client: Client) -> Any:
    return client.get("/v1/namespaces")["namespaces"]


def find_collection_types(namespaces: List[Dict[str, Any]], name: str) -> Tuple[str, ...]:
    """Returns the types that a namespace can hold besides keys."""
    is_crdt = any(one["name"] == name and one["kind"] == "crdt" for one in namespaces)
    return tuple(COLLECTIONS) if is_crdt else ()


def list_names(call: Call, args: argparse.Namespace, what: str,
               page_size: int = PAGE_KEYS) -> Iterator[bytes]:
    """Yields the names of the timelines, sets or counters that have the prefix."""
    namespace, prefix = split_prefix(args.name)
    path = f"/v1/{what}s/{namespace}"
    page: Dict[str, Any] = {"cursor": ""}
    while page["cursor"] is not None:
        page = call(lambda client: client.document(path, ask(
            client, args, "GET", path, prefix=prefix, limit=page_size, cursor=page["cursor"])))
        yield from (urllib.parse.unquote_to_bytes(item["name"]) for item in page[f"{what}s"])


def warn_of_collections(client: Client, args: argparse.Namespace, verb: str) -> None:
    """Without this, whoever lists or deletes a user's keys would think that there is no more. The
    command has done what it was asked to, so a failure here is only a warning too."""
    quiet = argparse.Namespace(**{**vars(args), "receipt": False})
    try:
        types = find_collection_types(read_namespaces(client), split_prefix(args.name)[0])
        left = [f"{what}s" for what in types
                if any(list_names(lambda step: step(client), quiet, what, page_size=1))]
    except (Failure, OSError, http.client.HTTPException) as error:
        warn(f"only keys were {verb}. There may also be timelines, sets or counters with this "
             f"prefix, but looking for them has failed: {error}")
        return
    if left:
        named = " and ".join(filter(None, [", ".join(left[:-1]), left[-1]]))
        warn(f"only keys were {verb}, but there are also {named} with this prefix; --all-types "
             "includes them")


def change_key(client: Client, args: argparse.Namespace, method: str, body: Optional[bytes],
               headers: Dict[str, str], **query: Any) -> http.client.HTTPResponse:
    if args.if_match is not None:
        # Shells take away the quotation marks of a tag that was pasted.
        tag = args.if_match.strip('"')
        if not (tag.isascii() and tag.isalnum()) and args.if_match != "*":
            raise Misuse(f"--if-match is {args.if_match!r}; it should be an ETag as get --json "
                         "prints it, or *")
        headers["If-Match"] = "*" if tag == "*" else f'"{tag}"'
    path = path_of(args.name)
    try:
        return ask(client, args, method, path, body, headers, **query)
    except Refused as refused:
        if refused.kind != "idempotency-key-required":
            raise
    return ask(client, args, method, path, body,
               {**headers, "Idempotency-Key": f'"{os.urandom(16).hex()}"'}, **query)


# Output


def show(args: argparse.Namespace, key: Key, op: str = "") -> None:
    """Prints a key in one line. Only --json is unambiguous if the value contains backslashes."""
    namespace = split_prefix(args.name)[0]
    if args.json:
        value = {} if key.value is None else text_or_base64(key.value, "value", "base64")
        line = dump({**({"op": op} if op else {}), "ns": namespace,
                     **text_or_base64(key.name, "key", "key-base64"), **key.facts, **value})
    else:
        line = "\t".join([*([op] if op else []), f"{namespace}/{escaped(key.name)}",
                          *([] if key.value is None else [escaped(key.value)])])
    sys.stdout.buffer.write(f"{line}\n".encode())


def show_page(args: argparse.Namespace, items: List[Dict[str, Any]]) -> None:
    """Prints the names of many keys as show() would, in a fraction of its time."""
    namespace = split_prefix(args.name)[0]
    sys.stdout.buffer.write("".join([f"{namespace}/{escaped(a2b_base64(item['key-base64']))}\n"
                                     for item in items]).encode())


def show_name(args: argparse.Namespace, what: str, key: Key) -> None:
    """Prints a line of ls --all-types."""
    if args.json:
        show(args, key._replace(facts={"type": what, **key.facts}))
    else:
        show(args, key, what)


def read_limit(args: argparse.Namespace) -> Optional[int]:
    limit: Optional[int] = args.limit
    if limit is not None and limit < 1:
        raise Misuse(f"--limit is {limit}; it should be 1 or more")
    return limit


# Commands

def run_with_own_status(run: Callable[[Client, argparse.Namespace], int], client: Client,
                        args: argparse.Namespace) -> int:
    """Lets scripts tell a missing key or a false condition from a failure, by the exit status."""
    try:
        return run(client, args)
    except Refused as refused:
        expected = "key-not-found" if args.command == "get" else "precondition-failed"
        if args.own_status is None or refused.kind != expected:
            raise
        return int(args.own_status)


def run_get(client: Client, args: argparse.Namespace) -> int:
    if args.prefix and args.own_status is not None:
        raise Misuse("--absent-status is for one key, not for --prefix")
    if args.prefix:
        for key in list_keys(client, args, with_values=True):
            show(args, key)
        return 0
    key = key_of_answer(split_prefix(args.name)[1], ask(client, args, "GET", path_of(args.name)))
    value = key.value or b""
    if args.json:
        show(args, key)
    elif sys.stdout.isatty():  # control characters in a value must not reach the terminal
        for line in value.removesuffix(b"\n").split(b"\n"):
            print("\t".join(map(escaped, line.split(b"\t"))))
    else:
        sys.stdout.buffer.write(value)
    return 0


def read_value(args: argparse.Namespace) -> bytes:
    if args.value is not None and args.file is not None:
        raise Misuse("give either VALUE or --file, not both")
    if args.value is not None:
        return os.fsencode(args.value)
    if args.file is None and (sys.stdin.isatty() or streams.is_input_closed()):
        raise Misuse("there is no value: give it after the key, with --file, or through a pipe")
    with sys.stdin.buffer if args.file is None else open(args.file, "rb") as file:
        value: bytes = file.read(VALUE_MAX + 1)
    if len(value) > VALUE_MAX:
        raise Failure(f"the value is longer than {VALUE_MAX} bytes, which no namespace takes")
    return value


def run_put(client: Client, args: argparse.Namespace) -> int:
    path_of(args.name)  # reject a bad name before waiting for standard input
    headers = {"If-None-Match": "*"} if args.if_absent else {}
    if args.content_type is not None:
        if not (args.content_type and args.content_type.isascii()
                and args.content_type.isprintable()):
            raise Misuse(f"--content-type is {args.content_type!r}; it should be like text/plain")
        headers["Content-Type"] = args.content_type
    answer = change_key(client, args, "PUT", read_value(args), headers, ttl=args.ttl)
    if args.json:
        show(args, Key(split_prefix(args.name)[1], {"etag": answer.headers["ETag"]}))
    return 0


def delete_pieces(connections: "Connections", args: argparse.Namespace, path: str,
                  **query: Any) -> Iterator[int]:
    """Repeats a deletion until nothing is left, and yields how much each request has deleted."""
    piece = {"more": True}
    while piece["more"]:
        piece = connections.call(lambda proxy: proxy.document(
            path, ask(proxy, args, "DELETE", path, timeout="20s", **query)))
        yield piece["deleted"]


def delete_collection(connections: "Connections", args: argparse.Namespace) -> None:
    one, several = COLLECTIONS[args.what]
    path, counts = path_of(args.name, f"{args.what}s"), []
    try:
        for count in delete_pieces(connections, args, path, keep=args.keep, before=args.before):
            counts.append(count)
    finally:
        if counts:
            print(f"{sum(counts):,} {one if sum(counts) == 1 else several} deleted")


def delete_prefix(connections: "Connections", args: argparse.Namespace) -> None:
    namespace, prefix = split_prefix(args.name)
    # Deletions work at quorum or above, and a weaker listing could miss what they have to delete.
    listing = argparse.Namespace(name=args.name, receipt=args.receipt,
                                 level="all" if args.level == "all" else "quorum")
    counts: Dict[str, int] = {}
    try:
        path = path_of(args.name).rsplit("/", 1)[0]
        for count in delete_pieces(connections, args, path, prefix=prefix):
            counts["key"] = counts.get("key", 0) + count
        known = connections.call(read_namespaces) if args.all_types else []
        for what in find_collection_types(known, namespace):
            counts[what] = 0
            for name in list_names(connections.call, listing, what):
                path = path_of(f"{namespace}/{os.fsdecode(name)}", f"{what}s")
                counts[what] += sum(delete_pieces(connections, args, path)) > 0
    finally:
        if counts:
            print(", ".join(quantity(count, f"{what}s") for what, count in counts.items()),
                  "deleted")
    if not args.all_types:
        warn_of_collections(connections.clients[connections.rotation.current], listing, "deleted")


def run_del(client: Client, args: argparse.Namespace) -> int:
    if (args.keep is not None or args.before is not None) and args.what != "timeline":
        raise Misuse("--keep and --before are for --timeline")
    if args.all_types and args.what != "prefix":
        raise Misuse("--all-types is for --prefix")
    if args.what is None:
        change_key(client, args, "DELETE", None, {})
        return 0
    if args.if_match is not None:
        raise Misuse(f"--if-match is for one key, not for --{args.what}")
    name, prefix = split_prefix(args.name)
    if args.what == "prefix" and not prefix:
        raise Misuse(f"the prefix is empty, which would delete all of {printable(name)}")
    path_of(args.name)  # reject a bad name before connecting
    from quorate_command.cluster.connections import connect
    with connect(client, args) as connections:
        if args.what == "prefix":
            delete_prefix(connections, args)
        else:
            delete_collection(connections, args)
    return 0


def list_all_types(client: Client, args: argparse.Namespace,
                   limit: Optional[int]) -> Iterator[Tuple[str, Key]]:
    yield from (("key", key) for key in list_keys(client, args, limit=limit))
    for what in find_collection_types(read_namespaces(client), split_prefix(args.name)[0]):
        for name in list_names(lambda step: step(client), args, what):
            yield what, Key(name, {})


def read_bounds(args: argparse.Namespace) -> Dict[str, bytes]:
    """Bounds have the form in which ls prints keys, so that a bare date is not taken for a key."""
    given = {name: vars(args)[name] for name in ("after", "before") if vars(args)[name] is not None}
    if given and (args.name is None or args.all_types):
        raise Misuse("--after and --before need NAMESPACE/PREFIX, and do not go with --all-types")
    for name, text in given.items():
        namespace, key = split_prefix(text)
        if namespace != split_prefix(args.name)[0] or not key:
            example = args.name if "/" in args.name else f"{args.name}/"
            raise Misuse(f"--{name} is {printable(text)!r}; it should be a whole key with its "
                         f"namespace, such as {printable(example)}2027")
    return {name: split_prefix(text)[1] for name, text in given.items()}


def run_ls(client: Client, args: argparse.Namespace) -> int:
    limit, bounds = read_limit(args), read_bounds(args)
    if args.all_types and (args.name is None or args.reverse):
        raise Misuse("--all-types needs NAMESPACE/PREFIX, and does not go with --reverse")
    if args.name is None:
        for namespace in read_namespaces(client)[::-1 if args.reverse else 1][:limit]:
            print(dump(namespace) if args.json else f"{printable(namespace['name'])}/")
        return 0
    if args.all_types:
        for what, key in islice(list_all_types(client, args, limit), limit):
            show_name(args, what, key)
        return 0
    if args.json:
        for key in list_keys(client, args, False, limit, **bounds):
            show(args, key)
    else:
        for items in list_items(client, args, False, limit, **bounds):
            show_page(args, items)
    if limit is None and not bounds:
        sys.stdout.flush()  # On a terminal, the warning belongs below the keys.
        warn_of_collections(client, args, "listed")
    return 0


def run_watch(client: Client, args: argparse.Namespace) -> int:
    from quorate_command.cluster.watching import Watcher
    limit = read_limit(args)
    if not args.prefix:
        path_of(args.name)  # reject a name without a key
    for name, value in islice(Watcher(client, args, *split_prefix(args.name)).changes(), limit):
        key = Key(os.fsencode(name), {})
        if value:
            key = Key(key.name, {"etag": value.etag, "size": len(value.value),
                                 "content-type": value.content_type}, value.value)
            if value.ttl:
                key.facts["expires"] = moment(now() + datetime.timedelta(seconds=value.ttl))
        show(args, key, "put" if value else "delete")
        sys.stdout.flush()
    return 0
