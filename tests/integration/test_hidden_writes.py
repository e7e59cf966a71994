#!/usr/bin/env python3
# labels: integration
"""An eventual write on a single disk outlives a refusal on the others, a repair and a restart."""
import json
import unittest

from client import new_key
from cluster import Cluster, wait_until
from test_http import parse_metrics

KEY, VALUE = "hidden", b"eventual"


def stop(*processes):
    for process in processes:
        assert process.terminate() == 0


def hide_a_write(cluster):
    """Stops the cluster at a moment when no record has VALUE, which is only a displaced write."""
    holder, *others = cluster.nodes
    client = cluster.client()
    assert client.put(KEY, b"old", "level=all").status == 204
    stop(*others)
    assert client.put(KEY, VALUE, "level=eventual").status == 204
    stop(*cluster.proxies, holder)
    for process in (*others, *cluster.proxies):
        process.start()
    # A keyed refusal stores the old value again, under a higher version.
    client, headers = cluster.client(), {"If-None-Match": "*", **new_key()}
    wait_until(lambda: client.put(KEY, b"refused", headers=headers).status == 412, 30, "a refusal")
    # A proxy would adopt the write at once.
    stop(*cluster.proxies)
    holder.start()
    wait_until(lambda: b"\nquorate_node_displaced_total 0\n" not in holder.get("/metrics")[2], 60,
               "repair displaces the write")
    stop(*cluster.nodes)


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
            metrics = parse_metrics(stale.get("/metrics")[2].decode())
            for name in ("displaced_total", "displaced_writes", "mends_asked_total"):
                self.assertEqual(sum(metrics[f"quorate_node_{name}"].values()), 0, name)


if __name__ == "__main__":
    unittest.main()
