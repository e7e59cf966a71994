"""The rows that quorate-bench-ycsb measures: YCSB, and a member that fails."""
import concurrent.futures
import os
import signal
from typing import Any, Callable, Iterator

import generators
from row import Context, Row
from systems import LAST

WORKLOADS = "ACF"
SYSTEMS = ("quorate", LAST, "etcd", "mongodb", "redis")
# Of a measurement in which a member fails: long enough for another one to take over.
FAILURE_SECONDS = {"quorate": 3, "etcd": 5, "mongodb": 20}
Result = dict[str, Any]


def data_of(keys: int) -> tuple[str, int, int]:
    return "ycsb", keys, 1024


def prepare(system: Any, keys: int, workload: str) -> None:
    """Fills the system, or reads each record once, which also shows that none was lost. A strong
    read would leave the caches of one replica in three cold."""
    options = ("--level", "eventual") if system.dialect != "quorate" else \
        ("--level", "all", "--system", "quorate-http2") if workload == "warm" else ()
    result = generators.ycsb(system, workload, "--keys", keys, *options)
    if result["requests"] != keys or result["wrong"]:
        raise RuntimeError(f"{system.name}: {workload} of {keys} records: {result}")


def judged(result: Result, level: str) -> Result:
    """Counts as refused what the level does not allow. Anything else is only reported."""
    forbidden = {"strong": ("wrong", "stale", "lost"), "eventual": ("wrong",)}[level]
    return {**result, "write_p99_us": result["writes"]["p99_us"], "broken": result["failed"],
            "refused": sum(result[name] for name in forbidden)}


def load(workload: str, level: str, keys: int) -> Callable[[Context], Result]:
    return lambda context: judged(generators.ycsb(
        context.system, workload, "--level", level, "--keys", keys, "--seconds", context.seconds),
        level)


def while_one_fails(seconds: int, keys: int) -> Callable[[Context], Result]:
    """The leader, if there is one. Clients give up after 300 ms, and try the next member."""
    def run(context: Context) -> Result:
        victim = context.system.victim()
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            running = pool.submit(generators.ycsb, context.system, "A", "--keys", keys, "--seconds",
                                  seconds, "--clients", 16, "--patience", 300)
            concurrent.futures.wait([running], 1)
            os.kill(victim, signal.SIGKILL)
            result = judged(running.result(), "strong")
        # Other systems are known to fail requests then.
        return result if context.system.dialect == "quorate" else {**result, "broken": 0}
    return run


def ycsb_rows(keys: int) -> Iterator[Row]:
    data = (data_of(keys),)
    for workload in WORKLOADS:
        for system in SYSTEMS:
            yield Row(system, f"YCSB {workload}, strong", "ycsb", load(workload, "strong", keys),
                      data)
    yield Row("quorate", "YCSB A, eventual", "ycsb", load("A", "eventual", keys), data)


def pause_rows(keys: int) -> Iterator[Row]:
    """They come last, since a member that was killed stays away until the next round."""
    for system, seconds in FAILURE_SECONDS.items():
        yield Row(system, "a member is killed", "pauses", while_one_fails(seconds, keys),
                  (data_of(keys),), once=system == "mongodb")
