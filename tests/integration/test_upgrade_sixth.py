#!/usr/bin/env python3
# labels: integration long
"""A cluster of release 0.3.0 is upgraded like one of release 0.2.0.

This stays in the gate: no later release forgets a batch's outcome, which `release --as` needs.
"""
import unittest

import test_late_repeats
import test_release
import test_upgrade_fifth
from cluster import BIN, Cluster, wait_until
from first_release import SIXTH, build
from test_deletes import metric
from test_operators import quorate


class UpgradeSixth(test_upgrade_fifth.UpgradeFifth):
    release = SIXTH


class IntentsLeftBehind(test_upgrade_fifth.IntentsLeftBehind):
    advice = "which adds -50"

    def first_programs(self):
        return build(SIXTH)

    def check_forgotten(self, payer):
        for answer in self.client.get(payer), self.client.request("GET", "/v1/kv/bank?order=key"):
            self.assertEqual(answer.status, 503, answer)
            self.assertEqual(answer.problem["type"], "/problems/batch-outcome-lost")
        status, said = quorate(self.cluster, "release", "--as", "applied", "--batch", "0" * 32,
                               f"bank/{payer}")
        self.assertEqual((status, self.client.get(payer).status), (1, 503), said)
        return "--batch", self.look(payer)["held"]["operation"].rsplit("/")[-1][:32]


class TransfersAnsweredBefore(test_late_repeats.LateRepeats):
    def first_programs(self):
        return build(SIXTH)


class DeferredAdditionsLeftBehind(unittest.TestCase):
    release = SIXTH

    def test_they_are_folded_and_count_once(self):
        cluster = self.enterContext(Cluster(
            programs=build(self.release),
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
