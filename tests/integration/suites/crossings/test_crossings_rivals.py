#!/usr/bin/env python3
# labels: integration long plain
"""Each call of the libraries keeps its promise, whatever other clients do between its requests."""
import unittest

from crossings import calls, events
from crossings.table import cases

load_tests = cases(
    calls,
    events.a_twin,
    events.the_opposite,
    events.the_opposite_at_once,
    events.a_proxy_that_stalls,
    events.a_rival_that_stalls,
    events.a_neighbour,
)

if __name__ == "__main__":
    unittest.main()
