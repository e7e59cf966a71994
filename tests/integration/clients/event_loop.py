"""AsyncQuorate with the methods of Quorate: its calls run on one event loop, in debug mode."""
from __future__ import annotations

import asyncio
import functools
import logging.handlers
import os
import threading
from typing import Any, Callable

from clients.javascript import Function, quorate

COMPLAINTS = logging.handlers.BufferingHandler(1000)
COMPLAINTS.setLevel(logging.WARNING)
logging.getLogger("asyncio").addHandler(COMPLAINTS)


@functools.lru_cache
def _loop(_pid: int) -> asyncio.AbstractEventLoop:
    loop = asyncio.new_event_loop()
    loop.set_debug(True)
    # A call that blocked would do so for seconds, in the cases where nodes or proxies hang.
    loop.slow_callback_duration = 1
    threading.Thread(target=loop.run_forever, daemon=True).start()
    return loop


def run(awaitable: Any) -> Any:
    async def result() -> Any:
        return await awaitable
    return asyncio.run_coroutine_threadsafe(result(), _loop(os.getpid())).result()


def take_complaints() -> list[str]:
    """Returns what asyncio has logged since the last call, such as a call that blocked the loop."""
    messages = [record.getMessage() for record in COMPLAINTS.buffer]
    COMPLAINTS.flush()
    return messages


class _Steps:
    def __init__(self, follower: Any) -> None:
        self.follower, self.close = follower, follower.close

    def __iter__(self) -> _Steps:
        return self

    def __next__(self) -> Any:
        try:
            return run(self.follower.__anext__())
        except StopAsyncIteration:
            raise StopIteration from None


class Client:
    def __init__(self, inner: Any) -> None:
        self.inner = inner

    def __getattr__(self, name: str) -> Any:
        member = getattr(self.inner, name)
        return functools.partial(self._call, member) if callable(member) else member

    @staticmethod
    def _call(method: Callable[..., Any], *arguments: Any, **options: Any) -> Any:
        # A test's function for update() blocks, since it calls this class itself.
        result = method(*(functools.partial(asyncio.to_thread, one) if isinstance(one, Function)
                          else one for one in arguments), **options)
        if isinstance(result, quorate.AsyncQuorate):
            return Client(result)
        if isinstance(result, quorate.AsyncFollower):
            return _Steps(result)
        return run(result) if asyncio.iscoroutine(result) else result


def connect(urls: Any, **options: Any) -> Client:
    _loop(os.getpid())  # threads that made the first call together would each get a loop
    return Client(quorate.AsyncQuorate(urls, **options))
