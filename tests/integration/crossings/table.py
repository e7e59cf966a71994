"""Holds every call at each of its requests, lets an event happen, and judges the user's promise.

A row (row.py) is something that a user does. A cell plays it with one client, on names of its own,
and holds one of its requests in one mode (relay.py). All cells are held at once, so that an event
(events.py) has to happen only once. A row's steps are found by playing it undisturbed."""
from __future__ import annotations

import contextlib
import functools
import itertools
import pathlib
import tempfile
import threading
import traceback
import unittest
from types import ModuleType
from typing import Any, Callable, Iterable
from unittest import mock

from clients import javascript
from clients.javascript import quorate
from cluster import NAMESPACES, PATIENCE, TIMEOUT_MS, Cluster, in_threads, wait_until
from crossings import commands
from crossings.relay import Mode, Relay, Route, Step
from crossings.row import JOB_KEY, Row

TIMEOUT = 60 * PATIENCE
REPETITIONS = 4  # A program follows the advice of this many errors.
STEPS_OF_A_KIND = 2  # Later requests of one kind, such as further pages, are not held.
OVERTAKEN = {Mode.RESENT, Mode.ABANDONED}
SPARE_NAMESPACES = [f"spare-{number}" for number in range(12)]
KINDS = {**NAMESPACES, "locks": "cas"}
PROXY = 'loops = 1; zone = "node-1"; stop_delay = 0;'
# guarantees.md lets an orderly event end a snapshot.
NAMED_FAILURES = {"snapshot-gone"}


class Cell:
    """`effects` says what may have taken effect, in the letters of Row.states."""

    def __init__(self, table: Table, row: type[Row], client: str, step: Step | None,
                 mode: Mode, name: str = "") -> None:
        self.table, self.name = table, name or f"user-{next(table.numbers):04}"
        self.row = row(self.name, table)
        self.title = f"{row.__name__} by {client} at {step}, {mode.name}"
        self.route = Route(table.relay, step, mode)
        if row is commands.Mirror:
            self.route.ports = [table.second().proxies[0].http_port]
        self.q = table.connect(client, self.route.url)
        self.effects, self.orders = {""}, ["{}"]
        self.has_ended = self.may_land_late = False
        self.errors: list[Any] = []
        self.faults: list[str] = []
        self.thread = threading.Thread(target=self.guard, args=[Cell.run], daemon=True)

    def guard(self, action: Callable[[Cell], object]) -> None:
        try:
            action(self)
        except Exception as error:
            place = traceback.extract_tb(error.__traceback__)[1].name
            self.faults.append(" ".join(f"{place}: {type(error).__name__}: {error}".split()))

    def insist(self, q: Any) -> set[str]:
        """Makes the call, and repeats it as the manual advises. Returns its possible effects."""
        row, is_open = self.row, False
        again = {"idempotency_key": JOB_KEY} if row.takes_key and self.table.has_job_keys else {}
        for _ in range(REPETITIONS):
            try:
                row.call(q, **again)
                return {"C"}
            except quorate.QuorateError as error:
                self.errors.append(error)
                self.route.is_down = False
                with self.table.restoring:  # The advice is to let a restore end.
                    pass
                if isinstance(error, quorate.NotApplied):
                    if error.status not in (0, 503):
                        return {"", "C", "?"} if is_open else {""}
                elif row.takes_key and error.idempotency_key and error.slug != "history-lost":
                    again = {"idempotency_key": error.idempotency_key}
                    if error.entry_id:  # The author's entry is done, whatever happens next.
                        again["entry_id"], is_open = error.entry_id, True
                elif not row.has_marker:
                    is_open = self.may_land_late = True
                    if not row.is_repeatable:
                        return {"", "C", "?"}
        raise AssertionError(f"the advice leads nowhere: {self.errors[-1]}")

    def run(self) -> None:
        try:
            self.effects = self.insist(self.q)
        finally:
            self.has_ended = True
            self.route.arrived.set()

    def twin(self) -> None:
        effects = self.insist(self.table.rival)
        self.thread.join()
        self.effects = {"C"} if {"C"} in (effects, self.effects) else effects | self.effects

    def oppose(self) -> None:
        is_over = self.has_ended and not self.may_land_late
        self.orders = ["{}O"] if is_over else ["{}O", "O{}"]
        self.row.oppose(self.table.rival)

    def repeat(self) -> None:
        """After a restore, only a success says what has taken effect."""
        self.effects = {"C"} if self.insist(self.q) == {"C"} else {"", "C", "?"}

    def judge(self) -> None:
        states = dict(self.row.states)
        for one, other in ("CO", "OC"), ("OC", "CO"):
            if one in states:
                states.setdefault(other, states[one])
        stories = {order.format(effect) for order in self.orders for effect in self.effects}
        if self.may_land_late and self.route.mode in OVERTAKEN and "CO" in stories:
            stories.add("COC")
        allowed = [states[story] for story in sorted(stories) if story in states]
        found = self.row.look(self.table.direct)
        assert found in allowed, f"it finds {found!r} instead of one of {allowed}"
        failures = [error for error in self.errors if error.slug not in NAMED_FAILURES and
                    not isinstance(error, (quorate.ConditionFailed, quorate.NotFound))]
        assert not (self.table.is_orderly and failures), f"a call has failed: {failures[0]}"


class Table(contextlib.ExitStack):
    """Three nodes in three regions, and two proxies. The cells use the first, as does `direct`,
    and `rival` uses the second."""

    has_job_keys = False  # The programs choose their idempotency keys, instead of the libraries.
    is_orderly = False  # No call may fail.

    def __init__(self, rows: ModuleType, steps: dict[tuple[type[Row], str], list[Any]]) -> None:
        super().__init__()
        self.steps, self.numbers = steps, itertools.count()
        self.cells: list[Cell] = []
        self.restoring = threading.Lock()
        self.spare_namespaces = list(SPARE_NAMESPACES if rows is commands else [])
        self.kinds = {**KINDS, **dict.fromkeys(self.spare_namespaces, "cas")}
        self.second = functools.cache(lambda: self.start_cluster(1, 1))

    def start(self) -> None:
        self.folder = pathlib.Path(self.enter_context(tempfile.TemporaryDirectory()))
        self.enter_context(mock.patch.dict("os.environ", XDG_STATE_HOME=str(self.folder)))
        self.cluster = self.start_cluster(3, 2)
        self.relay = self.enter_context(Relay([one.http_port for one in self.cluster.proxies]))
        self.node = javascript.Node()
        self.callback(self.node.close)
        self.command = commands.Command(self.url(self.cluster), self.url(self.cluster, 1))
        self.direct, self.rival = (self.connect("Python", self.url(self.cluster, number))
                                   for number in range(2))

    def start_cluster(self, nodes: int, proxies: int) -> Cluster:
        cluster = Cluster(nodes, proxies, proxy_settings=PROXY, namespaces=[
            {"id": number, "name": name, "kind": kind, "timeout_ms": TIMEOUT_MS}
            for number, (name, kind) in enumerate(self.kinds.items(), 1)])
        cluster.write_map(partitions=16, nodes=[
            {"name": node.name, "replica": node.replica, "host": "127.0.0.1", "port": node.port,
             "zone": node.name} for node in cluster.nodes])
        return self.enter_context(cluster)

    def url(self, cluster: Cluster, proxy: int = 0) -> str:
        return f"http://127.0.0.1:{cluster.proxies[proxy].http_port}"

    def connect(self, client: str, url: str) -> Any:
        if client == "Python":
            return self.enter_context(quorate.Quorate(url, timeout=TIMEOUT))
        return commands.Command(url) if client == "the command" else \
            javascript.Client(self.node, url, timeout=TIMEOUT)

    def each(self, action: Callable[[Cell], object], cells: Iterable[Cell] | None = None) -> None:
        chosen = list(self.cells if cells is None else cells)
        in_threads(lambda number: chosen[number].guard(action), len(chosen))

    def prepare(self, *modes: Mode) -> None:
        """Makes a cell for each row, client, step, and mode that suits the row."""
        self.cells = [Cell(self, row, client, step, mode)
                      for (row, client), steps in self.steps.items() for step in steps
                      for mode in modes if mode in row.modes]
        self.each(lambda cell: cell.row.prepare(self.direct))

    def hold(self) -> None:
        """Begins all calls, and returns when each is held, or has ended without that request."""
        for cell in self.cells:
            cell.thread.start()
        self.await_all(lambda cell: cell.route.arrived.is_set(), "reach their step")

    def release(self, modes: Iterable[Mode] = Mode) -> None:
        for cell in self.cells:
            if cell.route.mode in modes:
                cell.route.released.set()

    def finish(self, modes: Iterable[Mode] = Mode) -> None:
        """Lets the calls go on until they end."""
        self.release(modes)
        self.await_all(lambda cell: cell.route.mode not in modes or cell.has_ended, "end")

    def await_all(self, condition: Callable[[Cell], object], what: str, seconds: int = 20) -> None:
        try:
            wait_until(lambda: all(map(condition, self.cells)), seconds, what)
        except AssertionError:
            self.each(lambda cell: cell.faults.append(f"it does not {what}"),
                      itertools.filterfalse(condition, self.cells))

    def judge(self) -> list[str]:
        self.finish()
        self.each(lambda cell: cell.route.deliver(),
                  (cell for cell in self.cells if cell.route.mode in OVERTAKEN))
        self.each(Cell.judge, (cell for cell in self.cells if not cell.faults))
        return [f"{cell.title}, after {[one.slug for one in cell.errors]}: {fault}"
                for cell in self.cells for fault in cell.faults]


@functools.cache
def _find_steps(rows: ModuleType) -> dict[tuple[type[Row], str], list[Any]]:
    clients = ["the command"] if rows is commands else ["Python", "JavaScript"]
    pairs = [(row, client) for name, row in vars(rows).items() for client in clients
             if isinstance(row, type) and issubclass(row, Row) and name[0] != "_" and
             row.__module__ == rows.__name__]
    with Table(rows, dict.fromkeys(pairs, [None])) as table:
        table.start()
        table.is_orderly = True
        table.prepare(Mode.HALF if rows is commands else Mode.LATE)
        table.hold()
        faults = table.judge()
        assert not faults, "\n".join(["even without an event:", *faults])
        assert all(cell.route.steps for cell in table.cells), "a row goes past the relay"
    return {pair: [(kind, number + 1) for kind, count in cell.route.steps.items()
                   for number in range(min(count, STEPS_OF_A_KIND))]
            for pair, cell in zip(pairs, table.cells, strict=True)}


def cases(rows: ModuleType, *events: Callable[[Table], None]) -> Callable[..., unittest.TestSuite]:
    """Returns the load_tests() of a file that crosses these rows with these events."""
    def play(test: unittest.TestCase, event: Callable[[Table], None]) -> None:
        with Table(rows, _find_steps(rows)) as table:
            table.start()
            event(table)
            faults = table.judge()
        print(f"{event.__name__}: {len(table.cells)} cells")
        if faults:
            test.fail("\n".join(["", *faults]))

    case = type("Crossings", (unittest.TestCase,), {
        f"test_{event.__name__}": lambda test, event=event: play(test, event) for event in events})
    return lambda loader, *_: loader.loadTestsFromTestCase(case)
