"""Machines with systemd and a network of their own, made of namespaces. Each sees the files of this
one, and writes to a copy of its own.

They can only be made by root, in a network and with mounts that are the test's (own_network.py).
"""
import os
import pathlib
import subprocess

from cluster import PATIENCE, die_with_parent, in_threads, wait_until

HERE = pathlib.Path(__file__).resolve().parent
# What a real machine has at its start and these need not.
UNWANTED = ("etc/systemd/system/*.wants", "var/lib/man-db/auto-update", "usr/sbin/policy-rc.d",
            "etc/apt/apt.conf.d/20packagekit", "var/lib/apt/lists/*Packages*",
            "var/lib/dpkg/updates", "etc/dpkg/dpkg.cfg.d/*")
# Quorate may once have been installed on this machine. Removing it leaves these, and its user.
LEFTOVERS = ("etc/quorate", "usr/local/etc/quorate", "var/lib/quorate*")
ACCOUNTS = ("etc/passwd", "etc/shadow", "etc/group", "etc/gshadow")
SCP = """#!/bin/sh
# Copies to a machine of this test.
set -e
for target; do :; done
address=${target#*@}
while [ $# -gt 1 ]; do
    cp "$1" "/machines/${address%%:*}${address#*:}"
    shift
done
"""


def _hierarchies():
    """Where systemd sorts its processes: one tree of control groups, or several old ones. Machines
    that shared the tree `devices` would deny /dev/null to each other's services as they start."""
    root = pathlib.Path("/sys/fs/cgroup")
    found = [tree for tree in (root, root / "systemd", root / "unified", root / "devices")
             if (tree / "cgroup.procs").exists()]
    return found[:1] if root in found else found


def why_impossible():
    """What keeps machines from being made here; "" if nothing does."""
    if os.geteuid() != 0:
        return "only root can make machines"
    if not os.path.exists("/lib/systemd/systemd"):
        return "systemd is not installed"
    trees = _hierarchies()
    if not trees or not all(os.access(tree / "cgroup.procs", os.W_OK) for tree in trees):
        return "control groups cannot be made here"
    return ""


def call(*command):
    run = subprocess.run(command, capture_output=True, text=True, check=False)
    if run.returncode != 0:
        raise AssertionError(f"{' '.join(map(str, command))}: {run.stderr}")


def remove_groups(tree):
    """Whether they are gone: the processes in them may still be ending."""
    for folder, _, _ in os.walk(tree, topdown=False):
        try:
            os.rmdir(folder)
        except OSError:
            return False
    return True


class Machine:
    def __init__(self, folder, number):
        self.name, self.address = f"node-{number}", f"10.0.0.{number}"
        self.machines = folder / "machines"
        self.root = self.machines / self.address
        self.cgroups = [tree / f"quorate-{os.getpid()}-{number}" for tree in _hierarchies()]
        self.process = None
        layers = [folder / "changes" / self.name, folder / "work" / self.name]
        for path in (self.root, *layers):
            path.mkdir(parents=True)
        call("mount", "-t", "overlay", "overlay", "-o",
             f"lowerdir=/,upperdir={layers[0]},workdir={layers[1]}", self.root)
        for pattern in UNWANTED + LEFTOVERS:
            for path in self.root.glob(pattern):
                call("rm", "-r", path)
        call("sed", "-i", "/^quorate:/d", *(self.root / name for name in ACCOUNTS))
        # Packages may come and go on this machine meanwhile.
        (self.root / "var/lib/dpkg/updates").mkdir()
        (self.root / "var/lib/dpkg/status").touch()
        self.write("etc/apt/apt.conf.d/90yes", 'APT::Get::Assume-Yes "true";\n')
        self.write("etc/dpkg/dpkg.cfg.d/quick", "force-unsafe-io\n")
        # The leak check of sanitized programs needs ptrace, which the services may not use.
        self.write("etc/systemd/system.conf.d/leaks.conf",
                   "[Manager]\nDefaultEnvironment=ASAN_OPTIONS=detect_leaks=0\n")
        self.write("root/.curlrc", "silent\nshow-error\n")
        self.write("etc/hostname", f"{self.name}\n")
        self.write("etc/machine-id", f"{os.urandom(16).hex()}\n")
        self.write("usr/local/bin/scp", SCP)
        (self.root / "usr/local/bin/scp").chmod(0o755)

    def write(self, path, text):
        (self.root / path).parent.mkdir(parents=True, exist_ok=True)
        (self.root / path).write_text(text, encoding="utf-8")

    def _enter_cgroups(self):
        die_with_parent()
        for cgroup in self.cgroups:
            (cgroup / "cgroup.procs").write_text("0", encoding="ascii")

    def boot(self):
        """Returns when it has begun to; see await_booted."""
        for cgroup in self.cgroups:
            cgroup.mkdir()
        self.process = subprocess.Popen(
            ["unshare", "--mount", "--pid", "--net", "--ipc", "--uts", "--cgroup", "--fork",
             "--kill-child", HERE / "boot_machine", self.root, self.name, self.machines],
            preexec_fn=self._enter_cgroups)
        first = wait_until(self._first_process, 10, "the first process")
        call("ip", "link", "add", self.name, "type", "veth", "peer", "name", "eth0", "netns", first)
        call("ip", "link", "set", self.name, "master", "switch", "up")
        for command in (f"address add {self.address}/24 dev eth0", "link set eth0 up"):
            call("nsenter", "-t", first, "-n", "ip", *command.split())

    def _first_process(self):
        path = f"/proc/{self.process.pid}/task/{self.process.pid}/children"
        return pathlib.Path(path).read_text(encoding="ascii").strip()

    def await_booted(self):
        def is_up():
            return self.run("systemctl is-system-running")[1].strip() in ("running", "degraded")
        wait_until(is_up, 60, f"{self.name} has booted")

    def run(self, script):
        """What root types there: (exit status, output)."""
        # Without our environment: it preloads the test's clock from a folder that the machine lacks
        # if it is in /tmp or on another file system, and the loader would say so in the output.
        run = subprocess.run(
            ["nsenter", "-t", self._first_process(), "-a", "-r", "-w", "env", "-i",
             "PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "HOME=/root",
             "DEBIAN_FRONTEND=noninteractive", "bash", "-ec", f"cd /root\n{script}"],
            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
            timeout=120 * PATIENCE, check=False, env={"PATH": os.environ["PATH"]})
        return run.returncode, run.stdout

    def switch_off(self):
        """As if its power failed."""
        if self.process is None:
            return
        self.process.kill()
        self.process.wait()
        subprocess.run(["ip", "link", "delete", self.name], stderr=subprocess.DEVNULL, check=False)
        self.process = None
        for cgroup in self.cgroups:
            wait_until(lambda tree=cgroup: remove_groups(tree), 10, f"{cgroup} is empty")


class Machines(list):
    """`count` machines at one switch, in a folder of the test."""

    def __init__(self, folder, count):
        super().__init__()
        call("mount", "-t", "tmpfs", "tmpfs", folder)
        call("ip", "link", "add", "switch", "type", "bridge")
        call("ip", "link", "set", "switch", "up")
        for number in range(1, count + 1):
            self.append(Machine(pathlib.Path(folder), number))

    def boot(self):
        for machine in self:
            machine.boot()
        for machine in self:
            machine.await_booted()

    def at_once(self, numbers, function):
        """Calls function(number) for all of them, each in a thread."""
        in_threads(lambda index: function(numbers[index]), len(numbers))

    def switch_off(self):
        for machine in self:
            machine.switch_off()
        call("ip", "link", "delete", "switch")
