#!/usr/bin/env python3
"""The heart of the test's clock."""
# labels: integration plain
import subprocess
import threading
import time
import unittest

import beat


class LateEvent(threading.Event):
    """Who waits for it gets to run late, as on a busy machine."""

    def wait(self, timeout=None):
        is_set = super().wait(timeout)
        beat.sleep_meanwhile(2 * beat.LAST_BEAT_SECONDS)
        return is_set


class Beat(unittest.TestCase):
    beats: list[float] = []

    @classmethod
    def setUpClass(cls):
        beat._beat, beat._may_beat = lambda: cls.beats.append(time.monotonic()), LateEvent()
        beat.start()

    def test_time_stands_though_the_beating_thread_is_late(self):
        for _ in range(3):
            with beat.standing():
                before = len(self.beats)
                beat.sleep_meanwhile(3 * beat.LAST_BEAT_SECONDS)
                self.assertEqual(before, len(self.beats))

    def test_time_stands_while_an_awaited_program_is_busy(self):
        busy = subprocess.Popen(["sh", "-c", "echo; while :; do :; done"], stdout=subprocess.PIPE)
        with busy:
            try:
                busy.stdout.readline()
                beat.wait_for(busy)
                # A beat that was decided on before may still come.
                before = len(self.beats)
                beat.sleep_meanwhile(10 * beat.LAST_BEAT_SECONDS)
                self.assertLessEqual(len(self.beats), before + 1)
            finally:
                busy.kill()
        beat.wait_meanwhile(lambda: len(self.beats) > before + 1, "time goes on")


if __name__ == "__main__":
    unittest.main()
