#!/usr/bin/env python3
# labels: integration
"""A feed that sends too much waits in the proxy, and the bank does not. The nodes hang and the
clock stands meanwhile, so that everything can be counted."""
import json
import re
import select
import socket
import struct
import time
import unittest

import beat
import http2
from cluster import Cluster, wait_until
from traffic.periods import moment

NAMESPACES = [{"id": 1, "name": "bank", "kind": "cas"}, {"id": 2, "name": "feed", "kind": "crdt"}]
LINES = "Content-Type: application/x-ndjson\r\n"


def lines(namespace, op, keys, **more):
    return "".join(json.dumps({"op": op, "ns": namespace, "key": key, **more}) + "\n"
                   for key in keys)


class Overload(unittest.TestCase):
    def setUp(self):
        """Each test has its own cluster, because a proxy remembers how large its windows were."""
        self.cluster = self.enterContext(Cluster(
            namespaces=NAMESPACES,
            proxy_settings="loops = 1; slow_request = 100; bodies_max = 32;"))
        # A window grows with the shortest round trip to the nodes, which is long on a busy machine.
        # A proxy that connects while the clock stands measures none.
        with beat.standing():
            self.cluster.proxies[0].kill()
            self.cluster.proxies[0].start()
            self.cluster.wait_for_links()
        self.client = self.cluster.client(namespace="feed")
        self.addCleanup(self.client.close)

    def metric(self, name):
        page = self.cluster.proxies[0].get("/metrics")[2].decode()
        return int(float(re.search(rf"^{re.escape(name)} (\S+)$", page, re.M)[1]))

    def send(self, method, target, body="", headers=""):
        """Sends a request, and returns its connection."""
        link = socket.create_connection(("127.0.0.1", self.cluster.proxies[0].http_port), 60)
        self.addCleanup(link.close)
        link.sendall(f"{method} {target} HTTP/1.1\r\nHost: x\r\nConnection: close\r\n{headers}"
                     f"Content-Length: {len(body)}\r\n\r\n{body}".encode())
        return link

    def answer(self, link):
        with link.makefile("rb") as stream:
            return stream.read().decode()

    def flood(self, count, query="timeout=50s", value="x", prefix=""):
        """Sends writes beside an active bank, until all are in progress or queued."""
        self.client.get("unknown", "timeout=50s", namespace="bank")
        before = self.metric("quo_http_queued_total")
        for node in self.cluster.nodes:
            node.pause()
            self.addCleanup(node.resume)
        links = [self.send("PUT", f"/v1/kv/feed/{prefix}{number}?{query}", value)
                 for number in range(count)]
        self.wait_for_waiting(count)
        return links, self.metric("quo_http_queued_total") - before

    def wait_for_waiting(self, count):
        """The request for the metrics is waiting too."""
        wait_until(lambda: self.metric("quo_http_requests_waiting") >= count + 1, 30,
                   "the proxy has all requests")

    def resume_nodes(self):
        for node in self.cluster.nodes:
            node.resume()

    def test_the_feed_waits_for_its_turn_and_the_bank_does_not(self):
        with beat.standing():
            feed, queued = self.flood(200)
            self.assertIn(200 - queued, range(64, 80))
            before = self.metric("quo_http_queued_total")
            bank = [self.send("POST", "/v1/batch?atomic=1",
                              lines("bank", "add", [f"a{number}", f"b{number}"], by=1),
                              f'{LINES}Idempotency-Key: "{number}"\r\n')
                    for number in range(10)]
            self.wait_for_waiting(210)
            self.assertEqual(self.metric("quo_http_queued_total"), before)
            self.assertEqual(self.cluster.proxies[0].get("/livez")[0], 200)
            self.resume_nodes()
        for link in feed + bank:
            self.assertRegex(self.answer(link), "^HTTP/1.1 20")

    def test_large_values_count_by_their_bytes_and_hold_up_no_small_request(self):
        with beat.standing():
            feed, queued = self.flood(10, value="x" * 500000)
            self.assertEqual(queued, 9)
            before = self.metric("quo_http_queued_total")
            feed.append(self.send("PUT", "/v1/kv/feed/small", "x"))
            self.wait_for_waiting(11)
            self.assertEqual(self.metric("quo_http_queued_total"), before)
            self.resume_nodes()
        for link in feed:
            self.assertRegex(self.answer(link), "^HTTP/1.1 20")

    def test_a_request_that_cannot_end_in_time_is_not_begun(self):
        with beat.standing():
            feed, _ = self.flood(18, value="x" * 500000)
            late = self.send("PUT", "/v1/kv/feed/late?timeout=400ms", "x" * 500000)
            self.wait_for_waiting(19)
        head, _, body = self.answer(late).partition("\r\n\r\n")
        self.resume_nodes()
        self.assertRegex(head, r"(?s)^HTTP/1.1 503.*retry-after: 1\b")
        problem = json.loads(body)
        self.assertEqual((problem["type"], problem["outcome"]),
                         ("/problems/overloaded", "not-applied"))
        self.assertIn("namespace feed", problem["detail"])
        for link in feed:
            self.answer(link)
        self.cluster.wait_for_links()
        self.assertEqual(self.client.get("late", "level=all").status, 404)
        self.assertRegex(self.cluster.proxies[0].log(),
                         r"http.slow.* status=503 .* namespace=feed queued_us=[2-9]\d{5} ")

    def overfill_queue(self):
        """The queue takes half of bodies_max, and all these bodies together take more than all.
        They are not large, so they are read. Over half of them are refused."""
        feed, _ = self.flood(1, value="x" * 120000)
        for count in range(2, 321):
            feed.append(self.send("PUT", f"/v1/kv/feed/{count}?timeout=50s", "x" * 120000))
            if count % 20 == 0:
                self.wait_for_waiting(count)
        return feed

    def test_a_crowd_of_refusals_does_not_keep_another_request_waiting(self):
        proxy = self.cluster.proxies[0]
        with beat.standing():
            feed = self.overfill_queue()
            proxy.pause()
            self.addCleanup(proxy.resume)
        time.sleep(1.1)  # All refusals are due after a second.
        other = self.send("GET", "/metrics")
        proxy.resume()
        refused = re.search(r"^quo_http_queue_refused_total (\d+)", self.answer(other), re.M)
        self.assertLess(int(refused[1]), 100)
        self.assertRegex(self.answer(feed[-1]), "^HTTP/1.1 503")
        self.resume_nodes()

    def test_a_refusal_is_held_back_and_takes_no_memory_for_bodies(self):
        with beat.standing():
            feed = self.overfill_queue()
            self.assertEqual(select.select(feed, [], [], 0)[0], [])
        wait_until(lambda: select.select(feed[-1:], [], [], 0)[0], 30, "the last one is answered")
        self.resume_nodes()
        self.assertRegex(self.answer(feed[-1]), r"(?s)^HTTP/1.1 503.*queue in this proxy is full")

    def announce(self, target, size):
        """Sends the head of a write that waits to be asked for its body."""
        link = socket.create_connection(("127.0.0.1", self.cluster.proxies[0].http_port), 60)
        self.addCleanup(link.close)
        link.sendall(f"PUT {target} HTTP/1.1\r\nHost: x\r\nConnection: close\r\n"
                     f"Expect: 100-continue\r\nContent-Length: {size}\r\n\r\n".encode())
        return link

    def test_no_large_body_is_asked_for_that_will_be_refused(self):
        with beat.standing():
            self.flood(18, value="x" * 500000)
            late, patient = (self.announce(f"/v1/kv/feed/k?timeout={timeout}", 500000)
                             for timeout in ("200ms", "50s"))
            self.wait_for_waiting(20)
            self.assertRegex(self.announce("/v1/kv/bank/k", 500000).recv(99), b"^HTTP/1.1 100")
            for target, status in (("nowhere/k", 404), ("bank/k?level=some", 400)):
                self.assertRegex(self.answer(self.announce(f"/v1/kv/{target}", 500000)),
                                 f"^HTTP/1.1 {status}")
        self.assertRegex(self.answer(late), "(?s)^HTTP/1.1 503.*waited too long")
        self.resume_nodes()
        self.assertRegex(patient.recv(99), b"^HTTP/1.1 100")
        patient.sendall(b"x" * 500000)
        self.assertRegex(self.answer(patient), "^HTTP/1.1 204")

    def test_queued_listings_keep_no_large_body_out(self):
        with beat.standing():
            self.flood(0)
            for _ in range(30):
                self.send("GET", "/v1/kv/feed?order=key&limit=1000&timeout=50s")
            self.wait_for_waiting(30)
            self.assertGreater(self.metric("quo_http_queued_total"), 0)
            self.assertRegex(self.announce("/v1/kv/feed/k?timeout=50s", 500000).recv(99),
                             b"^HTTP/1.1 100")

    def test_a_body_in_chunks_is_left_unread_once_it_is_large(self):
        with beat.standing():
            self.flood(18, value="x" * 500000)
            link = socket.create_connection(("127.0.0.1", self.cluster.proxies[0].http_port), 60)
            self.addCleanup(link.close)
            link.sendall(b"PUT /v1/kv/feed/k?timeout=50s HTTP/1.1\r\nHost: x\r\nConnection: close"
                         b"\r\nTransfer-Encoding: chunked\r\n\r\n30000\r\n" + b"x" * 0x30000)
            self.wait_for_waiting(19)
        self.resume_nodes()
        link.sendall(b"\r\n0\r\n\r\n")
        self.assertRegex(self.answer(link), "^HTTP/1.1 204")
        self.assertEqual(len(self.client.get("k", "timeout=50s").body), 0x30000)

    def test_over_http_2_a_large_body_gets_its_window_only_with_its_turn(self):
        link = self.enterContext(http2.connect(self.cluster.proxies[0].http_port, 60))
        frames = http2.frames(link)
        settings = dict(struct.iter_unpack(">HI", next(frames)[3]))
        self.assertEqual(settings[4], 128 * 1024)
        with beat.standing():
            self.flood(18, value="x" * 500000)
            for stream, timeout in ((1, "200ms"), (3, "50s")):
                link.sendall(http2.headers(stream, "PUT", f"/v1/kv/feed/k?timeout={timeout}",
                                           http2.END_HEADERS, [("content-length", "160000")]))
            self.wait_for_waiting(20)

        def next_frame():
            return next(one for one in frames if one[2] and one[0] != http2.RST_STREAM)

        self.assertEqual(next_frame()[::2], (http2.HEADERS, 1))
        self.assertIn(b"waited too long", next_frame()[3])
        self.assertEqual(next_frame()[::2], (http2.WINDOW_UPDATE, 1))
        self.resume_nodes()
        self.assertEqual(next_frame()[::2], (http2.WINDOW_UPDATE, 3))
        link.sendall(http2.frame(http2.DATA, 0, 3, b"x" * 16000) * 10
                     + http2.frame(http2.DATA, http2.END_STREAM, 3))
        self.assertEqual(next_frame()[::2], (http2.HEADERS, 3))
        self.assertEqual(len(self.client.get("k", "timeout=50s").body), 160000)

    def test_a_batch_waits_for_room_and_none_of_its_lines_is_refused(self):
        with beat.standing():
            self.flood(100)
            before = [self.metric(f"quo_http_{name}_total") for name in ("queued", "batch_lines")]
            keys = [f"line-{number}" for number in range(300)]
            batch = self.send("POST", "/v1/batch", lines("feed", "put", keys, value="x"), LINES)
            wait_until(lambda: self.metric("quo_http_queued_total") > before[0], 30, "a line waits")
            self.assertLessEqual(self.metric("quo_http_batch_lines_total") - before[1], 2)
            self.resume_nodes()
        self.assertIn('{"summary":{"lines":300,"succeeded":300,', self.answer(batch))

    def test_writes_that_wait_for_their_moment_leave_the_window_free(self):
        """Their own queue has room for 16 MiB of one namespace, and refuses the rest."""
        with beat.standing():
            query = f"timeout=50s&not-before={moment(0.5)}"
            early, queued = self.flood(180, query, "x" * 100_000)
            self.assertEqual(queued, 0)
            self.resume_nodes()
            self.assertEqual(self.client.get("0", "timeout=50s").status, 404)
            bank = self.send("PUT", f"/v1/kv/bank/k?{query}", "x" * 100_000)
            gone = [self.send("PUT", f"/v1/kv/bank/gone?{query}"),
                    self.send("POST", f"/v1/batch?not-before={moment(0.5)}",
                              lines("bank", "put", "abc", value="x"), LINES)]
            self.wait_for_waiting(182)
            for link in gone:
                link.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
                link.close()
        self.assertRegex(self.answer(bank), "^HTTP/1.1 20")
        answers = [self.answer(link) for link in early]
        written = sum(one.startswith("HTTP/1.1 20") for one in answers)
        self.assertIn(written, range(152, 169))
        self.assertEqual(sum("too many wait for the time" in one for one in answers), 180 - written)
        wait_until(lambda: self.metric("quo_http_requests_waiting") <= 1, 30, "all have ended")

    def test_a_stated_timeout_includes_the_wait_for_a_moment(self):
        with beat.standing():
            (link,), _ = self.flood(1, f"timeout=600ms&not-before={moment(0.55)}")
        answer = self.answer(link)
        self.assertRegex(answer, "^HTTP/1.1 504")
        self.assertLess(int(re.search(r"answered within (\d+) ms", answer)[1]), 600)

    def test_clients_that_go_away_while_they_wait_leave_nothing_behind(self):
        with beat.standing():
            feed, queued = self.flood(100)
            feed.append(self.send("POST", "/v1/batch", lines("feed", "put", "abc", value="x"),
                                  LINES))
            wait_until(lambda: self.metric("quo_http_queued_total") > queued, 30, "a line waits")
            for link in feed:
                link.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, b"\1\0\0\0\0\0\0\0")
                link.close()
            self.resume_nodes()
        wait_until(lambda: self.metric("quo_http_requests_waiting") <= 1, 30, "all have ended")
        with beat.standing():
            feed, queued = self.flood(60, prefix="again")
            self.resume_nodes()
        self.assertEqual(queued, 0)


if __name__ == "__main__":
    unittest.main()
