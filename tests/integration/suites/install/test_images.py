#!/usr/bin/env python3
# labels: integration night clock
"""Builds the images, and runs the three examples of containers.md in them. Each container has a
network of its own, on a bridge. The test does what Docker, Compose or Kubernetes would."""
import contextlib
import os
import pathlib
import shutil
import tempfile
import unittest
from typing import Sequence

import yaml

from cluster import ROOT, wait_until
from hosts.buildah import Buildah, Container, new_network
from hosts.manifests import FOLDER, objects
from manual.pages import blocks_of
from releases import call

ADD_TOKEN = "quorate token add shop --write default".split()
KILL_AND_RESTART = "kill -9 $(cat /var/lib/quorate/proxy-2.pid); quorate try restart proxy-2"
KEY = "v1/kv/default/colour?timeout=30s"


class Images(unittest.TestCase):
    buildah: Buildah

    @classmethod
    def setUpClass(cls) -> None:
        cls.buildah = Buildah(pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory())))
        cls.buildah.make_base()
        for target in "quorate", "node", "proxy":
            cls.buildah.build(target)

    def setUp(self) -> None:
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.addCleanup(self.buildah.call, "rm", "--all")
        self.host = self.enterContext(new_network())
        self.host.shell("ip link add switch up type bridge; ip address add 10.0.0.99/24 dev switch")

    def container(self, number: int, *options: str) -> Container:
        network = self.enterContext(new_network())
        self.host.shell(f"ip link add to-{number} up master switch type veth "
                        f"peer name eth0 netns {network.pid}")
        network.shell(f"ip address add 10.0.0.{number}/24 dev eth0; ip link set eth0 up")
        return Container(self.buildah, "quorate", network, options)

    def curl(self, number: int, words: str) -> str:
        """As through a published port, the request does not name the container's address."""
        return self.host.shell(f"curl -sS --fail-with-body --connect-to ::10.0.0.{number}: {words}")

    def make_cluster_file(self, tool: str) -> None:
        """Types the page's commands up to the first that needs this tool."""
        self.host.shell(f"cd {self.folder}; PATH={ROOT}/deploy:$PATH\n" +
                        next(text for text in blocks_of("containers") if tool in text)
                        .partition(tool)[0])

    def machines(self, hosts: list[str], *options: str) -> list[Container]:
        (self.folder / "hosts").write_text("127.0.0.1 localhost\n" + "".join(
            f"10.0.0.{number} {host}\n" for number, host in enumerate(hosts, 1)))
        return [self.container(number, f"--hostname={host.partition('.')[0]}", "--no-hosts",
                               f"--volume={self.folder}/hosts:/etc/hosts:ro", *options)
                for number, host in enumerate(hosts, 1)]

    def assert_serves(self, arguments: dict[Container, list[str]], check: Sequence[str],
                      name: str) -> None:
        """A token and a value outlast a restart of all containers."""
        authority, = self.folder.rglob("cluster-authority.pem")
        for is_new in True, False:
            with contextlib.ExitStack() as stack:
                for one, words in arguments.items():
                    stack.enter_context(one.running(words))
                for one in arguments:
                    wait_until(lambda: one.passes(check), 60, "it is healthy")
                if is_new:
                    token = next(iter(arguments)).execute(*ADD_TOKEN)
                    self.assertEqual(token.returncode, 0, token.stderr)
                    request = f"--cacert {authority} https://{name}:7443/{KEY}"
                    self.assertRaisesRegex(AssertionError, "error: 401", self.curl, 2, request)
                    request += f" --oauth2-bearer {token.stdout.strip()}"
                    self.curl(2, f"-X PUT -d blue {request}")
                self.assertEqual(self.curl(3, request), "blue")

    def test_on_a_laptop(self) -> None:
        one = self.container(1)
        for is_new in True, False:
            with one.running():
                wait_until(lambda: one.passes(one.config["Healthcheck"]["Test"][1:]) and
                           "cluster is running" in one.log.read_text(), 60, "it has started")
                if is_new:
                    self.curl(1, f"-X PUT -d blue http://127.0.0.1:8080/{KEY}")
                    self.assertTrue(one.passes(["bash", "-ec", KILL_AND_RESTART]))
                self.assertEqual(self.curl(1, f"http://127.0.0.1:8081/{KEY}"), "blue")
                wait_until(lambda: one.passes(["quorate", "status"]), 60, "all is well")

    def test_the_services_of_compose(self) -> None:
        compose = yaml.safe_load((FOLDER / "compose.yaml").read_text())
        service = compose["x-machine"]
        self.make_cluster_file("docker compose")
        secret = self.folder / compose["secrets"]["cluster"]["file"]
        machines = self.machines(
            list(compose["services"]), f"--volume={secret}:/run/secrets/cluster:ro",
            *(f"--env={name}={value}" for name, value in service["environment"].items()))
        self.assert_serves(dict.fromkeys(machines, service["command"]),
                           service["healthcheck"]["test"][1:], "localhost")

    def test_the_pods_of_kubernetes(self) -> None:
        spec = objects("kubernetes.yaml")["StatefulSet", "quorate"]["spec"]
        pod, = spec["template"]["spec"]["containers"]
        self.make_cluster_file("kubectl create")
        (self.folder / "cluster.secret").chmod(0o644)
        machines = self.machines(
            [f"quorate-{number}.{spec['serviceName']}" for number in range(spec["replicas"])],
            f"--volume={self.folder}/cluster.secret:/secret/cluster.secret:ro", "--cap-drop=all",
            *(f"--env={one['name']}={one['value']}" for one in pod["env"] if "value" in one))
        self.assert_serves(
            {one: [word.replace("$(POD)", f"quorate-{number}") for word in pod["args"]]
             for number, one in enumerate(machines)},
            pod["readinessProbe"]["exec"]["command"], "quorate-https")

    def test_the_image_of_each_program_has_its_user_and_licences(self) -> None:
        for role, library in ("node", "rocksdb"), ("proxy", "h2o"):
            one = Container(self.buildah, role, self.host)
            self.assertEqual(one.run("id", "-u"), "700\n")
            self.assertIn(f"quorate-{role} ", one.run(*one.config["Entrypoint"], "--version"))
            self.assertIn(library, one.run("ls", f"/usr/share/doc/quorate-{role}/licences"))

    def test_a_contributor_runs_tests_in_a_checkout_of_their_own(self) -> None:
        """The options are those of CONTRIBUTING.md, for a user whom the image does not know."""
        page = (ROOT / "CONTRIBUTING.md").read_text()
        self.assertRegex(page, r'(?s)--user .* --volume "\$PWD:/source" .* --target develop ')
        checkout = self.folder / "checkout"
        shutil.copytree(ROOT, checkout, symlinks=True,
                        ignore=lambda folder, _: ["build"] if folder == str(ROOT) else [])
        call("chown", "-R", "1234:1234", checkout)
        self.buildah.build("develop")
        one = Container(self.buildah, "develop", self.host,
                        ["--user=1234:1234", f"--volume={checkout}:/source"])
        self.assertIn("100% tests passed", one.run("tests/run", "-R", "unit.replica"))
        self.assertEqual(os.listdir(checkout / "build"), ["container"])


class ComposeFile(unittest.TestCase):
    @unittest.skipUnless(shutil.which("docker-compose"), "docker-compose is not installed")
    def test_compose_finds_no_fault(self) -> None:
        self.assertEqual(call("docker-compose", "-f", FOLDER / "compose.yaml", "config", "-q"), "")


if __name__ == "__main__":
    unittest.main()
