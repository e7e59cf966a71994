#!/usr/bin/env python3
# labels: integration plain
"""Header fields take a byte to send over HTTP/2. A proxy with little memory outlives any number,
and gives back the memory of answers that nobody has read."""
import base64
import pathlib
import re
import resource
import struct
import unittest

import http2
from cluster import ClusterTest, wait_until

ROOM = 96 << 20
CONTINUATION, STREAMS, FRAME_MAX = 0x9, 256, 16384
PROTOCOL_ERROR = 0x1
REQUEST = b"\x82\x86\x84"  # GET http /, from the static table
NO_WINDOW = http2.frame(http2.SETTINGS, 0, 0, struct.pack(">HI", 4, 0))


def block(stream, fields, flags=0):
    first, *rest = (fields[at:at + FRAME_MAX] for at in range(0, len(fields), FRAME_MAX))
    ends = [0] * len(rest) + [http2.END_HEADERS]
    return http2.frame(http2.HEADERS, flags | ends[0], stream, first) + b"".join(
        http2.frame(CONTINUATION, end, stream, piece) for piece, end in zip(rest, ends[1:]))


class LittleMemoryTest(ClusterTest):
    options = {"nodes": 1}

    def setUp(self):
        super().setUp()
        self.proxy = self.cluster.proxies[0]
        status = pathlib.Path(f"/proc/{self.proxy.pid}/status").read_text()
        used = int(re.search(r"VmData:\s+(\d+) kB", status)[1]) << 10
        limits = used + ROOM, resource.RLIM_INFINITY
        resource.prlimit(self.proxy.pid, resource.RLIMIT_DATA, limits)

    def outlives(self, requests):
        """Returns whether the connection is still served after these."""
        with http2.connect(self.proxy.http_port, 60) as s:
            try:
                s.sendall(NO_WINDOW + b"".join(requests) + http2.frame(http2.PING, 0, 0, bytes(8)))
                is_served = any(kind == http2.PING for kind, _, _, _ in http2.frames(s))
            except ConnectionError:
                is_served = False
            self.assertEqual(self.client.put(self.prefix, b"value").status, 204)
        return is_served

    def floods(self):
        """How many connections the proxy has closed because of their header fields."""
        return self.proxy.metric('quo_http_floods_total{kind="headers"}')

    def assert_cut_off(self, requests):
        """The limit on header fields must close the connection, not some mistake in the frames."""
        before = self.floods()
        self.assertFalse(self.outlives(requests))
        self.assertEqual(self.floods(), before + 1)


class LittleMemory(LittleMemoryTest):
    def test_requests_of_nothing_but_fields(self):
        fields = REQUEST + b"\x90" * 65000
        self.assert_cut_off(block(2 * i + 1, fields) for i in range(STREAMS))
        self.assertIn("kind=headers", self.proxy.log())

    def test_cache_digests(self):
        """The field's name is what ends the connection: under another name it is harmless."""
        digest = base64.urlsafe_b64encode(b"\xf8\x3f" + b"\xff" * 2998).decode()

        def request(stream, name):
            first = b"\x40" + http2.text(name) + http2.text(digest)
            return block(stream, REQUEST + first + b"\xbe" * 300)

        self.assertTrue(self.outlives([request(1, "other-digest")]))
        with http2.connect(self.proxy.http_port, 60) as s:
            s.sendall(request(1, "cache-digest"))
            goaway = next(payload for kind, _, _, payload in http2.frames(s)
                          if kind == http2.GOAWAY)
        self.assertEqual(goaway[4:8], struct.pack(">I", PROTOCOL_ERROR))
        self.assertFalse(self.outlives(request(2 * i + 1, "cache-digest") for i in range(STREAMS)))

    def test_the_largest_blocks_and_trailers_of_clients_that_read_nothing(self):
        fields = b"\x90" * 390 + b"\x00" + http2.text("x") + http2.text("v" * 64000)
        self.assert_cut_off(
            block(2 * i + 1, REQUEST + fields) + block(2 * i + 1, fields, http2.END_STREAM)
            for i in range(STREAMS))

    def test_the_largest_requests_that_are_allowed_are_served(self):
        fields = REQUEST + (b"\x00" + http2.text("x") + http2.text("v" * 320)) * 100
        self.assertTrue(self.outlives(block(2 * i + 1, fields) for i in range(STREAMS)))


class OrderOfStreams(LittleMemoryTest):
    """It has a proxy of its own, because a proxy logs only the first of several floods."""

    def test_a_body_must_not_begin_below_a_higher_stream(self):
        """The library allows that after PRIORITY, and nobody would count the body."""
        named = [http2.frame(0x2, 0, 1, bytes(5)), http2.headers(3, "GET", "/livez")]
        self.assertTrue(self.outlives(named))
        self.assertFalse(self.outlives(
            [*named, http2.headers(1, "PUT", "/v1/kv/default/k", http2.END_HEADERS)]))


class FreedMemory(ClusterTest):
    options = {"nodes": 1, "proxy_settings": "loops = 16;"}

    def ask_for_photos_and_leave(self, visit):
        """The small writes leave records in the loop's cache, between the answers."""
        with http2.connect(self.cluster.proxies[0].http_port, 60) as s:
            frames = http2.frames(s)
            for first in range(1, 200, 20):
                for stream in range(first, first + 18, 2):
                    s.sendall(http2.headers(stream, "GET", self.target("photo", "level=eventual")))
                s.sendall(http2.headers(first + 18, "PUT", f"/v1/kv/bank/{visit}-{first}",
                                        http2.END_HEADERS)
                          + http2.frame(http2.DATA, http2.END_STREAM, first + 18, bytes(2000)))
                for _ in range(10):
                    next(one for one in frames if one[0] == http2.HEADERS)
            return self.cluster.proxies[0].memory()

    def test_no_loop_keeps_its_peak(self):
        proxy, visits = self.cluster.proxies[0], 4
        self.client.put("photo", bytes(range(250)) * 4000)
        before = proxy.memory()
        peak = max(self.ask_for_photos_and_leave(visit) for visit in range(visits))
        self.assertGreater(peak - before, 80 << 20)
        wait_until(lambda: proxy.memory() - before < visits * (32 << 20), 10, "the memory is back")


if __name__ == "__main__":
    unittest.main()
