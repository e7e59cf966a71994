#!/usr/bin/env python3
# labels: integration
"""Restores, mirrors, exports and imports take a ledger whole, or refuse before they write."""
import json
import pathlib
import unittest
from typing import Any, Iterable

from cluster import Cluster, wait_until
from operations.backups import BackupTest
from traffic.payments import book, pay, read_amounts, read_entries, transact

NAMESPACES = [{"id": 1, "name": "default", "kind": "mixed"},
              {"id": 2, "name": "bank", "kind": "cas", "timeout_ms": 10000},
              {"id": 3, "name": "copy", "kind": "cas", "timeout_ms": 10000, "ttl": 3600},
              {"id": 4, "name": "small", "kind": "cas", "value_max": 8000}]
EARLY, ALL = range(1, 9), range(1, 17)


class Copies(BackupTest):
    def setUp(self) -> None:
        super().setUp()
        self.bank = self.start()
        self.client = self.bank.client(namespace="bank")
        self.client.put("name", b"old")
        self.backup = self.folder / "backup"

    def start(self) -> Cluster:
        cluster = Cluster(nodes=1, namespaces=NAMESPACES)
        cluster.write_map(partitions=4, ledgers=True)
        return self.enterContext(cluster)

    def assert_counts_once(self, cluster: Cluster, namespace: str = "bank") -> None:
        """The copy has the early payments, and all are sent again."""
        client = cluster.client()
        self.assertEqual(pay(client, ALL, namespace), [*ALL][len(EARLY):])
        self.assertEqual(read_amounts(client, "bob", namespace), [*ALL])
        self.assertEqual(read_amounts(client, "ada", namespace), [-one for one in ALL])

    def assert_refused(self, says: str, *words: Any, **options: Any) -> None:
        def export() -> list[str]:
            return [self.bank.quorate("export", one["name"]) for one in NAMESPACES]
        before = export()
        self.assertIn(says, self.bank.quorate(*words, **{"status": 1, **options}))
        self.assertEqual(export(), before)

    def save(self, name: str, lines: Iterable[str]) -> pathlib.Path:
        (path := self.bank.folder / name).write_text("".join(lines))
        return pathlib.Path(path)

    def test_restores(self) -> None:
        self.bank.quorate("backup", self.bank.folder / "without", "--namespace", "bank")
        pay(self.client, EARLY)
        self.bank.quorate("backup", self.backup, "--namespace", "bank")
        pay(self.client, ALL)
        self.assert_refused("the ledger '", "restore", self.backup)
        self.client.put("name", b"new")
        for says, *words in (("--merge would mix", "--merge"),
                             ("--only-missing would mix", "--only-missing"),
                             ("--leave-open would", "--into", "copy", "--leave-open"),
                             ("of kind mixed", "--into", "default"),
                             ("--value-max 16384", "--into", "small")):
            self.assert_refused(says, "restore", self.backup, *words)
        self.assert_refused("only a part", "restore", self.backup, "--prefix", "ada/\1ledger/id",
                            status=2)
        self.assert_refused("cannot be deleted", "restore", self.bank.folder / "without",
                            "--replace", "--yes", "--leave-open")
        self.bank.quorate("restore", self.backup, "--only-missing", "--prefix", "name")
        self.bank.quorate("restore", self.bank.folder / "without", "--merge")
        self.assertEqual((self.client.get("name").body, pay(self.client, ALL)), (b"old", []))
        self.bank.quorate("restore", self.backup, "--replace", "--yes")
        self.assert_counts_once(self.bank)

    def test_a_restore_asks_before_it_takes_a_ledger_that_is_not_whole(self) -> None:
        pay(self.client, EARLY)
        # A backup without a snapshot misses an id like this if it is filed during the backup.
        closing, ranges = "/v1/cluster/closings/00000000000000a1", [{"namespace": "bank"}]
        self.client.request("POST", f"{closing}:close", json.dumps(
            {"command": "restore", "after": 0, "ranges": ranges}),
            {"Content-Type": "application/json"})
        wait_until(lambda: self.client.delete("ada/\1ledger/id/p1", headers={
            "Quorate-Closing": closing[-16:]}).status == 204, 30, "the proxy knows the closing")
        self.bank.quorate("namespace", "open", "bank")
        self.bank.quorate("backup", self.backup, "--namespace", "bank", "--no-snapshot")
        words = "restore", self.backup, "--into", "copy"
        self.assert_refused("ada lacks the ids", *words, status=2)
        self.assertIn("bank is incomplete", self.bank.quorate(*words, "--yes", status=3))

    def test_a_mirror(self) -> None:
        second = self.start()
        words = ("mirror", self.bank.folder / "state", "--namespace", "bank", "--to",
                 f"http://127.0.0.1:{second.proxies[0].http_port}")
        pay(self.client, EARLY[:3])
        self.assertIn("ada cannot be mirrored",
                      self.bank.quorate(*words, "--once", "--leave-open", status=1))
        self.assertEqual(second.quorate("ls", "bank/"), "")
        self.bank.quorate(*words, "--once")
        pay(self.client, EARLY)
        self.bank.quorate(*words, "--once")
        self.bank.quorate(*words, "--finish")
        self.assert_counts_once(second)

    def test_exports(self) -> None:
        pay(self.client, EARLY)
        lines = self.bank.quorate("export", "bank").splitlines(keepends=True)
        file = self.save("whole", lines)
        self.assertIn("not exported whole", self.bank.quorate("export", "bank", "--no-snapshot"))
        for says, part in (("its balance", 'ada/\\u0001ledger"'), ("the ids", '/id/p2"'),
                           ("some of its entries", "/page/")):
            torn = self.save("torn", [line for line in lines if part not in line])
            self.assert_refused(f"ada lacks {says}", "import", "copy", torn)
        self.assert_refused("of kind mixed", "import", "default", file)
        pay(self.client, ALL)
        self.client.put("name", b"new")
        self.assert_refused("ada exists in bank, and is not as", "import", "bank", file)
        later = self.bank.quorate("export", "bank").splitlines(keepends=True)
        self.assert_refused("later than its balance", "import", "copy",
                            self.save("mixed", later + lines))
        self.assertIn("Imported whole: 2 ledgers",
                      self.bank.quorate("import", "copy", stdin=file.read_bytes()))
        self.assertIn("equal: 2", self.bank.quorate("import", "copy", file))
        self.assertNotIn("Quorate-Ttl", self.client.get("ada/\1ledger", namespace="copy").headers)
        self.assert_counts_once(self.bank, "copy")
        for entry in read_entries(self.client, "ada")[3:7]:
            self.client.request("DELETE", f"/v1/ledgers/bank/ada?before={entry['time']}")
            self.bank.quorate("import", "--check", "copy",
                              self.save("trimmed", self.bank.quorate("export", "bank")))

    def test_an_interrupted_import_keeps_its_ledgers_closed_until_it_is_repeated(self) -> None:
        pay(self.client, EARLY)
        file = self.save("whole", self.bank.quorate("export", "bank"))
        relay = self.relay(self.bank)
        relay.batches = 3  # The heads are read twice, and written last.
        self.assertIn("stay closed", self.run_it(self.bank, relay.option, "import", "copy", file,
                                                 status=1))
        self.assertEqual(transact(self.client, [book("ada", 1, "copy")]).slug, "namespace-closed")
        other = self.save("other", self.bank.quorate("export", "bank", "--prefix", "bob/"))
        self.assertIn("has closed copy", self.bank.quorate("import", "copy", other, status=1))
        self.bank.quorate("import", "copy", file)
        self.assert_counts_once(self.bank, "copy")


if __name__ == "__main__":
    unittest.main()
