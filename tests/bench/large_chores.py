"""`run --large --only chores`: an operator's long jobs, one after the other, beside a small bank.

It backs up through a rolling restart, makes an increment, empties a disk, replaces a node, makes
another increment, and restores the chain into a new cluster.
"""
import http.client
import json
import os
import random
import secrets
import shutil
import subprocess
import time
import typing

import large_mending
from large_site import Process, Site, wait_for
from systems import quorate_cluster

ACCOUNTS, BALANCE, TRANSFERS_A_SECOND = 100, 1000, 50
CHANGED_SHARE = 100  # The first increment has one in so many keys.


def send_lines(site: Site, lines: list[dict[str, typing.Any]], query: str = "") -> None:
    link = http.client.HTTPConnection("127.0.0.1", site.proxies[0].http_port, timeout=120)
    keyed = {"Idempotency-Key": secrets.token_hex(16)} if query else {}
    link.request("POST", f"/v1/batch{query}", "\n".join(map(json.dumps, lines)),
                 {"Content-Type": "application/x-ndjson", **keyed})
    answer = link.getresponse()
    body = answer.read()
    link.close()
    # While a node is away, a transfer may fail or have an unknown outcome.
    assert answer.status not in (400, 415, 422, 428), f"a batch was refused: {body[:400]!r}"


def add_up(site: Site) -> int:
    return sum(int(site.proxies[0].get(f"/v1/kv/bank/{one}")[2]) for one in range(ACCOUNTS))


class Chores:
    def __init__(self, site: Site) -> None:
        self.site, self.figures = site, dict[str, float]()

    def note_time(self, what: str, began: float, count: int) -> None:
        self.figures[f"chores, {what}, s"] = seconds = time.monotonic() - began
        self.figures[f"chores, {what}, keys a second"] = count / seconds
        print(f"{self.site.keys:,} keys: {what} took {seconds:,.0f} s", flush=True)

    def operate(self, what: str, site: Site, count: int, *words: object,
                meanwhile: typing.Callable[[], None] = lambda: None) -> str:
        """Its processor time includes that of its workers, and its memory is the largest one's."""
        began = time.monotonic()
        with subprocess.Popen([site.command, "--url", site.url, *map(str, words)], text=True,
                              stdin=subprocess.DEVNULL, stdout=subprocess.PIPE) as run:
            meanwhile()
            said = run.stdout.read() if run.stdout else ""
            _, status, usage = os.wait4(run.pid, 0)
        assert status == 0, f"{what} has failed: {said[-1000:]}"
        self.note_time(what, began, count)
        self.figures[f"chores, {what}, us a key of the command"] = sum(usage[:2]) / count * 1e6
        self.figures[f"chores, {what}, peak MiB of a process"] = usage.ru_maxrss / 1024
        return said

    def restart_all(self) -> None:
        folder = self.site.folder / "full"
        while not (any(folder.glob("*.draft.part")) or (folder / "manifest.json").exists()):
            time.sleep(0.02)
        for node in self.site.nodes:
            node.terminate()
            node.start(wait=False)
            wait_for(node.is_ready, "the node is back")
            self.site.wait_for_links()

    def refill(self) -> None:
        node, began = self.site.nodes[1], time.monotonic()
        node.terminate()
        shutil.rmtree(node.data / "store")
        node.environment["QUORATE_NODE_VOTE_WAIT_MS"] = "1000"
        node.start(wait=False)
        wait_for(node.is_ready, "the disk is refilled", 12 * 3600)
        wait_for(lambda: not self.site.metric("quorate_node_partitions_not_voting"),
                 "it votes again", 12 * 3600)
        self.note_time("refill", began, self.site.keys)

    def replace(self) -> None:
        dead, new = self.site.nodes[2], self.site.start_waiting_node(len(self.site.nodes) + 1)
        dead.kill()
        shutil.rmtree(dead.data)
        began = time.monotonic()
        self.site.operate("replace", dead.name, f"{new.name}=127.0.0.1:{new.port}", "--yes")
        self.note_time("replace", began, self.site.keys)

    def keep_chain(self) -> None:
        site, folder = self.site, self.site.folder
        self.operate("backup", site, site.keys, "backup", folder / "full", "--chain",
                     meanwhile=self.restart_all)
        self.figures["chores, backup, bytes a key"] = \
            sum(file.stat().st_size for file in (folder / "full").iterdir()) / site.keys
        changed = range(0, site.keys, CHANGED_SHARE)
        site.load("put", changed, attempts=5)
        self.operate("increment", site, len(changed), "backup", folder / "second", "--since",
                     folder / "full")
        self.refill()
        self.replace()
        site.operate("backup", folder / "third", "--since", folder / "second")
        entries = json.loads((folder / "third/manifest.json").read_text())["namespaces"]
        assert all("changes" in one for one in entries), "the chain has ended"
        self.figures["chores, changes after the refill"] = sum(one["changes"] for one in entries)

    def lose_cluster(self) -> None:
        """The restore gets its cores and its room on the disk."""
        for process in filter(Process.is_running, reversed(self.site.processes())):
            process.terminate()
        for node in self.site.nodes:
            shutil.rmtree(node.data, ignore_errors=True)


def measure(site: Site) -> dict[str, float]:
    def transfer(_: int) -> None:
        while not bank.stop.wait(1 / TRANSFERS_A_SECOND):
            send_lines(site, [{"op": "add", "ns": "bank", "key": str(account), "by": by} for
                              account, by in zip(random.sample(range(ACCOUNTS), 2), (1, -1))],
                       "?atomic=1")

    chores = Chores(site)
    send_lines(site, [{"op": "put", "ns": "bank", "key": str(one), "value": str(BALANCE)}
                      for one in range(ACCOUNTS)])
    large_mending.settle(site)
    with (bank := quorate_cluster.Threads(transfer, 1)):
        chores.keep_chain()
    chores.lose_cluster()
    with Site() as second:
        chores.operate("restore", second, site.keys, "restore", site.folder / "third")
        assert add_up(second) == ACCOUNTS * BALANCE, "the restored books do not add up"
        assert any(second.proxies[0].get(f"/v1/kv/bank/{one}")[2] != b"%d" % BALANCE
                   for one in range(ACCOUNTS)), "the bank has made no transfer"
        second.operate("verify", site.folder / "third", "--cluster")
    return chores.figures
