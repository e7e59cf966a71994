"""quorate mirror: keeps a second cluster seconds behind the first, by one increment after another.

    to-ID      an empty file that names the cluster which holds the copy
    applied/   the backup that the copy was last equal to
    next/      the one that is being made or applied
    finished   an empty file, once the copy has taken over

A backup is on disk before any of it is applied, and applying it twice does no harm. So whatever
fails, the copy can be brought to one moment of the source without the source's help.
"""
import argparse
import fcntl
import json
import math
import os
import pathlib
import shutil
import sys
import time
from typing import Any, Dict, Iterator

from archive import MANIFEST, Archive, Damaged, sync_folder
from backup import add_choice, back_up, choose, connect, describe, list_namespaces, tell
from client import Client, Failure, Misuse
from connections import Connections
from contents import Contents
from increments import ChainBroken
from index import Index, deletion, subjects_of, temporary_database
from present import Present
from progress import Progress
from records import now, parse_moment
from restore import NotEmpty, find_namespaces, find_present, read_existing, read_missing
from sending import Sender

TARGET = "to-" + 16 * "[0-9a-f]"
OVERWRITE = ("add --overwrite, which makes a full copy, and deletes in the second cluster whatever "
             "the first one lacks.")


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
                    "--finish is done, 1 if it cannot continue.")
    parser.add_argument("directory", metavar="DIRECTORY",
                        help="for its state; it needs room for a full backup")
    parser.add_argument("--to", action="append", required=True, metavar="URL",
                        help="a proxy of the second cluster; may be repeated")
    parser.add_argument("--to-header", action="append", metavar="LINE",
                        help="--header for the second cluster")
    for name in ("cacert", "cert", "key"):
        parser.add_argument(f"--to-{name}", metavar="FILE", help=f"--{name} for the second cluster")
    add_choice(parser)
    parser.add_argument("--every", type=read_seconds, default=5.0, metavar="SECONDS",
                        help="how often to copy the changes (default: 5)")
    parser.add_argument("--overwrite", action="store_true",
                        help="where a full copy is needed, replace the second cluster's data")
    choice = parser.add_mutually_exclusive_group()
    choice.add_argument("--once", action="store_true", help="copy what has changed, and exit")
    choice.add_argument("--finish", action="store_true",
                        help="complete the last round without the first cluster, and end the "
                             "mirror for good")
    parser.set_defaults(run=run_mirror, outlasts_proxies=True)


class Mirror:
    def __init__(self, source: Client, args: argparse.Namespace) -> None:
        # An empty URL would mean the default one.
        if not all(url.strip(", \t\n") for url in args.to):
            raise Misuse("--to is empty; it should be the URL of a proxy of the second cluster")
        self.source, self.args, self.folder = source, args, pathlib.Path(args.directory)
        self.applied, self.next = self.folder / "applied", self.folder / "next"
        self._to = argparse.Namespace(url=args.to, header=args.to_header, cacert=args.to_cacert,
                                      cert=args.to_cert, key=args.to_key, timeout=args.timeout,
                                      outlasts_proxies=True)
        # The environment holds the source's token, which the second cluster must not see.
        self._target = Client.of(self._to, environment={})

    def lock(self) -> None:
        """The lock lasts as long as the process."""
        try:
            if not self.args.finish:
                self.folder.mkdir(exist_ok=True)
            fcntl.flock(os.open(self.folder, os.O_RDONLY), fcntl.LOCK_EX | fcntl.LOCK_NB)
            names = os.listdir(self.folder)
        except BlockingIOError:
            raise Failure(f"another mirror is running in {self.folder}; stop it first") from None
        except OSError as error:
            raise Misuse(f"the mirror cannot use {self.folder}: {error.strerror}") from None
        if names and not any(self.folder.glob(TARGET)):
            raise Misuse(f"{self.folder} is neither empty nor the directory of a mirror")
        if "finished" in names and not self.args.finish:
            raise Misuse(f"the mirror in {self.folder} is finished, so its copy may be in use\n"
                         "  What to do: begin a new mirror in another directory.")

    def write_marker(self, name: str) -> None:
        (self.folder / name).touch()
        sync_folder(self.folder)

    def run_round(self) -> Iterator[str]:
        """Completes an interrupted round, and does a new one. Yields what each has written."""
        with connect(self._target, self._to) as target:
            cluster = list_namespaces(target)["cluster"]
            for marker in self.folder.glob(TARGET):
                if marker.name != f"to-{cluster}":
                    raise Misuse(f"the mirror in {self.folder} writes to the cluster "
                                 f"{marker.name[3:]}, but --to names {cluster}")
            if (self.next / MANIFEST).exists():
                yield self.apply(target)
            if not self.args.finish:
                self.fetch(target, cluster)
                yield self.apply(target)

    def fetch(self, target: Connections, cluster: str) -> None:
        with connect(self.source, self.args) as source:
            listed = list_namespaces(source)
        if listed["cluster"] == cluster:
            raise Misuse(f"--url and --to both name the cluster {cluster}")
        namespaces = choose(listed["namespaces"], self.args.namespace, "the cluster")
        find_namespaces(target, [{**describe(one), "largest_value": 0} for one in namespaces])
        self.write_marker(f"to-{cluster}")
        if self.next.exists():
            shutil.rmtree(self.next)
        backup = {"directory": self.next, "no_snapshot": False, "chain": True,
                  "since": self.applied if self.applied.exists() else None}
        try:
            back_up(self.source, argparse.Namespace(**{**vars(self.args), **backup}),
                    may_start_over=self.args.overwrite)
        except ChainBroken as broken:
            raise ChainBroken(f"{broken}\n  What to do: if the first cluster has lost data, switch "
                              f"over with --finish. If it has not, {OVERWRITE}") from None
        sync_folder(self.folder)

    def apply(self, target: Connections) -> str:
        archive = Archive(str(self.next))
        there = find_namespaces(target, archive.namespaces)
        archive.check(archive.namespaces)
        with Progress() as progress, temporary_database() as database:
            found = {entry["name"]: find_present(
                target, Contents([(archive, entry)], b"", database), there[entry["name"]],
                None if self.args.overwrite else f"empty it, or {OVERWRITE}")
                for entry in archive.namespaces if "changes" not in entry}
            for entry in archive.namespaces:
                namespace, present = there[entry["name"]], found.get(entry["name"], Present())
                sender = Sender(target, namespace, progress, entry["file"], restores=True)
                sender.sends_expired = True
                progress.begin(entry["name"], entry["lines"] - present.count)
                sender.send(read_missing(archive.lines(entry), entry, present, progress))
                if self.args.overwrite and entry["name"] in found:
                    surplus = find_surplus(target, namespace, archive.lines(entry), Index(database))
                    sender.send(read_missing(surplus, entry, Present(), progress))
        if self.applied.exists():
            shutil.rmtree(self.applied)
        self.next.rename(self.applied)
        sync_folder(self.folder)
        return tell(archive.namespaces)

    def describe_lag(self) -> str:
        if not (self.applied / MANIFEST).exists():
            return "there is no complete copy"
        taken = Archive(str(self.applied)).manifest["contains_writes_before"]
        lag = now() - parse_moment(taken)
        return f"the copy has all writes before {taken}, and is {lag.total_seconds():.1f} s behind"


def find_surplus(target: Connections, namespace: Dict[str, Any], lines: Iterator[bytes],
                 kept: Index) -> Iterator[bytes]:
    """Yields a deletion for everything that the namespace has beyond these lines."""
    kept.add_subjects_of(lines)
    for line in read_existing(target, namespace, b"", may_be_unstable=True):
        yield from (deletion(namespace["name"], subject)
                    for subject in subjects_of(json.loads(line)) if subject not in kept)


def run_mirror(client: Client, args: argparse.Namespace) -> int:
    mirror = Mirror(client, args)
    mirror.lock()
    while True:
        began = time.monotonic()
        try:
            for written in mirror.run_round():
                print(f"{written}; {mirror.describe_lag()}", flush=True)
        except (ChainBroken, Damaged, Misuse, NotEmpty):
            raise
        except Failure as failure:
            if args.once or args.finish or not mirror.applied.exists():
                raise
            print(f"quorate: {mirror.describe_lag()}; trying again: {failure}", file=sys.stderr)
        if args.once or args.finish:
            break
        time.sleep(max(0.0, began + args.every - time.monotonic()))
    if args.finish:
        if not mirror.applied.exists():
            raise Failure(f"the mirror in {args.directory} has never completed a copy")
        mirror.write_marker("finished")
        print(f"The mirror is finished: {mirror.describe_lag()}. It is a point-in-time copy.")
    return 0
