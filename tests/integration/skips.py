"""Notes why each case was skipped, for the summary of tests/run. A file passes even if all of its
cases are skipped, so nobody would notice otherwise."""
import os
import unittest

# Some files run twice, in different surroundings, and each time skip the other run's cases.
RUNS_ELSEWHERE = "this case belongs to the file's other run"


class Result(unittest.TextTestResult):
    def addSkip(self, test: unittest.TestCase, reason: str) -> None:
        super().addSkip(test, reason)
        if reason != RUNS_ELSEWHERE and (path := os.environ.get("QUORATE_SKIPPED")):
            with open(path, "a", encoding="utf-8") as file:
                print(" ".join(reason.split()), file=file)


def count() -> None:
    unittest.TextTestRunner.resultclass = Result  # type: ignore[assignment]
