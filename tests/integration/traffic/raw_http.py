"""HTTP/1 on a bare socket, for tests that decide when each byte is sent and read."""
import re
import socket

from client import CONTRACT
from cluster import PATIENCE

LIVE = b"GET /livez HTTP/1.1\r\nHost: x\r\n\r\n"


def connect(port):
    return socket.create_connection(("127.0.0.1", port), 10)


def read_exactly(s, size):
    received = b""
    while len(received) < size:
        piece = s.recv(size - len(received))
        if not piece:
            raise ConnectionError(f"closed after {received!r}")
        received += piece
    return received


def read_answer(s):
    """The status and body of the next HTTP/1 answer, which has a Content-Length or no body."""
    head = b""
    while not head.endswith(b"\r\n\r\n"):
        head += read_exactly(s, 1)
    status = int(head.split()[1])
    fields = [line.split(": ", 1) for line in head.decode("latin-1").splitlines()[1:-1]]
    if status >= 200:
        CONTRACT.check_head(status, fields)
    length = re.search(rb"(?i)\r\ncontent-length: (\d+)", head)
    return status, read_exactly(s, int(length.group(1)) if length else 0)


def wait_closed(s, seconds):
    s.settimeout(seconds * PATIENCE)
    try:
        while s.recv(65536):
            pass
    except ConnectionError:
        pass
