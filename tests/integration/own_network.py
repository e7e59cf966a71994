"""Runs cases in a network of their own, where addresses and mounts are as the test wants them, and
no other machine reaches anything."""
import functools
import os
import random
import subprocess
import sys
import tempfile
import unittest
from typing import Any, Callable, TypeVar

import skips

LOOPBACK = "ip link set lo up\n"
CORES_MAX = 7  # With more, quorate join would start further nodes that the case does not expect.
_Class = TypeVar("_Class", bound=type[unittest.TestCase])
skips.count()


def in_own_network(setup: str = LOOPBACK, before: Callable[[], object] = lambda: None,
                   **environment: str) -> Callable[[_Class], _Class]:
    """Each case of this class, and of its subclasses, runs in a new process with a new network.

    `before` is called in the usual network, to download something or to skip the case. Then the
    shell commands of `setup` run in the new one, with $folder for their files. setUpClass() would
    run in both, so use setUp().
    """
    def run(case: Any, result: Any = None) -> Any:
        @functools.wraps(getattr(case, case._testMethodName))
        def delegate() -> None:
            before()
            _run_inside(case, setup, environment)

        # Only the new process sets the case up. This one reports how that has ended.
        case.setUp = case.tearDown = lambda: None
        setattr(case, case._testMethodName, delegate)
        return unittest.TestCase.run(case, result)

    def decorate(cls: _Class) -> _Class:
        if "QUORATE_INSIDE" not in os.environ:
            setattr(cls, "run", run)
        return cls

    return decorate


def _run_inside(case: unittest.TestCase, setup: str, environment: dict[str, str]) -> None:
    unshare = ["unshare", "--net", "--mount", *(["--map-root-user"] if os.geteuid() else [])]
    command = [sys.executable, "-B", str(sys.modules[case.__module__].__file__),
               f"{type(case).__name__}.{case._testMethodName}"]
    cores = list(map(str, os.sched_getaffinity(0)))
    taskset = ["taskset", "--cpu-list", ",".join(random.sample(cores, min(len(cores), CORES_MAX)))]
    with tempfile.TemporaryDirectory() as folder:
        run = subprocess.run(
            [*taskset, *unshare, "sh", "-euc", setup + 'exec "$@"', "sh", *command],
            env={**os.environ, **environment, "folder": folder, "QUORATE_INSIDE": "1"},
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
    case.assertEqual(run.returncode, 0, run.stdout)
