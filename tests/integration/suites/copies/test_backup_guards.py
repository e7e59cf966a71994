#!/usr/bin/env python3
# labels: integration long
"""Backups that run by themselves, verify, and what backup, restore and import refuse to claim."""
import collections
import email.utils
import fcntl
import gzip
import hashlib
import json
import os
import random
import re
import shutil
import stat
import threading
import time
import unittest
from typing import Any, Callable

from cluster import Threads, wait_until
from operations.backups import ChainTest, deliver, url_of
from operations.copies import Writer, connect_meddler, read_backup, read_cluster, write_manifest
from preloaded import COMMAND
from security.access import TOKENS, identity
from traffic.faulty_relay import FaultyRelay

YEAR = 365 * 86400


class GuardTest(ChainTest):
    def said(self, *words: str, cluster: Any = None, status: int = 0) -> str:
        """Returns both its output and its errors."""
        run = self.begin_preloaded(cluster or self.source, *words)
        said = "".join(run.communicate())
        self.assertEqual(run.returncode, status, said)
        return said

    def follow(self, advice: str, command: str, cluster: Any = None) -> None:
        for line in re.findall(f"quorate ({command} .*)", advice):
            self.said(*line.split(), cluster=cluster)


class Names(GuardTest):
    def test_a_backup_does_not_take_the_name_of_an_unreadable_one(self) -> None:
        """After the clock was set back, each name follows from the one before it."""
        self.source = self.cluster(nodes=1, replicas=1)
        self.said(*(timer := ("backup", "all", "--keep=1h")))
        ahead = time.strftime("%Y-%m-%dT%H-%M-%S.000Z", time.gmtime(time.time() + 50))
        max(self.folder.glob("all/2*")).rename(self.folder / "all" / ahead)
        self.said(*timer)
        (max(self.folder.glob("all/2*")) / "manifest.json").write_text("?")
        self.said(*timer)
        self.assertEqual(len(list(self.folder.glob("all/2*"))), 3)
        with self.subTest("a name that is not a date stops nothing"):
            (self.folder / "all/2026-02-30T00-00-00.000Z/notes").mkdir(parents=True)
            self.said(*timer)


class Durations(GuardTest):
    def test_a_unit_that_may_be_months_stops_no_backup_and_fails_the_status(self) -> None:
        self.source = self.cluster(nodes=1, replicas=1)
        for number, options in enumerate((["--keep=6m"], ["--keep=1d", "--copy-keep=6m"],
                                          ["--keep=1d", "--base-every=6m"]), 1):
            self.assertRegex(self.said("backup", "all", "--max-age=3h", *options, status=3),
                             f"(?s){options[-1].replace('=', ' ')} can mean.* 6min or 186d")
            self.assertEqual(len(list(self.folder.glob("all/2*"))), number)
        self.assertIn("6min or 186d", self.said("status", status=1))
        self.said("backup", "all", "--max-age=3h", "--keep=6min")
        self.said("status", "--wait=60")


class Overflow(GuardTest):
    def test_a_counter_that_cannot_be_read_stops_no_copy_and_is_not_forgotten(self) -> None:
        """Each replica counts its own additions, and only their sum overflows."""
        self.source, second = self.cluster(), self.cluster(nodes=1, replicas=1)
        client, timer = self.source.client(namespace="social"), ("backup", "all", "--keep=1h")
        client.add("likes", 7, "level=all")
        for number in range(12):
            client.add("last/seen", 1 << 62, "level=all",
                       headers={"Idempotency-Key": f'"{number}"'})
        self.assertEqual(client.counter("last/seen", "level=quorum").slug, "not-a-counter")
        mirror = "mirror", "state", "--to", url_of(second)
        for words in (timer, timer, timer, ("verify", "all", "--cluster"), (*mirror, "--once"),
                      (*mirror, "--finish")):
            self.assertRegex(self.said(*words, status=3), "social is incomplete: .* last/seen,")
        self.assertIn("counter social/last/seen", self.said("export", "social", status=1))
        self.said("restore", "all", "--merge", cluster=second, status=3)
        self.assertEqual(second.client().counter("likes", namespace="social").json, {"value": 7})
        self.said("del", "--counter", "social/last/seen")
        self.said(*timer)

    def test_a_huge_file_is_neither_headers_nor_a_manifest(self) -> None:
        self.source = self.cluster(nodes=1, replicas=1)
        (self.folder / "huge").mkdir()
        with open(self.folder / "huge/manifest.json", "wb") as file:
            file.truncate(1 << 40)
        self.assertIn("far too long", self.said("status", "-H", "@huge/manifest.json", status=2))
        self.assertIn("not the manifest", self.said("verify", "huge", status=1))


class Losses(GuardTest):
    """An emptied node keeps its id, and the feed refuses positions as if its list was trimmed."""

    timer = "backup", "all", "--keep=1ms"

    def setUp(self) -> None:
        super().setUp()
        self.source = self.cluster(nodes=1, replicas=1, node_settings="vote_wait_ms = 1000;")

    def empty_the_store(self) -> None:
        node = self.source.nodes[0]
        node.terminate()
        shutil.rmtree(node.data / "store")
        node.start()
        self.source.wait_for_links()

    def test_no_later_backup_replaces_those_from_before(self) -> None:
        self.said(*self.timer, "--namespace=default")
        for key in "ada", "grace", "hedy":  # no single backup has more than is written afterwards
            self.said("put", f"bank/{key}", "1")
            self.said(*self.timer)
        wanted = max(self.folder.resolve().glob("all/2*"))
        self.empty_the_store()
        self.said("put", "bank/new", "1")
        self.assertIn("may have lost its data", self.said(*self.timer))
        # These delete the backup that noticed the loss, and come from an old job and a new one.
        for option in "--base-every=1ms", "--namespace=default", "--namespace=bank":
            self.assertRegex(said := self.said(*self.timer, option), f"copy of bank.*{wanted}")
        self.assertIn(f"{wanted}\n", self.said("restore", "all", status=1))
        self.said("restore", str(wanted), "--merge", "--namespace=bank")
        self.assertEqual(self.said("get", "bank/ada").strip(), "1")
        with self.subTest("the advice forgets only what is from before the loss"):
            self.follow(said, "backup")
            for name in "default", "bank":
                self.said("restore", "all", f"--namespace={name}", "--merge")

    def test_any_job_compares_with_the_newest_backup_of_each_namespace(self) -> None:
        self.said(*self.timer)  # this job runs again only after the second loss
        for job in ("--namespace=bank", "--namespace=default"), ():
            self.said("put", "bank/ada", "1")
            self.said(*self.timer, "--namespace=bank")
            wanted = max(self.folder.resolve().glob("all/2*"))
            self.said(*self.timer, "--namespace=default")
            self.empty_the_store()
            self.assertIn("may have lost its data", said := self.said(*self.timer, *job))
            self.assertRegex(said, f"copy of bank.*{wanted}")

    def test_another_jobs_later_backup_hides_no_loss(self) -> None:
        self.said("put", "bank/ada", "1")
        self.said(*self.timer)
        self.said(*(slower := ("backup", "all", "--keep=1h", "--namespace=bank")))
        self.empty_the_store()
        self.said("put", "default/new", "1")
        self.assertRegex(self.said(*self.timer), "bank may have lost its data.*it lacks 1 record")
        self.assertIn("last copy of bank: 1 record", self.said(*slower))

    def test_one_record_is_a_loss_although_there_are_more_than_before(self) -> None:
        self.said("put", "bank/ada", "2")
        self.said(*self.timer)
        self.empty_the_store()
        for key in "ada", "grace":
            self.said("put", f"bank/{key}", "1")
        self.assertIn("it has other values in 1 record", self.said(*self.timer))

    def test_a_damaged_chain_hides_no_loss(self) -> None:
        self.said("put", "bank/ada", "1")
        self.said(*self.timer)
        file = (self.folder / "all/latest/bank.ndjson.gz").resolve()
        self.said(*self.timer)
        file.write_bytes(file.read_bytes()[:-1])
        self.empty_the_store()
        self.assertIn("may have lost its data", self.said(*self.timer))

    def test_a_damaged_file_invents_no_loss(self) -> None:
        self.said("put", "bank/ada", "1")
        self.said(*self.timer)
        (self.folder / "all/latest/cache.ndjson.gz").write_bytes(b"?")
        self.empty_the_store()
        self.said("put", "bank/ada", "1")
        self.assertNotIn("lost", self.said(*self.timer))

    def test_a_namespace_is_lost_with_the_map_but_not_by_its_removal(self) -> None:
        for name in "removed", "shop":
            self.said("namespace", "add", name, "--kind=cas")
        self.said("put", "removed/ada", "1")
        self.said(*self.timer)
        self.said("namespace", "remove", "removed", "--yes")
        self.assertNotIn("lost", self.said(*self.timer, "--base-every=1ms"))
        self.said("put", "shop/ada", "1")
        self.said(*self.timer)
        self.said(*(named := ("backup", "shop", "--keep=1ms", "--namespace=shop")))
        for process in self.source.processes():
            process.terminate()
        data = self.source.nodes[0].data
        old_disk = data.rename(data.with_name("old-disk"))
        data.mkdir()
        shutil.copy(old_disk / "IDENTITY", data)
        self.source.start()
        self.assertIn("last copy of shop", self.said(*self.timer))
        self.said("namespace", "add", "shop", "--kind=cas")  # it gets another id this time
        self.assertIn("may have lost its data", self.said(*named))

    def test_deletes_that_the_feed_knows_are_no_loss(self) -> None:
        self.said("put", "bank/ada", "1")
        self.said(*self.timer)
        self.said("del", "bank/ada")
        self.assertNotIn("lost", self.said(*self.timer, "--namespace=bank"))

    def test_deleted_and_expired_keys_are_no_loss(self) -> None:
        for key in "kept", "deleted", "gone":
            self.said("put", f"bank/{key}", "1")
        for key in "early", "late":
            self.said("put", f"bank/{key}", "1", "--ttl=2s")
        self.said(*self.timer)
        for key in "deleted", "gone":
            self.said("del", f"bank/{key}")
        self.said(*self.timer)
        client = self.source.client(namespace="bank")
        wait_until(lambda: client.get("late").status == 404, 10, "the keys have expired")
        self.empty_the_store()
        self.said("put", "bank/kept", "1")
        self.assertIn("are not known", said := self.said(*self.timer))
        self.assertNotIn("lost", said)
        self.assertEqual(len(list(self.folder.glob("all/2*"))), 1)


class Histories(GuardTest):
    timer = "backup", "all", "--keep=1h"
    weeks_later = "backup", "all", "--keep=1ms", "--base-every=1ms"

    def test_each_namespace_comes_from_its_newest_backup(self) -> None:
        for day, job in ("monday", list[str]()), ("tuesday", ["--namespace=bank"]):
            for name in "default", "bank":
                self.q.put(name, "day", day)
            self.said(*self.timer, *job)
        monday, tuesday = sorted(self.folder.resolve().glob("all/2*"))
        self.assertIn("Passed over: default",
                      self.said("restore", "all/latest", cluster=self.target, status=3))
        for words in ["restore", "all"], ["verify", "all"]:
            said = self.said(*words, cluster=self.target)
            for name, backup in ("default", monday), ("bank", tuesday):
                self.assertRegex(said, f"{name}: 1 record, as of .*Z, in {backup}")
        self.assertEqual([self.copy.get(name, "day").text for name in ("default", "bank")],
                         ["monday", "tuesday"])
        (monday / "default.ndjson.gz").write_bytes(b"")
        self.assertIn("no whole backup of default", self.said("verify", "all", status=1))

    def test_a_removed_namespace_stays_by_itself_until_it_is_forgotten(self) -> None:
        for key in "ada", "grace":
            for name in "default", "bank":
                self.q.put(name, key, "1")
            self.said(*self.timer)
        base, last = sorted(self.folder.glob("all/2*"))
        self.said("backup", "all", "--forget=bank", status=2)
        self.said("namespace", "remove", "bank", "--yes")
        self.said(*self.timer)
        advice = self.said("restore", "all", cluster=self.target, status=3)
        self.said("namespace", "add", "bank", "--kind=cas")
        with open(last / "manifest.json") as file:
            fcntl.flock(file, fcntl.LOCK_SH)  # a reader on another machine shows only this lock
            self.said(*self.weeks_later)
            self.assertEqual(len(read_backup(last)["default"]), 2)
        self.said(*self.weeks_later)
        self.assertEqual({file.name[:4] for file in base.glob("*.gz")}, {"bank"})
        self.assertIn("name the backup that you want", self.said("restore", "all", status=1))
        self.assertIn("Passed over: bank", self.said("verify", "all", status=3))
        self.follow(advice, "restore")
        self.assertEqual(sorted(self.q.keys("bank")), ["ada", "grace"])
        self.follow(advice, "backup")
        self.said(*self.timer)
        self.said("verify", "all")
        self.assertEqual(len(read_backup(last)["bank"]), 2)
        self.said(*self.weeks_later)
        self.assertEqual(len(list(self.folder.glob("all/2*"))), 1)

    def test_a_move_to_other_machines_ends_no_history(self) -> None:
        self.q.put("bank", "ada", "1")
        self.said(*self.timer)
        self.q.put("bank", "ada", "2")
        new = self.source.start_waiting_node(9)
        self.said("replace", "--yes", "node-1", f"{new.name}=127.0.0.1:{new.port}")
        self.assertNotIn("lost", self.said(*self.timer))
        self.said("restore", "all/latest", cluster=self.target)
        self.assertEqual(self.copy.get("bank", "ada").text, "2")

    def test_a_restore_says_if_it_may_split_an_atomic_batch(self) -> None:
        cluster = self.cluster(nodes=1, replicas=1, namespaces=[
            self.namespaces[1], {"id": 9, "name": "shop", "kind": "cas"}])
        self.said(*self.timer, cluster=cluster)
        self.said(*self.timer, "--namespace=bank", cluster=cluster)
        self.assertIn("half of an atomic", self.said("restore", "all", cluster=cluster, status=3))


class Backups(GuardTest):
    def test_a_timer_extends_chains_and_deletes_only_whole_ones(self) -> None:
        def run(keep: str, base_every: str) -> list[bool]:
            """Returns for each backup whether it is a base."""
            self.q.put("bank", "count", str(next(numbers)))
            self.said("backup", "a/all", "--keep", keep, "--base-every", base_every,
                      "--metrics=backup.prom")
            self.said("verify", "a/all/latest", "--cluster")
            return ["since" not in json.loads(file.read_text())
                    for file in sorted(self.folder.glob("a/all/2*/manifest.json"))]
        numbers = iter(range(99))
        self.assertEqual([run("1ms", "1h") for _ in range(2)], [[True], [True, False]])
        self.assertEqual(run("1h", "1ms"), [True, False, True])
        with self.subTest("a chain stays while the base that follows it is damaged"):
            file = self.folder / "a/all/latest/bank.ndjson.gz"
            file.write_bytes(file.read_bytes()[:-1] + b"?")
            self.assertRegex(self.said("backup", "a/all", "--keep=1h"), "is damaged.* in full")
            names = sorted(os.listdir(self.folder / "a/all"))
            for number, name in enumerate(names[:3]):  # this makes them twelve years old
                old = f"{int(name[:4]) - 12}{name[4:]}"
                for manifest in self.folder.glob("a/all/2*/manifest.json"):
                    write_manifest(manifest.parent, json.loads(
                        manifest.read_text().replace(name, old)))
                (self.folder / "a/all" / name).rename(self.folder / "a/all" / old)
            self.assertEqual(run("1d", "9999d"), [True, False, True, False, False])
        self.assertEqual(run("1ms", "1ms"), [True])
        seconds = re.search(r'(?m)^quorate_backup_whole_timestamp_seconds{directory=".*/a/all"} '
                            r"(\S+)$", (self.folder / "backup.prom").read_text())
        self.assertGreater(float(seconds[1]) if seconds else 0, self.begin_s)

        modes = {stat.S_IMODE(path.stat().st_mode)
                 for path in [self.folder / "a/all", *self.folder.glob("a/all/**/*")]}
        self.assertEqual(modes, {0o700, 0o600})
        for said, words in (("leave out --since", "a/all --keep=1d --since=x"),
                            ("add --keep", "new --base-every=1d"), ("such as", "new --keep=7"),
                            ("is one backup", "a/all/latest --keep=1d"),
                            ("given twice", "a/all --keep=1d --keep=2d")):
            self.assertIn(said, self.said("backup", *words.split(), status=2))

    def test_a_wrong_clock_deletes_nothing_although_the_proxy_shares_it(self) -> None:
        timer, relay = ["backup", "all", "--keep=14d", "--base-every=1ms"], self.relay(self.source)
        for _ in range(2):
            self.said(*timer)
        before, relay.date = set(self.folder.glob("all/2*")), email.utils.formatdate(
            time.time() + YEAR, usegmt=True)
        run = self.begin_preloaded(self.source, *timer, relay.option, oddity=("shift_clock", YEAR))
        said = run.communicate()[1]
        self.assertLess(before, set(self.folder.glob("all/2*")))
        self.assertIn("until the clocks agree", said)

    def test_a_cluster_that_is_installed_from_the_old_map_replaces_no_backup(self) -> None:
        """The new node has the old one's seat, as if it had replaced that."""
        timer, node = ["backup", "all", "--keep=1ms", "--base-every=1ms"], self.source.nodes[0]
        self.q.put("bank", "ada", "1")
        self.said(*timer)
        self.said(*timer[:-1])
        for process in self.source.processes():
            process.terminate()
        shutil.rmtree(node.data)
        seat, node.replica = node.replica, self.source.init_node(node.data, self.source.cluster_id)
        self.source.write_map(nodes=[{"name": node.name, "replica": node.replica, "seat": seat,
                                      "host": "127.0.0.1", "port": node.port}])
        self.source.start()
        self.assertIn("bank may have lost its data", said := self.said(*timer))
        self.assertIn(("key", "ada", ""), read_backup(min(self.folder.glob("all/2*")))["bank"])
        with self.subTest("restore does not take the empty backup for the wanted one"):
            for words in ["all"], ["all/latest"], ["all", "--namespace=bank"]:
                wanted, _ = re.findall(", in (.*)", self.said("restore", *words, status=1))
                self.assertEqual(wanted, str(sorted(self.folder.resolve().glob("all/2*"))[1]))
            self.assertIn("--keep has deleted it", self.said("restore", wanted, status=3))
            self.assertEqual(self.q.get("bank", "ada").text, "1")
        with self.subTest("the advice removes the old chain, and nothing else"):
            self.follow(said, "backup")
            self.assertNotIn("--forget", self.said(*timer))
            self.assertEqual(len(list(self.folder.glob("all/2*"))), 1)

    def test_the_job_of_another_cluster_deletes_nothing_early(self) -> None:
        for _ in range(3):
            self.said("backup", "all", "--keep=30d", "--base-every=1ms")
        before = set(self.folder.glob("all/2*"))
        self.said("backup", "all", "--keep=1ms", cluster=self.target)
        self.assertLess(before, set(self.folder.glob("all/2*")))

    def test_a_restore_says_that_the_newest_backup_was_damaged(self) -> None:
        for day in "monday", "tuesday":
            self.q.put("bank", "day", day)
            self.said("backup", "all", "--keep=1d", "--base-every=1ms")
        (self.folder / "all/latest/bank.ndjson.gz").write_bytes(b"")
        self.assertIn("an earlier backup was chosen",
                      self.said("restore", "all", cluster=self.target, status=3))
        self.assertEqual(self.copy.get("bank", "day").text, "monday")

    def test_a_timer_that_never_succeeds_is_noticed(self) -> None:
        self.source.proxies[0].terminate()
        self.said("backup", "all", "--keep=1d", "--metrics=backup.prom", status=1)
        self.assertRegex((self.folder / "backup.prom").read_text(), r"} 0.000\n$")

    def test_an_increment_needs_no_backup_that_is_gone(self) -> None:
        self.fill()
        (self.folder / "monday" / "lost+found").mkdir(parents=True)
        self.said("backup", "monday", "--chain")
        self.said("backup", "tuesday", "--since=monday")
        self.assertIn("1 earlier backup", self.said("verify", "tuesday"))
        shutil.rmtree(self.folder / "monday")
        self.assertIn("put that backup there", self.said("verify", "tuesday", status=1))
        self.assertRegex(self.said("backup", "wednesday", "--since=tuesday"),
                         "(?s)needs no earlier one.*not in .*monday. So default is copied in full")
        self.said("restore", "wednesday", cluster=self.target)
        self.assertEqual(self.contents(self.target), self.contents(self.source))

    def test_what_happens_just_before_the_snapshot(self) -> None:
        def once(work: Callable[[], object]) -> str:
            def rewrite(path: str) -> str:
                if path == "/v1/snapshots":
                    relay.rewrite = str
                    work()
                return path
            relay.rewrite = rewrite
            return str(relay.option)
        relay, said = self.relay(self.source), []
        self.said("backup", "one", once(lambda: said.append(self.said("backup", "one", status=1))))
        self.assertIn("another backup is being written", said[0])
        self.said("verify", "one")
        self.said("backup", "two", once(lambda: self.said("namespace", "add", "new", "--kind=cas")))
        self.assertIn("new", read_backup(self.folder / "two"))

    def test_a_backup_ends_although_no_snapshot_lasts_long_enough(self) -> None:
        def rewrite(path: str) -> str:
            """Ends each snapshot after some reads, and changes the data before the next."""
            if snapshot := re.search("/v1/(?:kv|sets|timelines|counters)/.*snapshot=([^&]+)", path):
                with lock:
                    reads[snapshot[1]] += 1
                    if reads[snapshot[1]] == 24:
                        deliver(relay.proxy_port, ("DELETE", f"/v1/snapshots/{snapshot[1]}"))
                        for _ in range(5):
                            writer.write(data, kinds)
            return path
        kinds = {str(one["name"]): str(one["kind"]) for one in self.namespaces}
        self.q.batch({"op": "add", "ns": "social", "key": f"likes/{i}", "by": 1} for i in range(99))
        self.q.batch({"op": "put", "ns": "cache", "key": f"{i}", "value": "1"} for i in range(999))
        data, writer = read_cluster(self.q, list(kinds)), Writer(self.q, random.Random(1))
        relay, lock = self.relay(self.source), threading.Lock()
        reads: dict[str, int] = collections.Counter()
        relay.rewrite = rewrite
        for words in ["plain"], ["base", "--chain"]:
            reads.clear()
            self.said("backup", *words, relay.option)
            self.assertGreater(len(reads), 5)
            self.assertEqual(read_backup(self.folder / words[0]), data)
            self.assertIn("undamaged", self.said("verify", words[0]))
            self.assertEqual(list((self.folder / words[0]).glob("*.part")), [])
        writer.write(data, kinds)
        self.said("backup", "next", "--since=base")
        self.said("restore", "next", cluster=self.target)
        self.assertEqual(self.contents(self.target), self.contents(self.source))

    def test_collections_are_copied_in_batches(self) -> None:
        def count_requests(cluster: Any, *words: str) -> int:
            requests.clear()
            relay = self.relay(cluster)
            relay.hold = requests.append
            self.said(*words, "--namespace=social", relay.option)
            self.assertNotIn("%00", str([one[1] for one in requests]), "nginx refuses that")
            return len(requests)

        def write(number: int) -> None:
            ops: Any = {"add": {"by": number}, "append": {"value": "x"},
                        "add-elements": {"elements": [str(number)]}}
            self.q.batch({"op": op, "ns": "social", "key": str(key), **ops[op]}
                         for key in range(150) for op in ops)
        requests: list[Any] = []
        # These do not fit on a first page.
        self.q.batch({"op": "append", "ns": "social", "key": "long", "value": "x" * 60000}
                     for _ in range(20))
        for first in range(0, 400, 200):
            self.q.add_elements("social", "many", [str(first + number) for number in range(200)])
        write(1)
        self.assertLess(count_requests(self.source, "backup", "monday", "--chain"), 100)
        write(2)
        self.q.remove_elements("social", "many", ["398"])
        self.q.add_elements("social", "many", ["999"])
        self.assertLess(count_requests(self.source, "backup", "tuesday", "--since=monday"), 100)
        self.assertLess(count_requests(self.target, "restore", "tuesday"), 100)
        self.assertNotIn('"op":"counter"', str(requests), "new counters need no read")
        self.assertEqual(read_cluster(self.copy, ["social"]), read_cluster(self.q, ["social"]))

        with self.subTest("again, after all counters were deleted"):
            self.copy.batch({"op": "delete-counter", "ns": "social", "key": str(key)}
                            for key in range(150))
            self.said("restore", "tuesday", "--merge", cluster=self.target)
            self.assertEqual(read_cluster(self.copy, ["social"]), read_cluster(self.q, ["social"]))

    def test_whole_namespaces_keep_their_moment_beside_a_lost_quorum(self) -> None:
        cluster = self.cluster(namespaces=[self.namespaces[1], {**self.namespaces[3], "n": 1}])
        cluster.nodes[0].kill()
        said = self.said("backup", "part", "--skip-unavailable", cluster=cluster, status=3)
        self.assertRegex(said, "cache is incomplete.*\nIt is a point-in-time copy of only bank.")

    def test_a_bad_gateway_and_a_rate_are_waited_out(self) -> None:
        relay = FaultyRelay(self.source.proxies[0].http_port)
        self.addCleanup(relay.close)
        self.q.put("bank", "a", "1")
        for words in ["backup", "monday", "--chain"], ["watch", "bank/a", "--limit=1"]:
            relay.plan([None, None, "gateway"])
            self.said(*words, f"--url={relay.url}")

        self.said("namespace", "set", "default", "--value-max=999")
        self.q.batch({"op": "put", "ns": "default", "key": str(key)} for key in range(300))
        access = self.folder / "access.conf"
        access.write_text("identities = (%s);" % identity("slow", 'read = "*"; rate = 100;'))
        proxy = self.source.proxies[0]
        proxy.terminate()
        proxy.environment["QUORATE_PROXY_ACCESS"] = str(access)
        proxy.start()
        # The comment's first letter has the byte 0x85, which Python takes for the end of a line.
        (self.folder / "header").write_text(f"# Åsa's\nAuthorization: Bearer {TOKENS['slow']}\n")
        self.assertIn("300 changes", self.said("backup", "next", "--since=monday", "-H@header"))


class Restores(GuardTest):
    def test_a_restore_that_was_killed_cannot_undo_the_next(self) -> None:
        for name in "monday", "tuesday":
            self.q.put("bank", "day", name)
            self.said("backup", name)
        relay, late = self.relay(self.target), []

        def hold(request: Any) -> bool:
            if request[1].startswith("/v1/batch"):
                late.append(request)
                killed.kill()
            return bool(late)
        relay.hold = hold
        killed = self.begin(self.target, COMMAND, "restore", "monday", relay.option, "--timeout=6")
        killed.communicate()
        self.said("restore", "tuesday", cluster=self.target)
        self.assertIn(b"namespace-closed", deliver(relay.proxy_port, late[0])[1])
        self.assertEqual(self.copy.get("bank", "day").text, "tuesday")

    def test_content_types_and_settings_come_back(self) -> None:
        def read_settings(cluster: Any) -> Any:
            return cluster.client().request("GET", "/v1/namespaces").json["namespaces"][2]
        header = 'text/plain; name="résumé €"'.encode().decode("latin-1")
        self.q.put("social", "long", bytes(70000), content_type=header)
        self.q.append("social", "posts", "short", content_type=header)
        self.said("namespace", "set", "social", "--read=all", "--weight=3", "--write-else=eventual",
                  "--write-within-ms=500")
        self.said("backup", "monday", "--namespace=social")
        self.follow(self.said("restore", "monday", cluster=self.target), "namespace", self.target)
        self.assertEqual(read_settings(self.target), read_settings(self.source))
        self.assertEqual(self.copy.get("social", "long").content_type, header)
        self.said("verify", "monday", "--cluster", cluster=self.target)

    def test_prefixes_expiry_and_quotas(self) -> None:
        self.q.batch({"op": "put", "ns": "cache", "key": f"{prefix}/{number}", "value": "x" * 1000}
                     for prefix in "abc" for number in range(9))
        self.q.put("cache", "brief", "x", ttl="1h")
        self.said("namespace", "set", "cache", "--bytes-max=20kB")
        self.said("backup", "monday", "--namespace=cache")
        change_lines(self.folder / "monday", "cache",
                     lambda text: re.sub(rb'"expires":"\d{4}', b'"expires":"2001', text))
        self.said("namespace", "set", "cache", "--bytes-max=20kB", cluster=self.target)
        advice = self.said("restore", "monday", cluster=self.target, status=1)
        self.assertEqual(list(self.copy.keys("cache")), [])
        self.assertIn("1 namespace, 18 keys", self.said(
            "restore", "monday", "--prefix=a/", "--prefix=c", "--prefix=a/1", cluster=self.target))
        self.assertEqual({key[0] for key in self.copy.keys("cache")}, {"a", "c"})
        self.said(*advice.splitlines()[-1].split()[1:], cluster=self.target)
        self.assertRegex(self.said("restore", "monday", "--merge", cluster=self.target),
                         "expired since: 1 value.\n.* had a quota.* --bytes-max 20000\n")
        self.assertEqual(len(list(self.copy.keys("cache"))), 27)
        self.assertIn("so it will refuse conditions", self.said("backup", "bank") + self.said(
            "restore", "bank", "--namespace=bank", "--into=cache", "--merge", cluster=self.target))

    def test_export_and_import_keep_values_from_expiring(self) -> None:
        self.copy.put("social", "kept", ',"expires":"', ttl="none")
        self.copy.append("social", "posts", "kept", ttl="none")
        self.copy.put("social", "brief", "x", ttl="1h")
        (self.folder / "lines").write_text(self.run_it(self.target, "export", "social") +
                                           '{"op":"put","key":"plain"}\n')
        for remove in (lambda: self.copy.delete("social", "kept"),
                       lambda: self.copy.delete_timeline("social", "posts")):
            remove()
        self.assertIn("applies to 1 value", self.said("import", "social", "lines",
                                                      cluster=self.target))
        self.assertEqual([value.ttl and round(value.ttl / 3600) for value in [
            *self.copy.entries("social", "posts"), *dict(self.copy.items("social")).values()]],
            [None, 1, None, 2])


def change_lines(folder: Any, name: str, change: Callable[[bytes], bytes]) -> None:
    """Changes a namespace of a backup, and makes the manifest agree."""
    file = folder / f"{name}.ndjson.gz"
    manifest = json.loads((folder / "manifest.json").read_text())
    text = change(gzip.decompress(file.read_bytes()))
    file.write_bytes(packed := gzip.compress(text))
    next(entry for entry in manifest["namespaces"] if entry["name"] == name).update(
        bytes=len(packed), sha256=hashlib.sha256(packed).hexdigest(), lines=text.count(b"\n"))
    write_manifest(folder, manifest)


class Verify(GuardTest):
    def beside_a_client(self) -> Threads:
        def write(_: int) -> None:
            while not writer.stop.is_set():
                self.q.add("bank", "busy", 1)
                self.q.append("social", "busy", "x")
        writer = Threads(write, 1)
        return writer

    def test_it_names_each_wrong_record_of_a_chain(self) -> None:
        def spoil(text: bytes) -> bytes:
            lines = [line for line in text.splitlines(True) if b"post 0" not in line]
            lines.insert(0, b'{"op":"put","ns":"social","key":"extra"}\n')
            return b"".join(lines).replace(b"post 3", b"post 4").replace(b'"grace"', b'"grape"')
        self.fill()
        self.said("backup", "monday", "--chain")
        self.change()
        self.said("backup", "tuesday", "--since=monday")
        self.change_again()
        with self.beside_a_client():
            self.assertRegex(self.said("verify", "tuesday", "--cluster"),
                             r"social: .* compared, 0 differences; \d+ records written since")
            change_lines(self.folder / "monday", "social", spoil)
            change_lines(self.folder / "tuesday", "social", lambda text: re.sub(
                rb'"by":(\d+)', rb'"by":-\1', text))
            change_lines(self.folder / "tuesday", "default", lambda text: re.sub(
                rb'.*"key":"deleted".*\n', b"", text))
            said = self.said("verify", "tuesday", "--cluster", status=1)
        self.assertEqual([line for line in said.splitlines() if re.match(r"\w+: the ", line)], [
            "default: the key 'deleted' is only in the backup",
            "social: the key 'extra' is only in the backup",
            f"social: the entry '{self.ids[0]}' of the timeline 'posts' is missing from the backup",
            f"social: the entry '{self.ids[3]}' of the timeline 'posts' differs",
            "social: the element 'grace' of the set 'friends' is missing from the backup",
            "social: the element 'grape' of the set 'friends' is only in the backup",
            "social: the counter 'likes' differs", "quorate: the backup and the cluster differ"])
        self.assertIn("is none", self.said("verify", "tuesday", "--to=x", status=2))

    def test_it_compares_a_running_mirror(self) -> None:
        self.fill()
        words = ["state", "--to", url_of(self.target)]
        with self.beside_a_client(), self.begin(self.source, COMMAND, "mirror", *words,
                                                "--every=0.05") as mirror:
            self.addCleanup(mirror.kill)
            try:
                mirror.stdout.readline()
                self.change()
                self.assertEqual(self.said("verify", *words).count(" 0 differences"), 4)
                with connect_meddler(self.target, "default") as meddler:
                    meddler.put("default", "still/7", "theirs")
                self.assertRegex(self.said("verify", *words, status=1),
                                 "(?s)default: the key 'still/7' differs.*--repair --once")
                self.q.put("bank", "later", "1")
                wait_until(lambda: "later" in self.copy.keys("bank"), 30, "the bank goes on")
            finally:
                mirror.send_signal(2)
            self.assertEqual(mirror.communicate() and mirror.returncode, 130)
        self.said("mirror", *words, "--once", "--repair")
        self.assertNotIn("written since", self.said("verify", *words))
        self.assertIn("with --to", self.said("verify", "state", status=2))


if __name__ == "__main__":
    unittest.main()
