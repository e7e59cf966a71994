#!/usr/bin/env python3
# labels: integration plain clock
"""A node is away while another is added, and has eventual writes that no other node has."""
import json
import time
import unittest

from cluster import FAKETIME, PATIENCE, Cluster, wait_until
from operations.command import begin_command

AHEAD_SECONDS = 12  # The other replicas refuse such versions, and get no hints for them.
# A mover that has never heard a node counts it as silent after four seconds.
AWAY_SECONDS = 7
KEYS = [f"key-{number}" for number in range(40)]


class AbsentNode(unittest.TestCase):
    def test_a_plan_waits_for_a_node_that_stays(self):
        cluster = Cluster(proxies=2)
        cluster.write_map(partitions=16)
        node, proxy = cluster.nodes[0], cluster.proxies[1]
        for process in node, proxy:
            process.environment.update(FAKETIME, FAKETIME=f"+{AHEAD_SECONDS}")
        self.enterContext(cluster)
        for key in KEYS:
            self.assertEqual(cluster.client(1).put(key, b"1", "level=eventual").status, 204)
        for process in node, proxy:
            process.terminate()
            process.environment.clear()
        wait_until(lambda: not cluster.reaches_all(), 30, "the proxy has noticed")

        new = cluster.start_waiting_node(4)
        add = begin_command(cluster.proxies[0], "add", "--yes", f"{new.name}=127.0.0.1:{new.port}")
        wait_until(lambda: "event=plan.carried_out" in cluster.proxies[0].log(), 30, "it begins")
        time.sleep(AWAY_SECONDS)
        plan = json.loads(cluster.proxies[0].get("/v1/cluster/map")[2])["plan"]["id"]
        answer = cluster.proxies[0].get(f"/v1/cluster/plans/{plan}")[2].decode()
        node.start()
        said = add.communicate(timeout=180 * PATIENCE)[0]
        self.assertEqual(add.returncode, 0, said)

        client = cluster.client()
        self.assertEqual([key for key in KEYS if client.get(key, "level=all").status != 200], [])
        self.assertIn("waits for node-1, which does not answer", answer)
        self.assertIn('"next":"Start node-1;', answer)
        self.assertNotIn("being removed", answer)


if __name__ == "__main__":
    unittest.main()
