#!/usr/bin/env python3
# labels: integration long plain clock
"""What earlier releases left on their disks in a power cut is settled, and counts once.

This builds a release, and makes its archives in tests/golden/power-cuts:

    env -C tests/integration python3 -m suites.copies.test_stored_power_cuts --make 0.9.0
"""
import sys
import unittest
from typing import Any

from releases import after, build, load_for_versions, since
from stores.power_cuts import (DeferredAdditions, HalfRestored, LateRepeats, PowerCut, Release,
                               UnindexedDeletes)
from traffic.notes import NotesTest


class UnfilteredNotes(PowerCut, NotesTest):
    """Release 0.7.0 is the last whose nodes have no filters for their notes."""

    name, options = "notes", {"timeout_ms": 30000}

    def work(self) -> Any:
        self.answers = []
        self.pay_more()
        return self.answers

    def test_repeated_transfers_pay_once(self) -> None:
        self.answers = self.noted
        self.restart()
        self.repeat_with_filters(self.cluster.nodes)


CASES: dict[Any, list[str]] = {
    **dict.fromkeys((Release, LateRepeats, DeferredAdditions), since("0.3.0")),
    HalfRestored: after("0.9.0"), UnindexedDeletes: ["0.3.0"], UnfilteredNotes: ["0.7.0"]}


def load_tests(loader: unittest.TestLoader, *_: Any) -> unittest.TestSuite:
    return load_for_versions(loader, CASES)


if __name__ == "__main__":
    if sys.argv[1:2] == ["--make"]:
        for case, versions in CASES.items():
            if sys.argv[2] in versions:
                case.make(sys.argv[2], build(sys.argv[2]))
    else:
        unittest.main()
