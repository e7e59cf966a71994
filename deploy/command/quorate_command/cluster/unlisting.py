"""Takes proxies out of the map without letting them outlast a revocation.

A proxy that is cut off goes on accepting tokens as long as it believes that the map lists it, and
quorate token revoke waits only for those that the map does list.
"""
import time
from typing import Any, Callable, Dict, List

from quorate_command.cluster.client import Client, Failure, Refused
from quorate_command.cluster.plans import POLL_SECONDS, begin_plan
from quorate_command.cluster.tokens import ask_for_tokens

REPORT_SECONDS = 30  # A proxy reports every second, and the nodes forget it after five.
Report = Dict[str, Any]


def _may_have_tokens(client: Client) -> bool:
    """Revoked ones count, because a proxy that is cut off has not heard of that."""
    try:
        return bool(ask_for_tokens(client)["tokens"])
    except Refused as refusal:
        return refusal.kind != "access-off"


def _read_reports(client: Client) -> Dict[str, Report]:
    return {proxy["name"]: proxy for proxy in client.get("/v1/cluster")["all_proxies"]
            if proxy["state"] != "silent"}


def _await_reports(client: Client, names: List[str],
                   is_enough: Callable[[str, Report], bool]) -> List[str]:
    """Returns the proxies whose reports were never enough. A silent one's report is empty."""
    end = time.monotonic() + REPORT_SECONDS
    while True:
        reports = _read_reports(client)
        names = [name for name in names if not is_enough(name, reports.get(name, {}))]
        if not names or time.monotonic() >= end:
            return names
        time.sleep(POLL_SECONDS)


def _find_silent(client: Client, names: List[str]) -> List[str]:
    """A report outlasts its proxy by a few seconds, so this waits until it changes or goes."""
    uptimes = {name: one.get("uptime_seconds") for name, one in _read_reports(client).items()}
    stuck = _await_reports(client, names, lambda name, report: not report or
                           report.get("uptime_seconds") != uptimes.get(name))
    reports = _read_reports(client)
    return [name for name in names if name in stuck or name not in reports]


def begin_if_heard(client: Client, plan: Dict[str, Any], names: List[str]) -> None:
    """Begins the plan that removes these proxies. Fails unless they learn of it."""
    if not _may_have_tokens(client):
        begin_plan(client, plan)
        return
    if silent := " and ".join(_find_silent(client, names)):
        raise Failure(f"nothing is heard from {silent}. A proxy that is only cut off would go on "
                      "accepting tokens that you revoke\n  What to do: make sure that it has "
                      "stopped for good, and add --destroyed.")
    epoch = begin_plan(client, plan)
    if late := " and ".join(_await_reports(client, names,
                                           lambda _, report: report.get("epoch", 0) >= epoch)):
        raise Failure(f"the map no longer lists {late}, which has not confirmed that, and may go "
                      "on accepting tokens that you revoke\n  What to do: stop it for good.")
