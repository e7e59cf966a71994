#!/usr/bin/env python3
# labels: integration
"""A repeated transfer pays once, however its notes have reached the nodes that are asked."""
import unittest

from cluster import Cluster
from traffic.notes import FILTERED, TRANSFERS, NotesTest


class Notes(NotesTest):
    def start(self, **options):
        self.cluster = self.enterContext(Cluster(timeout_ms=30000, **options))
        self.client, self.answers = self.cluster.client(namespace="bank", contract=None), []

    def test_after_all_programs_are_killed(self):
        self.start()
        self.pay_more()
        for process in self.cluster.processes():
            process.kill()
        self.cluster.start()
        self.client = self.cluster.client(namespace="bank", contract=None)
        self.repeat_with_filters(self.cluster.nodes)

    def test_after_a_move_to_another_node(self):
        self.start(nodes=1)
        self.pay_more()
        new = self.cluster.start_waiting_node(2)
        self.cluster.quorate("replace", "--yes", "node-1", f"{new.name}=127.0.0.1:{new.port}")
        self.repeat_with_filters([new])

    def test_after_a_node_has_missed_them(self):
        self.start()
        self.pay_more()
        first, second, third = self.cluster.nodes
        third.terminate()
        self.pay_more()
        third.start()
        self.cluster.wait_for_links()
        first.terminate()
        self.repeat_with_filters([second, third])

    def test_with_too_little_memory_for_the_filters(self):
        self.start(node_settings="record_cache_bytes = 256;")
        self.pay_more(3 * TRANSFERS)
        before = self.cluster.nodes[0].metric(FILTERED)
        self.pay_more(10)
        self.assertEqual(self.cluster.nodes[0].metric(FILTERED), before)
        self.repeat_all()


if __name__ == "__main__":
    unittest.main()
