"""quorate mirror: keeps a second cluster seconds behind the first, by one round after another."""
import argparse
import math
import pathlib
import signal
import sys
import time
from typing import Dict, List, Optional

from quorate_command.cluster.client import Client, Failure, Misuse
from quorate_command.cluster.closing import MIRROR, Lost
from quorate_command.cluster.connections import Connections, connect
from quorate_command.cluster.namespaces import add_choice
from quorate_command.cluster.wire import now, parse_moment
from quorate_command.copies.backup import gauges
from quorate_command.copies.backup.increments import ChainBroken
from quorate_command.copies.backup.taking import tell, warn_of_clocks
from quorate_command.copies.directory.archive import Damaged
from quorate_command.copies.directory.files import explain
from quorate_command.copies.restore.settings import tell_settings
from quorate_command.copies.restore.verdict import (KEYS_STAY_BEHIND, Evidence, Finding, conclude,
                                                    judge_entries)
from quorate_command.mirror import second_cluster
from quorate_command.mirror.closed_copy import NotClosed
from quorate_command.mirror.folder import MirrorFolder, check_target
from quorate_command.mirror.ledger import State
from quorate_command.mirror.rounds import Changed, Gone, HeldUp, Rounds
from quorate_command.mirror.second_cluster import SecondCluster
from quorate_command.terminal.progress import warn

LASTING = (ChainBroken, Changed, Damaged, Gone, Lost)  # these troubles do not end by themselves


def read_seconds(text: str) -> float:
    try:
        seconds = float(text.removesuffix("s"))
    except ValueError:
        seconds = math.nan
    if not 0 < seconds <= 3600:
        raise argparse.ArgumentTypeError("it should be a number of seconds, up to 3600")
    return seconds


def register(subparsers) -> None:
    parser = subparsers.add_parser(
        "mirror", help="keep a second cluster equal to this one",
        description="Copies this cluster into another one, and then its changes, until it is "
                    "stopped. Prints how far the copy is behind. Exit status: 0 if --once or "
                    "--finish is done for all namespaces, 3 if some are incomplete or could not "
                    "be checked, else 1.")
    parser.add_argument("directory", metavar="DIRECTORY",
                        help="for its state; it needs room for a full backup")
    second_cluster.add_options(parser, is_required=True)
    add_choice(parser)
    parser.add_argument("--every", type=read_seconds, default=5.0, metavar="SECONDS",
                        help="how often to copy the changes (default: 5)")
    parser.add_argument("--repair", action="store_true",
                        help="compare everything once, and replace what differs in the second "
                             "cluster, after saving it")
    parser.add_argument("--overwrite", action="store_true",
                        help="replace the second cluster's data, after saving it, even if the "
                             "first one may have lost some; like --repair, it counts for one round")
    parser.add_argument("--force", action="store_true",
                        help="with --finish, end the mirror even if the copy is not whole")
    parser.add_argument("--leave-open", action="store_true",
                        help="write without closing the copy, although its clients can then see "
                             "half a transaction, or lose writes")
    gauges.add_option(parser)
    choice = parser.add_mutually_exclusive_group()
    choice.add_argument("--once", action="store_true", help="copy what has changed, and exit")
    choice.add_argument("--finish", action="store_true",
                        help="complete the last round without the first cluster, end the mirror "
                             "for good, and open the copy to clients")
    parser.set_defaults(run=run_mirror, outlasts_proxies=True)


class Mirror:
    """It connects to each cluster when it first needs it, and keeps trying one that was down."""

    def __init__(self, client: Client, args: argparse.Namespace) -> None:
        self.client, self.args = client, args
        self._connect_second = second_cluster.read_options(args)
        self.folder = MirrorFolder(args.directory, may_make=not args.finish)
        self._source: Optional[Connections] = None
        self._rounds: Optional[Rounds] = None
        self._told: Dict[str, str] = {}
        self.is_stuck = False  # nothing is left that waiting could mend

    def states(self) -> Dict[str, State]:
        return {name: state for name, state in self.folder.ledger.states().items()
                if not self.args.namespace or name in self.args.namespace}

    def begin_round(self) -> Rounds:
        """Completes a round that was interrupted."""
        self._rounds = rounds = self._rounds or Rounds(self.folder, SecondCluster(
            self._connect_second(), self.folder.ledger, self.folder.path), self.args)
        rounds.begin()
        rounds.second.look()
        check_target(self.folder.path, rounds.second.id)
        rounds.complete_pending()
        return rounds

    def run_round(self) -> Evidence:
        try:
            rounds = self.begin_round()
            if not self._source:
                self._source = connect(self.client, self.args, MIRROR)
                warn_of_clocks(self._source)
            rounds.fetch(self._source)
            rounds.written = []
            rounds.complete_pending(is_checked=True)
        finally:
            self.publish()
        names = [entry["name"] for entry in rounds.written if entry["name"] not in rounds.troubles]
        if names:
            print(f"{tell(rounds.written)}; {self.describe(names)}", flush=True)
        self.tell_troubles(rounds)
        failures = [trouble.failure for trouble in rounds.troubles.values()]
        self.is_stuck = bool(failures) and not names and (not rounds.has_copied() or all(
            isinstance(failure, (*LASTING, HeldUp)) for failure in failures))
        return {**judge_entries(rounds.written),
                **dict.fromkeys(rounds.troubles, (Finding.WRONG, ""))}

    def tell_troubles(self, rounds: Rounds) -> None:
        """Tells each trouble once, for as long as it lasts."""
        told, self._told = self._told, {name: str(trouble.failure)
                                        for name, trouble in rounds.troubles.items()}
        for name, text in self._told.items():
            if text != told.get(name):
                print(f"quorate: {name} is not up to date: {text}", file=sys.stderr)

    def describe(self, names: List[str]) -> str:
        """Requires that these namespaces have completed a round, and were checked since."""
        states = self.states()
        taken = min(str((states[name].whole or {})["contains_writes_before"]) for name in names)
        # At the end, nothing tells whether the first cluster had further namespaces.
        is_all = set(names) == set(states) and not self.args.finish
        which = "" if is_all else f" of {', '.join(sorted(names))}"
        return (f"the copy{which} has all writes before {taken}, and is "
                f"{(now() - parse_moment(taken)).total_seconds():.1f} s behind")

    def publish(self) -> None:
        moments = {name: state.checked for name, state in self.states().items()}
        self.folder.publish(min(map(str, moments.values()))
                            if moments and all(moments.values()) else None)
        if self.args.metrics:
            # A mirror that is finished is not late. One that has never begun is.
            gauges.write_gauge(self.args.metrics, gauges.MIRROR,
                               {} if self.folder.is_finished else moments or {"": None})

    def finish(self) -> int:
        if self.folder.is_finished:
            second = SecondCluster(self._connect_second(), self.folder.ledger, self.folder.path)
            second.look()
            check_target(self.folder.path, second.id)
            second.open()
            evidence = self.folder.read_evidence()
            print(f"The mirror was finished before{tell_wrong(evidence)}. Clients may have changed "
                  "the copy since.")
            return conclude([], evidence)
        rounds = self.begin_round()
        for name, state in self.states().items():
            rounds.second.outlast_writes(name)
            if state.whole and state.is_known and name not in rounds.troubles:
                rounds.check_copy(name)
        self.tell_troubles(rounds)
        states = self.states()
        if any(isinstance(trouble.failure, NotClosed) for trouble in rounds.troubles.values()):
            raise Failure("the mirror is not finished, because the copy lacks changes that are "
                          "saved here\n  What to do: keep clients away from the copy, and run the "
                          "same command with --leave-open, which writes them.")
        if any(state.pending for state in states.values()) and not self.args.force:
            raise Failure("the last round is not complete, so the copy may have part of an atomic "
                          "batch\n  What to do: mend that, and run the same command again. If it "
                          "cannot be mended, --force ends the mirror anyway.")
        if not any(state.whole for state in states.values()):
            raise Failure(f"the mirror in {self.folder.path} has no complete copy\n  What to do: "
                          "if the first cluster works, run it without --finish. If not, restore a "
                          "backup.")
        whole = {name: state.whole for name, state in states.items()
                 if state.whole and not state.pending and name not in rounds.troubles}
        evidence = {name: (Finding.WRONG, "") if name not in whole else
                    (Finding.NOT_CHECKED, "it was read from the copy of another mirror, perhaps in "
                     "the middle of a round") if whole[name].get("mirrored") else
                    judge_entries([whole[name]])[name] if state.is_known else
                    (Finding.NOT_CHECKED, "release 0.2.0 kept no record of the copy")
                    for name, state in states.items()}
        if (status := conclude(states, evidence)) == 1 and not self.args.force:
            raise Failure(f"the mirror is not finished{tell_wrong(evidence)}\n  What to do: mend "
                          "that if the first cluster still works. To switch over with what there "
                          "is, add --force.")
        self.folder.finish(evidence)
        self.publish()
        rounds.second.open()
        by_moment: Dict[str, List[str]] = {}
        for name, entry in whole.items():
            by_moment.setdefault(entry["contains_writes_before"], []).append(name)
        parts = [self.describe(names) for _, names in sorted(by_moment.items(), reverse=True)]
        print("; ".join([f"The mirror is finished{tell_wrong(evidence)}", *parts]) + ". " + (
            "It is not a point-in-time copy." if status == 1 else "That is not checked."
            if any(finding == Finding.NOT_CHECKED for finding, _ in evidence.values())
            else "Each part is a point-in-time copy, of its own moment." if len(parts) > 1 else
            "It is a point-in-time copy."))
        for name in sorted(whole.keys() & rounds.second.namespaces.keys()):
            tell_settings(rounds.second.client, rounds.second.namespaces[name], whole[name])
        if any(entry["kind"] == "cas" for entry in whole.values()):
            print(KEYS_STAY_BEHIND)
        return status

    def follow(self) -> int:
        if self.folder.is_finished:
            raise Misuse(f"the mirror in {self.folder.path} is finished, so its copy may be in "
                         "use\n  What to do: begin a new mirror in another directory.")
        # A service is started again with the same options, which must not count a second time.
        forced, is_forced = self.folder.path / "forced", self.args.overwrite or self.args.repair
        if not self.args.once and not is_forced:
            forced.unlink(missing_ok=True)
        elif not self.args.once and forced.exists():
            warn("--overwrite and --repair have had their round; they count again with --once")
            self.args.overwrite = self.args.repair = False
        # Python drops a KeyboardInterrupt that it raises in a finalizer, so the loop asks too.
        signals: List[int] = []
        signal.signal(signal.SIGINT, lambda number, frame: signals.append(number)  # type: ignore
                      or signal.default_int_handler(number, frame))
        while not signals:
            began = time.monotonic()
            try:
                evidence = self.run_round()
                if is_forced and not self.args.once:
                    self.folder.write_marker(forced.name)
                if self.args.once or self.is_stuck:
                    return conclude(self.states(), evidence)
            except Failure as failure:
                if self.args.once or isinstance(failure, Misuse) or \
                        not any(state.whole for state in self.states().values()):
                    raise
                print(f"quorate: trying again: {failure}", file=sys.stderr)
            time.sleep(max(0.0, began + self.args.every - time.monotonic()))
        raise KeyboardInterrupt


def tell_wrong(evidence: Evidence) -> str:
    wrong = [name for name, (finding, _) in evidence.items() if finding == Finding.WRONG]
    return f", and there is no whole copy of {', '.join(wrong)}" if wrong else ""


def run_mirror(client: Client, args: argparse.Namespace) -> int:
    if args.finish and args.repair:
        raise Misuse("--repair needs the first cluster, and --finish does not ask it; run the "
                     "mirror with --repair --once first")
    if args.force and not args.finish:
        raise Misuse("--force is only for --finish; to replace the copy's data, use --overwrite")
    try:
        mirror = Mirror(client, args)
        return mirror.finish() if args.finish else mirror.follow()
    except PermissionError as error:
        raise Failure(f"{error.filename}: {explain(error, pathlib.Path(args.directory))}") from None
