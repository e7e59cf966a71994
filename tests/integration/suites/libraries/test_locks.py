#!/usr/bin/env python3
# labels: integration plain
"""The libraries' locks exclude each other, stay with a living holder, fence a stalled one, harm no
data, and leave nothing behind."""
import asyncio
import contextlib
import contextvars
import functools
import json
import os
import re
import signal
import subprocess
import sys
import threading
import time
import unittest
import unittest.mock
from typing import Any, Callable

import chance
import releases
import stutter
from clients import event_loop, javascript
from clients.client_cases import LONG
from clients.javascript import FOLDER, quorate
from cluster import ROOT, TIMEOUT_MS, Cluster, Threads, die_with_parent, wait_until
from traffic.faulty_relay import FaultyRelay

CLIENTS = ROOT / "api" / "clients"
Work = Callable[[Callable[[], str]], Any]


class Locks(unittest.TestCase):
    cluster: Cluster
    node: javascript.Node

    @classmethod
    def setUpClass(cls) -> None:
        bank = {"id": 1, "name": "bank", "kind": "cas", "timeout_ms": int(TIMEOUT_MS), "ttl": 86400}
        cls.cluster, cls.node = cls.enterClassContext(Cluster(namespaces=[bank])), javascript.Node()
        cls.addClassCleanup(cls.node.close)

    def setUp(self) -> None:
        self.port = self.cluster.proxies[0].http_port
        self.url = f"http://127.0.0.1:{self.port}"
        self.q = self.enterContext(quorate.Quorate(self.url, timeout=LONG))

    def in_python(self, url: str, key: str, work: Work, **options: Any) -> None:
        """`work` gets a function that says why the lock is lost, or "" while it is held."""
        with quorate.Quorate(url) as q, q.lock("bank", key, **options) as lock:
            work(lambda: lock.error.detail if lock.lost.is_set() else "")

    def in_task(self, url: str, key: str, work: Work, **options: Any) -> None:
        async def main() -> None:
            async with quorate.AsyncQuorate(url) as q, q.lock("bank", key, **options) as lock:
                await asyncio.to_thread(
                    work, lambda: lock.error.detail if lock.lost.is_set() else "")
        event_loop.run(main())

    def in_node(self, url: str, key: str, work: Work, **options: Any) -> None:
        def reason(lost: int) -> str:
            return str((self.node.call(0, "read", lost, "reason") or {}).get("detail", ""))

        self.node.call(
            javascript.Client(self.node, url).target, "withLock", "bank", key,
            {name: 1000 * seconds for name, seconds in options.items()},
            javascript.Function(lambda lock: work(lambda: reason(lock["lost"]))))

    def in_each(self, play: Callable[[Any, str], None]) -> None:
        """Plays a case with all three clients at once, each with a key of its own."""
        holds = self.in_python, self.in_task, self.in_node
        with Threads(lambda place: play(holds[place], f"{self.id()[-30:]}/{place}"), len(holds)):
            pass
        self.assertEqual(event_loop.take_complaints(), [])

    def relay(self) -> FaultyRelay:
        relay = FaultyRelay(self.port)
        self.addCleanup(relay.close)
        return relay

    def traces(self, key: str) -> list[str]:
        return sorted(self.q.keys("bank", key))

    def requests(self) -> int:
        return int(sum(self.cluster.proxies[0].metrics().get("quo_http_responses_total", {})
                       .values()))

    def test_waiting_and_releasing(self) -> None:
        for hold in self.in_python, self.in_node:
            held: list[Any] = []
            with self.q.lock("bank", "door", ttl=3600) as first:
                for wait in 0, 0.05:
                    self.assertRaisesRegex(quorate.ConditionFailed, "lock is not free.*door", hold,
                                           self.url, "door", held.append, wait=wait)
                with self.assertRaises(quorate.ConditionFailed) as own:
                    first.transaction([quorate.Line.add("bank", "none", max=0)])
                self.assertEqual((own.exception.slug, own.exception.line), ("counter-bound", 1))
                waiter = Threads(lambda _: hold(self.url, "door", held.append), 1).__enter__()
                time.sleep(0.2)
                self.assertEqual(held, [])
            waiter.__exit__(None)
            self.assertEqual((len(held), list(self.q.keys("bank", "door"))), (1, []))
            self.assertRaises(quorate.LockLost, first.transaction, [quorate.Line.add("bank", "n")])
            for wrong in {"ttl": 0}, {"wait": -1}:
                self.assertRaises((TypeError, ValueError), hold, self.url, "door", id, **wrong)

    def test_the_default_ttl_of_the_namespace_does_not_end_it(self) -> None:
        ttls: list[Any] = []
        for hold in self.in_python, self.in_node:
            hold(self.url, "long", lambda _: ttls.append(self.q.get("bank", "long.fence").ttl))
        self.assertEqual(ttls, [None, None])

    def test_it_is_renewed_until_the_cluster_is_out_of_reach(self) -> None:
        def play(hold: Any, key: str) -> None:
            def work(why_lost: Callable[[], str]) -> None:
                relay.plan(["answer-lost", "outage"])  # this renewal takes effect unseen
                self.assertRaises(quorate.ConditionFailed, self.in_python, self.url, key, id,
                                  wait=3.5)
                self.assertEqual(why_lost(), "")
                relay.plan([], "outage")
                self.assertIn("quorum-unavailable", wait_until(why_lost, 30, "the holder is told"))

            relay = self.relay()
            hold(relay.url, key, work, ttl=3)
        self.in_each(play)

    def test_a_name_that_holds_data_is_refused(self) -> None:
        def play(hold: Any, key: str) -> None:
            for name, value, ttl in [("", "x", "none"), ("", "", "none"), (".fence", "x", "none"),
                                     (".lock-queue-order", "{}", "none"),
                                     (".lock-queue-order", '{"a":1}', 600)]:
                etag = self.q.put("bank", key + name, value, ttl=ttl)
                with self.assertRaises(quorate.NotApplied) as raised:
                    hold(self.url, key, self.fail)
                self.assertEqual((raised.exception.slug, self.traces(key)),
                                 ("not-a-lock", [key + name]))
                self.q.delete("bank", key + name, if_match=etag)
        self.in_each(play)

    def test_a_value_that_expires_is_waited_for_and_stays(self) -> None:
        def play(hold: Any, key: str) -> None:
            for name in key, key + ".fence":
                etag = self.q.put("bank", name, "x", ttl=600)
                self.assertRaises(quorate.ConditionFailed, hold, self.url, key, self.fail, wait=0.1)
                self.q.delete("bank", name, if_match=etag)
        self.in_each(play)

    def test_a_value_that_replaces_the_lock_stays(self) -> None:
        def play(hold: Any, key: str) -> None:
            def overwrite(why_lost: Callable[[], str]) -> None:
                self.q.put("bank", key, "data", ttl="none")
                self.assertIn("overwritten", wait_until(why_lost, 30, "the holder is told"))

            for work, ttl in (overwrite, 3), (lambda _: self.q.put("bank", key, "data"), 600):
                hold(self.url, key, work, ttl=ttl)
                self.assertEqual((self.traces(key), self.q.get("bank", key).text), ([key], "data"))
                self.q.delete("bank", key)
        self.in_each(play)

    def test_its_transactions_only_check_its_own_keys(self) -> None:
        program = """
            import { Line, Quorate } from './javascript/quorate.js';
            await new Quorate(process.argv[1]).withLock('bank', 'ü', {}, async (lock) => {
                for (const line of [Line.put('bank', 'ü', 'x'), Line.delete('bank', 'ü.fence'),
                    { op: 'add', ns: 'bank', key: Buffer.from('ü.lock-queue'), by: 1 }])
                    await lock.transaction([line]).catch((error) => console.log(error.name));
                await lock.transaction([Line.check('bank', 'ü', { ifMatch: '*' }),
                    Line.add('bank', 'checked')]);
            });"""
        self.assertEqual(subprocess.check_output(
            ["node", "--input-type=module", "-e", program, self.url], cwd=CLIENTS),
            3 * b"TypeError\n")
        with self.q.lock("bank", "ü") as lock:
            for line in (quorate.Line.put("bank", "ü", "x"), quorate.Line.delete("bank", "ü.fence"),
                         {"op": "add", "ns": "bank", "key": "ü.lock-queue".encode(), "by": 1}):
                self.assertRaisesRegex(ValueError, "another name", lock.transaction, [line])
            self.assertEqual(lock.transaction([quorate.Line.check("bank", "ü", if_match="*"),
                                               quorate.Line.add("bank", "checked")])[1], 2)
        self.assertEqual(self.traces("ü"), [])

    def test_it_is_given_back_after_an_outage(self) -> None:
        """The outage hides first the outcome of taking the lock, and then its release."""
        def play(hold: Any, key: str) -> None:
            relay = self.relay()
            relay.plan([None, "answer-lost"], "outage")  # the first request begins the session
            self.assertRaises(quorate.OutcomeUnknown, hold, relay.url, key, self.fail, ttl=3600,
                              wait=0)
            self.assertEqual(self.traces(key), [key, key + ".fence"])
            relay.plan([])
            wait_until(lambda: not self.traces(key), 30, "it is given back")
            hold(relay.url, key, lambda _: relay.plan([], "outage"), ttl=3600)
            self.assertEqual(self.traces(key), [key, key + ".fence"])
            relay.plan([])
            wait_until(lambda: not self.traces(key), 30, "it is given back")
        self.in_each(play)

    def test_a_wait_outlasts_an_outage(self) -> None:
        """The outage begins while it waits, or hides that it has taken the lock."""
        def play(hold: Any, key: str) -> None:
            relay, held = self.relay(), list[Any]()
            relay.plan([None, "answer-lost", "outage"])
            hold(relay.url, key, held.append, ttl=3600)
            with contextlib.ExitStack() as waiter, self.q.lock("bank", key, ttl=3600, wait=0):
                waiter.enter_context(Threads(lambda _: hold(relay.url, key, held.append), 1))
                wait_until(lambda: self.traces(key + ".lock-queue."), 30, "it waits")
                relay.plan(["outage"])
                wait_until(lambda: relay.requests, 30, "it meets the outage")
            self.assertEqual(len(held), 2)
            relay.plan([], "forbidden")
            self.assertRaises(quorate.NotApplied, hold, relay.url, key, self.fail)
        self.in_each(play)

    def test_any_holder_can_repeat_a_payment(self) -> None:
        def pay(lock: Any, amount: int = 30, /, **options: Any) -> list[int]:
            return [one["document"]["value"] for one in lock.transaction(
                [{"op": "add", "ns": "bank", "key": name, "by": amount}], **options)]

        relay = self.relay()
        clients = (self.enterContext(quorate.Quorate(relay.url, timeout=LONG)),
                   javascript.Client(self.node, relay.url, timeout=LONG))
        for name, (one, other) in ("payee/1", clients), ("payee/2", clients[::-1]):
            one.delete("bank", name)  # This reads the namespaces, which no fault should meet.
            with one.lock("bank", "payer", ttl=3600) as deposed:
                relay.plan(["answer-lost"], "outage")
                with self.assertRaises(quorate.OutcomeUnknown) as lost:
                    pay(deposed)
                relay.plan([])
            key = {"idempotency_key": lost.exception.idempotency_key}
            spoiled = {"idempotency_key": name.ljust(255, "x")}
            for _ in range(2):
                self.assertRaises(quorate.LockLost, pay, deposed, **spoiled)
            self.assertRaises(quorate.LockLost, pay, deposed, marker=f"paid/{name}")
            for client, marked in (other, [90]), (one, []):
                with client.lock("bank", "payer", ttl=3600) as lock:
                    self.assertEqual([pay(lock, **key), pay(lock, **spoiled),
                                      pay(lock, marker=f"paid/{name}")], [[30], [60], marked])
                    for used, earlier in (key, "applied"), (spoiled, "unknown"):
                        with self.assertRaises(quorate.NotApplied) as changed:
                            pay(lock, 31, **used)
                        self.assertEqual(changed.exception.earlier_outcome, earlier)
            self.assertEqual([pay(deposed, **key), pay(deposed, **spoiled),
                              pay(deposed, marker=f"paid/{name}")], [[30], [60], []])
            self.assertEqual(self.q.counter("bank", name), 90)

    def test_a_repeated_release_leaves_the_next_holder_alone(self) -> None:
        def play(hold: Any, key: str) -> None:
            relay = self.relay()
            hold(relay.url, key, lambda _: relay.plan(["answer-lost"], "outage"), ttl=3600)
            with self.q.lock("bank", key, ttl=3600, wait=0) as lock:
                relay.plan([])
                wait_until(lambda: len(relay.requests) >= 2, 30, "it tries again, and looks")
                lock.transaction([quorate.Line.add("bank", "later")])
        self.in_each(play)

    def test_the_longest_name_works(self) -> None:
        def play(hold: Any, key: str) -> None:
            with self.q.lock("bank", key.ljust(4090, "x")):
                self.assertRaises(quorate.ConditionFailed, hold, self.url, key.ljust(4090, "x"), id,
                                  wait=0.1)
            hold(self.url, key.ljust(4090, "x"), bool)
        self.in_each(play)

    def test_a_lock_that_nobody_else_wants_costs_two_requests(self) -> None:
        def play(hold: Any, key: str) -> None:
            relay = self.relay()
            hold(relay.url, key, bool, ttl=600)
            self.assertEqual([one.split("?")[0].split()[1] for one in relay.requests],
                             ["/v1/sessions:begin", "/v1/batch", "/v1/batch"])
        self.in_each(play)

    def test_waiters_keep_their_order_when_one_gives_up(self) -> None:
        def count_waiters() -> int:
            listed, = self.q.get_many("bank", ["order.lock-queue-order"])
            return len(listed.json()) if listed else 0

        order: list[int] = []
        holds = 2 * [self.in_python, self.in_task, self.in_node]
        with contextlib.ExitStack() as waiters, self.q.lock("bank", "order", ttl=600):
            for number, hold in enumerate(holds):
                waiters.enter_context(Threads(lambda _, number=number, hold=hold: hold(
                    self.url, "order", lambda _: order.append(number), ttl=600), 1))
                wait_until(lambda: count_waiters() > number, 30, "it waits")
                self.assertRaises(quorate.ConditionFailed, hold, self.url, "order", id, wait=0.1,
                                  ttl=600)
                wait_until(lambda: count_waiters() == number + 1, 30, "the other has left")
        self.assertEqual(order, list(range(len(holds))))
        wait_until(lambda: not self.traces("order"), 30, "nothing is left")

    def test_dead_waiters_keep_nobody_from_a_free_lock(self) -> None:
        """Otherwise a job that its time limit kills in the queue holds up the next, for ever."""
        def play(hold: Any, key: str) -> None:
            self.q.put("bank", f"{key}.lock-queue-order", '{"%s":1}' % (16 * "a"), ttl=3600)
            self.q.put("bank", f"{key}.lock-queue.{16 * 'a'}", quorate.lock.LOCK_MARK, ttl=3600)
            began = time.monotonic()
            hold(self.url, key, bool, ttl=3600, wait=60)
            self.assertLess(time.monotonic() - began, 60)
        self.in_each(play)

    def test_the_ticket_of_a_waiter_is_short_whatever_the_ttl(self) -> None:
        def play(hold: Any, key: str) -> None:
            with contextlib.ExitStack() as waiter, self.q.lock("bank", key, ttl=3600):
                waiter.enter_context(Threads(lambda _: hold(self.url, key, bool, ttl=3600), 1))
                ticket, = wait_until(lambda: self.traces(key + ".lock-queue."), 30, "it waits")
                self.assertLessEqual(self.q.get("bank", ticket).ttl, 5)
        self.in_each(play)

    def test_a_waiter_that_has_lost_its_place_gets_a_new_ticket(self) -> None:
        """Its former successor still watches the old one, so the two would wait for each other."""
        def play(hold: Any, key: str) -> None:
            def order() -> Any:
                return self.q.get_many("bank", [key + ".lock-queue-order"])[0]

            def has_new_id() -> bool:
                self.q.delete("bank", key + ".lock-queue-order")
                return bool(wait_until(order, 30, "it is listed").json() != first.json())

            with contextlib.ExitStack() as waiter, self.q.lock("bank", key, ttl=3600):
                waiter.enter_context(Threads(lambda _: hold(self.url, key, bool, ttl=3), 1))
                first = wait_until(order, 30, "it waits")
                wait_until(has_new_id, 3, "it joins again")
        self.in_each(play)

    def test_a_turn_counts_as_20_requests_at_most(self) -> None:
        """In a token's rate, each line of a batch counts. No ticket is renewed here."""
        self.enterContext(unittest.mock.patch.multiple(quorate.lock, TICKET_SECONDS=300,
                                                       UNCLAIMED_SECONDS=300))
        for count in 3, 30:
            relay, key = self.relay(), f"rate/{count}/"
            with contextlib.ExitStack() as waiters, self.q.lock("bank", key, ttl=600):
                waiters.enter_context(Threads(
                    lambda _: self.in_python(relay.url, key, bool, ttl=600), count))
                wait_until(lambda: sum("wait=" in one for one in relay.requests) >= count, 60,
                           "all wait")
            # Each new client also begins its session, and reads the namespaces.
            self.assertLessEqual(relay.lines - 2 * count, 20 * count)

    def test_200_waiters_of_20_clients_cost_10_requests_each(self) -> None:
        """As the manual says, each client adds 0.6 requests for every second that it waits."""
        python = [self.enterContext(quorate.Quorate(self.url, timeout=LONG)) for _ in range(10)]
        node = [javascript.Client(self.node, self.url, timeout=LONG) for _ in range(10)]

        def wait(number: int) -> None:
            if number % 2:
                with python[number // 20].lock("bank", "crowd", ttl=600):
                    return
            self.node.call(node[number // 20].target, "withLock", "bank", "crowd", {"ttl": 600000},
                           javascript.Function(bool))

        before, began = self.requests(), time.monotonic()
        with contextlib.ExitStack() as waiters, self.q.lock("bank", "crowd", ttl=600):
            waiters.enter_context(Threads(wait, 200))
            wait_until(lambda: len(self.traces("crowd.lock-queue.")) == 20, 60, "all clients wait")
        for_waiting = 20 * 0.6 * (time.monotonic() - began)
        if not stutter.IS_ON:
            # Lost wake-ups would prolong the wait, and so must not raise the bound without end.
            for_waiting = min(for_waiting, 2 * 200)
        self.assertLessEqual(self.requests() - before, 10 * 200 + for_waiting)
        wait_until(lambda: not self.traces("crowd"), 30, "nothing is left")

    def test_renewals_have_the_headers_of_the_caller(self) -> None:
        trace, user, relay = contextvars.ContextVar[str]("trace"), threading.local(), self.relay()
        failures = [RuntimeError("the request has ended")]

        def headers() -> dict[str, str]:
            if len(relay.requests) > 2 and failures:
                raise failures.pop()
            return {"Trace": trace.get(), **vars(user)}

        trace.set("mine")
        user.User = "ada"
        q = self.enterContext(quorate.Quorate(relay.url, headers=headers))
        with q.lock("bank", "traced", ttl=3) as lock:
            wait_until(lambda: len(relay.requests) > 3, 30, "it is renewed twice")
            self.assertFalse(lock.lost.is_set())
        for request in relay.requests:
            self.assertIn("Trace: mine\nUser: ada", request)

    def test_a_token_that_only_the_callers_thread_knows_renews_and_releases(self) -> None:
        user, relay = threading.local(), self.relay()
        user.name = "ada"
        q = self.enterContext(quorate.Quorate(
            relay.url, headers=lambda: {"User": getattr(user, "name", "nobody")}))
        relay.plan([None, None, "forbidden"])
        with q.lock("bank", "local", ttl=3):
            wait_until(lambda: len(relay.requests) > 3, 30, "the refused renewal is repeated")
            user.name = "grace"
        users = re.findall("User: (.*)", "".join(relay.requests))
        self.assertEqual(users[:4], ["ada", "ada", "nobody", "ada"])
        self.assertEqual(("grace" in users, self.traces("local")), (True, []))

    def test_a_program_that_ends_gives_back_what_its_generator_has(self) -> None:
        """The release has to look up the host and connect, when no thread can start any more."""
        program = ("import quorate, sys\n"
                   "def hold(q):\n"
                   "    with q.lock('bank', 'exit', ttl=3600): yield q.close()\n"
                   "next(held := hold(quorate.Quorate(sys.argv[1])))")
        subprocess.run([sys.executable, "-B", "-c", program, f"http://localhost:{self.port}"],
                       cwd=CLIENTS / "python", check=True, timeout=60)
        self.assertEqual(self.traces("exit"), [])

    def test_an_event_loop_that_ends_gives_back_what_its_tasks_have(self) -> None:
        async def main() -> None:
            async def hold() -> None:
                async with q.lock("bank", "ending", ttl=3600):
                    await asyncio.sleep(3600)

            tasks = [asyncio.create_task(hold()) for _ in range(2)]
            while len(await asyncio.to_thread(self.traces, "ending")) < 2:
                self.assertFalse(any(task.done() for task in tasks))

        q = quorate.AsyncQuorate(self.url, timeout=LONG)
        self.addCleanup(q.close)
        asyncio.run(main())
        self.assertEqual(self.traces("ending"), [])

    def starters(self, key: str, ttl: float, rounds: int) -> list[Callable[[], Any]]:
        """Returns a function for each kind of worker, which starts one more."""
        last = releases.copy_libraries(releases.OLDEST_PEER, self.cluster.folder)
        seeds, log = chance.drawn(key), self.enterContext((self.cluster.folder / key).open("a"))

        def start(program: list[Any], library: Any, manner: str) -> Any:
            worker = self.enterContext(subprocess.Popen(
                [*program, library, manner, self.url, key, str(ttl), str(rounds),
                 str(seeds.randrange(1, 2 ** 31))], stdout=log, stdin=subprocess.PIPE,
                preexec_fn=die_with_parent))
            self.addCleanup(worker.kill)
            return worker

        python = [sys.executable, "-B", FOLDER / "lock_worker.py"]
        node = ["node", FOLDER / "lock_worker.mjs"]
        return [functools.partial(start, *given) for given in (
            (python, CLIENTS / "python", "interrupted"), (python, CLIENTS / "python", "cancelled"),
            (node, CLIENTS / "javascript" / "quorate.js", "cancelled"),
            (python, last / "python", "patient"),
            (node, last / "javascript" / "quorate.js", "patient"))]

    def said(self, key: str, word: str) -> list[list[Any]]:
        lines = (self.cluster.folder / key).read_text().split("\n")[:-1]
        return [rest for first, *rest in map(json.loads, lines) if first == word]

    def assert_took_turns(self, key: str) -> None:
        """Each holder has added 1 to a counter, and also to a number that it had read before."""
        with self.q.lock("bank", key):
            count = self.q.counter("bank", f"count/{key}")
            self.assertEqual(self.q.counter("bank", f"copy/{key}"), count)
        tokens, sums = zip(*sorted(self.said(key, "wrote"), key=lambda one: one[1]))
        self.assertEqual((list(tokens), len(set(sums))), (sorted(tokens), len(sums)))
        self.assertLessEqual(sums[-1], count)

    def test_callers_give_up_and_fork_at_random(self) -> None:
        """Nothing expires here, so whatever a caller left behind would stop all others."""
        workers = [start() for start in self.starters("impatient", 3600, 40)]

        def are_done() -> bool:
            self.assertEqual([worker.poll() for worker in workers], len(workers) * [None])
            return len(self.said("impatient", "done")) == len(workers)

        wait_until(are_done, 60, "all rounds are played")
        wait_until(lambda: not self.traces("impatient"), 1, "nothing is left")
        self.assertTrue(self.said("impatient", "gave up"))
        self.assert_took_turns("impatient")

    def test_callers_are_paused_and_killed_at_random(self) -> None:
        starts, draw = self.starters("mortal", 1, 10 ** 6), chance.drawn("fates")
        workers = [start() for start in starts]

        def see_progress() -> None:
            before = len(self.said("mortal", "wrote"))
            wait_until(lambda: len(self.said("mortal", "wrote")) > before + 2, 60, "others go on")

        for place in draw.sample(2 * list(range(len(workers))), 2 * len(workers)):
            see_progress()
            time.sleep(draw.uniform(0, 0.05))
            self.assertIsNone(workers[place].poll())
            if draw.random() < 0.4:
                workers[place].kill()
                workers[place] = starts[place]()
            else:
                workers[place].send_signal(signal.SIGSTOP)
                see_progress()
                workers[place].send_signal(signal.SIGCONT)
        for worker in workers:
            worker.kill()
            worker.wait()
        wait_until(lambda: self.traces("mortal") in ([], ["mortal.fence"]), 10, "the keys expire")
        self.assert_took_turns("mortal")
        wait_until(lambda: not self.traces("mortal"), 10, "nothing is left")

    def test_stopped_holders_and_killed_nodes(self) -> None:
        """Each holder writes until it is refused, and a counter puts all writes in order."""
        logs = [self.cluster.folder / f"holder-{number}" for number in range(3)]
        python = [sys.executable, FOLDER / "lock_holder.py", self.url]
        commands: list[Any] = [python, [*python, "asyncio"],
                               ["node", FOLDER / "lock_holder.mjs", self.url]]
        holders = []

        def said(word: str, *numbers: int) -> list[list[Any]]:
            lines = [line for number in numbers
                     for line in logs[number].read_text().split("\n")[:-1]]
            return [rest for first, *rest in map(json.loads, lines) if first == word]

        for number, node in enumerate(self.cluster.nodes):
            with logs[number].open("w") as log:
                holders.append(self.enterContext(subprocess.Popen(
                    commands[number], stdout=log, preexec_fn=die_with_parent,
                    env={**os.environ, "PYTHONPATH": str(CLIENTS / "python")})))
            self.addCleanup(holders[-1].kill)
            wait_until(lambda: said("wrote", number), 60, "the lock passes on")
            node.kill()
            wait_until(lambda: len(said("wrote", number)) > 10, 60, "it writes beside renewals")
            self.assertEqual(said("refused", number), [], "it has no rival that runs")
            holders[-1].send_signal(signal.SIGSTOP)
            node.start()
            self.cluster.wait_for_links()
        with self.q.lock("bank", "leader", ttl=LONG):
            for holder in holders:
                holder.send_signal(signal.SIGCONT)
            wait_until(lambda: len(said("refused", 0, 1, 2)) == 3, 60, "all are refused")
            self.assertEqual([is_lost for _, is_lost in said("refused", 0, 1, 2)], 3 * [True])
            before = len(said("wrote", 0, 1, 2))
        wait_until(lambda: len(said("wrote", 0, 1, 2)) > before + 3, 60, "a waiter takes over")
        tokens = [token for token, _ in sorted(said("wrote", 0, 1, 2), key=lambda one: one[1])]
        self.assertEqual(tokens, sorted(tokens))


if __name__ == "__main__":
    unittest.main()
