#!/usr/bin/env python3
# labels: integration sanitized
"""Map files that plans have outdated: they do no harm, nor does who raises their epoch, and a file
that was mended helps."""
import json
import os
import signal
import subprocess
import unittest

from cluster import BIN, PATIENCE, Cluster, wait_until
from operations.command import run_command

REASON = "entries: the map does not say where partitions have moved; take the newest"


class OldMapFiles(unittest.TestCase):
    def setUp(self):
        """The only node that the file names has been replaced, and is gone."""
        self.cluster = cluster = Cluster(nodes=1, proxies=2)
        cluster.write_map(partitions=8)
        self.file = cluster.folder / "map.json"
        self.keeps, self.forgets = cluster.proxies
        state = cluster.folder / "state"
        state.mkdir()
        with open(self.keeps.config, "a") as config:
            config.write(f'state = "{state}";\n')
        self.enterContext(cluster)
        self.assertEqual(cluster.client().put("key", b"value").status, 204)
        self.node = cluster.start_waiting_node(2)
        self.change("replace", "node-1", f"node-2=127.0.0.1:{self.node.port}")
        cluster.nodes[0].terminate()
        newest = json.loads(self.keeps.get("/v1/cluster/map")[2])["epoch"]
        wait_until(lambda: (state / "MAP").exists() and
                   json.loads((state / "MAP").read_text())["epoch"] == newest, 30,
                   "the newest map is kept")
        wait_until(lambda: f"epoch={newest} " in self.forgets.log(), 30, "the other one has it")

    def change(self, *arguments):
        run_command(self.keeps, *arguments, "--yes", status=0, timeout=60 * PATIENCE)

    def read_again(self, event):
        """All processes read the file, and log so."""
        for process in (self.node, self.keeps, self.forgets):
            begin = len(process.log())
            os.kill(process.pid, signal.SIGHUP)
            wait_until(lambda p=process, b=begin: f"event={event} " in p.log()[b:], 30,
                       f"{process.name} logs {event}")

    def restart(self, process):
        process.terminate()
        process.start()

    def assert_serves(self, proxy):
        got = self.cluster.client(proxy).get("key", "level=strong&timeout=10s")
        self.assertEqual(got.body, b"value", got)

    def test_nobody_is_led_astray(self):
        with self.subTest("a file that nobody has touched"):
            self.read_again("map.outdated")
            for process in (self.node, self.keeps, self.forgets):
                self.assertNotIn("event=map.not_taken", process.log())
        newest = self.keeps.get("/v1/cluster/map")[2]
        with self.subTest("its epoch is raised"):
            document = json.loads(self.file.read_text())
            document["epoch"] = json.loads(newest)["epoch"] + 1
            self.file.write_text(json.dumps(document))
            self.read_again("map.not_taken")
            for process in (self.node, self.keeps):
                self.assertIn(REASON, process.log())
                run = subprocess.run([BIN / process.program, "--check", "--config", process.config],
                                     capture_output=True, text=True, check=False)
                self.assertEqual(run.returncode, 1)
                self.assertIn(REASON, run.stderr)
                self.restart(process)
                self.assertIn(REASON, process.last_log())
            self.assert_serves(0)
        with self.subTest("it is mended"):
            self.forgets.terminate()
            self.forgets.start(wait=False)
            wait_until(lambda: self.forgets.get("/livez")[0] == 200, 30, "it knows no better")
            self.file.write_bytes(newest)
            os.kill(self.forgets.pid, signal.SIGHUP)
            wait_until(lambda: "if this file is right, restart the proxy" in
                       self.forgets.last_log(), 30, "the remedy")
            self.restart(self.forgets)
            self.assert_serves(1)
        with self.subTest("a node came and went, and is started again"):
            node = self.cluster.start_waiting_node(3)
            self.change("add", f"node-3=127.0.0.1:{node.port}")
            self.change("remove", "node-3")
            wait_until(lambda: b"was removed" in node.get("/readyz")[2], 30, "it says so")
            node.terminate()
            node.start(wait=False)
            wait_until(lambda: b"was removed" in node.get("/readyz")[2], 30, "it knows it still")


if __name__ == "__main__":
    unittest.main()
