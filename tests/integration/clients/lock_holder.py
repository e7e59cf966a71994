"""Takes a lock, and writes under it until it is refused, for ever: lock_holder.py URL [asyncio]"""
import asyncio
import contextlib
import json
import sys
import time

from quorate import AsyncQuorate, Line, LockLost, Quorate, QuorateError

LINES = [Line.add("bank", "issued")]


def say(*words: object) -> None:
    print(json.dumps(words), flush=True)


def hold() -> None:
    with Quorate(sys.argv[1]) as q, q.lock("bank", "leader", ttl=1.5) as lock:
        while True:
            try:
                say("wrote", lock.token, *lock.transaction(LINES))
            except QuorateError as error:
                if isinstance(error, LockLost):
                    return say("refused", lock.token, lock.lost.is_set())
            time.sleep(0.1)


async def hold_in_task() -> None:
    async with AsyncQuorate(sys.argv[1]) as q, q.lock("bank", "leader", ttl=1.5) as lock:
        while True:
            try:
                say("wrote", lock.token, *await lock.transaction(LINES))
            except QuorateError as error:
                if isinstance(error, LockLost):
                    return say("refused", lock.token, lock.lost.is_set())
            await asyncio.sleep(0.1)


while __name__ == "__main__":
    with contextlib.suppress(QuorateError):
        asyncio.run(hold_in_task()) if sys.argv[2:] else hold()
