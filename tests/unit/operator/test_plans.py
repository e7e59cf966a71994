#!/usr/bin/env python3
"""What people read of a plan before they agree to it."""
import pathlib
import sys
import unittest
from typing import Any, Dict

sys.path.insert(0, str(pathlib.Path(__file__).parents[3] / "deploy" / "command"))

from quorate_command.cluster.plans import _describe

NO_LOSS = {"zone": "a", "partitions_without_quorum": 0, "partitions_losing_writes": 0}


def plan(*zones: str) -> Dict[str, Any]:
    """One by which a node in each of these zones gets a replica of every key."""
    return {"partitions": 64, "moving": 64, "replicas": 3, "fewest_replicas": 3,
            "zone_loss": {"before": NO_LOSS, "after": NO_LOSS},
            "nodes": [{"name": f"node-{number}", "gets": 20, "gives": 0, "holds": 64,
                       "zone": zone, "leaves": False} for number, zone in enumerate(zones)]}


class Description(unittest.TestCase):
    def test_a_node_that_is_alone_in_its_zone_is_named(self) -> None:
        self.assertIn("node-0 gets a replica of every key, as the only node of zone a.",
                      _describe(plan("a"), False))

    def test_with_as_many_replicas_as_nodes_nobody_is_alone(self) -> None:
        self.assertNotIn("only node", _describe(plan("a", "b", "a", "b"), False))


if __name__ == "__main__":
    unittest.main()
