#!/usr/bin/env python3
# labels: integration
"""No setting strands stored data. Every one that can change is lowered, raised and put back, over
data of every type. A change that is forbidden is refused by --check, a reload and a start."""
import json
import os
import re
import shutil
import signal
import subprocess
import unittest

from chance import drawn
from cluster import BIN, NAMESPACES, ROOT, Cluster, wait_until
from operations.copies import Writer, connect_client, read_cluster
from operations.troubles import await_trouble

LONG = "x" * 70000
# Each setting has its lowest and its highest value here. None stands for the default. The
# retention cannot rise again.
OF_NAMESPACES = {
    "value_max": (1, 1 << 24), "bytes_max": (1, 1 << 53), "ttl": (1, 86400 * 365),
    "weight": (1, 1000), "timeout_ms": (2, 60000), "max_stale_ms": (1, 60000),
    "read": ("eventual", "all"), "write": (None, "all"), "read_else": (None, "eventual"),
    "write_else": (None, "eventual"), "read_within_ms": (None, 1), "write_within_ms": (None, 1),
    "idempotency_retention": (1, 1), "require_idempotency_key": (False, True)}
OF_NODES = {
    "memory_bytes": (512 << 20, 2 << 30), "record_cache_bytes": (0, 256 << 20),
    "cache_bytes": (1 << 20, 256 << 20), "write_buffer_bytes": (1 << 20, 64 << 20),
    "compression": ("fast", "small"), "disk_reserve_bytes": (0, 256 << 20),
    "changes_bytes": (0, 1 << 40), "delete_grace_ms": (1000, 86400000 * 365),
    "allow_short_delete_grace": ("true", "false"), "collect_every_ms": (300, 86400000),
    "repair_bytes_per_second": (1 << 20, 1 << 34), "vote_wait_ms": (1000, 86400000),
    "erase_every_ms": (5000, 86400000 * 365), "reader_threads": (1, 8),
    "compaction_threads": (1, 8), "shared_by": (1, 4)}
# The first cannot change, or only by a plan. The others say where things are, or what is logged.
FIXED = {"id", "kind", "n", "rs", "ws", "group_depth", "engine"}
UNRELATED = re.compile(r"name|data|map|log_level|(listen|admin|cluster)_.*")


def settings_of(kind, extreme):
    """Leaves out what the kind does not have."""
    lacking = {"cas": ("write_else", "write_within_ms"), "mixed": (),
               "crdt": ("require_idempotency_key",),
               "lww": ("require_idempotency_key", "idempotency_retention")}[kind]
    return {name: values[extreme] for name, values in OF_NAMESPACES.items()
            if name not in lacking and values[extreme] is not None}


class ChangedSettings(unittest.TestCase):
    def setUp(self):
        self.cluster = self.enterContext(Cluster())
        self.map_file = self.cluster.folder / "map.json"

    def current_map(self):
        return json.loads(self.cluster.proxies[0].get("/v1/cluster/map")[2])

    def restart_with(self, extreme):
        """The retention changes only in this way. With `extreme` None, the rest is put back."""
        cluster, edited = self.cluster, self.current_map()
        edited["epoch"] += 1
        self.node_settings = {} if extreme is None else {
            f"QUORATE_NODE_{name.upper()}": str(values[extreme])
            for name, values in OF_NODES.items()}
        for one in (one for one in edited["namespaces"] if one["name"] in NAMESPACES):
            for name in set(OF_NAMESPACES) - {"idempotency_retention"}:
                one.pop(name, None)
            one.update({"timeout_ms": 10000} if extreme is None
                       else settings_of(one["kind"], extreme))
        self.map_file.write_text(json.dumps(edited))
        for process in reversed(cluster.processes()):
            self.assertEqual(process.terminate(), 0)
        for node in cluster.nodes:
            node.environment = self.node_settings
            node.start(wait=False)
        cluster.proxies[0].start()
        self.assertEqual(self.current_map()["epoch"], edited["epoch"])

    def write_data(self):
        """The third node misses the second half, so there is something to repair."""
        data, absent = {name: {} for name in NAMESPACES}, self.cluster.nodes[2]
        with connect_client(self.cluster) as client:
            writer = Writer(client, drawn("settings"))
            for half in "early", "late":
                for _ in range(60):
                    writer.write(data, NAMESPACES)
                for name in NAMESPACES:
                    client.put(name, half, LONG)
                client.append("social", half, LONG)
                client.add_elements("social", half, ["element"])
                client.add("social", half, 1234567)
                absent.terminate()
            return read_cluster(client, list(NAMESPACES))

    def assert_whole(self, cluster, data, keeps_changes=True):
        with connect_client(cluster) as client:
            for name, records in data.items():
                for (kind, key, _), value in records.items():
                    if kind == "key":
                        self.assertEqual(client.get(name, key, level="all").text, value)
            if keeps_changes:
                self.assertEqual(read_cluster(client, list(NAMESPACES)), data)

    def replace_node(self, number):
        old = self.cluster.nodes.pop(0)
        old.kill()
        new = self.cluster.start_waiting_node(number)
        new.terminate()
        new.environment = self.node_settings
        new.start(wait=False)
        wait_until(lambda: b"waits to be added" in new.get("/readyz")[2], 30, "the node waits")
        self.cluster.quorate("replace", "--yes", old.name, f"{new.name}=127.0.0.1:{new.port}")

    def test_all_settings_are_listed_here(self):
        members = re.findall(r'\{"(\w+)", \w+, \w+, AT\(quo_namespace,',
                             (ROOT / "api/shared/map/members.c").read_text())
        settings = re.findall(r"^QUO_(?!FORMER)[A-Z]+\(\s*(\w+),",
                              (ROOT / "storage-node/config.def").read_text(), re.MULTILINE)
        self.assertEqual({name for name in members + settings if not UNRELATED.fullmatch(name)},
                         {*OF_NAMESPACES, *OF_NODES, *FIXED})

    def test_data_outlives_every_change(self):
        cluster, data = self.cluster, self.write_data()
        for extreme in 0, 1:
            self.restart_with(extreme)
            wait_until(cluster.owes_nothing, 60, "the replicas are equal")
            self.replace_node(4 + extreme)
            self.assert_whole(cluster, data, keeps_changes=extreme == 1)
            cluster.quorate("backup", saved := cluster.folder / f"backup-{extreme}")
            with Cluster(nodes=1) as other:
                other.quorate("restore", saved)
                self.assert_whole(other, data)
            shutil.rmtree(saved)
        self.restart_with(None)
        self.assert_whole(cluster, data)

    def test_longer_values_can_still_be_checked_shortened_and_deleted(self):
        with connect_client(self.cluster) as client:
            for key in "abcd":
                client.put("bank", key, LONG)
            self.cluster.quorate("namespace", "set", "bank", "--value-max", "8")
            client.transaction([{"op": "delete", "ns": "bank", "key": "a"},
                                {"op": "put", "ns": "bank", "key": "b", "value": "short"},
                                {"op": "check", "ns": "bank", "key": "c", "if-match": "*"}])
        plain = self.cluster.client(namespace="bank")
        self.assertEqual([plain.get(key).body[:5] for key in "bc"], [b"short", b"xxxxx"])
        self.assertEqual(plain.get("a").status, 404)
        headers = {"If-None-Match": "*", "Idempotency-Key": '"d"'}
        self.assertEqual(plain.put("d", b"new", headers=headers).status, 412)
        self.assertEqual(plain.put("d", b"too long now").status, 413)

    def test_a_forbidden_change_is_refused_alike(self):
        node, good = self.cluster.nodes[0], self.current_map()

        def check():
            run = subprocess.run([BIN / "quorate-node", "--config", node.config, "--check"],
                                 capture_output=True, text=True, check=False)
            self.assertNotEqual(run.returncode, 0)
            self.assertIn(why, run.stderr)

        for name, change in ("kind", {"kind": "cas"}), ("rs", {"rs": 3}), ("ws", {"ws": 3}), \
                            ("n", {"n": 1, "rs": 1, "ws": 1}), \
                            ("idempotency_retention", {"idempotency_retention": 601}):
            why = f"{name} of default cannot " + ("be raised" if "_" in name else "change")
            self.map_file.write_text(json.dumps({**good, "epoch": 9, "namespaces": [
                {**one, **change} if one["name"] == "default" else one
                for one in good["namespaces"]]}))
            check()
            os.kill(node.pid, signal.SIGHUP)
            wait_until(lambda: why in node.last_log(), 30, "the reload is refused")
            node.terminate()
            check()
            node.start()
            self.assertIn(why, node.last_log())
        await_trouble(self.cluster, "node-1 .* map file", seconds=30)
        self.cluster.wait_for_links()
        self.assertEqual(self.current_map(), good)


if __name__ == "__main__":
    unittest.main()
