"""The manual's tables of routes and limits, which reference.py writes into their pages."""
import ast
import operator
import re
from typing import Any

from tree import CannotRun, Tree

ROUTE = re.compile(r'^QUO_ROUTE\(\w+,\s*"([^"]+)",([^,]+),[^"]+"([^"]+)"\)', re.MULTILINE)
HEADERS = ("include/quorate/limits.h", "include/quorate/snapshot.h", "proxy/deletion/deletion.h")
OPERATORS = {ast.Add: operator.add, ast.Mult: operator.mul, ast.Div: operator.floordiv}
UNITS = {"": 1, "KiB": 1 << 10, "MiB": 1 << 20, "s": 1000, "minutes": 60_000, "days": 86_400_000}
# {NAME} stands for QUO_NAME, and {NAME:unit} for its bytes or milliseconds in that unit.
LIMITS = {
    "key": "{KEY_MAX} bytes after decoding",
    "value": "{VALUE_MAX_DEFAULT:MiB}; up to {VALUE_MAX:MiB} with the namespace's `value_max`",
    "content type": "{CONTENT_TYPE_MAX} bytes",
    "`Idempotency-Key`": "{IDEMPOTENCY_KEY_MAX} bytes",
    "id of a payment": "{PAYMENT_ID_MAX} bytes",
    "time to live": "1 ms to {TTL_MAX_MS:days}",
    "timeout": "{TIMEOUT_MIN_MS} ms to {TIMEOUT_MAX_MS:s}; by default {TIMEOUT_DEFAULT_MS:s}, or "
               "the namespace's `timeout_ms`",
    "request headers": "{HTTP_HEADER_COUNT_MAX}, and {HTTP_HEADERS_MAX:KiB} together; "
                       "{CONDITIONS_MAX} tags in a write's `If-Match`",
    "access token": "{BEARER_MIN} to {BEARER_MAX} letters, digits and `-._~+/=`",
    "JSON to be patched": "nested {JSON_DEPTH_MAX} deep, {JSON_MEMBERS_MAX} members",
    "batch": "{HTTP_BATCH_LINES_MAX} lines, {HTTP_BATCH_BODY_MAX:MiB}, "
             "{HTTP_BATCH_LINE_MAX:MiB} per line",
    "transaction": "1 to {ATOMIC_MAX} keys; above {ATOMIC_LINES_MAX}, as a JSON array",
    "multi-get, merged page": "{NAMES_MAX} names, {MANY_BYTES_MAX:MiB} of values",
    "copies of an entry": "{NAMES_MAX} timelines in one request",
    "page": "{SCAN_COUNT_MAX} items, by default {PAGE_DEFAULT}; it shows values of up to "
            "{PAGE_VALUE_MAX:KiB}",
    "text of a ledger's entry": "{ENTRY_TEXT_BYTES_MAX} bytes",
    "name of a collection": "{COLLECTION_NAME_MAX} bytes",
    "name of a ledger": "{LEDGER_NAME_MAX} bytes",
    "elements of a set": "{ELEMENT_MAX} bytes each; {ELEMENTS_MAX} added or removed at once",
    "items deleted at once; `keep`": "{SCAN_COUNT_MAX}; {KEEP_MAX}",
    "`wait`": "{WAIT_MAX_MS:minutes}. A node watches {WATCHES_MAX} keys and as many prefixes; "
              "beyond that, changes are noticed late",
    "snapshots": "{SNAPSHOTS_MAX} per node, {SNAPSHOTS_OF_OWNER_MAX} per identity",
    "cluster": "{NODES_MAX} nodes, {NAMESPACES_MAX} namespaces, {REPLICAS_MAX} replicas per key",
}


def routes(tree: Tree) -> str:
    rows = []
    for path, methods, meaning in sorted(ROUTE.findall(tree.text("proxy/http/routes.def"))):
        names = ", ".join(re.findall(r"QUO_METHODS?_(\w+)", methods)).replace("READ", "GET")
        rows.append(f"| `{path.replace('{ns}', '{namespace}')}` | {names} | {meaning} |\n")
    return "| path | methods | what it is |\n|---|---|---|\n" + "".join(rows)


def limits(tree: Tree) -> str:
    return "| what | limit |\n|---|---|\n" + filled(
        tree, "".join(f"| {what} | {limit} |\n" for what, limit in LIMITS.items()))


def filled(tree: Tree, text: str) -> str:
    code = "".join(tree.code(path) for path in HEADERS).replace("\\\n", "")
    macros = dict(re.findall(r"(?m)^#define (\w+) +(.*)", code))

    def shown(match: re.Match[str]) -> str:
        number, rest = divmod(_value(macros, ast.Name(f"QUO_{match[1]}")), UNITS[match[2]])
        if rest:
            raise CannotRun(f"QUO_{match[1]} is no whole number of {match[2]}: change its unit")
        return f"{number:,} {match[2]}".rstrip()
    return re.sub(r"\{(\w+):?(\w*)\}", shown, text)


def _value(macros: dict[str, str], node: Any) -> int:
    if isinstance(node, ast.Constant):
        return int(str(node.value))
    if isinstance(node, ast.BinOp) and type(node.op) in OPERATORS:
        return int(OPERATORS[type(node.op)](_value(macros, node.left), _value(macros, node.right)))
    if isinstance(node, ast.Name) and node.id in macros:
        plain = re.sub(r"(?<=\d)u\b|UINT64_C", "", macros[node.id]).strip()
        return _value(macros, ast.parse(plain, mode="eval").body)
    raise CannotRun(f"tests/lint/api_tables.py cannot work out {ast.unparse(node)}")
