#!/usr/bin/env python3
# labels: integration
"""A bank beside a flood of large values, on nodes with simulated disks (support/disk.c). What the
bank has to wait for is counted in bytes, so the machine's speed does not matter."""
import json
import os
import pathlib
import socket
import struct
import tempfile
import time
import unittest

import beat
from cluster import BIN, Cluster, Threads, in_threads, wait_until

MIB = 1 << 20
NAMESPACES = [{"id": 1, "name": "bank", "kind": "cas", "timeout_ms": 50000},
              {"id": 2, "name": "feed", "kind": "crdt", "timeout_ms": 50000}]


class Neighbours(unittest.TestCase):
    def start(self, disk_mb_per_s):
        folder = self.enterContext(tempfile.TemporaryDirectory())
        self.cluster = Cluster(namespaces=NAMESPACES,
                               node_settings=f"write_buffer_bytes = {32 * MIB};")
        self.disks = [pathlib.Path(folder, node.name) for node in self.cluster.nodes]
        for node, disk in zip(self.cluster.nodes, self.disks):
            node.environment = {
                "LD_PRELOAD": f"{BIN}/test-disk.so:{os.environ['LD_PRELOAD']}",
                "TEST_DISK": str(disk), "TEST_DISK_MB_PER_S": str(disk_mb_per_s),
                "TEST_DISK_SYNC_US": "1000"}
        self.enterContext(self.cluster)
        self.proxy = self.cluster.proxies[0]

    def test_the_log_waits_for_no_whole_table(self):
        """A write buffer holds 16 of these values, and then becomes a table."""
        self.start(disk_mb_per_s=8)
        bank, value, moved = self.cluster.client(namespace="bank"), os.urandom(MIB), []
        lines = "".join(json.dumps({"ns": "bank", "op": "add", "key": key, "by": by}) + "\n"
                        for key, by in (("payer", -1), ("payee", 1))).encode()

        def upload(number):
            feed = self.cluster.client(namespace="feed")
            for turn in range(10):
                self.assertEqual(feed.put(f"{number}-{turn}", value, "level=all").status, 204)

        def transfer(_):
            while not moved or not transfers.stop.is_set():
                moved.append(bank.request("POST", "/v1/batch?atomic=1", lines, {
                    "Content-Type": "application/x-ndjson",
                    "Idempotency-Key": f'"{len(moved)}"'}).status)

        transfers = Threads(transfer, 1)
        with transfers:
            in_threads(upload, 2)
            wait_until(lambda: all(any(table.stat().st_size > 12 * MIB for table in
                                       (node.data / "store").glob("*.sst"))
                                   for node in self.cluster.nodes), 30, "tables are written")
        self.assertEqual(set(moved), {200})
        self.assertEqual(bank.get("payee").body, b"%d" % len(moved))
        for disk in self.disks:
            longest_wait, turns_of_tables = struct.unpack_from("qq", disk.read_bytes())
            self.assertIn(longest_wait, range(MIB // 2, 8 * MIB))
            self.assertGreater(turns_of_tables, 0)

    def test_uploads_that_begin_together_stay_unread(self):
        """All have arrived, as far as the kernel takes them, before the proxy sees the first."""
        self.start(disk_mb_per_s=1000)
        upload = b"PUT /v1/kv/feed/k HTTP/1.1\r\nHost: x\r\nContent-Length: %d\r\n\r\n" % MIB
        upload += bytes(MIB)
        before = self.proxy.memory()
        with beat.standing(), self.cluster.paused():
            with self.cluster.paused([self.proxy]):
                for _ in range(100):
                    link = self.enterContext(
                        socket.create_connection(("127.0.0.1", self.proxy.http_port), 60))
                    link.setblocking(False)
                    link.send(upload)
            wait_until(lambda: self.proxy.metric("quo_http_queued_total") >= 85, 30,
                       "most of them wait")
            self.assertLess(self.proxy.memory() - before, 70 * MIB)
            self.proxy.kill()

    def test_slow_uploads_are_not_refused_after_a_burst_is_over(self):
        self.start(disk_mb_per_s=50)
        in_threads(lambda number: self.assertEqual(
            self.cluster.client(namespace="feed").put(f"k{number}", bytes(MIB)).status, 204), 40)
        self.assertGreater(self.proxy.metric("quo_http_queued_total"), 0)
        time.sleep(0.2)
        with beat.standing():
            links = [self.enterContext(socket.create_connection(
                ("127.0.0.1", self.proxy.http_port), 60)) for _ in range(100)]
            for link in links:
                link.sendall(b"PUT /v1/kv/feed/k?timeout=1s&level=eventual HTTP/1.1\r\nHost: x\r\n"
                             b"Content-Length: 140000\r\n\r\n")
        time.sleep(1)
        for link in links:
            link.sendall(bytes(140000))
            self.assertEqual(link.recv(12), b"HTTP/1.1 204")


if __name__ == "__main__":
    unittest.main()
