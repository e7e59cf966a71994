"""Stamps the library's Idempotency-Keys with who remembers them, and for how long.

A cluster takes a key that it does not remember for a new write. Programs pass keys on to other
processes, so all that is needed to notice this has to be in the key itself."""
from __future__ import annotations

import math
import re
import time
from typing import Any, Dict, List, NamedTuple

from .call import _new_key

# Both libraries write and read this: the keeper, the time by the client's clock and by the
# cluster's, and the seconds. update() appends the number of its turn.
STAMPED = re.compile(r"[-0-9a-f]{32,36}(~([0-9a-f]*\.\d+)~(\d+)~(\d+)~(\d+))(/\d+)?")
USUAL_RETENTION, TRANSACTION_RETENTION = 600, 86400  # seconds
# A key is given up this many seconds early, or after nine tenths of its time if that is later,
# because its request still has to arrive.
STAMP_MARGIN = 60
FORGOTTEN = {"type": "/problems/history-lost", "title": "The write is no longer remembered",
             "detail": "Its idempotency key is too old, or was made for another cluster or "
                       "namespace, so sending it could make the write take effect twice.",
             "do": "Read the data to find out whether the write took effect."}


class _Memory(NamedTuple):
    """`keeper` names the cluster and the namespaces that remember a write for `seconds`. That
    cluster's clock is `lead` seconds ahead of this machine's."""

    keeper: str
    seconds: int
    lead: float

    @classmethod
    def of(cls, cluster: str, lead: float, namespaces: List[Dict[str, Any]],
           is_transaction: bool) -> _Memory:
        """The sum of the ids does not depend on the order of a transaction's lines."""
        least = min(one.get("idempotency_retention", USUAL_RETENTION) for one in namespaces)
        return cls(f"{cluster}.{sum(one.get('id', 0) for one in namespaces)}",
                   max(least, TRANSACTION_RETENTION) if is_transaction else least, lead)

    def stamp(self) -> str:
        """Returns what is appended to a new key."""
        now = time.time()
        return f"~{self.keeper}~{int(now)}~{int(now + self.lead)}~{self.seconds}"

    def end_of(self, key: str) -> float:
        """Returns the time until which the key may be sent again. The retention may have changed
        since it was made. It has to be young by both clocks, because this may be another machine,
        and the header Date may come from a load balancer."""
        if not (stamp := STAMPED.fullmatch(key)):
            return math.inf
        seconds = min(self.seconds, int(stamp[5]))
        began = min(int(stamp[3]), int(stamp[4]) - self.lead)
        return began + seconds - min(STAMP_MARGIN, seconds / 10) if stamp[2] == self.keeper else 0


def _is_stamped(key: str) -> bool:
    return bool(STAMPED.fullmatch(key))


def _other_key(key: str) -> str:
    """Returns a new key with the same stamp."""
    stamp = STAMPED.fullmatch(key)
    return _new_key() + (stamp[1] if stamp else "")
