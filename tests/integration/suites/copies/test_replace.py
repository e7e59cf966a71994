#!/usr/bin/env python3
# labels: integration long
"""restore --replace exits with 0 only if the cluster equals the backup, and keeps to its choice."""
import copy
import os
import pathlib
import pty
import re
import subprocess
import sys
import tempfile
import unittest
from typing import Any, Callable
from unittest import mock

from chance import drawn
from clients.javascript import quorate
from cluster import ROOT, ClusterTest
from operations.command import UNATTENDED, begin_command, run_command
from operations.copies import Data, Writer, read_cluster
from preloaded import COMMAND
from security.certificates import Certificates, TlsTest
from security.guarded import ADMIN, GuardedCluster, GuardedTest, add_settings
from traffic.step_relay import StepRelay

KINDS = {"default": "mixed", "bank": "cas", "cache": "lww", "social": "crdt"}
ROUNDS = 6


class Random(GuardedTest):
    def setUp(self) -> None:
        self.chance, certificates, cluster = drawn("replace"), Certificates(), GuardedCluster()
        self.addCleanup(certificates.remove)
        add_settings(cluster.proxies[0], f'tls : {{ port = 0; key = "{certificates.proxy_key}"; '
                                         f'certificate = "{certificates.proxy_pem}"; }};')
        self.begin(cluster)
        self.enterContext(mock.patch.dict(os.environ, XDG_STATE_HOME=str(cluster.folder)))
        self.relay = StepRelay(self, TlsTest.port_of(self.first))
        self.client = self.enterContext(quorate.Quorate(
            f"http://127.0.0.1:{self.first.http_port}", token=ADMIN, timeout=120,
            headers=lambda: {"Quorate-Closing": "restore"}))
        self.writer, self.data = Writer(self.client, self.chance), Data({one: {} for one in KINDS})
        token = self.quorate("token", "add", "restorer", "--write=*", "--operate").stdout.strip()
        self.words = [COMMAND, "--url", f"https://localhost:{self.relay.http_port}", "--timeout=3",
                      "--cacert", certificates.authority_pem, f"-HAuthorization: Bearer {token}",
                      "restore", cluster.folder / "saved", "--replace", "--yes"]
        self.names, self.prefixes = list(KINDS), tuple[str, ...]()

    def write(self, count: int) -> None:
        for _ in range(count):
            self.writer.write(self.data, KINDS)
            self.writer.write({"social": self.data["social"]}, KINDS)

    def select(self, data: Data, is_chosen: bool) -> dict[Any, Any]:
        return {(name, place): value for name in data for place, value in data[name].items()
                if is_chosen == (name in self.names and place[1].startswith(self.prefixes or ""))}

    def replace(self, act: Callable[[Any], object] = lambda _: None) -> int:
        """Calls `act` at a random step, unless the command ends earlier. Judges the result."""
        left: int = self.chance.randrange(20, 300) * (len(self.prefixes) or 1)
        actions = [act]

        def step(_: bytes) -> None:
            nonlocal left
            # A command has a fence while it writes, and those steps matter most.
            left -= 8 if set(self.cluster.folder.glob("quorate/fences/*/fence")) - fences else 1
            if left < 0 and actions:
                actions.pop()(run)

        fences, self.relay.before = set(self.cluster.folder.glob("quorate/fences/*/fence")), step
        run = subprocess.Popen([*self.words, *(f"--namespace={one}" for one in self.names),
                                *(f"--prefix={one}" for one in self.prefixes)], **UNATTENDED)
        self.said = run.communicate()[0]
        found = read_cluster(self.client, list(KINDS))
        self.assertEqual(self.select(found, False), self.select(self.data, False), self.said)
        if run.returncode == 0:
            self.assertEqual(self.select(found, True), self.select(self.saved, True), self.said)
        self.data = found
        return run.returncode

    def test_it_is_killed_at_random_steps(self) -> None:
        self.write(60)
        self.saved = copy.deepcopy(self.data)
        self.quorate("backup", self.cluster.folder / "saved")
        for number in range(ROUNDS):
            self.names = ["social", *self.chance.sample(list(KINDS)[:3], 2)]
            self.prefixes = tuple(self.chance.sample("abcde", self.chance.choice([0, 0, 2])))
            self.write(25)
            if number == ROUNDS - 2:
                self.chance.choice(self.cluster.nodes).kill()
            self.replace(subprocess.Popen.kill)
            self.assertEqual(self.replace(), 0, self.said)


class Operator(ClusterTest):
    options = {"nodes": 1}
    cluster: Any

    def setUp(self) -> None:
        super().setUp()
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.enterContext(mock.patch.dict(os.environ, XDG_STATE_HOME=str(self.folder)))
        self.proxy, self.saved = self.cluster.proxies[0], self.folder / "saved"

    def quorate(self, *words: Any, status: int = 0) -> str:
        run = run_command(self.proxy, *words, status=status)
        return run.stderr if status else run.stdout

    def type(self, lines: str) -> str:
        run = subprocess.run(["sh", "-euc", lines], cwd=self.folder, **UNATTENDED, env={
            **os.environ, "QUORATE_URL": f"http://127.0.0.1:{self.proxy.http_port}",
            "PYTHONPATH": f"{ROOT}/api/clients/python",
            "PATH": f"{ROOT}/deploy:{ROOT}/api/examples/bank:{os.path.dirname(sys.executable)}:"
                    + os.environ["PATH"]})
        self.assertEqual(run.returncode, 0, run.stdout)
        return run.stdout

    def answer(self, text: bytes, *words: Any, meanwhile: Callable[[], object] = lambda: None,
               status: int = 1) -> str:
        """Types the answers once the first question is open. Returns all that was said."""
        near, far = pty.openpty()
        self.addCleanup(os.close, near)
        self.addCleanup(os.close, far)
        with begin_command(self.proxy, "restore", self.saved, "--replace", *words,
                           stdin=far) as run:
            said = ""
            while "[y/N]" not in said and run.stdout and (letter := run.stdout.read(1)):
                said += letter
            meanwhile()
            os.write(near, text)
            said += run.communicate()[0]
        self.assertEqual(run.returncode, status, said)
        return said

    def test_the_recipe_of_the_manual_keeps_the_books(self) -> None:
        page = (ROOT / "deploy/docs/recovery.md").read_text().partition("## Going back before")[2]
        go_back, book_again, *_ = re.findall(r"(?s)```sh\n(.*?)```", page)
        (self.folder / "day.csv").write_text("booking;account;amount\n1;till;9\n1;a;-9\n"
                                             "2;till;-2\n2;b;2\n")
        self.type("bank.py open vault; bank.py open ada; bank.py pay vault ada 100\n"
                  "quorate backup backups --keep 14d")
        before = self.quorate("export", "bank").splitlines()
        self.type(f"bank.py open bob; bank.py pay ada bob 40; {book_again}")
        self.quorate("put", "bank/ledger/ada", "0")
        self.quorate("backup", self.folder / "backups", "--keep=14d")
        moment = self.quorate("verify", self.folder / "backups", "--list").split("\n")[3].split()[2]
        self.type(re.sub(r"--before \S+", f"--before {moment} --yes", go_back) + "bank.py audit")
        self.assertCountEqual(self.quorate("export", "bank").splitlines(), before)
        for _ in "once", "twice":
            self.type(book_again)
            self.assertEqual(self.client.request("GET", "/v1/ledgers/bank/till").json["sum"], 7)

    def test_nothing_changes_without_consent_or_after_damage(self) -> None:
        for key in "changed", "deleted":
            self.client.put(key, b"old")
        for _ in range(2):
            self.quorate("backup", self.saved, "--namespace=default", "--keep=1d",
                         "--base-every=1ms")
        self.client.delete("deleted")
        for key in "changed", "added":
            self.client.put(key, b"new")
        self.assertIn("add --yes", self.quorate("restore", self.saved, "--replace", status=2))
        self.assertIn("1 record to delete, 1 to overwrite, 1 to bring back", self.answer(b"n\n"))
        max(self.saved.glob("*Z/default.ndjson.gz")).write_bytes(b"")
        self.assertIn("in doubt", self.quorate("restore", self.saved, "--replace", "-y", status=1))
        self.assertEqual([self.client.get(key).body for key in ("changed", "added")], [b"new"] * 2)

    def test_it_asks_again_only_if_clients_have_written_during_the_question(self) -> None:
        def put(value: bytes) -> None:
            self.assertLess(self.client.put("asked", value).status, 300)

        put(b"saved")
        self.quorate("backup", self.saved, "--namespace=default", "--namespace=social")
        put(b"counted")
        # No type of data may read differently the second time.
        client = self.enterContext(quorate.Quorate(f"http://127.0.0.1:{self.proxy.http_port}"))
        client.put("social", "brief", "x", ttl=3600)
        client.append("social", "posts", "x")
        client.add_elements("social", "friends", ["ada", "bob"])
        client.add("social", "likes", 1)
        # The counts stay the same, because the key differed already.
        self.answer(b"y\nn\n", meanwhile=lambda: put(b"unseen"))
        self.assertEqual(self.client.get("asked").body, b"unseen")
        for questions, meanwhile in (1, lambda: None), (2, lambda: put(b"unseen")):
            said = self.answer(b"y\ny\n", meanwhile=meanwhile, status=0)
            self.assertEqual(said.count("[y/N]"), questions, said)
            self.assertEqual(self.client.get("asked").body, b"saved")

    def test_a_quota_stops_it_before_the_first_delete_or_not_at_all(self) -> None:
        self.quorate("namespace", "add", "shop", "--kind=cas")
        self.quorate("put", "shop/cart", "small")
        self.quorate("backup", self.saved, "--namespace=shop")
        self.quorate("put", "shop/order", 20_000 * "x")
        self.quorate("put", "shop/cart", 20_000 * "x")
        for quota, status, keys in ("15KB", 1, 2), ("30KB", 0, 1):
            self.quorate("namespace", "set", "shop", "--bytes-max", quota)
            said = self.quorate("restore", self.saved, "--replace", "--yes", status=status)
            self.assertEqual("nothing was replaced" in said, bool(status))
            self.assertEqual(self.quorate("ls", "shop/").count("/"), keys)
        self.quorate("namespace", "remove", "--yes", "shop")

    def test_a_backup_that_is_not_of_one_moment_is_taken_with_a_warning(self) -> None:
        self.quorate("backup", self.saved, "--namespace=bank", "--no-snapshot")
        self.assertRegex(self.quorate("restore", self.saved, "--replace", "--yes"),
                         "(?s)not of one moment.*restored .*not of one moment.*check the books")

    def test_settings_change_only_after_the_question(self) -> None:
        self.quorate("put", "cache/long", 200 * "x")
        self.quorate("backup", self.saved, "--namespace=cache")
        self.quorate("namespace", "add", "narrow", "--kind=lww", "--value-max=100")
        for name in "narrow", "missing":
            before = self.client.request("GET", "/v1/cluster/map").json
            self.assertIn("1 to bring back", self.answer(b"n\n", "--settings", "--into", name))
            self.assertEqual(self.client.request("GET", "/v1/cluster/map").json, before)
            self.quorate("restore", self.saved, "--replace", "-y", "--settings", "--into", name)
            self.assertEqual(self.quorate("get", f"{name}/long"), 200 * "x")


if __name__ == "__main__":
    unittest.main()
