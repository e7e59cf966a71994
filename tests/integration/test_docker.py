#!/usr/bin/env python3
# labels: integration night clock
"""containers.md is typed under Debian 13's Docker and Compose. The daemon is the test's own, and
has no network. The image gets this build's packages; test_images.py builds it from the sources."""
import os
import pathlib
import re
import shutil
import subprocess
import tempfile
import unittest

import machines
import other_systems
from buildah import Buildah
from cluster import BIN, PATIENCE, ROOT, die_with_parent, wait_until
from test_manual import block
from test_three_machines import make_packages

PACKAGES = "docker.io,docker-cli,docker-compose,curl,openssl,python3,prometheus"
CLEAN = {"PATH": "/usr/sbin:/usr/bin:/sbin:/bin:/source/deploy", "HOME": "/root"}
# docker exec would leave a mere chroot, so the system becomes the real root.
BOOT = """mount --bind "$0" "$0"; cd "$0"
ip link set lo up
mount -t proc proc proc; mount -t sysfs -o ro sysfs sys; mount -t cgroup2 cgroup sys/fs/cgroup
mkdir -p var/lib/docker; mount -t tmpfs tmpfs var/lib/docker
pivot_root . mnt; umount -l /mnt
exec tini-static -- dockerd >/var/log/docker.log 2>&1
"""
CURL = "curl -sS --fail-with-body --retry 30 --retry-delay 2 --retry-all-errors -o answer"
KEY = "v1/kv/default/colour"


class Docker(unittest.TestCase):
    system: pathlib.Path
    pid: str

    @classmethod
    def setUpClass(cls) -> None:
        if machines.why_impossible():
            raise unittest.SkipTest(machines.why_impossible())
        folder = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        cls.system = folder / "system"
        cls.make_system(folder)
        cls.start_daemon()
        cls.type("until docker info; do sleep 1; done; docker load -i /image.tar")

    @classmethod
    def make_system(cls, folder: pathlib.Path) -> None:
        buildah = Buildah(folder)
        other_systems.make_system(cls.system, "trixie", "--variant=minbase",
                                  f"--include={PACKAGES}")
        (cls.system / "etc/hosts").write_text("127.0.0.1 localhost\n")
        for part in "deploy", "api/clients":
            shutil.copytree(ROOT / part, cls.system / "source" / part)
        make_packages(ROOT, BIN, folder / "built/packages")
        buildah.make_base()
        buildah.build("quorate", f"--build-context=build={folder}/built")
        buildah.call("push", "quorate", f"docker-archive:{cls.system}/image.tar:quorate:latest")

    @classmethod
    def start_daemon(cls) -> None:
        tree = re.findall(r"(\S+) cgroup2 \S+ 0 0", pathlib.Path("/proc/mounts").read_text())[0]
        group = pathlib.Path(tree, f"quorate-{os.getpid()}")
        group.mkdir()
        cls.addClassCleanup(wait_until, lambda: machines.remove_groups(group), 30, "all has ended")

        def enter_group() -> None:
            die_with_parent()
            (group / "cgroup.procs").write_text("0")
        daemon = cls.enterClassContext(subprocess.Popen(
            ["unshare", "--mount", "--pid", "--net", "--ipc", "--uts", "--cgroup", "--kill-child",
             "sh", "-ec", BOOT, cls.system], env=CLEAN, preexec_fn=enter_group))
        cls.addClassCleanup(daemon.kill)
        wait_until((cls.system / "var/log/docker.log").exists, 30, "it has its own root")
        cls.pid = pathlib.Path(f"/proc/{daemon.pid}/task/{daemon.pid}/children").read_text().strip()

    @classmethod
    def type(cls, script: str) -> str:
        run = subprocess.run(
            ["nsenter", "-t", cls.pid, "-a", "bash", "-eo", "pipefail", "-c", f"cd\n{script}"],
            env=CLEAN, stdin=subprocess.DEVNULL, capture_output=True, text=True,
            timeout=300 * PATIENCE, check=False)
        log = (cls.system / "var/log/docker.log").read_text()[-2000:]
        assert run.returncode == 0, "\n".join([script, run.stdout, run.stderr, log])
        return run.stdout

    def test_on_a_laptop(self) -> None:
        for is_new in True, False:
            self.type(f"({block('containers', 'docker run')} echo $? >status) >log 2>&1 &\n"
                      "sleep 1; until grep 'cluster is running' log; do kill -0 $!; sleep 1; done")
            if is_new:
                self.type(f"{CURL} -X PUT -d blue 127.0.0.1:8080/{KEY}")
            self.assertEqual(self.type(f"{CURL} 127.0.0.1:8081/{KEY}; cat answer"), "blue")
            self.type("docker exec quorate quorate status --wait 100; docker stop -t 100 quorate")
            wait_until((self.system / "root/status").exists, 60, "docker run has succeeded")
            self.type("rm status log")

    def test_compose_with_a_rotation_and_prometheus(self) -> None:
        self.type("cp /source/deploy/container/compose.yaml .")
        self.addCleanup(self.type, "docker compose kill")
        token = self.type(block("containers", "compose up")).split()[-1]
        curl = f"{CURL} --cacert private/cluster-authority.pem --oauth2-bearer {token}"
        self.type(f"{curl} -X PUT -d blue https://localhost:7443/{KEY}")
        old = self.type("cat private/cluster-authority.pem")
        for _ in range(3):
            self.type(block("containers", "compose restart"))
        self.assertNotIn(old, self.type("cat private/cluster-authority.pem"))

        # Status advises this for a node that is gone for good.
        self.type("docker compose rm -sf node-3; docker volume rm root_node-3\n"
                  "docker compose up --wait; docker compose exec node-1 quorate status --wait 200")
        self.assertEqual(self.type(f"{curl} https://localhost:7445/{KEY}?level=all; cat answer"),
                         "blue")

        (self.system / "root/prometheus.yml").write_text(re.sub(
            r"10\.0\.0\.(\d):7443", lambda found: f"localhost:{7442 + int(found[1])}",
            block("monitoring", "job", "yaml")))
        self.type("""docker compose exec node-1 quorate token add watcher --watch >prometheus.token
            cp private/cluster-authority.pem .; cp /source/deploy/alerts.yaml quorate-alerts.yaml
            prometheus --config.file prometheus.yml >prometheus.log 2>&1 &
            until curl -s localhost:9090/api/v1/query -d 'query=sum(up)' | grep '"6"'; do
                kill -0 $!; sleep 2
            done
            kill $!""")


if __name__ == "__main__":
    unittest.main()
