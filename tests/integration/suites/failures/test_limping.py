#!/usr/bin/env python3
# labels: integration plain
"""A member that limps harms no kind of request. The status names it, allows no other stop, and
clears it again, with or without clients."""
import contextlib
import itertools
import json
import os
import subprocess
import time
import unittest

import stutter
from client import new_key
from cluster import BIN, Threads, die_with_parent, wait_until
from operations.troubles import await_trouble, look
from security.linked import SeatedCluster

HANGS_AT = 16  # The state of support/disk.c has this number at this offset.
TRANSFER = "".join(json.dumps({"ns": "bank", "op": "add", "key": key, "by": by}) + "\n"
                   for key, by in (("payer", -1), ("payee", 1))).encode()
NAMESPACES = [{"id": 1, "name": "default", "kind": "crdt"},
              {"id": 2, "name": "bank", "kind": "cas"}]


@stutter.exempt("only one member may be slow")
class Limping(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cluster = SeatedCluster(NAMESPACES, proxies=2)
        node, port, cls.disk = cluster.nodes[2], cluster.ports.take(), cluster.folder / "disk"
        node.environment = {"LD_PRELOAD": f"{BIN}/test-disk.so:{os.environ['LD_PRELOAD']}",
                            "TEST_DISK": str(cls.disk), "TEST_DISK_MB_PER_S": "100",
                            "TEST_DISK_SYNC_US": "100"}
        with open(node.config, "a") as config:
            config.write(f'listen : {{ host = "127.0.0.1"; port = {port}; }};\n')
        proxy_port = cluster.ports.take()
        with open(cluster.proxies[1].config, "a") as config:
            config.write(f'peers : {{ host = "127.0.0.1"; port = {proxy_port}; }};\n')
        cls.relay = cls.enterClassContext(subprocess.Popen(
            [BIN / "tests/chaos/chaos-relay", f"{node.port}:127.0.0.1:{port}",
             f"{cluster.places[1]['port']}:127.0.0.1:{proxy_port}"],
            stdin=subprocess.PIPE, bufsize=0, preexec_fn=die_with_parent))
        cls.enterClassContext(cluster)

    def await_recovery(self):
        wait_until(lambda: look(self.cluster)["may_stop"] or time.sleep(0.5), 60, "all keep up")

    setUp = tearDown = await_recovery

    @contextlib.contextmanager
    def hung_disk(self):
        with open(self.disk, "r+b") as state:
            os.pwrite(state.fileno(), b"\1", HANGS_AT)
            try:
                yield
            finally:
                os.pwrite(state.fileno(), b"\0", HANGS_AT)

    @contextlib.contextmanager
    def bad_line(self, link, direction, delay_ms=0, bytes_per_second=0):
        self.relay.stdin.write(
            b"%d %d %d 0 %d\n" % (link, direction, delay_ms * 1000, bytes_per_second))
        try:
            yield
        finally:
            self.relay.stdin.write(b"%d %d 0 0 0\n" % (link, direction))

    def slow_in_metrics(self, proxy=0):
        return [line.split(b'"')[1].decode()
                for line in self.cluster.client(proxy).request("GET", "/metrics").body.splitlines()
                if line.startswith((b"quo_node_slow{", b"quo_proxy_slow{")) and line[-1:] == b"1"]

    def assert_only_it_may_stop(self, name):
        seen = look(self.cluster)
        self.assertEqual([one["name"] for one in seen["nodes"] + seen["all_proxies"]
                          if one["state"] == "slow"], [name])
        self.cluster.quorate("status", "--may-stop", status=1)
        self.cluster.quorate("status", "--may-stop", name)
        self.cluster.quorate("status", "--may-stop", "node-1", "--accept-slow", name)

    def assert_requests_do_without_node_3(self, client):
        """A request that waited for it would time out, or show an old value."""
        for number, level in itertools.product(range(6), ("eventual", "session", "quorum")):
            query, key = f"level={level}&timeout=400ms", os.urandom(8).hex()
            self.assertLess(client.put(key, b"new", "level=quorum").status, 300)
            self.assertEqual(client.get(key, query).body, b"new")
            listed = client.request("GET", f"/v1/kv/default?prefix={key}&{query}")
            self.assertEqual([one["key"] for one in json.loads(listed.body)["keys"]], [key])
            for answer in (client.add(f"views-{number}", 1, query),
                           client.add("likes", 1, query, headers=new_key()),
                           client.request("POST", "/v1/batch?atomic=1", TRANSFER,
                                          {"Content-Type": "application/x-ndjson", **new_key()})):
                self.assertLess(answer.status, 300, answer)

    def test_a_sick_node_beside_clients_of_another_proxy(self):
        def write(_):
            client = self.cluster.client(1)
            while not writer.stop.is_set():
                client.put("news", b"x", "level=quorum")
                time.sleep(0.1)
        for sickness in self.bad_line(0, 0, delay_ms=450), self.hung_disk():
            wait_until(lambda: not self.slow_in_metrics(1), 30, "the metric is cleared")
            with sickness, (writer := Threads(write, 1)):
                wait_until(lambda: self.slow_in_metrics(1) == ["node-3"], 30, "the metric is set")
                self.assert_requests_do_without_node_3(self.cluster.client(1))
                wait_until(lambda: look(self.cluster)["nodes"][2]["state"] == "slow", 30,
                           "the other proxy knows it")
                self.assertFalse(look(self.cluster)["may_stop"])

    def test_a_hung_disk_without_clients(self):
        with self.hung_disk():
            self.assertEqual(look(self.cluster).get("stop_waits_for"), ["node-3"])

    def test_a_thin_line_without_clients(self):
        with self.bad_line(0, 0, bytes_per_second=125000):
            self.assertEqual(look(self.cluster).get("stop_waits_for"), ["node-3"])
        with self.bad_line(0, 1, bytes_per_second=125000):
            await_trouble(self.cluster, "node-3 answers slowly", seconds=30)
            self.assert_only_it_may_stop("node-3")

    def test_a_slow_proxy_without_clients(self):
        with self.bad_line(1, 0, delay_ms=300):
            wait_until(lambda: self.slow_in_metrics() == ["proxy-2"], 30, "the metric is set")
            await_trouble(self.cluster, "Proxy proxy-2 answers slowly")
            self.assert_only_it_may_stop("proxy-2")


if __name__ == "__main__":
    unittest.main()
