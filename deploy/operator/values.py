"""quorate get, put, del, ls and watch: read and write keys from the terminal."""
import argparse
import base64
import datetime
import functools
import http.client
import math
import os
import secrets
import sys
import time
import urllib.parse
from itertools import islice
from typing import Any, Callable, Dict, Iterator, List, NamedTuple, Optional, Set, Tuple, TypeVar

import streams
from backup import connect
from client import Client, Failure, Misuse, NoProxy, Refused, printable
from connections import PASSING, Connections
from key import path_of
from namespaces import LEVELS
from records import dump, moment, now, parse_moment, text_or_base64
from rules import VALUE_MAX

PAGE_KEYS = 1000
WAIT_SECONDS = 50  # this is below the usual idle timeout of load balancers
POLL_SECONDS = 1  # keys are polled at this interval if no single request can wait for them
T = TypeVar("T")


def read_status(text: str) -> int:
    """Parses an exit status. This command uses 1 and 2 itself, and shells use those above 125."""
    if not (text.isascii() and text.isdigit()) or int(text) in (1, 2) or int(text) > 125:
        raise argparse.ArgumentTypeError("it should be 0, or 3 to 125")
    return int(text)


OPTIONS: Dict[str, Dict[str, Any]] = {
    "--prefix": {"action": "store_true", "help": "all keys that begin with KEY"},
    "--level": {"choices": LEVELS, "metavar": "LEVEL",
                "help": f"{', '.join(LEVELS)}; default: that of the namespace"},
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
# Each option of del has a route, and a noun for what it deletes, in singular and plural.
DELETIONS = {"prefix": ("kv", "key", "keys"), "timeline": ("timelines", "entry", "entries"),
             "set": ("sets", "element", "elements"), "counter": ("counters", "counter", "counters")}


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
        "--prefix --max-stale --json --absent-status")
    put = add("put", run_put, "write a key", "The value is VALUE, a file, or standard input.",
              "--if-match --json --unmet-status")
    put.add_argument("value", metavar="VALUE", nargs="?")
    put.add_argument("--file", help="read the value from this file")
    put.add_argument("--if-absent", action="store_true", help="only if the key has no value")
    put.add_argument("--ttl", metavar="DURATION",
                     help="let the value expire, such as after 30s; none: never")
    put.add_argument("--content-type", metavar="TYPE", help="such as application/json")
    delete = add("del", run_del, "delete a key, or many, or a timeline, set or counter",
                 "Many are deleted in pieces, not atomically.", "--if-match --unmet-status")
    choice = delete.add_mutually_exclusive_group()
    for what in DELETIONS:
        choice.add_argument(f"--{what}", dest="what", action="store_const", const=what,
                            help=OPTIONS.get(f"--{what}", {"help": f"KEY names a {what}"})["help"])
    delete.add_argument("--keep", type=int, metavar="NUMBER", help="leave the newest entries")
    delete.add_argument("--before", metavar="ID", help="only entries older than this one")
    add("ls", run_ls, "list keys, sorted", "Without an argument it lists the namespaces.",
        "--limit --json", metavar="NAMESPACE/PREFIX", nargs="?")
    add("watch", run_watch, "print a key, and again whenever it changes",
        "It shows the newest state, not every step, and continues after outages.",
        "--prefix --max-stale --limit --json")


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
    query.update({"level": args.level, "max-stale": getattr(args, "max_stale", None)})
    text = urllib.parse.urlencode({name: one for name, one in query.items() if one is not None})
    answer = client.open(method, f"{path}?{text}", body, headers)
    if answer.status != 304:
        receipt = answer.headers["Consistency-Receipt"]
        if not receipt:
            raise client.no_proxy(path, "without a receipt")
        if args.receipt:
            print(printable(receipt), file=sys.stderr)
    return answer


def key_of_answer(name: bytes, answer: http.client.HTTPResponse) -> Key:
    value = answer.read()
    facts = {"etag": answer.headers["ETag"], "size": len(value),
             "content-type": answer.headers["Content-Type"]}
    if answer.headers["Quorate-Ttl"]:
        left = datetime.timedelta(seconds=float(answer.headers["Quorate-Ttl"]))
        facts["expires"] = moment(now() + left)
    return Key(name, facts, value)


def read_key(client: Client, args: argparse.Namespace, name: bytes, tag: Optional[str] = None,
             wait: Optional[str] = None) -> Optional[Key]:
    """Reads a key. Returns None if its ETag is still `tag`."""
    path = path_of(f"{split_prefix(args.name)[0]}/{os.fsdecode(name)}")
    try:
        answer = ask(client, args, "GET", path, None, {"If-None-Match": tag} if tag else {},
                     wait=wait)
    except Refused as refused:
        if refused.kind != "key-not-found":
            raise
        return Key(name, {})
    key = key_of_answer(name, answer)
    return None if answer.status == 304 else key


def read_page(client: Client, args: argparse.Namespace, tag: Optional[str] = None, **query: Any) \
        -> Tuple[Optional[Dict[str, Any]], str]:
    """Returns a page of the listing and its ETag. The page is None if the ETag is still `tag`."""
    namespace, prefix = split_prefix(args.name)
    path = f"/v1/kv/{urllib.parse.quote(os.fsencode(namespace), safe='')}"
    answer = ask(client, args, "GET", path, None, {"If-None-Match": tag} if tag else {},
                 **{"prefix": prefix, "order": "key", "limit": PAGE_KEYS, **query})
    page = client.document(path, answer)
    return None if answer.status == 304 else page, answer.headers["ETag"]


def key_of_item(client: Client, args: argparse.Namespace, item: Dict[str, Any],
                needs_value: bool) -> Key:
    name = base64.b64decode(item["key-base64"])
    if needs_value and "value" not in item:  # the value was too long for the page
        return read_key(client, args, name) or Key(name, {})
    facts = {one: item[one] for one in ("etag", "size", "content-type", "expires") if one in item}
    decode: Callable[[str], bytes] = str.encode
    if item.get("encoding") == "base64":
        decode = base64.b64decode
    return Key(name, facts, decode(item["value"]) if needs_value else None)


def list_keys(client: Client, args: argparse.Namespace, with_values: bool = False,
              limit: Optional[int] = None) -> Iterator[Key]:
    page: Optional[Dict[str, Any]] = {"cursor": ""}
    while page and page["cursor"] is not None:
        page, _ = read_page(client, args, cursor=page["cursor"],
                            limit=min(limit or PAGE_KEYS, PAGE_KEYS),
                            values="bytes" if with_values else None)
        keys = (key_of_item(client, args, item, with_values) for item in (page or {})["keys"])
        yield from (key for key in keys if key.facts)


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
               {**headers, "Idempotency-Key": f'"{secrets.token_hex(16)}"'}, **query)


# Output

def escaped(raw: bytes) -> str:
    return printable(raw.decode(errors="backslashreplace"))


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


def run_del(client: Client, args: argparse.Namespace) -> int:
    if (args.keep is not None or args.before is not None) and args.what != "timeline":
        raise Misuse("--keep and --before are for --timeline")
    if args.what is None:
        change_key(client, args, "DELETE", None, {})
        return 0
    if args.if_match is not None:
        raise Misuse(f"--if-match is for one key, not for --{args.what}")
    name, prefix = split_prefix(args.name)
    if args.what == "prefix" and not prefix:
        raise Misuse(f"the prefix is empty, which would delete all of {printable(name)}")
    route, one, several = DELETIONS[args.what]
    path, query = path_of(args.name).replace("kv", route, 1), {"keep": args.keep,
                                                               "before": args.before}
    if args.what == "prefix":
        path, query = path.rsplit("/", 1)[0], {"prefix": prefix}
    count, piece = 0, {"more": True}
    with connect(client, args) as connections:
        try:
            while piece["more"]:
                piece = connections.call(lambda proxy: proxy.document(
                    path, ask(proxy, args, "DELETE", path, timeout="20s", **query)))
                count += piece["deleted"]
        finally:
            if count or not piece["more"]:
                print(f"{count:,} {one if count == 1 else several} deleted")
    return 0


def run_ls(client: Client, args: argparse.Namespace) -> int:
    limit = read_limit(args)
    if args.name is None:
        for namespace in client.get("/v1/namespaces")["namespaces"][:limit]:
            print(dump(namespace) if args.json else f"{printable(namespace['name'])}/")
        return 0
    for key in islice(list_keys(client, args, limit=limit), limit):
        show(args, key)
    return 0


def wait_of(client: Client, seconds: float = WAIT_SECONDS) -> str:
    return f"{max(1, math.ceil(1000 * min(client.timeout / 2, seconds, WAIT_SECONDS)))}ms"


class PrefixFeed:
    """Lists the keys with a prefix, and then follows their changes. `call` runs each request."""

    def __init__(self, args: argparse.Namespace, call: Callable[[Callable[[Client], Any]], Any]) \
            -> None:
        self._call = call
        # A weaker read could miss a write, and the feed would not report that one again.
        self.args, self._listing = (
            argparse.Namespace(**{**vars(args), "level": level, "max_stale": None})
            for level in ("strong", "quorum"))
        self._position, self._cursor = "now", ""
        self._ends: Dict[bytes, str] = {}  # the feed does not report that a value has expired

    def follow(self, known: Set[bytes]) -> Iterator[Key]:
        """Yields each state of each key. Keys in `known` were shown before; they are reported as
        deleted if the listing lacks them."""
        self._call(self._read_changes)
        while True:
            is_listing = self._cursor is not None
            for key in self._call(self._read_listing if is_listing else self._read_changes):
                known.discard(key.name)
                self._ends.pop(key.name, None)
                if "expires" in key.facts:
                    self._ends[key.name] = key.facts["expires"]
                yield key
            while known and self._cursor is None:
                yield Key(known.pop(), {})

    def _read_listing(self, client: Client) -> List[Key]:
        page = read_page(client, self._listing, cursor=self._cursor, values="bytes")[0] or {}
        keys = [key_of_item(client, self.args, item, True) for item in page["keys"]]
        self._cursor = page["cursor"]
        return keys

    def _read_changes(self, client: Client) -> List[Key]:
        namespace, prefix = split_prefix(self.args.name)
        at, end = moment(now()), min(self._ends.values(), default=None)
        left = (parse_moment(end) - now()).total_seconds() if end else WAIT_SECONDS
        query = urllib.parse.urlencode({"since": self._position, "prefix": prefix,
                                        "values": "bytes", "limit": PAGE_KEYS,
                                        "wait": wait_of(client, left)})
        page = client.get(f"/v1/changes/{urllib.parse.quote(namespace, safe='')}?{query}")
        keys = [Key(base64.b64decode(item["key-base64"]), {}) if item.get("deleted") else
                key_of_item(client, self.args, item, True)
                for item in page["changes"] if "key" in item]
        due = (name for name, expires in self._ends.items() if expires <= at)
        keys += [read_key(client, self.args, name) or Key(name, {})
                 for name in islice(due, PAGE_KEYS)]
        self._position = page["position"]
        return keys


class TooManyKeys(Misuse):
    """There are too many keys to watch through a listing."""


class Watcher:
    """Follows a key or a prefix. It keeps the ETags of what it has shown, so any proxy can answer
    the next request. It waits on a listing, which a proxy reads once for all watchers, and switches
    to the feed of changes if there are too many keys."""

    def __init__(self, args: argparse.Namespace) -> None:
        self.args = args
        self._tags: Dict[bytes, str] = {}
        self._page_tag: Optional[str] = None
        self._values: Optional[str] = "bytes"
        self._is_failing = self._is_polling = False

    def changes(self, connections: Connections) -> Iterator[Key]:
        for key in self._states(connections):
            if key.facts.get("etag") != self._tags.pop(key.name, None):
                yield key
            if key.facts:
                self._tags[key.name] = key.facts["etag"]

    def _states(self, connections: Connections) -> Iterator[Key]:
        def call(step: Callable[[Client], T]) -> T:
            return connections.call(functools.partial(self._try, step))
        while True:
            try:
                yield from call(self._look_at_page if self.args.prefix else self._look_at_key)
            except TooManyKeys as too_many:
                if self.args.level == "all":  # the feed reads at level strong
                    raise
                try:
                    yield from PrefixFeed(self.args, call).follow(set(self._tags))
                except Refused as refused:
                    if refused.kind in ("not-found", "release-too-old", "changes-off"):
                        raise too_many from None
                    if refused.kind not in ("position-too-old", "bad-position"):
                        raise
                self._page_tag = None

    def _try(self, step: Callable[[Client], T], client: Client) -> T:
        try:
            result = step(client)
        except Failure as failure:
            if not self._is_failing and not isinstance(failure, (Misuse, NoProxy)) and \
                    getattr(failure, "status", 503) in PASSING:
                print(f"quorate: {str(failure).splitlines()[0]}; trying again", file=sys.stderr)
            self._is_failing = True
            raise
        self._is_failing = False
        return result

    def _look_at_key(self, client: Client) -> List[Key]:
        name = split_prefix(self.args.name)[1]
        key = read_key(client, self.args, name, self._tags.get(name), wait_of(client))
        return [key] if key else []

    def _look_at_page(self, client: Client) -> List[Key]:
        if self._is_polling:
            time.sleep(POLL_SECONDS)
        page, tag = read_page(client, self.args, self._page_tag, values=self._values,
                              wait=wait_of(client))
        if page is None:
            return []
        items = self._read_rest(client, page)
        changed = [key_of_item(client, self.args, item, True) for name, item in items.items()
                   if item["etag"] != self._tags.get(name)]
        if page["cursor"] is not None:
            self._values = None  # from now on, values are read only for keys that have changed
        # A write that is still under way may be listed before it can be read.
        self._is_polling = page["cursor"] is not None or \
            any(key.facts.get("etag", "") < items[key.name]["etag"] for key in changed)
        self._page_tag = None if self._is_polling else tag
        return [Key(name, {}) for name in self._tags if name not in items] + changed

    def _read_rest(self, client: Client, page: Dict[str, Any]) -> Dict[bytes, Dict[str, Any]]:
        """Returns the keys of this page and of all later ones. A page also ends by size or time."""
        items: Dict[bytes, Dict[str, Any]] = {}
        while True:
            items.update((base64.b64decode(item["key-base64"]), item) for item in page["keys"])
            if len(items) > PAGE_KEYS:
                raise TooManyKeys(
                    f"more than {PAGE_KEYS} keys begin with {printable(self.args.name)}, and the "
                    "feed of changes is switched off, unavailable at level all, or missing in an "
                    "older release\n"
                    "  What to do: watch a longer prefix.")
            if page["cursor"] is None:
                return items
            page = read_page(client, self.args, cursor=page["cursor"], values=self._values)[0] or {}


def run_watch(client: Client, args: argparse.Namespace) -> int:
    limit = read_limit(args)
    (split_prefix if args.prefix else path_of)(args.name)
    with connect(client, args) as connections:
        connections.patience = math.inf
        for key in islice(Watcher(args).changes(connections), limit):
            show(args, key, "put" if key.facts else "delete")
            sys.stdout.flush()
    return 0
