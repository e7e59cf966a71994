#!/usr/bin/env python3
# labels: integration plain
"""With any one node down, no request of the example bank or the example feed fails."""
import json
import os
import re
import shutil
import subprocess
import sys
import unittest
import urllib.request

from cluster import ROOT, ClusterTest, die_with_parent

sys.path[:0] = [str(ROOT / "api/clients/python"), str(ROOT / "api/examples/bank")]
import bank  # noqa: E402
import quorate  # noqa: E402

OPENER = urllib.request.build_opener(urllib.request.ProxyHandler({}))
LIKES = 15  # so that some belong to the node that is down


@unittest.skipUnless(shutil.which("node"), "Node.js is not installed (package nodejs)")
class NodeDown(ClusterTest):
    def setUp(self):
        super().setUp()
        url = f"http://127.0.0.1:{self.cluster.proxies[0].http_port}"
        self.bank = bank.Bank(self.enterContext(quorate.Quorate(url, timeout=20)))
        server = self.enterContext(subprocess.Popen(
            ["node", ROOT / "api/examples/feed/server.mjs", "0"], stdout=subprocess.PIPE, text=True,
            env={"PATH": os.environ["PATH"], "QUORATE_URL": url}, preexec_fn=die_with_parent))
        self.addCleanup(server.kill)
        self.site = re.search(r"http\S+", server.stdout.readline())[0]
        self.likes = {}  # by post; None once it is deleted

    def call(self, method, target):
        with OPENER.open(urllib.request.Request(self.site + target, method=method)) as answer:
            return json.load(answer)

    def assert_likes(self):
        for post, count in self.likes.items():
            answer = self.client.request("GET", f"/v1/counters/social/likes%2F{post}?level=quorum")
            self.assertEqual((answer.status, answer.json),
                             (200, {"value": count}) if count else (404, None), answer)

    def use_bank(self, name):
        self.bank.open(name)
        for turn in 2 * list(range(5)):
            self.bank.pay(f"{name}-{turn}", "vault", name, 1)
        self.assertEqual([one.balance for one in self.bank.statement(name)], [0, 1, 2, 3, 4, 5])
        self.assertEqual(self.bank.audit(), [])

    def use_feed(self, name):
        user = f"user={name}"
        self.call("PUT", f"/profile?{user}&text=Countess")
        self.assertEqual(self.call("GET", f"/profile?{user}"), "Countess")
        self.call("PUT", f"/follow?{user}&author=grace")
        posts = [self.call("PUT", f"/post?{who}&text=hello") for who in (user, user, "user=grace")]
        for post in LIKES * posts:
            self.call("PUT", f"/like?post={post}")
        self.likes.update(dict.fromkeys(posts, LIKES))
        self.assert_likes()
        self.assertIn(posts[1], [one["id"] for one in self.call("GET", f"/home?{user}")])
        self.call("DELETE", f"/posts?{user}&keep=1")
        self.call("DELETE", f"/follow?{user}&author=grace")
        self.call("DELETE", f"/user?{user}")
        self.likes.update(dict.fromkeys(posts[:2]))
        self.assert_likes()

    def test_a_profile_on_one_node_does_not_block_home_feeds(self):
        """All users share the server's session, whose pages then need every replica."""
        post = self.client.request("POST", "/v1/timelines/social/posts%2Falan?level=all", "hello")
        first, second, _ = self.cluster.nodes
        first.kill()
        self.addCleanup(first.start)
        second.kill()
        self.call("PUT", "/profile?user=edsger&text=alone")
        second.start()
        self.assertEqual(self.call("GET", "/home?user=alan")[0]["id"], post.json["id"])

    def test_without_each_node(self):
        """The node stays down, so a client's retries cannot hide a request that needs it."""
        self.bank.open("vault")
        for number, node in enumerate(self.cluster.nodes):
            node.kill()
            try:
                self.use_bank(f"ada{number}")
                self.use_feed(f"ada{number}")
            finally:
                node.start()
            self.cluster.wait_for_links()
        self.assert_likes()


if __name__ == "__main__":
    unittest.main()
