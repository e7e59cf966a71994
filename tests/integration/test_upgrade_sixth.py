#!/usr/bin/env python3
# labels: integration long
"""A cluster of release 0.3.0 is upgraded like one of release 0.2.0."""
import unittest

import test_release
import test_upgrade_fifth
from first_release import SIXTH, build


class UpgradeSixth(test_upgrade_fifth.UpgradeFifth):
    release = SIXTH


class IntentsLeftBehind(test_release.Release):
    """The old programs were killed in the middle of a transfer."""

    def first_programs(self):
        return build(SIXTH)


if __name__ == "__main__":
    unittest.main()
