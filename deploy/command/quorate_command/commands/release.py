"""quorate release: frees a key that an unfinished atomic batch still holds."""
import argparse
import calendar
import time
from typing import Any, Dict

from quorate_command.cluster.client import Client, Failure, Refused, printable
from quorate_command.cluster.wire import path_of

PATIENCE = 30.0
YOUNG = 10.0  # a running batch ends by itself within this many seconds


def register(subparsers) -> None:
    parser = subparsers.add_parser(
        "release", help="release a key that an atomic batch holds",
        description="Releases a key that an atomic batch still holds. If a batch's proxy dies, "
                    "the cluster completes or undoes the batch within seconds. Data from "
                    "before an upgrade may lack the outcome, and then you have to "
                    "state it with --as. Exit status: 0 if nothing holds the key.")
    parser.add_argument("name", metavar="NAMESPACE/KEY", help="as it is, not percent-encoded")
    parser.add_argument("--as", dest="outcome", choices=["applied", "not-applied"],
                        help="whether the batch took effect, in case the cluster no longer knows")
    parser.add_argument("--batch", metavar="ID",
                        help="the batch that --as speaks of, if several hold the key")
    parser.set_defaults(run=run)


def run(client: Client, args: argparse.Namespace) -> int:
    key = printable(args.name)
    held = await_end(client, args, 0)
    if held:
        held = await_end(client, args, YOUNG - age_of(held))
    if not held:
        print(f"Nothing holds {key}.")
        return 0
    settle = settle_own_batch if "batches" in held else settle_at_deciding_key
    state = settle(client, args, held)
    effect = ("took effect, and the key has its new value." if state == "applied"
              else "had no effect.")
    left = await_end(client, args, 0 if held.get("batches", 1) > 1 and args.outcome else PATIENCE)
    if left and left["operation"] != held["operation"]:
        raise Failure(f"the batch {effect} But {key} is still held by {describe(left)}\n"
                      "  What to do: run the command again, first without --as.")
    if left:
        raise Failure(f"{key} is still held\n"
                      "  What to do: check with quorate status that its replicas can be reached, "
                      "and run the command again.")
    print(f"{key} is released. The batch {effect}")
    return 0


def settle_own_batch(client: Client, args: argparse.Namespace, held: Dict[str, Any]) -> str:
    """Batches that were written together may have ended differently, so a stated outcome counts
    for one batch at one key. It is sent only if the cluster cannot tell. Returns the state."""
    try:
        return str(client.get(held["operation"])["state"])
    except Refused as refusal:
        if refusal.kind != "batch-outcome-lost":
            raise
    # Without its id, a repeated command would state the outcome of the next batch.
    naming = f", and --batch {id_of(held)}" if held["batches"] > 1 or args.batch else ""
    if not args.outcome or (naming and args.batch != id_of(held)):
        raise forgotten(args, held, f"It is {describe(held)}. What to do: check your own records",
                        naming)
    return str(client.send("POST", f"{held['operation']}:resolve?as={args.outcome}")["state"])


def settle_at_deciding_key(client: Client, args: argparse.Namespace, held: Dict[str, Any]) -> str:
    """Settles a batch that took the steps of older releases. Returns its state."""
    path = held["operation"] + ":resolve" + (f"?as={args.outcome}" if args.outcome else "")
    state: str = client.send("POST", path)["state"]
    if state not in ("applied", "not-applied"):
        raise forgotten(args, held, f"It was decided at {decider(held)}. What to do: check that "
                                    "key, or your own records,")
    # Sending the same request to the held key makes the proxy release it at once.
    client.send("POST", path_of(args.name) + "/operations/" + path.split("/operations/")[1])
    return state


def forgotten(args: argparse.Namespace, held: Dict[str, Any], advice: str,
              naming: str = "") -> Failure:
    return Failure(
        f"the cluster no longer knows whether the atomic batch that has held "
        f"{printable(args.name)} since {held['since']} took effect\n"
        f"  {advice} to find out. Then run the command again with --as applied or --as "
        f"not-applied{naming}.")


def id_of(held: Dict[str, Any]) -> str:
    return str(held["operation"].rsplit("/")[-1][:32])


def describe(held: Dict[str, Any]) -> str:
    """Names the first batch that holds the key, by what the answer to that batch has shown."""
    return (f"the batch whose operation ids begin with {id_of(held)}"
            + (f", which adds {held['by']}" if "by" in held else ""))


def decider(held: Dict[str, Any]) -> str:
    """Returns the key at which the batch was decided, from the path of its operation."""
    return printable(held["operation"].removeprefix("/v1/kv/").split("/operations/")[0])


def age_of(held: Dict[str, Any]) -> float:
    """Returns for how many seconds the key has been held, by this machine's clock."""
    return time.time() - calendar.timegm(time.strptime(held["since"][:19], "%Y-%m-%dT%H:%M:%S"))


def await_end(client: Client, args: argparse.Namespace, seconds: float) -> Dict[str, Any]:
    """Waits for the key to be released. Returns the batch that still holds it, or {}."""
    end = time.monotonic() + seconds
    while True:
        held: Dict[str, Any] = \
            client.get(path_of(args.name, "replicas")).require("replicas").get("held", {})
        if not held or time.monotonic() > end:
            return held
        time.sleep(0.2)
