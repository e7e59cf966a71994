"""A pool of connections to one cluster, through any of its proxies.

Each thread has a connection of its own. When a proxy is gone, or says that the cluster cannot
answer now, the request is sent again, to the next proxy if there are several.
"""
import http.client
import itertools
import threading
import time
from concurrent.futures import Future, ThreadPoolExecutor
from typing import Callable, List, Optional, TypeVar

from client import Client, Failure, Misuse, NoProxy, Refused, printable

PATIENCE = 60.0
# A retry may get past these statuses.
PASSING = {429, 500, 503, 504}
SNAPSHOT_PATIENCE_MIN = 2.0
T = TypeVar("T")


class SnapshotLost(Failure):
    """The snapshot has ended, or one of its nodes does not answer."""


class Connections:
    """`clients` has one client for each proxy. A request is retried for `patience` seconds. While
    requests read from a snapshot, `snapshot_since` is when they began, by time.monotonic()."""

    def __init__(self, clients: List[Client], count: int = 8, patience: float = PATIENCE) -> None:
        self.clients, self.patience = clients, patience
        self.count = count
        self.snapshot_since: Optional[float] = None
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
        """Runs a step in the thread pool. If `after` is given, that has to succeed first."""
        def go() -> T:
            if after:
                after.result()
            return self.call(step)
        return self._pool.submit(go)

    def call(self, step: Callable[[Client], T]) -> T:
        """Runs a step and retries it after temporary failures, so it must be safe to repeat."""
        start = time.monotonic()
        end = start + self.patience
        pause = 0.05
        while True:
            try:
                return step(self._client())
            except (Misuse, NoProxy):
                raise
            except Refused as refused:
                if not self._may_pass(refused, start) or time.monotonic() > end:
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

    def _may_pass(self, refused: Refused, start: float) -> bool:
        """Returns whether a retry may succeed. If a node of the snapshot is down, this waits only
        as long as the reading has taken so far; after that, starting over is cheaper."""
        if self.snapshot_since is None:
            return refused.status in PASSING
        patience = min(max(start - self.snapshot_since, SNAPSHOT_PATIENCE_MIN), self.patience)
        if refused.status == 410 or refused.kind in ("quorum-unavailable", "timeout") and \
                time.monotonic() - start > patience:
            raise SnapshotLost(printable(refused.problem["detail"]))
        # A proxy of an earlier release does not know the parameter, but the next one may.
        return refused.status in PASSING or refused.kind == "bad-query"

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
