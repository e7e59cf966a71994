#!/usr/bin/env python3
# labels: integration sanitized
"""Where one request ends and the next begins: what can be read in two ways is refused, nothing of
it takes effect, and nothing that follows it is looked at."""
import http.client
import json
import socket
import struct
import time
import unittest

import http2
from client import curl, target
from cluster import ClusterTest
from traffic.raw_http import LIVE, connect, read_answer

MIB = 1024 * 1024
CHUNKED = "Transfer-Encoding: chunked\r\n"


def answers(s):
    """(status, body) of all answers until the proxy closes."""
    found = []
    while True:
        try:
            found.append(read_answer(s))
        except ConnectionError:
            return found


class Framing(ClusterTest):
    """Every request writes `after` if it is carried out; behind it comes one that would delete."""

    def setUp(self):
        super().setUp()
        self.port = self.cluster.proxies[0].http_port
        self.client.put(self.prefix, b"before", "level=all")
        path = target("default", self.prefix)
        self.put = f"PUT {path} HTTP/1.1\r\nHost: x\r\n"
        self.smuggled = f"DELETE {path} HTTP/1.1\r\nHost: x\r\n\r\n".encode()

    def assert_refused(self, request, *words):
        with connect(self.port) as s:
            s.sendall(request + self.smuggled)
            found = answers(s)
        self.assertEqual([status for status, _ in found], [400], found)
        problem = json.loads(found[0][1])
        self.assertEqual(problem["type"], "/problems/bad-request")
        self.assertEqual(problem["outcome"], "not-applied")
        for word in words:
            self.assertIn(word, problem["detail"])
        self.assertEqual(self.client.get(self.prefix, "level=strong").body, b"before")

    def test_fields_that_contradict_each_other(self):
        five = "Content-Length: 5\r\n"
        for fields, word in ((five + "Content-Length: 40\r\n", "two Content-Length"),
                             (five * 2, "two Content-Length"),
                             ("Content-Length: 5, 5\r\n", "Content-Length"),
                             ("Content-Length: +5\r\n", "Content-Length"),
                             ("Content-Length: 0x5\r\n", "Content-Length"),
                             ("Content-Length:\r\n", "Content-Length"),
                             (five + CHUNKED, "both"), (CHUNKED + five, "both"),
                             (CHUNKED * 2, "Transfer-Encoding"),
                             ("Transfer-Encoding: gzip, chunked\r\n", "Transfer-Encoding"),
                             ("Transfer-Encoding: identity\r\n", "Transfer-Encoding"),
                             ("Host: y\r\n" + five, "two Host"),
                             ("Content-Length : 5\r\n", "white space"),
                             ("X: y\r\n Content-Length: 5\r\n", "folded"),
                             ("X: a\rb\r\n" + five, "control"),
                             ("X: a\0b\r\n" + five, "control"),
                             ("Nothing\r\n" + five, "colon"), (": x\r\n" + five, "name")):
            with self.subTest(fields):
                self.assert_refused(f"{self.put}{fields}\r\nafter".encode(), word)

    def test_lines_that_are_none(self):
        rest = "Content-Length: 5\r\n\r\nafter"
        path = target("default", self.prefix)
        for line, word in ((f"PUT {path} HTTP/1.1\r\n", "no Host"),
                           (f"PUT {path} HTTP/1.1\r\nHost: a b\r\n", "Host"),
                           (f"PUT {path} HTTP/1.1\r\nHost: a/b\r\n", "Host"),
                           (f"PUT {path} HTTP/2.0\r\nHost: x\r\n", "version"),
                           (f"PUT {path} HTTP/1.1x\r\nHost: x\r\n", "first line"),
                           (f"PUT {path}\r\nHost: x\r\n", "first line"),
                           (f"PUT {path} x HTTP/1.1\r\nHost: x\r\n", "%20"),
                           (f"PUT {path}\x01 HTTP/1.1\r\nHost: x\r\n", "control"),
                           (f"P\x01T {path} HTTP/1.1\r\nHost: x\r\n", "not HTTP")):
            with self.subTest(line):
                self.assert_refused((line + rest).encode(), word)

    def test_chunks_that_are_none(self):
        for body in (b"5xyz\r\nafter\r\n0\r\n\r\n", b"\r\nafter\r\n0\r\n\r\n", b"-5\r\nafter\r\n",
                     b"5\nafter\r\n0\r\n\r\n", b"5\r\nafter0\r\n\r\n", b"5\r\nafterx\r\n0\r\n\r\n",
                     b"0x5\r\nafter\r\n0\r\n\r\n", b"5 5\r\nafter\r\n0\r\n\r\n",
                     b"10000000000000005\r\nafter\r\n", b"5\r\nafter\r\n0\r\n\n",
                     b"5;a\nb\r\nafter\r\n0\r\n\r\n"):
            with self.subTest(body):
                self.assert_refused(f"{self.put}{CHUNKED}\r\n".encode() + body, "chunk")

    def test_bodies_in_whatever_pieces(self):
        whole = (f"{self.put}{CHUNKED}\r\n".encode() +
                 b"2;name=\"value\"\r\naf\r\n003\r\nter\r\n0\r\nTrailer: x\r\n\r\n" + LIVE)
        for size in (1, 2, 3, 7, len(whole)):
            self.client.put(self.prefix, b"before", "level=all")
            with self.subTest(size), connect(self.port) as s:
                s.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                for at in range(0, len(whole), size):
                    s.sendall(whole[at:at + size])
                self.assertEqual([read_answer(s)[0], read_answer(s)[0]], [204, 200])
                self.assertEqual(self.client.get(self.prefix, "level=strong").body, b"after")

    def test_http_2(self):
        path = target("default", self.prefix)
        for length, body in ((5, None), (5, b"four"), (3, b"four")):
            end = http2.END_HEADERS | (http2.END_STREAM if body is None else 0)
            request = http2.headers(1, "PUT", path, end, [("content-length", str(length))])
            if body:
                request += http2.frame(http2.DATA, http2.END_STREAM, 1, body)
            with self.subTest(length=length, body=body), http2.connect(self.port) as s:
                s.sendall(request + http2.headers(3, "GET", "/livez"))
                kinds = {}
                for kind, _, stream, payload in http2.frames(s):
                    kinds.setdefault(stream, []).append((kind, payload))
                    if 3 in kinds and 1 in kinds:
                        break
                self.assertEqual(kinds[1], [(http2.RST_STREAM, struct.pack(">I", 1))])
                self.assertEqual(kinds[3][0][0], http2.HEADERS)
                self.assertEqual(self.client.get(self.prefix, "level=strong").body, b"before")


class Persistence(ClusterTest):
    def connection_after(self, request):
        with connect(self.cluster.proxies[0].http_port) as s:
            s.sendall(request)
            head = b""
            while not head.endswith(b"\r\n\r\n"):
                head += s.recv(1)
            return head.lower().split(b"connection: ")[1].split(b"\r\n")[0]

    def test_only_close_closes(self):
        for version, field, expected in (
                ("1.1", "", b"keep-alive"), ("1.1", "Connection: close\r\n", b"close"),
                ("1.1", "Connection: Upgrade, HTTP2-Settings\r\nUpgrade: h2c\r\n", b"keep-alive"),
                ("1.1", "Connection: TE\r\nTE: trailers\r\n", b"keep-alive"),
                ("1.1", "Connection: TE, Close\r\n", b"close"),
                ("1.1", "Connection: close\r\nConnection: TE\r\n", b"close"),
                ("1.0", "", b"close"), ("1.0", "Connection: Keep-Alive\r\n", b"keep-alive")):
            with self.subTest(version=version, field=field):
                request = f"GET /livez HTTP/{version}\r\nHost: x\r\n{field}\r\n"
                self.assertEqual(self.connection_after(request.encode()), expected)

    def test_a_batch_to_http_1_0_ends(self):
        line = b'{"op":"get","ns":"default","key":"x"}\n'
        with connect(self.cluster.proxies[0].http_port) as s:
            s.sendall(b"POST /v1/batch HTTP/1.0\r\nConnection: keep-alive\r\n"
                      b"Content-Type: application/x-ndjson\r\nContent-Length: %d\r\n\r\n%s" %
                      (len(line), line))
            answer = b""
            while piece := s.recv(65536):
                answer += piece
        self.assertIn(b"connection: close\r\n", answer.lower())
        self.assertIn(b'"summary"', answer.splitlines()[-1])


class Uploads(ClusterTest):
    """A body that is too long is refused with an answer that arrives, whoever sends it."""

    def setUp(self):
        super().setUp()
        self.proxy = self.cluster.proxies[0]
        self.path = target("default", self.prefix)

    def connect(self):
        connection = http.client.HTTPConnection("127.0.0.1", self.proxy.http_port, timeout=30)
        self.addCleanup(connection.close)
        return connection

    def assert_413(self, status, body, size):
        self.assertEqual(status, 413)
        problem = json.loads(body)
        self.assertEqual((problem["limit"], problem["actual"]), (MIB, size))

    def test_the_answer_arrives(self):
        for size in (MIB + 1, 9 * MIB, 10 * MIB, 40 * MIB):
            with self.subTest(size):
                connection = self.connect()
                connection.request("PUT", self.path, bytes(size))
                answer = connection.getresponse()
                self.assert_413(answer.status, answer.read(), size)

    def test_curl_sends_it_once_or_never(self):
        url = f"http://127.0.0.1:{self.proxy.http_port}{self.path}"
        upload = self.cluster.folder / "upload"
        with open(upload, "wb") as file:
            file.truncate(20 * MIB)
        for options in (("--http1.1",), ("--http1.1", "-H", "Expect:"),
                        ("--http2-prior-knowledge",)):
            with self.subTest(options):
                before = self.requests()
                status, _, body = curl(*options, "-T", str(upload), url)
                self.assert_413(status, body, 20 * MIB)
                self.assertEqual(self.requests() - before, 2, "one, and the one that counts")

    def requests(self):
        return self.proxy.metric("quo_http_requests_total")

    def test_the_head_is_enough(self):
        for fields in ("", "Expect: 100-continue\r\n"):
            with self.subTest(fields), connect(self.proxy.http_port) as s:
                s.sendall(f"PUT {self.path} HTTP/1.1\r\nHost: x\r\nContent-Length: {2 * MIB}\r\n"
                          f"{fields}\r\n".encode())
                self.assert_413(*read_answer(s), 2 * MIB)

    def test_a_client_that_asks_first_is_told_to_go_on(self):
        with connect(self.proxy.http_port) as s:
            s.sendall(f"PUT {self.path} HTTP/1.1\r\nHost: x\r\nContent-Length: 5\r\n"
                      "Expect: 100-continue\r\n\r\n".encode())
            self.assertEqual(read_answer(s), (100, b""))
            s.sendall(b"value" + LIVE)
            self.assertEqual([read_answer(s)[0], read_answer(s)[0]], [204, 200])

    def test_without_a_length(self):
        def pieces():
            for _ in range(20):
                yield bytes(MIB)

        connection = self.connect()
        connection.request("PUT", self.path, pieces(), encode_chunked=True,
                           headers={"Transfer-Encoding": "chunked"})
        self.assertEqual(connection.getresponse().status, 413)

    def test_many_over_http_2_are_no_flood(self):
        """A client that takes too long after the refusal is told to stop, without an error."""
        uploads, begin = 15, time.monotonic()
        with http2.connect(self.proxy.http_port) as s:
            for stream in range(1, 2 * uploads, 2):
                s.sendall(http2.headers(stream, "PUT", self.path, http2.END_HEADERS,
                                        [("content-length", str(10 * MIB))]))
                s.sendall(http2.frame(http2.DATA, 0, stream, bytes(16384)) * 640)
                s.sendall(http2.frame(http2.DATA, http2.END_STREAM, stream))
            s.sendall(http2.headers(99, "GET", "/livez"))
            answered, stopped = set(), set()
            for kind, _, stream, payload in http2.frames(s):
                self.assertNotEqual(kind, http2.GOAWAY)
                if kind == http2.RST_STREAM and stream not in stopped:
                    self.assertEqual((payload, stream in answered), (bytes(4), True))
                    self.assertGreater(time.monotonic() - begin, 3)
                    stopped.add(stream)
                if kind == http2.HEADERS:
                    answered.add(stream)
                if stream == 99:
                    break
        self.assertEqual(len(answered), uploads + 1)


if __name__ == "__main__":
    unittest.main()
