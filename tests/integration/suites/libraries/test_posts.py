#!/usr/bin/env python3
# labels: integration plain
"""With both libraries, each follower gets what the author has, while proxies and a node die."""
import asyncio
import itertools
import subprocess
import threading
import time
import unittest
from unittest import mock

from clients import javascript
from clients.javascript import quorate
from cluster import ClusterTest, Threads, wait_until

FOLLOWERS, BATCH = 300, 256


class Python(ClusterTest):
    options = {"proxies": 2}

    def setUp(self):
        super().setUp()
        self.urls = [f"http://127.0.0.1:{proxy.http_port}" for proxy in self.cluster.proxies]
        self.judge = self.enterContext(quorate.Quorate(self.urls, timeout=60))
        self.followers = [f"{self.prefix}/home/{number}" for number in range(FOLLOWERS)]

    def connect(self):
        return self.enterContext(quorate.Quorate(self.urls, timeout=1))

    def assert_all_have(self, posts):
        found = {name: [] for name in (self.prefix, *self.followers)}
        for name, entry in self.judge.merged_entries("social", list(found), level="all"):
            found[name].append((entry.id, entry.text))
        for name, entries in found.items():
            self.assertCountEqual(entries, posts, name)

    def test_each_follower_has_each_post_once(self):
        def write(number):
            """One writer repeats only what is missing. The other starts again, as after a crash."""
            q, level = self.connect(), ("eventual", "quorum")[number]
            for text in (f"{self.prefix} {number} {count}" for count in itertools.count()):
                followers, known = self.followers, {"idempotency_key": text} if number else {}
                while True:
                    try:
                        posts.append((q.post("social", self.prefix, text, followers, level=level,
                                             **known), text))
                        break
                    except quorate.QuorateError as error:
                        errors.append(error)
                        is_half_done[number] |= bool(error.entry_id and error.missing)
                        if number == 0:
                            followers = error.missing
                            known = {"idempotency_key": error.idempotency_key,
                                     "entry_id": error.entry_id}
                if writers.stop.is_set():
                    return

        def await_more(events):
            count = len(events) + 2
            wait_until(lambda: len(events) >= count, 60, "the writers go on")

        posts, errors, is_half_done = [], [], [False, False]
        writers = Threads(write, 2)
        with writers:
            for node in itertools.cycle(self.cluster.nodes):
                await_more(posts)
                node.kill()
                self.cluster.proxies[0].kill()
                await_more(posts)
                self.cluster.proxies[1].kill()
                await_more(errors)
                for process in *self.cluster.proxies, node:
                    process.start()
                self.cluster.wait_for_links()
                if all(is_half_done):
                    break
        self.assertEqual({type(error) for error in errors if error.entry_id},
                         {quorate.OutcomeUnknown})
        self.assert_all_have(posts)

        self.connect().delete_post("social", self.prefix, posts.pop()[0], self.followers,
                                   timeout=60)
        self.assert_all_have(posts)

    def test_a_follower_gets_a_copy_that_is_far_behind(self):
        def follow():
            for entry in self.connect().follow_timeline("social", home):
                got.append(entry.text)
                if entry.text == "last":
                    return

        home, got = self.followers[0], []
        post = self.judge.post("social", self.prefix, "late", [])
        self.judge.batch({"op": "append", "ns": "social", "key": home, "value": "newer",
                          "level": "all"} for _ in range(250))
        follower = threading.Thread(target=follow, daemon=True)
        follower.start()
        wait_until(lambda: len(got) == 250, 60, "it has the newer entries")
        self.judge.post("social", self.prefix, "late", [home], entry_id=post)
        wait_until(lambda: "late" in got, 60, "it has the late copy")
        self.judge.append("social", home, "last")
        follower.join()
        self.assertEqual(got, [*250 * ["newer"], "late", "last"])


@unittest.skipUnless(javascript.NODE, "node is not installed (package nodejs)")
class Node(Python):
    def connect(self):
        program = javascript.Node()
        self.addCleanup(program.close)
        return javascript.Client(program, self.urls, timeout=1)


class OldPosts(ClusterTest):
    options = {"nodes": 1}

    def connect(self, url):
        return self.enterContext(quorate.Quorate(url, timeout=60))

    def test_an_edit_skips_who_lacks_the_post_and_a_repetition_says_so(self):
        def edit_and_repeat():
            try:
                q.edit_post("social", "ada", post, "second", ["keeps", "hides"])
                q.post("social", "ada", "first", ["hides"], entry_id=post)
            except quorate.QuorateError as error:
                self.assertEqual(error.slug, "entry-too-old")
                return "followers that lack it" in error.detail
            return False

        q = self.connect(f"http://127.0.0.1:{self.cluster.proxies[0].http_port}")
        post = q.post("social", "ada", "first", ["keeps", "hides"])
        q.delete_entry("social", "hides", post)
        self.cluster.shorten_grace(1.5)
        wait_until(edit_and_repeat, 60, "the delete is collected")
        self.assertEqual([[entry.text for entry in q.entries("social", name)]
                          for name in ("keeps", "hides")], [["second"], []])


@unittest.skipUnless(javascript.NODE, "node is not installed (package nodejs)")
class OldPostsInNode(OldPosts):
    def connect(self, url):
        program = javascript.Node()
        self.addCleanup(program.close)
        return javascript.Client(program, [url], timeout=60)


class Iterators(ClusterTest):
    def setUp(self):
        super().setUp()
        self.url = f"http://127.0.0.1:{self.cluster.proxies[0].http_port}"
        self.q = self.enterContext(quorate.Quorate(self.url, timeout=60))

    def test_names_are_read_one_batch_at_a_time(self):
        def names():
            for number in range(3 * BATCH):
                self.assertLessEqual(number, BATCH * max(len(receipts), 1))
                yield f"{self.prefix}/{number}"

        receipts = []
        self.q.post("social", self.prefix, "hello", names(), on_receipt=receipts.append)
        self.assertEqual(len(receipts), 1 + 3)

    def test_if_the_names_cannot_be_read_none_is_called_missing(self):
        def names():
            yield from (f"{self.prefix}/{number}" for number in range(BATCH + 1))
            yield from self.q.elements("absent", "followers")

        with self.assertRaises(quorate.OutcomeUnknown) as raised:
            self.q.post("social", self.prefix, "hello", names())
        self.assertIsNone(raised.exception.missing)
        self.assertEqual([entry.id for entry in self.q.entries("social", f"{self.prefix}/0")],
                         [raised.exception.entry_id])

    def test_every_failure_of_the_names_says_how_to_go_on(self):
        def failure_of(kind, names, **known):
            with self.assertRaises(kind) as raised:
                self.q.post("social", self.prefix, "hello", names, **known)
            self.assertIsNone(raised.exception.missing)
            return raised.exception.idempotency_key, raised.exception.entry_id

        names = [f"{self.prefix}/grace"] * BATCH + [""]
        key, post = failure_of(ValueError, iter(names))
        self.assertEqual(self.q.append("social", self.prefix, "hello", idempotency_key=key), post)
        self.assertEqual((key, post), failure_of(
            quorate.OutcomeUnknown, self.q.elements("absent", "followers"), idempotency_key=key,
            entry_id=post))
        self.assertEqual((key, post), failure_of(quorate.OutcomeUnknown, iter(names),
                                                 idempotency_key=key, entry_id=post, timeout=1e-9))

    @unittest.skipUnless(javascript.NODE, "node is not installed (package nodejs)")
    def test_so_it_does_in_javascript(self):
        library = javascript.ROOT / "api/clients/javascript/quorate.js"
        program = f"""
            import {{ Quorate }} from '{library.as_uri()}';
            const q = new Quorate('{self.url}', {{ timeout: 60000 }});
            const fail = (names, known) => q.post('social', '{self.prefix}', 'hello', names, known)
                .catch(({{ name, idempotencyKey, entryId, missing }}) => {{
                    console.log(name, idempotencyKey, entryId, missing);
                    return {{ idempotencyKey, entryId }};
                }});
            await fail(q.elements('absent', 'followers'),
                await fail([...Array({BATCH}).fill('grace'), ''].values()));"""
        key, post, *rest = subprocess.check_output(
            [javascript.NODE, "--input-type=module", "-e", program], text=True).split()[1:]
        self.assertEqual(self.q.append("social", self.prefix, "hello", idempotency_key=key), post)
        self.assertEqual(rest, ["undefined", "OutcomeUnknown", key, post, "undefined"])

    def test_a_follower_looks_back_less_often_while_nothing_is_late(self):
        def skip_wait(_sender, _page, _tag, wait, _call):
            waits.append(wait)
            clock.monotonic.return_value += wait
            if len(waits) in (6, 8):
                self.q.post("social", self.prefix, "late", [home], entry_id=late.pop(), level="all")

        home, waits, clock = f"{self.prefix}/home", [], mock.Mock(wraps=time)
        late = [self.q.post("social", self.prefix, "late", []) for _ in range(2)]
        self.q.batch({"op": "append", "ns": "social", "key": home, "value": "newer", "level": "all"}
                     for _ in range(101))
        clock.monotonic.return_value = int(time.monotonic())
        with mock.patch.object(quorate.following, "time", clock), \
                mock.patch.object(quorate.sender._Sender, "has_changed", skip_wait):
            got = [entry.text for entry in
                   itertools.islice(self.q.follow_timeline("social", home), 103)]
        self.assertEqual((got[101:], waits), (2 * ["late"], [5, 10, 20, 40, 50, 50, 5, 10]))

    def test_asyncio_posts_to_the_elements_of_a_set(self):
        async def post():
            async with quorate.AsyncQuorate(self.url, timeout=60) as q:
                post = await q.post("social", "ada", "hello", q.elements("social", self.prefix))
                await q.edit_post("social", "ada", post, "again", q.elements("social", self.prefix))
                return post, "again"

        self.q.add_elements("social", self.prefix, [f"{self.prefix}/grace"])
        self.assertEqual([asyncio.run(post())],
                         [(entry.id, entry.text)
                          for entry in self.q.entries("social", f"{self.prefix}/grace")])


if __name__ == "__main__":
    unittest.main()
