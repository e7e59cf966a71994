"""Notes why each case was skipped, for the summary of tests/run. A file passes even if all of its
cases are skipped, so nobody would notice otherwise."""
import os
import unittest


class Result(unittest.TextTestResult):
    def addSkip(self, test: unittest.TestCase, reason: str) -> None:
        super().addSkip(test, reason)
        if path := os.environ.get("QUORATE_SKIPPED"):
            with open(path, "a", encoding="utf-8") as file:
                print(" ".join(reason.split()), file=file)


def count() -> None:
    unittest.TextTestRunner.resultclass = Result  # type: ignore[assignment]
