#!/usr/bin/env python3
# labels: integration night clock
"""containers.md and recovery.md are typed under Debian 13's Docker and Compose."""
import re
import unittest

from cluster import wait_until
from hosts.engines import EngineTest
from manual.pages import block

CURL = "curl -sS --fail-with-body --retry 30 --retry-delay 2 --retry-all-errors -o answer"
KEY = "v1/kv/default/colour"
URL = "https://localhost:7444"


class Docker(EngineTest):
    packages = "docker.io,docker-cli,docker-compose,prometheus"
    engine = "mkdir -p /var/lib/docker; mount -t tmpfs tmpfs /var/lib/docker; exec dockerd"

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.type("until docker info; do sleep 1; done; docker load -i /image.tar")

    def test_on_a_laptop(self) -> None:
        for is_new in True, False:
            self.type(f"({block('containers', 'docker run')} echo $? >status) >log 2>&1 &\n"
                      "sleep 1; until grep 'cluster is running' log; do kill -0 $!; sleep 1; done")
            if is_new:
                self.type(f"{CURL} -X PUT -d blue 127.0.0.1:8080/{KEY}")
            self.assertEqual(self.type(f"{CURL} 127.0.0.1:8081/{KEY}; cat answer"), "blue")
            self.type("docker exec quorate quorate status --wait 100; docker stop -t 100 quorate")
            wait_until((self.system / "root/status").exists, 60, "docker run has succeeded")
            self.type("rm status log")

    def test_compose_with_a_rotation_and_prometheus(self) -> None:
        self.type("cp /source/deploy/container/compose.yaml .")
        self.addCleanup(self.type, "docker compose kill")
        token = self.type(block("containers", "compose up")).split()[-1]
        curl = f"{CURL} --cacert private/cluster-authority.pem --oauth2-bearer {token}"
        self.type(f"{curl} -X PUT -d blue https://localhost:7443/{KEY}")
        old = self.type("cat private/cluster-authority.pem")
        for _ in range(3):
            self.type(block("containers", "compose restart"))
        self.assertNotIn(old, self.type("cat private/cluster-authority.pem"))

        # Status advises this for a node that is gone for good.
        self.type("docker compose rm -sf node-3; docker volume rm root_node-3\n"
                  "docker compose up --wait; docker compose exec node-1 quorate status --wait 200")
        self.assertEqual(self.type(f"{curl} https://localhost:7445/{KEY}?level=all; cat answer"),
                         "blue")

        (self.system / "root/prometheus.yml").write_text(re.sub(
            r"10\.0\.0\.(\d):7443", lambda found: f"localhost:{7442 + int(found[1])}",
            block("monitoring", "job", "yaml")))
        self.type("""docker compose exec node-1 quorate token add watcher --watch >prometheus.token
            cp private/cluster-authority.pem .; cp /source/deploy/alerts.yaml quorate-alerts.yaml
            prometheus --config.file prometheus.yml >prometheus.log 2>&1 &
            until curl -s localhost:9090/api/v1/query -d 'query=sum(up)' | grep '"6"'; do
                kill -0 $!; sleep 2
            done
            kill $!""")

    def test_compose_comes_back_from_its_own_backups(self) -> None:
        self.serve_destination("172.17.0.1:9000")  # Every container reaches the daemon's bridge.
        for folder in "lost", "new":
            self.type(f"mkdir {folder}; cp /source/deploy/container/compose.yaml {folder}")
            self.addCleanup(self.type, f"cd {folder}; docker compose kill")
        self.type("cd lost\n" + block("containers", "compose up").replace(
            "node-3\n", "node-3 --backup-to offsite:backups\n") + """
            docker compose exec node-1 quorate namespace add bank --kind cas
            docker compose exec node-1 quorate token add teller --write bank >../shop.token
            cp private/cluster-authority.pem ../trusted.pem""")
        self.use_bank(URL, 20)
        self.await_hourly_backups()
        saved = self.use_bank(URL, 20)
        self.assertIn("whole", self.type("cd lost\n" + block("containers", "--back-up")))
        self.assertIn("destination", self.type(
            "cd lost; docker compose exec node-2 quorate status --wait 100"))
        self.assertNotEqual(self.use_bank(URL, 1), saved)
        self.type("cd lost; cp private/cluster.secret ../new\n"
                  "docker compose kill; docker compose down --volumes")

        self.assertIn("teller", self.type("cd new\n" + block("recovery", "compose up").replace(
            "--settings", "--settings --tokens")))
        self.assertEqual(self.use_bank(URL, 0), saved)
        self.type("cd new\n" + block("containers", "--back-up"))


if __name__ == "__main__":
    unittest.main()
