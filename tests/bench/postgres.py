"""Debian's PostgreSQL with its standbys, for statements, transfers, the feed and floods."""
import os
import pathlib
import re
import shutil
import signal
import subprocess
import tempfile
import typing

import machine
from flood_disks import Disk
from generators import percentile
from systems import HERE, quorate_cluster

PROGRAMS = max(pathlib.Path("/usr/lib/postgresql").glob("*/bin"), default=None)
SERVER = f"{PROGRAMS}/postgres"
# PostgreSQL refuses to run as root.
USER = "nobody" if os.geteuid() == 0 else None
# There are three copies, and a commit waits for two of them, as a strong write does in Quorate.
SERVERS = ("primary", "standby-1", "standby-2")


class Postgres:
    def __init__(self, disks: dict[str, Disk] | None = None,
                 parent: pathlib.Path | None = None) -> None:
        """`disks` has one for each of SERVERS, if they are not to share the usual one."""
        self.folder = pathlib.Path(tempfile.mkdtemp(prefix="postgres-", dir=parent))
        self.disks = disks or dict.fromkeys(SERVERS, Disk(self.folder, {}))
        self.standbys, self.ports = SERVERS[1:], quorate_cluster.Ports()
        self.port, self.servers = self.ports.take(), list[subprocess.Popen[bytes]]()
        self.address = ("-h", "127.0.0.1", "-p", self.port, "-U", "bank")

    def command(self, program: str, *arguments: object) -> dict[str, typing.Any]:
        return {"args": [f"{PROGRAMS}/{program}", *map(str, arguments)], "cwd": "/", "user": USER}

    def call(self, program: str, *arguments: object, text: str = "") -> str:
        run = subprocess.run(**self.command(program, *arguments), input=text, text=True,
                             capture_output=True, check=False)
        if run.returncode != 0:
            raise RuntimeError(f"{program} failed: {run.stderr[-1000:]}")
        return str(run.stdout)

    def ask(self, sql: str) -> str:
        return self.call("psql", *self.address, "-Atq", "-v", "ON_ERROR_STOP=1", "postgres",
                         text=sql).strip()

    def data(self, name: str) -> pathlib.Path:
        return self.disks[name].folder / name

    def serve(self, name: str, port: int, *settings: str) -> None:
        self.servers.append(subprocess.Popen(
            **self.command("postgres", "-D", self.data(name), "-p", port, "-k", "", "-h",
                           "127.0.0.1", "--shared_buffers=256MB", *settings),
            env={**os.environ, **self.disks[name].environment}, stderr=subprocess.DEVNULL,
            preexec_fn=quorate_cluster.die_with_parent))

    def is_ready(self) -> bool:
        return subprocess.run(**self.command("pg_isready", "-q", *self.address),
                              check=False).returncode == 0

    def start(self) -> None:
        if USER:
            for folder in (self.folder, *(disk.folder for disk in self.disks.values())):
                shutil.chown(folder, USER)
        self.call("initdb", "--no-sync", "-U", "bank", "-A", "trust", self.data("primary"))
        self.serve("primary", self.port, "--synchronous_standby_names=ANY 1 (*)")
        quorate_cluster.wait_until(self.is_ready, 60, "PostgreSQL is ready")
        for name in self.standbys:
            self.call("pg_basebackup", *self.address, "-R", "-c", "fast", "-D", self.data(name))
            self.serve(name, self.ports.take())
        quorate_cluster.wait_until(
            lambda: self.ask("select sync_state from pg_stat_replication").split()
            == ["quorum"] * len(self.standbys), 60, "the standbys are synchronous")
        self.ask((HERE / "bank.sql").read_text())

    def measure(self, script: str, clients: int, seconds: int) -> float:
        """Runs a script of pgbench, and returns its transactions a second."""
        output = self.call("pgbench", *self.address, "-n", "-M", "prepared", "-f", "-", "-c",
                           clients, "-T", seconds, "postgres", text=script)
        # There is no rate if connecting took all the time.
        rate = re.search(r"tps = ([\d.]+)", output)
        return float(rate[1]) if rate else 0.0

    def measure_p99_ms(self, script: str, clients: int, rate: int, seconds: int) -> float:
        """Runs a script so often a second. Times count from when each run was due."""
        self.call("pgbench", *self.address, "-n", "-M", "prepared", "-f", "-", "-c", clients, "-T",
                  seconds, "-R", rate, "-l", f"--log-prefix={self.folder}/times", "postgres",
                  text=script)
        (log,) = self.folder.glob("times.*")
        times = sorted(int(line.split()[2]) for line in log.read_text().splitlines())
        log.unlink()
        return float(percentile(times, 0.99) / 1000)

    def cpu_seconds(self) -> list[float]:
        """Returns the processor time of each server, with all its processes."""
        return [machine.family_cpu_seconds(server.pid) for server in self.servers]

    def transfer(self, script: str, clients: int, seconds: int) -> float:
        """Measures a script that moves money, and checks the books."""
        total = self.ask("select sum(balance) from accounts")
        rate = self.measure(script, clients, seconds)
        if self.ask("select sum(balance) from accounts") != total:
            raise RuntimeError("the accounts of PostgreSQL do not add up")
        return rate

    def remove(self) -> None:
        for server in self.servers:
            server.send_signal(signal.SIGQUIT)
            server.wait(60)
        self.ports.release()
        shutil.rmtree(self.folder, ignore_errors=True)
