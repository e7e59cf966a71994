#!/usr/bin/env python3
"""The exports of etcd, Consul and DynamoDB are read exactly, or refused with cause and remedy."""
import io
import json
import pathlib
import sys
import unittest
from typing import Any, Optional
from unittest import mock

sys.path.insert(0, str(pathlib.Path(__file__).parents[3] / "deploy" / "command"))

from quorate_command.cluster.client import Failure, Misuse
from quorate_command.tables.exports import Export
from quorate_command.tables.formats import BATCH, PLAIN, find_format, has_lines
from quorate_command.tables.lines import body_of, key_of
from quorate_command.tables.options import Options
from quorate_command.tables.stream import JsonStream

ETCD = {"header": {"revision": 3}, "kvs": [
    {"key": "YQ==", "version": 1, "value": "cmVk"}, {"key": "/w==", "version": 1}], "count": 2,
    "number": 12345}
ITEM = {"id": {"S": "a"}, "at": {"N": "7"}}


def find(text: str, options: Options) -> str:
    return find_format(JsonStream(io.TextIOWrapper(io.BytesIO(text.encode())), "file"), options)


def read(*documents, text=None, **options):
    text = text or "\n".join(map(json.dumps, documents))
    export = Export(io.BytesIO(text.encode()), "file", Options(**options),
                    find(text, Options(**options)))
    export.check()
    return {key_of(item): body_of(item) for item in export.items()}


class Exports(unittest.TestCase):
    def refused(self, said, *documents, **options):
        self.assertRaisesRegex(Failure, f"(?s){said}.*What to do", read, *documents, **options)

    def test_blocks_may_end_anywhere_but_the_file_may_not(self):
        for text in json.dumps(ETCD), json.dumps(ETCD, indent=1, sort_keys=True):
            for size in range(1, len(text)):
                with mock.patch("quorate_command.tables.stream.BLOCK", size):
                    self.assertEqual(read(text=text), {b"a": b"red", b"\xff": b""})
            for end in range(text.index(":") + 1, len(text)):
                self.refused("truncated", text=text[:end])

    def test_consul(self):
        self.assertEqual(read([{"key": "a/", "flags": 0, "value": ""}],
                              [{"LockIndex": 0, "Key": "b", "Flags": 0, "Value": None}]),
                         {b"a/": b"", b"b": b""})
        self.refused("only look like base64", [{"key": "colour", "value": "blue"}])

    def test_what_has_no_place_is_dropped_only_if_asked(self) -> None:
        for name, export in (
                ("lease", {"kvs": [{"key": "YQ==", "value": "YQ==", "lease": 7}]}),
                ("flags", [{"key": "a", "flags": 4, "value": "YQ=="}]),
                ("session", [{"Key": "a", "Flags": 0, "Value": "YQ==", "Session": "s"}])):
            with self.assertRaisesRegex(Failure, f"(?s)record 1: a has .*{name}.*--values-only"):
                read(export)
            self.assertEqual(read(export, values_only=True), {b"a": b"a"})

    def test_documents_may_have_any_members(self) -> None:
        members: Any
        for members in ({"Item": "Tea"}, {"Items": [{"Sku": "a-1"}]}, {"Count": 4}, {"Item": ITEM},
                        {"Metadata": {}}, {"kvs": 1}, {"key": "k", "changes": [{"op": "add"}]}):
            document = {**members, "id": "d"}
            for shape in document, [document]:
                self.assertEqual(read(shape, key_columns=["id"]),
                                 {b"d": json.dumps(document).encode()})
        self.assertEqual(list(read({"id": {"$numberLong": "7"}}, key_columns=["id"])), [b"7"])

    def test_an_option_decides_the_format(self) -> None:
        write, keyed = {"by": 5, "op": "add", "key": "a"}, Options(key_columns=["key"])
        for text in json.dumps([write]), json.dumps([write], indent=2), json.dumps(write, indent=2):
            self.assertFalse(has_lines(text, Options()))
            self.assertEqual(find(text, Options()), BATCH)
            self.assertRaisesRegex(Misuse, "--documents", find, text, keyed)
            self.assertEqual(find(text, keyed._replace(are_documents=True)), PLAIN)
        self.assertTrue(has_lines('{"count":1,"op":"put"}', Options()))
        self.assertEqual(read([{"op": "put", "key": "a", "value": "YQ=="}], is_consul=True),
                         {b"a": b"a"})
        self.assertRaisesRegex(Failure, "--documents", read, {"Item": "a"}, key_columns=["Item"])
        self.assertIn(b"a", read({"Item": "a"}, key_columns=["Item"], are_documents=True))

    def test_sort_keys_keep_their_order(self) -> None:
        def keys(*numbers: str, key_digits: Optional[int] = None) -> list[bytes]:
            return list(read({"Items": [{"id": {"N": "1"}, "at": {"N": one}} for one in numbers]},
                             key_columns=["id", "at"], key_digits=key_digits))
        self.assertEqual(keys("10", "99"), [b"1/10", b"1/99"])
        self.assertEqual(keys("9", "10", key_digits=3), [b"1/009", b"1/010"])
        self.assertEqual(keys("9", "-1.5", key_digits=0), [b"1/9", b"1/-1.5"])
        for numbers, digits in ("9 10", None), ("-1", None), ("1.5", 9), ("100", 2):
            with self.assertRaisesRegex(Failure, "(?s)out of order.*--key-digits"):
                keys(*numbers.split(), key_digits=digits)

    def test_a_long_document_is_told_from_a_malformed_one(self) -> None:
        with mock.patch("quorate_command.tables.stream.BLOCK", 50), \
                mock.patch("quorate_command.tables.exports.VALUE_MAX", 500):
            for rest in [[]] * 500, "x" * 900:
                self.refused("longer than", {"id": "a", "rest": rest}, key_columns=["id"])
            self.refused("malformed", text='{"id":"a",x' + " " * 900, key_columns=["id"])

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
