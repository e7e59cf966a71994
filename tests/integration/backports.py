"""Gives unittest the two methods of Python 3.11 that tests use, since some also run on 3.9."""
import contextlib
import unittest
from typing import Any, Callable, ContextManager


def _enter(manager: ContextManager[Any], add_cleanup: Callable[..., None]) -> Any:
    stack = contextlib.ExitStack()
    add_cleanup(stack.close)
    return stack.enter_context(manager)


def install() -> None:
    case: Any = unittest.TestCase
    if not hasattr(case, "enterContext"):
        case.enterContext = lambda self, manager: _enter(manager, self.addCleanup)
        case.enterClassContext = classmethod(
            lambda cls, manager: _enter(manager, cls.addClassCleanup))
