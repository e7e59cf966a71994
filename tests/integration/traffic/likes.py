"""Likes of one post while proxies are killed. The tests that use this say how many."""
import time
import unittest

import beat
from clients.javascript import quorate
from cluster import Cluster, Threads, wait_until

THREADS = 8
ATTEMPTS = 5
LATE_SECONDS = 5  # A node counts as late for this long after it has caught up.
COSTS = ("quorate_node_stores_total", "quorate_node_committed_bytes_total")


class Likes(unittest.TestCase):
    count: int
    measured: int  # how many of the first likes, and of the last, are compared
    post = sent = 0

    def totals(self, cluster, *names):
        return [sum(node.metric(name) for node in cluster.nodes) for name in names]

    def count_folded(self, cluster):
        """Waits until all likes that were deferred are folded in."""
        wait_until(lambda: not any(self.totals(cluster, "quorate_node_partitions_deferring")), 120,
                   "all likes are folded in")
        return self.totals(cluster, "quorate_node_mends_asked_total")

    def like(self, cluster, count, kills=0):
        def run(_):
            for _ in range(count // THREADS):
                done.append(self.client.add("social", f"likes/post{self.post}"))

        done = []
        with Threads(run, THREADS) as threads:
            for kill in range(kills):
                wait_until(lambda: len(done) > count * kill // kills or threads.problems, 600,
                           "likes")
                cluster.proxies[kill % 2].kill()
                cluster.proxies[kill % 2].start()
        self.sent += count

    def measure(self, cluster, is_first=False):
        """Returns what one like costs. While a replica counts as late, likes are deferred and cost
        more, so such a measurement is repeated. First likes then need a new post."""
        with beat.steering:
            cluster.wait_for_links()
            for _ in range(ATTEMPTS):
                folded, before = self.count_folded(cluster), self.totals(cluster, *COSTS)
                self.like(cluster, self.measured)
                after = self.totals(cluster, *COSTS)
                if self.count_folded(cluster) == folded:
                    return [(new - old) / self.measured for old, new in zip(before, after)]
                print("likes were deferred")
                time.sleep(LATE_SECONDS)
                if is_first:
                    self.post, self.sent = self.post + 1, 0
        raise AssertionError(f"likes were deferred in each of {ATTEMPTS} measurements")

    def test_they_have_no_ceiling(self):
        with Cluster(proxies=2) as cluster, quorate.Quorate(
                [f"http://127.0.0.1:{one.http_port}" for one in cluster.proxies]) as self.client:
            first = self.measure(cluster, is_first=True)
            self.like(cluster, self.count - 2 * self.measured, kills=4 + self.count // 5000)
            last = self.measure(cluster)
            self.assertEqual(self.client.counter("social", f"likes/post{self.post}", level="all"),
                             self.sent)
        for name, early, late in zip(COSTS, first, last):
            print(f"{name} for each like: {early:.1f} at first, {late:.1f} in the end")
            self.assertLess(late, 1.3 * early, name)
