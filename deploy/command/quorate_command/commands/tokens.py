"""quorate token: adds, lists and revokes the tokens that all proxies accept."""
import argparse
import contextlib
import hashlib
import json
import os
import re
import secrets
import sys
import time
import urllib.parse
from typing import Any, Dict, List

from quorate_command.cluster.client import (Client, Failure, Misuse, Refused, add_options,
                                            read_headers)
from quorate_command.cluster.tokens import (ID_DIGITS, TOKENS, TRUST_SECONDS, ask_for_tokens,
                                            await_proxies, send)
from quorate_command.joining.own_settings import without_machine_tokens
from quorate_command.terminal.formats import printable, table
from quorate_command.terminal.progress import warn

TOKEN = r"([\w.~+/=-]{32,256})"
LIST_MAX = 4 << 20  # The proxies add no token to a list of more bytes.
FILE_MAX = 1024 * 1024
SWITCHES = {"watch": "see the cluster's status and metrics", "operate": "change the cluster",
            "grant": "list, add and revoke tokens, within its own rights"}
RATES = {"rate": "requests", "rate_bytes": "written bytes"}


def register(subparsers) -> None:
    parser = subparsers.add_parser(
        "token", help="add, list or revoke tokens for all proxies",
        description="Manages the tokens that the cluster keeps for all its proxies. This needs "
                    "the right grant.",
        epilog="quorate token COMMAND --help explains each command.")
    commands = parser.add_subparsers(metavar="COMMAND", required=True)
    add = commands.add_parser(
        "add", help="make a token",
        description="Makes a token and prints it; it cannot be shown again. You can hand out only "
                    "rights that you have. Exit status: 0 if the cluster has stored it, 1 if not.")
    add.add_argument("name", metavar="NAME", help="who uses it; appears in logs and metrics")
    for right in ("read", "write"):
        add.add_argument(f"--{right}", action="append", default=[], metavar="WHERE",
                         help=f"it may {right} this NAMESPACE, NAMESPACE/PREFIX, or * for "
                              "everything; can be repeated")
    for right, text in SWITCHES.items():
        add.add_argument(f"--{right}", action="store_true", help=f"it may {text}")
    for rate, unit in RATES.items():
        add.add_argument(f"--{rate.replace('_', '-')}", type=int, metavar="NUMBER",
                         help=f"the {unit} per second that each proxy accepts with it")
    add.add_argument("--token-file", metavar="FILE",
                     help="save it for -H @FILE instead of printing it; if the file exists, add "
                          "the token that it has, so that the command can be repeated")
    every = commands.add_parser(
        "list", help="list the tokens",
        description="Lists the cluster's tokens, but not those that stand only in access files.")
    every.add_argument("--json", action="store_true",
                       help="print the proxy's answer, which includes revoked tokens")
    revoke = commands.add_parser(
        "revoke", help="revoke tokens for good",
        description="Revokes tokens for good. It can be repeated. Exit status: 0 once no proxy "
                    "accepts them any more, which takes five seconds, otherwise 1.")
    revoke.add_argument("name", metavar="NAME", help="whose tokens")
    revoke.add_argument("--id", metavar="ID", help="only this one, as quorate token list shows it")
    revoke.add_argument("--destroyed", action="append", default=[], metavar="PROXY",
                        help="promise that the earlier, silent proxies of this name have stopped "
                             "for good; can be repeated")
    bring = commands.add_parser(
        "import", help="add the tokens of an access file",
        description="Adds all tokens of an access file with their rights, or none. Certificates, "
                    "the identity anyone, those that quorate join maintains, and the token that "
                    "you send with this command are left out.")
    bring.add_argument("file", metavar="FILE")
    for command, run in ((add, run_add), (every, run_list), (revoke, run_revoke),
                         (bring, run_import)):
        if command is not every:
            command.add_argument("--wait", type=int, default=20, metavar="SECONDS",
                                 help="how long the proxies get to confirm it (default: 20)")
        command.set_defaults(run=run)
        add_options(command, default=argparse.SUPPRESS)


def _report_added(client: Client, args: argparse.Namespace, what: str) -> None:
    missing = await_proxies(client, args.wait)
    print(f"Added {what}, but not all proxies have confirmed it:" if missing else
          f"Added {what}. All known proxies have confirmed it.", *missing, sep="\n",
          file=sys.stderr)


def _quoted(text: str) -> str:
    """Escapes every byte, so that no argument can end its string in the access file's syntax."""
    return '"' + "".join(f"\\x{byte:02x}" for byte in os.fsencode(text)) + '"'


def _format_rights(args: argparse.Namespace) -> str:
    given = vars(args)
    settings = [f"{right} = [{', '.join(map(_quoted, given[right]))}];"
                for right in ("read", "write") if given[right]]
    settings += [f"{right} = true;" for right in SWITCHES if given[right]]
    if not settings:
        raise Misuse("the token would have no rights: give --read, --write, --watch, --operate "
                     "or --grant")
    return " ".join(settings + [f"{rate} = {given[rate]}L;" for rate in RATES
                                if given[rate] is not None])


def _create_token_file(path: str, token: str) -> bool:
    """Returns False if the file exists."""
    with contextlib.suppress(FileExistsError):
        with open(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600), "w") as file:
            print(f"Authorization: Bearer {token}", file=file, flush=True)
            os.fsync(file.fileno())
        return True
    return False


def _read_token_file(path: str) -> str:
    """The file may also have only the token, as token add prints it."""
    with open(path, encoding="latin-1") as file:
        found = re.fullmatch(TOKEN, file.read(FILE_MAX).strip(), re.ASCII)
    found = found or re.fullmatch(f"Bearer +{TOKEN}",
                                  read_headers([f"@{path}"]).get("Authorization", ""), re.ASCII)
    if not found:
        raise Misuse(f"{printable(path)} exists, but has no line 'Authorization: Bearer TOKEN' "
                     "with a token of 32 to 256 characters")
    return found[1]


def _warn_of_unknown_namespaces(client: Client, places: List[str]) -> None:
    """It is no error, because a token may come before its namespace."""
    with contextlib.suppress(Failure):
        known = [one["name"] for one in client.get("/v1/namespaces")["namespaces"]]
        for name in sorted({place.partition("/")[0] for place in places} - {"*", *known}):
            warn(f"there is no namespace {printable(name)} yet. If that is a typing mistake, "
                 "revoke this token and add another; quorate namespace list shows the names.")


def run_add(client: Client, args: argparse.Namespace) -> int:
    rights, token, path = _format_rights(args), secrets.token_hex(32), args.token_file
    # The file comes first, so that an interrupted command leaves no token that nobody has.
    is_file_new = path is not None and _create_token_file(path, token)
    if path is not None and not is_file_new:
        token = _read_token_file(path)
    sha256 = hashlib.sha256(token.encode()).hexdigest()
    try:
        ask_for_tokens(client, f'identities = ({{ name = {_quoted(args.name)}; '
                               f'tokens = "{sha256}"; {rights} }});'.encode())
    except Refused as refused:
        if is_file_new and not refused.is_in_doubt:
            os.remove(path)
        # The proxy's advice is to make a new token, which is what the user has tried.
        cause = printable(refused.problem.get("detail", ""))
        if path is not None and not is_file_new and cause.startswith("A token given for "):
            raise Failure(f"{printable(path)} exists, so its token was sent instead of a new one. "
                          f"{cause}\n  What to do: name a new file with --token-file.") from None
        raise Failure(str(refused).replace("In line 1: ", "")) from None  # the user wrote no file
    if path is None:
        print(token, flush=True)
    _report_added(client, args, f"the token {sha256[:ID_DIGITS]} of {args.name}")
    _warn_of_unknown_namespaces(client, args.read + args.write)
    return 0


def _without_own_token(client: Client, access: str) -> str:
    """The administrator has to work in an outage, when the cluster's tokens may get 503."""
    headers = {name.lower(): value for name, value in client.headers.items()}
    token = headers.get("authorization", "").rpartition(" ")[2]
    entry = f'"{hashlib.sha256(token.encode()).hexdigest()}"'
    return re.sub(rf"(?i){entry}\s*,|,\s*{entry}(?=\s*\])|{entry}", "", access)


def run_import(client: Client, args: argparse.Namespace) -> int:
    with open(args.file, "rb") as file:
        text = file.read(FILE_MAX + 1)
    if len(text) > FILE_MAX:
        raise Failure(f"{printable(args.file)} is no access file: it is larger than 1 MiB")
    own = without_machine_tokens(text.decode("latin-1"))
    added = ask_for_tokens(client, _without_own_token(client, own).encode("latin-1"))
    _report_added(client, args, _count(added["tokens"]))
    staying = "your own token" if len(own) == len(text) else \
        "your own token and the identities of quorate join"
    print("Once all proxies have confirmed it, you can take them out of the access files. Keep "
          f"certificates, anyone, and {staying} there.", file=sys.stderr)
    return 0


def _count(tokens: int) -> str:
    return f"{tokens} token{'' if tokens == 1 else 's'}"


def _describe(token: Dict[str, Any]) -> List[str]:
    rates = [f"{token[rate]} {unit}/s" for rate, unit in RATES.items() if rate in token]
    rights = "; ".join([token.get("rights", "unknown to this proxy's release"), *rates])
    return [printable(text) for text in (token["name"], token["sha256"][:ID_DIGITS], rights)]


def run_list(client: Client, args: argparse.Namespace) -> int:
    listed = ask_for_tokens(client)
    if args.json:
        print(json.dumps(listed, indent=2))
        return 0
    rows = sorted(_describe(token) for token in listed["tokens"] if not token["revoked"])
    print("\n".join(table([["name", "id", "rights"], *rows])))
    for line in listed["unconfirmed"]:
        print(printable(line), file=sys.stderr)
    return 0


def _warn_of_full_list(tokens: List[Dict[str, Any]]) -> None:
    taken = sum(len(f"{one['sha256']} {one['name']}\n") for one in tokens if one["revoked"])
    if taken > LIST_MAX // 2:
        warn(f"revoked tokens take {100 * taken // LIST_MAX} % of the cluster's list, and stay "
             "there. Keep tokens that you replace often in the access file instead.")


def run_revoke(client: Client, args: argparse.Namespace) -> int:
    tokens = ask_for_tokens(client)["tokens"]
    _warn_of_full_list(tokens)
    named = [token for token in tokens if token["name"] == args.name
             and args.id in (None, token["sha256"], token["sha256"][:ID_DIGITS])]
    # The name may be a token that was given by mistake, so the message does not repeat it.
    if not named:
        raise Failure(f"the cluster has no token with this name{' and id' if args.id else ''}\n"
                      "  What to do: see quorate token list. If the token stands in the access "
                      "file, remove it there on every proxy, and reload them.")
    # A name can have thousands of revoked tokens. Any one request stores all their revocations.
    for token in [one for one in named if not one["revoked"]] or named[:1]:
        send(client, "DELETE", f"{TOKENS}/{token['sha256']}")
    for proxy in args.destroyed:
        send(client, "DELETE", f"{TOKENS}/{named[0]['sha256']}?destroyed="
             + urllib.parse.quote(os.fsencode(proxy), safe=""))
    what = f"{_count(len(named))} of {args.name}"
    trusted_until = time.monotonic() + TRUST_SECONDS
    if missing := await_proxies(client, args.wait, is_revoking=True):
        raise Failure("\n".join([
            f"the revocation of {what} is stored, but not all proxies have confirmed it", *missing,
            "  What to do: correct that, and repeat this command until it succeeds."]))
    # The cluster may know nothing of a proxy that is cut off, so only time ends its trust.
    time.sleep(max(0, trusted_until - time.monotonic()))
    print(f"Revoked {what}. All known proxies have confirmed it.")
    return 0
