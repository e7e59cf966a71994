#!/usr/bin/env python3
# labels: integration plain
"""With twelve nodes, what asks all of them neither reads everything, nor waits for the last, nor
fails as a whole when two are dead."""
import json
import re
import unittest

from cluster import Cluster, wait_until
from operations import many_nodes
from operations.backups import BackupTest
from operations.many_nodes import KEYS, fill, send_lines


class ManyNodes(many_nodes.ManyNodes):
    pass


class TwoDead(many_nodes.TwoDead):
    pass


class DeathDuringPlan(BackupTest):
    def test_a_follower_that_is_away_outlives_two_replacements(self) -> None:
        cluster = Cluster(nodes=3, replicas=3)
        cluster.write_map(partitions=16)
        client = self.enterContext(cluster).client()
        fill(client, KEYS, "1")
        page = client.request("GET", "/v1/changes/default?since=now&level=all").json
        fill(client, ["later"], "1")
        for number in 4, 5:
            heir = f"node-{number}=127.0.0.1:{cluster.start_waiting_node(number).port}"
            self.run_it(cluster, "replace", f"node-{number - 3}", heir, "--yes")
        heard: set[str] = set()
        page["complete"] = False
        while not page["complete"]:
            answer = client.request("GET", f"/v1/changes/default?since={page['position']}")
            self.assertEqual(answer.status, 200, answer)
            page = answer.json
            heard.update(item["key"] for item in page["changes"])
        self.assertIn("later", heard)
        # Where fetching fails, comparisons copy a partition, and that makes lines.
        self.assertLess(len(heard), len(KEYS) / 2)

    def test_the_plan_is_amended_and_ends(self) -> None:
        cluster = Cluster(nodes=4, replicas=3)
        cluster.write_map(partitions=16)
        client = self.enterContext(cluster).client()
        fill(client, KEYS, "1")
        new, heir = (f"node-{number}=127.0.0.1:{cluster.start_waiting_node(number).port}"
                     for number in (5, 6))
        cluster.nodes.pop(1).kill()
        wait_until(lambda: not json.loads(cluster.proxies[0].get("/v1/cluster")[2])["well"], 30,
                   "the proxy knows of the death")
        said = self.run_it(cluster, "add", new, "--yes", "--no-wait")
        self.assertIn("quorate replace node-2", said)
        self.assertIn("is changed", self.run_it(cluster, "namespace", "set", "cache",
                                                "--value-max=999"))
        self.assertIn("is under way", self.run_it(cluster, "remove", "node-1", "--yes", status=1))
        plan = re.findall(r"Plan \d+ is under way", said)[0]
        self.assertIn(plan, self.run_it(cluster, "replace", "node-2", heir, "--yes"))
        nodes = client.request("GET", "/v1/cluster").json["nodes"]
        self.assertEqual([node["name"][5:] for node in nodes], list("13456"))
        self.assertGreaterEqual(min(node["partitions"] for node in nodes), 9)
        answers = send_lines(client, [{"op": "get", "ns": "default", "key": key, "level": "all"}
                                      for key in KEYS])
        self.assertEqual({(one["status"], one.get("value")) for one in answers}, {(200, "1")})


if __name__ == "__main__":
    unittest.main()
