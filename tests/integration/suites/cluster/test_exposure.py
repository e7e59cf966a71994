#!/usr/bin/env python3
# labels: integration
"""Whoever opens a cluster to strangers is told so once, and what to do. On loopback nothing is
said, and no foreign host name is served.

Public addresses are those of a network of its own, which no other machine reaches.
"""
import re
import unittest

from client import curl
from cluster import Cluster, wait_until
from own_network import in_own_network
from security.certificates import Certificates
from security.linked import SecurableCluster

WARNINGS = ("access.open", "access.readable", "cluster.open")


def warnings(process):
    """Their names, as the log has them."""
    return re.findall(r"level=warn event=(\w+\.(?:open|readable)) ", process.log())


def is_open(proxy):
    return {name for name in WARNINGS if proxy.metric(f'quo_open{{warning="{name}"}}')}


class Loopback(unittest.TestCase):
    def test_nothing_is_said(self):
        with Cluster(nodes=1) as cluster:
            proxy, node = cluster.proxies[0], cluster.nodes[0]
            self.assertEqual(warnings(proxy) + warnings(node), [])
            self.assertEqual(is_open(proxy), set())
            self.assertEqual(node.metric("quorate_node_open"), 0)

    def test_a_foreign_host_name_is_served_only_by_choice(self):
        files = Certificates()
        self.addCleanup(files.remove)
        # Those who have a certificate are no reason to trust those who use the plain port.
        https = (f'tls : {{ port = 0; certificate = "{files.proxy_pem}"; '
                 f'key = "{files.proxy_key}"; client_ca = "{files.proxy_pem}"; }};')
        page = {"Host": "page.example:8080", "Origin": "http://page.example:8080"}
        with Cluster(nodes=1, proxy_settings=f'{https} host_names = "db.example";') as cluster:
            proxy, client = cluster.proxies[0], cluster.client()
            self.assertEqual(client.put("k", b"v").status, 204)
            for method, path in (("GET", "/v1/kv/default/k"), ("DELETE", "/v1/kv/default/k"),
                                 ("PUT", "/v1/kv/default/k"), ("GET", "/v1/kv/absent/k"),
                                 ("GET", "/"), ("GET", "/metrics")):
                answer = client.request(method, path, b"x" * 200000 if method == "PUT" else None,
                                        headers=page)
                self.assertEqual((answer.status, answer.slug), (403, "cross-site"), answer)
                self.assertIn("host_names", answer.problem["do"])
            for path, headers, status in (("/readyz", page, 200), ("/livez", page, 200),
                                          ("/", {"Host": "db.example:8080"}, 200),
                                          ("/", {"X-Forwarded-For": "203.0.113.7"}, 403)):
                self.assertEqual(client.request("GET", path, headers=headers).status, status)
            self.assertEqual(curl("--http2-prior-knowledge", "-H", "Host: page.example",
                                  f"http://127.0.0.1:{proxy.http_port}/v1/kv/default/k")[:2],
                             (403, "2"))
            self.assertEqual(client.get("k").body, b"v")
            proxy.terminate()
            proxy.environment["QUORATE_PROXY_ACCESS"] = "none"
            proxy.start()
            self.assertEqual(cluster.client().request("GET", "/v1/kv/default/k", headers=page).body,
                             b"v")

    def test_files_that_others_can_read(self):
        files = Certificates()
        self.addCleanup(files.remove)
        access = files.folder / "access.conf"
        access.write_text('identities = ({ name = "anyone"; write = "*"; });')
        settings = (f'tls : {{ port = 0; certificate = "{files.proxy_pem}"; '
                    f'key = "{files.proxy_key}"; }}; access = "{access}"; '
                    f'session_key = "{32 * "a"}"; loops = 1;')
        with Cluster(nodes=1, proxy_settings=settings) as cluster:
            proxy = cluster.proxies[0]
            secrets = {files.proxy_key, access, proxy.config}
            for mode, warned in ((0o640, set()), (0o644, secrets)):
                for path in secrets:
                    path.chmod(mode)
                proxy.terminate()
                proxy.log_path.unlink()
                proxy.start()
                self.assertEqual(
                    set(re.findall(r'event=file.readable file="([^"]+)"', proxy.log())),
                    {str(path) for path in warned})


@in_own_network()
class Public(unittest.TestCase):
    def test_what_is_open_is_said_once(self):
        everywhere = 'listen : { host = "0.0.0.0"; }; cluster : { tls = "off"; };'
        cluster = Cluster(nodes=1, node_settings=everywhere, proxy_settings='access = "none";')
        proxy, node = cluster.proxies[0], cluster.nodes[0]
        proxy.config.write_text(proxy.config.read_text().replace("127.0.0.1", "0.0.0.0"))
        with cluster:
            self.assertEqual(cluster.client().put("k", b"v").status, 204)
            self.assertEqual(warnings(proxy), ["access.open"])
            self.assertEqual(is_open(proxy), {"access.open"})
            self.assertIn(f'host="0.0.0.0" port={proxy.http_port} ', proxy.log())
            self.assertEqual(warnings(node), ["cluster.open"])
            self.assertEqual(node.metric("quorate_node_open"), 1)
            access = cluster.folder / "access.conf"
            access.write_text('identities = ({ name = "anyone"; write = "*"; watch = true; });')
            access.chmod(0o600)
            proxy.terminate()
            proxy.config.write_text(proxy.config.read_text().replace('"none"', f'"{access}"'))
            proxy.start()
            self.assertEqual(warnings(proxy), ["access.open", "access.readable"])
            self.assertEqual(is_open(proxy), {"access.readable"})

    def test_links_are_closed_by_certificates_alone(self):
        for mode, expected in (("both", ["cluster.open"]), ("only", [])):
            cluster = SecurableCluster(mode)
            self.addCleanup(cluster._end)
            for process, where in ((cluster.nodes[0], "listen"), (cluster.proxies[0], "peers")):
                process.config.write_text(process.config.read_text() +
                                          f'{where} : {{ host = "0.0.0.0"; }};\n')
                process.start(wait=False)
                wait_until(lambda p=process: ".started " in p.last_log(), 20, "started")
                with self.subTest(mode=mode, process=process.name):
                    self.assertEqual(warnings(process), expected)


if __name__ == "__main__":
    unittest.main()
