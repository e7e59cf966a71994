#!/usr/bin/env python3
"""What the load writes into a history of the answers that it gets."""
import types
import unittest

from load import Load
from wire import Answer


def record_of_refused_addition(head, body):
    record = {}
    load = Load(proxies=[], rate=1, seed=1, retention=20)
    load.take_refusal(record, types.SimpleNamespace(op="add"), Answer(412, head, body))
    return record


class RefusedAdditions(unittest.TestCase):
    def test_the_first_refusal_shows_the_counter(self):
        record = record_of_refused_addition(b"", b'{"type":"/problems/counter-bound","value":7}')
        self.assertEqual(record, {"seen": 7})

    def test_a_repeated_refusal_shows_nothing(self):
        record = record_of_refused_addition(b"\r\nIdempotent-Replayed: ?1",
                                            b'{"type":"/problems/counter-bound"}')
        self.assertEqual(record, {})


if __name__ == "__main__":
    unittest.main()
