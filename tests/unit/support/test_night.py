#!/usr/bin/env python3
"""The script behind `tests/run --night`, with stand-ins for the programs that it runs."""
import itertools
import pathlib
import runpy
import tempfile
import unittest

TESTS = pathlib.Path(__file__).resolve().parents[2]
night = runpy.run_path(str(TESTS / "support" / "night"))
# What the real programs print of a seed that fails.
FAILURE = """seed 102: liveness violation: a key stays held
to keep it: unit.a 7
{"seeds":3,"violations":1}
"""


class Nights(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.programs = night["Programs"](pathlib.Path(folder.name))
        self.programs.run = lambda *command, **environment: FAILURE
        self.programs.long_tests = lambda: [("release", "bench.growth")]
        self.programs.repeats = lambda: [("dev", "integration.zones")]

    def test_every_play_gets_its_turn_and_reports_what_fails(self):
        plays = night["all_plays"](self.programs)
        for play in plays:
            play.rounds = itertools.islice(play.rounds, 1)
        played = night["Night"](plays, seconds=3600)
        played.play(jobs=2)
        self.assertEqual([play.played for play in plays], [1] * (len(night["KINDS"]) + 5))
        lines = "\n".join(played.findings)
        for wanted in (*(rf"{kind} \d+ a key stays held" for kind in night["KINDS"]),
                       r"unit\.a 7", r"test_\w+ \d+",
                       r"# tests/chaos/run .* --seed \d+( --follow)?",
                       r"# ctest .*/release -R .*growth.*", r"# ctest .*/dev -R .*zones.*"):
            self.assertRegex(lines, f"(?m)^{wanted}$")

    def test_a_finding_names_the_last_seed_that_the_simulator_played(self):
        self.assertEqual(self.programs.simulate("cas", 100), ["cas 102 a key stays held"])

    def test_a_night_that_breaks_off_does_not_pass(self):
        plays = [night["Play"]("broken", iter([lambda: 1 / 0]), 1),
                 night["Play"]("endless", itertools.repeat(list), 1)]
        with self.assertRaises(ZeroDivisionError):
            night["Night"](plays, seconds=3600).play(jobs=2)


if __name__ == "__main__":
    unittest.main()
