"""Transfers whose outcomes become notes, and their repetitions."""
import json
import unittest
from typing import Any

from cluster import wait_until

TRANSFERS = 40  # All but the last few of these have left the accounts' rings.
FILTERED = "quorate_node_notes_filtered_total"


class NotesTest(unittest.TestCase):
    client: Any
    answers: list[Any]  # These are the first answers to all transfers so far.

    def pay(self, number):
        lines = [{"op": "add", "ns": "bank", "key": key, "by": by}
                 for key, by in (("payer", -1), ("payee", 1))]
        answer = self.client.request(
            "POST", "/v1/batch?atomic=1", "\n".join(map(json.dumps, lines)),
            {"Content-Type": "application/x-ndjson", "Idempotency-Key": f'"transfer-{number}"'})
        self.assertEqual(answer.status, 200, answer)
        return [[line["document"], line["etag"]]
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
