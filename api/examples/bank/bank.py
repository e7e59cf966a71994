#!/usr/bin/env python3
"""A small bank on Quorate: accounts, payments, statements, an audit, and an outbox that one worker
at a time empties. Any number of these programs may run at once, and die at any moment.

Its keys, all in one namespace of kind cas:

    ledger/NAME                the balance, a counter
    ledger/NAME/TIME/PAYMENT   an entry, which is a line of the account's statement
    booked/PAYMENT             the marker, which exists exactly if the money has moved
    unsent/PAYMENT             a message in the outbox
    lock/sender                the lock of the worker that delivers them, with lock/sender.fence
    sent                       how many it has delivered, a counter

With a group depth of 2, an account and its entries are on the same replicas, and a statement asks
only those. Any other depth gives the same answers.

Money comes from the account "vault", the only one that may be below zero. So all balances always
add up to zero.
"""
import argparse
import collections
import contextlib
import datetime
import itertools
import json
import os
import re
import sys
import time
import uuid
from typing import Any, Callable, Dict, List, NamedTuple, Optional, TypeVar

from quorate import ConditionFailed, Line, Lock, NotFound, Quorate, QuorateError, Value

NAMESPACE, VAULT = "bank", "vault"
STATEMENT_LINES = 20
T = TypeVar("T")


class Entry(NamedTuple):
    time: str  # This is in UTC, such as 2027-01-31T12:00:00.000000.
    payment: str
    amount: int  # This is negative if the account has paid.


class Statement(NamedTuple):
    """The entries are in the order of their times. `balances` has one more item: the balance before
    the first entry, and then the one after each."""
    entries: List[Entry]
    balances: List[int]


class Refused(Exception):
    """The bank has refused the request, and nothing has changed."""


def insist(step: Callable[[], T]) -> T:
    """Repeats a step while the cluster is in trouble. Doing it twice must do no harm."""
    is_told = False
    while True:
        try:
            return step()
        except QuorateError as error:
            if 400 <= error.status < 500 and error.slug not in ("snapshot-gone", "contention"):
                raise
            if not is_told and error.slug != "contention":
                print(f"bank: {error.title}. {error.detail} Trying again.", file=sys.stderr)
                is_told = True
            time.sleep(0.2)


def check_name(name: str) -> str:
    if not re.fullmatch("[^/\ud800-\udfff]+", name):
        raise Refused(f"{name!r} is no name: it is empty, has a slash, or is not UTF-8")
    return name


def account_key(name: str) -> str:
    return f"ledger/{check_name(name)}"


def read_entry(key: str, value: Value) -> Entry:
    _, name, moment, payment = key.split("/")
    record = value.json()
    return Entry(moment, payment, record["amount"] * (1 if record["payee"] == name else -1))


class Bank:
    def __init__(self, q: Quorate) -> None:
        self.q = q

    def open(self, name: str) -> None:
        """Does nothing if the account exists."""
        insist(lambda: self.q.add(NAMESPACE, account_key(name), 0))

    def pay(self, payment: str, payer: str, payee: str, amount: int) -> int:
        """Returns the payer's balance. `payment` names it: call this again with the same arguments,
        after a crash or a restore, and the money moves once."""
        if amount <= 0 or payer == payee:
            raise Refused("a payment needs a positive amount and two different accounts")
        record = json.dumps({"payment": check_name(payment), "payer": payer, "payee": payee,
                             "amount": amount})
        keys = [f"booked/{payment}", account_key(payer), account_key(payee)]

        def book() -> int:
            now = datetime.datetime.now(datetime.timezone.utc)
            entry = f"{now:%Y-%m-%dT%H:%M:%S.%f}/{payment}"
            # Without if_match, a mistyped account would be created.
            lines = [Line.put(NAMESPACE, keys[0], record, only_new=True),
                     Line.add(NAMESPACE, keys[1], -amount, if_match="*",
                              min=-float("inf") if payer == VAULT else 0),
                     Line.add(NAMESPACE, keys[2], amount, if_match="*"),
                     *(Line.put(NAMESPACE, key, record) for key in (
                         f"{keys[1]}/{entry}", f"{keys[2]}/{entry}", f"unsent/{payment}"))]
            # The key names only these attempts. An older one would be replayed even after a restore
            # has undone the payment.
            attempts = uuid.uuid4().hex
            return insist(lambda: self.q.transaction(lines, idempotency_key=attempts))[1]

        # A refused transaction leaves a delete in the place of each entry, which statements have to
        # read for a day. So a cheap look comes first. Only the transaction can accept the payment,
        # and only a strong look, which is final and of one moment, can refuse it.
        level = "quorum"
        while True:
            marker, paying, paid = insist(lambda: self.q.get_many(NAMESPACE, keys, level=level))
            if not marker and paying and paid and (payer == VAULT or paying.json() >= amount):
                try:
                    return book()
                except ConditionFailed as error:
                    # Unless a balance would outgrow 64 bits, another payment has come in between.
                    if error.slug == "counter-bound" and (payer == VAULT or error.line != 2):
                        raise Refused(f"{amount} is more than the accounts can take") from None
            elif level == "strong":
                break
            level = "strong"
        if marker and marker.text != record:
            raise Refused(f"there already is a payment {payment}, with other accounts or amounts")
        if not (paying and paid):
            raise Refused(f"{payee if paying else payer} has no account")
        if not marker:
            raise Refused(f"{payer} has {paying.text}, less than {amount}")
        return int(paying.text)

    def latest(self, name: str, limit: Optional[int] = STATEMENT_LINES, after: str = "",
               before: str = "", snapshot: Optional[str] = None) -> List[Entry]:
        """Returns an account's last entries between two times, the newest first. Below level
        strong, a listing could show a payment that is refused in the end."""
        prefix = f"{account_key(name)}/"
        return [read_entry(*item) for item in self.q.items(
            NAMESPACE, prefix, after=after and prefix + after, before=before and prefix + before,
            order="key-desc", limit=limit, level=None if snapshot else "strong", snapshot=snapshot)]

    def statement(self, name: str, first: Optional[datetime.date] = None,
                  last: Optional[datetime.date] = None, limit: Optional[int] = None) -> Statement:
        """Returns the entries from the first day to the last, or only the latest `limit` of them.
        Balances are not stored, but counted back from today's, so this reads later entries too."""
        if first and last and first > last:
            raise Refused(f"the first day, {first}, is later than the last, {last}")
        start, end = f"{first or ''}", f"{last}~" if last else ""  # ~ sorts above the day's times

        def read(snapshot: Optional[str] = None) -> Optional[Statement]:
            """Returns None if a payment has come in between."""
            try:
                balance = self.q.get(NAMESPACE, account_key(name), snapshot=snapshot,
                                     level=None if snapshot else "strong")
            except NotFound:
                raise Refused(f"{name} has no account") from None
            later = self.latest(name, None, after=end, snapshot=snapshot) if end else []
            entries = self.latest(name, limit, start, end, snapshot)[::-1]
            if not snapshot and \
                    self.q.get(NAMESPACE, account_key(name), level="strong").etag != balance.etag:
                return None
            opening = balance.json() - sum(entry.amount for entry in entries + later)
            return Statement(entries, list(itertools.accumulate(
                (entry.amount for entry in entries), initial=opening)))

        # A snapshot briefly pauses all writes, so it is only for an account that is never quiet.
        found = insist(read) or insist(read) or self.in_snapshot(read)
        assert found
        return found

    def in_snapshot(self, read: Callable[[str], T]) -> T:
        """Payments continue meanwhile. If a node of the snapshot fails, everything is read again
        from another one."""
        def attempt() -> T:
            snapshot = self.q.take_snapshot()
            try:
                return read(snapshot)
            finally:
                self.q.end_snapshot(snapshot)
        return insist(attempt)

    def audit(self) -> List[str]:
        """Returns the errors in the books."""
        def read(snapshot: str) -> List[str]:
            balances: Dict[str, int] = {}
            sums: Dict[str, int] = collections.defaultdict(int)
            for key, value in self.q.items(NAMESPACE, "ledger/", snapshot=snapshot):
                name = key.split("/")[1]
                if key == account_key(name):
                    balances[name] = value.json()
                else:
                    sums[name] += read_entry(key, value).amount
            total = sum(balances.values())
            return [f"{name} has {balance}, and its entries make {sums[name]}"
                    for name, balance in balances.items() if balance != sums[name]] + \
                ([f"the balances add up to {total}"] if total else [])
        return self.in_snapshot(read)

    def work(self, deliver: Callable[[Any, str], object], lock_seconds: float = 10) -> None:
        """Empties the outbox for ever. `deliver` gets each payment at least once, with the fencing
        token, so that its receiver can turn away a worker whose token is lower than one it knows.

        Messages are deleted, not skipped with a cursor: a key may appear behind any cursor."""
        def hand_over(key: str, lock: Lock) -> None:
            with contextlib.suppress(NotFound):  # an earlier attempt has delivered it
                deliver(self.q.get(NAMESPACE, key).json(), lock.token)
                lock.transaction([Line.delete(NAMESPACE, key, if_match="*"),
                                  Line.add(NAMESPACE, "sent")])

        def lead() -> None:
            with self.q.lock(NAMESPACE, "lock/sender", ttl=lock_seconds) as lock:
                for key, value in self.q.follow_prefix(NAMESPACE, "unsent/"):
                    if lock.lost.is_set():
                        return
                    if value is not None:
                        hand_over(key, lock)

        while True:
            with contextlib.suppress(ConditionFailed):  # the lock or the message is gone
                insist(lead)


def day(text: str) -> datetime.date:
    return datetime.date.fromisoformat(text)


def show(statement: Statement) -> None:
    print(f"{statement.balances[0]:39} opening balance")
    for entry, balance in zip(statement.entries, statement.balances[1:]):
        print(f"{entry.time[:19].replace('T', ' ')} {entry.amount:+9} {balance:9} {entry.payment}")
    print(f"{statement.balances[-1]:39} balance")


def main() -> int:
    parser = argparse.ArgumentParser(description="A small bank. QUORATE_URL names its proxies.")
    commands = parser.add_subparsers(dest="command", required=True)
    commands.add_parser("open", help="open an account").add_argument("name")
    pay = commands.add_parser("pay", help="move money")
    pay.add_argument("payer")
    pay.add_argument("payee")
    pay.add_argument("amount", type=int)
    pay.add_argument("--payment", default=uuid.uuid4().hex, help="its name, to repeat it safely")
    statement = commands.add_parser("statement", help="show an account's payments and balances")
    statement.add_argument("name")
    for option, which in ("--from", "first"), ("--to", "last"):
        statement.add_argument(option, dest=which, type=day, metavar="YYYY-MM-DD",
                               help=f"the {which} day, in UTC")
    statement.add_argument("--limit", type=int, help="only so many of the latest payments "
                           f"({STATEMENT_LINES} without --from, else all)")
    commands.add_parser("audit", help="check all books")
    commands.add_parser("work", help="print the messages in the outbox, for ever").add_argument(
        "--lock-seconds", type=float, default=10, help="until another worker takes over")
    args = parser.parse_args()
    bank = Bank(Quorate(os.environ.get("QUORATE_URL", "http://127.0.0.1:8080").split(",")))
    if args.command == "open":
        bank.open(args.name)
    elif args.command == "pay":
        try:
            balance = bank.pay(args.payment, args.payer, args.payee, args.amount)
        except KeyboardInterrupt:
            print(f"bank: it may have been paid; repeat it with --payment {args.payment!r}",
                  file=sys.stderr)
            raise
        print(f"{args.payer} has {balance}")
    elif args.command == "statement":
        is_cut = args.limit is None and not args.first
        show(bank.statement(args.name, args.first, args.last,
                            STATEMENT_LINES if is_cut else args.limit))
    elif args.command == "audit":
        faults = bank.audit()
        print("\n".join(faults) or "the books are right")
        return 1 if faults else 0
    else:
        bank.work(lambda record, _: print(json.dumps(record), flush=True), args.lock_seconds)
    return 0


if __name__ == "__main__":
    try:
        sys.exit(main())
    except (Refused, QuorateError, ValueError) as failure:
        sys.exit(f"bank: {failure}")
    except KeyboardInterrupt:
        sys.exit(130)
