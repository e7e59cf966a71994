"""A cluster to which incidents happen, and an operator who does only what quorate status prints."""
import json
import os
import re
import shutil
import subprocess
import unittest
from typing import Any

from cluster import BIN, Cluster, Process, wait_until
from operations.command import run_unattended

SETTINGS = "vote_wait_ms = 2000; repair_bytes_per_second = 1048576;"


class OnCall(unittest.TestCase):
    def begin(self, nodes: int = 3, replicas: int = 3, lost_proxy: str = "") -> None:
        self.cluster = Cluster(nodes=nodes, replicas=replicas, node_settings=SETTINGS,
                               proxy_settings="loops = 1; stop_delay = 0;")
        proxy = {"name": lost_proxy, "host": "127.0.0.1", "port": self.cluster.ports.take()}
        self.cluster.write_map(partitions=8, proxies=[proxy] if lost_proxy else [])
        self.enterContext(self.cluster)
        self.proxy, self.client = self.cluster.proxies[0], self.cluster.client(namespace="bank")
        self.lost: set[str] = set()
        self.spares: list[str] = []
        self.written: dict[str, bytes] = {}

    def get(self, path: str = "/v1/cluster") -> Any:
        return self.client.request("GET", path).json

    def node(self, name: str) -> Process:
        return next(node for node in self.cluster.nodes if node.name == name)

    def type(self, *words: str, status: int | None = 0) -> tuple[int, str]:
        result = run_unattended(self.proxy, *words, timeout=None)
        print("$ quorate", *words, f"\n{result[1]}", flush=True)
        self.assertIn(status, (None, result[0]), result[1])
        return result

    def write(self, count: int, size: int = 10) -> None:
        """These writes are on every disk, so each of them has to survive."""
        for _ in range(count):
            key, value = f"key-{len(self.written)}", os.urandom(size)
            wait_until(lambda: self.client.put(key, value, "level=all").status < 300, 30, key)
            self.written[key] = value

    def spare(self, port: int | None = None) -> str:
        node = self.cluster.start_waiting_node(len(self.cluster.nodes) + 1, SETTINGS, port=port)
        return f"{node.name}=127.0.0.1:{node.port}"

    def lose(self, *names: str) -> None:
        print("lost:", *names)
        for name in names:
            self.node(name).kill()
        self.lost.update(names)
        wait_until(lambda: all(node["state"] == "silent" for node in self.get()["nodes"]
                               if node["name"] in names), 30, "their silence is seen")

    def empty(self, name: str) -> None:
        print("emptied:", name)
        node = self.node(name)
        node.kill()
        shutil.rmtree(node.data / "store")
        node.start(wait=False)

    def take_next_step(self) -> bool:
        """Returns whether all is well. The operator knows which machines are gone for good."""
        status, said = run_unattended(self.proxy, "status", timeout=None)
        returning = set(re.findall(r"(node-\d+) has been silent", said)) - self.lost
        if returning:
            for node in map(self.node, returning):
                if not node.is_running():
                    node.start(wait=False)
        elif found := re.search(r"(\S+) cannot catch up, so run (\S+) (\S+) there, restart", said):
            print(found[0])
            node = self.node(found[1])
            subprocess.run([BIN / found[2], found[3], "--config", node.config], check=True)
            node.terminate()
            node.start(wait=False)
        elif found := re.search(r"gone for good: quorate ([^.]*)\.", said):
            self.type_advice(found[1])
        return status == 0 and not re.search(r"(?m)^plan ", said)

    def type_advice(self, command: str) -> None:
        count, epoch = command.count("=HOST:PORT"), self.get()["epoch"]
        self.spares += [self.spare() for _ in range(count - len(self.spares))]
        spares = iter(self.spares)
        words = [next(spares) if "=" in word else word for word in command.split()]
        status, said = self.type(*words, "--yes", "--no-wait", status=None)
        if status == 0:
            del self.spares[:count]
            # A plan's number is its map's epoch, and a cluster's first plan takes two maps.
            least = max([epoch + 1, *map(int, re.findall(r"quorate cancel (\d+)", said))])
            wait_until(lambda: self.get()["epoch"] >= least, 30, "the proxy has the new map")
            if "--proxy" in words:  # The epoch may have been raised by a step of a plan.
                wait_until(lambda: command not in str(self.get()["troubles"]), 30, "it has left")
        else:
            # Only a cluster that has changed meanwhile may refuse its own advice.
            self.assertNotIn(f"quorate {command}.", json.dumps(self.get()["troubles"]), said)

    def follow_advice(self) -> None:
        try:
            wait_until(self.take_next_step, 30, "the advice leads out")
        except AssertionError:
            self.type("status", status=None)
            raise
        for key, value in self.written.items():
            wait_until(lambda: self.client.get(key, "level=all").body == value, 10, key)
