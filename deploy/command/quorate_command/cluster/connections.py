"""A pool of connections to one cluster, through any of its proxies.

Each thread has a connection of its own. Whether, when and where a failed request is sent again is
decided by the rules of the client library.
"""
import argparse
import contextlib
import email.utils
import http.client
import math
import threading
import time
from concurrent.futures import Future, ThreadPoolExecutor
from typing import Callable, List, Optional, TypeVar

from quorate_command.cluster.client import (CONNECT_SECONDS, Client, Failure, InDoubt, Misuse,
                                            NoProxy, Refused, printable, urls_of)
from quorate_command.cluster.library import Backoff, Rotation, is_passing

PATIENCE = 60.0
SNAPSHOT_PATIENCE_MIN = 2.0
QUOTA_PATIENCE = 4.0  # proxies learn within this many seconds that deletes have made room
# A read is timed this often, in seconds. It is slow if it takes twice as long as the quickest so
# far, plus SLOW_SECONDS.
PROBE_SECONDS, SLOW_SECONDS = 0.5, 0.03
REST_FACTOR_MAX, REST_SECONDS_MAX = 16, 5.0
T = TypeVar("T")


class SnapshotLost(Failure):
    """The snapshot has ended, or one of its nodes does not answer."""


class Pace:
    """Slows a copy down while clients would have to wait. It times a small read as they would send
    it, and while that is slow, each connection rests for a multiple of the time that it worked."""

    def __init__(self) -> None:
        self.namespace: Optional[str] = None  # nothing is timed until this is set
        self._quickest, self._factor, self._due = math.inf, 0, 0.0
        self._lock = threading.Lock()

    def find_rest(self, client: Client, worked: float) -> float:
        """Returns for how many seconds to rest after a request that took `worked` seconds."""
        with self._lock:
            began = time.monotonic()
            is_due = self.namespace and began >= self._due
            if is_due:
                self._due = began + PROBE_SECONDS
        if is_due:
            with contextlib.suppress(Failure, OSError, http.client.HTTPException):
                client.open("GET", f"/v1/kv/{self.namespace}/~pace?level=quorum&timeout=1s").read()
            self.note_read(time.monotonic() - began)
        return min(worked * self._factor, REST_SECONDS_MAX)

    def note_read(self, seconds: float) -> None:
        self._quickest = min(self._quickest, seconds)
        is_slow = seconds > 2 * self._quickest + SLOW_SECONDS
        self._factor = min(2 * self._factor or 1, REST_FACTOR_MAX) if is_slow else self._factor // 2


class Connections:
    """`clients` has one client for each proxy. A request is retried for `patience` seconds. While
    requests read from a snapshot, `snapshot_since` is when they began, by time.monotonic().

    Requests show `closing` to get into closed namespaces. If one is refused there all the same, it
    is retried only if there is a `check_closing`, and that raises nothing."""

    def __init__(self, clients: List[Client], count: int = 8, patience: float = PATIENCE) -> None:
        self.clients, self.patience = clients, patience
        self.count = count
        self.snapshot_since: Optional[float] = None
        self.closing = ""
        self.check_closing: Optional[Callable[[], None]] = None
        self.rotation, self.pace = Rotation(len(clients), 0), Pace()
        self._own = threading.local()
        self._pool = ThreadPoolExecutor(count)
        self._stopped = threading.Event()

    def again(self, count: int = 0) -> "Connections":
        """Returns a new pool that knows which proxy works, and how fast the cluster can be."""
        other = Connections(self.clients, count or self.count, self.patience)
        other.rotation, other.pace = self.rotation, self.pace
        other.closing, other.check_closing = self.closing, self.check_closing
        return other

    def for_worker(self, workers: int) -> "Connections":
        """Returns a new pool for one of so many workers, which reads from the same snapshot."""
        other = self.again(max(2, self.count // workers))
        other.snapshot_since = self.snapshot_since
        return other

    def move_on(self, steps: int) -> None:
        """Prefers a later proxy, so that workers do not all use the same one."""
        self.rotation.current = (self.rotation.current + steps) % len(self.clients)

    def __enter__(self) -> "Connections":
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """Drops the steps that have not begun, and waits for the others."""
        self._stopped.set()
        self._pool.shutdown(cancel_futures=True)

    def yield_to_clients(self, namespace: str) -> None:
        """Paces the steps of submit() by reads of this namespace. The first read is timed at once,
        before the copy itself is in its way."""
        self.pace.namespace = namespace
        self.pace.find_rest(self._client(self.rotation.current), 0)

    def pause(self, seconds: float) -> None:
        if self._stopped.wait(seconds):
            raise Failure("given up")

    def submit(self, step: Callable[[Client], T], after: "Optional[Future[None]]" = None) \
            -> "Future[T]":
        """Runs a step in the thread pool. If `after` is given, that has to succeed first."""
        def go() -> T:
            if after:
                after.result()
            began = time.monotonic()
            result = self.call(step)
            self._stopped.wait(self.pace.find_rest(self._client(self.rotation.current),
                                                   time.monotonic() - began))
            return result
        return self._pool.submit(go)

    def call(self, step: Callable[[Client], T], patience: Optional[float] = None) -> T:
        """Runs a step and retries it after temporary failures, so it must be safe to repeat. Each
        proxy is tried at least once."""
        start, backoff = time.monotonic(), Backoff(len(self.clients))
        while True:
            place, status, retry_after = self.rotation.current, 0, 0.0
            try:
                return step(self._client(place))
            except (InDoubt, Misuse, NoProxy):
                raise
            except Refused as refused:
                if refused.has_progressed:
                    start, backoff = time.monotonic(), Backoff(len(self.clients))
                if not self._may_pass(refused, start):
                    raise
                failure: Failure = refused
                status, retry_after = refused.status, refused.retry_after
            except Failure as error:
                failure = error
            except (OSError, http.client.HTTPException) as error:
                failure = Failure(f"{self.clients[place].url}: the connection broke: {error}")
            self._own.place = None
            self.rotation.note_failure(place, status)
            delay = backoff.next_delay(status, retry_after)
            # Waiting for an identity's rate is no outage, so it is never cut short.
            limit = max(self.patience, PATIENCE) if status == 429 else \
                self.patience if patience is None else patience
            if delay and time.monotonic() + delay > start + limit:
                raise failure
            self.pause(delay)

    def _may_pass(self, refused: Refused, start: float) -> bool:
        """Returns whether a retry may succeed. If a node of the snapshot is down, this waits only
        as long as the reading has taken so far; after that, starting over is cheaper."""
        waited = time.monotonic() - start
        if refused.kind == "namespace-closed":
            if self.check_closing:
                self.check_closing()
            elif self.closing and self.snapshot_since is not None:
                raise SnapshotLost(printable(refused.problem["detail"]))
            return bool(self.check_closing)
        if self.snapshot_since is None:
            return is_passing(refused.status, refused.kind) or refused.kind == "too-late" or \
                refused.kind == "quota-exceeded" and waited < QUOTA_PATIENCE
        patience = min(max(start - self.snapshot_since, SNAPSHOT_PATIENCE_MIN), self.patience)
        if refused.status == 410 or refused.kind in ("quorum-unavailable", "timeout") and \
                waited > patience:
            raise SnapshotLost(printable(refused.problem["detail"]))
        return is_passing(refused.status, refused.kind)

    def _client(self, place: int) -> Client:
        if getattr(self._own, "place", None) != place:
            self._own.place, self._own.client = place, self.clients[place].again()
        client: Client = self._own.client
        client.headers = {**self.clients[place].headers,
                          **({"Quorate-Closing": self.closing} if self.closing else {})}
        return client


def connect(client: Client, args: argparse.Namespace, closing: str = "") -> Connections:
    """Fails at once if no proxy answers. Requests are retried only after one has answered."""
    connections = Connections([client.again(url) for url in urls_of(args)])
    connections.closing, failures = closing, []
    for place, one in enumerate(connections.clients):
        is_last = place == len(connections.clients) - 1
        try:
            one.again(timeout=None if is_last else CONNECT_SECONDS).open("GET", "/livez").read()
        except Refused:
            pass
        except Failure as failure:
            failures.append(failure)
            continue
        connections.rotation.current = place
        return connections
    raise failures[0]


def read_clock(connections: Connections) -> Optional[float]:
    """Returns a proxy's time in whole seconds since 1970, or None if it does not tell."""
    def ask(client: Client) -> Optional[str]:
        answer = client.open("GET", "/livez")
        answer.read()
        return answer.headers["Date"]
    date = connections.call(ask)
    return email.utils.parsedate_to_datetime(date).timestamp() if date else None
