#!/usr/bin/env python3
# labels: integration plain
"""Without a session_key, anybody can make up a session token. That harms only its sender."""
import asyncio
import base64
import contextlib
import json
import random
import time
import unittest
from typing import Any

from chance import drawn
from client import new_key
from clients import javascript
from clients.javascript import quorate
from cluster import ClusterTest, Threads
from traffic.periods import KINDS, forge, milliseconds, moment, sign
from traffic.sessions import Session

HEAD, ENTRY, FIRM_AT = 30, 18, 29  # The format is in proxy/session/token.h.
ROUNDS = 150


def unpack(token: str) -> bytearray:
    return bytearray(base64.urlsafe_b64decode(token + "==")[:-16])


def distort(raw: bytearray, chance: random.Random) -> bytearray:
    """Keeps most of a genuine token, so that it still names the keys that are in use."""
    now = int(time.time() * 1000)
    for _ in range(chance.randint(1, 3)):
        at = chance.choice([5, 13, 21, *range(HEAD + 8, len(raw), ENTRY)])
        old = int.from_bytes(raw[at:at + 8], "big")
        hlc = chance.choice([0, 1, old - 1, old + 1, now - 5 << 16, now << 16 | 0xffff,
                             now + 30 << 16, now + 4000 << 16, -1])
        raw[at:at + 8] = (hlc % 2 ** 64).to_bytes(8, "big")
    for at in FIRM_AT, *(chance.randrange(FIRM_AT, len(raw)) for _ in range(chance.randrange(4))):
        raw[at] = chance.randrange(256)
    # A proxy refuses a token whose first time is not its highest.
    raw[5:13] = max(raw[at:at + 8] for at in (5, 13, 21, *range(HEAD + 8, len(raw), ENTRY)))
    return raw


class MadeUp(ClusterTest):
    cluster: Any
    options = {"proxies": 2}

    def made_up(self, raw: bytearray) -> dict[str, str]:
        return {"Session-Token": sign(raw, self.cluster.cluster_id)}

    def test_others_notice_nothing(self) -> None:
        """An honest session writes and reads the keys that the forgers name."""
        def send_made_up(number: int) -> None:
            chance, client = drawn(f"forger {number}"), self.cluster.client(number % 2)
            while not forgers.stop.is_set():
                kind = chance.choice(KINDS)
                key, (method, path, body) = f"/v1/kv/{kind}/{self.prefix}", chance.choice(requests)
                genuine = client.request("GET", f"{key}?level=session").headers["Session-Token"]
                level = chance.choice(["session", "strong&else=session", "quorum", "eventual"])
                answer = client.request(
                    method, path.format(key=key, kind=kind) + f"level={level}&timeout=100ms", body,
                    {**self.made_up(distort(unpack(genuine), chance)), **new_key(),
                     "Content-Type": "application/json"})
                self.assertNotIn(answer.slug, ("bad-session-token", "internal"), answer)
                statuses.add(answer.status)

        name = self.prefix
        requests: list[tuple[str, str, Any]] = [
            *4 * [("GET", "{key}?", None)], ("PUT", "{key}-own?", b"1"),
            ("DELETE", "{key}-own?", None), ("GET", f"/v1/kv/{{kind}}?prefix={name}&", None),
            ("POST", f"/v1/counters/{{kind}}/{name}-sum:add?", b'{"by": 1}'),
            ("POST", f"/v1/timelines/social/{name}?", b"1"),
            ("GET", f"/v1/timelines/social/{name}?", None),
            ("POST", f"/v1/sets/social/{name}:add?", json.dumps({"elements": ["e"]})),
            ("POST", f"/v1/sets/social/{name}:remove?", json.dumps({"elements": ["e"]}))]
        statuses: set[int] = set()
        honest = Session([self.cluster.client(0), self.cluster.client(1)])
        forgers = Threads(send_made_up, 3)
        with forgers:
            for number in range(ROUNDS):
                for kind in KINDS:
                    put = honest.put(name, f"{number}", namespace=kind)
                    self.assertEqual(put.status, 204, put)
                    # A version that follows another within its millisecond may be in the next.
                    self.assertLessEqual(int(put.headers["ETag"][1:13], 16), time.time() * 1000 + 2)
                    self.assertEqual(honest.get(name, namespace=kind).body, b"%d" % number)
        self.assertLessEqual({200, 204, 503}, statuses)
        for proxy in self.cluster.proxies:
            self.assertGreater(proxy.metric("quo_audit_checked_total"), 0)
            self.assertEqual(proxy.metric("quo_audit_violations_total"), 0)

    def test_a_proxy_does_not_learn_from_a_token_that_a_version_is_firm(self) -> None:
        """Another session would then do without the only node that has this version."""
        for node in self.cluster.nodes[1:]:
            node.terminate()
            self.addCleanup(node.start)
        forger, honest = Session([self.client]), Session([self.client])
        self.assertFalse(forger.put(self.prefix, "weak").receipt["stable"])
        raw = unpack(forger.token)
        raw[FIRM_AT] = 0xff
        forger.token = self.made_up(raw)["Session-Token"]
        self.assertEqual([one.get(self.prefix).body for one in (forger, honest)], 2 * [b"weak"])
        self.assertEqual([unpack(one.token)[FIRM_AT] != 0 for one in (forger, honest)],
                         [True, False])


class SharedClient(ClusterTest):
    """A write waits for the time of its token. Meanwhile it must not keep other users of the same
    client from their turns, of which there are 64."""
    cluster: Any
    options = {"nodes": 1}

    def setUp(self) -> None:
        super().setUp()
        self.url = f"http://127.0.0.1:{self.cluster.proxies[0].http_port}"
        self.genuine = self.client.put(self.prefix, b"", "level=session").headers["Session-Token"]

    def early_token(self) -> str:
        return str(forge(self.genuine, self.cluster.cluster_id, milliseconds(moment(4.5)) << 16))

    def test_asyncio(self) -> None:
        async def play() -> None:
            async with quorate.AsyncQuorate(self.url, timeout=60) as q:
                token = self.early_token()
                early = [asyncio.create_task(
                    q.session(token).put("cache", f"{self.prefix}{number}", "x", level="session"))
                    for number in range(64)]
                await asyncio.sleep(1)
                await q.session(self.genuine).put("cache", self.prefix, "x", level="session")
                self.assertFalse(any(one.done() for one in early))
                await asyncio.gather(*early)

        asyncio.run(play())

    @unittest.skipUnless(javascript.NODE, "node is not installed (package nodejs)")
    def test_javascript(self) -> None:
        def write_early(number: int) -> None:
            q.session(token).put("cache", f"{self.prefix}{number}", "x", level="session")
            done.append(number)

        program = self.enterContext(contextlib.closing(javascript.Node()))
        q: Any = javascript.Client(program, self.url, timeout=60)
        token, done = self.early_token(), list[int]()
        with Threads(write_early, 64):
            time.sleep(1)
            q.session(self.genuine).put("cache", self.prefix, "x", level="session")
            self.assertEqual(done, [])


if __name__ == "__main__":
    unittest.main()
