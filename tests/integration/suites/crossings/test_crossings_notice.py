#!/usr/bin/env python3
# labels: integration plain
"""The table notices a library that breaks its promise."""
import unittest
from typing import Any
from unittest import mock

from clients.javascript import quorate
from crossings import calls, events
from crossings.row import Row
from crossings.table import Table


class Planted(unittest.TestCase):
    def faults(self, row: type[Row], step: str) -> str:
        table = self.enterContext(Table(calls, {(row, "Python"): [(step, 1)]}))
        table.start()
        events.the_opposite(table)
        return "\n".join(table.judge())

    def test_a_refusal_that_stops_no_earlier_call(self) -> None:
        def with_new_key(*arguments: Any) -> Any:
            return arguments[-1]()

        with mock.patch.object(quorate.markers, "_with_first_free_key", with_new_key):
            self.assertRegex(self.faults(calls.UncoveredPayment, "POST batch"),
                             r"ABANDONED.* finds \[40, 80\]")

    def test_a_write_that_is_sent_again_without_a_key(self) -> None:
        with mock.patch.object(quorate.sender._Sender, "is_once", return_value=False):
            self.assertRegex(self.faults(calls.PutInCrdt, "PUT kv"), "RESENT.* finds 'new'")


if __name__ == "__main__":
    unittest.main()
