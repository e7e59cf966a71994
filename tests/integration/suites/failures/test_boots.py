#!/usr/bin/env python3
# labels: integration
"""A node whose data directory went back in time does not vote until it has caught up."""
import json
import re
import shutil
import subprocess
import time
import unittest

from cluster import BIN, PATIENCE, ROOT, Cluster, wait_until

KEYS = range(20)
# What a node that forgot waits at least: longer than any request here takes.
VOTE_WAIT_MS, TIMEOUT_MS = int(3000 * PATIENCE), int(2500 * PATIENCE)
CATCH_UP_SECONDS = 30


class BootsTest(unittest.TestCase):
    def setUp(self):
        self.cluster = Cluster(node_settings=f"vote_wait_ms = {VOTE_WAIT_MS};",
                               timeout_ms=TIMEOUT_MS)
        self.addCleanup(self.close)
        self.cluster.start()
        self.client = self.cluster.client()

    def close(self):
        failed = any(error for _, error in getattr(self._outcome, "errors", [])) or \
            not getattr(self._outcome, "success", True)
        self.cluster.__exit__(AssertionError if failed else None, None, None)

    def write(self, value, query="level=strong"):
        for key in KEYS:
            answer = self.client.put(f"k{key}", value, query)
            self.assertIn(answer.status, (201, 204), answer)

    def read(self, query="level=strong"):
        """What reads of all keys answer: values, or statuses where there is none."""
        answers = [self.client.get(f"k{key}", query) for key in KEYS]
        return {a.body.decode() if a.status == 200 else a.status for a in answers}

    def back_up(self, node):
        """Stops the node, copies its directory and starts it again, as an operator does."""
        copy = node.data.with_name(f"{node.name}.backup")
        node.terminate()
        subprocess.run(["cp", "-a", node.data, copy], check=True)
        node.start()
        wait_until(self.cluster.reaches_all, 30, "the proxy reaches all nodes")
        return copy

    def restore(self, node, copy):
        shutil.rmtree(node.data)
        subprocess.run(["cp", "-a", copy, node.data], check=True)
        node.start(wait=False)

    @staticmethod
    def is_early(began):
        """Whether no node that was started since then, and forgot, can vote yet. On a machine that
        stands still all may be over before it was looked at."""
        return time.monotonic() - began < VOTE_WAIT_MS / 1000

    def unready(self, node, words):
        """Waits until /readyz says so."""
        def says():
            status, _, body = node.get("/readyz")
            return status == 503 and re.search(words, body.decode())
        wait_until(says, 30, f"{node.name} says {words}: {node.get('/readyz')[2]}")

    def wait_until_seen(self, node):
        """The proxy says that it does not vote as soon as it reaches it again."""
        def up():
            nodes = json.loads(self.cluster.proxies[0].get("/v1/cluster")[2])["nodes"]
            return next((n for n in nodes if n["name"] == node.name and n["state"] == "up" and
                         n["partitions_not_voting"] is not None), None)
        seen = wait_until(up, 30, f"the proxy reaches {node.name}")
        if self.not_voting(node):  # else it has caught up by now
            self.assertGreater(seen["partitions_not_voting"], 0)

    def logs(self, node, words):
        wait_until(lambda: words in node.log(), 30, f"{node.name} logs {words}")

    def not_voting(self, node):
        return sum(node.metrics().get("quorate_node_partitions_not_voting", {}).values())


class Ordinary(BootsTest):
    def test_a_node_that_was_killed_votes_at_once(self):
        first, second, third = self.cluster.nodes
        self.write("old")
        for node in self.cluster.nodes:
            node.kill()
        for node in (first, second):
            node.start(wait=False)
        # The third is away, so both are needed.
        for node in (first, second):
            node.wait_ready()
            self.assertNotIn("voting.stopped", node.log())
        wait_until(lambda: self.read() == {"old"}, 30, "all is there")
        third.start()


class Restored(BootsTest):
    def add(self, times, query):
        for _ in range(times):
            for counter in range(5):
                answer = self.client.add(f"c{counter}", 1, query, namespace="social")
                self.assertEqual(answer.status, 204, answer)

    def sums(self, query):
        return {self.client.counter(f"c{counter}", query, namespace="social").json["value"]
                for counter in range(5)}

    def test_a_copy_catches_up_and_votes_again(self):
        node = self.cluster.nodes[1]
        self.write("old")
        self.add(10, "level=all")
        copy = self.back_up(node)
        self.write("new")
        self.add(30, "level=all")
        node.terminate()
        began = time.monotonic()
        self.restore(node, copy)
        self.unready(node, "does not vote in .* partitions: the data directory is a copy")
        not_voting = self.not_voting(node)
        if self.is_early(began):
            self.assertGreater(not_voting, 0)
        self.assertEqual(self.read(), {"new"})
        self.add(10, "level=quorum")
        self.assertEqual(self.sums("level=quorum"), {50})
        self.logs(node, "event=voting.stopped")
        self.wait_until_seen(node)
        wait_until(node.is_ready, CATCH_UP_SECONDS, "the copy votes")
        wait_until(self.cluster.reaches_all, 30, "the proxy reaches all nodes")
        self.assertEqual(self.not_voting(node), 0)
        self.logs(node, "event=voting.resumed")
        self.assertEqual(self.sums("level=all"), {50})
        # Its vote counts, and is right.
        self.cluster.nodes[0].terminate()
        self.assertEqual(self.read(), {"new"})
        self.add(10, "level=quorum")
        self.assertEqual(self.sums("level=quorum"), {60})


class Away(BootsTest):
    def test_a_copy_is_no_quorum_with_one_that_was_away(self):
        first, second, third = self.cluster.nodes
        self.write("old", "level=all")
        copy = self.back_up(second)
        third.terminate()
        self.write("new")
        second.terminate()
        first.terminate()
        third.start(wait=False)
        self.restore(second, copy)
        self.unready(second, "it waits for node-1")
        self.assertEqual(self.read(), {503})
        first.start()
        wait_until(lambda: self.read() == {"new"}, 30, "the newest values are there")


class Emptied(BootsTest):
    def test_an_emptied_store_is_noticed_and_the_operator_may_accept_the_loss(self):
        first, second, third = self.cluster.nodes
        self.write("old", "level=all")
        third.terminate()
        self.write("new")
        first.terminate()  # for good
        second.terminate()
        shutil.rmtree(second.data / "store")
        third.start(wait=False)
        second.start(wait=False)
        self.unready(second, "the store is empty, and was not; it waits for node-1")
        self.assertEqual(self.read(), {503})
        said = subprocess.run([BIN / "quorate-node", "--config", second.config, "--accept-loss"],
                              capture_output=True, text=True, check=True)
        self.assertRegex(said.stdout, "^node-2 will vote as soon as .* may be lost\n$")
        second.terminate()
        second.start()
        self.logs(second, "event=loss.accepted")
        wait_until(lambda: self.read() == {"old"}, 30, "the others have what there was")
        # The word was for one start.
        second.terminate()
        shutil.rmtree(second.data / "store")
        second.start(wait=False)
        self.unready(second, "the store is empty, and was not")
        self.assert_plans_do_not_count(second)

    def assert_plans_do_not_count(self, node):
        """It answers, and has not got back yet what a new node would copy."""
        new = self.cluster.start_waiting_node(4)
        self.cluster.nodes[0].start()
        wait_until(self.cluster.reaches_all, 30, "the proxy reaches all nodes")
        node.terminate()
        shutil.rmtree(node.data / "store")
        node.start(wait=False)
        self.unready(node, "the store is empty, and was not; it copies")
        self.wait_until_seen(node)
        spec = {"add": [{"name": new.name, "host": "127.0.0.1", "port": new.port}]}
        plan = self.client.request("POST", "/v1/cluster/plans", json.dumps(spec),
                                   {"Content-Type": "application/json"})
        self.assertEqual(plan.status, 201, plan)
        if self.not_voting(node):  # else it has everything by now
            self.assertEqual(plan.json["fewest_replicas"], 2)


class LostDisk(BootsTest):
    def test_a_new_disk_takes_its_place(self):
        """As deploy/docs/trouble.md says."""
        node = self.cluster.nodes[1]
        self.write("old")
        identity = (node.data / "IDENTITY").read_bytes()
        node.kill()
        shutil.rmtree(node.data)
        self.write("new")
        made = subprocess.run([ROOT / "deploy" / "remake-identity", self.cluster.cluster_id,
                               node.replica], stdout=subprocess.PIPE, check=True).stdout
        self.assertEqual(made, identity)
        node.data.mkdir()
        (node.data / "IDENTITY").write_bytes(made)
        node.start(wait=False)
        self.unready(node, "another node remembers a later state of this one")
        self.assertEqual(self.read(), {"new"})
        wait_until(node.is_ready, CATCH_UP_SECONDS, "the node votes")
        wait_until(self.cluster.reaches_all, 30, "the proxy reaches all nodes")
        self.cluster.nodes[0].terminate()
        self.assertEqual(self.read(), {"new"})


class Twins(BootsTest):
    def test_the_second_with_one_identity_is_refused(self):
        node = self.cluster.nodes[2]
        copy = self.back_up(node)
        twin = type(node)(self.cluster, "twin", "quorate-node", self.cluster.ports.take())
        twin.config.write_text(f'data = "{copy}";\nmap = "{self.cluster.folder}/map.json";\n'
                               f"listen : {{ port = {self.cluster.ports.take()}; }};\n"
                               f'admin : {{ host = "127.0.0.1"; port = {twin.http_port}; }};\n')
        self.cluster.nodes.append(twin)
        twin.start(wait=False)
        self.unready(twin, "is connected to another process with the same identity")
        self.logs(twin, "event=identity.twice")
        first = self.cluster.nodes[0]
        self.logs(first, "event=identity.refused node=node-3")
        self.assertTrue(node.is_ready())
        self.write("as before", "level=all")


class Moved(BootsTest):
    def test_a_cluster_that_was_copied_comes_back_by_itself(self):
        self.write("old", "level=all")
        for node in self.cluster.nodes:
            node.terminate()
        began = time.monotonic()
        for node in self.cluster.nodes:
            copy = node.data.with_name(f"{node.name}.moved")
            subprocess.run(["cp", "-a", node.data, copy], check=True)
            self.restore(node, copy)
        self.unready(self.cluster.nodes[0], "is a copy")
        read = self.read()
        if self.is_early(began):
            self.assertEqual(read, {503})
        for node in self.cluster.nodes:
            wait_until(node.is_ready, CATCH_UP_SECONDS, f"{node.name} votes")
        wait_until(lambda: self.read() == {"old"}, 30, "all is there")


if __name__ == "__main__":
    unittest.main()
