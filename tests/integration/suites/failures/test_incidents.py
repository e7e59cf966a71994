#!/usr/bin/env python3
# labels: integration night
"""Nodes are lost, emptied and stopped during a random plan. What status prints must lead to a
cluster that is well, with every write. QUORATE_SEED draws another incident."""
import random
import time
import unittest

import chance
from operations.on_call import OnCall


class Incidents(OnCall):
    def begin_plan(self, draw: random.Random, nodes: int, replicas: int) -> None:
        kind = draw.choice(["none", "replace", "dead", "in place", "add", "weights",
                            *["remove"] * (nodes > replicas), *["grow"] * 3 * (nodes > replicas)])
        if kind == "none":
            return
        if kind in ("dead", "in place"):
            self.lose("node-3")
        if kind == "grow":
            self.type("replicas", str(nodes), "--yes")
        words = {"weights": ["weights", "node-3=30"], "remove": ["remove", "node-3"],
                 "grow": ["namespace", "set", "bank", "--n", str(nodes)]}.get(kind)
        words = words or [*(["add"] if kind == "add" else ["replace", "node-3"]),
                          self.spare(self.node("node-3").port if kind == "in place" else None)]
        self.type(*words, "--yes", "--no-wait")

    def strike(self, draw: random.Random, replicas: int) -> None:
        """Fewer nodes lose their data than a key has replicas, so one full replica is left."""
        names = [node["name"] for node in self.get()["nodes"] if node["name"] not in self.lost]
        for name in draw.sample(names, min(len(names), draw.randint(1, replicas))):
            fate = draw.choice(["lost", "lost", "lost", "emptied", "stopped"])
            if fate == "stopped" or len(self.lost | self.emptied) >= replicas - 1:
                print("stopped:", name)
                self.node(name).kill()
            elif fate == "lost":
                self.lose(name)
            else:
                self.emptied.add(name)
                self.empty(name)

    def test_the_printed_advice_leads_out(self) -> None:
        draw = chance.drawn("incident")
        nodes, replicas = draw.choice([(3, 3), (3, 3), (4, 3), (5, 3), (5, 5)])
        self.emptied: set[str] = set()
        self.begin(nodes, replicas)
        self.write(60, 50_000)
        self.begin_plan(draw, nodes, replicas)
        for _ in range(draw.randint(1, 2)):
            time.sleep(draw.uniform(2, 8))  # This draws the step at which the plan is caught.
            self.strike(draw, replicas)
            self.take_next_step()
        self.follow_advice()


if __name__ == "__main__":
    unittest.main()
