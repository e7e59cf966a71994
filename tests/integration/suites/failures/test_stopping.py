#!/usr/bin/env python3
# labels: integration sanitized
"""The end of a proxy, as its clients, its balancer and whoever stops it see it.

QUORATE_STOPS=50 stops a proxy under load that often; a few times show most faults."""
import json
import os
import random
import secrets
import signal
import socket
import time
import unittest

import http2
from client import target
from cluster import PATIENCE, Cluster, Threads, wait_until
from traffic.raw_http import LIVE, connect, read_answer

STOPS = int(os.environ.get("QUORATE_STOPS", "3"))


class Writer:
    """Writes one new key after the other until the proxy ends the connection. `answered` and
    `unanswered`: the keys whose requests were, and were not."""

    def __init__(self, port):
        self.port, self.name = port, secrets.token_hex(6)
        self.answered, self.unanswered = [], []

    def key(self, number):
        return f"{self.name}-{number}"


class Http1Writer(Writer):
    def run(self):
        chance = random.Random(self.name)
        with connect(self.port) as s:
            for number in range(1000000):
                path = target("default", self.key(number), "level=strong&timeout=5s")
                try:
                    s.sendall(f"PUT {path} HTTP/1.1\r\nHost: x\r\nContent-Length: 1\r\n\r\nx"
                              .encode())
                    status, _ = read_answer(s)
                except ConnectionError:
                    self.unanswered.append(self.key(number))
                    return
                if status == 503:  # It came too late.
                    self.unanswered.append(self.key(number))
                    return
                assert status == 204, status
                self.answered.append(self.key(number))
                if chance.random() < 0.3:
                    time.sleep(chance.random() / 500)  # idle when the signal comes, or nearly so


class Http2Writer(Writer):
    UNDER_WAY = 8

    def run(self):
        waiting, ended, number = {}, False, 0
        with http2.connect(self.port) as s:
            frames = http2.frames(s)
            try:
                while not ended or waiting:
                    while not ended and len(waiting) < self.UNDER_WAY:
                        stream, waiting[2 * number + 1] = 2 * number + 1, self.key(number)
                        path = target("default", self.key(number), "level=strong&timeout=5s")
                        s.sendall(http2.headers(stream, "PUT", path, http2.END_HEADERS) +
                                  http2.frame(http2.DATA, http2.END_STREAM, stream, b"x"))
                        number += 1
                    kind, flags, stream, _ = next(frames)
                    if kind == http2.HEADERS:
                        assert flags & http2.END_HEADERS
                        self.answered.append(waiting.pop(stream))
                    elif kind == http2.GOAWAY:
                        ended = True
            except (ConnectionError, StopIteration):
                pass
        self.unanswered += waiting.values()


class UnderLoad(unittest.TestCase):
    def test_what_takes_effect_is_answered(self):
        with Cluster() as cluster:
            for _ in range(STOPS):
                self.stop_once(cluster)

    def stop_once(self, cluster):
        proxy = cluster.proxies[0]
        writers = [kind(proxy.http_port) for kind in (Http1Writer, Http2Writer) for _ in range(6)]
        with Threads(lambda number: writers[number].run(), len(writers)):
            wait_until(lambda: all(len(w.answered) > 20 for w in writers), 20, "all write")
            self.assertEqual(proxy.terminate(), 0)
        self.assertIn("event=proxy.stopped drained=true", proxy.last_log())
        proxy.start()
        client = cluster.client()
        for writer in writers:
            for key in writer.unanswered:
                self.assertEqual(client.get(key, "level=strong&timeout=5s").status, 404,
                                 f"{type(writer).__name__} got no answer, but it took effect")
            self.assertEqual(client.get(writer.answered[-1], "level=strong&timeout=5s").status, 200)
        client.close()


class IdleConnections(unittest.TestCase):
    """Requests that have come, but were not read, when their connection is given up as idle."""

    COUNT, ROUNDS = 100, 20

    def test_what_takes_effect_is_answered(self):
        """After a halt, a proxy either reads what has come or first looks for idle connections,
        depending on where it was halted. So this test halts it until it was the second."""
        with Cluster(proxy_settings="loops = 1; idle_timeout = 1;") as cluster:
            self.assertTrue(any(self.late_requests(cluster, f"round-{number}-")
                                for number in range(self.ROUNDS)), "none came too late")

    def late_requests(self, cluster, prefix):
        """How many requests got no answer. Only the others may have written their key."""
        proxy, late = cluster.proxies[0], set()
        sockets = [connect(proxy.http_port) for _ in range(self.COUNT)]
        wait_until(lambda: proxy.get("/livez")[0] == 200, 10, "all connections are accepted")
        proxy.pause()
        time.sleep(1.5)
        for number, s in enumerate(sockets):
            try:
                s.sendall(f"PUT {target('default', f'{prefix}{number}')} HTTP/1.1\r\nHost: x\r\n"
                          "Content-Length: 1\r\n\r\nx".encode())
            except ConnectionError:  # Ended before the halt, since the whole machine stood still.
                late.add(number)
        proxy.resume()
        for number, s in enumerate(sockets):
            try:
                self.assertEqual(read_answer(s)[0], 204)
            except ConnectionError:
                late.add(number)
            s.close()
        path = f"/v1/kv/default?prefix={prefix}&level=all&limit={self.COUNT}"
        written = {key["key"] for key in cluster.client().request("GET", path).json["keys"]}
        self.assertEqual(written, {f"{prefix}{number}" for number in range(self.COUNT)
                                   if number not in late})
        return len(late)


class UnderWay(unittest.TestCase):
    """Which comes first, the requests or the signal, is up to the kernel; so it is tried often."""

    def test_what_was_sent_when_the_signal_came_is_answered(self):
        with Cluster(nodes=1, proxy_settings="loops = 1;") as cluster:
            for _ in range(5):
                self.stop_once(cluster.proxies[0])
                cluster.proxies[0].start()

    def stop_once(self, proxy):
        sockets = [connect(proxy.http_port) for _ in range(20)]
        for s in sockets:
            s.sendall(LIVE)
            read_answer(s)
        proxy.pause()
        proxy.process.terminate()
        sockets += [connect(proxy.http_port) for _ in range(100)]  # These wait to be accepted.
        for s in sockets:
            s.sendall(LIVE)
        proxy.resume()
        for s in sockets:
            self.assertEqual(read_answer(s)[0], 200)
            s.close()
        self.assertEqual(proxy.process.wait(15 * PATIENCE), 0)

    def test_a_stall_after_the_signal_loses_no_request_that_has_arrived(self):
        with Cluster(nodes=1) as cluster:
            proxy = cluster.proxies[0]
            proxy.pause()
            for _ in range(800):  # Accepting these keeps the proxy from reading the others.
                connect(proxy.http_port).close()
            sockets = [self.enterContext(connect(proxy.http_port)) for _ in range(50)]
            for s in sockets:
                s.sendall(LIVE)
            proxy.process.terminate()
            proxy.resume()
            while b"proxy.stopping" not in proxy.log_path.read_bytes():
                self.assertTrue(proxy.is_running())
            time.sleep(0.01)
            proxy.process.send_signal(signal.SIGSTOP)
            time.sleep(0.4)  # That is longer than the proxy waits for a request on its way.
            proxy.process.send_signal(signal.SIGCONT)
            self.assertEqual({read_answer(s)[0] for s in sockets}, {200})
            self.assertEqual(proxy.process.wait(15 * PATIENCE), 0)

    def test_an_answer_that_the_kernel_holds_arrives_after_the_stop(self):
        with Cluster(nodes=1) as cluster, socket.socket() as s:
            proxy, value = cluster.proxies[0], 500_000 * b"x"
            self.assertEqual(cluster.client().put("large", value).status, 204)
            s.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 16384)
            s.connect(("127.0.0.1", proxy.http_port))
            s.sendall(b"GET /v1/kv/default/large HTTP/1.1\r\nHost: localhost\r\n\r\n")
            s.recv(1, socket.MSG_PEEK)
            self.assertEqual(proxy.terminate(), 0)
            self.assertIn(value, s.makefile("rb").read())

    def test_an_idle_connection_ends_with_the_answer_to_a_request_on_its_way(self):
        with Cluster(nodes=1) as cluster, connect(cluster.proxies[0].http_port) as s:
            s.sendall(LIVE)
            read_answer(s)
            self.assertEqual(cluster.proxies[0].terminate(), 0)
            status, body = read_answer(s)
            self.assertEqual((status, json.loads(body)["outcome"]), (503, "not-applied"))
            self.assertRaises(ConnectionError, s.sendall, LIVE)


class Announced(unittest.TestCase):
    """A balancer that asks /readyz sees the end coming, and has time to react."""

    def test_readiness_ends_before_service_does(self):
        with Cluster(nodes=1, proxy_settings="loops = 2; stop_delay = 3600;") as cluster:
            proxy, client = cluster.proxies[0], cluster.client()
            self.assertEqual(proxy.get("/readyz")[0], 200)
            self.assertEqual(proxy.get("/readyz")[0], 200)
            proxy.process.terminate()
            wait_until(lambda: proxy.get("/readyz")[0] == 503, 10, "it says that it stops")
            self.assertIn(b"stopping", proxy.get("/readyz")[2])
            # Its only node may be away for a moment.
            wait_until(lambda: client.put("key", b"value", "level=strong").status == 204, 10,
                       "it serves")
            self.assertEqual(proxy.get("/livez")[0], 200)
            proxy.process.terminate()
            self.assertEqual(proxy.process.wait(15 * PATIENCE), 0)

    def test_other_signals_do_not_put_off_the_end(self):
        with Cluster(nodes=1, proxy_settings="loops = 1; stop_delay = 1;") as cluster:
            proxy = cluster.proxies[0]
            proxy.get("/readyz")
            proxy.get("/readyz")
            proxy.process.terminate()
            wait_until(lambda: "event=proxy.stopping signal=15 delay=1" in proxy.log(), 10, "told")
            wait_until(lambda: proxy.process.poll() is not None or
                       proxy.process.send_signal(signal.SIGHUP), 30, "it stops")
            self.assertEqual(proxy.process.returncode, 0)

    def test_nobody_waits_who_is_not_watched(self):
        with Cluster(nodes=1, proxy_settings="loops = 1; stop_delay = 3600;") as cluster:
            self.assertEqual(cluster.proxies[0].terminate(), 0)
            self.assertIn("drained=true", cluster.proxies[0].log())


class HeldUp(unittest.TestCase):
    """Clients that neither send nor take anything do not keep a proxy from its end."""

    def test_clients_that_are_stuck(self):
        with Cluster(nodes=1) as cluster:
            proxy = cluster.proxies[0]
            cluster.client().put("large", bytes(1024 * 1024))
            path = target("default", "large")
            get = f"GET {path} HTTP/1.1\r\nHost: x\r\n\r\n".encode()
            window = http2.frame(0x8, 0, 0, b"\x7f\x00\x00\x00")
            payloads = [b"GET /livez HT", b"PUT /v1/kv/default/x HTTP/1.1\r\nHost: x\r\n"
                        b"Content-Length: 9\r\n\r\nx", get * 50,
                        http2.PREFACE + http2.frame(http2.SETTINGS, 0, 0) +
                        http2.headers(1, "PUT", "/v1/kv/default/x", http2.END_HEADERS),
                        http2.PREFACE + http2.frame(http2.SETTINGS, 0, 0) + window +
                        # More than the kernel keeps for them, and no work for seconds.
                        b"".join(http2.headers(i, "GET", path) for i in range(1, 40, 2))]
            sockets = []
            for payload in payloads:
                s = socket.socket()
                self.addCleanup(s.close)
                s.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
                s.connect(("127.0.0.1", proxy.http_port))
                s.sendall(payload)
                sockets.append(s)
            wait_until(lambda: proxy.metric("quo_http_requests_total") > 5, 10, "they are served")
            self.assertEqual(proxy.terminate(), 0)
            self.assertIn("drained=true", proxy.log())


if __name__ == "__main__":
    unittest.main()
