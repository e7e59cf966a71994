#!/usr/bin/env python3
# labels: integration
"""What answers say beside their value: conditions of reads, HEAD, and what caches and browsers may
do with them."""
import json
import unittest

from client import curl
from cluster import Cluster, ClusterTest, wait_until

OTHER = '"0123456789abcdef0123456789abcdef"'


class Reads(ClusterTest):
    """Conditions, HEAD, and what is not there, on every path that has them."""

    def tagged(self):
        """(path, its ETag) of a value, a counter and an entry."""
        self.client.put(self.prefix, b"value")
        self.client.add(self.prefix + "n", 1)
        entry = self.client.request("POST", f"/v1/timelines/social/{self.prefix}", body=b"hello")
        for path in (self.target(self.prefix), f"/v1/counters/default/{self.prefix}n",
                     entry.headers["Location"]):
            yield path, self.client.request("GET", path).headers["ETag"]

    def test_conditions_are_kept(self):
        for path, tag in self.tagged():
            for method in ("GET", "HEAD"):
                for field, value, status in (
                        ("If-None-Match", tag, 304), ("If-None-Match", f"W/{tag}", 304),
                        ("If-None-Match", OTHER, 200), ("If-Match", tag, 200),
                        ("If-Match", OTHER, 412), ("If-Match", f"W/{tag}", 412)):
                    with self.subTest(path=path, method=method, field=field, value=value):
                        answer = self.client.request(method, path, headers={field: value})
                        self.assertEqual((answer.status, answer.headers["ETag"]), (status, tag))
                        self.assertEqual(status == 200 and method == "GET" or status == 412 and
                                         method == "GET", answer.body != b"")

    def test_what_is_absent_is_404_whatever_the_condition(self):
        for path in (self.target(self.prefix), f"/v1/counters/default/{self.prefix}",
                     f"/v1/counters/social/{self.prefix}"):
            for field in ("If-Match", "If-None-Match"):
                for value in ("*", OTHER):
                    answer = self.client.request("GET", path, headers={field: value})
                    self.assertEqual((answer.status, answer.slug), (404, "key-not-found"))

    def test_a_weak_tag_is_named_to_writers(self):
        tag = self.client.put(self.prefix, b"1").headers["ETag"]
        answer = self.client.put(self.prefix, b"2", headers={"If-Match": f"W/{tag}"})
        self.assertEqual(answer.status, 412, answer)
        self.assertIn("weak", answer.problem["detail"])
        self.assertIn("without the W/", answer.problem["do"])
        self.assertEqual(self.client.put(self.prefix, b"2", headers={"If-Match": tag}).status, 204)

    def test_deleting_what_never_was(self):
        entries = f"/v1/timelines/social/{self.prefix}/entries/"
        past = self.client.put(self.prefix, b"x").headers["ETag"].strip('"')
        self.assertEqual(self.client.request("DELETE", entries + past).status, 204)
        for future in ("456cf2bb7f3d77271e7cb968e36d0bce", "f" * 32):
            answer = self.client.request("DELETE", entries + future)
            self.assertEqual((answer.status, answer.slug), (404, "key-not-found"), answer)

    def ask_both(self, path):
        """The answers to GET and HEAD; None if the page changed in between, as it does when it is
        complete before a later moment."""
        get, head, again = (self.client.request(method, path) for method in ("GET", "HEAD", "GET"))
        return (get, head) if get.body == again.body else None

    def test_head_of_listings(self):
        for number in range(3):
            self.client.put(f"{self.prefix}{number}", b"")
            self.client.request("POST", f"/v1/timelines/social/{self.prefix}", body=b"x")
        self.client.request("POST", f"/v1/sets/social/{self.prefix}:add",
                            body=b'{"elements":["a","b","c"]}',
                            headers={"Content-Type": "application/json"})
        for path in (f"/v1/kv/default?prefix={self.prefix}&limit=2",
                     f"/v1/timelines/social/{self.prefix}?limit=2",
                     f"/v1/sets/social/{self.prefix}?limit=2"):
            with self.subTest(path):
                get, head = wait_until(lambda p=path: self.ask_both(p), 10, "a page that stays")
                self.assertEqual((get.status, head.status, head.body), (200, 200, b""))
                for name in ("Content-Length", "Content-Type", "Link"):
                    self.assertEqual(head.headers[name], get.headers[name])

    def test_the_same_over_http_2(self):
        port = self.cluster.proxies[0].http_port
        for path, tag in self.tagged():
            status, version, body = curl("--http2-prior-knowledge", "-H", f"If-None-Match: {tag}",
                                         f"http://127.0.0.1:{port}{path}")
            self.assertEqual((status, version, body), (304, "2", b""))


class Copies(ClusterTest):
    """What others may do with an answer."""

    def test_caches_ask_again_and_keep_sessions_apart(self):
        self.client.put(self.prefix, b"value")
        for path, status in ((self.target(self.prefix), 200), (self.target("none"), 404),
                             (self.target("x" * 4097), 414), ("/nothing", 404), ("/", 200),
                             (f"/v1/kv/none/{self.prefix}", 404), ("/v1/kv/default", 200)):
            with self.subTest(path[:40]):
                answer = self.client.request("GET", path)
                self.assertEqual(answer.status, status)
                self.assertEqual(answer.headers["Cache-Control"], "no-cache")
        for path in (self.target(self.prefix), self.target("none")):
            answer = self.client.request("GET", f"{path}?level=session")
            self.assertTrue(answer.headers["Session-Token"])
            self.assertEqual(answer.headers["Cache-Control"], "private, no-cache")
            self.assertEqual(answer.headers["Vary"], "consistency, session-token")
        answer = self.client.put(self.prefix, b"value", "level=session")
        self.assertEqual(answer.headers["Cache-Control"], "private, no-cache")

    def test_a_stored_page_cannot_act_as_the_api(self):
        page = {"Content-Type": "text/html"}
        self.client.put(self.prefix, b"<script>1</script>", headers=page)
        entry = self.client.request("POST", f"/v1/timelines/social/{self.prefix}",
                                    body=b"<script>1</script>", headers=page)
        for path in (self.target(self.prefix), entry.headers["Location"]):
            for method in ("GET", "HEAD"):
                answer = self.client.request(method, path)
                self.assertEqual(answer.headers["Content-Security-Policy"], "sandbox")
                self.assertEqual(answer.headers["Content-Type"], "text/html")
        answer = self.client.put(self.prefix, b"<script>2</script>",
                                 headers={**page, "Prefer": "return=representation"})
        self.assertEqual(answer.headers["Content-Security-Policy"], "sandbox")


class Failures(unittest.TestCase):
    """An error says what is the matter, where, and what to do."""

    def test_nodes_that_are_away_are_named(self):
        with Cluster() as cluster:
            client = cluster.client()
            cluster.nodes[1].kill()
            answer = wait_until(lambda: self.refused(client.get("key", "level=all")), 10, "503")
            self.assertIn("needs 3 of 3 replicas, and this proxy cannot reach node-2.",
                          answer.problem["detail"])
            self.assertEqual((answer.problem["need"], answer.problem["got"]), (3, 2))
            answer = client.request("GET", "/v1/sets/social/s?level=all")
            self.assertIn("cannot reach node-2.", answer.problem["detail"])

    @staticmethod
    def refused(answer):
        return answer if answer.status == 503 else None

    def test_a_namespace_that_nodes_do_not_know_yet(self):
        with Cluster() as cluster:
            document = json.loads((cluster.folder / "map.json").read_text())
            document["namespaces"].append({"id": 9, "name": "new", "kind": "cas"})
            (cluster.folder / "map.json").write_text(json.dumps(document))
            cluster.proxies[0].terminate()
            cluster.proxies[0].start()
            client = cluster.client(namespace="new")
            for answer in (client.get("key"), client.put("key", b"value")):
                self.assertEqual((answer.status, answer.slug), (503, "maps-differ"), answer)
                self.assertIn("has a namespace new (id 9)", answer.problem["detail"])


if __name__ == "__main__":
    unittest.main()
