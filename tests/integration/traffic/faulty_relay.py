"""A server between a client and a proxy that makes chosen requests fail, at a chosen moment."""
from __future__ import annotations

import contextlib
import email.utils
import http.client
import http.server
import json
import threading
import time
from typing import Any

HOP_HEADERS = {"content-length", "transfer-encoding", "connection"}
Answer = tuple[int, dict[str, str], bytes]


def _problem(status: int, slug: str, **headers: str) -> Answer:
    return (status, {"content-type": "application/problem+json", "request-id": "1", **headers},
            json.dumps({"type": f"/problems/{slug}", "title": slug, "detail": "", "do": "",
                        "outcome": "not-applied"}).encode())


# Answers in place of those of the proxy, which does not see the request.
REFUSALS: dict[str, Answer] = {
    "busy": _problem(503, "overloaded", **{"retry-after": "1"}),
    # No client waits so long, so it gives up at once.
    "outage": _problem(503, "quorum-unavailable", **{"retry-after": "3600"}),
    "full": _problem(507, "storage-full"),
    "contention": _problem(409, "contention"),
    "forbidden": _problem(403, "forbidden"),
    "page-200": (200, {"content-type": "text/html"}, b"<p>x"),
    "page-301": (301, {"content-type": "text/html", "location": "/"}, b"<p>x"),
    "page-404": (404, {"content-type": "text/html"}, b"<p>x"),
    "foreign-problem": (400, {"content-type": "application/problem+json"}, b"{"),
}
# Servers that compress answers do this to an ETag.
ETAGS = {"weak-etag": 'W/"{}"', "longer-etag": '"{}-gzip"', "no-etag": ""}


class _Handler(http.server.BaseHTTPRequestHandler):
    protocol_version, disable_nagle_algorithm = "HTTP/1.1", True
    server: FaultyRelay

    def handle(self) -> None:
        self.proxy = http.client.HTTPConnection("127.0.0.1", self.server.proxy_port)
        with contextlib.closing(self.proxy), contextlib.suppress(OSError):
            super().handle()

    def relay(self) -> None:
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        if self.server.delay:
            time.sleep(self.server.delay)
        is_aside = self.command == "OPTIONS" or self.path.startswith(("/livez", "/readyz"))
        fault = None if is_aside else self.server.take_fault(self)
        with self.server.lock:
            self.server.lines += body.count(b"\n") or 1
        self.close_connection = fault not in (None, "interim")
        if fault == "interim":
            self.wfile.write(b"HTTP/1.1 102 -\r\n\r\nHTTP/1.1 103 -\r\nLink: </a>\r\n\r\n")
        if fault in ("cache", "comparing-cache"):  # nginx passes a 200 on, and Varnish compares it.
            tag = self.headers["If-None-Match"]
            del self.headers["If-None-Match"]
        if fault == "delayed":
            self.server.delayed.append((self.command, self.path, body or None, dict(self.headers)))
        if fault in ("request-lost", "delayed"):
            return
        if fault in ("first-line", "first-line-unseen"):
            status, headers, text = self.forward(body.partition(b"\n")[2])
            text = b'{"status":503,"outcome":"not-applied","problem":%s}\n%s' % (
                REFUSALS["busy"][2], text)
        else:
            status, headers, text = REFUSALS.get(fault or "") or self.forward(body)
        if fault == "comparing-cache" and status == 200 and tag in ("*", headers.get("etag", "")):
            status, text = 304, b""
        if fault == "gateway":
            status, headers, text = 502, {"content-type": "text/html"}, b"<p>x"
        if fault == "gateway-timeout":
            status, headers, text = 408, {"content-type": "text/plain"}, b"stream timeout"
        if fault == "mixed-up":
            status, text = 200, b'{"value":"999"}'
            headers.update({"request-id": "quorate-0123456789abcdef", "etag": '"other"'})
        if fault in ETAGS and (tag := headers.pop("etag", "")) and ETAGS[fault]:
            headers["etag"] = ETAGS[fault].format(tag.split('"')[1])
        if self.server.lead:
            headers["date"] = email.utils.formatdate(time.time() + self.server.lead, usegmt=True)
        if "Origin" in self.headers:
            headers.setdefault("access-control-expose-headers", "*")
            headers["access-control-allow-origin"] = self.headers["Origin"]
        if status not in (204, 304):
            headers["content-length"] = str(len(text))
        if self.close_connection:
            headers["connection"] = "close"
        head = "".join([f"HTTP/1.1 {status} -\r\n",
                        *(f"{name}: {value}\r\n" for name, value in headers.items()), "\r\n"])
        whole, half = head.encode("latin-1") + text, len(head) + len(text) // 2
        ends = {"answer-lost": 0, "silence": 0, "half-head": head.find("content-length"),
                "half-body": half, "silence-in-body": half, "first-line-unseen": 0}
        self.wfile.write(whole[:ends.get(fault or "")])
        if fault in ("silence", "silence-in-body"):
            self.rfile.read()  # until the client gives up

    def forward(self, body: bytes) -> Answer:
        if body:
            self.headers.replace_header("Content-Length", str(len(body)))
        self.proxy.request(self.command, self.path, body or None, dict(self.headers))
        answer = self.proxy.getresponse()
        return (answer.status, {name.lower(): value for name, value in answer.headers.items()
                                if name.lower() not in HOP_HEADERS}, answer.read())

    do_GET = do_HEAD = do_PUT = do_PATCH = do_POST = do_DELETE = do_OPTIONS = relay

    def log_message(self, *_: Any) -> None:
        pass


class FaultyRelay(http.server.ThreadingHTTPServer):
    """`requests`: method, target and headers of each since plan(), but preflights and probes."""

    request_queue_size = 128
    delay = 0.0  # Each request, and each probe, takes this many seconds longer.
    lead = 0.0  # The header Date is this many seconds ahead.

    def __init__(self, proxy_port: int, port: int = 0) -> None:
        super().__init__(("127.0.0.1", port), _Handler)
        self.proxy_port, self.url = proxy_port, f"http://127.0.0.1:{self.server_port}"
        self.lock = threading.Lock()
        self.delayed: list[tuple[str, str, bytes | None, dict[str, str]]] = []
        self.plan([])
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()

    def plan(self, faults: list[str | None], then: str | None = None) -> None:
        """What happens to the next requests, and to all after them; None: nothing."""
        self.faults, self.then = list(faults), then
        self.requests: list[str] = []
        self.lines = 0  # A request that is no batch counts as one.

    def deliver(self) -> list[int]:
        """Passes on the requests that were delayed, and returns the statuses of their answers."""
        statuses = []
        while self.delayed:
            proxy = http.client.HTTPConnection("127.0.0.1", self.proxy_port)
            with contextlib.closing(proxy):
                proxy.request(*self.delayed.pop(0))
                answer = proxy.getresponse()
                answer.read()
                statuses.append(answer.status)
        return statuses

    def take_fault(self, request: _Handler) -> str | None:
        with self.lock:
            self.requests.append(f"{request.command} {request.path}\n{request.headers}")
            return self.faults.pop(0) if self.faults else self.then

    def close(self) -> None:
        self.shutdown()
        self.server_close()
