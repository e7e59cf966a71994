#!/usr/bin/env python3
# labels: integration long
"""What a container runs: quorate run, with right and wrong cluster files, and quorate try run.
Their ports are fixed, so they get their own network. test_five_commands.py has the services."""
import contextlib
import json
import os
import pathlib
import re
import shutil
import signal
import subprocess
import sys
import threading
import time
import unittest
from concurrent.futures import ThreadPoolExecutor
from typing import Iterator
from unittest import mock

from client import Client
from cluster import FAKETIME, ROOT, wait_until
from hosts.foreground import InForeground
from own_network import in_own_network
from traffic.payments import book, transact

TWO_DAYS_AGO = {**FAKETIME, "FAKETIME": "-2d"}


@in_own_network()
class Foreground(InForeground):
    def stop(self, process: subprocess.Popen) -> None:
        process.terminate()
        self.assertEqual(process.wait(), 0)
        self.assertEqual(subprocess.check_output(["ss", "-Hltn", "sport = 7101"]), b"")

    def curl(self, path: str, *options: str, header: str = "1/joined/machine.header") -> str:
        return subprocess.check_output(
            ["curl", "-s", "-H", f"@{header}", *options, f"http://127.0.0.1:7000/{path}"],
            cwd=self.folder, text=True)

    def assert_refused(self, line: str, why: str) -> None:
        def look() -> dict[pathlib.Path, int]:
            return {path: path.stat().st_mtime_ns for path in self.folder.rglob("*")}
        before = look()
        self.assertIn(why, self.quorate(line, 1))
        self.assertEqual(look(), before)

    def test_a_machine_takes_only_its_own_file_and_never_founds_over_data(self) -> None:
        for name in "ab":
            self.quorate(f"new {name}.secret 127.0.0.1")
        self.assertEqual((self.folder / "a.secret").stat().st_mode & 0o077, 0)
        self.assert_refused("new a.secret 127.0.0.1", "exists")
        text = (self.folder / "a.secret").read_text()
        (self.folder / "old.secret").write_text(text.replace("\n", "\r\n"))
        (self.folder / "cut.secret").write_text(text[:-100])
        self.assert_refused("run cut.secret", "damaged or incomplete")
        self.assert_refused("run a-authority.pem", "not a cluster file")

        machine = self.start_machine(1)
        self.await_words(1, ": joined")
        self.assertNotIn("file.readable", (self.folder / "1.log").read_text())
        self.assertIn("401", self.quorate("ls default --url http://127.0.0.1:7000", 1))
        self.assertIn("does not fit this file", self.quorate("run b.secret", 1, number=2))
        self.assertIn("so it is not replaced", self.quorate("run a.secret", 1, number=2))
        self.assertIn("To move that node", self.quorate("run a.secret --address 127.0.0.2", 1))
        self.assertRegex(self.quorate("status --wait 100"), r"proxies:\n.*:7000 ")
        self.assertIn("quorate_node_serving 1", self.curl("metrics/nodes/_local"))
        self.assertIn("Added 0 tokens", self.quorate("token import 1/access.conf --wait 0"))
        wait_until(lambda: subprocess.call(self.command(1, "rotate a.secret")) == 0, 60,
                   "the cluster is well enough for a rotation")
        self.stop(machine)
        machine = self.start_machine(1)
        self.await_words(1, ": joined")
        self.assertIn("default", self.quorate("namespace list"))
        self.assertIn("rotated out", self.quorate("run old.secret", 1, number=2))
        self.assertFalse((self.folder / "2").exists())
        self.stop(machine)

        self.assert_refused("run old.secret", "rotated out")
        self.assert_refused("run b.secret", "another cluster")
        for action in "run", "reset":
            self.assert_refused(f"try {action}", "has joined a cluster")
        self.assert_refused("run a.secret --proxy-only", "has a node's data")
        self.assertIn("a copy of your own", self.quorate("rotate 1/joined/cluster.secret", 2))
        (self.folder / "1/map.json").write_text('{"cluster": "0123456789abcdef"}')
        self.assert_refused("run a.secret", "belong to different clusters")
        shutil.rmtree(self.folder / "1/joined")
        (self.folder / "1/map.json").unlink()
        self.assert_refused("run old.secret", "no new cluster is founded")
        (self.folder / "1/node/IDENTITY").unlink()
        self.assert_refused("run old.secret", "is not empty")

    def test_what_cannot_work_is_refused_before_anything_is_written(self) -> None:
        self.assertIn("can have 256 nodes", self.quorate(
            "new a.secret " + " ".join(f"m{number}" for number in range(257)), 2))
        self.assertIn("power of two", self.quorate("new a.secret 127.0.0.1 --partitions 1000", 2))
        self.quorate("new a.secret 127.0.0.1")
        text = (self.folder / "a.secret").read_text()
        run = subprocess.run([*self.command(1, "run"), text], capture_output=True, text=True)
        self.assertEqual(run.stderr,
                         "quorate: give the name of the cluster file, and not its contents\n")
        self.assert_refused("run a.secret --proxy-only", "without this machine's node")
        self.assert_refused("run a.secret --replace node-1", "no machine of the cluster")
        with mock.patch.dict(os.environ, QUORATE_PROXY_TLS_CERTIFICATE="own.pem",
                             QUORATE_PROXY_LISTEN_PLAIN="false"):
            self.assert_refused("run a.secret", "remove listen.plain")
        (self.folder / "1/store").mkdir(parents=True)
        self.assert_refused("run a.secret", "a node that was set up by hand")

    def test_a_machine_backs_up_to_its_destination_and_spares_its_volume(self) -> None:
        (volume := self.folder / "1").mkdir()
        subprocess.run(["mount", "-t", "tmpfs", "-o", "size=2g", "tmpfs", volume], check=True)
        self.addCleanup(subprocess.check_call, ["umount", "--lazy", volume])
        (config := self.folder / "own.conf").write_text(
            f"[offsite]\ntype = alias\nremote = {self.folder}/there\n")
        with mock.patch.dict(os.environ, RCLONE_CONFIG=str(config)):
            self.quorate("new a.secret 127.0.0.1 --backup-to offsite:")
        with mock.patch.dict(os.environ, QUORATE_BACKUP_OPTIONS="14d"):
            self.assertIn("include --keep", self.quorate("run a.secret", 2))
        self.assert_refused("run --back-up", "has joined a cluster")
        self.start_machine(1)
        self.await_words(1, ": joined")
        self.assertIn("There is no backup yet", self.quorate("status --wait 100"))
        self.quorate("token add shop --write default")
        self.assertIn("Copied to offsite:", self.quorate("run --back-up"))
        self.assertIn("shop", next(self.folder.glob("there/*/*/*/manifest.json")).read_text())
        wait_until(lambda: re.search(r"(?i)destination.* \d+ s", self.quorate("status")), 30,
                   "the status has its age")
        with mock.patch.dict(os.environ, QUORATE_BACKUP_OPTIONS="--keep 1d --copy-kep 9d"):
            self.quorate("run --back-up", 2)
        wait_until(lambda: "--copy-kep" in self.curl("v1/cluster"), 30, "the status has it")
        with open(next(volume.glob("backups/chains/*Z")) / "large", "wb") as large:
            large.truncate(shutil.disk_usage(volume).free + (100 << 20))
        self.assertIn("a disk that a node needs too", self.quorate("run --back-up", 1))

    def test_a_missing_disk_is_not_taken_for_a_new_one(self) -> None:
        (disk := self.folder / "disk").mkdir()
        subprocess.run(["mount", "-t", "tmpfs", "-o", "size=2g", "tmpfs", disk], check=True)
        self.quorate("new a.secret 127.0.0.1 127.0.0.2 127.0.0.3")
        for number in 2, 3:
            self.start_machine(number)
        self.enterContext(mock.patch.dict(os.environ, QUORATE_NODE_DATA=f"{disk}/node"))
        first = self.start_machine(1)
        self.await_words(1, ": joined")
        name, = (node["name"] for node in json.loads(self.curl("v1/cluster/map"))["nodes"]
                 if node["host"] == "127.0.0.1")
        first.terminate()
        first.wait()
        subprocess.run(["umount", disk], check=True)
        self.assertIn(f"no disk is mounted at {disk}", self.quorate("run a.secret", 1))
        self.assertEqual(list(disk.iterdir()), [])
        self.start_machine(1, f"--replace {name}")
        self.await_words(1, ": joined")

    def test_a_trial_serves_other_addresses_until_it_is_stopped(self) -> None:
        trial = self.start(1, "try run", QUORATE_LISTEN="0.0.0.0", QUORATE_NODES="1",
                           QUORATE_PROXIES="1", QUORATE_PORT="8080")
        self.await_words(1, "The cluster is running")
        self.assertIn("empty and ready", self.quorate("try reset"))
        time.sleep(1.5)  # It looks for its processes once a second.
        self.assertIn("bank", self.quorate("namespace list --url http://127.0.0.2:8080"))
        by_foreign_name = "namespace list --url http://127.0.0.2:8080 -H Host:page.example"
        self.assertIn("serves only local host names", self.quorate(by_foreign_name, 1))
        self.assertIsNone(trial.poll())
        self.stop(trial)
        trial = self.start(1, "try run", QUORATE_LISTEN="0.0.0.0", QUORATE_PROXY_ACCESS="none")
        self.await_words(1, "The cluster is running")
        self.assertIn("bank", self.quorate(by_foreign_name))
        self.stop(trial)

    def test_the_first_process_of_a_container_misses_no_early_sigterm(self) -> None:
        image = (ROOT / "deploy/container/Containerfile").read_text()
        before = json.loads(re.findall(r'ENTRYPOINT (.*"quorate"\])', image)[0])[:-1]
        self.assertEqual(subprocess.call(
            ["unshare", "--pid", "--fork", *before, sys.executable, "-c",
             "import os, sys; os.kill(os.getpid(), 15); os.execvp('env', sys.argv[1:])",
             *self.command(1, "run absent.secret")]), 143)

    def test_a_machine_token_in_the_list_lasts_until_a_rotation_and_no_longer(self) -> None:
        self.quorate("new a.secret 127.0.0.1")
        machine = self.start_machine(1)
        self.await_words(1, ": joined")
        shutil.copy(self.folder / "1/joined/machine.header", self.folder / "leaked")
        self.assertIn(":2}", self.curl("v1/cluster/tokens", "--data-binary", "@1/access.conf"))
        for name in "machine", "backup":
            self.assertIn("locked out", self.quorate(f"token revoke quorate-{name}", 1))
        for _ in range(3):
            self.quorate("status --wait 100")
            self.quorate("rotate a.secret")
            self.stop(machine)
            machine = self.start_machine(1)
            self.await_words(1, ": joined")
        self.assertNotIn("quorate-", self.quorate("token list"))
        wait_until(lambda: "unauthenticated" in self.curl("v1/namespaces", header="leaked"), 30,
                   "the proxy has followed the list")

    def kill(self, machine: subprocess.Popen) -> None:
        children = pathlib.Path(f"/proc/{machine.pid}/task/{machine.pid}/children").read_text()
        for pid in machine.pid, *map(int, children.split()):
            os.kill(pid, signal.SIGKILL)
        machine.wait()

    @contextlib.contextmanager
    def paying(self) -> Iterator[list[int]]:
        """Each payment is tried once. Yields the amounts, which grow until the block ends."""
        token = (self.folder / "1/joined/machine.header").read_text().partition(": ")[2].strip()
        client, done, paid = Client(7000, 60), threading.Event(), list[int]()
        self.addCleanup(client.close)

        def pay() -> None:
            while not done.wait(0.05):
                amount = len(paid) + 1
                answer = transact(client, [book(f"from-{amount % 16}", -amount),
                                           book("shop", amount)], headers={"Authorization": token})
                self.assertEqual(answer.status, 200, answer)
                paid.append(amount)

        with ThreadPoolExecutor() as pool:
            payer = pool.submit(pay)
            try:
                wait_until(lambda: len(paid) > 5 or payer.done(), 60, "payments are made")
                yield paid
            finally:
                done.set()
                payer.result()

    def assert_booked(self, paid: list[int]) -> None:
        ledger = json.loads(self.curl("v1/ledgers/bank/shop?limit=1"))
        self.assertEqual(ledger["sum"], sum(paid))

    def test_machines_with_two_nodes_are_lost_one_by_one(self) -> None:
        self.gib = 2
        self.quorate("new a.secret 127.0.0.1 127.0.0.2 127.0.0.3 --partitions 64")
        machines = {number: self.start_machine(number, "--nodes 2") for number in (1, 2, 3)}
        for number in machines:
            self.await_words(number, ": joined", 60)
        self.await_words(1, "needs ports 7101, 7102, 7201 and 7443")
        self.assertIn("3 machines with 6 nodes are up", self.quorate("status --wait 100"))
        self.assertIn("One machine may be", self.quorate("status --may-stop --wait 100"))
        self.assertIn("quorate_node_serving 1", self.curl("metrics/nodes/_local_n2"))
        name = json.loads(self.curl("v1/cluster/map"))["nodes"][4]["name"]
        self.assertIn("on one machine", self.quorate(f"remove --yes --machine {name}", 1))
        self.assertIn("keeps them", self.quorate("run a.secret --nodes 1", 1))
        self.quorate("namespace add bank --kind cas --timeout-ms 30000")

        with self.paying() as paid:
            self.kill(machines[3])
            wait_until(lambda: f"quorate join --replace {name} <" in self.curl("v1/cluster"), 60,
                       "the status has the remedy")
            machines[4] = self.start_machine(4, f"--replace {name}")
            self.await_words(4, ": joined", 120)
        self.assertEqual((self.folder / "4.log").read_text().count("is under way. To cancel"), 1)
        self.assertIn("3 machines with 6 nodes are up", self.quorate("status --wait 100"))
        self.assert_booked(paid)
        self.quorate("backup saved")

        self.quorate("put --level all default/colour blue")
        for number in 2, 4:
            self.kill(machines.pop(number))
        self.follow_the_advice_on_a_lost_majority(machines)
        self.assertEqual(self.quorate("get --level all default/colour"), "blue")

        for number in 1, 5, 6:
            self.kill(machines[number])
        shutil.rmtree(self.folder / "1")
        (self.folder / "a.secret").rename(self.folder / "lost.secret")
        self.quorate("new a.secret --from lost.secret 127.0.0.1")
        self.start_machine(1, "--nodes 3")
        self.await_words(1, ": joined", 60)
        self.assertIn("Its 3 nodes keep one copy", self.quorate("status --wait 100"))
        self.assertEqual(json.loads(self.curl("v1/cluster"))["partitions"], 64)
        self.quorate("restore saved --settings")
        self.assert_booked(paid)

    def follow_the_advice_on_a_lost_majority(self, machines: dict[int, subprocess.Popen]) -> None:
        said = self.quorate("status --wait 5", 1)
        self.assertNotIn("the setting name", said)
        recover = re.findall(r"join --replace NODE, .*?: quorate (.*?--accept-loss)", said)[-1]
        for number, name in zip((5, 6), recover.split()[1:]):
            machines[number] = self.start_machine(number, f"--replace {name}")
            recover = re.sub(r"NEW\d=HOST:PORT", f"new-{number}=127.0.0.{number}:7101", recover, 1)
        for number in 5, 6:
            self.await_words(number, "trying again", 60)
        self.quorate(f"{recover} --destroyed --yes")
        for number in 5, 6:
            self.await_words(number, ": joined")

    def test_the_third_machine_brings_three_copies(self) -> None:
        self.quorate("new a.secret 127.0.0.1")
        machines = {}
        for number, words in (1, ": joined"), (2, "add a third machine"), (3, "cannot be undone"):
            machines[number] = self.start_machine(number, "--nodes 2" * (number == 1))
            self.await_words(number, words)
            self.quorate(f"put default/key-{number} value")
            if number < 3:
                self.await_words(number, ": joined")
        # A restart goes on with the work.
        machines[3].terminate()
        machines[3].wait()
        machines[3] = self.start_machine(3)
        self.await_words(3, "Done: namespace default has three copies", 120)
        self.await_words(3, ": joined")
        self.assertNotIn("copies", self.quorate("status --wait 100"))
        machines[1].terminate()
        machines[1].wait()
        for number in machines:
            self.assertEqual(self.quorate(f"get default/key-{number}", number=2), "value")
        # The cluster's own state has grown too.
        self.quorate("namespace add more --kind cas", number=2)

    def test_a_machine_can_decline_three_copies(self) -> None:
        self.quorate("new a.secret 127.0.0.1 127.0.0.2")
        for number in 1, 2:
            self.start_machine(number)
        for number in 1, 2:
            self.await_words(number, ": joined")
        self.start_machine(3, "--keep-copies")
        self.await_words(3, ": joined")
        self.assertRegex(self.quorate("status --wait 100"), "two copies .* That was chosen")

    def test_a_file_that_is_over_a_day_old_founds_a_cluster_only_on_request(self) -> None:
        subprocess.run(["env", *(f"{name}={value}" for name, value in TWO_DAYS_AGO.items()),
                        *self.command(1, "new a.secret 127.0.0.1")], check=True)
        self.assert_refused("run a.secret", "no new, empty cluster is founded")
        for options in "--found", "":
            machine = self.start_machine(1, options)
            self.await_words(1, ": joined")
            self.stop(machine)
        shutil.rmtree(self.folder / "1")
        self.assert_refused("run a.secret", "no new, empty cluster is founded")

    def listed_proxies(self, number: int) -> list[str]:
        cluster = json.loads((self.folder / f"{number}/map.json").read_text())
        return [proxy["host"] for proxy in cluster["proxies"]]

    def test_a_revocation_waits_for_a_proxy_that_joined_later(self) -> None:
        self.quorate("new a.secret 127.0.0.1")
        for number, options in (1, ""), (2, "--proxy-only"):
            machine = self.start_machine(number, options)
            self.await_words(number, ": joined")
        self.assertIn("All known proxies", self.quorate("token add shop --watch --wait 60"))
        machine.terminate()
        machine.wait()
        remedy = wait_until(lambda: re.search(r"quorate (remove --proxy [\w-]+)", subprocess.run(
            self.command(1, "status"), capture_output=True, text=True).stdout), 60, "it is missed")
        self.assertIn(remedy[0], self.quorate("token revoke shop --wait 2", 1))
        self.assertIn("add --destroyed", self.quorate(remedy[1], 1))
        self.quorate(f"{remedy[1]} --destroyed")
        self.quorate("token revoke shop --wait 60")

    def test_five_start_at_once_and_the_first_loses_its_volume(self) -> None:
        self.quorate("new a.secret 127.0.0.1 127.0.0.2 127.0.0.3")
        machines = {number: self.start_machine(number) for number in (5, 4, 3, 2, 1)}
        for number in machines:
            self.await_words(number, ": joined")
        self.quorate("put default/colour blue")
        machines[1].terminate()
        machines[1].wait()
        shutil.rmtree(self.folder / "1")
        self.start_machine(1)
        self.await_words(1, ": joined")
        self.assertEqual(self.quorate("get --level all default/colour"), "blue")
        self.assertEqual(self.quorate("status").count(":7101"), 5)
        self.assertCountEqual(self.listed_proxies(1), [f"127.0.0.{one}" for one in machines])

    def test_a_machine_with_a_new_address_has_joined_only_when_the_map_has_that(self) -> None:
        self.quorate("new a.secret 127.0.0.1 127.0.0.2 127.0.0.3")
        machines = {number: self.start_machine(number) for number in (1, 2, 3)}
        for number in machines:
            self.await_words(number, ": joined")
        machines[3].terminate()
        machines[3].wait()
        (self.folder / "3").rename(self.folder / "4")
        self.start_machine(4)
        self.await_words(4, "or run: quorate address")
        said = (self.folder / "4.log").read_text()
        self.assertNotIn(": joined", said)
        self.quorate(re.findall("or run: quorate (.*)", said)[0])
        self.await_words(4, ": joined")
        self.assertEqual(self.listed_proxies(4), ["127.0.0.1", "127.0.0.2", "127.0.0.4"])


if __name__ == "__main__":
    unittest.main()
