#!/usr/bin/env python3
# labels: integration sanitized
"""Some HTTP/2 clients look for an answer only after they have sent the whole body. So a refused
body gets its window too, but a flood of them has to wait. test_other_clients.py has real ones."""
import json
import time
import unittest
from typing import Any, Iterator

import beat
import http2
from security.refusals import SIZE, RefusingTest, Upload

WINDOW_UPDATE, FRAME, MIB = 8, 16000, 1024 * 1024
FIRST_WINDOW = 128 * 1024
NOWHERE = Upload("/v1/kv/nowhere/k")
Frame = tuple[int, int, int, bytes]


class Link:
    def __init__(self, test: Any) -> None:
        self.socket = test.enterContext(http2.connect(test.proxy.http_port, 30))
        self.frames: Iterator[Frame] = http2.frames(self.socket)
        self.seen: list[Frame] = []

    def announce(self, stream: int, upload: Upload, size: int | None) -> None:
        fields = upload.fields() | ({"content-length": str(size)} if size else {})
        self.socket.sendall(
            http2.headers(stream, upload.method, upload.target, http2.END_HEADERS, fields.items()))

    def send(self, stream: int, size: int, flags: int = 0) -> None:
        self.socket.sendall(http2.frame(http2.DATA, 0, stream, bytes(FRAME)) * (size // FRAME)
                            + http2.frame(http2.DATA, flags, stream, bytes(size % FRAME)))

    def wait_for(self, kind: int, stream: int) -> bytes:
        """Returns the payload of such a frame. No stream may be reset before it."""
        while not (found := [one for one in self.seen if one[::2] == (kind, stream)]):
            self.seen.append(next(self.frames))
            assert kind == http2.RST_STREAM or self.seen[-1][0] != http2.RST_STREAM, self.seen
        return found[0][3]

    def catch_up(self, stream: int) -> None:
        """Reads all that the proxy has sent so far, and shows that the connection still works."""
        self.socket.sendall(http2.headers(stream, "GET", "/livez"))
        self.wait_for(http2.HEADERS, stream)


class RefusedUploads(RefusingTest):
    settings = "loops = 1; request_timeout = 7;"

    def test_each_refusal_lets_the_client_finish(self) -> None:
        for slug, upload in self.refusals():
            for size in SIZE, None:
                with self.subTest(slug, size=size):
                    link = Link(self)
                    link.announce(1, upload, size)
                    link.send(1, FIRST_WINDOW)
                    self.assertGreater(int.from_bytes(link.wait_for(WINDOW_UPDATE, 1), "big"), SIZE)
                    link.send(1, SIZE - FIRST_WINDOW, http2.END_STREAM)
                    problem = json.loads(link.wait_for(http2.DATA, 1))
                    self.assertEqual(problem["type"], f"/problems/{slug}")
                    link.catch_up(3)

    def test_a_flood_waits_for_its_windows_and_other_connections_do_not(self) -> None:
        flood, other, streams = Link(self), Link(self), range(1, 17, 2)
        with beat.standing():
            for stream in streams:
                flood.announce(stream, NOWHERE, 16 * MIB)
                flood.wait_for(http2.DATA, stream)
            flood.catch_up(99)
            self.assertIn(sum(one[0] == WINDOW_UPDATE for one in flood.seen if one[2]), range(1, 6))
            other.announce(1, NOWHERE, SIZE)
            other.wait_for(WINDOW_UPDATE, 1)
        for stream in streams:
            flood.wait_for(WINDOW_UPDATE, stream)

    def test_a_slow_client_may_send_until_the_request_timeout(self) -> None:
        link, began = Link(self), time.monotonic()
        link.announce(1, NOWHERE, SIZE)
        link.wait_for(WINDOW_UPDATE, 1)
        for stream in range(3, 200, 2):
            time.sleep(0.25)
            link.send(1, 1)
            link.socket.sendall(http2.headers(stream, "GET", "/livez"))
            frame = next(one for one in link.frames if one[0] in (http2.RST_STREAM, http2.HEADERS))
            if frame[0] == http2.RST_STREAM:
                break
        self.assertEqual(frame, (http2.RST_STREAM, 0, 1, bytes(4)))
        self.assertGreater(time.monotonic() - began, 7)

    def test_a_silent_client_is_told_to_stop(self) -> None:
        link = Link(self)
        link.announce(1, NOWHERE, SIZE)
        self.assertEqual(link.wait_for(http2.RST_STREAM, 1), bytes(4))


if __name__ == "__main__":
    unittest.main()
