#!/usr/bin/env python3
# labels: integration plain clock
"""An atomic batch holds a key when the power fails, for a moment or for two days."""
import json
import threading
import unittest
import uuid

from cluster import BIN, FAKETIME, Cluster, wait_until
from test_operators import quorate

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
        payment.join()
        return payer, payee, body

    def start(self, environment):
        for process in self.cluster.processes():
            process.programs = BIN
            process.environment.update(environment)
        self.cluster.start()
        self.client = self.cluster.client(namespace="bank")

    def test_a_recent_batch_is_undone_and_then_goes_through_once(self):
        payer, payee, body = self.hold()
        self.start({})
        client = self.client
        self.assertEqual(client.add(payer, 1).json, {"value": 101})
        for _ in range(2):
            answer = client.request("POST", "/v1/batch?atomic=1", body, PATIENT)
            self.assertEqual(answer.status, 200, answer)
        self.assertEqual([client.get(key).body for key in (payer, payee)], [b"51", b"50"])

    def test_a_stated_outcome_does_not_replace_one_that_is_only_out_of_reach(self):
        payer, _, _ = self.hold()
        for process in self.cluster.nodes[0], self.cluster.proxies[0]:
            process.programs = BIN
            process.environment.update(LATER)
            process.start(wait=False)
        wait_until(lambda: b'"held"' in self.cluster.proxies[0].get(
            f"/v1/kv/bank/{payer}/replicas")[2], 30, "the payer is reached")
        self.client = self.cluster.client(namespace="bank", contract=None)
        path = self.look(payer)["held"]["operation"] + ":resolve?as=applied&timeout=500ms"
        self.assertGreater(self.client.request("POST", path).status, 500)
        self.assertEqual(self.client.get(payer, "level=eventual").body, b"100")

    def test_an_old_batch_is_settled_without_an_operator(self):
        payer, _, _ = self.hold()
        self.start(LATER)
        self.assertEqual(self.client.add(payer, 1).json, {"value": 101})
        self.assertEqual(quorate(self.cluster, "release", f"bank/{payer}"),
                         (0, f"Nothing holds bank/{payer}.\n"))


if __name__ == "__main__":
    unittest.main()
