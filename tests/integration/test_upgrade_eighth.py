#!/usr/bin/env python3
# labels: integration night
"""A cluster of release 0.4.1 is upgraded like one of release 0.3.0."""
import unittest

import test_late_repeats
import test_release
import test_upgrade_sixth
from first_release import EIGHTH, build


class UpgradeEighth(test_upgrade_sixth.UpgradeSixth):
    release = EIGHTH


class IntentsLeftBehind(test_release.Release):
    """The old programs were killed in the middle of a transfer."""

    def first_programs(self):
        return build(EIGHTH)


class TransfersAnsweredBefore(test_late_repeats.LateRepeats):
    def first_programs(self):
        return build(EIGHTH)


class DeferredAdditionsLeftBehind(test_upgrade_sixth.DeferredAdditionsLeftBehind):
    release = EIGHTH


if __name__ == "__main__":
    unittest.main()
