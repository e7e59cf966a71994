#!/usr/bin/env python3
# labels: integration sanitized
"""Strong if that is soon enough, else what there is: with one node dead and one that is stopped."""
import unittest

import beat
from client import target
from cluster import ClusterTest, wait_until


class Fallback(ClusterTest):
    """A node that is stopped keeps its connections: nobody can know that it will not answer."""
    options = {"namespaces": [
        {"id": 1, "name": "default", "kind": "mixed"},
        {"id": 2, "name": "cache", "kind": "lww"},
        {"id": 3, "name": "bank", "kind": "cas"},
        {"id": 4, "name": "social", "kind": "crdt"},
        {"id": 5, "name": "calm", "kind": "mixed", "read_else": "eventual", "read_within_ms": 50,
         "write_else": "eventual", "write_within_ms": 50}]}

    def ask(self, method, namespace, query, body=None, headers=None, key=None):
        answer = self.client.request(method, target(namespace, key or self.prefix) + "?" + query,
                                     body=body, headers=headers)
        return answer, answer.headers["Consistency-Receipt"]

    def fallbacks(self, asked, level):
        return self.cluster.proxies[0].metric(
            f'quo_fallbacks_total{{asked="{asked}",level="{level}"}}')

    def test_what_there_is(self):
        for namespace in ("default", "cache", "bank", "calm"):
            self.assertEqual(self.ask("PUT", namespace, "level=all", b"old")[0].status, 204)
        # A busy machine can hold a node up for over 50 ms before the test's clock stops.
        with beat.standing():
            whole, receipt = self.ask("GET", "default", "level=strong&else=eventual&within=50ms")
        self.assertEqual((whole.status, whole.body), (200, b"old"))
        self.assertIn("level=strong, asked=strong", receipt)
        self.cluster.nodes[0].kill()
        self.cluster.nodes[1].pause()
        self.reads()
        self.writes()
        self.pages()
        self.assertGreater(self.fallbacks("strong", "eventual"), 0)
        self.cluster.nodes[1].resume()
        self.cluster.nodes[0].start()
        wait_until(lambda: self.ask("GET", "default", "level=strong")[0].body == b"new", 60,
                   "what was written then is there")

    def reads(self):
        for namespace in ("default", "cache", "bank"):
            answer, receipt = self.ask("GET", namespace, "level=strong&else=eventual&within=50ms")
            self.assertEqual((answer.status, answer.body), (200, b"old"), answer)
            self.assertIn("level=eventual, asked=strong", receipt)
        answer, receipt = self.ask("GET", "default", "", headers={
            "Consistency": "strong;else=session;within=50;timeout=5000"})
        self.assertIn("level=session, asked=strong", receipt)
        self.assertTrue(answer.headers["Session-Token"])
        answer, receipt = self.ask("GET", "default", "level=strong&else=eventual&within=50ms",
                                   key=self.prefix + "none")
        self.assertEqual(answer.status, 404)
        self.assertIn("at level eventual", answer.problem["detail"])
        # Nobody asked for less, and less than a quorum is not enough.
        for query in ("level=strong&timeout=100ms", "level=strong&else=quorum&timeout=100ms"):
            self.assertIn(self.ask("GET", "default", query)[0].status, (503, 504))
        # The operator has chosen for those who say nothing.
        self.assertIn("level=eventual, asked=strong", self.ask("GET", "calm", "")[1])
        self.assertIn(self.ask("GET", "calm", "level=strong&timeout=100ms")[0].status, (503, 504))

    def writes(self):
        for namespace in ("default", "cache"):
            answer, receipt = self.ask("PUT", namespace, "level=strong&else=eventual&within=50ms",
                                       b"new")
            self.assertEqual(answer.status, 204, answer)
            self.assertRegex(receipt, "level=eventual, asked=strong, .*acks=1, disk=1")
            self.assertEqual(self.ask("GET", namespace, "level=eventual")[0].body, b"new")
        self.assertIn("level=eventual, asked=strong", self.ask("PUT", "calm", "", b"new")[1])
        for namespace, headers, word in (("bank", {}, "kind cas"),
                                         ("default", {"If-None-Match": "*"}, "condition"),
                                         ("default", {"Idempotency-Key": '"x"'}, "Idempotency")):
            answer, _ = self.ask("PUT", namespace, "else=eventual", b"x", headers)
            self.assertEqual(answer.status, 400, answer)
            self.assertIn(word, answer.problem["detail"])

    def pages(self):
        less = "level=quorum&else=eventual&within=50ms"
        post = self.client.request("POST", f"/v1/timelines/social/{self.prefix}?{less}", body=b"x",
                                   headers={"Content-Type": "text/plain"})
        self.assertEqual(post.status, 201, post)
        self.assertIn("level=eventual, asked=quorum", post.headers["Consistency-Receipt"])
        for path in (f"timelines/social/{self.prefix}?", "kv/default?", "kv/default?order=key&",
                     "timelines/social?"):
            page = self.client.request("GET", f"/v1/{path}{less}")
            self.assertEqual(page.status, 200, page)
            self.assertIn("level=eventual, asked=quorum", page.headers["Consistency-Receipt"])
        line = '{"op":"get","ns":"default","key":"%s","level":"strong","else":"eventual",' \
               '"within":"50ms"}' % self.prefix
        batch = self.client.request("POST", "/v1/batch", body=line)
        self.assertIn(b"level=eventual, asked=strong", batch.body)


if __name__ == "__main__":
    unittest.main()
