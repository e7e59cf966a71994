#!/usr/bin/env python3
"""mutants.py [--renew | --search | --tests] QUORATE-SIM [ARGUMENTS]: switches off one rule after
the other and demands that something notices.

For each rule of mutants.def, and for each way in which the simulated world can lie, it tries the
seeds of mutant_seeds.txt: one with all checkers, and one judged by what clients saw alone. Any
change to the order of events can make a seed stale. It then tries other schedules of that seed,
written SEED/SCHEDULE, and after them all seeds from the first on, within a budget. Only a rule that
nothing shows fails. --renew writes what it found into the file, and --search ignores the file's
seeds as well. The budgets are some ten times what was measured, so that a change of the swarm does
not make this a lottery. Further arguments go to the simulator.

A rule needs no seeds if a unit test or a schedule switches it off, unless it is in SPECIAL. --tests
prints an expression for `ctest -R` that matches those tests.
"""
import collections
import concurrent.futures
import os
import pathlib
import re
import subprocess
import sys

TESTS = pathlib.Path(__file__).resolve().parent.parent
SEEDS = TESTS / "sim/mutant_seeds.txt"
OPTIONS = ("--renew", "--search", "--tests")

VIOLATION = (127, 128, 129)
NONE = "-"
BUDGET = 3000
BUDGET_CLIENTS = 10000

# Rules that need other seeds than lww's: their arguments, and their budgets (all, clients).
LWW, CAS, MIXED, CRDT, SHOPS = (["--kind", kind]
                                for kind in ("lww", "cas", "mixed", "crdt", "shops"))
BANK = CAS + ["--accounts"]
REPEATS = ["--kind", "repeats"]
INCIDENTS = ["--kind", "incidents"]
CLOSINGS = ["--kind", "closings"]
LEDGERS = ["--kind", "ledgers"]
SPECIAL = {
    "DEFERRED_REFUSED_AGAIN": (SHOPS, 300, 300),
    "SUPERSEDED_NOT_RESTARTED": (LWW, 10000, 40000),
    "ORDERED_WRITE_STRAYS": (LWW, 300, 300),
    "FALLBACK_RETAGS": (LWW, 3000, 10000),
    "DISPLACED_FORGOTTEN": (MIXED, 300, 3000),
    "DISPLACED_ONLY_IF_HIDDEN": (MIXED, 1000, 3000),
    "RELEASED_UNCHOSEN": (MIXED, 3000, 0),
    "SESSION_NEEDS_ALL": (MIXED, 300, 300),
    "SESSION_SPARES_HOLDER": (MIXED, 3000, 3000),
    "PAGE_UNRECORDED": (CRDT, 1000, 1000),
    "PAGE_ALWAYS_HOME": (CRDT, 10000, 10000),
    "CLAIM_UNCONFIRMED": (CRDT, 10000, 10000),
    "DELETE_UNRECORDED": (CRDT, 3000, 3000),
    "ANY_BASE_IS_FIRM": (MIXED, 3000, 3000),
    "READ_STAYS": (CAS, 1000, 1000),
    "ADOPTION_STAYS": (MIXED, 1000, 1000),
    "WINNER_NOT_CALLED": (CAS, 1000, 1000),
    "OVERTAKEN_WRITE_FAILS": (MIXED, 300, 300),
    "ADOPTED_OVER_LATER": (MIXED, 3000, 3000),
    "SESSION_TRUSTS_HINTS": (LWW, 1000, 1000),
    "BACKGROUND_TAKES_ROOM": (LWW, 300, 300),
    "ADOPTED_AS_NEW": (MIXED, 3000, 3000),
    "HIDDEN_FROM_READS": (MIXED, 1000, 1000),
    "HIDDEN_FROM_SESSIONS": (MIXED, 3000, 3000),
    "HIDDEN_FROM_LISTINGS": (MIXED, 1000, 1000),
    "FALLBACK_AFTER_ACC": (MIXED, 3000, 10000),
    "JOINT_OLD_SET_ONLY": (LWW, 3000, 40000),
    "RETAG_AFTER_EPOCH": (LWW, 3000, 0),
    "RETAG_AFTER_SKEW": (MIXED, 10000, 40000),
    "ANSWER_BEFORE_ADOPTED": (LWW, 3000, 0),
    "BARE_PROMISE_IS_EMPTY": (CAS, 1000, 1000),
    "WAITING_BULK_ACKED": (LWW, 1000, 10000),
    "ACC_IGNORES_PROMISE": (CAS, 100, 100),
    "ACC_KEEPS_PROMISE": (MIXED, 300, 0),
    "NEXT_WITHOUT_STORE": (CAS, 1000, 0),
    "PROMISE_NOT_SYNCED": (MIXED, 100, 0),
    "HORIZON_FORGOTTEN": (CAS, 1000, 0),
    "PROMISE_NEVER_WRITTEN": (CAS, 3000, 0),
    "BLIND_CLEARS_PROMISE": (MIXED, 300, 10000),
    "NO_RING": (CAS, 100, 100),
    "WARM_WITHOUT_RECALL": (CAS, 1000, 1000),
    "RECALL_BEFORE_PROMISES": (CAS, 7000, 0),
    "NOTED_UNCHOSEN": (CAS, 3000, 0),
    "INTENT_IGNORED": (BANK, 300, 300),
    "HOLD_REPLACES": (BANK, 1000, 1000),
    "UNHELD_JUDGED": (BANK, 1000, 1000),
    "CONVOY_SEES_BASE": (BANK, 1000, 1000),
    "ONE_RING_ASKED": (BANK, 1000, 1000),
    "NOTE_FILTER_MISSES_WRITE": (BANK, 1000, 3000),
    "NOTES_UNASKED": (BANK, 1000, 1000),
    "CARRY_ALL_LINES": (BANK, 1000, 1000),
    "CARRY_ANY_INTENT": (BANK, 1000, 1000),
    "ETAG_OF_CARRY": (BANK, 1000, 1000),
    "DECISION_UNREAD": (BANK, 1000, 1000),
    "STRONG_LIST_UNPROVEN": (LWW + ["--listings"], 5000, 5000),
    "STRONG_LIST_SKIPS_DELETES": (LWW + ["--listings"], 10000, 10000),
    "STRONG_LIST_KEEPS_FAILED_ROUND": (LWW + ["--listings"], 5000, 5000),
    "STRONG_LIST_IGNORES_INTENT": (BANK + ["--listings"], 3000, 3000),
    "LIST_OF_ALL_UNPROVEN": (LWW + ["--listings"], 5000, 5000),
    "DEFAULT_LIST_UNPROVEN": (CAS + ["--listings"], 5000, 5000),
    "SESSION_LIST_UNPROVEN": (LWW, 3000, 3000),
    "LISTING_UNRECORDED": (LWW, 3000, 3000),
    "MANY_READ_ONCE": (BANK, 1000, 1000),
    "MANY_IGNORES_CHANGE": (BANK, 1000, 1000),
    "MANY_TRUSTS_CONVOY": (BANK, 3000, 3000),
    "AWAY_STAYS_IN_CAS": (LWW, 30000, 30000),
    "SNAPSHOT_UNPAUSED": (CAS, 3000, 3000),
    "SNAPSHOT_OF_RESUMED": (BANK, 20000, 20000),
    "SNAPSHOT_OF_ONE": (CAS, 1000, 1000),
    "SNAPSHOT_OF_ANY_QUORUM": (CAS, 1000, 1000),
    "SNAPSHOT_OF_OLDEST": (CAS, 1000, 1000),
    "SNAPSHOT_LISTS_NEWEST": (CAS, 1000, 1000),
    "SNAPSHOT_IGNORES_INTENT": (BANK, 1000, 1000),
    "COLLECTED_ONCE": (BANK, 3000, 3000),
    "INTENT_UNSEEN": (BANK, 300, 300),
    "INTENT_LEFT": (BANK, 300, 300),
    "HELD_KEY_UNSAVED": (BANK, 3000, 0),
    "OWN_BALLOT_REPLAYED": (CAS, 1000, 1000),
    "ELSE_SESSION_UNHELD": (LWW, 20000, 20000),
    "HOME_UNHEARD": (LWW, 10000, 10000),
    "HOME_ASSUMED": (LWW, 1000, 10000),
    "HOME_OF_ANY_ZONE": (LWW, 10000, 10000),
    "HOME_TAKES_OVER": (LWW, 10000, 10000),
    "AWAY_FORGOTTEN": (LWW, 10000, 10000),
    "AWAY_IS_FIRM": (LWW, 10000, 10000),
    "HIST_IGNORED": (MIXED, 300, 300),
    "FAILURE_NOT_RECORDED": (CAS, 3000, 3000),
    "BUNDLE_SEES_BASE": (CAS, 300, 300),
    "BUNDLE_BELOW_SESSION": (CAS, 3000, 3000),
    "BUNDLE_OUTLIVES_WRITE": (CAS, 300, 300),
    "BUNDLE_FORGETS_ACC": (CAS, 1000, 1000),
    "BUNDLE_IGNORES_NOTE": (CAS, 3000, 10000),
    "BUNDLE_NOTES_FIRST": (CAS, 10000, 10000),
    "FENCE_NOT_WRITTEN": (CAS, 1000, 1000),
    "NO_ACCEPT_AFTER_KEEP": (CAS, 100, 300),
    "WARM_IN_MIXED": (MIXED, 300, 300),
    "EARLY_IGNORES_RECORD": (MIXED, 1000, 3000),
    "EARLY_BASE_UNCONFIRMED": (MIXED, 1000, 3000),
    "EARLY_NOT_SENT": (MIXED, 1000, 3000),
    "EARLY_SHARES_ROUND": (MIXED, 1000, 3000),
    "WARM_ANSWERS": (CAS, 100, 300),
    "ACC_ACROSS_EPOCHS": (CAS, 1000, 0),
    "SEND_AFTER_DEADLINE": (CAS, 1000, 0),
    "SESSION_SHOWN_UNDONE": (MIXED, 20000, 20000),
    "REBUILD_MISSES_WRITES": (LWW, 15000, 0),
    "MEND_NOT_ASKED": (CAS, 300, 0),
    "FORWARDED_TO_CUT_OFF": (CAS, 3000, 3000),
    "REFUSED_RUNS_LATER": (LWW, 3000, 30000),
    "SPLIT_VOTE_AWAITED": (CAS, 3000, 3000),
    "VOTELESS_IS_AWAITED": (CAS, 1000, 0),
    "VOTES_AT_ONCE": (CAS, 15000, 20000),
    "SETTLE_IGNORES_PROMISE": (CAS, 300, 0),
    "OLD_EPOCH_SERVES": (CAS, 3000, 10000),
    "SETTLE_IGNORES_FLOOR": (MIXED, 15000, 0),
    "WATCH_AFTER_READ": (CRDT, 300, 300),
    "WATCH_MISSES_RECORDS": (CRDT, 300, 300),
    "SLOT_REUSES_VERSION": (CRDT, 1000, 20000),
    "SLOT_SENT_AGAIN": (CRDT, 300, 300),
    "SLOT_NOTE_NOT_SOUGHT": (CRDT, 2000, 2000),
    "MARK_IGNORED": (CRDT, 300, 300),
    "COUNTER_NOT_ERASED": (CRDT, 1000, 1000),
    "LIVE_COUNTER_ERASED": (CRDT, 2000, 2000),
    "ERASURE_BY_CLOCK": (CRDT, 10000, 10000),
    "MARK_OUTLIVES_GENERATION": (CRDT, 2000, 2000),
    "NEVER_DEFERRED": (CRDT, 1000, 1000),
    "DEFERRED_COUNTS_ALWAYS": (CRDT, 1000, 1000),
    "DEFERRED_NOTE_NOT_SOUGHT": (CRDT, 1000, 1000),
    "DEFERRED_NOT_FOLDED": (CRDT, 1000, 1000),
    "DEFERRED_KEY_AGES": (CRDT, 1000, 1000),
    "DEFERRED_NOTE_DROPPED": (CRDT, 1000, 1000),
    "MOVED_NOTE_NOT_SOUGHT": (CRDT, 2000, 2000),
    "MOVE_STOPS_ALL_COUNTERS": (CRDT, 2000, 2000),
    "DEFERRED_NOT_DELETED": (CRDT, 1000, 1000),
    "VOID_NOT_SUBTRACTED": (CRDT, 1000, 1000),
    "VOID_NOT_CORRECTED": (CRDT, 1000, 1000),
    "ANY_CLAIM_MARKS": (CRDT, 1000, 1000),
    "HEAD_SURVIVES_PUT": (CRDT, 100, 100),
    "HEAD_SURVIVES_DELETE": (CRDT, 2000, 0),
    "STALE_HEAD_CACHED": (CRDT, 100, 0),
    "MERGE_READS_ONCE": (CRDT, 3000, 3000),
    "TRIM_TAKES_NEWER": (CRDT, 300, 300),
    "DELETION_SEES_ONE": (CRDT, 3000, 3000),
    "DELETION_LEFT_HALF": (CRDT, 30000, 30000),
    "PREFIX_LEFT_HALF": (CRDT, 3000, 3000),
    "LEFTOVER_STANDS_IN": (CRDT, 1000, 1000),
    "INDEX_MISSES_RACING_WRITE": (LWW, 3000, 0),
    "INDEX_TAKES_OLDER_DELETE": (LWW, 3000, 0),
    "SCAN_DROPS_TOMBSTONES": (CRDT, 3000, 3000),
    "FULL_REFUSES_DELETES": (LWW, 300, 0),
    "FULL_REFUSES_READS": (LWW, 1000, 0),
    "REMOVED_IS_SERVED": (CAS, 3000, 3000),
    "NAME_REUSED_EARLY": (CAS, 1000, 1000),
    "ZONES_NOT_SPREAD": (LWW, 5000, 0),
    "GROWTH_UNFILLED": (["--growth"], 10000, 0),
    "GROWTH_OLD_QUORUM_ONLY": (["--growth"], 10000, 0),
    "LOSS_TAKES_LIVING_NODE": (INCIDENTS, 3000, 3000),
    "OWN_STEP_NOT_KEPT": (INCIDENTS, 3000, 3000),
    "CLOSED_TOO_EARLY": (CLOSINGS, 500, 500),
    "CLOSED_IS_WRITTEN": (CLOSINGS, 500, 500),
    "CLOSED_IS_SEARCHED": (CLOSINGS, 500, 500),
    "UNDONE_DEFERRAL_UNSOUGHT": (CLOSINGS, 500, 500),
    "UNDONE_DEFERRAL_FOLDED": (CLOSINGS, 500, 500),
    "UNDONE_DEFERRAL_UNMARKED": (CLOSINGS, 500, 500),
    "ENTRY_TIME_OF_CLOCK": (LEDGERS, 100, 100),
    "UNCHOSEN_HEAD_FILED": (LEDGERS, 3000, 3000),
    "OWN_ENTRIES_DROPPED": (LEDGERS, 100, 100),
    "FAILED_FILING_COUNTS": (LEDGERS, 1000, 1000),
    "PROOFS_UNASKED": (LEDGERS, 100, 100),
    "PROOFS_ASKED_ONCE": (LEDGERS, 1000, 1000),
    "DROPPED_PROOF_MISSED": (LEDGERS, 1000, 1000),
    "PAGES_OF_ONE_REPLICA": (LEDGERS, 2000, 2000),
    "REMOVAL_OUTLIVES_LEDGER": (LEDGERS, 1000, 1000),
    "HEAL_COPIES_COLLECTED": (LWW, 100000, 0),
    "LAST_MOVES_UP": (LWW, 20000, 20000),
    "TAIL_OF_ANY_QUORUM": (LWW, 30000, 30000),
    "POSITION_IS_TIME": (LWW, 30000, 30000),
    "COPY_UNLISTED": (LWW, 30000, 30000),
    "CHANGE_READ_WEAKLY": (LWW, 3000, 3000),
    "COMPLETE_BY_ONE": (LWW, 5000, 5000),
    "SKIPPING_STOPS": (["--followers"], 3000, 3000),
    "SKIPPED_FORGOTTEN": (["--followers"], 3000, 3000),
    "FILL_UNWITNESSED": (["--followers"], 30000, 30000),
    "OLD_FILL_ENDS_POSITION": (["--followers"], 10000, 10000),
    "LOSS_UNSHARED": (LWW, 3000, 3000),
    "VOID_QUORUM_PASSES": (LWW, 3000, 3000),
    "VOID_BESIDE_SILENT": (LWW, 10000, 10000),
    "LATE_WRITE_ACCEPTED": (CAS, 300, 300),
    "LATE_WRITE_HANDED_ON": (CAS, 1000, 1000),
    "LATE_ADDITION_COUNTS": (CRDT, 1000, 1000),
    "COPY_BY_CLOCK": (CRDT, 500, 500),
    "COPY_OUTLIVES_POST": (CRDT, 500, 500),
    "EDIT_RESTORES": (CRDT, 500, 500),
    "UNSEEN_DOT_STAYS": (CRDT, 1000, 1000),
    "SLOTS_NOT_RAISED": (CRDT, 1000, 1000),
    "UNKNOWN_LIST_SKIPPED": (LWW, 3000, 3000),
    "SESSION_IGNORES_INTENT": (SHOPS, 1000, 1000),
    "SESSION_STAYS_STUCK": (MIXED, 3000, 3000),
    "INDEX_HIDES_HELD": (SHOPS, 50, 50),
    "CONVOY_OF_ANY_NAMESPACES": (SHOPS, 600, 600),
    "RING_OUTRUNS_INTENT": (SHOPS, 100, 100),
    "FLOOR_OUTRUNS_INTENT": (SHOPS, 100, 100),
    "INTENT_KEEPS_ALL_KINDS": (REPEATS, 100, 100),
    "BATCH_COLLECTED_EARLY": (REPEATS, 100, 100),
    "EXPIRED_CLAIM_IGNORED": (REPEATS, 100, 100),
    "REMOVAL_OUTRUNS_INTENT": (["--kind", "everything"], 500, 500),
    "SNAPSHOT_OF_ANY_GROWTH": (SHOPS, 300, 300),
}

# Clients cannot see these, or hardly ever: a version from the future only makes writers wait, the
# refusal of a kind protects what does not exist yet, only the receipt itself tells what a receipt
# claims, a promise that is broken once in a while needs two proposers who notice, and an operation
# that is noted too early one who sends it again; an epoch that is not kept to needs a move and a
# crash at the same moment; what nodes do among themselves they may do at any time.
HIDDEN_FROM_CLIENTS = {
    "BEHIND_IS_NEAR",
    "HELD_KEY_UNSAVED",
    "GROWTH_UNFILLED",
    "GROWTH_OLD_QUORUM_ONLY",
    "ANSWER_BEFORE_ADOPTED",
    "RETAG_AFTER_EPOCH",
    "NO_SKEW_GUARD",
    "NO_KIND_MASK",
    "NON_DURABLE_COUNTS",
    "RECEIPT_OVERCLAIMS",
    "ACC_KEEPS_PROMISE",
    "RECALL_BEFORE_PROMISES",
    "NOTED_UNCHOSEN",
    "NEXT_WITHOUT_STORE",
    "PROMISE_NOT_SYNCED",
    "HORIZON_FORGOTTEN",
    "PROMISE_NEVER_WRITTEN",
    "ACC_ACROSS_EPOCHS",
    "SEND_AFTER_DEADLINE",
    "INDEX_MISSES_RACING_WRITE",
    "INDEX_TAKES_OLDER_DELETE",
    "EXCHANGE_ONCE",
    "TREE_MISSES_DELETE",
    "TREE_MISSES_OVERWRITE",
    "TREES_WITHOUT_JOURNAL",
    "REBUILD_MISSES_WRITES",
    "MEND_NOT_ASKED",
    "VOTELESS_IS_AWAITED",
    "SETTLE_IGNORES_PROMISE",
    "HINT_DROPPED_EARLY",
    "HINT_RETAGGED",
    "FLOOR_NOT_ON_ALL",
    "SEAL_WITHOUT_EQUAL",
    "DROP_UNSEALED",
    "HEAL_COPIES_COLLECTED",
    "ABSENT_IS_FLOOR",
    "GATE_STOPS_COPIES",
    "SETTLE_IGNORES_FLOOR",
    "ZONES_NOT_SPREAD",
    "FULL_REFUSES_DELETES",
    "FULL_REFUSES_READS",
    "RELEASED_UNCHOSEN",
    "HEAD_SURVIVES_DELETE",
    "STALE_HEAD_CACHED",
}

# What proxies find by themselves when they check their own answers, and nobody else judges.
AUDITED = {"READ_QUORUM_MINUS_ONE": LWW, "NO_WRITE_BACK": LWW,
           "VOTES_AT_ONCE": CAS,
           "BOUND_NOT_PROVEN": LWW, "SESSION_NOT_ESCALATED": LWW}
SPECIAL |= {f"audit-{name}": (kind, 30000, 0) for name, kind in AUDITED.items()}
HIDDEN_FROM_CLIENTS |= {f"audit-{name}" for name in AUDITED}


def read_planters():
    """Returns {rule: the names under which ctest runs the programs that switch it off}."""
    found = collections.defaultdict(list)
    for path in sorted([*TESTS.glob("unit/**/test_*.c"), *TESTS.glob("conformance/test_*.c"),
                        TESTS / "sim/test_schedules.c"]):
        name = ".".join([*path.parent.relative_to(TESTS).parts, path.stem.removeprefix("test_")])
        code = re.sub(r"/\*.*?\*/", "", path.read_text(encoding="utf-8"), flags=re.DOTALL)
        for rule in set(re.findall(r"\bQUO_MUTANT_(\w+)", code)):
            found[rule].append(name)
    return found


def left_to_tests(rules, stored, planters):
    """Returns {rule: its tests} for the rules that the simulator need not notice."""
    return {rule: planters[rule] for rule in rules
            if rule in planters and rule not in stored and rule not in SPECIAL}


def run(program, arguments, budget):
    """Returns (the seed that failed, what was found), the seed being None when nothing was."""
    command = [program, "--seeds", str(budget)] + arguments
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    if done.returncode not in VIOLATION:
        return None, ""
    found = [line for line in done.stdout.splitlines() if "violation:" in line]
    seed, what = found[-1].split(": ", 1)
    return seed.split()[-1], what


def find(program, arguments, budget, known):
    """Returns (the seed that shows it or None, what was found). The known seed comes first."""
    if known is not None:
        first, _, schedule = known.partition("/")
        # A world that has shown the rule once is far more likely to show it than any other.
        for start, count in (schedule or "0", 1), ("1", min(int(first), budget // 4)):
            seed, found = run(program, arguments + ["--seed", first, "--schedule", start], count)
            if seed is not None:
                return seed, found
    return run(program, arguments, budget)


def judge(program, name, arguments, budgets, known):
    """Returns the two seeds, of which the second is None if clients cannot see it. Returns None if
    something did not show it."""
    everyone, found = find(program, arguments, budgets[0], known[0])
    clients = NONE
    if name not in HIDDEN_FROM_CLIENTS:
        clients, _ = find(program, arguments + ["--clients-only"], budgets[1], known[1])
    texts = ["not shown" if seed is None else seed for seed in (everyone, clients)]
    print(f"{name:28} {texts[0]:>13} {texts[1]:>13}  {found}", flush=True)
    if None in (everyone, clients):
        return None
    return everyone, None if clients == NONE else clients


def read_seeds():
    """Returns {name: (seed, seed for clients only or None)}."""
    known = {}
    for line in SEEDS.read_text(encoding="utf-8").splitlines():
        if line and not line.startswith("#"):
            name, *seeds = line.split()
            known[name] = tuple(None if seed == NONE else seed for seed in seeds)
    return known


def write_seeds(found):
    """A rule that no seed has ever shown gets no line."""
    comments = [line for line in SEEDS.read_text(encoding="utf-8").splitlines()
                if line.startswith("#")]
    lines = [f"{name} {seeds[0]} {seeds[1] or NONE}" for name, seeds in sorted(found.items())
             if seeds is not None]
    SEEDS.write_text("\n".join(comments + lines) + "\n", encoding="utf-8")


def main():
    search, renew = "--search" in sys.argv, "--renew" in sys.argv
    program, *extra = [argument for argument in sys.argv[1:] if argument not in OPTIONS]
    listed = subprocess.run([program, "--list-mutants"], capture_output=True, text=True, check=True)
    names = [line.split()[0] for line in listed.stdout.splitlines()]
    stored = read_seeds()
    tested = left_to_tests(names, stored, read_planters())
    if "--tests" in sys.argv:
        tests = sorted({test for its in tested.values() for test in its})
        print(f"^({'|'.join(map(re.escape, tests))})$")
        return 0
    cases = {name: ["--mutant", name] for name in names if name not in tested}
    cases |= {f"unsafe-{lie}": ["--unsafe", lie] for lie in ("disk", "amnesia")}
    cases |= {f"audit-{name}": ["--mutant", name, "--audit-only"] for name in AUDITED}
    known = {} if search else stored

    def try_case(name):
        special, *budgets = SPECIAL.get(name, (LWW, BUDGET, BUDGET_CLIENTS))
        return judge(program, name, cases[name] + special + extra, budgets,
                     known.get(name, (None, None)))

    print(f"{'rule switched off':28} {'seed':>13} {'for clients':>13}")
    with concurrent.futures.ThreadPoolExecutor(os.cpu_count()) as pool:
        found = dict(zip(cases, pool.map(try_case, cases)))
    for name, its in tested.items():
        print(f"{name:56}  left to {', '.join(its)}")
    hidden = [name for name, seeds in found.items() if seeds is None]
    if search or renew:
        write_seeds({name: seeds or stored.get(name) for name, seeds in found.items()})
    elif stale := [name for name, seeds in found.items() if seeds and seeds != stored.get(name)]:
        print("it had to search for:", ", ".join(stale), "\nTo store the seeds that it found:",
              pathlib.Path(__file__).resolve(), "--renew", program, *extra)
    if hidden:
        print("no seed shows:", ", ".join(hidden), file=sys.stderr)
    return 1 if hidden else 0


if __name__ == "__main__":
    sys.exit(main())
