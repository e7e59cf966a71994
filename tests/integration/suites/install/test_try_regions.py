#!/usr/bin/env python3
# labels: integration plain
"""quorate try --regions: the README's steps, the page, and the example servers in two regions."""
import json
import os
import re
import sys
import unittest
from typing import Any

import beat
from client import Client, new_key
from clients import browser
from cluster import ROOT, in_threads, wait_until
from manual.pages import Shell
from manual.printed import examples_of
from manual.regions import EXAMPLES, TRIP_MS, RegionsTest, compare_levels

UVICORN = [sys.executable, "-m", "uvicorn", "app:app", "--log-level", "warning", "--port"]
EXPRESS, FEED = ["node", EXAMPLES / "web/app.mjs"], ["node", EXAMPLES / "feed/server.mjs"]


def ask(port: int, method: str, target: str, body: str | None = None, cookie: str = "") -> Any:
    client = Client(port, timeout=60, contract=None)
    try:
        return client.request(method, target, body=body, headers={"Cookie": cookie})
    finally:
        client.close()


class FarApart(RegionsTest):
    def test_the_steps_of_the_readme(self) -> None:
        self.start.environment["no_proxy"] = "127.0.0.1"
        shell = Shell(self.start)
        shell.ports = {"8091": self.start.port, "8092": self.start.port + 1}
        self.addCleanup(shell.close)
        examples = list(examples_of((ROOT / "README.md").read_text().partition("\n## ")[2]))
        stale = next(at for at, one in enumerate(examples) if "--next" in one.command)

        def type_all(some: list[Any]) -> list[float]:
            seconds: list[float] = []
            for example in some:
                printed = shell.run(example.command)
                seconds += map(float, re.findall(r"(\d\.\d+) s", printed))
                got, shown = (re.sub(r"\d\.\d+ s", "", one) for one in (printed, example.output))
                self.assertEqual(got, shown, example.command)
            return seconds

        _, strong = type_all(examples[:stale])
        self.assertGreaterEqual(strong, TRIP_MS / 1000)
        # While time stands, nothing reaches another region, however long curl is held up.
        with beat.standing():
            answer = ask(self.start.port, "GET", "/v1/kv/default/name?level=eventual")
            self.assertEqual(answer.body, b"Ada")
            type_all([examples[stale]])
        type_all(examples[stale + 1:])

    def test_mistakes_are_explained(self) -> None:
        for words, text in (("cut d", "are a, b, c"), ("add --regions", "exactly one node"),
                            ("--regions", "leave out QUORATE_NODES")):
            status, said = self.start.run(*words.split(), QUORATE_NODES="5")
            self.assertEqual((status, text in said), (1, True), said)

    def assert_follows(self, ports: list[int], target: str, shown: str) -> None:
        """Eight users write in one region and read in the other. Half of them keep no cookies."""
        missed = set()

        def user(number: int) -> None:
            cookie = "q=damaged"
            for turn in range(4):
                path, text = target.format(f"u{number}", f"text{turn}"), f"text{turn}"
                written = ask(ports[turn % 2], "PUT", path, text, cookie)
                cookie = written.headers["Set-Cookie"].split(";")[0] if number < 4 else ""
                read = ask(ports[1 - turn % 2], "GET", path, None, cookie)
                self.assertIn(read.status, (200, 404), read.body)
                if read.body.decode() != shown.format(text):
                    missed.add("with a cookie" if cookie else "without")
        in_threads(user, 8)
        self.assertEqual(missed, {"without"})

    def test_a_session_travels_between_uvicorn_and_express(self) -> None:
        self.assert_follows([self.serve(UVICORN, 0), self.serve(EXPRESS, 1)], "/profile/{}", "{}")

    def test_the_feed_on_two_servers(self) -> None:
        self.assert_follows([self.serve(FEED, 0), self.serve(FEED, 1)],
                            "/profile?user=feed_{}&text={}", '"{}"')

    def test_a_distant_multi_get_holds_all_names_in_its_first_convoy(self) -> None:
        """Its timeout has forty round trips, which may be too few for a second convoy."""
        def read(number: int) -> None:
            """One of these values expires between the two looks."""
            ask(port, "PUT", f"/v1/kv/bank/brief/{number}?ttl={(2 + number) * TRIP_MS // 2}ms", "1")
            self.assertEqual(ask(port, "POST", f"/v1/kv/bank:get?timeout={40 * TRIP_MS}ms",
                                 f'{{"names": ["quiet/{number}", "brief/{number}"]}}').status, 200)

        def has_held_a_quiet_key() -> bool:
            in_threads(read, 8)
            return b'"quiet' in ask(port, "GET", f"/v1/changes/bank?since={position}").body

        port = self.start.port
        position = json.loads(ask(port, "GET", "/v1/changes/bank?since=now").body)["position"]
        self.assertTrue(any(has_held_a_quiet_key() for _ in range(4)))

    @unittest.skipUnless(browser.PROGRAM, "chromium is not installed (package chromium)")
    def test_the_page_measures_stale_reads(self) -> None:
        tab = browser.Browser()
        self.addCleanup(tab.close)
        self.assertRegex(compare_levels(tab, self.start.port),
                         r"another region .*: [1-9]\d* of 20 eventual .* and 0 of 20 session")


class Contended(RegionsTest):
    trip_ms = 100

    def test_all_regions_transfer_between_the_same_accounts(self) -> None:
        lines = "".join(json.dumps({"ns": "bank", "op": "add", "key": key, "by": by}) + "\n"
                        for key, by in (("payer", -1), ("payee", 1)))

        def transfer(number: int) -> None:
            client = Client(self.start.port + number % 3, timeout=60)
            self.addCleanup(client.close)
            for _ in range(10):
                answer = client.request("POST", "/v1/batch?atomic=1", lines.encode(),
                                        {"Content-Type": "application/x-ndjson", **new_key()})
                self.assertEqual(answer.status, 200, answer)
        in_threads(transfer, 6)
        self.assertEqual(ask(self.start.port, "GET", "/v1/kv/bank/payee").body, b"60")
        self.assertRegex(ask(self.start.port, "GET", "/metrics").body,
                         rb"\nquo_consensus_forwarded_in_total [1-9]")
        page = json.loads(ask(self.start.port + 1, "GET", "/v1/kv/bank").body)
        self.assertEqual((len(page["keys"]), page["cursor"]), (2, None))


class Close(RegionsTest):
    trip_ms = 2

    def test_two_servers_admit_exactly_the_limit_while_a_node_is_killed(self) -> None:
        """In each window the counts 1 to 5 appear once each. Requests may wait for a while after
        the kill, so no window ends by itself: once it is full, the test gives it a short expiry."""
        ports = [self.serve(UVICORN, 0, LOGIN_WINDOW="1h"),
                 self.serve(EXPRESS, 1, LOGIN_WINDOW="1h")]
        victims = [int((self.start.folder / "build/quickstart-regions/node-3.pid").read_text())]
        admitted: list[int] = []

        def is_refused(port: int) -> bool:
            answer = ask(port, "POST", "/login/ada")
            self.assertIn((answer.status, "Retry-After" in answer.headers),
                          [(200, False), (429, True)], answer.body)
            if answer.status == 200:
                count = int(answer.body.split()[1])
                admitted.append(count)
                if count == 2 and len(admitted) > 5 and victims:
                    os.kill(victims.pop(), 9)
            return bool(answer.status == 429)

        def fill_window(number: int) -> None:
            wait_until(lambda: is_refused(ports[number % 2]) and len(admitted) >= 5 * window, 60,
                       f"window {window} is full")

        counter = "/v1/kv/bank/logins%2Fada"
        for window in 1, 2, 3:
            in_threads(fill_window, 6)
            self.assertEqual(sorted(admitted), sorted([1, 2, 3, 4, 5] * window))
            self.assertIn("Quorate-Ttl", ask(self.start.port, "GET", counter).headers)
            self.assertEqual(ask(self.start.port, "PUT", counter + "?ttl=300ms", "5").status, 204)
        self.assertEqual(victims, [])

    def test_a_session_that_is_lost_with_its_region_is_begun_again(self) -> None:
        ports, key = [self.serve(UVICORN, 1), self.serve(EXPRESS, 1)], "/v1/kv/social/profile%2Fada"

        def is_on_all_nodes() -> bool:
            return bool(ask(self.start.port, "PUT", key + "?level=all", "old").status == 204)

        def read(number: int) -> None:
            answer = ask(ports[number], "GET", "/profile/ada", None, f"q={token}")
            self.assertEqual((answer.status, answer.body), (200, b"old"))
            self.assertRegex(answer.headers["Set-Cookie"], r'^q=("")?;')

        wait_until(is_on_all_nodes, 60, "all regions are connected")
        self.start.run("cut", "a")
        self.addCleanup(self.start.run, "heal")
        token = ask(self.start.port, "PUT", key + "?level=session", "new").headers["Session-Token"]
        in_threads(read, 2)

    def test_a_stop_ends_the_relay_and_a_start_reconnects(self) -> None:
        for words, text in (("cut b", "cut off"), ("status --regions", "region b, cut off"),
                            ("restart proxy-2 --regions", "runs, but its region is cut off"),
                            ("stop", "with regions: stopped"), ("heal", "not running"),
                            ("--regions", "region b\n")):
            self.assertIn(text, self.start.run(*words.split())[1])
        self.assertEqual(ask(self.start.port + 1, "PUT", "/v1/kv/bank/k?level=all").status, 204)


if __name__ == "__main__":
    unittest.main()
