#!/usr/bin/env python3
# labels: integration long plain clock
"""Today's command continues the mirrors and backups that the commands of 0.2.0 and 0.3.0 began.

Their directories, and the stores of both clusters, are in tests/golden. This makes them again:

    env -C tests/integration python3 -m suites.copies.test_stored_mirrors --make
"""
import json
import os
import pathlib
import shutil
import subprocess
import sys
import tarfile
import tempfile
import time
import unittest
from typing import Any

from cluster import FAKETIME, ROOT, Cluster
from operations.backups import url_of
from operations.mirrors import MirrorTest
from releases import OLDEST_PEER, build, copy_command
from stores.stored_data import BEGINNING, find_archive, pack, unpack_as_original

IS_MAKING = sys.argv[1:2] == ["--make"]
SECONDS_LATER = 300  # The test begins so long after its archives were begun.
TIMER = "backup", "all", "--keep=1h"


class StoredMirror(MirrorTest):
    version = ""

    def setUp(self) -> None:
        self.stored = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.roles = ["source", "target"]
        if not IS_MAKING:
            with tarfile.open(find_archive("mirror", self.version)) as archive:
                archive.extractall(self.stored)
        super().setUp()
        if not IS_MAKING:
            shutil.copytree(self.stored / "work", self.folder, dirs_exist_ok=True)

    def cluster(self, **options: Any) -> Any:
        if IS_MAKING:
            return super().cluster(programs=build(OLDEST_PEER), **options)
        cluster = Cluster(**options)
        unpack_as_original(self.stored / self.roles.pop(0), cluster)
        return self.enterContext(cluster)

    def run_old(self, *words: str, status: int = 0) -> None:
        with tempfile.TemporaryDirectory() as folder:
            run = self.begin(self.source, copy_command(self.version, pathlib.Path(folder)), *words,
                             stdin=subprocess.DEVNULL)
            self.assertEqual((run.communicate()[1] * (not status), run.returncode), ("", status))

    def save(self) -> None:
        for role in self.roles:
            for process in reversed(getattr(self, role).processes()):
                self.assertEqual(process.terminate(), 0)
            pack(self.stored / role, getattr(self, role), {})
        with tarfile.open(find_archive("mirror", self.version), "w:xz") as archive:
            archive.add(self.folder, "work")
            for role in self.roles:
                archive.add(self.stored / role, role)


class WithoutLedger(StoredMirror):
    version = "0.2.0"

    def make(self) -> None:
        """The second round is cut off after its first batch."""
        self.fill()
        mirror = "mirror", "state", "--once", "--to"
        self.run_old(*mirror, url_of(self.target))
        self.run_old("backup", "monday", "--chain")
        self.change()
        self.run_old(*mirror, self.relay(self.target, batches=1).option.removeprefix("--url="),
                     status=1)
        self.save()

    def test_it_continues_where_the_old_command_has_stopped(self) -> None:
        self.assertTrue((self.folder / "state/next/manifest.json").exists())
        shutil.copytree(self.folder / "state", self.folder / "spare")
        for _ in range(2):
            run = self.begin_preloaded(self.source, "mirror", "spare", "--finish", "--to",
                                       url_of(self.target))
            self.assertIn("bank is not checked", run.communicate()[0])
            self.assertEqual(run.returncode, 3)
        self.assert_equal()

        self.change_again()
        self.copy.delete("default", "still/1")
        self.assertIn("left it: the key 'still/1'", self.mirror("--once", status=1))
        self.meddler("default").batch([
            {"op": "put", "ns": "default", "key": "still/1", "ttl": "none"}])
        self.mirror("--once")
        self.assert_equal()
        # The old command refuses this format, and so cannot skip the ledger.
        applied = json.loads((self.folder / "state/applied/manifest.json").read_text())
        self.assertEqual(applied["format"], "quorate-mirror-1")
        self.assertIn("changes", self.run_it(self.source, "backup", "next", "--since=monday"))
        self.run_it(self.source, "verify", "next", "--cluster")


class WithoutEvidence(StoredMirror):
    version = "0.3.0"

    def make(self) -> None:
        to = "--to", url_of(self.target)
        for words in TIMER, TIMER, ("mirror", "state", *to, "--once"):
            self.run_old(*words)
        shutil.copytree(self.folder / "state", self.folder / "finished")
        self.run_old("mirror", "finished", *to, "--finish")
        self.save()

    def test_the_timer_and_the_mirror_go_on(self) -> None:
        self.assertIn("finished before", self.run_it(self.source, "mirror", "finished", "--finish",
                                                     "--to", url_of(self.target)))
        self.q.put("bank", "ada", "1")
        self.assertIn("1 change", self.run_it(self.source, *TIMER))
        self.assertIn("1 change", self.mirror("--once"))
        self.assertIn("Deleted 3 backups", self.run_it(self.source, "backup", "all", "--keep=1ms",
                                                       "--base-every=1ms"))


if __name__ == "__main__":
    # The clusters, the command and the library all have to live at the time of the archives.
    if "FAKETIME" not in os.environ:
        lag = int(time.time()) - BEGINNING - (0 if IS_MAKING else SECONDS_LATER)
        os.execve(sys.executable, [sys.executable, "-B", *sys.argv],
                  {**os.environ, **FAKETIME, "FAKETIME": f"{-lag}",
                   "PYTHONPATH": f"{ROOT}/tests/support/with_faketime:{ROOT}/tests/integration"})
    if IS_MAKING:
        unittest.main(argv=[sys.argv[0], "WithoutLedger.make", "WithoutEvidence.make"])
    else:
        unittest.main()
