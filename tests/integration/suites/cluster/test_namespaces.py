#!/usr/bin/env python3
# labels: integration
"""Namespaces are added and changed by a command, in a cluster whose map came from a file."""
import json
import re
import unittest

from cluster import Cluster, wait_until
from operations.command import run_command


class Namespaces(unittest.TestCase):
    cluster: Cluster

    @classmethod
    def setUpClass(cls) -> None:
        cls.cluster = cls.enterClassContext(Cluster(proxies=2))

    def run_it(self, *arguments: str, status: int = 0) -> str:
        """What the command prints, or says if it fails as it should."""
        run = run_command(self.cluster.proxies[0], "namespace", *arguments, status=status)
        return run.stderr if status else run.stdout

    def refuse(self, reason: str, verb: str, name: str, **members: str | int) -> None:
        answer = self.cluster.client().request(
            "POST", "/v1/cluster/plans", json.dumps({verb: {"name": name, **members}}),
            {"Content-Type": "application/json"})
        self.assertIn(reason, answer.problem["detail"])

    def test_it_is_there_for_all_and_stays(self) -> None:
        client = self.cluster.client(1)
        self.assertEqual(client.put("tea", b"1", namespace="shop").status, 404)
        self.assertIn("shop is there", self.run_it("add", "shop", "--kind", "cas", "--ws", "3",
                                                   "--timeout-ms", "10000"))
        # The other proxy has not been asked for it, and knows it.
        self.assertEqual(client.put("tea", b"1", namespace="shop").status, 204)
        self.assertEqual(client.get("tea", "level=all", namespace="shop").body, b"1")
        self.assertRegex(self.run_it("list"),
                         r"(?m)^shop +cas +3 +2 +3 +strong +strong +1 +none .* none$")
        self.assertIn("done before", self.run_it("add", "shop", "--kind", "cas"))
        self.refuse("There is a namespace shop already, with another kind.",
                    "add_namespace", "shop", kind="lww")
        self.run_it("set", "shop", "--read", "eventual", "--value-max", "2")
        self.assertEqual(client.put("tea", b"123", namespace="shop").status, 413)
        self.assertIn("level=eventual",
                      client.get("tea", namespace="shop").headers["consistency-receipt"])
        self.restart_with_the_old_file()
        client = self.cluster.client(1)
        self.assertEqual(client.get("tea", "level=strong&timeout=20s", namespace="shop").body, b"1")

    def restart_with_the_old_file(self) -> None:
        node, proxy = self.cluster.nodes[0], self.cluster.proxies[1]
        node.terminate()
        node.start()
        proxy.terminate()
        with self.cluster.paused():
            proxy.start(wait=False)
            wait_until(lambda: proxy.get("/livez")[0] == 200, 30, "the proxy listens")
            # Its file lacks the namespace, and no node has said whether that is the newest map.
            self.assertEqual(self.cluster.client(1).get("tea", namespace="shop").slug,
                             "map-outdated")
        proxy.wait_ready()
        wait_until(lambda: self.cluster.reaches_all(1), 30, "all are back")

    def test_what_cannot_be_is_refused_before_anything_happens(self) -> None:
        before = self.cluster.proxies[0].get("/v1/cluster/map")
        said = self.run_it("set", "default", "--kind", "lww", status=1)
        self.assertIn("The kind of namespace default cannot change", " ".join(said.split()))
        for member, value in (("n", 2), ("rs", 3), ("ws", 3), ("idempotency_retention", 5)):
            self.refuse(f"The {member} of namespace default cannot change",
                        "set_namespace", "default", **{member: value})
        self.refuse("The cluster has no namespace store.", "set_namespace", "store", read="strong")
        self.refuse("Nothing of the namespace is to change.", "set_namespace", "default")
        self.refuse("rs + ws must be above n", "add_namespace", "store", kind="cas", rs=1)
        self.refuse("n must be at most 3", "add_namespace", "store", kind="cas", n=5)
        self.refuse("must be a lower-case letter", "add_namespace", "_cluster", kind="cas")
        self.refuse("a whole number from 1 to 60000", "set_namespace", "default", timeout_ms=0)
        self.assertEqual(self.cluster.proxies[0].get("/v1/cluster/map")[2], before[2])

    def test_a_ttl_in_kind_crdt_gets_a_warning(self) -> None:
        cluster = self.enterContext(Cluster(nodes=1))
        for name in "social", "bank":
            run = run_command(cluster.proxies[0], "namespace", "set", name, "--ttl", "1h")
            self.assertEqual("never expire" in run.stderr, name == "social")

    def test_a_first_weight_quota_ttl_or_fallback_is_set_while_a_node_is_down(self) -> None:
        self.cluster = cluster = self.enterContext(Cluster())
        cluster.nodes[2].terminate()
        self.run_it("set", "default", "--weight", "2", "--bytes-max", "1GB", "--ttl", "30d",
                    "--read-else", "eventual", "--read-within-ms", "50")
        cluster.nodes[2].start()
        wait_until(lambda: b"bytes_max" in (cluster.nodes[2].data / "MAP").read_bytes(), 30,
                   "the node has the new map")

    def test_listings_and_changes_work_on_a_quiet_cluster_after_restarts(self) -> None:
        """A process that starts gives all partitions the epoch of its map."""
        self.cluster = cluster = self.enterContext(Cluster())
        for number, (process, path) in enumerate([(cluster.proxies[0], "kv/default?order=key&"),
                                                  (cluster.proxies[0], "changes/bank?since=now&"),
                                                  (cluster.nodes[0], "sets/social?level=all&")]):
            self.run_it("add", f"shop-{number}", "--kind", "cas")
            process.terminate()
            process.start()
            wait_until(lambda: 3 == len(re.findall(
                rb"(?m)^quo_node_up{.*} 1$", cluster.proxies[0].get("/metrics")[2])),
                30, "all are up")
            answer = cluster.client().request("GET", f"/v1/{path}timeout=20s")
            self.assertEqual(answer.status, 200, answer)


class Removals(unittest.TestCase):
    """With one replica for each key, a single node that misses a removal is a quorum."""

    def run_it(self, *arguments):
        run = run_command(self.cluster.proxies[0], "namespace", *arguments)
        return run.returncode, " ".join((run.stdout + run.stderr).split())

    def test_a_name_is_not_given_again_while_the_old_namespace_may_be_served(self):
        namespaces = [{"id": 1, "name": "earlier", "kind": "lww"},
                      {"id": 2, "name": "shop", "kind": "cas", "n": 1}]
        self.cluster = cluster = self.enterContext(Cluster(proxies=2, namespaces=namespaces))
        client = cluster.client(1)
        client.put("tea", b"old", namespace="shop")
        snapshot = client.request("POST", "/v1/snapshots").json["id"]
        self.assertEqual(self.run_it("remove", "earlier", "--yes"), (
            0, "Namespace earlier is removed. The nodes free its space in the background."))
        cluster.nodes[2].pause()
        status, said = self.run_it("remove", "shop", "--yes")
        self.assertEqual(status, 1, said)
        self.assertIn("may still serve it: node-3 What to do", said)
        status, said = self.run_it("add", "shop", "--kind", "cas")
        self.assertEqual(status, 1, said)
        self.assertIn("perhaps under the same name: node-3.", said)

        # With most nodes silent, a proxy cannot know that the name is still free.
        self.assertEqual(client.get("tea", namespace="shop").slug, "namespace-not-found")
        cluster.nodes[1].pause()
        wait_until(lambda: client.get("tea", namespace="shop").slug == "map-outdated", 10,
                   "the proxy doubts its map")
        for node in cluster.nodes[1:]:
            node.resume()
        wait_until(lambda: cluster.reaches_all(0) and cluster.reaches_all(1), 30, "all are back")

        def add_unless_too_early():
            """A node that is back may not have confirmed the removal yet."""
            status, said = self.run_it("add", "shop", "--kind", "cas")
            return "perhaps under the same name: node-3." not in said and (status, said)

        status, said = wait_until(add_unless_too_early, 30, "node-3 confirms the removal")
        self.assertEqual(status, 0, said)
        # A node that has just come back may also confirm the new map late.
        self.assertRegex(said, r"^Namespace shop is there\.($| Not reached: node-[23]\. )")
        self.assertEqual(client.get("tea", namespace="shop").slug, "key-not-found")
        for path in ("/v1/kv/shop", "/v1/kv/shop/tea"):
            self.assertEqual(client.request("GET", f"{path}?snapshot={snapshot}").slug,
                             "snapshot-gone")
        cluster.nodes[2].kill()
        self.assertEqual(self.run_it("set", "shop", "--read", "quorum"), (
            0, "Namespace shop is changed. Not reached: node-3. A node learns of the change when "
               "it is back."))
        cluster.nodes[2].start()


if __name__ == "__main__":
    unittest.main()
