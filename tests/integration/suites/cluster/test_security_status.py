#!/usr/bin/env python3
# labels: integration
"""The status through one proxy shows what is wrong with the security of another, or of a node."""
import os
import re
import signal
import time
import unittest

from cluster import ROOT
from releases import call
from security.access import identity, reload
from security.guarded import GuardedCluster, GuardedTest, add_settings, write_access

MAKE = ROOT / "deploy" / "make-certificate"


def redate(folder, name, days_ago, days_left):
    """Signs the certificate again. Only `openssl ca` takes a start in the past in all releases."""
    path, request, config = folder / f"{name}.pem", folder / "request", folder / "ca.conf"
    start, end = (time.strftime("%Y%m%d%H%M%SZ", time.gmtime(time.time() + days * 86400))
                  for days in (-days_ago, days_left))
    (folder / "index").write_text("")
    config.write_text(f"[ca]\ndefault_ca = own\n[own]\ndatabase = {folder}/index\n"
                      f"new_certs_dir = {folder}\ndefault_md = sha256\nrand_serial = yes\n"
                      "copy_extensions = copy\npolicy = any\n[any]\ncommonName = supplied\n")
    call("openssl", "x509", "-x509toreq", "-in", path, "-key", path.with_suffix(".key"),
         "-copy_extensions", "copy", "-out", request)
    call("openssl", "ca", "-batch", "-notext", "-config", config, "-in", request, "-out", path,
         "-cert", folder / "authority.pem", "-keyfile", folder / "authority.key",
         "-startdate", start, "-enddate", end)


class SecurityStatus(GuardedTest):
    def metrics(self, proxy):
        return self.ask(proxy, "GET", "/metrics").body.decode()

    def count_digests(self):
        return len({re.search(r"quo_security_info{.*", self.metrics(proxy))[0] for proxy in (0, 1)})

    def test_access_files_session_keys_and_reloads(self):
        self.begin(GuardedCluster(nodes=1))
        self.assertEqual(self.count_digests(), 1)
        write_access(self.second, identity("gone", 'write = "*";'))
        reload(self.second)
        self.assertFalse(self.await_status("and proxy-2 use different access files")["well"])
        self.assertEqual(self.count_digests(), 2)
        self.second.access.write_text("nonsense")
        reload(self.second, "access.not_reloaded")
        self.await_status("Proxy proxy-2 could not reload its access file")
        self.assertIn('quo_reload_failed{part="access"} 1', self.metrics(1))
        write_access(self.second)
        reload(self.second)
        self.await_status("All is well")

        settings = self.second.config.read_text()
        self.second.config.write_text(re.sub("access = .*", f'session_key = "{32 * "a"}";',
                                             settings))
        self.second.terminate()
        self.second.start()
        self.await_status("Proxy proxy-2 lets anybody do everything")
        self.await_status("have different session keys")
        self.assertEqual(self.ask(1, "POST", "/v1/cluster/tokens", body="identities = ();")
                         .problem["type"], "/problems/access-off")
        self.second.config.write_text(settings)
        reload(self.second, "settings.not_applied setting=access")
        self.await_status("Proxy proxy-2 has a changed security setting")

        node, = self.cluster.nodes
        add_settings(node, "nonsense")
        (self.cluster.folder / "map.json").write_text("")
        os.kill(node.pid, signal.SIGHUP)
        self.await_status("node-1 could not reload its settings")
        self.await_status("node-1 could not reload its map file")

    def test_certificates_that_end_and_are_renewed(self):
        cluster = GuardedCluster(nodes=1)
        links, https, (node,) = cluster.folder / "links", cluster.folder / "https", cluster.nodes
        call(MAKE, "--authority", links)
        call(MAKE, "--https", https, "proxy.example.com")
        for process in cluster.processes():
            who = getattr(process, "replica", "proxy")
            call(MAKE, "--member", who, links)
            add_settings(process, f'cluster : {{ tls = "both"; key = "{links}/{who}.key"; '
                                  f'certificate = "{links}/{who}.pem"; '
                                  f'authority = "{links}/authority.pem"; }};')
        add_settings(cluster.proxies[1], f'tls : {{ port = 0; key = "{https}/https.key"; '
                                         f'certificate = "{https}/https.pem"; }};')
        # An access file that differs on purpose must not keep the status from being well.
        write_access(cluster.proxies[1], identity("reader", 'read = "*";'))
        add_settings(cluster.proxies[1], 'access_group = "public";')
        redate(https, "https", days_ago=27, days_left=3)
        redate(links, node.replica, days_ago=352, days_left=13)
        redate(links, "proxy", days_ago=1, days_left=1)
        self.begin(cluster)
        self.await_status("Proxy proxy-2 has a certificate for HTTPS that expires in")
        self.await_status("node-1 has a certificate for links that expires in")

        trusted = cluster.folder / "trusted.pem"
        trusted.write_bytes((https / "authority.pem").read_bytes())
        call(MAKE, "--https", https, "proxy.example.com")
        call("openssl", "verify", "-CAfile", trusted, "-no_check_time", "-verify_hostname",
             "proxy.example.com", https / "https.pem")
        (links / f"{node.replica}.pem").unlink()
        reload(node, "tls.not_reloaded")
        self.await_status("node-1 could not reload its certificate for links")
        call(MAKE, "--member", node.replica, links)
        # Short-lived certificates are no trouble while they are renewed in time.
        redate(https, "https", days_ago=4, days_left=2)
        redate(links, node.replica, days_ago=1, days_left=1)
        for process in (node, self.second):
            os.kill(process.pid, signal.SIGHUP)
        self.await_status("All is well")


if __name__ == "__main__":
    unittest.main()
