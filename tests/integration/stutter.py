"""With tests/run --stutter, one node after the other is paused for a moment. That is everyday life
for a cluster, and shows which tests demand one of several allowed answers."""
import itertools
import os
import random
import signal
import threading
import unittest
from typing import Any, Callable

import beat
from chance import drawn

IS_ON = "QUORATE_STUTTER" in os.environ
PAUSE_SECONDS = 0.02, 0.2
GAP_SECONDS = 0.005
CLUSTERS = itertools.count()  # Each cluster of a file draws other pauses.


def exempt(why: str) -> Callable[[Any], Any]:
    """Marks a case or class that needs every node to answer at once."""
    return unittest.skipIf(IS_ON, f"not with late replicas: {why}")


class Stutter:
    def __init__(self, nodes: list[Any]) -> None:
        self.nodes = nodes
        self._has_ended = threading.Event()
        self._thread = threading.Thread(target=self._run, daemon=True)

    def start(self) -> None:
        if IS_ON and self._thread.ident is None:
            self._thread.start()

    def stop(self) -> None:
        self._has_ended.set()
        if self._thread.ident is not None:
            self._thread.join()

    def _run(self) -> None:
        chance = drawn(f"stutter {next(CLUSTERS)}")
        while not self._has_ended.is_set():
            with beat.steering:
                self._pause_one(chance)
            beat.sleep_meanwhile(GAP_SECONDS)

    def _pause_one(self, chance: random.Random) -> None:
        """While the test keeps a node away, a second one would make an outage of it. So would
        pausing a lone node all the time, which therefore gets no more turns than one of three."""
        if beat.is_standing() or not all(node.is_running() and not node.is_paused
                                         for node in self.nodes):
            return
        number = chance.randrange(max(len(self.nodes), 3))
        seconds = chance.uniform(*PAUSE_SECONDS)
        if number >= len(self.nodes):
            beat.sleep_meanwhile(seconds)
            return
        process = self.nodes[number].process
        process.send_signal(signal.SIGSTOP)
        beat.sleep_meanwhile(seconds)
        process.send_signal(signal.SIGCONT)
