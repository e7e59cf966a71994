#!/usr/bin/env python3
# labels: integration night clock
"""Builds the images with buildah, on a Debian that is made here, and runs their entry points. That
needs no registry or daemon, and tries no published ports, volumes or health checks."""
import json
import pathlib
import resource
import shlex
import subprocess
import tempfile
import unittest

import other_systems
from cluster import ROOT

# Debian's slim image leaves out the same files.
SLIM = "path-exclude /usr/share/doc/*\npath-include /usr/share/doc/*/copyright\n"
USE = """{start} >/tmp/log 2>&1 &
trap 'cat /tmp/log; kill $! 2>/dev/null || :' EXIT
until grep -q '{ready}' /tmp/log; do kill -0 $!; sleep 1; done
quorate put {options} default/colour blue
test "$(quorate get default/colour)" = blue
kill $!
wait $!
"""


class Images(unittest.TestCase):
    def setUp(self) -> None:
        other_systems.require("buildah")
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        base = self.folder / "base"
        other_systems.make_system(base, "bookworm", "--variant=minbase")
        (base / "etc/dpkg/dpkg.cfg.d/docker").write_text(SLIM)
        # By default, buildah asks for higher limits than this process may have.
        limits = ["{}={}:{}".format(name, *resource.getrlimit(kind)) for name, kind in (
            ("nofile", resource.RLIMIT_NOFILE), ("nproc", resource.RLIMIT_NPROC))]
        (self.folder / "containers.conf").write_text(
            f'[containers]\ncgroups = "disabled"\ndefault_ulimits = {json.dumps(limits)}\n')
        container = self.buildah("from", "scratch")
        self.buildah("add", container, str(base), "/")
        self.buildah("config", "--env", "PATH=/usr/sbin:/usr/bin:/sbin:/bin", container)
        self.buildah("commit", "--rm", container, "docker.io/library/debian:12-slim")

    def buildah(self, *words: str) -> str:
        alone = ["unshare", "--net", "sh", "-ec", 'ip link set lo up; exec "$@"', "sh"]
        run = subprocess.run(
            [*alone * (words[0] == "run"), "env", f"CONTAINERS_CONF={self.folder}/containers.conf",
             "BUILDAH_ISOLATION=chroot", "buildah", "--storage-driver=vfs",
             f"--root={self.folder}/store", f"--runroot={self.folder}/run", *words],
            stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False, cwd=ROOT)
        self.assertEqual(run.returncode, 0, run.stdout[-5000:] + run.stderr[-5000:])
        return run.stdout.strip()

    def build(self, target: str) -> str:
        """Returns the command that the image runs by default."""
        self.buildah("bud", "--layers", "--format=docker", "--pull-never", "--target", target,
                     "-f", "deploy/container/Containerfile", "-t", target, ".")
        config = json.loads(self.buildah("inspect", "--type=image", target))["OCIv1"]["config"]
        return shlex.join(config["Entrypoint"] + config.get("Cmd", []))

    def run_in(self, image: str, script: str) -> str:
        return self.buildah("run", self.buildah("from", "--pull-never", image), "--",
                            "timeout", "300", "bash", "-ec", script)

    def test_they_build_and_serve(self) -> None:
        self.run_in("quorate", USE.format(start=self.build("quorate"), ready="cluster is running",
                                          options="--url http://127.0.0.2:8080"))
        self.run_in("quorate", "quorate new /tmp/file 127.0.0.1\n" +
                    USE.format(start="quorate run /tmp/file", ready=": joined", options=""))
        for role, library in ("node", "rocksdb"), ("proxy", "h2o"):
            said = self.run_in(role, f"id -u; {self.build(role)} --version; "
                                     f"find /usr/share/doc/quorate-{role}/licences -type f")
            self.assertRegex(said, rf"(?s)^700\nquorate-{role} .*{library}")


if __name__ == "__main__":
    unittest.main()
