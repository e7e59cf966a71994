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
LIKES = 30  # so that some belong to the node that is down


class NodeDown(ClusterTest):
    def setUp(self):
        super().setUp()
        self.url = f"http://127.0.0.1:{self.cluster.proxies[0].http_port}"

    def without_each_node(self, use):
        """The node stays down, so a client's retries cannot hide a request that needs it."""
        for number, node in enumerate(self.cluster.nodes):
            node.kill()
            try:
                use(number)
            finally:
                node.start()
            self.cluster.wait_for_links()

    def test_the_bank(self):
        def use(number):
            books.open(f"ada{number}")
            for turn in 2 * list(range(10)):
                books.pay(f"{number}-{turn}", "vault", f"ada{number}", 1)
            self.assertEqual(books.statement(f"ada{number}")[1], 10)
            self.assertEqual(books.audit(), [])

        books = bank.Bank(self.enterContext(quorate.Quorate(self.url, timeout=20)))
        books.open("vault")
        self.without_each_node(use)

    @unittest.skipUnless(shutil.which("node"), "Node.js is not installed (package nodejs)")
    def test_the_feed(self):
        def call(method, target):
            with OPENER.open(urllib.request.Request(site + target, method=method)) as answer:
                return json.load(answer)

        def likes(post):
            return self.client.request("GET", f"/v1/counters/social/likes%2F{post}?level=quorum")

        def use(number):
            user = f"user=ada{number}"
            call("PUT", f"/profile?{user}&text=Countess")
            self.assertEqual(call("GET", f"/profile?{user}"), "Countess")
            call("PUT", f"/follow?{user}&author=grace")
            posts = [call("PUT", f"/post?{who}&text=hello") for who in (user, user, "user=grace")]
            for post in LIKES * posts:
                call("PUT", f"/like?post={post}")
            self.assertEqual([likes(post).json for post in posts], 3 * [{"value": LIKES}])
            self.assertIn(posts[1], [one["id"] for one in call("GET", f"/home?{user}")])
            call("DELETE", f"/posts?{user}&keep=1")
            call("DELETE", f"/follow?{user}&author=grace")
            call("DELETE", f"/user?{user}")
            deleted.extend(posts[:2])
            kept.append(posts[2])
            self.assertEqual({likes(post).status for post in deleted}, {404})
            self.assertEqual({likes(post).json["value"] for post in kept}, {LIKES})

        server = self.enterContext(subprocess.Popen(
            ["node", ROOT / "api/examples/feed/server.mjs", "0"], stdout=subprocess.PIPE, text=True,
            env={"PATH": os.environ["PATH"], "QUORATE_URL": self.url}, preexec_fn=die_with_parent))
        self.addCleanup(server.kill)
        site, deleted, kept = re.search(r"http\S+", server.stdout.readline())[0], [], []
        self.without_each_node(use)


if __name__ == "__main__":
    unittest.main()
