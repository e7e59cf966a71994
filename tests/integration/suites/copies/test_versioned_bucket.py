#!/usr/bin/env python3
# labels: integration night clock
"""Backups go to SeaweedFS and come back, with a key for one versioned bucket and a file of several
parts, plain and encrypted. Deleted ones come back as destination.md says."""
import datetime
import json
import os
import pathlib
import re
import subprocess
import tempfile
import time
import unittest
from unittest import mock

from cluster import ROOT, Cluster, die_with_parent, wait_until
from manual.pages import block
from operations import destinations
from operations.command import run_command
from own_network import LOOPBACK, in_own_network

KEYS = {"admin": ["Admin"],
        "offsite": [f"{action}:backups" for action in ("Read", "Write", "List")]}


def rclone(*words: str) -> "subprocess.CompletedProcess[str]":
    return subprocess.run(["rclone", *words], capture_output=True, text=True, check=False)


@in_own_network(LOOPBACK + "unset AWS_CA_BUNDLE\n",
                lambda: destinations.fetch(destinations.SEAWEED_RELEASE))
class Versioned(unittest.TestCase):
    def setUp(self) -> None:
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        (self.folder / "keys.json").write_text(json.dumps({"identities": [
            {"name": name, "credentials": [{"accessKey": name, "secretKey": destinations.PASSWORD}],
             "actions": actions} for name, actions in KEYS.items()]}))
        (config := self.folder / "rclone.conf").write_text("".join(
            destinations.s3_remote().replace("offsite", name).replace(destinations.USER, name)
            for name in KEYS) + "[sealed]\ntype = crypt\nremote = offsite:backups/sealed\n"
            f"password = {rclone('obscure', 'secret').stdout}")
        self.enterContext(mock.patch.dict(os.environ, RCLONE_CONFIG=str(config),
                                          RCLONE_S3_UPLOAD_CUTOFF="5M"))
        server = self.enterContext(subprocess.Popen(
            [destinations.prefix_of(destinations.SEAWEED_RELEASE) / "bin/weed", "server", "-dir=.",
             "-ip=127.0.0.1", "-master.telemetry=false", "-master.volumeSizeLimitMB=100",
             "-volume.max=30", "-s3", "-s3.port=9000", "-s3.config=keys.json"], cwd=self.folder,
            stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, preexec_fn=die_with_parent))
        self.addCleanup(server.kill)
        self.cluster = self.enterContext(Cluster(nodes=1))
        wait_until(lambda: rclone("mkdir", "admin:backups").returncode == 0, 60, "it has a bucket")
        self.assertIn("Enabled", rclone("backend", "versioning", "admin:backups", "Enabled").stdout)
        self.assertIn("AccessDenied", rclone("mkdir", "offsite:another").stderr)

    def test_backups_come_back_even_after_they_were_deleted(self) -> None:
        proxy, client = self.cluster.proxies[0], self.cluster.client()
        values = {f"photo-{number}": os.urandom(1 << 20) for number in range(12)}
        for key, value in values.items():
            self.assertEqual(client.put(key, value).status, 204)

        def assert_restored(restore: str) -> None:
            for key in values:
                client.delete(key)
            subprocess.run(["bash", "-ec", restore], cwd=self.folder, check=True, env={
                **os.environ, "PATH": f"{ROOT}/deploy:{os.environ['PATH']}",
                "QUORATE_URL": f"http://127.0.0.1:{proxy.http_port}"})
            self.assertTrue(all(client.get(key).body == value for key, value in values.items()))

        for place in "sealed:", "offsite:backups":
            job = "backup", self.folder / place[:6], "--keep=1ms", "--base-every=1ms"
            for _ in range(3):
                said = run_command(proxy, *job, "--copy-to", place, status=0).stdout
            self.assertIn("at the destination", said)
            assert_restored(f"quorate restore {place} --merge")
        time.sleep(1.1)  # The versions have times in whole seconds.
        moment = datetime.datetime.now(datetime.timezone.utc).strftime("%Y-%m-%dT%H:%M:%SZ")
        time.sleep(1.1)
        self.assertEqual(rclone("delete", "offsite:backups").returncode, 0)
        run_command(proxy, "verify", "offsite:backups", status=1)
        typed = re.sub(r"2\d+-\S+Z", moment, block("destination", "VERSION_AT"))
        for place in "sealed:", "offsite:backups":
            assert_restored(typed.replace("offsite:backups", place))


if __name__ == "__main__":
    unittest.main()
