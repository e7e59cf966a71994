#!/usr/bin/env python3
# labels: integration plain
"""What writes cost when the other zones are far away: round trips to them as relays count them,
and syncs as the nodes' counters say."""
import json
import unittest

import beat
from client import new_key
from cluster import Cluster, wait_until
from counting_relay import CountingRelay, Trips

# A proxy sends no early accept while its nearby node seems as slow as the distant one, which a busy
# machine can bring about. So a write that costs too much is repeated with new keys, at these delays
# in seconds. A round trip that the protocol needs shows every time. Longer delays would not help:
# beyond 250 ms, a proxy cannot tell which zone is nearer.
DELAYS = (0.05, *[0.1, 0.15] * 15)
FARTHEST = 0.25


class RoundTrips(unittest.TestCase):
    """The first proxy is in zone a. Zone c is much farther from it than zone b."""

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
        cls.enterClassContext(cluster)
        beat.wait_for(cluster.nodes[0].process)

    def connect_at_distance(self, delay):
        """Returns a client of a proxy that has just started, and has measured only this delay."""
        proxy = self.cluster.proxies[0]
        proxy.kill()
        self.relays[0].delay, self.relays[1].delay = delay, FARTHEST
        proxy.start()
        beat.wait_for(proxy.process)
        client = self.cluster.client()
        wait_until(lambda: client.get("absent", "level=all").status == 404, 30,
                   "the proxy reaches all nodes")
        return client

    def read_counters(self, name):
        return [node.metric(f"quorate_node_{name}_total") for node in self.cluster.nodes]

    def count_trips(self, write, client, key):
        """Returns when all nodes have a record of it on disk."""
        before = self.read_counters("committed")
        self.trips.reset()
        # No quorum needs zone c, but its late replies would count for the next step of a transfer.
        with self.relays[1].holding():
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
        wait_until(lambda: self.cluster.client(1).get("absent", "level=all").status == 404, 30,
                   "the other proxy reaches all nodes")
        with beat.standing():
            self.count_trips(lambda other, name: other.put(name, b""), self.cluster.client(1),
                             f"before-{key}")
            before = self.read_counters("syncs")
            trips = self.count_trips(write, client, key)
            return trips, [now - then for now, then in zip(self.read_counters("syncs"), before)]

    def assert_cost(self, expected, count, write):
        found = []
        for attempt, delay in enumerate(DELAYS):
            client = self.connect_at_distance(delay)
            found.append(count(write, client, f"{self._testMethodName}-{attempt}"))
            if found[-1] == expected:
                return
        self.fail(f"it should cost {expected}, but the attempts cost {found}")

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
