#!/usr/bin/env python3
# labels: integration plain
"""The client libraries leave a silent proxy early, but only if a repetition is harmless, and they
stay with one that is merely slow."""
import contextlib
import http.server
import json
import threading
import unittest

import javascript
from cluster import wait_until
from javascript import quorate

NAMESPACES = json.dumps({"namespaces": [
    {"name": kind, "kind": kind, "n": 3, "rs": 2, "ws": 2, "read": "quorum", "write": "quorum"}
    for kind in ("cas", "lww")]}).encode()


class Handler(http.server.BaseHTTPRequestHandler):
    """Plays the proxies /a and /b. The one that gets the first request for data holds it."""

    def serve(self):
        test, (_, proxy, path) = self.server.test, self.path.split("/", 2)
        # A client begins by joining a session and learning the namespaces.
        if path.startswith("v1/namespaces") or "level=session" in path:
            return self.answer(200, NAMESPACES)
        if path == "livez" and not test.first:
            return self.answer(503, b"")
        test.first = test.first or proxy
        is_first, is_probe = proxy == test.first, path == "livez"
        test.seen.append(("first" if is_first else "other", "probe" if is_probe else "request"))
        if not is_probe:
            test.keys.append(self.headers["Idempotency-Key"])
        if is_first and test.is_silent:
            return test.has_ended.wait()
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        if is_probe:
            # On a busy machine a probe can be late, which must not move the slow request.
            return self.answer(200 if is_first or test.is_silent else 503, b"live")
        if is_first:
            wait_until(lambda: test.seen[-3:] == 3 * [("first", "probe")], 30, "probes suffice")
        return self.answer(200, b'{"status":204}\n{"summary":{}}\n')

    def answer(self, status, body):
        with contextlib.suppress(OSError):
            self.wfile.write(b'HTTP/1.1 %d -\r\nConnection: close\r\nRequest-Id: 1\r\nETag: "1"\r\n'
                             b"Content-Length: %d\r\n\r\n%s" % (status, len(body), body))

    do_GET = do_PUT = do_POST = serve


class Python(unittest.TestCase):
    def make(self, urls):
        return quorate.Quorate(urls, timeout=600)

    def setUp(self):
        self.first, self.seen, self.keys, self.is_silent = None, [], [], True
        self.has_ended = threading.Event()
        server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        server.test = self
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        for step in (server.server_close, server.shutdown, self.has_ended.set):
            self.addCleanup(step)
        self.url = f"http://127.0.0.1:{server.server_port}"
        self.client = self.make([f"{self.url}/a", f"{self.url}/b"])

    def assert_left_early(self):
        """An attempt that ends by its timeout would have outlasted a dozen probes."""
        self.assertEqual([who for who, what in self.seen if what == "request"], ["first", "other"])
        self.assertIn(self.seen.count(("first", "probe")), range(1, 8))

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

    def test_a_write_without_a_key_waits(self):
        with contextlib.suppress(quorate.QuorateError):
            self.client.put("lww", "k", "x", timeout=4)
        self.assertFalse(any(self.keys))
        # Leaving early takes a probe of each proxy.
        self.assertFalse({("first", "probe"), ("other", "probe")} <= set(self.seen), self.seen)

    def test_a_slow_request_is_sent_once(self):
        self.is_silent = False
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


if __name__ == "__main__":
    unittest.main()
