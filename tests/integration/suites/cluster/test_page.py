#!/usr/bin/env python3
# labels: integration
"""The page that a proxy shows browsers, as Debian's Chromium sees it if that is installed."""
import base64
import contextlib
import hashlib
import re
import subprocess
import unittest

from clients import browser, javascript
from cluster import ROOT, ClusterTest, wait_until
from security.access import IDENTITIES, TOKENS, AccessFile, reload, sha256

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
        text = tab.text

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
        text = tab.text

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
        reference = (ROOT / "api/docs/reference/levels.md").read_text()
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


@unittest.skipUnless(browser.PROGRAM, "chromium is not installed (package chromium)")
class Form(ClusterTest):
    """The cases share one browser, because starting it costs more than any of them."""

    @classmethod
    def setUpClass(cls):
        cls.file = AccessFile()
        cls.addClassCleanup(cls.file.remove)
        cls.file.write('{ name = "anyone"; write = "*"; watch = true; operate = true; }')
        cls.options = {"proxy_settings": f'loops = 1; access = "{cls.file.path}";'}
        cls.tab = browser.Browser(height=600)
        cls.addClassCleanup(cls.tab.close)
        super().setUpClass()

    def setUp(self):
        super().setUp()
        self.tab.run("window.$?.('main').remove()")
        self.tab.call("Page.navigate", url=f"http://127.0.0.1:{self.cluster.proxies[0].http_port}/")
        self.see("namespaces", "cas")
        self.tab.run(f"sessionStorage.clear(); $('key').value = '{self.prefix}'")

    def see(self, name, words):
        """Waits until the element has these words, and returns all its text."""
        def has_them():
            # A script cannot run while the page is being loaded again.
            with contextlib.suppress(AssertionError):
                return words in self.tab.text(name)
            return False
        wait_until(has_them, 60, f"{name} says {words}")
        return self.tab.text(name)

    def press(self, button, name, words):
        self.tab.run(f"$('{button}').click()")
        return self.see(name, words)

    def test_enter_in_the_key_reads_and_in_the_value_writes(self):
        self.client.put(self.prefix, b"1000")
        self.tab.enter("key", self.prefix)
        self.assertIn("1000", self.see("answer", "It took"))
        self.assertEqual(self.client.get(self.prefix).body, b"1000")
        self.tab.enter("value", "900")
        self.see("answer", "Written.")
        self.assertEqual(self.client.get(self.prefix).body, b"900")
        self.tab.enter("key", "..")
        self.assertIn("--path-as-is", self.tab.run("$('key').validationMessage"))

    def test_a_namespace_comes_and_goes(self):
        self.cluster.quorate("namespace", "add", "brief", "--kind", "cas")
        self.tab.run("lookOn()")
        self.see("ns", "brief")
        self.tab.run("$('ns').value = 'brief'")
        self.press("read", "answer", "There is no such key.")
        self.cluster.quorate("namespace", "remove", "brief", "--yes")
        self.tab.run("lookOn()")
        self.see("ns", "brief (removed)")
        self.press("write", "answer", "Nothing was written. There is no such namespace.")
        self.assertEqual(self.tab.run("document.querySelector('#answer a').pathname"),
                         "/problems/namespace-not-found")
        self.press("read", "answer", "There is no such namespace.")
        self.assertNotIn("old value", self.press("compare", "staleness", "not counted"))
        self.assertEqual(self.tab.text("reasons").count("There is no such namespace."), 1)

    def test_a_write_that_hangs_and_gets_no_answer(self):
        self.press("write", "answer", "Written.")
        self.tab.run("window.held = []; window.plainFetch = fetch;"
                     "fetch = (path, options) => !path.startsWith('/v1/kv/') ?"
                     "plainFetch(path, options) : new Promise((_, fail) => held.push(fail)); 0")
        self.assertNotIn("Written", self.press("write", "answer", "Writing"))
        self.tab.enter("key", "another")
        self.tab.enter("value", "another")
        self.assertEqual(self.tab.run("held.length"), 1)
        self.tab.run("held[0](new TypeError())")
        self.see("answer", "The write may have taken effect. The proxy did not answer.")
        self.assertFalse(self.tab.run("$('write').disabled"))

    def test_it_asks_what_became_of_a_write_whose_outcome_is_unknown(self):
        self.tab.run("""window.plainFetch = fetch;
            fetch = async (path, options) => {
              const answer = await plainFetch(path, options);
              const operation = `${path.split('?')[0]}/operations/` +
                answer.headers.get('Operation-Id');
              return options.method !== 'PUT' ? answer :
                Response.json({title: 'Too late', outcome: 'unknown', operation}, {status: 504});
            };
            $('ns').value = 'bank';""")
        self.press("write", "answer", "The write may have taken effect. Too late.")
        self.tab.run("document.querySelector('#answer button').click()")
        self.see("answer", "The write took effect.")

    def test_each_request_carries_the_newest_session_token(self):
        self.tab.run("""window.tokens = []; window.plainFetch = fetch;
            fetch = async (path, options) => {
              const answer = await plainFetch(path, options);
              if (path.startsWith('/v1/kv/'))
                tokens.push([options.headers['Session-Token'],
                             answer.headers.get('Session-Token')]);
              return answer;
            };
            document.querySelector('#levels [value=eventual]').click()""")
        self.assertIn("keeps a session", self.press("write", "answer", "Written."))
        self.tab.run("document.querySelector('#levels [value=session]').click()")
        self.assertIn("hello", self.press("read", "answer", "Found."))
        (begun, written), (sent, _) = self.tab.run("tokens")
        self.assertNotIn(written, (None, begun))
        self.assertEqual(sent, written)
        self.tab.run("sessionStorage.setItem('session', 'x'.repeat(62))")
        self.press("read", "answer", "The session token is not valid.")
        self.tab.run("document.querySelector('#answer button').click()")
        self.press("read", "answer", "Found.")

    def test_the_replicas_are_shown_only_as_far_as_they_are_known(self):
        self.tab.run("document.querySelector('#levels [value=all]').click()")
        self.press("write", "answer", "Written.")
        self.assertRegex(self.press("ask-replicas", "replicas", "All 3 replicas have the newest"),
                         rf"^default/{self.prefix} at \d")
        self.assertTrue(self.tab.run(
            "$('replicas').getBoundingClientRect().bottom <= innerHeight + 1"))
        self.press("write", "answer", "Written.")
        self.assertEqual(self.tab.text("replicas"), "")
        for node in self.cluster.nodes[1:]:
            node.kill()
            self.addCleanup(node.start)
        said = self.press("ask-replicas", "replicas", "A newer value may be on one that did not.")
        self.assertNotIn("the newest", said)
        self.assertIn("node-1uncertain", said)

    def test_a_number_takes_the_place_of_the_level(self):
        self.tab.run("document.querySelector('#levels [value=bounded]').click()")
        self.assertIn("bounded waits for 1 to 2 of 3", self.tab.text("levels"))
        self.press("write", "answer", "Choose another level to write.")
        self.assertTrue(self.tab.run(
            "$('answer').children[1].getBoundingClientRect().bottom <= innerHeight + 1"))
        for number, chosen in ("3", None), ("", "bounded"):
            self.assertEqual(self.tab.run(
                f"$('count').value = '{number}'; $('count').dispatchEvent(new Event('input'));"
                "checkedLevel()?.value"), chosen)

    def test_a_hidden_tab_has_no_verdict(self):
        wait_until(lambda: self.tab.run("document.title") != "Quorate", 60, "it has a verdict")
        self.tab.run("Object.defineProperty(document, 'hidden', {value: true});"
                     "document.dispatchEvent(new Event('visibilitychange')); look()")
        self.assertEqual(self.tab.run("document.title"), "Quorate")

    def test_signing_in_and_out(self):
        def guard(text):
            self.file.path.write_text(text)
            reload(self.cluster.proxies[0])

        def sign_in_and_read():
            self.see("summary", "This page needs a token.")
            self.tab.enter("token", f"Authorization: Bearer {TOKENS['writer']}")
            self.see("who", f"Signed in as writer, with the token {sha256(TOKENS['writer'])[:12]}")
            self.see("troubles", "writer may not watch the cluster")
            self.see("ns", "default")
            self.tab.enter("key", self.prefix)
            self.see("answer", "private")

        def is_back():
            with contextlib.suppress(AssertionError):
                return self.tab.run("location.search") == ""
            return False

        def assert_signed_out():
            self.see("summary", "This page needs a token.")
            self.assertEqual(self.tab.run("[sessionStorage.length, $('login').hidden,"
                                          "$('signed-in').hidden, $('answer').textContent]"),
                             [0, False, True, ""])

        self.client.put(self.prefix, b"private")
        self.addCleanup(guard, self.file.path.read_text())
        guard(f"identities = ( {', '.join(IDENTITIES)} );")
        self.tab.run("lookOn()")
        self.tab.enter("token", "short")
        self.see("token-refused", "That is not a token.")
        self.tab.enter("token", TOKENS["gone"])
        self.see("token-refused", "The proxy refused that token.")
        self.assertEqual(self.tab.run("document.activeElement.id"), "token")
        sign_in_and_read()
        # Back leads to the first page, which the browser has kept as it was.
        self.tab.call("Page.navigate", url=self.tab.run("location.href") + "?second")
        self.see("who", "Signed in as writer")
        self.tab.run("$('sign-out').click()")
        assert_signed_out()
        self.tab.run("history.back()")
        wait_until(is_back, 60, "the first page is shown")
        assert_signed_out()
        sign_in_and_read()
        guard(f"identities = ( {IDENTITIES[0]} );")
        # The page may have noticed by itself, and be loading again.
        with contextlib.suppress(AssertionError):
            self.tab.run("$('read').click()")
        self.see("token-refused", "The proxy refused that token.")
        assert_signed_out()


if __name__ == "__main__":
    unittest.main()
