"""How calls wait, and how they take turns."""
from __future__ import annotations

import collections
import concurrent.futures
import contextlib
import functools
import select
import socket
import sys
import threading
import time
import weakref
from typing import Any, Awaitable, Callable, List, Optional, Set

from .limits import _T

SLEEP_SECONDS = 3600.0  # longer waits are split, since the system's timers have limits
CALLS_MAX = 64  # with asyncio, this many calls of one kind run at once; further ones wait


class _Flag:
    """An event for both threads and tasks, which wait by adding to its `wakers`. Unlike a
    threading.Event, it has no lock that a KeyboardInterrupt could leave taken."""

    def __init__(self) -> None:
        self._is_set = False
        self.wakers: Set[Callable[[], object]] = set()

    def is_set(self) -> bool:
        return self._is_set

    def set(self) -> None:
        self._is_set = True
        for wake in self.wakers.copy():
            with contextlib.suppress(RuntimeError):  # it is awake, or its event loop has ended
                wake()

    def wait_until(self, end: float = float("inf")) -> bool:
        """Returns whether it was set before that time of the monotonic clock."""
        while not self.is_set() and (left := end - time.monotonic()) > 0:
            _waits().sleep(min(left, SLEEP_SECONDS), self)
        return self.is_set()


class _ThreadWaits:
    """All the ways in which a call waits. These block its thread."""

    def sleep(self, seconds: float, stop: Optional[_Flag]) -> bool:
        """Returns whether `stop` was set."""
        if not stop:
            time.sleep(seconds)
            return False
        gate = threading.Lock()
        gate.acquire()
        stop.wakers.add(gate.release)
        try:
            return stop.is_set() or gate.acquire(timeout=max(seconds, 0))
        finally:
            stop.wakers.discard(gate.release)

    def for_future(self, future: concurrent.futures.Future[Any], seconds: float) -> bool:
        return bool(concurrent.futures.wait([future], seconds).done)

    def for_socket(self, sock: socket.socket, is_write: bool, seconds: float) -> bool:
        if not hasattr(select, "poll"):  # Windows lacks it, and select() fails with many open files
            return any(select.select([sock] * (not is_write), [sock] * is_write, [sock], seconds))
        poll = select.poll()
        poll.register(sock, select.POLLOUT if is_write else select.POLLIN)
        return bool(poll.poll(1000 * min(seconds, SLEEP_SECONDS)))


class _TaskWaits(_ThreadWaits):
    """The same waits for a call that _in_task() runs. They suspend only its task."""

    @staticmethod
    def result_of(awaitable: Awaitable[_T]) -> _T:
        result: _T = sys.modules["greenlet"].getcurrent().parent.switch(awaitable)
        return result

    def sleep(self, seconds: float, stop: Optional[_Flag]) -> bool:
        import asyncio
        loop, stop = asyncio.get_running_loop(), stop or _Flag()
        ready: asyncio.Future[bool] = loop.create_future()
        wake = functools.partial(loop.call_soon_threadsafe, _settle, ready, True)
        stop.wakers.add(wake)
        timer = loop.call_later(seconds, _settle, ready, False)
        try:
            return stop.is_set() or self.result_of(ready)
        finally:
            timer.cancel()
            stop.wakers.discard(wake)

    def for_future(self, future: concurrent.futures.Future[Any], seconds: float) -> bool:
        import asyncio
        wrapped = asyncio.wrap_future(future)
        # The caller takes any error from `future`, so asyncio must not log it as overlooked.
        wrapped.add_done_callback(lambda done: done.exception())
        self.result_of(asyncio.wait([wrapped], timeout=seconds))
        return future.done()

    def for_socket(self, sock: socket.socket, is_write: bool, seconds: float) -> bool:
        import asyncio
        loop = asyncio.get_running_loop()
        ready: asyncio.Future[bool] = loop.create_future()
        try:
            (loop.add_writer if is_write else loop.add_reader)(sock.fileno(), _settle, ready, True)
        except NotImplementedError:
            raise NotImplementedError("this event loop, like the default one of Windows, cannot "
                                      "watch sockets: use an asyncio.SelectorEventLoop") from None
        timer = loop.call_later(seconds, _settle, ready, False)
        try:
            return self.result_of(ready)
        finally:
            timer.cancel()
            (loop.remove_writer if is_write else loop.remove_reader)(sock.fileno())


class _Turns:
    """Limits the calls of one kind in one event loop. asyncio.Semaphore cannot be taken without
    awaiting it, and behaves differently in each release of Python."""

    _all: weakref.WeakValueDictionary[object, _Turns] = weakref.WeakValueDictionary()

    def __init__(self) -> None:
        self._free = CALLS_MAX
        self._waiting: collections.OrderedDict[_Flag, None] = collections.OrderedDict()

    @classmethod
    def of(cls, kind: object) -> _Turns:
        key = (sys.modules["asyncio"].get_running_loop(), kind)
        return cls._all.get(key) or cls._all.setdefault(key, cls())

    def acquire(self, end: float) -> bool:
        if self._free:
            self._free -= 1
            return True
        turn = _Flag()
        self._waiting[turn] = None
        try:
            return turn.wait_until(end)
        except BaseException:
            if turn.is_set():
                self.release()
            raise
        finally:
            self._waiting.pop(turn, None)

    def release(self) -> None:
        if self._waiting:
            self._waiting.popitem(last=False)[0].set()
        else:
            self._free += 1


def _settle(future: Any, result: bool) -> None:
    if not future.done():
        future.set_result(result)


_THREAD_WAITS, _TASK_WAITS = _ThreadWaits(), _TaskWaits()


def _waits() -> _ThreadWaits:
    current = getattr(sys.modules.get("greenlet"), "getcurrent", None)
    return _TASK_WAITS if current and hasattr(current(), "quorate_call") else _THREAD_WAITS


class _Greenlets(threading.local):
    """A new greenlet has to allocate its stack, so a thread keeps `idle` ones while it has `busy`
    ones. After its last call, none is left."""

    def __init__(self) -> None:
        self.busy: Set[int] = set()  # only ids, so that an abandoned call can be freed
        self.idle: List[Any] = []


_GREENLETS = _Greenlets()


def _run_calls() -> None:
    """This is the body of a greenlet. It ends when it is resumed without a function."""
    worker = sys.modules["greenlet"].getcurrent()
    while worker.quorate_call:
        worker.result, worker.quorate_call = worker.quorate_call(), None
        worker.parent.switch()


async def _in_task(function: Callable[[], _T]) -> _T:
    """Runs the library's blocking code in a greenlet, which hands over whatever it waits for.
    That way threads and asyncio share one implementation."""
    greenlet, busy, idle = sys.modules["greenlet"], _GREENLETS.busy, _GREENLETS.idle
    worker = idle.pop() if idle else greenlet.greenlet(_run_calls)
    worker.parent = parent = greenlet.getcurrent()
    worker.quorate_call, worker.gr_context = function, parent.gr_context
    busy.add(id(worker))
    try:
        step = worker.switch()
        while worker.quorate_call is not None and not worker.dead:
            try:
                awaited = await step
            except BaseException as error:
                step = worker.throw(error)
            else:
                step = worker.switch(awaited)
        result: _T = worker.result
        worker.result = worker.gr_context = None
        idle.append(worker)
        return result
    finally:
        busy.discard(id(worker))
        while len(idle) > len(busy):
            spare = idle.pop()
            spare.parent = greenlet.getcurrent()
            spare.switch()


def _in_thread(function: Callable[..., _T], *arguments: Any) -> concurrent.futures.Future[_T]:
    """Runs a function in a daemon thread. A pool's threads would delay the program's exit."""
    if sys.is_finalizing():  # before Python 3.12, start() would wait for ever
        raise RuntimeError("no thread can start while the program exits")
    future: concurrent.futures.Future[_T] = concurrent.futures.Future()
    future.set_running_or_notify_cancel()

    def run() -> None:
        try:
            future.set_result(function(*arguments))
        except Exception as error:
            future.set_exception(error)
    threading.Thread(target=run, daemon=True).start()
    return future
