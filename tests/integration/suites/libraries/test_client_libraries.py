#!/usr/bin/env python3
# labels: integration long
"""The client libraries do what client_cases.yaml says: in Python, in Node.js and in a browser."""
import asyncio
import inspect
import os
import re
import resource
import socket
import subprocess
import threading
import unittest
import unittest.mock
import uuid

import releases
from clients import browser, javascript
from clients.client_cases import LONG, Play
from clients.client_suite import Suite
from clients.javascript import quorate
from cluster import ROOT, ClusterTest, wait_until
from security.access import AccessFile, identity, reload
from security.certificates import Certificates

TOKEN = "shop-" + 32 * "x"
needs_node = unittest.skipUnless(javascript.NODE, "node is not installed (package nodejs)")


class Python(Suite, ClusterTest):
    """And what only Python has."""

    def test_calls_of_earlier_releases_still_fit(self):
        for release in releases.since(releases.OLDEST_PEER):
            with self.subTest(release):
                self.assert_calls_fit(releases.COMMITS[release])

    def assert_calls_fit(self, release):
        old = releases.import_library(releases.copy_libraries(release, self.cluster.folder),
                                      f"quorate_{release}")
        for name in old.__all__:
            before, now = getattr(old, name), getattr(quorate, name)
            if inspect.isfunction(before):
                self.assert_parameters_fit(before, now)
                continue
            self.assertEqual([base.__name__ for base in now.__mro__],
                             [base.__name__ for base in before.__mro__])
            for member, function in inspect.getmembers(before, inspect.isfunction):
                # The upgrade page has a step for `transfer`.
                if member == "__init__" or (member[0] != "_" and member != "transfer"):
                    self.assert_parameters_fit(function, getattr(now, member))

    def assert_parameters_fit(self, before, now):
        were, are = ({one.name: one.kind for one in inspect.signature(f).parameters.values()}
                     for f in (before, now))
        self.assertEqual([one for one in are.items() if one[0] in were], list(were.items()))

    def test_a_read_of_the_namespaces_that_is_stuck_stops_no_other_call(self):
        sums = []

        def add_meanwhile():
            """The first call cannot send its read until the second has returned."""
            if not sums:
                sums.append(0)
                sums.append(client.add("bank", self.prefix, 2, timeout=10))
            return {}

        client = self.make(self.relay.url, timeout=LONG, headers=add_meanwhile)
        self.addCleanup(client.close)
        sums.append(client.add("bank", self.prefix, 1))
        self.assertEqual(sums, [0, 2, 3])

    def test_an_idempotency_key_may_be_a_uuid(self):
        client, key = Play(self).client, uuid.uuid4()
        self.assertEqual([client.add("bank", self.prefix, idempotency_key=one)
                          for one in (key, str(key))], [1, 1])

    def test_connections_are_kept_among_many_open_files(self):
        soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
        resource.setrlimit(resource.RLIMIT_NOFILE, (max(soft, min(2048, hard)), hard))
        for _ in range(1024):
            self.addCleanup(os.close, os.open(os.devnull, os.O_RDONLY))
        client = Play(self, self.relay).client
        with unittest.mock.patch.object(self.relay, "verify_request") as accepted:
            for _ in range(5):
                client.counter("bank", self.prefix)
                client.put("social", self.prefix, "a write that must not be sent twice")
        self.assertEqual(accepted.call_count, 1)

    def test_a_silent_name_server_is_not_waited_for(self):
        answers, lookups = threading.Event(), []
        self.addCleanup(answers.set)

        def look_up(host, port, family=0, kind=0, protocol=0, flags=0):
            if not flags & socket.AI_NUMERICHOST:
                lookups.append(host)
                answers.wait(LONG)
                lookups.append("it has given up")
            raise socket.gaierror("no such name")

        with unittest.mock.patch("socket.getaddrinfo", look_up):
            with self.assertRaisesRegex(quorate.NotApplied, "name server"):
                quorate.Quorate("http://proxy.invalid", timeout=0.5).put("bank", "k", "x")
        self.assertEqual(lookups, ["proxy.invalid"])

    def test_a_pause_that_overruns_the_timeout_does_not_hide_the_cause(self):
        def oversleep(call, _):
            call.end = 0

        with socket.socket() as gone, unittest.mock.patch("quorate.call._Call.sleep", oversleep):
            gone.bind(("127.0.0.1", 0))
            client = quorate.Quorate(f"http://127.0.0.1:{gone.getsockname()[1]}", timeout=LONG)
            with self.assertRaises(quorate.NotApplied) as raised:
                client.get("bank", "k", level="strong")
        self.assertEqual(raised.exception.slug, "unreachable")

    def test_a_cancelled_task_ends_its_follower(self):
        client = Play(self).client
        client.put("bank", self.prefix, "one")

        def waiting():
            """Each proxy also counts the request for its metrics."""
            return any(one.metric("quo_http_requests_waiting") > 1 for one in self.cluster.proxies)

        async def main():
            seen = asyncio.Queue()

            async def follow():
                async for value in client.follow("bank", self.prefix):
                    seen.put_nowait(value.text)

            task = asyncio.create_task(follow())
            self.assertEqual(await seen.get(), "one")
            await asyncio.to_thread(wait_until, waiting, 30, "the follower waits")
            task.cancel()

        before = set(threading.enumerate())
        asyncio.run(main())
        wait_until(lambda: set(threading.enumerate()) <= before, 3, "its thread has ended")


@needs_node
class Node(Suite, ClusterTest):
    @classmethod
    def setUpClass(cls):
        cls.program = javascript.Node()
        cls.addClassCleanup(cls.program.close)
        super().setUpClass()


@unittest.skipUnless(browser.PROGRAM, "chromium is not installed (package chromium)")
class Browser(Suite, ClusterTest):
    is_in_browser = True
    test_arguments = test_a_namespace_that_has_changed = None  # the same code runs in Node.js

    @classmethod
    def setUpClass(cls):
        cls.program = javascript.Page()
        cls.addClassCleanup(cls.program.close)
        cls.options = {**cls.options,
                       "proxy_settings": f'loops = 1; cors_origins = "{cls.program.origin}";'}
        super().setUpClass()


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

    def tls_port(self):
        return re.search(r"event=proxy.started .* tls_port=(\d+)",
                         self.cluster.proxies[0].last_log())[1]

    def check(self, make):
        """`make`: a client, of a URL, an authority's file and options."""
        port = self.tls_port()

        def connect(scheme="https", authority=str(self.certificates.authority_pem), **options):
            client = make(f"{scheme}://localhost:{port}", authority, timeout=LONG, **options)
            self.addCleanup(client.close)
            return client

        client, key = connect("HTTPS", token=TOKEN + "\n"), f"shop/{self.prefix}"
        client.put("bank", key, b"x")
        for _ in range(70):  # more than the identity may send in a second
            self.assertEqual(client.get("bank", key).value, b"x")
        for slug, call in (
                ("forbidden", lambda: client.put("bank", "other", b"x")),
                ("value-too-large", lambda: client.put("bank", key, 20 * 2 ** 20 * "x")),
                ("unauthenticated", lambda: connect().get("bank", key)),
                ("not-trusted", lambda: connect(authority=None, token=TOKEN).get("bank", key))):
            with self.assertRaises(quorate.NotApplied) as caught:
                call()
            self.assertEqual(caught.exception.slug, slug)

    def test_python(self):
        self.check(lambda url, authority, **options: quorate.Quorate(url, cafile=authority,
                                                                     **options))

    @needs_node
    def test_node(self):
        def make(url, authority, **options):
            program = javascript.Node(NODE_EXTRA_CA_CERTS=authority or os.devnull)
            self.addCleanup(program.close)
            return javascript.Client(program, url, **options)
        self.check(make)

    @needs_node
    def test_node_avoids_http2(self):
        """There a timeout would end only the stream, and keep a connection that is dead."""
        program = """
            import { subscribe } from 'node:diagnostics_channel';
            import { Quorate } from './quorate.js';
            subscribe('undici:client:connected', ({ socket }) => console.log(socket.alpnProtocol));
            await new Quorate(process.argv[1], { token: process.argv[2] }).counter('cache', 'none')
                .catch((error) => error.status || Promise.reject(error));"""
        protocols = subprocess.check_output(
            ["node", "--dns-result-order=ipv4first", "--input-type=module", "-e", program,
             f"https://localhost:{self.tls_port()}", TOKEN], cwd=ROOT / "api/clients/javascript",
            env={**os.environ, "NODE_EXTRA_CA_CERTS": self.certificates.authority_pem}, text=True)
        self.assertIn(set(protocols.split()), ({"http/1.1"}, {"false"}))


if __name__ == "__main__":
    unittest.main()
