#!/usr/bin/env python3
# labels: integration
"""The life of client connections: what comes while a request waits, limits, floods, the end."""
import contextlib
import json
import pathlib
import re
import resource
import select
import socket
import struct
import time
import unittest

import beat
import http2
from client import target
from cluster import BIN, PATIENCE, Cluster, ClusterTest, Threads, wait_until
from traffic.raw_http import LIVE, connect, read_answer, wait_closed

INDEX = b"GET / HTTP/1.1\r\nHost: x\r\n\r\n"


def metric(process, name):
    body = process.get("/metrics")[2].decode()
    return float(re.search(rf"^{re.escape(name)} (\S+)$", body, re.M).group(1))


def cpu_seconds(process):
    return metric(process, "process_cpu_seconds_total")


class WhileARequestWaits(ClusterTest):
    """The proxy reads on while replicas are asked; what comes harms neither question nor answer."""

    options = {"proxy_settings": "loops = 1; access_log = true;"}

    def setUp(self):
        super().setUp()
        self.port = self.cluster.proxies[0].http_port
        wait_until(lambda: self.client.put(self.prefix, b"value", "level=all").status == 204, 30,
                   "all nodes answer, which the last test paused")
        self.get = (f"GET {target('default', self.prefix, 'level=strong&timeout=20s')} HTTP/1.1\r\n"
                    "Host: x\r\n\r\n").encode()

    def ask_all_while_waiting(self, then):
        """Twenty requests wait for paused nodes while `then` is done to each connection."""
        sockets = [connect(self.port) for _ in range(20)]
        for node in self.cluster.nodes:
            node.pause()
        try:
            for s in sockets:
                s.sendall(self.get)
            for s in sockets:
                then(s)
        finally:
            for node in self.cluster.nodes:
                node.resume()
        for s in sockets:
            s.settimeout(30 * PATIENCE)
            self.assertEqual(read_answer(s), (200, b"value"))
        return sockets

    def end(self, sockets):
        for s in sockets:
            s.close()

    def test_a_client_that_closes_its_half_gets_its_answer(self):
        sockets = self.ask_all_while_waiting(lambda s: s.shutdown(socket.SHUT_WR))
        for s in sockets:
            self.assertEqual(s.recv(1), b"")
        self.end(sockets)

    def test_further_requests_are_answered_in_turn(self):
        sockets = self.ask_all_while_waiting(lambda s: s.sendall(self.get * 2))
        for s in sockets:
            self.assertEqual([read_answer(s), read_answer(s)], [(200, b"value")] * 2)
        self.end(sockets)

    def test_a_flood_of_further_requests(self):
        def flood(s):
            s.setblocking(False)
            try:
                s.send(self.get * 50000)
            except BlockingIOError:
                pass
            s.setblocking(True)
        self.end(self.ask_all_while_waiting(flood))

    def test_clients_that_are_gone(self):
        sockets = [connect(self.port) for _ in range(20)]
        for node in self.cluster.nodes:
            node.pause()
        try:
            for s in sockets:
                s.sendall(self.get)
                s.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
                s.close()
        finally:
            for node in self.cluster.nodes:
                node.resume()
        wait_until(self.cluster.reaches_all, 30, "all three nodes answer")
        self.assertEqual(self.client.get(self.prefix, "level=strong&timeout=20s").body, b"value")


class HeaderTables(ClusterTest):
    def heads(self, size):
        """The header blocks of two equal answers to a client whose table has that size."""
        port = self.cluster.proxies[0].http_port
        with socket.create_connection(("127.0.0.1", port), 10) as s:
            table = struct.pack(">HI", 1, size)
            s.sendall(http2.PREFACE + http2.frame(http2.SETTINGS, 0, 0, table))
            received, found = http2.frames(s), []
            for stream in (1, 3):
                s.sendall(http2.headers(stream, "GET", "/livez"))
                found.append(next(payload for kind, _, _, payload in received
                                  if kind == http2.HEADERS))
            return found

    def test_clients_that_keep_no_heads(self):
        for size in (0, 4095):
            first, second = self.heads(size)
            self.assertEqual(first[0], 0x20, "it is told that no table is used")
            self.assertNotEqual(second[0], 0x20)
            self.assertGreater(len(second), len(first) * 0.8, "it refers to the first")
        first, second = self.heads(4096)
        self.assertLess(len(second), len(first) * 0.8)


class TheLibrarysOwnErrors(ClusterTest):
    """What is refused before a request is whole is refused with a problem document as well."""

    def test_documents(self):
        put = f"PUT {target('default', self.prefix)} HTTP/1.1\r\nHost: x\r\n"
        for fields, status, slug in (
                ("Content-Length: 1099511627776\r\n", 413, "value-too-large"),
                ("Content-Length: 5\r\nExpect: nonsense\r\n", 417, "expectation-failed"),
                ("Transfer-Encoding: gzip\r\n", 400, "bad-request")):
            with self.subTest(slug), connect(self.cluster.proxies[0].http_port) as s:
                s.sendall(f"{put}{fields}\r\n".encode())
                got, body = read_answer(s)
                problem = json.loads(body)
                self.assertEqual((got, problem["status"]), (status, status))
                self.assertEqual(problem["type"], f"/problems/{slug}")
                self.assertEqual(problem["outcome"], "not-applied")
                if status == 413:
                    self.assertEqual(problem["limit"], 1024 * 1024)
                self.assertEqual(s.recv(1), b"")


class Limits(unittest.TestCase):
    def test_connections_over_the_limit_wait_for_room(self):
        with Cluster(nodes=1, proxy_settings="loops = 1; connections_max = 20;") as cluster:
            proxy = cluster.proxies[0]
            for client in cluster.clients:
                client.close()
            sockets = [connect(proxy.http_port) for _ in range(30)]
            for s in sockets:
                s.sendall(INDEX)
            served = [s for s in sockets if self.is_served(s)]
            self.assertTrue(0 < len(served) <= 20)
            for path in ("/livez", "/readyz", "/metrics"):
                self.assertEqual(proxy.get(path)[0], 200)
            for s in served:
                s.close()
            for s in sockets:
                if s not in served:
                    s.settimeout(10 * PATIENCE)
                    self.assertEqual(read_answer(s)[0], 200)
                    s.close()
            self.assertGreater(metric(proxy, "quo_http_accept_pauses_total"), 0)

    @staticmethod
    def is_served(s):
        s.settimeout(0.5)
        try:
            return read_answer(s)[0] == 200
        except socket.timeout:
            return False

    def test_whoever_has_waited_longest_leaves_a_crowd(self):
        with Cluster(nodes=1, proxy_settings="loops = 1; connections_max = 1;") as cluster:
            proxy = cluster.proxies[0]
            for client in cluster.clients:
                client.close()
            with connect(proxy.http_port) as only:
                only.sendall(INDEX)
                self.assertEqual(read_answer(only)[0], 200)
                waiting = []
                for _ in range(300):
                    waiting.append(connect(proxy.http_port))
                    waiting[-1].sendall(INDEX)
                status, body = read_answer(waiting[0])
                self.assertEqual((status, json.loads(body)["type"]), (503, "/problems/overloaded"))
                self.assertEqual(proxy.get("/readyz")[0], 200)
            for s in waiting[:-1]:
                s.close()
            self.assertEqual(read_answer(waiting[-1])[0], 200)
            waiting[-1].close()

    def test_bodies_over_their_memory_are_refused(self):
        namespaces = [{"id": 1, "name": "default", "kind": "mixed", "value_max": 16 << 20}]
        with Cluster(nodes=1, namespaces=namespaces,
                     proxy_settings="loops = 1; bodies_max = 32;") as cluster:
            proxy = cluster.proxies[0]
            path = target("default", "x") + "?timeout=60s"
            begin = (f"PUT {path} HTTP/1.1\r\nHost: x\r\n"
                     f"Content-Length: {12 << 20}\r\n\r\n").encode()
            sockets = [connect(proxy.http_port) for _ in range(3)]
            for s in sockets[:2]:
                s.sendall(begin + bytes((12 << 20) - 1))
            wait_until(lambda: metric(proxy, "quo_http_held_body_bytes") == (24 << 20) - 2, 10,
                       "the bodies have arrived")
            sockets[2].sendall(begin)
            wait_until(lambda: metric(proxy, "quo_http_requests_over_body_memory_total") == 1, 10,
                       "one is refused")
            refused = select.select(sockets, [], [])[0][0]
            status, body = read_answer(refused)
            self.assertEqual((status, json.loads(body)["type"]), (503, "/problems/overloaded"))
            for s in sockets:
                if s is not refused:
                    s.sendall(bytes(1) + begin + bytes(12 << 20))
                    self.assertEqual([read_answer(s)[0], read_answer(s)[0]], [204, 204])
                s.close()

    def test_few_descriptors_leave_some_to_health_checks(self):
        cluster = Cluster(nodes=1)
        proxy = cluster.proxies[0]
        limited = cluster.folder / "limited"
        limited.mkdir()
        for process in (proxy, *cluster.nodes):
            script = limited / process.program
            script.write_text(f'#!/bin/sh\nulimit -n 256\nexec {BIN}/{process.program} "$@"\n')
            script.chmod(0o755)
            process.programs = limited
        with cluster:
            self.assertRegex(proxy.log(), r"event=connections.lowered connections_max=\d+ ")
            self.assertNotIn("program.descriptors", proxy.log())
            self.assertIn("event=program.descriptors allowed=256 ", cluster.nodes[0].log())
            waiting = [connect(proxy.http_port) for _ in range(300)]
            for number, s in enumerate(waiting):
                s.sendall(b"GET /v1/kv/default/absent-%d?wait=60s HTTP/1.1\r\nHost: x\r\n\r\n"
                          % number)
            wait_until(lambda: metric(proxy, "quo_http_requests_waiting") > 50, 20, "many wait")
            for path in ("/livez", "/readyz"):
                self.assertEqual(proxy.get(path)[0], 200)
            for s in waiting:
                s.close()

    def test_without_descriptors_the_proxy_waits_and_recovers(self):
        with Cluster(nodes=1) as cluster:
            proxy = cluster.proxies[0]
            before = cpu_seconds(proxy)
            resource.prlimit(proxy.pid, resource.RLIMIT_NOFILE, (40, 40))
            sockets = [connect(proxy.http_port) for _ in range(100)]
            time.sleep(2)
            for s in sockets:
                s.close()
            wait_until(lambda: proxy.get("/livez")[0] == 200, 20, "served again")
            self.assertGreater(metric(proxy, "quo_http_accept_failures_total"), 0)
            self.assertLess(cpu_seconds(proxy) - before, 1.0 * PATIENCE, "it span")


class Timeouts(ClusterTest):
    options = {"proxy_settings":
               "loops = 1; idle_timeout = 2; request_timeout = 2; write_timeout = 2;"}

    def setUp(self):
        super().setUp()
        self.proxy = self.cluster.proxies[0]

    def assert_cut(self, counter, payload):
        before = metric(self.proxy, counter)
        with connect(self.proxy.http_port) as s:
            s.sendall(payload)
            wait_closed(s, 10)
        self.assertEqual(metric(self.proxy, counter) - before, 1)

    def test_idle_connections(self):
        for payload in (b"", LIVE):
            self.assert_cut("quo_http_idle_connections_closed_total", payload)

    def test_requests_that_do_not_arrive(self):
        for payload in (b"GET /v1/kv/", b"PR", LIVE + b"PUT / HT",
                        b"PUT /v1/kv/default/x HTTP/1.1\r\nHost: x\r\nContent-Length: 9\r\n\r\nx"):
            with self.subTest(payload):
                self.assert_cut("quo_http_slow_requests_total", payload)

    def test_an_idle_http2_connection_is_told(self):
        with http2.connect(self.proxy.http_port) as s:
            s.settimeout(10 * PATIENCE)
            self.assertIn(http2.GOAWAY, [kind for kind, _, _, _ in http2.frames(s)])

    def test_responses_that_are_not_taken(self):
        self.client.put(self.prefix, bytes(1024 * 1024), "level=all")
        path = target("default", self.prefix)
        no_window = http2.frame(http2.SETTINGS, 0, 0, struct.pack(">HI", 4, 0))
        # More than the kernel keeps for a socket.
        for payload in (f"GET {path} HTTP/1.1\r\nHost: x\r\n\r\n".encode() * 20,
                        http2.PREFACE + no_window + http2.headers(1, "GET", path)):
            before = metric(self.proxy, "quo_http_stuck_responses_total")
            with socket.socket() as s:
                s.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
                s.connect(("127.0.0.1", self.proxy.http_port))
                s.sendall(payload)
                wait_until(lambda n=before: metric(self.proxy, "quo_http_stuck_responses_total")
                           == n + 1, 10, "the connection is cut")


class Floods(ClusterTest):
    """Each flood ends its own connection soon, and nobody else notices."""

    def flood(self, first, again):
        """Sends `again(i)` until the proxy closes; returns the bytes that were sent."""
        with http2.connect(self.cluster.proxies[0].http_port) as s:
            sent = 0
            try:
                s.sendall(first)
                for i in range(20000):
                    piece = again(i)
                    s.sendall(piece)
                    sent += len(piece)
                wait_closed(s, 5)
            except ConnectionError:
                pass
            return sent

    def assert_flood(self, kind, again, first=b""):
        proxy = self.cluster.proxies[0]
        name = f'quo_http_floods_total{{kind="{kind}"}}'
        before, cpu = metric(proxy, name), cpu_seconds(proxy)
        self.flood(first, again)
        self.assertEqual(metric(proxy, name) - before, 1)
        self.assertLess(cpu_seconds(proxy) - cpu, 5 * PATIENCE)
        # With sanitizers a flood may keep the proxy busy until the nodes have given it up.
        wait_until(lambda: self.client.get(self.prefix, "level=strong").status == 404, 10,
                   "others are served")

    def get(self, i):
        return http2.headers(2 * i + 1, "GET", target("default", self.prefix))

    def test_rapid_reset(self):
        cancel = struct.pack(">I", http2.CANCEL)
        self.assert_flood("resets", lambda i: self.get(i) + http2.frame(
            http2.RST_STREAM, 0, 2 * i + 1, cancel))

    def test_resets_provoked_from_our_side(self):
        too_much = struct.pack(">I", 0x7fffffff)
        self.assert_flood("resets", lambda i: self.get(i) + http2.frame(
            0x8, 0, 2 * i + 1, too_much))

    def test_control_frames(self):
        for frame in (http2.frame(http2.PING, 0, 0, b"12345678"),
                      http2.frame(http2.SETTINGS, 0, 0), http2.frame(0xbb, 0, 0)):
            self.assert_flood("control", lambda i, frame=frame: frame * 100)

    def test_after_answers_that_waited(self):
        """The proxy does not read while much waits to be written, and counts what comes then."""
        proxy = self.cluster.proxies[0]
        control, deaf = (f'quo_http_floods_total{{kind="{kind}"}}' for kind in ("control", "deaf"))
        before = metric(proxy, control)
        # A busy proxy answers with short refusals. Then so many requests fit before it stops to
        # read that it takes the client for one that never reads, which is another guard.
        for _ in range(10):
            deaf_before = metric(proxy, deaf)
            try:
                self.flood_after_answers_that_waited(proxy)
            except ConnectionError:
                pass
            if metric(proxy, deaf) == deaf_before:
                break
        self.assertEqual(metric(proxy, control), before + 1)

    def flood_after_answers_that_waited(self, proxy):
        # Answers repeat the path, and no path is the one before.
        paths = [f"/v1/timelines/social/{i:02}{'%E9' * 1020}?level=eventual" for i in range(50)]
        with socket.socket() as s:
            s.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
            s.settimeout(30 * PATIENCE)
            s.connect(("127.0.0.1", proxy.http_port))
            stream, rest = 1, http2.PREFACE + http2.frame(http2.SETTINGS, 0, 0)
            while select.select([], [s], [], PATIENCE)[1]:
                if not rest:
                    rest = http2.headers(stream, "POST", paths[stream // 2 % 50],
                                         http2.END_HEADERS, [("content-type", "text/plain")])
                    rest += http2.frame(http2.DATA, http2.END_STREAM, stream, b"x")
                    stream += 2
                rest = rest[s.send(rest):]
            while not select.select([], [s], [], 0)[1]:
                s.recv(65536)
            s.sendall(rest + http2.frame(http2.PING, 0, 0, b"all read"))
            received = b""
            while b"all read" not in received:
                piece = s.recv(65536)
                if not piece:
                    raise ConnectionError("the proxy has closed the connection")
                received = received[-8:] + piece
            for _ in range(200):
                s.sendall(http2.frame(http2.PING, http2.ACK, 0, b"12345678") * 100)
            wait_closed(s, 5)

    def test_empty_data(self):
        self.assert_flood("control", lambda i: http2.frame(http2.DATA, 0, 1) * 100,
                          http2.headers(1, "PUT", "/v1/kv/default/x", http2.END_HEADERS))

    def test_continuation_without_end(self):
        for payload in (b"", b"\x10\x01a\x01b" * 3000):
            self.assert_flood("headers", lambda i, p=payload: http2.frame(0x9, 0, 1, p),
                              http2.headers(1, "GET", "/livez", http2.END_STREAM))

    @staticmethod
    def unfinished(i):
        stream = 2 * (i % 90) + 1
        begin = http2.headers(stream, "POST", "/v1/batch", http2.END_HEADERS)
        return (begin if i < 90 else b"") + http2.frame(http2.DATA, 0, stream, bytes(16384)) * 8

    def test_bodies_that_are_never_finished(self):
        self.assert_flood("bodies", self.unfinished)


class Ahead(ClusterTest):
    @unittest.skipIf(int(pathlib.Path("/proc/sys/net/core/rmem_max").read_text()) < 1024 * 1024,
                     "the system has a limit of its own, which is lower")
    def test_little_waits_to_be_read_at_once(self):
        """An event loop reads all that the kernel has of a client while others wait."""
        proxy = self.cluster.proxies[0]
        with http2.connect(proxy.http_port) as s:
            s.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 65536)
            for i in range(400):  # The kernel keeps more and more of who sends fast.
                s.sendall(Floods.unfinished(i))
            proxy.pause()
            waiting = 0
            while select.select([], [s], [], 0.2 * PATIENCE)[1]:
                waiting += s.send(bytes(65536))
            proxy.resume()
        self.assertLess(waiting, 4 * 1024 * 1024)


class TheEnd(unittest.TestCase):
    def test_requests_under_way_are_finished(self):
        with Cluster(proxy_settings="loops = 2;") as cluster:
            proxy = cluster.proxies[0]
            put = cluster.client().put("key", b"value", "level=strong&timeout=10s")
            self.assertEqual(put.status, 204)
            idle = [connect(proxy.http_port) for _ in range(10)]
            idle[0].sendall(LIVE)
            read_answer(idle[0])
            answers = []

            def get(_):
                answers.append(cluster.client().get("key", "level=strong&timeout=8s"))

            # After two seconds, the proxy would give up on the nodes and refuse the requests.
            with contextlib.ExitStack() as stack, beat.standing(), cluster.paused():
                stack.enter_context(Threads(get, 5))
                wait_until(lambda: metric(proxy, "quo_http_requests_waiting") == 6, 10,
                           "all wait, and the one that asks")
                proxy.process.terminate()
                wait_until(lambda: "proxy.stopping" in proxy.log(), 10, "it stops")
                wait_until(lambda: not self.accepts(proxy), 10, "nobody is accepted")
            self.assertEqual([a.body for a in answers], [b"value"] * 5)
            self.assertEqual({a.headers["Connection"] for a in answers}, {"close"})
            self.assertEqual(proxy.process.wait(15 * PATIENCE), 0)
            self.assertIn("drained=true", proxy.log())
            for s in idle:
                s.close()

    @staticmethod
    def accepts(proxy):
        try:
            connect(proxy.http_port).close()
            return True
        except ConnectionError:
            return False

    def test_a_header_block_under_way_does_not_keep_the_proxy(self):
        with Cluster(nodes=1) as cluster:
            proxy = cluster.proxies[0]
            s = http2.connect(proxy.http_port)
            self.addCleanup(s.close)
            s.sendall(http2.headers(1, "PUT", "/v1/kv/default/x", http2.END_HEADERS))
            next(http2.frames(s))
            proxy.process.terminate()
            kinds = []
            for kind, _, _, _ in http2.frames(s):
                kinds.append(kind)
                if kinds.count(http2.GOAWAY) == 2:
                    break
            # Trailers in two frames: the library would never get past the second.
            s.sendall(http2.frame(http2.HEADERS, http2.END_STREAM, 1, b"\x10\x01a\x01b") +
                      http2.frame(0x9, http2.END_HEADERS, 1))
            self.assertEqual(proxy.process.wait(15 * PATIENCE), 0)
            self.assertIn("drained=true", proxy.log())


if __name__ == "__main__":
    unittest.main()
