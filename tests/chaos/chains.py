"""chains.py FOLDER URL...: makes one increment after another, and compares each chain with a full
read of its snapshot. When its input ends, it restores the last one, and compares that too.

It prints a line when the chain has begun, one for each problem, and a summary.
"""
import argparse
import collections
import contextlib
import itertools
import json
import pathlib
import select
import subprocess
import sys
from typing import Any, Iterable, Iterator

DEPLOY = pathlib.Path(__file__).resolve().parents[2] / "deploy"
sys.path.insert(0, str(DEPLOY / "command"))
from quorate_command.cluster.namespaces import list_namespaces  # noqa: E402
from quorate_command.commands import backup  # noqa: E402
from quorate_command.copies.backup import taking  # noqa: E402
from quorate_command.copies.directory.archive import Archive  # noqa: E402
from quorate_command.cluster.client import Client, Failure  # noqa: E402
from quorate_command.cluster.connections import connect  # noqa: E402
from quorate_command.copies.backup.contents import Contents  # noqa: E402
from quorate_command.copies.backup.records import Reader  # noqa: E402
from quorate_command.copies.directory.index import content, subjects_of, temporary_database

PAUSE_SECONDS = 1
State = dict[Any, Any]


def state_of(lines: Iterable[bytes]) -> State:
    return {subject: (content(item), item.get("expires"))
            for item in map(json.loads, lines) for subject in subjects_of(item)}


def read_all(connections: Any, snapshot: str | None = None) -> dict[str, State]:
    def lines(reader: Any) -> Iterator[bytes]:
        for piece in reader.keys(lambda _: None):
            yield from piece.data.splitlines()
        yield from reader.collections()
    return {one["name"]: state_of(lines(Reader(connections, one, snapshot)))
            for one in list_namespaces(connections)["namespaces"]}


class Chain:
    def __init__(self, folder: str, urls: list[str]) -> None:
        self.folder, self.urls = pathlib.Path(folder), urls
        self.args = argparse.Namespace(url=urls, namespace=None, no_snapshot=False, chain=True,
                                       since=None, skip_unavailable=False, workers=None)
        self.client = Client(urls[0], timeout=4)
        self.expected: dict[str, State] = {}
        self.counts: collections.Counter[str] = collections.Counter()
        self.one_moment = taking.one_moment
        setattr(taking, "one_moment", self.read_snapshot_too)

    @contextlib.contextmanager
    def read_snapshot_too(self, connections: Any, *more: Any) -> Iterator[Any]:
        with self.one_moment(connections, *more) as snapshot:
            yield snapshot
            self.expected = read_all(connections, snapshot["id"])

    def compare(self, what: str, name: str, found: State) -> None:
        expected = self.expected[name]
        wrong = [(subject, found.get(subject), expected.get(subject))
                 for subject in {*found, *expected} if found.get(subject) != expected.get(subject)]
        self.counts[f"compared, {what}"] += len(expected)
        if wrong:
            print(f"{self.args.since}, {what}, differs from the snapshot of {name} in "
                  f"{len(wrong)} places, such as {wrong[:5]}")

    def extend(self, number: int) -> None:
        self.args.directory = str(self.folder / f"backup-{number}")
        backup.back_up(connect(self.client, self.args), self.args,
                       self.args.since and Archive(self.args.since))
        self.args.since = self.args.directory
        archive = Archive(self.args.directory)
        with temporary_database() as database:
            for entry, files in zip(archive.namespaces, archive.chains(archive.namespaces)):
                self.counts["increments" if "changes" in entry else "full copies"] += 1
                self.compare("merged", entry["name"],
                             state_of(Contents(files, b"", database).lines()))

    def restore(self) -> None:
        """Restores each namespace into a new one."""
        for entry in Archive(self.args.since).namespaces:
            name = entry["name"]
            for words in (["namespace", "add", f"{name}-copy", "--kind", entry["kind"]],
                          ["restore", self.args.since, "--namespace", name, f"--into={name}-copy"]):
                subprocess.run([DEPLOY / "quorate", "--url", self.urls[0], *words], check=True,
                               stdout=subprocess.DEVNULL)
        with connect(self.client, self.args) as connections:
            restored = read_all(connections)
        for name in self.expected:
            self.compare("restored", name, restored[f"{name}-copy"])


def main() -> None:
    chain, numbers = Chain(sys.argv[1], sys.argv[2:]), itertools.count()
    sys.stderr = open(chain.folder / "chain.log", "w", buffering=1, encoding="utf-8")
    chain.extend(next(numbers))
    print("The chain has begun.", flush=True)
    while not select.select([sys.stdin], [], [], PAUSE_SECONDS)[0]:
        try:
            chain.extend(next(numbers))
        except Failure as failure:
            print(failure, file=sys.stderr)
            chain.counts["failed"] += 1
    chain.extend(next(numbers))
    chain.restore()
    print(dict(chain.counts))


if __name__ == "__main__":
    main()
