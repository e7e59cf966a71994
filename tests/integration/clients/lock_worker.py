"""Takes a lock again and again for test_locks.py, and gives up at random moments.

    lock_worker.py LIBRARY_FOLDER interrupted|cancelled|patient URL KEY TTL ROUNDS SEED
"""
import asyncio
import contextlib
import importlib
import json
import os
import random
import signal
import sys
import time
from typing import Any

FOLDER, MANNER, URL, KEY, TTL, ROUNDS, SEED = sys.argv[1:]
sys.path.insert(0, FOLDER)
quorate: Any = importlib.import_module("quorate")
draw = random.Random(SEED)


def say(*words: object) -> None:
    os.write(1, json.dumps(words).encode() + b"\n")


def lines(copy: int) -> list[Any]:
    return [quorate.Line.add("bank", f"count/{KEY}"),
            quorate.Line.put("bank", f"copy/{KEY}", str(copy + 1))]


def patience() -> float:
    """Ends before, during or after the caller's turn."""
    return 10 ** draw.uniform(-3.5, -0.5)


def hold(q: Any, must_fork: bool) -> None:
    with q.lock("bank", KEY, ttl=float(TTL)) as lock:
        if must_fork:
            if not (child := os.fork()):
                sys.exit()
            os.waitpid(child, 0)
            with contextlib.suppress(quorate.ConditionFailed), q.lock("bank", KEY, wait=0):
                assert float(TTL) < 60, "the child has released the lock"
        say("wrote", lock.token, lock.transaction(lines(q.counter("bank", f"copy/{KEY}")))[0])


def in_thread() -> None:
    is_armed = False

    def interrupt(*_: object) -> None:
        if is_armed:
            raise KeyboardInterrupt()

    q = quorate.Quorate(URL, timeout=60)
    signal.signal(signal.SIGALRM, interrupt)
    for number in range(int(ROUNDS)):
        must_fork = MANNER == "interrupted" and number % 10 == 5
        try:
            try:
                if is_armed := MANNER == "interrupted" and not must_fork:
                    signal.setitimer(signal.ITIMER_REAL, patience())
                hold(q, must_fork)
            finally:
                is_armed = False
                signal.setitimer(signal.ITIMER_REAL, 0)
        except (KeyboardInterrupt, quorate.QuorateError):
            say("gave up")
        except RuntimeError as error:  # Python's own locks may report an interrupt like this
            assert isinstance(error.__context__, KeyboardInterrupt), error
        time.sleep(draw.uniform(0, 0.02))
    say("done")
    sys.stdin.read()


async def in_tasks() -> None:
    async def hold_in_task() -> None:
        wait = draw.choice([None, patience()])
        async with q.lock("bank", KEY, ttl=float(TTL), wait=wait) as lock:
            copy = await q.counter("bank", f"copy/{KEY}")
            say("wrote", lock.token, (await lock.transaction(lines(copy)))[0])

    async def play() -> None:
        for _ in range(int(ROUNDS)):
            try:
                await asyncio.wait_for(hold_in_task(), patience())
            except (asyncio.TimeoutError, quorate.QuorateError):
                say("gave up")
            await asyncio.sleep(draw.uniform(0, 0.02))

    q = quorate.AsyncQuorate(URL, timeout=60)
    await asyncio.gather(play(), play())
    say("done")
    await asyncio.to_thread(sys.stdin.read)


if __name__ == "__main__":
    asyncio.run(in_tasks()) if MANNER == "cancelled" else in_thread()
