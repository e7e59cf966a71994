#!/usr/bin/env python3
# labels: integration
"""How the cluster is, for programs and for operators, with a node that goes away and comes back."""
import contextlib
import os
import shutil
import subprocess
import time
import unittest

import beat
import stutter
from client import ROOT
from cluster import ClusterTest, Threads, wait_until


class Overview(ClusterTest):
    options = {"proxy_settings": "loops = 1; slow_request = 200; access_log = true;"}

    def look(self):
        answer = self.client.request("GET", "/v1/cluster?timeout=2s")
        self.assertEqual(answer.status, 200, answer)
        return answer.json

    def status(self, *arguments):
        """Of the command: its exit status, and what it prints."""
        proxy = self.cluster.proxies[0]
        run = subprocess.run([ROOT / "deploy" / "quorate", "status", *arguments],
                             capture_output=True, text=True, check=False,
                             env={**os.environ,
                                  "QUORATE_URL": f"http://127.0.0.1:{proxy.http_port}"})
        self.assertEqual(run.stderr, "")
        return run.returncode, run.stdout

    def first_line(self):
        """Of the command, without the time."""
        status, text = self.status()
        return status, text.splitlines()[0].split(" for ")[0]

    def test_a_node_goes_and_comes_back(self):
        node = self.cluster.nodes[1]
        cluster = wait_until(lambda: (seen := self.look())["well"] and
                             all(one["disk_bytes"] for one in seen["nodes"]) and seen,
                             60, "all is well, and all disks are known")
        disk = shutil.disk_usage(node.data)
        self.assertEqual((cluster["troubles"], cluster["partitions_without_quorum"]), ([], 0))
        self.assertEqual([(one["name"], one["replica"]) for one in cluster["nodes"]],
                         [(one.name, one.replica) for one in self.cluster.nodes])
        for one in cluster["nodes"]:
            self.assertEqual((one["partitions"], one["takes_writes"]), (1024, True))
            self.assertEqual(one["disk_bytes"], disk.total)
            self.assertLess(abs(one["clock_ahead_ms"]), 5000)
        metrics = self.client.request("GET", "/metrics").body.decode()
        for metric in ("up", "disk_free_bytes", "clock_offset_seconds"):
            self.assertIn(f'\nquo_node_{metric}{{node="{node.name}",', metrics)
        wait_until(lambda: self.status()[0] == 0, 30, "the command says so")
        node.kill()
        cluster = wait_until(lambda: f"{node.name} has been silent for" in
                             (seen := self.look())["summary"] and seen, 30, "it is missed")
        self.assertIs(cluster["well"], False)
        self.assertEqual([one["state"] for one in cluster["nodes"]].count("silent"), 1)
        wait_until(lambda: self.first_line() == (1, f"{node.name} has been silent"), 30,
                   "the command says so")
        self.assertIn(f'"name": "{node.name}"', self.status("--json")[1])
        node.start()
        wait_until(lambda: self.look()["well"], 60, "all is well again")

    @stutter.exempt("a paused node is rightly blamed")
    def test_a_slow_proxy_blames_no_node(self):
        """The proxy stands still while all nodes answer its request."""
        proxy = self.cluster.proxies[0]

        def find_line():
            with contextlib.ExitStack() as stack:
                with beat.standing(), self.cluster.paused():
                    stack.enter_context(
                        Threads(lambda _: self.client.get(self.prefix, "level=all"), 1))
                    wait_until(lambda: b"requests_waiting 2\n" in proxy.get("/metrics")[2], 5,
                               "the request is under way")
                    stack.enter_context(self.cluster.paused([proxy]))
                until = time.monotonic() + 0.3
                wait_until(lambda: time.monotonic() > until, 5, "it has become slow")
            return [line for line in proxy.log().split("\n")
                    if "event=http.slow" in line and self.prefix in line]
        self.assertIn('waited_for=""', wait_until(find_line, 20, "it is logged")[0])

    def test_a_slow_request_names_who_was_waited_for(self):
        """A request that asked to wait is not slow."""
        node, proxy = self.cluster.nodes[2], self.cluster.proxies[0]
        self.client.get(f"{self.prefix}absent", "wait=300ms")
        for path in ("kv/default/a%20b?", "kv/default?order=key&", "timelines/social/x?",
                     "sets/social/x?", "counters/social/x?"):
            path = f"/v1/{path}level=all&timeout=250ms"

            def is_logged(path=path):
                """Only one line a second is, and a node that is silent for long is not asked."""
                node.pause()
                try:
                    answer = self.client.request("GET", path)
                finally:
                    node.resume()
                self.assertGreaterEqual(answer.status, 500, answer)
                return [line for line in proxy.log().split("\n")
                        if "event=http.slow" in line and path in line and
                        f'waited_for="{node.name}"' in line]
            wait_until(is_logged, 20, f"{path} is logged")
        self.assertNotRegex(proxy.log(), "http.slow.*wait=300ms")

    def test_nonsense_is_refused(self):
        for query in ("level=strong", "partition=1", "x=1"):
            self.assertEqual(self.client.request("GET", f"/v1/cluster?{query}").status, 400)


if __name__ == "__main__":
    unittest.main()
