#!/usr/bin/env python3
# labels: integration full plain
"""What deploy/container says is true of the programs: settings, ports, commands, and how a node of
the example for Kubernetes finds out who it is. No container is made."""
import json
import os
import pathlib
import re
import shlex
import subprocess
import tempfile
import unittest
from typing import Any

import yaml  # type: ignore[import]

from cluster import BIN, PATIENCE, ROOT

FOLDER = ROOT / "deploy" / "container"
SCRIPTS = {"quorate-remake-identity": ROOT / "deploy" / "remake-identity"}


def variables_of(program: str) -> set[str]:
    page = subprocess.run([BIN / program, "--example"], capture_output=True, text=True, check=True)
    return set(re.findall(r"QUORATE_\w+", page.stdout))


def objects() -> dict[tuple[str, str], Any]:
    documents = yaml.safe_load_all((FOLDER / "kubernetes.yaml").read_text(encoding="utf-8"))
    return {(one["kind"], one["metadata"]["name"]): one for one in documents}


def health_check(stage: str) -> tuple[list[str], str]:
    """The command by which the image finds out whether its program lives, and the port in it."""
    text = (FOLDER / "Containerfile").read_text(encoding="utf-8")
    part = text.partition(f"AS {stage}\n")[2].partition("\nFROM")[0]
    command = re.search(r"(?m)^HEALTHCHECK .*CMD (\[.*\])$", part)
    assert command is not None
    port = re.search(r":(\d+)/", command[1])
    assert port is not None
    return json.loads(command[1]), port[1]


def probes(name: str) -> list[tuple[str, str]]:
    """(path, scheme) of those by which Kubernetes asks a program."""
    found = []
    for (kind, own_name), one in objects().items():
        if kind in ("StatefulSet", "Deployment") and own_name == name:
            container = one["spec"]["template"]["spec"]["containers"][0]
            found = [probe["httpGet"] for key, probe in container.items() if key.endswith("Probe")]
    assert len(found) > 1
    return [(probe["path"], probe.get("scheme", "HTTP")) for probe in found]


class Containerfile(unittest.TestCase):
    def test_variables_are_settings(self) -> None:
        text = (FOLDER / "Containerfile").read_text(encoding="utf-8")
        named = set(re.findall(r"(?m)^ENV (\w+)=", text))
        self.assertEqual(len(named), 2)
        self.assertLessEqual(named, variables_of("quorate-node") | variables_of("quorate-proxy"))

    def test_ports_are_those_of_the_installed_settings(self) -> None:
        text = (FOLDER / "Containerfile").read_text(encoding="utf-8")
        for stage, settings in (("node", "node.conf"), ("proxy", "proxy.conf")):
            part = text.partition(f"AS {stage}\n")[2].partition("\nFROM")[0]
            conf = (ROOT / "deploy" / "settings" / settings).read_text(encoding="utf-8")
            port = re.search(r"port = (\d+)", conf)
            assert port is not None
            self.assertRegex(part, rf"EXPOSE .*\b{port[1]}\b")
            self.assertIn(f"127.0.0.1:{port[1]}/livez", part)


class Kubernetes(unittest.TestCase):
    def setUp(self) -> None:
        self.objects = objects()
        self.node = self.objects["StatefulSet", "quorate-node"]["spec"]["template"]["spec"]
        self.map = json.loads(self.objects["ConfigMap", "quorate-map"]["data"]["map.json"])

    def test_parts_fit_each_other(self) -> None:
        for kind, name in (("StatefulSet", "quorate-node"), ("Deployment", "quorate-proxy")):
            spec = self.objects[kind, name]["spec"]
            labels = spec["template"]["metadata"]["labels"]
            self.assertEqual(spec["selector"]["matchLabels"], labels)
            pod = spec["template"]["spec"]
            volumes = {one["name"] for one in pod["volumes"]} | {
                one["metadata"]["name"] for one in spec.get("volumeClaimTemplates", [])}
            for container in pod["containers"] + pod.get("initContainers", []):
                self.assertLessEqual({one["name"] for one in container["volumeMounts"]}, volumes)
                named = {one["name"] for one in container.get("env", [])}
                self.assertLessEqual(named, variables_of(name))
        # Without this, variables of services are taken for settings.
        self.assertIs(self.node["enableServiceLinks"], False)

    def test_one_machine_takes_one_node_and_one_proxy_at_most(self) -> None:
        for kind, name in (("StatefulSet", "quorate-node"), ("Deployment", "quorate-proxy")):
            spec = self.objects[kind, name]["spec"]
            apart = spec["template"]["spec"]["affinity"]["podAntiAffinity"]
            self.assertEqual(apart["requiredDuringSchedulingIgnoredDuringExecution"], [
                {"topologyKey": "kubernetes.io/hostname", "labelSelector": spec["selector"]}])
            self.assertEqual(self.objects["PodDisruptionBudget", name]["spec"],
                             {"maxUnavailable": 1, "selector": spec["selector"]})

    def test_the_map_names_the_pods(self) -> None:
        count = self.objects["StatefulSet", "quorate-node"]["spec"]["replicas"]
        ports = {one["name"]: one["containerPort"] for one in self.node["containers"][0]["ports"]}
        for number, node in enumerate(self.map["nodes"]):
            self.assertEqual(node["name"], f"quorate-node-{number}")
            self.assertEqual(node["host"], f"quorate-node-{number}.quorate-node")
            self.assertEqual(node["port"], ports["cluster"])
        self.assertEqual(len(self.map["nodes"]), count)

    def test_a_node_finds_out_who_it_is(self) -> None:
        """Runs what the pod runs before the node, which then takes the map."""
        script = self.node["initContainers"][0]["command"][-1]
        with tempfile.TemporaryDirectory() as name:
            folder = pathlib.Path(name)
            (folder / "map.json").write_text(
                self.objects["ConfigMap", "quorate-map"]["data"]["map.json"], encoding="utf-8")
            (folder / "data").mkdir()
            script = script.replace("/var/lib/quorate", str(folder / "data"))
            script = script.replace("/map/map.json", str(folder / "map.json"))
            for command, path in SCRIPTS.items():
                script = script.replace(command, shlex.quote(str(path)))
            for _ in range(2):
                subprocess.run(["bash", "-euc", script], check=True,
                               env={**os.environ, "HOSTNAME": "quorate-node-1"})
            self.assertIn(f"replica {self.map['nodes'][1]['replica']}\n",
                          (folder / "data" / "IDENTITY").read_text(encoding="ascii"))
            run = subprocess.run(
                [BIN / "quorate-node", "--check", "--data", folder / "data", "--map",
                 folder / "map.json"], capture_output=True, text=True, timeout=60 * PATIENCE,
                check=False)
            self.assertEqual(run.returncode, 0, run.stderr)


if __name__ == "__main__":
    unittest.main()
