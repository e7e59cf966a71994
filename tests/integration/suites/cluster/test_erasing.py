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
            client.request("POST", f"/v1/counters/social/{key}:add", json.dumps({"by": 1}),
                           {"Content-Type": "application/json"})
            for secret in (values["replaced"], values["large"], values["entry"]):
                wait_until(lambda s=secret: ".sst" in str(files_with(node, s)), 60,
                           "it has reached a table")
            client.put(f"{key}-1", values["small"])
            names = (key[8:].encode(), element[8:].encode())
            for secret in (values["small"], *names):
                self.assertTrue(files_with(node, secret))
            wait_until(lambda: "MANIFEST" in str(files_with(node, names[0])), 60,
                       "a table begins or ends with the key")
            position = client.request("GET", "/v1/changes/default?since=now").json["position"]
            for path in (f"kv/default/{key}-1", f"kv/default/{key}-2", f"timelines/social/{key}",
                         f"sets/social/{key}", f"counters/social/{key}"):
                self.assertLess(client.request("DELETE", f"/v1/{path}").status, 300)

            for name, value in values.items():
                wait_until(lambda v=value: not files_with(node, v), 60, f"the {name} value is gone")
            wait_until(lambda: not any(files_with(node, secret) for secret in names), 90,
                       "the keys are gone")
            self.assertGreater(node.metric("quorate_node_store_erase_passes_total"), 0)
            self.assertEqual(self.changes_since(client, position).status, 410)
            position = client.request("GET", "/v1/changes/default?since=now").json["position"]
            node.terminate()
            node.start()
            cluster.wait_for_links()
            self.assertEqual(client.get("kept").body, kept)
            client.put("new", b"x")
            self.assertEqual([one["key"] for one in
                              self.changes_since(client, position).json["changes"]], ["new"])

    def test_counters_are_exact_while_nodes_erase_them_and_reopen_their_stores(self):
        def add(name, by):
            self.assertEqual(client.request("POST", f"/v1/counters/social/{name}:add?level=all",
                                            json.dumps({"by": by})).status, 204)

        def use_again_until_one_is_gone():
            """Each of the others is used again at another moment of its erasure."""
            if len(again) < len(names) - 1:
                again.append(names[len(again)])
                add(again[-1], 3)
            listed = client.request("GET", "/v1/counters/social?level=all").json["counters"]
            self.assertEqual([counter["name"] for counter in listed], again)
            return not any(files_with(node, names[-1][8:].encode()) for node in cluster.nodes)

        with Cluster(nodes=3, node_settings=SETTINGS) as cluster:
            client, again = cluster.client(), []
            names = [f"{number:03}{os.urandom(24).hex()}" for number in range(60)]
            for name in names:
                add(name, 100)
                self.assertEqual(client.request("DELETE", f"/v1/counters/social/{name}").status,
                                 200)
            wait_until(use_again_until_one_is_gone, 120, "the last counter has left all files")
            for name in again:
                self.assertEqual(client.request("GET", f"/v1/counters/social/{name}").json,
                                 {"value": 3})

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
