"""Followers of GET /v1/changes, and a chain of backups (chains.py), beside the other clients."""
import asyncio
import collections
import json
import pathlib
import subprocess
import sys
from typing import Any

from wire import HTTP_PORT, Refused, now_us

NAMESPACES = ("lww", "bank", "mixed")
SECONDS, END_SECONDS = 4.0, 120


class Follower:
    """Keeps a copy of a namespace: the ETag of each key, or None once it is deleted."""

    def __init__(self, load: Any, space: str, fills_disks: bool) -> None:
        self.load, self.space, self.client = load, space, load.client()
        # A read that must write a value back gets 507 once the disks' reserve is used up.
        self.excused = {429, 503, 504, 507} if fills_disks else {429, 503, 504}
        self.position, self.listed_us = "", 0
        self.copy: dict[str, str | None] = {}
        self.newest: dict[str, str] = {}
        self.acknowledged: collections.deque[dict[str, Any]] = collections.deque()
        self.counts: collections.Counter[str] = collections.Counter()

    async def get(self, path: str) -> Any:
        """Returns the document, or None if the position is too old."""
        while True:
            try:
                answer = await self.client.connections.ask(
                    self.client.proxy, "GET", f"{path}&limit=1000&timeout=2s", seconds=SECONDS)
            except Refused:
                answer = None
            if answer and answer.status in (200, 410):
                return json.loads(answer.body) if answer.status == 200 else None
            if answer and answer.status not in self.excused:
                self.load.problems.append(f"{path} was answered {answer.status} {answer.body}")
            self.client.wander()
            await asyncio.sleep(0.1)

    async def listing(self, level: str) -> dict[str, str | None]:
        found: dict[str, str | None] = {}
        page: Any = {"cursor": ""}
        while page["cursor"] is not None:
            page = await self.get(f"/v1/kv/{self.space}?level={level}&cursor={page['cursor']}")
            found.update((item["key"], item["etag"].strip('"')) for item in page["keys"])
        return found

    async def begin(self) -> None:
        self.position = (await self.get(f"/v1/changes/{self.space}?since=now"))["position"]
        self.copy, self.listed_us = await self.listing("quorum"), now_us()
        self.counts["listings"] += 1

    async def step(self) -> bool:
        """Handles one page. Returns whether it was complete."""
        asked_us = now_us()
        if self.load.random.random() < 0.2:
            self.client.wander()
        page = await self.get(f"/v1/changes/{self.space}?since={self.position}&wait=200ms")
        if page is None:
            await self.begin()
            return False
        self.position = page["position"]
        for item in page["changes"]:
            self.take(item["key"], None if item.get("deleted") else item["etag"].strip('"'))
        self.counts.update(changes=len(page["changes"]), complete=page["complete"])
        while page["complete"] and self.acknowledged and self.acknowledged[0]["return"] < asked_us:
            self.judge(self.acknowledged.popleft())
        return bool(page["complete"])

    def take(self, key: str, etag: str | None) -> None:
        if etag and etag < self.newest.get(key, ""):
            self.load.problems.append(f"the feed took {key} back from {self.newest[key]} to {etag}")
        self.copy[key], self.newest[key] = etag, str(etag or self.newest.get(key, ""))

    def judge(self, write: dict[str, Any]) -> None:
        """A complete page has shown this write, or something newer."""
        etag = self.copy.get(write["key"])
        is_unseen = write["key"] not in self.copy and write["value"] is not None and \
            write["call"] > self.listed_us
        self.counts["writes judged"] += 1
        if is_unseen or etag and etag < write["version"]:
            self.load.problems.append(f"after a complete page the follower has {etag}, and lacks "
                                      f"{write}")

    async def run(self) -> None:
        while not self.load.stopping:
            await self.step()
            await asyncio.sleep(0.05)

    async def compare(self) -> None:
        while not await self.step():
            pass
        listed = await self.listing("all")
        wrong = [(key, self.copy.get(key), listed.get(key)) for key in {*self.copy, *listed}
                 if self.copy.get(key) != listed.get(key)]
        self.counts["keys compared"] = len(listed)
        if wrong:
            self.load.problems.append(f"the follower of {self.space} differs from the listing in "
                                      f"{len(wrong)} keys, such as {wrong[:5]}")


class Followers:
    def __init__(self, load: Any, folder: pathlib.Path, fills_disks: bool) -> None:
        self.load, self.folder = load, folder
        self.all = {space: Follower(load, space, fills_disks) for space in NAMESPACES}
        self.summary: dict[str, Any] = {}
        load.on_keep = self.note

    def note(self, wish: Any, record: dict[str, Any]) -> None:
        if wish.is_write() and record["outcome"] == "ok" and record["level"] != "eventual" and \
                record.get("version") and record["return"]:
            self.all[wish.key.space].acknowledged.append(record)

    async def start(self) -> None:
        """Returns once the chain has begun, which needs all nodes."""
        self.chain = subprocess.Popen(
            [sys.executable, "-B", pathlib.Path(__file__).with_name("chains.py"), self.folder,
             *(f"http://{address}:{HTTP_PORT}" for address in self.load.proxies)],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        assert self.chain.stdout
        await asyncio.to_thread(self.chain.stdout.readline)
        for follower in self.all.values():
            await follower.begin()
        self.running = asyncio.gather(*(follower.run() for follower in self.all.values()))

    async def finish(self) -> None:
        """Requires that all is healed, and that nobody writes."""
        try:
            await asyncio.wait_for(self.running, END_SECONDS)
            await asyncio.wait_for(asyncio.gather(*(one.compare() for one in self.all.values())),
                                   END_SECONDS)
        except asyncio.TimeoutError:
            self.load.problems.append("after everything was healed, no page is complete")
        said = (await asyncio.to_thread(self.chain.communicate))[0].splitlines()
        self.load.problems += said[:-1]
        if self.chain.returncode != 0:
            self.load.problems.append(f"the chain ended with {self.chain.returncode}: {said[-1:]}")
        self.summary = {"chain": said[-1:], **{space: dict(one.counts)
                                               for space, one in self.all.items()}}
