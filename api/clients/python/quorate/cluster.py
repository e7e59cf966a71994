"""Chooses the proxy for each attempt, and leaves one that is in trouble."""
from __future__ import annotations

import contextlib
import functools
import os
import random
import ssl
import threading
import time
import urllib.parse
from typing import Any, Dict, List, Optional, Tuple

from .limits import HEADER_TOKENS, LOOK_SECONDS, SLOW_SECONDS
from .transport import _Probe, _Proxy
from .waits import _Flag, _in_thread

COMPARISON_SECONDS = 2.0  # the least time between two comparisons of proxies
# A proxy is left if it takes this many times as long as the other, in this many probes in a row.
SLOW_FACTOR, SLOW_PROBES = 4, 3
RETURN_SECONDS = 1.0  # how often a client that uses a fallback checks on the near proxies


class _Cluster:
    """What a client shares with its sessions: the proxies, of which the first `near` are preferred,
    and what it has learned from them."""

    def __init__(self, urls: List[urllib.parse.SplitResult], near: int,
                 context: Optional[ssl.SSLContext]) -> None:
        self._urls, self._near, self._context = urls, near, context
        self.namespaces: Dict[str, Dict[str, Any]] = {}
        self.namespaces_end = 0.0
        self.id, self.lead = "", 0.0  # its clock is `lead` seconds ahead of this machine's
        self.blank_token: Optional[str] = None  # that of a session which has seen nothing
        self.header_tokens = HEADER_TOKENS
        self.proxies: List[_Proxy] = []
        self._pid, self._next_look = 0, 0.0
        self.enter_process()

    def enter_process(self) -> None:
        """Starts afresh after fork(): the connections are shared with the parent, and the lock may
        be held by a thread that does not exist in the child."""
        if self._pid != os.getpid():
            self.close()
            self.proxies = [_Proxy(url, self._context) for url in self._urls]
            self._current = random.randrange(self._near)  # this spreads clients over the proxies
            self.lock = threading.RLock()
            # Each caller that holds a lock or waits for it has a flag here, the earliest first.
            self.lock_callers: Dict[Tuple[str, bytes], Dict[_Flag, None]] = {}
            self.namespaces_read: Optional[_Flag] = None  # It is set when the latest read ends.
            self._next_comparison = 0.0
            self._pid = os.getpid()

    def close(self) -> None:
        for proxy in self.proxies:
            proxy.close()

    def route(self) -> List[int]:
        """Returns the places of all proxies, in the order in which a call should try them."""
        current, count = self._current, len(self.proxies)
        if count == self._near:
            return [*range(current, count), *range(current)]
        is_far = current >= self._near
        if is_far and time.monotonic() > self._next_look:
            self._next_look = time.monotonic() + RETURN_SECONDS
            for place in range(self._near):
                _Probe(self.proxies[place], functools.partial(self.note_answer, place))
        return sorted(range(count), key=lambda place: ((place >= self._near) != is_far,
                                                       (place - current) % count))

    def detour(self, last: List[int]) -> List[int]:
        """Returns the route for a batch's lines that have failed on the `last` one. An empty route
        is the usual one."""
        route = last or self.route()
        return route[1:] + route[:1]

    def note_answer(self, place: int) -> None:
        """A proxy has served what another could not. That is no reason to leave the near ones,
        which may still serve weaker levels."""
        if place < self._near or self._current >= self._near:
            self._current = place

    def note_absence(self, place: int, following: int) -> None:
        """Another thread may have moved on already, and then this one must not skip a proxy."""
        if self._current == place:
            self._current = following

    def note_slow_answer(self, place: int) -> None:
        """The cause may lie with the nodes or with the proxy. Only probes can tell."""
        others = [other for other in range(self._near) if other != place]
        with self.lock:
            if not others or place != self._current or time.monotonic() < self._next_comparison:
                return
            self._next_comparison = float("inf")
        try:
            _in_thread(self._compare, place, random.choice(others))
        except RuntimeError:  # no thread can start now
            self._next_comparison = 0.0

    def _compare(self, place: int, other: int) -> None:
        try:
            for _ in range(SLOW_PROBES):
                # A starved proxy runs in bursts, so it is quick right after an answer.
                time.sleep(LOOK_SECONDS / 2)
                own = self._time_probe(place)
                if own < SLOW_SECONDS / 2 or own <= SLOW_FACTOR * self._time_probe(other):
                    return
            # A proxy that is cut off from the nodes is quick, too.
            if self.proxies[other].is_alive("/readyz?quorum=1"):
                self.note_absence(place, other)
        finally:
            self._next_comparison = time.monotonic() + COMPARISON_SECONDS

    def _time_probe(self, place: int) -> float:
        """The probe gets a connection of its own, so that it closes none that calls need."""
        began = time.monotonic()
        with contextlib.closing(_Proxy(self._urls[place], self._context)) as proxy:
            return time.monotonic() - began if proxy.is_alive() else float("inf")
