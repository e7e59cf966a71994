"""Runs a machine's nodes and proxy: as services of systemd, or as children in a container."""
import os
import pathlib
import pwd
import signal
import subprocess
import sys
from typing import Dict, Union

from quorate_command.cluster.client import Failure
from quorate_command.copies.directory.files import replace_file
from quorate_command.joining.machine import Machine
from quorate_command.joining.own_nodes import OwnNode, program_of
from quorate_command.joining.places import ETC, programs, volume

UNITS = pathlib.Path("/etc/systemd/system")
FURTHER_UNIT = """# quorate join rewrites this file.
[Unit]
RequiresMountsFor="{data}"
Before=quorate-renew.service
[Service]
StateDirectory=
ReadWritePaths="{data}"
"""


def systemctl(*words: str) -> str:
    run = subprocess.run(["systemctl", *words], stdin=subprocess.DEVNULL, capture_output=True,
                         text=True, check=False)
    if run.returncode != 0:
        raise Failure(f"systemctl {' '.join(words)} failed: {run.stderr.strip()}")
    return run.stdout.strip()


def _service(role: str) -> str:
    """Further nodes are instances of a template, such as quorate-node@n2."""
    return f"quorate-{role.replace('-', '@')}"


def _property(role: str, name: str) -> str:
    return systemctl("show", "--value", "--property", name, f"{_service(role)}.service")


def _set_up_further_service(node: OwnNode, is_wanted: bool) -> None:
    """The template expects a settings file and a data directory for each instance."""
    settings = ETC / f"{node.role}.conf"
    unit = UNITS / f"{_service(node.role)}.service.d/joined.conf"
    if is_wanted:
        unit.parent.mkdir(exist_ok=True)
        replace_file(unit, FURTHER_UNIT.format(data=str(node.data).replace("%", "%%")), 0o644)
        if not os.path.lexists(settings):
            settings.symlink_to("node.conf")
    elif unit.exists():
        systemctl("disable", "--now", _service(node.role))
        settings.unlink(missing_ok=True)
        unit.unlink()


class Services:
    # The operator is there to read why a plan was refused.
    outlasts_refusals = False

    def __init__(self) -> None:
        if os.geteuid() != 0:
            raise Failure("only root can set this machine up: use sudo")
        if not os.path.isdir("/run/systemd/system"):
            raise Failure("systemd does not run here; in a container, use quorate run")
        try:
            self.machine = Machine(ETC, pwd.getpwnam("quorate").pw_uid, {})
        except KeyError:
            raise Failure("there is no user quorate: install Quorate first, as "
                          "deploy/docs/reference/packages.md says") from None

    def check_installed(self) -> None:
        """The services of earlier releases would ignore the settings, and start unprotected."""
        for role in self.machine.roles():
            if f"{self.machine.folder}/{role}.env" not in _property(role, "EnvironmentFiles"):
                raise Failure(f"the service {_service(role)} is missing, or of an earlier "
                              "release\n  What to do: install the same release as that of this "
                              "command.")

    def is_running(self, role: str) -> bool:
        return _property(role, "ActiveState") in ("active", "reloading")

    def start(self, role: str, _: Dict[str, str]) -> None:
        systemctl("restart", _service(role))

    def reload(self, role: str) -> None:
        """A mistake in any of the service's files fails the reload, and must not hold up new
        certificates. Only a signal that cannot be sent is a failure."""
        service = _service(role)
        try:
            systemctl("reload", service)
        except Failure:
            systemctl("kill", "--kill-who=main", "--signal=HUP", service)
            print(f"quorate: {service} was told to load its certificates, but the check of its "
                  f"files failed\n  What to do: correct what journalctl -u {service} names, and "
                  f"run systemctl reload {service}.", file=sys.stderr, flush=True)

    def check_alive(self) -> None:
        """systemd restarts a service that fails."""

    def enable(self) -> None:
        """Enabling also makes systemd read the services' files again."""
        for node in self.machine.possible_nodes[1:]:
            _set_up_further_service(node, node in self.machine.nodes())
        systemctl("enable", *map(_service, self.machine.roles()))
        if self.machine.notes.proxy_only and _property("node", "LoadState") == "loaded":
            systemctl("disable", "--now", "quorate-node")
        systemctl("enable", "--now", "quorate-renew.timer")


class Children:
    # The node has to keep running, because quorate recover may need it.
    outlasts_refusals = True

    def __init__(self) -> None:
        self._programs = programs()
        self._environment = {"QUORATE_NODE_DATA": str(volume() / "node"),
                             "QUORATE_PROXY_STATE": str(volume()), **os.environ}
        self._children: Dict[str, subprocess.Popen] = {}
        self.machine = Machine(volume(), os.geteuid(), self._environment)

    def check_installed(self) -> None:
        if (volume() / "IDENTITY").exists() or (volume() / "store").exists():
            raise Failure(f"{volume()} has the data of a node that was set up by hand\n"
                          "  What to do: run it with quorate-node, or use another volume.")
        for role in map(program_of, self.machine.roles()):
            if not os.access(self._programs / f"quorate-{role}", os.X_OK):
                raise Failure(f"there is no program quorate-{role} in {self._programs}: install "
                              "it, or set QUORATE_BIN to the directory that has it")

    def is_running(self, role: str) -> bool:
        return role in self._children

    def start(self, role: str, variables: Dict[str, str]) -> None:
        if role in self._children:
            self._stop(role)
        settings = ETC / f"{program_of(role)}.conf"
        self._children[role] = subprocess.Popen(
            [f"{self._programs}/quorate-{program_of(role)}", "--config",
             str(settings) if settings.exists() else os.devnull],
            env={**self._environment, **variables}, stdin=subprocess.DEVNULL)

    def reload(self, role: str) -> None:
        self._children[role].send_signal(signal.SIGHUP)

    def check_alive(self) -> None:
        for role, child in self._children.items():
            if child.poll() is not None:
                raise Failure(f"{_service(role)} has ended with status {child.returncode}")

    def enable(self) -> None:
        """Whatever runs the container also starts it again."""

    def stop(self) -> None:
        """The proxy stops first, so that it can finish its requests."""
        for role in reversed(self._children):
            self._stop(role)

    def _stop(self, role: str) -> None:
        self._children[role].terminate()
        self._children[role].wait()


Runner = Union[Services, Children]
