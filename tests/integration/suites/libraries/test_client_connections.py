#!/usr/bin/env python3
# labels: integration plain
"""The libraries' quick ways to send requests and read answers do what the usual ways do."""
import asyncio
import enum
import http.client
import io
import itertools
import json
import random
import socket
import subprocess
import sys
import threading
import time
import unittest
import unittest.mock
from typing import Any

import chance
from clients.client_cases import LONG
from clients.javascript import quorate
from cluster import ROOT, ClusterTest
from traffic.faulty_relay import FaultyRelay
from traffic.nginx import compressing_nginx

STATUSES = ["HTTP/1.1 200 OK"] * 8 + ["HTTP/1.1 204 ", "HTTP/1.1 304 -", "HTTP/1.1 503 No",
                                      "HTTP/1.0 200 OK", "HTTP/1.1 200", "HTTP/1.1 20 OK", "SSH-2"]
ODD_HEADERS = ["Connection: close", "connection: Keep-Alive, CLOSE", "X: a\r\n b", "ETag: twice",
               "X:a", "X:  a ", "X: ü", "X: ", "no colon", "X: a\nY: b", "Content-Length: 3",
               "X: " + 70000 * "a", "\r\n".join(f"X{i}: a" for i in range(120)),
               "\r\n".join(f"X{i}: a" for i in range(97))]


class Pieces:
    """A socket that delivers its bytes in pieces of any size, and is then closed."""

    def __init__(self, data: bytes, draw: random.Random) -> None:
        self.data, self.draw = io.BytesIO(data), draw

    def recv(self, size: int) -> bytes:
        return self.data.read(min(size, self.draw.choice([size, size, size, 1, 30, 200])))

    def makefile(self, _: str) -> io.BytesIO:
        return self.data


def draw_answer(draw: random.Random) -> bytes:
    body = draw.randbytes(draw.choice([0, 5, 5, 300, 70000]))
    framing = draw.choice(6 * [f"Content-Length: {len(body)}"] + [
        "Transfer-Encoding: chunked", "Content-Length: -1", "Content-Length: 99999999999", "Y: b",
        f"Content-Length: {len(body) + 1}", f"Content-Length: {len(body) // 2}"])
    if "chunked" in framing:
        body = b"%x\r\n%b\r\n0\r\n\r\n" % (len(body), body)
    headers = ['ETag: "a: b"', framing, *draw.sample(ODD_HEADERS, draw.choice([0, 0, 1, 2]))]
    draw.shuffle(headers)
    head = "\r\n".join([draw.choice(STATUSES), *headers, "", ""]).encode("latin-1")
    whole = draw.choice(9 * [b""] + [b"HTTP/1.1 100 Continue\r\n\r\n"]) + head + body
    return whole[:draw.randrange(len(whole))] if draw.random() < 0.2 else whole


class Answers(unittest.TestCase):
    def test_python_reads_odd_answers_as_http_client_does(self) -> None:
        def by_library(sock: Any) -> Any:
            call = quorate.call._Call(LONG, None)
            answer, is_reusable = quorate.transport._Wire(sock, LONG, call) \
                .read_answer("GET")
            return answer.status, answer.headers, answer.body, is_reusable

        def by_http_client(sock: Any) -> Any:
            response = http.client.HTTPResponse(sock)
            response.begin()
            if not sock.data.getvalue()[:sock.data.tell()].endswith(b"\r\n\r\n") or \
                    response.status < 200 or (response.length or 0) > quorate.transport.ANSWER_MAX:
                raise http.client.HTTPException("it takes an answer that is cut for a whole one")
            return (response.status, {name.lower(): response.headers[name]
                                      for name in response.headers},
                    response.read(), not response.will_close)

        self.enterContext(unittest.mock.patch("quorate.waits._ThreadWaits.for_socket",
                                              lambda *_: True))
        draw, whole = chance.drawn("answers"), 0
        for _ in range(1500):
            data, results = draw_answer(draw), []
            for read in by_library, by_http_client:
                try:
                    results.append(read(Pieces(data, draw)))
                except http.client.HTTPException:
                    results.append(None)
            self.assertEqual(results[0], results[1], data[:300])
            whole += results[0] is not None
        self.assertGreater(whole, 500)


class Connections(ClusterTest):
    cluster: Any
    options = {"nodes": 1}

    def setUp(self) -> None:
        super().setUp()
        self.relay = FaultyRelay(self.client.port)
        self.addCleanup(self.relay.close)
        self.url = f"http://127.0.0.1:{self.client.port}"
        self.q = self.enterContext(quorate.Quorate(self.url, timeout=LONG))
        self.q.put("bank", "k", "x", ttl=3600)

    def in_node(self, program: str, url: str) -> Any:
        """Returns what the program prints, as JSON."""
        start = "import { Line, Quorate } from './quorate.js'; const url = process.argv[1];"
        return json.loads(subprocess.check_output(
            ["node", "--input-type=module", "-e", start + program, url],
            cwd=ROOT / "api/clients/javascript"))

    def test_node_uses_what_the_program_has_set_up_for_fetch(self) -> None:
        self.assertEqual(self.in_node("""
            const counts = { own: 0, global: 0, dispatcher: 0 }, { fetch } = globalThis;
            const counted = (name) => (...given) => { counts[name]++; return fetch(...given); };
            const readTwice = async (q) => {
                for (let i = 0; i < 2; i++)
                    await q.get('bank', 'k', { level: 'eventual' });
            };
            await readTwice(new Quorate(url, { fetch: counted('own') }));
            globalThis.fetch = counted('global');
            await readTwice(new Quorate(url));
            globalThis.fetch = fetch;
            const q = new Quorate(url);
            for (const name of [1, 2].map((n) => Symbol.for(`undici.globalDispatcher.${n}`))) {
                const usual = globalThis[name];
                globalThis[name] = { dispatch(options, handler) {
                    counts.dispatcher += options.headers['Accept-Encoding'] === 'gzip';
                    return usual.dispatch(options, handler);
                } };
            }
            await readTwice(q);
            console.log(JSON.stringify(counts));""", self.url),
                         {"own": 2, "global": 2, "dispatcher": 2 * self.knows_undici()})

    def knows_undici(self) -> bool:
        return self.in_node("console.log(parseInt(process.versions.undici) || 0)", "-") \
            in range(5, 9)

    def test_node_gets_compressed_answers_and_follows_no_redirect(self) -> None:
        self.q.put("bank", "large", 100000 * "abc")
        with compressing_nginx(self.cluster) as url:
            found = self.in_node("""
                await fetch(`${url}/livez`).then((answer) => answer.text());
                const q = new Quorate(url, { timeout: 600000 }), redirects = new Set();
                for (const name of [1, 2].map((n) => Symbol.for(`undici.globalDispatcher.${n}`))) {
                    const usual = globalThis[name];
                    globalThis[name] = { dispatch(options, handler) {
                        redirects.add(options.maxRedirections);
                        return usual.dispatch(options, handler);
                    } };
                }
                const { subscribe } = await import('node:diagnostics_channel');
                let isPacked = false;
                subscribe('undici:request:headers', ({ response }) => {
                    isPacked ||= response.headers.join().includes('gzip');
                });
                const text = (await q.get('bank', 'large')).text();
                const isWhole = text === 'abc'.repeat(100000);
                console.log(JSON.stringify([isWhole, isPacked, ...redirects]));
                """, url)
        self.assertEqual(found, [True, True, 0])

    def test_a_fetch_of_the_program_gets_past_broken_answers(self) -> None:
        self.relay.plan(["answer-lost", "half-head", "half-body", "mixed-up", "gateway"])
        self.assertEqual(self.in_node("""
            const q = new Quorate(url, { timeout: 600000, fetch: (...given) => fetch(...given) });
            console.log(JSON.stringify((await q.get('bank', 'k', { level: 'eventual' })).text()));
            """, self.relay.url), "x")
        self.assertEqual(len(self.relay.requests), 6)

    def test_followers_and_waiters_rest_behind_a_cache(self) -> None:
        def in_python() -> list[str]:
            with quorate.Quorate(self.relay.url, timeout=LONG) as q:
                follower = q.follow("bank", "followed")
                threading.Timer(1, self.q.put, ("bank", "followed", "new")).start()
                texts = [next(follower).text, next(follower).text]
                with self.assertRaises(quorate.ConditionFailed), q.lock("bank", "held", wait=1):
                    pass
            return texts

        def in_node() -> list[str]:
            return list(self.in_node("""
                const q = new Quorate(url, { timeout: 600000 });
                const follower = q.follow('bank', 'followed');
                const texts = [(await follower.next()).value.text()];
                setTimeout(() => q.put('bank', 'followed', 'new'), 1000);
                texts.push((await follower.next()).value.text());
                await q.withLock('bank', 'held', { wait: 1000 }, () => texts.push('locked'))
                    .catch((error) => error.status === 412 || texts.push(error.message));
                console.log(JSON.stringify(texts));""", self.relay.url))

        self.enterContext(self.q.lock("bank", "held", ttl=600))
        for cache, run in itertools.product(("cache", "comparing-cache"), (in_python, in_node)):
            with self.subTest(cache=cache, language=run.__name__):
                self.q.put("bank", "followed", "old")
                self.relay.plan([], cache)
                began = time.clock_gettime(time.CLOCK_MONOTONIC_RAW)
                self.assertEqual(run(), ["old", "new"])
                seconds = time.clock_gettime(time.CLOCK_MONOTONIC_RAW) - began
                waits = [request for request in self.relay.requests if "wait=" in request]
                self.assertLess(len(waits), 8 + 4 * seconds)

    def test_errors_can_be_made_without_arguments(self) -> None:
        outcomes = {"NotApplied": "not-applied", "NotFound": "not-applied",
                    "ConditionFailed": "not-applied", "PositionTooOld": "not-applied",
                    "LockLost": "not-applied", "OutcomeUnknown": "unknown",
                    "LevelNotReached": "applied", "MarkerConflict": "unknown"}
        self.assertEqual({name: getattr(quorate, name)().outcome for name in outcomes}, outcomes)
        self.assertEqual(self.in_node("""
            const all = await import('./quorate.js');
            console.log(JSON.stringify(url.split(' ').map((name) => new all[name]().outcome)));
            """, " ".join(outcomes)), list(outcomes.values()))

    def test_interim_answers_are_skipped(self) -> None:
        self.q.put("bank", "other", "y")
        self.relay.plan([], "interim")
        with quorate.Quorate(self.relay.url, timeout=LONG) as q:
            texts = [q.get("bank", key, level="eventual").text for key in ("k", "other")]
        texts += self.in_node("""
            const q = new Quorate(url, { timeout: 600000 });
            const read = async (key) => (await q.get('bank', key, { level: 'eventual' })).text();
            console.log(JSON.stringify([await read('k'), await read('other')]));""", self.relay.url)
        self.assertEqual((texts, len(self.relay.requests)), (2 * ["x", "y"], 4))

    def test_a_balancer_that_gives_up_leaves_the_outcome_unknown(self) -> None:
        self.relay.plan(2 * [None, None, "gateway-timeout"])
        with quorate.Quorate(self.relay.url, timeout=LONG) as q:
            self.assertRaises(quorate.OutcomeUnknown, q.add, "bank", self.prefix)
        self.assertEqual(self.in_node(f"""
            await new Quorate(url).add('bank', '{self.prefix}')
                .catch((error) => console.log(JSON.stringify(error.name)));""", self.relay.url),
                         "OutcomeUnknown")
        self.assertEqual(self.q.counter("bank", self.prefix), 2)

    def test_outcomes_are_true_with_a_fetch_that_resends(self) -> None:
        """The first copy of each write takes effect, and the client sees the second's answer."""
        self.assertEqual(self.in_node("""
            const outage = (seconds) => new Response(JSON.stringify({ outcome: 'not-applied',
                type: '/problems/quorum-unavailable', title: '-' }),
                { status: 503, headers: { 'Retry-After': seconds } });
            const client = (...answers) => new Quorate(url, { async fetch(target, message) {
                if (message.method === 'GET')
                    return fetch(target, message);
                await (await fetch(target, message)).text();
                return answers.pop() ?? fetch(target, message);
            } }), name = (error) => error.name;
            console.log(JSON.stringify([
                await client(outage(3600)).add('bank', 'twice').catch(name),
                await client(outage(0)).add('bank', 'twice'),
                await client().add('bank', 'twice', 1, { max: 3 }),
                await client().add('bank', 'twice', 1, { max: 3 }).catch(name),
            ]));""", self.url), ["OutcomeUnknown", 2, 3, "ConditionFailed"])

    def test_a_wrapped_fetch_changes_no_write_without_an_idempotency_key(self) -> None:
        """Tracing libraries and web frameworks wrap fetch(), and resend nothing."""
        self.q.put("default", "erased", "1", level="strong")
        self.q.put("default", "erased", "2", level="eventual")
        self.assertEqual(self.in_node("""
            const q = new Quorate(url, { timeout: 600000, fetch: (...given) => fetch(...given) });
            const name = (error) => error.name;
            console.log(JSON.stringify([
                await q.put('default', 'erased', '3', { onlyNew: true }).catch(name),
                await q.add('bank', 'inexact', 2, { isExact: false, max: 1 }).catch(name),
            ]));""", self.relay.url), 2 * ["ConditionFailed"])
        self.assertNotIn("idempotency-key", self.relay.requests[-1].lower())

    def test_only_the_plain_dispatcher_is_trusted_to_send_once(self) -> None:
        self.relay.plan([None], "outage")  # The first request reads the namespaces.
        self.assertEqual(self.in_node("""
            const user = new Quorate(url).session('A'.repeat(40));
            const add = () => user.add('bank', 'n').catch((error) => error.name);
            const plain = await add();
            for (const name of [1, 2].map((n) => Symbol.for(`undici.globalDispatcher.${n}`))) {
                const usual = globalThis[name];
                globalThis[name] = { dispatch: (...given) => usual.dispatch(...given) };
            }
            console.log(JSON.stringify([plain, await add()]));""", self.relay.url),
                         ["NotApplied", "OutcomeUnknown"])

    def test_python_sends_the_text_of_an_enum(self) -> None:
        class Word(str, enum.Enum):
            BANK, JSON = "bank", "application/json"

        with quorate.Quorate(self.relay.url, timeout=LONG) as q:
            q.put(Word.BANK, "enum", "1", content_type=Word.JSON)
            self.assertEqual(q.get(Word.BANK, "enum").content_type, "application/json")
            self.relay.plan(["answer-lost"])
            answer, = q.batch([quorate.Line.put(Word.BANK, "enum", "2")])
        self.assertIn("idempotent-replayed", answer)

    def test_a_program_without_descriptors_is_told_so(self) -> None:
        self.assertEqual(self.in_node("""
            const { execFileSync } = await import('node:child_process'), { stdout } = process;
            await fetch(`${url}/livez`).then((answer) => answer.text());
            const q = new Quorate(url.replace(/\\d+$/, 'PORT'), { timeout: 2000 });
            // Under this limit, even a connection that closes meanwhile frees no descriptor.
            execFileSync('prlimit', [`--pid=${process.pid}`, '--nofile=3']);
            const error = await q.add('bank', 'n').catch((thrown) => thrown);
            stdout.write(JSON.stringify([error.slug, error.outcome]));
            """.replace("PORT", str(self.relay.server_port)), self.url),
                         ["too-many-files", "not-applied"])
        program = ("import os, quorate, resource, sys\n"
                   "q = quorate.Quorate(sys.argv[1], timeout=0.5)\n"
                   "resource.setrlimit(resource.RLIMIT_NOFILE, (3, 3))\n"
                   "try: q.add('bank', 'n')\n"
                   "except quorate.NotApplied as error: print(error.slug)")
        self.assertEqual(subprocess.check_output([sys.executable, "-B", "-c", program, self.url],
                                                 cwd=ROOT / "api/clients/python"),
                         b"too-many-files\n")

    def test_every_kind_of_call_takes_turns(self) -> None:
        """Each call needs a connection only while it has its turn."""
        async def in_tasks(call: Any) -> None:
            async with quorate.AsyncQuorate(self.url, timeout=LONG) as q:
                await asyncio.gather(*(call(q, f"turns/{number}") for number in range(140)))

        async def lock(q: Any, key: str) -> None:
            async with q.lock("bank", "lock/" + key, ttl=600):
                pass

        add, connect = quorate.Line.add, quorate.transport._Proxy._connect
        for call, lanes in [
                (lambda q, key: q.transaction([add("bank", key), add("bank", key + "/")]), 1),
                (lambda q, key: q.batch([add("bank", key)]), 1), (lock, 2)]:
            with unittest.mock.patch("quorate.transport._Proxy._connect", autospec=True,
                                     side_effect=connect) as connected:
                asyncio.run(in_tasks(call))
            self.assertLessEqual(connected.call_count, lanes * quorate.waits.CALLS_MAX)
        self.assertEqual(self.in_node("""
            let open = 0, most;
            const q = new Quorate(url, { timeout: 600000, fetch: (...given) => {
                most = Math.max(most, ++open);
                return fetch(...given).finally(() => open--);
            } }), found = [];
            for (const call of [
                (key) => q.transaction([Line.add('bank', key), Line.add('bank', `${key}/`)]),
                (key) => q.batch([Line.add('bank', key)]),
                (key) => q.entries('social', key).next(),
                (key) => q.withLock('bank', `lock/${key}`, { ttl: 600000 }, () => {}),
            ]) {
                most = 0;
                await Promise.all(Array.from({ length: 140 }, (_, i) => call(`turns/${i}`)));
                found.push(most <= (found.length < 3 ? 64 : 128));
            }
            console.log(JSON.stringify(found));""", self.url), 4 * [True])

    def test_python_leaves_an_address_that_hangs(self) -> None:
        with socket.create_server(("127.0.0.1", 0)) as frozen:
            addresses = [(socket.AF_INET, socket.SOCK_STREAM, 0, "", ("127.0.0.1", port))
                         for port in (frozen.getsockname()[1], self.client.port)]
            with unittest.mock.patch("socket.getaddrinfo", return_value=addresses), \
                    quorate.Quorate("http://localhost", timeout=3) as q:
                self.assertEqual(q.get("bank", "k", level="eventual").text, "x")

    def test_a_wrong_clock_of_the_client_changes_no_ttl(self) -> None:
        with unittest.mock.patch("time.time", return_value=time.time() + 86400):
            ttls = [self.q.get_many("bank", ["k"])[0].ttl, next(self.q.items("bank", "k"))[1].ttl]
        ttls += self.in_node("""
            const q = new Quorate(url, { timeout: 600000 }), { now } = Date;
            Date.now = () => now() - 86400000;
            const values = [...await q.getMany('bank', ['k']),
                (await q.items('bank', 'k').next()).value[1]];
            console.log(JSON.stringify(values.map(({ ttl }) => ttl / 1000)));""", self.url)
        for ttl in ttls:
            self.assertTrue(3000 < ttl < 3602, ttls)


if __name__ == "__main__":
    unittest.main()
