"""A cluster with default settings and a bank, for `run --flood`."""
import concurrent.futures
import os
import json
import pathlib
import random
import time
import typing

import generators
import large_site
from flood_disks import Disks
from systems import fill, http_request, write_requests

ACCOUNTS, BANK_RATE = 1000, 100
LINES = ["Content-Type: application/x-ndjson"]
Result: typing.TypeAlias = dict[str, typing.Any]


def bank_lines(*lines: dict[str, object]) -> bytes:
    return b"".join(json.dumps({"ns": "bank", **line}).encode() + b"\n" for line in lines)


def bank_transfers(count: int) -> typing.Iterator[bytes]:
    for number in range(count):
        payer, payee = random.sample(range(ACCOUNTS), 2)
        yield http_request("POST", "/v1/batch?atomic=1", bank_lines(
            {"op": "add", "key": f"account-{payer}", "by": -1},
            {"op": "add", "key": f"account-{payee}", "by": 1}),
            [*LINES, f'Idempotency-Key: "{time.time_ns()}-{number}"'])


class Site(large_site.Site):
    """`failed` counts the bank's requests that have failed in any measurement."""

    def __init__(self, disks: Disks, programs: pathlib.Path) -> None:
        self.disks, self.failed = disks, 0
        super().__init__(node_settings="memory_bytes = 536870912;", programs=programs)
        # Only the namespace that holds the data of the cluster's own work keeps a long timeout.
        self.namespaces = [one if one["name"] == "default" else {**one, "timeout_ms": 1000}
                           for one in self.namespaces]
        self.write_map()
        self.port = self.proxies[0].http_port

    def make_node(self, number: int, settings: str,
                  folder: pathlib.Path | None = None) -> large_site.Process:
        disk = self.disks.make()
        node: large_site.Process = super().make_node(number, settings, disk.folder)
        node.environment.update(disk.environment)
        return node

    def start(self) -> "Site":
        super().start()
        fill(self.port, (http_request("PUT", f"/v1/kv/bank/account-{number}?timeout=30s", b"0")
                         for number in range(ACCOUNTS)))
        return self

    def measure(self, seconds: int, *feed: object) -> tuple[Result, Result, Result]:
        """Returns the results of the transfers, of the reads, and of the feed if there is one."""
        reads = write_requests(self.folder / "reads", (
            http_request("GET", f"/v1/kv/bank/account-{number}") for number in range(ACCOUNTS)))
        moves = write_requests(self.folder / "transfers", bank_transfers(4 * BANK_RATE * seconds))
        bank = seconds, 64, "--rate", BANK_RATE
        with concurrent.futures.ThreadPoolExecutor() as pool:
            moved = pool.submit(generators.load, self.port, moves, *bank, "--sequential")
            read = pool.submit(generators.load, self.port, reads, *bank)
            time.sleep(0.2)  # The bank has its connections before the flood begins.
            fed = generators.load(self.port, *feed) if feed else {}
        self.failed += sum(one["refused"] + one["broken"] + one["unanswered"]
                           for one in (moved.result(), read.result()))
        return moved.result(), read.result(), fed

    def put_large_values(self, count: int) -> None:
        value = os.urandom(1 << 20)
        fill(self.port, (http_request("PUT", f"/v1/kv/default/photo{number}", value)
                         for number in range(count)), len(value))

    def peak_mib(self) -> tuple[int, int]:
        """Returns the most that a node has ever had resident, and the same for the proxy."""
        peaks = [large_site.proc_number(one, "status", "VmHWM") >> 10
                 for one in self.processes() if one.is_running()]
        return max(peaks[:-1]), peaks[-1]
