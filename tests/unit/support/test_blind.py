#!/usr/bin/env python3
"""The script behind `tests/run --blind`: which changes it finds, and in which order it draws."""
import itertools
import pathlib
import runpy
import sys
import unittest
from unittest import mock

SUPPORT = pathlib.Path(__file__).resolve().parents[2] / "support"
sys.path.insert(0, str(SUPPORT))
from mutations import find_mutations

blind = runpy.run_path(str(SUPPORT / "blind"))

C = """#include <a.h>
/* a < b */
int f(struct s *p)
{
    const int n = g("x == y");

    QUO_REQUIRE(p != NULL && n > 0);
    if (p->a < n || (h(n, 1) && !QUO_MUTANT(RULE)))
        p->a = h(n << 1,
                 2);
    return n - 1;
}
"""
PYTHON = '''def f(a):
    """å"""
    b = "å" and a < 1
    if b:
        raise ValueError(f"{a > 1}")
'''


def changes(path, source):
    return [str(found).split(": ", 1)[1] for found in find_mutations(path, source)]


def draw(places, seed, count):
    return [(part, str(mutation))
            for part, mutation in itertools.islice(blind["draw"](places, seed), count)]


class Blind(unittest.TestCase):
    def test_changes_of_c_leave_out_comments_strings_and_checks(self):
        self.assertEqual(changes("a.c", C), [
            "`p->a < n` becomes `0`", "`p->a < n || (h(n, 1) && !QUO_MUTANT(RULE))` becomes `1`",
            "`<` becomes `<=`", "`<` becomes `>=`", "`(h(n, 1) && !QUO_MUTANT(RULE))` becomes `0`",
            "`h(n, 1)` becomes `1`", "`p->a = h(n << 1, 2);` becomes `{}`",
            "`return n - 1;` becomes `{}`", "`1` becomes `0`"])
        for found in find_mutations("a.c", C):
            self.assertEqual(found.apply().count("\n"), C.count("\n"))

    def test_changes_of_python(self):
        self.assertEqual(changes("a.py", PYTHON), [
            '`"å"` becomes `True`', "`a < 1` becomes `(not a < 1)`", "`a < 1` becomes `True`",
            "`a < 1` becomes `a <= 1`", "`b` becomes `True`",
            '`raise ValueError(f"{a > 1}")` becomes `pass`'])

    def test_a_seed_decides_the_bugs_and_each_line_gets_one_first(self):
        drawn = draw(["api/shared/base/fair_queue.c"], 1, 30)
        self.assertEqual(len({found.split(":")[1] for _, found in drawn}), 30)
        self.assertEqual(drawn, draw(["api/shared/base/fair_queue.c"], 1, 30))
        self.assertNotEqual(drawn, draw(["api/shared/base/fair_queue.c"], 2, 30))
        with self.assertRaisesRegex(SystemExit, "can be changed in api/shared/base/fair_queue.c:1"):
            draw(["api/shared/base/fair_queue.c:1"], 1, 1)

    def test_every_part_has_its_files_and_its_tests(self):
        tests = list(blind["find_tests"](blind["ROOT"]))
        for part, (places, _) in blind["PARTS"].items():
            for place in places.split():
                self.assertTrue((blind["ROOT"] / place).exists(), place)
            self.assertTrue(blind["tests_of"](part, tests)[-1].has_cluster, part)

    def test_only_a_failure_that_repeats_counts(self):
        for results, is_noticed in (([False, False], True), ([False, True], False)):
            workshop = mock.MagicMock(**{"passes.side_effect": results})
            with mock.patch("sys.stdout"):
                self.assertEqual(blind["Workshop"].notices(workshop, mock.Mock(), mock.Mock()),
                                 is_noticed)


if __name__ == "__main__":
    unittest.main()
