#!/usr/bin/env python3
# labels: integration clock long
"""install.md and joining.md are typed as they stand, on machines with systemd. The fifth machine
is the operator's computer, and the client's."""
import contextlib
import re
import shutil
import unittest
from typing import Iterator

from cluster import wait_until
from hosts import sites
from hosts.sites import COMPUTER, WithSsh
from manual.pages import block, inline, under

INSTALL = "apt install ./quorate-*.deb"
# Each write is tried once at each machine, on a new connection.
WRITER = """touch written failed
while [ ! -e stop ]; do
    key=$((key + 1)) list=failed
    for machine in 1 2 3 4; do
        curl -fs -m 20 --connect-timeout 3 --cacert trusted.pem -H @shop.header -X PUT -d $key \\
            https://10.0.0.$(((key + machine) % 4 + 1)):7443/v1/kv/default/w$key?timeout=15s &&
            list=written && break
    done
    echo w$key >>$list
    sleep 0.5
done
"""


class Page(WithSsh):
    def test_from_the_first_command_to_a_rotation(self) -> None:
        self.install()
        for heading, count in (("The five commands", 5), ("Add or replace a machine", 1),
                               ("Revoke a token", 1)):
            commands = under(heading).replace("(umask 077;", "(")
            self.assertEqual(len(re.findall(r"[\n;|&]", commands)), count)
        said = self.type(COMPUTER, under("The five commands"))
        self.assertRegex(said, "node-1: waiting for 10.0.0.2 and 10.0.0.3(?s:.*)node-3: joined")
        self.assertNotIn("there is no namespace", said)
        self.assertEqual(self.type(COMPUTER, "stat -c %a shop.token").strip(), "600")
        self.assertEqual(self.type(COMPUTER, under("The first write")), "blue")
        self.assertEqual(self.status_with("-H 'Authorization:'"), "401")
        self.await_well(1)
        self.type(COMPUTER, block("install", "namespace add"))
        self.type(COMPUTER, "sed 's/^/Authorization: Bearer /' tutorial.token | "
                            "curl -f --cacert cluster-authority.pem -H @- -d hello "
                            "https://10.0.0.1:7443/v1/timelines/social/news")
        self.assertEqual(self.join(2), "node-3: unchanged\n")
        self.type(COMPUTER, "quorate new other.secret 10.0.0.1 10.0.0.2 10.0.0.4")
        self.assert_refused(2, "file of another cluster", file="other.secret")
        self.assert_refused(3, "does not fit this file", file="other.secret")
        self.assert_refused(3, "has no node node-9", "--replace node-9")
        with self.writing():
            self.assertRegex(self.join(2, "--nodes 2"), "(?s)is a zone.*node-3_n2 added.*: joined")
            self.machines[0].switch_off()
            self.assertIn("node-4: joined", self.type(COMPUTER, under("Add or replace a machine")))
            self.assertNotIn("node-1", self.await_well(3))
            self.lay_packages(self.next_release)
            further_pid = "systemctl show --property MainPID quorate-node@n2"
            before = self.type(2, further_pid)
            for number in 1, 2, 3:
                self.type(number, under("One machine at a time"))
            self.assertNotEqual(self.type(2, further_pid), before)
            self.renew()
            self.rotate()
        for number in 1, 3:
            self.type(number, "systemctl is-active quorate-backup.timer; systemctl start "
                              "quorate-backup; quorate verify /var/lib/quorate-backup/chains")
        self.assertEqual(self.status_with("-H @shop.header"), "200")
        self.type(COMPUTER, under("Revoke a token"))
        self.assertEqual(self.status_with("-H @shop.header"), "401")
        self.look_for_secrets()

    def status_with(self, option: str) -> str:
        return self.type(COMPUTER, f"curl --cacert cluster-authority.pem {option} -o /dev/null "
                                   "-w '%{http_code}' https://10.0.0.3:7443/v1/kv/default/colour")

    def hand_out_authority(self) -> None:
        self.type(COMPUTER, "cp cluster-authority.pem next.pem; mv next.pem trusted.pem")

    @contextlib.contextmanager
    def writing(self) -> Iterator[None]:
        self.hand_out_authority()
        self.machines[COMPUTER].write("root/writer", WRITER)
        self.type(COMPUTER, "systemd-run --same-dir --unit writer bash writer")
        yield
        self.type(COMPUTER, "touch stop; while systemctl is-active writer; do sleep 1; done")
        written = set(self.type(COMPUTER, "cat written").split())
        print(f"{len(written)} writes were acknowledged")
        self.assertGreater(len(written), 10)
        self.assertLessEqual(written, set(re.findall(r"w\d+", self.type(3, "quorate ls default"))))
        self.assertEqual(self.type(COMPUTER, "cat failed"), "")

    def renew(self) -> None:
        """One machine is given certificates of 300 days ago, and one is off until they expire."""
        def age(number: int, days: int) -> None:
            self.type(number, "LD_PRELOAD=$(echo /usr/lib/*/faketime/libfaketime.so.1) "
                              f"DONT_FAKE_MONOTONIC=1 FAKETIME=-{days}d quorate renew")

        def lasting(number: int) -> list[bool]:
            return [self.machines[COMPUTER].run(
                f"openssl s_client -connect 10.0.0.{number + 1}:{port} | "
                f"openssl x509 -checkend {360 * 86400}")[0] == 0 for port in (7101, 7201, 7443)]

        self.assertEqual(self.type(1, "quorate renew"), "node-2: unchanged\n")
        age(1, 300)
        wait_until(lambda: not any(lasting(1)), 10, "it shows the old certificates")
        self.type(1, "systemctl is-active quorate-renew.timer; systemctl start quorate-renew")
        wait_until(lambda: all(lasting(1)), 10, "it shows new certificates")
        age(2, 400)
        self.reboot(2)
        wait_until(lambda: all(lasting(2)), 30, "the boot has renewed them")
        self.await_well(1)

    def rotate(self) -> None:
        rotate, join = block("joining", "quorate rotate").splitlines()
        self.type(COMPUTER, "cp /machines/10.0.0.2/etc/quorate/joined/machine.header old.header")
        for step in 1, 2, 3:
            self.assertEqual(self.status_with("-H @old.header"), "200")
            self.type(COMPUTER, f"cp cluster.secret before-{step}.secret")
            self.assertIn(f"step {step} of 3", self.type(COMPUTER, rotate))
            if step == 1:
                self.assertIn("node-4 has not joined", self.type(COMPUTER, rotate, fails=True))
            self.type(COMPUTER, join)
            self.hand_out_authority()
        self.await_well(1)
        self.assertEqual(self.status_with("-H @old.header"), "401")
        for step in 1, 2, 3:
            for number in 1, COMPUTER:
                self.assert_refused(number, "rotated out", file=f"before-{step}.secret")
        metrics = ("curl -f --cacert /etc/quorate/joined/links-authority.pem "
                   "https://localhost:7001/metrics --cert {}/etc/quorate/joined/metrics.pem")
        self.type(1, metrics.format(""))
        self.type(1, metrics.format("/machines/10.0.0.1"), fails=True)

    def look_for_secrets(self) -> None:
        files = self.type(1, "cat /etc/quorate/joined/{*.header,proxy.env,cluster.secret}")
        shown = self.type(1, "journalctl --no-pager; systemctl show 'quorate-*'; "
                             "runuser -u nobody -- grep -rs '' /etc/quorate || :")
        for secret in ["PRIVATE KEY", *re.findall(r"[\w+/]{64,}", files)]:
            self.assertNotIn(secret, shown)
        self.type(1, "runuser -u quorate cat /etc/quorate/joined/cluster.secret", fails=True)


class Mishaps(WithSsh):
    def reinstall(self, number: int, data: str = "/var/lib/quorate/*") -> None:
        self.type(number, f"systemctl stop quorate-{{node,proxy}}; rm -r {data} "
                          "/etc/quorate/{joined,map.json,access.conf} /var/lib/quorate-proxy")

    def test_zones_interruptions_and_lost_machines(self) -> None:
        self.install()
        self.type(COMPUTER, "quorate new cluster.secret 10.0.0.1 10.0.0.2 10.0.0.3")
        self.assert_refused(3, "no machine of the cluster accepts")
        self.join(2, "--zone c")
        self.reboot(2)
        self.join(1)
        self.assertIn("waiting for 10.0.0.", self.join(0, "--zone a"))
        self.assertIn("node-2: joined", self.join(1, "--zone b --wait"))
        self.await_well(0)
        self.type(0, "quorate put --level all default/colour blue")

        self.assert_refused(3, "give this machine's --zone")
        shutil.copy(self.path(COMPUTER, "root/cluster.secret"), self.path(3, "root"))
        self.type(3, "for time in $(seq 0.4 0.4 4); do "
                     "timeout -s KILL $time quorate join cluster.secret --zone a --nodes 2 || :\n"
                     "done")
        self.join(3, "--zone a --nodes 2")
        self.assertRegex(self.await_well(3), "node-4_n2 .* zone a ")
        self.assertRegex(self.type(0, "quorate remove --yes --machine node-4"),
                         "(?s)node-4 and node-4_n2 removed.*node-4 removed. A proxy")
        self.assert_refused(3, "was removed from the cluster")
        self.join(COMPUTER, "--proxy-only --via 10.0.0.2")
        self.type(COMPUTER, "systemctl is-enabled quorate-node", fails=True)

        self.reinstall(1, data="")
        self.assertNotIn("takes the place", self.join(1))
        self.reinstall(0)
        self.assertIn("takes the place of node-1", self.join(0))
        self.await_well(0)
        self.assertEqual(self.type(COMPUTER, "quorate get --level all default/colour"), "blue")

        for number in 0, 1:
            self.reinstall(number)
        self.machines.at_once([0, 1], lambda number: self.assertIn(
            "too-few-replicas", self.join(number, fails=True)))
        self.type(2, "quorate recover --yes --accept-loss one=10.0.0.1:7101 two=10.0.0.2:7101")
        self.machines.at_once([0, 1], self.join)
        self.assertEqual(self.type(0, "quorate get default/colour"), "blue")


class FromArchive(sites.FromArchive, WithSsh):
    def test_the_five_commands_and_a_proxy_that_lags_in_a_rotation(self) -> None:
        self.machines.at_once(range(self.count),
                              lambda number: self.type(number, block("packages", "useradd")))
        self.type(COMPUTER, under("The five commands"))
        self.assertEqual(self.type(COMPUTER, under("The first write")), "blue")
        self.type(0, inline("joining", "(set -a"))
        self.join(3, "--proxy-only")
        rotate = "quorate rotate cluster.secret"
        self.type(COMPUTER, rotate)
        self.machines.at_once([0, 1, 2], self.join)
        self.assertRegex(self.type(COMPUTER, rotate, fails=True), "node-4.* different access files")
        self.join(3)
        self.assertIn("step 2 of 3", self.type(COMPUTER, rotate))


class Adopting(WithSsh):
    count = 4

    def test_a_cluster_that_was_set_up_by_hand(self) -> None:
        next(heading for heading, _ in self.follow_page() if heading.startswith("5."))
        new, join = block("joining", "--adopt").splitlines()
        self.type(0, f"{new}; quorate new other.secret 10.0.0.1")
        self.assertIn("another authority", self.type(0, "quorate join other.secret", fails=True))
        self.assertIn("would lock its clients out", self.type(0, join, fails=True))
        self.type(2, "systemctl stop quorate-proxy; sed -i '/^name/d' /etc/quorate/proxy.conf")
        self.type(0, "quorate remove --yes --proxy node-3")
        self.type(0, "test ! -e /etc/quorate/joined\n" + block("access", 'name = "admin"'))
        for number in 1, 2, 3:
            self.type(number, f"{INSTALL}; cp /machines/10.0.0.1/etc/quorate/access.conf "
                              "/etc/quorate")
        for number in 0, 1, 2:
            self.type(number, block("access", "chgrp"))
        self.type(0, block("tls", "--https"))
        self.type(0, join)
        self.type(0, "ssh root@10.0.0.4 quorate join <cluster.secret")
        self.assertRegex(self.await_well(0), r"(?ms)^node-4 +10.0.0.4:7101.*^proxies:.*^node-3 ")
        for trust in ("https/authority.pem https://localhost",
                      "cluster-authority.pem https://10.0.0.4"):
            self.assertEqual(self.type(0, f"curl -H @/etc/quorate/admin.header --cacert {trust}"
                                          ":7443/v1/kv/default/colour"), "blue")
        self.assertIn("step 1 of 3", self.type(
            0, "quorate rotate cluster.secret --via localhost --cacert https/authority.pem"))


if __name__ == "__main__":
    unittest.main()
