#!/usr/bin/env python3
# labels: integration plain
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

import yaml

from cluster import BIN, PATIENCE, ROOT, Cluster, Ports, die_with_parent, wait_until
from hosts.manifests import FOLDER, objects
from security.guarded import GuardedCluster

SCRIPTS = {"quorate-remake-identity": ROOT / "deploy" / "remake-identity"}
# Stands in for kubectl. The test stops a node when its name appears in the file `deleted`.
KUBECTL = """
sleep() { command sleep 0.1; }
kubectl() {
    case "$*" in
    get*app=quorate-proxy*) echo pod/proxy-1 ;;
    get*app=quorate-node*) printf 'pod/node-%s\\n' 1 2 3 ;;
    "exec pod/proxy-1 -- quorate "*) "$QUORATE" "${@:5}" || { echo >>refused && false; } ;;
    wait*app=quorate-proxy) [ -e ready ] || { touch unready && false; } ;;
    "delete pod/proxy-1") touch proxy.deleted ;;
    delete*) echo "${2#pod/}" >>deleted && until [ -e "${2#pod/}.gone" ]; do sleep; done ;;
    *) exit 1 ;;
    esac
}
"""


def commands_with(word: str) -> list[str]:
    """The blocks of containers-by-hand.md that have this word."""
    page = (ROOT / "deploy/docs/reference/containers-by-hand.md").read_text(encoding="utf-8")
    return [block for block in re.findall(r"(?ms)^```sh\n(.*?)^```$", page) if word in block]


def variables_of(program: str) -> set[str]:
    page = subprocess.run([BIN / program, "--example"], capture_output=True, text=True, check=True)
    return set(re.findall(r"QUORATE_\w+", page.stdout))


class Containerfile(unittest.TestCase):
    def test_variables_are_settings(self) -> None:
        text = (FOLDER / "Containerfile").read_text(encoding="utf-8")
        text = re.sub(r"(?s)AS develop\n.*?\nFROM", "", text)  # Its variables are for tests/run.
        named = set(re.findall(r"(?m)^ENV (\w+)=", text)) - {"PATH"}
        named -= {"QUORATE_DATA", "QUORATE_LISTEN"}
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


class Docker(unittest.TestCase):
    """Runs what `docker run` would, with the image's variables, settings and entry point."""

    def without_docker(self, line: str, folder: pathlib.Path) -> list[str]:
        words = shlex.split(line.replace("/var/lib/quorate", str(folder / "data")))
        image = next(word for word in words if word in ("quorate-node", "quorate-proxy"))
        stage = image.removeprefix("quorate-")
        text = (FOLDER / "Containerfile").read_text(encoding="utf-8")
        part = text.partition(f"AS {stage}\n")[2].partition("\nFROM")[0]
        self.assertIn(f'ENTRYPOINT ["{image}", "--config", "/etc/quorate/{stage}.conf"]', part)
        settings = (ROOT / "deploy" / "settings" / f"{stage}.conf").read_text(encoding="utf-8")
        (folder / f"{stage}.conf").write_text(settings.replace("@QUO_ETC@", str(folder)).replace(
            "/var/lib/quorate", str(folder / "data")))
        variables = re.findall(r"(?m)^ENV (\S+)", part) + re.findall(r" -e (\S+)", line)
        return ["env", *variables, str(BIN / image), "--config", str(folder / f"{stage}.conf"),
                *words[words.index(image) + 1:]]

    def test_the_commands_of_the_page_start_a_node(self) -> None:
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        lines = "".join(commands_with("docker run")).replace("\\\n", "").splitlines()
        init, node, proxy = (self.without_docker(line, folder) for line in lines)
        replica = subprocess.run(init, capture_output=True, text=True, check=True).stdout.strip()
        ports = Ports()
        self.addCleanup(ports.release)
        # The address is one for documentation. As in a container, this machine does not have it.
        (folder / "map.json").write_text(json.dumps({
            "cluster": init[-1], "epoch": 1, "replicas": 1,
            "nodes": [{"name": "a", "replica": replica, "host": "192.0.2.1", "port": ports.take()}],
            "proxies": [{"name": "node-1", "host": "192.0.2.1", "port": 7201}],
            "namespaces": [{"id": 1, "name": "default", "kind": "mixed"}]}))
        subprocess.run([*proxy, "--check"], capture_output=True, check=True)
        with open(folder / "log", "wb") as log, subprocess.Popen(
                node, stderr=log, preexec_fn=die_with_parent,
                env={**os.environ, "QUORATE_NODE_ADMIN_PORT": str(ports.take())}) as process:
            try:
                wait_until(lambda: process.poll() is not None or
                           "node.started" in (folder / "log").read_text(), 30, "the node starts")
            finally:
                process.terminate()
        self.assertEqual(process.returncode, 0, (folder / "log").read_text())

    def test_a_laptop_reaches_the_ports_of_the_tutorial(self) -> None:
        page = (ROOT / "deploy/docs/reference/containers.md").read_text()
        tutorial = (ROOT / "api/docs/tutorial.md").read_text()
        ports = re.findall(r"//127\.0\.0\.1:(\d+)/", tutorial)
        span = f"{min(ports)}-{max(ports)}"
        self.assertEqual(re.findall(r"docker run .* -p (\S+)", page), [f"127.0.0.1:{span}:{span}"])


class WithClusterFile(unittest.TestCase):
    def setUp(self) -> None:
        page = (ROOT / "deploy/docs/reference/containers.md").read_text().replace("\\\n", "")
        self.made = [line.split() for line in re.findall(r"quorate new (.*)", page)]

    def test_compose_has_the_machines_that_the_page_names(self) -> None:
        compose = yaml.safe_load((FOLDER / "compose.yaml").read_text())
        self.assertEqual(self.made[0], [compose["secrets"]["cluster"]["file"].removeprefix("./"),
                                        *compose["services"]])
        for name, service in compose["services"].items():
            self.assertEqual((service["hostname"], service["volumes"], service["command"]), (
                name, [f"{name}:/var/lib/quorate"], ["run", "/run/secrets/cluster"]))

    def test_kubernetes_has_the_machines_that_the_page_names(self) -> None:
        found = objects("kubernetes.yaml")
        spec = found["StatefulSet", "quorate"]["spec"]
        address = spec["template"]["spec"]["containers"][0]["args"][-1]
        self.assertEqual(self.made[1][1:4], [address.replace("$(POD)", f"quorate-{number}")
                                             for number in range(spec["replicas"])])
        # No founder is ready before it has reached the others.
        self.assertEqual(spec["podManagementPolicy"], "Parallel")
        self.assertTrue(found["Service", address.split(".")[1]]["spec"]["publishNotReadyAddresses"])
        self.assertFalse(found.keys() & objects().keys(), "it would take over the other example")


class Kubernetes(unittest.TestCase):
    def setUp(self) -> None:
        self.objects = objects()
        self.node = self.objects["StatefulSet", "quorate-node"]["spec"]["template"]["spec"]
        self.map = json.loads(self.objects["ConfigMap", "quorate-map"]["data"]["map.json"])

    def test_parts_fit_each_other(self) -> None:
        for kind, name in (("StatefulSet", "quorate-node"), ("StatefulSet", "quorate-proxy")):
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

    def test_the_proxies_have_chosen_their_open_ports(self) -> None:
        pod = self.objects["StatefulSet", "quorate-proxy"]["spec"]["template"]["spec"]
        variables = {one["name"]: one.get("value", "quorate-proxy-0")
                     for one in pod["containers"][0]["env"]}
        with tempfile.NamedTemporaryFile("w") as file:
            print(json.dumps(self.map), file=file, flush=True)
            subprocess.run([BIN / "quorate-proxy", "--check", "--map", file.name], check=True,
                           env={**os.environ, **variables, "QUORATE_PROXY_LISTEN_HOST": "0.0.0.0"},
                           stdout=subprocess.DEVNULL)

    def test_the_map_lists_every_proxy_under_the_name_of_its_pod(self) -> None:
        spec = self.objects["StatefulSet", "quorate-proxy"]["spec"]
        port = self.objects["Service", spec["serviceName"]]["spec"]["ports"][0]["port"]
        pods = [f"quorate-proxy-{number}" for number in range(spec["replicas"])]
        self.assertIn(f"EXPOSE 8080 {port}\n", (FOLDER / "Containerfile").read_text())
        self.assertEqual(self.map["proxies"], [
            {"name": pod, "host": f"{pod}.{spec['serviceName']}", "port": port} for pod in pods])

    def test_one_machine_takes_one_node_and_one_proxy_at_most(self) -> None:
        for kind, name in (("StatefulSet", "quorate-node"), ("StatefulSet", "quorate-proxy")):
            spec = self.objects[kind, name]["spec"]
            apart = spec["template"]["spec"]["affinity"]["podAntiAffinity"]
            self.assertEqual(apart["requiredDuringSchedulingIgnoredDuringExecution"], [
                {"topologyKey": "kubernetes.io/hostname", "labelSelector": spec["selector"]}])
            self.assertEqual(self.objects["PodDisruptionBudget", name]["spec"],
                             {"maxUnavailable": 1, "selector": spec["selector"]})

    def test_pods_are_replaced_only_while_all_are_well(self) -> None:
        for name in ("quorate-node", "quorate-proxy"):
            strategy = self.objects["StatefulSet", name]["spec"]["updateStrategy"]
            self.assertEqual(strategy["type"], "OnDelete")
        cluster = Cluster()
        cluster.write_map(partitions=16)
        self.enterContext(cluster)
        deleted, refused = cluster.folder / "deleted", cluster.folder / "refused"
        deleted.touch()
        cluster.nodes[2].terminate()
        loop = self.enterContext(subprocess.Popen(
            ["bash", "-c", KUBECTL + commands_with("may_stop")[0]], cwd=cluster.folder,
            stdout=subprocess.DEVNULL, preexec_fn=die_with_parent,
            env={**os.environ, "QUORATE": str(ROOT / "deploy" / "quorate"),
                 "QUORATE_URL": f"http://127.0.0.1:{cluster.proxies[0].http_port}"}))
        self.addCleanup(loop.kill)
        wait_until((cluster.folder / "unready").exists, 30, "the loop sees that a proxy is down")
        self.assertFalse((cluster.folder / "proxy.deleted").exists())
        (cluster.folder / "ready").touch()
        down = cluster.nodes[2]
        for count, node in enumerate(cluster.nodes):
            wait_until(refused.exists, 30, "the loop sees that a node is down")
            self.assertEqual(len(deleted.read_text().split()), count)
            down.start()
            wait_until(lambda name=node.name: name in deleted.read_text(), 120, "the next one goes")
            node.terminate()
            down = node
            refused.unlink()
            (cluster.folder / f"{node.name}.gone").touch()
        down.start()
        self.assertEqual(loop.wait(120 * PATIENCE), 0)
        self.assertTrue((cluster.folder / "proxy.deleted").exists())

    def test_the_loops_end_without_a_token(self) -> None:
        cluster = self.enterContext(GuardedCluster(nodes=1))
        (cluster.folder / "ready").touch()
        loop = subprocess.run(
            ["bash", "-c", KUBECTL + commands_with("may_stop")[0]], cwd=cluster.folder,
            capture_output=True, text=True, timeout=120 * PATIENCE, check=False,
            env={**os.environ, "QUORATE": str(ROOT / "deploy" / "quorate"),
                 "QUORATE_URL": f"http://127.0.0.1:{cluster.proxies[0].http_port}"})
        self.assertIn("Bearer TOKEN", loop.stdout)
        self.assertEqual((loop.returncode, (cluster.folder / "deleted").exists()), (1, False))

    def test_the_map_names_the_pods(self) -> None:
        count = self.objects["StatefulSet", "quorate-node"]["spec"]["replicas"]
        ports = {one["name"]: one["containerPort"] for one in self.node["containers"][0]["ports"]}
        for number, node in enumerate(self.map["nodes"]):
            self.assertEqual(node["name"], f"quorate-node-{number}")
            self.assertEqual(node["host"], f"quorate-node-{number}.quorate-node")
            self.assertEqual(node["port"], ports["cluster"])
        self.assertEqual(len(self.map["nodes"]), count)

    def test_a_node_finds_out_who_it_is(self) -> None:
        for text in (self.objects["ConfigMap", "quorate-map"]["data"]["map.json"],
                     json.dumps(self.map, indent=2),
                     json.dumps(self.map, separators=(",", ":"), sort_keys=True)):
            self.assert_identity_is_found(text)

    def assert_identity_is_found(self, text: str) -> None:
        """Runs what the pod runs before the node, which then takes the map."""
        script = self.node["initContainers"][0]["command"][-1]
        with tempfile.TemporaryDirectory() as name:
            folder = pathlib.Path(name)
            (folder / "map.json").write_text(text, encoding="utf-8")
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
                check=False, env={**os.environ, **{one["name"]: one["value"]
                                                   for one in self.node["containers"][0]["env"]}})
            self.assertEqual(run.returncode, 0, run.stderr)


if __name__ == "__main__":
    unittest.main()
