"""Adds, replaces and removes nodes of a local cluster, with the operator's commands for that."""
import shutil
import signal
import subprocess
import sys
import tempfile
from typing import Callable, List

from quorate_command.cluster.client import Failure
from quorate_command.local import ports, prepare
from quorate_command.local.folder import HOME, number_of
from quorate_command.local.processes import READY_SECONDS, Processes, wait_until


def add(processes: Processes) -> int:
    zones = sorted(processes.folder.zones())
    zone = f",zone={min(zones, key=zones.count)}" if zones else ""
    return _with_new_node(processes, lambda new: ["add", "--yes", new + zone])


def replace(processes: Processes, name: str) -> int:
    if name not in processes.folder.names("node"):
        raise Failure(f"there is no node {name} in {processes.folder.path}")
    return _with_new_node(processes, lambda new: ["replace", "--yes", name, new])


def remove(processes: Processes, name: str) -> int:
    return _operate(processes, _find_proxy(processes), ["remove", "--yes", "--", name])


def _find_proxy(processes: Processes) -> str:
    """Returns a running proxy, and prefers one that is ready. A proxy that is not ready can still
    tell the user which nodes it lacks."""
    running = processes.running("proxy")
    if not running:
        raise Failure(f"no proxy is ready: {processes.folder.command} start")
    return next(filter(processes.is_ready, running), running[-1])


def _with_new_node(processes: Processes, arguments: Callable[[str], List[str]]) -> int:
    """Starts a new node and runs the plan that adds it. `arguments` gets the node's NAME=ADDRESS,
    and returns the command line of the plan."""
    folder, proxy, free = processes.folder, _find_proxy(processes), ports.free(processes)
    number = max(map(number_of, folder.names("node")), default=0) + 1
    while folder.has(f"node-{number}"):
        number += 1
    name, port, status = f"node-{number}", next(free), 1
    try:
        prepare.create_node(folder, name, port, next(free))
        processes.start(name)
        if not wait_until(lambda: processes.waits_to_be_added(name) or not processes.pid(name),
                          READY_SECONDS) or not processes.pid(name):
            failure = processes.failure(name, "does not start")
            processes.forget(name)
            raise failure
        status = _operate(processes, proxy, arguments(f"{name}=127.0.0.1:{port}"))
        return status
    finally:
        # A plan that has begun goes on, and the new node may already hold the only copy of some
        # data.
        if status != 0 and folder.has(f"{name}.conf"):
            print(f"{name} stays: its plan may go on without this command", file=sys.stderr)
        elif status != 0:
            shutil.rmtree(folder.path / name, ignore_errors=True)


def _operate(processes: Processes, proxy: str, arguments: List[str]) -> int:
    """Runs a command that changes the cluster, and updates map.json if the outcome is known."""
    folder, printed = processes.folder, False
    command = [sys.executable, str(HOME / "quorate"), "--url", folder.url(proxy)]
    if folder.is_guarded():
        command += ["--cacert", f"{folder.path}/certificates/authority.pem",
                    "--header", f"@{folder.path}/admin.header"]
    # Ctrl-C is left to the child, whose last message says what became of the plan.
    handler = signal.signal(signal.SIGINT, lambda *_: None)
    with tempfile.NamedTemporaryFile("r", dir=folder.path) as number:
        command += [arguments[0], "--plan-file", number.name, *arguments[1:]]
        with subprocess.Popen(command, stdout=subprocess.PIPE, errors="replace") as run:
            for line in run.stdout or ():
                print(line, end="")
                printed = True
        epoch = int(number.read() or 0)
    signal.signal(signal.SIGINT, handler)
    # A plan's number is the epoch of its first map, which a proxy learns a moment later. The
    # command prints what would move before it begins, so without output nothing has begun.
    if epoch or run.returncode == 0 or not printed:
        wait_until(lambda: processes.follow_map(epoch), READY_SECONDS if epoch else 0)
    return run.returncode if run.returncode >= 0 else 128 - run.returncode
