#!/usr/bin/env python3
# labels: integration sanitized
"""A cluster whose disks are full can be read and emptied."""
import base64
import json
import os
import shutil
import subprocess
import unittest

from client import new_key
from cluster import Cluster, wait_until
from operations.troubles import await_trouble
from own_network import in_own_network

MIB = 1 << 20
# All three nodes keep their data on this disk.
DISK = """
ip link set lo up
mount -t tmpfs -o size=160m tmpfs "$folder"
export TMPDIR="$folder"
"""
SETTINGS = f"write_buffer_bytes = {MIB}; disk_reserve_bytes = {90 * MIB};"
JSON = {"Content-Type": "application/json"}


@in_own_network(DISK)
class Inside(unittest.TestCase):
    def succeed(self, method, path, body=None, headers=None):
        answer = self.client.request(method, path, body, headers)
        self.assertLess(answer.status, 300, answer)
        return answer

    def fill_disk(self):
        for number in range(8):
            self.succeed("PUT", f"/v1/kv/default/photo-{number}?level=all", os.urandom(MIB))
        for path in ("bank/a", "bank/b", "bank/c", "cache/a"):
            self.succeed("PUT", f"/v1/kv/{path}", b"1")
        self.succeed("POST", "/v1/timelines/social/t", b"1", new_key())
        self.succeed("POST", "/v1/sets/social/s:add", b'{"elements":["e","f"]}', JSON)
        self.succeed("POST", "/v1/counters/social/c:add", b'{"by":1}', JSON)
        with open(f"{os.environ['folder']}/filler", "wb") as filler:
            os.posix_fallocate(filler.fileno(), 0,
                               shutil.disk_usage(os.environ["folder"]).free - 80 * MIB)
        wait_until(lambda: self.client.put("more", b"1").slug == "storage-full", 30, "507")

    def delete_all_kinds(self):
        self.assertEqual(self.succeed("GET", "/v1/kv/bank/a?level=strong").body, b"1")
        self.succeed("DELETE", "/v1/kv/bank/a", None, new_key())
        self.succeed("POST", "/v1/batch?atomic=1",
                     "\n".join(json.dumps({"op": "delete", "ns": "bank", "key": key})
                               for key in "bc"),
                     {"Content-Type": "application/x-ndjson", **new_key()})
        self.succeed("POST", "/v1/sets/social/s:remove", b'{"elements":["e"]}', JSON)
        for path in ("timelines/social/t", "sets/social/s", "counters/social/c"):
            self.assertEqual(self.succeed("DELETE", f"/v1/{path}").json["deleted"], 1)
        self.assertEqual(self.client.get("b", namespace="bank").status, 404)
        self.cluster.quorate("namespace", "remove", "cache", "--yes")

    def test_it_can_be_emptied(self):
        with Cluster(node_settings=SETTINGS) as self.cluster:
            self.client = self.cluster.client()
            self.fill_disk()
            await_trouble(self.cluster, "refuses writes: its disk is full", serves=False)
            self.delete_all_kinds()
            self.assertEqual(self.client.put("more", b"1").slug, "storage-full")
            self.assertIn("disk_reserve_bytes", self.cluster.nodes[0].log())
            self.cluster.quorate("del", "--prefix", "default/photo-")
            wait_until(lambda: self.client.put("more", b"1", "level=all").status == 204, 60,
                       "the space is back")

    def check_start(self, buffer, free_mib):
        """The node takes 100 MiB with this write buffer, and starts again with the default."""
        def resize_disk(size):
            subprocess.run(["mount", "-o", f"remount,size={size}", os.environ["folder"]],
                           check=True)

        resize_disk("20g")
        with Cluster(nodes=1, environment={"QUORATE_NODE_MEMORY_BYTES": str(4 << 30),
                                           "QUORATE_NODE_WRITE_BUFFER_BYTES": buffer}) as cluster:
            self.client, node = cluster.client(), cluster.nodes[0]
            values = [os.urandom(MIB // 40) for _ in range(40)]
            for batch in range(100):
                self.succeed("POST", "/v1/batch", "\n".join(json.dumps({
                    "op": "put", "ns": "cache", "key": f"{batch}-{key}",
                    "base64": base64.b64encode(value).decode()
                }) for key, value in enumerate(values)), {"Content-Type": "application/x-ndjson"})
            node.kill()
            resize_disk(shutil.disk_usage(os.environ["folder"]).used + free_mib * MIB)
            node.environment["QUORATE_NODE_WRITE_BUFFER_BYTES"] = "auto"
            node.start()
            for key in "0-39", "99-39":
                wait_until(lambda: self.client.get(key, namespace="cache").body == values[39], 60,
                           "the node serves its data")

    def test_a_node_with_much_memory_starts_on_a_disk_that_others_have_filled(self):
        self.check_start("auto", 80)

    def test_the_log_of_a_larger_write_buffer_is_replayed_within_the_reserve(self):
        self.check_start(str(256 * MIB), 128)


if __name__ == "__main__":
    unittest.main()
