"""Certificates for a test, and a cluster whose proxy speaks TLS with them."""
import pathlib
import re
import shutil
import socket
import ssl
import subprocess
import tempfile

from client import target
from cluster import PATIENCE, ROOT, ClusterTest, wait_until
from traffic.raw_http import LIVE, read_answer


class Certificates:
    """What deploy/make-certificate makes, in a folder that goes with the object."""

    def __init__(self):
        self.folder = pathlib.Path(tempfile.mkdtemp(prefix="quorate-tls-"))
        self.make()

    def make(self):
        """Others than before, with the same names."""
        shutil.rmtree(self.folder)
        subprocess.run([ROOT / "deploy" / "make-certificate", self.folder], check=True,
                       stdout=subprocess.DEVNULL)

    def __getattr__(self, name):
        return self.folder / name.replace("_", ".")

    def remove(self):
        shutil.rmtree(self.folder)

    def context(self, protocols=(), version=None, certified=False):
        """Of a client that trusts the authority and no other."""
        context = ssl.create_default_context(cafile=self.authority_pem)
        if protocols:
            context.set_alpn_protocols(protocols)
        if version:
            context.minimum_version = context.maximum_version = version
        if certified:
            context.load_cert_chain(self.client_pem, self.client_key)
        return context


class TlsTest(ClusterTest):
    """One cluster that is served over TLS beside plain HTTP. `tls`: more settings of the group."""

    settings = "loops = 1;"
    tls = ""

    @classmethod
    def setUpClass(cls):
        cls.certificates = Certificates()
        cls.addClassCleanup(cls.certificates.remove)
        folder = cls.certificates.folder
        cls.options = {**cls.options, "proxy_settings":
                       f'{cls.settings} tls : {{ port = 0; certificate = "{folder}/proxy.pem"; '
                       f'key = "{folder}/proxy.key"; {cls.tls.format(folder=folder)} }};'}
        super().setUpClass()
        cls.proxy = cls.cluster.proxies[0]
        cls.port = cls.port_of(cls.proxy)
        cls.context = cls.certificates.context()

    @staticmethod
    def port_of(proxy):
        return int(re.search(r"event=proxy.started .* tls_port=(\d+)", proxy.last_log())[1])

    def setUp(self):
        super().setUp()
        self.get = (f"GET {target('default', self.prefix)} HTTP/1.1\r\nHost: x\r\n\r\n").encode()

    def connect(self, port=None, context=None):
        s = socket.create_connection(("127.0.0.1", port or self.port), 10 * PATIENCE)
        try:
            return (context or self.context).wrap_socket(s, server_hostname="localhost")
        except BaseException:
            s.close()
            raise

    def secure_client(self, context=None):
        client = self.cluster.client(namespace=self.namespace, context=context or self.context)
        client.connection.port = self.port
        self.addCleanup(client.close)
        return client

    def assert_serves(self, context=None):
        with self.connect(context=context) as s:
            s.sendall(LIVE)
            self.assertEqual(read_answer(s)[0], 200)

    def assert_refused(self, context):
        """In the handshake, or at once after it: TLS 1.3 clients are done first."""
        failures = self.proxy.metric("quo_tls_handshake_failures_total")
        with self.assertRaises(OSError):
            self.assert_serves(context)
        wait_until(lambda: self.proxy.metric("quo_tls_handshake_failures_total") == failures + 1,
                   10, "the failure is counted")

    def wait_all_closed(self):
        """Only the connection that asks is left, and no request."""
        def alone():
            return self.proxy.metric("quo_tls_connections") == 0 and \
                self.proxy.metric("quo_http_requests_waiting") == 1
        wait_until(alone, 20, "all TLS connections are closed")
