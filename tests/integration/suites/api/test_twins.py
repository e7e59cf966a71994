#!/usr/bin/env python3
# labels: integration
"""Twins are names with the same hash, which anybody can compute. Nothing may confuse them
(api/protocol/hashes.md)."""
import base64
import ctypes
import hashlib
import json
import struct
import unittest

from client import new_key
from cluster import wait_until
from traffic.batches import BatchTest
from traffic.sessions import Session

XXHASH = ctypes.CDLL("libxxhash.so.0")
XXHASH.XXH64.restype = XXHASH.XXH3_64bits_withSeed.restype = ctypes.c_uint64
# These are the first and the third word of XXH3's public table of constants.
WORDS = 0xbe4ba423396cfeb8, 0xdb979083e96dd4de
DEFAULT, BANK, SOCIAL = 1, 2, 3
# The audit's seed without a secret, and what it adds for each namespace.
AUDIT_SEED, NAMESPACE_STEP = 0x6175646974, 0x9e3779b97f4a7c15


def hash_of(name, seed, function=XXHASH.XXH3_64bits_withSeed):
    return function(name, ctypes.c_size_t(len(name)), ctypes.c_uint64(seed))


class Hash128(ctypes.Structure):
    _fields_ = [("low", ctypes.c_uint64), ("high", ctypes.c_uint64)]


def hash_128(data):
    XXHASH.XXH3_128bits.restype = Hash128
    found = XXHASH.XXH3_128bits(data, ctypes.c_size_t(len(data)))
    return f"{found.high:016x}{found.low:016x}"


def twins(count, seed, tail=b""):
    """XXH3 multiplies the first two words of these names, and the first one cancels out."""
    names = [struct.pack("<QQ16s", WORDS[0] + seed, number, tail) for number in range(count)]
    assert len({hash_of(name, seed) for name in names}) == 1
    return names


def storage_twins(count):
    """Nodes put six bytes before a key. These keys are twins after any six bytes."""
    names = [struct.pack("<10xQQ", WORDS[1], number) for number in range(count)]
    assert len({hash_of(b"prefix" + name, 0) for name in names}) == 1
    return names


class Twins(BatchTest):
    def binary_line(self, op, name, **members):
        line = self.line(op, **members)
        del line["key"]
        return {**line, "key-base64": base64.b64encode(name).decode()}

    def assert_no_alarm(self):
        self.assertEqual(self.cluster.proxies[0].metric("quo_audit_violations_total"), 0)

    def test_a_batch_stores_and_deletes_every_key(self):
        pair = b"settchbgdAQQh6UsV", b"settings-of-alice"
        self.assertEqual(*(hash_of(b"social/" + name, 0, XXHASH.XXH64) for name in pair))
        for twin, key in pair, twins(2, SOCIAL), twins(2, 0), storage_twins(2):
            for op, members, status in ("put", {"value": "v"}, 200), ("delete", {}, 404):
                _, summary = self.lines(*(self.binary_line(op, name, ns="social", **members)
                                          for name in (twin, key, twin)))
                self.assertEqual(summary["failed"], 0)
                self.assertEqual([self.client.get(name, "level=all", "social").status
                                  for name in (twin, key)], [status, status], key)

    def test_each_twin_remembers_its_own_idempotency_keys(self):
        names, keys = twins(2, BANK), [f"key-{number}" for number in range(80)]
        for _ in range(2):
            for name in names:
                answers, _ = self.lines(*(
                    self.binary_line("add", name, ns="bank", by=1, idempotency_key=key)
                    for key in keys))
                self.assertEqual(sorted(one["document"]["value"] for one in answers),
                                 list(range(1, len(keys) + 1)))
        self.assertEqual([self.client.get(name, namespace="bank").body for name in names],
                         [b"80", b"80"])

    def test_a_session_never_reads_less_than_it_wrote(self):
        key, twin = twins(2, DEFAULT, b"session")
        session, other = Session([self.client]), Session([self.client])
        for name in key, twin:
            self.client.put(name, b"old", "level=all")
            self.assertEqual(session.put(name, b"new", namespace="default").status, 204)
        self.assertEqual(session.get(twin, namespace="default").body, b"new")
        self.assertEqual(session.get(key, namespace="default").slug, "session-unsatisfied")
        self.assertEqual(session.get(key, "level=strong", "default").body, b"new")
        self.assertEqual(other.get(key, namespace="default").body, b"new")
        self.assert_no_alarm()

    def test_the_etag_of_a_set_depends_on_the_sha256_of_its_elements(self):
        """Writers choose the elements, so these must not reach XXH3 as they are."""
        path = f"/v1/sets/social/{self.prefix}"
        tags = []
        for tail in "aaaaaaaa", "bbbbbbbb":
            body = json.dumps({"elements": [f"element-{tail}"]})
            self.client.request("POST", f"{path}:add?level=all", body)
            tags.append(self.client.request("GET", path).headers["ETag"])
            self.client.request("POST", f"{path}:remove?level=all", body)
            page = struct.pack(">H", 16) + f"element-{tail}".encode()
            self.assertEqual(tags[-1], f'"{hash_128(bytes(1) + hashlib.sha256(page).digest())}"')
        self.assertNotEqual(*tags)

    def test_twins_raise_no_alarm(self):
        key, twin = next(pair for pair in (twins(2, AUDIT_SEED, b"%d" % n) for n in range(10_000))
                         if (hash_of(pair[0], AUDIT_SEED) + DEFAULT * NAMESPACE_STEP) % 64 == 0)
        for name in key, twin:
            self.client.put(name, name)
        self.assertEqual(self.client.get(key).body, key)
        self.assert_no_alarm()

    def test_repair_finds_twins_that_were_written_together(self):
        """Writes of consensus leave no hints, so only the hash trees can show what is missing."""
        names, absent = storage_twins(64), self.cluster.nodes[2]
        absent.kill()
        for at in range(0, len(names), 16):
            answer = self.client.request("POST", "/v1/batch?atomic=1", "\n".join(
                json.dumps(without_timeout(self.binary_line("put", name, ns="bank", value="v")))
                for name in names[at:at + 16]),
                {"Content-Type": "application/x-ndjson", **new_key()})
            self.assertEqual(answer.status, 200, answer)
        absent.start()
        wait_until(self.cluster.owes_nothing, 120, "all replicas are equal")
        with self.cluster.paused(self.cluster.nodes[:2]):
            self.assertEqual({self.client.get(name, "level=eventual", "bank").body
                              for name in names}, {b"v"})


def without_timeout(line):
    return {name: value for name, value in line.items() if name != "timeout"}


if __name__ == "__main__":
    unittest.main()
