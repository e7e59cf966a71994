#!/usr/bin/env python3
# labels: integration plain clock
"""An atomic batch holds a key when the power fails, for a moment or for two days."""
import unittest

from stores import power_cuts


class Release(power_cuts.Release):
    pass


if __name__ == "__main__":
    unittest.main()
