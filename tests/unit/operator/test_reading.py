#!/usr/bin/env python3
"""Reading ranges of partitions from a proxy that is played, what a restore makes of it, and the
progress that is shown meanwhile."""
import json
import pathlib
import random
import sys
import types
import unittest
import urllib.parse
from unittest import mock

sys.path.insert(0, str(pathlib.Path(__file__).parents[3] / "deploy" / "command"))

from quorate_command.copies.backup import ranges
from quorate_command.cluster.connections import Connections
from quorate_command.tables.lines import read_lines
from quorate_command.copies.restore.present import Present, find_other_keys
from quorate_command.terminal.progress import Progress


def put(key, value="v", **more):
    return json.dumps({"op": "put", "ns": "n", "key": key, "value": value, **more}).encode() + b"\n"


class Proxy:
    """Has `keys` in each partition. Its pages are of any length, and some requests fail."""

    url = ""
    headers: dict[str, str] = {}

    def __init__(self, seed, partitions):
        self.chance = random.Random(seed)
        self.keys = [[f"{partition}/{number}" for number in range(self.chance.randrange(9))]
                     for partition in range(partitions)]

    def again(self):
        return self

    def fail_sometimes(self):
        if self.chance.random() < 0.02:
            raise ConnectionResetError

    def open(self, _, target):
        self.fail_sometimes()
        query = dict(urllib.parse.parse_qsl(target.partition("?")[2]))
        first, last = map(int, query["partitions"].split("-"))
        keys = sum(self.keys[first:last + 1], [])
        start = int(query.get("cursor", 0))
        end = start + self.chance.randrange(6)
        lines = [b'{"key":"%s"}\n' % key.encode() if key[-1] in "034" else put(key)
                 for key in keys[start:end]]
        tail = {"cursor": str(end) if end < len(keys) else None, "largest": 1}
        return types.SimpleNamespace(
            read=lambda: b"".join(lines) + json.dumps(tail).encode() + b"\n",
            headers={"Consistency-Receipt": "n=3, stable=?0" if first % 2 else "stable, epoch=1"})

    def read_long(self, _, item):
        self.fail_sometimes()
        return None if item["key"].endswith("4") else put(item["key"])


class Reading(unittest.TestCase):
    @mock.patch("quorate_command.copies.backup.ranges.HELD_MAX", 150)
    def test_each_key_comes_once_and_in_its_place(self):
        for seed, partitions in enumerate((1, 2, 16, 64, 64)):
            proxy, shares = Proxy(seed, partitions), []
            with Connections([proxy]) as connections:
                pieces = list(ranges.read_ranges(connections, ranges.Source(
                    "?level=quorum", proxy.read_long, bytes), partitions, shares.append))
            lines = [put(key) for key in sum(proxy.keys, []) if not key.endswith("4")]
            self.assertEqual(b"".join(piece.data for piece in pieces), b"".join(lines))
            self.assertEqual(sum(piece.lines for piece in pieces), len(lines))
            self.assertEqual((shares, shares[-1]), (sorted(shares), 1))
            if partitions == 16:  # each is a range
                stable = b"".join(piece.data for piece in pieces if piece.is_stable)
                self.assertEqual({int(json.loads(line)["key"].split("/")[0]) % 2
                                  for line in stable.splitlines()}, {0})

    def test_only_what_a_quorum_has_exactly_is_not_sent_again(self):
        later, earlier = "2999-01-01T00:00:00.000Z", "2001-01-01T00:00:00.000Z"
        kept = [put("missing"), put("same"), put("unsure"), put("ends", expires=later),
                put("changed"), put("over", expires=earlier)]
        there = [(put("same") + put("ends") + put("changed", "w") + put("new") + put("over")
                  + put("gone", expires=earlier), True), (put("unsure"), False)]
        present = Present()
        pieces = (ranges.Piece(data, 0, 0, 0, is_stable) for data, is_stable in there)
        others = find_other_keys(pieces, lambda: read_lines(kept, ""), present)
        self.assertEqual([key for _, key in others], [b"changed", b"new", b"over"])
        self.assertEqual([line for line in range(100) if line in present], [2])

    @mock.patch("time.monotonic", lambda: 100.0)
    def test_progress_is_of_the_stage_and_of_what_took_work(self):
        progress = Progress(is_shown=False)
        progress.add(1 << 30, 7)
        progress.begin("bank", 4000)
        progress.skip(1 << 30)
        progress.add(10 << 20, 1000)
        self.assertEqual(progress.describe(110.0),
                         "bank: [#####---------------] 25 %, 30 s left, 1,000 lines, 1.0 MiB/s")
        progress.begin("social")
        progress.add(2048, 3)
        self.assertEqual(progress.describe(102.0), "social: 3 lines, 1.0 KiB/s")
        progress.reach(0.5)
        self.assertIn("] 50 %, 2 s left", progress.describe(102.0))


if __name__ == "__main__":
    unittest.main()
