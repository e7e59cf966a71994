"""Builds and runs the container images with buildah, which needs no registry or daemon."""
import contextlib
import json
import os
import pathlib
import resource
import signal
import subprocess
from typing import Any, Iterator, Sequence

from cluster import ROOT, die_with_parent, wait_until
from hosts import other_systems
from releases import call

# Debian's slim image leaves out the same files.
SLIM = "path-exclude /usr/share/doc/*\npath-include /usr/share/doc/*/copyright\n"
AUTHORITIES = "/etc/ssl/certs/ca-certificates.crt"


class Buildah:
    def __init__(self, folder: pathlib.Path) -> None:
        other_systems.require("buildah", "micromamba")
        self.folder = folder
        # By default, buildah asks for higher limits than this process may have.
        limits = ["nofile={}:{}".format(*resource.getrlimit(resource.RLIMIT_NOFILE)),
                  "nproc=4096:4096"]
        (folder / "containers.conf").write_text(
            f'[containers]\ncgroups = "disabled"\ndefault_ulimits = {json.dumps(limits)}\n')
        self.command = ["env", f"CONTAINERS_CONF={folder}/containers.conf", f"TMPDIR={folder}",
                        "BUILDAH_ISOLATION=chroot", "buildah", f"--root={folder}/store",
                        f"--runroot={folder}/run"]

    def call(self, *words: str | pathlib.Path) -> str:
        return call(*self.command, *words).strip()

    def make_base(self) -> None:
        """A Debian that is made here stands in for the registry's."""
        base = self.folder / "base"
        other_systems.make_system(base, "bookworm", "--variant=minbase")
        (base / "etc/dpkg/dpkg.cfg.d/docker").write_text(SLIM)
        self.call("from", "--name=base", "scratch")
        self.call("add", "base", base, "/")
        self.call("config", "--env", "PATH=/usr/sbin:/usr/bin:/sbin:/bin", "base")
        self.call("commit", "base", "docker.io/library/debian:12-slim")
        # With these two files, it also stands in for the image of micromamba.
        self.call("add", "base", call("which", "micromamba").strip(), "/usr/bin/micromamba")
        self.call("add", "base", AUTHORITIES, AUTHORITIES)
        self.call("commit", "--rm", "base", "docker.io/mambaorg/micromamba:2")

    def build(self, target: str, *options: str) -> None:
        self.call("bud", "--layers", "--format=docker", "--pull-never", "--target", target,
                  *options, "-f", ROOT / "deploy/container/Containerfile", "-t", target, ROOT)

    def config_of(self, image: str) -> dict[str, Any]:
        return json.loads(self.call("inspect", "--type=image", image))["Docker"]["config"]


class Network:
    """A network namespace, which lasts as long as the process that holds it."""

    def __init__(self, pid: int) -> None:
        self.pid = pid
        self.enter = ["nsenter", "--net", f"--target={pid}"]

    def shell(self, script: str) -> str:
        return call(*self.enter, "sh", "-ec", script)


@contextlib.contextmanager
def new_network() -> Iterator[Network]:
    with subprocess.Popen(["unshare", "--net", "sh", "-ec", "ip link set lo up; echo $$; exec cat"],
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE) as holder:
        assert holder.stdout
        yield Network(int(holder.stdout.readline()))


class Container:
    """The image's volume lasts from one start to the next. `options` are those of buildah run."""

    def __init__(self, buildah: Buildah, image: str, network: Network,
                 options: Sequence[str] = ()) -> None:
        name = buildah.call("from", "--pull-never", image)
        self.config = buildah.config_of(image)
        self.log = buildah.folder / f"{name}.log"
        # When buildah ends, its namespace of processes takes all others with it.
        self._run = [*network.enter, "unshare", "--pid", "--kill-child", "--mount-proc",
                     *buildah.command, "run", *options, name, "--"]

    def run(self, *command: str) -> str:
        """Runs a command in the place of the entry point."""
        return call(*self._run, *command)

    def execute(self, *command: str) -> subprocess.CompletedProcess[str]:
        """Runs a command beside the entry point, as docker exec does."""
        assert self._process.poll() is None, "the container has ended"
        user, group = self.config["User"].split(":")
        return subprocess.run(
            ["nsenter", f"--target={self._pid}", "--all", "--root", "--wd", f"--setuid={user}",
             f"--setgid={group}", "env", "-i", *self.config["Env"], *command],
            stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)

    def passes(self, check: Sequence[str]) -> bool:
        return self.execute(*check).returncode == 0

    def _find_entry_point(self) -> int:
        """Returns its pid, or 0 while buildah has not started it yet."""
        assert self._process.poll() is None, "the container has ended"
        family = [pathlib.Path(f"/proc/{self._process.pid}")]
        with contextlib.suppress(OSError):
            for one in family:
                if one.stat().st_uid != 0 and b"buildah" not in (one / "cmdline").read_bytes():
                    return int(one.name)
                for children in one.glob("task/*/children"):
                    family += map(one.with_name, children.read_text().split())
        return 0

    @contextlib.contextmanager
    def running(self, arguments: Sequence[str] = ()) -> Iterator[None]:
        """Runs the entry point, which has to end with status 0 at SIGTERM."""
        with open(self.log, "wb") as log, subprocess.Popen(
                [*self._run, *self.config["Entrypoint"], *(arguments or self.config["Cmd"])],
                stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                preexec_fn=die_with_parent) as self._process:
            try:
                self._pid = wait_until(self._find_entry_point, 60, "the entry point runs")
                yield
                os.kill(self._pid, signal.SIGTERM)  # buildah would pass it on as SIGKILL.
                assert self._process.wait(180) == 0, "the container has not stopped cleanly"
            except BaseException:
                self._process.kill()
                print(self.log.read_text()[-3000:])
                raise
