#!/usr/bin/env python3
# labels: integration long
"""A cluster of release 0.3.0 is upgraded like one of release 0.2.0."""
import unittest

import test_release
import test_upgrade_fifth
from cluster import BIN, Cluster, wait_until
from first_release import SIXTH, build
from test_deletes import metric
from test_operators import quorate
from test_status import await_trouble, look


class UpgradeSixth(test_upgrade_fifth.UpgradeFifth):
    release = SIXTH


class IntentsLeftBehind(test_release.Release):
    """The old programs were killed in the middle of a transfer."""

    def first_programs(self):
        return build(SIXTH)

    def forget(self, payee):
        """Has the old programs write the deciding key, and forget that write two days later."""
        running = self.cluster.nodes[1], self.cluster.proxies[0]
        for day, environment in enumerate(({}, test_release.LATER)):
            for process in running:
                process.environment.update(environment)
                process.start(wait=False)
            client = self.cluster.client(namespace="bank", contract=None)
            wait_until(lambda: running[1].get("/readyz")[0] is not None, 30, "the proxy runs")
            wait_until(lambda: client.add(payee, 0, headers={"Idempotency-Key": f'"{day}"'}).status
                       == 200, 30, "the deciding key is written")
            for process in running:
                process.kill()

    def test_an_operator_states_the_outcome_that_was_forgotten(self):
        payer, payee, _ = self.hold()
        self.forget(payee)
        self.start(test_release.LATER)
        self.assertEqual(self.client.add(payer, 1, "timeout=500ms").status, 504)
        for answer in self.client.get(payer), self.client.request("GET", "/v1/kv/bank?order=key"):
            self.assertEqual(answer.status, 503, answer)
            self.assertEqual(answer.problem["type"], "/problems/batch-outcome-lost")
        self.assertEqual(self.client.get(payer, "level=eventual").body, b"100")
        self.assertIn("quorate release", quorate(self.cluster, "key", f"bank/{payer}")[1])
        await_trouble(self.cluster, "still holds 1 key on node-1", serves=False, seconds=60)
        status, said = quorate(self.cluster, "release", f"bank/{payer}")
        self.assertEqual(status, 1, said)
        self.assertIn("which adds -50", said)
        status, said = quorate(self.cluster, "release", "--as", "applied", "--batch", "0" * 32,
                               f"bank/{payer}")
        self.assertEqual((status, self.client.get(payer).status), (1, 503), said)
        status, said = quorate(self.cluster, "release", "--as", "applied", f"bank/{payer}")
        self.assertEqual(status, 0, said)
        self.assertIn("took effect", said)
        self.assertEqual(self.client.add(payer, 1).json, {"value": 51})
        self.assertNotIn("1 key on node-1", str(look(self.cluster)["troubles"]))


class DeferredAdditionsLeftBehind(unittest.TestCase):
    def test_they_are_folded_and_count_once(self):
        cluster = self.enterContext(Cluster(
            programs=build(SIXTH),
            namespaces=[{"id": 1, "name": "likes", "kind": "crdt", "timeout_ms": 10000}]))

        def add_all():
            client = cluster.client(namespace="likes", contract=None)
            answers = [client.add("post", 1, "level=quorum", headers={"Idempotency-Key": f'"{n}"'})
                       for n in range(30)]
            self.assertLess(max(answer.status for answer in answers), 300, answers)
            self.assertEqual(client.request("GET", "/v1/counters/likes/post").json, {"value": 30})

        def is_deferring(node):
            return b"\nquorate_node_partitions_deferring 0" not in node.get("/metrics")[2]

        cluster.nodes[2].kill()
        add_all()
        self.assertTrue(is_deferring(cluster.nodes[0]))
        for process in cluster.nodes[:2] + cluster.proxies:
            process.kill()
        for process in cluster.processes():
            process.programs = BIN
        cluster.start()
        wait_until(lambda: not any(map(is_deferring, cluster.nodes)), 30, "all are folded")
        add_all()


class DeletesLeftBehind(unittest.TestCase):
    """That release keeps no index of its deletes, also when a node has gone back to it."""

    def test_the_deletes_of_both_releases_are_collected(self):
        cluster = self.enterContext(Cluster(nodes=1, replicas=1, namespaces=[
            {"id": 1, "name": "cache", "kind": "lww", "timeout_ms": 10000}]))
        node, client = cluster.nodes[0], cluster.client(namespace="cache", contract=None)
        for turn, programs in enumerate((build(SIXTH), BIN, build(SIXTH), BIN)):
            node.kill()
            node.programs = programs
            node.start()
            for key in (f"{turn}-{number}" for number in range(10)):
                wait_until(lambda key=key: client.delete(key).status == 204, 30, "a delete")
        node.kill()
        node.environment.update(test_release.LATER)
        node.start()
        wait_until(lambda: metric(node, "collected_total") == 40, 60, "all deletes are dropped")


if __name__ == "__main__":
    unittest.main()
