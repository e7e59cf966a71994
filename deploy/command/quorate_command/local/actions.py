"""The actions of quorate try."""
import argparse
import fcntl
import os
import signal
import subprocess
import sys
import time
from typing import IO

from quorate_command.cluster.client import Failure
from quorate_command.cluster.plans import is_confirmed
from quorate_command.joining.places import JOINED
from quorate_command.local import nodes, ports, prepare, regions, spec
from quorate_command.local.folder import HOME, RELAY, Folder, quoted
from quorate_command.local.processes import Processes
from quorate_command.local.show import Show


def perform(action: str, name: str, command: str, wants_regions: bool = False,
            may_ask: bool = False) -> int:
    """Returns the exit status. `command` is what the user typed to call this program."""
    spec.check_variables()
    folder = Folder(command, wants_regions or action in ("cut", "heal"))
    processes = Processes(folder)
    if folder.has(JOINED):
        raise Failure(f"{folder.path} belongs to a machine that has joined a cluster: use quorate "
                      "run, or set QUORATE_DATA to another directory")
    if folder.has_regions and action in ("add", "replace", "remove"):
        raise Failure(f"each region has exactly one node; {action} needs a cluster without regions")
    if action == "run":
        return _run_in_foreground(processes, command)
    if action in ("start", "show"):
        spec.read(folder)  # check first, so that wrong settings leave no folder behind
        try:
            folder.path.mkdir(parents=True, exist_ok=True)
        except OSError as error:
            raise Failure(f"{folder.path} cannot be made: {error.strerror}; set QUORATE_DATA to "
                          "a directory that you may write to") from None
    elif not folder.names():
        if action != "stop":
            raise Failure(f"there is no cluster in {folder.path}: {folder.command} start")
        print(f"there is no cluster in {folder.path}")
        return 0
    elif action == "url":
        print(",".join(map(folder.url, folder.names("proxy"))))
        return 0
    elif action == "reset" and may_ask:
        print(f"This deletes all data of the cluster in {folder.path}.")
        if not is_confirmed(argparse.Namespace(yes=False)):
            return 1
    with open(folder.path / "lock", "wb") as lock:
        if _take_turn(lock, waits=action != "status") and action != "stop":
            processes.follow_map()
        return _perform(processes, action, name)


def stop_default_regions(command: str) -> None:
    """A plain stop should leave nothing running, so it also ends the cluster with regions."""
    if not os.environ.get("QUORATE_DATA"):
        processes = Processes(Folder(command, True))
        if processes.running("node|proxy") or processes.pid(RELAY):
            print("the cluster with regions: ", end="")
            perform("stop", "", command, True)


def _run_in_foreground(processes: Processes, command: str) -> int:
    """Holds no lock while it waits, so that other actions can stop and restart processes."""
    spec.read(processes.folder)  # Wrong settings must not stop a cluster that is running.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(0))
    try:
        perform("start", "", command, processes.folder.has_regions)
        while processes.running("node|proxy") or _runs_after_turn(processes):
            time.sleep(1)
    finally:
        signal.signal(signal.SIGTERM, signal.SIG_IGN)
        perform("stop", "", command, processes.folder.has_regions)
    return 0


def _runs_after_turn(processes: Processes) -> bool:
    """During a reset nothing runs for a moment, so this waits for whoever has the lock."""
    if not processes.folder.path.exists():
        return False
    with open(processes.folder.path / "lock", "wb") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        return bool(processes.running("node|proxy"))


def _take_turn(lock: IO[bytes], waits: bool) -> bool:
    """Takes the lock that lets only one command change the cluster. Returns whether it got it."""
    try:
        fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        if not waits:
            return False
        print("waiting for another command that is changing this cluster", file=sys.stderr)
        fcntl.flock(lock, fcntl.LOCK_EX)
    return True


def _perform(processes: Processes, action: str, name: str) -> int:
    if action not in ("status", "stop"):
        processes.check_for_copies()
    if action not in ("status", "stop", "reset"):
        prepare.check_no_reset_is_unfinished(processes.folder)
    if action not in ("status", "stop", "start", "show"):
        prepare.check_place(processes.folder)
    if action == "add":
        return nodes.add(processes)
    if action == "replace":
        return nodes.replace(processes, name)
    if action == "remove":
        return nodes.remove(processes, name)
    if action == "status":
        _status(processes)
    elif action == "restart":
        _restart(processes, name)
    elif action == "cut":
        regions.cut(processes, name)
    elif action == "heal":
        regions.heal(processes)
    elif action == "stop":
        _stop(processes)
    elif action == "reset":
        _reset(processes)
    else:
        with ports.picked(spec.read(processes.folder)) as wanted:
            _start(processes, wanted)
        if action == "show":
            Show(processes).run()
        _say_how_to_go_on(processes.folder)
    return 0


def _provide_programs(folder: Folder) -> None:
    if folder.builds_programs and \
            subprocess.call([HOME / "build-programs", folder.path / "build.log"]) != 0:
        raise Failure("nothing was started")
    for program in map(folder.program, ("node", "proxy")):
        if not os.access(program, os.X_OK):
            raise Failure(f"there is no program {program.name} in {folder.programs}: install it, "
                          "or set QUORATE_BIN to the directory that has it")


def _start(processes: Processes, wanted: spec.Spec) -> None:
    folder = processes.folder
    ports.check_proxies(processes, wanted)
    _provide_programs(folder)
    prepare.write_all(processes, wanted)
    _launch(processes, wanted)


def _launch(processes: Processes, wanted: spec.Spec) -> None:
    folder = processes.folder
    ports.check_stopped(processes, folder.names())
    if folder.has_regions:
        regions.start_relay(processes, wanted)
    for name in folder.names():
        processes.start(name)
    try:
        processes.check_for_copies()  # a copy may have been started at the same time
    except Failure:
        for name in [*reversed(folder.names()), RELAY]:
            processes.stop(name)
        raise
    processes.await_ready(folder.names())
    processes.await_links()
    processes.follow_map()


def _stop(processes: Processes) -> None:
    try:
        processes.follow_map()
    except Failure:
        pass  # a map that cannot be read must not keep a cluster running
    # Proxies stop first, so that no client is refused because the nodes are gone.
    for name in [*reversed(processes.folder.names()), RELAY]:
        processes.stop(name)
    print("stopped")


def _reset(processes: Processes) -> None:
    """Makes a new cluster, since a node with an emptied store would count as having lost data."""
    folder, wanted = processes.folder, spec.read(processes.folder)
    if strangers := {node["name"] for node in folder.map()["nodes"]} - set(folder.names("node")):
        raise Failure(f"{min(strangers)} is in the map, but not in {folder.path}: remove that "
                      "node, or stop the cluster and remove the directory to start over")
    if folder.has("certificates/proxy.pem"):
        prepare.require_authority_key(folder)
    stores = prepare.stores_of(folder)
    # A test resets too often to build the programs each time.
    if not all(os.access(folder.program(kind), os.X_OK) for kind in ("node", "proxy")):
        _provide_programs(folder)
    for name in folder.names():  # nothing is worth an orderly stop
        processes.send(name, signal.SIGKILL)
    for name in folder.names():
        processes.stop(name)
    prepare.renew_cluster(processes, stores)
    _launch(processes, wanted)
    print("the cluster is empty and ready")


def _status(processes: Processes) -> None:
    for name in processes.folder.names():
        pid = processes.pid(name)
        state = "ready" if pid and processes.is_ready(name) else \
            "running, not ready" if pid else "stopped"
        print(f"{name:9} {state:20} pid {pid or '-':<8} {processes.folder.url(name)}"
              f"{regions.describe(processes.folder, name)}")
    if processes.folder.has_regions:
        pid = processes.pid(RELAY)
        print(f"{RELAY:9} {'ready' if pid else 'stopped':20} pid {pid or '-'}")


def _restart(processes: Processes, name: str) -> None:
    if name not in processes.folder.names():
        raise Failure(f"there is no {name} in {processes.folder.path}")
    processes.stop(name)
    ports.check_stopped(processes, [name])
    processes.start(name)
    if regions.is_cut_off(processes.folder, name):
        regions.await_start_without_quorum(processes, name)
        return
    # A node that has to catch up is not waited for: the cluster works without it, and it may need a
    # node that is stopped.
    lack = processes.await_start(name)
    if not lack:
        processes.await_links()
    print(f"{name} runs, and {lack}" if lack else f"{name} is ready")


def _is_diverted() -> bool:
    """Returns whether the environment would make curl send local requests to a web proxy."""
    spared = (os.environ.get("no_proxy") or os.environ.get("NO_PROXY") or "").split(",")
    return any(map(os.environ.get, ("http_proxy", "all_proxy", "ALL_PROXY"))) and \
        spared != ["*"] and "127.0.0.1" not in spared


def _say_how_to_go_on(folder: Folder) -> None:
    key, command = f"{folder.url('proxy-1')}/v1/kv/default/my-key", folder.command
    print("\nThe cluster is running:")
    for name in folder.names("proxy"):
        print(f"  {name}  {folder.url(name)}{regions.describe(folder, name)}")
    print(f"Logs and data: {folder.path}\nGo on:")
    if _is_diverted():
        print('  export no_proxy="127.0.0.1,localhost,$no_proxy"')
    print(f"  {folder.curl('app')} -i -X PUT -d 'my value' '{key}?level=strong'")
    print(f"  {folder.curl('admin')} -i '{key}?level=eventual'")
    if folder.port("proxy-1", "tls") and not folder.is_guarded():
        print(f"  curl -i --cacert {quoted(folder.path / 'tls/authority.pem')} "
              f"https://localhost:{folder.port('proxy-1', 'tls')}/v1/kv/default/my-key")
    for name in folder.names("node")[:1]:
        print(f"  kill -9 $(cat {quoted(folder.path / f'{name}.pid')}); {command} restart {name}")
    if folder.has_regions:
        print(f"  {command} cut a\n  {command} heal")
    print(f"  {command} status\n  {command} stop")
    if not folder.is_guarded():
        print(f"For a cluster with access control: QUORATE_GUARD=1 {command} start")
