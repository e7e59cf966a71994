"""Likes of one post while proxies are killed. The tests that use this say how many."""
import unittest

import beat
from clients.javascript import quorate
from cluster import Cluster, Threads, wait_until

THREADS = 8
COSTS = ("quorate_node_stores_total", "quorate_node_committed_bytes_total")


class Likes(unittest.TestCase):
    count: int
    measured: int  # how many of the first likes, and of the last, are compared

    def costs(self, cluster):
        return [sum(node.metric(name) for node in cluster.nodes) for name in COSTS]

    def like(self, cluster, count, kills=0):
        def run(_):
            for _ in range(count // THREADS):
                done.append(self.client.add("social", "likes/post"))

        done = []
        with Threads(run, THREADS) as threads:
            for kill in range(kills):
                wait_until(lambda: len(done) > count * kill // kills or threads.problems, 600,
                           "likes")
                cluster.proxies[kill % 2].kill()
                cluster.proxies[kill % 2].start()

    def measure(self, cluster):
        """Returns what one like costs. A late replica would have likes deferred, and those cost
        more when they are folded in later."""
        with beat.steering:
            cluster.wait_for_links()
            wait_until(lambda: not any(node.metric("quorate_node_partitions_deferring")
                                       for node in cluster.nodes), 120, "all likes are folded in")
            before = self.costs(cluster)
            self.like(cluster, self.measured)
            return [(new - old) / self.measured for old, new in zip(before, self.costs(cluster))]

    def test_they_have_no_ceiling(self):
        with Cluster(proxies=2) as cluster, quorate.Quorate(
                [f"http://127.0.0.1:{one.http_port}" for one in cluster.proxies]) as self.client:
            first = self.measure(cluster)
            self.like(cluster, self.count - 2 * self.measured, kills=4 + self.count // 5000)
            last = self.measure(cluster)
            self.assertEqual(self.client.counter("social", "likes/post", level="all"), self.count)
        for name, early, late in zip(COSTS, first, last):
            print(f"{name} for each like: {early:.1f} at first, {late:.1f} in the end")
            self.assertLess(late, 1.3 * early, name)
