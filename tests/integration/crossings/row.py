"""What a row of the table is."""
from __future__ import annotations

from typing import Any

from crossings.relay import Mode

JOB_KEY = "job-7"  # Where programs choose their idempotency keys, all users have chosen this one.
ACCOUNTS = 6


class Row:
    """Something that a user does, and what the manual promises of it. Each cell has an instance,
    whose names all begin with `name`. `q` is a client of either library. Only the one in call()
    goes through the relay.

    `states` has what look() may find in the end, by what has taken effect: "" for nothing, "C" for
    the call, "O" for the opposite, and "CO" or "OC" for both. The last two are equal if one is left
    out. Where the manual leaves an outcome unknown, "?" is what a call leaves that has stopped
    halfway, and "COC" is what its request leaves if it arrives after the opposite."""

    namespace = "bank"
    states: dict[str, Any] = {}
    modes = set(Mode) - {Mode.HALF}
    takes_key = False  # call() passes `again` on, to continue a write with its idempotency key.
    is_repeatable = False  # The manual says to repeat it after OutcomeUnknown, without a key.
    has_marker = False  # It is repeated as it is, and takes effect once.
    needs_ledgers = False  # No proxy of 0.10.0 can serve beside it.
    is_local = False  # It works in a region that is cut off.

    def __init__(self, name: str, table: Any) -> None:
        self.name, self.table, self.at = name, table, (self.namespace, name)
        self.accounts = [f"{name}/{number}" for number in range(ACCOUNTS)]

    def prepare(self, q: Any) -> None:
        pass

    def call(self, q: Any, **again: Any) -> None:
        raise NotImplementedError

    def oppose(self, q: Any) -> None:
        """Does what is most in the call's way."""

    def look(self, q: Any) -> Any:
        raise NotImplementedError


class Audit(Row):
    """A row that changes nothing, and asserts its promise in call(). Its accounts add up to 0."""

    states = dict.fromkeys(["", "C", "O", "CO"])
    modes, is_repeatable = {Mode.LATE, Mode.LOST}, True

    def prepare(self, q: Any) -> None:
        answers = q.batch({"op": "put", "ns": self.namespace, "key": key, "value": "0"}
                          for key in self.accounts)
        assert all(answer["status"] == 204 for answer in answers), answers

    def oppose(self, q: Any) -> None:
        q.transaction({"op": "add", "ns": self.namespace, "key": key, "by": 1 if number else
                       1 - ACCOUNTS} for number, key in enumerate(self.accounts))

    def look(self, q: Any) -> Any:
        return None

    def check(self, balances: list[Any]) -> None:
        assert len(balances) == ACCOUNTS and sum(map(int, balances)) == 0, f"it reads {balances}"
