#!/usr/bin/env python3
# labels: integration plain clock
"""Transfers that old programs left unfinished are settled, and count once when they are repeated.

Only old programs can make these stores: 0.2.0 gives each batch intents of its own [X21], and both
it and 0.3.0 forget outcomes [X13]. This makes tests/golden/batches-0.2.0.tar.xz again:

    env -C tests/integration python3 -m suites.copies.test_stored_batches --make 0.2.0
"""
import json
import re
import sys
import time
import unittest
from typing import Any

from cluster import FAKETIME, Cluster, wait_until
from operations.command import run_unattended
from operations.troubles import await_trouble, look
from releases import build, load_for_versions
from stores.stored_data import BEGINNING, cluster_in_the_past, find_archive, pack, unpack
from traffic.counting_relay import HEAD, CountingRelay, Trips

ACCEPTS = 19, 122  # These are the types of ACC and EARLY_ACC.
DAY = 86400
# Each state has these accounts, with 100 in each. The last one decides the transfer.
AMOUNTS = {"a": -50, "b": 20, "z": 30}
BEFORE, AFTER = [100, 100, 100], [50, 120, 130]
# This is how many of the transfer's writes have reached each account.
WRITES = {"half-held": (1, 0, 0), "undecided": (1, 1, 0), "cut-off": (1, 1, 0),
          "decided": (1, 1, 1), "half-carried": (2, 1, 1),
          "refused": (1, 1, 1), "half-refused": (1, 0, 1)}
APPLIED = "decided", "half-carried"
FULL_ACCOUNT = {"refused": "z", "half-refused": "b"}


def transfer(client: Any, state: str, timeout: str = "10s") -> Any:
    lines = [{"op": "add", "ns": "bank", "key": f"{state}.{name}", "by": by,
              "max": 100 if FULL_ACCOUNT.get(state) == name else 1000}
             for name, by in AMOUNTS.items()]
    return client.request(
        "POST", f"/v1/batch?atomic=1&timeout={timeout}", "\n".join(map(json.dumps, lines)),
        {"Content-Type": "application/x-ndjson", "Idempotency-Key": f'"{state}"'})


def find_holder(client: Any, key: str) -> Any:
    return client.request("GET", f"/v1/replicas/bank/{key}").json.get("held")


def set_clocks(cluster: Cluster, seconds: int) -> None:
    """From their next start on, the processes live so long after BEGINNING."""
    for process in cluster.processes():
        process.environment.update(FAKETIME, FAKETIME=f"{BEGINNING + seconds - int(time.time())}")


class Gate(CountingRelay):
    """Lets only so many writes of each key reach the node."""

    allowed: dict[str, int] = {}

    def passes(self, request: bytes) -> bool:
        # A write names its own key before its intent names the deciding one.
        found = re.search("|".join(map(re.escape, self.allowed)), request.decode("latin-1"))
        if HEAD.unpack_from(request)[1] not in ACCEPTS or not found or not found[0]:
            return True
        left = self.allowed[found[0]]
        self.allowed[found[0]] = max(left - 1, 0)
        return left > 0


def make_archive(version: str) -> None:
    cluster = cluster_in_the_past(build(version), nodes=1)
    node, hidden_port = cluster.nodes[0], cluster.ports.take()
    with open(node.config, "a", encoding="utf-8") as config:
        config.write(f'listen : {{ host = "127.0.0.1"; port = {hidden_port}; }};\n')
    gate = Gate(node.port, hidden_port, Trips())

    def connect() -> Any:
        return cluster.client(namespace="bank", contract=None)

    def interrupt_transfer(state: str, writes: tuple[int, ...]) -> None:
        for name, count in zip(AMOUNTS, writes):
            gate.allowed[f"{state}.{name}"] = 1 + count
            assert connect().put(f"{state}.{name}", b"100").status == 204
        transfer(connect(), state, "1s")

    def restart(seconds: int) -> None:
        for process in reversed(cluster.processes()):
            process.kill()
        set_clocks(cluster, seconds)
        cluster.start()

    with cluster:
        interrupt_transfer("forgotten", (1, 0, 0))
        # The second write makes the deciding key forget all that happened before the first.
        for seconds in 60, 2 * DAY:
            restart(seconds)
            gate.allowed["forgotten.z"] = 1
            key = {"Idempotency-Key": f'"{seconds}"'}
            assert connect().add("forgotten.z", 0, headers=key).status == 200
        if version == "0.2.0":
            for state, writes in WRITES.items():
                interrupt_transfer(state, writes)
            restart(2 * DAY + 60)
            # This write finds the intent abandoned, and gets as far as the cutoff.
            gate.allowed["cut-off.z"] = 1
            connect().add("cut-off.a", 0, "timeout=2s")
        assert not any(gate.allowed.values()), gate.allowed
        held = [key for key in gate.allowed if find_holder(connect(), key)]
        print("held:", *held)
        cluster.proxies[0].kill()
        assert node.terminate() == 0
        pack(find_archive("batches", version), cluster, held)


class StoredTest(unittest.TestCase):
    version = "0.2.0"

    def start(self, seconds_later: int) -> None:
        self.cluster = Cluster(nodes=1)
        self.held = unpack(find_archive("batches", self.version), self.cluster)
        set_clocks(self.cluster, 2 * DAY + seconds_later)
        self.client = self.enterContext(self.cluster).client(namespace="bank")


class Unfinished(StoredTest):
    def read_balances(self, state: str) -> list[int]:
        return [int(self.client.get(f"{state}.{name}").body) for name in AMOUNTS]

    def assert_all_or_nothing(self) -> None:
        self.assertEqual({state: self.read_balances(state) for state in WRITES},
                         {state: AFTER if state in APPLIED else BEFORE for state in WRITES})

    def test_reads_show_all_of_a_transfer_or_nothing(self) -> None:
        self.start(300)
        self.assert_all_or_nothing()

    def test_a_repeated_transfer_counts_once(self) -> None:
        self.start(300)
        for state in 2 * [state for state in WRITES if state not in FULL_ACCOUNT]:
            answer = transfer(self.client, state)
            self.assertEqual(answer.status, 200, answer)
            sums = [json.loads(line)["document"]["value"] for line in answer.body.splitlines()[:3]]
            self.assertEqual((sums, self.read_balances(state)), (AFTER, AFTER), state)

    def test_a_refusal_stands_although_the_account_has_room_now(self) -> None:
        self.start(300)
        for state, full in FULL_ACCOUNT.items():
            key = f"{state}.{full}"
            self.assertEqual(self.client.add(key, -100).json, {"value": 0})
            for _ in range(2):
                answer = transfer(self.client, state)
                self.assertEqual((answer.slug, answer.problem["line"], answer.problem["value"]),
                                 ("counter-bound", list(AMOUNTS).index(full) + 1, 100), answer)
                path = f"/v1/kv/bank/{key}/operations/{answer.headers['Operation-Id']}:resolve"
                self.assertEqual(self.client.request("POST", path).json["state"],
                                 "unknown" if state == "half-refused" else "not-applied")
            self.assertEqual(sorted(self.read_balances(state)), [0, 100, 100])

    def test_a_year_later_they_are_settled_without_any_request(self) -> None:
        self.start(365 * DAY)
        self.assertEqual({key.split(".")[0] for key in self.held}, {"forgotten", *WRITES})
        wait_until(lambda: [key for key in self.held if find_holder(self.client, key)]
                   == ["forgotten.a"], 60, "the intents are settled")
        self.assert_all_or_nothing()


class Forgotten(StoredTest):
    def test_an_operator_states_the_outcome(self) -> None:
        self.start(300)
        client, payer, is_convoy = self.client, "forgotten.a", self.version != "0.2.0"

        def release(*options: str) -> tuple[int, str]:
            return run_unattended(self.cluster.proxies[0], "release", *options, f"bank/{payer}")

        self.assertEqual(client.add(payer, 1, "timeout=500ms").status, 504)
        self.assertEqual(client.get(payer, "level=eventual").body, b"100")
        self.assertEqual(client.get(payer).slug, "batch-outcome-lost")
        self.assertIn("quorate release", self.cluster.quorate("key", f"bank/{payer}", status=None))
        status, said = release()
        self.assertEqual(status, 1, said)
        self.assertIn("which adds -50" if is_convoy else "decided at bank/forgotten.z", said)
        batch = []
        if is_convoy:
            await_trouble(self.cluster, "still holds 1 key on node-1", serves=False, seconds=60)
            self.assertEqual(client.request("GET", "/v1/kv/bank?order=key").slug,
                             "batch-outcome-lost")
            status, said = release("--as", "applied", "--batch", "0" * 32)
            self.assertEqual((status, client.get(payer).status), (1, 503), said)
            batch = ["--batch", find_holder(client, payer)["operation"].rsplit("/")[-1][:32]]
        status, said = release("--as", "applied", *batch)
        self.assertEqual(status, 0, said)
        self.assertIn("took effect", said)
        self.assertEqual(client.add(payer, 1).json, {"value": 51})
        self.assertNotIn("1 key on node-1", str(look(self.cluster)["troubles"]))


def load_tests(loader: unittest.TestLoader, *_: Any) -> unittest.TestSuite:
    return load_for_versions(loader, {Unfinished: ["0.2.0"], Forgotten: ["0.2.0", "0.3.0"]})


if __name__ == "__main__":
    if sys.argv[1:2] == ["--make"]:
        make_archive(sys.argv[2])
    else:
        unittest.main()
