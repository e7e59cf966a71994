#!/usr/bin/env python3
# labels: integration sanitized
"""`:get` reads many keys or counters as single reads would."""
import contextlib
import json
import unittest

from cluster import ClusterTest, Threads, in_threads, wait_until


class ManyTest(ClusterTest):
    def many(self, names, query="", path="kv/default", client=None, **options):
        return (client or self.client).request(
            "POST", f"/v1/{path}:get?{query}",
            json.dumps({"names": [self.prefix + name for name in names]}), **options)

    def values(self, *arguments, **options):
        answer = self.many(*arguments, **options)
        self.assertEqual(answer.status, 200, answer)
        return [item["value"] if item["found"] else None for item in answer.json["items"]]


class Healthy(ManyTest):
    def test_keys_of_every_kind_at_every_level(self):
        key = self.prefix + "a"
        for ns in ("default", "bank", "social", "cache"):
            etag = self.client.put(key, b"x", "level=all", ns).headers["ETag"]
            self.client.put(self.prefix + "gone", b"x", "level=all", ns)
            self.client.delete(self.prefix + "gone", "level=all", ns)
            found = {"name": key, "found": True, "etag": etag, "encoding": "text", "value": "x",
                     "content-type": self.client.get(key, "", ns).headers["Content-Type"]}
            for query in ("", "r=1", "level=eventual", "level=session", "level=quorum", "level=all",
                          "level=bounded&max-stale=1s"):
                with self.subTest(ns=ns, query=query):
                    answer = self.many(["a", "gone", "a"], query, f"kv/{ns}")
                    self.assertEqual(answer.json["items"],
                                     [found, {"name": self.prefix + "gone", "found": False}, found])
                    self.assertEqual(*(
                        [one["level"], one["asked"], one["r"], "bound" in one]
                        for one in (answer.receipt, self.client.get(key, query, ns).receipt)))

    def test_values_keep_their_bytes(self):
        longest = "k" * (4096 - len(self.prefix))
        self.client.put(self.prefix + "json", b" [1] ",
                        headers={"Content-Type": "application/json"})
        self.client.put(self.prefix + 'ü/"%41', b"\xff", "ttl=1h")
        self.client.put(self.prefix + longest, b"")
        names = ["json", 'ü/"%41', longest]
        self.assertEqual(self.values(names), [[1], "/w==", ""])
        self.assertEqual(self.values(names, "values=bytes"), [" [1] ", "/w==", ""])
        self.assertEqual(["expires" in item for item in self.many(names).json["items"]],
                         [False, True, False])

    def test_counters_of_every_kind(self):
        for ns in ("default", "bank", "social"):
            self.client.add(self.prefix + "a", -2**60, "", ns)
            self.assertEqual(self.values("ab", "", f"counters/{ns}"), [-2**60, None])
            self.assertEqual(self.values("a", "numbers=text", f"counters/{ns}"), [str(-2**60)])
        self.client.put(self.prefix + "b", b"text")
        answer = self.many("ab", path="counters/default")
        self.assertEqual(answer.slug, "not-a-counter")
        self.assertRegex(answer.problem["detail"], "^Counter .* cannot be read.*not a number")

    def test_a_snapshot_shows_one_moment(self):
        for path in ("kv/bank", "counters/social"):
            ns = path.split("/")[1]
            self.client.add(self.prefix + "a", 1, "", ns)
            snapshot = self.client.request("POST", "/v1/snapshots").json["id"]
            before = self.values("ab", "", path)
            for name in "ab":
                self.client.add(self.prefix + name, 1, "", ns)
            self.assertEqual(self.values("ab", f"snapshot={snapshot}", path), before)
            self.client.request("DELETE", f"/v1/snapshots/{snapshot}")
            self.assertEqual(self.many("ab", f"snapshot={snapshot}", path).status, 410)

    def test_several_readers_of_a_thousand_names(self):
        def read(number):
            client = self.cluster.client()
            self.addCleanup(client.close)
            self.assertEqual(
                self.values(map(str, range(1000)), "timeout=30s",
                            ("counters/bank", "counters/social")[number % 2], client),
                999 * [None] + [7])
        for ns in ("bank", "social"):
            self.client.add(self.prefix + "999", 7, "", ns)
        in_threads(read, 6)

    def test_only_the_names_that_change_are_held(self):
        def add(_):
            with contextlib.closing(self.cluster.client()) as client:
                while not load.stop.is_set():
                    client.add(self.prefix + "0", 1, "", "bank")
        position = self.client.request("GET", "/v1/changes/bank?since=now").json["position"]
        load = Threads(add, 2)
        with load:
            for count in 5 * (50, 300):
                self.values(map(str, range(count)), "timeout=60s", "counters/bank")
        page = self.client.request("GET", f"/v1/changes/bank?since={position}").json
        self.assertLessEqual({change["key"] for change in page["changes"]
                              if change["key"].startswith(self.prefix)}, {self.prefix + "0"})

    def test_too_many_bytes_are_refused(self):
        self.client.put(self.prefix + "a", 2**20 * b"v", "timeout=30s")
        self.client.put(self.prefix + "b", b"v")
        self.assertEqual(self.values("aaaa", "timeout=30s"), 4 * [2**20 * "v"])
        answer = self.many("aaaab", "timeout=30s")
        self.assertEqual(answer.status, 413)
        self.assertIn("exceed the 4194304 bytes", answer.problem["detail"])

    def test_mistakes_are_explained(self):
        for names, query, path, words in (
                (1001 * "a", "", "kv/bank", "1001 names; at most 1000"),
                ([], "", "kv/bank", "no names"), (["a" * 4097], "", "kv/social", "at most 4096"),
                (["a" * 1025], "", "counters/social", "at most 1024"),
                ("a", "level=strong", "counters/social", "no single state"),
                ("a", "", "counters/cache", "has no counters"),
                ("a", "wait=1s", "kv/bank", "no query parameter"),
                ("a", "values=0", "kv/bank", "bytes was expected")):
            with self.subTest(words):
                self.assertIn(words, self.many(names, query, path).problem["detail"])


class Outage(ManyTest):
    def test_levels_fallbacks_and_sessions(self):
        def read_in(session):
            return self.many("ab", "level=session", "kv/cache", headers={"Session-Token": session})
        first, *others = self.cluster.nodes
        first.terminate()
        self.client.put(self.prefix + "b", b"new", "", "cache")
        self.assertRegex(self.many("b", "level=all").problem["detail"],
                         "^Key .* cannot be read.*node-1")
        token = self.many("ab", "level=session", "kv/cache").headers["Session-Token"]
        self.assertEqual(read_in(token).json["items"][1]["value"], "new")
        # The proxy restarts too, so that nobody can bring the first node what it has missed.
        for process in (*self.cluster.proxies, *others):
            process.terminate()
        first.start(wait=False)
        self.cluster.proxies[0].start(wait=False)
        wait_until(lambda: self.cluster.proxies[0].get("/v1/kv/cache/a?level=eventual")[0] == 404,
                   10, "the first node answers")
        self.client.close()
        self.assertEqual(read_in(token).status, 503)
        self.assertEqual(self.values("ab", "level=session", "kv/cache"), [None, None])
        for path in ("kv/bank", "counters/social"):
            receipt = self.many(200 * "a", "level=quorum&else=eventual", path).receipt
            self.assertEqual((receipt["level"], receipt["asked"]), ("eventual", "quorum"))


if __name__ == "__main__":
    unittest.main()
