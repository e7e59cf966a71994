"""Cases for a cluster of many nodes, which the gate runs with twelve and the night with 48."""
import json
import re
import select
import socket
import statistics
from typing import Any

import beat
from cluster import ClusterTest, wait_until
from operations.backups import BackupTest
from operations.copies import read_backup
from traffic.batches import LINES

KEYS = [f"key-{number:04}" for number in range(1000)]


def send_lines(client: Any, lines: list[dict[str, Any]]) -> list[Any]:
    answer = client.request("POST", "/v1/batch", "\n".join(map(json.dumps, lines)).encode(), LINES)
    return list(map(json.loads, answer.body.splitlines()[:-1]))


def fill(client: Any, keys: list[str], value: str, level: str = "all") -> list[Any]:
    """Returns the answers, in the order of the keys."""
    return send_lines(client, [{"op": "put", "ns": "default", "key": key, "value": value,
                                "level": level} for key in keys])


def find_holders(answer: Any) -> set[str]:
    return set(re.findall(r"node-\d+", answer["consistency-receipt"]))


class ManyNodes(ClusterTest):
    cluster: Any
    options = {"nodes": 12, "replicas": 3}
    # Whole pages would be 1,200 records, and the keys have 300.
    records_max, waits = 800, 300

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        assert {one["status"] for one in fill(cls.cluster.client(), KEYS, "1")} == {204}

    def list_keys(self, query: str) -> list[str]:
        page = self.client.request("GET", f"/v1/kv/default?order=key&{query}")
        return [item["key"] for item in page.json["keys"]]

    def count_scanned(self) -> float:
        return sum(node.metric("quorate_node_scanned_total") for node in self.cluster.nodes)

    def count_bytes(self) -> float:
        return sum(self.cluster.proxies[0].metric(f"quo_peer_bytes_{way}_total")
                   for way in ("in", "out"))

    def test_each_node_is_asked_only_for_its_share_of_a_page(self) -> None:
        def count_page(first: int) -> float:
            before = self.count_scanned()
            self.assertEqual(self.list_keys(f"limit=100&after={KEYS[first - 1]}"),
                             KEYS[first:first + 100])
            return self.count_scanned() - before
        # By chance a node can hold more than its share of a page, which takes a second round.
        self.assertLess(statistics.median(map(count_page, range(100, 600, 100))), self.records_max)

    def test_each_node_gets_only_its_own_cursor(self) -> None:
        position = self.client.request("GET", "/v1/changes/bank?since=now").json["position"]

        def count_page() -> float:
            before = self.count_bytes()
            self.assertTrue(self.client.request("GET", f"/v1/changes/bank?since={position}")
                            .json["complete"])
            return self.count_bytes() - before
        # While time stands, the proxy asks the nodes nothing by itself. Answers to what it has
        # asked before arrive during the first page.
        with beat.standing():
            pages = [count_page() for _ in range(10)]
        self.assertLess(statistics.mean(pages[1:]), 208 * len(self.cluster.nodes))

    def test_nobody_waits_until_a_node_that_hangs_is_given_up(self) -> None:
        client, proxy = self.client, self.cluster.proxies[0]
        position = client.request("GET", "/v1/changes/default?since=now&level=all").json["position"]
        self.assertEqual(client.put(KEYS[0], b"2").status, 204)
        downs = proxy.log().count("event=peer.down")
        with self.cluster.paused(self.cluster.nodes[:1]):
            self.assertEqual(self.list_keys("limit=10&timeout=6s"), KEYS[:10])
            page = client.request("GET", f"/v1/changes/default?timeout=6s&since={position}").json
            self.assertEqual(proxy.log().count("event=peer.down"), downs)
        self.assertEqual([item["key"] for item in page["changes"]], KEYS[:1])
        self.assertTrue(page["complete"])

    def test_nodes_tell_of_changes_to_many_prefixes(self) -> None:
        proxy, lines = self.cluster.proxies[0], []
        tag = self.client.request("GET", "/v1/kv/cache?prefix=user/&order=key").headers["etag"]
        began, told = proxy.metric("quo_waits_total"), proxy.metric("quo_waits_told_total")
        for number in range(self.waits):
            line = socket.create_connection(("127.0.0.1", proxy.http_port))
            lines.append(self.enterContext(line))
            lines[-1].sendall(f"GET /v1/kv/cache?prefix=user/{number}/&order=key&wait=300s HTTP/1.1"
                              f"\r\nHost: x\r\nIf-None-Match: {tag}\r\n\r\n".encode())
        wait_until(lambda: proxy.metric("quo_waits_total") - began == self.waits, 60, "all wait")
        self.assertEqual(select.select(lines[:1], [], [], 0)[0], [])
        self.assertEqual(self.client.put("user/0/mail", b"new", namespace="cache").status, 204)
        self.assertIn(b" 200 ", lines[0].recv(100))
        self.assertGreater(proxy.metric("quo_waits_told_total"), told)


class TwoDead(BackupTest):
    nodes, position = 12, "now"

    def follow(self, heard: set[str], end: str) -> Any:
        """Adds the keys of all pages to `heard`. Returns the last page that named any."""
        last = None
        while True:
            answer = self.client.request(
                "GET", f"/v1/changes/default?limit=1000&timeout=3s&since={self.position}")
            if answer.status != 200:
                self.assertEqual((answer.slug, end), ("quorum-unavailable", "unavailable"))
                return last
            self.position, last = answer.json["position"], answer.json
            heard.update(item["key"] for item in last["changes"])
            if last["complete"]:
                self.assertEqual(end, "complete")
                return last

    def test_followers_and_backups_go_on_with_the_other_partitions(self) -> None:
        cluster = self.cluster(nodes=self.nodes, replicas=3, namespaces=None)
        self.client = cluster.client()
        heard: set[str] = set()
        holders = dict(zip(KEYS, map(find_holders, fill(self.client, KEYS, "1"))))
        likes = send_lines(self.client, [{"op": "add", "ns": "social", "key": key, "by": 1,
                                          "level": "all"} for key in KEYS[:300]])
        self.position = self.client.request("GET", "/v1/changes/default?since=now").json["position"]
        dead = [node for node in cluster.nodes if node.name in holders[KEYS[0]]][:2]
        names = {node.name for node in dead}
        served = {key for key in KEYS if not names <= holders[key]}
        # These writes are in front of all later ones, in every list.
        self.assertEqual({one["status"] for one in fill(self.client, KEYS, "2")}, {204})
        for node in dead:
            node.kill()
        self.assertEqual({one["status"] for one in fill(self.client, sorted(served), "3",
                                                        "strong")}, {204})
        page = self.follow(heard, "unavailable")
        self.assertEqual(heard, served)
        self.assertGreater(page["partitions_without_quorum"], 0)

        self.run_it(cluster, "backup", "part", "--skip-unavailable", "--chain", status=2)
        self.run_it(cluster, "backup", "part", "--skip-unavailable", status=3)
        entry = json.loads((self.folder / "part/manifest.json").read_text())["namespaces"][0]
        self.assertEqual(len(entry["missing_partitions"]), page["partitions_without_quorum"])
        copied = read_backup(self.folder / "part")
        self.assertEqual(copied["default"], {("key", key, ""): "3" for key in served})
        self.assertEqual(copied["social"], {("counter", key, ""): 1 for key, one in zip(KEYS, likes)
                                            if not names <= find_holders(one)})
        self.run_it(cluster, "verify", "part", status=3)
        self.run_it(self.cluster(nodes=1, namespaces=None), "restore", "part", status=3)

        for node in dead:
            node.start()
        cluster.wait_for_links()
        self.assertNotIn("partitions_without_quorum", self.follow(heard, "complete"))
        self.assertEqual(heard, set(KEYS))
        self.assertIn("point-in-time", self.run_it(cluster, "backup", "all", "--skip-unavailable"))
