#!/usr/bin/env python3
# labels: integration night clock
"""Life with the cluster of install.md: an interrupted and a simultaneous start, real Prometheus, a
firewall, and a lost machine."""
import contextlib
import json
import re
import shlex
import time
import unittest
from typing import Any

import yaml

from cluster import ROOT, wait_until
from hosts import other_systems
from hosts.sites import COMPUTER, WithSsh
from manual.pages import block, under
from own_network import in_own_network

POLL_SECONDS = 2
METRIC = re.compile(r"\b(?:quo|quorate|process)_\w+")
# These come from etcd's use, or from files that node_exporter reads.
ELSEWHERE = {"quo_cluster_state_unavailable_seconds", "quorate_backup_whole_timestamp_seconds",
             "quorate_mirror_whole_timestamp_seconds"}
FIREWALL = """nft 'add table inet wall
add chain inet wall in { type filter hook input priority 0; }
add rule inet wall in iif eth0 tcp dport { 7101, 7201, 7443 } drop'"""
# This closes a prefix as a restore does: quo_namespace_closed exists only while one is closed.
CLOSE = """curl --fail-with-body --cacert cluster-authority.pem \\
    --oauth2-bearer "$(ssh root@10.0.0.1 quorate token add closer --operate)" \\
    --json '{"command":"restore","after":0,"ranges":[{"namespace":"default","prefix":"ff"}]}' \\
    https://10.0.0.1:7443/v1/cluster/closings/00000000000000ff:close"""


@in_own_network(before=lambda: other_systems.require("prometheus", "nft"))
class Life(WithSsh):
    def test_from_the_start_to_a_replacement(self) -> None:
        self.install()
        new, *_, add_token = under("The five commands").splitlines()
        self.type(COMPUTER, new)
        # As after Ctrl-C on ssh, join loses its reader and gets no signal.
        self.assertIn("waiting", self.join(0, "--wait", "cluster.secret | head -n 1"))
        self.type(0, "quorate renew")
        said: list[str] = []
        self.machines.at_once(range(3), lambda number: said.append(self.join(number)))
        self.assertIn(": joined", "".join(said))
        self.assertIn("node-2:7443", self.type(0, "quorate status --wait 100"))
        self.type(0, "quorate namespace set default --bytes-max 1GB")
        self.type(COMPUTER, f"{add_token}\n{under('The first write')}")

        self.start_prometheus()
        self.await_down()
        self.type(COMPUTER, CLOSE)
        self.type(2, "systemctl stop quorate-node")
        self.await_down("10.0.0.3:7443/node")
        self.type(0, "quorate put default/hinted value --level eventual")
        self.assert_all_metrics_exist()
        self.type(0, "quorate namespace open default")

        self.machines[2].switch_off()
        options = re.findall("run quorate join ([^<]+) <", self.type(0, "quorate status", True))[0]
        self.type(3, FIREWALL)
        self.assertRegex(self.join(3, options, fails=True), "(?s)cannot reach this .* port 7101")
        self.assertNotIn("node-4 ", self.machines[0].run("quorate status")[1])
        self.type(3, "nft delete table inet wall")
        self.assertIn("node-4: joined", self.join(3, options))
        self.type(0, "quorate status --wait 100")
        check_ports = block("joining", "is closed")
        self.assertEqual(self.type(0, check_ports), "")
        self.type(3, FIREWALL)
        self.assertEqual(self.type(0, check_ports), "7201 is closed\n7443 is closed\n")
        self.assert_an_upgrade_respects_the_schedule()

    def assert_an_upgrade_respects_the_schedule(self) -> None:
        """Release 0.5.0 wrote no file for the job."""
        job, timer = "/etc/quorate/joined/backup-job.env", "quorate-backup.timer"
        for schedule, state, reports in (("daily", "start", False), ("hourly", "stop", False),
                                         ("hourly", "start", True)):
            self.machines[0].write(f"etc/systemd/system/{timer}.d/own.conf",
                                   f"[Timer]\nOnCalendar=\nOnCalendar={schedule}\n")
            said = self.type(0, f"systemctl daemon-reload; systemctl {state} {timer}; rm {job}\n"
                                f"systemctl start quorate-renew; cat {job}")
            self.assertEqual("MAX_AGE" in said, reports, (schedule, state))

    def start_prometheus(self) -> None:
        self.type(COMPUTER, block("monitoring", "token add"))
        self.machines[COMPUTER].write("root/prometheus.yml", block("monitoring", "job", "yaml"))
        self.type(COMPUTER, "systemd-run --same-dir prometheus --config.file prometheus.yml "
                            "--storage.tsdb.path samples --web.listen-address 127.0.0.1:9090")
        wait_until(lambda: self.machines[COMPUTER].run("curl -f 127.0.0.1:9090/-/ready")[0] == 0,
                   60, "Prometheus is ready")

    def ask(self, path: str, query: str = "") -> Any:
        return json.loads(self.type(
            COMPUTER, f"curl --fail-with-body -G 127.0.0.1:9090/api/v1/{path} "
                      f"--data-urlencode query={shlex.quote(query)}"))["data"]

    def await_down(self, *instances: str) -> None:
        wanted = {f"10.0.0.{number}:7443/{process}": "1" for number in (1, 2, 3)
                  for process in ("proxy", "node")} | dict.fromkeys(instances, "0")

        def is_so() -> bool:
            time.sleep(POLL_SECONDS)
            return wanted == {one["metric"]["instance"]: one["value"][1]
                              for one in self.ask("query", "up")["result"]}
        wait_until(is_so, 90, f"all is up but {instances}")

    def assert_all_metrics_exist(self) -> None:
        group, = yaml.safe_load((ROOT / "deploy/alerts.yaml").read_text())["groups"]
        rules = self.ask("rules")["groups"][0]["rules"]
        self.assertEqual(len(rules), len(group["rules"]))
        panels = json.loads((ROOT / "deploy/dashboard.json").read_text())["panels"]
        queries = [rule["query"] for rule in rules] + [
            target["expr"].replace("$job", ".+").replace("$__rate_interval", "5m")
            for panel in panels for target in panel.get("targets", [])]
        for query in queries:
            self.ask("query", query)
        missing = set(METRIC.findall(" ".join(queries))) - ELSEWHERE
        self.assertGreater(len(missing), 30)

        def has_all() -> bool:
            time.sleep(POLL_SECONDS)
            missing.difference_update(self.ask("label/__name__/values"))
            return not missing
        with contextlib.suppress(AssertionError):  # The next line names them.
            wait_until(has_all, 45, "the next scrape")
        self.assertEqual(missing, set())


if __name__ == "__main__":
    unittest.main()
