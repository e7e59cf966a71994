#!/usr/bin/env python3
# labels: integration quick sanitized
"""A follower hears of every change since its position, through any proxy, or else gets 410."""
import json
import pathlib
import random
import shutil
import unittest

from cluster import Cluster, ClusterTest, Threads, wait_until
from stores.damage import flip_a_byte
from traffic.batches import LINES

JSON = {"Content-Type": "application/json"}


class Follower:
    """Keeps a copy of the keys with a prefix."""

    def __init__(self, client, namespace, prefix=""):
        self.client, self.path = client, f"/v1/changes/{namespace}?prefix={prefix}"
        self.position, self.copy, self.receipt = "now", {}, None

    def ask(self, query=""):
        return self.client.request("GET", f"{self.path}&since={self.position}{query}")

    def page(self, query=""):
        answer = self.ask(query)
        assert answer.status == 200, answer
        self.position, self.receipt = answer.json["position"], answer.receipt
        for item in answer.json["changes"]:
            if item.get("deleted"):
                self.copy.pop(item["key"], None)
            elif "key" in item:
                self.copy[item["key"]] = item.get("value")
        return answer.json

    def follow(self, query="&values=1"):
        """Returns the items up to the first complete page."""
        items = []
        for _ in range(1000):
            page = self.page(query)
            items += page["changes"]
            if page["complete"]:
                return items
        raise AssertionError("no page is complete")


class ChangesTest(ClusterTest):
    def follower(self, namespace=None, prefix=None):
        follower = Follower(self.client, namespace or self.namespace,
                            self.prefix if prefix is None else prefix)
        # At a lower level, a node that is late for since=now could repeat earlier writes.
        wait_until(lambda: follower.ask("&level=all").status == 200, 30, "all nodes vote")
        self.assertEqual(follower.page("&level=all")["changes"], [])
        return follower

    def put_all(self, values, namespace="default", level="quorum"):
        line = {"op": "put", "ns": namespace, "level": level}
        body = "".join(json.dumps({**line, "key": key, "value": value}) + "\n"
                       for key, value in values.items()).encode()
        answer = self.client.request("POST", "/v1/batch", body=body, headers=LINES)
        statuses = {json.loads(line)["status"] for line in answer.body.splitlines()[:-1]}
        self.assertEqual(statuses, {204}, answer)

    def assert_problem(self, answer, status, slug, words=""):
        self.assertEqual((answer.status, answer.slug), (status, slug), answer)
        self.assertIn(words, json.loads(answer.body)["detail"])


class Following(ChangesTest):
    options = {"proxies": 2}

    def test_a_page_has_a_receipt(self):
        receipt = self.client.request("GET", "/v1/changes/bank?since=now").receipt
        self.assertEqual((receipt["level"], receipt["replies"], sorted(receipt["replicas"])),
                         ("strong", 3, ["node-1", "node-2", "node-3"]))

    def test_values_and_deletes_come_in_every_kind_and_through_any_proxy(self):
        k = self.prefix
        for ns in ("default", "bank", "cache", "social"):
            self.client.put(k + "old", b"before", "level=all", ns)
            self.client.put(k + "gone", b"before", "level=all", ns)
            follower = self.follower(ns)
            follower.client = self.cluster.client(1)
            self.client.put("other-" + k, b"x", "level=all", ns)
            self.client.put(k + "a", b"1", "level=all", ns)
            etag = self.client.put(k + "a", b'{"n":2}', "level=all&ttl=1h", ns,
                                   headers=JSON).headers["ETag"]
            self.client.put(k + "long", bytes(70000), "level=all", ns)
            self.client.delete(k + "gone", "level=all", ns)
            items = follower.follow()
            listed = self.client.request("GET", f"/v1/kv/{ns}?prefix={k}&values=1").json["keys"]
            self.assertEqual(sorted(items, key=lambda item: item["key"])[::2], listed[:2])
            self.assertEqual([item["key"] for item in items if item.get("deleted")], [k + "gone"])
            self.assertEqual((listed[0]["etag"], follower.copy),
                             (etag, {k + "a": {"n": 2}, k + "long": None}))
            # A late node that the page has skipped repeats its items in a later one.
            while follower.receipt["replies"] < 3:
                for item in follower.follow():
                    self.assertIn(item, items)
            self.assertEqual(follower.follow(), [])

    def test_a_page_has_at_most_limit_items(self):
        follower = self.follower()
        values = {f"{self.prefix}{number}": str(number) for number in range(50)}
        self.put_all(values)
        page = follower.page("&limit=7&values=1")
        self.assertEqual((len(page["changes"]), page["complete"]), (7, False))
        follower.follow("&limit=7&values=1")
        self.assertEqual(follower.copy, values)

    def test_collections_are_named(self):
        k, follower = self.prefix, self.follower("social")
        ids = [self.client.request("POST", f"/v1/timelines/social/{k}t?level=all", body=b"x",
                                   headers=headers).json["id"]
               for headers in ({}, {"Idempotency-Key": '"once"'})]
        for name in (k + "s", "other-" + k):
            self.client.request("POST", f"/v1/sets/social/{name}:add?level=all",
                                body=b'{"elements":["e"]}', headers=JSON)
        self.client.add(k + "c", 5, "level=all", "social")
        self.assertCountEqual(follower.follow(), [
            *({"timeline": k + "t", "entry": entry} for entry in ids),
            {"set": k + "s", "element": "e"}, {"counter": k + "c"}])

    def test_a_waiting_request_is_woken_by_a_key_or_a_collection(self):
        proxy = self.cluster.proxies[0]
        for write, named in ((lambda: self.client.put(self.prefix, b"", "", "social"), "key"),
                             (lambda: self.client.add(self.prefix, 1, "", "social"), "counter")):
            wait_until(self.cluster.owes_nothing, 30, "nothing is on its way")
            follower, pages = self.follower("social"), []
            follower.client = self.cluster.client()
            made, told = (proxy.metric(f"quo_{name}_total")
                          for name in ("change_pages", "waits_told"))
            with Threads(lambda _: pages.append(follower.page("&wait=9s")), 1):
                wait_until(lambda: proxy.metric("quo_change_pages_total") > made, 10, "it waits")
                write()
            self.assertEqual(pages[0]["changes"][0][named], self.prefix)
            self.assertGreater(proxy.metric("quo_waits_told_total"), told)

    def test_a_wait_that_runs_out_moves_the_position(self):
        follower = self.follower()
        before = follower.position
        self.client.put("other-" + self.prefix, b"x", "level=all")
        page = follower.page("&wait=1ms")
        self.assertEqual((page["changes"], page["complete"]), ([], True))
        self.assertNotEqual(page["position"], before)

    def test_a_tail_names_what_was_written_before_its_snapshot(self):
        k, follower = self.prefix, Follower(self.client, "bank", self.prefix)
        self.client.put(k + "early", b"x", "level=all", "bank")
        self.assertEqual(follower.follow("&level=all&wait=20s"), [])
        self.put_all({k + "a": "1", k + "b": "2"}, "bank", "all")
        snapshot = self.client.request("POST", "/v1/snapshots")
        self.client.put(k + "late", b"x", "level=all", "bank")
        query = f"&limit=1&snapshot={snapshot.json['id']}"
        self.assertEqual({(item["key"], len(item)) for item in follower.follow(query)},
                         {(k + "a", 2), (k + "b", 2)})
        self.assert_problem(follower.ask(), 400, "bad-position")
        self.client.request("DELETE", snapshot.headers["Location"])
        self.assert_problem(follower.ask(query), 410, "snapshot-gone")

    def test_mistakes_are_refused(self):
        position, snapshot = self.follower(prefix="p").position, "1" * 32
        for target, slug in (
                ("default", "bad-query"), ("default?since=", "bad-position"),
                (f"default?prefix=p&since={position[:-4]}", "bad-position"),
                (f"default?prefix=q&since={position}", "bad-position"),
                (f"bank?prefix=p&since={position}", "bad-position"),
                ("default?since=now&level=eventual", "bad-consistency"),
                ("default?since=now&values=lines", "bad-query"),
                ("default?since=now&limit=1001", "bad-query"),
                (f"default?since=now&snapshot={snapshot}", "bad-query"),
                (f"default?prefix=p&since={position}&snapshot={snapshot}&values=1", "bad-query"),
                (f"default?prefix=p&since={position}&snapshot={snapshot}&wait=1s", "bad-query")):
            with self.subTest(target):
                self.assert_problem(self.client.request("GET", f"/v1/changes/{target}"), 400, slug)


class Faults(ChangesTest):
    """Each test has a cluster of its own."""

    @classmethod
    def setUpClass(cls):
        pass

    @classmethod
    def tearDownClass(cls):
        pass

    def setUp(self):
        self.cluster = Cluster(node_settings="vote_wait_ms = 1000; write_buffer_bytes = 1048576;")
        self.addCleanup(self.cluster.__exit__, None, None, None)
        self.cluster.start()
        self.node = self.cluster.nodes[0]
        super().setUp()

    def restart(self, **environment):
        self.node.terminate()
        self.node.environment.update(environment)
        self.node.start()
        self.cluster.wait_for_links()

    def test_a_follower_outlives_restarts_and_an_emptied_node(self):
        follower, (first, second, third) = self.follower(prefix=""), self.cluster.nodes
        self.put_all({"a": "1", "b": "1"}, level="all")
        third.kill()
        self.client.delete("a", "level=quorum")
        follower.follow()
        self.assert_problem(follower.ask("&level=all"), 503, "quorum-unavailable", "node-3")
        self.put_all({"c": "1"})
        second.kill()
        wait_until(lambda: follower.ask().slug == "quorum-unavailable", 10, "there is no quorum")
        first.terminate()
        shutil.rmtree(first.data / "store")
        for node in (third, second, first):
            node.start(wait=False)
        self.cluster.wait_for_links()
        wait_until(lambda: Follower(self.client, "default").ask("&level=all").status == 200, 30,
                   "the emptied node votes in all partitions")
        second.kill()
        follower.follow()
        self.assertEqual(follower.copy, {"b": "1", "c": "1"})

    def go_back_after_a_write(self, put_back):
        """Copies all directories, lets a follower see one more write, and has `put_back` restore
        the stopped nodes. Returns the follower."""
        self.put_all({"a": "1"}, level="all")
        for node in self.cluster.nodes:
            node.terminate()
            shutil.copytree(node.data, f"{node.data}-copy")
        self.start(self.cluster.nodes)
        follower = self.follower(prefix="")
        self.put_all({"a": "2"}, level="all")
        # A page may skip a late node, whose cursor would then not show the loss.
        wait_until(lambda: follower.page()["complete"] and follower.receipt["replies"] == 3, 30,
                   "the position has passed the write on all nodes")
        for node in self.cluster.nodes:
            node.terminate()
            put_back(node.data, pathlib.Path(f"{node.data}-copy"))
        return follower

    def start(self, nodes):
        for node in nodes:
            node.start(wait=False)
        if all(node.is_running() for node in self.cluster.nodes):
            wait_until(lambda: Follower(self.client, "default").ask("&level=all").status == 200, 30,
                       "all nodes vote")

    def assert_ends(self, follower):
        """With one node down, and then with all, whose lists have grown past the cursors."""
        self.start(self.cluster.nodes[:2])
        wait_until(lambda: self.is_refused(follower), 10, "the position is too old")
        self.start(self.cluster.nodes[2:])
        self.put_all({f"b{number}": "1" for number in range(9)}, level="all")
        snapshot = self.client.request("POST", "/v1/snapshots").json["id"]
        for query in ("", f"&snapshot={snapshot}"):
            self.assert_problem(follower.ask(query), 410, "position-too-old", "node-")
        fresh = self.follower(prefix="")
        self.put_all({"c": "1"})
        fresh.follow()
        self.assertEqual(fresh.copy, {"c": "1"})

    def is_refused(self, follower):
        answer = follower.ask("&timeout=300")
        self.assertNotEqual(answer.status, 200, answer)
        return answer.status == 410

    def test_a_position_ends_when_all_nodes_come_back_from_copies(self):
        def put_back(data, copy):
            shutil.rmtree(data)
            copy.rename(data)
        self.assert_ends(self.go_back_after_a_write(put_back))

    def test_a_position_ends_when_all_volumes_are_rolled_back_unnoticed(self):
        def put_back(data, copy):
            shutil.rmtree(data / "store")
            (copy / "store").rename(data / "store")
            (data / "LIFE").write_bytes((copy / "LIFE").read_bytes())
        self.assert_ends(self.go_back_after_a_write(put_back))
        self.assertNotIn("voting.stopped", self.node.log())

    def test_a_position_outlives_nodes_that_are_emptied_one_after_the_other(self):
        self.put_all({"a": "1"}, level="all")
        follower = self.follower(prefix="")
        self.put_all({"b": "1"}, level="all")
        for node in self.cluster.nodes:
            node.terminate()
            shutil.rmtree(node.data / "store")
            self.start([node])
        self.restart()
        follower.follow()
        self.assertEqual(follower.copy, {"a": "1", "b": "1"})

    def test_a_list_that_was_switched_off_has_a_break(self):
        follower = self.follower()
        self.restart(QUORATE_NODE_CHANGES_BYTES="0")
        self.assert_problem(Follower(self.client, "bank").ask(), 409, "changes-off", "node-1")
        self.assertEqual(follower.follow(), [])
        self.restart(QUORATE_NODE_CHANGES_BYTES="1000000")
        self.assert_problem(follower.ask("&wait=9s"), 410, "position-too-old", "node-1")
        self.assertEqual(self.follower().follow(), [])

    def write_long_keys(self, count):
        chance = random.Random(count)
        self.put_all({chance.randbytes(1500).hex(): "" for _ in range(count)}, level="all")

    def test_a_trimmed_list_makes_old_positions_too_old(self):
        self.restart(QUORATE_NODE_CHANGES_BYTES="100000")
        late, current = self.follower(), self.follower()

        def has_followed_node():
            """A late node keeps its old cursor, and the line there is soon trimmed."""
            current.follow()
            return "node-1" in current.receipt["replicas"]

        for count in range(20, 40):
            self.write_long_keys(count)
            wait_until(has_followed_node, 30, "node-1 answers in time")
        self.restart()
        refusal = wait_until(lambda: (answer := late.ask()).status != 200 and [answer], 30,
                             "node-1 answers in time")
        self.assert_problem(*refusal, 410, "position-too-old", "node-1")
        self.assertEqual(current.follow(), [])
        wait_until(lambda: self.node.metric("quorate_node_changes_trimmed_total") > 0, 10,
                   "the metric shows the trimmed lines")
        self.assertEqual(self.cluster.nodes[1].metric("quorate_node_changes_trimmed_total"), 0)

    def test_a_damaged_block_of_the_list_is_a_gap(self):
        follower = self.follower()
        for count in range(1, 6):
            self.write_long_keys(count)
        self.restart()
        self.node.terminate()
        tables = [path for path in (self.node.data / "store").glob("*.sst")
                  if b"default" in path.read_bytes()[-2000:]]
        flip_a_byte(max(tables, key=lambda path: path.stat().st_size), 0.4)
        self.restart()
        wait_until(lambda: follower.ask().status == 410, 10, "the position is too old")
        self.assertIn("a part of the list of changes", self.node.log())
        follower = self.follower(prefix="")
        self.put_all({"a": "1"}, level="all")
        follower.follow()
        self.assertEqual(follower.copy, {"a": "1"})


class WithoutList(ChangesTest):
    options = {"node_settings": "changes_bytes = 0;"}

    def test_a_restarted_node_still_fetches_just_the_keys_that_it_missed(self):
        """If the others read their stores instead, they send pages, and get no queries."""
        def count_queries():
            return sum(node.metric("quorate_node_queries_total") for node in others)

        *others, restarted = self.cluster.nodes
        restarted.terminate()
        for number in range(20):
            self.assertLess(self.client.put(f"k{number}", b"x", "", "bank").status, 300)
        before = count_queries()
        restarted.start()
        wait_until(lambda: count_queries() >= before + 20, 30, "each key is asked for")


if __name__ == "__main__":
    unittest.main()
