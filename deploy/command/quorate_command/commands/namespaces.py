"""quorate namespace: lists, adds, changes and removes namespaces."""
import argparse
import fractions
import math
import re
import sys
from typing import Any, Callable, Dict, Tuple

from quorate_command.cluster.client import Client, Failure, Misuse, add_options, printable
from quorate_command.cluster.closing import Closing, Range, find_closed
from quorate_command.cluster.connections import Connections
from quorate_command.cluster.namespaces import (FIXED, carry_out, choose, list_namespaces,
                                                option_of, read_sizes)
from quorate_command.cluster.plans import PLANS, follow_plan
from quorate_command.cluster.wire import LEVELS
from quorate_command.terminal.formats import duration, size, table

SWITCH = {"yes": True, "no": False}
# These are the numeric members of a namespace in the map, each with its help text.
NUMBERS = {
    "n": "replicas of each key; at first, by default, the cluster's number; it can only grow",
    "rs": "replicas that a strong read needs; default: a majority; fixed once set",
    "ws": "replicas that a strong write needs; default: a majority; fixed once set",
    "group_depth": "store keys together that agree in this many segments, which end at slashes; "
                   "default: none; fixed once set",
    "timeout_ms": "the default timeout",
    "read_within_ms": "how long reads try the default level before falling back to --read-else",
    "write_within_ms": "the same for writes and --write-else",
    "max_stale_ms": "the default max-stale of reads at level bounded",
    "value_max": "the maximum size of a value, in bytes",
    "idempotency_retention": "seconds for which an Idempotency-Key is remembered",
    "weight": "its share of the cluster under overload, from 1 (the default) to 1000",
}
BYTES = {"b": 1, **{prefix + ending: base ** power for power, prefix in enumerate("kmgt", 1)
                    for ending, base in (("b", 1000), ("ib", 1024))}}
SECONDS = {"s": 1, "m": 60, "minutes": 60, "h": 3600, "hours": 3600, "d": 86400, "days": 86400}


def register(subparsers) -> None:
    parser = subparsers.add_parser(
        "namespace", help="list the namespaces, or add, change or remove one",
        description="Lists the namespaces of the cluster, or adds, changes or removes one, while "
                    "the cluster serves requests.",
        epilog="quorate namespace COMMAND --help explains each command.")
    commands = parser.add_subparsers(metavar="COMMAND", required=True)
    every = commands.add_parser("list", help="list the namespaces",
                                description="Lists the namespaces.")
    every.set_defaults(run=run_list)
    add = commands.add_parser(
        "add", help="add a namespace",
        description="Adds a namespace. No data moves. Its kind can never change. "
                    "Exit status: 0 if it exists, 1 if it was refused.")
    add.add_argument("name", metavar="NAME")
    add.add_argument("--kind", required=True, metavar="KIND",
                     help="mixed: weak and conditional writes of single keys; cas: every write "
                          "through consensus, and atomic batches; lww: the "
                          "last write wins; crdt: counters, timelines and sets that merge")
    add.set_defaults(run=run_add)
    change = commands.add_parser(
        "set", help="change a namespace",
        description="Changes the defaults and limits of a namespace. More replicas take a plan, "
                    "which is shown first. Exit status: 0 if the change is in force, 1 if it was "
                    "refused or stopped.")
    change.add_argument("name", metavar="NAME")
    # The proxy's refusal explains why the kind cannot change.
    change.add_argument("--kind", metavar="KIND", help=argparse.SUPPRESS)
    change.add_argument("--no-wait", action="store_true",
                        help="do not wait until a plan has finished")
    change.set_defaults(run=run_set, plan_file=None)
    remove = commands.add_parser(
        "remove", help="remove a namespace, with all its data",
        description="Removes a namespace for good, after asking. The nodes free its space in the "
                    "background. Exit status: 0 if it is removed; 1 if it is not, or if nodes that "
                    "were not reached may still serve it.")
    remove.add_argument("name", metavar="NAME")
    remove.add_argument("--yes", "-y", action="store_true", help="do not ask")
    remove.set_defaults(run=run_remove)
    reopen = commands.add_parser(
        "open", help="let clients into a namespace that a restore or a mirror has closed",
        description="Opens a closed namespace as it is, perhaps half restored. The restore or "
                    "mirror that has closed it writes nothing more there. Exit status: 0 if it is "
                    "open, 1 if not.")
    reopen.add_argument("name", metavar="NAME")
    reopen.set_defaults(run=run_open)
    _add_members(add, hidden=())
    # `set` still takes these, because the proxy's refusal explains why they cannot change.
    _add_members(change, hidden=FIXED)
    for command in (every, add, change, remove, reopen):
        add_options(command, default=argparse.SUPPRESS)


def _add_members(parser: argparse.ArgumentParser, hidden: Tuple[str, ...]) -> None:
    for member, text in NUMBERS.items():
        parser.add_argument(option_of(member), type=int, metavar="NUMBER",
                            help=argparse.SUPPRESS if member in hidden else text)
    parser.add_argument("--bytes-max", type=_with_unit(BYTES, "500MB or 20GiB"), metavar="SIZE",
                        help="its quota, such as 20GB, or none")
    parser.add_argument("--ttl", type=_with_unit(SECONDS, "90s or 12h"), metavar="DURATION",
                        help="the default lifetime of values, such as 12h, or none")
    for member, what in (("read", "reads"), ("write", "writes")):
        levels = [level for level in LEVELS if member == "read" or level != "bounded"]
        parser.add_argument(option_of(member), metavar="LEVEL", choices=LEVELS,
                            help=f"the default level of {what}: {', '.join(levels)}")
    for member, what in (("read_else", "reads"), ("write_else", "writes")):
        parser.add_argument(option_of(member), metavar="LEVEL", choices=LEVELS,
                            help=f"the level that {what} fall back to when the default level takes "
                                 "too long; name the default level to turn this off")
    parser.add_argument("--require-idempotency-key", choices=tuple(SWITCH),
                        help="refuse writes without an Idempotency-Key")
    parser.add_argument("--yes", "-y", action="store_true",
                        help="do not ask; only a plan for more replicas would")


def _with_unit(units: Dict[str, int], examples: str) -> Callable[[str], int]:
    """Returns a parser for an option. A bare number is taken as the map file would take it."""
    def parse(text: str) -> int:
        found = re.fullmatch(rf"([0-9]{{1,20}}(?:\.[0-9]{{1,20}})?) ?({'|'.join(units)})?",
                             "0" if text == "none" else text.lower())
        if found is None or "." in found[1] and not found[2]:
            raise argparse.ArgumentTypeError(
                f"must be none, or a number with a unit, such as {examples}")
        if text.endswith("M"):
            raise argparse.ArgumentTypeError("M could mean minutes or months: write m or d")
        # Rounding down could give 0, which means none.
        return math.ceil(fractions.Fraction(found[1]) * units.get(found[2], 1))
    return parse


def run_list(client: Client, _: argparse.Namespace) -> int:
    rows = [["namespace", "kind", "replicas", "rs", "ws", "read", "write", "weight", "ttl",
             "space", "quota", "group depth"]]
    used = read_sizes(client)
    for one in _namespaces(client):
        rows.append([printable(str(one[member]))
                     for member in ("name", "kind", "n", "rs", "ws", "read", "write", "weight")])
        rows[-1] += [duration(one["ttl"]) if one.get("ttl") else "none",
                     size(used[one["name"]]) if one["name"] in used else "unknown",
                     size(one["bytes_max"]) if one.get("bytes_max") else "none",
                     str(one.get("group_depth", "none"))]
    print("\n".join(table(rows)))
    return 0


def _namespaces(client: Client) -> Any:
    """Returns the namespaces, except internal ones, whose names begin with "_". They are read from
    the map, which shows an operator all of them but omits default values."""
    cluster = client.get("/v1/cluster/map")

    def filled_in(one: Dict[str, Any]) -> Dict[str, Any]:
        n = one.get("n", cluster["replicas"])
        return {"n": n, "rs": n // 2 + 1, "ws": n // 2 + 1, "read": "strong", "write": "strong",
                "weight": 1, **one}
    return [filled_in(one) for one in cluster["namespaces"] if not one["name"].startswith("_")]


def _warn_about_ttl(client: Client, args: argparse.Namespace) -> None:
    if args.ttl and any((one["name"], one["kind"]) == (args.name, "crdt")
                        for one in _namespaces(client)):
        print("Warning: in kind crdt the ttl applies only to keys and timeline entries. Counters "
              "and sets never expire.", file=sys.stderr)


def run_add(client: Client, args: argparse.Namespace) -> int:
    was_there = any(one["name"] == args.name for one in _namespaces(client))
    done = carry_out(client, _draft(client, add_namespace=_spec(args)))
    _warn_about_ttl(client, args)
    if was_there:  # its settings are as requested, or the proxy would have refused
        print(f"There is a namespace {args.name} like this: this was done before.")
        return 0
    print(f"Namespace {args.name} is there.{_describe_unreached(done)}")
    return 0


def run_set(client: Client, args: argparse.Namespace) -> int:
    plan = _draft(client, set_namespace=_spec(args))
    _warn_about_ttl(client, args)
    if plan["moving"] > 0:
        return follow_plan(client, args, plan, f"namespace {args.name} has {args.n} replicas")
    done = carry_out(client, plan)
    print(f"Namespace {args.name} is changed.{_describe_unreached(done)}")
    return 0


def run_remove(client: Client, args: argparse.Namespace) -> int:
    plan = _draft(client, remove_namespace={"name": args.name})
    if not args.yes:
        if not sys.stdin.isatty():
            raise Misuse(f"this deletes all data of {args.name} for good, and there is no terminal "
                         "to ask\n  What to do: add --yes.")
        print(f"This deletes all data of {args.name} for good. Only a backup brings it back.")
        print("To confirm, type the namespace's name: ", end="", flush=True)
        if sys.stdin.readline().strip() != args.name:
            print("Nothing was changed.")
            return 1
    done = carry_out(client, plan)
    if done.get("still_served"):
        raise Failure(f"namespace {args.name} is removed from the cluster map, but the nodes that "
                      f"were not reached may still serve it: {_name_unreached(done)}\n"
                      "  What to do: bring them back or replace them, which completes the removal. "
                      "Until then no namespace can be added.")
    print(f"Namespace {args.name} is removed. The nodes free its space in the "
          f"background.{_describe_unreached(done)}")
    return 0


def run_open(client: Client, args: argparse.Namespace) -> int:
    with Connections([client]) as connections:
        listed = list_namespaces(connections)
        choose(listed["namespaces"], [args.name], "the cluster")
        closed = [one for one in find_closed(listed) if one["namespace"] == args.name]
        closings = {one["id"]: Closing(connections, one["command"], one["id"]) for one in closed}
        for name, closing in closings.items():
            closing.open([Range.of(one) for one in closed if one["id"] == name])
        for closing in closings.values():
            closing.await_proxies()
    print(f"Namespace {args.name} is open, as quorate {closed[0]['command']} has left it." if closed
          else f"Namespace {args.name} is not closed.")
    return 0


def _name_unreached(done: Dict[str, Any]) -> str:
    return ", ".join(map(printable, done.get("unreached", ())))


def _describe_unreached(done: Dict[str, Any]) -> str:
    names = _name_unreached(done)
    return f"\nNot reached: {names}. A node learns of the change when it is back." if names else ""


def _spec(args: argparse.Namespace) -> Dict[str, Any]:
    members = ("name", "kind", "read", "write", "read_else", "write_else", "bytes_max", "ttl",
               *NUMBERS)
    spec = {member: getattr(args, member) for member in members
            if getattr(args, member) is not None}
    if args.require_idempotency_key:
        spec["require_idempotency_key"] = SWITCH[args.require_idempotency_key]
    return spec


def _draft(client: Client, **spec: Dict[str, Any]) -> Any:
    return client.send("POST", PLANS, spec)
