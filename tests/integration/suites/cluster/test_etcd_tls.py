#!/usr/bin/env python3
# labels: integration sanitized
"""Proxies and etcd by HTTPS: who shows which certificate, and whom each trusts; and an etcd that
does not offer its JSON gateway. Whoever is turned away says why."""
import json
import os
import ssl
import subprocess
import unittest

from cluster import BIN, ROOT, Cluster, wait_until
from operations.etcds import PASSWORD, Etcd, change, needs_etcd

# Runs the program where the system trusts the authorities of a folder.
TRUSTING = """#!/bin/sh
exec unshare --mount {user} sh -euc 'mount --bind "$0" /etc/ssl/certs; exec "$@"' \\
    {folder} {program} "$@"
"""


@needs_etcd
class Certificates(unittest.TestCase):
    def setUp(self):
        self.cluster = Cluster(nodes=1, proxies=5)
        self.addCleanup(self.cluster.__exit__, None, None, None)
        self.folder = self.cluster.folder
        self.make("--authority", "ours")
        self.make("--member", "proxy", "ours")
        self.make("other")  # its authority has another name, or OpenSSL would look no further
        ours = self.folder / "ours"
        self.sign_nameless(ours)
        context = ssl.create_default_context(cafile=str(ours / "authority.pem"))
        context.load_cert_chain(ours / "nameless.pem", ours / "nameless.key")
        self.etcd = Etcd(self.folder, self.cluster.ports, context=context, options=(
            f"--cert-file={ours}/proxy.pem", f"--key-file={ours}/proxy.key", "--client-cert-auth",
            f"--trusted-ca-file={ours}/authority.pem"))

    def make(self, *arguments):
        subprocess.run([ROOT / "deploy" / "make-certificate", *arguments], check=True,
                       cwd=self.folder, stdout=subprocess.DEVNULL)

    @staticmethod
    def sign_nameless(folder):
        """A certificate without a common name: others are refused by an etcd that has users."""
        for command in ("req -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /O=Quorate "
                        "-keyout nameless.key -out nameless.csr",
                        "x509 -req -in nameless.csr -CA authority.pem -CAkey authority.key "
                        "-out nameless.pem"):
            subprocess.run(["openssl", *command.split()], cwd=folder, check=True,
                           stderr=subprocess.DEVNULL)

    def give(self, number, **settings):
        """Settings for etcd; returns the proxy."""
        proxy = self.cluster.proxies[number]
        text = " ".join(f'{name} = "{value}";' for name, value in settings.items())
        with open(proxy.config, "a") as config:
            config.write(f"etcd : {{ {text} }};\n")
        return proxy

    def trust(self, proxy, authority):
        """As if the system did."""
        trusted, programs = self.folder / "trusted", self.folder / "programs"
        trusted.mkdir()
        programs.mkdir()
        (trusted / "authority.pem").write_bytes((authority / "authority.pem").read_bytes())
        subprocess.run(["openssl", "rehash", trusted], check=True)
        program = programs / proxy.program
        program.write_text(TRUSTING.format(folder=trusted, program=BIN / proxy.program,
                                           user="" if os.geteuid() == 0 else "--map-root-user"))
        program.chmod(0o755)
        proxy.programs = programs

    def says(self, proxy, why):
        wait_until(lambda: why in proxy.log(), 30, f"{proxy.name} logs what is wrong")
        self.assertIn(why, json.loads(proxy.get("/v1/cluster")[2])["state_trouble"])

    def test_who_is_turned_away_says_why(self):
        ours, other, url = self.folder / "ours", self.folder / "other", self.etcd.endpoints()
        password = self.folder / "password"
        password.write_text(PASSWORD)
        shown = {"certificate": ours / "nameless.pem", "key": ours / "nameless.key",
                 "user": "root", "password_file": password}
        good = self.give(0, endpoints=url, authority=ours / "authority.pem", **shown)
        unknown = self.give(1, endpoints=url, authority=ours / "authority.pem")
        # Its own authority takes the place of the system's.
        wary = self.give(2, endpoints=url, authority=other / "authority.pem", **shown)
        self.trust(wary, ours)
        (self.folder / "closed").mkdir()
        closed = Etcd(self.folder / "closed", self.cluster.ports)
        lost = self.give(3, endpoints=closed.endpoints())
        shown.update(certificate=ours / "proxy.pem", key=ours / "proxy.key")
        named = self.give(4, endpoints=url, authority=ours / "authority.pem", **shown)
        for etcd in (self.etcd, closed):
            self.addCleanup(etcd.kill)
        self.etcd.start()
        closed.start(by_file=True)
        self.etcd.guard()
        self.cluster.__enter__()
        self.says(unknown, "SSL routines")
        self.says(wary, "SSL certificate problem")
        self.says(lost, "enable-grpc-gateway")
        self.says(named, "CommonName of client")
        wait_until(lambda: change(good, "weights", "node-1=200")[0] == 0, 30, "a plan")

    def test_check_reads_the_files(self):
        ours, other = self.folder / "ours", self.folder / "other"
        url = self.etcd.endpoints()
        for settings, said in (
                ({"certificate": ours / "proxy.pem"}, "etcd.certificate: needs etcd.key"),
                ({"key": ours / "proxy.key"}, "etcd.key: needs etcd.certificate"),
                ({"certificate": ours / "proxy.pem", "key": other / "proxy.key"},
                 "does not belong to the certificate"),
                ({"authority": ours / "proxy.key"}, "there is no certificate in PEM form in it")):
            text = " ".join(f'{name} = "{value}";' for name, value in settings.items())
            path = self.folder / "changed.conf"
            path.write_text(f'map = "{self.folder}/map.json"; '
                            f'etcd : {{ endpoints = "{url}"; {text} }};')
            run = subprocess.run([BIN / "quorate-proxy", "--check", "--config", path],
                                 capture_output=True, text=True, check=False)
            self.assertEqual(run.returncode, 1, run.stderr)
            self.assertIn(said, run.stderr)


if __name__ == "__main__":
    unittest.main()
