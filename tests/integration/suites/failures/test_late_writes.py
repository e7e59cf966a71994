#!/usr/bin/env python3
# labels: integration plain clock
"""Writes with not-before and not-after, beside a clock that is behind."""
import unittest

from cluster import FAKETIME, wait_until
from traffic.periods import KINDS, PeriodTest, milliseconds, moment


class SlowProxy(PeriodTest):
    """It cannot tell that a write is late, so versions have to stop it."""

    options = {"proxies": 2, "timeout_ms": 30000}

    def test_a_late_write_replaces_nothing(self):
        proxy = self.cluster.proxies[1]
        proxy.terminate()
        proxy.environment.update(FAKETIME, FAKETIME="-4")
        proxy.start()
        self.cluster.wait_for_links()
        end, other = moment(0.2), self.cluster.client(1)
        self.addCleanup(other.close)
        answers = self.write(f"not-before={end}",
                             *({"op": "put", "ns": kind, "value": "new"} for kind in KINDS))
        for answer in answers:
            self.assertGreater(int(answer["etag"][1:13], 16), milliseconds(end))
        self.write(f"not-before={end}", {"op": "delete-counter", "ns": "social"},
                   {"op": "remove-elements", "ns": "social", "elements": ["e"]})
        self.batch(f"not-after={end}",
                   {"op": "add-elements", "ns": "social", "elements": ["e"]},
                   {"op": "add", "ns": "social", "by": 1},
                   *({"op": "put", "ns": kind, "value": "old"} for kind in KINDS), client=other)
        for kind in KINDS:
            self.assertEqual(self.client.get(self.prefix, "level=all", kind).body, b"new")
        self.assertEqual(self.client.counter(self.prefix, "level=all", "social").status, 404)
        self.assertEqual(self.client.request(
            "GET", f"/v1/sets/social/{self.prefix}/elements/e?level=all").status, 404)


class SlowNode(PeriodTest):
    options = {"nodes": 1, "proxy_settings": "loops = 1;", "timeout_ms": 30000}

    def test_a_proxy_that_followed_it_learns_the_time_from_refused_writes(self):
        def restart(offset):
            node = self.cluster.nodes[0]
            node.terminate()
            node.environment.update(FAKETIME, FAKETIME=offset)
            node.start()

        def put(query):
            return self.client.put(self.prefix, b"", f"level=eventual{query}", "cache").status
        restart("-1h")
        wait_until(lambda: put("") == 204, 60, "the proxy follows the node's clock")
        restart("+0")
        wait_until(lambda: put(f"&not-before={moment(0)}") == 204, 60, "it has the right time")


if __name__ == "__main__":
    unittest.main()
