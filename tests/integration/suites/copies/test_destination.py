#!/usr/bin/env python3
# labels: integration clock
"""Backups go to a real server, whatever fails on the way, and leave a node its disk space."""
import os
import pathlib
import re
import shutil
import signal
import subprocess
import tempfile
import unittest
from typing import Any
from unittest import mock

from cluster import Cluster, die_with_parent, nightly, wait_until
from operations import destinations
from operations.command import begin_command
from own_network import LOOPBACK, in_own_network

THERE = "offsite:backups"
IS_S3 = "QUORATE_TEST_S3" in os.environ
remote = destinations.s3_remote if IS_S3 else destinations.sftp_remote


@in_own_network()
class Destination(unittest.TestCase):
    def setUp(self) -> None:
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.local, self.config = self.folder / "chains", self.folder / "rclone.conf"
        self.disk = self.mount("disk")
        self.config.write_text(remote())
        self.enterContext(mock.patch.dict(os.environ, RCLONE_CONFIG=str(self.config),
                                          RCLONE_CACHE_DIR=str(self.folder / "cache")))
        server = self.enterContext(subprocess.Popen(
            [*(destinations.S3_SERVER if IS_S3 else destinations.SFTP_SERVER), self.disk],
            stderr=subprocess.DEVNULL, preexec_fn=die_with_parent))
        self.addCleanup(server.kill)
        self.cluster = self.enterContext(Cluster(nodes=1))
        wait_until(lambda: subprocess.check_output(["ss", "-Hltn", "src", destinations.ADDRESS]),
                   60, "the server listens")
        self.job = ["backup", self.local, "--namespace=default", "--copy-to", THERE, "--max-age=3h"]
        self.quorate("put", "default/colour", "blue")

    def mount(self, name: str) -> pathlib.Path:
        (path := self.folder / name).mkdir()
        subprocess.run(["mount", "-t", "tmpfs", "-o", "size=4m", "tmpfs", path], check=True)
        self.addCleanup(subprocess.check_call, ["umount", "--lazy", path])
        return path

    def quorate(self, *words: Any, status: int = 0) -> str:
        said = self.cluster.quorate(*words, status=status)
        self.assertNotIn(destinations.PASSWORD, said)
        return said

    def back_up(self, keep: str = "1d", status: int = 0) -> str:
        return self.quorate(*self.job, "--keep", keep, "--base-every", keep, status=status)

    def whole(self) -> list[str]:
        return sorted(path.parent.name for path in self.disk.rglob("manifest.json*"))

    def put_large(self) -> None:
        self.assertEqual(self.cluster.client().put("large", os.urandom(1 << 20),
                                                   "timeout=30s").status, 204)

    def await_status(self, words: str) -> None:
        wait_until(lambda: words in self.cluster.quorate("status", status=None), 30, words)

    def assert_restores(self, place: str, colour: str, status: int = 0) -> None:
        self.quorate("del", "default/colour")
        self.quorate("restore", place, "--merge", status=status)
        self.assertEqual(self.quorate("get", "default/colour"), colour)

    def test_four_failures_lose_no_backup(self) -> None:
        self.back_up()
        first, = self.whole()
        self.put_large()
        (filler := self.disk / "filler").write_bytes(bytes(7 << 19))
        for config, why in (
                (remote(address="127.0.0.1:9001"), "connection refused"),
                (remote("wrong-password"), "SignatureDoesNotMatch" if IS_S3 else "authenticate"),
                (remote(), "cannot write to")):
            self.config.write_text(config)
            self.assertRegex(self.back_up("1ms", 3), f"only on this machine.*{why}.*\n  What to do")
            self.await_status(why)
            self.assertEqual(self.whole(), [first])
        self.assertFalse((self.local / first).exists())
        filler.unlink()

        with begin_command(self.cluster.proxies[0], *self.job, "--keep=1ms",
                           env={**os.environ, "RCLONE_BWLIMIT": "20k"}) as job:
            wait_until(lambda: shutil.disk_usage(self.disk).used > 60000, 120, "it uploads")
            rclone = pathlib.Path(f"/proc/{job.pid}/task/{job.pid}/children").read_text()
            os.kill(int(rclone), signal.SIGKILL)
            self.assertIn("rclone was ended by signal 9", job.communicate()[0])
        self.assertEqual((job.returncode, self.whole()), (3, [first]))
        self.assertRegex(self.quorate("verify", THERE), f"{THERE}/.*/{first}: .* undamaged")

        self.quorate("put", "default/colour", "green")
        self.back_up()
        self.await_status("All is well")
        self.assertIn("0 differences", self.quorate("verify", THERE, "--cluster"))
        self.assert_restores(THERE, "green")
        self.assertIn("at the destination", self.back_up("1ms"))
        self.assertNotIn(first, self.whole())

    def test_lost_local_backups_and_other_clusters_delete_nothing(self) -> None:
        self.back_up()
        first, = self.disk.glob("*/*/*/*Z")
        shutil.rmtree(self.local / first.name)
        self.quorate("put", "default/colour", "green")
        for _ in range(2):
            self.back_up("1ms")
        shutil.rmtree(self.local)
        before = self.whole()
        self.back_up("1ms")
        self.assertEqual(self.whole()[:-1], before)
        self.assert_restores(f"offsite:{first.relative_to(self.disk)}", "blue")

        self.cluster = self.enterContext(Cluster(nodes=1))
        self.back_up()
        self.assert_restores(THERE, "green")
        self.back_up()
        self.assertRegex(self.quorate("restore", THERE, status=1),
                         f"(?s)several clusters.*{THERE}/{first.parts[-3]}, up to")
        for option in "--replace", "--before=2999-01-01T00:00Z":
            self.assertIn("(of this cluster)", self.quorate("restore", THERE, option, status=1))

    def test_damage_is_found_there_and_never_sent(self) -> None:
        self.back_up()
        copy, = self.disk.rglob("default.ndjson.gz")
        copy.write_bytes(bytes(copy.stat().st_size))
        self.assertRegex(self.quorate("verify", THERE, status=1), f"{THERE}/.* is damaged")
        shutil.move(copy, self.local / copy.parent.name / copy.name)
        self.assertIn("it is not copied", self.back_up())
        self.assertFalse(copy.exists())
        self.assert_restores(THERE, "blue")
        self.assertIn("has no whole backup", self.quorate("verify", "offsite:other", status=1))

    def encrypt(self) -> None:
        self.config.write_text(
            remote().replace("offsite", "plain") + "[offsite]\ntype = crypt\nremote = plain:\n"
            f"filename_encryption = off\npassword = {destinations.sftp_remote().split()[-1]}\n")

    def damage_newest(self) -> pathlib.Path:
        """The file keeps its size and its time."""
        path = max(self.disk.rglob("default.ndjson.gz*"), key=lambda one: one.parent.name)
        data, status = path.read_bytes(), path.stat()
        path.write_bytes(data[:-1] + bytes([data[-1] ^ 1]))
        os.utime(path, ns=(status.st_atime_ns, status.st_mtime_ns))
        return path

    def test_a_damaged_backup_replaces_no_older_one(self) -> None:
        self.back_up()
        first, = self.whole()
        self.back_up("1ms")
        damaged = self.damage_newest().parent
        job = *self.job, "--keep=1ms"  # It adds increments to the damaged backup.
        self.assertIn("the backups before it are kept", self.quorate(*job))
        self.assertIn(first, self.whole())
        self.quorate("verify", f"offsite:{damaged.relative_to(self.disk)}")
        self.quorate(*job)
        self.assertNotIn(first, self.whole())

    def test_restore_turns_to_another_machine(self) -> None:
        for machine, colour in ("one", "red"), ("two", "green"), ("one", "white"):
            self.job[1] = self.folder / machine
            self.quorate("put", "default/colour", colour)
            self.back_up()
        self.damage_newest()
        self.quorate("verify", THERE, status=1)
        self.assert_restores(THERE, "green", status=3)
        red, green, _ = sorted(self.disk.rglob("default.ndjson.gz*"),
                               key=lambda one: one.parent.name)
        for lost, colour in (green, "red"), (red, "green"):
            data = lost.read_bytes()
            lost.write_bytes(bytes(len(data)))
            self.assert_restores(THERE, colour, status=3)
            lost.write_bytes(data)
        for lost in red, green:
            lost.write_bytes(bytes(lost.stat().st_size))
        self.assertIn("no whole backup", self.quorate("restore", THERE, "--merge", status=1))

    def test_damage_under_encryption_replaces_no_older_backup(self) -> None:
        self.encrypt()
        self.test_a_damaged_backup_replaces_no_older_one()

    def test_damage_under_encryption_leads_to_another_machine(self) -> None:
        self.encrypt()
        self.test_restore_turns_to_another_machine()

    def test_an_increment_does_not_count_before_its_full_backup(self) -> None:
        self.back_up()
        before = self.whole()
        shutil.rmtree(self.local)
        self.put_large()
        (self.disk / "filler").write_bytes(bytes(7 << 19))
        for colour in "green", "red":
            self.quorate("put", "default/colour", colour)
            self.back_up(status=3)
        self.assert_restores(THERE, "blue")
        self.assertEqual(self.whole(), before)

    def test_a_job_for_one_namespace_does_not_pass_for_all(self) -> None:
        self.quorate("backup", self.folder / "all", "--keep=1d", "--copy-to", THERE)
        self.back_up()
        said = self.quorate("restore", THERE, status=1)
        place, = re.findall(r"(\S+), up to .*bank", said)
        self.assert_restores(place, "blue")

    def test_no_error_shows_the_password_of_a_connection_string(self) -> None:
        secret = destinations.sftp_remote().split()[-1]
        self.config.write_text(
            f"[offsite]\ntype = crypt\npassword = {destinations.sftp_remote('other').split()[-1]}\n"
            f"remote = :sftp,host=127.0.0.1,port=9001,user=one,pass={secret}:\n")
        said = self.back_up(status=3)
        self.assertIn("connection refused", said)
        self.assertNotIn(secret, said)

    def test_a_backup_stops_before_the_reserve_of_a_node(self) -> None:
        (disk := self.mount("shared")).joinpath("node").mkdir()
        os.environ.update(QUORATE_DATA=str(disk), QUORATE_NODE_DISK_RESERVE_BYTES=str(1 << 20))
        self.job = ["backup", disk / "chains", "--max-age=3h"]
        self.put_large()
        self.back_up()
        self.assertIn("mount another disk", self.back_up("1ms", 1))
        self.await_status("a disk that a node needs too")
        self.assertEqual(len(list(disk.glob("chains/*Z"))), 1)
        self.assert_restores(str(disk), "blue")


@nightly
@in_own_network(LOOPBACK + "unset AWS_CA_BUNDLE\n", destinations.fetch_s3_server,
                QUORATE_TEST_S3="1")
class WithS3(Destination):
    pass


if __name__ == "__main__":
    unittest.main()
