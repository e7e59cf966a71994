#!/usr/bin/env python3
# labels: integration
"""The page that a proxy shows browsers, as Debian's Chromium sees it if that is installed."""
import base64
import hashlib
import re
import subprocess
import unittest

from clients import browser, javascript
from cluster import ROOT, ClusterTest, wait_until

ACCEPT = {"Accept": "text/html,application/xhtml+xml,*/*;q=0.8"}


class Page(ClusterTest):
    def test_browsers_get_it_and_others_the_text(self):
        page = self.client.request("GET", "/", headers=ACCEPT)
        self.assertEqual(page.headers["Content-Type"], "text/html; charset=utf-8")
        policy = page.headers["Content-Security-Policy"]
        self.assertIn("default-src 'none'", policy)
        for tag in (b"script", b"style"):
            inside = re.findall(b"<%s>(.*?)</%s>" % (tag, tag), page.body, re.DOTALL)
            self.assertEqual(len(inside), 1)
            digest = base64.b64encode(hashlib.sha256(inside[0]).digest()).decode()
            self.assertIn(f"{tag.decode()}-src 'sha256-{digest}'", policy)
        self.assertNotRegex(page.body.decode(), r'(src|href)="(https?:)?//')
        for headers in ({}, {"Accept": "*/*"}):
            text = self.client.request("GET", "/", headers=headers)
            self.assertEqual(text.headers["Content-Type"], "text/plain; charset=utf-8")
            self.assertIn(b"/v1/cluster", text.body)

    @unittest.skipUnless(browser.PROGRAM, "chromium is not installed (package chromium)")
    def test_it_shows_the_cluster_and_writes(self):
        tab = browser.Browser()
        self.addCleanup(tab.close)

        def text(name):
            return tab.run(f"document.getElementById('{name}')?.textContent || ''")

        tab.call("Page.navigate", url=f"http://127.0.0.1:{self.cluster.proxies[0].http_port}/")
        wait_until(lambda: "all is well" in text("summary"), 60, "it says so")
        wait_until(lambda: "cas" in text("namespaces"), 30, "it shows the namespaces")
        for node in self.cluster.nodes:
            self.assertIn(node.name, text("nodes"))
        tab.run("document.getElementById('key').value = '<b>&/%';"
                "document.querySelector('#try button[value=PUT]').click()")
        wait_until(lambda: "Written" in text("answer"), 30, "it writes")
        self.assertIn("strong", text("answer"))
        unexplained = tab.run("[...document.querySelectorAll('#answer dl div')].filter(member => "
                              "!member.querySelector('dd').textContent).length")
        self.assertEqual(unexplained, 0)
        self.assertEqual(self.client.get("<b>&/%").body, b"hello")
        tab.run("$('count').value = 3; document.querySelector('#try button[value=GET]').click()")
        wait_until(lambda: "3 nodes had to reply" in text("answer"), 30, "it reads with a number")
        tab.run("document.getElementById('ask-replicas').click()")
        wait_until(lambda: "have the newest value" in text("replicas"), 30, "it asks the replicas")
        self.assertRegex(tab.run("$('nodes').rows[0].cells[2].textContent"), r"^\d+ [kM]?B$")
        for number in range(50):
            self.client.put(f"<b>{number:02}", b"12345", "ttl=1h")
        tab.run("$('prefix').value = '<b>'; $('browse').requestSubmit()")
        wait_until(lambda: text("keys").startswith("<b>&/%5 Bnever<b>00"), 30, "it lists keys")
        tab.run("$('next-keys').click()")
        wait_until(lambda: text("keys").startswith("<b>495 B"), 30, "and the next page")
        self.assertEqual(text("keys-said"), "1 key on this page.")
        self.assertEqual(text("release"), "release " + self.client.request("GET", "/v1/cluster")
                         .json["build"])
        said = tab.run("showPlan({id: 7, state: 'running', summary: 'plan 7: <b>'}); "
                       "document.getElementById('plan').textContent")
        self.assertEqual(said, "plan 7: <b>")
        said = tab.run("ask('/v1/cluster').then(answer => answer.json()).then(cluster => {"
                       "showCluster({...cluster, promises: 'None went back.'});"
                       "return document.getElementById('audit').innerText; })")
        self.assertIn("None went back.", said)
        self.assertEqual(tab.problems, [])

    @unittest.skipUnless(browser.PROGRAM, "chromium is not installed (package chromium)")
    def test_what_comes_first(self):
        """A new cluster is there to be tried; of one that ails, one wants to see what is wrong."""
        tab = browser.Browser()
        self.addCleanup(tab.close)
        is_later = "document.getElementById('trying').compareDocumentPosition(" \
                   "document.getElementById('watching')) === Node.DOCUMENT_POSITION_FOLLOWING"

        def look(said):
            tab.call("Page.navigate",
                     url=f"http://127.0.0.1:{self.cluster.proxies[0].http_port}/")
            summary = "document.getElementById('summary')?.textContent || ''"
            wait_until(lambda: said in tab.run(summary), 60, f"it says {said}")
            return tab.run(is_later)

        # The page chooses its order when it is loaded. Requests that failed in an earlier test can
        # be reported just then, even though the cluster was well a moment before.
        wait_until(lambda: look("all is well"), 120, "the form comes first")
        self.cluster.nodes[0].kill()
        wait_until(lambda: not self.client.request("GET", "/v1/cluster").json["well"], 30, "ails")
        self.assertFalse(look("problem"))
        self.cluster.nodes[0].start()

    @unittest.skipUnless(browser.PROGRAM, "chromium is not installed (package chromium)")
    def test_on_a_phone_while_a_node_is_down(self):
        """Comparing levels leaves the key in the form alone, and nothing for good."""
        tab = browser.Browser(width=390)
        self.addCleanup(tab.close)

        def text(name):
            return tab.run(f"document.getElementById('{name}')?.textContent || ''")

        etag = self.client.put(self.prefix, b"1000", "level=all").headers["ETag"]
        tab.call("Page.navigate", url=f"http://127.0.0.1:{self.cluster.proxies[0].http_port}/")
        wait_until(lambda: "cas" in text("namespaces"), 60, "it shows the namespaces")
        tab.run(f"$('key').value = '{self.prefix}'; $('compare').click()")
        wait_until(lambda: "returned an old value" in text("staleness"), 60, "it has compared")
        self.assertNotIn("refused", text("costs"))
        account, own = self.client.request(
            "GET", f"/v1/kv/default?level=all&order=key&prefix={self.prefix}").json["keys"]
        self.assertEqual((account["etag"], "expires" in account, "expires" in own),
                         (etag, False, True))
        self.assertEqual(tab.run("[...document.querySelectorAll('#comparison .scroll')]"
                                 ".map(one => one.scrollWidth - one.clientWidth)"), [0])

        self.cluster.nodes[0].kill()
        self.addCleanup(self.cluster.nodes[0].start)
        wait_until(lambda: "node-1 has been silent" in text("troubles"), 30, "it says so")
        self.assertRegex(text("summary"), r"^(Requests are served, but|Some requests fail, and) ")
        tab.run("$('ask-replicas').click()")
        wait_until(lambda: "silent" in text("replicas"), 30, "it asks the replicas")
        self.assertEqual((text("replicas").count("no answer"), text("replicas").count(" ms")),
                         (1, 2))

    @unittest.skipUnless(javascript.NODE, "node is not installed (package nodejs)")
    def test_its_decisions_without_a_browser(self):
        run = subprocess.run([javascript.NODE, javascript.FOLDER / "page_decisions.mjs",
                              f"http://127.0.0.1:{self.cluster.proxies[0].http_port}"],
                             capture_output=True, text=True, check=False)
        self.assertEqual(run.returncode, 0, run.stderr)

    def test_the_page_explains_each_member_of_a_receipt(self):
        reference = (ROOT / "api" / "docs" / "levels.md").read_text()
        table = reference.split("\n## Receipts\n")[1].split("\n## ")[0]
        members = {name for row in re.findall(r"(?m)^\| (`.*?) \|", table)
                   for name in re.findall("`([a-z]+)`", row)}
        self.assertGreater(len(members), 15)
        page = self.client.request("GET", "/", headers=ACCEPT).body.decode()
        meanings = page.split("const MEANINGS = {")[1].split("\n};")[0]
        self.assertEqual(members - set(re.findall(r"(?m)^  ([a-z]+):", meanings)), set())


class Used(ClusterTest):
    @unittest.skipUnless(browser.PROGRAM, "chromium is not installed (package chromium)")
    def test_traffic_from_before_it_was_opened_and_many_nodes(self):
        def has_history():
            for _ in range(100):
                self.client.get("<b>star", namespace="cache")
            return "cache" in str(self.client.request("GET", "/v1/cluster/top").json["history"])

        def visible(name):
            return tab.run(f"[...document.querySelectorAll('#{name} tr:not([hidden]) th')]"
                           ".map(cell => cell.textContent)")
        tab = browser.Browser(width=390)
        self.addCleanup(tab.close)
        wait_until(has_history, 30, "the proxy has history")
        tab.call("Page.navigate", url=f"http://127.0.0.1:{self.cluster.proxies[0].http_port}/")
        wait_until(lambda: has_history() and "cache/<b>star" in visible("hot"), 60, "a busy key")
        self.assertIn("cache", tab.run("$('charts').textContent"))
        self.assertEqual(set(visible("usage")), {"default", "bank", "social", "cache"})
        self.assertEqual(len(visible("proxies")), 1)
        self.assertFalse(tab.run("$('token').value = 'x'; $('token').checkValidity()"))
        tab.run("""look = async () => {};
            ask('/v1/cluster').then(answer => answer.json()).then(cluster =>
            showCluster = showCluster.bind(null, {...cluster, troubles: [],
              nodes: Array.from({length: 48}, (_, i) => ({...cluster.nodes[1], name: `n${i}`,
                remarks: [], state: i === 40 ? 'slow' : 'up'}))})).then(show => show())""")
        self.assertEqual(visible("nodes"), ["n40", "n0", "n1", "n2", "n3"])
        tab.run("$('nodes-fold').click(); showCluster()")
        self.assertEqual(len(visible("nodes")), 48)
        self.assertEqual(tab.run("document.documentElement.scrollWidth"), 390)
        self.assertEqual(tab.problems, [])


if __name__ == "__main__":
    unittest.main()
