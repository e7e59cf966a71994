#!/usr/bin/env python3
# labels: integration
"""What each replica has of a key, for those who wonder why they have read an old value."""
import unittest

from client import target
from cluster import ClusterTest, wait_until


class KeyReplicas(ClusterTest):
    namespace = "cache"

    def ask(self, key, query="", method="GET"):
        path = target(self.namespace, key).replace("/kv/", "/replicas/", 1)
        return self.client.request(method, path + query)

    def look(self, key, query=""):
        answer = self.ask(key, query)
        self.assertEqual(answer.status, 200, answer)
        return answer.json

    def states(self, key):
        return {one["node"]: one["state"] for one in self.look(key)["replicas"]}

    def test_no_copy_is_called_the_newest_while_most_are_silent(self):
        self.client.put(self.prefix, b"old", "level=all")
        with self.cluster.paused(self.cluster.nodes[1:]):
            found = self.look(self.prefix, "?timeout=300")
        self.assertEqual(sorted(one["state"] for one in found["replicas"]),
                         ["silent", "silent", "uncertain"])
        self.assertNotIn("newest", found["summary"])
        self.assertIn("may have something newer", found["summary"])
        wait_until(lambda: self.look(self.prefix)["agree"] == 3, 60, "all answer again")

    def test_one_that_was_away_has_the_old_value(self):
        away = self.cluster.nodes[2]
        key = f"{self.prefix}/ä b/replicas"
        tag = self.client.put(key, b"old", "level=all").headers["ETag"]
        found = self.look(key)
        self.assertEqual((found["n"], found["agree"]), (3, 3), found)
        self.assertEqual({one["etag"] for one in found["replicas"]}, {tag})
        self.assertEqual(self.client.get(key).body, b"old")
        away.pause()
        self.client.put(key, bytes(100000), "timeout=5s")  # more than a reply shows unasked
        found = self.look(key, "?timeout=300")
        self.assertEqual(found["agree"], 2, found)
        self.assertEqual({one.get("size") for one in found["replicas"]}, {100000, None})
        self.assertIn(f"{away.name} did not answer", found["summary"])
        text = self.cluster.quorate("key", f"{self.namespace}/{key}", status=1)
        self.assertRegex(text, rf"\n{away.name} +silent\n")
        away.resume()
        wait_until(lambda: self.look(key)["agree"] == 3, 60, "the last one has it too")
        text = self.cluster.quorate("key", f"{self.namespace}/{key}")
        self.assertEqual(text.split("\n")[0], "All 3 replicas have the newest value.")

    def test_a_key_is_read_as_it_is_typed(self):
        for end in "replicas", "operations/deploy", "operations/x:resolve":
            path = f"{target(self.namespace, self.prefix)}/{end}"
            self.assertEqual(self.client.request("GET", path).slug, "key-not-found")
            self.assertEqual(self.client.request("PUT", f"{path}?level=all", b"3").status, 204)
            self.assertEqual(self.client.request("GET", path).body, b"3")
            self.assertEqual(self.client.get(f"{self.prefix}/{end}").body, b"3")

    def test_no_value_and_nonsense(self):
        self.assertEqual(set(self.states(self.prefix).values()), {"absent"})
        for query in ("level=strong", "timeout=0", "x=1"):
            self.assertEqual(self.ask(self.prefix, f"?{query}").status, 400, query)
        self.assertEqual(self.ask("x", method="PUT").status, 405)
        self.assertIn("NAMESPACE/KEY", self.cluster.quorate("key", "cache", status=2))


if __name__ == "__main__":
    unittest.main()
