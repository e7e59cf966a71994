#!/usr/bin/env python3
# labels: integration plain
"""A follower of a timeline misses no copy, however many entries it lands behind. The libraries get
small limits here, because their own would take millions of entries and hours."""
import itertools
import json
import threading
import unittest
import urllib.parse
from typing import Any
from unittest import mock

from clients import javascript
from clients.javascript import quorate
from cluster import PATIENCE, ClusterTest, wait_until

LIMITS = {"SEEN_MAX": 200, "OLDER_MAX": 600, "SWEEP_RATE": 10 ** 9, "SWEEP_SECONDS": 0,
          "SWEEP_TIME": 0}
SHRINK = """
import { registerHooks } from 'node:module';
const limits = %s;
registerHooks({ load(url, context, next) {
    const loaded = next(url, context);
    if (url.endsWith('/following.js'))
        loaded.source = `${loaded.source}`.replace(/(\\w+) = \\d+/g,
            (all, name) => name in limits ? `${name} = ${limits[name]}` : all);
    return loaded;
} });
""" % json.dumps(LIMITS)


class FollowerTest(ClusterTest):
    cluster: Any
    options: dict[str, Any] = {"nodes": 1}

    def setUp(self) -> None:
        super().setUp()
        self.url = f"http://127.0.0.1:{self.cluster.proxies[0].http_port}"
        self.q = self.enterContext(quorate.Quorate(self.url, timeout=60))
        self.home = f"{self.prefix}home"
        self.path = f"/v1/timelines/social/{self.home}"
        self.follower = self.connect().follow_timeline("social", self.home)
        # A follower that has missed an entry would wait for it for good.
        watchdog = threading.Timer(300 * PATIENCE, self.follower.close)
        watchdog.start()
        self.addCleanup(watchdog.cancel)

    def connect(self) -> Any:
        self.enterContext(mock.patch.multiple(quorate.following, create=True, **LIMITS))
        return self.q

    def expect(self, *texts: str) -> None:
        self.assertCountEqual([one.text for one in itertools.islice(self.follower, len(texts))],
                              texts)

    def append(self, count: int) -> None:
        """The follower has swept once it shows the entry that comes after the others."""
        self.q.batch({"op": "append", "ns": "social", "key": self.home, "value": "x"}
                     for _ in range(count))
        self.expect(*count * ["x"])
        self.q.append("social", self.home, "last")
        self.expect("last")

    def post(self, text: str) -> str:
        return str(self.q.post("social", self.prefix, text, []))

    def post_far_apart(self) -> dict[str, str]:
        posts = {}
        for text in "oldest", "older", "old":
            posts[text] = self.post(text)
            self.append(230)
        return posts

    def copy(self, text: str, post: str) -> None:
        self.q.post("social", self.prefix, text, [self.home], entry_id=post)


class InNode(FollowerTest):
    def connect(self) -> Any:
        if not javascript.NODE:
            self.skipTest("node is not installed (package nodejs)")
        program = javascript.Node(
            NODE_OPTIONS=f"--import=data:text/javascript,{urllib.parse.quote(SHRINK)}")
        self.addCleanup(program.close)
        return javascript.Client(program, self.url, timeout=60)


class Python(FollowerTest):
    def test_each_copy_comes_once_among_edits_and_deletes(self) -> None:
        posts = self.post_far_apart()
        ids = [entry.id for entry in self.q.entries("social", self.home)]
        for one in ids[-240:-220]:
            self.q.delete_entry("social", self.home, one)
        edit = self.client.request("PUT", f"{self.path}/entries/{ids[-1]}", b"edited")
        self.assertLess(edit.status, 300, edit)
        for text, post in posts.items():
            self.copy(text, post)
        self.expect(*posts)
        for _ in range(4):
            self.append(0)

    def test_it_fails_rather_than_forget_entries(self) -> None:
        with self.assertRaisesRegex(Exception, "more than 600 entries .* use follow_?[cC]hanges"):
            self.append(900)

    def test_a_timeline_that_is_trimmed_has_no_limit(self) -> None:
        post = self.post("late")
        for _ in range(5):
            self.append(300)
            self.q.delete_timeline("social", self.home, keep=10)
        self.copy("late", post)
        self.expect("late")


class Node(InNode, Python):
    pass


class PythonSealed(FollowerTest):
    def test_entries_are_forgotten_only_after_a_last_look(self) -> None:
        # One sweep may still come before the entries are sealed, and cannot reach all of these.
        posts = self.post_far_apart()
        for text, post in posts.items():
            self.copy(text, post)
        newest = self.q.append("social", self.home, "newest")
        self.cluster.shorten_grace(8 * PATIENCE)
        wait_until(lambda: (self.client.request("GET", f"{self.path}?level=quorum")
                            .json["complete-before"] or "") > newest, 60, "the entries are sealed")
        self.expect(*posts, "newest")
        self.append(700)


class NodeSealed(InNode, PythonSealed):
    pass


if __name__ == "__main__":
    unittest.main()
