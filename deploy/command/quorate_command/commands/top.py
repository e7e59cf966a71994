"""quorate top: the busiest namespaces and keys."""
import argparse
import itertools
import json
import sys
import time
import urllib.parse
from typing import Any, Dict, List

from quorate_command.cluster.client import Client, Failure, printable, urls_of
from quorate_command.terminal.formats import escaped, size, table

RESULTS = ("delayed", "overloaded", "failed", "refused")


def seconds(text: str) -> float:
    if not 0.1 <= float(text) <= 86400:
        raise argparse.ArgumentTypeError(f"{text} is not from 0.1 to 86400")
    return float(text)


def register(subparsers) -> None:
    parser = subparsers.add_parser(
        "top", help="show the busiest namespaces and keys",
        description="Shows the traffic per second at all proxies, over the last five to ten "
                    "seconds. Keys are sampled, and shown only if you may read them.")
    parser.add_argument("--keys", type=int, default=10, choices=range(101), metavar="N",
                        help="show at most so many keys, up to 100 (default: 10)")
    parser.add_argument("--every", type=seconds, metavar="SECONDS",
                        help="refresh after so many seconds, until Ctrl-C")
    parser.add_argument("--json", action="store_true", help="print the proxy's answer")
    parser.set_defaults(run=run)


def run(client: Client, args: argparse.Namespace) -> int:
    top = client.get("/v1/cluster/top")
    if not args.every:
        print(json.dumps(top, indent=2) if args.json else "\n".join(describe(top, args.keys)))
        return 0
    clear = "\x1b[H\x1b[J" if sys.stdout.isatty() else ""
    clients = itertools.cycle([client.again(url) for url in urls_of(args)])
    while True:
        if top is not None:
            print(json.dumps(top) if args.json else
                  "\n".join([clear + time.strftime("%H:%M:%S"), *describe(top, args.keys), ""]),
                  flush=True)
        time.sleep(args.every)
        try:
            top = client.get("/v1/cluster/top")
        except Failure as failure:  # an outage is just when one wants to keep looking
            print(f"quorate: {failure}", file=sys.stderr)
            top, client = None, next(clients)


def rate(count: float) -> str:
    return f"{count:g}" if count < 10 else f"{count:,.0f}"


def describe(top: Dict[str, Any], keys: int) -> List[str]:
    lines = ["No requests in the last seconds."]
    if top["namespaces"]:
        lines = table([["namespace", "requests/s", *RESULTS, "in/s", "out/s", "mean time"]] + [
            [printable(one["name"]), *(rate(one[name]) for name in ("requests", *RESULTS)),
             size(one["received_bytes"]), size(one["sent_bytes"]),
             "-" if one["mean_us"] is None else f"{one['mean_us'] / 1000:.1f} ms"]
            for one in top["namespaces"]])
    if top["keys"][:keys]:
        lines += [""] + table([["requests/s", "key"]] + [
            [rate(one["requests"]), f"{printable(one['namespace'])}/"
             + escaped(urllib.parse.unquote_to_bytes(one["key"])) + "..." * one["cut"]]
            for one in top["keys"][:keys]])
    if top["keys_hidden"]:
        lines.append(f"Keys not shown, because you may not read them: {top['keys_hidden']}.")
    if top["only_this_proxy"]:
        lines.append("This is the traffic of one proxy only: no node of this release answers.")
    return lines
