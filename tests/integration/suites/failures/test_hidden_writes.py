#!/usr/bin/env python3
# labels: integration
"""An eventual write on a single disk outlives a refusal on the others, a repair and a restart."""
import json
import unittest

from cluster import Cluster, wait_until
from stores.hidden_writes import KEY, VALUE, hide_a_write, stop


class HiddenWrites(unittest.TestCase):
    def test_it_takes_effect_after_a_restart(self):
        with Cluster() as cluster:
            hide_a_write(cluster)
            client = cluster.start().client()
            for level in ("all", "strong"):
                self.assertEqual(client.get(KEY, f"level={level}").body, VALUE)

    def test_catching_up_on_outdated_eventual_writes_keeps_none(self) -> None:
        def send_all(**line: str) -> None:
            answer = cluster.client().request("POST", "/v1/batch", "\n".join(
                json.dumps({"ns": "default", "key": str(key), **line}) for key in range(300)),
                {"Content-Type": "application/x-ndjson"})
            self.assertEqual(json.loads(answer.body.splitlines()[-1])["summary"]["failed"], 0)

        with Cluster() as cluster:
            stale = cluster.nodes[2]
            send_all(op="put", value="old", level="eventual")
            send_all(op="get", level="all")
            stop(stale)
            send_all(op="put", value="new")
            stale.start()
            wait_until(cluster.owes_nothing, 60, "the node has caught up")
            for name in ("displaced_total", "displaced_writes", "mends_asked_total"):
                self.assertEqual(stale.metric(f"quorate_node_{name}"), 0, name)


if __name__ == "__main__":
    unittest.main()
