#!/usr/bin/env python3
# labels: integration
"""What clients send means what its user means, whatever program or system it comes from."""
import base64
import json
import random
import unittest
import urllib.parse

from client import curl, new_key
from cluster import ClusterTest

FORM = {"Content-Type": "application/x-www-form-urlencoded"}  # curl -d, and most libraries' default
HALVES = ('"\\ud83d"', '"\\ude00 \\ud83d"', '"x\\ud83dy"')
NO_TEXT = (b'"\xc0\xaf"', b'"\xed\xa0\xbd\xed\xb8\x80"', b'"\xf4\x90\x80\x80"', b'"\xe9"')


class Clients(ClusterTest):
    def path(self, kind, verb="", namespace="social"):
        return f"/v1/{kind}/{namespace}/{self.prefix}{verb}"

    def post(self, path, body, **headers):
        return self.client.request("POST", path, body=body,
                                   headers={name.replace("_", "-"): value
                                            for name, value in headers.items()})

    def batch(self, *lines, headers=None):
        """The answers to lines, which are bytes or become JSON."""
        body = b"".join((line if isinstance(line, bytes) else json.dumps(line).encode()) + b"\n"
                        for line in lines)
        answer = self.client.request("POST", "/v1/batch", body=body, headers=headers or {})
        self.assertEqual(answer.status, 200, answer)
        return [json.loads(line) for line in answer.body.splitlines()[:-1]]

    def listed(self, query=""):
        """All keys of the test, however many pages they come in."""
        path = f"/v1/kv/default?prefix={urllib.parse.quote_plus(self.prefix)}{query}"
        rows, cursor = [], ""
        while cursor is not None:
            page = self.client.request("GET", f"{path}&cursor={cursor}").json
            rows, cursor = rows + page["keys"], page["cursor"]
        return rows


class Types(Clients):
    """JSON is taken where only JSON can be meant, under whatever name."""

    NAMES = ("application/x-www-form-urlencoded", "text/plain;charset=UTF-8", "application/json",
             "application/octet-stream", "")

    def test_every_program_can_add(self):
        for number, kind in enumerate(self.NAMES, 1):
            for namespace in ("default", "social"):
                with self.subTest(kind=kind, namespace=namespace):
                    answer = self.post(self.path("counters", ":add", namespace), b'{"by":1}',
                                       Content_Type=kind)
                    self.assertIn(answer.status, (200, 204), answer)
                    counted = self.client.counter(self.prefix, "level=all", namespace=namespace)
                    self.assertEqual(counted.json, {"value": number})
            added = self.post(self.path("sets", ":add"), json.dumps({"elements": [kind or "none"]}),
                              Content_Type=kind)
            self.assertEqual((added.status, added.json), (200, {}), added)
            merged = self.post("/v1/sessions:merge", b'{"tokens": ["x"]}', Content_Type=kind)
            self.assertEqual(merged.slug, "bad-session-token")

    def test_every_program_can_patch(self):
        self.client.put(self.prefix, b'{"n":0}', headers={"Content-Type": "application/json"})
        for number, kind in enumerate(self.NAMES, 1):
            answer = self.client.request("PATCH", self.target(self.prefix),
                                         body=b'{"n":%d}' % number, headers={"Content-Type": kind})
            self.assertEqual(answer.status, 204, answer)
            self.assertEqual(self.client.get(self.prefix).json, {"n": number})

    def test_curl_needs_no_header(self):
        port = self.cluster.proxies[0].http_port
        for option in ("--http1.1", "--http2-prior-knowledge"):
            status, _, body = curl(option, "-d", '{"by": 2}', "http://127.0.0.1:%d%s" % (
                port, self.path("counters", option + ":add", "default")))
            self.assertEqual((status, json.loads(body)), (200, {"value": 2}))
            line = json.dumps({"op": "put", "ns": "default", "key": option, "value": "x"})
            status, _, body = curl(option, "-d", line, f"http://127.0.0.1:{port}/v1/batch")
            self.assertEqual((status, json.loads(body.splitlines()[0])["status"]), (200, 204), body)

    def test_values_keep_the_type_they_came_with(self):
        self.client.put(self.prefix, b"a=b", headers=FORM)
        self.assertEqual(self.client.get(self.prefix).headers["Content-Type"], FORM["Content-Type"])
        self.post(self.path("timelines"), b"a=b", **{"Content_Type": FORM["Content-Type"]})
        page = self.client.request("GET", self.path("timelines") + "?level=all").json
        self.assertEqual(page["entries"][0]["content-type"], FORM["Content-Type"])

    def test_a_type_that_is_no_text_is_refused_with_an_entry(self):
        kind = b'text/plain; name="caf\xe9"'
        answer = self.client.request("POST", self.path("timelines"), body=b"hi",
                                     headers={"Content-Type": kind})
        self.assertEqual((answer.status, answer.slug), (400, "bad-header"))
        self.client.put(self.prefix, b"hi", headers={"Content-Type": kind})
        line, = self.batch({"op": "get", "ns": "default", "key": self.prefix})
        self.assertEqual(line["content-type"], 'text/plain; name="caf\u00e9"')


class Text(Clients):
    """A string arrives as it was meant, or not at all."""

    def assert_refused(self, answer, *words):
        self.assertEqual((answer.status, answer.slug), (400, "bad-body"), answer)
        for word in words:
            self.assertIn(word, answer.problem["detail"])

    def test_what_is_no_text_changes_nothing(self):
        precious = self.prefix + "?"
        self.client.put(precious, b"precious")
        for string in [half.encode() for half in HALVES] + list(NO_TEXT):
            with self.subTest(string):
                cause = "surrogate" if b"\\u" in string else "UTF-8"
                for verb in (":add", ":remove"):
                    self.assert_refused(self.post(self.path("sets", verb),
                                                  b'{"elements": ["a", %s]}' % string),
                                        cause, '"elements"')
                self.assert_refused(self.post("/v1/sessions:merge", b'{"tokens": [%s]}' % string),
                                    cause, '"tokens"')
                self.assert_refused(self.client.request("PATCH", self.target(precious),
                                                        body=b'{"a": {"name": %s}}' % string),
                                    cause, '"name"')
                self.assert_refused(self.post(self.path("counters", ":add", "default"),
                                              b'{"by": 1, %s: 2}' % string), cause)
                key = string[:1] + self.prefix.encode() + string[1:]
                for line in (b'{"op":"put","ns":"default","key":%s,"value":"x"}' % key,
                             b'{"op":"delete","ns":"default","key":%s}' % key,
                             b'{"op":"put","ns":"default","key":"k","value":%s}' % string):
                    answer, = self.batch(line)
                    self.assertEqual(answer["problem"]["type"], "/problems/bad-body")
                    self.assertIn(cause, answer["problem"]["detail"])
        self.assertEqual(self.client.get(precious).body, b"precious")
        self.assertEqual(self.client.request("GET", self.path("sets") + "?level=all").json,
                         {"elements": [], "cursor": None})

    def test_marks_and_ends_of_lines_of_other_systems(self):
        lines = [json.dumps({"op": "put", "ns": "default", "key": f"{self.prefix}{n}",
                             "value": "x"}) for n in range(3)]
        answer = self.post("/v1/batch", ("\ufeff" + "\r\n".join(lines)).encode())
        self.assertEqual(json.loads(answer.body.splitlines()[-1])["summary"]["succeeded"], 3)
        self.assertEqual(self.client.get(f"{self.prefix}0").body, b"x")
        for encoding in ("utf-16", "utf-16-le", "utf-16-be"):
            self.assert_refused(self.post("/v1/batch", "\n".join(lines).encode(encoding)), "UTF-16")
            self.assert_refused(self.post(self.path("sets", ":add"),
                                          '{"elements":["a"]}'.encode(encoding)), "UTF-16")
        marked = '\ufeff{"elements":["a"]}\r\n'.encode()
        self.assertEqual(self.post(self.path("sets", ":add"), marked).json, {})
        self.client.put(self.prefix, '\ufeff{"a":1}'.encode())
        patched = self.client.request("PATCH", self.target(self.prefix),
                                      body='\ufeff{"b":2}'.encode(),
                                      headers={"Prefer": "return=representation"})
        self.assertEqual(patched.body, b'{"a":1,"b":2}')


class Queries(Clients):
    """One reader for all query strings."""

    def test_a_plus_is_a_space_and_in_a_path_itself(self):
        for rest in ("old stuff", "old+stuff"):
            self.client.put(self.prefix + rest, b"x")
        self.assertEqual(self.client.get(self.prefix + "old+stuff").status, 200)
        plain = self.client.request("GET", f"/v1/kv/default/{self.prefix}old+stuff")
        self.assertEqual(plain.status, 200)
        for query, found in (("old+st", "old%20stuff"), ("old%20st", "old%20stuff"),
                             ("old%2Bst", "old%2Bstuff")):
            self.assertEqual([row["key"] for row in self.listed(query)], [self.prefix + found])

    def test_nothing_is_passed_over(self):
        paths = (self.target(self.prefix), "/v1/kv/default", self.path("timelines"),
                 self.path("sets"), self.path("counters"), "/v1/cluster/debt",
                 self.path("sets", "/elements/a"))
        for path in paths:
            for query in ("colour=red", "timeout=1s&timeout=1s", "timeout=", "timeout=soon"):
                with self.subTest(f"{path}?{query}"):
                    answer = self.client.request("GET", f"{path}?{query}")
                    self.assertEqual((answer.status, answer.slug), (400, "bad-query"))
        for path in paths[1:4]:
            self.assertEqual(self.client.request("GET", f"{path}?limit=1&").status, 200)
        for path, start in ((paths[1], "cursor="), (paths[2], "before="), (paths[3], "cursor=")):
            self.assertEqual(self.client.request("GET", f"{path}?{start}").status, 200)

    def test_long_numbers_are_numbers(self):
        for ttl in ("2592000000ms", "00000000030d"):
            self.client.put(self.prefix, b"x", f"ttl={ttl}")
            self.assertGreater(float(self.client.get(self.prefix).headers["Quorate-Ttl"]), 2.5e6)
        for query in ("ttl=99999999999999999999d", "ttl=999999999999999999ms",
                      "timeout=99999999999", "max-stale=99999999999&level=bounded"):
            answer = self.client.put(self.prefix, b"x", query)
            self.assertEqual(answer.status, 400)
            self.assertIn("is not allowed; it must be from", answer.problem["detail"])


class Answers(Clients):
    """What is shown can be sent back."""

    def test_a_batch_deletes_what_was_listed(self):
        keys = [self.prefix.encode() + rest for rest in (
            b"", b"a b", b"a+b", b"a/b", b"%2F", b"\x00\xff\xfe", "\U0001f600".encode(), b'"\\')]
        for key in keys:
            self.client.put(key, b"x")
        rows = self.listed()
        self.assertEqual(len(rows), len(keys))
        answers = self.batch(*({"op": "delete", "ns": "default", "key-base64": row["key-base64"],
                                "if-match": row["etag"]} for row in rows))
        self.assertEqual({answer["status"] for answer in answers}, {204})
        self.assertEqual(self.listed(), [])

    def test_counters_that_javascript_rounds(self):
        large = 2 ** 53 + 1
        for namespace in ("default", "social"):
            path = self.path("counters", ":add?numbers=text", namespace)
            added = self.post(path, json.dumps({"by": str(large)}))
            self.assertIn(added.json, ({"value": str(large)}, None))
            read = self.client.counter(self.prefix, "numbers=text", namespace=namespace)
            self.assertEqual(read.json, {"value": str(large)})
            self.assertEqual(self.client.counter(self.prefix, namespace=namespace).json,
                             {"value": large})
        line = {"op": "add", "ns": "default", "key": self.prefix, "by": "1", "numbers": "text"}
        added, bound = self.batch({**line}, {**line, "key": self.prefix, "by": 5, "max": "7"})
        # Lines are under way at once, so either may be the first.
        self.assertEqual(added["document"], {"value": str(large + 1)})
        self.assertIn(bound["problem"]["value"], (str(large), str(large + 1)))
        self.assertEqual(self.client.counter(self.prefix, "numbers=hex").slug, "bad-query")

    def test_namespaces_can_be_found(self):
        found = self.client.request("GET", "/v1/namespaces").json["namespaces"]
        self.assertEqual({ns["name"]: ns["kind"] for ns in found},
                         {"default": "mixed", "bank": "cas", "social": "crdt", "cache": "lww"})
        self.assertEqual((found[0]["n"], found[0]["rs"], found[0]["ws"]), (3, 2, 2))
        self.assertIn(b"/v1/namespaces", self.client.request("GET", "/").body)


class Strings(Clients):
    """Whatever text a JSON library writes, in either spelling, arrives byte for byte."""

    SEED, COUNT = 20261218, 120
    RANGES = ((0x00, 0x1f), (0x20, 0x7f), (0x80, 0x7ff), (0x800, 0xd7ff), (0xe000, 0xffff),
              (0x10000, 0x10ffff))
    AWKWARD = ("?", "%2F", "+", "\\ud83d", '\\"', "\ufeff", "\U0001f600", "a/b?c#d", "\x00", "\r\n")

    def setUp(self):
        super().setUp()
        chance = random.Random(self.SEED)
        texts = {"".join(chr(chance.randint(*chance.choice(self.RANGES)))
                         for _ in range(chance.randint(1, 12))) for _ in range(self.COUNT)}
        self.texts = sorted(texts | set(self.AWKWARD))

    def test_through_batches_paths_and_listings(self):
        keys = {self.prefix + text: text for text in self.texts}
        lines = [json.dumps({"op": "put", "ns": "default", "key": key, "value": text},
                            ensure_ascii=number % 2 == 0).encode()
                 for number, (key, text) in enumerate(keys.items())]
        self.assertEqual({answer["status"] for answer in self.batch(*lines)}, {204})
        for key, text in list(keys.items())[::3]:
            self.assertEqual(self.client.get(key).body, text.encode(), ascii(key))
        rows = self.listed("&limit=1000")
        listed = {urllib.parse.unquote_to_bytes(row["key"]) for row in rows}
        self.assertEqual(listed, {key.encode() for key in keys})
        self.assertEqual(listed, {base64.b64decode(row["key-base64"]) for row in rows})
        for key in keys:
            self.client.put(key, key.encode())
        reads = self.batch(*({"op": "get", "ns": "default", "key": key} for key in keys))
        for key, answer in zip(keys, reads):
            value = answer.get("value", "").encode() or base64.b64decode(answer["base64"])
            self.assertEqual(value, key.encode())

    def test_through_sets_and_patches(self):
        for half, ascii_only in ((self.texts[::2], True), (self.texts[1::2], False)):
            body = json.dumps({"elements": half}, ensure_ascii=ascii_only).encode()
            self.assertEqual(self.post(self.path("sets", ":add"), body).json, {})
            document = {text: text for text in half}
            patched = self.client.request(
                "PATCH", self.target(self.prefix), headers={"Prefer": "return=representation"},
                body=json.dumps(document, ensure_ascii=ascii_only).encode())
            self.assertLessEqual(document.items(), json.loads(patched.body).items())
        elements, cursor = [], ""
        while cursor is not None:
            page = self.client.request(
                "GET", f"{self.path('sets')}?limit=1000&level=all&cursor={cursor}").json
            elements, cursor = elements + page["elements"], page["cursor"]
        self.assertEqual(sorted(elements), self.texts)
        for text in self.texts[::10]:
            element = urllib.parse.quote(text, safe="")
            self.assertEqual(self.client.request(
                "GET", self.path("sets", f"/elements/{element}")).json, {"element": text})


class Browsers(Clients):
    """Pages of other sites read, and never write."""

    def test_writes_of_other_sites_are_refused(self):
        self.client.put(self.prefix, b"before")
        page = {"Sec-Fetch-Site": "cross-site", "Sec-Fetch-Mode": "no-cors"}
        line = json.dumps({"op": "delete", "ns": "default", "key": self.prefix}).encode()
        for method, path, body in (
                ("PUT", self.target(self.prefix), b"after"),
                ("DELETE", self.target(self.prefix), b""),
                ("PATCH", self.target(self.prefix), b"{}"),
                ("POST", self.path("counters", ":add"), b'{"by":1}'),
                ("POST", self.path("sets", ":add"), b'{"elements":["a"]}'),
                ("POST", self.path("timelines"), b"x"), ("POST", "/v1/batch", line)):
            with self.subTest(f"{method} {path}"):
                answer = self.client.request(method, path, body=body, headers=page)
                self.assertEqual((answer.status, answer.slug), (403, "cross-site"), answer)
                self.assertIn("same host", answer.problem["do"])
        self.assertEqual(self.client.get(self.prefix, headers=page).body, b"before")
        self.assertEqual(self.client.request("OPTIONS", "/v1/batch", headers=page).status, 204)

    def test_without_tls_the_origin_tells(self):
        own = f"http://127.0.0.1:{self.cluster.proxies[0].http_port}"
        for origin, status in ((own, 201), ("http://evil.example", 403), ("null", 403)):
            answer = self.post(self.path("timelines"), b"x", Origin=origin, **new_key())
            self.assertEqual(answer.status, status, answer)
        status, _, _ = curl("--http2-prior-knowledge", "-H", f"Origin: {own}", "-d", "x",
                            "-H", f'Idempotency-Key: "{self.prefix}"',
                            own + urllib.parse.quote(self.path("timelines")))
        self.assertEqual(status, 201)


if __name__ == "__main__":
    unittest.main()
