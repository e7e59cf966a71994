#!/usr/bin/env python3
# labels: integration long plain
"""Each call of the libraries keeps its promise, whatever is restored between its requests."""
import unittest

from crossings import calls, events
from crossings.table import cases

load_tests = cases(
    calls,
    events.going_back,
    events.half_a_restore,
    events.another_cluster,
    events.a_switch_to_the_mirror,
)

if __name__ == "__main__":
    unittest.main()
