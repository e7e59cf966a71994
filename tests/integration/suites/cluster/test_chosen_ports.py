#!/usr/bin/env python3
# labels: integration
"""An unprotected port has to be chosen: a start, --check and the packages' preinst agree on that,
and a cluster that follows the upgrade step goes on serving.

Public addresses are those of a network of its own, which no other machine reaches.
"""
import os
import pathlib
import re
import subprocess
import sys
import unittest
from typing import Any

import releases
from cluster import BIN, PATIENCE, ROOT, Cluster, wait_until
from hosts.foreground import InForeground
from manual.pages import block
from own_network import LOOPBACK, in_own_network
from security.certificates import Certificates

LAST_OPEN = "0.9.0"  # This is the last release whose ports could be open without a setting.
PUBLIC = "192.0.2.1"
NETWORK = LOOPBACK + f"""ip address add {PUBLIC}/32 dev lo
printf '127.0.0.1 localhost\\n127.0.1.1 near\\n{PUBLIC} far\\n' >"$folder/hosts"
mount --bind "$folder/hosts" /etc/hosts
"""
EVERYWHERE = 'listen : { host = "0.0.0.0"; port = 0; };'
OFF, NONE = 'cluster : { tls = "off"; };', 'access = "none";'
HTTPS = 'tls : { host = "0.0.0.0"; port = 0; certificate = "PEM"; key = "KEY"; };'
# Each row has a program, its host in the map, its settings and variables, and what it lacks.
CASES: list[tuple[str, str, str, dict[str, str], str]] = [
    ("node", "127.0.0.1", "", {}, ""),
    ("node", "near", 'admin : { host = "0.0.0.0"; port = 7001; };', {}, ""),
    ("node", PUBLIC, "", {}, OFF),
    ("node", "far", f"# {OFF}\n/* {OFF}\n */ // {OFF}", {}, OFF),
    ("node", "far", 'cluster =\n{\n  tls: "off" # "local"\n}', {}, ""),
    ("node", PUBLIC, "", {"CLUSTER_TLS": "off"}, ""),
    ("node", PUBLIC, OFF, {"CLUSTER_TLS": "local"}, OFF),
    ("node", PUBLIC, 'listen : { host = "127.0.0.2"; };', {}, ""),
    ("node", "127.0.0.1", "", {"LISTEN_HOST": "::"}, OFF),
    ("proxy", PUBLIC, "", {}, ""),
    ("proxy", PUBLIC, 'name = "one";', {}, OFF),
    ("proxy", PUBLIC, f'name = "one"; {NONE}', {}, OFF),
    ("proxy", PUBLIC, f'name = "one"; {OFF}', {}, ""),
    ("proxy", "near", 'name = "one";', {}, ""),
    ("proxy", "near", 'name = "one";', {"PEERS_HOST": "0.0.0.0"}, OFF),
    ("proxy", "near", EVERYWHERE + OFF, {}, NONE),
    ("proxy", "near", EVERYWHERE + NONE, {}, ""),
    ("proxy", "near", EVERYWHERE, {"ACCESS": "none"}, ""),
    ("proxy", "near", EVERYWHERE, {"ACCESS": "direct"}, ""),
    ("proxy", "near", HTTPS, {}, NONE),
    ("proxy", "near", HTTPS.replace("}", 'client_ca = "PEM"; }'), {}, ""),
    ("proxy", "near", EVERYWHERE + HTTPS.replace("}", 'client_ca = "PEM"; }'), {}, NONE),
    ("proxy", "near", EVERYWHERE.replace("}", "plain = false; }") +
     HTTPS.replace("0.0.0.0", "localhost"), {}, ""),
]


def lay_out(root: pathlib.Path) -> pathlib.Path:
    """Makes a machine with both packages, whose systemctl says nothing. Returns its settings."""
    for folder in "etc/quorate/joined", "usr/bin":
        (root / folder).mkdir(parents=True)
    for name in *releases.PROGRAMS, "systemctl":
        (root / "usr/bin" / name).write_text("#!/bin/sh\n")
        (root / "usr/bin" / name).chmod(0o755)
    return root / "etc/quorate"


def run(*words: Any, **variables: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run(words, env={**os.environ, **variables}, capture_output=True, text=True,
                          timeout=60 * PATIENCE, check=False)


def preinst(etc: pathlib.Path) -> subprocess.CompletedProcess[str]:
    root = etc.parent.parent
    return run("sh", ROOT / "deploy/debian/service.preinst", "upgrade", LAST_OPEN,
               DPKG_ROOT=str(root), PATH=f"{root}/usr/bin:{os.environ['PATH']}")


@in_own_network(NETWORK)
class Decisions(unittest.TestCase):
    def setUp(self) -> None:
        self.cluster = Cluster(nodes=1)
        self.addCleanup(self.cluster._end)
        self.etc = lay_out(self.cluster.folder)

    def write_settings(self, role: str, host: str, text: str) -> pathlib.Path:
        """The other program's entry in the map has the same name, and is always public."""
        node, hosts = self.cluster.nodes[0], {"node": PUBLIC, "proxy": PUBLIC, role: host}
        self.cluster.write_map(
            nodes=[{"name": "one", "replica": node.replica, "host": hosts["node"], "port": 7101}],
            proxies=[{"host": hosts["proxy"], "port": 7201, "name": "one"}])
        for old in self.etc.rglob("*.*"):
            old.unlink()
        place = f'data = "{node.data}";' if role == "node" else f'state = "{self.etc}";'
        path = self.etc / f"{role}.conf"
        path.write_text(f'map = "{self.cluster.folder}/map.json"; {place}\n{text}\n')
        return path

    def test_a_start_a_check_and_the_packages_refuse_the_same(self) -> None:
        files = Certificates()
        self.addCleanup(files.remove)
        for role, host, text, short, lack in CASES:
            with self.subTest(role=role, host=host, text=text, variables=short):
                path = self.write_settings(role, host, text.replace(
                    "PEM", str(files.proxy_pem)).replace("KEY", str(files.proxy_key)))
                variables = {f"QUORATE_{role.upper()}_{name}": short[name] for name in short}
                (self.etc / f"joined/{role}.env").write_text(
                    "".join(f'{name}="{value}"\n' for name, value in variables.items()))
                package = preinst(self.etc)
                self.assertEqual((package.returncode, [one for one in (OFF, NONE) if one in
                                                       package.stderr]),
                                 (1, [lack]) if lack else (0, []), package.stderr)
                for option in ["--check", ""] if lack else ["--check"]:
                    ran = run(BIN / f"quorate-{role}", "--config", path, *option.split(),
                              **variables)
                    self.assertEqual(ran.returncode, int(bool(lack)), ran.stderr)
                    self.assertIn({OFF: 'or to "off"', NONE: 'or to "none"', "": ""}[lack],
                                  ran.stderr)
        # An earlier release could not open a store that this one had opened.
        self.assertEqual(os.listdir(self.cluster.nodes[0].data), ["IDENTITY"])

    def test_the_packages_know_further_nodes_and_what_a_unit_overrides(self) -> None:
        path = self.write_settings("node", PUBLIC, "").rename(self.etc / "node-5.conf")
        self.assertIn(f"{path}: ", preinst(self.etc).stderr)
        (other := self.cluster.folder / "other.conf").write_text(path.read_text() + OFF)
        (file := self.cluster.folder / "variables").write_text("QUORATE_NODE_CLUSTER_TLS='only'")
        for name, value in (("Environment", "A=b QUORATE_NODE_CLUSTER_TLS=off"),
                            ("EnvironmentFiles", f"{file} (ignore_errors=no)"),
                            ("ExecStart", f"{{ argv[]=quorate-node --config {other} ; }}")):
            (self.cluster.folder / "usr/bin/systemctl").write_text(
                f'#!/bin/sh\n[ "$4 $5" != "{name} quorate-node@5.service" ] || echo "{value}"\n')
            self.assertEqual(preinst(self.etc).returncode, 0, name)


@in_own_network(NETWORK, before=lambda: releases.build(LAST_OPEN))
class Upgrades(InForeground):
    programs = BIN

    def command(self, number: int, line: str) -> list[str]:
        """The programs come with the command of their own release."""
        sources = ROOT if self.programs == BIN else self.programs / "sources"
        return ["env", "-C", str(self.folder), f"QUORATE_BIN={self.programs}",
                f"QUORATE_DATA={number}", sys.executable, str(sources / "deploy/quorate"),
                *line.split()]

    def test_an_open_cluster_that_follows_the_step(self) -> None:
        cluster = Cluster(proxies=2, programs=releases.build(LAST_OPEN),
                          proxy_settings="loops = 1; stop_delay = 0;")
        cluster.write_map(
            partitions=16,
            nodes=[{"name": node.name, "replica": node.replica, "host": PUBLIC, "port": node.port}
                   for node in cluster.nodes],
            proxies=[{"name": proxy.name, "host": PUBLIC, "port": cluster.ports.take()}
                     for proxy in cluster.proxies])
        etc = lay_out(self.folder)
        for proxy in cluster.proxies:
            proxy.config.write_text(proxy.config.read_text().replace("127.0.0.1", "0.0.0.0") +
                                    f'name = "{proxy.name}";\n')
        self.enterContext(cluster)
        for number, process in enumerate(cluster.processes()):
            role = process.program.removeprefix("quorate-")
            (etc / f"{role}.conf").unlink(missing_ok=True)
            (etc / f"{role}.conf").symlink_to(process.config)
            self.assertEqual(preinst(etc).returncode, 1)
            step = re.sub(r"(/etc/\S+ )+", f"{process.config} ", block("upgrade", "grep -L"))
            run("sh", "-c", step * 2)  # It can be repeated.
            process.config.write_text(process.config.read_text() + NONE * (role == "proxy"))
            self.assertEqual(preinst(etc).stderr, "")
            self.assertEqual(run(process.programs / process.program, "--config", process.config,
                                 "--check").returncode, 0)
            process.terminate()
            other = int(process is cluster.proxies[0])
            cluster.quorate("put", f"default/{number}", "kept", proxy=other)
            process.programs = BIN
            process.start()
            cluster.wait_for_links()
        for number, _ in enumerate(cluster.processes()):
            self.assertEqual(cluster.client().get(str(number), "level=all").body, b"kept")

    def test_a_cluster_that_join_made(self) -> None:
        def start(number: int) -> subprocess.Popen:
            host = f"192.0.2.{number}"
            run("ip", "address", "add", f"{host}/32", "dev", "lo")
            return self.start(number, f"run a.secret --address {host}", QUORATE_PROXY_TLS_HOST=host,
                              QUORATE_PROXY_LISTEN_HOST=f"127.0.0.{number}",
                              QUORATE_PROXY_STOP_DELAY="0", QUORATE_PROXY_LOOPS="1")

        def as_shop(number: int) -> str:
            return f"-H @shop.header --url http://127.0.0.{number}:7000"

        self.programs = releases.build(LAST_OPEN)
        self.quorate("new a.secret 192.0.2.1 192.0.2.2 192.0.2.3")
        machines = {number: start(number) for number in (1, 2, 3)}
        for number in machines:
            self.await_words(number, ": joined")
        self.quorate("token add shop --write default --token-file shop.header")
        self.programs, etc = BIN, lay_out(self.folder)
        for number, machine in machines.items():
            for role in "node", "proxy":
                (etc / f"{role}.conf").write_text(f'data = "{self.folder}/{number}/data";')
                (etc / f"joined/{role}.env").write_text(
                    (self.folder / f"{number}/joined/{role}.env").read_text())
            self.assertEqual(preinst(etc).returncode, 0)
            machine.terminate()
            machine.wait()
            self.quorate(f"put default/{number} kept {as_shop(number % 3 + 1)}")
            start(number)
            for proxy in machines:  # The next write needs this node, through another proxy.
                wait_until(lambda: run(*self.command(
                    proxy, f"get default/{number} --level all {as_shop(proxy)}")).stdout == "kept",
                    60, "every proxy reaches the upgraded machine")
        self.assertNotIn("Not listed", self.quorate("status --wait 100"))


if __name__ == "__main__":
    unittest.main()
