#!/usr/bin/env python3
# labels: integration full plain
"""With twelve nodes, what asks all of them neither reads everything nor waits for the last."""
import json
import unittest

from cluster import Cluster
from test_connections import metric

KEYS = [f"key-{number:04}" for number in range(1000)]


class ManyNodes(unittest.TestCase):
    cluster: Cluster

    @classmethod
    def setUpClass(cls) -> None:
        cls.cluster = cls.enterClassContext(Cluster(nodes=12, replicas=3))
        put = {"op": "put", "ns": "default", "value": "1", "level": "all"}
        lines = [json.dumps({**put, "key": key}) for key in KEYS]
        answer = cls.cluster.client().request("POST", "/v1/batch", "\n".join(lines).encode(),
                                              {"Content-Type": "application/x-ndjson"})
        assert b'"succeeded":1000,' in answer.body, answer

    def list_keys(self, query: str) -> list[str]:
        page = self.cluster.client().request("GET", f"/v1/kv/default?order=key&{query}")
        return [item["key"] for item in page.json["keys"]]

    def count_scanned(self) -> float:
        return sum(metric(node, "quorate_node_scanned_total") for node in self.cluster.nodes)

    def test_each_node_is_asked_only_for_its_share_of_a_page(self) -> None:
        before = self.count_scanned()
        self.assertEqual(self.list_keys(f"limit=100&after={KEYS[99]}"), KEYS[100:200])
        # Whole pages would be 1,200 records, and the keys have 300.
        self.assertLess(self.count_scanned() - before, 800)

    def test_nobody_waits_until_a_node_that_hangs_is_given_up(self) -> None:
        client, proxy = self.cluster.client(), self.cluster.proxies[0]
        position = client.request("GET", "/v1/changes/default?since=now").json["position"]
        self.assertEqual(client.put(KEYS[0], b"2").status, 204)
        downs = proxy.log().count("event=peer.down")
        with self.cluster.paused(self.cluster.nodes[:1]):
            self.assertEqual(self.list_keys("limit=10&timeout=6s"), KEYS[:10])
            page = client.request("GET", f"/v1/changes/default?timeout=6s&since={position}").json
            self.assertEqual(proxy.log().count("event=peer.down"), downs)
        self.assertEqual([item["key"] for item in page["changes"]], KEYS[:1])
        self.assertTrue(page["complete"])


if __name__ == "__main__":
    unittest.main()
