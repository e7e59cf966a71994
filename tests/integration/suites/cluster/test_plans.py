#!/usr/bin/env python3
# labels: integration
"""Nodes are replaced, added and removed while clients write and read: none of them notices, and no
key is lost, whoever dies meanwhile."""
import http.client
import itertools
import json
import os
import shutil
import time
import unittest

from cluster import PATIENCE, Cluster, Threads, wait_until
from operations.command import begin_command

KEYS = 60
SLOW_COPY = "repair_bytes_per_second = 1048576;"  # The plan lasts until it is cancelled.
GAP_SECONDS = 15  # without any success, on a machine that does much else


class Plans(unittest.TestCase):
    def setUp(self):
        self.cluster = Cluster(proxies=2)
        self.written = [{} for _ in range(3)]
        self.longest = 0
        self.numbers = 3  # of nodes that there ever were

    def request(self, number, method, key, body=None):
        """(status, body) from a proxy that is there; tries until one says what was asked."""
        begin = time.monotonic()
        while time.monotonic() < begin + GAP_SECONDS * PATIENCE:
            proxy = self.cluster.proxies[number % 2]
            connection = http.client.HTTPConnection("127.0.0.1", proxy.http_port, timeout=10)
            try:
                connection.request(method, f"/v1/kv/{key}?level=strong&timeout=2s", body)
                response = connection.getresponse()
                answer = response.status, response.read()
                if answer[0] < 500:
                    self.longest = max(self.longest, time.monotonic() - begin)
                    return answer
            except (OSError, http.client.HTTPException):
                pass  # this proxy was killed
            finally:
                connection.close()
            number += 1
            time.sleep(0.01)
        raise AssertionError(f"{method} {key} had no success for {GAP_SECONDS} s")

    def write_and_read(self, number):
        count, written = 0, self.written[number]
        while not self.load.stop.is_set():
            key = f"{('default', 'bank')[count % 2]}/key-{number}-{count % KEYS}"
            value = str(count).encode()
            self.assertIn(self.request(number + count, "PUT", key, value)[0], (200, 201, 204))
            written[key] = value
            self.assertEqual(self.request(number + count + 1, "GET", key), (200, value))
            count += 1
            time.sleep(0.01)

    def start_node(self):
        self.numbers += 1
        return self.cluster.start_waiting_node(self.numbers)

    def operate(self, *arguments, proxy=1):
        return begin_command(self.cluster.proxies[proxy], *arguments)

    def assert_done(self, command):
        output = command.communicate(timeout=120 * PATIENCE)[0]
        self.assertEqual(command.returncode, 0, output)
        return output

    def get(self, path, proxy=1):
        return json.loads(self.cluster.proxies[proxy].get(path)[2])

    def assert_whole(self):
        """Every key is on all its replicas, which have the same bytes."""
        client = self.cluster.client(1)
        for written in self.written:
            for key, value in written.items():
                namespace, name = key.split("/")
                got = wait_until(lambda n=name, s=namespace: self.read(client, n, s), 30, key)
                self.assertEqual(got.body, value)
        for partition in range(0, 1024, 16):
            path = f"/v1/cluster/equality?partition={partition}"
            wait_until(lambda p=path: self.get(p)["equal"], 60, f"{path} says equal")

    def read(self, client, key, namespace):
        got = client.get(key, "level=all&timeout=10s", namespace=namespace)
        return got if got.status == 200 else None

    def replace_the_dead(self):
        """And the proxy that carries it out is killed on the way."""
        cluster = self.cluster
        node = cluster.nodes[1]
        node.kill()
        shutil.rmtree(node.data)
        new = self.start_node()
        command = self.operate("replace", "--yes", "node-2", f"{new.name}=127.0.0.1:{new.port}")
        driver = wait_until(lambda: [number for number in range(2) if "event=plan.carried_out"
                                     in cluster.proxies[number].log()], 30, "somebody moves")[0]
        cluster.proxies[driver].kill()
        cluster.proxies[driver].start(wait=False)
        self.assertIn("node-4 takes the place of node-2", self.assert_done(command))
        cluster.nodes.remove(node)

    def test_nodes_come_and_go(self):
        self.enterContext(self.cluster)
        self.load = Threads(self.write_and_read, 3)
        with self.load:
            wait_until(lambda: all(len(written) > 5 for written in self.written), 30, "writes")
            self.replace_the_dead()
            self.assertEqual({node["name"] for node in self.get("/v1/cluster/map")["nodes"]},
                             {"node-1", "node-3", "node-4"})
            new = self.start_node()
            self.assert_done(self.operate("add", "--yes", f"{new.name}=127.0.0.1:{new.port}"))
            self.assert_done(self.operate("remove", "--yes", "node-1"))
        for name in ("99999", "None", "e30"):  # The last two are valid base64url.
            self.assertEqual(self.cluster.proxies[0].get(f"/v1/cluster/plans/{name}")[0], 404, name)
        print(f"the longest time without a success was {self.longest:.2f} s")
        self.assert_whole()

    def begin_slow_replacement(self, partitions, at_same_address=False):
        """Returns the new node, the command's arguments, and the number of its plan."""
        self.cluster.write_map(partitions=partitions)
        cluster = self.enterContext(self.cluster)
        client = cluster.client(1)
        for number in range(KEYS):
            put = client.put(f"large-{number}", os.urandom(400_000), "level=all")
            self.assertEqual(put.status, 204)
        old = cluster.nodes.pop(1)
        old.kill()
        new = cluster.start_waiting_node(4, SLOW_COPY, port=old.port if at_same_address else None)
        replace = ("replace", "--yes", "node-2", f"{new.name}=127.0.0.1:{new.port}")
        said = self.assert_done(self.operate(*replace, "--no-wait"))
        return new, replace, said.split("quorate cancel ")[1].split()[0]

    def finish_at_full_speed(self, new, replace):
        new.config.write_text(new.config.read_text().replace(SLOW_COPY, ""))
        new.start()
        said = self.assert_done(self.operate(*replace))
        self.assertEqual({node["name"] for node in self.get("/v1/cluster/map")["nodes"]},
                         {"node-1", "node-3", "node-4"})
        client = self.cluster.client(1)
        for key in (f"large-{number}" for number in range(KEYS)):
            got = wait_until(lambda k=key: self.read(client, k, "default"), 120, key)
            self.assertEqual(len(got.body), 400_000)
        return said

    def test_a_cancelled_replacement_can_be_repeated(self):
        """The new node has hints for the dead one, so it is still in the map after the cancel."""
        # A small partition could arrive before the cancel, and would then stay on the new node.
        new, replace, plan = self.begin_slow_replacement(partitions=1)
        client = self.cluster.client(1)
        keys = (f"small-{number}" for number in itertools.count())
        # A hint for a node that was only slow would soon be delivered.
        dead, = (node["replica"] for node in self.get("/v1/cluster/map")["nodes"]
                 if node["name"] == "node-2")

        def has_hint():
            hints = new.metrics().get("quorate_node_hints", {})
            return any(count for labels, count in hints.items() if f'target="{dead}"' in labels)

        wait_until(lambda: client.put(next(keys), b"", "level=eventual") and has_hint(), 30,
                   "the new node has a hint for the dead one")
        # After four seconds the plan drops the dead node, whose hints then go to the others. On a
        # busy machine, the command can take longer than that to start.
        self.assertLess(client.request("POST", f"/v1/cluster/plans/{plan}:cancel").status, 300)
        wait_until(lambda: "plan" not in self.get("/v1/cluster/map"), 60, "the plan is cancelled")
        self.assertIn("node-4", {node["name"] for node in self.get("/v1/cluster/map")["nodes"]})
        new.kill()
        self.assertIn("node-4 takes the place of node-2", self.finish_at_full_speed(new, replace))

    def test_a_replacement_at_the_same_address_has_to_finish(self):
        """A map in which both nodes stay is invalid, and would block every later change."""
        new, replace, plan = self.begin_slow_replacement(partitions=256, at_same_address=True)
        wait_until(lambda: self.get(f"/v1/cluster/plans/{plan}")["left"] < 256, 120,
                   "a partition has moved")
        new.kill()
        cancel = self.operate("cancel", plan)
        self.assertIn("node-2 and node-4 both hold partitions",
                      cancel.communicate(timeout=120 * PATIENCE)[0])
        self.assertEqual(cancel.returncode, 1)
        shutil.rmtree(new.data / "store")  # A new disk will do.
        self.finish_at_full_speed(new, replace)


if __name__ == "__main__":
    unittest.main()
