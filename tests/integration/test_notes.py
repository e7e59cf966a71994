#!/usr/bin/env python3
# labels: integration
"""A repeated transfer pays once, however its notes have reached the nodes that are asked."""
import json
import unittest

import releases
from cluster import BIN, Cluster, wait_until

TRANSFERS = 40  # All but the last few of these have left the accounts' rings.
FILTERED = "quorate_node_notes_filtered_total"


class Notes(unittest.TestCase):
    def start(self, **options):
        self.cluster = self.enterContext(Cluster(timeout_ms=30000, **options))
        self.client, self.answers = self.cluster.client(namespace="bank", contract=None), []

    def pay(self, number):
        lines = [{"op": "add", "ns": "bank", "key": key, "by": by}
                 for key, by in (("payer", -1), ("payee", 1))]
        answer = self.client.request(
            "POST", "/v1/batch?atomic=1", "\n".join(map(json.dumps, lines)),
            {"Content-Type": "application/x-ndjson", "Idempotency-Key": f'"transfer-{number}"'})
        self.assertEqual(answer.status, 200, answer)
        return [(line["document"], line["etag"])
                for line in map(json.loads, answer.body.splitlines()[:2])]

    def pay_more(self, count=TRANSFERS):
        self.answers += [self.pay(len(self.answers) + number) for number in range(count)]

    def repeat_all(self):
        self.assertEqual([self.pay(number) for number in range(len(self.answers))], self.answers)
        self.assertEqual(int(self.client.get("payee").body), len(self.answers))

    def repeat_with_filters(self, nodes):
        """A node fills its filters when it next writes a note, so new transfers come first."""
        before = [node.metric(FILTERED) for node in nodes]
        self.repeat_all()
        wait_until(lambda: self.pay_more(5) or all(node.metric(FILTERED) > count + 10
                                                   for node, count in zip(nodes, before)),
                   60, "the filters save lookups")
        self.repeat_all()

    def kill_and_start_all(self):
        for process in self.cluster.processes():
            process.kill()
            process.programs = BIN
        self.cluster.start()
        self.client = self.cluster.client(namespace="bank", contract=None)

    def test_after_all_programs_are_killed(self):
        self.start()
        self.pay_more()
        self.kill_and_start_all()
        self.repeat_with_filters(self.cluster.nodes)

    def test_after_an_upgrade(self):
        """0.7.0 is the last release whose nodes have no filters."""
        self.start(programs=releases.build("0.7.0"))
        self.pay_more()
        self.kill_and_start_all()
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
