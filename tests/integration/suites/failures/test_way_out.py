#!/usr/bin/env python3
# labels: integration
"""No incident needs an edit of the map, and no map file undoes a command."""
import json
import re
import shutil
import signal
import subprocess
import unittest
from typing import Any

from cluster import BIN, wait_until
from operations.on_call import OnCall
from stores.damage import damage_largest_table


class WayOut(OnCall):
    def test_a_second_loss_supersedes_the_plan(self) -> None:
        self.begin(lost_proxy="gone")
        self.write(10)
        wait_until(lambda: "--proxy gone" in str(self.get()["troubles"]), 30, "it is missed")
        self.lose("node-3")
        self.type("replace", "node-3", self.spare(self.node("node-3").port), "--yes", "--no-wait")
        wait_until(lambda: "node-4" in str(self.get()["nodes"]), 30, "the proxy knows the plan")
        self.lose("node-4", "node-2")
        self.spares = [self.spare(), self.spare()]
        self.assertIn(" --accept-loss", self.type("recover", *self.spares, "--yes", status=1)[1])
        self.assertIn("node-1 answers", self.type("recover", "node-1", "--yes", status=1)[1])
        self.follow_advice()
        self.assertFalse(self.get("/v1/cluster/map").get("proxies"))

    def test_a_preview_warns_of_a_silent_node_that_stays(self) -> None:
        self.begin(nodes=4)
        self.lose("node-2")
        self.assertRegex(self.type("remove", "node-1", status=2)[1],
                         "may wait for a node.\n  What to do: Start node-2; if it is gone")
        self.assertNotIn("may wait", self.type("remove", "node-2", status=2)[1])

    def test_a_node_whose_vote_is_needed_gets_a_new_address(self) -> None:
        self.begin()
        self.write(10)
        self.lose("node-3")
        self.type("replace", "node-3", self.spare(), "--yes", "--no-wait")
        node, port = self.node("node-2"), self.cluster.ports.take()
        node.terminate()
        with open(node.config, "a", encoding="utf-8") as config:
            config.write(f'listen : {{ host = "127.0.0.1"; port = {port}; }};\n')
        node.start()
        self.assertIn("another replica",
                      self.type("address", f"node-1=127.0.0.1:{port}", status=1)[1])
        self.type("address", f"node-2=127.0.0.1:{port}")
        self.follow_advice()

    def test_an_emptied_node_waits_for_a_lost_one(self) -> None:
        self.begin()
        self.write(10)
        self.lose("node-3")
        self.empty("node-2")
        self.follow_advice()

    def test_no_loss_is_advised_before_an_emptied_node_has_caught_up(self) -> None:
        self.begin()
        self.write(1)
        self.lose("node-3")
        node = self.node("node-2")
        node.config.write_text(node.config.read_text().replace("_ms = 2000;", "_ms = 600000;"))
        self.empty("node-2")
        advice = wait_until(lambda: re.search(".*catch up.*", self.get()["next"]), 30, "advice")
        self.assertIn("let node-2 catch up first", advice[0])

    def test_a_repeated_recovery_gives_up_no_other_node(self) -> None:
        self.begin(nodes=4)
        self.lose("node-4")
        command = ("recover", self.spare(), "--accept-loss", "--yes", "--no-wait")
        self.type(*command)
        wait_until(lambda: "node-5" in str(self.get()["nodes"]), 30, "the proxy knows the plan")
        self.lose("node-1")
        self.type(*command, status=None)
        self.assertFalse(json.loads((self.node("node-2").data / "MAP").read_text())
                         ["nodes"][0].get("leaving"))

    def test_a_damaged_store_is_kept_while_another_node_is_missing(self) -> None:
        self.begin()
        self.write(200, 4000)
        self.lose("node-3")
        damage_largest_table(self.node("node-2"))
        self.node("node-2").start()
        wait_until(lambda: [self.client.get(key) for key in self.written] and
                   "stop it, keep its disk" in self.get()["next"], 30, "the damage is found")
        said = self.type("status", status=1)[1]
        self.assertIn("Keep its store", said)
        self.assertNotIn("aside", said)
        self.lose("node-2")
        self.follow_advice()

    def test_a_stale_file_is_ignored_and_named(self) -> None:
        self.begin(nodes=1, replicas=1)
        self.type("namespace", "add", "shop", "--kind", "cas")
        newest, node = self.get("/v1/cluster/map"), self.node("node-1")
        others = [ns for ns in newest["namespaces"] if ns["name"] != "shop"]
        stale: Any
        for stale in ({"namespaces": [{**ns, "timeout_ms": 77} for ns in newest["namespaces"]]},
                      {"epoch": 9, "namespaces": others},
                      {"epoch": 9, "namespaces": self.cluster.namespaces}):
            self.cluster.write_map(**{**newest, **stale})
            check = subprocess.run([BIN / node.program, "--check", "--config", node.config],
                                   capture_output=True, text=True, check=False)
            self.assertIn("take the newest map", check.stderr)
        node.terminate()
        node.start()
        wait_until(lambda: "node-1 ignores its map file" in self.get()["summary"], 30, "its name")
        self.assertEqual(self.client.get("key", namespace="shop").slug, "key-not-found")
        self.cluster.write_map(**newest)
        node.process.send_signal(signal.SIGHUP)
        self.follow_advice()

    def test_a_proxy_with_a_stale_file_changes_nothing(self) -> None:
        self.begin(nodes=1, replicas=1)
        self.type("namespace", "add", "shop", "--kind", "cas")
        newest = self.get("/v1/cluster/map")
        others = [ns for ns in newest["namespaces"] if ns["name"] != "shop"]
        self.cluster.write_map(**{**newest, "epoch": 9, "namespaces": others})
        self.proxy.terminate()
        self.proxy.start()
        change = ("namespace", "add", "later", "--kind", "cas")
        self.assertIn("a copy of the file MAP", self.type(*change, status=1)[1])
        shutil.copy(self.node("node-1").data / "MAP", self.cluster.folder / "map.json")
        self.proxy.terminate()
        self.proxy.start()
        self.type(*change)

    def test_a_file_may_drop_a_namespace_that_a_file_added(self) -> None:
        self.begin(nodes=1, replicas=1)
        self.type("namespace", "add", "shop", "--kind", "cas")
        newest, node = self.get("/v1/cluster/map"), self.node("node-1")
        for epoch, more in ((8, [{"id": 202601, "name": "january", "kind": "cas"}]), (9, [])):
            self.cluster.write_map(**{**newest, "epoch": epoch,
                                      "namespaces": newest["namespaces"] + more})
            node.terminate()
            node.start()
            self.assertEqual(json.loads((node.data / "MAP").read_text())["epoch"], epoch)

    def test_init_can_be_repeated_after_a_crash(self) -> None:
        self.begin(nodes=1, replicas=1)
        data = self.cluster.folder / "crashed"
        data.mkdir()
        (data / "IDENTITY.new").write_text("quorate-id")
        replica = self.cluster.init_node(data, self.cluster.cluster_id)
        self.assertIn(replica, (data / "IDENTITY").read_text())


if __name__ == "__main__":
    unittest.main()
