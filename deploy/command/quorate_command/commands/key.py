"""quorate key: shows each replica's version of one key."""
import argparse
from typing import Any, Dict, List

from quorate_command.cluster.client import Client, printable
from quorate_command.cluster.wire import path_of
from quorate_command.terminal.formats import size, table


def register(subparsers) -> None:
    parser = subparsers.add_parser(
        "key", help="show each replica's version of a key",
        description="Shows each replica's version of a key, without changing anything. Use it to "
                    "find out why a read returned an old value. Exit status: 0 if all replicas "
                    "agree, 1 if not.")
    parser.add_argument("name", metavar="NAMESPACE/KEY",
                        help="the key as it is, not percent-encoded; default/colour, for example")
    parser.set_defaults(run=run)


def run(client: Client, args: argparse.Namespace) -> int:
    found = client.get(path_of(args.name, "replicas"))
    print("\n".join(describe(found)))
    if "held" in found:
        print(f"\nAn atomic batch has held it since {found['held']['since']}: writes wait. If that "
              f"lasts: quorate release {printable(args.name)}")
    return 0 if found["agree"] == found["n"] else 1


def describe(found: Dict[str, Any]) -> List[str]:
    return [printable(found["summary"]), ""] + \
        table([describe_replica(one) for one in found["replicas"]])


def describe_replica(one: Dict[str, Any]) -> List[str]:
    remarks = [one["reason"]] if "reason" in one else []
    if "expires" in one:
        remarks.append(f"expires {one['expires']}")
    if one.get("disk") is False:
        remarks.append("not on disk yet")
    waited = "" if one["state"] == "silent" else f"in {one['ms']:g} ms"
    return [printable(text) for text in
            (one["node"], one["state"], one.get("etag", "").strip('"'), one.get("changed", ""),
             size(one["size"]) if "size" in one else "", waited, ", ".join(remarks))]
