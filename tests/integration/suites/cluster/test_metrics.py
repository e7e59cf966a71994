#!/usr/bin/env python3
# labels: integration
"""What /metrics says: in Prometheus' own eyes, and to people."""
import json
import os
import re
import shutil
import subprocess
import tempfile
import unittest

from client import Answer
from cluster import ROOT, TIMEOUT_MS, Cluster, ClusterTest, wait_until
from exposition import parse_metrics

# Names that dashboards may use, though promtool finds fault with them.
KEPT = re.compile(r"^(# \w+ )?quo_counter_additions_total\b.*\n", re.M)


# Metrics begin so, and names of functions and structs too.
METRIC = re.compile(r"\b(?:quo|quorate_node)_[a-z0-9_]+")
ALERTS = ROOT / "deploy" / "alerts.yaml"
DASHBOARD = ROOT / "deploy" / "dashboard.json"
MANUAL = ROOT / "deploy/docs/reference/metrics.md"
SECTIONS = {"Proxies": "quo_", "Storage nodes": "quorate_node_", "Both programs": "process_"}


def read_sources():
    return "".join(path.read_text(encoding="utf-8") for folder in ("proxy", "storage-node")
                   for path in (ROOT / folder).rglob("*.[cd]*"))


class Manual(unittest.TestCase):
    def test_it_also_names_those_that_depend_on_a_setting(self):
        exported = set(re.findall(f'"({METRIC.pattern})"', read_sources()))
        self.assertGreater(len(exported), 200)
        self.assertEqual(exported - set(METRIC.findall(MANUAL.read_text(encoding="utf-8"))), set())


class Alerts(unittest.TestCase):
    def test_they_ask_for_metrics_that_exist(self):
        sources = read_sources()
        named = set(METRIC.findall(ALERTS.read_text(encoding="utf-8")))
        self.assertGreater(len(named), 10)
        self.assertEqual([name for name in named if f'"{name}"' not in sources], [])

    @unittest.skipUnless(shutil.which("promtool"), "promtool is not installed (package prometheus)")
    def test_promtool_finds_no_fault(self):
        run = subprocess.run(["promtool", "check", "rules", ALERTS], capture_output=True, text=True,
                             timeout=60, check=False)
        self.assertEqual(run.returncode, 0, run.stdout + run.stderr)

    @unittest.skipUnless(shutil.which("promtool"), "promtool is not installed (package prometheus)")
    def test_they_fire_when_processes_are_down(self):
        """Those stop after five minutes. Other programs that Prometheus watches concern nobody."""
        metrics = {"proxy": "quo_open", "node": "quorate_node_open", "other": "other_open"}

        def case(down, *firing):
            series = [{"series": f'{metric}{{job="any",instance="{name}"}}',
                       "values": values[name in down]}
                      for name in metrics for metric, values in (
                          ("up", ("1x30", "1x4 0x25")), (metrics[name], ("0x30", "0x4 stale")))]
            return {"interval": "1m", "input_series": series, "promql_expr_test": [{
                "expr": 'count by (alertname, instance) (ALERTS{alertstate="firing"})',
                "eval_time": "20m",
                "exp_samples": [{"labels": f"{{{labels}}}", "value": 1} for labels in firing]}]}
        node, proxy = (f'alertname="QuorateProcessDown",instance="{name}"'
                       for name in ("node", "proxy"))
        self.assert_cases([case(["other"]), case(["node"], node),
                           case(metrics, node, proxy, 'alertname="QuorateAllProxiesDown"')])

    def test_they_never_add_up_two_clusters(self):
        groups = re.findall(r"\bby \((.*?)\)", ALERTS.read_text(encoding="utf-8"))
        self.assertEqual({labels.split(",")[0] for labels in groups}, {"job"})

    @unittest.skipUnless(shutil.which("promtool"), "promtool is not installed (package prometheus)")
    def test_a_busy_and_healthy_cluster_hides_no_other_and_raises_no_alarm(self):
        series = {'up{job="busy"}': "1x30", 'quo_open{job="busy"}': "0x30",
                  'quo_namespace_requests_total{job="busy",result="served"}': "0+600000x30",
                  'quorate_node_changes_reach_seconds{job="busy"}': "1200x30",
                  'quorate_node_changes_trimmed_total{job="busy"}': "1+600000x30",
                  'quo_namespace_requests_total{job="failing",result="failed"}': "0+3000x30",
                  'quo_positions_too_old_total{job="behind"}': "0x9 1x20",
                  **{f'quo_security_info{{job="{job}",instance="{proxy}",access="{file}"}}': "1x30"
                     for job, files in (("busy", "aa"), ("uneven", "ab"))
                     for proxy, file in enumerate(files)},
                  'quo_security_info{job="busy",access="b",access_group="edge"}': "1x30",
                  'quo_reload_failed{job="busy"}': "0x30", 'quo_reload_failed{job="old"}': "1x30",
                  'quo_tokens_trouble{job="old"}': "1x30",
                  'quo_node_slow{job="busy"}': "0x30", 'quo_node_slow{job="sick"}': "1x30",
                  'quo_proxy_slow{job="sick"}': "1x30",
                  'up{job="dark"}': "1x4 0x25", 'quo_open{job="dark"}': "0x4 stale"}
        firing = {"NamespaceFails": "failing", "PositionsTooOld": "behind", "ProcessDown": "dark",
                  "AllProxiesDown": "dark", "ProxiesDiffer": "uneven", "ReloadFailed": "old",
                  "TokensInDoubt": "old", "NodeSlow": "sick", "ProxySlow": "sick"}
        self.assert_cases([{
            "interval": "1m",
            "input_series": [{"series": name, "values": values} for name, values in series.items()],
            "promql_expr_test": [{
                "expr": 'count by (alertname, job) (ALERTS{alertstate="firing"})',
                "eval_time": "25m",
                "exp_samples": [{"labels": f'{{alertname="Quorate{name}",job="{job}"}}', "value": 1}
                                for name, job in firing.items()]}]}])

    @unittest.skipUnless(shutil.which("promtool"), "promtool is not installed (package prometheus)")
    def test_they_tell_namespaces_apart_in_kubernetes(self):
        def labels(name, result):
            return f'{{job="q",namespace="prod",exported_namespace="{name}",result="{result}"}}'
        self.assert_cases([{
            "interval": "1m",
            "input_series": [
                {"series": f"quo_namespace_requests_total{labels(name, result)}", "values": values}
                for name, result, values in (("feed", "served", "0+600000x15"),
                                             ("bank", "failed", "0+3000x15"),
                                             ("shop", "overloaded", "0+3000x15"))],
            "promql_expr_test": [{
                "expr": 'count by (exported_namespace) (ALERTS{exported_namespace!=""})',
                "eval_time": "10m",
                "exp_samples": [{"labels": f'{{exported_namespace="{name}"}}', "value": 1}
                                for name in ("bank", "shop")]}]}])

    @unittest.skipUnless(shutil.which("promtool"), "promtool is not installed (package prometheus)")
    def test_they_fire_when_copies_have_stopped(self):
        gauges = ROOT / "deploy/command/quorate_command/copies/backup/gauges.py"
        source = gauges.read_text(encoding="utf-8")
        names = re.findall(r'"(quorate_\w+)"', source)
        self.assert_cases([{
            "interval": "1m",
            "input_series": [{"series": f'{name}{{job="{job}"}}', "values": values}
                             for job, values in (("running", "0+60x300"), ("stopped", "600x300"),
                                                 ("dead", "600x2 stale"), ("moved", "600x2 stale"),
                                                 ("vanished", "600x2 stale"),
                                                 ("finished", "600x2 stale"))
                             for name in names] + [
                {"series": f'{name}{{job="{job}",instance="other"}}', "values": "0+60x300"}
                for job in ("moved", "dead") for name in names] + [
                {"series": 'up{job="dead"}', "values": "1x2 0x298"},
                {"series": 'up{job="finished"}', "values": "1x300"}],
            "promql_expr_test": [{
                "expr": 'count by (alertname, job) (ALERTS{alertname=~".*(Old|Behind)"})',
                "eval_time": "4h",
                "exp_samples": [{"labels": f'{{alertname="Quorate{name}",job="{job}"}}',
                                 "value": 1} for name in ("BackupOld", "MirrorBehind")
                                for job in ("stopped", "dead", "vanished")]}]}])

    def assert_cases(self, cases):
        with tempfile.NamedTemporaryFile("w", suffix=".yaml") as file:
            json.dump({"rule_files": [str(ALERTS)], "tests": cases}, file)
            file.flush()
            run = subprocess.run(["promtool", "test", "rules", file.name], capture_output=True,
                                 text=True, timeout=60, check=False)
        self.assertEqual(run.returncode, 0, run.stdout + run.stderr)


class Metrics(ClusterTest):
    options = {"namespaces": [{"id": 1, "name": "cache", "kind": "lww", "timeout_ms": TIMEOUT_MS,
                               "bytes_max": 1 << 30}]}

    def pages(self):
        return [process.get("/metrics")[2].decode()
                for process in (self.cluster.nodes[0], self.cluster.proxies[0])]

    @unittest.skipUnless(shutil.which("promtool"), "promtool is not installed (package prometheus)")
    def test_promtool_finds_no_fault(self):
        for page in self.pages():
            run = subprocess.run(["promtool", "check", "metrics"], input=KEPT.sub("", page),
                                 capture_output=True, text=True, timeout=60, check=False)
            self.assertEqual((run.returncode, run.stdout + run.stderr), (0, ""))

    def test_each_explanation_stands_alone(self):
        """People see one of them, not the lines above it."""
        for page in self.pages():
            for line in re.findall(r"^# HELP \w+ (.*)$", page, re.M):
                self.assertNotRegex(line, r"(?i)\b(of|in|for) (those|such|them|that)\b|^those\b")
                self.assertRegex(line, r"^[A-Z/].*\.$")

    def test_the_manual_lists_them_all(self):
        metrics = sorted(set(re.findall(r"^# HELP (\w+) (.*)$", "".join(self.pages()), re.M)))
        listed = "".join(
            f"\n## {heading}\n\n" + "".join(f"- `{name}`: {text}\n" for name, text in metrics
                                            if name.startswith(prefix))
            for heading, prefix in SECTIONS.items())
        opening, mark, _ = MANUAL.read_text(encoding="utf-8").partition(" -->\n")
        if os.environ.get("QUO_REWRITE"):
            MANUAL.write_text(opening + mark + listed, encoding="utf-8")
        self.assertEqual(MANUAL.read_text(encoding="utf-8"), opening + mark + listed,
                         "set QUO_REWRITE=1 to update the page")

    def test_the_dashboard_asks_for_metrics_and_labels_that_exist(self):
        self.cluster.nodes[2].kill()  # Some metrics have samples only while a node is down.
        self.addCleanup(self.cluster.nodes[2].start)

        def read_samples():
            self.client.put(self.prefix, b"x", "level=eventual", namespace="cache")
            pages = "".join(process.get("/metrics")[2].decode()
                            for process in (*self.cluster.nodes[:2], self.cluster.proxies[0]))
            return all(f"\n{name}{{" in pages
                       for name in ("quorate_node_hints", "quo_namespace_bytes")) and pages
        pages = wait_until(read_samples, 20, "hints are kept, and the space is known")
        targets = [target for panel in json.loads(DASHBOARD.read_text(encoding="utf-8"))["panels"]
                   for target in panel.get("targets", [])]
        self.assertGreater(len(targets), 15)
        for target in targets:
            query = target["expr"]
            grouped = re.findall(r"\w+", " ".join(re.findall(r"by \((.*?)\)", query)))
            legend = re.findall(r"{{(\w+)}}", target["legendFormat"])
            self.assertLessEqual(set(legend), set(grouped or legend), query)
            selectors = re.findall(r"(\w+){(.*?)}", query)
            self.assertEqual(len(selectors), len(re.findall(r"\b(?:quo|process_)", query)), query)
            for name, matchers in selectors:
                samples = " ".join(re.findall(rf"(?m)^{name}[{{ ].*", pages))
                self.assertTrue(samples, name)
                self.assertEqual(name.endswith(("_total", "_bucket")), f"rate({name}" in query)
                for label in {name.removeprefix("exported_") for name in grouped + legend} - {
                        "instance"}:
                    self.assertIn(f'{label}="', samples, query)
                for label, value in re.findall(r'(\w+)!?=(".*?")', matchers):
                    self.assertIn(f"{label}={value}", samples, query)

    def test_nodes_are_called_by_their_names(self):
        proxy, (first, _, third) = self.cluster.proxies[0], self.cluster.nodes
        third.kill()

        def find(process, metric, node):
            samples = parse_metrics(process.get("/metrics")[2].decode())
            return [value for labels, value in samples.get(metric, {}).items()
                    if f'node="{node.name}"' in labels and f'="{node.replica}"' in labels]
        wait_until(lambda: find(proxy, "quo_node_connections", third) == [0], 10, "it is missed")
        wait_until(lambda: find(first, "quorate_node_connected", third) == [0], 10, "here, too")
        self.assertEqual(find(proxy, "quo_node_connections", first), [1])
        for number in range(30):
            self.client.put(f"{self.prefix}{number}", b"x", "level=eventual", namespace="cache")
        self.assertLess(abs(find(proxy, "quo_node_clock_offset_seconds", first)[0]), 5)
        wait_until(lambda: sum(sum(find(node, "quorate_node_hints", third))
                               for node in self.cluster.nodes[:2]) > 0, 10, "hints are kept")
        third.start()

    def test_a_proxy_passes_on_those_of_a_node_that_runs(self) -> None:
        assert self.cluster

        def ask(name: str) -> Answer:
            return self.client.request("GET", f"/metrics/nodes/{name}")
        for node in self.cluster.nodes:
            wait_until(lambda: ask(node.name).status == 200, 30, "the proxy is connected")
            direct, passed = (parse_metrics(page.decode())["quorate_node_connected"].keys()
                              for page in (node.get("/metrics")[2], ask(node.name).body))
            self.assertEqual(passed, direct)
        # All three nodes have the proxy's host.
        self.assertEqual([ask(name).status for name in ("node-9", "_local")], [404, 404])
        node.terminate()
        self.assertEqual(ask(node.name).status, 503)
        node.start()
        self.cluster.wait_for_links()

    def test_the_disk_is_told(self):
        samples = parse_metrics(self.cluster.nodes[0].get("/metrics")[2].decode())
        usage = shutil.disk_usage(self.cluster.nodes[0].data)
        self.assertEqual(samples["quorate_node_disk_bytes"][""], usage.total)
        self.assertAlmostEqual(samples["quorate_node_disk_free_bytes"][""], usage.free,
                               delta=usage.total / 10)


class NamedByHand(unittest.TestCase):
    """These nodes have names like those that quorate join gives to a machine's further nodes."""

    def start(self, *names: str) -> Cluster:
        cluster = Cluster(nodes=len(names), proxy_settings='loops = 1; name = "proxy-1";')
        for node, name in zip(cluster.nodes, names):
            node.name = name
        cluster.write_map(
            proxies=[{"name": "proxy-1", "host": "127.0.0.1", "port": cluster.ports.take()}])
        return self.enterContext(cluster)

    def test_the_only_node_of_a_host_is_its_local_one(self) -> None:
        client = self.start("db_n2").client()
        self.assertEqual(client.request("GET", "/metrics/nodes/_local").status, 200)

    def test_three_copies_are_not_reported_as_one(self) -> None:
        cluster = self.start("db_n1", "db_n2", "db_n3")
        self.assertIn("3 nodes are up", cluster.quorate("status", "--wait", "60"))


if __name__ == "__main__":
    unittest.main()
