"""quorate restore: writes a backup into a cluster."""
import argparse
import json
import os
import sqlite3
import sys
from itertools import chain, takewhile
from typing import Any, Dict, Iterator, List, Optional, Tuple

from cluster.client import Client, Failure, Misuse
from cluster.connections import Connections, connect
from cluster.namespaces import add_choice, find_cluster, list_namespaces
from cluster.wire import moment, now
from copies.archive import Archive, Chain
from copies.choosing import Choice, add_before, open_backups, tell_origin
from copies.contents import Contents
from copies.fence import own_fence
from copies.fitting import check_fit, check_quota, stored_size
from copies.index import Subject, subjects_of, temporary_database
from copies.journal import Journal
from copies.lease import Lease
from copies.present import Present, find_other_collection, find_other_keys, read_missing
from copies.records import Reader
from copies.sending import CONDITIONAL, Sender
from copies.settings import prepare_namespaces, restore_settings, tell_settings
from copies.taking import tell
from copies.tokens import SavedTokens
from copies.verdict import Evidence, Finding, conclude, judge_entries
from tables.lines import Item, is_over, read_lines
from terminal.progress import Progress, amount, quantity, warn
from terminal.streams import interruptible

MERGE = ("restore into an empty namespace, or add --merge: the backup's keys are then overwritten, "
         "and all others stay. --only-missing leaves existing keys alone.")
# With --merge, the comparison stops after this many keys for each line of the backup, because
# reading more would cost more than it can save.
READ_MAX = 2
CHANGED = ("clients have changed it since this backup was restored, so nothing was written. "
           "--only-missing would bring back what they have deleted, and --merge would also "
           "overwrite what they have written")
Plan = List[Tuple[Dict[str, Any], Contents, Present]]


class NotEmpty(Failure):
    """A namespace has data that is not in the backup."""


def register(subparsers) -> None:
    parser = subparsers.add_parser(
        "restore", help="restore a backup",
        description="Restores a backup into a cluster of any size that has the backup's "
                    "namespaces. Run it again if it was interrupted. Exit status: 0 if everything "
                    "is restored, 3 if the backup is incomplete, another one was passed over, or "
                    "clients have changed what an earlier run restored, else 1.")
    parser.add_argument("directory", metavar="DIRECTORY",
                        help="a backup, or the directory of --keep for each namespace's newest "
                             "whole one; an increment is restored with the backups that it needs. "
                             "REMOTE:PATH reads from a destination")
    choice = parser.add_mutually_exclusive_group()
    choice.add_argument("--merge", action="store_true",
                        help="restore over other data: the backup's keys are overwritten, all "
                             "others stay")
    choice.add_argument("--only-missing", action="store_true",
                        help="restore only what the cluster lacks, and overwrite nothing, except "
                             "keys that are created meanwhile in kinds lww and crdt")
    add_choice(parser)
    add_before(parser)
    parser.add_argument("--prefix", action="append", metavar="TEXT",
                        help="only keys, timelines, sets and counters that begin with this; may "
                             "be repeated")
    parser.add_argument("--into", metavar="NAMESPACE", help="restore into another namespace")
    parser.add_argument("--settings", action="store_true",
                        help="add the namespaces that the cluster lacks, and give all the settings "
                             "of their originals; needs the right operate")
    parser.add_argument("--tokens", action="store_true",
                        help="add the tokens that were valid when the backup was made; needs the "
                             "right grant, and all of theirs")
    parser.set_defaults(run=run_restore, outlasts_proxies=True)


def find_present(connections: Connections, contents: Contents, namespace: Dict[str, Any],
                 remedy: Optional[str]) -> Present:
    """Returns the lines that the namespace already has. If it has other data, this raises Failure
    with the `remedy`. Without a remedy, other data is allowed."""
    name, entry = namespace["name"], contents.entry

    def kept() -> Iterator[Item]:
        with Progress() as progress:
            progress.begin(f"{name} is not empty; reading the backup", entry["lines"])
            for item in read_lines(contents.lines(), entry["file"]):
                progress.add(item.size)
                yield item

    reader, present = Reader(connections, namespace, prefix=contents.prefix), Present()
    with Progress() as progress:
        def reach(share: float) -> None:
            if reader.counts["keys"] > 0:
                progress.reach(share)
        progress.begin(f"{name}, comparing")
        there = takewhile(lambda _: remedy or reader.counts["keys"] <= READ_MAX * entry["lines"],
                          reader.keys(reach))
        other = next((key for key in find_other_keys(there, kept, present) if remedy), None)
    if remedy and not other:
        other = find_other_collection(map(json.loads, reader.collections()), kept())
    if other:
        raise NotEmpty(f"the namespace {name} is not empty: {Subject(*other)} is not as in the "
                       f"backup\n  What to do: {remedy}")
    return present


def read_existing(connections: Connections, namespace: Dict[str, Any], prefix: bytes) \
        -> Iterator[bytes]:
    """Yields the namespace's lines. Keys that may be on too few replicas are left out if the
    namespace supports conditions, so that they are sent with If-None-Match."""
    reader = Reader(connections, namespace, prefix=prefix)
    with Progress() as progress:
        progress.begin(f"{namespace['name']}, comparing")
        for piece in reader.pieces(progress.reach):
            if piece.is_stable or namespace["kind"] not in CONDITIONAL:
                yield from piece.data.splitlines()


def plan_restore(connections: Connections, there: List[Dict[str, Any]], chains: List[Chain],
                 args: argparse.Namespace, database: sqlite3.Connection) -> Plan:
    """Checks all that can be checked without writing. Returns what goes into which namespace."""
    given = sorted(set(map(os.fsencode, args.prefix or [""])))
    prefixes = [one for place, one in enumerate(given) if not one.startswith(tuple(given[:place]))]
    parts = [[Contents(files, prefix, database) for prefix in prefixes] for files in chains]
    namespaces = check_fit(connections.clients[0], there, [
        {**some[0].entry, "name": args.into or some[0].entry["name"]} for some in parts])
    for place, prefix in enumerate(prefixes):
        for some in parts:
            some[place].count()
        if prefix and not any(some[place].entry["lines"] for some in parts):
            raise Failure(f"nothing in {args.directory} begins with {os.fsdecode(prefix)!r}\n  "
                          "What to do: give the prefix without its namespace, or restore an older "
                          "backup.")
    plan = []
    for namespace, some in zip(namespaces, parts):
        for contents in some:
            if args.only_missing:
                contents.leave_out(read_existing(connections, namespace, contents.prefix))
                contents.count()
            plan.append((namespace, contents, Present() if args.only_missing else find_present(
                connections, contents, namespace, None if args.merge else MERGE)))
        if namespace.get("bytes_max") and any(
                present.count < contents.entry["lines"] for _, contents, present in
                plan[-len(some):]):
            at = moment(now())
            items = (json.loads(line) for contents in some for line in contents.lines())
            check_quota(connections.clients[0], namespace, sum(
                stored_size(item, namespace["kind"]) * len(item.get("elements", [""]))
                for item in items if not is_over(item, at)))
    return plan


def leave_out_all(connections: Connections, plan: Plan) -> None:
    """This is for a backup that has been restored before. Whatever is missing now was deleted, so
    nothing may be written, unless the namespaces have been emptied altogether."""
    is_empty, at, deleted = True, moment(now()), ""
    for namespace, contents, _ in plan:
        there = (line for piece in Reader(connections, namespace, prefix=contents.prefix).pieces(
            lambda _: None) for line in piece.data.splitlines())
        if first := next(there, None):
            is_empty = False
            contents.leave_out(chain([first], there))
        deleted = deleted or next((f"{namespace['name']} lacks {subjects_of(item)[0]}"
                                   for item in map(json.loads, contents.lines())
                                   if not is_over(item, at)), "")
    if is_empty:
        return
    if deleted:
        raise NotEmpty(f"this backup has been restored before, and {deleted}, which a client may "
                       "have deleted since\n  What to do: to bring back all that is missing, add "
                       "--only-missing.")
    for _, _, present in plan:
        present.is_all = True


def find_proxy(connections: Connections) -> Client:
    """Returns a client for a proxy that answers."""
    def ask(client: Client) -> Client:
        client.get("/v1/namespaces")
        return client.again()
    return connections.call(ask)


def is_plain(args: argparse.Namespace) -> bool:
    return not (args.merge or args.only_missing)


def run_restore(client: Client, args: argparse.Namespace) -> int:
    if "" in (args.prefix or []):
        raise Misuse("--prefix is empty; to restore everything, leave it out")
    if args.into == "":
        raise Misuse("--into is empty; it should be the name of a namespace")
    with interruptible():
        own = find_cluster(client, args)
        # The hourly job may have sent half of an interrupted restore to the same destination.
        with open_backups(args, True, own, lambda cluster: is_plain(args) and cluster != own and
                          Journal(own).has("begun", cluster, args.into)) as choice:
            tell_origin(choice.chains, own)
            with connect(client, args) as connections:
                listed = list_namespaces(connections)
                with Lease(connections, listed["namespaces"]) as lease:
                    return Restore(connections, args, choice, lease,
                                   Journal(listed.get("cluster", ""))).run()


class Restore:
    """One run, from the settings through the data to the tokens. The journal gets a note when it
    has begun to write, and another when all the data is in."""

    def __init__(self, connections: Connections, args: argparse.Namespace, choice: Choice,
                 lease: Lease, journal: Journal) -> None:
        self._connections, self._args = connections, args
        self._choice, self._lease, self._journal = choice, lease, journal
        self._entries = [files[-1][1] for files in choice.chains]
        if args.into and len(self._entries) != 1:
            raise Misuse("--into restores one namespace of the backup; name it with --namespace")
        self._sources: Dict[Archive, List[str]] = {}
        for archive, entry in (files[-1] for files in choice.chains):
            self._sources.setdefault(archive, []).append(entry["name"])
        self._tokens = SavedTokens(self._sources)
        self._targets = [{**entry, "name": args.into or entry["name"],
                          "largest_value": max(one["largest_value"] for _, one in files)}
                         for entry, files in zip(self._entries, choice.chains)]
        self._job = (sorted((one.manifest["id"], names) for one, names in self._sources.items()),
                     args.into, sorted(set(args.prefix or [])))
        # Each namespace has its own note, because the next run may choose other ones.
        self._parts = {args.into or name: (one.manifest["id"], name, *self._job[1:])
                       for one, names in self._sources.items() for name in names}

    def run(self) -> int:
        args, (chains, damaged, passed_over) = self._args, self._choice
        if args.tokens:
            self._tokens.check(find_proxy(self._connections))
        if args.settings:
            prepare_namespaces(find_proxy(self._connections), self._targets)
        listed = list_namespaces(self._connections)
        known_tokens = self._find_added_tokens()
        evidence = self._restore_data(listed, known_tokens)
        client = find_proxy(self._connections)
        there = restore_settings(client, self._targets) if args.settings else \
            {one["name"]: one for one in listed["namespaces"]}
        for target in self._targets if not args.prefix else []:
            tell_settings(client, there[target["name"]], target)
        # The tokens come last, so that no application sees half of the data.
        if args.tokens:
            self._lease.extend()
            self._tokens.restore(client)
            # These tokens must not make the next run take the other namespaces for restored.
            if args.namespace and not args.prefix and not self._tokens.are_all_among(known_tokens):
                self._journal.note("added for a part", self._find_added_tokens())
        elif not (args.prefix or args.namespace):
            self._tokens.tell_missing(client)
        # Once a recovery is complete, a later restore may well mean this cluster's own backups.
        for archive in self._sources if args.into or not (args.prefix or args.namespace) else []:
            self._journal.forget("begun", archive.origin, args.into)
        if len({files[-1][0] for files in chains if files[-1][1]["kind"] == "cas"}) > 1:
            evidence["the copy"] = (
                Finding.NOT_CHECKED, "its namespaces of kind cas are of several moments, so it may "
                "have half of an atomic batch between them")
        return conclude([], {**judge_entries(self._entries), **passed_over, **evidence,
                             **dict.fromkeys(damaged, (Finding.INCOMPLETE, "it is damaged, so an "
                                                       "earlier backup was restored"))})

    def _find_added_tokens(self) -> List[str]:
        """They show even to another machine that clients were let in, unless they are the cluster's
        own, or were there before an interrupted run began."""
        if not self._args.tokens or any(one.origin == self._journal.cluster
                                        for one in self._sources):
            return []
        return self._tokens.find_known(find_proxy(self._connections))

    def _restore_data(self, listed: Dict[str, Any], tokens: List[str]) -> Evidence:
        ended = {name for name, part in self._parts.items() if self._journal.has("ended", part)}
        is_shown_by_tokens = bool(tokens) and not (
            self._journal.has("writing", self._job, tokens) or
            self._journal.has("added for a part", tokens))
        restored = set(self._parts) if is_shown_by_tokens else ended
        in_use = restored if is_plain(self._args) else set()
        with temporary_database() as database:
            try:
                plan = plan_restore(self._connections, listed["namespaces"], self._choice.chains,
                                    self._args, database)
                used = [one for one in plan if one[0]["name"] in in_use]
                leave_out_all(self._connections, used)
            except NotEmpty as found:
                # A few known tokens may have been added by hand, and prove too little to let the
                # other clients in.
                is_complete = ended == set(self._parts) or \
                    is_shown_by_tokens and self._tokens.are_all_among(tokens)
                if not (in_use and is_complete and self._args.tokens):
                    raise
                warn(str(found).partition("\n")[0])
                return {"the data": (Finding.NOT_CHECKED, CHANGED)}
            for archive in self._sources if is_plain(self._args) else []:
                self._journal.note("begun", archive.origin, self._args.into)
            # If emptied namespaces are filled again, what they lack meanwhile was not deleted.
            if used and not any(present.is_all for _, _, present in used):
                for name in in_use:
                    self._journal.forget("ended", self._parts[name])
                self._journal.note("writing", self._job, tokens)
            self._send(listed, plan)
        self._lease.extend()
        for part in self._parts.values():
            self._journal.note("ended", part)
        self._journal.forget("writing", self._job, tokens)
        return {}

    def _send(self, listed: Dict[str, Any], plan: Plan) -> None:
        # By then, the name that was given may stand for a later backup.
        again = "Restore again from " + ", and from ".join(
            str(archive.folder) + "".join(
                f" --namespace {name}" for name in names if len(self._sources) > 1)
            for archive, names in self._sources.items()) + ": it continues where it stopped."
        expired = 0
        with Progress() as progress:
            try:
                for namespace, contents, present in plan:
                    entry = contents.entry
                    progress.begin(namespace["name"], entry["lines"] - present.count)
                    if present.is_all:
                        continue
                    with own_fence(self._connections, listed, namespace["name"],
                                   self._lease) as fence:
                        sender = Sender(self._connections, namespace, progress, entry["file"],
                                        fence, restores=True, only_missing=self._args.only_missing)
                        sender.send(read_missing(contents.lines(), entry, present, progress))
                    entry["keys"] -= sender.existing
                    expired += sender.expired
            except Failure as failure:
                raise Failure(f"{failure}\n  {again}") from None
            except KeyboardInterrupt:
                print(f"\nquorate: {again}", file=sys.stderr)
                raise
        print(f"restored {tell([contents.entry for _, contents, _ in plan])}: "
              f"{amount(progress.size)} as JSON lines, in {progress.seconds():.1f} s")
        if moments := [archive.manifest["contains_writes_before"] for archive in self._sources]:
            print(f"They are as they were at or after {min(moments)}.")
        if count := sum(present.count for _, _, present in plan):
            print(f"{quantity(count, 'keys')} {'was' if count == 1 else 'were'} there already.")
        if expired:
            print(f"Left out, because they have expired since: {quantity(expired, 'values')}.")
