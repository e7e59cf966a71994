#!/usr/bin/env python3
# labels: integration quick sanitized
"""Snapshots show one moment through any proxy, and so do backups. Strong reads and snapshots show
no half of an atomic batch, which goes through when it is sent again after its proxy died."""
import http.server
import itertools
import json
import pathlib
import re
import subprocess
import tempfile
import threading
import time
import unittest

from cluster import ROOT, Threads, wait_until
from operations.backups import Relay
from traffic.batches import LINES, AtomicTest, add, get


class SnapshotTest(AtomicTest):
    options = {"proxies": 2}

    def take(self, query=""):
        answer = self.client.request("POST", f"/v1/snapshots{query}")
        self.assertEqual(answer.status, 201, answer)
        self.addCleanup(self.client.request, "DELETE", answer.headers["Location"])
        return answer.json["id"]

    def batch(self, *lines):
        body = "".join(json.dumps(line) + "\n" for line in lines).encode()
        answer = self.client.request("POST", "/v1/batch", body=body, headers=LINES)
        return [json.loads(line) for line in answer.body.splitlines()[:-1]]

    def command(self, *words, port=None):
        url = f"http://127.0.0.1:{port or self.cluster.proxies[0].http_port}"
        done = subprocess.run([ROOT / "deploy/quorate", *words, "--url", url], text=True,
                              capture_output=True, check=False)
        return done.stdout + done.stderr

    def listed(self, query, client=None):
        """All keys and values, by the links from page to page."""
        found, target = {}, f"/v1/kv/bank?prefix={self.prefix}&{query}"
        while target:
            answer = (client or self.client).request("GET", target)
            self.assertEqual(answer.status, 200, answer)
            found.update({row["key"]: row.get("value") for row in answer.json["keys"]})
            target = "Link" in answer.headers and re.match("<(.*?)>", answer.headers["Link"])[1]
        return found


class Snapshots(SnapshotTest):
    def test_every_read_shows_the_moment(self):
        k = self.prefix

        def write(text):
            answers = self.batch(
                *({"op": "put", "ns": ns, "key": k + key, "value": text}
                  for ns in ("bank", "cache", "default") for key in ("", text, text + text)),
                *({"op": "add", "ns": ns, "key": name, "by": 1}
                  for ns in ("bank", "social") for name in (k + "n", k + "n" + text)),
                *({"ns": "social", "key": name, **members} for name in (k, k + text)
                  for members in ({"op": "append", "value": text},
                                  {"op": "add-elements", "elements": [text]})))
            self.assertLess(max(one["status"] for one in answers), 300, answers)

        def read(client, query):
            answers = [client.request("GET", f"/v1/{path}{'&' if '?' in path else '?'}{query}")
                       for path in paths]
            return [(one.status, one.headers["ETag"],
                     one.slug if one.status >= 400 else
                     re.sub(rb',"complete-before":("[^"]*"|null)', b"", one.body))
                    for one in answers]

        write("a")
        entry = self.client.request("GET", f"/v1/timelines/social/{k}").json["entries"][0]["id"]
        paths = [*(f"kv/{ns}/{k}{key}" for ns in ("bank", "cache", "default")
                   for key in ("", "a", "b")),
                 *(f"kv/bank?prefix={k}{more}" for more in ("", "&values=1", "&partitions=0-63")),
                 *(f"counters/{ns}/{k}n" for ns in ("bank", "social")),
                 *(f"{kind}/social?prefix={k}" for kind in ("counters", "timelines", "sets")),
                 f"counters/bank?prefix={k}", f"timelines/social/{k}", f"sets/social/{k}",
                 f"timelines/social/{k}/entries/{entry}", f"sets/social/{k}/elements/b"]
        before, snapshot = read(self.client, "level=quorum"), self.take()
        write("b")
        self.client.delete(k + "a")
        self.client.request("DELETE", f"/v1/timelines/social/{k}/entries/{entry}")
        for kind in ("timelines", "sets", "counters"):
            path = f"/v1/{kind}/social/{k}{'n' if kind == 'counters' else ''}"
            self.assertLess(self.client.request("DELETE", path).status, 300)
        entries, elements, counter = (one["document"] for one in self.batch(
            *({"op": op, "ns": "social", "key": name, "snapshot": snapshot}
              for op, name in (("entries", k), ("elements", k), ("counter", k + "n")))))
        self.assertEqual(([one["id"] for one in entries["entries"]], elements["elements"],
                          counter["value"]), ([entry], ["a"], 1))
        for client in (self.client, self.cluster.client(1)):
            for path, then, now in zip(paths, before, read(client, f"snapshot={snapshot}")):
                self.assertEqual(now, then, path)
        self.assertEqual(sorted(self.listed(f"snapshot={snapshot}&limit=2")),
                         [k + key for key in ("", "a", "aa", "n", "na")])
        answer, = self.batch(get(k, snapshot=snapshot))
        self.assertEqual(answer["value"], "a")
        self.assertIn(f'snapshot="{snapshot}"', answer["consistency-receipt"])
        self.assertIn(f"snapshot {snapshot} of 2", self.command("status"))
        for _ in range(2):
            self.assertEqual(self.client.request("DELETE", f"/v1/snapshots/{snapshot}").status, 204)
        self.assertEqual({(status, slug) for status, _, slug in
                          read(self.cluster.client(1), f"snapshot={snapshot}")},
                         {(410, "snapshot-gone")})

    def test_values_expire_by_its_time(self):
        self.client.put(self.prefix, b"1", "ttl=2s")
        taken = self.client.request("POST", "/v1/snapshots").json
        page = self.client.request("GET", f"/v1/kv/bank?prefix={self.prefix}&values=1"
                                          f"&snapshot={taken['id']}").json
        wait_until(lambda: self.client.get(self.prefix).status == 404, 30, "it has expired")
        self.assertEqual(self.client.get(self.prefix, f"snapshot={taken['id']}").status,
                         200 if page["keys"] else 404)
        self.assertEqual(len(self.listed(f"snapshot={taken['id']}")), len(page["keys"]))
        self.assertEqual(self.listed(f"snapshot={self.take()}"), {})
        self.client.request("DELETE", f"/v1/snapshots/{taken['id']}")

    def test_mistakes(self):
        snapshot = self.take("?namespaces=bank,cache")
        for method, path, status, slug in (
                ("GET", "kv/bank/k?snapshot=yesterday", 400, "bad-query"),
                ("GET", f"kv/bank/k?snapshot={'0' * 32}", 400, "bad-query"),
                ("GET", f"kv/bank/k?snapshot={'1' * 32}", 410, "snapshot-gone"),
                ("GET", f"kv/bank/k?snapshot={snapshot}&wait=1s", 400, "bad-query"),
                ("GET", f"kv/bank/k?snapshot={snapshot}&level=strong", 400, "bad-consistency"),
                ("GET", f"kv/bank?snapshot={snapshot}&else=eventual", 400, "bad-consistency"),
                ("DELETE", f"kv/bank/k?snapshot={snapshot}", 400, "bad-query"),
                ("POST", "snapshots?namespaces=bank,bnak", 404, "namespace-not-found"),
                ("DELETE", "snapshots/yesterday", 404, "not-found")):
            answer = self.client.request(method, f"/v1/{path}")
            self.assertEqual((answer.status, answer.slug), (status, slug), path)
        self.refused(400, "bad-body", get("a", snapshot=snapshot), get("b"), key="", line=1)

    def test_there_are_only_a_few(self):
        taken = []
        while (answer := self.client.request("POST", "/v1/snapshots")).status == 201:
            taken.append(answer.json["id"])
            self.assertLessEqual(len(taken), 16 * 3 // 2)
        self.assertEqual((answer.status, answer.slug), (429, "too-many-snapshots"))
        self.assertGreaterEqual(len(taken), 16)
        kept = self.client.request("GET", "/v1/cluster/snapshots").json["snapshots"]
        self.assertCountEqual([one["id"] for one in kept], taken)
        for snapshot in taken:
            self.client.request("DELETE", f"/v1/snapshots/{snapshot}")
        for node in self.cluster.nodes:
            self.assertEqual(node.metric("quorate_node_snapshots"), 0)

    def test_a_node_is_lost(self):
        self.client.put(self.prefix, b"1")
        snapshot = self.take()
        headers = self.client.get(self.prefix, f"snapshot={snapshot}").headers
        node = next(one for one in self.cluster.nodes if one.name in headers["Consistency-Receipt"])
        node.kill()
        try:
            answer = self.client.get(self.prefix, f"snapshot={snapshot}")
            self.assertEqual(answer.status, 503, answer)
            self.assertIn(node.name, answer.problem["detail"])
            self.assertEqual(self.listed(f"snapshot={self.take()}&values=1"), {self.prefix: "1"})
            folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
            self.assertIn("It is a point-in-time copy", self.command("backup", folder / "b"))
            self.assertIs(json.loads((folder / "b/manifest.json").read_text())["one_moment"], True)
        finally:
            node.start()
        self.cluster.wait_for_links()
        self.assertEqual(self.client.get(self.prefix, f"snapshot={snapshot}").status, 410)

    def test_a_check_guards_and_changes_nothing(self):
        for lock in (self.prefix + "a", self.prefix + "z"):  # the last key decides
            work, token = lock[:-1] + "m" + lock[-1], self.client.put(lock, b"me", "ttl=1h")
            check = {"op": "check", "ns": "bank", "key": lock, "if-match": token.headers["ETag"]}
            for _ in range(2):
                answer, _ = self.done(check, add(work, 1), key=lock)
                self.assertEqual((answer["status"], answer.get("etag")), (204, None))
            self.refused(422, "idempotency-key-reused", {**check, "op": "delete"}, add(work, 1),
                         key=lock, line=1 if lock < work else 2)
            now = self.client.get(lock)
            self.assertEqual((now.body, now.headers["ETag"], "Quorate-Ttl" in now.headers),
                             (b"me", check["if-match"], True))
            self.assertEqual(self.batch(check)[0]["status"], 400)
            self.refused(400, "bad-body", {**get(lock), "op": "check"}, add(work, 1), line=1)
            self.client.delete(lock)
            self.refused(412, "precondition-failed", check, add(work, 1), line=1)
            self.done({**get(lock), "op": "check", "if-none-match": "*"}, add(work, 1))
            self.assertEqual((self.client.get(lock).status, self.balance(work)), (404, 2))


class Copies(SnapshotTest):
    def relay(self, change):
        """The port of a proxy that changes the targets of requests first."""
        class Changing(Relay):
            def parse_request(self):
                is_read = super().parse_request()
                self.path = is_read and change(self.path)
                return is_read

        server = self.enterContext(http.server.ThreadingHTTPServer(("127.0.0.1", 0), Changing))
        vars(server).update(lock=threading.Lock(), proxy_port=self.cluster.proxies[0].http_port)
        threading.Thread(target=server.serve_forever, args=(0.01,)).start()
        self.addCleanup(server.shutdown)
        return server.server_port

    def back_up(self, change):
        """What it prints, and whether the manifest says that it is of one moment."""
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        said = self.command("backup", "--namespace", "bank", folder, port=self.relay(change))
        self.assertEqual(self.client.request("GET", "/v1/cluster/snapshots").json["snapshots"], [])
        return said, json.loads((folder / "manifest.json").read_text())["one_moment"]

    def test_the_first_snapshot_is_lost(self):
        first = {}

        def lose(target):
            return re.sub("(?<=snapshot=)[0-9a-f]+", lambda found: "1" * 32
                          if first.setdefault("id", found[0]) == found[0] else found[0], target)

        said, is_one_moment = self.back_up(lose)
        self.assertTrue(is_one_moment)
        self.assertIn("attempt 1 of 5 has lost its snapshot", said)
        first.clear()
        said = self.command("export", "bank", port=self.relay(lose))
        self.assertIn("the export is incomplete", said)
        self.assertIn('{"op":"export-failed"}\n', said)


class InProgress(SnapshotTest):
    def test_a_busy_key_is_read_long_after_its_moment_with_a_node_down(self):
        """The key's ring has forgotten the write by then, so only the nodes can vouch for it."""
        written = [0]

        def write(_):
            client = self.cluster.client(0, namespace="bank")
            while not writer.stop.is_set():
                if client.put(self.prefix, b"%d" % (written[0] + 1), "timeout=20s").status == 204:
                    written[0] += 1

        self.cluster.nodes[2].kill()
        self.addCleanup(self.cluster.wait_for_links)
        self.addCleanup(self.cluster.nodes[2].start)
        writer = Threads(write, 1)
        with writer:
            wait_until(lambda: written[0] > 0, 60, "the key is written")
            taken = [(written[0], self.take("?timeout=20s"), written[0]) for _ in range(12)]
            wait_until(lambda: written[0] > taken[-1][2] + 40, 60, "the ring has moved on")
        for before, snapshot, after in taken:
            answer = self.client.get(self.prefix, f"snapshot={snapshot}")
            self.assertEqual(answer.status, 200, answer)
            self.assertIn(int(answer.body), range(before, after + 2))
            for order in ("", "&order=key"):
                self.assertEqual(self.listed(f"snapshot={snapshot}&values=1{order}"),
                                 {self.prefix: answer.body.decode()})


class Halfway(SnapshotTest):
    def test_a_proxy_dies_in_many_batches(self):
        pairs = [(f"{self.prefix}{i}a", f"{self.prefix}{i}b") for i in range(16)]
        sent, proxy = [0] * len(pairs), self.cluster.proxies[1]

        def send(number, client=None):
            a, b = pairs[number]
            return self.send(add(a, -1), add(b, 1), key=f"{a}-{sent[number]}", client=client)

        def pay(number):
            client = self.cluster.client(1, namespace="bank")
            for sent[number] in itertools.count(sent[number] + 1):
                try:
                    self.assertEqual(send(number, client).status, 200)
                except OSError:
                    return

        def is_held(key):
            return "held" in self.client.request("GET", f"/v1/replicas/bank/{key}").json

        held, end = 0, time.monotonic() + 120
        while held < 8 and time.monotonic() < end:
            goal = sum(sent) + 2 * len(pairs)
            with Threads(pay, len(pairs)):
                wait_until(lambda goal=goal: sum(sent) > goal, 60, "payments are under way")
                proxy.kill()
            held += sum(is_held(a) for a, _ in pairs)
            snapshot = self.take()
            books = self.listed(f"snapshot={snapshot}&values=1")
            lines = [json.loads(line) for line in self.command("export", "bank", "--unsorted")
                     .splitlines()]
            self.assertEqual(sum(int(line["value"]) for line in lines), 0)
            for number, (a, b) in enumerate(pairs):
                self.assertEqual(books.get(a, 0) + books.get(b, 0), 0, books)
                then = self.client.get(a, f"snapshot={snapshot}")
                self.assertEqual(int(then.body) if then.status == 200 else None, books.get(a))
                # If the proxy's decision reached only one replica, any read may complete it.
                # From then on, every read of either key must show the payment.
                paid = [self.counter(b), -self.counter(a), self.counter(b)]
                self.assertEqual(paid, sorted(paid))
                self.assertLessEqual(set(paid), {sent[number] - 1, sent[number]})
                self.assertEqual(self.client.add(a, 0).status, 200)  # which gives up the batch
                self.assertEqual(send(number).status, 200)
                self.assertEqual((self.counter(a), self.counter(b)), (-sent[number], sent[number]))
            self.client.request("DELETE", f"/v1/snapshots/{snapshot}")
            proxy.start()
            self.cluster.wait_for_links()
        self.assertGreaterEqual(held, 8)

    def counter(self, key):
        answer = self.client.get(key)
        return 0 if answer.status == 404 else int(answer.body)


if __name__ == "__main__":
    unittest.main()
