#!/usr/bin/env python3
# labels: integration long
"""Backups go to a bucket that may fail, and an operator sees and chooses among those there."""
import json
import os
import pathlib
import re
import shutil
import subprocess
import tempfile
import threading
import time
import unittest
from typing import Any
from unittest import mock

from cluster import Cluster, ClusterTest, wait_until
from operations.command import begin_command, run_command
from operations.faulty_bucket import CUT, REFUSE, THERE, VANISH, Bucket
from preloaded import run_preloaded
from traffic.step_relay import StepRelay


class Backups(ClusterTest):
    options = {"nodes": 1}
    cluster: Any

    def setUp(self) -> None:
        super().setUp()
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.bucket, self.local = Bucket(self, self.folder), self.folder / "chains"
        self.proxy = self.cluster.proxies[0]
        self.job = ["backup", self.local, "--namespace=default", "--copy-to", THERE]

    def quorate(self, *words: Any, status: int = 0, **options: Any) -> str:
        run = run_command(self.proxy, *words, status=status, **options)
        return run.stdout + run.stderr

    def back_up(self, colour: str, *options: str, keep: str = "1d", status: int = 0) -> str:
        self.quorate("put", "default/colour", colour)
        return self.quorate(*self.job, "--keep", keep, *options, status=status)

    def restore(self, *words: Any, status: int = 0, **options: Any) -> str:
        """Returns the colour afterwards."""
        self.quorate("put", "default/colour", "none")
        self.said = self.quorate("restore", *words, "--merge", status=status, **options)
        return self.quorate("get", "default/colour")

    def test_an_hourly_upload_lists_little(self) -> None:
        for colour in "red", "green", "blue":
            self.bucket.counts.clear()
            self.back_up(colour)
            if colour == "green":
                before = self.bucket.counts["LIST"]
        self.assertEqual(self.bucket.counts["LIST"], before)
        self.quorate("verify", f"{THERE}/{self.cluster.cluster_id}")

    def test_a_failure_ends_the_upload_and_what_has_arrived_counts(self) -> None:
        self.bucket.fault = lambda kind, key: REFUSE
        for colour in "red", "green", "blue":
            self.back_up(colour, status=3)
        first, second, third = sorted(self.local.glob("*Z"))
        asked = set()

        def refuse_second(kind: str, key: str) -> str | None:
            asked.update(key.split("/"))
            return REFUSE if kind == "PUT" and second.name in key else None
        self.bucket.fault = refuse_second
        with mock.patch.dict(os.environ, QUORATE_BACKUP_AS_SERVICE="1"):
            self.assertIn("AccessDenied", self.back_up("white", status=3))
            self.addCleanup(self.quorate, "backup", self.folder / "last", "--max-age=none")
            self.back_up("white", "--max-age=3h", status=os.EX_TEMPFAIL)
        self.assertEqual([one.name for one in self.bucket.backups()], [first.name])
        self.assertNotIn(third.name, asked)

    def test_local_backups_go_on_while_an_upload_hangs(self) -> None:
        may_answer = threading.Event()
        self.addCleanup(may_answer.set)
        self.addCleanup(self.quorate, "backup", self.folder / "last", "--max-age=none")
        self.bucket.fault = lambda kind, key: None if kind != "PUT" or may_answer.wait() else CUT
        with begin_command(self.proxy, *self.job, "--keep=1d", "--max-age=1s") as job:
            try:
                wait_until(lambda: len(list(self.local.glob("*Z/manifest.json"))) > 2, 60,
                           "it makes further backups")
                self.assertEqual(self.bucket.backups(), [])
            finally:
                may_answer.set()
            said = job.communicate()[0]
        self.assertEqual((job.returncode, len(self.bucket.backups())), (0, 1), said)

    def assert_no_fallback(self) -> None:
        self.client.put("photo", os.urandom(100_000))
        self.addCleanup(self.client.delete, "photo")
        self.back_up("old")
        self.job[1] = self.folder / "other-machine"
        self.back_up("older than the last")
        self.job[1] = self.local
        self.back_up("new", "--base-every=1ms")
        newest = max((path for path in self.bucket.folder.rglob("*") if path.is_file()
                      and path.stat().st_size > 100_000), key=lambda path: path.stat().st_mtime)
        for fault in CUT, REFUSE, VANISH:
            self.bucket.fault = lambda kind, key: fault if key and str(newest).endswith(key) and \
                (kind == "GET" or fault == VANISH) else None
            self.assertEqual(self.restore(THERE, status=1), "none")
            self.assertNotIn("damaged", self.said)
        self.bucket.heal()
        self.assertEqual(self.restore(THERE), "new")
        data = newest.read_bytes()
        newest.write_bytes(data[:-1] + bytes([data[-1] ^ 1]))
        self.assertEqual(self.restore(THERE, status=3), "older than the last")

    def test_only_damage_leads_to_an_older_backup(self) -> None:
        self.assert_no_fallback()

    def test_only_damage_leads_to_an_older_backup_under_encryption(self) -> None:
        password = subprocess.check_output(["rclone", "obscure", "secret"], text=True)
        self.bucket.config.write_text(
            self.bucket.config.read_text().replace("offsite", "plain")
            + f"[offsite]\ntype = crypt\nremote = plain:sealed\npassword = {password}")
        self.assert_no_fallback()

    def test_a_backup_in_cold_storage_blocks_only_those_that_need_it(self) -> None:
        self.back_up("old")
        self.back_up("older than the last")
        self.back_up("new", "--base-every=1ms")
        old, _, new = self.bucket.backups()
        cold = old.name
        self.bucket.fault = lambda kind, key: REFUSE if kind == "GET" and cold in key else None
        self.assertEqual(self.restore(THERE, status=3), "new")
        self.assertEqual(self.restore(f"{THERE}/{new.relative_to(self.bucket.folder)}"), "new")
        self.assertNotRegex(self.quorate("verify", THERE, "--list", status=3), "damaged|rm -r")
        for cold in new.name, "manifest":
            self.assertEqual(self.restore(THERE, status=1), "none")
            self.assertIn("AccessDenied", self.said)

    def test_a_local_backup_that_cannot_be_read_leads_to_no_older_one(self) -> None:
        for colour in "old", "new":
            self.back_up(colour)
        for name in "default.ndjson.gz", "manifest.json":
            (path := max(self.local.glob(f"*Z/{name}"))).chmod(0)
            self.assertEqual(self.restore(self.local, status=1, oddity=("be_no_root",)), "none")
            advice = re.findall("add (--before .*)", self.said)[0].split()
            self.assertEqual(self.restore(self.local, *advice, oddity=("be_no_root",)), "old")
            path.chmod(0o600)

    def test_the_list_leads_to_the_backup_before_a_mistake(self) -> None:
        self.back_up("red")
        self.back_up("green")
        self.back_up("mistake", "--base-every=1ms")
        for place, folder in (self.local, self.local), (THERE, self.bucket.backups()[0].parent):
            rows = [row.split() for row in self.quorate("verify", place, "--list").split("\n")[2:5]]
            self.assertEqual([(row[1], row[3], row[-1]) for row in rows], [
                (self.cluster.cluster_id, kind, "whole") for kind in ("full", "increment", "full")])
            for row, colour in zip(rows[1:], ("red", "green")):
                self.assertEqual(self.restore(place, "--before", row[2]), colour)
            self.assertIn(f"cluster {self.cluster.cluster_id}, which is this one", self.said)
            self.assertIn(rows[0][0], self.quorate("verify", place, "--before", rows[1][2]))
            self.assertEqual(self.restore(place, "--before", rows[0][2], status=1), "none")
            self.restore(f"{place}/{rows[0][0]}", "--before", rows[1][2], status=2)
            (folder / rows[0][0] / "default.ndjson.gz").unlink()
            self.assertEqual(re.findall("whole|damaged: default", self.quorate(
                "verify", place, "--list", status=3)), ["damaged: default"] * 2 + ["whole"])
        self.restore(THERE, "--before=2027-01-01T08:00", status=2)
        self.assertIn("with its zone", self.said)

    def test_the_destination_can_keep_more_than_the_machine(self) -> None:
        for colour in "red", "green", "blue":
            self.back_up(colour, "--base-every=1ms", "--copy-keep=1d", keep="1ms")
        first, second, _ = self.bucket.backups()
        self.assertFalse((self.local / first.name).exists())
        ended = json.loads((second / "manifest.json").read_text())["contains_writes_before"]
        self.assertEqual(self.restore(THERE, "--before", ended), "red")
        self.back_up("black", keep="1ms")
        self.assertIn(first, self.bucket.backups())
        self.back_up("white", "--copy-keep=2ms", keep="1ms")
        self.assertNotIn(first, self.bucket.backups())

    def test_copy_keep_outlasts_the_backups_that_were_made_with_it(self) -> None:
        self.back_up("red", "--base-every=1ms", "--copy-keep=1d", keep="1ms")
        for colour in "green", "blue":
            self.back_up(colour, "--base-every=1ms", keep="1ms")
        first, second, _ = self.bucket.backups()
        shutil.rmtree(first)  # This is what happens to it after a day.
        (self.local / "looked-at-destination").unlink(missing_ok=True)
        self.back_up("black", "--base-every=1ms", keep="1ms")
        self.assertIn(second, self.bucket.backups())

    def test_copy_keep_outlasts_the_loss_of_the_local_backups(self) -> None:
        for colour in "red", "green":
            self.back_up(colour, "--base-every=1ms", "--copy-keep=1d", keep="1ms")
        for backup in self.local.glob("*Z"):
            shutil.rmtree(backup)
        for colour in "blue", "black":
            self.back_up(colour, "--base-every=1ms", keep="1ms")
        self.assertEqual(len(self.bucket.backups()), 4)

    def test_another_job_goes_by_the_last_copy_keep_of_the_first(self) -> None:
        for colour, copy_keep in ("red", "1ms"), ("green", "1d"), ("blue", "1d"):
            self.back_up(colour, "--base-every=1ms", f"--copy-keep={copy_keep}", keep="1ms")
        before = self.bucket.backups()
        self.job[2] = "--namespace=bank"
        self.back_up("black", keep="1ms")
        self.assertEqual(self.bucket.backups()[:3], before)

    def test_another_job_goes_by_a_copy_keep_whose_backup_was_not_sent(self) -> None:
        for colour in "red", "green":
            self.back_up(colour, "--base-every=1ms", "--copy-keep=1ms", keep="1ms")
        before, self.bucket.fault = self.bucket.backups(), lambda kind, key: REFUSE
        self.back_up("blue", "--base-every=1ms", "--copy-keep=1d", keep="1ms", status=3)
        self.bucket.heal()
        self.job[2] = "--namespace=bank"
        self.back_up("black", keep="1ms")
        self.assertEqual(self.bucket.backups()[:2], before)

    def test_a_backup_that_is_dated_in_the_future_does_not_lower_copy_keep(self) -> None:
        self.assert_a_raised_copy_keep_holds(seconds_ahead=365 * 86400)

    def test_nor_does_one_whose_date_is_so_near_that_it_counts_as_the_newest(self) -> None:
        self.assert_a_raised_copy_keep_holds(seconds_ahead=1800)

    def assert_a_raised_copy_keep_holds(self, seconds_ahead: int) -> None:
        self.back_up("red", "--copy-keep=1ms", keep="1ms")
        name = time.strftime("%Y-%m-%dT%H-%M-%S.000Z", time.gmtime(time.time() + seconds_ahead))
        for backup in [*self.bucket.backups(), *self.local.glob("*Z")]:
            backup.rename(backup.with_name(name))
        for colour in "green", "blue":
            self.back_up(colour, "--base-every=1ms", "--copy-keep=1d", keep="1ms")
        before = set(self.bucket.backups()[:2])
        self.job[2] = "--namespace=bank"
        self.back_up("black", keep="1ms")
        self.assertLess(before, set(self.bucket.backups()))

    def test_local_backups_go_on_when_the_destination_is_taken_out(self) -> None:
        job = [*self.job[:3], "--keep=1d", "--copy-keep=14d"]
        for words in job, [*job, "--copy-to=none"]:
            self.assertIn("has no effect", self.quorate(*words))
        self.assertEqual(len(list(self.local.glob("*Z/manifest.json"))), 2)

    def test_no_command_takes_one_cluster_for_another(self) -> None:
        self.quorate("put", "bank/ada", "100")
        self.job.append("--namespace=bank")
        self.back_up("lost")
        lost = self.cluster.cluster_id
        new = self.enterContext(Cluster(nodes=1))
        self.proxy, self.job[1] = new.proxies[0], self.folder / "new"
        self.assertRegex(self.quorate("verify", THERE, status=3),
                         f"(?s)of the cluster {lost}, and this one is .*has no backup there")
        self.quorate("verify", f"{THERE}/{lost}")
        moment = self.quorate("verify", THERE, "--list").split("\n")[2].split()[2]
        relay: Any = StepRelay(self, self.proxy.http_port)
        run: Any = None
        relay.before = lambda request: b'"op":"put"' in request and run.terminate()
        with begin_command(relay, "restore", THERE) as run:
            self.assertIn("Restore again", run.communicate()[0])
        self.quorate("namespace", "add", "open", "--kind=lww")
        self.quorate("put", "open/colour", "new")
        # The timer fires before the restore is complete.
        self.quorate(*self.job, "--namespace=open", "--keep=1d", status=3)
        with mock.patch.dict(os.environ, XDG_STATE_HOME=str(self.folder / "another-machine")):
            self.assertRegex(self.quorate("restore", THERE, status=1),
                             f"{lost}, up to .*Z\n.*{new.cluster_id}, .*of this cluster")
        for words in ["--namespace=bank"], ["--merge", "--before", moment]:
            self.assertIn("several clusters", self.quorate("restore", THERE, *words, status=1))
        self.quorate("restore", THERE)
        self.assertEqual(self.quorate("get", "default/colour"), "lost")
        self.assertIn("several clusters", self.quorate("restore", THERE, status=1))
        self.proxy = self.cluster.proxies[0]
        self.assertIn(f"{lost}, which is this one", self.quorate("verify", THERE))

    def test_a_refused_restore_does_not_make_the_new_cluster_a_candidate(self) -> None:
        self.back_up("lost")
        new = self.enterContext(Cluster(nodes=1))
        self.proxy, self.job[1] = new.proxies[0], self.folder / "new"
        self.quorate(*self.job, "--keep=1d")
        self.quorate("restore", THERE, "--into=lacking", status=1)
        self.quorate(*self.job, "--keep=1d")
        self.quorate("restore", THERE)
        self.assertEqual(self.quorate("get", "default/colour"), "lost")

    def test_a_rehearsal_is_told_to_restore_from_the_real_destination(self) -> None:
        old, new = self.folder / "old.secret", self.folder / "new.secret"
        run_preloaded(["new", old, "one", "--backup-to", THERE])
        self.assertIn(f"quorate restore {THERE} ", run_preloaded(
            ["new", new, "two", "--from", old, "--backup-to=offsite:rehearsal"]).stdout)

    def test_the_status_tells_of_a_loss_only_if_it_is_certain(self) -> None:
        def await_status(words: str) -> None:
            wait_until(lambda: words in run_command(self.proxy, "status").stdout, 30, words)
        cluster = self.enterContext(Cluster(nodes=1))
        self.proxy, node = cluster.proxies[0], cluster.nodes[0]
        job = "backup", self.local, "--keep=1d", "--max-age=3h"
        self.quorate("put", "cache/colour", "red")
        self.quorate(*job)
        for changes_bytes in 0, 1 << 30:  # This leaves a gap in the change feed.
            node.terminate()
            node.environment["QUORATE_NODE_CHANGES_BYTES"] = str(changes_bytes)
            node.start()
            cluster.wait_for_links()
            self.quorate("put", "cache/colour", "green")
        self.assertIn("may have lost its data", self.quorate(*job))
        self.proxy.terminate()  # A new process has no earlier report to show.
        self.proxy.start()
        await_status("All is well")
        self.quorate("namespace", "remove", "cache", "--yes")
        self.quorate("namespace", "add", "cache", "--kind=lww")
        self.quorate(*job)
        await_status("--forget=cache")
        self.quorate("backup", self.local, "--forget=cache")
        self.quorate(*job)
        await_status("All is well")


if __name__ == "__main__":
    unittest.main()
