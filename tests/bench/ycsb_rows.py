"""The rows that quorate-bench-ycsb measures: YCSB, one client alone, one key, a member that fails.
"""
import concurrent.futures
import os
import signal
from typing import Any, Callable, Iterator

import generators
from row import Context, Row
from systems import LAST

WORKLOADS = "ABCF"
LEVELS = {"quorate": ("strong", "eventual"), LAST: ("strong", "eventual"),
          "etcd": ("strong", "eventual"), "mongodb": ("strong", "majority", "eventual"),
          "redis": ("strong", "eventual")}
# Of a measurement in which a member fails: long enough for another one to take over.
FAILURE_SECONDS = {"quorate": 3, "etcd": 5, "mongodb": 20}
FAILURES = {"stopped": signal.SIGSTOP, "killed": signal.SIGKILL}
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
    forbidden = {"strong": ("wrong", "stale", "lost"), "majority": ("wrong", "lost"),
                 "eventual": ("wrong",)}[level]
    return {**result, "write_p99_us": result["writes"]["p99_us"], "broken": result["failed"],
            "refused": sum(result[name] for name in forbidden)}


def load(workload: str, level: str, keys: int, *options: object) -> Callable[[Context], Result]:
    return lambda context: judged(generators.ycsb(
        context.system, workload, "--level", level, "--keys", keys, "--seconds", context.seconds,
        *options), level)


def while_one_fails(how: signal.Signals, seconds: int, keys: int) -> Callable[[Context], Result]:
    """The leader, if there is one. Clients give up after 300 ms, and try the next member."""
    def run(context: Context) -> Result:
        victim = context.system.victim()
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            running = pool.submit(generators.ycsb, context.system, "A", "--keys", keys, "--seconds",
                                  seconds, "--clients", 16, "--patience", 300)
            concurrent.futures.wait([running], 1)
            os.kill(victim, how)
            try:
                result = judged(running.result(), "strong")
            finally:
                if how == signal.SIGSTOP:
                    os.kill(victim, signal.SIGCONT)
        # Other systems are known to fail requests then.
        return result if context.system.dialect == "quorate" else {**result, "broken": 0}
    return run


def one_key_rows(keys: int) -> Iterator[Row]:
    for system, workload, label, options in (
            ("quorate", "put", "put", ()), ("quorate", "add", "add", ()),
            ("quorate", "add", "add with Idempotency-Key", ("--keyed",)),
            ("etcd", "put", "put", ())):
        for clients, who in ((1, "1 client"), (64, "64 clients")):
            yield Row(system, f"one key, {label}, {who}", "one key",
                      load(workload, "strong", 1, "--clients", clients, *options),
                      (data_of(keys),), goal=system == "quorate" and not options)


def ycsb_rows(keys: int) -> Iterator[Row]:
    data = (data_of(keys),)
    for level in ("strong", "majority", "eventual"):
        for workload in WORKLOADS:
            for system in (system for system, own in LEVELS.items() if level in own):
                yield Row(system, f"YCSB {workload}, {level}", "ycsb", load(workload, level, keys),
                          data, goal=level == "strong" and system in ("quorate", "etcd"))
    for workload in WORKLOADS:
        yield Row("quorate", f"YCSB {workload}, strong, HTTP/2", "ycsb",
                  load(workload, "strong", keys, "--system", "quorate-http2"), data)
    # The slowest writes of F compete for one key, so their time depends on how many clients do.
    yield Row("quorate", "YCSB F, strong, 16 clients", "ycsb",
              load("F", "strong", keys, "--clients", 16), data)
    for workload, name in (("C", "read"), ("put", "write")):
        for system in LEVELS:
            yield Row(system, f"one client, strong {name}", "alone",
                      load(workload, "strong", keys, "--clients", 1, "--uniform"), data)
    yield from one_key_rows(keys)


def pause_rows(keys: int) -> Iterator[Row]:
    """They come last, since a member that was killed stays away until the next round."""
    for name, how in FAILURES.items():
        for system, seconds in FAILURE_SECONDS.items():
            yield Row(system, f"a member is {name}", "pauses", while_one_fails(how, seconds, keys),
                      (data_of(keys),), goal=system == "quorate", once=system == "mongodb")
