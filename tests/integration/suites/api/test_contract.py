#!/usr/bin/env python3
# labels: integration
"""Every path of openapi.yaml, with every method and in situations that any client can bring about,
answers with what is described there. The client of all tests compares; here it sees much."""
import itertools
import unittest
import urllib.parse

from client import CONTRACT
from cluster import IS_NIGHT, ClusterTest

APP = "https://app.example.com"
METHODS = ("GET", "HEAD", "PUT", "PATCH", "POST", "DELETE", "OPTIONS")
# What is there in each kind of namespace, by the word in the path.
PLACES = {"kv": ("default", "bank", "cache", "social"), "counters": ("bank", "social"),
          "timelines": ("social",), "sets": ("social",), "changes": ("social",),
          "replicas": ("bank",)}
QUERIES = ("", "level=session", "level=eventual", "level=strong", "level=all", "level=strnog",
           "wait=1ms", "limit=1", "values=1&limit=1", "since=now")
BODIES = {"PUT": b"1", "PATCH": b"{}", "POST": b'{"by": 1, "elements": ["a"], "op": "x"}'}
HEADERS = ({"Expect": "the impossible"}, {"If-Match": '"x"'}, {"If-Match": "*"},
           {"If-None-Match": "*"}, {"Content-Type": "text/xml"}, {"Content-Encoding": "gzip"},
           {"Accept": "text/html"}, {"Session-Token": "x"}, {"Origin": APP},
           {"Origin": APP, "Access-Control-Request-Method": "PUT"},
           {"Sec-Fetch-Site": "cross-site", "Origin": "https://other.example"},
           {"Prefer": "return=representation"}, {"Idempotency-Key": '"one"'},
           {"X": "x" * 33000})


def choose(cases, turn):
    """Returns a third of the cases, another one each turn. So every case meets every path and every
    method, and at night every pair of them."""
    return cases if IS_NIGHT else cases[turn % 3::3]


class Described(ClusterTest):
    options = {"proxy_settings": f'loops = 1; cors_origins = "{APP}";'}

    def setUp(self):
        super().setUp()
        self.wrong = []

    def send(self, method, path, headers):
        """The answer; None if it is not as described, which is noted."""
        try:
            return self.client.request(method, path, BODIES.get(method), headers)
        except AssertionError as problem:
            self.wrong.append(str(problem)[:300])
            return None

    def assert_described(self, paths):
        for turn, (path, method) in enumerate(itertools.product(paths, METHODS)):
            mark = "&" if "?" in path else "?"
            for query in QUERIES if method in ("GET", "PUT", "POST") else QUERIES[:1]:
                asked = f"{path}{mark}{query}" if query else path
                answer = self.send(method, asked, {})
                tag = answer and answer.headers["ETag"]
                for name in ("If-None-Match", "If-Match") if tag and method == "GET" else ():
                    self.send(method, asked, {name: tag})
            for headers in choose(HEADERS, turn):
                self.send(method, path, headers)
        self.assertEqual(sorted(set(self.wrong)), [])

    def fill(self, template, namespace, key):
        """The path of a template."""
        values = {"ns": namespace, "key": urllib.parse.quote(key, safe=""),
                  "id": "0" * 47 + "1" if "/operations/" in template else "0" * 48,
                  "element": "a", "slug": "timeout", "relation": "operation", "sha256": "0" * 64,
                  "node": "node-1", "closing": "0" * 15 + "1"}
        return template.format(**values)

    def paths(self, word, key):
        return [self.fill(template, namespace, key) for template in CONTRACT.load()["paths"]
                if template.startswith(f"/v1/{word}/")
                for namespace in (*PLACES[word], "nowhere")]

    def make(self):
        """Something under the test's key in each way."""
        for namespace in PLACES["kv"]:
            self.client.put(self.prefix, b"1", "ttl=1h", namespace)
        self.client.add(self.prefix, 1, namespace="social")
        for path, body in ((f"sets/social/{self.prefix}:add", b'{"elements": ["a", "b"]}'),
                           (f"timelines/social/{self.prefix}", b"x"),
                           (f"timelines/social/{self.prefix}", b"y")):
            self.client.request("POST", f"/v1/{path}", body)

    def test_data(self):
        for word in PLACES:
            with self.subTest(word):
                self.make()
                self.assert_described(self.paths(word, self.prefix))

    def test_what_is_not_there(self):
        for word in PLACES:
            with self.subTest(word):
                self.assert_described(self.paths(word, f"{self.prefix}none"))

    def test_keys_that_are_none(self):
        for word in PLACES:
            with self.subTest(word):
                self.assert_described([path for path in self.paths(word, "x" * 4097)
                                       if "xx" in path])

    def test_everything_else(self):
        data = tuple(f"/v1/{word}/" for word in PLACES)
        others = [self.fill(template, "", "") for template in CONTRACT.load()["paths"]
                  if not template.startswith(data)]
        self.assertGreater(len(others), 15)
        self.assert_described([*others, "/readyz?quorum=1", "/nothing", "/v1/nothing",
                               "/problems/nothing", "/rels/nothing"])


class GeneratedClients(unittest.TestCase):
    def test_the_objects_of_a_batch_admit_members_that_are_not_listed(self):
        """That is the default, but generated types forbid a line's `ttl` unless it is stated."""
        schemas = CONTRACT.load()["components"]["schemas"]
        answer = schemas["BatchAnswer"]
        for schema in schemas["BatchLine"], answer, answer["properties"]["document"]:
            self.assertIs(schema.get("additionalProperties"), True, schema["description"])


if __name__ == "__main__":
    unittest.main()
