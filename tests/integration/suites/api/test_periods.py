#!/usr/bin/env python3
# labels: integration sanitized
"""A write with not-after never replaces one with the same moment as not-before."""
import contextlib
import json
import time
import unittest

from client import new_key
from cluster import in_threads, wait_until
from traffic.batches import LINES
from traffic.periods import KINDS, PeriodTest, forge, milliseconds, moment

JSON = {"Content-Type": "application/json"}
PAST, FUTURE = "2020-01-01T00:00:00Z", "2200-01-01T00:00:00Z"


class Periods(PeriodTest):
    options = {"proxy_settings": "loops = 2;"}

    def test_every_write_is_refused_after_its_period_and_done_within_it(self):
        name, element = self.prefix, b'{"elements": ["e"]}'
        entry = self.client.request("POST", f"/v1/timelines/social/{name}", b"x").json["id"]
        writes = [("PUT", f"/v1/kv/{kind}/{name}?", b"{}") for kind in KINDS]
        writes += [("PUT", f"/v1/kv/default/{name}?level=eventual&", b"{}"),
                   ("PUT", f"/v1/kv/default/{name}?else=eventual&within=500ms&", b"{}"),
                   ("PATCH", f"/v1/kv/bank/{name}?", b"{}"),
                   ("DELETE", f"/v1/kv/cache?prefix={name}&", None)]
        writes += [("DELETE", f"/v1/kv/{kind}/{name}?", None) for kind in KINDS]
        for kind in ("bank", "social"):
            writes += [("POST", f"/v1/counters/{kind}/{name}:add?", b'{"by": 1}'),
                       ("DELETE", f"/v1/counters/{kind}/{name}?", None)]
        writes += [("DELETE", f"/v1/timelines/social/{name}/entries/{entry}?", None),
                   ("POST", f"/v1/timelines/social/{name}?id={entry}&", b"x"),
                   ("POST", f"/v1/timelines/social/{name}?", b"x"),
                   ("DELETE", f"/v1/timelines/social/{name}?", None),
                   ("POST", f"/v1/sets/social/{name}:add?", element),
                   ("POST", f"/v1/sets/social/{name}:remove?", element),
                   ("POST", f"/v1/sets/social/{name}:add?", element),
                   ("DELETE", f"/v1/sets/social/{name}?", None)]
        for method, target, body in writes:
            with self.subTest(f"{method} {target}"):
                def send(query):
                    return self.client.request(method, target + query, body, JSON if body else {})
                self.assert_too_late(send(f"not-after={PAST}"))
                answer = send(f"not-before={FUTURE}")
                self.assertEqual((answer.status, answer.slug), (409, "too-early"), answer)
                self.assertLess(send(f"not-before={PAST}&not-after={FUTURE}").status, 300)

    def test_the_period_of_a_batch_holds_for_each_line_that_writes(self):
        put = {"op": "put", "ns": "bank", "value": "x"}
        answers = self.batch(f"not-after={PAST}", put, {**put, "not-after": FUTURE},
                             {"op": "get", "ns": "bank"})
        answers += self.batch(f"not-after={FUTURE}", {**put, "not-after": PAST})
        self.assertEqual([answer["problem"]["type"].split("/")[-1] for answer in answers],
                         ["too-late", "too-late", "key-not-found", "too-late"])

    def test_a_write_that_was_in_time_gets_its_answer_again(self):
        for kind in ("bank", "social"):
            key = new_key()
            self.assertLess(self.client.add(self.prefix, 1, "", kind, key).status, 300)
            again = self.client.add(self.prefix, 1, f"not-after={PAST}", kind, key)
            self.assertEqual(again.headers["Idempotent-Replayed"], "?1", again)

    def test_a_counter_that_never_existed_is_not_counted_as_deleted(self):
        delete = {"op": "delete-counter", "ns": "social"}
        self.assertEqual(self.write(f"not-before={PAST}", delete)[0]["document"]["deleted"], 0)
        self.write(f"not-before={PAST}", {"op": "add", "ns": "social", "by": 7})
        self.assertEqual(self.client.counter(self.prefix, "", "social").json["value"], 7)
        self.assertEqual(self.write(f"not-before={PAST}", delete)[0]["document"]["deleted"], 1)

    def test_nothing_that_a_client_names_moves_a_clock(self):
        """Each request names a moment that is 4 s ahead, and may not wait as long."""
        def ahead():
            return milliseconds(moment(4)) << 16

        key, timeline = f"/v1/kv/bank/{self.prefix}", f"/v1/timelines/social/{self.prefix}"
        session = self.client.put(self.prefix, b"", "level=session").headers["Session-Token"]
        cluster = self.client.request("GET", "/v1/namespaces").json["cluster"]
        for method, target, token, slug in (
                ("PUT", lambda: f"{key}?not-before={moment(4)}", None, "clock-skew"),
                ("POST", lambda: f"{key}/operations/{'0' * 31}1{ahead():016x}:resolve", None,
                 "clock-skew"),
                ("POST", lambda: f"{timeline}?id={ahead():016x}{1:016x}", None, "clock-skew"),
                ("DELETE", lambda: f"{timeline}/entries/{ahead():016x}{1:016x}", None,
                 "key-not-found"),
                ("PUT", lambda: key, session, "clock-skew"),
                ("POST", lambda: timeline, session, "clock-skew"),
                ("DELETE", lambda: timeline, session, "clock-skew")):
            with self.subTest(f"{method} {target()}"):
                self.client.request("POST", timeline, b"x")
                due = time.time() + 1
                headers = {"Session-Token": forge(token, cluster, ahead())} if token else {}
                query = "&timeout=2s" if "?" in target() else "?timeout=2s"
                answer = self.client.request(method, target() + query, None, headers)
                if time.time() < due:
                    self.assertEqual(answer.slug, slug, answer)
                etag = self.client.put("other", b"", "level=eventual").headers["ETag"]
                self.assertLessEqual(int(etag[1:13], 16), milliseconds(moment(0.002)))

    def test_mistakes_are_refused(self):
        lines = [{"op": "put", "ns": "bank", "key": key, "value": ""} for key in "ab"]
        for query, members in ((f"&not-after={FUTURE}", {}), ("", {"not-before": PAST})):
            body = "\n".join(json.dumps({**line, **members}) for line in lines).encode()
            answer = self.client.request("POST", f"/v1/batch?atomic=1{query}", body,
                                         {**LINES, **new_key()})
            self.assertEqual(answer.status, 400, answer)
            self.assertIn("neither not-before nor not-after", answer.problem["detail"])
        self.assertEqual(self.client.put(self.prefix, b"", "not-after=soon").slug, "bad-query")
        self.assertEqual(self.client.get(self.prefix, f"not-after={FUTURE}").slug, "bad-query")


class Waiting(PeriodTest):
    options = {"timeout_ms": 1000}

    def test_the_wait_counts_against_neither_within_nor_a_default_timeout(self):
        key, timeline = f"/v1/kv/default/{self.prefix}", f"/v1/timelines/social/{self.prefix}"
        session = self.client.put(self.prefix, b"", "level=session").headers["Session-Token"]
        cluster = self.client.request("GET", "/v1/namespaces").json["cluster"]
        start = moment(1.5)
        hlc = milliseconds(start) << 16
        token = {"Session-Token": forge(session, cluster, hlc)}
        line = json.dumps({"op": "put", "ns": "bank", "key": self.prefix, "value": ""}) + "\n"
        fallback = f"not-before={start}&else=eventual&within=900ms"
        requests = [("PUT", f"{key}-1?{fallback}", b"", {}),
                    ("PUT", f"{key}-2?{fallback}&timeout=9s", b"", {}),
                    ("PUT", key, b"", token),
                    ("POST", f"{timeline}?id={hlc:016x}{1:016x}", b"x", {}),
                    ("POST", f"{key}-3/operations/{'0' * 31}1{hlc:016x}:resolve", None, {}),
                    ("POST", f"/v1/batch?not-before={start}", 3 * line.encode(), LINES)]
        answers = {}

        def send(number):
            with contextlib.closing(self.cluster.client()) as client:
                answers[number] = client.request(*requests[number])
            self.assertLess(answers[number].status, 300, answers[number])
            self.assertGreaterEqual(moment(0), start)

        in_threads(send, len(requests))
        for number in 0, 1:
            self.assertIn("level=strong", answers[number].headers["Consistency-Receipt"])
        self.assertEqual(answers[5].body.count(b'"status":20'), 3, answers[5])


class NodeDown(PeriodTest):
    def test_only_the_deletion_of_a_counter_needs_all_replicas(self):
        self.cluster.nodes[2].kill()
        wait_until(lambda: self.client.get("k", "level=all").status == 503, 10, "the node is down")
        period = f"not-before={PAST}&not-after={FUTURE}"
        self.write(period, {"op": "add", "ns": "social", "by": 1},
                   {"op": "remove-elements", "ns": "social", "elements": ["e"]},
                   {"op": "delete-counter", "ns": "bank"})
        answer = self.batch(period, {"op": "delete-counter", "ns": "social"})[0]
        self.assertEqual((answer["status"], answer["outcome"]), (503, "not-applied"), answer)
        self.assertIn("needs 3 of 3 replicas, and this proxy cannot reach node-3",
                      answer["problem"]["detail"])


if __name__ == "__main__":
    unittest.main()
