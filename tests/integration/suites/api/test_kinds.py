#!/usr/bin/env python3
# labels: integration
"""A refusal for a namespace's kind says which kind can do it, and that advice holds."""
import json
import re
import unittest

from cluster import NAMESPACES, ClusterTest

BY_ONE = b'{"by":1}'
TRANSFER = b"".join(b'{"op":"add","ns":"{ns}","key":"%b","by":1}\n' % key for key in (b"a", b"b"))
# The namespaces that refuse each request, and the request.
REQUESTS = [
    ("default bank cache", "POST", "timelines/{ns}/news", b"hello", {}),
    ("default bank cache", "POST", "sets/{ns}/admins:add", b'{"elements":["ada"]}', {}),
    ("default bank", "POST", "counters/{ns}/likes:add?level=eventual", BY_ONE, {}),
    ("cache", "POST", "counters/{ns}/visits:add", BY_ONE, {}),
    ("social", "POST", "counters/{ns}/stock:add", b'{"by":1,"max":9}', {}),
    ("social cache", "PUT", "kv/{ns}/absent-{refuser}", b"x", {"If-None-Match": "*"}),
    ("bank", "PUT", "kv/{ns}/post?level=eventual", b"x", {}),
    ("default", "POST", "batch?atomic=1", TRANSFER,
     {"Content-Type": "application/x-ndjson", "Idempotency-Key": '"one"'})]


class Kinds(ClusterTest):
    def test_the_advised_kind_serves_the_request(self):
        name_of = {kind: name for name, kind in NAMESPACES.items()}
        for refusers, method, path, body, headers in REQUESTS:
            for refuser in refusers.split():
                def send(namespace):
                    return self.client.request(
                        method, "/v1/" + path.format(ns=namespace, refuser=refuser),
                        body.replace(b"{ns}", namespace.encode()), headers)

                with self.subTest(path, namespace=refuser):
                    advice = json.loads(send(refuser).body)["do"]
                    self.assertNotRegex(advice, "|".join(NAMESPACES))
                    kind = re.search(r"quorate namespace add NAME --kind (\w+)$", advice)[1]
                    self.assertLess(send(name_of[kind]).status, 300)

    def test_a_line_break_is_named_as_what_spoils_a_counter(self):
        self.client.put("till", b"100\n")
        answer = self.client.request("POST", "/v1/counters/default/till:add", BY_ONE)
        self.assertIn("line break", json.loads(answer.body)["do"])


if __name__ == "__main__":
    unittest.main()
