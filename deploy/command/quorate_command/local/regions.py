"""Starts the relay between the regions of a local cluster, and cuts and reconnects them."""
import json
import pathlib
import signal
import sys

from quorate_command.cluster.client import Failure
from quorate_command.local import ports
from quorate_command.local.folder import REGIONS, RELAY, Folder, region_of
from quorate_command.local.processes import READY_SECONDS, Processes, wait_until
from quorate_command.local.spec import Spec


def start_relay(processes: Processes, spec: Spec) -> None:
    """Starts it with all regions connected. One that runs is restarted if its settings change."""
    folder = processes.folder
    pairs = {one["name"]: (one["port"], folder.port(one["name"], setting))
             for kind, setting in (("nodes", "listen"), ("proxies", "peers"))
             for one in folder.map().get(kind, ())}
    settings = json.dumps({"trip_ms": spec.trip_ms, "ports": pairs,
                           "regions": {name: region_of(name) for name in folder.names()}})
    folder.remove(*(f"cut-{region}" for region in REGIONS))
    if processes.pid(RELAY) and settings == folder.read(f"{RELAY}.conf"):
        return
    processes.stop(RELAY)
    ports.check_free(RELAY, [mapped for mapped, _ in pairs.values()])
    folder.write(f"{RELAY}.conf", settings)
    processes.launch(RELAY, [sys.executable, "-I", pathlib.Path(__file__).with_name("relay.py")])


def cut(processes: Processes, region: str) -> None:
    if region not in REGIONS:
        raise Failure(f"there is no region {region!r}: the regions are {', '.join(REGIONS)}")
    _check_relay(processes)
    processes.folder.write(f"cut-{region}", "")
    processes.send(RELAY, signal.SIGHUP)
    proxy = f"proxy-{REGIONS.index(region) + 1}"
    if not wait_until(lambda: not processes.is_ready(proxy), READY_SECONDS):
        raise processes.failure(RELAY, f"has not cut off region {region}")
    print(f"region {region} is cut off")


def is_cut_off(folder: Folder, name: str) -> bool:
    return folder.has_regions and folder.has(f"cut-{region_of(name)}")


def await_start_without_quorum(processes: Processes, name: str) -> None:
    if not wait_until(lambda: processes.ask(name, "/livez").status == 200, READY_SECONDS):
        raise processes.failure(name, "has not started")
    print(f"{name} runs, but its region is cut off: {processes.folder.command} heal")


def heal(processes: Processes) -> None:
    _check_relay(processes)
    processes.folder.remove(*(f"cut-{region}" for region in REGIONS))
    processes.await_links()
    print("all regions are connected")


def _check_relay(processes: Processes) -> None:
    if not processes.pid(RELAY):
        raise Failure(f"the regions are not running: {processes.folder.command} start")


def describe(folder: Folder, name: str) -> str:
    """Returns the words that follow a process in a list; none if the cluster has no regions."""
    if not folder.has_regions:
        return ""
    return f"  region {region_of(name)}{', cut off' * is_cut_off(folder, name)}"
