#!/usr/bin/env python3
"""quorate watch --prefix follows keys that a proxy lists on several pages."""
import argparse
import base64
import pathlib
import sys
import types
import unittest
import unittest.mock

sys.dont_write_bytecode = True
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[3] / "deploy" / "operator"))
import values  # noqa: E402


class Watch(unittest.TestCase):
    def read_page(self, _client, _args, tag=None, cursor=0, **query):
        """Time is up after two keys."""
        self.assertIsNone(tag, "one page cannot wait for a change on another")
        cursor = cursor or 0
        items = [{"key-base64": base64.b64encode(name), "etag": etag,
                  **({"value": etag} if query["values"] else {})}
                 for name, etag in sorted(self.keys.items())]
        return {"keys": items[cursor:cursor + 2],
                "cursor": cursor + 2 if cursor + 2 < len(items) else None}, "tag"

    def read_key(self, _client, _args, name):
        return values.Key(name, {"etag": self.keys[name]}, self.keys[name].encode())

    def get(self, _path):
        """Answers for the feed."""
        answer = self.feed.pop(0)
        if isinstance(answer, str):
            raise values.Refused("", 400, {"type": f"/problems/{answer}"})
        return {"changes": answer, "position": "p"}

    def watch(self):
        self.enterContext(unittest.mock.patch.multiple(
            values, read_page=self.read_page, read_key=self.read_key, POLL_SECONDS=0))
        client = types.SimpleNamespace(timeout=30, get=self.get)
        changes = values.Watcher(argparse.Namespace(name="n/", prefix=True, level=None)).changes(
            types.SimpleNamespace(call=lambda step: step(client)))
        return lambda count: [(key.name, key.value) for _, key in zip(range(count), changes)]

    def test_after_a_lost_position_only_differences_are_shown(self):
        self.keys = {b"%04d" % number: "1" for number in range(1003)}
        self.feed = [[], "position-too-old", [], [{"key": "x", "key-base64": "MDAwMw==",
                                                   "deleted": True}]]
        take = self.watch()
        self.assertEqual(len(take(1003)), 1003)
        self.keys[b"0001"] = "2"
        del self.keys[b"0002"]
        self.assertEqual(take(3), [(b"0001", b"2"), (b"0002", None), (b"0003", None)])

    def test_pages_that_end_early(self):
        self.keys = dict.fromkeys((b"a", b"b", b"c", b"d", b"e"), "1")
        self.feed = ["not-found"]  # as a proxy of an older release says
        take = self.watch()
        self.assertEqual(take(5), [(name, b"1") for name in self.keys])
        self.keys[b"e"] = "2"
        del self.keys[b"c"]
        self.assertEqual(take(2), [(b"c", None), (b"e", b"2")])
        self.keys.update((b"%d" % number, "1") for number in range(997))
        self.assertRaisesRegex(values.Misuse, "more than 1000 keys", take, 1)


if __name__ == "__main__":
    unittest.main()
