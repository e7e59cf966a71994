#!/usr/bin/env python3
# labels: integration
"""Loops of a proxy, and proxies of a map, hand a key's writes to the one it belongs to."""
import http.client
import os
import re
import signal
import threading
import time
import unittest

from cluster import PATIENCE, Cluster, wait_until
from security.linked import NAMESPACES, SeatedCluster

# A record remembers its last 32 writes, or 128 while it has some of two proxies. The outcome of a
# write that more have overtaken is unknown, and the machine may keep a proxy waiting for that long.
# So each thread waits for all others when it has written every key this many times. Two such rounds
# must stay below the limit, since a write may start with a promise from the round before.
WRITES_AHEAD = 2  # One proxy may carry out the writes of all 7 other threads.
WRITES_AHEAD_OF_STRANGERS = 7  # The other proxy has 8 threads, and both proxies keep writing.


def metric(proxy, name):
    text = proxy.get("/metrics")[2].decode()
    return int(re.search(rf"^quo_consensus_{name}_total (\d+)$", text, re.MULTILINE).group(1))


class Load:
    """Threads that put values of their own to keys until they are told to stop.

    `may_be_unknown`: a proxy is going to stop, and what was handed to it may be lost.
    """

    def __init__(self, cluster, proxies, threads, keys, may_be_unknown=False, ahead=WRITES_AHEAD):
        self.cluster, self.keys, self.ahead = cluster, keys, ahead
        self.may_be_unknown = may_be_unknown
        self.stopping = threading.Event()
        self.written, self.wrong = 0, []
        self.threads = [threading.Thread(target=self._write, args=(proxy, number))
                        for proxy in proxies for number in range(threads)]
        self.all_threads = threading.Barrier(len(self.threads))

    def _write(self, proxy, number):
        client = self.cluster.client(proxy, contract=None)
        turn = 0
        try:
            while not self.stopping.is_set():
                turn += 1
                answer = client.put(self.keys[turn % len(self.keys)], b"%d-%d" % (number, turn))
                if answer.status == 204:
                    self.written += 1
                elif not (self.may_be_unknown and answer.status == 504 and
                          answer.problem["outcome"] == "unknown"):
                    self.wrong.append(answer)
                if not self.may_be_unknown and turn % (self.ahead * len(self.keys)) == 0:
                    self.all_threads.wait()
        except (OSError, http.client.HTTPException, threading.BrokenBarrierError):
            self.all_threads.abort()  # its proxy has stopped, or the load has

    def __enter__(self):
        for thread in self.threads:
            thread.start()
        return self

    def __exit__(self, *_):
        self.stopping.set()
        self.all_threads.abort()
        for thread in self.threads:
            thread.join()


class Loops(unittest.TestCase):
    def test_a_key_s_writes_meet_in_one_loop(self):
        with SeatedCluster(proxy_settings="loops = 2;") as cluster:
            proxy = cluster.proxies[0]
            with Load(cluster, [0], 16, ["hot"]) as load:
                wait_until(lambda: metric(proxy, "forwards") > 100, 30, "writes change loops")
            self.assertEqual(load.wrong, [])
            # Both loops took some of the connections, and neither got in the other's way.
            self.assertLess(metric(proxy, "forwards"), load.written)
            self.assertEqual(metric(proxy, "forwards"), metric(proxy, "forwarded_in"))
            self.assertEqual(metric(proxy, "preemptions"), 0)

    def test_an_addition_keeps_its_amount_and_expiry_between_loops(self) -> None:
        end = time.strftime("%Y-%m-%dT%H:%M:%S.123Z", time.gmtime(time.time() + 3600))
        with SeatedCluster(proxy_settings="loops = 2;") as cluster:
            client = cluster.client()
            sums = [client.add(f"key-{i}", 7, f"expires={end}").json["value"] for i in range(32)]
            self.assertEqual(sums, [7] * 32)
            self.assertGreater(metric(cluster.proxies[0], "forwards"), 0)
            rows = client.request("GET", "/v1/kv/default?order=key").json["keys"]
            self.assertEqual({row["expires"] for row in rows}, {end})

    def test_keys_of_both_loops_through_both(self):
        with SeatedCluster(proxy_settings="loops = 2;") as cluster:
            keys = [f"key-{i}" for i in range(50)]
            with Load(cluster, [0], 16, keys) as load:
                wait_until(lambda: load.written > 500, 30, "500 writes")
            self.assertEqual(load.wrong, [])
            self.assertEqual(metric(cluster.proxies[0], "preemptions"), 0)
            client = cluster.client()
            for i, key in enumerate(keys):
                self.assertEqual(client.put(key, b"last %d" % i).status, 204)
            for i, key in enumerate(keys):
                self.assertEqual(client.get(key).body, b"last %d" % i)


class Strangers(unittest.TestCase):
    def test_writes_of_busy_keys_have_a_known_outcome(self):
        """Proxies that are in no map preempt each other for as long as both write."""
        with Cluster(namespaces=NAMESPACES, proxies=2) as cluster:
            keys = ["hot", "hotter"]
            for key in keys:  # The longer memory must apply from the first round on.
                for proxy in (0, 1):
                    self.assertEqual(cluster.client(proxy).put(key, b"first").status, 204)
            with Load(cluster, [0, 1], 8, keys, ahead=WRITES_AHEAD_OF_STRANGERS) as load:
                wait_until(lambda: load.written > 3000, 60, "3000 writes")
                wait_until(lambda: metric(cluster.proxies[0], "preemptions"), 60, "a preemption")
            self.assertEqual(load.wrong, [])


class Proxies(unittest.TestCase):
    def forwards(self, cluster):
        return [metric(proxy, "forwards") for proxy in cluster.proxies]

    def test_a_hot_key_is_handed_to_its_own_proxy(self):
        with SeatedCluster(proxies=2) as cluster:
            with Load(cluster, [0, 1], 4, ["hot"]) as load:
                wait_until(lambda: max(self.forwards(cluster)) > 20, 60, "writes change proxies")
            self.assertEqual(load.wrong, [])
            forwards = self.forwards(cluster)
            other = forwards.index(max(forwards))
            own = 1 - other
            # A key belongs to one of them.
            self.assertEqual(forwards[own], 0)
            self.assertEqual(metric(cluster.proxies[own], "forwarded_in"), forwards[other])

            self.survive(cluster, own, other)

    def survive(self, cluster, own, other):
        """The other one does without it, and finds it again."""
        with Load(cluster, [other], 4, ["hot"], may_be_unknown=True) as load:
            cluster.proxies[own].kill()
            written = load.written
            wait_until(lambda: load.written > written + 100, 30, "writes without it")
        self.assertEqual(load.wrong, [])
        cluster.proxies[own].start()
        wait_until(lambda: cluster.proxies[other].log().count("event=peer.up proxy=") > 1, 30,
                   "it is found again")
        before = metric(cluster.proxies[other], "forwards")
        with Load(cluster, [0, 1], 4, ["hot"]) as load:
            wait_until(lambda: metric(cluster.proxies[other], "forwards") > before, 60,
                       "writes change proxies again")
        self.assertEqual(load.wrong, [])

    def test_a_proxy_stops_at_once_though_others_hand_it_writes(self):
        with SeatedCluster(proxies=2, proxy_settings="loops = 2;") as cluster:
            # Keys of several loops and proxies: whichever loop takes a connection hands some on.
            keys = [f"hot-{i}" for i in range(8)]
            with Load(cluster, [0, 1], 4, keys, may_be_unknown=True) as load:
                wait_until(lambda: min(metric(p, "forwarded_in") for p in cluster.proxies) > 20, 60,
                           "writes change seats")
                start = time.monotonic()
                self.assertEqual(cluster.proxies[0].terminate(), 0)
                self.assertLess(time.monotonic() - start, 8 * PATIENCE)
                written = load.written
                wait_until(lambda: load.written > written + 50, 30, "writes without it")
            self.assertEqual(load.wrong, [])
            self.assertIn("event=proxy.stopped drained=true", cluster.proxies[0].log())

    def test_a_name_that_the_map_does_not_have(self):
        with SeatedCluster() as cluster:
            proxy = cluster.proxies[0]
            # A reload refuses what a start refuses.
            cluster.write_map(epoch=2, proxies=[])
            os.kill(proxy.pid, signal.SIGHUP)
            wait_until(lambda: 'has no proxy named "proxy-1"' in proxy.log().replace("\\", ""), 30,
                       "the map is refused")
            cluster.write_map(proxies=cluster.places)
            proxy.terminate()
            with open(proxy.config) as config:
                text = config.read()
            proxy.config.write_text(text.replace('name = "proxy-1"', 'name = "nobody"'))
            proxy.start(wait=False)
            self.assertNotEqual(proxy.process.wait(30 * PATIENCE), 0)
            self.assertIn('has no proxy named "nobody"', proxy.log())


if __name__ == "__main__":
    unittest.main()
