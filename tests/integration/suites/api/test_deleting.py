#!/usr/bin/env python3
# labels: integration sanitized
"""DELETE of timelines, sets, counters and prefixes; reads in batches; entries with given ids."""
import json
import unittest

from client import new_key
from cluster import ClusterTest

LINES = {"Content-Type": "application/x-ndjson"}


class Deleting(ClusterTest):
    namespace = "social"

    def batch(self, *lines):
        body = "\n".join(json.dumps({"ns": "social", "key": self.prefix, **one}) for one in lines)
        answers = self.client.request("POST", "/v1/batch", body, LINES).body.splitlines()
        self.assertEqual(len(answers), len(lines) + 1)
        return [json.loads(answer) for answer in answers[:-1]]

    def call(self, method, kind, rest="", body=None, headers=None):
        return self.client.request(method, f"/v1/{kind}/social/{self.prefix}{rest}", body, headers)

    def delete(self, kind, rest=""):
        answer = self.call("DELETE", kind, rest)
        self.assertEqual(answer.status, 200, answer)
        return answer.json["deleted"], answer.json["more"]

    def append(self, count):
        return [self.call("POST", "timelines", "", str(i), new_key() if i % 2 else {}).json["id"]
                for i in range(count)]

    def ids(self, query=""):
        page = self.call("GET", "timelines", f"?level=quorum{query}").json
        return [entry["id"] for entry in reversed(page["entries"])]

    def names(self, kind):
        return self.client.request("GET", f"/v1/{kind}/social?prefix={self.prefix}").json[kind]

    def test_trimming_and_after(self):
        ids = self.append(7)
        self.assertEqual(self.ids(f"&after={ids[3]}"), ids[4:])
        page = self.call("GET", "timelines", f"?level=quorum&after={ids[3]}&limit=2")
        rest = self.client.request("GET", page.headers["Link"].split(">")[0][1:]).json
        self.assertEqual(([one["id"] for one in rest["entries"]], rest["before"]), (ids[4:5], None))
        for query, deleted, left in ((f"?before={ids[2]}", 2, 5), ("?keep=9", 0, 5),
                                     ("?keep=5", 0, 5), ("?keep=2", 3, 2), ("?keep=0", 2, 0)):
            self.assertEqual(self.delete("timelines", query), (deleted, False), query)
            self.assertEqual(self.ids(), ids[7 - left:], query)
        self.assertEqual(self.names("timelines"), [])

    def test_each_request_does_a_piece(self):
        self.batch(*[{"op": "append", "level": "all"}] * 1100)
        self.assertEqual(self.delete("timelines", "?timeout=60s"), (1000, True))
        # A replica that still lacks the first deletes can make a request end early.
        pieces = [self.delete("timelines", "?timeout=60s")]
        while pieces[-1][1] and len(pieces) < 100:
            pieces.append(self.delete("timelines", "?timeout=60s"))
        self.assertEqual((sum(count for count, _ in pieces), pieces[-1][1]), (100, False))
        self.assertEqual(self.ids(), [])

    def test_what_is_refused_deletes_nothing(self):
        ids = self.append(1)
        self.client.put(self.prefix, b"stays")
        for target, headers, slug in (
                ("/v1/kv/social", {}, "bad-query"), ("/v1/kv/social?prefix=", {}, "bad-query"),
                ("/v1/kv/social/", {}, "bad-key"), ("/v1/sets/bank/a", {}, "kind-mismatch"),
                ("/v1/counters/cache/a", {}, "kind-mismatch"), ("?before=", {}, "bad-query"),
                ("?keep=", {}, "bad-query"), ("?keep=10001", {}, "bad-query"),
                ("?kep=1", {}, "bad-query"), (f"?keep=0&before={ids[0]}", {}, "bad-query"),
                ("?else=eventual", {}, "bad-consistency"), ("", new_key(), "bad-header"),
                ("", {"If-Match": "*"}, "bad-header")):
            path = "" if target[:1] == "/" else f"/v1/timelines/social/{self.prefix}"
            answer = self.client.request("DELETE", path + target, None, headers)
            self.assertEqual(answer.slug, slug, (target, answer))
        self.assertEqual((self.ids(), self.client.get(self.prefix).body), (ids, b"stays"))

    def test_prefixes_and_counters_in_other_kinds(self):
        for ns in ("default", "bank", "cache"):
            for key in ("/a", "/b", ""):
                put = self.client.put(self.prefix + key, b"1", "level=session", namespace=ns)
            gone = self.client.request(
                "DELETE", f"/v1/kv/{ns}?prefix={self.prefix}/&level=eventual", None,
                {"Session-Token": put.headers["Session-Token"]})
            self.assertEqual((gone.json, gone.receipt["level"]),
                             ({"deleted": 2, "more": False}, "quorum"))
            read = self.client.get(self.prefix + "/b", "level=session", namespace=ns,
                                   headers={"Session-Token": gone.headers["Session-Token"]})
            self.assertEqual(read.status, 404)
            # A quorum is asked, and the third replica too if the delete has yet to reach one.
            self.assertIn(read.receipt["replies"], (2, 3))
            self.assertEqual(self.client.get(self.prefix, namespace=ns).body, b"1")
        for deleted in (1, 0):
            answer = self.client.counter(self.prefix, namespace="bank", method="DELETE")
            self.assertEqual(answer.json["deleted"], deleted)

    def test_nodes_that_are_only_late_are_not_called_unreachable(self):
        with self.cluster.paused():
            late = self.client.request("DELETE", f"/v1/kv/bank?prefix={self.prefix}&timeout=100ms")
        self.assertGreater(late.status, 500)
        self.assertNotIn(b"cannot be reached", late.body)

    def test_nothing_comes_back_with_a_node(self):
        self.append(3)
        keys = [new_key() for _ in range(12)]  # so that every replica has a slot
        for key in keys:
            self.client.add(self.prefix, 1, "level=all", headers=key)
        self.batch({"op": "add-elements", "elements": ["a", "b"], "level": "all"},
                   {"op": "put", "value": "x", "level": "all"})
        self.cluster.nodes[0].kill()
        for kind, count in (("timelines", 3), ("sets", 2), ("counters", 1)):
            self.assertEqual(self.delete(kind), (count, False))
        self.client.request("DELETE", f"/v1/kv/social?prefix={self.prefix}")
        self.cluster.nodes[0].start()
        self.cluster.wait_for_links()
        for key in keys:
            self.assertEqual(self.client.add(self.prefix, 1, headers=key).status, 204)
        self.cluster.nodes[1].kill()
        self.addCleanup(self.cluster.nodes[1].start)
        self.assertEqual([self.names(kind) for kind in ("timelines", "sets", "counters")], [[]] * 3)
        self.assertEqual((self.client.counter(self.prefix, "level=quorum").status,
                          self.client.get(self.prefix).status), (404, 404))
        for by in (0, 5):
            self.client.add(self.prefix, by)
            self.assertEqual(self.client.counter(self.prefix, "level=quorum").json, {"value": by})
        self.assertEqual(len(self.names("counters")), 1)

    def test_entries_come_back_under_their_ids(self):
        ids = self.append(2) + ["0" * 5 + "1" * 27, "0" * 5 + "2" * 27 + "f" * 32]  # from 1970
        self.delete("timelines")
        for one in ids:
            self.assertEqual(self.call("POST", "timelines", f"?id={one}", one).json, {"id": one})
            self.assertEqual(self.call("GET", "timelines", f"/entries/{one}").body, one.encode())
        self.assertEqual(self.ids(), sorted(ids))
        tag = self.call("GET", "timelines").headers["ETag"]
        self.call("POST", "timelines", f"?id={ids[0]}", b"replaced")
        self.assertNotEqual(self.call("GET", "timelines").headers["ETag"], tag)
        self.assertEqual(self.call("DELETE", "timelines", f"/entries/{ids[3]}").status, 204)
        self.assertEqual(self.ids(), sorted(ids[:3]))
        self.assertEqual(self.call("POST", "timelines", "?id=" + "7" * 32, b"").slug, "bad-query")

    def test_reads_in_a_batch_and_names_with_slashes(self):
        self.prefix += "/posts/ada"
        entry = self.call("POST", "timelines", "", b'{\r\n"a": 1}',
                          {"Content-Type": "application/json"}).json["id"]
        self.batch({"op": "add", "by": 3}, {"op": "add-elements", "elements": ["a/b"]})
        page, none, elements, counter = self.batch(
            {"op": "entries", "limit": 1}, {"op": "entries", "after": entry}, {"op": "elements"},
            {"op": "counter", "numbers": "text"})
        self.assertEqual([page["document"]["entries"][0]["value"], none["document"]["entries"],
                          elements["document"]["elements"], counter["document"]],
                         [{"a": 1}, [], ["a/b"], {"value": "3"}])
        self.assertEqual([self.call("GET", kind, rest).status for kind, rest in (
            ("timelines", f"/entries/{entry}"), ("sets", "/elements/a/b"), ("sets", "/elements/c"),
            ("counters", ""))], [200, 200, 404, 200])


if __name__ == "__main__":
    unittest.main()
