"""Cases in which all programs are killed at work, and today's start in their place. The killed ones
are today's too, unless a case names the release whose stores it takes from tests/golden."""
import json
import threading
import time
import unittest
from typing import Any

from cluster import FAKETIME, Cluster, wait_until
from stores.stored_data import (AS_RESTORE, KEYED, close, find_archive, find_depth, pack, save_map,
                                succeeds, unpack_as_original, write)

PATIENT = {"Content-Type": "application/x-ndjson", "Idempotency-Key": '"patient"'}
HOUR, DAY = 3600, 86400


class PowerCut(unittest.TestCase):
    name, version = "", ""
    namespace = "bank"
    options: dict[str, Any] = {}  # These are for the cluster.

    def work(self):
        """Uses the cluster before the cut. The result becomes `self.noted`, by way of JSON."""
        raise NotImplementedError

    @classmethod
    def get_archive(cls, version):
        return find_archive(f"power-cuts/{cls.name}", version)

    @classmethod
    def make(cls, version, programs):
        case = cls()
        with Cluster(programs=programs, **cls.options) as cluster:
            noted = case.work_until_cut(cluster)
            pack(cls.get_archive(version), cluster, {"noted": noted, "cut_at": time.time()})

    def work_until_cut(self, cluster):
        self.cluster, self.lag = cluster, 0
        self.connect()
        noted = self.work()
        self.kill_all()
        return noted

    def setUp(self):
        cluster = Cluster(**self.options)
        if not self.version:
            self.noted = self.work_until_cut(self.enterContext(cluster))
            return
        self.cluster = cluster
        self.addCleanup(cluster.__exit__, None, None, None)
        stored = unpack_as_original(self.get_archive(self.version), cluster)
        self.noted, self.lag = stored["noted"], int(time.time() - stored["cut_at"]) - 1

    def connect(self):
        self.client = self.cluster.client(namespace=self.namespace, contract=None)

    def kill_all(self):
        for process in reversed(self.cluster.processes()):
            if process.is_running():
                process.kill()

    def set_clocks(self, seconds):
        """From their next start on, the processes live so long after the cut."""
        for process in self.cluster.processes():
            process.environment.update(FAKETIME, FAKETIME=f"{seconds - self.lag:+}")

    def restart(self, seconds=0):
        self.kill_all()
        self.set_clocks(seconds)
        self.cluster.start()
        self.connect()


class Release(PowerCut):
    name = "intents"
    options = {"nodes": 2, "replicas": 1,
               "namespaces": [{"id": 1, "name": "bank", "kind": "cas", "timeout_ms": 10000}]}

    def look(self, key):
        return self.client.request("GET", f"/v1/replicas/bank/{key}").json

    def key_on(self, node, letter):
        return next(key for key in (f"{letter}{number}" for number in range(100))
                    if self.look(key)["replicas"][0]["node"] == node.name)

    def work(self):
        """Kills all processes before a transfer's last key has decided. Returns its payer,
        payee and body."""
        payer, payee = (self.key_on(node, letter)
                        for node, letter in zip(self.cluster.nodes, "ab"))
        self.client.put(payer, b"100")
        self.client.put(payee, b"0")
        nodes, proxy = self.cluster.nodes, self.cluster.proxies[0]
        body = "\n".join(json.dumps({"op": "add", "ns": "bank", "key": key, "by": by})
                         for key, by in ((payer, -50), (payee, 50)))
        nodes[1].pause()

        def pay():
            client = self.cluster.client(contract=None)
            with self.assertRaises(OSError):
                client.request("POST", "/v1/batch?atomic=1&timeout=60s", body, PATIENT)
        payment = threading.Thread(target=pay)
        payment.start()
        wait_until(lambda: "held" in self.look(payer), 10, "the payer is held")
        for process in (proxy, *nodes):
            process.kill()
        payment.join()
        return payer, payee, body

    def test_a_recent_batch_is_undone_and_then_goes_through_once(self):
        payer, payee, body = self.noted
        self.restart()
        client = self.cluster.client(namespace="bank")
        self.assertEqual(client.add(payer, 1).json, {"value": 101})
        for _ in range(2):
            answer = client.request("POST", "/v1/batch?atomic=1", body, PATIENT)
            self.assertEqual(answer.status, 200, answer)
        self.assertEqual([client.get(key).body for key in (payer, payee)], [b"51", b"50"])

    def test_a_stated_outcome_does_not_replace_one_that_is_only_out_of_reach(self):
        payer, _, _ = self.noted
        self.set_clocks(2 * DAY)
        for process in self.cluster.nodes[0], self.cluster.proxies[0]:
            process.start(wait=False)
        wait_until(lambda: b'"held"' in self.cluster.proxies[0].get(
            f"/v1/replicas/bank/{payer}")[2], 30, "the payer is reached")
        self.connect()
        path = self.look(payer)["held"]["operation"] + ":resolve?as=applied&timeout=500ms"
        self.assertGreater(self.client.request("POST", path).status, 500)
        self.assertEqual(self.client.get(payer, "level=eventual").body, b"100")

    def test_an_old_batch_is_settled_without_an_operator(self):
        payer, _, _ = self.noted
        self.restart(2 * DAY)
        self.assertEqual(self.client.add(payer, 1).json, {"value": 101})
        self.assertEqual(self.cluster.quorate("release", f"bank/{payer}"),
                         f"Nothing holds bank/{payer}.\n")


class LateRepeats(PowerCut):
    name = "transfers"
    options = {"nodes": 1, "timeout_ms": 60000,
               "node_settings": f"delete_grace_ms = {4000 * HOUR}; collect_every_ms = 200;"}

    def pay(self, name, amount):
        """Returns what a repetition has to show again: the status, sums, ETags and ids."""
        lines = [{"op": "add", "ns": "bank", "key": "payer", "by": -amount, "min": 0},
                 {"op": "add", "ns": "bank", "key": "payee", "by": amount}]
        answer = self.client.request(
            "POST", "/v1/batch?atomic=1&timeout=60s", "\n".join(map(json.dumps, lines)),
            {"Content-Type": "application/x-ndjson", "Idempotency-Key": f'"{name}"'})
        names = ("status", "document", "value", "etag", "operation-id")
        return [{name: line.get(name) for name in names}
                for line in map(json.loads, answer.body.splitlines())]

    def check_repetitions(self, rent, yacht):
        self.assertEqual(self.pay("rent", 30), rent)
        self.assertEqual(self.pay("yacht", 500), yacht)
        # A repetition that has timed out gets an id that ends with its own time.
        now = self.client.put("now", b"").headers["ETag"].strip('"')[:16]
        for operation in rent[0]["operation-id"], rent[0]["operation-id"][:32] + now:
            path = f"/v1/kv/bank/payer/operations/{operation}"
            for method, suffix in ("GET", ""), ("POST", ":resolve"):
                answer = self.client.request(method, path + suffix)
                self.assertEqual(answer.json["state"], "applied", answer)

    def work(self):
        self.client.put("payer", b"100")
        rent, yacht = self.pay("rent", 30), self.pay("yacht", 500)
        self.assertEqual((rent[0]["status"], yacht[0]["status"]), (200, 412))
        self.client.add("payer", 1000)
        # Release 0.3.0 makes notes only beyond 64 transfers.
        for number in range(70):
            self.pay(f"coffee-{number}", 1)
        self.client.delete("gone", namespace="cache")

        # These writes make the accounts forget that they have notes.
        self.restart(HOUR)
        for key in 3 * ("payer", "payee"):
            self.assertEqual(self.client.add(key, 0).status, 200)
        return rent, yacht

    def test_a_day_holds_although_deletes_are_kept_for_only_four_hours(self):
        cluster, (rent, yacht) = self.cluster, self.noted
        self.restart(23 * HOUR)
        wait_until(lambda: cluster.nodes[0].metric("quorate_node_collected_total") > 0, 60,
                   "the delete of kind lww is dropped")
        self.check_repetitions(rent, yacht)
        self.assertEqual(self.client.get("payee").body, b"100")
        self.assertEqual(cluster.nodes[0].metric("quorate_node_collected_total"), 1)

        self.restart(26 * HOUR)
        wait_until(lambda: cluster.nodes[0].metric("quorate_node_tombstones") == 0, 60,
                   "the notes are dropped")


class DeferredAdditions(PowerCut):
    name, namespace = "deferred", "likes"
    options = {"namespaces": [{"id": 1, "name": "likes", "kind": "crdt", "timeout_ms": 10000}]}

    def add_all(self):
        answers = [self.client.add("post", 1, "level=quorum", headers={"Idempotency-Key": f'"{n}"'})
                   for n in range(30)]
        self.assertLess(max(answer.status for answer in answers), 300, answers)
        self.assertEqual(self.client.request("GET", "/v1/counters/likes/post").json, {"value": 30})

    @staticmethod
    def is_deferring(node):
        return b"\nquorate_node_partitions_deferring 0" not in node.get("/metrics")[2]

    def work(self):
        self.cluster.nodes[2].kill()
        self.add_all()
        self.assertTrue(self.is_deferring(self.cluster.nodes[0]))

    def test_they_are_folded_and_count_once(self):
        self.restart()
        wait_until(lambda: not any(map(self.is_deferring, self.cluster.nodes)), 30,
                   "all are folded")
        self.add_all()


class HalfRestored(PowerCut):
    """A restore has closed a namespace with key groups, and has put back one of two keys."""

    name, namespace = "restore", "ledger"
    keys = "account/ada/cash", "account/ada/savings"

    def work(self) -> None:
        self.cluster.quorate("namespace", "add", "ledger", "--kind=cas", "--group-depth=2")
        for key in self.keys:
            succeeds(self.client.add(key, 5, "level=all", headers=KEYED))
        close(self.client, "ledger")
        succeeds(self.client.put(self.keys[0], b"1", "level=all", headers=AS_RESTORE))
        save_map(self.cluster, self.client)

    def test_it_stays_closed_until_it_is_opened_and_replays_no_undone_write(self) -> None:
        self.restart()
        statement = "/v1/kv/ledger?prefix=account/ada/&order=key&values=1"
        self.assertEqual(find_depth(self.client, "ledger"), 2)
        for answer in self.client.request("GET", statement), self.client.add(self.keys[0], 1):
            self.assertEqual(answer.slug, "namespace-closed", answer)
        self.cluster.quorate("namespace", "open", "ledger")
        self.assertEqual(self.client.add(self.keys[0], 5, "level=all", headers=KEYED).slug,
                         "history-lost")
        self.assertEqual([one["value"] for one in self.client.request("GET", statement)
                          .json["keys"]], ["1", 5])


class UnindexedDeletes(PowerCut):
    """Release 0.3.0 kept no index of its deletes."""

    name, namespace, options = "deletes", "default", {"nodes": 1}

    def work(self):
        write(self.client)
        self.assertEqual(self.cluster.nodes[0].terminate(), 0)

    def test_they_are_collected(self):
        self.restart(2 * DAY)
        wait_until(lambda: self.cluster.nodes[0].metric("quorate_node_collected_total") == 4, 60,
                   "three deleted keys and a removed element are dropped")
