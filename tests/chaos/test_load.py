#!/usr/bin/env python3
"""What the load writes into a history of the answers that it gets."""
import asyncio
import types
import unittest

from load import Key, Load, Wish
from repeats import statement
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

    def test_a_repeated_refusal_shows_it_too(self):
        record = record_of_refused_addition(b"\r\nIdempotent-Replayed: ?1",
                                            b'{"type":"/problems/counter-bound","value":7}')
        self.assertEqual(record, {"seen": 7})


class RepeatedWrites(unittest.TestCase):
    FIRST = b'\r\nETag: "1"\r\nOperation-Id: a', b'{"value":5}'

    def problems(self, status, head, body):
        async def ask(*_, **__):
            return Answer(status, head, body)

        load = Load(proxies=[], rate=1, seed=1, retention=20)
        client = types.SimpleNamespace(wander=lambda: None, proxy=0,
                                       connections=types.SimpleNamespace(ask=ask))
        wish = Wish("add", Key("k", "counter", "bank", "counter"), by=5)
        asyncio.run(load.repeats.repeat(client, wish, statement(Answer(200, *self.FIRST))))
        return len(load.problems)

    def test_the_same_answer_or_none_is_fine(self):
        self.assertEqual(self.problems(200, *self.FIRST) + self.problems(504, b"", b""), 0)

    def test_each_member_counts(self):
        head, body = self.FIRST
        for other in ((200, head.replace(b"1", b"2"), body), (200, head + b"b", body),
                      (200, head, b'{"value":0}'), (412, head, b"")):
            self.assertEqual(self.problems(*other), 1, other)


if __name__ == "__main__":
    unittest.main()
