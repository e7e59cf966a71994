#!/usr/bin/env python3
"""quorate token revoke warns long before revocations have filled the cluster's list."""
import argparse
import pathlib
import sys
import unittest
from unittest import mock

sys.path.insert(0, str(pathlib.Path(__file__).parents[3] / "deploy" / "command"))

from quorate_command.commands import tokens


class Revoking(unittest.TestCase):
    def test_it_warns_once_half_of_the_list_is_taken(self) -> None:
        for count, is_warned in (27000, False), (32000, True):
            listed = {"tokens": [
                {"name": f"job-{number}", "sha256": f"{number:064x}", "revoked": number > 0}
                for number in range(count)]}
            with mock.patch.object(tokens, "ask_for_tokens", return_value=listed), \
                    mock.patch.object(tokens, "send"), mock.patch("time.sleep"), \
                    mock.patch.object(tokens, "await_proxies", return_value=[]), \
                    mock.patch.object(tokens, "warn") as warn:
                tokens.run_revoke(mock.Mock(), argparse.Namespace(
                    name="job-0", id=None, wait=0, destroyed=[]))
            self.assertEqual("56 %" in str(warn.mock_calls), is_warned)
            self.assertEqual(warn.called, is_warned)


if __name__ == "__main__":
    unittest.main()
