"""A relay before a proxy that lets a test act between any two steps of a command."""
import contextlib
import socket
import socketserver
import threading
import unittest
from typing import Any, Callable


class StepRelay(socketserver.ThreadingTCPServer):
    """`before` gets each piece that a client sends, one at a time, before the proxy does. The relay
    reads nothing, so it also carries TLS."""

    daemon_threads, request_queue_size = True, 128

    def __init__(self, test: unittest.TestCase, proxy_port: int) -> None:
        super().__init__(("127.0.0.1", 0), socketserver.BaseRequestHandler)
        self._proxy_port, self.http_port = proxy_port, self.server_address[1]
        self._lock = threading.Lock()
        self.before: Callable[[bytes], object] = lambda _: None
        threading.Thread(target=self.serve_forever, args=[0.05], daemon=True).start()
        test.addCleanup(self.server_close)
        test.addCleanup(self.shutdown)

    def _carry(self, source: socket.socket, sink: socket.socket, is_request: bool) -> None:
        with contextlib.suppress(OSError):
            sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while data := source.recv(1 << 20):
                if is_request:
                    with self._lock:
                        self.before(data)
                sink.sendall(data)
            sink.shutdown(socket.SHUT_WR)

    def finish_request(self, request: Any, _: Any) -> None:
        with socket.create_connection(("127.0.0.1", self._proxy_port)) as proxy:
            threading.Thread(target=self._carry, args=(proxy, request, False), daemon=True).start()
            self._carry(request, proxy, True)
