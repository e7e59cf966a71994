#!/usr/bin/env python3
# labels: integration clock
"""The packaged services of a node and a proxy, on one machine with systemd."""
import re
import unittest

from cluster import wait_until
from hosts.sites import Site

GIB = 2 ** 30
FILES = {"node": "/etc/quorate/node.conf", "proxy": "/etc/quorate/proxy.conf"}
PORTS = (7101, 7443)


class Services(Site):
    count = 1

    def setUp(self) -> None:
        super().setUp()
        self.lay_packages(self.first_release)
        self.type(0, "apt install ./quorate-*.deb; quorate new cluster.secret 10.0.0.1")

    def have_new_certificates(self) -> list[bool]:
        return [self.machines[0].run(f"openssl s_client -connect 10.0.0.1:{port} | "
                                     f"openssl x509 -checkend {360 * 86400}")[0] == 0
                for port in PORTS]

    def test_a_mistake_fails_a_reload_but_no_renewal(self) -> None:
        self.type(0, "quorate join cluster.secret")
        show = "systemctl show -p MainPID -p NRestarts quorate-node quorate-proxy"
        before = self.type(0, show)
        for role, file in FILES.items():
            self.type(0, f"systemctl reload quorate-{role}; echo 'nonsense = 1;' >>{file}")
            self.type(0, f"systemctl reload quorate-{role}", fails=True)
            look = f"journalctl -u quorate-{role} | grep -v event= | grep '{file}:.*nonsense'"
            wait_until(lambda: self.machines[0].run(look)[0] == 0, 10, "the check names it")

        self.assertEqual(self.have_new_certificates(), [True, True])
        said = self.type(0, "LD_PRELOAD=$(echo /usr/lib/*/faketime/libfaketime.so.1) "
                            "DONT_FAKE_MONOTONIC=1 FAKETIME=-300d quorate renew")
        for role in FILES:
            self.assertIn(f"journalctl -u quorate-{role}", said)
        wait_until(lambda: not any(self.have_new_certificates()), 10, "both show the old ones")
        self.type(0, "systemctl start quorate-renew")
        wait_until(lambda: all(self.have_new_certificates()), 10, "both show new ones")

        for role, file in FILES.items():
            self.type(0, f"sed -i /nonsense/d {file}; systemctl reload quorate-{role}")
        self.assertEqual(self.type(0, show), before)

    def test_a_node_sees_the_memory_of_an_lxc_container(self) -> None:
        """LXC mounts a file of its own on /proc/meminfo."""
        self.type(0, f"echo 'MemTotal: {GIB // 1024} kB' >/run/meminfo\n"
                     "mount --bind /run/meminfo /proc/meminfo; quorate join cluster.secret")
        logged = wait_until(lambda: re.findall(r" memory_bytes=(\d+)", self.type(
            0, "journalctl -u quorate-node")), 10, "the node logs its sizes")
        self.assertEqual(int(logged[0]), GIB)
        self.type(0, "systemd-analyze security --threshold=20 quorate-node")


if __name__ == "__main__":
    unittest.main()
