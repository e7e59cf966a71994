#!/usr/bin/env python3
# labels: integration sanitized
"""No HTTP/2 client stops a proxy, and one that keeps the rules gets all of its answers. Besides
random conversations, these cases try what h2o has fixed since release 2.2."""
import json
import struct
import unittest

from chance import drawn
from client import target
from cluster import ANSWER_SECONDS, BUSY_DISK, wait_until
from http2 import DATA, END_HEADERS, END_STREAM, HEADERS, text
from security.certificates import TlsTest
from traffic.conversation import (CONTINUATION, DEFAULT_WINDOW, FIRST_WINDOW, FRAME_SIZE, PRIORITY,
                                  TABLE_SIZE, WINDOW_MAX, Conversation, Stream, header_block)

SIZES = 0, 1, 1000, 16384, DEFAULT_WINDOW, 200_000
BUFFERS = 4096, 6000, 8192, 32768  # These decide which of the proxy's writes has to wait.
CONVERSATIONS, STEPS = 30, 60
PRIORITY_UPDATE = 0x10
PROTOCOL_ERROR = 0x1


def value_of(size):
    return (b"0123456789" * (size // 10 + 1))[:size]


def path_of(size):
    return target("default", f"size-{size}")


class Talker:
    """Takes random steps that the protocol allows, and knows the right answer to each request."""

    def __init__(self, conversation, chance):
        self.talk, self.chance, self.checks = conversation, chance, []

    def some_stream(self):
        streams = [one for one in self.talk.streams.values() if one.is_open]
        return self.chance.choice(streams) if streams else None

    def get(self):
        size, method = self.chance.choice(SIZES), self.chance.choice(5 * ["GET"] + ["HEAD"])
        stream = self.talk.request(method, path_of(size), cut=self.chance.choice([None, 0, 17]))
        body = value_of(size) if method == "GET" else b""
        self.checks.append((stream, lambda: (stream.status, stream.body) == (200, body)))

    def put(self):
        size = self.chance.choice(SIZES)
        stream = self.talk.request("PUT", path_of(size), has_body=True)
        self.talk.send_body(stream, value_of(size), self.chance.choice([0, 200]),
                            self.chance.choice([None, [], [("host", "other")]]))
        self.checks.append((stream, lambda: stream.status == 204))

    def batch(self):
        """Its answer is sent in pieces."""
        sizes = self.chance.choices(SIZES, k=4)
        stream = self.talk.request("POST", "/v1/batch", ("content-type", "application/x-ndjson"),
                                   has_body=True)
        self.talk.send_body(stream, "\n".join(
            json.dumps({"op": "get", "ns": "default", "key": f"size-{size}"})
            for size in sizes).encode())
        self.checks.append((stream, lambda: list(map(value_of, sizes)) == [
            json.loads(line)["value"].encode() for line in stream.body.splitlines()[:-1]]))

    def grant(self):
        self.talk.grant(self.some_stream(), self.chance.choice(SIZES[1:]))

    def cancel(self):
        if stream := self.some_stream():
            self.talk.cancel(stream)

    def set(self):
        self.talk.set(*((name, self.chance.choice(values)) for name, values in self.chance.choices(
            [(FIRST_WINDOW, SIZES), (TABLE_SIZE, [0, 100, 4096, 65536]),
             (FRAME_SIZE, [16384, 2**24 - 1]), (0x9, [0])], [6, 1, 1, 1], k=2)))

    def prioritise(self):
        stream, parent = self.some_stream(), self.chance.choice([0, *self.talk.streams])
        if stream and stream.number != parent:
            self.talk.send(PRIORITY, 0, stream.number, struct.pack(
                ">IB", parent | self.chance.choice([0, 1 << 31]), self.chance.randrange(256)))

    def extend(self):
        self.talk.send(PRIORITY_UPDATE, 0, 0, b"\0\0\0\1u=1")

    def step(self):
        self.chance.choices([self.get, self.put, self.batch, self.grant, self.cancel, self.set,
                             self.prioritise, self.extend, self.talk.ping],
                            [20, 3, 2, 15, 3, 8, 4, 1, 1])[0]()


class Plain(TlsTest):
    is_secure = False

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        client = cls.cluster.client()
        for size in SIZES:
            assert client.put(f"size-{size}", value_of(size), "level=all").status == 204

    def converse(self, **options):
        context = self.certificates.context(["h2"]) if self.is_secure else None
        return Conversation(self.port if context else self.proxy.http_port,
                            ANSWER_SECONDS * BUSY_DISK, context, **options)

    def tearDown(self):
        self.assertEqual(self.proxy.get("/livez")[0], 200)
        self.assertEqual([line for line in self.proxy.log().splitlines() if "event=" not in line],
                         [])

    def wait_for_answers(self):
        """The request for the metrics is itself waiting."""
        wait_until(lambda: self.proxy.metric("quo_http_requests_waiting") == 1, 30, "all answers")

    def assert_whole(self, stream, size):
        self.assertEqual((stream.status, stream.error, stream.body), (200, None, value_of(size)))

    def test_random_conversations(self):
        for number in range(CONVERSATIONS):
            chance = drawn(f"conversation {self.is_secure} {number}")
            with self.converse(buffer=chance.choice([4096, 32768, 1 << 20])) as talk:
                talker = Talker(talk, chance)
                talk.grant(None, chance.choice([1, 1 << 24]))
                for _ in range(STEPS):
                    talker.step()
                    # A request elsewhere takes about as long as the proxy needs for this step.
                    self.assertEqual(self.client.get("size-1").body, b"0")
                if chance.random() < 0.2:
                    continue  # This client hangs up without reading.
                talk.finish()
            for stream, is_right in talker.checks:
                self.assertTrue(stream.was_cancelled or (stream.error is None and is_right()),
                                (number, stream.number, stream.error, stream.fields))

    def read_slowly(self, talk):
        """Returns streams whose answers use up their windows, and wait to be written."""
        talk.grant(None, 1 << 24)
        streams = []
        for _ in range(6):
            streams.append(talk.request("GET", path_of(DEFAULT_WINDOW)))
            self.client.get("size-1")
            self.wait_for_answers()
        return streams

    def test_a_window_opens_while_the_last_bytes_of_its_stream_wait(self):
        def by_frames(talk, streams):
            for stream in streams:
                talk.grant(stream, WINDOW_MAX - DEFAULT_WINDOW)

        def by_setting(talk, _):
            talk.set((FIRST_WINDOW, DEFAULT_WINDOW + 1))

        def by_two_settings(talk, _):
            talk.set((FIRST_WINDOW, 0))
            talk.set((FIRST_WINDOW, 2 * DEFAULT_WINDOW))

        for opens in by_frames, by_setting, by_two_settings:
            for buffer in BUFFERS:
                with self.subTest(opens.__name__), self.converse(buffer=buffer) as talk:
                    streams = self.read_slowly(talk)
                    opens(talk, streams)
                    self.client.get("size-1")
                    talk.read_until(lambda: not any(one.is_open for one in streams))
                    for stream in streams:
                        self.assert_whole(stream, DEFAULT_WINDOW)

    def test_a_cancelled_stream_is_given_a_window(self):
        for buffer in BUFFERS:
            with self.converse(buffer=buffer) as talk:
                for stream in self.read_slowly(talk):
                    talk.cancel(stream)
                    talk.grant(stream, 1)
                self.client.get("size-1")
                talk.ping()
                self.assertIsNone(talk.goodbye)

    def test_a_window_turns_negative_while_its_stream_waits_for_the_connection(self):
        with self.converse() as talk:
            talk.set((FIRST_WINDOW, 1 << 20))
            stream = talk.request("GET", path_of(200_000))
            talk.read_until(lambda: talk.window == 0)
            talk.set((FIRST_WINDOW, 0))
            talk.grant(stream, 1 << 20)
            talk.finish()
            self.assert_whole(stream, 200_000)

    def test_the_header_table_shrinks_while_a_request_waits(self):
        for sizes in [0], [100], [0, 4096]:
            with self.subTest(sizes), self.converse() as talk:
                tag = self.client.put(self.prefix, b"old").headers["ETag"]
                talk.request("GET", path_of(1))
                talk.finish()
                waiting = talk.request("GET", self.target(self.prefix, "wait=1m"),
                                       ("if-none-match", tag))
                talk.set(*((TABLE_SIZE, size) for size in sizes))
                talk.ping()
                self.client.put(self.prefix, b"new")
                talk.read_until(lambda: waiting.has_ended)
                later = talk.request("GET", path_of(1))
                talk.read_until(lambda: later.has_ended)
                self.assertEqual((waiting.body, later.body), (b"new", b"0"))

    def test_an_early_refusal_respects_the_header_table(self):
        with self.converse() as talk:
            talk.set((TABLE_SIZE, 0))
            stream = talk.request("PUT", self.target(self.prefix),
                                  ("content-length", str(1 << 30)), has_body=True)
            talk.read_until(lambda: stream.has_ended)
            self.assertEqual(stream.status, 413)

    def test_a_refusal_by_h2o_respects_the_header_table(self):
        with self.converse() as talk:
            talk.set((TABLE_SIZE, 0))
            stream = talk.request("GET", path_of(1), ("a name", "with a space"))
            talk.read_until(lambda: stream.has_ended)
            self.assertEqual(stream.status, 400)

    def test_frames_of_later_extensions_are_ignored(self):
        with self.converse() as talk:
            for _ in range(100):
                talk.send(PRIORITY_UPDATE, 0, 0, b"\0\0\0\1u=1")
            stream = talk.request("GET", path_of(1))
            talk.finish()
            self.assert_whole(stream, 1)

    def test_an_upload_that_expects_100_continue_gets_it_once(self):
        expect = ("expect", "100-Continue")
        for size, table_size in (1, 4096), (200_000, 4096), (1, 0), (None, 4096):
            with self.subTest(size=size, table_size=table_size), self.converse() as talk:
                talk.set((TABLE_SIZE, table_size))
                length = [("content-length", str(size))] if size else []
                stream = talk.request("PUT", self.target(self.prefix), expect, *length,
                                      has_body=True)
                talk.read_until(lambda: stream.continues)
                talk.ping()
                talk.send_body(stream, value_of(size or 1))
                talk.finish()
                self.assertEqual((stream.continues, stream.status), (1, 204))
        with self.converse() as talk:
            stream = talk.request("PUT", self.target(self.prefix), expect,
                                  ("content-length", str(1 << 30)), has_body=True)
            talk.read_until(lambda: stream.has_ended)
            self.assertEqual((stream.continues, stream.status), (0, 413))

    def test_trailers_are_ignored(self):
        condition = ("if-none-match", "*")
        self.client.put(self.prefix, b"old")
        for headers, trailers, status in ([condition], [("x", "y")], 412), ([], [condition], 204):
            with self.converse() as talk:
                stream = talk.request("PUT", self.target(self.prefix), *headers, has_body=True)
                talk.send_body(stream, b"new", trailers=trailers)
                talk.finish()
                self.assertEqual(stream.status, status)

    def test_a_bad_value_from_the_header_table_is_not_stored(self):
        """The library objects to such a value only when it enters the table."""
        head = header_block([(":method", "PUT"), (":scheme", "http"), (":authority", "test"),
                             (":path", self.target(self.prefix))])
        with self.converse() as talk:
            for field in b"\x40" + text("content-type") + text("a/b\r\nx: y"), b"\xbe":
                number = 2 * len(talk.streams) + 1
                stream = talk.streams[number] = Stream(number, DEFAULT_WINDOW, DEFAULT_WINDOW)
                talk.send(HEADERS, END_HEADERS | END_STREAM, number, head + field)
                talk.read_until(lambda: not stream.is_open)
                self.assertEqual(stream.status, 400)

    def test_a_continuation_on_another_stream_ends_no_upload(self):
        with self.converse() as talk:
            stream = talk.request("PUT", self.target(self.prefix), has_body=True)
            talk.send(DATA, 0, stream.number, b"half")
            talk.send(HEADERS, END_STREAM, stream.number + 2)
            talk.send(CONTINUATION, END_HEADERS, stream.number)
            talk.read_until(lambda: talk.goodbye or not stream.is_open)
            self.assertEqual(talk.goodbye, struct.pack(">I", PROTOCOL_ERROR))
        self.assertEqual(self.client.get(self.prefix).status, 404)

    def test_a_setting_that_overflows_a_window_stops_nobody(self):
        with self.converse() as talk:
            stream = talk.request("PUT", self.target(self.prefix), has_body=True)
            talk.grant(stream, WINDOW_MAX - DEFAULT_WINDOW)
            talk.set((FIRST_WINDOW, DEFAULT_WINDOW + 1))
            talk.send_body(stream, b"whole")
            talk.read_until(lambda: not stream.is_open)
        self.assertEqual(self.client.get(self.prefix).body, b"whole")

    def test_a_cache_digest_is_not_decoded(self):
        with self.converse() as talk:
            stream = talk.request("GET", path_of(1), ("cache-digest", "AeLA"))
            talk.read_until(lambda: talk.goodbye or not stream.is_open)
            self.assertEqual(talk.goodbye, struct.pack(">I", PROTOCOL_ERROR))

    def test_odd_requests_stop_nobody(self):
        get = [(":method", "GET"), (":scheme", "http")]
        for fields in ([*get, (":path", "")], [*get, (":path", "/livez")],
                       [*get, (":path", "/livez"), ("host", "test")],
                       [*get, (":path", "/livez"), ("", "no name")],
                       [*get, (":path", "/livez"), ("x", " line\nfeed")],
                       [(":method", "CONNECT"), (":authority", "test")]):
            for has_body in False, True:
                with self.subTest(fields), self.converse() as talk:
                    stream = talk.begin([*fields, ("content-length", "1")][:9 if has_body else -1],
                                        has_body)
                    if has_body:
                        talk.send(DATA, END_STREAM, stream.number, b"more than announced")
                    talk.read_until(lambda: not stream.is_open or talk.goodbye)

    def test_priorities_of_streams_that_are_idle_or_closed(self):
        with self.converse() as talk:
            talk.request("GET", path_of(1))
            talk.finish()
            for number, parent in (7, 0), (9, 7), (7, 9), (1, 9), (9, 1), (7, 0), (9, 7):
                talk.send(PRIORITY, 0, number, struct.pack(">IB", 1 << 31 | parent, 0))
            streams = [talk.request("GET", path_of(1000)) for _ in range(5)]
            talk.read_until(lambda: not any(one.is_open for one in streams))
            for stream in streams:
                self.assert_whole(stream, 1000)

    def test_the_reserved_bit_of_a_stream_is_ignored(self):
        with self.converse() as talk:
            stream = talk.request("PUT", self.target(self.prefix), has_body=True)
            talk.send(DATA, 0, 1 << 31 | stream.number, b"whole")
            talk.send(HEADERS, END_STREAM | END_HEADERS, 1 << 31 | stream.number)
            talk.finish()
            self.assertEqual((stream.status, self.client.get(self.prefix).body), (204, b"whole"))


class Secure(Plain):
    is_secure = True


if __name__ == "__main__":
    unittest.main()
