"""Relays that make nodes distant, and count the round trips that proxies make to them in a row."""
from __future__ import annotations

import contextlib
import os
import queue
import socket
import socketserver
import struct
import threading
import time
import typing

import beat

HEAD = struct.Struct(">IxB2xQ8x")  # A frame begins with its length, type and request id (rpc.h).
REPLY = 32  # Nodes answer reads, promises and accepts with this type, but not pings.
GAUGES = 67
HELLO_REPLICA = slice(HEAD.size + 10, HEAD.size + 18)  # A proxy sends zeros here.


def _read_frames(source: socket.socket) -> typing.Iterator[bytes]:
    with contextlib.suppress(OSError), source.makefile("rb") as stream:
        while len(head := stream.read(HEAD.size)) == HEAD.size:
            yield head + stream.read(HEAD.unpack(head)[0] - HEAD.size)


class Trips:
    """A request that leaves after a reply of round trip N has arrived belongs to round trip N + 1.
    So requests that travel together count once. `count` is the highest round trip that has ended.
    """

    def __init__(self) -> None:
        self.count = 0
        self._requests: dict[tuple[object, int], int] = {}
        self._lock = threading.Lock()

    def reset(self) -> None:
        with self._lock:
            self.count = 0
            self._requests.clear()

    def note_request(self, link: object, frame: bytes) -> None:
        with self._lock:
            self._requests[link, HEAD.unpack_from(frame)[2]] = self.count + 1

    def note_reply(self, link: object, frame: bytes) -> None:
        _, kind, request = HEAD.unpack_from(frame)
        with self._lock:
            if kind == REPLY:
                self.count = max(self.count, self._requests.get((link, request), 0))


class _Link(socketserver.BaseRequestHandler):
    server: CountingRelay

    def handle(self) -> None:
        self.is_proxy = False
        self.replies: queue.SimpleQueue[tuple[bytes, float, float] | None] = queue.SimpleQueue()
        with contextlib.suppress(OSError), \
                socket.create_connection(("127.0.0.1", self.server.node_port)) as self.node:
            for end in (self.node, self.request):
                end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            for work in (self.read_replies, self.deliver_replies):
                threading.Thread(target=work, daemon=True).start()
            for number, frame in enumerate(_read_frames(self.request)):
                if number == 0:
                    self.is_proxy = not any(frame[HELLO_REPLICA])
                elif self.is_proxy:
                    self.server.trips.note_request(self, frame)
                if self.server.passes(frame):
                    self.node.sendall(frame)
            self.node.shutdown(socket.SHUT_RDWR)

    def read_replies(self) -> None:
        for frame in _read_frames(self.node):
            if self.is_proxy and HEAD.unpack_from(frame)[1] in self.server.lost_replies:
                continue
            delay = self.server.delay if self.is_proxy else 0
            self.replies.put((frame, os.times().elapsed + delay, time.monotonic() + delay))
        self.replies.put(None)

    def deliver_replies(self) -> None:
        """The proxy measures the delay by the test's clock. While that stands, only the machine's
        clock can end the delay. A reply also waits for the programs given to beat.wait_for(), so
        that it cannot overtake them on a busy machine."""
        with contextlib.suppress(OSError):
            for frame, due_by_machine, due_by_test in iter(self.replies.get, None):
                while (os.times().elapsed < due_by_machine
                       or (time.monotonic() < due_by_test and not beat.is_standing())
                       or (self.is_proxy and beat.is_any_busy())):
                    beat.sleep_meanwhile(0.005)
                self.server.trips.note_reply(self, frame)
                self.request.sendall(frame)
            self.request.shutdown(socket.SHUT_RDWR)


class CountingRelay(socketserver.ThreadingTCPServer):
    """Listens at `port` for a node that listens at `node_port`. Its replies to proxies arrive
    `delay` seconds late, or never if their type is in `lost_replies`. Other nodes are neither
    delayed nor counted."""

    allow_reuse_address = daemon_threads = True
    request_queue_size = 64

    def __init__(self, port: int, node_port: int, trips: Trips) -> None:
        super().__init__(("127.0.0.1", port), _Link)
        self.node_port, self.trips, self.delay = node_port, trips, 0.0
        self.lost_replies: tuple[int, ...] = ()
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()

    def passes(self, request: bytes) -> bool:
        """A subclass may keep requests from the node."""
        return True

    def close(self) -> None:
        self.shutdown()
        self.server_close()
