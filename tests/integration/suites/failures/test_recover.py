#!/usr/bin/env python3
# labels: integration
"""Two of three nodes are gone for good, with their disks: the cluster goes on from the third."""
import json
import os
import re
import shutil
import time
import unittest

from cluster import PATIENCE, Cluster, wait_until
from operations.command import begin_command, run_command

KEYS = 50


class Recover(unittest.TestCase):
    def setUp(self):
        self.cluster = Cluster(proxies=2)
        self.cluster.__enter__()
        self.addCleanup(self.cluster.__exit__, None, None, None)

    def operate(self, *arguments, proxy=0, **streams):
        return begin_command(self.cluster.proxies[proxy], *arguments, **streams)

    def output(self, command, status):
        text = command.communicate(timeout=60 * PATIENCE)[0]
        self.assertEqual(command.returncode, status, text)
        return text

    def lose_two(self):
        for node in self.cluster.nodes[1:]:
            node.kill()
            shutil.move(node.data, f"{node.data}.old")
        lost = self.cluster.nodes[1:]
        del self.cluster.nodes[1:]
        wait_until(lambda: self.silent() == ["node-2", "node-3"], 30, "their silence is seen")
        return lost

    def recover_twice(self, new):
        """Two operators at once, who want the new nodes in other places: one is told of the other.
        Both are asked before any begins, so that the second comes while the first is under way."""
        keyboard, terminal = os.openpty()
        pages = [self.cluster.folder / f"operator-{number}" for number in range(2)]
        commands = []
        for number, nodes in enumerate((new, new[::-1])):
            with open(pages[number], "w") as page:
                commands.append(self.operate("recover", "--accept-loss", *nodes, proxy=number,
                                             stdin=terminal, stdout=page))
        wait_until(lambda: all("Apply?" in page.read_text() for page in pages), 60, "both ask")
        os.write(keyboard, b"y\ny\n")
        for command in commands:
            command.wait(60 * PATIENCE)
        os.close(keyboard)
        os.close(terminal)
        texts = [page.read_text() for page in pages]
        self.assertEqual(sorted(command.returncode for command in commands), [0, 1], texts)
        self.assertIn("plan-under-way", texts[0 if commands[0].returncode else 1])

    def silent(self):
        nodes = json.loads(self.cluster.proxies[0].get("/v1/cluster")[2])["nodes"]
        return [node["name"] for node in nodes if node["state"] == "silent"]

    def test_the_last_node_fills_the_others(self):
        client = self.cluster.client()
        for number in range(KEYS):
            for namespace in ("default", "bank"):
                put = client.put(f"key-{number}", b"%d" % number, "level=all", namespace=namespace)
                self.assertIn(put.status, (200, 201, 204))
        # From the first change on the cluster keeps its own state, which loses its quorum as well.
        self.output(self.operate("weights", "--yes", "node-1=100"), 0)
        lost = self.lose_two()
        self.assertIn("Start the silent nodes", self.output(self.operate("recover"), 1))
        new = [f"{node.name}=127.0.0.1:{node.port}"
               for node in (self.cluster.start_waiting_node(number) for number in (4, 5))]

        refused = self.output(self.operate("recover", "--yes", *new), 1)
        self.assertRegex(refused, "do not answer: node-2 node-3")
        self.assertRegex(refused, "node-1 (has all that was completed before 20|cannot tell)")
        self.assertEqual(self.silent(), ["node-2", "node-3"])

        self.recover_twice(new)
        self.assertIn("done before", self.output(self.operate("recover", *new), 0))
        client = self.cluster.client()
        for number in range(KEYS):
            for namespace in ("default", "bank"):
                got = wait_until(lambda n=number, s=namespace: self.read(client, n, s), 30, "all")
                self.assertEqual(got.body, b"%d" % number)
        self.assertIn(client.put("new", b"1", "level=strong").status, (200, 201, 204))
        # One of the lost comes back as it was, and no entry names it.
        shutil.move(f"{lost[0].data}.old", lost[0].data)
        lost[0].start(wait=False)
        wait_until(lambda: 'event=map.taken from="node-1"' in lost[0].log(), 30, "it learns")
        self.assertEqual(client.get("new", "level=all&timeout=5s").body, b"1")
        lost[0].kill()

    def test_the_status_tells_which_namespaces_have_lost_what_a_backup_has(self):
        def back_up():
            run_command(proxy, "backup", self.cluster.folder / "backups", "--keep=1d",
                        "--max-age=3h", status=0)

        client, proxy, survivor = self.cluster.client(), self.cluster.proxies[0], \
            self.cluster.nodes[0]
        for namespace in "bank", "cache":
            for key in "changed", "deleted":
                client.put(key, b"old", "level=all", namespace=namespace)
        time.sleep(5)  # A younger version could be a later write by a proxy with a slow clock.
        back_up()
        survivor.kill()
        client.put("added", b"lost", "level=quorum")
        client.put("changed", b"lost", "level=quorum", namespace="cache")
        back_up()
        for node in self.cluster.nodes[1:]:
            node.kill()
        del self.cluster.nodes[1:]
        survivor.start(wait=False)
        wait_until(lambda: self.silent() == ["node-2", "node-3"], 30, "their silence is seen")
        self.output(self.operate("recover", "--accept-loss", "--yes", *(
            f"{node.name}=127.0.0.1:{node.port}"
            for node in map(self.cluster.start_waiting_node, (4, 5)))), 0)
        # These differences are the work of clients.
        client.put("changed", b"new", "level=all&timeout=20s", namespace="bank")
        client.delete("deleted", "level=all&timeout=20s", namespace="bank")
        for _ in range(2):
            back_up()
            proxy.terminate()  # A new process has no earlier report to show.
            proxy.start()
            alarm = wait_until(lambda: re.search(r"((\w+, )*\w+) may lack data", run_command(
                proxy, "status").stdout), 30, "the status fails")
            self.assertEqual(alarm[1], "cache, default")

    def read(self, client, number, namespace):
        got = client.get(f"key-{number}", "level=all&timeout=5s", namespace=namespace)
        return got if got.status == 200 else None


if __name__ == "__main__":
    unittest.main()
