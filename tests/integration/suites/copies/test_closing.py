#!/usr/bin/env python3
# labels: integration long
"""A restore or a mirror keeps clients out, whatever fails meanwhile, and there is always a way back
in."""
import json
import os
import pathlib
import re
import secrets
import signal
import tempfile
import threading
import unittest
from concurrent.futures import ThreadPoolExecutor, wait
from typing import Any, Callable

from client import Answer
from cluster import Cluster, ClusterTest, Threads, wait_until
from operations.command import begin_command
from security.access import OPENING, AccessFile, reload
from traffic.step_relay import StepRelay

ACCOUNTS = ("a/ada", "a/bob")
NDJSON = {"Content-Type": "application/x-ndjson"}
OPERATING = OPENING.replace("watch", "operate = true; watch")


def keyed(name: str) -> dict[str, str]:
    return {"Idempotency-Key": f'"{name}"'}


def pay(client: Any, name: str, amount: int = 1) -> Answer:
    lines: Any = [
        {"op": "add", "key": ACCOUNTS[0], "by": -amount},
        {"op": "add", "key": ACCOUNTS[1], "by": amount},
        {"op": "put", "key": f"a/paid/{name.split('#')[0]}", "value": "", "if-none-match": "*"}]
    answer: Answer = client.request("POST", "/v1/batch?atomic=1", "\n".join(
        json.dumps({**line, "ns": "bank"}) for line in lines).encode(), {**NDJSON, **keyed(name)})
    return answer


class ClosingTest(ClusterTest):
    cluster: Any

    def setUp(self) -> None:
        super().setUp()
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.closing = secrets.token_hex(8)

    def change(self, verb: str, *ranges: tuple[str, str], **members: Any) -> Answer:
        listed = self.client.request("GET", "/v1/namespaces").json.get("closings", [])
        if verb == "close":
            members = {"command": "restore", **members,
                       "after": max((one["epoch"] for one in listed), default=0)}
        answer: Answer = self.client.request(
            "POST", f"/v1/cluster/closings/{self.closing}:{verb}",
            json.dumps({**members, "ranges": [{"namespace": name, "prefix": prefix.encode().hex()}
                                              for name, prefix in ranges]}).encode(),
            {"Content-Type": "application/json"})
        return answer

    def switch(self, verb: str, *ranges: tuple[str, str]) -> None:
        """Returns once the first proxy has the new map."""
        epoch = wait_until(lambda: self.change(verb, *ranges).json.get("epoch"), 20, verb)
        wait_until(lambda: self.client.request("GET", "/v1/cluster/map").json["epoch"] >= epoch,
                   20, "the proxy knows")


class Requests(ClosingTest):
    options = {"proxies": 2}

    def test_only_eventual_reads_and_other_keys_pass(self) -> None:
        entry = self.client.request("POST", "/v1/timelines/social/b", b"x").headers["Location"]
        ranges = [(name, "a/") for name in ("default", "bank", "social")]
        self.switch("close", *ranges)
        self.addCleanup(self.switch, "open", *ranges)
        names, elements = b'{"names":["b","a/x"]}', b'{"elements":["e"]}'
        for method, target, body in (
                *((method, "kv/default/a/x", b"{}" if method == "PUT" else None)
                  for method in ("GET", "PUT", "DELETE")),
                ("PUT", "kv/default/a/x?level=eventual", b"x"),
                ("GET", "kv/default/a/x?else=eventual", None), ("GET", "kv/default", None),
                ("DELETE", "kv/default?prefix=a", None), ("POST", "kv/default:get", names),
                ("POST", "counters/social/a/x:add", b'{"by":1}'),
                ("POST", "sets/social/a/x:add", elements), ("POST", "timelines/social/a/x", b"x"),
                ("POST", "timelines/social:merge", names), ("GET", "sets/social", None),
                ("POST", entry.removeprefix("/v1/") + ":copy", names),
                ("GET", "changes/default?since=now", None)):
            self.assertEqual(self.client.request(method, f"/v1/{target}", body).slug,
                             "namespace-closed", (method, target))
        self.assertEqual(pay(self.client, self.prefix).slug, "namespace-closed")
        lines = self.client.request("POST", "/v1/batch", "\n".join(
            json.dumps({"op": "put", "ns": "default", "key": key, "value": ""})
            for key in ("a/x", "ab")).encode(), NDJSON).body.splitlines()
        self.assertEqual([json.loads(line)["status"] for line in lines[:2]], [503, 204])
        self.assertEqual([self.client.get("a/x", "level=eventual").status,
                          self.client.request("GET", "/v1/kv/default?prefix=ab").status,
                          self.client.put("a/x", b"x", namespace="cache").status], [404, 200, 204])
        for value, statuses in (self.closing, [204, 200, 503]), ("restore", [503, 200, 204]), \
                ("mirror", [503, 503, 204]), ("nonsense", [503, 503, 503]):
            header = {"Quorate-Closing": value}
            self.assertEqual([self.client.put("a/x", b"x", headers=header).status,
                              self.client.get("a/x", headers=header).status,
                              self.client.put("b", b"x", headers=header).status], statuses, value)

    def test_a_frozen_proxy_acknowledges_nothing(self) -> None:
        """Its requests wait in their sockets, and so are served before it hears of the closing."""
        ranges = [(name, "a/") for name in ("default", "cache", "bank", "social")]
        writes: list[Callable[[Any], Answer]] = [
            lambda one: pay(one, self.prefix),
            lambda one: one.put("a/x", b"x"),
            lambda one: one.put("a/x", b"x", "level=eventual", "cache"),
            lambda one: one.put("a/x", b"x", "level=eventual&sloppy=1", "cache"),
            lambda one: one.add("a/x", 1, namespace="social", headers=keyed(self.prefix)),
            lambda one: one.request("POST", "/v1/sets/social/a/x:add", b'{"elements":["e"]}'),
            lambda one: one.request("POST", "/v1/timelines/social/a/x", b"x"),
            # These find nothing to delete, and so write nothing that a node could refuse.
            lambda one: one.request("POST", "/v1/sets/social/a/none:remove", b'{"elements":["e"]}'),
            lambda one: one.request("DELETE", "/v1/counters/social/a/none"),
            lambda one: one.request("DELETE", "/v1/timelines/social/a/none"),
            lambda one: one.request("DELETE", "/v1/kv/bank?prefix=a/none")]
        clients = [self.cluster.client(1) for _ in writes]
        for client in clients:
            client.request("GET", "/livez")
        with ThreadPoolExecutor(len(writes)) as pool:
            with self.cluster.paused(self.cluster.proxies[1:]):
                self.switch("close", *ranges)
                self.addCleanup(self.switch, "open", *ranges)
                answers = [pool.submit(write, client) for write, client in zip(writes, clients)]
                self.assertFalse(wait(answers, 0.2).done)
            self.assertEqual([answer.result() for answer in answers
                              if answer.result().status < 500], [])

    def test_a_repetition_from_before_a_restore_gets_history_lost(self) -> None:
        def write_all(prefix: str, name: str) -> list[Answer]:
            key, header = f"{prefix}{self.prefix}", keyed(name + self.prefix)
            return [self.client.put(key, b"x", headers=header),
                    self.client.add(key, 1, namespace="social", headers=header),
                    self.client.request("POST", f"/v1/timelines/social/{key}", b"x", header)]

        first = write_all("a/", "old")[0]
        write_all("b/", "old")
        write_all("a/kept/", "old")
        self.switch("close", ("default", "a/"), ("social", "a/"))
        self.assertIsNone(self.client.request("DELETE", f"/v1/timelines/social/a/{self.prefix}",
                                              None, {"Quorate-Closing": self.closing}).problem)
        self.switch("open", ("default", "a/"), ("social", "a/"))
        for answer in write_all("a/", "old"):
            self.assertEqual((answer.slug, answer.problem["outcome"]), ("history-lost", "unknown"))
        self.assertEqual(self.client.request(
            "GET", f"/v1/kv/default/a%2F{self.prefix}/operations/{first.headers['Operation-Id']}"
        ).json["state"], "unknown")
        # An entry that the restore has kept proves that its append was not undone.
        for answer in *write_all("b/", "old"), write_all("a/kept/", "old")[2]:
            self.assertEqual((answer.problem, answer.headers["Idempotent-Replayed"]), (None, "?1"))

    def test_the_first_write_after_a_restore_is_replayed(self) -> None:
        """The restore's last write leaves a promise, whose ballot is older than the opening."""
        key, header = f"a/{self.prefix}", keyed(self.prefix)
        self.switch("close", ("bank", "a/"))
        self.assertIsNone(self.client.put(key, b"1", namespace="bank",
                                          headers={"Quorate-Closing": self.closing}).problem)
        self.switch("open", ("bank", "a/"))
        answers = [self.client.add(key, 1, namespace="bank", headers=header) for _ in range(2)]
        self.assertEqual([answer.problem for answer in answers], [None, None])
        self.assertEqual(self.client.get(key, namespace="bank").body, b"2")

    def test_a_bad_request_closes_nothing(self) -> None:
        cases: Any = (
                ([("nowhere", "")], {}, "namespace-not-found"), ([], {}, "bad-body"),
                ([("bank", 128 * "x")], {}, "bad-body"), ([("bank", "")], {"x": 1}, "bad-body"),
                ([("bank", "")], {"command": "other"}, "bad-body"))
        for ranges, members, slug in cases:
            self.assertEqual(self.change("close", ("default", ""), *ranges, **members).slug
                             if ranges else self.change("close").slug, slug)
        self.assertEqual(self.change("open", ("default", "")).slug, "closing-conflict")
        self.assertEqual(self.client.put(self.prefix, b"x").status, 204)

    def test_no_map_file_opens_it(self) -> None:
        self.switch("close", ("cache", ""))
        self.addCleanup(self.switch, "open", ("cache", ""))
        edited = self.client.request("GET", "/v1/cluster/map").json
        del edited["closings"]
        self.cluster.write_map(**{**edited, "epoch": edited["epoch"] + 100})
        self.addCleanup(self.cluster.write_map)
        node, other = self.cluster.nodes[:2]
        os.kill(other.pid, signal.SIGHUP)
        node.terminate()
        node.start()
        for one in node, other:
            wait_until(lambda: "no map file opens or closes" in one.log(), 20, "it refuses")
        self.cluster.wait_for_links()
        self.assertEqual(self.client.get("x", namespace="cache").slug, "namespace-closed")

    def test_a_node_that_has_missed_a_restore_takes_the_newest_map_file(self) -> None:
        node = self.cluster.nodes[0]
        node.terminate()
        for verb in "close", "open":
            self.switch(verb, ("cache", ""))
        self.cluster.write_map(**self.client.request("GET", "/v1/cluster/map").json)
        self.addCleanup(self.cluster.write_map)
        earlier = len(node.log())
        node.start()
        self.cluster.wait_for_links()
        self.assertNotIn("map.not_taken", node.log()[earlier:])


class Restores(ClosingTest):
    options = {"proxies": 2}

    def read_bank(self) -> dict[str, str]:
        lines = self.cluster.quorate("export", "bank", "--prefix=a/").splitlines()
        return {item["key"]: item["value"] for item in map(json.loads, filter(
            lambda line: line.startswith("{"), lines))}

    def begin_until(self, step: bytes, *words: Any) -> tuple[Any, threading.Event]:
        """Returns a command whose first such request is held up, until the event is set."""
        def hold(request: bytes) -> None:
            if step in request and not is_held.is_set():
                is_held.set()
                may_go_on.wait()

        relay: Any = StepRelay(self, self.cluster.proxies[0].http_port)
        is_held, may_go_on, relay.before = threading.Event(), threading.Event(), hold
        run = self.enterContext(begin_command(relay, *words, env={
            **os.environ, "XDG_STATE_HOME": tempfile.mkdtemp(dir=self.folder)}))
        self.addCleanup(run.kill)
        self.addCleanup(may_go_on.set)
        wait_until(is_held.is_set, 60, f"it sends {step!r}")
        return run, may_go_on

    def back_up(self) -> list[Any]:
        self.assertEqual(pay(self.client, f"kept-{self.prefix}", 10).status, 200)
        self.cluster.quorate("backup", self.folder / "noon", "--namespace=bank")
        return ["restore", self.folder / "noon", "--prefix=a/", "--replace", "--yes"]

    def test_the_advice_leads_to_the_backup_and_loses_no_later_payment(self) -> None:
        """The command is killed or frozen at each step, while a node is down and a proxy frozen."""
        words, wanted = self.back_up(), self.read_bank()
        node, proxy = self.cluster.nodes[2], self.cluster.proxies[1]
        for step, how in (b":close ", signal.SIGKILL), (b"GET /v1/kv/bank", signal.SIGSTOP), \
                (b'"op":"delete"', signal.SIGKILL), (b'"op":"put"', signal.SIGSTOP), \
                (b":open ", signal.SIGKILL):
            self.assertEqual(pay(self.client, secrets.token_hex(8)).status, 200)
            paid: set[str] = set()
            is_closed = threading.Event()

            def keep_paying(at: int) -> None:
                client = self.cluster.client(at)
                while not payers.stop.wait(0.1):
                    name, counts = secrets.token_hex(8), is_closed.is_set()
                    if pay(client, name).status == 200 and counts:
                        paid.add(f"a/paid/{name}")
                    if at == 0:
                        self.assertEqual(client.put("b", b"x", namespace="bank").status, 204)

            payers = Threads(keep_paying, 2)
            with payers:
                node.kill()
                with self.cluster.paused([proxy]):
                    run, may_go_on = self.begin_until(step, *words)
                    run.send_signal(how)
                    if step != b":close ":
                        is_closed.set()
                node.start()
                if is_closed.is_set():
                    self.assertIn("until quorate restore --replace ends",
                                  self.cluster.quorate("status", status=1))
                self.cluster.quorate(*words)
                is_closed.set()
                may_go_on.set()
                run.send_signal(signal.SIGCONT)
                self.assertNotEqual(run.wait(), 0)
                wait_until(lambda: paid, 30, "clients are let in")
            found = self.read_bank()
            later = found.keys() - wanted.keys()
            self.assertLessEqual(paid, later, step)
            self.assertEqual(found, {**wanted, **dict.fromkeys(later, ""), **{
                key: str(int(wanted[key]) + sign * len(later))
                for key, sign in zip(ACCOUNTS, (-1, 1))}}, step)
            self.cluster.wait_for_links()

    def test_an_undone_payment_is_made_once_with_a_new_key(self) -> None:
        words, name = self.back_up(), self.prefix
        before = int(self.read_bank()[ACCOUNTS[1]])
        self.assertEqual(pay(self.client, name, 500).status, 200)
        self.cluster.quorate(*words)
        self.assertEqual([pay(self.client, name + attempt, 500).slug
                          for attempt in ("", "#2", "#3")],
                         ["history-lost", None, "precondition-failed"])
        self.assertEqual(int(self.read_bank()[ACCOUNTS[1]]), before + 500)

    def test_an_undone_addition_that_was_deferred_gets_history_lost(self) -> None:
        """The restore adds a difference to one counter, and deletes the other."""
        def add_all(name: str) -> set[Any]:
            return {self.client.add(counter, 1, "timeout=5s", namespace="social",
                                    headers=keyed(f"{name}-{number}")).slug
                    for counter in ("kept", "gone") for number in range(20)}

        def read_sums() -> list[Any]:
            answers = [self.client.request("GET", f"/v1/counters/social/{counter}")
                       for counter in ("kept", "gone")]
            return [None if answer.status == 404 else answer.json["value"] for answer in answers]

        self.client.add("kept", 7, "level=all", namespace="social")
        self.cluster.quorate("backup", self.folder / "noon", "--namespace=social")
        node = self.cluster.nodes[2]
        node.kill()
        try:
            self.assertEqual(add_all("undone"), {None})
            self.cluster.quorate("restore", self.folder / "noon", "--replace", "--yes")
            self.assertEqual((add_all("undone"), read_sums()), ({"history-lost"}, [7, None]))
        finally:
            node.start()
            self.cluster.wait_for_links()
        self.assertEqual((add_all("undone"), read_sums()), ({"history-lost"}, [7, None]))
        self.assertEqual((add_all("new"), add_all("new"), read_sums()), ({None}, {None}, [27, 20]))
        lines = self.client.request("POST", "/v1/batch", "\n".join(
            json.dumps({"op": "add", "ns": "social", "key": "kept", "by": 1,
                        "idempotency-key": f"line-{number}"}) for number in range(1000)).encode(),
            NDJSON).body.splitlines()
        self.assertEqual(({json.loads(line)["status"] // 100 for line in lines[:1000]},
                          read_sums()), ({2}, [1027, 20]))

    def test_a_half_restored_namespace_is_named_left_out_and_opened(self) -> None:
        words, chains = self.back_up(), self.folder / "chains"
        self.assertEqual(pay(self.client, self.prefix).status, 200)
        self.cluster.quorate("backup", chains, "--keep=1d")
        run, may_go_on = self.begin_until(b'"op":"put"', *words)
        self.assertIn(b'quo_namespace_closed{namespace="bank",by="restore"} 1',
                      self.cluster.proxies[0].get("/metrics")[2])
        self.assertIn("bank is incomplete: it was left out",
                      self.cluster.quorate("backup", chains, "--keep=1d", status=3))
        self.assertIn("\nbank: ", "\n" + self.cluster.quorate("verify", chains))
        advice = re.findall(r"quorate (namespace open \w+)",
                            self.cluster.quorate("status", status=1))
        self.cluster.quorate(*advice[0].split(), proxy=1)
        may_go_on.set()
        self.assertIn("writes nothing more", run.communicate()[0])
        self.assertEqual((run.returncode, pay(self.client, f"{self.prefix}2").status), (1, 200))
        self.cluster.quorate("backup", chains, "--keep=1d")

    def test_a_restore_that_is_refused_closes_nothing(self) -> None:
        words = self.back_up()
        self.assertEqual(pay(self.client, self.prefix).status, 200)
        before = self.client.request("GET", "/v1/namespaces").json
        self.cluster.quorate(*words[:-2], status=1)
        self.cluster.quorate(*words[:-1], status=2)
        self.cluster.quorate(*words[:-2], "--only-missing")
        self.cluster.quorate(*words, "--leave-open")
        self.assertEqual(self.client.request("GET", "/v1/namespaces").json, before)


class Plans(ClosingTest):
    def test_a_restore_closes_and_opens_during_a_plan(self) -> None:
        """The new node is frozen at first, so that the plan outlasts the closing."""
        cluster, client = self.cluster, self.client
        client.put("k", b"1")
        cluster.quorate("backup", self.folder / "noon", "--namespace=default")
        client.put("k", b"2")
        new = cluster.start_waiting_node(4, "repair_bytes_per_second = 1048576;")
        for number in range(20):
            client.put(f"large-{number}", os.urandom(400_000), "level=all", "cache")
        cluster.quorate("replace", "--yes", "--no-wait", "node-2", f"node-4=127.0.0.1:{new.port}")
        with cluster.paused([new]):
            cluster.quorate("restore", self.folder / "noon", "--replace", "--yes")
            self.assertEqual((client.get("k").body, client.put("k", b"3").status), (b"1", 204))
            self.switch("close", ("bank", ""))
            self.assertIn("plan", client.request("GET", "/v1/cluster/map").json)
        wait_until(lambda: "plan" not in client.request("GET", "/v1/cluster/map").json, 120,
                   "the plan ends")
        self.assertEqual(pay(client, "early").slug, "namespace-closed")
        self.switch("open", ("bank", ""))
        self.assertEqual(pay(client, "late").status, 200)
        self.assertEqual((client.get("k").body, client.put("k", b"4", "level=all").status),
                         (b"3", 204))


class MovedCounters(ClosingTest):
    options = {"nodes": 2, "replicas": 1}

    def test_an_undone_addition_gets_history_lost_from_a_new_owner_too(self) -> None:
        """After a move, a replica finds the Idempotency-Key in the former owner's slot."""
        def add_all(name: str) -> set[Any]:
            return {wait_until(lambda: (answer := self.client.add(
                f"c{number}", 1, namespace="social", headers=keyed(name))).status < 500 and answer,
                30, "the new owner answers").slug for number in range(20)}

        self.cluster.quorate("backup", self.folder / "noon", "--namespace=social")
        self.assertEqual(add_all("undone"), {None})
        self.cluster.quorate("restore", self.folder / "noon", "--replace", "--yes")
        self.assertEqual(add_all("new"), {None})
        new = self.cluster.start_waiting_node(3)
        self.cluster.quorate("replace", "--yes", "node-2", f"node-3=127.0.0.1:{new.port}")
        self.assertEqual((add_all("undone"), add_all("new")), ({"history-lost"}, {None}))
        self.assertEqual({self.client.counter(f"c{number}", namespace="social").json["value"]
                          for number in range(20)}, {1})


class Mirrors(ClosingTest):
    options = {"nodes": 1}

    def setUp(self) -> None:
        super().setUp()
        self.access = AccessFile()
        self.addCleanup(self.access.remove)
        self.access.write(OPERATING)
        self.copy = self.enterContext(Cluster(
            nodes=1, proxy_settings=f'loops = 1; access = "{self.access.path}";'))
        self.reader = self.copy.client()
        self.to = ["--to", f"http://127.0.0.1:{self.copy.proxies[0].http_port}"]
        self.client.put("k", b"1")

    def mirror(self, *words: str, status: int = 0) -> str:
        return str(self.cluster.quorate("mirror", self.folder / "state", *self.to,
                                        "--namespace=default", *words, status=status))

    def test_the_copy_is_closed_until_the_end_and_is_no_trouble(self) -> None:
        self.mirror("--once")
        self.assertEqual(self.reader.get("k").slug, "namespace-closed")
        self.assertIn("a mirror keeps its copy there: default.", self.copy.quorate("status"))
        self.cluster.quorate("verify", self.folder / "state", *self.to)
        self.assertIn("1 key", self.copy.quorate("backup", self.folder / "saved"))
        self.assertIn("the copy of a mirror", self.copy.quorate(
            "restore", self.folder / "saved", "--namespace=default", "--merge", "--yes", status=1))
        self.mirror("--finish", "--force")
        self.assertEqual(self.reader.put("k", b"2").status, 204)

    def test_the_collections_of_a_closed_copy_can_be_read_eventually_and_backed_up(self) -> None:
        self.client.add("c", 7, namespace="social")
        self.client.request("POST", "/v1/sets/social/s:add", b'{"elements":["e"]}')
        entry = self.client.request("POST", "/v1/timelines/social/t", b"x").headers["Location"]
        self.mirror("--once", "--namespace=social")
        for path in ("/v1/kv/default", "/v1/counters/social", "/v1/counters/social/c",
                     "/v1/sets/social/s", "/v1/timelines/social", "/v1/timelines/social/t", entry):
            self.assertEqual((self.reader.request("GET", path).slug,
                              self.reader.request("GET", f"{path}?level=eventual").status),
                             ("namespace-closed", 200), path)
        self.copy.quorate("backup", self.folder / "saved")
        self.cluster.quorate("verify", self.folder / "saved", "--namespace=social")

    def allow(self, rights: str) -> None:
        self.access.write(rights)
        reload(self.copy.proxies[0])

    def test_a_mirror_that_cannot_close_writes_nothing_until_it_can(self) -> None:
        self.allow(OPENING)
        for _ in range(2):
            self.assertRegex(self.mirror("--once", status=1), "(?s)right operate.*--leave-open")
        self.assertEqual(self.reader.get("k").status, 404)
        self.mirror("--once", "--leave-open")
        metrics = self.folder / "mirror.prom"
        self.mirror("--once", "--leave-open", f"--metrics={metrics}")
        before = metrics.read_text()
        self.addCleanup(self.client.delete, "later")
        for key in "k", "later":
            self.client.put(key, b"2")
            self.assertIn("--leave-open", self.mirror("--once", f"--metrics={metrics}", status=1))
        self.assertEqual((self.reader.get("k").body, metrics.read_text()), (b"1", before))
        self.allow(OPERATING)
        self.mirror("--once")
        self.assertEqual(self.reader.get("k").slug, "namespace-closed")
        self.cluster.quorate("verify", self.folder / "state", *self.to)

    def test_a_copy_that_was_opened_is_closed_again_only_on_request(self) -> None:
        self.mirror("--once")
        self.copy.quorate("namespace", "open", "default")
        self.client.put("k", b"2")
        self.assertIn("--repair --once", self.mirror("--once", status=1))
        self.assertEqual(self.reader.get("k").body, b"1")
        self.mirror("--repair", "--once")
        self.assertEqual((self.reader.get("k").status, self.reader.get("k", "level=eventual").body),
                         (503, b"2"))


if __name__ == "__main__":
    unittest.main()
