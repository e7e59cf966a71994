#!/usr/bin/env python3
# labels: integration
"""A slow request can be followed from its answer to the log, the metrics and the node."""
import json
import re
import time
import unittest
from concurrent.futures import ThreadPoolExecutor

import stutter
from cluster import ClusterTest, wait_until

NODE = re.compile(r'node;dur=([\d.]+);desc="(.*)"')
SECRET = "ada-lovelace"
SLOW_SECONDS = 0.55


def payment(payer: str, by: int, **more: int) -> list[dict[str, object]]:
    return [{"op": "add", "ns": "bank", "key": payer, "by": -by, **more},
            {"op": "add", "ns": "bank", "key": f"{payer}-shop", "by": by}]


def sleep(seconds: float) -> None:
    until = time.monotonic() + seconds
    wait_until(lambda: time.monotonic() > until, 5 + seconds, "the time has passed")


class Tracing(ClusterTest):
    """The proxy has the default settings of the slow log. Its loops hand writes to each other."""

    options = {"proxy_settings": "loops = 2;"}

    def post(self, lines, query="", **headers):
        return self.client.request(
            "POST", f"/v1/batch?{query}", "".join(json.dumps(line) + "\n" for line in lines),
            {"Content-Type": "application/x-ndjson", **headers})

    def pay(self, name, lines):
        return self.post(lines, "atomic=1&timeout=20s",
                         **{"Idempotency-Key": f'"{self.prefix}{name}"', "Request-Id": name})

    def while_stalled(self, send):
        """Node 1 answers at once, so the request has to wait for one of the others."""
        sleep(1.1)  # The log takes one line a second.
        with ThreadPoolExecutor() as pool, self.cluster.paused(self.cluster.nodes[1:]):
            answer = pool.submit(send)
            sleep(SLOW_SECONDS + 0.2)
        return answer.result()

    def assert_traced(self, name, timing, logged_node=None):
        waited_ms, node = NODE.search(timing).groups()
        self.assertIn(node, ("node-2", "node-3"))
        self.assertGreater(float(waited_ms), 1000 * SLOW_SECONDS / 2)
        line = wait_until(lambda: re.search(rf"event=http.slow request_id={name} .*",
                                            self.cluster.proxies[0].log()), 10, "it is logged")[0]
        self.assertRegex(line, f'waited_for="{logged_node or node}"')
        self.assertNotIn(SECRET, line)
        return line

    @stutter.exempt("a paused node is rightly blamed")
    def test_a_slow_request_names_its_node_and_no_key(self):
        for number, (method, path, body) in enumerate((
                ("PUT", f"kv/bank/{SECRET}?", SECRET),
                ("GET", f"kv/bank/{SECRET}?level=all&", None),
                ("GET", f"kv/bank?order=key&prefix={SECRET}&", None),
                ("GET", f"sets/social/x/elements/{SECRET}?level=all&", None))):
            with self.subTest(path=path):
                name = f"slow-{number}"
                answer = self.while_stalled(lambda m=method, p=path, b=body, n=name: (
                    self.client.request(m, f"/v1/{p}timeout=20s", b, {"Request-Id": n})))
                self.assertLess(answer.status, 500, answer)
                self.assertIn("{ns}", self.assert_traced(name, answer.headers["server-timing"]))

    @stutter.exempt("a paused node is rightly blamed")
    def test_a_slow_payment_and_a_slow_batch_name_their_node(self):
        answer = self.while_stalled(lambda: self.pay("payment", payment(f"{SECRET}-1", 5)))
        self.assertEqual(answer.status, 200, answer)
        self.assertIn(" namespace=bank ",
                      self.assert_traced("payment", answer.headers["server-timing"]))
        lines = [{**line, "timeout": "20s"} for line in payment(f"{SECRET}-2", 5)]
        answer = self.while_stalled(lambda: self.post(lines, **{"Request-Id": "batch"}))
        # The log is about the first slow line, and the answer about the slowest. Each of them may
        # have heard from another of the two paused nodes first.
        self.assert_traced("batch", json.loads(answer.body.splitlines()[-1])["server-timing"],
                           logged_node="node-[23]")

    def test_a_write_that_another_loop_runs_names_its_node(self):
        before = self.cluster.proxies[0].metric("quo_consensus_forwards_total")
        for number in range(24):
            answer = self.client.put(f"{self.prefix}{number}", b"x", namespace="bank")
            self.assertRegex(answer.headers["server-timing"], NODE)
        self.assertGreater(self.cluster.proxies[0].metric("quo_consensus_forwards_total"), before)

    def test_an_answer_without_a_receipt_names_no_node(self):
        for path in ("/v1/kv/nowhere/a", "/v1/kv/bank/a?level=none"):
            self.assertNotIn("node", self.client.request("GET", path).headers["server-timing"])

    def test_metrics_count_what_clients_sent(self):
        def samples():
            page = self.cluster.proxies[0].get("/metrics")[2].decode()
            return {name: int(count) for name, count in re.findall(
                r"(?m)^quo_client_(\w+(?:_count|_total)\S+) (\d+)$", page)}
        before = samples()
        self.assertEqual(self.pay("paid", payment(self.prefix, 5)).status, 200)
        self.assertEqual(self.pay("refused", payment(self.prefix, 5, min=0)).status, 412)
        self.post([{"op": "get", "ns": "bank", "key": self.prefix, "level": "eventual"}] * 3)
        self.client.request("GET", "/v1/kv/bank?level=quorum&limit=1")
        grown = {name: count - before.get(name, 0) for name, count in samples().items()
                 if count > before.get(name, 0)}
        reads = sum(grown.pop(f'requests_total{{op="read",code="{code}"}}', 0)
                    for code in (200, 404))
        self.assertEqual((reads, grown), (3, {
            'request_duration_seconds_count{op="transaction",level="strong"}': 2,
            'request_duration_seconds_count{op="read",level="eventual"}': 3,
            'request_duration_seconds_count{op="listing",level="quorum"}': 1,
            'requests_total{op="transaction",code="200"}': 1,
            'requests_total{op="transaction",code="412"}': 1,
            'requests_total{op="listing",code="200"}': 1}))


if __name__ == "__main__":
    unittest.main()
