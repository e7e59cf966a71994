#!/usr/bin/env python3
# labels: integration plain clock
"""Transfers that are repeated hours later get their first answers, and move no money."""
import unittest

from stores import power_cuts


class LateRepeats(power_cuts.LateRepeats):
    pass


if __name__ == "__main__":
    unittest.main()
