"""Cases in which all programs are killed at work. The first programs may be today's or those of an
earlier release, and today's start in their place."""
import json
import threading
import unittest
import uuid

from cluster import BIN, FAKETIME, Cluster, wait_until
from releases import LAST, build

LATER = {**FAKETIME, "FAKETIME": "+2d"}
PATIENT = {"Content-Type": "application/x-ndjson", "Idempotency-Key": f'"{uuid.uuid4()}"'}
HOUR = 3600


class Release(unittest.TestCase):
    def first_programs(self):
        return BIN

    def setUp(self):
        self.cluster = self.enterContext(Cluster(
            nodes=2, replicas=1, programs=self.first_programs(),
            namespaces=[{"id": 1, "name": "bank", "kind": "cas", "timeout_ms": 10000}]))
        self.client = self.cluster.client(namespace="bank", contract=None)

    def look(self, key):
        return self.client.request("GET", f"/v1/kv/bank/{key}/replicas").json

    def key_on(self, node, letter):
        return next(key for key in (f"{letter}{number}" for number in range(100))
                    if self.look(key)["replicas"][0]["node"] == node.name)

    def hold(self):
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

    def start(self, environment):
        for process in self.cluster.processes():
            process.programs = BIN
            process.environment.update(environment)
        self.cluster.start()
        self.client = self.cluster.client(namespace="bank")

    def test_a_recent_batch_is_undone_and_then_goes_through_once(self):
        payer, payee, body = self.hold()
        self.start({})
        client = self.client
        self.assertEqual(client.add(payer, 1).json, {"value": 101})
        for _ in range(2):
            answer = client.request("POST", "/v1/batch?atomic=1", body, PATIENT)
            self.assertEqual(answer.status, 200, answer)
        self.assertEqual([client.get(key).body for key in (payer, payee)], [b"51", b"50"])

    def test_a_stated_outcome_does_not_replace_one_that_is_only_out_of_reach(self):
        payer, _, _ = self.hold()
        for process in self.cluster.nodes[0], self.cluster.proxies[0]:
            process.programs = BIN
            process.environment.update(LATER)
            process.start(wait=False)
        wait_until(lambda: b'"held"' in self.cluster.proxies[0].get(
            f"/v1/kv/bank/{payer}/replicas")[2], 30, "the payer is reached")
        self.client = self.cluster.client(namespace="bank", contract=None)
        path = self.look(payer)["held"]["operation"] + ":resolve?as=applied&timeout=500ms"
        self.assertGreater(self.client.request("POST", path).status, 500)
        self.assertEqual(self.client.get(payer, "level=eventual").body, b"100")

    def test_an_old_batch_is_settled_without_an_operator(self):
        payer, _, _ = self.hold()
        self.start(LATER)
        self.assertEqual(self.client.add(payer, 1).json, {"value": 101})
        self.assertEqual(self.cluster.quorate("release", f"bank/{payer}"),
                         f"Nothing holds bank/{payer}.\n")


class LateRepeats(unittest.TestCase):
    def first_programs(self):
        return BIN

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

    def restart(self, cluster, seconds, programs):
        for process in cluster.processes():
            process.kill()
            process.programs = programs
            process.environment.update(FAKETIME, FAKETIME=f"+{seconds}")
        cluster.start()
        self.client = cluster.client(namespace="bank", contract=None)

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

    def test_a_day_holds_although_deletes_are_kept_for_only_four_hours(self):
        cluster = self.enterContext(Cluster(
            nodes=1, programs=self.first_programs(), timeout_ms=60000,
            node_settings=f"delete_grace_ms = {4000 * HOUR}; collect_every_ms = 200;"))
        self.client = cluster.client(namespace="bank", contract=None)
        self.client.put("payer", b"100")
        rent, yacht = self.pay("rent", 30), self.pay("yacht", 500)
        self.assertEqual((rent[0]["status"], yacht[0]["status"]), (200, 412))
        self.client.add("payer", 1000)
        # Release 0.3.0 makes notes only beyond 64 transfers.
        for number in range(70):
            self.pay(f"coffee-{number}", 1)
        self.client.delete("gone", namespace="cache")

        # These writes make the accounts forget that they have notes.
        self.restart(cluster, HOUR, self.first_programs())
        for key in 3 * ("payer", "payee"):
            self.assertEqual(self.client.add(key, 0).status, 200)

        self.restart(cluster, 23 * HOUR, BIN)
        wait_until(lambda: cluster.nodes[0].metric("quorate_node_collected_total") > 0, 60,
                   "the delete of kind lww is dropped")
        self.check_repetitions(rent, yacht)
        self.assertEqual(self.client.get("payee").body, b"100")
        self.assertEqual(cluster.nodes[0].metric("quorate_node_collected_total"), 1)

        self.restart(cluster, 26 * HOUR, BIN)
        wait_until(lambda: cluster.nodes[0].metric("quorate_node_tombstones") == 0, 60,
                   "the notes are dropped")


class IntentsLeftBehind(Release):
    version = LAST

    def first_programs(self):
        return build(self.version)


class TransfersAnsweredBefore(LateRepeats):
    version = LAST

    def first_programs(self):
        return build(self.version)


class DeferredAdditionsLeftBehind(unittest.TestCase):
    version = LAST

    def test_they_are_folded_and_count_once(self):
        cluster = self.enterContext(Cluster(
            programs=build(self.version),
            namespaces=[{"id": 1, "name": "likes", "kind": "crdt", "timeout_ms": 10000}]))

        def add_all():
            client = cluster.client(namespace="likes", contract=None)
            answers = [client.add("post", 1, "level=quorum", headers={"Idempotency-Key": f'"{n}"'})
                       for n in range(30)]
            self.assertLess(max(answer.status for answer in answers), 300, answers)
            self.assertEqual(client.request("GET", "/v1/counters/likes/post").json, {"value": 30})

        def is_deferring(node):
            return b"\nquorate_node_partitions_deferring 0" not in node.get("/metrics")[2]

        cluster.nodes[2].kill()
        add_all()
        self.assertTrue(is_deferring(cluster.nodes[0]))
        for process in cluster.nodes[:2] + cluster.proxies:
            process.kill()
        for process in cluster.processes():
            process.programs = BIN
        cluster.start()
        wait_until(lambda: not any(map(is_deferring, cluster.nodes)), 30, "all are folded")
        add_all()


# In these, the old programs are killed at work, and today's start in their place.
AFTER_A_POWER_CUT = IntentsLeftBehind, TransfersAnsweredBefore, DeferredAdditionsLeftBehind
