#!/usr/bin/env python3
# labels: integration
"""A zone burns, and clients hardly notice; and a cluster of today is told its zones."""
import json
import subprocess
import time
import unittest

from client import new_key
from cluster import Cluster, Threads, delaying_relay, die_with_parent, wait_until

WRITERS, PARTITIONS = 4, 64
MORE = 20  # orders of each writer while a zone is away


def in_zones(nodes, zones="abc"):
    return {zone: nodes[at::len(zones)] for at, zone in enumerate(zones)}


class ZonesTest(unittest.TestCase):
    def start_cluster(self, nodes, has_zones, far=""):
        self.cluster = Cluster(nodes=nodes, proxies=2)
        self.zones = in_zones(self.cluster.nodes)
        zone_of = {node.name: {"zone": zone} for zone, members in self.zones.items()
                   for node in members if has_zones}
        self.cluster.write_map(partitions=PARTITIONS, nodes=[
            {"name": node.name, "replica": node.replica, "host": "127.0.0.1", "port": node.port,
             **zone_of.get(node.name, {})} for node in self.cluster.nodes])
        for zone in far:
            self.move_far_away(self.zones[zone][0])
        self.cluster.__enter__()
        self.addCleanup(self.cluster.__exit__, None, None, None)

    def move_far_away(self, node):
        port = self.cluster.ports.take()
        with node.config.open("a") as config:
            config.write(f"listen : {{ port = {port}; }};\n")
        relay = subprocess.Popen(delaying_relay(node.port, port, 50), preexec_fn=die_with_parent)
        self.addCleanup(relay.wait)
        self.addCleanup(relay.kill)

    def get(self, path):
        return json.loads(self.cluster.proxies[0].get(path)[2])

    def assert_equal_replicas(self):
        for partition in range(PARTITIONS):
            path = f"/v1/cluster/equality?partition={partition}"
            wait_until(lambda p=path: self.get(p)["equal"], 60, f"{path} says equal")


class Fire(ZonesTest):
    def write_orders(self, number):
        """Each is written once, and counts from the moment when it is acknowledged."""
        client = self.cluster.client(number % 2)
        while not self.load.stop.is_set():
            order = f"order-{number}-{self.asked[number]}"
            self.asked[number] += 1
            answer = client.put(order, order.encode(), "level=strong")
            if answer.status == 204:
                self.orders[number].append(order)
            else:  # nobody was asked in vain for long
                self.failures.append((time.monotonic(), order, answer))

    def test_no_order_is_lost(self):
        self.start_cluster(6, has_zones=True)
        self.asked, self.orders = [0] * WRITERS, [[] for _ in range(WRITERS)]
        self.failures = []
        loss = self.get("/v1/cluster")["zone_loss"]
        self.assertEqual((loss["partitions_without_quorum"], loss["partitions_losing_writes"]),
                         (0, 0))
        self.load = Threads(self.write_orders, WRITERS)
        with self.load:
            self.await_orders()
            for node in self.zones["b"]:
                node.process.kill()
            for node in self.zones["b"]:
                node.process.wait()
            self.await_orders()
            wait_until(lambda: "Zone b has been silent" in self.get("/v1/cluster")["summary"], 30,
                       "the proxy misses the zone")
            for node in self.zones["b"]:
                node.start(wait=False)
            self.await_orders()
        self.assertEqual(self.failures, [])
        client = self.cluster.client()
        for order in [order for orders in self.orders for order in orders]:
            self.assertEqual(client.get(order, "level=strong").body, order.encode())
        wait_until(self.cluster.owes_nothing, 60, "nodes have what they missed")
        self.assert_equal_replicas()

    def await_orders(self):
        before = [len(orders) for orders in self.orders]
        wait_until(lambda: self.load.problems or all(
            len(orders) >= count + MORE for orders, count in zip(self.orders, before)),
            60, "orders go on")


class Sessions(ZonesTest):
    """The first proxy is in zone a, and the second in none. Zones b and c are far away."""

    KEYS = 16

    def setUp(self):
        self.start_cluster(3, has_zones=True, far="bc")
        proxy = self.cluster.proxies[0]
        proxy.terminate()
        with proxy.config.open("a") as config:
            config.write('zone = "a";\n')
        proxy.start()
        self.client, self.token = self.cluster.client(), None
        self.keys = [f"key-{number}" for number in range(self.KEYS)]

    def ask(self, method, key, client=None, body=None):
        return self.send(method, f"/v1/kv/default/{key}", body, client)

    def send(self, method, path, body=None, client=None, more=None):
        headers = {"Session-Token": self.token} if self.token else {}
        answer = (client or self.client).request(
            method, path + "?level=session&timeout=60s", body=body, headers=headers | (more or {}))
        self.token = answer.headers["Session-Token"]
        return answer

    def is_at_home(self):
        """A proxy avoids a node until it knows that the node has caught up."""
        answers = [self.ask("GET", "absent") for _ in range(6)]
        return all('zones=("a")' in answer.headers["consistency-receipt"] for answer in answers)

    def assert_reads_stay(self):
        for key in self.keys:
            answer = self.ask("GET", key)
            self.assertEqual((answer.status, answer.body), (200, key.encode()), answer)
            self.assertEqual((answer.receipt["replies"], answer.receipt["rtt"]), (1, 1), answer)
            self.assertIn('zones=("a")', answer.headers["consistency-receipt"])

    def test_reads_of_many_keys_stay_in_the_zone(self):
        wait_until(lambda: self.ask("PUT", "first", body="x").receipt["disk"] == 1, 60,
                   "a proxy that only writes learns that every quorum is far away")
        self.token = None
        for key in self.keys[::2]:
            self.assertEqual(self.client.put(key, key.encode(), "level=all").status, 204)
        wait_until(self.is_at_home, 60, "the proxy reads from its own zone")
        for key in self.keys[1::2]:
            self.assertEqual(self.ask("PUT", key, body=key).status, 204)
        self.assert_reads_stay()
        self.assertEqual(self.ask("GET", "absent").receipt["replies"], 1)
        # A proxy that knows of no homes takes the token, and needs at least a quorum.
        answer = self.ask("GET", self.keys[0], self.cluster.client(1))
        self.assertEqual((answer.status, answer.body), (200, self.keys[0].encode()), answer)
        self.assertGreaterEqual(answer.receipt["replies"], 2, answer)

        self.token = None
        self.zones["c"][0].kill()
        self.assert_reads_stay()
        self.assert_reads_stay()

        for verb, elements in (("add", ["ada", "bob"]), ("remove", ["bob"])):
            self.send("POST", f"/v1/sets/social/s:{verb}", json.dumps({"elements": elements}))
        page = self.send("GET", "/v1/sets/social/s")
        self.assertEqual((page.json["elements"], page.receipt["replies"]), (["ada"], 1), page)

        timeline = "/v1/timelines/social/t"
        entry = self.send("POST", timeline, "post", more=new_key()).json["id"]
        self.zones["b"][0].kill()
        merged = self.send("POST", "/v1/timelines/social:merge", json.dumps({"names": ["t"]}))
        for page in (self.send("GET", timeline), merged):
            self.assertEqual([one["id"] for one in page.json["entries"]], [entry], page)
        self.assertEqual(self.send("GET", f"{timeline}/entries/{entry}").body, b"post")
        self.zones["b"][0].start()
        wait_until(lambda: self.client.get("absent", "r=2").status == 404, 30, "zone b is back")

        # With its own zone, the session has lost the majority too.
        wait_until(lambda: self.cluster.proxies[0].metric("quo_session_unconfirmed_seconds") == 0,
                   30, "zone b has all that the session has seen")
        self.zones["a"][0].kill()
        self.assertEqual(self.ask("GET", self.keys[0]).status, 503)
        self.assertEqual(self.send("GET", "/v1/sets/social/s").status, 503)

        self.zones["c"][0].start()
        wait_until(lambda: self.client.get("absent", "r=2").status == 404, 30, "zone c is back")
        self.assertEqual([self.ask("GET", key).body.decode() for key in self.keys], self.keys)
        self.assertEqual(self.send("GET", "/v1/sets/social/s").json["elements"], ["ada"])
        self.assertEqual([one["id"] for one in self.send("GET", timeline).json["entries"]], [entry])


class Names(ZonesTest):
    def succeed(self, words, *arguments):
        output = self.cluster.quorate(*arguments, "--yes")
        self.assertIn(words, output)

    def refuse(self, words, *arguments):
        output = self.cluster.quorate(*arguments, "--yes", status=1)
        self.assertIn(words, output)

    def test_a_cluster_is_told_its_zones(self):
        self.start_cluster(5, has_zones=False)
        self.assertNotIn("zone", self.cluster.proxies[0].get("/v1/cluster/map")[2].decode())
        self.assertNotIn("zone_loss", self.get("/v1/cluster"))
        client = self.cluster.client()
        for number in range(50):
            self.assertEqual(client.put(f"key-{number}", b"value").status, 204)
        self.assertNotIn("zones=", client.get("key-1").headers["consistency-receipt"])
        self.refuse("node-4 would have no zone", "zones", "a=node-1", "b=node-2", "c=node-3")
        zones = [f"{zone}={','.join(node.name for node in members)}"
                 for zone, members in self.zones.items()]
        self.succeed("Afterwards they go on without any one zone.", "zones", *zones)
        cluster = wait_until(self.state_with_zones, 30, "the proxy knows the zones")
        self.assertEqual(cluster["partitions_not_spread"], 0)
        self.assertRegex(client.get("key-1", "level=all").headers["consistency-receipt"],
                         r'zones=\("[abc]" "[abc]" "[abc]"\)$')
        self.assertEqual(cluster["zone_loss"]["partitions_without_quorum"], 0)
        self.succeed("this was done before", "zones", *zones)
        self.assertRegex(self.cluster.quorate("status", status=None), "(?m)^node-4 .* zone a ")
        new = self.cluster.start_waiting_node(6)
        self.refuse("Say in which one node-6 is: quorate add node-6=HOST:PORT,zone=a", "add",
                    f"node-6=127.0.0.1:{new.port}")
        self.refuse("the cluster has no zone d", "remove", "--zone", "d")
        self.succeed("node-2 and node-5 removed", "remove", "--zone", "b")
        self.succeed("node-2 is not in the cluster: it was removed at", "remove", "--zone", "b")
        self.assertEqual({node["zone"] for node in self.get("/v1/cluster/map")["nodes"]},
                         {"a", "c"})
        for number in range(50):
            self.assertEqual(client.get(f"key-{number}", "level=strong").body, b"value")

    def state_with_zones(self):
        cluster = self.get("/v1/cluster")
        return cluster if "zone_loss" in cluster and cluster["plan"] is None else None


if __name__ == "__main__":
    unittest.main()
