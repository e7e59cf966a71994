#!/usr/bin/env python3
"""A small bank on Quorate: accounts, payments, statements, an audit, and a worker that tells
another system of every payment. Any number of these programs may run at once, and die at any time.

Its data, all in one namespace of kind cas:

    account/NAME   a ledger, with the account's balance and entries
    journal        a ledger with all payments in one order, which also keeps their ids
    sender         the worker's cursor in the journal
    sent           how many messages it has delivered, a counter

Money comes from the account "vault", the only one that may be below zero. So all balances always
add up to zero.
"""
import argparse
import collections
import contextlib
import datetime
import json
import math
import os
import re
import sys
import uuid
from typing import Any, Callable, Optional

from quorate import Booking, ConditionFailed, Line, NotFound, OutcomeUnknown, Quorate, QuorateError

NAMESPACE, JOURNAL, VAULT = "bank", "journal", "vault"
STATEMENT_LINES = 20


class Refused(Exception):
    """The bank has refused the request, and nothing has changed."""


def account(name: str) -> str:
    if not re.fullmatch("[^/\ud800-\udfff]+", name):
        raise Refused(f"{name!r} is no name: it is empty, has a slash, or is not UTF-8")
    return f"account/{name}"


def explain(error: ConditionFailed, amount: int) -> str:
    name = error.failed_line.key.removeprefix("account/")
    if error.slug != "counter-bound":
        return f"{name} has no account"
    if error.line == 2 and name != VAULT:
        return f"{name} has {error.value}, less than {amount}"
    return f"{amount} is more than the accounts can take"


class Bank:
    def __init__(self, q: Quorate) -> None:
        self.q = q

    def open(self, name: str) -> None:
        """Does nothing if the account exists."""
        self.q.transaction([Line.book(NAMESPACE, account(name), 0, text="opened")], id="opening")

    def pay(self, payment: str, payer: str, payee: str, amount: int) -> bool:
        """Repeat it at any time, and the money moves once. The result says whether it was made
        before, which is only for show: what must follow a payment belongs in process_journal."""
        if amount <= 0 or payer == payee:
            raise Refused("a payment needs a positive amount and two different accounts")
        record = json.dumps({"payer": payer, "payee": payee, "amount": amount})
        try:  # Without if_match, a mistyped account would be created.
            return self.q.transaction([
                Line.book(NAMESPACE, JOURNAL, 0, text=record),
                Line.book(NAMESPACE, account(payer), -amount, text=f"to {payee}", if_match="*",
                          min=-math.inf if payer == VAULT else 0),
                Line.book(NAMESPACE, account(payee), amount, text=f"from {payer}", if_match="*"),
            ], id=payment).was_made_before
        except ConditionFailed as error:
            raise Refused(explain(error, amount)) from None

    def statement(self, name: str, first: Optional[datetime.date] = None,
                  end: Optional[datetime.date] = None,
                  limit: Optional[int] = None) -> list[Booking]:
        """Returns the entries from the day `first` up to the day before `end`, or the last few."""
        return list(self.q.bookings(NAMESPACE, account(name), after=first, before=end,
                                    order="desc", limit=limit))[::-1]

    def balance(self, name: str, end: Optional[datetime.date] = None) -> int:
        """Returns the present balance, or the one with which the day `end` began."""
        try:
            last = self.q.statement(NAMESPACE, account(name), before=end, order="desc", limit=1)
        except NotFound:
            raise Refused(f"{name} has no account") from None
        if last.entries:
            return last.entries[0].balance
        # Earlier entries may have been trimmed, so the next one tells what the balance was.
        later = self.q.statement(NAMESPACE, account(name), limit=1)
        return later.entries[0].balance - later.entries[0].amount if later.entries else \
            later.balance

    def audit(self) -> list[str]:
        """Returns the accounts that differ from the journal. Payments continue meanwhile."""
        sums: dict[str, int] = collections.defaultdict(int)
        snapshot = self.q.take_snapshot()
        try:
            for entry in self.q.bookings(NAMESPACE, JOURNAL, snapshot=snapshot):
                record = json.loads(entry.text)
                sums[record["payer"]] -= record["amount"]
                sums[record["payee"]] += record["amount"]
            # A ledger's keys begin with its name and a slash.
            keys = self.q.keys(NAMESPACE, "account/", snapshot=snapshot)
            balances = {name: self.q.balance(NAMESPACE, account(name), snapshot=snapshot)
                        for name in sorted({*sums, *(key.split("/")[1] for key in keys)})}
        finally:
            with contextlib.suppress(QuorateError):  # If a node is down, it expires by itself.
                self.q.end_snapshot(snapshot, timeout=1)
        return [f"{name} has {balance}, and the journal makes {sums[name]}"
                for name, balance in balances.items() if balance != sums[name]]

    def work(self, deliver: Callable[[dict[str, Any]], object], wait: float = math.inf) -> None:
        """Gives `deliver` each payment at least once, in order, and counts it exactly once."""
        def hand_over(entry: Booking) -> list[Line]:
            deliver({"number": entry.number, "payment": entry.id, **json.loads(entry.text)})
            return [Line.add(NAMESPACE, "sent")]

        self.q.process_journal(NAMESPACE, JOURNAL, "sender", hand_over, wait=wait)


def day(text: str) -> datetime.date:
    return datetime.date.fromisoformat(text)


def show(bank: Bank, name: str, first: Optional[datetime.date], last: Optional[datetime.date],
         limit: Optional[int]) -> None:
    if first and last and first > last:
        raise Refused(f"the first day, {first}, is later than the last, {last}")
    end = last + datetime.timedelta(days=1) if last and last < datetime.date.max else None
    entries = bank.statement(name, first, end, STATEMENT_LINES if limit is None and not first
                             else limit)
    for entry in entries:
        print(f"{entry.time[:19].replace('T', ' ')} {entry.amount:+9} {entry.balance:9} "
              f"{entry.text} ({entry.id})")
    print(f"{entries[-1].balance if entries else bank.balance(name, end):39} balance")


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
    commands.add_parser("work", help="print a message for each payment, for ever")
    args = parser.parse_args()
    bank = Bank(Quorate(os.environ.get("QUORATE_URL", "http://127.0.0.1:8080"),
                        timeout=math.inf if args.command == "work" else 60))
    if args.command == "open":
        bank.open(args.name)
    elif args.command == "pay":
        try:
            is_repeated = bank.pay(args.payment, args.payer, args.payee, args.amount)
        except (OutcomeUnknown, KeyboardInterrupt):
            print(f"bank: it may have been paid; repeat it with --payment {args.payment!r}",
                  file=sys.stderr)
            raise
        print("paid before" if is_repeated else "paid")
    elif args.command == "statement":
        show(bank, args.name, args.first, args.last, args.limit)
    elif args.command == "audit":
        faults = bank.audit()
        print("\n".join(faults) or "the books are right")
        return 1 if faults else 0
    else:
        # One write for each line keeps the lines of several workers apart.
        bank.work(lambda message: print(json.dumps(message) + "\n", end="", flush=True))
    return 0


if __name__ == "__main__":
    try:
        sys.exit(main())
    except (Refused, QuorateError, ValueError) as failure:
        sys.exit(f"bank: {failure}")
    except KeyboardInterrupt:
        sys.exit(130)
