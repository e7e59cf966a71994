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
from copies import Data, Writer, connect_client, read_backup, read_cluster
from test_backup import BackupTest, deliver

KINDS = {"bank": "cas", "shop": "cas", "feed": "lww", "social": "crdt", "misc": "mixed"}
FIRST = ["bank", "shop", "feed", "social"]
STEPS = 20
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


class Operator(BackupTest):
    def __init__(self, seed: int) -> None:
        super().__init__("play")
        self.seed, self.chance = seed, random.Random(seed)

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
        self.is_meddled = False  # the copy was changed by others since the mirror last succeeded
        self.mirrors, self.log = 0, [f"to keep it: test_any_order {self.seed}"]

    def play(self) -> None:
        steps: dict[Any, float] = {
            self.write: 6, self.mirror: 6, self.interrupt_mirror: 3, self.deliver_late: 1,
            self.back_up: 3, self.run_two: 1, self.lose_base: 1, self.verify: 1,
            self.toggle_original: 2, self.toggle_copy: 1, self.set_quota: 1, self.meddle: 1,
            self.copy_disks: 1, self.put_back: 2, self.switch_over: 0.5}
        try:
            for step in [self.write, self.copy_disks, self.write, self.mirror, self.back_up,
                         *self.chance.choices(list(steps), list(steps.values()), k=STEPS),
                         self.end]:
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

    def lose(self, step: Callable[[], object]) -> None:
        """The first cluster loses data, which the copy may have."""
        before, there = copy.deepcopy(self.data), self.second.read()
        self.change(step)
        self.precious |= {(name, *record) for name, records in before.items()
                          for record in records.items() & there.get(name, {}).items()
                          if record not in self.data.get(name, {}).items()}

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

    def start(self, *words: Any) -> Any:
        self.log.append(f"$ {' '.join(map(str, words))}")
        return self.begin_preloaded(self.first.cluster, self.first.relay.option, "--timeout=3",
                                    *words)

    def judge(self, process: Any) -> tuple[int, str]:
        output, errors = process.communicate()
        with self.interposing:
            self.first.relay.rewrite = str
        self.log.append(f"{output}{errors}status {process.returncode}")
        self.assertNotIn("internal error", errors)
        for names, moment in CLAIM.findall(output):
            self.check_claim(self.second.read(), names.split(", ") if names else None, moment)
        for name, moment in BACKUP.findall(output) if process.returncode == 0 else []:
            self.backups[self.folder / name] = data = read_backup(self.folder / name)
            self.check_claim(data, None, moment)
        if not self.is_meddled:
            self.assertNotIn("not as the mirror left it", errors)
        return process.returncode, errors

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
            options += re.findall(r"add (--repair|--overwrite)", advice)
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
        process = self.start("backup", "backups", *options)
        if self.chance.random() < 0.15:
            self.first.relay.hold = lambda request: "values=" in request[1] and not process.kill()
        self.assertIn(self.judge(process)[0], (0, -9))
        self.first.relay.hold = lambda _: False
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

    def meddle(self) -> None:
        name, value = self.chance.choice(self.second.names()), f"foreign {len(self.log)}"
        key = self.chance.choice(["foreign", "a"])
        put = self.second.client.batch([{"op": "put", "ns": name, "key": key, "value": value}])
        self.spoil_copy()
        if put[0]["status"] < 300:  # it may be beyond a quota
            self.precious.add((name, ("key", key, ""), value))

    def copy_disks(self) -> None:
        for side in self.first, self.second:
            side.copy_disks()
        self.on_disks = copy.deepcopy(self.data)

    def put_back(self) -> None:
        def step() -> None:
            self.first.put_back(is_emptied)
            self.data.clear()
            self.data.update({name: {} for name in FIRST} if is_emptied else
                             copy.deepcopy(self.on_disks or {}))
        is_emptied = self.chance.random() < 0.3
        if self.chance.random() < 0.4:
            self.second.put_back(is_emptied)
            self.spoil_copy()
        else:
            self.lose(step)

    def switch_over(self) -> None:
        """The first cluster is out of reach. Afterwards a new mirror fills the second again."""
        self.first.relay.hold = lambda _: True
        for _ in range(4):
            status, advice = self.judge(self.start_mirror("--finish"))
            if "The mirror is finished" in self.log[-1] or "no complete copy" in advice:
                break
            self.follow_commands(advice)
        self.first.relay.hold = lambda _: False
        self.assertRegex(self.log[-1], "The mirror is finished|no complete copy")
        if not self.is_meddled and any(map(CLAIM.search, self.log)):
            self.assertIn("has all writes", self.log[-1])
        self.late.clear()  # another mirror knows nothing of them, but they are too late by now
        self.mirrors += 1
        self.mirror(is_stubborn=True)

    def end(self) -> None:
        self.deliver_late()
        self.assertEqual(self.first.read(), self.data)
        self.assertEqual(self.judge(self.start("backup", "backups", "--keep=1ms"))[0], 0)
        for words in (["backups/latest", "--cluster"],
                      [f"mirror-{self.mirrors}", "--to", self.second.url]):
            self.assertEqual(self.judge(self.start("verify", *words))[0], 0)
        self.assertEqual(self.judge(self.start_mirror("--finish"))[0], 0)
        self.assertIn("It is a point-in-time copy", self.log[-1])


def load_tests(*_: object) -> unittest.TestSuite:
    count = int(os.environ.get("QUORATE_SEEDS", "1" if "QUORATE_SEED" in os.environ else "2"))
    return unittest.TestSuite(Operator(first_seed() + number) for number in range(count))


if __name__ == "__main__":
    unittest.main()
