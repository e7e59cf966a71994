#!/usr/bin/env python3
# labels: integration plain
"""quorate restore --prefix, --into and --only-missing bring back a part, and touch nothing else."""
import unittest
from typing import Any

from clients.javascript import quorate
from operations.backups import NAMESPACES, BackupTest

LONG = b"\x80" * 600000  # too long for a page, and sent without a batch
SPARE = [{"id": 5, "name": "spare", "kind": "crdt"}, {"id": 6, "name": "copy", "kind": "mixed"}]


class PartialRestore(BackupTest):
    def setUp(self) -> None:
        super().setUp()
        self.site = self.cluster(nodes=1, replicas=1, namespaces=NAMESPACES + SPARE)
        self.q = self.enterContext(quorate.Quorate(
            f"http://127.0.0.1:{self.site.proxies[0].http_port}", timeout=60))
        self.ids = {}
        for name in "a b/1", "other":
            for namespace in "default", "bank", "cache":
                self.q.put(namespace, name, "old")
                self.q.put(namespace, f"{name}/gone", "old")
                self.q.put(namespace, f"{name}/long", LONG)
            self.ids[name] = [self.q.append("social", name, text) for text in ("one", "two")]
            self.q.add_elements("social", name, ["x", "y"])
            self.q.add("social", name, 5)
            self.q.add("social", f"{name}/gone", 7)
        self.run_it(self.site, "backup", "night")

    def restore(self, *words: str, status: int = 0) -> Any:
        return self.run_it(self.site, "restore", "night", *words, status=status)

    def damage(self) -> None:
        for name, ids in self.ids.items():
            for namespace in "default", "bank", "cache":
                self.q.put(namespace, name, "new")
                self.q.put(namespace, f"{name}/long", LONG + b"new")
                self.q.delete(namespace, f"{name}/gone")
            self.q.delete_entry("social", name, ids[0])
            self.q.append("social", name, "newer", entry_id=ids[1])
            self.q.remove_elements("social", name, ["x"])
            self.q.add_elements("social", name, ["z"])
            self.q.add("social", name, 1)
            self.q.delete_counter("social", f"{name}/gone")

    def keys(self, namespace: str, name: str = "") -> dict[str, bytes]:
        return {key.removeprefix(name): value.value[-3:]
                for key, value in self.q.items(namespace, name)}

    def collections(self, name: str, namespace: str = "social") -> list[Any]:
        return [[entry.text for entry in self.q.entries(namespace, name)],
                "".join(sorted(self.q.elements(namespace, name))),
                self.q.counter(namespace, name), self.q.counter(namespace, f"{name}/gone")]

    def assert_others_are_untouched(self) -> None:
        for namespace in "default", "bank", "cache":
            self.assertEqual(self.keys(namespace, "other"), {"": b"new", "/long": b"new"})
        self.assertEqual(self.collections("other"), [["newer"], "yz", 6, 0])

    def test_a_prefix(self) -> None:
        self.damage()
        self.assertIn("is not as in the backup", self.restore("--prefix", "a b/", status=1))
        # Only what has the prefix must be as in the backup.
        self.assertIn("3 keys, 1 counter:", self.restore("--prefix", "a b/1/g"))

        self.q.delete("bank", "a b/1/gone")
        self.q.delete_counter("social", "a b/1/gone")
        for told in "1 key, 1 timeline, 1 set, 1 counter:", "0 keys:":
            self.assertIn(told, self.restore("--prefix", "a b/", "--only-missing"))
            for namespace in "default", "bank", "cache":
                self.assertEqual(self.keys(namespace, "a b/1"),
                                 {"": b"new", "/gone": b"old", "/long": b"new"})
            self.assertEqual(self.collections("a b/1"), [["newer", "one"], "xyz", 6, 7])

        self.restore("--prefix", "a b/", "--merge")
        self.assertEqual(self.keys("bank", "a b/1"), {"": b"old", "/gone": b"old",
                                                      "/long": LONG[-3:]})
        self.assertEqual(self.collections("a b/1"), [["two", "one"], "xyz", 5, 7])
        self.assert_others_are_untouched()

    def test_into_another_namespace(self) -> None:
        before = self.keys("bank")
        self.damage()
        self.restore("--namespace", "bank", "--into", "copy")
        self.assertEqual(self.keys("copy"), before)
        self.restore("--namespace", "social", "--into", "spare", "--prefix", "other")
        self.assertEqual(self.collections("other", "spare"), [["two", "one"], "xy", 5, 7])
        self.assertEqual(self.collections("a b/1", "spare"), [[], "", 0, 0])

        for status, said, words in (
                (2, "name it with --namespace", ["--into", "copy"]),
                (2, "--into is empty", ["--merge", "--namespace", "bank", "--into", ""]),
                (2, "--prefix is empty", ["--merge", "--prefix", ""]),
                (2, "not allowed with", ["--merge", "--only-missing"]),
                (1, "begins with 'bank/other'", ["--merge", "--prefix", "bank/other"]),
                (1, "is of kind crdt", ["--namespace", "bank", "--into", "spare"]),
                (1, "namespace add new --kind cas", ["--namespace", "bank", "--into", "new"])):
            with self.subTest(words):
                self.assertIn(said, self.restore(*words, status=status))
        self.assert_others_are_untouched()

    def test_a_write_during_the_restore_is_not_overwritten(self) -> None:
        """The relay hides the keys from the listing, as if they had been written just after it."""
        self.damage()
        relay = self.relay(self.site)
        relay.rewrite = lambda path: path.replace("prefix=other", "prefix=nothing")
        self.restore("--only-missing", "--prefix", "other", "--namespace", "bank", "--namespace",
                     "default", "--namespace", "social", relay.option)
        for namespace in "default", "bank":
            self.assertEqual(self.keys(namespace, "other"),
                             {"": b"new", "/gone": b"old", "/long": b"new"})
        self.assertEqual(self.collections("other")[2:], [6, 7])


if __name__ == "__main__":
    unittest.main()
