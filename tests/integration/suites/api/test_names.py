#!/usr/bin/env python3
# labels: integration
"""The names of timelines, sets and counters: those that are there, in order, page by page."""
import json
import re
import unittest
import urllib.parse

from client import new_key
from cluster import ClusterTest, wait_until

NEXT = re.compile(r'<([^>]*)>; rel="next"$')
# What has a meaning in paths, in JSON or in the order of names, of several lengths.
NAMES = ["a", "a/b", "a%2Fb", "a+b c", "aa", "b", "b~", "caf\u00e9", "{}", "\"", "x" * 300, "\x00",
         "zz/\u20ac", "zz/z"]


def quoted(text):
    return urllib.parse.quote(text, safe="")


class Names(ClusterTest):
    options = {"proxies": 2}

    def write(self, kind, name, namespace="social", **headers):
        path = f"/v1/{kind}/{namespace}/{quoted(self.prefix + name)}"
        verb, body, done = {"timelines": ("", "x", 201),
                            "sets": (":add", '{"elements": ["a", "b"]}', 200),
                            "counters": (":add", '{"by": 1}', None)}[kind]
        answer = self.client.request(
            "POST", f"{path}{verb}?level={'strong' if kind != 'counters' else 'all'}&timeout=20s",
            body=body, headers={"Content-Type": "application/json", **headers})
        self.assertIn(answer.status, (done,) if done else (200, 204), answer)
        return answer

    def delete_entry(self, appended):
        path = f"{appended.headers['Location']}?level=strong&timeout=20s"
        self.assertEqual(self.client.request("DELETE", path).status, 204)

    def names(self, kind, query="", namespace="social", prefix=""):
        """All names behind the test's own prefix, along the links."""
        path = (f"/v1/{kind}/{namespace}?timeout=20s&prefix={quoted(self.prefix + prefix)}"
                f"{'&' + query if query else ''}")
        found = []
        while path:
            answer = self.client.request("GET", path)
            self.assertEqual(answer.status, 200, answer)
            found += [urllib.parse.unquote(item["name"]) for item in answer.json[kind]]
            link = answer.headers["Link"]
            self.assertEqual(link is None, answer.json["cursor"] is None)
            path = link and NEXT.match(link).group(1)
        self.assertTrue(all(name.startswith(self.prefix) for name in found), found)
        return [name[len(self.prefix):] for name in found]

    def test_whatever_their_bytes_are(self):
        wanted = sorted(NAMES, key=str.encode)
        for kind in ("timelines", "sets", "counters"):
            self.assertEqual(self.names(kind), [])
            for name in NAMES:
                self.write(kind, name)
            for query in ("", "limit=1", "limit=5&level=quorum", "level=all", "limit=1000"):
                self.assertEqual(self.names(kind, query), wanted, (kind, query))
            self.assertEqual(self.names(kind, prefix="a"), [n for n in wanted if n[0] == "a"])
            self.assertEqual(self.names(kind, prefix="zz/"), ["zz/z", "zz/\u20ac"])
            after = quoted(self.prefix + "aa")
            self.assertEqual(self.names(kind, f"after={after}&limit=2"),
                             [n for n in wanted if n.encode() > b"aa"])
        page = self.client.request("GET", f"/v1/sets/social?prefix={quoted(self.prefix)}b")
        self.assertEqual([n["name"] for n in page.json["sets"]],
                         [self.prefix + "b", self.prefix + "b~"])
        same = self.client.request("GET", f"/v1/sets/social?prefix={quoted(self.prefix)}b",
                                   headers={"If-None-Match": page.headers["ETag"]})
        self.assertEqual(same.status, 304)

    def test_counters_that_are_keys(self):
        for namespace in ("bank", "default"):
            for i in range(12):
                self.write("counters", f"{i}", namespace, **(new_key() if i % 2 else {}))
            for value in ("text", "01", "", "9" * 19, "9" * 18, "-7"):
                self.client.put(f"{self.prefix}put {value}", value, namespace=namespace)
            self.client.delete(f"{self.prefix}3", namespace=namespace)
            wanted = sorted([f"{i}" for i in range(12) if i != 3] + ["put " + "9" * 18, "put -7"])
            for query in ("", "limit=3"):
                self.assertEqual(self.names("counters", query, namespace), wanted)

    def test_what_is_deleted_is_not_listed(self):
        """Also where the claims of its entries are left."""
        for name, headers in (("gone", {}), ("gone", new_key()), ("half", {})):
            self.delete_entry(self.write("timelines", name, **headers))
        for name, headers in (("half", {}), ("claimed", new_key()), ("stays", {})):
            self.write("timelines", name, **headers)
        self.assertEqual(self.names("timelines"), ["claimed", "half", "stays"])
        self.write("sets", "gone")
        self.write("sets", "stays")
        answer = self.client.request(
            "POST", f"/v1/sets/social/{quoted(self.prefix)}gone:remove?level=strong&timeout=20s",
            body='{"elements": ["a", "b"]}', headers={"Content-Type": "application/json"})
        self.assertEqual(answer.json, {"removed": 2})
        self.assertEqual(self.names("sets"), ["stays"])

    def test_thousands_of_entries_are_one_name(self):
        line = {"op": "append", "ns": "social", "key": self.prefix + "long", "value": "x",
                "timeout": "20s"}
        answer = self.client.request("POST", "/v1/batch", body=3000 * (json.dumps(line) + "\n"),
                                     headers={"Content-Type": "application/x-ndjson"})
        summary = json.loads(answer.body.splitlines()[-1])["summary"]
        self.assertEqual(summary["succeeded"], 3000, summary)
        self.write("timelines", "short")
        for level in ("quorum", "all"):
            self.assertEqual(self.names("timelines", f"level={level}"), ["long", "short"])
        wait_until(lambda: self.names("timelines", "level=eventual") == ["long", "short"], 20,
                   "they are on all")

    def test_requests_that_mean_nothing(self):
        for name in ("1", "2"):
            self.write("sets", name)
            self.write("timelines", name)
        page = self.client.request("GET", f"/v1/sets/social?limit=1&prefix={quoted(self.prefix)}")
        cursor = page.json["cursor"]
        for path, status, slug in (
                ("/v1/timelines/default", 409, "kind-mismatch"),
                ("/v1/sets/bank", 409, "kind-mismatch"),
                ("/v1/counters/cache", 409, "kind-mismatch"),
                ("/v1/sets/nowhere", 404, "namespace-not-found"),
                ("/v1/sets/social?level=strong", 400, "bad-consistency"),
                ("/v1/timelines/social?limit=0", 400, "bad-query"),
                ("/v1/timelines/social?values=1", 400, "bad-query"),
                ("/v1/timelines/social?wait=5s", 400, "bad-query"),
                (f"/v1/sets/social?prefix={'x' * 1025}", 400, "bad-query"),
                (f"/v1/sets/social?cursor={cursor}", 400, "bad-cursor"),
                (f"/v1/timelines/social?prefix={quoted(self.prefix)}&cursor={cursor}", 400,
                 "bad-cursor")):
            answer = self.client.request("GET", path)
            self.assertEqual((answer.status, answer.slug), (status, slug), answer)
        answer = self.client.request("POST", "/v1/sets/social", body="x",
                                     headers={"Content-Type": "application/json"})
        self.assertEqual(answer.status, 405)


class Away(ClusterTest):
    """With a node away, and back with what it missed."""
    options = {"proxies": 1}
    write, names, delete_entry = Names.write, Names.names, Names.delete_entry

    def test_a_node_away(self):
        node = self.cluster.nodes[0]
        for kind in ("timelines", "sets", "counters"):
            self.write(kind, "before")
        gone = self.write("timelines", "gone")
        node.kill()
        self.delete_entry(gone)
        for name in ("during", "x/y"):
            self.write("timelines", name)
        self.assertEqual(self.names("timelines"), ["before", "during", "x/y"])
        for kind in ("sets", "counters"):
            self.assertEqual(self.names(kind), ["before"])
        answer = self.client.request("GET", "/v1/sets/social?level=all&timeout=1s")
        self.assertEqual(answer.status // 100, 5)
        node.start()
        wait_until(lambda: self.client.request(
            "GET", "/v1/sets/social?level=all&timeout=20s").status == 200, 30, "it answers")
        # Whatever it still lacks, or has not heard to be deleted.
        for level in ("quorum", "all"):
            self.assertEqual(self.names("timelines", f"level={level}"), ["before", "during", "x/y"])


if __name__ == "__main__":
    unittest.main()
