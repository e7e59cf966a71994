#!/usr/bin/env python3
# labels: integration
"""Deleted values and their keys leave the files of a node, although nothing else is written."""
import contextlib
import json
import os
import time
import unittest
import urllib.parse

from cluster import Cluster, Process, wait_until

# With LZ4, random bytes stay as they are, so they can be searched for.
SETTINGS = """erase_every_ms = 1000; compression = "fast";
delete_grace_ms = 500; allow_short_delete_grace = true; collect_every_ms = 200;"""


def files_with(node: Process, secret: bytes) -> list[str]:
    """A file may vanish after its bytes have moved on, so then the search begins again."""
    while True:
        with contextlib.suppress(FileNotFoundError):
            paths = sorted(node.data.rglob("*"))
            found = [path.name for path in paths if path.is_file() and secret in path.read_bytes()]
            if paths == sorted(node.data.rglob("*")):
                return found


class Erasing(unittest.TestCase):
    def test_an_idle_node_erases_values_and_keys(self):
        with Cluster(nodes=1, node_settings=SETTINGS) as cluster:
            node, client = cluster.nodes[0], cluster.client()
            kept, key = os.urandom(24), os.urandom(24).hex()
            values = {name: os.urandom(24) for name in ("replaced", "small", "large", "entry")}
            element = os.urandom(24).hex()
            client.put("kept", kept)
            client.put(f"{key}-1", values["replaced"])
            client.put(f"{key}-2", values["large"] + os.urandom(40000))
            client.request("POST", f"/v1/timelines/social/{key}", values["entry"])
            client.request("POST", f"/v1/sets/social/{key}:add",
                           json.dumps({"elements": [element]}),
                           {"Content-Type": "application/json"})
            for secret in (values["replaced"], values["large"], values["entry"]):
                wait_until(lambda s=secret: ".sst" in str(files_with(node, s)), 60,
                           "it has reached a table")
            client.put(f"{key}-1", values["small"])
            names = (key[8:].encode(), element[8:].encode())
            for secret in (values["small"], *names):
                self.assertTrue(files_with(node, secret))
            position = client.request("GET", "/v1/changes/default?since=now").json["position"]
            for path in (f"kv/default/{key}-1", f"kv/default/{key}-2", f"timelines/social/{key}",
                         f"sets/social/{key}"):
                self.assertLess(client.request("DELETE", f"/v1/{path}").status, 300)

            for name, value in values.items():
                wait_until(lambda v=value: not files_with(node, v), 60, f"the {name} value is gone")
            wait_until(lambda: all(name.startswith("MANIFEST") for secret in names
                                   for name in files_with(node, secret)), 90, "the keys are gone")
            self.assertEqual(self.changes_since(client, position).status, 410)
            position = client.request("GET", "/v1/changes/default?since=now").json["position"]
            node.terminate()
            node.start()
            cluster.wait_for_links()
            self.assertEqual([files_with(node, secret) for secret in names], [[], []])
            self.assertEqual(client.get("kept").body, kept)
            client.put("new", b"x")
            self.assertEqual([one["key"] for one in
                              self.changes_since(client, position).json["changes"]], ["new"])

    def test_nodes_that_start_together_rewrite_their_files_at_different_times(self) -> None:
        began = time.time()
        with Cluster(nodes=3) as cluster:
            files = [node.data / "store/ERASED" for node in cluster.nodes]
            wait_until(lambda: all(file.exists() for file in files), 60, "each has its schedule")
            for node in cluster.nodes:  # The file gets its time only after it is made.
                self.assertEqual(node.terminate(), 0)
            times = [file.stat().st_mtime for file in files]
            self.assertGreater(max(times) - min(times), 60)
            self.assertGreater(min(times), began - 3.5 * 86400 - 1)
            self.assertLess(max(times), time.time())

    def changes_since(self, client, position):
        return client.request("GET", f"/v1/changes/default?since={urllib.parse.quote(position)}")


if __name__ == "__main__":
    unittest.main()
