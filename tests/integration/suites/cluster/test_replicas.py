#!/usr/bin/env python3
# labels: integration
"""A cluster gets more replicas by one command, while clients write and whoever carries it out is
killed. Then a namespace can have them all."""
import json
import unittest

from cluster import PATIENCE, Cluster, Threads, wait_until
from operations.command import begin_command

WRITERS, PARTITIONS = 3, 64


class Replicas(unittest.TestCase):
    def setUp(self):
        self.cluster = Cluster(nodes=5, proxies=2)
        self.cluster.write_map(partitions=PARTITIONS)
        self.cluster.__enter__()
        self.addCleanup(self.cluster.__exit__, None, None, None)
        self.written = [{} for _ in range(WRITERS)]

    def write(self, number):
        client, count = self.cluster.client(1), 0
        while not self.load.stop.is_set():
            key, value = f"key-{number}-{count % 50}", str(count).encode()
            self.assertEqual(client.put(key, value, "level=strong").status, 204)
            self.written[number][key] = value
            count += 1

    def begin(self, *arguments):
        return begin_command(self.cluster.proxies[1], *arguments)

    def expect(self, words, command, status=0):
        output = command.communicate(timeout=120 * PATIENCE)[0]
        self.assertEqual(command.returncode, status, output)
        self.assertIn(words, output)
        return output

    def map(self):
        return json.loads(self.cluster.proxies[1].get("/v1/cluster/map")[2])

    def kill_the_mover(self):
        """If it is the proxy that no client uses."""
        proxy = self.cluster.proxies[0]
        wait_until(lambda: any("event=plan.carried_out" in one.log()
                               for one in self.cluster.proxies), 30, "somebody moves")
        proxy.kill()
        proxy.start(wait=False)

    def begin_and_cancel(self):
        """A node hangs meanwhile, or the plan might be done before it can be stopped."""
        command = self.begin("replicas", "5", "--yes", "--no-wait")
        wait_until(lambda: "plan" in self.map(), 60, "the plan has begun")
        with self.cluster.paused(self.cluster.nodes[-1:]):
            number = self.expect("is under way", command).split("quorate cancel ")[1].split()[0]
            self.expect("was stopped", self.begin("cancel", number))
        self.cluster.wait_for_links()

    def test_three_become_five(self):
        self.expect("7 replicas need 7 nodes, and there are 5.", self.begin("replicas", "7"), 1)
        self.load = Threads(self.write, WRITERS)
        with self.load:
            wait_until(lambda: all(self.written), 30, "writes")
            self.begin_and_cancel()
            self.assertIn(self.map()["replicas"], (3, 5))
            command = self.begin("replicas", "5", "--yes")
            self.kill_the_mover()
            self.expect("Done: namespaces can have up to 5 replicas.", command)
        self.expect("this was done before", self.begin("replicas", "5", "--yes"))
        entries = [entry.split(":")[1].split(",") for entry in self.map()["entries"]]
        self.assertEqual({len(set(entry)) for entry in entries}, {5})
        self.use_all_replicas()

    def use_all_replicas(self):
        client = self.cluster.client(1)
        for written in self.written:
            for key, value in written.items():
                self.assertEqual(client.get(key, "level=all").body, value)
        self.expect("safe is there", self.begin("namespace", "add", "safe", "--kind", "cas"))
        self.expect("Namespace safe has 5 replicas.", self.begin("replicas", "3"), 1)
        for number in range(20):
            answer = client.put(f"key-{number}", b"value", "level=all", namespace="safe")
            self.assertIn("n=5, w=5", answer.headers["consistency-receipt"])
        for node in self.cluster.nodes[:2]:
            node.kill()
        for number in range(20):
            self.assertEqual(client.get(f"key-{number}", namespace="safe").body, b"value")


if __name__ == "__main__":
    unittest.main()
