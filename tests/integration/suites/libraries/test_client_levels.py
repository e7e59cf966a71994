#!/usr/bin/env python3
# labels: integration plain
"""Behind the manual's nginx, with TLS and tokens, each level is as quick and as available through
the libraries as it is through curl."""
import contextlib
import functools
import pathlib
import subprocess
import threading
import unittest
import unittest.mock
from typing import Any

from clients import event_loop, javascript
from clients.client_cases import LONG
from clients.javascript import quorate
from cluster import Cluster, Threads, in_threads, wait_until
from security.access import AccessFile, identity, reload
from security.certificates import Certificates
from traffic.faulty_relay import FaultyRelay
from traffic.nginx import nginx

TOKEN = "shop-" + 32 * "x"
WRITES = ["eventual", "eventual;dw=0", "eventual;w=2;dw=1", "quorum", "strong", "all", "session"]
READS = ["eventual", "bounded;max-stale=1", "quorum", "strong", "all", "session"]


class BehindNginx(unittest.TestCase):
    certificates: Certificates
    cluster: Cluster
    node: javascript.Node
    url: str

    @classmethod
    def setUpClass(cls) -> None:
        cls.certificates, access = Certificates(), AccessFile()
        cls.addClassCleanup(cls.certificates.remove)
        cls.addClassCleanup(access.remove)
        cls.cluster = cls.enterClassContext(
            Cluster(proxies=2, proxy_settings=f'loops = 1; access = "{access.path}";'))
        access.write(identity("shop", 'write = "*";', TOKEN),
                     '{ name = "anyone"; read = [ "default/probe-" ]; watch = true; }')
        for proxy in cls.cluster.proxies:
            reload(proxy)
        cls.url = cls.enterClassContext(nginx(cls.cluster, certificates=cls.certificates.folder))
        cls.node = javascript.Node(NODE_EXTRA_CA_CERTS=str(cls.certificates.authority_pem))
        cls.addClassCleanup(cls.node.close)

    def setUp(self) -> None:
        self.cluster.wait_for_links()
        # On a busy machine, nginx needs longer for 200 handshakes than a client waits for one.
        for module in quorate.transport, quorate.sender:
            self.enterContext(unittest.mock.patch.object(module, "CONNECT_SECONDS", LONG))

    def tearDown(self) -> None:
        self.assertEqual(event_loop.take_complaints(), [])

    def clients(self, url: str = "") -> dict[str, Any]:
        options: dict[str, Any] = {"urls": url or self.url, "token": TOKEN, "timeout": LONG}
        trust = {"cafile": str(self.certificates.authority_pem), **options}
        made = {"threads": quorate.Quorate(**trust), "asyncio": event_loop.connect(**trust),
                "node": javascript.Client(self.node, **options)}
        return {name: self.enterContext(contextlib.closing(one)) for name, one in made.items()}

    def curl(self, level: str, *words: str) -> Any:
        return quorate.Receipt.parse(subprocess.check_output(
            ["curl", "-sf", "--noproxy", "*", "--cacert", self.certificates.authority_pem, "-o",
             "/dev/null", "-w", "%header{consistency-receipt}", "--oauth2-bearer", TOKEN, *words,
             f"{self.url}/v1/kv/cache/curl?level={level.replace(';', '&')}"], text=True))

    def test_receipts_are_those_of_curl(self) -> None:
        """Level session comes last, because a client's writes wait for its sake from then on."""
        def facts(receipt: Any) -> tuple[Any, ...]:
            return receipt.asked, receipt.n, receipt.r, receipt.w, receipt.dw

        clients = self.clients()
        got: list[Any] = []
        for level in WRITES:
            # A later session read must see the write, so it needs one disk.
            expected = self.curl(level.replace("dw=0", "dw=1"), "-X", "PUT", "-d", "x")
            for name, q in clients.items():
                q.put("cache", name, "x", level=level, on_receipt=got.append)
                self.assertEqual((facts(got[-1]), got[-1].level), (facts(expected), expected.level))
                if level == "eventual":
                    q.batch([{"op": "put", "ns": "cache", "key": name, "value": "x", "w": 1}],
                            on_receipt=got.append)
                    q.append("social", name, "x", level=level, on_receipt=got.append)
                    self.assertEqual([one.disk for one in got[-3:]], 3 * [expected.disk], name)
        for level in READS:
            expected = self.curl(level)
            for name, q in clients.items():
                self.assertEqual(facts(q.get("cache", name, level=level).receipt), facts(expected))

    def crowd(self, q: Any, name: str, count: int) -> None:
        together = threading.Barrier(count, timeout=LONG)

        def work(number: int) -> None:
            q.put("bank", f"{name}/{number}", str(number))
            together.wait()
            self.assertEqual(q.get("bank", f"{name}/{number}", level="session").json(), number)

        # Tokens have their full length once they list seven keys.
        q.batch([{"op": "put", "ns": "bank", "key": f"{name}-{i}", "value": ""} for i in range(8)])
        with self.cluster.paused(self.cluster.proxies):
            threads = Threads(work, count).__enter__()
            wait_until(lambda: self.unread_requests() >= min(count, 64), 30,
                       "the calls are under way at once")
        threads.__exit__(None)

    def unread_requests(self) -> int:
        """Counts the connections on which bytes wait for a proxy."""
        ports = {f"{proxy.http_port:04X}" for proxy in self.cluster.proxies}
        rows = map(str.split, pathlib.Path("/proc/net/tcp").read_text().splitlines()[1:])
        return sum(local[-4:] in ports and state == "01" and int(queues[-8:], 16) > 0
                   for _, local, _, state, queues, *_ in rows)

    def refusals(self) -> float:
        return sum(proxy.metrics().get("quo_http_responses_total", {}).get('code="503"', 0)
                   for proxy in self.cluster.proxies)

    def test_200_calls_at_once(self) -> None:
        for name, q in self.clients().items():
            self.crowd(q, name, 200)
        log = self.cluster.folder / f"nginx-{self.url.rpartition(':')[2]}.log"
        self.assertNotIn("too long header", log.read_text())

    def test_a_smaller_limit_on_headers_is_found_out(self) -> None:
        with nginx(self.cluster, "large_client_header_buffers 4 1k;") as url:
            for name, q in self.clients(url).items():
                self.crowd(q, name, 12)

    def test_eventual_reads_pass_100_strong_ones_that_cannot_succeed(self) -> None:
        def read(q: Any, level: str, timeout: float, _: int) -> None:
            self.assertEqual(q.get("cache", "curl", level=level, timeout=timeout).text, "x")

        self.curl("all", "-X", "PUT", "-d", "x")
        clients, absent = self.clients().values(), self.cluster.nodes[1:]
        for node in absent:
            node.kill()
        with contextlib.ExitStack() as pending:
            try:
                before = self.refusals()
                for q in clients:
                    pending.enter_context(
                        Threads(functools.partial(read, q, "strong", 4 * LONG), 100))
                wait_until(lambda: self.refusals() >= before + 400, 60, "strong reads are refused")
                for q in clients:
                    in_threads(functools.partial(read, q, "eventual", LONG), 10)
            finally:
                for node in absent:
                    node.start()

    def test_eventual_reads_pass_100_strong_ones_that_hang(self) -> None:
        """Strong reads that are refused give up their turns, but these keep them."""
        def hold_back(request: Any) -> None:
            if "level=strong" in request.path:
                hanging.append(request.path)
                go_on.wait()

        relay = FaultyRelay(self.cluster.proxies[0].http_port)
        self.addCleanup(relay.close)
        self.enterContext(unittest.mock.patch.object(relay, "take_fault", hold_back))
        self.curl("all", "-X", "PUT", "-d", "x")
        clients = self.clients(relay.url)
        for q in clients["asyncio"], clients["node"]:
            hanging: list[str] = []
            go_on = threading.Event()
            with Threads(lambda _: q.get("cache", "curl", level="strong", timeout=4 * LONG), 100):
                try:
                    wait_until(lambda: len(hanging) >= quorate.waits.CALLS_MAX, 30,
                               "all turns are taken")
                    self.assertEqual(q.get("cache", "curl", level="eventual").text, "x")
                    self.assertEqual(len(hanging), quorate.waits.CALLS_MAX, "none had to end first")
                finally:
                    go_on.set()


if __name__ == "__main__":
    unittest.main()
