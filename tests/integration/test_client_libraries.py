#!/usr/bin/env python3
# labels: integration full plain
"""The client libraries do what they promise while proxies and nodes die."""
import http.server
import re
import sys
import threading
import unittest

from cluster import ROOT, ClusterTest, Threads, in_threads, wait_until
from test_access import AccessFile, identity, reload
from test_tls import Certificates

CLIENTS = ROOT / "api" / "clients"
sys.path.insert(0, str(CLIENTS / "python"))

import quorate  # noqa: E402: it is no package of the tests

LONG = 60  # seconds: these tests are about what is answered, not how soon
BRIEF = 1
FOLLOWED = 1005  # keys, more than one page of a listing has
WAITING = "quo_http_requests_waiting"
TOKEN = "shop-" + 32 * "x"


class OtherServer(http.server.BaseHTTPRequestHandler):
    """Answers everything with a page, and with the status that the path begins with."""

    def answer(self):
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.server.requests += 1
        self.send_response(int(self.path[1:4]))
        self.send_header("Retry-After", "1")
        self.send_header("Location", "/200")
        self.send_header("Content-Type", "text/html")
        self.send_header("Content-Length", "0" if self.command == "HEAD" else "4")
        self.end_headers()
        self.wfile.write(b"" if self.command == "HEAD" else b"<p>x")

    do_GET = do_HEAD = do_PUT = do_POST = answer

    def log_message(self, *_):
        pass


class Library(ClusterTest):
    """Tests that hold for the clients of all languages."""

    options = {"proxies": 2}

    def make(self, urls, **options):
        """A client object."""
        return quorate.Quorate(urls, **options)

    def setUp(self):
        for process in self.cluster.processes():
            if not process.is_running():
                process.start()
        super().setUp()

    def connect(self, *proxies, **options):
        """A client object for these proxies, by number; else for all."""
        urls = [f"http://127.0.0.1:{self.cluster.proxies[number].http_port}"
                for number in proxies or range(len(self.cluster.proxies))]
        client = self.make(urls, **{"timeout": LONG, **options})
        self.addCleanup(client.close)
        return client

    def counts(self, pattern=WAITING):
        """For each proxy the sum of its metrics whose names match."""
        return [sum(float(count) for count in re.findall(
            rf"^{pattern} (\S+)$", proxy.get("/metrics")[2].decode(), re.M))
                for proxy in self.cluster.proxies]

    def busy_proxy(self, before, pattern=WAITING):
        """The first one that has counted more than `before`."""
        def find():
            for proxy, old, new in zip(self.cluster.proxies, before, self.counts(pattern)):
                if new > old:
                    return proxy
            return None
        return wait_until(find, 30, "a proxy has the request")

    def test_every_kind_of_value(self):
        client = self.connect()
        for namespace in ("default", "bank", "social", "cache"):
            for number, value in enumerate((b"", b"\0\xff", "\u00fc".encode())):
                key = f"{self.prefix}/%?#\u00fc{number}"
                tag = client.put(namespace, key, value, content_type="a/b", ttl=600)
                got = client.get(namespace, key)
                self.assertEqual((got.value, got.etag, got.content_type), (value, tag, "a/b"))
                self.assertTrue(0 < got.ttl <= 600)
            self.assertEqual(sorted(client.keys(namespace, self.prefix)),
                             [f"{self.prefix}/%?#\u00fc{number}" for number in range(3)])
            self.assertEqual([value.value for _, value in client.items(namespace, self.prefix)],
                             [b"", b"\0\xff", "\u00fc".encode()])
            client.delete(namespace, key)
            with self.assertRaises(quorate.NotFound) as caught:
                client.get(namespace, key)
            self.assertEqual((caught.exception.slug, caught.exception.status),
                             ("key-not-found", 404))

    def test_what_is_no_value_is_refused(self):
        client = self.connect()
        for value in (5, None):
            with self.assertRaises(TypeError):
                client.put("bank", self.prefix, value)
        for wrong in ("", b"", 5):
            with self.assertRaises((TypeError, ValueError)):
                client.put("bank", wrong, b"x")
        self.assertEqual(list(client.keys("bank", self.prefix)), [])

    def start_other_server(self):
        server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), OtherServer)
        server.requests = 0
        self.addCleanup(server.server_close)
        self.addCleanup(server.shutdown)
        threading.Thread(target=server.serve_forever).start()
        return server

    def test_no_attempt_begins_when_the_time_is_nearly_over(self):
        """It would run out of time, and then nobody knew any more that nothing has happened."""
        server = self.start_other_server()
        client = self.make(f"http://127.0.0.1:{server.server_port}/503", timeout=1.1)
        with self.assertRaises(quorate.QuorateError):
            client.get("bank", "k", level="strong")
        self.assertEqual(server.requests, 1)

    def test_answers_of_other_servers_are_no_success(self):
        server = self.start_other_server()
        for status, outcome in ((200, "unknown"), (301, "not-applied"), (404, "not-applied")):
            client = self.make(f"http://127.0.0.1:{server.server_port}/{status}", timeout=LONG)
            for call, expected in ((lambda: client.get("bank", "k"), "not-applied"),
                                   (lambda: client.put("bank", "k", b"x"), "not-applied"),
                                   (lambda: client.add("bank", "k", 1), outcome)):
                with self.subTest(status=status), self.assertRaises(quorate.QuorateError) as caught:
                    call()
                self.assertEqual((caught.exception.slug, caught.exception.outcome),
                                 ("http-error", expected))

    def test_large_values_are_listed_too(self):
        client = self.connect()
        client.put("default", self.prefix, 70000 * b"x")
        (_, value), = client.items("default", self.prefix)
        self.assertEqual(value.value, 70000 * b"x")

    def test_conditions_and_patches(self):
        client = self.connect()
        tag = client.put("bank", self.prefix, '{"a":1}', only_new=True)
        newer = client.patch("bank", self.prefix, {"b": 2}, if_match=tag)
        self.assertEqual(client.get("bank", self.prefix).json(), {"a": 1, "b": 2})
        for refused in (lambda: client.put("bank", self.prefix, b"x", only_new=True),
                        lambda: client.put("bank", self.prefix, b"x", if_match=tag),
                        lambda: client.delete("bank", self.prefix, if_match=tag)):
            with self.assertRaises(quorate.ConditionFailed) as caught:
                refused()
            self.assertEqual((caught.exception.outcome, caught.exception.etag),
                             ("not-applied", newer))
            self.assertTrue(caught.exception.remedy)
        client.delete("bank", self.prefix, if_match=newer)

    def test_counters(self):
        client = self.connect()
        self.assertEqual(client.counter("bank", self.prefix), 0)
        self.assertEqual(client.add("bank", self.prefix, 2 ** 53 + 1), 2 ** 53 + 1)
        with self.assertRaises(quorate.ConditionFailed):
            client.add("bank", self.prefix, 1, max=5)
        self.assertEqual(client.counter("bank", self.prefix), 2 ** 53 + 1)
        for is_exact in (True, False):
            self.assertIsNone(client.add("social", self.prefix, 4, is_exact=is_exact))
        self.assertEqual(client.counter("social", self.prefix), 8)

    def test_strong_writes_after_eventual_ones(self):
        """The key no longer knows of earlier writes then, and refuses an Idempotency-Key."""
        client = self.connect()
        client.put("default", self.prefix, b"0", level="eventual")
        wait_until(lambda: client.get("default", self.prefix, level="all").value == b"0", 30,
                   "it is there")
        self.assertEqual(client.add("default", self.prefix, 5), 5)

    def test_a_proxy_is_killed_in_the_middle_of_a_request(self):
        client = self.connect()
        for namespace in ("bank", "social"):
            for _ in range(2):  # whichever it is, and the other
                client.add(namespace, self.prefix, 1)
                before, sums = self.counts(), []
                with self.cluster.paused():
                    thread = threading.Thread(
                        target=lambda: sums.append(client.add(namespace, self.prefix, 1)))
                    thread.start()
                    proxy = self.busy_proxy(before)
                    proxy.kill()
                thread.join()
                self.assertEqual(len(sums), 1)
                proxy.start()
            self.assertEqual(client.counter(namespace, self.prefix, level="quorum"), 4)

    def test_values_are_read_and_written_while_a_proxy_dies(self):
        client, wrong, stop = self.connect(), [], threading.Event()

        def work(number):
            key, turn = f"{self.prefix}{number}", 0
            while not stop.is_set() or turn < 5:
                namespace = ("bank", "cache", "default")[turn % 3]
                client.put(namespace, key, str(turn), level=None if number else "session")
                got = client.get(namespace, key, level="session").value
                if got != str(turn).encode():
                    wrong.append((namespace, key, turn, got))
                turn += 1

        with Threads(work, 3):
            try:
                for _ in range(4):
                    reads = 'quo_requests_total{op="read",level="session".*}'
                    proxy = self.busy_proxy(self.counts(reads), reads)
                    proxy.kill()
                    proxy.start()
            finally:
                stop.set()
        self.assertEqual(wrong, [])

    def test_a_proxy_that_hangs_is_left(self):
        client = self.connect(timeout=8)
        for _ in range(2):
            client.put("bank", self.prefix, b"x")
        for proxy in self.cluster.proxies:
            proxy.pause()
            try:
                self.assertEqual(client.get("bank", self.prefix).value, b"x")
                client.add("bank", self.prefix + "n")
            finally:
                proxy.resume()
        self.assertEqual(client.counter("bank", self.prefix + "n"), 2)

    def test_nothing_happened_where_no_proxy_is(self):
        client = self.connect(timeout=BRIEF)
        client.put("bank", self.prefix, b"x")
        for proxy in self.cluster.proxies:
            proxy.kill()
        for call in (lambda: client.put("bank", self.prefix, b"y"),
                     lambda: client.get("bank", self.prefix)):
            with self.assertRaises(quorate.NotApplied) as caught:
                call()
            self.assertEqual((caught.exception.slug, caught.exception.status), ("unreachable", 0))

    def test_what_is_unknown_can_be_continued(self):
        """The nodes hang until the time is over."""
        client = self.connect()
        client.add("bank", self.prefix, 1)
        with self.cluster.paused():
            with self.assertRaises(quorate.OutcomeUnknown) as caught:
                client.add("bank", self.prefix, 1, timeout=BRIEF)
        error = caught.exception
        self.assertEqual((error.outcome, bool(error.idempotency_key)), ("unknown", True))
        again = self.connect().add("bank", self.prefix, 1, idempotency_key=error.idempotency_key)
        self.assertEqual((again, client.counter("bank", self.prefix)), (2, 2))

    def test_blind_writes_are_looked_up(self):
        """Some replica has the value when the time of the first attempt is over."""
        client, tags = self.connect(), []
        client.put("cache", self.prefix, b"before")
        thread = threading.Thread(target=lambda: tags.append(client.put(
            "cache", self.prefix, b"after", level="eventual;w=2;dw=1", timeout=LONG)))
        late = 'quo_http_responses_total{code="504"}'
        before = self.counts(late)
        with self.cluster.paused(self.cluster.nodes[1:]):
            thread.start()
            self.busy_proxy(before, late)
        thread.join()
        got = client.get("cache", self.prefix)
        self.assertEqual((got.value, [got.etag]), (b"after", tags))

    def test_a_batch_survives_too(self):
        client, answers = self.connect(), []
        lines = [{"op": "add", "ns": ("bank", "social")[number % 2], "key": self.prefix, "by": 1}
                 for number in range(60)]
        lines += [{"op": "get", "ns": "bank", "key": "none"},
                  {"op": "put", "ns": "cache", "key": self.prefix, "value": b"\0\xff"}]
        thread = threading.Thread(target=lambda: answers.extend(client.batch(lines)))
        before = self.counts("quo_http_batch_lines_total")
        with self.cluster.paused():
            thread.start()
            proxy = self.busy_proxy(before, "quo_http_batch_lines_total")
            proxy.kill()
        thread.join()
        proxy.start()
        self.assertEqual([answer["status"] for answer in answers], 30 * [200, 204] + [404, 204])
        for namespace in ("bank", "social"):
            self.assertEqual(client.counter(namespace, self.prefix, level="quorum"), 30)
        self.assertEqual(client.get("cache", self.prefix, level="session").value, b"\0\xff")

    def test_transfers_take_effect_whole_while_a_proxy_dies(self):
        client, accounts = self.connect(), [f"{self.prefix}{number}" for number in range(3)]
        for account in accounts:
            client.put("bank", account, b"100")

        def pay(payer, payee, by, **options):
            return client.transfer([
                {"op": "add", "ns": "bank", "key": payer, "by": -by, "min": 0},
                {"op": "add", "ns": "bank", "key": payee, "by": by}], **options)

        def read():
            answers = client.transfer([{"op": "get", "ns": "bank", "key": account}
                                       for account in accounts])
            return [int(answer["value"]) for answer in answers]

        thread = threading.Thread(target=pay, args=(accounts[0], accounts[1], 30))
        before = self.counts()
        with self.cluster.paused():
            thread.start()
            proxy = self.busy_proxy(before)
            proxy.kill()
        thread.join()
        proxy.start()
        self.assertEqual(read(), [70, 130, 100])
        with self.assertRaises(quorate.ConditionFailed) as caught:
            pay(accounts[0], accounts[1], 80)
        self.assertEqual((caught.exception.slug, caught.exception.line), ("counter-bound", 1))
        for _ in range(2):
            pay(accounts[1], accounts[2], 5, idempotency_key=f"{self.prefix}once")
        in_threads(lambda number: [pay(accounts[number], accounts[number - 1], 1)
                                   for _ in range(10)], 3)
        self.assertEqual(read(), [70, 125, 105])

    def test_many_at_once_are_one_session(self):
        client = self.connect()
        in_threads(lambda number: client.put("cache", f"{self.prefix}{number}", str(number),
                                             level="session"), 80)
        for number in range(80):
            self.assertEqual(client.get("cache", f"{self.prefix}{number}", level="session").value,
                             str(number).encode())

    def test_a_value_is_followed_through_restarts(self):
        seen, client = [], self.connect()

        def follow():
            for value in self.connect().follow("bank", self.prefix):
                seen.append(value and value.value)
                if value and value.value == b"end":
                    return

        thread = threading.Thread(target=follow)
        thread.start()
        expected = []
        for number, proxy in enumerate(self.cluster.proxies):
            for end in (proxy.terminate, proxy.kill):
                expected.append(b"%d %s" % (number, end.__name__.encode()))
                client.put("bank", self.prefix, expected[-1])
                wait_until(lambda: seen == expected, 30, f"{expected} is told, not {seen}")
                end()
                proxy.start()
        client.delete("bank", self.prefix)
        wait_until(lambda: seen == expected + [None], 30, "the delete is told")
        client.put("bank", self.prefix, b"end")
        thread.join()

    def test_a_prefix_is_followed_through_restarts(self):
        client, seen = self.connect(), {}
        client.batch([{"op": "put", "ns": "bank", "key": f"{self.prefix}{number:05}", "value": "0"}
                      for number in range(FOLLOWED)])

        def follow():
            for key, value in self.connect().follow_prefix("bank", self.prefix):
                seen[key[len(self.prefix):]] = value and value.value
                if key.endswith("end"):
                    return

        thread = threading.Thread(target=follow)
        thread.start()
        wait_until(lambda: len(seen) == FOLLOWED, 60, "all are told")
        for proxy in self.cluster.proxies:
            proxy.kill()
            proxy.start()
        client.put("bank", f"{self.prefix}00001", 70000 * b"x")
        client.delete("bank", f"{self.prefix}{FOLLOWED - 1:05}")
        wait_until(lambda: seen["00001"] == 70000 * b"x" and seen[f"{FOLLOWED - 1:05}"] is None, 60,
                   "changes are told")
        client.put("bank", f"{self.prefix}end", b"")
        thread.join()

    def test_a_session_that_the_proxies_forget_ends_once(self):
        client = self.connect()
        client.put("cache", self.prefix, b"x", level="session")
        for proxy in self.cluster.proxies:
            proxy.terminate()
            text = re.sub("session_key.*\n", "", proxy.config.read_text())
            proxy.config.write_text(f'{text}session_key = "{self.cluster.cluster_id * 2}";\n')
            proxy.start()
        # A single replica may have it, so only a read of all is sure to find it.
        self.assertEqual(client.get("cache", self.prefix, level="all").value, b"x")
        with self.assertRaises(quorate.NotApplied) as caught:
            client.get("cache", self.prefix, level="session")
        self.assertEqual(caught.exception.slug, "bad-session-token")
        self.assertEqual(client.get("cache", self.prefix, level="session").value, b"x")


class Guarded(ClusterTest):
    """Proxies with an access file and HTTPS."""

    @classmethod
    def setUpClass(cls):
        cls.certificates, cls.access = Certificates(), AccessFile()
        cls.addClassCleanup(cls.certificates.remove)
        cls.addClassCleanup(cls.access.remove)
        folder = cls.certificates.folder
        cls.options = {"nodes": 1, "proxy_settings":
                       f'loops = 1; access = "{cls.access.path}"; tls : {{ port = 0; '
                       f'certificate = "{folder}/proxy.pem"; key = "{folder}/proxy.key"; }};'}
        super().setUpClass()
        cls.access.write(identity("shop", 'write = [ "bank/shop/", "cache" ]; rate = 50;', TOKEN))
        reload(cls.cluster.proxies[0])

    def url(self):
        port = re.search(r"event=proxy.started .* tls_port=(\d+)",
                         self.cluster.proxies[0].last_log())[1]
        return f"https://localhost:{port}"

    def connect(self, is_trusted=True, **options):
        cafile = str(self.certificates.authority_pem) if is_trusted else None
        return quorate.Quorate(self.url(), timeout=LONG, cafile=cafile, **options)

    def test_a_token_and_an_authority(self):
        with self.connect(token=TOKEN) as client:
            key = f"shop/{self.prefix}"
            client.put("bank", key, b"x")
            self.assertEqual(client.get("bank", key).value, b"x")
            with self.assertRaises(quorate.NotApplied) as caught:
                client.put("bank", "other", b"x")
            self.assertEqual(caught.exception.slug, "forbidden")
            for _ in range(70):  # more than the identity may send in a second
                client.get("bank", key)
        with self.connect() as client:
            with self.assertRaises(quorate.NotApplied) as caught:
                client.get("bank", "shop/x")
            self.assertEqual(caught.exception.slug, "unauthenticated")
        with self.connect(is_trusted=False, token=TOKEN) as client:
            with self.assertRaises(quorate.NotApplied) as caught:
                client.get("bank", "shop/x")
            self.assertEqual(caught.exception.slug, "not-trusted")


if __name__ == "__main__":
    unittest.main()
