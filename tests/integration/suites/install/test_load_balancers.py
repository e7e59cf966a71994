#!/usr/bin/env python3
# labels: integration plain
"""The load balancers work as the manual configures them."""
import contextlib
import http.client
import json
import re
import ssl
import subprocess
import unittest
import urllib.parse

from client import Client
from cluster import ROOT, Cluster, Threads, die_with_parent, wait_until
from hosts.foreground import InForeground
from manual.pages import block, plain_configuration
from own_network import in_own_network
from traffic.nginx import running_nginx

FOLLOWERS = 20


@contextlib.contextmanager
def running_haproxy(folder, text):
    (folder / "haproxy.cfg").write_text("global\n    maxconn 100\n    nbthread 1\n" + text)
    with subprocess.Popen(["/usr/sbin/haproxy", "-q", "-db", "-f", folder / "haproxy.cfg"],
                          preexec_fn=die_with_parent) as process:
        try:
            yield
        finally:
            process.kill()


@contextlib.contextmanager
def haproxy(cluster):
    """Yields its URL."""
    port, text = cluster.ports.take(), plain_configuration("haproxy")
    for printed, own in zip((" :80", " 10.0.0.11:8080", " 10.0.0.12:8080"),
                            (port, *(proxy.http_port for proxy in cluster.proxies))):
        assert printed in text, f"the manual's configuration no longer has {printed}"
        text = text.replace(printed, f" 127.0.0.1:{own}")
    assert text.count("127.0.0.1") == text.count("\n    server ") + 1, "a server is not ours"
    with running_haproxy(cluster.folder, text):
        yield f"http://127.0.0.1:{port}"


class Plain(unittest.TestCase):
    def setUp(self):
        self.cluster = self.enterContext(
            Cluster(proxies=2, proxy_settings="loops = 1; stop_delay = 5;"))
        self.port = int(self.enterContext(haproxy(self.cluster)).rpartition(":")[2])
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

    def test_haproxy_leaves_a_frozen_proxy(self):
        frozen = self.cluster.proxies[1]
        with self.cluster.paused([frozen]):
            lost = 0
            for _ in range(50):
                lost += not self.is_written()
                self.assertLessEqual(lost, 2)
        self.wait_for_writes_at(frozen)
        self.assertEqual(self.cluster.client().get("a//../b").body, b"x")

    def test_haproxy_loses_no_request_of_a_proxy_that_stops(self):
        def follow(_):
            with contextlib.closing(Client(self.port, timeout=30, contract=None)) as client:
                while not load.stop.is_set():
                    self.assertEqual(client.get("absent", "wait=300ms").status, 404)

        load = Threads(follow, 4)
        with load:
            wait_until(lambda: self.cluster.proxies[0].metric("quo_waits_total") >= 20, 60,
                       "the proxy is in use, and has been checked a few times")
            self.cluster.proxies[0].terminate()
            self.assertTrue(self.is_written())


@in_own_network()
class BeforeJoinedMachines(InForeground):
    def configuration(self, balancer):
        text = block("load-balancer", ":7443", balancer).replace("10.0.0.", "127.0.0.")
        return re.sub(r"/etc/ssl/(private/)?", f"{self.folder}/", text)

    def send(self, method, path, body=None, **headers):
        connection = http.client.HTTPSConnection("localhost", timeout=30, context=self.trust)
        self.addCleanup(connection.close)
        connection.request(method, f"/v1/{path}", body,
                           {"Authorization": f"Bearer {self.token}", **headers})
        return connection

    def ask(self, *request, **headers):
        answer = self.send(*request, **headers).getresponse()
        return answer.status, answer.headers, answer.read()

    def is_serving(self):
        with contextlib.suppress(OSError):
            return self.ask("GET", "kv/default/absent?timeout=20s")[0] == 404

    def waiting(self):
        metrics = subprocess.check_output(
            ["curl", "-s", "-H", "@1/joined/machine.header", "http://127.0.0.[1-3]:7000/metrics"],
            cwd=self.folder, text=True)
        return sum(map(int, re.findall(r"(?m)^quo_http_requests_waiting (\d+)", metrics)))

    def assert_passes_the_longest_keys(self):
        prefix = urllib.parse.quote("é" * 2047)
        for end in "aa", "ab", "ac":  # One write goes to each machine.
            self.assertEqual(self.ask("PUT", f"kv/default/{prefix}{end}?timeout=20s", end,
                                      **{"Idempotency-Key": f'"{end}"'})[0], 204)
        self.assertEqual(self.ask("GET", f"kv/default/{prefix}ab?timeout=20s")[::2], (200, b"ab"))
        for query in "", f"&prefix={prefix}", f"&prefix={prefix}&order=key":
            path, keys = f"kv/default?limit=1&timeout=20s{query}", []
            while path:
                status, headers, body = self.ask("GET", path)
                self.assertEqual(status, 200, body)
                keys += [row["key"][-2:] for row in json.loads(body)["keys"]]
                path = "".join(re.findall(r"</v1/(.*)>", headers.get("Link", "")))
            self.assertCountEqual(keys, ["aa", "ab", "ac"])

    def assert_forgets_followers_that_leave(self):
        followers = [self.send("GET", "kv/default/absent?wait=300s") for _ in range(FOLLOWERS)]
        wait_until(lambda: self.waiting() >= FOLLOWERS, 10, "all of them wait")
        for follower in followers:
            follower.close()
        wait_until(lambda: self.waiting() < FOLLOWERS / 2, 10, "their requests have ended")

    def test_both_serve_over_tls(self):
        self.quorate("new a.secret 127.0.0.1 127.0.0.2 127.0.0.3 --name db.example.com")
        (self.folder / "cluster-authority.pem").symlink_to("a-authority.pem")
        for number in 1, 2, 3:
            self.start_machine(number)
        subprocess.run([ROOT / "deploy/make-certificate", self.folder / "own"], check=True,
                       stdout=subprocess.DEVNULL)
        (self.folder / "db.pem").write_text("".join(
            (self.folder / f"own/proxy.{end}").read_text() for end in ("pem", "key")))
        self.trust = ssl.create_default_context(cafile=self.folder / "own/authority.pem")
        for number in 1, 2, 3:
            self.await_words(number, ": joined")
        self.token = re.search(r"(?m)^\S{40,}$", self.quorate("token add shop --write default"))[0]
        for name, balancer in (
                ("haproxy", running_haproxy(self.folder, self.configuration("haproxy"))),
                ("nginx", running_nginx(self.folder, 443, self.configuration("nginx")))):
            with self.subTest(name), balancer:
                wait_until(self.is_serving, 30, "it serves")
                self.assert_passes_the_longest_keys()
                self.assert_forgets_followers_that_leave()


if __name__ == "__main__":
    unittest.main()
