#!/usr/bin/env python3
"""A small bank on Quorate: accounts, payments, statements, an audit, and an outbox that one worker
at a time empties. Any number of these programs may run at once, and die at any moment.

Its keys, all in one namespace of kind cas:

    account/NAME           the balance, a counter
    payment/PAYMENT        the marker, which exists exactly if the money has moved
    entry/NAME/...         a line of the account's statement, named by its time and payment
    outbox/PAYMENT         a message that still has to be delivered
    lock/outbox            the lock of the worker that delivers them, with lock/outbox.fence
    delivered              how many were, a counter

Money comes from the account "vault", the only one that may be below zero. So all balances always
add up to zero.
"""
import argparse
import collections
import contextlib
import json
import os
import re
import sys
import time
import uuid
from typing import Any, Callable, Dict, List, Tuple, TypeVar

from quorate import ConditionFailed, Line, Lock, NotFound, Quorate, QuorateError, Value

NAMESPACE, VAULT = "bank", "vault"
# The bank of release 0.8.0 named its entries entry/NAME/PAYMENT. Later ones begin with the last
# character of Unicode, so that they sort behind those.
LATER = "\U0010ffff"
STATEMENT_LINES = 20
T = TypeVar("T")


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


def share(name: str, entry: Value) -> int:
    """Returns what a payment adds to this account."""
    return int(entry.json()["amount"]) * (1 if entry.json()["payee"] == name else -1)


class Bank:
    def __init__(self, q: Quorate) -> None:
        self.q = q

    def open(self, name: str) -> None:
        """Does nothing if the account exists."""
        insist(lambda: self.q.add(NAMESPACE, f"account/{check_name(name)}", 0))

    def pay(self, payment: str, payer: str, payee: str, amount: int) -> int:
        """Returns the payer's balance. `payment` names it: call this again with the same arguments,
        after a crash or a restore, and the money moves once."""
        if amount <= 0 or check_name(payer) == check_name(payee):
            raise Refused("a payment needs a positive amount and two different accounts")
        record = json.dumps({"payment": check_name(payment), "payer": payer, "payee": payee,
                             "amount": amount})
        # In the bank of release 0.8.0, the payer's entry was the marker.
        markers = [Line.put(NAMESPACE, f"payment/{payment}", record, only_new=True),
                   Line.check(NAMESPACE, f"entry/{payer}/{payment}", only_new=True)]
        entry = f"{LATER}{time.time_ns():020}/{payment}"
        # Without if_match, a mistyped account would be created.
        lines = [Line.add(NAMESPACE, f"account/{payer}", -amount, if_match="*",
                          min=None if payer == VAULT else 0),
                 Line.add(NAMESPACE, f"account/{payee}", amount, if_match="*"), *markers,
                 *(Line.put(NAMESPACE, key, record) for key in (
                     f"entry/{payer}/{entry}", f"entry/{payee}/{entry}", f"outbox/{payment}"))]
        # The key names only these attempts. An older one would be replayed even after a restore has
        # undone the payment.
        attempts = uuid.uuid4().hex
        try:
            return insist(lambda: self.q.transaction(lines, idempotency_key=attempts))[0]
        except ConditionFailed as error:
            line = error.failed_line
            if error.slug == "counter-bound":
                raise Refused(f"{payer} has {error.value}, less than {amount}") from None
            if line not in markers:
                raise Refused(f"{line.key.split('/')[1]} has no account") from None
        if insist(lambda: self.q.get(NAMESPACE, line.key)).text != record:
            raise Refused(f"there already is a payment {payment}, with other accounts or amounts")
        return self.balance(payer)

    def latest(self, name: str, limit: int = STATEMENT_LINES) -> List[Tuple[str, int]]:
        """Returns an account's last payments with their amounts, the newest first. A read below
        level strong could show a payment that is still being decided, and is refused in the end."""
        return insist(lambda: [
            (entry.json()["payment"], share(name, entry)) for _, entry in self.q.items(
                NAMESPACE, f"entry/{check_name(name)}/", level="strong", order="key-desc",
                limit=limit)])

    def balance(self, name: str) -> int:
        try:
            return int(insist(lambda: self.q.get(NAMESPACE, f"account/{name}")).text)
        except NotFound:
            raise Refused(f"{name} has no account") from None

    def statement(self, name: str, limit: int = STATEMENT_LINES) \
            -> Tuple[List[Tuple[str, int]], int]:
        """Returns the latest payments and the balance, which may already include a later one."""
        return self.latest(name, limit), self.balance(name)

    def audit(self) -> List[str]:
        """Returns the errors in the books. Payments continue meanwhile. If a node of the snapshot
        fails, everything is read again from another one."""
        def read(snapshot: str) -> List[str]:
            balances = {key.split("/")[1]: value.json()
                        for key, value in self.q.items(NAMESPACE, "account/", snapshot=snapshot)}
            sums: Dict[str, int] = collections.defaultdict(int)
            for key, entry in self.q.items(NAMESPACE, "entry/", snapshot=snapshot):
                sums[key.split("/")[1]] += share(key.split("/")[1], entry)
            total = sum(balances.values())
            return [f"{name} has {balance}, and its entries make {sums[name]}"
                    for name, balance in balances.items() if balance != sums[name]] + \
                ([f"the balances add up to {total}"] if total else [])

        def attempt() -> List[str]:
            snapshot = self.q.take_snapshot()
            try:
                return read(snapshot)
            finally:
                self.q.end_snapshot(snapshot)
        return insist(attempt)

    def work(self, deliver: Callable[[Any, str], object], lock_seconds: float = 10) -> None:
        """Empties the outbox for ever. `deliver` gets each payment at least once, with the fencing
        token, so that its receiver can turn away a worker whose token is lower than one it knows.

        Messages are deleted, not skipped with a cursor: a key may appear behind any cursor."""
        def hand_over(key: str, lock: Lock) -> None:
            with contextlib.suppress(NotFound):  # an earlier attempt has delivered it
                deliver(self.q.get(NAMESPACE, key).json(), lock.token)
                lock.transaction([Line.delete(NAMESPACE, key, if_match="*"),
                                  Line.add(NAMESPACE, "delivered")])

        def lead() -> None:
            with self.q.lock(NAMESPACE, "lock/outbox", ttl=lock_seconds) as lock:
                for key, value in self.q.follow_prefix(NAMESPACE, "outbox/"):
                    if lock.lost.is_set():
                        return
                    if value is not None:
                        hand_over(key, lock)

        while True:
            with contextlib.suppress(ConditionFailed):  # the lock or the message is gone
                insist(lead)


def main() -> int:
    parser = argparse.ArgumentParser(description="A small bank. QUORATE_URL names its proxies.")
    commands = parser.add_subparsers(dest="command", required=True)
    commands.add_parser("open", help="open an account").add_argument("name")
    pay = commands.add_parser("pay", help="move money")
    pay.add_argument("payer")
    pay.add_argument("payee")
    pay.add_argument("amount", type=int)
    pay.add_argument("--payment", default=uuid.uuid4().hex, help="its name, to repeat it safely")
    statement = commands.add_parser("statement", help="show an account's latest payments")
    statement.add_argument("name")
    statement.add_argument("--limit", type=int, default=STATEMENT_LINES, help="how many")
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
        entries, balance = bank.statement(args.name, args.limit)
        print(*(f"{by:+8} {payment}" for payment, by in entries), f"{balance:8} balance", sep="\n")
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
