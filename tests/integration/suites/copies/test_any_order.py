#!/usr/bin/env python3
# labels: integration long
"""An operator who does everything in every order: random steps on two clusters, a mirror and a
directory of backups, and whatever the commands advise. Whatever a command claims must be true, and
no record that exists only in the second cluster may get lost.

QUORATE_SEEDS=N plays N seeds, beginning at the one that chance.py gives."""
import copy
import datetime
import json
import os
import pathlib
import random
import re
import shutil
import sys
import threading
import time
import unittest
from typing import Any, Callable

from chance import first_seed
from cluster import PATIENCE, Cluster, wait_until
from operations.backups import BackupTest, deliver
from operations.copies import (Data, Writer, connect_client, connect_meddler, read_backup,
                               read_cluster)

KINDS = {"bank": "cas", "shop": "cas", "feed": "lww", "social": "crdt", "misc": "mixed"}
FIRST = ["bank", "shop", "feed", "social"]
STEPS, WHIMS = 20, 8
YEAR = 365 * 86400
CLAIM = re.compile(r"the copy(?: of ([a-z, ]+))? has all writes before (\S+Z)")
BACKUP = re.compile(r"(?m)^(\S+): \d+ namespace.*\n.* completed before (\S+Z)")


class Side:
    """One cluster, with a relay through which the commands reach it."""

    def __init__(self, test: BackupTest, nodes: int) -> None:
        self.cluster = Cluster(
            nodes=nodes, node_settings=f"vote_wait_ms = {int(1000 * PATIENCE)};",
            namespaces=[{"id": number, "name": name, "kind": KINDS[name]}
                        for number, name in enumerate(FIRST, 1)])
        self.cluster.write_map(partitions=2)
        test.enterContext(self.cluster)
        self.relay = test.relay(self.cluster)
        self.url = self.relay.option.removeprefix("--url=")
        self.client = test.enterContext(connect_client(self.cluster))
        self.disks = self.cluster.folder / "disks"

    def names(self) -> list[str]:
        listed = json.loads(self.cluster.proxies[0].get("/v1/namespaces")[2])
        return sorted(one["name"] for one in listed["namespaces"])

    def read(self) -> Data:
        return read_cluster(self.client, self.names())

    def change(self, **spec: Any) -> None:
        """Unlike the command, this does not wait for other proxies."""
        def post(path: str, body: str = "") -> Any:
            """Nodes that have just started may not vote or be connected yet."""
            answer = client.request("POST", f"/v1/cluster/plans{path}", body or None,
                                    {"Content-Type": "application/json"})
            assert answer.status < 300 or answer.status >= 500 or \
                answer.slug == "node-unreachable", answer
            return answer.status < 300 and answer
        client = self.cluster.client()
        plan = wait_until(lambda: post("", json.dumps(spec)), 30, "a plan").json
        done = wait_until(lambda: post(f"/{plan['id']}:apply"), 30, "the plan is carried out")
        wait_until(lambda: client.request("GET", "/v1/cluster/map").json["epoch"] >=
                   done.json["id"], 30, "the proxy has the new map")
        client.close()

    def toggle(self, name: str) -> bool:
        """Removes the namespace, or adds it. Returns whether it is there now."""
        is_there = name in self.names()
        self.change(**{"remove_namespace": {"name": name}} if is_there else
                    {"add_namespace": {"name": name, "kind": KINDS[name]}})
        return not is_there

    def stop_for(self, work: Callable[[Any], object]) -> None:
        for process in reversed(self.cluster.processes()):
            process.terminate()
        for node in self.cluster.nodes:
            work(node)
        for process in self.cluster.processes():
            process.start(wait=False)
        for process in self.cluster.processes():
            process.wait_ready()
        # A position that is taken without some node may be refused once that node answers.
        self.cluster.wait_for_links()

    def copy_disks(self) -> None:
        shutil.rmtree(self.disks, ignore_errors=True)
        self.stop_for(lambda node: shutil.copytree(node.data, self.disks / node.name))

    def put_back(self, is_emptied: bool) -> None:
        def replace(node: Any) -> None:
            shutil.rmtree(node.data)
            if is_emptied:
                node.data.mkdir()
                (node.data / "IDENTITY").write_bytes(identities[node.name])
            else:
                shutil.copytree(self.disks / node.name, node.data)
        identities = {node.name: (node.data / "IDENTITY").read_bytes()
                      for node in self.cluster.nodes}
        self.stop_for(replace)

    def install_again(self) -> None:
        """The cluster keeps its id, and its nodes get new ones."""
        def replace(node: Any) -> None:
            shutil.rmtree(node.data)
            node.replica = self.cluster.init_node(node.data, self.cluster.cluster_id)
            self.cluster.write_map(partitions=2)
        self.stop_for(replace)

    def replace_node(self) -> None:
        new = self.cluster.start_waiting_node(9)
        self.change(replace={"node-1": {"name": new.name, "host": "127.0.0.1", "port": new.port}})
        wait_until(lambda: not json.loads(self.cluster.proxies[0].get("/v1/cluster")[2])["plan"],
                   60, "the node is replaced")


class Operator(BackupTest):
    """Steps are what operators do every day. Whims are rarer, and are drawn apart from them, so
    that a new one leaves the steps of kept seeds as they are. With `has_all_whims`, each comes
    once, in place of the steps."""

    def __init__(self, seed: int, has_all_whims: bool = False) -> None:
        super().__init__("play")
        self.seed, self.chance, self.whim = seed, random.Random(seed), random.Random(f"{seed} whim")
        self.has_all_whims = has_all_whims

    def setUp(self) -> None:
        super().setUp()
        self.first, self.second = (Side(self, 3 if self.seed % 8 == number else 1)
                                   for number in (0, 4))
        self.writer = Writer(self.first.client, self.chance)
        self.data: Data = {name: {} for name in FIRST}
        self.history: list[tuple[float, Data]] = []  # each state, and when it ended
        self.on_disks: Data | None = None
        self.precious: set[tuple[Any, ...]] = set()  # records that only the copy has
        self.late: list[Any] = []
        self.interposing = threading.Lock()
        self.backups: dict[pathlib.Path, Data] = {}
        self.jobs: dict[pathlib.Path, tuple[int, Any]] = {}  # each one's history and namespace
        self.brief: set[pathlib.Path] = set()  # these were made with --keep=1ms
        self.cut_off: set[str] = set()  # backups that the later ones cannot stand in for
        self.installs = 0
        self.is_meddled = False  # the copy was changed by others since the mirror last succeeded
        self.mirrors, self.log = 0, [f"to keep it: test_any_order {self.seed}"]

    def play(self) -> None:
        steps: dict[Any, float] = {
            self.write: 6, self.mirror: 6, self.interrupt_mirror: 3, self.deliver_late: 1,
            self.back_up: 3, self.run_two: 1, self.lose_base: 1, self.verify: 1,
            self.toggle_original: 2, self.toggle_copy: 1, self.set_quota: 1, self.meddle: 1,
            self.copy_disks: 1, self.put_back: 2, self.switch_over: 0.5}
        whims = [self.run_other_job, self.run_with_wrong_clock, self.run_as_root, self.fill_disk,
                 self.run_on_a_share, self.copy_backups, self.flip_a_bit, self.restore_beside_timer,
                 self.verify_with_itself, self.finish_too_early, self.install_first_again,
                 self.install_second_again, self.back_up_another_cluster, self.overwrite_for_good]
        drawn = self.chance.choices(list(steps), list(steps.values()), k=STEPS)
        for whim in self.whim.choices(whims, k=WHIMS if self.seed % 100 != 1 else 0):
            drawn.insert(self.whim.randrange(len(drawn)), whim)
        try:
            for step in [self.write, self.copy_disks, self.write, self.mirror, self.back_up,
                         *(whims if self.has_all_whims else drawn), self.end]:
                self.log.append(f"== {step.__name__}")
                step()
                self.check_precious()
        except BaseException:
            print("\n".join(self.log), file=sys.stderr)
            raise

    # The test's own record

    def change(self, step: Callable[[], object]) -> None:
        before = copy.deepcopy(self.data)
        step()
        self.history.append((time.time(), before))

    def put_in_bank(self, key: str) -> None:
        self.data["bank"]["key", key, ""] = value = f"value of step {len(self.log)}"
        self.first.client.put("bank", key, value)

    def lose(self, step: Callable[[], object]) -> None:
        """The first cluster loses data, which the copy may have."""
        before, there = copy.deepcopy(self.data), self.second.read()
        self.change(step)
        self.cut_off |= self.list_backups()
        self.precious |= {(name, *record) for name, records in before.items()
                          for record in records.items() & there.get(name, {}).items()
                          if record not in self.data.get(name, {}).items()}

    def list_backups(self) -> set[str]:
        return {one.name for one in self.folder.glob("backups/2*")}

    def may_have_ended(self, backup: str, name: str) -> bool:
        return backup in self.cut_off or name == "scratch"

    def has_earlier_bank(self) -> bool:
        """Returns whether an earlier installation's last backup has accounts."""
        last = {self.jobs[one][0]: data["bank"] for one, data in sorted(self.backups.items())
                if one.exists() and one.parent.name == "backups" and "bank" in data}
        return any(bank for installs, bank in last.items() if installs != self.installs)

    def spoil_copy(self) -> None:
        self.is_meddled, there = True, self.second.read()
        self.precious = {(name, *record) for name, *record in self.precious
                         if tuple(record) in there.get(name, {}).items()}

    def check_precious(self) -> None:
        places = [self.second.read()] if self.precious else []
        places += [read_backup(manifest.parent) for pattern in ("mirror-*/replaced-*", "*-2*Z")
                   for manifest in self.folder.glob(f"{pattern}/manifest.json")]
        for name, *record in self.precious:
            self.assertTrue(any(tuple(record) in one.get(name, {}).items() for one in places),
                            f"{name} has lost {str(record)[:100]}")

    def check_claim(self, found: Data, names: list[str] | None, moment: str) -> None:
        """What was found is one state of the first cluster, from that moment or later."""
        seconds = datetime.datetime.fromisoformat(moment.replace("Z", "+00:00")).timestamp()
        states = [data for end, data in self.history if end >= seconds] + [self.data]
        self.assertTrue(any(all(name in data and found.get(name) == data[name]
                                for name in names or data) for data in states),
                        f"{names} at {moment}:\n{found!r:.2000}\nis none of\n{states!r:.4000}")

    # Commands

    def start(self, *words: Any, oddity: tuple = ()) -> Any:
        self.log.append(f"$ {' '.join(map(str, words))} {oddity or ''}")
        return self.begin_preloaded(self.first.cluster, self.first.relay.option, "--timeout=3",
                                    *words, oddity=oddity)

    def judge(self, process: Any, only: str | None = None) -> tuple[int, str]:
        output, errors = process.communicate()
        with self.interposing:
            self.first.relay.rewrite = str
        self.log.append(f"{output}{errors}status {process.returncode}")
        self.assertNotIn("internal error", errors)
        for names, moment in CLAIM.findall(output):
            self.check_claim(self.second.read(), names.split(", ") if names else None, moment)
        for name, moment in BACKUP.findall(output) if process.returncode == 0 else []:
            self.backups[self.folder / name] = data = read_backup(self.folder / name)
            self.jobs[self.folder / name] = self.installs, only
            self.check_claim(data, [only] if only else None, moment)
        if not self.is_meddled:
            self.assertNotIn("not as the mirror left it", errors)
        return process.returncode, errors

    def run_timer(self, keep: str, base_every: str = "1h", only: str | None = None,
                  oddity: tuple = (), status: int = 0) -> None:
        before = [one for one in self.backups if one.exists()]
        self.assertEqual(self.judge(self.start(
            "backup", "backups", f"--keep={keep}", f"--base-every={base_every}",
            *([f"--namespace={only}"] if only else []), oddity=oddity), only)[0], status)
        self.check_deleted(before, only, may_delete=keep == "1ms")

    def check_deleted(self, before: list[pathlib.Path], only: str | None, may_delete: bool) -> None:
        """A job keeps what another has asked to keep, and the last copy of each namespace."""
        left = {one for one in self.backups if one.exists()}
        self.brief |= left.difference(before) if may_delete else set()
        had = {one: self.backups[one] for one in before}
        for one in filter(pathlib.Path.exists, before):
            manifest = json.loads((one / "manifest.json").read_text())
            self.backups[one] = {name: records for name, records in had[one].items()
                                 if any(entry["name"] == name for entry in manifest["namespaces"])}
        for gone, data in had.items():
            for name in data.keys() - (self.backups[gone] if gone.exists() else ()):
                self.assertTrue(may_delete and (self.jobs[gone][1] == only or gone in self.brief),
                                f"{name} is deleted from {gone}")
                # If a later one has gone too, it has to pass this same check.
                later = [one for one in left.union(before) if one > gone and name in had.get(
                    one, self.backups[one]) and self.jobs[one][0] == self.jobs[gone][0]]
                self.assertTrue(later or not data[name] and self.may_have_ended(gone.name, name),
                                f"{gone} had the last copy of {name}")

    def newest(self) -> pathlib.Path:
        return max(one for one in self.backups if one.parent.name == "backups")

    def start_mirror(self, *words: str) -> Any:
        return self.start("mirror", f"mirror-{self.mirrors}", "--to", self.second.url, *words)

    def follow_commands(self, advice: str) -> None:
        for line in dict.fromkeys(re.findall(r"(?m)^    quorate (.*)$", advice)):
            run = self.begin_preloaded(self.first.cluster, *line.split())
            self.log.append(f"$ {line}\n{run.communicate()}")
            self.assertEqual(run.returncode, 0)
        for name in re.findall(r"no longer has ([a-z]+)", advice):
            self.second.toggle(name)

    def mirror(self, is_stubborn: bool = False) -> None:
        """Follows the advice for a while, or until the mirror succeeds."""
        options: list[str] = []
        for _ in range(8):
            self.write_meanwhile()
            status, advice = self.judge(self.start_mirror("--once", *options))
            self.check_precious()
            if status == 0:
                self.is_meddled = False
                return
            self.assertIn("What to do", advice)
            if not is_stubborn and self.chance.random() < 0.25:
                return self.switch_over() if "--finish" in advice else None
            self.follow_commands(advice)
            options += re.findall(r"(--repair|--overwrite) --once", advice)
        self.fail("the mirror's advice leads nowhere")

    def interpose(self, sign: str, work: Callable[[], object]) -> None:
        """Does the work when the next command first sends a request with this in its path. That
        request waits, and so do its retries."""
        def rewrite(path: str) -> str:
            with self.interposing:
                if sign in path and left:
                    left.pop()()
            return path
        left, self.first.relay.rewrite = [work], rewrite

    def write_meanwhile(self) -> None:
        """Sometimes a client writes, and a namespace is added, just before a snapshot."""
        def work() -> None:
            if missing := sorted(KINDS.keys() - self.data.keys()):
                self.toggle_original(missing[0])
            self.write()
        if self.chance.random() < 0.2:
            self.interpose("/v1/snapshots", work)

    # Steps

    def write(self) -> None:
        for _ in range(self.chance.randrange(1, 12)):
            self.change(lambda: self.writer.write(self.data, KINDS))

    def interrupt_mirror(self) -> None:
        """One of its writes gets no answer, and arrives much later. The mirror may be killed."""
        def hold(request: Any) -> bool:
            if request[0] == "GET" or "/snapshots" in request[1] or \
                    b'"snapshot' in (request[2] or b"") or next(writes) != 0:
                return False
            self.late.append(request)
            if is_killed:
                process.kill()
            return True
        self.write()
        writes = iter(range(self.chance.randrange(3), -999, -1))
        is_killed = self.chance.randrange(2)
        self.second.relay.hold = hold
        process = self.start_mirror("--once")
        self.judge(process)
        self.second.relay.hold = lambda _: False

    def deliver_late(self) -> None:
        self.write()
        self.mirror(is_stubborn=True)
        before = self.second.read()
        while self.late:
            deliver(self.second.relay.proxy_port, self.late.pop())
        self.assertEqual(self.second.read(), before, "a late request has changed the copy")

    def back_up(self) -> None:
        options = [f"--{name}={self.chance.choice(['1ms', '1h', '1h'])}"
                   for name in ("keep", "base-every")]
        self.write_meanwhile()
        before = [one for one in self.backups if one.exists()]
        process = self.start("backup", "backups", *options)
        if self.chance.random() < 0.15:
            self.first.relay.hold = lambda request: "values=" in request[1] and not process.kill()
        self.assertIn(self.judge(process)[0], (0, -9))
        self.first.relay.hold = lambda _: False
        self.check_deleted(before, None, "--keep=1ms" in options)
        # Only whole chains go, and the newest backup stays.
        newest = max((one for one in self.backups if one.parent.name == "backups"), default=None)
        for folder, data in self.backups.items():
            if folder == newest or folder.exists():
                self.assertEqual(read_backup(folder), data)

    def lose_base(self) -> None:
        """Somebody deletes the backup that the newest one follows."""
        words = ["backup", "backups", "--keep=1h"]
        self.judge(self.start(*words))
        latest = self.folder / "backups" / "latest"
        if since := json.loads((latest / "manifest.json").read_text()).get("since"):
            shutil.rmtree((latest / since["directory"]).resolve())
            self.backups = {}
        self.assertEqual(self.judge(self.start(*words))[0], 0)

    def run_two(self) -> None:
        """The second run begins while the first reads from its snapshot."""
        def run_other() -> None:
            others.append(self.begin_preloaded(self.first.cluster, *words))
            others[0].communicate()
        self.write()
        words = self.chance.choice([
            ["backup", "backups", "--keep=1h"], ["backup", f"plain-{len(self.log)}"],
            ["backup", f"plain-{len(self.log)}"],
            ["mirror", f"mirror-{self.mirrors}", "--to", self.second.url, "--once"]])
        others: list[Any] = []
        self.interpose("snapshot=", run_other)
        statuses = [self.judge(self.start(*words))[0], *(self.judge(one)[0] for one in others)]
        self.assertEqual(statuses[1:], [1] * len(others))

    def verify(self) -> None:
        status = self.judge(self.start("verify", f"mirror-{self.mirrors}", "--to", self.second.url))
        there = self.second.read()
        if status[0] == 0 and self.is_meddled:
            self.assertFalse([one for one in self.precious if one[1][1] == "foreign"
                              and one[1] in there.get(one[0], {}) and one[0] in self.data
                              and one[0] not in self.log[-1].partition("Not in the copy")[2]])

    def toggle_original(self, name: str | None = None) -> None:
        def step() -> None:
            if self.first.toggle(chosen):
                self.data[chosen] = {}
            else:
                del self.data[chosen]
        chosen = name or self.chance.choice(sorted(KINDS.keys() - {"bank"}))
        self.lose(step)
        if not name and chosen not in self.data and self.chance.random() < 0.6:
            if self.chance.random() < 0.5:
                self.judge(self.start_mirror("--once"))
            self.change(step)

    def toggle_copy(self) -> None:
        name = self.chance.choice(sorted(KINDS.keys() - {"bank"}))
        if not self.second.toggle(name) and self.chance.random() < 0.7:
            self.second.toggle(name)
        self.spoil_copy()

    def set_quota(self) -> None:
        self.second.change(set_namespace={"name": self.chance.choice(self.second.names()),
                                          "bytes_max": self.chance.choice([1000, 100000])})

    def meddler(self, name: str) -> Any:
        return self.enterContext(connect_meddler(self.second.cluster, name))

    def meddle(self) -> None:
        name, value = self.chance.choice(self.second.names()), f"foreign {len(self.log)}"
        key = self.chance.choice(["foreign", "a"])
        put = self.meddler(name).batch([{"op": "put", "ns": name, "key": key, "value": value}])
        self.spoil_copy()
        if put[0]["status"] < 300:  # it may be beyond a quota
            self.precious.add((name, ("key", key, ""), value))

    def copy_disks(self) -> None:
        for side in self.first, self.second:
            side.copy_disks()
        self.on_disks = copy.deepcopy(self.data)

    def put_first_back(self, is_emptied: bool) -> None:
        self.first.put_back(is_emptied)
        self.data.clear()
        self.data.update({name: {} for name in FIRST} if is_emptied else
                         copy.deepcopy(self.on_disks or {}))

    def put_back(self) -> None:
        is_emptied = self.chance.random() < 0.3
        if self.chance.random() < 0.4:
            self.second.put_back(is_emptied)
            self.spoil_copy()
        else:
            self.lose(lambda: self.put_first_back(is_emptied))

    def switch_over(self) -> None:
        """The first cluster is out of reach. Afterwards a new mirror fills the second again."""
        self.first.relay.hold = lambda _: True
        options: list[str] = []
        for _ in range(5):
            status, advice = self.judge(self.start_mirror("--finish", *options))
            if "The mirror is finished" in self.log[-1] or "no complete copy" in advice:
                break
            self.follow_commands(advice)
            options = re.findall(r"add (--force)", advice)
        self.first.relay.hold = lambda _: False
        self.assertRegex(self.log[-1], "The mirror is finished|no complete copy")
        if not self.is_meddled and any(map(CLAIM.search, self.log)):
            self.assertIn("has all writes", self.log[-1])
        self.assertEqual(self.judge(self.start_mirror("--finish"))[0], status)
        self.late.clear()  # another mirror knows nothing of them, but they are too late by now
        self.mirrors += 1
        self.mirror(is_stubborn=True)

    # Whims

    def run_other_job(self) -> None:
        """It shares the directory. Each job then tries to get rid of all that it may."""
        self.run_timer("1h", only="bank")
        for only in self.whim.choice(sorted(self.data.keys() - {"bank"} or self.data)), None:
            self.run_timer("1ms", "1ms", only)

    def run_with_wrong_clock(self) -> None:
        self.run_timer("1h", "1ms")
        self.run_timer("1h", oddity=("shift_clock", self.whim.choice([YEAR, YEAR, -YEAR])))
        self.run_timer("1h", "1ms")
        self.assertIn("needs no earlier one", self.log[-1])

    def run_as_root(self) -> None:
        """The timer cannot read that run's backup, until it is given back."""
        self.run_timer("1h")
        (closed := self.newest()).chmod(0)
        self.cut_off.add(closed.name)  # no backup can continue one that it cannot read
        try:
            self.run_timer("1h", oddity=("be_no_root",))
        finally:
            closed.chmod(0o700)
        self.assertIn("chown -R", self.log[-1])

    def fill_disk(self) -> None:
        for _ in range(2):
            self.run_timer("1h", "1ms")
        full = "limit_disk", "backups", len(list(self.folder.glob("backups/2*")))
        self.run_timer("1h", oddity=full, status=1)
        self.assertIn("lower --keep", self.log[-1])
        self.run_timer("1ms", oddity=full)

    def run_on_a_share(self) -> None:
        self.write()
        self.run_timer("1ms", self.whim.choice(["1ms", "1h"]), oddity=("be_a_share",))
        self.verify_newest()

    def verify_newest(self) -> None:
        for path in "backups", "backups/latest":
            status = self.judge(self.start("verify", path))[0]
            passed = re.findall(r"Passed over: .*/(\S+) --namespace (\S+)", self.log[-1])
            self.assertEqual([one for one in passed if not self.may_have_ended(*one)], [])
            if path == "backups" and self.has_earlier_bank():
                self.assertIn("bank", [name for _, name in passed])
            self.assertEqual(status, 3 if passed else 0)
            self.assertIn(f"{self.newest().name}: ", self.log[-1])

    def copy_backups(self) -> None:
        """The tool that copies them follows links."""
        self.run_timer("1h")
        shutil.copytree(self.folder / "backups", self.folder / "copied")
        shutil.rmtree(self.folder / "backups")
        (self.folder / "copied").rename(self.folder / "backups")
        self.run_timer("1h")
        self.verify_newest()

    def flip_a_bit(self) -> None:
        self.run_timer("1h")
        file = self.newest() / "manifest.json"
        whole = file.read_bytes()
        for _ in range(4):
            flipped = bytearray(whole)
            flipped[self.whim.randrange(len(whole))] ^= 1 << self.whim.randrange(8)
            file.write_bytes(flipped)
            self.assertEqual(self.judge(self.start("verify", self.whim.choice(
                ["backups", self.newest()])))[0], 1)
        file.write_bytes(whole)

    def restore_beside_timer(self) -> None:
        """Once the restore has opened its backup, the timer makes it old enough to delete."""
        def run_timer() -> None:
            self.write()
            others.append(self.begin_preloaded(
                self.first.cluster, "backup", "backups", "--keep=1ms", "--base-every=1ms"))
            others[0].communicate()
        self.change(lambda: self.put_in_bank("b"))
        self.run_timer("1h")
        wanted, others = self.backups[self.newest()]["bank"], list[Any]()
        self.first.change(add_namespace={"name": "scratch", "kind": "cas"})
        is_ambiguous = self.has_earlier_bank()
        before = [one for one in self.backups if one.exists()]
        for path in self.whim.choice(["backups", "backups/latest"]), self.newest():
            self.interpose("/v1/kv/scratch", run_timer)
            status, said = self.judge(self.start("restore", path, "--namespace=bank",
                                                 "--into=scratch"))
            if "name the backup that you want" not in said:
                break
            is_ambiguous = False
        self.assertFalse(is_ambiguous, "restore has chosen between two installations")
        self.assertEqual((status, others[0].returncode), (0, 0))
        self.assertEqual(self.first.read()["scratch"], wanted)
        self.first.toggle("scratch")
        made = self.folder / BACKUP.findall(others[0].communicate()[0])[0][0]
        self.backups[made], self.jobs[made] = read_backup(made), (self.installs, None)
        self.check_deleted(before, None, may_delete=True)

    def verify_with_itself(self) -> None:
        words = "verify", f"mirror-{self.mirrors}", "--to", self.second.url
        self.assertNotEqual(self.judge(self.begin_preloaded(self.second.cluster, *words))[0], 0)

    def finish_too_early(self) -> None:
        """The copy has lost the bank, and the first cluster can still fill it."""
        self.change(lambda: self.put_in_bank("a"))
        self.mirror(is_stubborn=True)
        for _ in range(2):
            self.second.toggle("bank")
        self.spoil_copy()
        for _ in range(2):
            self.assertEqual(self.judge(self.start_mirror("--finish"))[0], 1)
        self.mirror(is_stubborn=True)

    def install_first_again(self) -> None:
        """The timer goes on before anybody has restored a backup."""
        def step() -> None:
            self.first.install_again()
            self.data.clear()
            self.data.update({name: {} for name in FIRST})
        self.run_timer("1h")
        self.lose(step)
        self.installs += 1
        self.copy_disks()
        for base_every in "1h", "1ms":
            self.run_timer("1ms", base_every)
        self.mirror()

    def install_second_again(self) -> None:
        self.second.install_again()
        self.spoil_copy()
        self.copy_disks()
        if self.whim.randrange(2):
            self.switch_over()
        self.mirror()

    def back_up_another_cluster(self) -> None:
        """Its namespaces have the same names, and stand in for nothing."""
        before = [one for one in self.backups if one.exists()]
        run = self.begin_preloaded(self.second.cluster, "backup", "backups", "--keep=1h")
        self.log.append("".join(run.communicate()))
        self.assertEqual(run.returncode, 0)
        self.cut_off |= self.list_backups() - {one.name for one in before}
        self.check_deleted(before, None, may_delete=False)
        self.run_timer("1ms", "1ms")

    def overwrite_for_good(self) -> None:
        """A service has --overwrite among its options. Later a client writes to the copy, and the
        service is started again."""
        def run_rounds(count: int) -> None:
            for _ in range(count):
                last = read_moment()
                wait_until(lambda: read_moment() != last, 30, "a round")

        def read_moment() -> str:
            return re.findall('"feed"} (.*)|$', metrics.read_text() if metrics.exists() else "")[0]
        if "feed" not in self.data:
            self.toggle_original("feed")
        self.mirror(is_stubborn=True)
        self.second.change(set_namespace={"name": "bank", "bytes_max": 1 << 30})
        metrics = self.folder / "mirror.prom"
        for is_first in True, False:
            process = self.start_mirror("--overwrite", "--every=0.05", f"--metrics={metrics}")
            try:
                run_rounds(2)
                if is_first:
                    self.meddler("bank").put("bank", "foreign", "theirs")
                    self.spoil_copy()
                    run_rounds(3)
            finally:
                process.kill()
                self.log.append("".join(process.communicate()))
            self.assertEqual(self.second.client.get("bank", "foreign").text, "theirs")
        self.precious.add(("bank", ("key", "foreign", ""), "theirs"))

    def verify_after_replacement(self) -> None:
        """The new node may name every key as changed, also one that the copy has lost."""
        self.change(lambda: self.put_in_bank("lost"))
        for _ in range(2):  # the key is no longer in the tail then
            self.mirror(is_stubborn=True)
        self.meddler("bank").delete("bank", "lost")
        self.spoil_copy()
        self.first.replace_node()
        self.assertIn(self.judge(self.start(
            "verify", f"mirror-{self.mirrors}", "--to", self.second.url))[0], (1, 3))
        self.mirror(is_stubborn=True)

    def replace_after_a_loss(self) -> None:
        """The node that has gone back in time is gone before a backup or the mirror can ask it."""
        self.change(lambda: self.put_in_bank("newer"))
        self.mirror(is_stubborn=True)
        self.run_timer("1h")
        self.lose(lambda: self.put_first_back(is_emptied=False))
        self.first.replace_node()

    def end(self) -> None:
        # Copies of the disks fit only the old nodes, so this comes last.
        if self.has_all_whims or self.whim.random() < 0.25:
            self.verify_after_replacement()
        elif self.whim.random() < 0.25:
            self.replace_after_a_loss()
        self.deliver_late()
        self.assertEqual(self.first.read(), self.data)
        self.assertEqual(self.judge(self.start("backup", "backups", "--keep=1ms"))[0], 0)
        for words in (["backups/latest", "--cluster"],
                      [f"mirror-{self.mirrors}", "--to", self.second.url]):
            self.assertEqual(self.judge(self.start("verify", *words))[0], 0)
        self.assertEqual(self.judge(self.start_mirror("--finish"))[0], 0)
        self.assertIn("It is a point-in-time copy", self.log[-1])


class LossInTheCopy(Operator):
    """The copy's node has gone back in time, and is replaced before the mirror can ask it."""

    def play(self) -> None:
        self.change(lambda: self.put_in_bank("older"))
        self.mirror(is_stubborn=True)
        self.second.copy_disks()
        self.change(lambda: self.put_in_bank("newer"))
        self.mirror(is_stubborn=True)
        self.second.put_back(is_emptied=False)
        self.is_meddled = True
        self.second.replace_node()
        self.mirror(is_stubborn=True)
        self.assertEqual(self.second.read(), self.data)


def load_tests(*_: object) -> unittest.TestSuite:
    count = int(os.environ.get("QUORATE_SEEDS", "1"))
    is_gate = {"QUORATE_SEED", "QUORATE_SEEDS"}.isdisjoint(os.environ)
    return unittest.TestSuite([*(Operator(first_seed() + number) for number in range(count)),
                               *([Operator(2, has_all_whims=True), LossInTheCopy(3)] if is_gate else
                                 [])])


if __name__ == "__main__":
    unittest.main()
