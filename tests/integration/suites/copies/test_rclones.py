#!/usr/bin/env python3
# labels: integration clock
"""Debian's rclone and a current one both take a large backup to S3, and bring it back."""
import os
import pathlib
import socket
import subprocess
import tempfile
import unittest
from typing import Any
from unittest import mock

from cluster import ClusterTest, die_with_parent, wait_until
from operations import destinations
from operations.command import run_command


class Rclones(ClusterTest):
    options = {"nodes": 1}
    cluster: Any

    def setUp(self) -> None:
        def is_serving() -> bool:
            with socket.socket() as probe:
                return probe.connect_ex(("127.0.0.1", port)) == 0

        super().setUp()
        destinations.fetch_s3_server()
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        (self.folder / "served/backups").mkdir(parents=True)
        port = self.cluster.ports.take()
        password = subprocess.check_output(["rclone", "obscure", "secret"], text=True)
        (config := self.folder / "rclone.conf").write_text(
            destinations.s3_remote(address=f"127.0.0.1:{port}")
            + "[chunked]\ntype = chunker\nremote = offsite:backups/chunks\nchunk_size = 1M\n"
            + f"[sealed]\ntype = crypt\nremote = offsite:backups/sealed\npassword = {password}")
        # By default, rclone sends a file in parallel parts only from 256 MiB on.
        self.enterContext(mock.patch.dict(os.environ, RCLONE_MULTI_THREAD_CUTOFF="1M",
                                          RCLONE_CONFIG=str(config),
                                          XDG_STATE_HOME=str(self.folder)))
        os.environ.pop("AWS_CA_BUNDLE", None)
        server = self.enterContext(subprocess.Popen(
            [*(word.replace(destinations.ADDRESS, f"127.0.0.1:{port}")
               for word in destinations.S3_SERVER), self.folder / "served"],
            stderr=subprocess.DEVNULL, preexec_fn=die_with_parent))
        self.addCleanup(server.kill)
        wait_until(is_serving, 60, "the S3 server listens")

    def copy_and_restore(self) -> None:
        proxy, photo = self.cluster.proxies[0], os.urandom(900_000)
        for key in "ab":
            self.client.put(key, photo)
        for number, there in enumerate(["offsite:backups/plain", "chunked:", "sealed:"]):
            with self.subTest(there):
                run_command(proxy, "backup", self.folder / str(number), "--namespace=default",
                            "--keep=1d", "--copy-to", there, status=0)
                self.client.delete("a")
                run_command(proxy, "restore", there, "--only-missing", status=0)
                self.assertEqual(self.client.get("a").body, photo)

    def test_that_of_the_system(self) -> None:
        self.copy_and_restore()

    def test_a_current_one(self) -> None:
        os.environ["PATH"] = f"{os.path.dirname(destinations.S3_SERVER[0])}:{os.environ['PATH']}"
        self.assertIn(destinations.S3_RELEASE.replace("=", " v"),
                      subprocess.check_output(["rclone", "version"], text=True))
        self.copy_and_restore()


if __name__ == "__main__":
    unittest.main()
