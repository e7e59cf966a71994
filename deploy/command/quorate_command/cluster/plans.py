"""Shows a plan, begins it, and follows it to its end."""
import argparse
import sys
import time
import urllib.parse
from http.client import HTTPException
from typing import Any, Dict, List

from quorate_command.cluster.client import Client, Failure, Misuse, Refused, printable, urls_of
from quorate_command.terminal.formats import duration, size

POLL_SECONDS = 0.5
# When no proxy answers, the command warns after the first time and gives up after the second.
TOLD_SECONDS, PATIENCE_SECONDS = 5, 60
# A plan counts as stuck when it has made no progress for this long.
STUCK_SECONDS = 10
PLANS = "/v1/cluster/plans"


def describe_plan(plan: Dict[str, Any], since: bool = False, is_stuck: bool = True) -> str:
    """Describes a plan's progress and what it waits for. With `since`, it adds how long that node
    has been silent. Short waits are normal while partitions move, so a wait is mentioned only if
    the plan is stuck, or a node does not answer."""
    if plan["state"] == "ended":
        return f"plan {plan['id']} is over"
    if plan["state"] == "cancelled":
        return f"plan {plan['id']} was cancelled"
    # The proxy's summary names the stage of a growth. Older proxies send none.
    text = plan.get("summary", "").partition(";")[0] or (
        f"plan {plan['id']}: {plan['partitions'] - plan['left']} of {plan['partitions']} "
        "partitions are where they should be")
    silent = [wait for wait in plan["waits"] if "silent_seconds" in wait]
    wait = (silent or plan["waits"] or [{}])[0]
    if wait and (is_stuck or silent or not plan["moving"] or wait.keys() == {"why"}):
        text += f"; {'partition ' + str(wait['partition']) if 'partition' in wait else 'it'} " \
                + wait["why"]
        if since and "silent_seconds" in wait:
            text += f" (silent for {duration(wait['silent_seconds'])})"
    return printable(text)


def _describe(plan: Dict[str, Any], new_replicas: int) -> str:
    if new_replicas and not plan.get("bytes") and not plan.get("partitions_without_quorum"):
        return "\n".join([f"Each partition is assigned {new_replicas} nodes. No data is copied "
                          "until a namespace gets more replicas.", *_describe_zones(plan)])
    action = f"get more replicas of {printable(plan['namespace'])}" if "namespace" in plan \
        else "move"
    lines = [f"{plan['moving']} of {plan['partitions']} partitions {action}:"]
    for node in plan["nodes"]:
        parts = [f"{verb} {node[verb]}" for verb in ("gets", "gives") if node[verb]]
        if node["leaves"]:
            parts.append("leaves the cluster")
        lines.append(f"  {node['name']} {', '.join(parts)}")
    if "bytes" in plan:
        lines[0] = lines[0][:-1] + f": {size(plan['bytes'])}, {duration(plan['seconds'])} at best."
    if "namespace" in plan:
        return "\n".join([*lines, "That estimate counts all namespaces. Reads and writes go on."])
    fewest, replicas = plan["fewest_replicas"], plan["replicas"]
    lacking = plan.get("partitions_without_quorum", 0)
    lines.append(f"Meanwhile {fewest} of {replicas} replicas hold each of these keys; " +
                 ("reads and writes go on." if 2 * fewest > replicas and not lacking
                  else "strong requests for them are refused." if not lacking
                  else f"strong requests are refused in {lacking} partitions."))
    if lacking:
        lines.append("In those partitions, data that only the silent nodes had is lost.")
    lines += _describe_zones(plan)
    return "\n".join(lines)


def _describe_zones(plan: Dict[str, Any]) -> List[str]:
    """Describes the effect of losing a zone, before and after the plan."""
    if "zone_loss" not in plan:
        return []
    lines, zones = [], [node.get("zone") for node in plan["nodes"]]
    if not any(node["leaves"] for node in plan["nodes"]):
        lines = [f"{node['name']} gets a replica of every key, as the only node of zone "
                 f"{node['zone']}. More nodes there would share them."
                 for node in plan["nodes"] if node["gets"] and node["holds"] == plan["partitions"]
                 and zones.count(node["zone"]) == 1]
    before, after = (plan["zone_loss"][when] for when in ("before", "after"))
    failing = [f"strong requests fail in {loss['partitions_without_quorum']} partitions if zone "
               f"{loss['zone']} is lost" for loss in (before, after)]
    if before["partitions_without_quorum"] > 0:
        lines.append(f"Today {failing[0]}.")
    if after["partitions_without_quorum"] > 0:
        lines.append(f"Afterwards {failing[1]}.")
    elif before["partitions_without_quorum"] > 0:
        lines.append("Afterwards they go on without any one zone.")
    if after["partitions_losing_writes"] > 0:
        lines.append(f"If it is destroyed, completed writes may be gone in "
                     f"{after['partitions_losing_writes']} partitions.")
    return lines


def is_confirmed(args: argparse.Namespace) -> bool:
    if args.yes:
        return True
    if not sys.stdin.isatty():
        raise Misuse("there is no terminal to ask for confirmation; add --yes to begin")
    try:
        agrees = input("Apply? [y/N] ").strip().lower() in ("y", "yes")
    except EOFError:  # Ctrl-D
        agrees = False
        print()
    if not agrees:
        print("Nothing was changed.")
    return agrees


def advice_on_copies(client: Client) -> str:
    """Returns what is still needed before every key has three copies, or "" if nothing is."""
    try:
        return printable(client.get("/v1/cluster").get("too_few_copies", ""))
    except (Failure, OSError, HTTPException):  # The token may lack the right `watch`.
        return ""


def follow_plan(client: Client, args: argparse.Namespace, plan: Dict[str, Any], what: str) -> int:
    """Shows a proposed plan, begins it if the user agrees, and waits until it has done `what`."""
    print(_describe(plan, getattr(args, "new_replicas", 0)))
    if "supersedes" in plan:
        print(f"This ends plan {plan['supersedes']}. If that was to do more than replace lost "
              "nodes, ask for it again afterwards.")
    if advice := plan.get("next", ""):
        print(f"The plan may wait for a node.\n  What to do: {printable(advice)}")
    sys.stdout.flush()
    if not is_confirmed(args):
        return 1
    number = begin_plan(client, plan)
    try:
        if args.plan_file:
            args.plan_file.write_text(str(number))
        print(f"Plan {number} is under way. To cancel it: quorate cancel {number}", flush=True)
        if args.no_wait:
            return 0
        await_plan(client, args, number)
    except KeyboardInterrupt:
        print(f"Plan {number} goes on; quorate status shows its progress. Run this command again "
              "to wait for it.", flush=True)
        raise
    print(f"Done: {what}.")
    return 0


def await_plan(client: Client, args: argparse.Namespace, number: int) -> None:
    if _await_end([client.again(url) for url in urls_of(args)], number) == "cancelled":
        raise Failure(f"plan {number} was cancelled; what had moved by then stays where it is")


def begin_plan(client: Client, plan: Dict[str, Any]) -> int:
    try:
        return client.send("POST", f"{PLANS}/{urllib.parse.quote(str(plan['id']))}:apply")["id"]
    except Refused:
        raise
    except Failure as failure:  # the request may have reached the proxy
        raise Failure(f"{failure}\n"
                      "  The plan may have begun. Run the command again to join it or begin "
                      "it.") from None


def _await_end(clients: List[Client], number: int) -> str:
    """Polls the plan until it is over, and returns its last state. The plan survives restarts of
    proxies. Prints a line for each tenth that is done, and when the reason for waiting changes."""
    said, silence, standstill = (-1, ""), Silence(number), Standstill()
    while True:
        plan = None
        try:
            plan = clients[0].get(f"{PLANS}/{number}")
            silence.end()
        except Refused as refusal:
            if refusal.status < 500:
                raise
        except Failure as failure:
            silence.go_on(failure)
            clients.append(clients.pop(0))
        if plan and plan["state"] in ("ended", "cancelled"):
            return plan["state"]
        if plan:
            text = describe_plan(plan, is_stuck=standstill.lasts(plan))
            if ";" in text and "next" in plan:
                text += f"\n  What to do: {printable(plan['next'])}"
            tenths = 10 * (plan["partitions"] - plan["left"]) // plan["partitions"]
            wait = text.partition(";")[2]
            if tenths != said[0] or wait not in ("", said[1]):
                said = (tenths, wait)
                print(text, flush=True)
        time.sleep(POLL_SECONDS)


class Standstill:
    """Detects that a plan which is being polled makes no progress."""

    def __init__(self) -> None:
        self._seen: Any = None
        self._since = 0.0

    def lasts(self, plan: Dict[str, Any]) -> bool:
        seen = (plan["left"], plan["moving"], plan["records"])
        if seen != self._seen:
            self._seen, self._since = seen, time.monotonic()
        return time.monotonic() - self._since > STUCK_SECONDS


class Silence:
    """Tracks how long no proxy has answered, while the command waits for a plan."""

    def __init__(self, number: int) -> None:
        self._what = f"Plan {number} goes on as soon as a proxy runs"
        self._since, self._is_told = 0.0, False

    def end(self) -> None:
        self._since, self._is_told = 0.0, False

    def go_on(self, failure: Failure) -> None:
        """Records a failed poll. Warns after TOLD_SECONDS, and fails after PATIENCE_SECONDS."""
        self._since = self._since or time.monotonic()
        seconds = time.monotonic() - self._since
        if seconds > PATIENCE_SECONDS:
            raise Failure(f"{failure}\n  {self._what}. Run the command again to wait for it.")
        if seconds > TOLD_SECONDS and not self._is_told:
            self._is_told = True
            print(f"No proxy answers. {self._what}.", flush=True)
