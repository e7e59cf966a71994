#!/usr/bin/env python3
# labels: integration long
"""Backups, uploads and restores are interrupted at random moments, beside a destination that cuts,
stalls and refuses. No good backup is lost, and no write of a client is undone."""
import contextlib
import json
import os
import pathlib
import signal
import subprocess
import tempfile
import threading
import time
import unittest
from typing import Any, Callable
from unittest import mock

from chance import drawn
from clients.javascript import quorate
from cluster import ClusterTest, Threads, wait_until
from operations.command import begin_command, run_command
from operations.copies import connect_client, read_backup, read_cluster
from operations.faulty_bucket import CUT, REFUSE, STALL, THERE, Bucket
from security.guarded import ADMIN, GuardedCluster, GuardedTest
from traffic.step_relay import StepRelay

KINDS, BACKUPS = ("mixed", "lww", "cas"), 8
# SIGHUP stands for Ctrl-C on ssh, which only closes the command's output.
ENDS = [signal.SIGKILL, signal.SIGINT, signal.SIGTERM, signal.SIGHUP]


def interrupt(run: "subprocess.Popen[str]", how: int) -> None:
    assert run.stdout
    if how == signal.SIGHUP:
        run.stdout.close()
    else:
        run.send_signal(how)


class Random(GuardedTest):
    def setUp(self) -> None:
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.bucket, self.chance = Bucket(self, self.folder), drawn("interruptions")
        self.job = ["backup", self.folder / "chains", "--keep=1ms", "--copy-to", THERE]
        self.data: dict[str, str] = {}
        self.states: list[dict[str, str]] = []
        self.newest = {"here": -1, "there": -1}

    def connect(self, proxy: Any, token: str = ADMIN) -> Any:
        return self.enterContext(quorate.Quorate(f"http://127.0.0.1:{proxy.http_port}",
                                                 token=token, timeout=120))

    def disturb(self, proxy: Any, words: list[Any], has_come: Callable[[], Any]) -> int:
        """Runs a command with a faulty destination, and interrupts it soon after that moment."""
        first, fault = self.chance.randrange(40), self.chance.choice([CUT, STALL, REFUSE])
        faulty = range(first, first + self.chance.choice([0, 1, 3, 100]))
        delay, how = self.chance.random() ** 3 / 5, self.chance.choice(ENDS)
        self.bucket.counts.clear()
        self.bucket.fault = lambda *_: fault if self.bucket.counts.total() in faulty else None
        with begin_command(proxy, "-H", f"Authorization: Bearer {ADMIN}", "--timeout=3", *words,
                           start_new_session=True, env={
                               **os.environ, "TMPDIR": str(self.folder), "RCLONE_TIMEOUT": "500ms",
                               "RCLONE_LOW_LEVEL_RETRIES": "1"}) as run:
            wait_until(lambda: run.poll() is not None or has_come(), 120, "the moment has come")
            time.sleep(delay)
            interrupt(run, how)
            run.wait()
            with contextlib.suppress(ProcessLookupError):  # rclone may have outlived SIGKILL.
                os.killpg(run.pid, signal.SIGKILL)
        self.bucket.heal()
        return run.returncode

    def after_requests(self, most: int) -> Callable[[], bool]:
        count = self.chance.randrange(most)
        return lambda: self.bucket.counts.total() >= count

    def change_source(self, count: int) -> None:
        for _ in range(count):
            key = f"key-{self.chance.randrange(1000)}"
            self.data[key] = self.chance.randbytes(self.chance.choice([8, 8, 8000])).hex()
            self.source.put("default", key, self.data[key])
        self.states.append(dict(self.data))

    def check_backups(self, status: int) -> None:
        """Each backup with a manifest is whole, and the newest is never older than before."""
        here = [path.parent for path in self.folder.glob("chains/*Z/manifest.json")]
        for place, folders in ("here", here), ("there", self.bucket.backups()):
            found = [self.states.index({key: value for (_, key, _), value in
                                        read_backup(one, "default")["default"].items()})
                     for one in folders]
            newest = max([-1, *found])
            self.assertGreaterEqual(newest, self.newest[place] if status else len(self.states) - 1)
            self.newest[place] = newest

    def interrupt_backups(self) -> None:
        for _ in range(BACKUPS):
            self.change_source(20)
            before = set(self.folder.glob("chains/*Z"))
            self.check_backups(self.disturb(
                self.first, [*self.job, f"--base-every={self.chance.choice(['1ms', '1d'])}"],
                self.after_requests(40) if self.chance.random() < 0.7 else
                lambda: not set(self.folder.glob("chains/*Z")) <= before))

    def interrupt_restores(self, proxy: Any, name: str) -> None:
        token = self.quorate("token", "add", name, f"--write={name}").stdout.strip()
        self.change_source(20)
        self.check_backups(self.quorate(*self.job).returncode)
        self.quorate("token", "revoke", name)
        words = ["restore", THERE, "--namespace=default", f"--into={name}", "--tokens"]
        admin, client = self.connect(proxy), self.connect(proxy, token)
        wanted, keys, has_written = dict(self.data), sorted(self.data), list[bool]()

        def read() -> dict[str, str]:
            return {key: value.text for key, value in admin.items(name)}

        def write_once_let_in(_: int) -> None:
            while not has_written and not application.stop.wait(0.1):
                with contextlib.suppress(quorate.QuorateError):
                    client.get(name, keys[0])
                    has_written.append(read() == wanted)
            if has_written:
                client.put(name, keys[1], "new")
                wanted[keys[1]] = "new"
            for key in keys[::50] if has_written else []:
                client.delete(name, key)
                del wanted[key]

        application = Threads(write_once_let_in, 1)
        with application:
            for has_come in self.after_requests(25), read, lambda: has_written:
                if self.disturb(proxy, words, has_come) == 0:
                    self.assertLessEqual(set(keys) - set(keys[::50]), read().keys())
            run = run_command(proxy, "-H", f"Authorization: Bearer {ADMIN}", *words)
            self.assertRegex(run.stdout + run.stderr, f"\n  {name} |is not empty")
            wait_until(lambda: has_written, 30, "the application is let in")
        self.assertEqual(has_written, [True])
        for home in "state", "another-machine":
            with mock.patch.dict(os.environ, XDG_STATE_HOME=str(self.folder / home)):
                run_command(proxy, "-H", f"Authorization: Bearer {ADMIN}", *words, status=1)
            self.assertEqual(read(), wanted)

    def test_nothing_is_lost(self) -> None:
        self.begin(GuardedCluster(nodes=1))
        self.source = self.connect(self.first)
        self.interrupt_backups()
        target = self.enterContext(GuardedCluster(nodes=1, namespaces=[
            {"id": number, "name": kind, "kind": kind, "timeout_ms": 10000}
            for number, kind in enumerate(KINDS, 1)]))
        for kind in KINDS:
            self.interrupt_restores(target.proxies[0], kind)


class TwoRestores(ClusterTest):
    """The first one is forgotten, and somebody repeats it on another machine."""

    options = {"nodes": 1}
    cluster: Any

    def setUp(self) -> None:
        super().setUp()
        self.proxy = self.cluster.proxies[0]
        self.q = self.enterContext(connect_client(self.cluster))
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.enterContext(mock.patch.dict(os.environ, XDG_STATE_HOME=str(self.folder / "second")))
        self.may_go_on = threading.Event()

    def lose_keys(self, name: str, count: int = 2) -> None:
        run_command(self.proxy, "import", name, status=0, stdin="".join(
            json.dumps({"op": "put", "key": f"{self.prefix}{number}", "value": "old"}) + "\n"
            for number in range(count)).encode())
        self.back_up(name)
        run_command(self.proxy, "del", "--prefix", f"{name}/{self.prefix}", status=0)

    def back_up(self, name: str) -> None:
        saved = f"{tempfile.mkdtemp(dir=self.folder)}/saved"
        run_command(self.proxy, "backup", saved, f"--namespace={name}", status=0)
        self.words = ["restore", saved, f"--prefix={self.prefix}"]

    def begin_held_up(self, *options: str, at: bytes = b"GET /livez") -> "subprocess.Popen[str]":
        """Returns a restore that has compared, and whose first such request since is held up."""
        def hold(request: bytes) -> None:
            if request.startswith(at) and any(home.glob("quorate/fences/*")):
                is_held.set()
                self.may_go_on.wait()

        home = pathlib.Path(tempfile.mkdtemp(dir=self.folder))
        self.relay: Any = StepRelay(self, self.proxy.http_port)
        is_held, self.relay.before = threading.Event(), hold
        self.may_go_on.clear()
        run = self.enterContext(begin_command(self.relay, *self.words, *options,
                                              env={**os.environ, "XDG_STATE_HOME": str(home)}))
        self.addCleanup(run.kill)
        self.addCleanup(self.may_go_on.set)
        wait_until(is_held.is_set, 60, "it is about to write")
        return run

    def assert_gives_way(self, first: "subprocess.Popen[str]", name: str) -> None:
        before = read_cluster(self.q, [name])
        first.send_signal(signal.SIGCONT)
        self.may_go_on.set()
        self.assertIn("writes nothing more", first.communicate()[0])
        self.assertEqual((first.returncode, read_cluster(self.q, [name])), (1, before))

    def freeze(self, *options: str, **place: Any) -> "subprocess.Popen[str]":
        (first := self.begin_held_up(*options, **place)).send_signal(signal.SIGSTOP)
        return first

    def test_a_frozen_one_undoes_no_write_or_delete(self) -> None:
        for name, options in ("cache", ""), ("default", "--merge"), ("bank", "--replace -y"), \
                ("social", "--only-missing"):
            self.lose_keys(name)
            first = self.freeze(*options.split())
            run_command(self.proxy, *self.words, status=0)
            self.q.put(name, f"{self.prefix}0", "new")
            self.q.delete(name, f"{self.prefix}1")
            self.assert_gives_way(first, name)

    def test_a_frozen_one_resets_no_counter(self) -> None:
        self.q.add("social", self.prefix, 5)
        self.back_up("social")
        self.q.delete_counter("social", self.prefix)
        first = self.freeze()
        run_command(self.proxy, *self.words, status=0)
        self.q.add("social", self.prefix, 1)
        self.assert_gives_way(first, "social")

    def test_a_request_that_is_on_its_way_overwrites_nothing(self) -> None:
        for name in "bank", "cache":
            self.lose_keys(name)
            first = self.freeze(at=b"POST /v1/batch")
            run_command(self.proxy, *self.words, status=0)
            self.q.put(name, f"{self.prefix}0", "new")
            self.assert_gives_way(first, name)

    def test_a_slow_one_resets_no_counter(self) -> None:
        self.q.add("social", self.prefix, 5)
        self.back_up("social")
        self.q.delete_counter("social", self.prefix)
        first = self.begin_held_up(at=b"POST /v1/batch")
        run_command(self.proxy, *self.words, status=0)
        self.q.add("social", self.prefix, 1)
        self.assert_gives_way(first, "social")

    def test_each_end_has_its_status_and_a_finished_one_brings_nothing_back(self) -> None:
        self.lose_keys("cache")
        for how, status in (signal.SIGHUP, 1), (signal.SIGTERM, -signal.SIGTERM):
            interrupt(first := self.begin_held_up(), how)
            self.assertEqual(first.wait(), status)
        run_command(self.proxy, *self.words, status=0)
        self.q.delete("cache", f"{self.prefix}0")
        self.assertIn("--only-missing", run_command(self.proxy, *self.words, status=1).stderr)
        self.assertRaises(quorate.NotFound, self.q.get, "cache", f"{self.prefix}0")


if __name__ == "__main__":
    unittest.main()
