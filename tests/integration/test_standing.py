#!/usr/bin/env python3
# labels: integration plain
"""No test hangs because its clock stands."""
import os
import time
import unittest
import unittest.mock

import beat
from cluster import wait_until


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


if __name__ == "__main__":
    unittest.main()
