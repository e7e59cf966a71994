#!/usr/bin/env python3
# labels: integration plain
"""No test hangs because its clock stands, and that clock never goes back."""
import os
import signal
import subprocess
import sys
import time
import unittest
import unittest.mock

import beat
from cluster import die_with_parent, wait_until

READER = """
import sys, time
read, last = getattr(time, sys.argv[1]), 0
print(flush=True)
while (now := read()) > last - 0.01:
    last = now
"""


@unittest.skipUnless("TEST_CLOCK" in os.environ, "needs tests/support/with_clock")
class Standing(unittest.TestCase):
    def test_a_condition_that_is_false_at_first_is_asked_again(self):
        answers = iter([None, None, "found"])
        with beat.standing():
            before = time.monotonic()
            self.assertEqual(wait_until(lambda: next(answers), 1, "the third answer"), "found")
            self.assertEqual(time.monotonic(), before)

    @unittest.mock.patch.object(beat, "STANDING_SECONDS_MAX", 1)
    def test_a_sleep_fails_and_time_goes_on_afterwards(self):
        with self.assertRaisesRegex(AssertionError, "waits for time to pass"), beat.standing():
            time.sleep(0.02)
        before = time.monotonic()
        beat.wait_meanwhile(lambda: time.monotonic() > before, "time goes on")

    def test_time_does_not_go_back_for_a_program_that_is_held_up_while_it_reads_the_clock(self):
        readers = []
        for name in 3 * ["monotonic", "time"]:
            readers.append(self.enterContext(subprocess.Popen(
                [sys.executable, "-c", READER, name], stdout=subprocess.PIPE,
                preexec_fn=die_with_parent)))
            self.addCleanup(readers[-1].kill)
            readers[-1].stdout.readline()
            readers[-1].send_signal(signal.SIGSTOP)
        for _ in range(10):
            with beat.standing():
                beat.sleep_meanwhile(0.05)
            time.sleep(0.02)
            for reader in readers:
                reader.send_signal(signal.SIGCONT)
                beat.sleep_meanwhile(0.01)
                reader.send_signal(signal.SIGSTOP)
        self.assertEqual([reader.poll() for reader in readers], len(readers) * [None])


if __name__ == "__main__":
    unittest.main()
