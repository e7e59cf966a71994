"""One round of the mirror: check the copy, save what has changed in the first cluster, apply it.

A round is on disk before any of it is applied, and applying it twice does no harm. So whatever
fails, the copy can be brought to one moment of the first cluster without that cluster's help.
While the copy cannot be closed, no round is begun, and each takes in the one before. A round that
release 0.9.0 or --leave-open may have begun is completed, because the open copy shows half of it.

A namespace that is in trouble stays where it is, and holds up only its group. An atomic batch can
span all namespaces of kind cas, so they are one group; every other namespace is one by itself.
"""
import argparse
import contextlib
import sqlite3
import time
from itertools import chain
from typing import Any, Dict, Iterator, List, NamedTuple, Optional, Set

from quorate_command.cluster.client import Failure, Misuse
from quorate_command.cluster.closing import find_half_restored
from quorate_command.cluster.connections import Connections, SnapshotLost
from quorate_command.cluster.namespaces import choose, list_namespaces
from quorate_command.cluster.wire import Document
from quorate_command.copies.backup.increments import (BRIEF_SECONDS, OPEN, ChainBroken, Tracker,
                                                      read_tail, settle_all)
from quorate_command.copies.backup.taking import check_rights, copy_all, describe, with_attempts
from quorate_command.copies.directory.archive import Archive, Damaged, NewArchive
from quorate_command.copies.directory.index import Index, temporary_database
from quorate_command.copies.restore.fitting import check_quota
from quorate_command.mirror.closed_copy import NotClosed, report_opening
from quorate_command.mirror.folder import MirrorFolder, check_source, describe_round
from quorate_command.mirror.ledger import AWAITS_CLOSING
from quorate_command.mirror.second_cluster import SecondCluster, find_expiry_limit
from quorate_command.terminal.progress import Progress

# A running mirror waits this many seconds for one namespace, because the others wait too.
PATIENCE = 5.0
RETRY_FACTOR = 5  # a trouble is looked at again after this many times what its round took
SAVED = "saves the second cluster's namespace in a backup, and then replaces"
OVERWRITE = f"add --overwrite --once, which {SAVED} it."


class Changed(Failure):
    """The second cluster has data that the mirror has not put there, or lacks some that it has."""


class Gone(Failure):
    """The first cluster no longer has the namespace."""


class HeldUp(Failure):
    """Another namespace of the group is in trouble."""


class Trouble(NamedTuple):
    failure: Failure
    retry_at: float


def find_groups(namespaces: List[Document]) -> List[List[str]]:
    together = [one["name"] for one in namespaces if one["kind"] == "cas"]
    return [together] * bool(together) + [[one["name"]] for one in namespaces
                                          if one["kind"] != "cas"]


def report_change(name: str, what: str) -> Changed:
    return Changed(f"the copy of {name} is not as the mirror left it: {what}\n  What to do: if the "
                   "second cluster has taken over, end the mirror with --finish --force. Otherwise "
                   f"stop whatever writes there, and run it with --repair --once, which {SAVED} "
                   "what differs.")


class Rounds:
    """`troubles` has the namespaces that are not up to date, and why. `written` has the manifest's
    entries of what was applied since begin()."""

    def __init__(self, folder: MirrorFolder, second: SecondCluster,
                 args: argparse.Namespace) -> None:
        self.folder, self.ledger, self.second, self.args = folder, folder.ledger, second, args
        self.troubles: Dict[str, Trouble] = {}
        self.written: List[Document] = []
        self._began, self._is_hurried = 0.0, False
        self._replaced: Set[str] = set()  # this round saves these namespaces first

    def has_copied(self) -> bool:
        return any(state.whole for state in self.ledger.states().values())

    def begin(self) -> None:
        self._began, self.written = time.monotonic(), []
        self.troubles = {name: trouble for name, trouble in self.troubles.items()
                         if trouble.retry_at > self._began}
        self._is_hurried = self.has_copied() and not (self.args.once or self.args.finish)
        if self._is_hurried:
            self.second.connections.patience = PATIENCE

    def _note(self, name: str, failure: Failure) -> None:
        at = time.monotonic()
        self.troubles.setdefault(name, Trouble(failure, at + RETRY_FACTOR * (at - self._began)))

    @contextlib.contextmanager
    def _noting(self, name: str) -> Iterator[None]:
        """A failure in this block concerns only this namespace."""
        try:
            yield
        except (Misuse, SnapshotLost):
            raise
        except Failure as failure:
            self._note(name, failure)

    # The second cluster

    def complete_pending(self, is_checked: bool = False) -> None:
        """Applies the rounds that are on disk. `is_checked` says that they were staged just now."""
        if self.args.leave_open or self.args.force:  # --force opens the copy anyway
            self.ledger.stop_awaiting_closing()
        states, closing, were_open = self.ledger.states(), self.second.closing, set()
        unclosed: Dict[str, NotClosed] = {}
        if self.args.overwrite or self.args.repair:
            closing.forget_losses()
        for name, state in states.items():
            if closing.is_lost(name) and (state.pending or not self.args.finish):
                self._note(name, report_opening(name))
            elif state.pending and name not in self.troubles and \
                    name in self.second.namespaces and not self.args.leave_open:
                with self._noting(name):
                    try:
                        were_open |= {name} if closing.keep_closed(name) else set()
                    except NotClosed as failure:
                        if state.pending.get(AWAITS_CLOSING):
                            unclosed[name] = failure
        closing.await_proxies()
        for name, state in states.items():
            if name in unclosed:
                # A trouble that is noted before fetch() would keep it from saving later changes.
                if is_checked or self.args.finish or not self.has_copied():
                    self._note(name, unclosed[name])
            elif state.pending and name not in self.troubles:
                with self._noting(name):
                    self._complete(name, state.pending, is_checked, name in were_open)

    def _complete(self, name: str, entry: Document, is_checked: bool, was_open: bool) -> None:
        namespace = self.second.find_namespace(entry)
        if (was_open or not is_checked) and self.ledger.state(name).is_known:
            self.second.check(namespace)
        if not self.ledger.state(name).pending:
            return  # the copy has lost the namespace, and needs all of it again
        try:
            what = self.second.apply(namespace, entry, is_resumed=not is_checked)
        except Damaged as damaged:
            if not self.args.overwrite or self.args.finish:
                raise Damaged(f"{str(damaged).splitlines()[0]}\n  What to do: if the first cluster "
                              f"still works, {'leave out --finish and ' * self.args.finish}"
                              + OVERWRITE) from None
            self.ledger.forget(name)
            return
        self.written.append(entry)
        if what and is_checked:  # otherwise the next step finds it again, and may repair it
            raise report_change(name, what)

    def check_copy(self, name: str) -> None:
        """Notes a trouble unless the namespace is as the ledger says."""
        with self._noting(name):
            whole: Any = self.ledger.state(name).whole
            if what := self.second.check(self.second.find_namespace({**whole, "largest_value": 0})):
                raise report_change(name, what)
            if not self.ledger.state(name).whole:
                raise Failure(f"the second cluster has lost all of {name}\n"
                              "  What to do: run the mirror again with --once, which fills it.")

    # The first cluster

    def fetch(self, source: Connections) -> None:
        """Saves a round of all namespaces that are not in trouble, and stages it in the ledger."""
        if not self.args.namespace:
            check_rights(source)
        troubles = dict(self.troubles)

        def attempt(connections: Connections) -> None:
            self.troubles, self._replaced = dict(troubles), set()
            with temporary_database() as database, Progress() as progress:
                self._fetch_once(connections, database, progress)
        with_attempts(source, attempt)
        # Whoever gave these knew of today's troubles, and not of later ones.
        self.args.overwrite = self.args.repair = False

    def _fetch_once(self, source: Connections, database: sqlite3.Connection,
                    progress: Progress) -> None:
        listed = list_namespaces(source)
        wanted = self._choose(listed)
        trackers = {one["name"]: Tracker(source, one, progress) for one in wanted}
        for name in trackers.keys() & find_half_restored(listed):
            self._note(name, Failure("a restore has closed it in the first cluster\n  What to do: "
                                     "let that end, or see quorate status there."))
        self._prepare_all(wanted, trackers, database)
        groups = [group for group in find_groups(wanted) if not self._hold_up(group)]
        trackers = {name: trackers[name] for group in groups for name in group}
        if not trackers:
            return
        settle_all(trackers.values(), 0 if self._is_hurried else BRIEF_SECONDS)
        with NewArchive(self.folder.name_round()) as new:
            manifest = copy_all(source, [one for one in wanted if one["name"] in trackers],
                                trackers, new, progress, listed=listed)
            # A namespace that is new since the list was read may have the other half of a batch.
            if find_groups(self._choose(list_namespaces(source))) != find_groups(wanted):
                raise SnapshotLost("a namespace was added or removed meanwhile")
            new.finish({**manifest, "cluster": listed["cluster"]})
        archive = Archive(new.folder)
        with self.ledger.transaction():
            for group in groups:
                self._stage_group(archive, group, trackers)
            self._refuse_first_round()
            self.folder.write_marker(f"to-{self.second.id}")

    def _choose(self, listed: Document) -> List[Document]:
        """Returns the namespaces to copy, and notes those that the first cluster no longer has."""
        check_source(self.ledger, listed["cluster"], self.second.id)
        there, chosen = {one["name"] for one in listed["namespaces"]}, self.args.namespace
        states = self.ledger.states()
        for name, state in states.items():
            last = state.pending or state.whole
            if name in there or chosen and name not in chosen:
                continue
            if not last or name not in self.second.namespaces:
                self.ledger.forget(name)
                self.troubles.pop(name, None)
                continue
            day = last["contains_writes_before"].replace(":", "-")
            advice = (
                "its last changes are saved here, but the copy lacks them. Let the mirror close "
                "the copy, or keep clients away from it and add --leave-open. Run the mirror again "
                "before you back the copy up or remove it." if state.pending else
                "the copy may be all that is left of it, so save it:\n    "
                f"{self.second.client.command} backup {name}-{day} --namespace {name}\n  Then "
                "restore that, or remove the namespace from the second cluster too.")
            self._note(name, Gone(f"the first cluster no longer has {name} (or the token has no "
                                  f"right to it)\n  What to do: {advice}"))
        wanted = [name for name in chosen or [] if name in there or name not in states]
        return choose(listed["namespaces"], wanted, "the first cluster") \
            if wanted or not chosen else []

    def _prepare_all(self, wanted: List[Document], trackers: Dict[str, Tracker],
                     database: sqlite3.Connection) -> None:
        def is_open(namespace: Document) -> bool:
            state = self.ledger.state(namespace["name"])
            return (state.pending or state.whole or {}).get("stage") == OPEN
        if not self.has_copied():  # this names all missing namespaces at once
            self.second.find_namespaces([{**describe(one), "largest_value": 0} for one in wanted])
        is_history_checked = False
        for namespace in sorted(wanted, key=is_open):
            name = namespace["name"]
            if self.has_copied() and name not in self.ledger.states():
                self.ledger.update(name)  # so that monitors and --finish know what is missing
            if name not in self.troubles:
                with self._noting(name):
                    is_history_checked |= self._prepare(namespace, trackers[name], Index(database),
                                                        is_history_checked)
        self._refuse_first_round()

    def _prepare(self, namespace: Document, tracker: Tracker, changed: Index,
                 is_history_checked: bool) -> bool:
        """Checks that both clusters are as the last round left them. Returns whether the first
        cluster has shown that it has forgotten nothing."""
        name = namespace["name"]
        copy = self.second.find_namespace({**describe(namespace), "largest_value": 0})
        if self.ledger.state(name).pending:  # The next round would not explain its late writes.
            self.second.outlast_writes(name)
        if what := self.second.check(copy, is_thorough=self.args.repair):
            if not (self.args.overwrite or self.args.repair):
                raise report_change(name, what)
            self._replaced.add(name)
        state, is_followed = self.ledger.state(name), False
        last, tail = state.whole, self.ledger.tail(name)
        if state.pending:
            last, archive = state.pending, Archive(self.folder.path / state.pending["directory"])
            tail = chain(read_tail(archive, last), self.ledger.due_subjects(name))
        try:
            is_followed = bool(last and tracker.resume(last, tail, changed, is_history_checked))
        except ChainBroken as broken:
            if not self.args.overwrite:
                raise ChainBroken(
                    f"{broken}\n  What to do: if the first cluster has lost data, switch over with "
                    f"--finish. If it has not, {OVERWRITE}") from None
            self._replaced.add(name)
        if not is_followed:
            tracker.probe(PATIENCE if self._is_hurried else None)
        tracker.is_full |= self.args.repair or name in self._replaced or not state.is_known
        return is_followed and tracker.stage != OPEN and not tracker.may_have_lost

    def _hold_up(self, group: List[str]) -> bool:
        cause = next((name for name in group if name in self.troubles
                      and not isinstance(self.troubles[name].failure, HeldUp)), None)
        for name in group:
            if cause:
                self.troubles.setdefault(name, Trouble(HeldUp(
                    f"{name} waits for {cause}, because an atomic batch can change both"), 0))
        return bool(cause)

    def _refuse_first_round(self) -> None:
        """A mirror that cannot begin whole changes nothing."""
        if self.troubles and not self.has_copied():
            raise next(iter(self.troubles.values())).failure

    def _stage_group(self, archive: Archive, group: List[str],
                     trackers: Dict[str, Tracker]) -> None:
        name = group[0]
        try:
            with self.ledger.transaction():
                for entry in (one for one in archive.namespaces if one["name"] in group):
                    name = entry["name"]
                    if trackers[name].may_have_lost:
                        self._replaced.add(name)
                    self._stage(archive, entry, trackers[name].changed)
                if self._replaced.intersection(group):
                    self.second.save(group)
        except Failure as failure:
            self._note(name, failure)
            self._hold_up(group)

    def _stage(self, archive: Archive, entry: Document, changed: Optional[Index]) -> None:
        name, copy = entry["name"], self.second.find_namespace(entry)
        self.second.refuse_ledgers(copy, entry, archive.lines(entry), not self.args.leave_open)
        before = self.ledger.state(name)
        if before.pending:
            self.ledger.unstage(name)
        if not before.is_known or name in self._replaced:
            self.ledger.adopt_found(name)
        size = self.ledger.stage(copy, describe_round(archive, entry), archive.lines(entry))
        if size and size > (copy.get("bytes_max") or size):
            check_quota(self.second.client, copy,
                        self.ledger.recount(name, find_expiry_limit(self.second.connections)))
        if before.is_known and not self.args.repair:
            return
        # The ledger cannot vouch for the copy, so only the first cluster's changes may explain
        # why the two differ.
        differences = self.ledger.differences(name, find_expiry_limit(self.second.connections))
        other = next((subject for subject, is_there in differences if (
            subject not in changed if changed else is_there)), None)
        if other and (self.args.overwrite or self.args.repair):
            self._replaced.add(name)
        elif other and before.whole:
            raise report_change(name, str(other))
        elif other:
            raise Changed(f"the second cluster's namespace {name} is not empty: {other} is not as "
                          f"in the first\n  What to do: {OVERWRITE}")
