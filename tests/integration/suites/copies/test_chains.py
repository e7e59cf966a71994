#!/usr/bin/env python3
# labels: integration long
"""Increments: a chain equals a full backup."""
import shutil
import subprocess
import sys
import unittest

from client import ROOT
from operations.backups import NAMESPACES, ChainTest, url_of
from operations.copies import write_manifest
from preloaded import COMMAND


class Chains(ChainTest):
    def test_a_chain_equals_a_full_backup(self) -> None:
        self.fill()
        self.run_it(self.source, "backup", "monday", "--chain")
        self.change()
        self.run_it(self.source, "backup", "tuesday", "--since", "monday")
        on_tuesday = self.contents(self.source)
        self.assertEqual([(one["op"], one["key"]) for one in
                          self.lines("tuesday")["default.ndjson.gz"]],
                         [("delete", "back"), ("put", "changed"), ("delete", "deleted"),
                          ("delete", "expired")])
        self.change_again()
        self.run_it(self.source, "backup", "wednesday", "--since", "tuesday")

        with self.subTest("the whole chain is checked before anything is written"):
            empty = self.contents(self.target)
            file = self.folder / "monday" / "social.ndjson.gz"
            whole = file.read_bytes()
            file.write_bytes(whole[:-1] + b"?")
            self.assertIn("monday/social.ndjson.gz is damaged",
                          self.run_it(self.target, "restore", "wednesday", status=1))
            file.write_bytes(whole)
            (self.folder / "monday").rename(self.folder / "away")
            for _ in range(2):  # first there is nothing in its place, and then another backup
                self.assertIn("put that backup there",
                              self.run_it(self.target, "restore", "wednesday", status=1))
                shutil.copytree(self.folder / "all", self.folder / "monday", dirs_exist_ok=True)
            shutil.rmtree(self.folder / "monday")
            (self.folder / "away").rename(self.folder / "monday")
            self.assertEqual(self.contents(self.target), empty)

        with self.subTest("the last backup, from another place, and twice"):
            (self.folder / "moved").mkdir()
            for name in "monday", "tuesday", "wednesday":
                shutil.move(self.folder / name, self.folder / "moved" / name)
            for _ in range(2):
                self.run_it(self.target, "restore", "moved/wednesday")
            self.assertEqual(self.contents(self.target), self.contents(self.source))

        with self.subTest("an earlier one"):
            other = self.cluster(nodes=1, replicas=1)
            self.run_it(other, "restore", "moved/tuesday")
            self.assertEqual(self.contents(other), on_tuesday)

        with self.subTest("a part"):
            self.copy.put("bank", "back", "newer")
            self.copy.delete("bank", "changed")
            self.run_it(self.target, "restore", "moved/wednesday", "--only-missing")
            self.run_it(self.target, "restore", "moved/wednesday", "--namespace", "bank", "--into",
                        "default", "--prefix", "b")
            self.assertEqual([(key, value.text) for key, value in self.copy.items("bank")],
                             [("back", "newer"), ("changed", "new")])
            self.assertEqual(self.copy.get("default", "back").text, "again")

    def test_the_chain_of_chaos_runs_works_without_faults(self) -> None:
        """It calls the command's own modules, and otherwise runs only at night."""
        self.fill()
        said = subprocess.run(
            [sys.executable, "-B", ROOT / "tests/chaos/chains.py", self.folder,
             url_of(self.source)], input="", capture_output=True, text=True, check=False,
            env=self.environment(self.source))
        self.assertEqual(said.returncode, 0, (self.folder / "chain.log").read_text())
        self.assertRegex(said.stdout, r"^The chain has begun.\n\{.*'increments': 4, .*"
                                      r"'compared, restored': 3\d\d\}\n$")

    def test_the_tail_is_read_twice(self) -> None:
        """A key of the tail is in the next increment even if the feed no longer names it."""
        def write_before_the_snapshot(path: str) -> str:
            if path == "/v1/snapshots":
                self.q.put("bank", "late", "1")
            return path

        self.run_it(self.source, "backup", "monday", "--chain")
        relay = self.relay(self.source)
        relay.rewrite = write_before_the_snapshot
        self.run_it(self.source, "backup", "tuesday", "--since", "monday", relay.option)
        manifest = self.manifest("tuesday")
        manifest["namespaces"][1]["position"] = next(self.q.follow_changes(
            "bank", since="now")).position
        write_manifest(self.folder / "tuesday", manifest)
        self.run_it(self.source, "backup", "wednesday", "--since", "tuesday")
        self.assertIn("0 changes", self.run_it(self.source, "backup", "next", "--since=wednesday"))
        for name in "tuesday", "wednesday":
            self.assertEqual([one["key"] for one in self.lines(name)["bank.ndjson.gz"]], ["late"])

    def test_namespaces_come_and_go_and_positions_get_lost(self) -> None:
        for namespace in "default", "bank", "cache":
            self.q.put(namespace, "old", "1")
        self.run_it(self.source, "backup", "plain")
        self.run_it(self.source, "backup", "monday", "--chain")
        for said, cluster, words in (("begin one with --chain", self.source, ["--since", "plain"]),
                                     ("no directory", self.source, ["--since", "sunday"]),
                                     ("needs snapshots", self.source, ["--chain", "--no-snapshot"]),
                                     ("backup of the cluster", self.target, ["--since", "monday"])):
            self.assertIn(said, self.run_it(cluster, "backup", "wrong", *words, status=2))
        self.assertFalse((self.folder / "wrong").exists())

        for line in ("remove cache", "remove bank", "add bank --kind crdt",
                     "set default --timeout-ms 9000"):
            self.run_it(self.source, "namespace", *line.split(), "--yes")
        self.q.add("bank", "new", 1)
        backup = self.begin(self.source, COMMAND, "backup", "tuesday", "--since", "monday")
        self.assertRegex(backup.communicate()[1], "changes of bank .* copied in full")
        other = self.cluster(nodes=1, replicas=1, namespaces=[
            NAMESPACES[2], {"id": 9, "name": "bank", "kind": "crdt"}])
        command = self.run_it(other, "restore", "tuesday", status=1).splitlines()[-1].split()[1:]
        self.assertEqual(command, "namespace add default --kind mixed --timeout-ms 9000".split())
        self.run_it(other, *command)
        self.run_it(other, "restore", "tuesday")
        self.assertEqual(self.contents(other), self.contents(self.source))

        self.lose_positions()
        self.assertIn("needs no earlier one",
                      self.run_it(self.source, "backup", "wednesday", "--since", "tuesday"))
        self.assertEqual(self.lines("wednesday"), self.lines("all"))
        self.assertIn("0 changes", self.run_it(self.source, "backup", "next", "--since=wednesday"))


if __name__ == "__main__":
    unittest.main()
