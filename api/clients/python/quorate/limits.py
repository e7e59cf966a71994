"""The limits and terms that several modules share."""
from __future__ import annotations

import datetime
from typing import Any, Dict, Optional, Tuple, TypeVar, Union

TIMEOUT = 10.0  # seconds for one call, with all attempts
CONNECT_SECONDS = 2.0  # after this time another proxy is tried
LOOK_SECONDS = 0.05  # how often a request that waits checks whether its proxy is silent
# An answer that takes this long makes the client compare its proxy with another near one.
SLOW_SECONDS = 0.1
WAIT_SECONDS = 50  # this is below the usual idle timeout of load balancers
PAUSE_MIN, PAUSE_MAX = 0.05, 1.0  # seconds between attempts, in addition to any Retry-After
HEADER_TOKENS = 16  # session tokens in one request: 4 KB, half of what nginx accepts
PAGE = 1000  # keys, entries or elements
BATCH_LINES, BATCH_BYTES = 256, 4 * 1024 * 1024  # the limits of one batch request
ELEMENTS_MAX, ELEMENT_BYTES = 256, 1024  # elements in one request, and bytes in one element

LEVELS = ("eventual", "session", "bounded", "quorum", "strong", "all")  # the weakest first
UNITS = {"ms": 1, "s": 1000, "m": 60000, "h": 3600000, "d": 86400000}
# These are the longest durations allowed, in milliseconds.
DURATIONS = {"within": 59999, "timeout": 60000, "max-stale": UNITS["d"], "ttl": 3653 * UNITS["d"]}
# These parameters may follow the name of a level.
PARAMETERS = {"r": "=[1-9][0-9]{0,2}", "w": "=[1-9][0-9]{0,2}", "dw": "=[0-9]{1,3}",
              "else": f"=({'|'.join(LEVELS)})", "sloppy": r"(=\??[01])?",
              "within": "=.+", "timeout": "=.+", "max-stale": "=.+",
              "not-before": "=.+", "not-after": "=.+"}
PATCH_TYPE = {"Content-Type": "application/merge-patch+json"}


class _LeftOut:
    def __repr__(self) -> str:
        return "<left out>"


# This is the default of each guard, so that a None which is passed by mistake can be refused.
LEFT_OUT: Any = _LeftOut()

Key = Union[str, bytes]
Seconds = Union[float, datetime.timedelta, None]
Ttl = Union[Seconds, str]
_Ask = Dict[str, str]  # a level and its parameters, as in a query; durations in milliseconds
_Name = Tuple[str, Optional[str], bytes]  # a namespace, a value of COLLECTIONS or None, and a key
_T = TypeVar("_T")
