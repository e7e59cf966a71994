#!/usr/bin/env python3
# labels: integration
"""A cluster is broken in one way after the other, and `quorate status` says so each time."""
import json
import re
import shutil
import signal
import socket
import unittest
from typing import Any

from cluster import Cluster, wait_until
from operations.command import run_unattended
from operations.troubles import await_trouble, look
from security.linked import SeatedCluster

PATHS = ["kv/default/a?level=strong", "kv/default?order=key", "changes/default?since=now"]


class StatusTest(unittest.TestCase):
    def start(self, cluster: Any, **changes: Any) -> None:
        self.cluster = cluster
        if changes:
            cluster.write_map(**changes)
        self.enterContext(cluster)
        self.await_well()

    def await_well(self) -> None:
        wait_until(lambda: look(self.cluster)["summary"].startswith("All is well"), 60,
                   "all is well")

    def give_own_map(self, process: Any, change: Any) -> None:
        """From its next start on, the process has a map that differs from the others'."""
        folder = self.cluster.folder
        document = json.loads((folder / "map.json").read_text())
        change(document)
        (folder / "own.json").write_text(json.dumps(document))
        process.config.write_text(process.config.read_text().replace("map.json", "own.json"))


class Nodes(StatusTest):
    def test_nodes_crash_hang_and_lose_their_data(self) -> None:
        self.start(Cluster(), partitions=16)
        first, second, third = self.cluster.nodes
        client = self.cluster.client()
        client.put("a", b"1", "level=all")
        with self.cluster.paused([first]):
            await_trouble(self.cluster, "node-1 has been silent")
        self.await_well()
        second.kill()
        await_trouble(self.cluster, "node-2 has been silent")
        third.kill()
        self.assertEqual(client.get("a").status, 503)
        self.assertFalse(look(self.cluster)["serves"])
        await_trouble(self.cluster, "16 of 16 partitions lack a quorum", serves=False)
        second.start()
        shutil.rmtree(third.data / "store")
        third.start(wait=False)
        await_trouble(self.cluster, "node-3 is catching up")
        first.kill()
        self.assertEqual(client.get("a").status, 503)
        await_trouble(self.cluster, "Strong reads fail at proxy", serves=False)

    def test_nodes_cannot_reach_each_other(self) -> None:
        cluster = Cluster()
        self.cluster = cluster
        self.give_own_map(cluster.nodes[0],
                          lambda document: document["nodes"][2].update(port=cluster.ports.take()))
        self.enterContext(cluster)
        await_trouble(cluster, "node-1 cannot reach node-3")

    def test_a_node_has_lost_writes_unnoticed(self) -> None:
        """The proxy that has caught it is not the one that is asked."""
        self.start(Cluster(nodes=1, proxies=2), partitions=16)
        node, client = self.cluster.nodes[0], self.cluster.client(1)
        earlier = node.data.with_name("earlier")

        def send_each(**line: str) -> None:
            lines = [json.dumps({**line, "ns": "cache", "key": f"k{n}", "level": "strong"})
                     for n in range(1000)]
            wait_until(lambda: client.get("a").status == 404, 30, "the proxy reaches the node")
            client.request("POST", "/v1/batch", "\n".join(lines).encode(),
                           {"Content-Type": "application/x-ndjson"})
        node.terminate()
        shutil.copytree(node.data, earlier)
        node.start()
        send_each(op="put", value="paid")
        node.terminate()
        shutil.rmtree(node.data)
        earlier.rename(node.data)
        node.start()
        send_each(op="get")
        await_trouble(self.cluster, rf"^Proxy \S+:{self.cluster.proxies[1].http_port} has given "
                                    r"\d+ answers? that violated")


class Proxies(StatusTest):
    def test_each_process_is_listed_and_a_dead_proxy_is_missed(self) -> None:
        self.start(SeatedCluster(proxies=2, proxy_settings="loops = 2; stop_delay = 0;"))
        first, second = self.cluster.proxies
        wait_until(lambda: all("epoch" in one for name in ("nodes", "all_proxies")
                               for one in look(self.cluster)[name]), 30, "all have reported")
        status, said = run_unattended(first, "status", timeout=None)
        self.assertEqual(status, 0, said)
        build = re.escape(look(self.cluster)["build"])
        for process in self.cluster.processes():
            self.assertRegex(said, rf"(?m)^{process.name} +\S+ +up for \d+ \w+ +{build} +map 1\b")
        self.assertIn(f"{socket.gethostname()}:{second.http_port} ", said.partition("proxies:")[2])
        self.assertEqual(self.cluster.client().request("GET", "/v1/kv/default").json["keys"], [])
        second.kill()
        wait_until(lambda: "proxy-2" in look(self.cluster).get("why_not_stop", ""), 30,
                   "the dead proxy is a reason to stop nothing")
        named = second.config.read_text()
        second.config.write_text(re.sub(r'name = "proxy-2";', "", named))
        second.start()
        advice = await_trouble(self.cluster, "Proxy proxy-2 has been silent.*setting (.*;)")
        second.terminate()
        second.config.write_text(second.config.read_text() + advice[1])
        second.start()
        self.await_well()

    def test_a_look_lists_only_one_of_many_alike_namespaces(self) -> None:
        def count_listings() -> int:
            return self.cluster.nodes[0].metric("quorate_node_scans_total")

        self.start(Cluster(nodes=1, namespaces=[{"id": i, "name": f"n{i}", "kind": "lww"}
                                                for i in range(1, 33)]))
        before = count_listings()
        look(self.cluster)
        self.assertIn(count_listings() - before, range(1, 8))

    def test_requests_fail_at_one_proxy_only(self) -> None:
        """All nodes are up, but they do not know one of that proxy's namespaces. So it cannot take
        their next map either."""
        self.cluster = Cluster(proxies=2, proxy_settings="loops = 1; stop_delay = 0;")
        other = self.cluster.proxies[1]
        self.give_own_map(other, lambda document: document["namespaces"].append(
            {"id": 9, "name": "odd", "kind": "lww"}))
        self.enterContext(self.cluster)
        status, said = run_unattended(other, "status", timeout=None)
        self.assertEqual(status, 1, said)
        for kind, path in zip(("Strong reads", "Sorted listings", "Requests for changes"), PATHS):
            self.assertIn(f"{kind} fail at proxy", said)
            self.assertGreaterEqual(other.get(f"/v1/{path.replace('default', 'odd')}")[0], 500)
        await_trouble(self.cluster, rf"Sorted listings fail at proxy \S+:{other.http_port}\.",
                      serves=False)
        self.cluster.write_map(epoch=2)
        self.cluster.nodes[0].process.send_signal(signal.SIGHUP)
        await_trouble(self.cluster, "still has map 1, and has not taken map 2", serves=False)
        other.terminate()
        self.await_well()


class Advice(StatusTest):
    def follow(self, command: str, *more: str) -> None:
        self.cluster.quorate(*command.split(), *more)

    def lose_zone_c(self, zones: str) -> None:
        cluster = Cluster(nodes=len(zones))
        self.start(cluster, partitions=4, nodes=[
            {"name": node.name, "replica": node.replica, "host": "127.0.0.1", "port": node.port,
             "zone": zone} for node, zone in zip(cluster.nodes, zones)])
        for node, zone in zip(cluster.nodes, zones):
            if zone == "c":
                node.kill()

    def test_a_quota_is_reached(self) -> None:
        self.start(Cluster(namespaces=[{"id": 1, "name": "default", "kind": "lww",
                                        "timeout_ms": 10000, "bytes_max": 1000}]), partitions=4)
        client = self.cluster.client()
        wait_until(lambda: client.put("a", bytes(2000)).status == 507, 30, "the quota is reached")
        self.assertFalse(look(self.cluster)["well"])
        advice = await_trouble(self.cluster, r"quota of 1 kB.*: quorate (.*) SIZE\.", serves=False)
        wait_until(lambda: look(self.cluster)["may_stop"], 60, "the quota does not hold up a stop")
        self.follow("status --may-stop")
        self.follow(advice[1], "1MB")
        self.await_well()
        self.assertEqual(client.put("a", bytes(2000)).status, 204)

    def test_a_dead_node_is_replaced(self) -> None:
        self.start(Cluster(), partitions=4)
        self.cluster.nodes[2].kill()
        advice = await_trouble(self.cluster, r"gone for good: quorate (.*) NEW=HOST:PORT\.")
        status, said = run_unattended(self.cluster.proxies[0], "status", "--may-stop", timeout=None)
        self.assertEqual((status, said.split(" for ")[0]),
                         (1, "Stop nothing yet: node-3 has been silent"))
        self.follow(advice[1], f"node-4=127.0.0.1:{self.cluster.start_waiting_node(4).port}",
                    "--yes")
        self.await_well()

    def test_two_maps_have_one_epoch(self) -> None:
        """The proxy with the other map is not the one that is asked."""
        self.cluster = Cluster(nodes=1, proxies=2, proxy_settings="loops = 1; stop_delay = 0;")
        self.give_own_map(self.cluster.proxies[1],
                          lambda document: document["namespaces"][0].update(timeout_ms=7777))
        self.enterContext(self.cluster)
        await_trouble(self.cluster, "and node node-1 have different maps with the same epoch, 1")
        self.cluster.write_map(epoch=2)
        self.cluster.nodes[0].process.send_signal(signal.SIGHUP)
        self.await_well()

    def test_a_zone_is_replaced_if_it_cannot_be_spared(self) -> None:
        self.lose_zone_c("abc")
        advice = await_trouble(self.cluster, r"gone for good: quorate (.*) NEW=HOST:PORT\.")
        self.follow(advice[1], f"node-4=127.0.0.1:{self.cluster.start_waiting_node(4).port}",
                    "--yes")
        self.await_well()

    def test_a_zone_is_removed_if_it_can(self) -> None:
        self.lose_zone_c("aabc")
        self.follow(await_trouble(self.cluster, r"gone for good: quorate (.*)\.")[1], "--yes")
        self.await_well()

    def test_replicas_are_spread_over_new_zones(self) -> None:
        self.start(Cluster(nodes=4), partitions=16)
        self.follow("weights node-1=101 --yes")
        document = json.loads(self.cluster.proxies[0].get("/v1/cluster/map")[2])
        for node, zone in zip(document["nodes"], "aabc"):
            node["zone"] = zone
        self.cluster.write_map(**{**document, "epoch": document["epoch"] + 1})
        self.cluster.nodes[0].process.send_signal(signal.SIGHUP)
        self.follow(await_trouble(self.cluster, r"name a zone again: quorate (.*)\.")[1], "--yes")
        self.await_well()

    def test_a_zone_had_the_majority(self) -> None:
        self.lose_zone_c("acc")
        advice = await_trouble(self.cluster, r"gone for good: quorate (.*) NEW1=", serves=False)
        new = [f"node-{n}=127.0.0.1:{self.cluster.start_waiting_node(n).port}" for n in (4, 5)]
        self.follow(advice[1], *new, "--accept-loss", "--yes", "--no-wait")


class Space(StatusTest):
    def test_what_is_not_in_tables_yet_counts_as_stored(self) -> None:
        self.start(Cluster(nodes=1), partitions=4)
        self.cluster.client().put("a", bytes(range(256)) * 4000)
        self.assertGreater(look(self.cluster)["nodes"][0]["stored_bytes"], 1000000)


if __name__ == "__main__":
    unittest.main()
