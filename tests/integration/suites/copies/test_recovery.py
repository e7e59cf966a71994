#!/usr/bin/env python3
# labels: integration
"""A cluster knows the age of its backups, and a new one gets their tokens and settings."""
import json
import os
import re
import shlex
import unittest
from typing import Any
from unittest import mock

from cluster import wait_until
from security.access import sha256
from security.guarded import ADMIN, GuardedCluster, GuardedTest


class Recovery(GuardedTest):
    def setUp(self) -> None:
        self.begin(GuardedCluster(nodes=2))

    def add(self, *words: str) -> str:
        return str(self.quorate("token", "add", *words, "--wait=300").stdout.strip())

    def report(self, status: int = 200, token: str = ADMIN, **members: Any) -> None:
        body = json.dumps({"machine": "one", **members})

        def send() -> int:
            found: int = self.ask(1, "POST", "/v1/cluster/backups", token, body).status
            return 0 if found in (503, 504) else found
        self.assertEqual(wait_until(send, 30, "the nodes answer in time"), status)

    def await_backups(self, words: str) -> Any:
        def find() -> Any:
            status = self.ask(0, "GET", "/v1/cluster").json
            return words in status.get("backups", {}).get("summary", "") and status["backups"]
        return wait_until(find, 30, words)

    def test_the_status_knows_of_old_and_failed_backups(self) -> None:
        self.quorate("backup", self.cluster.folder / "once")
        for name, value in (("age_seconds", -1), ("age", 1), ("failure", "\x1b"), ("machine", ""),
                            ("failure", "x" * 481), ("has_destination", 1), ("machine", {})):
            self.report(400, ADMIN, **{name: value})
        self.assertNotIn("backups", self.await_status("All is well"))
        self.report(max_age_seconds=1)
        self.await_status("There is no backup yet")
        self.report(max_age_seconds=10800, age_seconds=4 * 3600)
        self.await_status("The newest backup is 4 hours old")
        self.assertRegex(self.ask(0, "GET", "/metrics").body,
                         rb'quo_backup_age_seconds{place="local"} 14\d\d\d\n')
        self.assertNotIn("backup", self.quorate("status", "--may-stop", status=None).stdout)
        self.quorate("backup", self.cluster.folder / "reported", "--max-age=3h")
        self.await_status("All is well")
        self.report(age_seconds=5 * 3600, destination_age_seconds=5 * 3600)
        self.await_status("at the destination is 5 hours old")

        self.report(403, self.add("reader", "--read=*"), max_age_seconds=0)
        self.report(200, self.add("job", "--read=*", "--watch"), failure="The disk is full.")
        self.report(machine="two", age_seconds=0, has_destination=False)
        self.assertFalse(self.await_backups("have no destination")["well"])
        self.await_status("on one reported: The disk is full.")
        self.report(age_seconds=0)
        self.await_status("All is well")
        self.report(failure="Again.", max_age_seconds=0, has_destination=True)
        self.assertTrue(self.await_backups("no backup at the destination")["well"])

    def test_tokens_and_settings_come_back_only_when_asked_for(self) -> None:
        def read(token: str) -> int:
            return int(self.ask(1, "GET", "/v1/kv/prices/tea?timeout=30s", token).status)

        def settings() -> Any:
            listed = self.ask(0, "GET", "/v1/namespaces").json["namespaces"]
            return [{**one, "id": None} for one in listed]

        self.quorate(*"namespace add prices --kind lww --rs 1 --ws 2 --bytes-max 1GB".split())
        self.quorate("put", "prices/tea", "3")
        shop = self.add("shop", "--read=prices", '--write=default/"é, \\', "--rate=900")
        self.add("shop", "--operate")
        reader, gone = self.add("reader", "--read=*"), self.add("gone", "--read=*")
        self.quorate("token", "revoke", "gone", "--wait=300")
        folder, listed, before = self.cluster.folder, self.quorate("token", "list"), settings()
        self.quorate("backup", folder / "admin")
        self.quorate("backup", folder / "reader", token=reader)
        with mock.patch.dict(os.environ, QUORATE_BACKUP_TOKENS=str(self.first.kept)):
            self.quorate("backup", folder / "hourly", token=reader)
        admin, hourly = (json.loads((folder / name / "manifest.json").read_text())["tokens"]
                         for name in ("admin", "hourly"))
        self.assertEqual(admin, hourly)

        self.begin(GuardedCluster(nodes=2))
        self.assertIn("has no list of tokens",
                      self.quorate("restore", folder / "reader", "--tokens", status=1).stderr)
        restore = ("restore", folder / "hourly")
        self.assertIn("--rs 1 --ws 2", self.quorate(*restore, status=1).stderr)
        self.assertRegex(self.quorate(*restore, "--settings").stdout, "(?s)Not restored.* shop ")
        self.assertEqual((settings(), read(shop)), (before, 401))
        lesser = self.add("lesser", "--write=*", "--grant")
        self.assertIn("only if it has all their rights",
                      self.quorate(*restore, "--tokens", "--leave-open", token=lesser,
                                   status=1).stderr)
        self.quorate("token", "revoke", "lesser", "--wait=300")
        self.assertRegex(self.quorate(*restore, "--tokens").stdout, r"(?s)as of 2\d+-.* shop ")
        self.assertEqual(self.quorate("token", "list").stdout, listed.stdout)
        self.assertEqual((read(shop), read(gone)), (200, 401))
        self.quorate("token", "revoke", "shop", "--wait=300")
        self.assertRegex(self.quorate(*restore, "--tokens").stdout, "stay revoked:\n  shop")
        self.assertEqual(read(shop), 401)

    def test_no_restore_revives_a_token_while_a_later_list_is_at_hand(self) -> None:
        def restore(place: Any, *words: str) -> list[str]:
            said = self.quorate("restore", place, "--tokens", "--only-missing", *words).stdout
            return re.findall(r"(?m)^  (\w+)  ", said.partition("Adding the tokens")[2])

        def revoke(token: str) -> None:
            path = f"/v1/cluster/tokens/{sha256(token)}"
            wait_until(lambda: self.ask(0, "DELETE", path).status == 200, 30, "it is revoked")

        folder = self.cluster.folder
        self.enterContext(mock.patch.dict(os.environ, RCLONE_CONFIG_FAR_TYPE="local"))
        there, job = f"far:{folder}/there", ("backup", folder / "chains", "--keep=1d")
        self.quorate("put", "default/colour", "blue")
        leaked, later = self.add("leaked", "--watch"), self.add("later", "--watch")
        self.quorate(*job)
        self.quorate("backup", folder / "monday")
        first, = folder.glob("chains/*Z")
        before = "--before=" + json.loads((first / "manifest.json").read_text())["ended"]
        revoke(leaked)
        self.add("successor", "--watch")
        self.quorate(*job, f"--copy-to={there}")
        self.quorate("backup", folder / "tuesday")
        origin = self.ask(0, "GET", "/v1/cluster").json["cluster"]

        self.begin(GuardedCluster(nodes=1))
        self.assertEqual(restore(folder / "monday"), ["later"])
        machine, = folder.glob(f"there/{origin}/*")
        for words in ((folder / "chains", before), (first,), (there, before),
                      (f"far:{machine / first.name}",), (machine / first.name,)):
            self.assertCountEqual(restore(*words), ["later", "successor"], words)
        revoke(later)
        self.quorate("backup", folder / "second", "--keep=1d", f"--copy-to={there}")

        self.begin(GuardedCluster(nodes=1))
        self.assertEqual(restore(f"{there}/{origin}"), ["successor"])
        for token in leaked, later:
            self.assertEqual(self.ask(0, "GET", "/v1/namespaces", token).status, 401)

    def test_the_advice_for_a_narrowed_job_frees_the_disk(self) -> None:
        job = ("backup", folder := self.cluster.folder / "chains", "--base-every=1ms")
        for _ in range(2):
            self.quorate(*job, "--keep=30d")
        oldest = min(folder.glob("*Z"))
        said = self.quorate(*job, "--keep=1ms", "--namespace=bank").stdout
        self.assertTrue(oldest.exists())
        self.quorate(*shlex.split(re.findall("too: quorate (.*)", said)[0]))
        self.assertFalse(oldest.exists())


if __name__ == "__main__":
    unittest.main()
