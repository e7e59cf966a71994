#!/usr/bin/env python3
"""The exports of etcd, Consul and DynamoDB are read exactly, or refused with cause and remedy."""
import io
import json
import pathlib
import sys
import unittest
from unittest import mock

sys.path.insert(0, str(pathlib.Path(__file__).parents[3] / "deploy" / "operator"))

from cluster.client import Failure
from tables.exports import Export, find_store
from tables.lines import body_of, key_of
from tables.table import Options

ETCD = {"header": {"revision": 3}, "kvs": [
    {"key": "YQ==", "version": 1, "value": "cmVk"}, {"key": "/w==", "version": 1}], "count": 2,
    "number": 12345}
ITEM = {"id": {"S": "a"}, "at": {"N": "7"}}


def read(*documents, text=None, **options):
    text = text or "\n".join(map(json.dumps, documents))
    export = Export(io.BytesIO(text.encode()), "file", Options(**options), find_store(text))
    export.check()
    return {key_of(item): body_of(item) for item in export.items()}


class Exports(unittest.TestCase):
    def refused(self, said, *documents, **options):
        self.assertRaisesRegex(Failure, f"(?s){said}.*What to do", read, *documents, **options)

    def test_blocks_may_end_anywhere_but_the_file_may_not(self):
        for text in json.dumps(ETCD), json.dumps(ETCD, indent=1, sort_keys=True):
            for size in range(1, len(text)):
                with mock.patch("tables.stream.BLOCK", size):
                    self.assertEqual(read(text=text), {b"a": b"red", b"\xff": b""})
            for end in range(text.index(":") + 1, len(text)):
                self.refused("truncated", text=text[:end])

    def test_consul(self):
        self.assertEqual(read([{"key": "a/", "flags": 0, "value": ""}],
                              [{"LockIndex": 0, "Key": "b", "Flags": 0, "Value": None}]),
                         {b"a/": b"", b"b": b""})
        self.refused("only look like base64", [{"key": "colour", "value": "blue"}])
        self.assertIsNone(find_store('{"count":1,"op":"put"}'))

    def test_what_has_no_place_is_named(self):
        with mock.patch("tables.exports.warn") as warn:
            read({"kvs": [{"key": "YQ==", "value": "YQ==", "lease": 7}]})
            read([{"key": "a", "flags": 4, "value": ""}])
        self.assertRegex(str(warn.mock_calls), r"(?s)leases.*\(1 key\).*flags")

    def test_every_type_of_dynamodb(self):
        digits = "0.12345678901234567890123456789012345678"
        values = [{"N": digits}, {"NULL": True}, {"BOOL": False}, {"B": "/w=="}, {"SS": ["x"]},
                  {"NS": ["+1", ".5"]}, {"M": {"S": {"S": ""}}}]
        self.assertEqual(
            read({"Item": {**ITEM, "all": {"L": values}}}, key_columns=["id", "at"]),
            {b"a/7": b'{"id":"a","at":7,"all":[%s,null,false,"/w==",["x"],[1,0.5],{"S":""}]}'
             % digits.encode()})
        for wrong in {"N": "NaN"}, {"N": "1,5"}, {"S": 1}, {"SS": "x"}, {"X": ""}, "plain":
            self.refused("not as DynamoDB", {"Item": {**ITEM, "x": wrong}}, key_columns=["id"])

    def test_no_record_gets_lost(self):
        self.refused("does not say which", {"Items": [ITEM]})
        self.refused("record 2: it has the same key", {"Items": [ITEM, ITEM]}, key_columns=["id"])
        self.refused("line 2: this is not as", {"Item": ITEM}, ITEM, key_columns=["id"])
        self.refused("has more records", {**ETCD, "more": True})
        self.refused("has more records than these 2", {**ETCD, "count": 3})
        page = {"Items": [ITEM], "LastEvaluatedKey": ITEM}
        self.refused("has more records", page, key_columns=["id"])
        self.assertEqual(read(page, {"Items": []}, key_columns=["id"]),
                         read(page, key_columns=["id"], all_rows=True))


if __name__ == "__main__":
    unittest.main()
