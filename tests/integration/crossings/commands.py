"""The rows of the command. Status 0 means that the result is whole. After any other, the operator
runs the command again. In call(), `q` is a Command."""
from __future__ import annotations

import json
from typing import Any

from clients.javascript import quorate
from crossings.relay import Mode
from crossings.row import ACCOUNTS, Audit
from operations.copies import read_backup
from preloaded import run_preloaded

# tests/lint/table_rows.py demands a reason for each command that no call() here runs.
WITHOUT_ROW = {
    "get put": "each is one request, which is repeated by the rules of the Python library",
    "ls watch": "they change nothing, and claim no one moment",
    "ledger": "it makes the requests of the libraries' rows, and suites/ledgers races its move",
    "restore": "it is an event, which every row meets",
}


class Command:
    def __init__(self, url: str, *others: str) -> None:
        self.url, self.options = url, [f"--url={one}" for one in (url, *others)]

    def run(self, *words: Any, **options: Any) -> str:
        run = run_preloaded([*self.options, *words], **options)
        if run.returncode != 0:
            slug = "snapshot-gone" if "lost its snapshot" in run.stderr else "status"
            raise quorate.OutcomeUnknown(slug, run.returncode, detail=run.stdout + run.stderr)
        return str(run.stdout)


class _Command(Audit):
    modes = {Mode.HALF}

    def folder(self) -> Any:
        """Each run gets a new one."""
        return self.table.folder / f"{self.name}-{next(self.table.numbers)}"

    def balances(self, backup: Any) -> list[Any]:
        records = read_backup(backup)[self.namespace]
        return [value for (_, key, _), value in records.items() if key in self.accounts]


class Export(_Command):
    def call(self, q: Any, **again: Any) -> None:
        lines = q.run("export", "bank", "--prefix", self.name + "/").splitlines()
        self.check([line["value"] for line in map(json.loads, lines) if "key" in line])


class Backup(_Command):
    def call(self, q: Any, **again: Any) -> None:
        q.run("backup", backup := self.folder(), "--namespace", "bank")
        self.check(self.balances(backup))


class Verify(_Command):
    """Writes since the backup of a chain are no differences."""

    def prepare(self, q: Any) -> None:
        super().prepare(q)
        self.back_up()

    def back_up(self) -> None:
        self.backup = self.folder()
        self.table.command.run("backup", self.backup, "--namespace", "bank", "--chain")

    def call(self, q: Any, **again: Any) -> None:
        try:
            q.run("verify", self.backup, "--cluster")
        except quorate.OutcomeUnknown as error:
            if "Verify again after the next backup" not in error.detail:
                raise
            self.back_up()
            q.run("verify", self.backup, "--cluster")


class Import(_Command):
    modes = {Mode.HALF, Mode.LOST}
    states = {"": "0" * ACCOUNTS, "C": "1" * ACCOUNTS, "CO": "2" + "1" * (ACCOUNTS - 1),
              "OC": "1" * ACCOUNTS}

    def call(self, q: Any, **again: Any) -> None:
        q.run("import", "bank", stdin="".join(
            json.dumps({"op": "put", "ns": "bank", "key": key, "value": "1"}) + "\n"
            for key in self.accounts).encode())

    def oppose(self, q: Any) -> None:
        q.put("bank", self.accounts[0], "2")

    def look(self, q: Any) -> Any:
        return "".join(one.text for one in q.get_many("bank", self.accounts) if one)


class DeletePrefix(Import):
    states = {"": "0" * ACCOUNTS, "C": "", "CO": "2", "OC": ""}

    def call(self, q: Any, **again: Any) -> None:
        q.run("del", f"bank/{self.name}/", "--prefix")


class Mirror(_Command):
    """A round copies one transfer. The opposite is a backup of the copy."""

    def prepare(self, q: Any) -> None:
        self.namespace, self.state = self.table.spare_namespaces.pop(), self.folder()
        super().prepare(q)
        self.second = Command(self.table.url(self.table.second()))
        self.call(self.second)
        super().oppose(q)

    def call(self, q: Any, **again: Any) -> None:
        self.table.command.run("mirror", self.state, "--namespace", self.namespace, "--once",
                               "--to", q.url)

    def oppose(self, q: Any) -> None:
        said = self.second.run("backup", backup := self.folder(), "--namespace", self.namespace)
        if "is a point-in-time copy" in said:
            self.check(self.balances(backup))

    def look(self, q: Any) -> Any:
        with quorate.Quorate(self.second.url) as copy:
            found = copy.get_counters(self.namespace, self.accounts, level="eventual")
        return None if found == q.get_counters(self.namespace, self.accounts) else found
