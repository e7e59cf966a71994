#!/usr/bin/env python3
# labels: integration long plain
"""Each command that moves data keeps its promise, whatever happens between its requests."""
import unittest

from crossings import commands, events
from crossings.table import cases

load_tests = cases(
    commands,
    events.the_opposite,
    events.half_a_restore,
    events.a_rolling_restart,
    events.a_plan,
    events.the_last_release,
)

if __name__ == "__main__":
    unittest.main()
