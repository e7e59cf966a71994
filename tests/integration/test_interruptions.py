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
import time
import unittest
from typing import Any, Callable
from unittest import mock

from chance import drawn
from cluster import Cluster, Threads, wait_until
from command import begin_command, run_command
from copies import read_backup
from faulty_bucket import CUT, REFUSE, STALL, THERE, Bucket
from guarded import ADMIN, GuardedCluster, GuardedTest
from javascript import quorate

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
            for key in keys[::50] if has_written else []:
                client.delete(name, key)
                del wanted[key]

        application = Threads(write_once_let_in, 1)
        with application:
            for has_come in self.after_requests(25), read, lambda: has_written:
                if self.disturb(proxy, words, has_come) == 0:
                    self.assertLessEqual(set(keys) - set(keys[::50]), read().keys())
            run = run_command(proxy, "-H", f"Authorization: Bearer {ADMIN}", *words)
            self.assertIn(f"\n  {name} ", run.stdout, run.stderr)
            wait_until(lambda: has_written, 30, "the application is let in")
        self.assertEqual(has_written, [True])
        for home in "state", "another-machine":
            with mock.patch.dict(os.environ, XDG_STATE_HOME=str(self.folder / home)):
                run_command(proxy, "-H", f"Authorization: Bearer {ADMIN}", *words, status=3)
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


class TwoRestores(unittest.TestCase):
    def setUp(self) -> None:
        self.cluster = self.enterContext(Cluster(nodes=1))
        self.proxy, self.client = self.cluster.proxies[0], self.cluster.client(namespace="cache")
        self.enterContext(mock.patch.dict(os.environ, XDG_STATE_HOME=str(self.cluster.folder)))
        run_command(self.proxy, "import", "default", status=0, stdin="".join(
            json.dumps({"op": "put", "key": f"key-{number}", "value": "old"}) + "\n"
            for number in range(100)).encode())
        saved = self.cluster.folder / "saved"
        run_command(self.proxy, "backup", saved, "--namespace=default", status=0)
        self.words = ["--timeout=3", "restore", saved, "--into=cache"]

    def begin_held_up(self) -> "subprocess.Popen[str]":
        """Returns a restore that has found the namespace empty, and has written nothing yet. It is
        waiting to read the file of an earlier run, which is a pipe."""
        (fences := self.cluster.folder / "quorate/fences").mkdir(parents=True, exist_ok=True)
        os.mkfifo(pipe := fences / f"{self.cluster.cluster_id}-cache")
        run = self.enterContext(begin_command(self.proxy, *self.words))
        self.addCleanup(run.kill)
        self.pipe = self.enterContext(open(pipe, "w"))
        pipe.unlink()
        return run

    def test_only_one_runs_and_a_frozen_one_writes_nothing_more(self) -> None:
        # This one claims minutes ahead, which must not let the frozen one keep others out so long.
        self.client.delete("key-1", namespace="default")
        run_command(self.proxy, "--timeout=300", *self.words[1:3], "--merge", status=0)
        first = self.begin_held_up()
        self.assertIn("another restore is running in this cluster",
                      run_command(self.proxy, *self.words, status=1).stderr)
        first.send_signal(signal.SIGSTOP)
        run_command(self.proxy, *self.words, status=0)
        self.client.put("key-1", b"new")
        first.send_signal(signal.SIGCONT)
        with self.pipe:
            self.pipe.write("0")
        self.assertIn("writes nothing more", first.communicate()[0])
        self.assertEqual((first.returncode, self.client.get("key-1").body), (1, b"new"))
        self.assertEqual(self.client.get("~restore", namespace="default").status, 404)

    def test_one_ends_with_its_ssh_and_its_repetition_brings_back_no_deleted_key(self) -> None:
        first = self.begin_held_up()
        interrupt(first, signal.SIGHUP)
        first.wait()
        self.assertEqual((first.returncode, self.client.get("key-1").status), (130, 404))
        for _ in range(2):
            self.assertNotIn("waiting", run_command(self.proxy, *self.words, status=0).stderr)
        self.client.delete("key-1")
        self.assertIn("--only-missing", run_command(self.proxy, *self.words, status=1).stderr)
        self.assertEqual(self.client.get("key-1").status, 404)
        run_command(self.proxy, *self.words, "--only-missing", status=0)
        self.assertEqual(self.client.get("key-1").body, b"old")


class HalfDone(GuardedTest):
    def test_what_came_before_an_interrupted_restore_does_not_pass_for_its_end(self) -> None:
        """First the cluster has one of the tokens already, and then it is filled a second time."""
        self.begin(GuardedCluster(nodes=1))
        folder = self.cluster.folder
        self.enterContext(mock.patch.dict(os.environ, XDG_STATE_HOME=str(folder)))
        (folder / "token").write_text(self.quorate("token", "add", "shop", "--write=cache").stdout)
        for key in "a", "b":
            self.quorate("put", f"cache/{key}", "old")
        self.quorate("backup", folder / "saved")
        # With only this kind, no restore has to wait for one that was killed.
        self.begin(GuardedCluster(nodes=1, namespaces=[
            {"id": 1, "name": "cache", "kind": "lww", "timeout_ms": 10000}]))
        self.quorate("token", "add", "shop", "--write=cache", "--token-file", folder / "token")
        words = "restore", folder / "saved", "--namespace=cache", "--tokens"
        (fences := folder / "quorate/fences").mkdir(parents=True)
        for _ in range(2):
            os.mkfifo(pipe := fences / f"{self.cluster.cluster_id}-cache")
            with begin_command(self.first, "-H", f"Authorization: Bearer {ADMIN}", *words) as run, \
                    open(pipe, "w"):
                run.kill()  # It is reading that pipe, just before its first write.
            pipe.unlink()
            self.quorate("put", "cache/a", "old")
            self.quorate(*words)
            self.assertEqual(self.quorate("get", "cache/b").stdout, "old")
            self.quorate("del", "cache/b")
            self.assertIn("cache lacks", self.quorate(*words, status=3).stderr)
            self.quorate("del", "cache/a")


class OtherChoices(GuardedTest):
    """An operator restores in parts, or has begun to set up the new cluster by hand."""

    def setUp(self) -> None:
        self.begin(GuardedCluster(nodes=1))
        self.saved, self.token = self.cluster.folder / "saved", self.cluster.folder / "token"
        self.enterContext(mock.patch.dict(os.environ, XDG_STATE_HOME=str(self.cluster.folder)))
        self.token.write_text(self.quorate("token", "add", "watcher", "--watch").stdout)
        self.quorate("token", "add", "shop", "--write=bank")
        for key in "bank/a", "bank/b", "default/a":
            self.quorate("put", key, "old")
        self.quorate("backup", self.saved)
        self.begin(GuardedCluster(nodes=1))

    def test_a_token_that_was_added_by_hand_lets_no_client_in_before_the_data(self) -> None:
        self.quorate("token", "add", "watcher", "--watch", "--token-file", self.token)
        self.quorate("put", "default/hello", "test")
        self.assertIn("--merge", self.quorate("restore", self.saved, "--tokens", status=1).stderr)
        self.assertNotIn("shop", self.quorate("token", "list").stdout)

    def test_the_tokens_of_a_prefix_protect_its_deletes(self) -> None:
        self.quorate("restore", self.saved, "--namespace=bank", "--prefix=a", "--tokens")
        self.quorate("put", "bank/b", "old")
        self.quorate("del", "bank/a")
        self.assertIn("lacks", self.quorate("restore", self.saved, "--tokens", status=3).stderr)

    def test_each_namespace_is_restored_once(self) -> None:
        self.quorate("token", "add", "watcher", "--watch", "--token-file", self.token)
        self.quorate("restore", self.saved, "--namespace=bank", "--tokens")
        self.quorate("restore", self.saved, "--tokens")
        self.assertEqual(self.quorate("get", "default/a").stdout, "old")
        self.quorate("del", "bank/b")
        self.assertIn("bank lacks", self.quorate(
            "restore", self.saved, "--namespace=bank", "--namespace=cache", status=1).stderr)


if __name__ == "__main__":
    unittest.main()
