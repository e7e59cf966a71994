"""Lets only one restore write to a cluster at a time.

A key would show in listings and backups, and so disturb applications. So the lease uses the
cluster's memory of Idempotency-Keys: of all deletes that name the same one, each with a
condition that is never true, only the first is answered with 412, and the others with 422.

Time is cut into slots, which a restore claims before it needs them. None of its writes can take
effect after its last slot (fence.py), so one that was killed or frozen is soon out of the way. A
slot that was given back can be claimed again, in its next round.
"""
import contextlib
import itertools
import math
import secrets
import sys
import threading
import time
from typing import Dict, List, Optional

from cluster.client import Client, Failure, Misuse, Refused, until_refused
from cluster.connections import Connections, read_clock
from cluster.wire import Document
from terminal.progress import warn

SLOT_SECONDS = 5
MEMORY_SECONDS = 600  # A namespace has to remember an Idempotency-Key for this long.
GIVEN_BACK, STILL_HELD = 1, 2  # No restore draws one of these as its number.


class Overtaken(Misuse):
    """Another restore may have written meanwhile. As with any Misuse, no request is retried."""

    exit_status = 1


class Lease:
    """It is held within its block. Times are the cluster's, in seconds since 1970."""

    def __init__(self, connections: Connections, namespaces: List[Document]) -> None:
        self._connections = connections.again()
        self._places = [one["name"] for one in namespaces if one["kind"] in ("cas", "mixed")
                        and one.get("idempotency_retention", 0) >= MEMORY_SECONDS]
        self._number = secrets.randbits(62) + STILL_HELD + 1
        self._offset = (read_clock(connections) or time.time()) - time.time()
        self._rounds: Dict[int, int] = {}  # These are the slots that it holds.
        self._next_rounds: Dict[int, int] = {}  # These are the ones that it had too early.
        self._needed_until = 0.0
        self._lock, self._has_ended = threading.Lock(), threading.Event()

    def _now(self) -> float:
        return time.time() + self._offset

    def _is_first(self, name: str, number: int) -> bool:
        """Returns whether the first request with this name had this number."""
        def ask(client: Client) -> bool:
            try:
                client.open("DELETE", f"/v1/kv/{self._places[0]}/~restore?level=strong", None, {
                    "Idempotency-Key": f'"{name}"', "If-Match": f'"{1:016x}{number:016x}"'},
                    is_safe=True).read()
            except Refused as refused:
                if refused.kind not in ("precondition-failed", "idempotency-key-reused"):
                    raise
                return refused.kind == "precondition-failed"
            raise client.no_proxy("/v1/kv", "a false condition with success")
        return self._connections.call(ask)

    def _find_round(self, slot: int) -> Optional[int]:
        """Claims a slot, unless another restore holds it. Asking whether it was given back also
        decides that, which costs only the rest of the slot."""
        for count in itertools.count():
            if self._is_first(f"{slot}-{count}", self._number):
                return count
            if self._is_first(f"{slot}-{count}-end", STILL_HELD):
                break
        return None

    def _try_to_take(self) -> bool:
        """It claims slots up to one that nobody had before. So if a later slot is ever found taken,
        another restore has run in between. The first does not count, because that other one may
        have seen a later time."""
        for slot in itertools.count(first := int(self._now() // SLOT_SECONDS)):
            if (found := self._find_round(slot)) is None:
                self._give_back()
                break
            self._rounds[slot] = found
            if found == 0 and slot > first:
                # That may be minutes ahead, and nobody should wait so long if this run is killed.
                for early in range(slot, max(first, int(self._now() // SLOT_SECONDS)) + 1, -1):
                    self._is_first(f"{early}-{self._rounds[early]}-end", GIVEN_BACK)
                    self._next_rounds[early] = self._rounds.pop(early) + 1
                return True
        return False

    def _take(self) -> None:
        patience = self._connections.clients[0].timeout + 3 * SLOT_SECONDS
        deadline = time.monotonic() + patience
        for count in itertools.count():
            if self._try_to_take():
                return
            if time.monotonic() > deadline:
                raise Failure("another restore is running in this cluster, so this one has written "
                              "nothing\n  What to do: wait until it has ended, or stop it.")
            if count == 0:
                print(f"quorate: waiting up to {patience:.0f} s, because another restore is "
                      "running or has just been interrupted", file=sys.stderr)
            time.sleep(1)

    def _give_back(self) -> None:
        rounds, self._rounds = self._rounds, {}
        self._number += 1  # A later claim must not pass for a repetition of one of these.
        for slot, count in rounds.items():
            if slot * SLOT_SECONDS >= max(self._needed_until, self._now() - 2 * SLOT_SECONDS):
                self._is_first(f"{slot}-{count}-end", GIVEN_BACK)

    def __enter__(self) -> "Lease":
        while self._places:
            with until_refused("forbidden"):
                self._take()
                threading.Thread(target=self._renew, daemon=True).start()
                return self
            del self._places[0]
        warn("make sure that no other restore is running: keeping one out takes the right to write "
             "to a namespace of kind cas or mixed, with an idempotency_retention of ten minutes")
        return self

    def __exit__(self, *_: object) -> None:
        self._has_ended.set()
        self._connections.close()  # If the cluster does not answer, the slots run out instead.
        with self._lock, contextlib.suppress(Failure):
            self._give_back()

    def _renew(self) -> None:
        while not self._has_ended.wait(1):
            with contextlib.suppress(Failure):  # The next write finds the same, and reports it.
                self.extend()

    def extend(self, until: float = 0) -> None:
        """Raises Overtaken unless it has held the lease without a gap, and will until then."""
        with self._lock:
            if not self._rounds:
                return
            last, now = max(self._rounds), self._now()
            for slot in range(last + 1, math.ceil(max(until, now + SLOT_SECONDS) / SLOT_SECONDS)):
                count = self._next_rounds.get(slot, 0)
                if now - last * SLOT_SECONDS > MEMORY_SECONDS / 2 or \
                        not self._is_first(f"{slot}-{count}", self._number):
                    raise Overtaken("this restore has stood still for so long that another one may "
                                    "have run, so it writes nothing more")
                self._rounds[slot] = count

    def keep(self, until: float) -> None:
        """Keeps it beyond its block, for a write that was given up and may still arrive."""
        self._needed_until = max(self._needed_until, until)
