#!/usr/bin/env python3
# labels: integration
"""Crowds of readers, clients that read nothing, and slow senders take neither the links to the
nodes nor the memory that another namespace needs."""
import json
import select
import time
import unittest

import beat
import http2
from cluster import Cluster, wait_until
from traffic.raw_http import connect, read_answer

MIB = 1 << 20
NAMESPACES = [{"id": 1, "name": "bank", "kind": "cas", "timeout_ms": 50000},
              {"id": 2, "name": "feed", "kind": "crdt", "timeout_ms": 50000}]
PHOTO = b"p" * MIB
JSON, LINES = {"Content-Type": "application/json"}, {"Content-Type": "application/x-ndjson"}
EVERYWHERE = "level=all&timeout=50s"


def get_line(namespace, key):
    return json.dumps({"op": "get", "ns": namespace, "key": key}) + "\n"


class Crowd(unittest.TestCase):
    settings = ""

    def setUp(self):
        """With one node, all answers meet at one link."""
        self.cluster = self.enterContext(Cluster(nodes=1, proxies=2, namespaces=NAMESPACES,
                                                 proxy_settings=f"loops = 1; {self.settings}"))
        self.proxy, self.node = self.cluster.proxies[0], self.cluster.nodes[0]
        self.client = self.cluster.client(namespace="feed")
        self.addCleanup(self.client.close)
        for namespace in ("bank", "feed"):
            self.assertEqual(self.client.put("photo", PHOTO, EVERYWHERE, namespace).status, 204)

    def send(self, method, target, headers=""):
        link = self.enterContext(connect(self.proxy.http_port))
        link.settimeout(60)
        link.sendall(f"{method} {target} HTTP/1.1\r\nHost: x\r\n{headers}\r\n".encode())
        return link

    def wait_for(self, metric, value):
        wait_until(lambda: self.proxy.metric(metric) == value, 30, f"{metric} is {value}")

    def follow(self, target, count):
        tag = self.client.request("GET", target).headers["ETag"]
        before = self.proxy.metric("quo_waits_total")
        links = [self.send("GET", f"{target}&wait=100s", f"If-None-Match: {tag}\r\n")
                 for _ in range(count)]
        self.wait_for("quo_waits_total", before + count)
        return links


class Readers(Crowd):
    TARGETS = ("/v1/kv/feed/photo?timeout=50s", "/v1/timelines/feed/star?timeout=50s&limit=20",
               "/v1/kv/feed?prefix=album&values=1&limit=20&timeout=50s")

    def post(self, numbers):
        for number in numbers:
            self.client.put(f"album{number}", PHOTO[:60000], EVERYWHERE)
            self.client.request("POST", f"/v1/timelines/feed/star?{EVERYWHERE}", PHOTO[:60000])

    def ask_together(self, targets):
        """The node finds all requests at once, and answers while the proxy reads nothing. Returns
        the answers."""
        for _ in range(60):
            self.client.get("none", "timeout=50s")
        time.sleep(1.1)  # The proxy forgets the bank, and admits the whole crowd.
        queued = self.node.metric("quorate_node_queued_total")
        with beat.standing():
            # The node must see a second namespace, but the crowd's proxy must not.
            self.assertEqual(self.cluster.proxies[1].get("/v1/kv/bank/none")[0], 404)
            with self.cluster.paused():
                before = self.proxy.metric("quo_http_requests_waiting")
                links = [self.send("GET", target) for target in targets]
                self.wait_for("quo_http_requests_waiting", before + len(links))
                self.proxy.pause()
            try:
                wait_until(lambda: self.node.metric("quorate_node_queued_total") > queued, 30,
                           "reads wait in the node")
            finally:
                self.proxy.resume()
        return [read_answer(link) for link in links]

    def test_a_crowd_is_served_on_every_route_and_keeps_the_link(self):
        self.post(range(16))
        snapshot = json.loads(self.client.request("POST", "/v1/snapshots").body)["id"]
        for target in (*self.TARGETS, f"{self.TARGETS[0]}&snapshot={snapshot}"):
            with self.subTest(target):
                size = len(self.client.request("GET", target).body)
                answers = self.ask_together([target] * 60)
                self.assertEqual({(status, len(body)) for status, body in answers}, {(200, size)})
                self.assertEqual(self.proxy.metric("quo_peer_disconnects_total"), 0)

    def test_lines_of_changes_take_turns_too(self):
        path = "/v1/changes/feed?timeout=50s&limit=100&since="
        path += json.loads(self.client.request("GET", path + "now").body)["position"]
        for number in range(100):
            self.client.put(f"{number:01000}", b"v", EVERYWHERE)
        items = json.loads(self.client.request("GET", path).body)["changes"]
        self.assertEqual(len(items), 100)
        for status, body in self.ask_together([path] * 60):
            self.assertEqual((status, json.loads(body)["changes"]), (200, items))

    def test_all_followers_are_told(self):
        self.post(range(8))
        links = [link for target in self.TARGETS for link in self.follow(target, 50)]
        self.post([8])
        self.client.put("photo", PHOTO, EVERYWHERE)
        self.assertEqual({read_answer(link)[0] for link in links}, {200})
        self.assertEqual(self.proxy.metric("quo_peer_disconnects_total"), 0)

    def test_idle_followers_read_no_values_again(self):
        self.post(range(8))
        before = self.proxy.metric("quo_peer_bytes_in_total")
        links = [self.follow(target, 1)[0] for target in self.TARGETS]
        time.sleep(11)
        # Each was read for its ETag. The key was also read when its wait began.
        self.assertLess(self.proxy.metric("quo_peer_bytes_in_total") - before,
                        2 * MIB + 16 * 60000 + 300000)
        self.post([8])
        self.client.put("photo", PHOTO, EVERYWHERE)
        for status, body in map(read_answer, links):
            self.assertEqual(status, 200)
            self.assertGreater(len(body), 9 * 60000)

    def wait_briefly(self, target, tag):
        """Returns the answer, and the bytes that the proxy has received from its node meanwhile."""
        before = self.proxy.metric("quo_peer_bytes_in_total")
        answer = self.client.request("GET", f"{target}&wait=200ms", None, {"If-None-Match": tag})
        return answer, self.proxy.metric("quo_peer_bytes_in_total") - before

    def test_only_news_brings_values_from_the_nodes(self):
        self.post(range(8))
        for target in self.TARGETS:
            with self.subTest(target):
                whole = self.client.request("GET", target)
                tag = whole.headers["ETag"]
                for _ in range(2):  # The second time, the proxy knows the key's version.
                    news = self.wait_briefly(target, '"old"')[0]
                    self.assertEqual((news.status, news.headers["ETag"]), (200, tag))
                    self.assertGreater(len(news.body), 8 * 60000)
                same, received = self.wait_briefly(target, tag)
                self.assertEqual((same.status, same.headers["ETag"]), (304, tag))
                self.assertLess(received, 60000)

    def test_a_page_that_its_size_cuts_short_is_read_once_for_each_wait(self):
        for _ in range(160):
            self.client.request("POST", f"/v1/timelines/feed/star?{EVERYWHERE}", PHOTO[:60000])
        target = "/v1/timelines/feed/star?timeout=50s&limit=160"
        page = self.client.request("GET", target)
        self.assertIn("Link", page.headers)
        same, received = self.wait_briefly(target, page.headers["ETag"])
        self.assertEqual(same.status, 304)
        self.assertLess(received, 2 * 60000 * len(json.loads(page.body)["entries"]))


class DefaultMemory(Crowd):
    settings = "write_timeout = 600;"

    def test_every_stream_of_one_connection_may_hold_the_largest_value(self):
        link = self.enterContext(http2.connect(self.proxy.http_port))
        for number in range(256):
            link.sendall(http2.headers(2 * number + 1, "GET", "/v1/kv/feed/photo"))
        wait_until(lambda: self.proxy.metric("quo_http_held_answer_bytes") >= 256 * MIB, 60,
                   "no answer is refused")


class SharedMemory(Crowd):
    settings = "answers_max = 16; write_timeout = 600;"

    def test_a_stalled_connection_leaves_room_for_several_answers_of_another(self):
        stalled, other = (self.enterContext(http2.connect(self.proxy.http_port)) for _ in range(2))
        for number in range(13):
            stalled.sendall(http2.headers(2 * number + 1, "GET", "/v1/kv/feed/photo"))
        self.wait_for("quo_http_queue_refused_total", 1)
        self.client.put("thumbnail", PHOTO[:MIB // 7], EVERYWHERE)
        for number in range(3):
            other.sendall(http2.headers(2 * number + 1, "GET", "/v1/kv/feed/thumbnail"))
        self.wait_for("quo_http_held_answer_bytes", 12 * MIB + 3 * (MIB // 7))


class Memory(Crowd):
    settings = "answers_max = 4; bodies_max = 32; write_timeout = 600; request_timeout = 600;"

    def setUp(self):
        super().setUp()
        self.client.put("half", PHOTO[:MIB // 2], EVERYWHERE)

    def stall(self, frames, size=MIB):
        """Sends a request over HTTP/2, and never opens the window for its answer."""
        before = self.proxy.metric("quo_http_held_answer_bytes")
        link = self.enterContext(http2.connect(self.proxy.http_port))
        link.sendall(frames)
        wait_until(lambda: self.proxy.metric("quo_http_held_answer_bytes") >= before + size, 30,
                   "the answer is held")
        return link

    def stall_follower(self):
        """Takes the room that plain reads leave to followers."""
        return self.stall(http2.headers(1, "GET", "/v1/kv/feed/half?wait=10s"), MIB // 2)

    def test_followers_are_told_while_downloads_are_refused(self):
        followers = self.follow("/v1/kv/feed/photo?timeout=50s", 3)
        self.wait_for("quo_http_held_answer_bytes", 0)
        for _ in range(4):
            self.stall(http2.headers(1, "GET", "/v1/kv/feed/photo"))
        self.assertEqual(self.client.get("photo").status, 503)
        self.client.put("photo", b"n" * MIB, EVERYWHERE)
        while followers:
            ready = select.select(followers, [], [], 30)[0]
            self.assertTrue(ready, "no further follower was told")
            self.assertEqual(read_answer(ready[0]), (200, b"n" * MIB))
            followers.remove(ready[0])

    def test_unread_answers_stop_only_the_large_reads_of_their_namespace(self):
        follower, = self.follow("/v1/kv/feed/photo?timeout=50s", 1)
        batch = (http2.headers(1, "POST", "/v1/batch", http2.END_HEADERS,
                               [("content-type", LINES["Content-Type"])]) +
                 http2.frame(http2.DATA, http2.END_STREAM, 1, get_line("feed", "photo").encode()))
        stalled = [self.stall(frames)
                   for frames in [http2.headers(1, "GET", "/v1/kv/feed/photo")] * 3 + [batch]]
        stalled.append(self.stall_follower())
        for answer in (self.client.get("photo"),
                       self.client.request("POST", "/v1/kv/feed:get", '{"names":["photo"]}', JSON)):
            self.assertEqual(answer.status, 503)
            self.assertIn(b"answers_max", answer.body)
        lines = self.client.request("POST", "/v1/batch", get_line("feed", "photo"), LINES).body
        self.assertEqual(json.loads(lines.splitlines()[0])["status"], 503)
        self.assertEqual(self.client.put("photo", b"n" * MIB, EVERYWHERE).status, 204)
        self.assertEqual(self.client.put("text", PHOTO[:50000], EVERYWHERE).status, 204)
        self.assertEqual(self.client.get("text").body, PHOTO[:50000])
        self.assertEqual(self.client.get("photo", namespace="bank").body, PHOTO)
        self.assertEqual(select.select([follower], [], [], 0.3)[0], [])
        for link in stalled:
            link.close()
        self.assertEqual(read_answer(follower), (200, b"n" * MIB))
        self.wait_for("quo_http_held_answer_bytes", 0)

    def test_changes_that_were_kept_back_are_not_skipped(self):
        path = "/v1/changes/feed?timeout=50s&values=1&since="
        path += json.loads(self.client.request("GET", path + "now").body)["position"]
        for key in "abc":
            self.client.put(key, PHOTO[:60000], EVERYWHERE)
        stalled = [self.stall(http2.headers(1, "GET", "/v1/kv/feed/photo")) for _ in range(4)]
        self.stall_follower()
        follower = self.send("GET", f"{path}&wait=10s")
        self.assertEqual(select.select([follower], [], [], 0.3)[0], [])
        stalled[0].close()
        self.assertEqual(len(json.loads(read_answer(follower)[1])["changes"]), 3)

    def announce(self, query):
        return self.send("PUT", f"/v1/kv/feed/upload?{query}",
                         f"Content-Length: {MIB}\r\nExpect: 100-continue\r\n")

    def test_bodies_that_are_only_announced_are_not_refused(self):
        self.proxy.pause()
        links = [self.announce("timeout=40ms") for _ in range(100)]
        self.proxy.resume()
        self.assertEqual({read_answer(link)[0] for link in links}, {100})
        self.assertEqual(self.client.put("photo", PHOTO, EVERYWHERE, "bank").status, 204)

    def test_bodies_that_have_arrived_leave_room_for_another_namespace(self):
        *links, late = [self.announce("timeout=50s") for _ in range(31)]
        self.assertEqual({read_answer(link)[0] for link in (*links, late)}, {100})
        for link in links:
            link.sendall(PHOTO[1:])
        self.wait_for("quo_http_held_body_bytes", 30 * (MIB - 1))
        late.sendall(b"p")
        self.assertEqual(read_answer(late)[0], 503)
        self.assertEqual(self.client.put("photo", PHOTO, EVERYWHERE, "bank").status, 204)
        for link in links:
            link.close()
        self.wait_for("quo_http_held_body_bytes", 0)


if __name__ == "__main__":
    unittest.main()
