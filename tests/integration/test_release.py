#!/usr/bin/env python3
# labels: integration plain clock
"""quorate release: an atomic batch has held a key for two days, while its node was away, and the
key that decides has forgotten the batch."""
import json
import threading
import unittest
import uuid

from cluster import BIN, Cluster, wait_until
from test_first_release import FAKETIME
from test_operators import quorate
from test_status import await_trouble, look

LATER = {**FAKETIME, "FAKETIME": "+2d"}
PATIENT = {"Content-Type": "application/x-ndjson", "Idempotency-Key": f'"{uuid.uuid4()}"'}


class Release(unittest.TestCase):
    def first_programs(self):
        return BIN

    def setUp(self):
        self.cluster = self.enterContext(Cluster(
            nodes=2, replicas=1, programs=self.first_programs(),
            namespaces=[{"id": 1, "name": "bank", "kind": "cas", "timeout_ms": 10000}]))
        self.client = self.cluster.client(namespace="bank", contract=None)

    def look(self, key):
        return self.client.request("GET", f"/v1/kv/bank/{key}/replicas").json

    def key_on(self, node, letter):
        return next(key for key in (f"{letter}{number}" for number in range(100))
                    if self.look(key)["replicas"][0]["node"] == node.name)

    def hold(self):
        """Kills all processes before a transfer's last key has decided. Returns its payer,
        payee and body."""
        payer, payee = (self.key_on(node, letter)
                        for node, letter in zip(self.cluster.nodes, "ab"))
        self.client.put(payer, b"100")
        self.client.put(payee, b"0")
        nodes, proxy = self.cluster.nodes, self.cluster.proxies[0]
        body = "\n".join(json.dumps({"op": "add", "ns": "bank", "key": key, "by": by})
                         for key, by in ((payer, -50), (payee, 50)))
        nodes[1].pause()

        def pay():
            client = self.cluster.client(contract=None)
            with self.assertRaises(OSError):
                client.request("POST", "/v1/batch?atomic=1&timeout=60s", body, PATIENT)
        payment = threading.Thread(target=pay)
        payment.start()
        wait_until(lambda: "held" in self.look(payer), 10, "the payer is held")
        for process in (proxy, *nodes):
            process.kill()
            process.programs = BIN
        payment.join()
        return payer, payee, body

    def test_a_recent_batch_is_undone_and_then_goes_through_once(self):
        payer, payee, body = self.hold()
        self.cluster.start()
        client = self.cluster.client(namespace="bank")
        self.assertEqual(client.add(payer, 1).json, {"value": 101})
        for _ in range(2):
            answer = client.request("POST", "/v1/batch?atomic=1", body, PATIENT)
            self.assertEqual(answer.status, 200, answer)
        self.assertEqual([client.get(key).body for key in (payer, payee)], [b"51", b"50"])

    def test_a_key_that_nobody_can_settle(self):
        payer, payee, _ = self.hold()
        for process in self.cluster.processes():
            process.environment.update(LATER)
        self.cluster.start()
        self.client = self.cluster.client(namespace="bank")
        self.assertEqual(self.client.add(payer, 1, "timeout=500ms").status, 504)
        self.assertIn("quorate release", quorate(self.cluster, "key", f"bank/{payer}")[1])
        await_trouble(self.cluster, "still holds 1 key on node-1", serves=False, seconds=60)
        status, said = quorate(self.cluster, "release", f"bank/{payer}")
        self.assertEqual(status, 1, said)
        self.assertIn(f"decided at bank/{payee}", said)
        self.assertEqual(self.client.get(payer).body, b"100")
        status, said = quorate(self.cluster, "release", "--as", "applied", f"bank/{payer}")
        self.assertEqual(status, 0, said)
        self.assertIn("took effect", said)
        self.assertEqual(self.client.add(payer, 1).json, {"value": 51})
        self.assertEqual(quorate(self.cluster, "release", f"bank/{payer}"),
                         (0, f"Nothing holds bank/{payer}.\n"))
        self.assertNotIn("1 key on node-1", str(look(self.cluster)["troubles"]))


if __name__ == "__main__":
    unittest.main()
