"""The rows of the libraries. Each class whose name has no leading underscore is one."""
from __future__ import annotations

import contextlib
import itertools
from typing import Any

from clients.javascript import Function, quorate
from crossings.relay import Mode
from crossings.row import JOB_KEY, Audit, Row

# tests/lint/table_rows.py demands a reason for each method that no call() here uses.
WITHOUT_ROW = {
    "close": "it sends nothing",
    "get counter has_element": "each is one read of one name, and the rows look with them",
    "get_json put_json": "they only convert the value of get and put",
    "balance": "it is a statement of one entry",
    "keys elements merged_entries": "they page as items and entries do, and claim no one moment",
    "snapshot": "it only calls take_snapshot and end_snapshot",
}


# Keys and counters

class _Key(Row):
    states = {"": "old", "C": "new", "O": None, "CO": None, "OC": "new"}

    def prepare(self, q: Any) -> None:
        q.put(*self.at, "old")

    def oppose(self, q: Any) -> None:
        q.delete(*self.at)

    def look(self, q: Any) -> Any:
        found, = q.get_many(self.namespace, [self.name], level="strong")
        return found and found.text


class Put(_Key):
    takes_key = True

    def call(self, q: Any, **again: Any) -> None:
        q.put(*self.at, "new", **again)


class PutInCrdt(Put):
    namespace, takes_key = "social", False


class Delete(_Key):
    namespace, takes_key = "default", True
    states = {"": "old", "C": None, "O": "other", "CO": "other", "OC": None}

    def call(self, q: Any, **again: Any) -> None:
        q.delete(*self.at, **again)

    def oppose(self, q: Any) -> None:
        q.put(*self.at, "other")


class DeletePrefix(Delete):
    takes_key, is_repeatable = False, True

    def __init__(self, name: str, table: Any) -> None:
        super().__init__(name + "/key", table)

    def call(self, q: Any, **again: Any) -> None:
        q.delete_prefix(self.namespace, self.name.removesuffix("key"))


class Patch(_Key):
    takes_key = True
    states = {"": None, "C": '{"a":1}', "O": None, "CO": None, "OC": '{"a":1}'}

    def prepare(self, q: Any) -> None:
        pass

    def call(self, q: Any, **again: Any) -> None:
        q.patch(*self.at, {"a": 1}, **again)


class Add(Row):
    takes_key, states = True, {"": 0, "C": 5, "O": 100, "CO": 105}

    def call(self, q: Any, **again: Any) -> None:
        q.add(*self.at, 5, **again)

    def oppose(self, q: Any) -> None:
        q.add(*self.at, 100)

    def look(self, q: Any) -> Any:
        return q.counter(*self.at)


class AddInCrdt(Add):
    namespace = "social"


class Update(Add):
    def call(self, q: Any, **again: Any) -> None:
        q.update(*self.at, Function(lambda old: str(int(old.text if old else 0) + 5)), **again)


class Batch(Add):
    def call(self, q: Any, **again: Any) -> None:
        key = {"idempotency-key": again["idempotency_key"]} if again else {}
        answer, = q.batch([{"op": "add", "ns": "bank", "key": self.name, "by": 5, **key}])
        if answer["status"] != 200:
            kind = quorate.NotApplied if answer["outcome"] == "not-applied" else \
                quorate.OutcomeUnknown
            error = kind(answer["problem"]["type"].rsplit("/", 1)[1], answer["status"])
            error.idempotency_key = answer.get("idempotency-key")
            raise error


class DeleteCounter(AddInCrdt):
    takes_key, is_repeatable = False, True
    states = {"": 7, "C": 0, "O": 107, "CO": 100, "OC": 0}

    def prepare(self, q: Any) -> None:
        q.add(*self.at, 7)

    def call(self, q: Any, **again: Any) -> None:
        q.delete_counter(*self.at)


# Sets

class AddElements(Row):
    namespace, is_repeatable = "social", True
    states: dict[str, Any] = {"": "", "C": "a", "O": "", "CO": "", "OC": "a"}

    def call(self, q: Any, **again: Any) -> None:
        q.add_elements(*self.at, ["a"])

    def oppose(self, q: Any) -> None:
        q.remove_elements(*self.at, ["a"])

    def look(self, q: Any) -> Any:
        return "".join(q.elements(*self.at))


class RemoveElements(AddElements):
    states = {"": "a", "C": "", "O": "a", "CO": "a", "OC": ""}

    def prepare(self, q: Any) -> None:
        q.add_elements(*self.at, ["a"])

    oppose = prepare

    def call(self, q: Any, **again: Any) -> None:
        q.remove_elements(*self.at, ["a"])


class DeleteSet(RemoveElements):
    def call(self, q: Any, **again: Any) -> None:
        q.delete_set(*self.at)


class DeletePrefixOfAllTypes(RemoveElements):
    def __init__(self, name: str, table: Any) -> None:
        super().__init__(name + "/set", table)

    def call(self, q: Any, **again: Any) -> None:
        q.delete_prefix("social", self.name.removesuffix("set"), all_types=True)


class Names(Audit):
    def prepare(self, q: Any) -> None:
        for name in self.accounts:
            q.add_elements("social", name, ["a"])

    def oppose(self, q: Any) -> None:
        q.add_elements("social", self.accounts[0], ["b"])

    def call(self, q: Any, **again: Any) -> None:
        assert list(q.names("social", "set", self.name + "/")) == self.accounts


# Payments

class Transaction(Row):
    """The payer has `funds`, and pays 80. The opposite is a top-up."""

    takes_key, funds = True, 90
    states = {"": [90, 0], "C": [10, 80], "O": [190, 0], "CO": [110, 80]}

    def prepare(self, q: Any) -> None:
        q.add("bank", self.accounts[0], self.funds)

    def lines(self) -> list[dict[str, Any]]:
        return [{"op": "add", "ns": "bank", "key": self.accounts[0], "by": -80, "min": 0},
                {"op": "add", "ns": "bank", "key": self.accounts[1], "by": 80}]

    def call(self, q: Any, **again: Any) -> None:
        q.transaction(self.lines(), **again)

    def oppose(self, q: Any) -> None:
        q.add("bank", self.accounts[0], 100)

    def look(self, q: Any) -> Any:
        return q.get_counters("bank", self.accounts[:2])


class Payment(Transaction):
    takes_key, has_marker = False, True

    def call(self, q: Any, **again: Any) -> None:
        q.transaction(self.lines(), marker=f"{self.name}/paid")


class UncoveredPayment(Payment):
    funds, states = 20, {"": [20, 0], "O": [120, 0], "OC": [40, 80]}


class Transact(Payment):
    """It writes the payee's balance from what it has read, and refuses once that is paid."""

    def call(self, q: Any, **again: Any) -> None:
        def pay(draft: Any) -> None:
            draft.get("bank", self.accounts[0])
            old = draft.get("bank", self.accounts[1])
            assert not old, "it is paid already"
            draft.write(self.lines()[0], {"op": "put", "ns": "bank", "key": self.accounts[1],
                                          "value": "80"})
        q.transact(pay, marker=f"{self.name}/paid", marker_namespace="bank")


class PaymentUnderALock(Payment):
    modes = {Mode.LATE, Mode.LOST}  # The wait for a lock outlasts an outage.

    def call(self, q: Any, **again: Any) -> None:
        with q.lock("locks", self.name, ttl=600) as lock:
            lock.transaction(self.lines(), marker=f"{self.name}/paid")


# Ledgers

class LedgerPayment(Payment):
    needs_ledgers = True

    def book(self, q: Any, amount: int) -> None:
        q.transaction([{"op": "book", "ns": "bank", "key": self.accounts[0], "by": amount}],
                      id=f"deposit {amount}")

    def prepare(self, q: Any) -> None:
        self.book(q, self.funds)

    def lines(self) -> list[dict[str, Any]]:
        return [{**line, "op": "book"} for line in super().lines()]

    def call(self, q: Any, **again: Any) -> None:
        q.transaction(self.lines(), id="rent")

    def oppose(self, q: Any) -> None:
        self.book(q, 100)

    def look(self, q: Any) -> Any:
        return [q.balance("bank", name) for name in self.accounts[:2]]


class UncoveredLedgerPayment(LedgerPayment):
    funds, states = UncoveredPayment.funds, UncoveredPayment.states


class LedgerTransact(LedgerPayment):
    """It buys a seat, and refuses once that is taken."""

    def call(self, q: Any, **again: Any) -> None:
        def buy(draft: Any) -> None:
            assert not draft.get(*self.at), "it is sold out"
            draft.write(*self.lines(), {"op": "put", "ns": "bank", "key": self.name, "value": ""})
        q.transact(buy, id="seat", ledger=("bank", self.accounts[0]))


class LedgerPaymentUnderALock(LedgerPayment):
    modes = PaymentUnderALock.modes

    def call(self, q: Any, **again: Any) -> None:
        with q.lock("locks", self.name, ttl=600) as lock:
            lock.transaction(self.lines(), id="rent")


class LedgerStatement(LedgerPayment):
    modes, states = Audit.modes, {"": 90, "C": 90, "O": 190, "CO": 190}

    def call(self, q: Any, **again: Any) -> None:
        page = q.statement("bank", self.accounts[0])
        assert page.balance == sum(entry.amount for entry in page.entries), page
        assert [one.balance for one in q.bookings("bank", self.accounts[0])] in ([90], [90, 190])

    def look(self, q: Any) -> Any:
        return q.balance("bank", self.accounts[0])


class JournalWorker(LedgerPayment):
    """It adds up the entries, and may or may not see that of the opposite."""

    states = {"": 0, "C": 90, "O": 0, "CO": 90, "OC": 190}

    def call(self, q: Any, **again: Any) -> None:
        q.process_journal("bank", self.accounts[0], self.accounts[1], Function(lambda entry: [
            {"op": "add", "ns": "bank", "key": self.accounts[2], "by": entry.amount}]))

    def look(self, q: Any) -> Any:
        return q.counter("bank", self.accounts[2])


class TrimLedger(LedgerPayment):
    """Its state is the balance and the amounts, after the first payment has been repeated."""

    has_marker, is_repeatable = False, True
    states = {"": [91, 90, 1], "C": [91, 1], "O": [191, 90, 1, 100], "CO": [191, 1, 100]}

    def prepare(self, q: Any) -> None:
        super().prepare(q)
        self.book(q, 1)
        self.time = q.statement("bank", self.accounts[0]).entries[-1].time

    def call(self, q: Any, **again: Any) -> None:
        q.trim_ledger("bank", self.accounts[0], self.time)

    def look(self, q: Any) -> Any:
        self.book(q, self.funds)
        page = q.statement("bank", self.accounts[0])
        return [page.balance, *(entry.amount for entry in page.entries)]


class DeleteLedger(LedgerStatement):
    has_marker, is_repeatable, modes = False, True, Row.modes
    states = {"": 90, "C": 0, "O": 190, "CO": 100, "OC": 0}

    def call(self, q: Any, **again: Any) -> None:
        q.delete_ledger("bank", self.accounts[0])

    def oppose(self, q: Any) -> None:
        try:
            super().oppose(q)
        except quorate.NotApplied as error:
            assert error.slug == "ledger-being-deleted", error


# Posts

class _Posts(Row):
    """A state has the texts of the author and of two followers. The second of them has a post of
    its own, with the same idempotency key, which has to stay."""

    namespace, is_repeatable = "social", True

    def prepare(self, q: Any) -> None:
        self.homes = self.accounts[:2]
        q.post("social", self.homes[1], "own", [], idempotency_key=JOB_KEY)

    def oppose(self, q: Any) -> None:
        for entry in list(q.entries(*self.at)):
            q.delete_post(*self.at, entry.id, self.homes)

    def look(self, q: Any) -> Any:
        found = [list(q.entries("social", name)) for name in (self.name, *self.homes)]
        assert [entry.text for entry in found[2]].count("own") == 1, "the own post is gone"
        posts = [[entry for entry in entries if entry.text != "own"] for entries in found]
        assert len({entry.id for entry in itertools.chain(*posts)}) <= 1, "the ids differ"
        return "|".join(" ".join(entry.text for entry in entries) for entries in posts)


class Append(_Posts):
    takes_key, is_repeatable = True, False
    states = {"": "||", "C": "a||", "O": "||", "CO": "||", "OC": "a||"}

    def call(self, q: Any, **again: Any) -> None:
        q.append(*self.at, "a", **again)


class Post(Append):
    states = {**Append.states, "C": "a|a|a", "OC": "a|a|a", "?": "a||"}

    def call(self, q: Any, **again: Any) -> None:
        q.post(*self.at, "a", self.homes, **again)


class _Posted(_Posts):
    def prepare(self, q: Any) -> None:
        super().prepare(q)
        self.id = q.post(*self.at, "a", self.homes, idempotency_key=JOB_KEY)


class EditPost(_Posted):
    states = {"": "a|a|a", "C": "b|b|b", "O": "||", "CO": "||"}

    def call(self, q: Any, **again: Any) -> None:
        q.edit_post(*self.at, self.id, "b", self.homes)


class DeletePost(_Posted):
    states = {"": "a|a|a", "C": "||", "O": "b|b|b", "CO": "||"}

    def call(self, q: Any, **again: Any) -> None:
        q.delete_post(*self.at, self.id, self.homes)

    def oppose(self, q: Any) -> None:
        with contextlib.suppress(quorate.NotFound):
            q.edit_post(*self.at, self.id, "b", self.homes)


class DeletePostBesideATrimming(DeletePost):
    states = {**DeletePost.states, "O": "|a|a"}

    def oppose(self, q: Any) -> None:
        q.delete_timeline(*self.at)


class DeleteCopy(_Posted):
    states = {"": "a|a|a", "C": "a|a|", "O": "b|b|b", "CO": "b|b|"}

    def call(self, q: Any, **again: Any) -> None:
        q.delete_entry("social", self.homes[1], self.id)

    def oppose(self, q: Any) -> None:
        q.edit_post(*self.at, self.id, "b", self.homes)


class Trim(_Posted):
    states = {"": "a|a|a", "C": "a||a", "O": "b|b|b", "CO": "b||b"}
    oppose = DeleteCopy.oppose

    def call(self, q: Any, **again: Any) -> None:
        q.delete_timeline("social", self.homes[0], keep=0)


class NewFollower(_Posts):
    """The first follower gets an older post, as collections.md advises."""

    states = {"": "a||a", "C": "a|a|a", "O": "||", "CO": "||", "COC": "|a|"}

    def prepare(self, q: Any) -> None:
        super().prepare(q)
        self.id = q.post(*self.at, "a", self.homes[1:])

    def call(self, q: Any, **again: Any) -> None:
        q.append("social", self.homes[0], "a", entry_id=self.id)
        q.post(*self.at, "a", self.homes[:1], entry_id=self.id)


# Reads

class GetMany(Audit):
    def call(self, q: Any, **again: Any) -> None:
        names = [*self.accounts, f"{self.name}/absent"]
        self.check([one.text for one in q.get_many("bank", names) if one])


class GetCounters(Audit):
    def call(self, q: Any, **again: Any) -> None:
        self.check(q.get_counters("bank", self.accounts))


class Statement(Audit):
    def call(self, q: Any, **again: Any) -> None:
        keys = [key for key, _ in q.items("bank", self.name + "/", level="strong")]
        assert keys == self.accounts, f"it lists {keys}"


class Snapshot(Audit):
    modes = {Mode.LATE}  # A snapshot whose answer is lost would use up one of the few for minutes.

    def call(self, q: Any, **again: Any) -> None:
        moment = q.take_snapshot()
        try:
            self.check([one.text for _, one in q.items(self.namespace, self.name + "/",
                                                       snapshot=moment)])
        finally:
            q.end_snapshot(moment)


class SnapshotInMixed(Snapshot):
    namespace = "default"

    def oppose(self, q: Any) -> None:
        for key in self.accounts:
            q.put("default", key, "00", level="eventual")


class FeedAfterAPayment(Audit):
    is_local = True

    def prepare(self, q: Any) -> None:
        super().prepare(q)
        q.append("social", self.name, "news")
        user = q.session()
        list(user.entries("social", self.name, level="session"))
        self.oppose(user)
        self.token = user.token

    def call(self, q: Any, **again: Any) -> None:
        q = q.session(self.token)
        feed = q.entries("social", self.name, level="session")
        assert [entry.text for entry in feed] == ["news"]


# Followers

class Follow(Audit):
    """A follower shows what exists, and then a change that is made while it follows."""

    def prepare(self, q: Any) -> None:
        self.at = self.namespace, self.name + "/followed"
        self.write(q, "old")

    def write(self, q: Any, text: str) -> None:
        q.put(*self.at, text)

    def oppose(self, q: Any) -> None:
        self.write(q, "new")

    def follow(self, follower: Any, texts: Any) -> None:
        with contextlib.closing(follower):
            next(follower)
            self.oppose(self.table.direct)
            assert any("new" in texts(change) for change in follower)

    def call(self, q: Any, **again: Any) -> None:
        self.follow(q.follow(*self.at), lambda value: [value.text])


class FollowPrefix(Follow):
    def call(self, q: Any, **again: Any) -> None:
        self.follow(q.follow_prefix(*self.at), lambda change: [change[1].text])


class FollowChanges(Follow):
    def call(self, q: Any, **again: Any) -> None:
        # A page from JavaScript is a dict.
        self.follow(q.follow_changes(*self.at), lambda page: [
            one["value"].text for one in page["changes"]] if isinstance(page, dict) else [
            one.value.text for one in page.changes])


class FollowTimeline(Follow):
    namespace = "social"

    def write(self, q: Any, text: str) -> None:
        q.append(*self.at, text)

    def call(self, q: Any, **again: Any) -> None:
        self.follow(q.follow_timeline(*self.at), lambda entry: [entry.text])
