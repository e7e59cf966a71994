#!/usr/bin/env python3
# labels: integration
"""The lines of a batch keep their order for each record, and wait no more than that takes."""
import itertools
import json
import re
import unittest

from cluster import in_threads
from traffic.batches import BatchTest

WINDOW = 32


class Order(BatchTest):
    options = {"proxies": 2, "proxy_settings": "loops = 2;"}

    def count(self, metric, processes):
        return sum(one.metric(metric) for one in processes)

    def assert_versions_rise(self, answers):
        tags = [one["etag"] for one in answers if one["status"] < 300]
        self.assertGreater(len(tags), len(answers) / 2)
        self.assertEqual(tags, sorted(set(tags)))

    def test_writes_of_one_key_share_ballots_in_their_order(self):
        for ns, op in (("default", "put"), ("bank", "patch")):
            before = self.count("quorate_node_accepts_total", self.cluster.nodes)
            answers, summary = self.lines(
                *(self.line(op, ns=ns, value=json.dumps({"step": step})) for step in range(500)),
                self.line("get", ns=ns))
            self.assertEqual(summary["failed"], 0)
            self.assertEqual(json.loads(answers.pop()["value"]), {"step": 499})
            self.assert_versions_rise(answers)
            ballots = (self.count("quorate_node_accepts_total", self.cluster.nodes) - before) / 3
            self.assertLess(ballots, 81)

    def test_blind_writes_of_one_key_share_commits_in_their_order(self):
        for ns, level in itertools.product(("cache", "social", "default"), ("strong", "eventual")):
            with self.subTest(ns=ns, level=level):
                before = self.count("quorate_node_stores_total", self.cluster.nodes)
                answers, summary = self.lines(
                    *(self.line("put", self.prefix + level, ns=ns, value=str(step), level=level)
                      for step in range(500)),
                    self.line("get", self.prefix + level, ns=ns, level="all"))
                self.assertEqual(summary["failed"], 0)
                read = answers.pop()
                self.assertEqual((read["value"], read["etag"]), ("499", answers[-1]["etag"]))
                self.assert_versions_rise(answers)
                stores = self.count("quorate_node_stores_total", self.cluster.nodes) - before
                self.assertLess(stores / 3, 81)

    def test_the_last_of_puts_and_deletes_decides(self):
        put, delete = self.line("put", ns="cache", value="1"), self.line("delete", ns="cache")
        for writes, status in ([put, delete, put], 200), ([delete, put, delete], 404):
            answers, _ = self.lines(*writes, self.line("get", ns="cache"))
            self.assertEqual([one["status"] for one in answers], [204, 204, 204, status])

    def test_the_order_holds_among_rivals(self):
        def write(number):
            client = self.cluster.client(number % 2)
            level = ("strong", "strong", "session", "eventual")[number]
            for ns in "default", "cache":
                self.assert_versions_rise(self.lines(
                    *(self.line("put", ns=ns, value=str(step), level=level)
                      for step in range(200)), client=client)[0])

        in_threads(write, 4)

    def test_additions_with_bounds_take_their_turns(self):
        """Each withdrawal needs the deposit before it, so it must not begin beside that."""
        lines = [self.line("add", ns="bank", **members)
                 for _ in range(20) for members in ({"by": 5}, {"by": -5, "min": 0})]
        before = self.count("quorate_node_accepts_total", self.cluster.nodes)
        answers, _ = self.lines(*lines)
        self.assertEqual([one["document"]["value"] for one in answers], 20 * [5, 0])
        accepts = self.count("quorate_node_accepts_total", self.cluster.nodes) - before
        self.assertGreaterEqual(accepts, 2 * len(lines))

    def test_a_line_sees_the_earlier_lines_of_its_session(self):
        token = self.client.put(self.prefix, b"before", "level=session").headers["Session-Token"]
        session = {"level": "session", "session_token": token}
        others = [self.line("get", f"{self.prefix}{number}") for number in range(WINDOW)]
        for between in ([], others):
            answers, _ = self.lines(
                self.line("put", value="after", **session), *between, self.line("get", **session))
            self.assertEqual(answers[-1]["etag"], answers[0]["etag"])
        answers, _ = self.lines(*(line for step in range(100) for line in (
            self.line("put", value=str(step), **session), self.line("get", **session))))
        self.assertEqual([one["value"] for one in answers[1::2]], list(map(str, range(100))))
        # One reply is enough only for the very version that the line's token names.
        self.assertTrue(any("replies=1" in one["consistency-receipt"] for one in answers[1::2]))

    def test_a_line_waits_only_for_its_own_record(self):
        """An eventual write gets its version when it begins."""
        weak = {"ns": "social", "level": "eventual"}
        chain = [self.line("put", value="1", **weak), self.line("get", **weak)] * 6
        answers, _ = self.lines(*chain, self.line("append", value="post", **weak),
                                self.line("add-elements", elements=["a"], **weak),
                                self.line("put", self.prefix + "other", value="1", **weak))
        last_put, *others = (one["consistency-receipt"].split('version="')[1]
                             for one in (answers[len(chain) - 2], *answers[len(chain):]))
        self.assertLess(max(others), last_put)

    def test_large_answers_behind_a_waiting_line_do_not_stop_the_batch(self):
        self.client.put(self.prefix + "large", b"x" * 300_000)
        chain = [self.line("put", value="1"), self.line("get")] * 8
        _, summary = self.lines(*chain, *[self.line("get", self.prefix + "large")] * 3)
        self.assertEqual((summary["lines"], summary["failed"]), (19, 0))


class Stall(BatchTest):
    """While the nodes stand still, a line that waits for another begins only after its timeout."""

    def run_stalled(self, lines):
        with self.cluster.paused():
            return self.lines(*lines)[0]

    def count_begun_within(self, ms, answers):
        """An eventual write gets its version, whose first digits are the time, when it begins."""
        began = [int(found[1], 16) for one in answers
                 if (found := re.search('version="(.{12})', one["consistency-receipt"]))]
        return sum(moment < min(began) + ms for moment in began)

    def test_a_sequence_begins_with_few_writes(self):
        """After the first, four go together and only their last is sent. The rest go alone."""
        answers = self.run_stalled(
            8 * [self.line("put", ns="cache", value="1", level="eventual", timeout="200ms")])
        self.assertEqual([one["outcome"] for one in answers[:6]],
                         ["unknown", *3 * ["not-applied"], "unknown", "unknown"])
        self.assertNotIn("version=", answers[1]["consistency-receipt"])
        self.assertIn("node-3", answers[1]["problem"]["detail"])

    def test_a_fan_out_fills_the_window(self):
        """All that runs at once shares a commit, so this count decides what a fan-out costs."""
        def fan_out(**options):
            return [self.line(op, f"{self.prefix}{user}", ns="social", **more, **options)
                    for user in range(WINDOW // 2)
                    for op, more in (("add", {"by": 1}), ("append", {"value": "post"}))]

        self.lines(*fan_out())  # The proxy learns from this that the answers are small.
        appends = self.run_stalled(fan_out(level="eventual", timeout="1s"))[1::2]
        self.assertEqual(self.count_begun_within(400, appends), WINDOW // 2)


if __name__ == "__main__":
    unittest.main()
