"""Crowds of readers, as floods for `run --flood`. Each function prepares a crowd, and returns a
function that lets it loose and returns how many of its clients were served."""
import contextlib
import os
import re
import selectors
import socket
import time
import typing

from flood_site import Site
from large_site import wait_for
from systems import fill, http_request
import http2  # It is on the path once `systems` has been imported.

CLIENTS, PHOTOS, PHOTO_BYTES = 600, 30, 1000000
STALLED_CONNECTIONS, STALLED_READS = 12, 100
Crowd: typing.TypeAlias = typing.Callable[[], int]


def put_photos(port: int) -> None:
    fill(port, (http_request("PUT", f"/v1/kv/social/photo{number}?level=all&timeout=30s",
                             os.urandom(PHOTO_BYTES)) for number in range(PHOTOS)), PHOTO_BYTES)


def photo_path(number: int) -> str:
    return f"/v1/kv/social/photo{number % PHOTOS}?level=eventual"


def connect(site: Site, stack: contextlib.ExitStack, count: int) -> list[socket.socket]:
    return [stack.enter_context(socket.create_connection(("127.0.0.1", site.port), 60))
            for _ in range(count)]


def count_served(links: list[socket.socket]) -> int:
    """Reads one answer on each connection, and returns how many were a whole 200. The kernel drops
    the bodies, so that the clients take little of the processors."""
    left, served, scrap = dict[socket.socket, int](), 0, bytearray(1 << 20)
    with selectors.DefaultSelector() as selector:
        for link in links:
            selector.register(link, selectors.EVENT_READ, link)
        while selector.get_map() and (events := selector.select(60)):
            for link in (key.data for key, _ in events):
                if link in left:
                    left[link] -= (size := link.recv_into(scrap, 0, socket.MSG_TRUNC))
                    has_failed = size == 0
                else:
                    head, _, body = link.recv(4096).partition(b"\r\n\r\n")
                    length = re.match(rb"(?is)HTTP/1.1 200.*content-length: (\d+)", head)
                    left[link], has_failed = int(length[1]) - len(body) if length else 1, not length
                if has_failed or left[link] == 0:
                    selector.unregister(link)
                    served += not has_failed
    return served


def downloads(site: Site, stack: contextlib.ExitStack) -> Crowd:
    """All ask for a photo at the same moment, from a proxy that expects small answers."""
    put_photos(site.port)
    fill(site.port, [http_request("PUT", "/v1/kv/social/like?timeout=30s", b"1")] * 1000)
    links = connect(site, stack, CLIENTS)

    def ask() -> int:
        for number, link in enumerate(links):
            link.sendall(http_request("GET", photo_path(number)))
        return count_served(links)
    return ask


def followers(site: Site, stack: contextlib.ExitStack) -> Crowd:
    """All wait for a timeline whose page has 500 kB, and it gets one more post."""
    path, proxy = "/v1/timelines/social/star", site.proxies[0]
    post = http_request("POST", f"{path}?level=all&timeout=30s", os.urandom(5000))
    fill(site.port, [post] * 100, len(post))
    tag, before = proxy.get(path)[1]["ETag"], proxy.metric("quo_waits_total")
    links = connect(site, stack, CLIENTS)
    for link in links:
        link.sendall(http_request("GET", f"{path}?level=eventual&wait=50s",
                                  headers=[f"If-None-Match: {tag}"]))
        time.sleep(0.003)
    wait_for(lambda: proxy.metric("quo_waits_total") == before + CLIENTS, "all follow", 60)

    def publish() -> int:
        connect(site, stack, 1)[0].sendall(post)
        return count_served(links)
    return publish


def slow_readers(site: Site, stack: contextlib.ExitStack) -> Crowd:
    """Clients of HTTP/2 keep asking for photos, and take none. So nobody counts as served."""
    put_photos(site.port)
    links = [stack.enter_context(http2.connect(site.port)) for _ in range(STALLED_CONNECTIONS)]

    def ask() -> int:
        for number in range(STALLED_READS):
            for link in links:
                link.sendall(http2.headers(2 * number + 1, "GET", photo_path(number)))
            time.sleep(0.03)
        return 0
    return ask


CROWDS = {"downloads": downloads, "followers": followers, "slow-readers": slow_readers}
