#!/usr/bin/env python3
"""What people are told to type for a namespace that is missing."""
import pathlib
import sys
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).parents[3] / "deploy" / "command"))

from quorate_command.cluster.namespaces import adding_command


class AddingCommand(unittest.TestCase):
    def test_settings_become_options(self) -> None:
        self.assertEqual(
            adding_command("bank", "cas", {"read": "bounded", "max_stale_ms": 500,
                                           "require_idempotency_key": True}),
            "quorate namespace add bank --kind cas --read bounded --max-stale-ms 500 "
            "--require-idempotency-key yes")


if __name__ == "__main__":
    unittest.main()
