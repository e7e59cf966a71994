#!/usr/bin/env python3
# labels: integration
"""Large namespaces are backed up and restored by ranges of partitions, in several processes. Here
--workers makes every namespace count as large."""
import json
import os
import pathlib
import re
import shutil
import signal
import threading
import unittest
from typing import Any, Callable

from cluster import Threads, wait_until
from operations.backups import ChainTest
from operations.copies import read_backup
from preloaded import COMMAND

KEYS, ACCOUNTS, PARTITIONS = 3000, 200, 1024
RANGE = re.compile(r"values=lines&partitions=(\d+)-(\d+)&cursor=$")


class Ranges(ChainTest):
    def put_keys(self) -> None:
        self.q.batch({"op": "put", "ns": "cache", "key": f"many/{i}", "value": "old"}
                     for i in range(KEYS))

    def kill_at(self, cluster: Any, has_come: Callable[[Any], bool], *words: str) -> None:
        """Kills only the command, so its workers have to end by themselves."""
        relay, is_held = self.relay(cluster), threading.Event()

        def hold(request: Any) -> bool:
            if is_held.is_set() or has_come(request):
                is_held.set()
                has_ended.wait()
            return is_held.is_set()
        relay.hold, has_ended = hold, threading.Event()
        self.addCleanup(has_ended.set)
        with self.begin(cluster, COMMAND, *words, "--workers=2", "--timeout=6",
                        relay.option) as run:
            wait_until(lambda: is_held.is_set() or run.poll() is not None, 120, "it is held up")
            run.kill()
            self.assertEqual(run.communicate(timeout=60)[1], "")

    def kill_backup(self, *words: str) -> None:
        self.kill_at(self.source, lambda request: bool(
            (span := RANGE.search(request[1])) and int(span[1]) >= PARTITIONS * 0.9), *words)

    def test_a_chain_on_ranges_is_restored_in_every_mode(self) -> None:
        self.fill()
        self.run_it(self.source, "backup", "monday", "--chain", "--workers=2")
        self.assertGreater(len(self.manifest("monday")["namespaces"][0]["files"]), 30)
        self.change()
        self.run_it(self.source, "backup", "tuesday", "--since=monday")
        self.change_again()
        self.run_it(self.source, "backup", "wednesday", "--since=tuesday")
        self.run_it(self.source, "verify", "wednesday", "--cluster")
        said = self.run_it(self.target, "restore", "wednesday", "--workers=2")
        wanted = self.contents(self.source)
        self.assertEqual(self.contents(self.target), wanted)
        self.assertIn(f" {sum(one['keys'] for one in self.manifest('all')['namespaces'])} keys, "
                      "1 timeline, 2 sets, 1 counter:", said)

        self.copy.put("bank", "deleted", "mine")
        self.copy.put("bank", "back", "newer")
        self.copy.delete("bank", "changed")
        for option, back in ("--only-missing", "newer"), ("--merge", "again"):
            self.run_it(self.target, "restore", "wednesday", "--namespace=bank", option)
            self.assertEqual({key: value.text for key, value in self.copy.items("bank")},
                             {"back": back, "changed": "new", "deleted": "mine"})
        self.run_it(self.target, "restore", "wednesday", "--namespace=bank", "--replace", "--yes")
        self.assertEqual(self.contents(self.target), wanted)

        damaged = max((self.folder / "monday").glob("default.0*"), key=lambda x: x.stat().st_size)
        damaged.write_bytes(damaged.read_bytes()[::-1])
        self.assertIn(f"{damaged.name} is damaged",
                      self.run_it(self.source, "verify", "wednesday", status=1))

    def test_a_killed_backup_goes_on_and_is_of_one_moment(self) -> None:
        def transfer(_: int) -> None:
            for number in range(1 << 30):
                if bank.stop.is_set():
                    return
                self.q.transaction([
                    {"op": "add", "ns": "bank", "key": f"a/{(number * step) % ACCOUNTS}", "by": by}
                    for step, by in ((2, 5), (0, -5))] if number % 100 else [
                    {"op": "add", "ns": "bank", "key": f"new/{number}", "by": 1},
                    {"op": "add", "ns": "bank", "key": "a/1", "by": -1}])

        def count(path: str) -> str:
            read.extend(range(int(span[1]), int(span[2]) + 1) if (span := RANGE.search(path))
                        else [])
            return path

        self.q.batch({"op": "put", "ns": "bank", "key": f"a/{i}", "value": "100"}
                     for i in range(ACCOUNTS))
        relay, read = self.relay(self.source), list[int]()
        relay.rewrite = count
        for words in ["plain"], ["kept", "--keep=1d"]:
            read.clear()
            with (bank := Threads(transfer, 1)):
                self.kill_backup("backup", *words, "--namespace=bank")
                self.q.transaction([{"op": "add", "ns": "bank", "key": f"a/{i}", "by": (-1) ** i}
                                    for i in range(3, 23)])
                self.run_it(self.source, "backup", *words, "--namespace=bank", "--workers=2",
                            relay.option)
            folder = self.folder / ("plain" if len(words) == 1 else "kept/latest")
            self.assertLessEqual(len(read), PARTITIONS / 5)
            self.assertEqual(sum(map(int, read_backup(folder)["bank"].values())), 100 * ACCOUNTS)
            self.assertEqual(list(folder.glob("*.part")), [])
        self.run_it(self.source, "backup", "kept", "--keep=1d", "--namespace=bank")
        self.run_it(self.target, "restore", "kept")
        self.assertEqual(*([(key, value.text) for key, value in client.items("bank")]
                           for client in (self.q, self.copy)))

    def test_a_backup_goes_on_after_a_worker_was_killed(self) -> None:
        def kill_worker(request: Any) -> bool:
            if not (span := RANGE.search(request[1])) or int(span[1]) < PARTITIONS * 0.9:
                return False
            if first.acquire(blocking=False):
                children = pathlib.Path(f"/proc/{run.pid}/task/{run.pid}/children").read_text()
                os.kill(int(children.split()[0]), signal.SIGKILL)
            return True

        self.put_keys()
        words = "backup", "monday", "--namespace=cache", "--workers=2"
        relay, first, read = self.relay(self.source), threading.Lock(), list[tuple[str, str]]()
        relay.hold = kill_worker
        with self.begin(self.source, COMMAND, *words, relay.option) as run:
            self.assertIn("a worker process has been killed", run.communicate(timeout=120)[1])
        self.assertEqual(run.returncode, 1)
        self.q.delete_prefix("cache", "many/11")
        relay.hold = lambda request: read.extend(RANGE.findall(request[1]))
        self.run_it(self.source, *words, relay.option)
        self.assertIn(sum(int(high) - int(low) + 1 for low, high in read),
                      range(1, PARTITIONS // 2))
        self.run_it(self.source, "verify", "monday", "--cluster")

    def test_collections_are_amended_after_a_lost_snapshot(self) -> None:
        def lose(path: str) -> str:
            if path.startswith("/v1/counters/social?") and not lost:
                lost.append(path)
                self.change()
                return re.sub("snapshot=[0-9a-f]+", "snapshot=" + "1" * 32, path)
            return path

        self.fill()
        relay, lost = self.relay(self.source), list[str]()
        relay.rewrite = lose
        self.run_it(self.source, "backup", "monday", "--workers=2", relay.option)
        self.assertIn("amendment", self.manifest("monday")["namespaces"][2])
        self.run_it(self.source, "verify", "monday")
        self.run_it(self.target, "restore", "monday")
        self.assertEqual(self.contents(self.target), self.contents(self.source))

    def test_a_killed_backup_starts_over_if_the_changes_are_not_known(self) -> None:
        self.put_keys()
        self.kill_backup("backup", "monday", "--namespace=cache")
        self.q.delete_prefix("cache", "many/1")
        self.lose_positions()
        self.run_it(self.source, "backup", "monday", "--namespace=cache", "--workers=2")
        self.run_it(self.source, "verify", "monday", "--cluster")

    def test_a_killed_restore_repeats_its_unfinished_files(self) -> None:
        def is_late(request: Any) -> bool:
            sent.append(request[2].count(b"\n") if request[1].startswith("/v1/batch") else 0)
            return sum(sent) > KEYS * 0.9

        self.put_keys()
        self.run_it(self.source, "backup", "monday", "--namespace=cache", "--workers=2")
        for has_notes in True, False:
            sent = list[int]()
            self.kill_at(self.target, is_late, "restore", "monday")
            relay, reads = self.relay(self.target), list[str]()
            relay.hold = lambda request: reads.extend(RANGE.findall(request[1]))
            if not has_notes:
                shutil.rmtree(self.folder / "home/quorate/restores")
            self.run_it(self.target, "restore", "monday", "--workers=2", relay.option)
            self.assertLess(relay.lines, KEYS / 4)
            self.assertEqual(bool(reads), not has_notes)
            self.run_it(self.target, "verify", "monday", "--cluster")
            self.copy.delete_prefix("cache", "many/")

    def test_the_status_fails_if_no_increment_can_follow(self) -> None:
        def back_up() -> str:
            self.run_it(self.source, "backup", "kept", "--keep=1d", "--max-age=1h")
            return json.dumps(self.source.client().request("GET", "/v1/cluster").json)

        back_up()
        for is_told in False, True:
            self.lose_positions()
            self.assertEqual("raise changes_bytes" in back_up(), is_told)
        self.assertNotIn("raise changes_bytes", back_up())


if __name__ == "__main__":
    unittest.main()
