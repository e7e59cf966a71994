#!/usr/bin/env python3
# labels: integration long
"""AsyncQuorate does all that Quorate does, never blocks its loop, and can be cancelled."""
from __future__ import annotations

import asyncio
import contextvars
import subprocess
import sys
import unittest
import unittest.mock
from typing import Any

from clients import event_loop
from clients.client_cases import LONG
from clients.client_suite import Suite
from clients.javascript import quorate
from cluster import ClusterTest, wait_until
from traffic.faulty_relay import FaultyRelay


class Python(Suite, ClusterTest):
    """Its name selects the cases that Quorate plays."""

    def make(self, urls: Any, **options: Any) -> Any:
        return event_loop.connect(urls, **options)

    def tearDown(self) -> None:
        self.assertEqual(event_loop.take_complaints(), [])


class Tasks(ClusterTest):
    options = {"nodes": 1}

    def setUp(self) -> None:
        super().setUp()
        self.relay = FaultyRelay(self.client.port)
        self.addCleanup(self.relay.close)
        self.trace = contextvars.ContextVar("trace", default="none")
        self.q = quorate.AsyncQuorate(self.relay.url.replace("127.0.0.1", "localhost"),
                                      timeout=LONG, headers=lambda: {"Trace": self.trace.get()})
        self.addCleanup(self.q.close)
        event_loop.run(self.q.put("bank", self.prefix, "0"))

    def tearDown(self) -> None:
        self.assertEqual(event_loop.take_complaints(), [])

    def cancel(self, call: Any, *faults: str | None) -> Any:
        """Cancels the call once it has taken effect unseen, and returns its CancelledError."""
        async def catch() -> Any:
            try:
                await call
            except asyncio.CancelledError as error:
                return error

        async def main() -> Any:
            task = asyncio.create_task(catch())
            await asyncio.to_thread(wait_until, lambda: self.client.get(
                self.prefix, namespace="bank").body == b"5", 30, "it takes effect")
            task.cancel()
            return await task
        self.relay.plan([*faults, "silence"])
        return event_loop.run(main())

    def test_a_cancelled_addition_counts_once(self) -> None:
        key = self.cancel(self.q.add("bank", self.prefix, 5)).idempotency_key
        self.assertEqual(event_loop.run(self.q.add("bank", self.prefix, 5, idempotency_key=key)), 5)

    def test_a_cancelled_batch_counts_once(self) -> None:
        key, = self.cancel(self.q.batch([quorate.Line.add("bank", self.prefix, 5)])) \
            .idempotency_keys
        again = quorate.Line.add("bank", self.prefix, 5, idempotency_key=key)
        self.assertEqual(event_loop.run(self.q.batch([again]))[0]["document"], {"value": 5})

    def test_a_cancelled_update_counts_once(self) -> None:
        async def plus_five(old: Any) -> str:
            return str(old.json() + 5)
        key = self.cancel(self.q.update("bank", self.prefix, plus_five), None).idempotency_key
        again = self.q.update("bank", self.prefix, plus_five, idempotency_key=key)
        self.assertEqual(event_loop.run(again).text, "5")

    def test_a_write_that_times_out_counts_once(self) -> None:
        async def with_timeout() -> None:
            async with asyncio.timeout(None) as limit:
                expire = asyncio.create_task(asyncio.to_thread(wait_until, lambda: self.client.get(
                    self.prefix, namespace="bank").body == b"5", 30, "it takes effect"))
                expire.add_done_callback(lambda _: limit.reschedule(0))
                await self.q.add("bank", self.prefix, 5)

        async def main() -> Any:
            try:
                await with_timeout()
            except TimeoutError as error:
                key = getattr(error.__context__, "idempotency_key")
                return await self.q.add("bank", self.prefix, 5, idempotency_key=key)
        self.relay.plan(["silence"])
        self.assertEqual(event_loop.run(main()), 5)

    if not hasattr(asyncio, "timeout"):  # It came with Python 3.11.
        del test_a_write_that_times_out_counts_once

    def test_tasks_that_come_back_get_their_turns(self) -> None:
        async def read(q: Any) -> list[str]:
            return [(await q.get("bank", self.prefix)).text for _ in range(3)]

        async def main() -> Any:
            async with quorate.AsyncQuorate(f"http://127.0.0.1:{self.client.port}") as q:
                return await asyncio.gather(*(read(q) for _ in range(300)))
        self.assertEqual(asyncio.run(main()), 300 * [3 * ["0"]])

    def test_a_loop_that_cannot_watch_sockets_is_explained(self) -> None:
        with unittest.mock.patch("asyncio.SelectorEventLoop.add_reader",
                                 side_effect=NotImplementedError):
            self.assertRaisesRegex(NotImplementedError, "SelectorEventLoop", asyncio.run,
                                   self.q.get("bank", self.prefix))

    def test_closing_can_be_awaited(self) -> None:
        async def main() -> list[Any]:
            values = self.q.follow("bank", self.prefix)
            first = await values.__anext__()
            await values.aclose()
            await self.q.close()
            return [first.text] + [value async for value in values]
        self.assertEqual(event_loop.run(main()), ["0"])

    def test_headers_come_from_the_context_of_the_task(self) -> None:
        async def read(trace: str) -> list[str]:
            self.trace.set(trace)
            return [key async for key in self.q.keys("bank", self.prefix)]
        self.assertEqual(event_loop.run(read("mine")), [self.prefix])
        self.assertIn("Trace: mine", self.relay.requests[-1])
        self.assertRaisesRegex(ValueError, "one line", event_loop.run, read("a\r\nB: c"))

    def test_tasks_that_share_greenlets_keep_their_contexts_and_leave_none(self) -> None:
        async def read(name: str) -> None:
            self.trace.set(name)
            for _ in range(5):
                self.assertEqual(await self.q.counter("bank", name), 0)
                await asyncio.sleep(0.001)
            with self.assertRaises(quorate.NotFound):
                await self.q.get("bank", name)

        async def main() -> None:
            await asyncio.gather(*(read(f"task{number}") for number in range(8)))
        self.relay.plan([])
        asyncio.run(main())
        for request in self.relay.requests:
            self.assertRegex(request, r"(?s)/(task\d)\?.*Trace: \1")
        greenlets = quorate.waits._GREENLETS
        self.assertEqual((greenlets.busy, greenlets.idle), (set(), []))

    def test_it_has_every_method(self) -> None:
        self.assertEqual(*({name for name in dir(one) if name[0] != "_"}
                           for one in (quorate.Quorate, quorate.AsyncQuorate)))

    def test_only_asyncio_needs_a_package(self) -> None:
        program = (f"import quorate; url = {self.relay.url!r}\n"
                   "print(quorate.Quorate(url).counter('bank', 'none')); quorate.AsyncQuorate(url)")
        run = subprocess.run([sys.executable, "-BS", "-c", program], capture_output=True, text=True,
                             cwd=quorate.__file__.removesuffix("quorate/__init__.py"), check=False)
        self.assertEqual(run.stdout, "0\n")
        self.assertIn("pip install greenlet", run.stderr)


if __name__ == "__main__":
    unittest.main()
