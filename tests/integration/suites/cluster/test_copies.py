#!/usr/bin/env python3
# labels: integration
"""A cluster that grows from one node gets three copies with the third, unless somebody chose
otherwise. test_joining.py does the same with quorate join."""
import json
import os
import pty
import unittest
from typing import Any

from cluster import Cluster, wait_until
from operations.command import begin_command
from operations.on_call import SETTINGS, OnCall

CHOICE = "/v1/cluster/copies"


class ThirdNode(OnCall):
    def begin_with(self, nodes: int) -> None:
        """The cluster has one copy of its only namespace."""
        self.cluster = Cluster(nodes=nodes, replicas=1, node_settings=SETTINGS,
                               proxy_settings="loops = 1; stop_delay = 0;",
                               namespaces=[{"id": 1, "name": "bank", "kind": "cas"}])
        self.cluster.write_map(partitions=8)
        self.enterContext(self.cluster)
        self.proxy, self.client = self.cluster.proxies[0], self.cluster.client(namespace="bank")
        self.lost, self.written = set(), {}

    def copies(self) -> dict[str, int]:
        return {one["name"]: one["n"] for one in self.get("/v1/cluster/map")["namespaces"]}

    def choose(self, body: Any) -> int:
        status: int = self.client.request("POST", CHOICE, json.dumps(body).encode(),
                                          {"Content-Type": "application/json"}).status
        return status

    def answer(self, text: str, *words: str) -> int:
        """Types the text at the command's terminal, and returns its exit status."""
        keyboard, terminal = pty.openpty()
        self.addCleanup(os.close, keyboard)
        self.addCleanup(os.close, terminal)
        os.write(keyboard, text.encode())
        with begin_command(self.proxy, *words, stdin=terminal) as command:
            print(command.communicate()[0])
        return command.returncode

    def test_a_repeated_add_finishes_the_copies_and_spares_a_given_n(self) -> None:
        self.begin_with(2)
        self.write(20)
        self.type("namespace", "add", "cache", "--kind", "lww", "--n", "1")
        self.assertIn("add a third node", self.type("status", "--wait", "60")[1])
        self.assertIn("need three nodes", self.type("copies", "grow", status=1)[1])
        third = self.spare()
        self.assertIn("no copies are added", self.type("add", third, "--yes", "--no-wait")[1])
        wait_until(lambda: len(self.get()["nodes"]) == 3, 30, "the proxy has the plan")
        self.assertIn("quorate copies grow", self.type("status", status=1)[1])
        self.assertRegex(self.type("add", third, "--yes")[1],
                         "(?s)cannot be undone.* r=1 and w=1 are no longer strong.*assigned 3 n")
        self.assertEqual(self.copies(), {"bank": 3, "cache": 1, "_cluster": 3})
        self.assertIn("All is well", self.type("status", "--wait", "60")[1])
        self.assertIn("namespace set cache --n 3", self.type("copies", "grow")[1])
        self.lose("node-1")
        for key, value in self.written.items():
            self.assertEqual(self.client.get(key).body, value)
        self.type("namespace", "add", "later", "--kind", "cas")
        self.assertEqual(self.copies()["later"], 3)

    def test_a_refusal_is_remembered_and_can_be_taken_back(self) -> None:
        self.begin_with(2)
        third = self.spare()
        self.type("add", third, "--yes", "--keep-copies")
        self.proxy.terminate()
        self.proxy.start()
        self.type("add", third, "--yes")
        self.assertIn("That was chosen", self.type("status", "--wait", "60")[1])
        self.assertEqual(self.copies(), {"bank": 1, "_cluster": 1})

        # Now only the cluster's own state has too few copies that nobody chose.
        self.assertEqual(self.choose({"declined": False}), 200)
        self.type("namespace", "set", "bank", "--n", "1")
        self.assertIn("own state has one copy", self.type("status", status=1)[1])
        self.type("status", "--may-stop", "--wait", "60")
        self.type("copies", "grow", status=2)
        self.assertEqual(self.answer("\n", "copies", "grow"), 1)
        self.assertEqual(self.get(CHOICE), {"declined": False, "to_grow": ["_cluster"]})
        self.assertEqual(self.answer("no\n", "copies", "grow"), 0)
        self.assertEqual(self.get(CHOICE), {"declined": True, "to_grow": ["_cluster"]})
        # Two commands share the work.
        with begin_command(self.proxy, "copies", "grow", "--yes") as other:
            self.type("copies", "grow", "--yes")
            said = other.communicate()[0]
        self.assertEqual(other.returncode, 0, said)
        self.assertEqual(self.copies(), {"bank": 1, "_cluster": 3})
        self.assertEqual(self.get(CHOICE), {"declined": False, "to_grow": []})

    def test_a_later_node_grows_nothing_and_no_choice_is_guessed(self) -> None:
        self.begin_with(3)
        self.assertEqual(self.get(CHOICE), {"declined": False, "to_grow": ["bank"]})
        self.assertIn("quorate copies grow", self.type("add", self.spare(), "--yes")[1])
        self.assertEqual(self.copies(), {"bank": 1, "_cluster": 1})
        body: Any
        for body in {}, [], {"declined": 1}, {"keep": True}, {"declined": {"declined": True}}:
            self.assertEqual(self.choose(body), 400, body)
        self.lose(*(node.name for node in self.cluster.nodes))
        self.assertEqual(self.client.request("GET", CHOICE).status, 503)
        self.assertEqual(self.choose({"declined": True}), 503)


if __name__ == "__main__":
    unittest.main()
