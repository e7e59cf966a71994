#!/usr/bin/env python3
# labels: integration sanitized
"""Several timelines, read as one."""
import json
import unittest

from cluster import ClusterTest, in_threads, wait_until


class MergedPages(ClusterTest):
    def names(self, count):
        return [f'{self.prefix}ü/"%41{number:04}' for number in range(count)]

    def append(self, names, value="x", **more):
        """Appends to each timeline, and returns the pairs of id and name, the newest first."""
        answer = self.client.request("POST", "/v1/batch", "\n".join(json.dumps(
            {"op": "append", "ns": "social", "key": name, "value": value, "level": "all", **more})
            for name in names))
        return sorted(((json.loads(line)["document"]["id"], name)
                       for line, name in zip(answer.body.splitlines(), names)), reverse=True)

    def merge(self, names, query="", client=None):
        return (client or self.client).request("POST", f"/v1/timelines/social:merge?{query}",
                                               json.dumps({"names": names}))

    def pages(self, names, query):
        cursor = ""
        while cursor is not None:
            page = self.merge(names, f"{query}&cursor={cursor}").json
            cursor = page["cursor"]
            yield page["entries"]

    def shown(self, names, query):
        return [(one["id"], one["timeline"]) for page in self.pages(names, query) for one in page]

    def test_cursors_lead_through_equal_ids_and_the_longest_names(self):
        names = [name + "n" * (1024 - len(name.encode())) for name in self.names(3)]
        oldest = self.append(names[:1])
        equal = oldest + self.append(names[1:], id=oldest[0][0])[::-1]
        newer = self.append(2 * names)
        self.assertEqual(self.shown(2 * names[::-1], "limit=1"), newer + equal)
        self.assertEqual(self.shown(names, f"limit=2&before={newer[0][0]}&after={oldest[0][0]}"),
                         newer[1:])

    def test_many_readers_of_a_thousand_names_are_all_served(self):
        def read(_):
            client = self.cluster.client()
            self.addCleanup(client.close)
            page = self.merge(names, "limit=20&timeout=30s", client).json
            self.assertEqual([(one["id"], one["timeline"]) for one in page["entries"]], newest)

        names = self.names(1000)
        newest = self.append(names[::9])[:20]
        in_threads(read, 4)

    def test_a_page_of_large_values_ends_early(self):
        names = self.names(10)
        self.append(7 * names, "v" * 65536)
        self.append(names[:1], "v" * 65537)
        self.assertEqual([[len(one.get("value", "")) for one in page]
                          for page in self.pages(names, "timeout=30s")],
                         [[0] + 64 * [65536], 6 * [65536]])

    def test_mistakes_are_explained(self):
        for names, query, words in (
                (self.names(1001), "", "1001 names; at most 1000"), ([], "", "no names"),
                (["a", ""], "", "number 2 is empty"), (["a" * 1025], "", "1025 bytes"),
                ("a", "", '{"names": ['), (["a"], "level=strong", "ask for eventual"),
                (["a"], "wait=1s", "no query parameter"), (["a"], "cursor=x.YQ", "cursor of"),
                (["a"], "cursor=" + 32 * "1", "cursor of"),
                (["a"], f"cursor={32 * '1'}.{1372 * 'A'}", "cursor of")):
            with self.subTest(words):
                answer = self.merge(names, query)
                self.assertEqual(answer.status, 400)
                self.assertIn(words, answer.problem["detail"])

    def test_keyed_entries_come_from_memory_in_one_round_trip(self):
        def hits():
            return sum(node.metric("quorate_node_record_cache_head_hits_total")
                       for node in self.cluster.nodes)
        names, entries, before = self.names(3), [], hits()
        for number, ttl in enumerate(({}, {"ttl": "1h"})):
            entries = self.append(names, **ttl, **{"idempotency-key": str(number)}) + entries
            for level in ("all", "quorum", "eventual"):
                answer = self.merge(names, f"level={level}")
                self.assertEqual([(one["id"], one["timeline"]) for one in answer.json["entries"]],
                                 entries)
                self.assertEqual(answer.receipt["rtt"], 1)
        self.assertGreater(hits(), before)

    def test_a_timeline_may_still_be_called_merge(self):
        self.client.request("POST", f"/v1/timelines/social/{self.prefix}:merge", "x")
        self.assertEqual(len(self.shown([f"{self.prefix}:merge"], "")), 1)


class OneNodeDown(ClusterTest):
    options = {"nodes": 4}

    def test_the_timeline_that_lacks_its_level_is_named(self):
        def merge(query):
            return self.client.request("POST", f"/v1/timelines/social:merge?{query}",
                                       json.dumps({"names": [*whole, lacking]}))
        self.cluster.nodes[0].kill()
        wait_until(lambda: not self.cluster.reaches_all(), 10, "the proxy misses the node")
        names = [f"author{number}" for number in range(60)]
        whole = [name for name in names if self.client.request(
            "GET", f"/v1/timelines/social/{name}?level=all").status == 200]
        lacking = max(set(names) - set(whole))
        self.assertRegex(merge("level=all").problem["detail"],
                         f'^Timeline "{lacking}" cannot be read.*node-1')
        self.assertRegex(merge("level=all&else=eventual").headers["Consistency-Receipt"],
                         "^level=eventual, asked=all")
        self.assertRegex(merge("level=quorum").headers["Consistency-Receipt"],
                         "^level=quorum, .* r=2, replies=2")


if __name__ == "__main__":
    unittest.main()
