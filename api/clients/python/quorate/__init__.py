"""A client for Quorate, the replicated key-value store. It has no dependencies.

    from quorate import Quorate
    q = Quorate(["http://127.0.0.1:8080", "http://127.0.0.1:8081"])
    q.put("bank", "k", b"one")
    q.get("bank", "k").value

Each call ends within its timeout, whatever happens to proxies and nodes meanwhile. Until then it is
sent again, to another proxy if one is gone, and takes effect once. A call that fails raises
NotApplied if nothing happened and nothing will, and OutcomeUnknown if that cannot be told. An
argument that makes no sense raises TypeError or ValueError before anything is sent.

The cluster remembers a write for its namespace's idempotency_retention, ten minutes by default, or
for a day if it is a transaction. After that, the idempotency_key of an error raises OutcomeUnknown,
and a key of your own counts as new. One with an id or a marker can be repeated at any time.

An object may be used by several threads, and after fork(). Its threads are one session: at level
"session" they read what any of them wrote, through any proxy. session() gives each user of an
application a session of their own. AsyncQuorate has the same methods for asyncio.
"""
from .arguments import join_key
from .client import Quorate, Session
from .drafts import Draft
from .errors import (ConditionFailed, LevelNotReached, LockLost, MarkerConflict, NotApplied,
                     NotFound, OutcomeUnknown, PaymentIdReused, PositionTooOld, QuorateError)
from .following import Follower
from .lines import Line
from .lock import Lock
from .results import Booking, Change, Changes, Committed, Entry, Receipt, Results, Statement, Value
from .tasks import AsyncDraft, AsyncFollower, AsyncLock, AsyncQuorate, AsyncSession

__all__ = ["AsyncDraft", "AsyncFollower", "AsyncLock", "AsyncQuorate", "AsyncSession", "Booking",
           "Change", "Changes", "Committed", "ConditionFailed", "Draft", "Entry", "Follower",
           "LevelNotReached", "Line", "Lock", "LockLost", "MarkerConflict", "NotApplied",
           "NotFound", "OutcomeUnknown", "PaymentIdReused", "PositionTooOld", "Quorate",
           "QuorateError", "Receipt", "Results", "Session", "Statement", "Value",
           "join_key"]
