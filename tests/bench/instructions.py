"""Instructions that a program needs, counted by valgrind."""
import collections
import contextlib
import os
import pathlib
import re
import subprocess
import sys
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent / "integration"))

import beat  # noqa: E402
import cluster as quorate_cluster  # noqa: E402

TRIES = 4  # the first is charged for what came before


@contextlib.contextmanager
def one_after_another():
    """Programs that are started in this block share one processor, and none interrupts another
    when it wakes. So a proxy finds the replies of all replicas in one turn of its loop. Otherwise
    chance decides how many turns that takes, and each adds a fifteenth to a lone write."""
    processors, policy = os.sched_getaffinity(0), os.sched_getscheduler(0)
    os.sched_setaffinity(0, {min(processors)})
    os.sched_setscheduler(0, os.SCHED_BATCH, os.sched_param(0))
    try:
        yield
    finally:
        os.sched_setscheduler(0, policy, os.sched_param(0))
        os.sched_setaffinity(0, processors)


class Instructions:
    """Those of one process, which runs in valgrind: several times as slow, fifty times once it has
    begun. `within`: only those of this function and what it calls; `without`: all but those.

    The test's clock stands while the process is that slow, or its peers would take it for dead."""

    def __init__(self, process, within=None, without=None):
        self.process, self.without = process, without
        self.idle = 0  # instructions a second, which are not charged to operations
        only = f"--toggle-collect={within} " if within else ""
        self.out = process.config.with_suffix(".callgrind")
        wrapper = process.config.with_suffix(".sh")
        wrapper.write_text(f"#!/bin/sh\nexec valgrind -q --tool=callgrind --instr-atstart=no {only}"
                           f"--callgrind-out-file={self.out} "
                           f'{quorate_cluster.BIN / process.program} "$@"\n')
        wrapper.chmod(0o700)
        process.program = wrapper

    def begin(self):
        self._control("--instr=on")

    def end(self):
        """Or it takes longer to stop than a program may."""
        self._control("--instr=off")

    def _control(self, command):
        # This command sleeps, so it has to go by the machine's clock.
        with beat.standing():
            run = subprocess.run(["callgrind_control", command, str(self.process.pid)],
                                 capture_output=True, text=True, check=False,
                                 env={**os.environ, "LD_PRELOAD": ""})
        if run.returncode != 0 or "OK" not in run.stdout:
            raise AssertionError(f"callgrind_control {command}: {run.stdout}{run.stderr}")

    def leave_out_idle(self):
        """From now on, what the process does all the time is not charged to operations, or those
        would cost more on a slower machine. What it does seldom would be charged to few of them:
        that is for `without`."""
        self._count(time.sleep, 0)
        _, seconds, found = self._count(time.sleep, 4)
        if self.without and found["without"] == 0:
            raise AssertionError(f"{self.process.name} does not call {self.without}()")
        self.idle = found["all"] / seconds

    def cost(self, run, *arguments):
        """Of each operation, as parts() says, and of each part the least of some tries;
        run(*arguments) does some operations and returns how many."""
        tries = [self._cost(run, *arguments) for _ in range(TRIES)]
        return {part: min(costs[part] for costs in tries) for part in tries[0]}

    def _cost(self, run, *arguments):
        count, seconds, found = self._count(beat.standing()(run), *arguments)
        found["all"] -= self.idle * seconds
        return {part: number / count for part, number in found.items()}

    def _count(self, run, *arguments):
        """What run(*arguments) returned, how long it took, and the parts() since the last dump."""
        begin = time.monotonic()
        result = run(*arguments)
        seconds = time.monotonic() - begin
        before = self._dumps()
        self._control("--dump")  # and begin at zero
        dump = quorate_cluster.wait_until(lambda: self._written(before), 60, "a dump")
        found = parts(dump, self.without)
        found["all"] -= found["without"]
        return result, seconds, found

    def _dumps(self):
        return set(self.out.parent.glob(f"{self.out.name}.*"))

    def _written(self, before):
        """The dump that was not there before; None until it is written to its end."""
        texts = [dump.read_text() for dump in self._dumps() - before]
        return texts[0] if texts and re.search(r"^totals: ", texts[0], re.M) else None


def parts(dump, without=None):
    """What a dump says: "all" instructions; those of the "program", which are its own, libh2o's and
    those of what these call in other libraries, but not in RocksDB; how often it "asks" RocksDB;
    those of the function `without` and what it calls."""
    found = collections.Counter({"all": 0, "program": 0, "asks": 0, "without": 0})
    objects, functions = {}, {}  # a name is written once, later only its number

    def name_in(names, field):
        number, name = re.match(r"\((\d+)\) ?(.*)", field).groups()
        return names.setdefault(number, name)

    def owner(field):
        name = name_in(objects, field)
        if "/librocksdb" in name:
            return "rocksdb"
        return "program" if "/libh2o" in name or "/quorate-" in name else "other"

    caller = called = function = None
    calls = 0
    for line in dump.split("\n"):
        key, _, value = line.partition("=")
        if key == "ob":
            caller = owner(value)
        elif key == "cob":
            called = owner(value)
        elif key in ("fn", "cfn"):
            function = name_in(functions, value)
        elif key == "calls":
            calls = int(value.split()[0])
        elif re.match(r"[\d+*-]", line):
            cost = int(line.split()[1])
            if calls == 0:
                found["all"] += cost
            if caller == "program" and (calls == 0 or called == "other"):
                found["program"] += cost
            if caller == "program" and called == "rocksdb":
                found["asks"] += calls
            if calls > 0 and function == without:
                found["without"] += cost
            calls, called = 0, None
    return found
