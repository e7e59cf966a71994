#!/usr/bin/env python3
# labels: integration night
"""A cluster of the third release is upgraded like one of the first. It knows zones and atomic
batches, so nothing is refused meanwhile."""
import unittest

import test_upgrade
from cluster import BIN, wait_until
from first_release import THIRD, build


class UpgradeThird(test_upgrade.Upgrade):
    release, has_batches = THIRD, True

    def refuse_zones(self):
        pass

    def refuse_payments(self, older):
        answer = test_upgrade.pay(self.cluster.client(contract=None))
        self.assertEqual(answer.status, 200, answer)

    def refuse_to_go_back(self):
        """Nor is that: a node that goes back has what it had."""
        node, client = self.cluster.nodes[0], self.cluster.client()
        for programs in (build(self.release), BIN):
            value = str(programs).encode()
            self.assertEqual(client.put("promised", value, "level=all").status, 204)
            node.kill()
            node.programs = programs
            node.start()
            for proxy in range(2):
                wait_until(lambda p=proxy: self.cluster.reaches_all(p), 30, "proxies have found it")
            self.assertEqual(client.get("promised", "level=all").body, value)


if __name__ == "__main__":
    unittest.main()
