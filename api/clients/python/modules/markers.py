"""Makes a transaction take effect once, by a key that it creates."""
from __future__ import annotations

import itertools
from typing import Any, Callable, Iterable, List, Optional

from .arguments import _several
from .call import _Call
from .errors import ConditionFailed, QuorateError, _note_if_cancelled
from .limits import Key
from .lines import AnyLine, Line, _members_of


def _with_marker(marker: Optional[Key], lines: Iterable[AnyLine], call: _Call,
                 transact: Callable[[Iterable[AnyLine]], List[Any]]) -> List[Any]:
    """The marker names the transaction, and the Idempotency-Key only this call. An older key would
    be replayed even after a restore has undone the transaction."""
    if marker is None:
        return transact(lines)
    if call.is_key_given:
        raise ValueError("a transaction with a marker should have no idempotency_key: to repeat "
                         "it, give the same marker")
    rest = iter(_several("lines", lines))
    if (first := next(rest, None)) is None:
        raise ValueError("a transaction with a marker should have at least one line")
    own = Line.put(_members_of(first).get("ns", ""), marker, "", ttl="none", only_new=True)
    call.is_key_given = True  # An earlier call may have taken effect, so an outage proves nothing.
    try:
        return transact(itertools.chain([own, first], rest))[1:]
    except QuorateError as error:
        if isinstance(error, ConditionFailed) and error.failed_line is own:
            return []
        error.line, error.idempotency_key = error.line and error.line - 1 or None, None
        raise
    except BaseException as other:
        _note_if_cancelled(other, idempotency_key=None)
        raise
