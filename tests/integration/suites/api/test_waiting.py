#!/usr/bin/env python3
# labels: integration sanitized
"""GET with ?wait=: answered as soon as the answer is another one."""
import http.client
import json
import signal
import struct
import threading
import time
import unittest

import http2
from client import target
from cluster import PATIENCE, ClusterTest, in_threads, wait_until

MAX_CONCURRENT_STREAMS, REFUSED_STREAM = 3, struct.pack(">I", 7)
PLACES = 256  # of one HTTP/2 connection
LONG = "wait=50s&timeout=5s"
BRIEF = f"ttl={int(2000 * PATIENCE)}ms"  # but long enough to begin to wait


class Waiting(ClusterTest):
    options = {"proxies": 2}

    def follow(self, key, query=LONG, proxy=1, tag=None):
        return self.follow_path(target("default", key, query), proxy, tag)

    def follow_path(self, path, proxy=1, tag=None):
        """Begins to wait in a thread. Returns a function that returns its answer, None if the
        proxy has gone without one, and how many seconds it took."""
        client = self.cluster.client(proxy=proxy)
        headers = {"If-None-Match": tag} if tag else {}
        ret = []

        def run():
            began = time.monotonic()
            try:
                ret.append(client.request("GET", path, headers=headers))
            except (OSError, http.client.HTTPException):
                ret.append(None)
            ret.append(time.monotonic() - began)

        waits = self.waits(proxy)
        thread = threading.Thread(target=run)
        thread.start()
        wait_until(lambda: self.waits(proxy) > waits, 10, "it waits")

        def end():
            thread.join()
            return ret
        return end

    def waits(self, proxy):
        return self.cluster.proxies[proxy].metric("quo_waits_total")

    def test_each_change_is_told_at_every_level(self):
        for level in ("eventual", "session", "bounded&max-stale=1s", "quorum", "strong", "all"):
            query = f"{LONG}&level={level}"
            key = f"colour {level}"
            with self.subTest(level=level):
                created = self.follow(key, query)
                tag = self.client.put(key, b"blue", "level=all").headers["ETag"]
                self.assertEqual(created()[0].body, b"blue")
                changed = self.follow(key, query, tag=tag)
                self.client.put(key, b"green", "level=all")
                answer, seconds = changed()
                self.assertEqual((answer.status, answer.body), (200, b"green"))
                self.assertLess(seconds, 9 * PATIENCE, "told, and not found by looking again")
                deleted = self.follow(key, query, tag=answer.headers["ETag"])
                self.client.delete(key, "level=all")
                self.assertEqual(deleted()[0].status, 404)

    def test_without_a_change(self):
        tag = self.client.put("same", b"x").headers["ETag"]
        for headers, status in (({"If-None-Match": tag}, 304), ({}, 200)):
            self.assertEqual(self.client.get("same", "wait=300ms", headers=headers).status, status)
        for headers, status in (({}, 404), ({"If-None-Match": '""'}, 404)):
            began = time.monotonic()
            answer = self.client.get("nothing", "wait=300ms", headers=headers)
            self.assertEqual(answer.status, status)
            self.assertGreater(time.monotonic() - began, 0.25)

    def test_counters_and_the_end_of_a_life(self):
        self.client.add("visits", 1, namespace="bank")
        tag = self.client.counter("visits", namespace="bank").headers["ETag"]
        client = self.cluster.client(proxy=1)
        ended = self.follow_what_ends()
        adding = self.cluster.client(namespace="bank")
        threading.Timer(0.3, adding.add, ("visits", 1)).start()
        answer = client.counter("visits", LONG, "bank", headers={"If-None-Match": tag})
        self.assertEqual(answer.json, {"value": 2})
        answer, seconds = ended()
        self.assertEqual(answer.status, 404)
        self.assertLess(seconds, 8 * PATIENCE)

    def follow_what_ends(self):
        """Begins to wait for the end of a value that is there."""
        self.client.put(self.prefix, b"x", BRIEF)
        got = self.client.get(self.prefix)
        self.assertEqual(got.status, 200)
        return self.follow(self.prefix, tag=got.headers["ETag"])

    def test_many_hear_of_one_change(self):
        tag = self.client.put("news", b"old").headers["ETag"]
        before = self.waits(1)
        answers = []

        def follow(_):
            client = self.cluster.client(proxy=1)
            answers.append(client.get("news", LONG, headers={"If-None-Match": tag}).body)

        def change():
            wait_until(lambda: self.waits(1) >= before + 100, 30, "all wait")
            self.cluster.client().put("news", b"new")

        changing = threading.Thread(target=change)
        changing.start()
        in_threads(follow, 100)
        changing.join()
        self.assertEqual(answers, [b"new"] * 100)

    def test_a_connection_has_room_for_many_waits_and_more(self):
        def sent(kind):
            """The number and the payload of the next frame of that kind."""
            return next(found[2:] for found in frames if found[0] == kind)

        def ask(number, method="GET", key="", query=LONG):
            s.sendall(http2.headers(2 * number + 1, method,
                                    target("default", f"{self.prefix}{key or number}", query)))

        with http2.connect(self.cluster.proxies[1].http_port, 30 * PATIENCE) as s:
            frames = http2.frames(s)
            settings = dict(struct.iter_unpack(">HI", sent(http2.SETTINGS)[1]))
            self.assertEqual(settings[MAX_CONCURRENT_STREAMS], PLACES)
            before = self.waits(1)
            for number in range(PLACES - 1):
                ask(number)
            wait_until(lambda: self.waits(1) == before + PLACES - 1, 30, "all wait")
            ask(PLACES, "PUT", "written", "timeout=10s")
            self.assertEqual(sent(http2.HEADERS)[0], 2 * PLACES + 1)
            self.assertEqual(self.client.get(f"{self.prefix}written").status, 200)
            ask(PLACES + 1)
            ask(PLACES + 2)
            self.assertEqual(sent(http2.RST_STREAM), (2 * PLACES + 5, REFUSED_STREAM))
            # Whoever gives up all of them at once is no flood, and may ask for as much again.
            again = range(PLACES + 3, 2 * PLACES + 3)
            s.sendall(b"".join(
                [http2.frame(http2.RST_STREAM, 0, 2 * number + 1, struct.pack(">I", http2.CANCEL))
                 for number in (*range(PLACES - 1), PLACES + 1)] +
                [http2.headers(2 * number + 1, "GET", target("default", "none"))
                 for number in again]))
            self.assertEqual({sent(http2.HEADERS)[0] for _ in again}, {2 * n + 1 for n in again})
        page = self.cluster.proxies[1].get("/metrics")[2].decode()
        self.assertNotIn('quo_http_responses_total{code="429"}', page)

    def test_listings_wait_for_any_key_with_the_prefix(self):
        path = "/v1/kv/default?prefix=app/&values=1"
        for name in ("a", "b"):
            self.client.put(f"app/{name}", b"1", "level=all")
        client = self.cluster.client(proxy=1)
        page = client.request("GET", path)
        same = {"If-None-Match": page.headers["ETag"]}
        self.assertEqual(client.request("GET", path, headers=same).status, 304)
        self.assertEqual(client.request("GET", f"{path}&wait=300ms", headers=same).status, 304)
        changes = ((self.client.put, ("app/b", b"2"), {"a": "1", "b": "2"}),
                   (self.client.put, ("app/c", b"3"), {"a": "1", "b": "2", "c": "3"}),
                   (self.client.delete, ("app/a",), {"b": "2", "c": "3"}))
        for change, arguments, left in changes:
            waits, began = self.waits(1), time.monotonic()
            pages = []
            follow = threading.Thread(target=lambda: pages.append(client.request(
                "GET", f"{path}&wait=50s&timeout=5s",
                headers={"If-None-Match": page.headers["ETag"]})))
            follow.start()
            wait_until(lambda n=waits: self.waits(1) > n, 10, "it waits")
            self.client.put("other", b"x")
            change(*arguments)
            follow.join()
            page = pages[0]
            self.assertEqual({key["key"].removeprefix("app%2F"): key["value"]
                              for key in page.json["keys"]}, left)
            self.assertLess(time.monotonic() - began, 9 * PATIENCE)

    def write(self, path, document):
        answer = self.client.request("POST", f"{path}?level=all", body=json.dumps(document),
                                     headers={"Content-Type": "application/json"})
        self.assertLess(answer.status, 300, answer)
        return answer

    def collections(self):
        """Of a timeline, a set and a counter: the path, and what changes it when called."""
        name = self.prefix
        ways = {"timelines": lambda path, n: self.write(path, n),
                "sets": lambda path, n: self.write(f"{path}:add", {"elements": [f"element {n}"]}),
                "counters": lambda path, n: self.write(f"{path}:add", {"by": n})}
        for kind, way in ways.items():
            path = f"/v1/{kind}/social/{name}"
            yield path, lambda n, way=way, path=path: way(path, n)

    def test_collections_tell_of_each_change(self):
        for path, change in self.collections():
            change(1)
            tag = self.client.request("GET", path).headers["ETag"]
            for number, level in enumerate(("eventual", "quorum", "all"), 2):
                with self.subTest(path=path, level=level):
                    waiting = self.follow_path(f"{path}?{LONG}&level={level}", tag=tag)
                    change(number)
                    answer, seconds = waiting()
                    now = self.client.request("GET", path)
                    self.assertEqual(answer.status, 200)
                    self.assertEqual(answer.headers["ETag"], now.headers["ETag"])
                    for document in (answer.json, now.json):
                        document.pop("complete-before", None)
                    self.assertEqual(answer.json, now.json)
                    self.assertNotEqual(answer.headers["ETag"], tag)
                    self.assertLess(seconds, 9 * PATIENCE, "told, and not found by looking again")
                    tag = answer.headers["ETag"]

    def test_collections_without_a_change(self):
        other = self.cluster.client(proxy=1)
        for path, change in self.collections():
            change(1)
            change(2)
            same = {"If-None-Match": self.client.request("GET", path).headers["ETag"]}
            for query in ("", "?wait=300ms"):
                for method in ("GET", "HEAD"):
                    answer = other.request(method, path + query, headers=same)
                    self.assertEqual(answer.status, 304, path + query)
            if "counters" not in path:
                self.assertEqual(other.request("GET", f"{path}?limit=1", headers=same).status, 200)

    def test_one_element_comes_and_goes(self):
        sets = f"/v1/sets/social/{self.prefix}"
        path = f"{sets}/elements/ada"
        self.assertEqual(self.client.request("GET", f"{path}?wait=300ms").status, 404)
        coming = self.follow_path(f"{path}?{LONG}")
        self.write(f"{sets}:add", {"elements": ["grace"]})
        self.write(f"{sets}:add", {"elements": ["ada"]})
        answer, _ = coming()
        self.assertEqual(answer.json, {"element": "ada"})
        going = self.follow_path(f"{path}?{LONG}", tag=answer.headers["ETag"])
        self.write(f"{sets}:remove", {"elements": ["ada"]})
        answer, seconds = going()
        self.assertEqual(answer.status, 404)
        self.assertLess(seconds, 9 * PATIENCE)

    def test_what_has_a_life_ends_unasked(self):
        """No node tells of that."""
        ended = {}
        timeline = f"/v1/timelines/social/{self.prefix}"
        self.client.request("POST", f"{timeline}?level=all&{BRIEF}", body=b"x")
        self.client.put(self.prefix, b"x", BRIEF)
        for path, name in ((f"{timeline}?", "entries"),
                           (f"/v1/kv/default?prefix={self.prefix}&", "keys")):
            page = self.client.request("GET", path[:-1])
            self.assertEqual(len(page.json[name]), 1)
            ended[name] = self.follow_path(path + LONG, tag=page.headers["ETag"])
        for name, end in ended.items():
            answer, seconds = end()
            self.assertEqual(answer.json[name], [])
            self.assertLess(seconds, 8 * PATIENCE)

    def test_what_cannot_wait_says_so(self):
        for method, path, detail in (
                ("GET", "/v1/kv/default/x?wait=50", "a duration like 500ms, 50s or 2m"),
                ("GET", "/v1/kv/default/x?wait=6m", "5m at most"),
                ("PUT", "/v1/kv/default/x?wait=1s", "wait"),
                ("GET", "/v1/kv/default?wait=1h", "5m at most"),
                ("GET", "/v1/timelines/social?wait=1s", "write a key for each"),
                ("GET", f"/v1/timelines/social/x/entries/{32 * '1'}?wait=1s", "its timeline")):
            answer = self.client.request(method, path, body=b"x" if method == "PUT" else None)
            self.assertEqual(answer.slug, "bad-query", answer)
            self.assertIn(detail, answer.problem["detail"])


class WaitingThroughFailures(ClusterTest):
    options = {"proxies": 2}
    follow, follow_path, waits = Waiting.follow, Waiting.follow_path, Waiting.waits

    def setUp(self):
        for process in self.cluster.processes():
            if process.process.poll() is not None:
                process.start()
        for proxy in range(len(self.cluster.proxies)):
            wait_until(lambda number=proxy: self.cluster.reaches_all(number), 30, "all is well")
        super().setUp()

    def test_a_node_dies_and_a_proxy_stops(self):
        tag = self.client.put("key", b"old", "level=all").headers["ETag"]
        waiting = self.follow("key", f"{LONG}&level=strong", tag=tag)
        self.cluster.nodes[0].kill()
        self.assertEqual(self.client.put("key", b"new", "timeout=5s").status, 204)
        answer, _ = waiting()
        self.assertEqual(answer.body, b"new")
        waiting = self.follow("key", tag=answer.headers["ETag"])
        self.cluster.proxies[1].process.send_signal(signal.SIGTERM)
        answer, seconds = waiting()
        self.assertEqual(answer.status, 304)
        self.assertLess(seconds, 20 * PATIENCE)
        self.assertEqual(self.cluster.proxies[1].terminate(), 0)

    def test_who_waits_for_a_timeline_goes_on_elsewhere(self):
        path = f"/v1/timelines/social/{self.prefix}"
        waiting = self.follow_path(f"{path}?{LONG}&level=quorum", tag=self.append(path, "old"))
        self.cluster.nodes[1].kill()
        tag = self.append(path, "new")
        answer, _ = waiting()
        self.assertEqual([entry["value"] for entry in answer.json["entries"]], ["new", "old"])
        self.assertEqual(answer.headers["ETag"], tag)
        waiting = self.follow_path(f"{path}?{LONG}", tag=tag)
        self.cluster.proxies[1].kill()
        self.append(path, "newer")
        self.assertIsNone(waiting()[0])
        answer, _ = self.follow_path(f"{path}?{LONG}", proxy=0, tag=tag)()
        self.assertEqual(answer.json["entries"][0]["value"], "newer")

    def test_a_replaced_entry_is_news_once_however_large_it_is(self):
        for size in 8000, 66000, 90000:
            path = f"/v1/timelines/social/{self.prefix}{size}?level=all&timeout=5s"
            entry = self.client.request("POST", path, body=b"x" * size).json["id"]
            tag = self.client.request("GET", path).headers["ETag"]
            self.client.request("POST", f"{path}&id={entry}", body=b"y" * size)
            for status in 200, 304:
                answer = self.client.request("GET", f"{path}&wait=100ms",
                                             headers={"If-None-Match": tag})
                self.assertEqual(answer.status, status, size)
                tag = answer.headers["ETag"]

    def append(self, path, value):
        """Returns the timeline's ETag."""
        answer = self.client.request("POST", f"{path}?level=quorum&timeout=5s", body=value,
                                     headers={"Content-Type": "text/plain"})
        self.assertEqual(answer.status, 201, answer)
        return self.client.request("GET", f"{path}?timeout=5s").headers["ETag"]


if __name__ == "__main__":
    unittest.main()
