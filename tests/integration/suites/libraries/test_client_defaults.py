#!/usr/bin/env python3
# labels: integration plain
"""Default levels, names, erasure, durations and disposal in both libraries."""
import asyncio
import contextlib
import datetime
import re
import subprocess
import unittest
import warnings
from typing import Any
from unittest import mock

from clients import javascript
from clients.client_cases import LONG
from clients.javascript import Function, quorate
from cluster import ROOT, ClusterTest
from traffic.faulty_relay import FaultyRelay

JAVASCRIPT = ROOT / "api/clients/javascript"
NATIVE = """
import assert from 'node:assert';
const { Quorate } = await import(process.argv[1]), [url, name] = process.argv.slice(2);
const minute = Temporal.Duration.from({ minutes: 1 }), q = new Quorate(url, { timeout: minute });
await q.put('bank', name, 'old', { ttl: minute.add(minute), timeout: minute });
assert.equal(Math.ceil((await q.get('bank', name)).ttl / 60000), 2);
await assert.rejects(q.put('bank', name, '', { ttl: Temporal.Duration.from('P1M') }), /in days/);
await assert.rejects(q.put('bank', name, '', { ttl: minute.negated() }), /above 0/);
const line = { op: 'put', ns: 'bank', key: `${name}half`, value: '' };
await assert.rejects(q.transact((draft) => {
    draft.write(line);
    draft.get('bank', name).then(() => draft.write(line));
}), /await each/);
let late;
await q.transact((draft) => { late = draft; });
assert.throws(() => late.write(line), /is lost/);
await assert.rejects(q.get('bank', line.key), { name: 'NotFound' });
let kept;
await assert.rejects(async () => {
    await using lock = await q.lock('bank', `${name}lock`, { ttl: minute, wait: minute });
    await using snapshot = kept = await q.snapshot();
    await lock.transaction([{ op: 'put', ns: 'bank', key: name, value: 'new' }]);
    await assert.rejects(q.lock('bank', `${name}lock`, { wait: 0 }), { name: 'ConditionFailed' });
    throw new Error((await q.get('bank', name, { snapshot })).text());
}, { message: 'old' });
await assert.rejects(q.get('bank', name, { snapshot: kept }), { slug: 'snapshot-gone' });
await using again = await q.lock('bank', `${name}lock`, { wait: 0 });
await again.release();
await q.append('social', `${name}/posts`, 'a');
await q.deletePrefix('social', name, { allTypes: false });
await q.deletePrefix('social', name);"""


class Python(ClusterTest):
    cluster: Any

    def connect(self, **options: Any) -> Any:
        return self.enterContext(quorate.Quorate(self.relay.url, timeout=LONG, **options))

    def setUp(self) -> None:
        super().setUp()
        self.relay = FaultyRelay(self.cluster.proxies[0].http_port)
        self.addCleanup(self.relay.close)

    def levels(self, method: Any, *arguments: Any, **options: Any) -> str:
        """Returns the levels that a call's requests for data have named, with - for none."""
        self.relay.plan([])
        with contextlib.suppress(quorate.NotFound):
            if hasattr(result := method(*arguments, **options), "__next__"):
                list(result)
        return " ".join((re.findall(r"[?&]level=(\w+)", request) or "-")[0]
                        for request in self.relay.requests
                        if not re.search("/v1/(namespaces|sessions)", request))

    def test_each_read_gets_the_default_or_the_level_that_stands_for_it(self) -> None:
        k = self.prefix
        for given in "eventual", "session", "bounded;max-stale=2s", "quorum", "strong", "all":
            q, level = self.connect(read_level=given), given.partition(";")[0]
            listing = "quorum" if level == "bounded" else level
            page = "quorum" if level == "strong" else listing
            for expected, method, *arguments in [
                    *((level, q.get, space, k) for space in ("default", "cache", "social")),
                    (level, q.get_many, "default", [k]), (level, q.counter, "default", k),
                    (level, q.get_counters, "default", [k]), (listing, q.keys, "default", k),
                    (listing, q.items, "social", k), (page, q.names, "default", "counter", k),
                    (page, q.counter, "social", k), (page, q.get_counters, "social", [k]),
                    (page, q.entries, "social", k), (page, q.merged_entries, "social", [k]),
                    (page, q.elements, "social", k), (page, q.has_element, "social", k, "a"),
                    (page, q.names, "social", "set", k), ("-", q.get, "bank", k),
                    ("-", q.keys, "bank", k), ("-", q.balance, "bank", k)]:
                self.assertEqual(self.levels(method, *arguments), expected, (given, arguments))

    def test_each_write_gets_the_default_if_it_allows_that(self) -> None:
        for level in "eventual", "session", "quorum", "strong", "all":
            q, k = self.connect(write_level=level), self.prefix + level
            agreed = "-" if level in ("eventual", "session") else level
            crdt, own = "quorum" if level == "strong" else level, "all" if level == "all" else \
                "strong"
            for expected, method, *arguments in [
                    *((level, q.put, space, k, "1") for space in ("default", "cache", "social")),
                    (level, q.delete, "default", k), (level, q.delete_prefix, "default", k),
                    (agreed, q.add, "default", k + "n", 1),
                    (agreed, q.patch, "default", k + "j", {}),
                    (level, q.delete_counter, "default", k + "n"), (crdt, q.add, "social", k, 1),
                    (crdt, q.append, "social", k, "a"), (crdt, q.add_elements, "social", k, ["a"]),
                    (crdt, q.remove_elements, "social", k, ["a"]),
                    (crdt, q.delete_set, "social", k), (crdt, q.delete_timeline, "social", k),
                    (crdt, q.delete_counter, "social", k),
                    (f"{own} {level}", q.post, "social", k, "a", [k + "home"]),
                    ("-", q.put, "bank", k, "1")]:
                self.assertEqual(self.levels(method, *arguments), expected, (level, arguments))
            for number, guard in enumerate([{"only_new": True}, {"idempotency_key": k}]):
                self.assertEqual(self.levels(q.put, "default", f"{k}{number}", "", **guard), agreed)

    def test_defaults_give_way(self) -> None:
        q = self.connect(read_level="eventual", write_level="eventual")
        at = "default", self.prefix
        self.assertEqual(self.levels(q.put, *at, "1", level="all"), "all")
        self.assertEqual(self.levels(q.get, *at, level="r=2"), "-")
        self.assertEqual(self.levels(q.update, *at, Function(lambda _: "2")), "strong strong")
        user = q.session(None, read_level="session")
        self.assertEqual([self.levels(user.get, *at), self.levels(user.delete, *at),
                          self.levels(q.get, *at)], ["session", "eventual", "eventual"])
        q.put(*at, "3", level="all")
        with contextlib.closing(q.follow(*at)) as follower:
            self.assertEqual(next(follower).receipt.asked, "strong")
        moment = q.take_snapshot()
        self.assertEqual(self.levels(q.get, *at, snapshot=moment), "-")
        q.end_snapshot(moment)

    def test_one_function_gets_each_receipt_once(self) -> None:
        every: list[Any] = []
        own: list[Any] = []
        q, k = self.connect(on_receipt=every.append).session(), self.prefix
        line = {"op": "put", "ns": "bank", "key": k, "value": ""}
        q.post("social", k, "a", [k + "home"], on_receipt=own.append)
        q.transact(lambda draft: (draft.get("bank", k), draft.write(line)), on_receipt=own.append)
        with q.lock("bank", k + "lock") as lock:
            lock.transaction([line], on_receipt=own.append)
        self.assertEqual(every, own)
        q.batch([line, line])
        self.assertEqual(len(every), len(own) + 2)

    def test_a_user_is_listed_and_erased(self) -> None:
        q, kinds = self.connect(), ("timeline", "set", "counter")
        for user in "zed/", "zedekiah/":
            name = self.prefix + user
            q.put("social", name + "profile", "x")
            q.append("social", name + "timeline é", "a")
            q.add_elements("social", name + "set é", ["a", "b"])
            q.add("social", name + "counter é", 1)
        zed = self.prefix + "zed/"
        self.assertEqual([list(q.names("social", kind, zed)) for kind in kinds],
                         [[f"{zed}{kind} é"] for kind in kinds])
        self.assertEqual(q.delete_prefix("social", zed, all_types=True), 5)
        self.assertEqual(q.delete_prefix("social", zed[:-1], all_types=False), 1)
        self.assertEqual([list(q.names("social", kind, self.prefix)) for kind in kinds],
                         [[f"{self.prefix}zedekiah/{kind} é"] for kind in kinds])
        self.relay.plan([None, "forbidden"])
        self.assertRaises(quorate.OutcomeUnknown, q.delete_prefix, "social", self.prefix,
                          all_types=True)

    def test_ledgers_are_listed_and_erased(self) -> None:
        q, names = self.connect(), [self.prefix + name for name in ("a", "a/b", "c")]
        q.put("bank", names[0] + "/key", "")
        for number in range(4):  # Such texts fill pages, and an id can look like a ledger's name.
            q.transaction([{"op": "book", "ns": "bank", "key": name, "by": 1, "value": 1100 * "x"}
                           for name in names], id=f"{number}/ledger")
        self.assertEqual(list(q.names("bank", "ledger", self.prefix)), names)
        with self.two_keys_a_page():
            self.assertEqual(list(q.names("bank", "ledger", self.prefix)), names)
        self.assertLess(len(self.relay.requests), 6)
        q.delete_ledger("bank", names[0])
        q.delete_prefix("bank", names[0] + "/", all_types=True)
        self.assertEqual(list(q.names("bank", "ledger", self.prefix)), names[2:])

    def two_keys_a_page(self) -> Any:
        def take_fault(handler: Any) -> None:
            handler.path = handler.path.replace("limit=1000", "limit=2")
            usual(handler)
        usual = self.relay.take_fault
        self.relay.plan([])
        return mock.patch.object(self.relay, "take_fault", take_fault)

    def test_a_transact_for_asyncio_commits_no_half(self):
        async def step(draft):
            await draft.get("bank", self.prefix + "other")

        async def work(draft):
            draft.write(line)
            tasks.append(asyncio.create_task(step(draft)))

        async def run():
            async with quorate.AsyncQuorate(self.relay.url) as q:
                with self.assertRaisesRegex(TypeError, "await its tasks"):
                    await q.transact(work)
                await asyncio.gather(*tasks)
                late = (await q.transact(lambda draft: draft)).value
                self.assertRaisesRegex(TypeError, "is lost", late.write, line)
                with self.assertRaises(quorate.NotFound):
                    await q.get("bank", self.prefix)
        line, tasks = quorate.Line.put("bank", self.prefix, "half"), []
        asyncio.run(run())

    def test_what_is_native_to_the_language(self) -> None:
        minute, at = datetime.timedelta(minutes=1), ("bank", self.prefix)
        q = self.enterContext(quorate.Quorate(self.relay.url, timeout=minute))
        q.put(*at, "old", ttl=2 * minute, timeout=minute)
        self.assertTrue(60 < q.get(*at).ttl <= 120)
        self.assertRaisesRegex(ValueError, "above 0", q.put, *at, "", ttl=-minute)
        self.assertEqual(q.process_journal(*at, at[1] + "c", self.fail, wait=0 * minute), 0)
        self.assertRaises(quorate.NotFound, q.statement, *at, wait=0 * minute)
        with q.lock("bank", at[1] + "lock", ttl=minute, wait=minute), q.snapshot() as moment:
            q.put(*at, "new")
            self.assertEqual(q.get(*at, snapshot=moment).text, "old")

        async def read() -> str:
            async with quorate.AsyncQuorate(self.relay.url, timeout=minute) as other:
                async with other.snapshot() as later:
                    return later
        self.assertRaisesRegex(TypeError, "AsyncQuorate", q.transact, lambda _: read())
        for ended in moment, asyncio.run(read()):
            self.assertRaisesRegex(quorate.NotApplied, "snapshot-gone", q.get, *at, snapshot=ended)
        q.append("social", self.prefix + "/posts", "a")
        with warnings.catch_warnings(record=True) as said:
            warnings.simplefilter("always", UserWarning)
            q.delete_prefix("social", self.prefix, all_types=False)
            q.delete_prefix("social", self.prefix)
        self.assertEqual([(one.filename, "left the timelines with" in str(one.message))
                          for one in said if one.category is UserWarning], [(__file__, True)])


@unittest.skipUnless(javascript.NODE, "Node.js is not installed (package nodejs)")
class Node(Python):
    node: javascript.Node

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.node = javascript.Node()
        cls.addClassCleanup(cls.node.close)

    def connect(self, **options: Any) -> Any:
        return javascript.Client(self.node, self.relay.url, timeout=LONG, **options)

    def test_what_is_native_to_the_language(self) -> None:
        run = subprocess.run(["node", "--input-type=module", "-e", NATIVE,
                              JAVASCRIPT / "quorate.js", self.relay.url, self.prefix],
                             capture_output=True, text=True, check=False)
        self.assertEqual((run.returncode, run.stderr.count("left the timelines with")), (0, 1),
                         run.stderr)

    def test_the_type_of_a_slug_has_all_of_them(self) -> None:
        problems = (ROOT / "proxy/http/common/problems.def").read_text()
        modules = "".join(path.read_text() for path in JAVASCRIPT.glob("modules/*.js"))
        union = (JAVASCRIPT / "quorate.d.ts").read_text().split("type Slug =")[1].split(";")[0]
        self.assertEqual(set(re.findall("'(.*?)'", union)), {
            *re.findall(r'QUO_PROBLEM\(\s*\w+,\s*"(.*?)"', problems), "http-error",
            *re.findall(r"(?:type|slug): '([a-z-]+)'", modules)})


if __name__ == "__main__":
    unittest.main()
