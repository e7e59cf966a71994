#!/usr/bin/env python3
# labels: integration sanitized
"""Strong, descending and bounded listings, with which a statement is one request."""
import unittest
import urllib.parse
from typing import Any

from chance import drawn
from cluster import Threads, wait_until
from traffic.batches import AtomicTest, BatchTest, add

CHANCE = drawn("statements")


def read_page(client, namespace="bank", headers=None, **query):
    return client.request("GET", f"/v1/kv/{namespace}?{urllib.parse.urlencode(query)}",
                          headers=headers)


def keys_of(answer):
    assert answer.status == 200, answer
    return [urllib.parse.unquote_to_bytes(one["key"]) for one in answer.json["keys"]]


def read_all(client, namespace="bank", **query):
    """Follows the links to the last page, and returns the keys."""
    answer, keys = read_page(client, namespace, **query), []
    while link := answer.headers.get("Link"):
        keys += keys_of(answer)
        answer = client.request("GET", link[1:link.index(">")])
    return keys + keys_of(answer)


class Descending(BatchTest):
    options: dict[str, Any] = {"namespaces": [
        {"id": 1, "name": "default", "kind": "mixed"}, {"id": 2, "name": "bank", "kind": "cas"},
        {"id": 3, "name": "cache", "kind": "lww"},
        {"id": 4, "name": "grouped", "kind": "cas", "group_depth": 1}]}

    def write_keys(self, namespace):
        """Returns the keys that are left, sorted. Others lie around them, or are deleted."""
        prefix = self.prefix.encode() + b"\xff"
        keys = sorted({prefix + bytes(CHANCE.choices([0, 1, 97, 255], k=CHANCE.randrange(5)))
                       for _ in range(60)})
        for key in *keys, prefix[:-1] + b"\xfe\xff", prefix[:-2] + b".":
            self.assertEqual(self.client.put(key, b"x", "level=all", namespace).status, 204)
        for key in keys[1::3]:
            self.assertEqual(self.client.delete(key, "level=all", namespace).status, 204)
        return prefix, [key for key in keys if key not in keys[1::3]]

    def test_pages_are_those_of_the_ascending_listing_backwards(self):
        for namespace in "default", "bank", "cache":
            prefix, keys = self.write_keys(namespace)
            for level in "eventual", "session", "quorum", "strong", "all":
                query = {"prefix": prefix, "level": level, "limit": CHANCE.choice([1, 7, 1000])}
                with self.subTest(namespace=namespace, **query):
                    self.assertEqual(read_all(self.client, namespace, order="key", **query), keys)
                    self.assertEqual(read_all(self.client, namespace, order="key-desc", **query),
                                     keys[::-1])
            for before in CHANCE.choice(keys), CHANCE.choice(keys) + b"a", prefix, prefix + b"\xff":
                self.assertEqual(
                    read_all(self.client, namespace, prefix=prefix, order="key-desc", limit=5,
                             before=before), [key for key in keys[::-1] if key < before])
            everything = read_all(self.client, namespace, order="key")
            self.assertEqual(read_all(self.client, namespace, order="key-desc"), everything[::-1])

    def test_two_bounds_give_the_keys_between_them_in_both_orders(self):
        """Bounds are keys, deleted keys, their neighbours, or the prefix, and may be equal."""
        self.prefix += "/"
        for namespace in "default", "grouped":
            prefix, keys = self.write_keys(namespace)
            bounds = [*CHANCE.sample(keys, 12), b"", prefix, *(
                prefix + bytes(CHANCE.choices([0, 1, 97, 255], k=size)) for size in 4 * [1, 2, 4])]
            for _ in range(100):
                after, before = sorted(CHANCE.choices(bounds, k=2))
                query = {"prefix": prefix, "after": after, "before": before,
                         "order": CHANCE.choice(["key", "key-desc"]),
                         "level": CHANCE.choice(["eventual", "session", "quorum", "strong", "all"]),
                         "limit": CHANCE.choice([3, 7, 1000])}
                between = [key for key in keys if after < key and (not before or key < before)]
                self.assertEqual(read_all(self.client, namespace, **query),
                                 sorted(between, reverse=query["order"] == "key-desc"), query)

    def test_a_key_that_is_encoded_again_is_refused(self):
        prefix = f"{self.prefix}/"
        self.lines(*(self.line("put", prefix + name, value="") for name in "ab"))
        key = read_page(self.client, "default", prefix=prefix, order="key").json["keys"][0]["key"]
        answer = read_page(self.client, "default", prefix=prefix, after=key)
        self.assertEqual((answer.status, answer.slug), (400, "bad-query"), answer)
        self.assertIn("decode it", answer.problem["detail"])
        self.assertEqual(read_all(self.client, "default", prefix=prefix,
                                  after=urllib.parse.unquote(key)), [f"{prefix}b".encode()])

    def test_the_longest_bounds_fit_a_cursor(self):
        keys = [f"{self.prefix}{name}".ljust(4096, "x") for name in "abcde"]
        self.lines(*(self.line("put", key, value="") for key in keys))
        self.assertEqual(read_all(self.client, "default", after=keys[0], before=keys[4], limit=1,
                                  level="quorum"), [key.encode() for key in keys[1:4]])

    def test_waiters_with_different_ends_get_their_own_pages(self):
        ends, found = "bcd", {}

        def follow(number):
            client = self.cluster.client()
            query = {"prefix": self.prefix, "before": self.prefix + ends[number], "level": "strong"}
            page = read_page(client, "default", **query)
            while len(keys_of(page)) <= number:
                later = read_page(client, "default", {"If-None-Match": page.headers["ETag"]},
                                  wait="5s", **query)
                page = page if later.status == 304 else later
            found[ends[number]] = len(keys_of(page))

        with Threads(follow, len(ends)):
            proxy = self.cluster.proxies[0]
            wait_until(lambda: proxy.metric("quo_http_requests_waiting") >= 4, 30, "all wait")
            self.lines(*(self.line("put", self.prefix + name, value="") for name in "dcba"))
        self.assertEqual(found, {"b": 1, "c": 2, "d": 3})

    def test_a_snapshot_descends_too(self):
        self.one("put", self.prefix + "a", value="")
        snapshot = self.client.request("POST", "/v1/snapshots").json["id"]
        self.one("put", self.prefix + "b", value="")
        self.assertEqual(read_all(self.client, "default", prefix=self.prefix, order="key-desc",
                                  snapshot=snapshot), [f"{self.prefix}a".encode()])

    def test_waiters_in_both_directions_get_their_own_pages(self):
        self.one("put", self.prefix + "m", value="")
        found = {}

        def follow(number):
            client, order = self.cluster.client(), ("key", "key-desc")[number]
            query = {"prefix": self.prefix, "order": order, "level": "strong", "limit": 1}
            page = read_page(client, "default", **query)
            while keys_of(page) == [f"{self.prefix}m".encode()]:
                later = read_page(client, "default", {"If-None-Match": page.headers["ETag"]},
                                  wait="5s", **query)
                page = page if later.status == 304 else later
            found[order] = keys_of(page)[0][-1:]

        with Threads(follow, 2):
            proxy = self.cluster.proxies[0]
            wait_until(lambda: proxy.metric("quo_http_requests_waiting") >= 3, 30, "both wait")
            self.lines(*(self.line("put", self.prefix + name, value="") for name in "az"))
        self.assertEqual(found, {"key": b"a", "key-desc": b"z"})

    def test_what_cannot_go_together_is_refused_with_advice(self):
        self.lines(*(self.line("put", self.prefix + name, value="") for name in "ab"))
        up, down = (read_page(self.client, "default", prefix=self.prefix, order=order,
                              limit=1).json["cursor"] for order in ("key", "key-desc"))
        snapshot = self.client.request("POST", "/v1/snapshots").json["id"]
        for query, slug, advice in (
                ({"order": "down"}, "bad-query", "key-desc"),
                ({"order": "key-desc", "partitions": 0}, "bad-query", "sorted"),
                ({"order": "key-desc", "cursor": up}, "bad-cursor", "without order=key-desc"),
                ({"cursor": down}, "bad-cursor", "with order=key-desc"),
                ({"order": "key-desc", "cursor": down, "before": "z"}, "bad-query", "whole key"),
                ({"level": "strong", "else": "eventual"}, "bad-consistency", "level quorum"),
                ({"level": "strong", "partitions": 0}, "bad-consistency", "level quorum"),
                ({"level": "strong", "snapshot": snapshot}, "bad-consistency", "snapshot")):
            with self.subTest(**query):
                answer = read_page(self.client, "default", prefix=self.prefix, **query)
                self.assertEqual((answer.status, answer.slug), (400, slug), answer)
                self.assertIn(advice, answer.problem["detail"])


class DescendingInMemory(Descending):
    options = {**Descending.options, "node_settings": 'engine = "memory";'}


class Statements(AtomicTest):
    options = {"proxies": 2}

    def pay(self, client, name):
        """Pays 1 with a numbered entry, which racing payments have to compete for."""
        while True:
            page = read_page(client, prefix=f"{self.prefix}entry/", order="key-desc",
                             level="strong", limit=1, values="bytes")
            self.assertEqual(page.receipt["level"], "strong")
            balance = 1 + sum(int(one["value"]) for one in page.json["keys"])
            answer = self.send(
                {"op": "put", "ns": "bank", "key": f"{self.prefix}entry/{balance:06}",
                 "value": str(balance), "if-none-match": "*"},
                add(f"{self.prefix}account", 1), add(f"{self.prefix}{name}", -1), client=client)
            if answer.status != 412:
                self.assertEqual(answer.status, 200, answer)
                return

    def test_a_statement_has_every_payment_that_the_balance_has_shown(self):
        def pay_often(number):
            client = self.cluster.client(number)
            for _ in range(20):
                self.pay(client, f"payer-{number}")

        self.client.put(f"{self.prefix}account", b"0")
        with Threads(pay_often, 2) as payers:
            balance = 0
            while balance < 40 and not payers.problems:
                balance = self.balance(f"{self.prefix}account")
                numbers = [int(key[-6:]) for key in keys_of(read_page(
                    self.client, prefix=f"{self.prefix}entry/", order="key-desc", level="strong",
                    limit=20))]
                earlier = [number for number in numbers if number <= balance]
                room = 20 - (len(numbers) - len(earlier))
                self.assertEqual(earlier, list(range(balance, 0, -1))[:room])

    def test_it_needs_a_quorum_and_no_more(self):
        self.done(add(self.prefix, 1))
        query = {"prefix": self.prefix, "level": "strong"}
        self.cluster.nodes[0].kill()
        self.addCleanup(self.cluster.nodes[0].start)
        self.assertEqual(keys_of(read_page(self.client, **query)), [self.prefix.encode()])
        self.cluster.nodes[1].kill()
        self.addCleanup(self.cluster.nodes[1].start)
        self.assertIn(read_page(self.client, **query).status, (503, 504))


if __name__ == "__main__":
    unittest.main()
