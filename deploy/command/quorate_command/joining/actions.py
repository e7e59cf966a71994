"""What quorate new, edit, join, run, renew and rotate do."""
import argparse
import os
import pathlib
import secrets
import shlex
import signal
import sys
import time
from http.client import HTTPException

from quorate_command.cluster.client import Failure, Misuse
from quorate_command.cluster.growing import COPIES
from quorate_command.cluster.stopping import check_names
from quorate_command.copies.directory.files import replace_file
from quorate_command.joining import (backups, certificates, changes, cluster_file, hourly,
                                     own_settings, peers, steps)
from quorate_command.joining.admission import admit, is_founder
from quorate_command.joining.cluster_file import ROTATION_STEPS, ClusterFile, Keys
from quorate_command.joining.editing import apply_options, keep_remotes
from quorate_command.joining.machine import Machine
from quorate_command.joining.own_nodes import read_text
from quorate_command.joining.places import ETC, JOINED
from quorate_command.joining.runners import Children, Runner, Services, systemctl
from quorate_command.local.processes import wait_until
from quorate_command.terminal.streams import hang_up_with_reader

WAITER = "quorate-join.service"
RENEW_SECONDS = 3600
FOUNDING_SECONDS = 90
REPORT_SECONDS = 15  # By then every proxy has reported what it has loaded.
AFTER_STEP = (
    "Machines will accept the new keys too. Give your applications {authority}, which now has "
    "both authorities, before the next step.",
    "Machines will use the new keys, and still accept the old ones.",
    "Machines will refuse the old keys, and restart. The old file works on any that you leave "
    "out, so check that quorate status says that all is well. Then give your applications "
    "{authority} again, and after a leak replace every token in quorate token list.")


def _save(path: pathlib.Path, file: ClusterFile) -> pathlib.Path:
    """Returns the path of the file that clients have to trust."""
    authority = path.with_name(f"{path.stem}-authority.pem")
    replace_file(authority, file.authorities("https"), 0o644)
    replace_file(path.resolve(), file.text())
    return authority


def _adopted(file: ClusterFile, folder: pathlib.Path) -> ClusterFile:
    if not (ETC / "map.json").exists():
        raise Failure("run this on a machine of the cluster, where it finds the session key")
    links = certificates.Authority(*((folder / f"authority.{end}").read_text()
                                     for end in ("pem", "key")))
    certificates.issue(links, "/CN=trial", ["trial"])  # This fails if the key does not fit.
    session_key = own_settings.parse(read_text(ETC / "proxy.conf")).get("session_key")
    return file._replace(may_found=False, keys=[file.keys[0]._replace(links=links)],
                         session_key=session_key or file.session_key)


def new(args: argparse.Namespace) -> int:
    if args.file == "-" or certificates.is_ip_address(args.file):
        raise Misuse("name the file first, as in: quorate new cluster.secret ADDRESS...")
    if len(set(args.addresses)) < len(args.addresses):
        raise Misuse("an address is named twice")
    if len(args.addresses) > changes.NODES_MAX:
        raise Misuse(f"a cluster can have {changes.NODES_MAX} nodes, and you have named "
                     f"{len(args.addresses)}")
    if args.adopt and args.partitions:
        raise Misuse("a cluster's partitions never change, so leave out --partitions")
    if os.path.lexists(args.file):
        raise Failure(f"{args.file} exists, and may be the key to a cluster: choose another name")
    lost = cluster_file.read(args.lost) if args.lost else None
    file = apply_options(
        lost.successor(args.addresses) if lost else ClusterFile(
            secrets.token_hex(8), 0, True, args.addresses, [], secrets.token_hex(32),
            [Keys.make()]), args)
    file = file._replace(partitions=args.partitions or file.partitions)
    if lost:
        file = keep_remotes(file, lost)
    authority = _save(pathlib.Path(args.file), _adopted(file, args.adopt) if args.adopt else file)
    print(f"Wrote {args.file}. Keep it secret: it allows everything in the cluster.\n"
          f"Wrote {authority}, which clients have to trust.")
    if len(args.addresses) < COPIES and not args.adopt:
        print("With fewer than three machines, the cluster stops when one of them fails. "
              "The third that joins gives each key three copies, unless you add --keep-copies.")
    print("Next:" if args.adopt else "Next, within a day:")
    for host in args.addresses:
        print(f"  ssh root@{host} quorate join <{shlex.quote(args.file)}")
    if lost:
        # A rehearsal sends its own backups elsewhere.
        source = shlex.quote(shlex.quote(lost.backup_to)) if lost.has_destination() else "DIRECTORY"
        print(f"  ssh root@{args.addresses[0]} quorate restore {source} --settings")
    return 0


def edit(args: argparse.Namespace) -> int:
    path = pathlib.Path(args.file)
    if args.file == "-" or path.resolve().parent.name == JOINED:
        raise Misuse("edit rewrites the file, so name a copy of your own")
    before = cluster_file.read(args.file)
    file = apply_options(before, args)
    print(f"names: {' '.join(file.names) or 'none'}\ndestination: {file.backup_to or 'none'}")
    if file != before:
        replace_file(path.resolve(), file._replace(edits=file.edits + 1).text())
        print(f"Wrote {path}. Run quorate join with it on every machine.")
    return 0


def _announce(machine: Machine, cluster: peers.Map) -> None:
    """The operator may have to open a firewall, so this comes before anything is changed."""
    name = machine.notes.name
    if machine.why_fewer_nodes:
        print(f"{name}: {machine.why_fewer_nodes}", file=sys.stderr, flush=True)
    if not machine.notes.started or set(machine.replicas()) - set(machine.notes.member.split()):
        print(f"{name}: needs {peers.describe_ports(machine.ports(cluster))} open to the other "
              "machines", file=sys.stderr, flush=True)


def _prepare(runner: Runner, file: ClusterFile) -> steps.Joining:
    runner.machine.accept(file)
    steps.renew(runner, file)
    return steps.Joining(runner, file)


def _complete(runner: Runner, file: ClusterFile, args: argparse.Namespace,
              cluster: peers.Map) -> None:
    if not cluster:
        _prepare(runner, file).await_map()
        cluster = admit(runner.machine, file, args)
        if runner.machine.why_fewer_nodes:  # The founders' zones were not known before.
            _announce(runner.machine, cluster)
    _prepare(runner, file).finish(cluster, args.accept_slow)


def _is_waiter_enabled() -> bool:
    return systemctl("show", "--value", "-p", "UnitFileState", WAITER) == "enabled"


def _leave_to_waiter(machine: Machine, file: ClusterFile, joining: steps.Joining) -> None:
    """Each founder shows itself before it looks at the others. So even if all join at once, the
    last one sees them all, and stays until the cluster works."""
    def has_waiter_ended() -> bool:
        time.sleep(steps.POLL_SECONDS)
        return not _is_waiter_enabled()

    systemctl("enable", "--now", WAITER)
    wait_until(lambda: not is_founder(machine, file) or peers.look_at(
        file, [(machine.notes.address, peers.NODE_PORT)])[0].replica, steps.CONNECT_SECONDS)
    # A founder whose node runs already is no obstacle here.
    why = steps.why_not_found([one._replace(is_waiting=bool(one.replica))
                               for one in joining.founders()])
    if (not why or machine.map()) and wait_until(has_waiter_ended, FOUNDING_SECONDS):
        joining.say("joined")
    else:
        joining.say(f"{why or 'waiting for the cluster'}. It goes on by itself, if "
                    f"{peers.describe_ports(machine.ports({}))} are open: see journalctl -u "
                    "quorate-join")


def join(args: argparse.Namespace) -> int:
    if not args.as_service:
        hang_up_with_reader()
    file, services = cluster_file.read(args.file), Services()
    machine = services.machine
    cluster = admit(machine, file, args)
    check_names(cluster.get("nodes", []) + cluster.get("proxies", []), args.accept_slow)
    services.check_installed()
    is_waiter_enabled = _is_waiter_enabled()
    if is_waiter_enabled and not args.as_service:
        systemctl("stop", WAITER)
        cluster = admit(machine, file, args)  # The service may have got further meanwhile.
    lock = machine.lock()
    _announce(machine, cluster)
    if not cluster and not args.wait:
        joining = _prepare(services, file)
        if steps.why_not_found(joining.founders()):
            os.close(lock)
            _leave_to_waiter(machine, file, joining)
            return 0
    _complete(services, file, args, cluster)
    if is_waiter_enabled:
        systemctl("disable", WAITER)
    return 0


def _back_up_now(machine: Machine) -> int:
    if not (file := machine.load()) or not machine.map():
        raise Failure("--back-up is for a container in which quorate run has joined a cluster")
    return hourly.end_backup(machine, file, hourly.begin_backup(machine, file).wait())


def run(args: argparse.Namespace) -> int:
    if args.back_up:
        return _back_up_now(Children().machine)
    hourly.read_options()  # A mistake in them should show at once.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(0))
    file, children = cluster_file.read(args.file), Children()
    cluster = admit(children.machine, file, args)
    children.check_installed()
    children.machine.lock()
    _announce(children.machine, cluster)
    jobs = hourly.Hourly(children.machine, file)
    try:
        _complete(children, file, args, cluster)
        while True:
            for _ in range(RENEW_SECONDS):
                children.check_alive()
                try:
                    jobs.tick()
                except (Failure, OSError, HTTPException) as failure:
                    print(f"quorate: cannot begin a backup: {failure}", file=sys.stderr, flush=True)
                time.sleep(1)
            try:
                steps.renew(children, file)
            except (Failure, OSError) as failure:  # A full disk must not stop the programs.
                print(f"quorate: cannot renew certificates: {failure}", file=sys.stderr, flush=True)
    finally:
        signal.signal(signal.SIGTERM, signal.SIG_IGN)
        jobs.stop()
        children.stop()


def renew(_: argparse.Namespace) -> int:
    services = Services()
    machine = services.machine
    if machine.folder.exists():
        machine.lock()
    file = machine.load()
    if not file:
        raise Failure("this machine has not joined with a cluster file, so renew its certificates "
                      "as deploy/docs/reference/by-hand.md says")
    steps.renew(services, file)
    print(f"{machine.notes.name}: {'renewed' if machine.has_changed else 'unchanged'}")
    backups.keep_going(machine, file)
    return 0


def _why_not_rotate(file: ClusterFile, found: peers.Search) -> str:
    """Nodes show their file in a handshake. Proxies have its stamp in their access files, and the
    cluster is well only if those are equal and no reload has failed."""
    if not found.client:
        raise found.failure()
    behind = []
    for node, peer in zip(found.cluster["nodes"], peers.look_at_nodes(file, found.cluster)):
        if peer.revision() > file.revision:
            raise cluster_file.outdated(node["name"])
        if peer.stamp != file.stamp():
            behind.append(f"{node['name']} has not joined with this file"
                          if peer.replica or peer.distrust else
                          f"{node['name']} does not answer on port {node['port']}")
    status = found.client.get("/v1/cluster")
    # A trouble with backups must not delay the rotation of a leaked file.
    harmless = 0 if status.get("backups", {}).get("well", True) else 1
    # Nor must too few copies.
    harmless += status.get("too_few_copies") in status["troubles"]
    # Nor must a slow member. Each is one trouble, unless a graver one hides `stop_waits_for`.
    if "stop_waits_for" in status:
        harmless += sum(one["state"] == "slow" or "slow disk" in one.get("remarks", ())
                        for one in status["nodes"] + status["all_proxies"])
    return "; ".join(behind) or (status["summary"] if len(status["troubles"]) > harmless else "")


def rotate(args: argparse.Namespace) -> int:
    path = pathlib.Path(args.file)
    if args.file == "-" or path.resolve().parent.name == JOINED:
        raise Misuse("rotate rewrites the file, so name a copy of your own")
    file, deadline = cluster_file.read(args.file), time.monotonic() + REPORT_SECONDS
    found = peers.search(file, [args.via] if args.via else file.addresses, args.trusted or "")
    while why := _why_not_rotate(file, found):
        if time.monotonic() > deadline:
            raise Failure(f"the cluster is not ready for the next step: {why}\n  What to do: run "
                          "quorate join with this file on every machine, and replace or remove "
                          "those that are gone, until quorate status says that all is well.")
        time.sleep(steps.POLL_SECONDS)
    hosts = list(dict.fromkeys(node["host"] for node in found.cluster["nodes"]))
    authority = _save(path, file.rotated()._replace(addresses=hosts))
    step = file.revision % ROTATION_STEPS + 1
    print(f"Wrote step {step} of {ROTATION_STEPS} to {path}. Run quorate join with it on every "
          "machine, or restart every container with it, one at a time"
          f"{', and then this command again' * (step < ROTATION_STEPS)}.\n"
          + AFTER_STEP[step - 1].format(authority=authority))
    return 0
