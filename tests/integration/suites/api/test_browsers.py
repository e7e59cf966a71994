#!/usr/bin/env python3
# labels: integration
"""Web pages of other origins use the API as the setting cors_origins allows, and no others."""
import json
import unittest

from client import CONTRACT, curl, new_key
from cluster import ClusterTest
from security.access import TOKENS, AccessTest, bearer, identity

APP, STRANGER = "https://app.example.com", "https://evil.example"
# What a page may send and read without being allowed to (Fetch standard, "CORS-safelisted").
PLAIN_METHODS = {"GET", "HEAD", "POST"}
PLAIN_TYPES = {"text/plain", "application/x-www-form-urlencoded", "multipart/form-data"}
PLAIN_ANSWER_HEADERS = {"cache-control", "content-language", "content-length", "content-type",
                        "expires", "last-modified", "pragma"}


class Blocked(Exception):
    """What a page is told as "Failed to fetch", and nothing else."""


def words(answer, name):
    return {word.strip().lower() for word in answer.headers.get(name, "").split(",")}


class Page:
    """Asks for a page of an origin, as browsers do: without its consent a server sees nothing but
    what any page can send, and the page nothing of the answer."""

    def __init__(self, client, origin):
        self.client = client
        self.marks = {"Origin": origin, "Sec-Fetch-Site": "cross-site", "Sec-Fetch-Mode": "cors",
                      "Sec-Fetch-Dest": "empty", "Referer": f"{origin}/"}

    def fetch(self, method, path, body=None, headers=None):
        """(status, headers that the page can read, body)."""
        headers = headers or {}
        unusual = sorted(name.lower() for name, value in headers.items()
                         if name != "Content-Type" or value.split(";")[0] not in PLAIN_TYPES)
        if method not in PLAIN_METHODS or unusual:
            self.ask_first(method, path, unusual)
        answer = self.client.request(method, path, body=body, headers={**self.marks, **headers})
        self.insist_on_consent(answer)
        visible = PLAIN_ANSWER_HEADERS | words(answer, "Access-Control-Expose-Headers")
        return answer.status, {name.lower(): value for name, value in answer.headers.items()
                               if name.lower() in visible}, answer.body

    def insist_on_consent(self, answer):
        if answer.headers.get("Access-Control-Allow-Origin") != self.marks["Origin"]:
            raise Blocked("Access-Control-Allow-Origin")

    def ask_first(self, method, path, unusual):
        """The preflight, which never has a token."""
        asked = {"Access-Control-Request-Method": method}
        if unusual:
            asked["Access-Control-Request-Headers"] = ",".join(unusual)
        answer = self.client.request("OPTIONS", path, headers={**self.marks, **asked})
        self.insist_on_consent(answer)
        if answer.status not in range(200, 300):
            raise Blocked(answer.status)
        if method not in PLAIN_METHODS and \
                method.lower() not in words(answer, "Access-Control-Allow-Methods"):
            raise Blocked(method)
        allowed = words(answer, "Access-Control-Allow-Headers")
        for name in unusual:
            if name not in allowed and ("*" not in allowed or name == "authorization"):
                raise Blocked(name)


class Pages(ClusterTest):
    options = {"nodes": 1,
               "proxy_settings": f'loops = 1; cors_origins = "http://localhost:3000, {APP}";'}

    def test_what_would_count_twice_needs_an_idempotency_key(self):
        page, timeline = Page(self.client, APP), f"/v1/timelines/social/{self.prefix}"
        for path, status in ((f"/v1/counters/bank/{self.prefix}:add", 200), (timeline, 201),
                             (f"/v1/counters/social/{self.prefix}:add", 204)):
            self.assertEqual(page.fetch("POST", path, b'{"by":1}')[0], 428, path)
            self.assertEqual(page.fetch("POST", path, b'{"by":1}', new_key())[0], status, path)
        self.assertEqual(page.fetch("POST", f"{timeline}?level=all&else=eventual", b"x")[0], 201)
        line = {"op": "add", "ns": "bank", "key": self.prefix, "by": 1}
        body = "".join(json.dumps(one) + "\n" for one in (line, {**line, "idempotency-key": "k"}))
        refused, done, _ = map(json.loads, page.fetch("POST", "/v1/batch", body)[2].splitlines())
        self.assertEqual((refused["status"], done["document"]["value"]), (428, 2))
        safe = {"If-Match": done["etag"]}
        for status in 200, 412:
            self.assertEqual(page.fetch("POST", f"/v1/counters/bank/{self.prefix}:add",
                                        b'{"by":1}', safe)[0], status)

    def test_a_page_that_is_let_in(self):
        page = Page(self.client, APP)
        path = self.target(self.prefix, "level=session")
        status, headers, _ = page.fetch("PUT", path, b'"red"', {
            "Content-Type": "application/json", "Authorization": "Bearer x", "X-Trace": "1",
            **new_key()})
        self.assertEqual(status, 204)
        for name in ("etag", "consistency-receipt", "session-token", "operation-id", "request-id"):
            self.assertTrue(headers[name], name)
        status, headers, body = page.fetch("GET", path, headers={
            "Session-Token": headers["session-token"], "If-None-Match": '"x"'})
        self.assertEqual((status, body), (200, b'"red"'))
        # A plain POST is sent unasked, and answered; so are errors.
        line = json.dumps({"op": "get", "ns": "default", "key": self.prefix}).encode()
        self.assertIn(b'"summary"', page.fetch("POST", "/v1/batch", line)[2])
        self.assertEqual(page.fetch("DELETE", path, headers={"If-Match": '"other"'})[0], 412)
        self.assertEqual(page.fetch("GET", "/v1/kv/none/x")[0], 404)
        self.assertEqual(page.fetch("PUT", path, bytes(2 * 1024 * 1024))[0], 413)

    def test_other_pages(self):
        self.client.put(self.prefix, b"before")
        for origin in (STRANGER, "null", "http://app.example.com", f"{APP}.evil.example"):
            page = Page(self.client, origin)
            for method, body in (("GET", None), ("PUT", b"x"), ("DELETE", None), ("POST", b"x")):
                with self.subTest(origin=origin, method=method), self.assertRaises(Blocked):
                    page.fetch(method, self.target(self.prefix) if method != "POST" else
                               f"/v1/timelines/social/{self.prefix}", body)
        self.assertEqual(self.client.get(self.prefix).body, b"before")
        self.assertEqual(self.client.request(
            "GET", f"/v1/timelines/social/{self.prefix}").json["entries"], [])

    def test_only_a_page_that_is_let_in_can_embed_or_time_a_value(self):
        self.client.put(self.prefix, b"image")
        for origin, allowed in (APP, APP), (STRANGER, None):
            headers = self.client.get(self.prefix, headers={"Origin": origin}).headers
            self.assertEqual(headers["Timing-Allow-Origin"], allowed)
            self.assertEqual(headers["Cross-Origin-Resource-Policy"], "same-origin")

    def test_caches_keep_pages_apart(self):
        for headers in ({}, {"Origin": APP}, {"Origin": STRANGER}):
            self.assertIn("origin", words(self.client.get("x", headers=headers), "Vary"))

    def test_http2(self):
        url = f"http://127.0.0.1:{self.cluster.proxies[0].http_port}{self.target('x')}"
        _, version, head = curl("--http2-prior-knowledge", "-i", "-X", "OPTIONS", "-H",
                                f"Origin: {APP}", "-H", "Access-Control-Request-Method: PUT", url)
        self.assertEqual(version, "2")
        self.assertIn(f"access-control-allow-origin: {APP}".encode(), head)

    def test_every_header_of_the_contract_is_for_pages(self):
        """But those that are for the browser itself."""
        answer = self.client.request("OPTIONS", self.target("x"), headers={"Origin": APP})
        components = CONTRACT.load()["components"]
        for parameter in components["parameters"].values():
            if parameter["in"] == "header":
                self.assertIn(parameter["name"].lower(),
                              words(answer, "Access-Control-Allow-Headers"))
        answer = self.client.get("x", headers={"Origin": APP})
        own = PLAIN_ANSWER_HEADERS | {"vary", "x-content-type-options", "content-security-policy",
                                      "referrer-policy", "cross-origin-resource-policy"}
        self.assertIn("etag", CONTRACT.fields)
        self.assertEqual(set(CONTRACT.fields) - own -
                         words(answer, "Access-Control-Expose-Headers"), set())


class Tokens(AccessTest):
    """A page whose user has one, at a proxy that asks for it."""

    settings = f'{AccessTest.settings} cors_origins = "{APP}";'

    def test_the_browser_asks_without_one(self):
        self.guard(identity("writer", 'write = "default";'), identity("watcher", "watch = true;"))
        page, path = Page(self.client, APP), self.target(self.prefix)
        token = bearer(TOKENS["writer"])
        self.assertEqual(page.fetch("PUT", path, b"red", token)[0], 204)
        self.assertEqual(page.fetch("GET", path, headers=token)[2], b"red")
        status, headers, body = page.fetch("GET", path)
        self.assertEqual((status, json.loads(body)["type"]), (401, "/problems/unauthenticated"))
        self.assertIn("Bearer", headers["www-authenticate"])
        with self.assertRaises(Blocked):
            Page(self.client, STRANGER).fetch("GET", path, headers=token)


class NoPages(ClusterTest):
    options = {"nodes": 1}

    def test_without_the_setting_no_page_is_let_in(self):
        answer = self.client.get("x", headers={"Origin": APP})
        self.assertNotIn("Access-Control-Allow-Origin", answer.headers)
        with self.assertRaises(Blocked):
            Page(self.client, APP).fetch("PUT", self.target("x"), b"x")


if __name__ == "__main__":
    unittest.main()
