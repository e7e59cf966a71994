#!/usr/bin/env python3
"""tests/sim/mutants.py, with a stand-in for the simulator that notices only what a test says."""
import contextlib
import io
import pathlib
import re
import subprocess
import sys
import unittest
from unittest import mock

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "sim"))
import mutants  # noqa: E402

RULES = ["NO_RING", "SILENT_VOTES", "STAYER_NOT_TOLD", "NOT_TESTED_AT_ALL"]


def run_script(*options, notices=lambda command: False):
    """Returns its exit status, its output and its errors."""
    def simulator(command, **_):
        if notices(command):
            return subprocess.CompletedProcess(command, 128, "seed 77: safety violation: lost")
        said = "\n".join(RULES) if "--list-mutants" in command else "{}"
        return subprocess.CompletedProcess(command, 0, said)

    output, errors = io.StringIO(), io.StringIO()
    with mock.patch("subprocess.run", simulator), mock.patch("sys.argv", ["", *options, "sim"]), \
            contextlib.redirect_stdout(output), contextlib.redirect_stderr(errors):
        return mutants.main(), output.getvalue(), errors.getvalue()


class Mutants(unittest.TestCase):
    def test_a_rule_fails_unless_a_seed_shows_it_or_a_test_switches_it_off(self):
        status, _, errors = run_script()
        self.assertEqual(status, 1)
        self.assertEqual([rule for rule in RULES if re.search(rf" {rule}\b", errors)],
                         ["NO_RING", "NOT_TESTED_AT_ALL"])

    def test_a_stale_seed_begins_a_search_that_changes_no_file(self):
        before = mutants.SEEDS.read_bytes()
        status, output, _ = run_script(notices=lambda command: "--seeds" in command and
                                       "--seed" not in command)
        self.assertEqual(status, 0)
        self.assertRegex(output, r"it had to search for: .*NO_RING")
        self.assertEqual(mutants.SEEDS.read_bytes(), before)

    def test_it_names_the_tests_of_the_rules_that_it_skips(self):
        self.assertEqual(run_script("--tests")[1],
                         r"^(sim\.schedules|unit\.coordinator\.mutants\.gone)$" "\n")


if __name__ == "__main__":
    unittest.main()
