#!/usr/bin/env python3
# labels: integration night
"""A cluster of release 0.4.0 is upgraded like one of release 0.3.0."""
import unittest

import test_late_repeats
import test_release
import test_upgrade_sixth
from first_release import SEVENTH, build


class UpgradeSeventh(test_upgrade_sixth.UpgradeSixth):
    release = SEVENTH


class IntentsLeftBehind(test_release.Release):
    """The old programs were killed in the middle of a transfer."""

    def first_programs(self):
        return build(SEVENTH)


class TransfersAnsweredBefore(test_late_repeats.LateRepeats):
    def first_programs(self):
        return build(SEVENTH)


class DeferredAdditionsLeftBehind(test_upgrade_sixth.DeferredAdditionsLeftBehind):
    release = SEVENTH


if __name__ == "__main__":
    unittest.main()
