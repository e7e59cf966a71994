#!/usr/bin/env python3
# labels: integration plain
"""api/examples/feed: how many requests it needs, its page in a browser, and a restore."""
import json
import os
import re
import shutil
import subprocess
import unittest
import urllib.error
import urllib.request

from clients import browser
from clients.javascript import quorate
from cluster import ROOT, Cluster, ClusterTest, die_with_parent, wait_until
from traffic.faulty_relay import FaultyRelay

OPENER = urllib.request.build_opener(urllib.request.ProxyHandler({}),
                                     urllib.request.HTTPCookieProcessor())


@unittest.skipUnless(shutil.which("node"), "Node.js is not installed (package nodejs)")
class Feed(ClusterTest):
    def serve(self, url):
        """Starts the example. Returns its URL."""
        server = self.enterContext(subprocess.Popen(
            ["node", ROOT / "api/examples/feed/server.mjs", "0"], stdout=subprocess.PIPE, text=True,
            env={"PATH": os.environ["PATH"], "QUORATE_URL": url}, preexec_fn=die_with_parent))
        self.addCleanup(server.kill)
        return re.search(r"http\S+", server.stdout.readline())[0]

    def setUp(self):
        super().setUp()
        self.url = f"http://127.0.0.1:{self.cluster.proxies[0].http_port}"
        self.q = self.enterContext(quorate.Quorate(self.url, timeout=60))

    def call(self, site, method, target):
        request = urllib.request.Request(site + target, method=method)
        try:
            with OPENER.open(request) as answer:
                return answer.read()
        except urllib.error.HTTPError as error:
            return self.fail(error.read())

    def batch(self, lines):
        answers = self.q.batch({"ns": "social", "level": "all", **line} for line in lines)
        self.assertEqual([one for one in answers if one["status"] >= 300], [])
        return answers

    def post(self, authors):
        """One post of each, with a like."""
        posts = self.batch({"op": "append", "key": f"posts/{author}", "value": f"{author}: {i}"}
                           for i, author in enumerate(authors))
        self.batch({"op": "add", "key": "likes/" + one["document"]["id"], "by": 1} for one in posts)

    def counted(self, method, target):
        """The answer, and the requests that a server that is running needed for it."""
        relay = FaultyRelay(self.cluster.proxies[0].http_port)
        self.addCleanup(relay.close)
        site = self.serve(relay.url)
        self.call(site, "PUT", "/profile?" + target.partition("?")[2])  # begins the user's session
        relay.plan([], None)
        answer = self.call(site, method, target)
        return answer, [one.split("\n")[0] for one in relay.requests if "/news" not in one]

    def test_a_home_feed_takes_three_requests_and_outlasts_a_restore(self):
        authors = [f"author{number}" for number in range(200)]
        self.q.add_elements("social", "following/reader", authors)
        self.post(authors)
        self.post(authors[100:120])
        home, requests = self.counted("GET", "/home?user=reader")
        self.assertEqual(sorted((one["author"], one["likes"]) for one in json.loads(home)),
                         [(author, 1) for author in authors[100:120]])
        self.assertEqual(len(requests), 3, requests)

        command, folder = ROOT / "deploy" / "quorate", self.cluster.folder / "backup"
        subprocess.check_output([command, "--url", self.url, "backup", folder])
        with Cluster(nodes=1) as other:
            url = f"http://127.0.0.1:{other.proxies[0].http_port}"
            site = self.serve(url)
            restore = [command, "--url", url, "restore", folder]
            for options in [], ["--only-missing"], ["--merge"]:  # The last two undo deletes.
                subprocess.check_output(restore + options)
                self.assertEqual(self.call(site, "GET", "/home?user=reader"), home)
                self.call(site, "DELETE", "/user?user=author110")
                self.assertNotIn(b"author110", self.call(site, "GET", "/home?user=reader"))

    def test_a_user_with_1000_posts_is_deleted_by_ten_requests(self):
        def names():
            return [self.client.request("GET", f"/v1/{kind}/social?limit=1000").json[kind]
                    for kind in ("timelines", "sets", "counters")]

        before = names()
        self.post(["leaver"] * 1000)
        self.batch({"op": "add-elements", "key": f"{way}/{one}", "elements": [other]}
                   for way in ("following", "followers")
                   for one, other in (("leaver", "friend"), ("friend", "leaver")))
        _, requests = self.counted("DELETE", "/user?user=leaver")
        self.assertLessEqual(len(requests), 10, requests)
        self.assertEqual(names(), before)

    def test_the_search_index_follows_the_posts(self):
        def await_found(word, *authors):
            def found():
                print(word, file=search.stdin, flush=True)
                return [one["author"] for one in json.loads(search.stdout.readline())]
            wait_until(lambda: found() == list(authors), 30, f"{word} is found in {authors}")

        self.q.append("social", "posts/early", "Engines, engines!")
        search = self.enterContext(subprocess.Popen(
            ["node", ROOT / "api/examples/feed/search.mjs"], stdin=subprocess.PIPE, text=True,
            stdout=subprocess.PIPE, env={"PATH": os.environ["PATH"], "QUORATE_URL": self.url}))
        await_found("engines", "early")
        self.q.append("social", "posts/late", "More engines")
        await_found("Engines", "late", "early")
        for author in "early", "late":
            self.q.delete_timeline("social", f"posts/{author}")
        await_found("engines")

    @unittest.skipUnless(browser.PROGRAM, "chromium is not installed (package chromium)")
    def test_its_page(self):
        def submit(route, **fields):
            tab.run(f"{{const button = document.querySelector('[value=\"{route}\"]');"
                    f"for (const [name, value] of Object.entries({json.dumps(fields)}))"
                    "  button.form.elements[name].value = value;"
                    "button.click();}")

        def await_posts(*expected):
            shown = "[...document.querySelectorAll('article p')].map(one => one.textContent)"
            wait_until(lambda: tab.run(shown) == list(expected), 30, f"it shows {expected}")

        site, tab = self.serve(self.url), browser.Browser()
        self.addCleanup(tab.close)
        self.call(site, "PUT", "/profile?user=ada&text=Countess")
        self.call(site, "PUT", "/post?user=grace&text=early")
        tab.call("Page.navigate", url=f"{site}/?user=ada")
        wait_until(lambda: tab.run("document.getElementById('profile')?.value") == "Countess", 60,
                   "it is loaded")
        submit("PUT /follow", author="grace")
        await_posts("early")
        submit("PUT /post", text="<b>first</b>")
        await_posts("<b>first</b>", "early")
        post = json.loads(self.call(site, "PUT", "/post?user=grace&text=pushed"))
        await_posts("pushed", "<b>first</b>", "early")
        tab.run("document.querySelector('article button').click()")
        wait_until(lambda: self.q.counter("social", f"likes/{post}") == 1, 30, "it is liked")
        submit("PUT /post", text="second")
        await_posts("second", "pushed", "<b>first</b>", "early")
        submit("DELETE /posts", keep="1")
        await_posts("second", "pushed", "early")
        submit("DELETE /user")
        await_posts()
        self.assertEqual(list(self.q.elements("social", "followers/grace")), [])
        self.assertEqual(tab.problems, [])
        # A frame uses the browser's six connections just as a tab does.
        tab.run("for (let i = 0; i < 7; i++) document.body.append(Object.assign("
                "document.createElement('iframe'), {src: `/?user=grace&frame=${i}`}))")
        for text in ("pushed", "to all"):
            if text == "to all":
                self.call(site, "PUT", "/post?user=grace&text=to+all")
            newest = ("[...document.querySelectorAll('iframe')].map(one => "
                      "one.contentDocument.querySelector('article p')?.textContent)")
            wait_until(lambda: tab.run(newest) == 7 * [text], 60, f"all frames show {text}")


if __name__ == "__main__":
    unittest.main()
