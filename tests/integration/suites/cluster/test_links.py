#!/usr/bin/env python3
# labels: integration sanitized
"""Encrypted links between proxies and nodes: switched on without a failed request, renewed, and
closed to those without a certificate."""
import contextlib
import http.client
import os
import shutil
import signal
import socket
import ssl
import subprocess
import threading
import unittest

from cluster import BIN, PATIENCE, Threads, wait_until
from hosts.manifests import health_check, probes
from security.linked import SecurableCluster

FRAME_OF_HTTP = b"GET / HTTP/1.1\r\n\r\n"


class Balancer:
    """Hands out connections to proxies that are in service, as one in front of them does."""

    def __init__(self, cluster):
        self.cluster, self.lock = cluster, threading.Lock()
        self.users = {proxy: 0 for proxy in cluster.proxies}
        self.away = set()

    @contextlib.contextmanager
    def proxy(self, number):
        with self.lock:
            ready = [proxy for proxy in self.users if proxy not in self.away]
            proxy = ready[number % len(ready)]
            self.users[proxy] += 1
        try:
            yield self.cluster.proxies.index(proxy)
        finally:
            with self.lock:
                self.users[proxy] -= 1

    @contextlib.contextmanager
    def without(self, process):
        with self.lock:
            self.away.add(process)
        wait_until(lambda: not self.users.get(process), 30, "nobody uses the proxy")
        yield
        with self.lock:
            self.away.remove(process)


class SwitchingOn(unittest.TestCase):
    def setUp(self):
        self.cluster = SecurableCluster("off")
        self.balancer = Balancer(self.cluster)
        self.done = [0, 0, 0]

    def use(self, number):
        """Writes and reads a key of its own until it is told to stop."""
        while not self.threads.stop.is_set():
            value = b"%d" % self.done[number]
            with self.balancer.proxy(number + self.done[number]) as proxy:
                client = self.cluster.client(proxy)
                try:
                    answer = client.put(f"key-{number}", value)
                    self.assertEqual(answer.status, 204, answer)
                    answer = client.get(f"key-{number}")
                    self.assertEqual((answer.status, answer.body), (200, value), answer)
                finally:
                    client.close()
            self.done[number] += 1

    def restart_all(self, mode):
        for process in self.cluster.processes():
            with self.balancer.without(process):
                self.assertEqual(process.terminate(), 0)
                self.cluster.set_mode(process, mode)
                process.start()
                for proxy in range(len(self.cluster.proxies)):
                    wait_until(lambda n=proxy: self.cluster.reaches_all(n), 30,
                               f"proxy-{proxy + 1} reaches all nodes")

    def test_no_request_fails(self):
        with self.cluster as cluster:
            self.assertGreater(cluster.plain_links(), 0)
            self.threads = Threads(self.use, len(self.done))
            with self.threads:
                self.restart_all("both")
                wait_until(lambda: cluster.plain_links() == 0, 30, "all links are encrypted")
                self.restart_all("only")
                wait_until(lambda: min(self.done) > 10 or self.threads.problems, 30,
                           "every client has been served")
            self.assertEqual(cluster.plain_links(), 0)


class Only(unittest.TestCase):
    """Everybody speaks TLS alone."""

    @classmethod
    def setUpClass(cls):
        cls.cluster = SecurableCluster("only")
        cls.cluster.__enter__()
        cls.node = cls.cluster.nodes[0]

    @classmethod
    def tearDownClass(cls):
        cls.cluster.__exit__(None, None, None)

    def assert_serves(self):
        client = self.cluster.client()
        self.assertEqual(client.put("key", b"value").status, 204)
        client.close()

    def connect(self, port):
        return socket.create_connection(("127.0.0.1", port), 30 * PATIENCE)

    def assert_logged(self, text):
        wait_until(lambda: text in self.node.log(), 10, text)

    def test_strangers_are_turned_away(self):
        with self.connect(self.node.port) as silent, self.connect(self.node.port) as slow:
            slow.sendall(b"\x16\x03\x01")  # and never the rest
            with self.connect(self.node.port) as plain:
                plain.sendall(FRAME_OF_HTTP)
                self.assertIn(b'cluster.tls is "only" at this port', plain.recv(1000))
                self.assertEqual(plain.recv(1000), b"")
            self.assert_serves()
            context = self.cluster.context(certified=False)
            context.check_hostname = False
            with context.wrap_socket(self.connect(self.node.port)) as s, \
                    self.assertRaises(ssl.SSLError) as caught:
                s.recv(1)
            self.assertIn("certificate required", str(caught.exception).lower())
            self.assertEqual(slow.recv(1), b"")
            self.assertEqual(silent.recv(1), b"")
        self.assert_logged("why=\"timed out before TLS stood\"")

    def ask_admin(self, path, context):
        connection = http.client.HTTPSConnection("localhost", self.node.http_port, context=context,
                                                 timeout=30 * PATIENCE)
        with contextlib.closing(connection):
            connection.request("GET", path)
            return connection.getresponse().status

    def test_health_is_for_all_and_metrics_for_those_with_a_certificate(self):
        self.cluster.certify("--member", "metrics", self.cluster.authority)
        for certified in (False, True):
            context = self.cluster.context(certified, "metrics")
            self.assertEqual(self.ask_admin("/livez", context), 200)
            self.assertEqual(self.ask_admin("/readyz", context), 200)
            self.assertEqual(self.ask_admin("/metrics", context), 200 if certified else 403)
        with self.connect(self.node.http_port) as plain:
            plain.sendall(FRAME_OF_HTTP)
            self.assertIn(b"ask by https://", plain.makefile("rb").read())

    def test_probes_of_containers_need_no_change(self):
        """Runs them as deploy/container has them, at these ports."""
        for process, kind in ((self.node, "node"), (self.cluster.proxies[0], "proxy")):
            command, port = health_check(kind)
            command = [word.replace(f":{port}/", f":{process.http_port}/") for word in command]
            with self.subTest(command):
                subprocess.run(command, check=True, stdout=subprocess.DEVNULL)
            for path, scheme in probes(f"quorate-{kind}"):
                with self.subTest(kind=kind, path=path):
                    self.assertEqual(scheme, "HTTP")
                    connection = http.client.HTTPConnection("127.0.0.1", process.http_port)
                    with contextlib.closing(connection):
                        connection.request("GET", path)
                        self.assertEqual(connection.getresponse().status, 200)

    def test_certificates_are_renewed(self):
        """Links that are up stay up; what is no good is not taken."""
        before = self.node.metric("quorate_node_certificate_expires_seconds")
        connects = self.node.metric("quorate_node_disconnects_total")
        path = self.cluster.authority / f"{self.node.replica}.pem"
        kept = path.read_bytes()
        path.write_bytes((self.cluster.authority / "proxy.pem").read_bytes())
        os.kill(self.node.pid, signal.SIGHUP)
        self.assert_logged("event=tls.not_reloaded")
        path.write_bytes(kept)
        for end in ("pem", "key"):
            path.with_suffix("." + end).unlink()
        # The end is counted in seconds.
        wait_until(lambda: self.renew(before), 10, "the certificate ends later")
        self.assertEqual(self.node.metric("quorate_node_disconnects_total"), connects)
        self.assert_serves()

    def renew(self, before):
        path = self.cluster.certificate(self.node)
        self.reload(self.node)
        later = self.node.metric("quorate_node_certificate_expires_seconds") > before
        if not later:
            path.with_suffix(".pem").unlink()
        return later

    def test_a_stolen_key_is_worth_nothing(self):
        """The authority is replaced while everything runs; then old certificates are refused."""
        cluster, folder = self.cluster, self.cluster.authority
        downs = [node.log().count("event=peer.down") for node in cluster.nodes]
        stolen = self.cluster.context(certified=True)
        stolen.check_hostname, stolen.verify_mode = False, ssl.CERT_NONE
        old = (folder / "authority.pem").read_bytes()
        new = cluster.folder / "new"
        cluster.certify("--authority", new)
        (folder / "authority.pem").write_bytes(old + (new / "authority.pem").read_bytes())
        self.reload_all()
        for who in [node.replica for node in cluster.nodes] + ["proxy"]:
            cluster.certify("--member", who, new)
            for end in ("pem", "key"):
                shutil.copy(new / f"{who}.{end}", folder)
        self.reload_all()
        for end in ("pem", "key"):
            shutil.copy(new / f"authority.{end}", folder)
        self.reload_all()
        for node in cluster.nodes:
            node.context = cluster.context(certified=True)
        self.assertEqual([node.log().count("event=peer.down") for node in cluster.nodes], downs)
        self.assert_serves()
        self.node.terminate()
        self.node.start()
        wait_until(cluster.reaches_all, 30, "all nodes are reached with the new certificates")
        with stolen.wrap_socket(self.connect(self.node.port)) as s, \
                self.assertRaisesRegex(ssl.SSLError, "(?i)unknown ca"):
            s.recv(1)

    def reload_all(self):
        for process in self.cluster.processes():
            self.reload(process)

    def reload(self, process):
        """Returns when the certificate is in use."""
        # A node reads it for links, then for its HTTP port.
        wanted = process.log().count("event=tls.certificate ") + (2 if process.context else 1)
        os.kill(process.pid, signal.SIGHUP)
        wait_until(lambda: process.log().count("event=tls.certificate ") >= wanted, 10,
                   f"{process.name} has read its certificate")

    def test_settings_are_checked(self):
        node = self.node
        text = node.config.read_text()
        wrong = node.config.with_suffix(".wrong")
        for change, reason in (
                ((f"{node.replica}.pem", "proxy.pem"), "does not belong to the certificate"),
                ((node.replica, "proxy"), f'lacks the DNS name "{node.replica}"'),
                (("authority = ", "#"), "needs cluster.authority"),
                (('"only"', '"off"'), "has no effect while cluster.tls is off"),
                (('"only"', '"yes"'), "off, both, only")):
            wrong.write_text(text.replace(*change).replace("#", "};\n#"))
            run = subprocess.run([BIN / "quorate-node", "--config", wrong, "--check"],
                                 capture_output=True, text=True, check=False)
            with self.subTest(change):
                self.assertEqual(run.returncode, 1)
                self.assertIn(reason, run.stderr)


if __name__ == "__main__":
    unittest.main()
