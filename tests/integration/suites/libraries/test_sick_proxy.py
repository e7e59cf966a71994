#!/usr/bin/env python3
# labels: integration plain
"""The libraries leave a proxy that is frozen, starved or cut off from the nodes, and no call fails.
They stay if the other proxy is no better."""
import json
import threading
import time
import unittest

import stutter
from clients import javascript
from clients.client_cases import LONG
from clients.javascript import quorate
from cluster import ClusterTest, Threads, wait_until
from traffic.faulty_relay import FaultyRelay


class Python(ClusterTest):
    options = {"nodes": 1, "proxies": 2}

    def make(self, urls, **options):
        return quorate.Quorate(urls, **options)

    def take_lock(self, q):
        with q.lock("bank", self.prefix):
            pass

    def setUp(self):
        """The relays show which proxy the client has chosen, and that one falls sick."""
        super().setUp()
        relays = [FaultyRelay(proxy.http_port) for proxy in self.cluster.proxies]
        self.q, self.sum = self.make([relay.url for relay in relays], timeout=LONG), 0
        for one in *relays, self.q:
            self.addCleanup(one.close)
        self.add()
        place = 0 if relays[0].requests else 1
        self.proxy, self.first, self.other = (self.cluster.proxies[place], relays[place],
                                              relays[1 - place])

    def add(self):
        self.sum += 1
        self.assertEqual(self.q.add("bank", self.prefix, 1), self.sum)

    def has_left(self):
        self.first.plan([])
        self.add()
        return not self.first.requests

    def test_a_frozen_proxy_is_left(self):
        self.proxy.pause()
        self.addCleanup(self.proxy.resume)
        self.add()
        self.assertTrue(self.has_left())

    def test_the_waiter_for_a_lock_leaves_a_frozen_proxy(self):
        """After its first wait, too little of the timeout is left for another one."""
        judge = self.enterContext(quorate.Quorate(self.other.url, timeout=LONG))
        judge.put("bank", self.prefix, "held with curl", ttl=3600)
        q = self.make(self.first.url, fallback=self.other.url, timeout=4)
        self.addCleanup(q.close)
        with Threads(lambda _: self.take_lock(q), 1):
            wait_until(lambda: "wait=" in "".join(self.first.requests), 30, "it waits")
            self.proxy.pause()
            self.addCleanup(self.proxy.resume)
            judge.delete("bank", self.prefix)

    @stutter.exempt("the proxy cannot be paused while a node is, and so is not starved")
    def test_a_starved_proxy_is_left(self):
        def starve(_):
            while not is_over.is_set():
                self.proxy.pause()
                time.sleep(0.15)  # This is too short to count as silence.
                self.proxy.resume()
                time.sleep(0.005)

        is_over = threading.Event()
        with Threads(starve, 1):
            try:
                wait_until(self.has_left, 30, "the client has left")
            finally:
                is_over.set()

    def test_a_batch_leaves_a_proxy_that_is_cut_off(self):
        usual, wrong = self.proxy.config.read_text(), self.cluster.folder / "wrong.json"
        document = json.loads((self.cluster.folder / "map.json").read_text())
        document["nodes"][0]["port"] = self.cluster.ports.take()
        wrong.write_text(json.dumps(document))
        self.proxy.kill()
        self.proxy.config.write_text(usual.replace("map.json", wrong.name))
        self.proxy.start(wait=False)
        try:
            wait_until(lambda: self.proxy.get("/livez")[0] == 200, 30, "it runs")
            line = {"op": "add", "ns": "bank", "key": self.prefix + "line", "by": 1}
            self.assertEqual(self.q.batch([line], timeout=30)[0].get("document"), {"value": 1})
            self.assertTrue(self.has_left())
            # The client must not come back just because that proxy answers probes sooner.
            self.other.delay = 0.2
            self.assertEqual([self.has_left() for _ in range(10)], 10 * [True])
        finally:
            self.proxy.kill()
            self.proxy.config.write_text(usual)
            self.proxy.start()

    def test_a_slow_network_moves_nobody(self):
        self.first.delay = self.other.delay = 0.12
        self.assertEqual([self.has_left() for _ in range(15)], 15 * [False])


class Node(Python):
    @classmethod
    def setUpClass(cls):
        cls.program = javascript.Node()
        cls.addClassCleanup(cls.program.close)
        super().setUpClass()

    def make(self, urls, **options):
        return javascript.Client(self.program, urls, **options)

    def take_lock(self, q):
        self.program.call(q.target, "withLock", "bank", self.prefix, {}, javascript.Function(bool))


if __name__ == "__main__":
    unittest.main()
