"""A server between many clients and a proxy, which holds one chosen request of each client."""
from __future__ import annotations

import collections
import contextlib
import enum
import http.client
import http.server
import re
import threading
from typing import Any

from traffic.faulty_relay import HOP_HEADERS, REFUSALS, Answer

# These requests only tell a client about the cluster, or tidy up, so they are no steps.
ASIDE = re.compile(r"GET /(livez|readyz|v1/(namespaces|cluster|sessions))|DELETE /v1/snapshots")
PAGE = "limit=4"  # A page may be short, so a few keys are enough for several.
Request = tuple[str, str, bytes, dict[str, str]]
# A step is a kind of request, such as "POST timelines:copy", and its number among those.
Step = tuple[str, int]


class Mode(enum.Enum):
    LATE = "the request arrives after the event"
    HALF = "only every second line of a batch arrives before the event"
    LOST = "the request arrives before the event, and its answer is lost"
    FAILED = "its answer is lost, and the call fails after the event"
    RESENT = "the connection breaks, and the request arrives after the call and the event"
    ABANDONED = "the call fails, and the request arrives after its repetition and the event"


class Route:
    """One client's way through the relay. `steps` counts its requests by their kind."""

    def __init__(self, relay: Relay, step: Step | None, mode: Mode) -> None:
        self.relay, self.step, self.mode = relay, step, mode
        self.steps: collections.Counter[str] = collections.Counter()
        self.held: Request | None = None
        self.is_down = False  # All requests get an outage, until the program has seen an error.
        self.ports: list[int] = []  # These replace the relay's, for a client of another cluster.
        self.arrived, self.released, self.sent = (threading.Event() for _ in range(3))
        self.url = f"http://127.0.0.1:{relay.server_port}/{len(relay.routes)}"
        relay.routes.append(self)

    def serve(self, request: Request) -> Answer | None:
        """Returns None to break the connection."""
        method, target, body, headers = request
        if self.is_down:
            return REFUSALS["outage"]
        if ASIDE.match(f"{method} {target}"):
            return self.forward(request)
        path = target.partition("?")[0]
        kind = f"{method} {re.split('[/:]', path)[2]}{''.join(re.findall(':[a-z]+$', path))}"
        with self.relay.lock:
            self.steps[kind] += 1
            is_chosen = (kind, self.steps[kind]) == self.step
        if not is_chosen:
            return self.forward(request)
        if self.mode in (Mode.LOST, Mode.FAILED):
            self.forward(request)
        if self.mode is Mode.HALF and path == "/v1/batch":
            self.forward((method, target, b"".join(body.splitlines(True)[::2]), headers))
        self.held = request
        self.arrived.set()
        self.released.wait()
        if self.mode in (Mode.LATE, Mode.HALF):
            return self.deliver()
        self.is_down = self.mode in (Mode.FAILED, Mode.ABANDONED)
        return None

    def deliver(self) -> Answer | None:
        request, self.held = self.held, None
        return self.forward(request, self.sent) if request else None

    def forward(self, request: Request, sent: threading.Event | None = None) -> Answer | None:
        method, target, body, headers = request
        for port in self.ports or self.relay.next_ports():
            with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port)) as proxy:
                try:
                    proxy.request(method, re.sub(r"limit=\d{2,}", PAGE, target), body or None,
                                  headers)
                    if sent:
                        sent.set()
                    answer = proxy.getresponse()
                    return answer.status, {name: value for name, value in answer.headers.items()
                                           if name.lower() not in HOP_HEADERS}, answer.read()
                except ConnectionRefusedError:
                    continue  # A client that knows both proxies would do the same.
                except (OSError, http.client.HTTPException):
                    break
        return None


class _Handler(http.server.BaseHTTPRequestHandler):
    protocol_version, disable_nagle_algorithm = "HTTP/1.1", True
    server: Relay

    def handle(self) -> None:
        with contextlib.suppress(OSError):
            super().handle()

    def relay(self) -> None:
        _, number, target = self.path.split("/", 2)
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        answer = self.server.routes[int(number)].serve((self.command, "/" + target, body, {
            name: value for name, value in self.headers.items()
            if name.lower() not in HOP_HEADERS}))
        self.close_connection = not answer
        if answer:
            status, headers, text = answer
            head = "".join(f"{name}: {value}\r\n" for name, value in headers.items())
            self.wfile.write(f"HTTP/1.1 {status} -\r\n{head}Content-Length: {len(text)}\r\n\r\n"
                             .encode("latin-1") + text)

    do_GET = do_PUT = do_PATCH = do_POST = do_DELETE = relay

    def log_message(self, *_: Any) -> None:
        pass


class Relay(http.server.ThreadingHTTPServer):
    """A request goes to the first of `ports` that listens. With `takes_turns`, they rotate."""

    request_queue_size, takes_turns = 1024, False

    def __init__(self, ports: list[int]) -> None:
        super().__init__(("127.0.0.1", 0), _Handler)
        self.ports, self.lock = ports, threading.Lock()
        self.routes: list[Route] = []
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()

    def next_ports(self) -> list[int]:
        with self.lock:
            if self.takes_turns:
                self.ports = self.ports[1:] + self.ports[:1]
            return self.ports

    def __exit__(self, *_: object) -> None:
        for route in self.routes:
            route.released.set()
        self.shutdown()
        self.server_close()
