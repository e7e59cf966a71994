"""A Debian 13 with namespaces of its own and no network, whose first process runs containers. The
image gets this build's packages; test_images.py builds it from the sources."""
import json
import os
import pathlib
import re
import shlex
import shutil
import subprocess
import tempfile
import unittest

from cluster import BIN, PATIENCE, ROOT, die_with_parent, wait_until
from hosts import machines, other_systems
from hosts.buildah import Buildah
from hosts.packages import make_packages
from operations import destinations

CLEAN = {"PATH": "/usr/sbin:/usr/bin:/sbin:/bin:/source/deploy", "HOME": "/root"}
# docker exec would leave a mere chroot, so the system becomes the real root.
BOOT = """mount --bind "$0" "$0"; cd "$0"
ip link set lo up
mount -t proc proc proc; mount -t sysfs -o ro sysfs sys; mount -t cgroup2 cgroup sys/fs/cgroup
pivot_root . mnt; umount -l /mnt
exec tini-static -- sh -ec "$1" >/var/log/engine.log 2>&1
"""
# It makes some transfers, and prints the accounts.
CLIENT = """import json, random, sys
sys.path.append("/source/api/clients/python")
import quorate
db = quorate.Quorate(sys.argv[1], token=open("/root/shop.token").read().strip(),
                     cafile="/root/trusted.pem", timeout=60)
for amount in range(1, int(sys.argv[2]) + 1):
    db.transaction({"op": "add", "ns": "bank", "key": key, "by": by}
                   for key, by in zip(random.sample("abcde", 2), (amount, -amount)))
print(json.dumps({key: int(value.text) for key, value in db.items("bank")}))
"""


class EngineTest(unittest.TestCase):
    packages: str
    engine: str  # This script runs it.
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

    @classmethod
    def make_system(cls, folder: pathlib.Path) -> Buildah:
        buildah = Buildah(folder)
        other_systems.make_system(cls.system, "trixie", "--variant=minbase",
                                  f"--include=curl,openssl,python3,rclone,{cls.packages}")
        (cls.system / "etc/hosts").write_text("127.0.0.1 localhost\n")
        for part in "deploy", "api/clients":
            shutil.copytree(ROOT / part, cls.system / "source" / part)
        make_packages(ROOT, BIN, folder / "built/packages")
        buildah.make_base()
        buildah.build("quorate", f"--build-context=build={folder}/built")
        buildah.call("push", "quorate", f"docker-archive:{cls.system}/image.tar:quorate:latest")
        return buildah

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
             "sh", "-ec", BOOT, cls.system, cls.engine], env=CLEAN, preexec_fn=enter_group))
        cls.addClassCleanup(daemon.kill)
        wait_until((cls.system / "var/log/engine.log").exists, 30, "it has its own root")
        cls.pid = pathlib.Path(f"/proc/{daemon.pid}/task/{daemon.pid}/children").read_text().strip()

    @classmethod
    def type(cls, script: str) -> str:
        run = subprocess.run(
            ["nsenter", "-t", cls.pid, "-a", "bash", "-eo", "pipefail", "-c", f"cd\n{script}"],
            env=CLEAN, stdin=subprocess.DEVNULL, capture_output=True, text=True,
            timeout=600 * PATIENCE, check=False)
        log = (cls.system / "var/log/engine.log").read_text()[-2000:]
        assert run.returncode == 0, "\n".join([script, run.stdout, run.stderr, log])
        return run.stdout

    def serve_destination(self, address: str) -> None:
        """The remote `offsite` leads to the folder `there`."""
        (config := self.system / "root/.config/rclone/rclone.conf").parent.mkdir(parents=True)
        config.write_text(destinations.sftp_remote(address=address))
        serve = shlex.join(destinations.SFTP_SERVER).replace(destinations.ADDRESS, address)
        self.type(f"mkdir there; {serve} there >sftp.log 2>&1 &")

    def await_hourly_backups(self) -> None:
        wait_until(lambda: len({path.parents[1] for path in self.system.glob(
            "root/there/*/*/*/*/manifest.json")}) >= 3, 400, "each container has sent a backup")

    def use_bank(self, url: str, transfers: int) -> dict[str, int]:
        """Returns the accounts afterwards, read with shop.token and trusted.pem."""
        accounts = json.loads(self.type(f"python3 -c {shlex.quote(CLIENT)} {url} {transfers}"))
        self.assertEqual(sum(accounts.values()), 0)
        return dict(accounts)
