#!/usr/bin/env python3
"""What a cluster file keeps when it is edited, or becomes that of a recovered cluster."""
import argparse
import pathlib
import sys
import tempfile
import unittest
from unittest import mock

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[3] / "deploy/command"))
from quorate_command.cluster.client import Failure
from quorate_command.copies.destination.rclone import Remote, read_destination
from quorate_command.joining import cluster_file
from quorate_command.joining.certificates import Authority
from quorate_command.joining.cluster_file import ClusterFile, Keys
from quorate_command.joining.editing import apply_options, keep_remotes

FILE = ClusterFile("f", 3, False, ["a"], [], "00",
                   [Keys(Authority("a", "b"), Authority("c", "d"), "e")])
REMOTES = {"sealed": {"remote": "store:x"}, "store": {"pass": "1"}, "ore": {"pass": "private"}}


def with_destination(destination: str, file: ClusterFile = FILE) -> ClusterFile:
    with mock.patch.object(Remote, "read_remotes", return_value=REMOTES):
        return apply_options(file, argparse.Namespace(name=[], backup_to=destination))


class Files(unittest.TestCase):
    def test_a_file_without_later_members_has_the_stamp_that_0_5_0_gave_it(self) -> None:
        self.assertEqual(FILE.stamp(), "3-ed8c986525bd737f")

    def test_a_rehearsal_can_read_the_backups_of_its_original(self) -> None:
        lost = with_destination("sealed:")
        for own in "none", "store:rehearsal":
            self.assertCountEqual(keep_remotes(with_destination(own), lost).remotes.splitlines(),
                                  lost.remotes.splitlines())

    def test_it_takes_only_the_remotes_that_the_destination_needs(self) -> None:
        file = with_destination("sealed:")
        self.assertEqual(file.remotes, "[sealed]\nremote = store:x\n[store]\npass = 1\n")
        with tempfile.NamedTemporaryFile("w", buffering=1) as saved:
            saved.write(file.text())
            self.assertEqual(cluster_file.read(saved.name), file)
        self.assertEqual(with_destination("none", file).remotes, "")
        self.assertRaisesRegex(Failure, "no remote stroe", with_destination, "stroe:x")
        self.assertRaisesRegex(Failure, "edited later", FILE.check_follows, file._replace(edits=1))

    def test_credentials_are_no_destination(self) -> None:
        for text in ":sftp,pass=x:y", "store,pass=x:y", "sftp://me:x@127.0.0.1", "/mnt", "-v:":
            self.assertRaises(argparse.ArgumentTypeError, read_destination, text)

    def test_a_successor_shares_only_the_authority_that_is_in_use(self) -> None:
        lost = with_destination("store:")
        for _ in range(3):
            lost = lost.rotated()
            file = lost.successor(["b"])
            self.assertEqual({*file.keys[0]} & {part for keys in lost.keys for part in keys},
                             {lost.keys[0].https})
            self.assertEqual((file.may_found, file.remotes), (True, lost.remotes))
            self.assertNotEqual(file.session_key, lost.session_key)
            self.assertRaisesRegex(Failure, "another cluster", file.check_follows, lost)


if __name__ == "__main__":
    unittest.main()
