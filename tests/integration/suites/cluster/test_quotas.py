#!/usr/bin/env python3
# labels: integration
"""A namespace's quota and its default ttl."""
import json
import tempfile
import unittest

from client import new_key
from cluster import ClusterTest, wait_until

JSON = {"Content-Type": "application/json"}
NDJSON = {"Content-Type": "application/x-ndjson"}


class Quotas(ClusterTest):
    options = {"namespaces": [
        {"id": 1, "name": "default", "kind": "mixed", "timeout_ms": 10000},
        {"id": 2, "name": "shop", "kind": "cas", "timeout_ms": 10000, "bytes_max": 100000},
        {"id": 3, "name": "feed", "kind": "crdt", "timeout_ms": 10000, "bytes_max": 50000, "n": 2},
        {"id": 4, "name": "cache", "kind": "mixed", "timeout_ms": 10000, "ttl": 3600},
        {"id": 5, "name": "news", "kind": "crdt", "timeout_ms": 10000, "ttl": 3600},
        {"id": 6, "name": "till", "kind": "cas", "timeout_ms": 10000, "bytes_max": 10000},
        {"id": 7, "name": "wall", "kind": "crdt", "timeout_ms": 10000, "bytes_max": 10000},
        {"id": 8, "name": "pages", "kind": "lww", "timeout_ms": 10000, "bytes_max": 10000},
        {"id": 9, "name": "likes", "kind": "crdt", "timeout_ms": 10000, "bytes_max": 10000}]}

    def await_space(self, name, least, most):
        def is_shown():
            text = self.cluster.client().request("GET", "/metrics").body.decode()
            shown = text.partition(f'quo_namespace_bytes{{namespace="{name}"}} ')[2].split("\n")[0]
            return shown and least <= int(shown) <= most
        wait_until(is_shown, 30, f"{name} has {least} to {most} bytes")

    def assert_refused(self, answer):
        self.assertEqual((answer.status, answer.slug, answer.problem["outcome"]),
                         (507, "quota-exceeded", "not-applied"))

    def test_keys_are_refused_until_enough_is_deleted(self):
        client = self.cluster.client(namespace="shop")
        for key in ("a", "b"):
            self.assertEqual(client.put(key, bytes(60000), "level=all").status, 204)
        self.await_space("shop", 120000, 121000)
        self.assertRegex(self.cluster.quorate("namespace", "list"),
                         r"(?m)^shop .* none +120 kB +100 kB +none$")
        for answer in (client.put("c", b"1"), client.add("c", 1), client.patch("c", {"a": 1})):
            self.assert_refused(answer)
        lines = [{"op": "delete", "ns": "shop", "key": "a"},
                 {"op": "put", "ns": "shop", "key": "c", "value": "1"}]
        self.assert_refused(client.request("POST", "/v1/batch?atomic=1",
                                           "\n".join(map(json.dumps, lines)),
                                           {**NDJSON, **new_key()}))
        self.assertEqual((client.get("a").status, client.get("c").status), (200, 404))
        self.assertEqual(client.put("c", b"1", namespace="default").status, 204)

        # The estimate holds while a node is down.
        self.cluster.nodes[0].terminate()
        self.addCleanup(self.cluster.nodes[0].start)
        self.assertEqual(client.delete("a").status, 204)
        self.await_space("shop", 60000, 61000)
        self.assertEqual(client.put("c", b"1").status, 204)

    def test_collections_count_and_a_higher_quota_helps(self):
        client = self.client
        post, old = (client.request("POST", "/v1/timelines/feed/t?level=all",
                                    value).headers["Location"] for value in (bytes(60000), "old"))
        self.await_space("feed", 60000, 61000)
        elements = json.dumps({"elements": ["e"]})
        self.assert_refused(client.request("POST", "/v1/timelines/feed/t", b"1"))
        self.assert_refused(client.request("PUT", post, b"1"))
        self.assert_refused(client.request("POST", f"{post}:copy", '{"names": ["home"]}'))
        client.request("DELETE", f"{old}?level=all")
        self.assertEqual(client.request("POST", f"{old}:copy", '{"names": ["home"]}').status, 200)
        self.assert_refused(client.request("POST", "/v1/sets/feed/s:add", elements, JSON))
        self.assertLess(client.request("POST", "/v1/sets/feed/s:remove", elements, JSON).status,
                        300)
        self.cluster.quorate("namespace", "set", "feed", "--bytes-max", "1MiB")
        self.assertLess(client.request("POST", "/v1/timelines/feed/t", b"1").status, 300)

    def test_a_repeated_write_gets_its_first_answer_at_the_quota(self):
        lines = "\n".join(json.dumps({"op": "add", "ns": "till", "key": key, "by": 1})
                          for key in "ab")
        writes = [("POST", "/v1/batch?atomic=1", lines, NDJSON),
                  ("PUT", "/v1/kv/till/c?level=all", "1", {}),
                  ("POST", "/v1/counters/till/d:add?level=all", '{"by":1}', JSON),
                  ("POST", "/v1/counters/wall/e:add?level=all", '{"by":1}', JSON),
                  ("POST", "/v1/timelines/wall/f?level=all", "1", {})]

        def send_all(key):
            return [self.client.request(*request, {**headers, "Idempotency-Key": key})
                    for *request, headers in writes]

        def counts():
            return [self.client.request("GET", f"/v1/counters/{name}?level=all").json["value"]
                    for name in ("till/a", "till/b", "till/d", "wall/e")] + [
                len(self.client.request("GET", "/v1/timelines/wall/f?level=all").json["entries"])]

        first = send_all("early")
        for name in ("till", "wall"):
            self.client.put("filler", bytes(20000), "level=all", name)
            self.await_space(name, 20000, 22000)
        for before, again in zip(first, send_all("early")):
            self.assertLess(again.status, 300, again)
            self.assertIn("idempotent-replayed", f"{again.headers}{again.body}".lower(), again)
            if "level=all" in before.headers.get("Consistency-Receipt", "") and before.status > 200:
                self.assertEqual(again.headers["ETag"], before.headers["ETag"])
        for answer in send_all("late"):
            self.assert_refused(answer)
            self.assertEqual(answer.problem["limit"], 10000)
        self.assertEqual(counts(), [1] * 5)

        # A refusal at the quota decides nothing.
        for name in ("till", "wall"):
            self.client.delete("filler", "level=all", name)
            self.await_space(name, 0, 9000)
        self.assertLess(max(answer.status for answer in send_all("late")), 300)
        self.assertEqual(counts(), [2] * 5)

    def test_a_deferred_addition_gets_its_first_answer_at_the_quota(self):
        def add_all(query=""):
            return [self.client.request("POST", f"/v1/counters/likes/post:add?level=quorum{query}",
                                        '{"by":1}', {**JSON, "Idempotency-Key": f"like-{number}"})
                    for number in range(12)]

        node = self.cluster.nodes[0]
        node.kill()
        try:
            self.assertLess(max(answer.status for answer in add_all()), 300)
            self.client.put("filler", bytes(20000), "level=quorum", "likes")
            self.await_space("likes", 20000, 30000)
            for answer in add_all() + add_all("&not-before=2020-01-01T00:00:00Z"):
                self.assertEqual(answer.headers.get("Idempotent-Replayed"), "?1", answer)
        finally:
            node.start()
            self.cluster.wait_for_links()
        self.assertEqual(self.client.request("GET", "/v1/counters/likes/post?level=all").json,
                         {"value": 12})

    def test_expired_values_stop_counting(self):
        client = self.cluster.client(namespace="pages")
        client.put("stays", bytes(5000), "level=all")
        client.put("changed", bytes(1000), "level=all&ttl=1h")
        client.put("changed", bytes(1000), "level=all")
        client.put("goes", bytes(20000), "level=all&ttl=3s")
        self.await_space("pages", 26000, 27000)
        self.await_space("pages", 6000, 7000)
        for node in self.cluster.nodes:
            node.terminate()
            node.start()
        self.cluster.wait_for_links()
        self.assertEqual(client.put("goes", bytes(2000), "level=all").status, 204)
        self.await_space("pages", 8000, 9000)

    def test_sizes_and_times_are_taken_as_people_write_them(self):
        self.cluster.quorate("namespace", "add", "sized", "--kind", "lww")
        for size, ttl, wanted in (("10 GB", "2 hours", (10 ** 10, 7200)),
                                  ("1.5gib", "0.5m", (3 << 29, 30))):
            self.cluster.quorate("namespace", "set", "sized", "--bytes-max", size, "--ttl", ttl)
            found = json.loads(self.cluster.proxies[0].get("/v1/cluster/map")[2])["namespaces"]
            self.assertEqual([(one["bytes_max"], one["ttl"]) for one in found
                              if one["name"] == "sized"], [wanted])

    def test_the_default_ttl_is_for_values_that_name_none(self):
        client = self.cluster.client(namespace="cache")

        def hours():
            return {key: round(float(client.get(key).headers.get("Quorate-Ttl", 0)) / 3600)
                    for key in "abcdefg"}
        client.put("a", b"1")
        client.put("b", b"1", "level=quorum")
        client.put("c", b"1", "ttl=5h")
        client.put("d", b"1", "ttl=none")
        client.add("d", 1)
        client.add("e", 1)
        client.patch("f", {"a": 1})
        client.put("g", b"{}", "ttl=none")
        client.patch("g", {"a": 1})
        wanted = {"a": 1, "b": 1, "c": 5, "d": 0, "e": 1, "f": 1, "g": 0}
        self.assertEqual(hours(), wanted)
        self.assertEqual(client.patch("g", {}, "ttl=none").slug, "bad-query")
        for query in ("", "?ttl=none"):
            client.request("POST", f"/v1/timelines/news/t{query}", b"1")

        def entries():
            page = client.request("GET", "/v1/timelines/news/t").json
            return ["expires" in entry for entry in page["entries"]]
        self.assertEqual(entries(), [False, True])

        with tempfile.TemporaryDirectory() as folder:
            self.cluster.quorate("backup", folder, "--namespace", "cache", "--namespace", "news")
            for key in wanted:
                client.delete(key)
            client.request("DELETE", "/v1/timelines/news/t")
            self.cluster.quorate("restore", folder)
        self.assertEqual((hours(), entries()), (wanted, [False, True]))


if __name__ == "__main__":
    unittest.main()
