#!/usr/bin/env python3
# labels: integration sanitized
"""An operator sees who sends what, and whose requests fail, at any proxy."""
import contextlib
import json
import socket
import subprocess
import unittest
from typing import Any

import beat
from client import new_key
from cluster import ROOT, ClusterTest, Threads, wait_until
from operations.command import run_command
from security.access import IDENTITIES, TOKENS, AccessTest, bearer, identity

TRACE = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01"


class TwoProxies(ClusterTest):
    cluster: Any
    options = {"proxies": 2, "proxy_settings": "loops = 2; stop_delay = 0; access_log = true;"}

    def send_batch(self, query: str, *lines: dict[str, Any]) -> None:
        headers = {"Content-Type": "application/x-ndjson", **(new_key() if query else {})}
        answer = self.client.request("POST", "/v1/batch" + query,
                                     "\n".join(map(json.dumps, lines)).encode(), headers)
        self.assertEqual(answer.status, 200, answer)

    def test_metrics_count_requests_and_lines_by_namespace(self) -> None:
        def read() -> Any:
            return self.cluster.proxies[0].metrics()

        def grown(metric: str, namespace: str, more: str = "") -> Any:
            labels = f'namespace="{namespace}"{more}'
            return after[f"quo_namespace_{metric}"][labels] - \
                before[f"quo_namespace_{metric}"][labels]
        before = read()
        self.client.put("a", b"12345", namespace="cache")
        self.client.get("a", "level=all", namespace="cache")
        self.send_batch("", *[{"op": "put", "ns": "cache", "key": "b", "value": "123"}] * 3)
        self.send_batch("?atomic=1", *({"op": "add", "ns": "bank", "key": key, "by": 1}
                                       for key in "ab"))
        self.client.get("absent", "wait=1ms", namespace="bank")
        self.client.get("a", namespace="invented")
        after = read()
        self.assertEqual([grown("requests_total", name, ',result="served"')
                          for name in ("cache", "bank", "social")], [5, 3, 0])
        self.assertEqual([grown("request_duration_seconds_count", name)
                          for name in ("cache", "bank")], [5, 2])
        self.assertEqual(grown("received_bytes_total", "cache"), 5 + 3 * 3)
        self.assertEqual(grown("sent_bytes_total", "cache"), 5)
        self.assertNotIn("invented", str(after))

    def test_the_other_proxy_shows_a_hot_key_as_text(self) -> None:
        def look() -> str:
            for _ in range(100):
                self.client.get(b"star \x1b[2J\xff")
            run = run_command(self.cluster.proxies[1], "top")
            self.assertEqual((run.returncode, run.stderr), (0, ""))
            return run.stdout if "star" in run.stdout else ""
        shown = wait_until(look, 20, "the key is shown")
        self.assertRegex(shown, r"(?m)^default +[\d.,]+ +0 +0 +0 +0 .* ms$")
        self.assertIn("  default/star \\x1b[2J\\xff\n", shown)

    def test_the_history_covers_the_other_proxy(self) -> None:
        def look() -> Any:
            self.client.get("a", namespace="social")
            top = self.cluster.client(1).request("GET", "/v1/cluster/top").json
            return [one for one in top["history"] if one["name"] == "social"]
        self.assertGreater(max(wait_until(look, 30, "it has a point")[0]["requests"]), 0)

    def test_it_refreshes_through_the_next_proxy(self) -> None:
        other, proxy = self.cluster.proxies
        urls = f"http://127.0.0.1:{proxy.http_port},http://127.0.0.1:{other.http_port}"
        with subprocess.Popen([ROOT / "deploy" / "quorate", "top", "--every", "0.1", "--json",
                               "--url", urls], text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as top:
            try:
                assert top.stdout
                self.assertIn("namespaces", json.loads(next(top.stdout)))
                proxy.terminate()
                next(line for line in top.stdout if line.startswith("quorate: "))
                self.assertIn(True, (line.startswith("{") for _, line in zip(range(9), top.stdout)))
            finally:
                top.kill()
                proxy.start()
        self.assertEqual(run_command(proxy, "top", "--every", "0").returncode, 2)

    def test_the_other_proxy_tells_of_failing_requests(self) -> None:
        failing, other = self.cluster.proxies
        self.cluster.nodes[0].kill()
        self.addCleanup(self.cluster.nodes[0].start)

        def look() -> str:
            for _ in range(30):
                self.client.get("a", "level=all")
            run = run_command(other, "status")
            return run.stdout if "Requests for namespace default fail" in run.stdout else ""
        self.assertIn(f"most of them at proxy {socket.gethostname()}:{failing.http_port}.",
                      wait_until(look, 20, "the failures are told"))
        wait_until(lambda: "event=namespace.failing namespace=default" in failing.log(), 10,
                   "they are logged")
        self.assertNotIn("namespace.failing", other.log())

    def test_the_log_has_a_valid_traceparent(self) -> None:
        for number, value in enumerate((TRACE, TRACE.upper(), TRACE + ' x="y"')):
            self.client.get(f"traced-{number}", headers={"traceparent": value})
        lines = [line for line in self.cluster.proxies[0].log().split("\n") if "traced-" in line]
        self.assertEqual([line.partition(" traceparent=")[2] for line in lines], [TRACE, "", ""])


class Overload(ClusterTest):
    cluster: Any
    options = {"nodes": 1}

    def test_requests_that_wait_count_once_as_delayed_or_overloaded(self) -> None:
        value, uploads = bytes(1 << 20), 12

        def read() -> Any:
            return self.cluster.proxies[0].metrics()

        def upload(number: int) -> None:
            self.assertLess(self.cluster.client().put(f"{number}", value).status, 300)

        def received() -> Any:
            return read()["quo_namespace_received_bytes_total"]['namespace="default"']
        # Checking the first answer loads the contract, which must not prolong the node's silence.
        self.client.get("unknown")
        with contextlib.ExitStack() as stack, contextlib.ExitStack() as pause:
            with beat.standing():
                pause.enter_context(self.cluster.paused())
                stack.enter_context(Threads(upload, uploads))
                # The request for the metrics is itself waiting for its response.
                wait_until(lambda: read()["quo_http_requests_waiting"][""] == uploads + 1, 10,
                           "all have arrived")
            self.assertEqual(self.client.put("late", value, "timeout=250ms").slug, "overloaded")
        metrics = read()
        delayed, overloaded = (
            metrics["quo_namespace_requests_total"][f'namespace="default",result="{result}"']
            for result in ("delayed", "overloaded"))
        self.assertEqual((delayed + 1, overloaded), (metrics["quo_http_queued_total"][""], 1))
        self.assertGreater(delayed, 0)
        self.assertEqual(received(), uploads * len(value), "the refused body is never read")


class Rights(AccessTest):
    def test_keys_are_shown_to_those_who_may_read_them(self) -> None:
        def look(name: str) -> Any:
            top = self.client.request("GET", "/v1/cluster/top", headers=bearer(TOKENS[name])).json
            return [one["key"] for one in top["keys"]], top["keys_hidden"]
        self.guard(*IDENTITIES, identity("gone", 'read = "default/shop/"; watch = true;'))
        with beat.standing():
            for _ in range(200):
                for key, name in (("shop/a", "writer"), ("secret", "writer"), ("shop/b", "prefix")):
                    self.client.get(key, headers=bearer(TOKENS[name]))
            self.assertEqual(look("watcher"), ([], 2))
            self.assertEqual(look("gone"), (["shop%2Fa"], 1))
        self.assertIn('quo_namespace_requests_total{namespace="default",result="refused"} 200\n',
                      self.client.request("GET", "/metrics", headers=bearer(TOKENS["watcher"]))
                      .body.decode())


if __name__ == "__main__":
    unittest.main()
