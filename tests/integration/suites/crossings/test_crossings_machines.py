#!/usr/bin/env python3
# labels: integration long plain
"""Each call of the libraries keeps its promise, whatever happens to the machines meanwhile."""
import unittest

from crossings import calls, events
from crossings.table import cases

load_tests = cases(
    calls,
    events.a_rolling_restart,
    events.a_plan,
    events.the_last_release,
    events.a_clock_that_is_ahead,
    events.a_clock_that_is_behind,
    events.five_weeks,
    events.a_region_that_is_cut_off,
)

if __name__ == "__main__":
    unittest.main()
