#!/usr/bin/env python3
# labels: integration plain
"""The client libraries leave a silent proxy early, but only if a repetition is harmless, and they
stay with one that is merely slow."""
import contextlib
import http.server
import json
import threading
import time
import unittest

from clients import browser, javascript
from clients.javascript import quorate
from cluster import Threads, in_threads, wait_until

NAMESPACES = json.dumps({"namespaces": [
    {"name": kind, "kind": kind, "n": 3, "rs": 2, "ws": 2, "read": "quorum", "write": "quorum"}
    for kind in ("cas", "lww")]}).encode()


class Handler(http.server.BaseHTTPRequestHandler):
    """Plays the proxies /a and /b. The one that gets the first request for data holds it."""

    def serve(self):
        test, (_, proxy, path) = self.server.test, self.path.split("/", 2)
        # A client begins by joining a session and learning the namespaces.
        if path.startswith(("v1/namespaces", "v1/sessions:begin")) or "level=session" in path:
            return self.answer(200, NAMESPACES)
        if path == "livez" and not test.first:
            return self.answer(503, b"")
        test.first = test.first or proxy
        is_first, is_probe = proxy == test.first, path == "livez"
        test.seen.append(("first" if is_first else "other", "probe" if is_probe else "request"))
        if not is_probe:
            test.keys.append(self.headers["Idempotency-Key"])
        if is_first and test.is_silent:
            test.has_ended.wait()
        with contextlib.suppress(OSError):
            self.rfile.read(int(self.headers.get("Content-Length", 0)))
        if is_probe:
            # On a busy machine a probe can be late, which must not move the slow request.
            return self.answer(200 if is_first or test.is_other_alive else 503, b"live")
        if is_first and not test.is_silent:
            test.be_slow()
        if path.startswith("v1/snapshots"):
            return self.answer(201, b'{"id":"1"}')
        return self.answer(200, b'{"status":204}\n{"summary":{}}\n')

    def answer(self, status, body):
        with contextlib.suppress(OSError):
            self.wfile.write(b'HTTP/1.1 %d -\r\nConnection: close\r\nRequest-Id: 1\r\nETag: "1"\r\n'
                             b"Access-Control-Allow-Origin: *\r\n"
                             b"Access-Control-Allow-Headers: *\r\n"
                             b"Access-Control-Expose-Headers: *\r\n"
                             b"Content-Length: %d\r\n\r\n%s" % (status, len(body), body))

    def do_OPTIONS(self):
        self.answer(200, b"")

    do_GET = do_PUT = do_POST = serve


class TwoProxies(unittest.TestCase):
    def make(self, urls):
        return quorate.Quorate(urls, timeout=600)

    def setUp(self):
        self.first, self.seen, self.keys, self.is_silent = None, [], [], True
        self.has_ended, self.is_other_alive = threading.Event(), True
        self.client = self.make([f"{self.serve()}/{name}" for name in "ab"])

    def serve(self):
        server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        server.test = self
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        for step in (server.server_close, server.shutdown, self.has_ended.set):
            self.addCleanup(step)
        return f"http://127.0.0.1:{server.server_port}"


class Python(TwoProxies):
    def be_slow(self):
        """Waits for three probes in a row that did not make the client ask the other proxy."""
        wait_until(lambda: any(self.seen[at:at + 3] == 3 * [("first", "probe")]
                               for at in range(len(self.seen))), 30, "probes suffice")

    def assert_left_early(self):
        """An attempt that ends by its timeout would have outlasted a dozen probes."""
        self.assertEqual([who for who, what in self.seen if what == "request"], ["first", "other"])
        self.assertIn(("other", "probe"), self.seen)
        self.assertLess(self.seen.count(("first", "probe")), 10)

    def test_a_read_moves_on(self):
        self.client.get("cas", "k")
        self.assert_left_early()

    def test_a_large_write_moves_on_with_its_key(self):
        self.client.put("cas", "k", 8_000_000 * "x")
        self.assert_left_early()
        self.assertIsNotNone(self.keys[0])
        self.assertEqual(*self.keys)

    def test_a_batch_of_keyed_writes_moves_on(self):
        self.client.batch([{"op": "put", "ns": "cas", "key": "k", "value": "x"}])
        self.assert_left_early()

    def assert_waits(self, call):
        """A read that begins later leaves the proxy, so the call could have left it by then."""
        with Threads(lambda _: call(), 1):
            wait_until(lambda: self.keys, 30, "the call has been sent")
            self.client.get("cas", "k")
            time.sleep(4 * quorate.limits.LOOK_SECONDS)
            self.has_ended.set()
        self.assertEqual(self.seen.count(("other", "request")), 1)
        self.assertFalse(any(self.keys))

    def test_a_write_without_a_key_waits(self):
        self.assert_waits(lambda: self.client.put("lww", "k", "x"))

    def test_no_second_snapshot_is_taken(self):
        self.assert_waits(self.client.take_snapshot)

    def test_a_slow_request_is_sent_once(self):
        self.is_silent = self.is_other_alive = False
        self.client.get("cas", "k")
        self.assertEqual(len(self.keys), 1)


@unittest.skipUnless(javascript.NODE, "node is not installed (package nodejs)")
class Node(Python):
    @classmethod
    def setUpClass(cls):
        cls.program = javascript.Node()
        cls.addClassCleanup(cls.program.close)

    def make(self, urls):
        return javascript.Client(self.program, urls, timeout=600)


@unittest.skipUnless(browser.PROGRAM, "chromium is not installed (package chromium)")
class Browser(TwoProxies):
    def make(self, urls):
        page = self.enterContext(contextlib.closing(javascript.Page()))
        return javascript.Client(page, urls, timeout=600)

    def be_slow(self):
        wait_until(lambda: len(self.keys) >= 6, 30, "all the browser's connections are in use")
        self.is_other_alive = True
        time.sleep(3)
        self.is_other_alive = False

    def test_a_probe_that_waits_for_a_connection_moves_no_request(self):
        self.is_silent = self.is_other_alive = False
        in_threads(lambda number: self.client.get("cas", f"k{number}"), 6)
        self.assertEqual(len(self.keys), 6)


if __name__ == "__main__":
    unittest.main()
