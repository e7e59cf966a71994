#!/usr/bin/env python3
# labels: integration plain
"""The load balancers, as the manual configures them, leave a proxy that hangs."""
import contextlib
import subprocess
import unittest

from client import Client
from cluster import ROOT, Cluster, Threads, die_with_parent, wait_until
from traffic.nginx import nginx


@contextlib.contextmanager
def haproxy(cluster):
    """Yields its URL."""
    port, path = cluster.ports.take(), cluster.folder / "haproxy.cfg"
    text = (ROOT / "deploy/docs/load-balancer.md").read_text().split("```haproxy")[1]
    for printed, own in zip((" :80", " 10.0.0.11:8080", " 10.0.0.12:8080"),
                            (port, *(proxy.http_port for proxy in cluster.proxies))):
        assert printed in text, f"the manual's configuration no longer has {printed}"
        text = text.replace(printed, f" 127.0.0.1:{own}")
    text = text.split("```")[0]
    assert text.count("127.0.0.1") == text.count("\n    server ") + 1, "a server is not ours"
    path.write_text("global\n    maxconn 100\n    nbthread 1\n" + text)
    with subprocess.Popen(["/usr/sbin/haproxy", "-q", "-db", "-f", path],
                          preexec_fn=die_with_parent) as process:
        try:
            yield f"http://127.0.0.1:{port}"
        finally:
            process.kill()


class Balancers(unittest.TestCase):
    def start(self, balancer):
        self.cluster = self.enterContext(
            Cluster(proxies=2, proxy_settings="loops = 1; stop_delay = 5;"))
        self.port = int(self.enterContext(balancer(self.cluster)).rpartition(":")[2])
        for proxy in self.cluster.proxies:
            self.wait_for_writes_at(proxy)

    def is_written(self):
        with contextlib.closing(Client(self.port, timeout=4, contract=None)) as client:
            try:
                return client.put("a//../b", "x").status == 204
            except OSError:
                return False

    def wait_for_writes_at(self, proxy):
        def count():
            return proxy.metric("quo_consensus_accepts_total")
        before = count()
        wait_until(lambda: self.is_written() and count() > before, 30, f"{proxy.name} is used")

    def assert_leaves_a_frozen_proxy(self):
        frozen = self.cluster.proxies[1]
        with self.cluster.paused([frozen]):
            lost = 0
            for _ in range(50):
                lost += not self.is_written()
                self.assertLessEqual(lost, 2)
        self.wait_for_writes_at(frozen)
        self.assertEqual(self.cluster.client().get("a//../b").body, b"x")

    def test_nginx_leaves_a_frozen_proxy(self):
        self.start(nginx)
        self.assert_leaves_a_frozen_proxy()

    def test_haproxy_leaves_a_frozen_proxy(self):
        self.start(haproxy)
        self.assert_leaves_a_frozen_proxy()

    def test_haproxy_loses_no_request_of_a_proxy_that_stops(self):
        def follow(_):
            with contextlib.closing(Client(self.port, timeout=30, contract=None)) as client:
                while not load.stop.is_set():
                    self.assertEqual(client.get("absent", "wait=300ms").status, 404)

        self.start(haproxy)
        load = Threads(follow, 4)
        with load:
            wait_until(lambda: self.cluster.proxies[0].metric("quo_waits_total") >= 20, 60,
                       "the proxy is in use, and has been checked a few times")
            self.cluster.proxies[0].terminate()
            self.assertTrue(self.is_written())


if __name__ == "__main__":
    unittest.main()
