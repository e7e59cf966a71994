"""Several connections to one cluster, through any of its proxies.

Each thread has a connection of its own. When a proxy is gone, or says that the cluster cannot
answer now, the request is sent again, to the next proxy if there are several.
"""
import http.client
import itertools
import threading
import time
from concurrent.futures import Future, ThreadPoolExecutor
from typing import Callable, List, Optional, TypeVar

from client import Client, Failure, Misuse, NoProxy, Refused

PATIENCE = 60.0
# What may be answered otherwise a moment later.
PASSING = {429, 500, 503, 504}
T = TypeVar("T")


class Connections:
    """`clients`: one for each proxy. `patience`: for how many seconds a request is tried."""

    def __init__(self, clients: List[Client], count: int = 8, patience: float = PATIENCE) -> None:
        self.clients, self.patience = clients, patience
        self.count = count
        self._number = itertools.count()
        self._own = threading.local()
        self._pool = ThreadPoolExecutor(count)
        self._stopped = threading.Event()

    def __enter__(self) -> "Connections":
        return self

    def __exit__(self, *_: object) -> None:
        self._stopped.set()
        self._pool.shutdown(cancel_futures=True)

    def submit(self, step: Callable[[Client], T], after: "Optional[Future[None]]" = None) \
            -> "Future[T]":
        """Does so on a thread of its own; `after`: when that has succeeded."""
        def go() -> T:
            if after:
                after.result()
            return self.call(step)
        return self._pool.submit(go)

    def call(self, step: Callable[[Client], T]) -> T:
        """Runs a step, which has to be one that can be done twice."""
        end = time.monotonic() + self.patience
        pause = 0.05
        while True:
            try:
                return step(self._client())
            except (Misuse, NoProxy):
                raise
            except Refused as refused:
                if refused.status not in PASSING or time.monotonic() > end:
                    raise
            except Failure:
                if time.monotonic() > end:
                    raise
            except (OSError, http.client.HTTPException) as error:
                if time.monotonic() > end:
                    raise Failure(f"{self._client().url}: the connection broke: {error}") from None
            self._go_on()
            if self._stopped.wait(pause):
                raise Failure("given up")
            pause = min(2 * pause, 2.0)

    def _client(self) -> Client:
        if not hasattr(self._own, "client"):
            self._own.place = next(self._number)
            self._connect()
        client: Client = self._own.client
        return client

    def _connect(self) -> None:
        self._own.client = self.clients[self._own.place % len(self.clients)].again()

    def _go_on(self) -> None:
        self._own.place += 1
        self._connect()
