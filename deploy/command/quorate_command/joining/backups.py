"""Sets up a machine's hourly backup. The map's first three machines make one each, so the duty
passes on as machines come and go."""
import contextlib
import os
import pathlib
import pwd
import re
from http.client import HTTPException
from typing import Dict

from quorate_command.cluster import machines
from quorate_command.cluster.client import Failure
from quorate_command.copies.backup.reporting import send_report
from quorate_command.copies.destination.rclone import CONFIG, Remote
from quorate_command.copies.directory.files import replace_file
from quorate_command.joining import peers
from quorate_command.joining.cluster_file import ClusterFile
from quorate_command.joining.machine import Machine
from quorate_command.joining.own_nodes import read_text
from quorate_command.joining.runners import Runner, Services, systemctl
from quorate_command.terminal.progress import warn

MACHINES = 3
TIMER = "quorate-backup.timer"
# systemd leaves this once the timer has been on. If it is off now, the operator wants that.
STAMP = pathlib.Path(f"/var/lib/systemd/timers/stamp-{TIMER}")


def _runs_hourly() -> bool:
    timer = systemctl("show", "--property=ActiveState,TimersCalendar", TIMER)
    return "ActiveState=active" in timer and "OnCalendar=*-*-* *:" in timer


def _write_job(machine: Machine, file: ClusterFile, takes_duty: bool = False) -> None:
    """A machine that was adopted or upgraded may back up less often, and must not fail the status
    for that. Once it has reported, it goes on, because the cluster expects it."""
    variables: Dict[str, str] = {"TOKENS": "/var/lib/quorate-proxy"}
    before = read_text(path := machine.folder / "backup-job.env")
    if file.backup_to or takes_duty or "MAX_AGE" in before or \
            not machine.notes.is_adopted and _runs_hourly():
        variables.update(MAX_AGE="3h", COPY_TO=re.sub(r'["\\$`]', r"\\\g<0>", file.backup_to))
    text = "".join(f'QUORATE_BACKUP_{name}="{value}"\n' for name, value in variables.items())
    if text != before:
        replace_file(path, text)


def is_on_duty(machine: Machine, file: ClusterFile) -> bool:
    nodes = peers.client_for(file, machine.url()).get(peers.MAP)["nodes"]
    return any(node["replica"] == machine.identity("replica")
               for one in machines.staying(nodes)[:MACHINES] for node in one)


def _announce(machine: Machine, file: ClusterFile) -> None:
    """The cluster should also notice if not even the first backup is made."""
    send_report(peers.client_for(file, machine.url()),
                **({"has_destination": True} if file.has_destination() else {}))


def _take_duty(machine: Machine, file: ClusterFile, is_new: bool) -> bool:
    """Returns whether it has turned the timer on."""
    if machine.notes.is_adopted or machine.notes.proxy_only or STAMP.exists() and not is_new:
        return False
    if not is_on_duty(machine, file):
        return False
    _write_job(machine, file, takes_duty=True)
    systemctl("enable", "--now", TIMER)
    _announce(machine, file)
    return True


def set_up(runner: Runner, file: ClusterFile, is_new: bool) -> None:
    """This is the last step of joining. The machine serves already, so a failure only warns."""
    machine, config = runner.machine, runner.machine.folder / CONFIG
    if is_changed := read_text(config) != file.remotes:
        replace_file(config, file.remotes, 0o640)
    if is_service := isinstance(runner, Services):
        if config.exists():
            os.chown(config, -1, pwd.getpwnam("quorate").pw_gid)
        _write_job(machine, file)
    try:
        if is_service:
            _take_duty(machine, file, is_new)
        elif os.environ.get("QUORATE_BACKUP_OPTIONS") != "none" and is_on_duty(machine, file):
            _announce(machine, file)
        if file.has_destination() and is_changed:
            Remote(file.backup_to).list_files(1)
    except (Failure, OSError, HTTPException) as failure:
        warn(f"backups may not work: {failure}")


def keep_going(machine: Machine, file: ClusterFile) -> None:
    """This runs every hour. If the proxy does not answer, the next run tries again."""
    _write_job(machine, file)
    with contextlib.suppress(Failure, OSError, HTTPException):
        if _take_duty(machine, file, is_new=False):
            print(f"{machine.notes.name}: makes hourly backups from now on")
            systemctl("start", "--no-block", "quorate-backup")
