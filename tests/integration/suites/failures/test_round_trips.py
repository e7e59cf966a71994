#!/usr/bin/env python3
# labels: integration plain
"""What writes cost when the other zones are far away: round trips to them as relays count them,
and syncs as the nodes' counters say."""
import json
import unittest

import beat
from client import new_key
from cluster import Cluster, wait_until
from traffic.counting_relay import GAUGES, REPLY, CountingRelay, Trips

# A proxy chooses its path by the round trips that it has measured, and counts longer ones as this
# many seconds. So however busy the machine is, zone b seems equally far.
FARTHEST = 0.25


class RoundTrips(unittest.TestCase):
    """The first proxy is in zone a. Zone b is far away. Zone c does its work too, but its replies
    never arrive, so no proxy can take it for the nearer one."""

    @classmethod
    def setUpClass(cls):
        cls.cluster = cluster = Cluster(proxies=2, timeout_ms=60000)
        cluster.write_map(nodes=[
            {"name": node.name, "replica": node.replica, "host": "127.0.0.1", "port": node.port,
             "zone": zone} for node, zone in zip(cluster.nodes, "abc")])
        cls.trips, cls.relays = Trips(), []
        for node in cluster.nodes[1:]:
            port = cluster.ports.take()
            node.environment["QUORATE_NODE_LISTEN_PORT"] = str(port)
            cls.relays.append(CountingRelay(node.port, port, cls.trips))
            cls.addClassCleanup(cls.relays[-1].close)
        cluster.proxies[0].environment["QUORATE_PROXY_ZONE"] = "a"
        # The counts hold only if the proxy's own node answers before the distant one.
        cluster.stutter.nodes = cluster.nodes[1:]
        cls.enterClassContext(cluster)
        cls.relays[0].delay, cls.relays[1].lost_replies = FARTHEST, (REPLY, GAUGES)
        beat.wait_for(cluster.nodes[0].process)

    def connect(self):
        """Returns a client of a proxy that has just started, and has measured the way to zone b."""
        proxy = self.cluster.proxies[0]
        proxy.kill()
        proxy.start()
        beat.wait_for(proxy.process)
        wait_until(lambda: proxy.metric("quo_node_up") == 3, 30, "the proxy reaches all nodes")
        client = self.cluster.client()
        self.assertEqual(client.get("absent").status, 404)
        return client

    def read_counters(self, name):
        return [node.metric(f"quorate_node_{name}_total") for node in self.cluster.nodes]

    def count_trips(self, write, client, key):
        """Returns when all nodes have a record of it on disk."""
        before = self.read_counters("committed")
        self.trips.reset()
        answer = write(client, key)
        count = self.trips.count
        self.assertIn(answer.status, (200, 201, 204), answer)
        wait_until(lambda: all(now > then for now, then
                               in zip(self.read_counters("committed"), before)),
                   30, "all nodes have stored the write")
        return count

    def count_trips_and_syncs(self, write, client, key):
        """Time stands, so the nodes sync nothing by themselves. After a pause, their first promise
        would need a sync of its own; a write through the other proxy spares this one that."""
        with beat.standing():
            self.count_trips(lambda other, name: other.put(name, b""), self.cluster.client(1),
                             f"before-{key}")
            before = self.read_counters("syncs")
            trips = self.count_trips(write, client, key)
            return trips, [now - then for now, then in zip(self.read_counters("syncs"), before)]

    def assert_cost(self, expected, count, write):
        self.assertEqual(count(write, self.connect(), self._testMethodName), expected)

    def assert_one_trip_and_one_sync(self, write):
        self.assert_cost((1, [1, 1, 1]), self.count_trips_and_syncs, write)

    def assert_transfer_takes_two_trips(self, accounts):
        def transfer(client, key):
            lines = "".join(json.dumps({"op": "add", "ns": "bank", "key": f"{key}-{number}",
                                        "by": 1 if number else 1 - accounts}) + "\n"
                            for number in range(accounts))
            return client.request("POST", "/v1/batch?atomic=1", lines,
                                  {"Content-Type": "application/x-ndjson", **new_key()})

        self.assert_cost(2, self.count_trips, transfer)

    def test_put(self):
        self.assert_one_trip_and_one_sync(lambda client, key: client.put(key, b"value"))

    def test_create(self):
        self.assert_one_trip_and_one_sync(
            lambda client, key: client.put(key, b"value", headers={"If-None-Match": "*"}))

    def test_add_with_an_idempotency_key(self):
        self.assert_one_trip_and_one_sync(
            lambda client, key: client.add(key, 1, namespace="bank", headers=new_key()))

    def test_transfer_of_two_keys(self):
        self.assert_transfer_takes_two_trips(2)

    def test_transfer_of_five_keys(self):
        self.assert_transfer_takes_two_trips(5)


if __name__ == "__main__":
    unittest.main()
