#!/usr/bin/env python3
# labels: integration night
"""A cluster of release 0.2.0 is upgraded like one of the fourth release. Whoever follows its
changes goes on from the position that the old programs gave out, and misses nothing."""
import unittest
import urllib.parse

import test_release
import test_upgrade_fourth
from cluster import wait_until
from first_release import FIFTH, build
from test_operators import quorate
from test_status import await_trouble, look


class UpgradeFifth(test_upgrade_fourth.UpgradeFourth):
    release = FIFTH

    def upgrade(self, *arguments):
        client = self.cluster.client(contract=None)
        page = {**client.request("GET", "/v1/changes/bank?since=now").json, "complete": False}
        super().upgrade(*arguments)
        client, changed = self.cluster.client(), set()
        while not page["complete"]:
            answer = client.request("GET", f"/v1/changes/bank?since={page['position']}")
            self.assertEqual(answer.status, 200, answer)
            page = answer.json
            changed |= {urllib.parse.unquote(change["key"]) for change in page["changes"]}
        written = {key for customer in self.customers for namespace, key in customer.values
                   if namespace == "bank"}
        self.assertEqual(written - changed, set())


class IntentsLeftBehind(test_release.Release):
    """The old programs were killed in the middle of a transfer."""

    advice = "decided at bank/{payee}"

    def first_programs(self):
        return build(FIFTH)

    def check_forgotten(self, payer):
        """Checks what holds while the outcome is unknown. Returns the options that name the
        batch."""
        self.assertEqual(self.client.get(payer).status, 503)
        return ()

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
        self.assertEqual(self.client.get(payer, "level=eventual").body, b"100")
        self.assertIn("quorate release", quorate(self.cluster, "key", f"bank/{payer}")[1])
        await_trouble(self.cluster, "still holds 1 key on node-1", serves=False, seconds=60)
        status, said = quorate(self.cluster, "release", f"bank/{payer}")
        self.assertEqual(status, 1, said)
        self.assertIn(self.advice.format(payee=payee), said)
        status, said = quorate(self.cluster, "release", "--as", "applied",
                               *self.check_forgotten(payer), f"bank/{payer}")
        self.assertEqual(status, 0, said)
        self.assertIn("took effect", said)
        self.assertEqual(self.client.add(payer, 1).json, {"value": 51})
        self.assertNotIn("1 key on node-1", str(look(self.cluster)["troubles"]))


if __name__ == "__main__":
    unittest.main()
