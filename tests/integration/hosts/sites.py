"""Machines with systemd, on which a test installs Quorate as the manual says."""
import pathlib
import re
import shlex
import shutil
import subprocess
import tempfile
import unittest
from typing import Iterator

from cluster import BIN, ROOT, wait_until
from hosts.machines import Machines, why_impossible
from hosts.packages import as_first_release, as_next_release, make_archive, make_packages, repack
from manual.pages import block, commands_of, under
from own_network import in_own_network

PAGE = ROOT / "deploy/docs/reference/by-hand.md"
# Ids that the page shows for those that its commands print.
CLUSTER = "a123456789abcdef"
REPLICAS = ("5f2a90c1d3e47b68", "81bd04e7f6a2c935", "c07e3db9514fa826", "d95a71c8e02b463f")
FIFTH_REPLICA = "e3b6017fa4c8d952"  # on the first machine
SERVICES = "quorate-node quorate-proxy"
COMPUTER = 4
# These stand in for ssh and its server. They carry a command, its input, output and exit status.
SSH = """#!/usr/bin/python3
import socket, sys
with socket.socket(socket.AF_UNIX) as link:
    link.connect(f"/machines/{sys.argv[1].partition('@')[2]}/root/ssh")
    socket.send_fds(link, [" ".join(sys.argv[2:]).encode()], [0, 1, 2])
    sys.exit(int(link.recv(9)))
"""
SSHD = """import socket, subprocess
with socket.socket(fileno=0) as link:
    command, files, _, _ = socket.recv_fds(link, 4096, 3)
    link.send(b"%d" % subprocess.call(command, shell=True, cwd="/root", stdin=files[0],
                                      stdout=files[1], stderr=files[2]))
"""


@unittest.skipIf(why_impossible(), why_impossible())
@in_own_network()
class Site(unittest.TestCase):
    """Machines on which an operator types what the manual says."""
    count = 4

    def setUp(self) -> None:
        self.ids: dict[str, str] = {}
        folder = pathlib.Path(tempfile.mkdtemp())
        self.addCleanup(shutil.rmtree, folder, ignore_errors=True)
        release = folder / "release"
        self.first_release, self.next_release = folder / "first", folder / "next"
        self.make_releases(release)
        place = folder / "machines"
        place.mkdir()
        self.machines = Machines(place, self.count)
        self.addCleanup(lambda: subprocess.run(["umount", "-R", place], check=False))
        self.addCleanup(self.machines.switch_off)
        self.machines.boot()

    def make_releases(self, release: pathlib.Path) -> None:
        make_packages(ROOT, BIN, release)
        repack(release, self.first_release, as_first_release)
        repack(release, self.next_release, as_next_release)

    def type(self, number: int, command: str, fails: bool = False) -> str:
        """What the command prints."""
        for shown, own in self.ids.items():
            command = command.replace(shown, own)
        status, output = self.machines[number].run(command)
        if (status != 0) != fails:
            journal = self.machines[number].run("journalctl --no-pager -n 40")[1]
            self.fail(f"on {self.machines[number].name}: {command}\n{output}\n{journal}")
        return output

    def lay_packages(self, release: pathlib.Path) -> None:
        for machine in self.machines:
            for package in release.iterdir():
                shutil.copy(package, machine.root / "root")

    def read_page(self) -> str:
        return PAGE.read_text(encoding="utf-8")

    def follow_page(self) -> Iterator[tuple[str, str]]:
        """(heading, what was printed last) after each command."""
        for heading, numbers, command in commands_of(self.read_page()):
            printed: dict[int, str] = {}

            def type_there(number: int, text: str = command,
                           into: dict[int, str] = printed) -> None:
                into[number] = self.type(number, text).strip()
            self.machines.at_once(numbers, type_there)
            if "openssl rand" in command:
                self.ids[CLUSTER] = printed[0]
            if "--init --data /var/lib/quorate-5" in command:
                self.ids[FIFTH_REPLICA] = printed[0].split()[-1]
            elif "--init" in command:
                self.ids.update((REPLICAS[number], printed[number].split()[-1])
                                for number in numbers)
            yield heading, printed[numbers[-1]]


class WithSsh(Site):
    count = 5

    def setUp(self) -> None:
        super().setUp()
        self.lay_packages(self.first_release)
        for number, machine in enumerate(self.machines):
            machine.write("usr/local/bin/ssh", SSH)
            machine.write("root/sshd.py", SSHD)
            machine.write("etc/systemd/system/shell.socket", "[Socket]\nListenStream=/root/ssh\n"
                          "Accept=yes\n[Install]\nWantedBy=sockets.target\n")
            machine.write("etc/systemd/system/shell@.service", "[Service]\nStandardInput=socket\n"
                          "ExecStart=/usr/bin/python3 /root/sshd.py\n")
            self.type(number, "chmod +x /usr/local/bin/ssh; systemctl enable --now shell.socket")

    def install(self) -> None:
        self.machines.at_once(range(self.count), lambda n: self.type(n, under("Before you begin")))

    def join(self, number: int, options: str = "", file: str = "cluster.secret",
             fails: bool = False) -> str:
        return self.type(COMPUTER, f"ssh root@10.0.0.{number + 1} quorate join {options} <{file}",
                         fails)

    def path(self, number: int, name: str) -> pathlib.Path:
        return self.machines[number].root / name

    def assert_refused(self, number: int, why: str, options: str = "",
                       file: str = "cluster.secret") -> None:
        look = "ls -lR --full-time /etc/quorate; systemctl show -p MainPID quorate-{node,proxy}"
        before = self.type(number, look)
        self.assertIn(why, self.join(number, options, file, fails=True))
        self.assertEqual(self.type(number, look), before)

    def await_well(self, number: int) -> str:
        return self.type(number, "for _ in {1..30}; do quorate status >/dev/null && break; "
                                 "sleep 2; done; quorate status")

    def reboot(self, number: int) -> None:
        self.machines[number].switch_off()
        self.machines[number].boot()
        self.machines[number].await_booted()


class FromArchive(Site):
    def make_releases(self, release):
        shutil.copytree(make_archive(release).parent, self.first_release)

    def read_page(self):
        return re.sub(r"apt install .*\n", block("packages", "useradd"), super().read_page())


class Installed(Site):
    """Begins after step 5 of by-hand.md, whose first write is checked at the end."""

    def setUp(self):
        super().setUp()
        self.lay_packages(self.first_release)
        next(step for step in self.follow_page() if step[0].startswith("5."))

    def answer(self, command, answers="y"):
        """Types on a terminal of node-1, and answers the questions."""
        return self.type(0, f"echo {answers} | script -qec {shlex.quote('set -e; ' + command)} "
                            "/dev/null")

    def prepare(self, number):
        """Follows "Prepare a new machine", with this machine in the place of node-4."""
        for heading, (where, *_), command in commands_of(self.read_page()):
            if heading == "Prepare a new machine":
                printed = self.type(number if where == 3 else where,
                                    command.replace("10.0.0.4", self.machines[number].address))
                if "--init" in command:
                    self.ids[REPLICAS[3]] = printed.split()[-1]

    def await_status(self, pattern):
        return wait_until(lambda: re.search(pattern, self.machines[0].run("quorate status")[1]),
                          240, f"the status says {pattern}")

    def assert_nothing_is_lost(self):
        def read_from_all():
            output = self.machines[0].run("quorate get --level all default/colour")[1]
            return "cannot reach" not in output and output

        self.await_status("All is well")
        # The status counts a node that one event loop reaches, and another may still be connecting.
        self.assertEqual(wait_until(read_from_all, 10, "all nodes are reached"), "blue")
