#!/usr/bin/env python3
# labels: integration plain clock
"""A proxy whose clock is behind cannot tell that a write is late, so versions have to stop it."""
import unittest

from test_first_release import FAKETIME
from test_periods import KINDS, PeriodTest, milliseconds, moment


class SlowProxy(PeriodTest):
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


if __name__ == "__main__":
    unittest.main()
