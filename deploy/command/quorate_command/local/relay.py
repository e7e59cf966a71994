"""The network between the regions of a local cluster: python3 relay.py FOLDER/relay.conf

The map names a port of this program for each node and proxy. It passes connections on, and delays
those that come from another region. While a file FOLDER/cut-REGION exists, it refuses those that
cross that region's border; SIGHUP makes it drop the open ones.
"""
import asyncio
import contextlib
import functools
import json
import os
import pathlib
import signal
import sys
import time
from typing import Dict, Optional, Set, Tuple

PIECE_BYTES, PIECES_MAX = 65536, 1024  # what can be under way in one direction of a connection


def _socket_name(port: int, peer_port: int) -> Optional[str]:
    """Returns what /proc/PID/fd calls the socket that connects these two local ports."""
    ends = (f"{port:04X}", f"{peer_port:04X}")
    with open("/proc/net/tcp", encoding="ascii") as table:
        return next((f"socket:[{row[9]}]" for row in map(str.split, table)
                     if (row[1][-4:], row[2][-4:]) == ends), None)


async def _carry(source: asyncio.StreamReader, sink: asyncio.StreamWriter, delay: float) -> None:
    pieces: "asyncio.Queue[Tuple[float, bytes]]" = asyncio.Queue(PIECES_MAX)

    async def receive() -> None:
        with contextlib.suppress(OSError):
            while piece := await source.read(PIECE_BYTES):
                await pieces.put((time.monotonic() + delay, piece))
        await pieces.put((0, b""))

    receiver = asyncio.create_task(receive())
    with contextlib.suppress(OSError), contextlib.closing(sink):
        while (piece := await pieces.get())[1]:
            await asyncio.sleep(piece[0] - time.monotonic())
            sink.write(piece[1])
            await sink.drain()
    receiver.cancel()


class Relay:
    def __init__(self, path: pathlib.Path) -> None:
        self.folder, self.settings = path.parent, json.loads(path.read_bytes())
        self.connections: Dict[asyncio.StreamWriter, Set[str]] = {}  # with the regions they join

    def region_of(self, caller: asyncio.StreamWriter) -> Optional[str]:
        """All processes have the same address, so only the owner of the socket tells them apart."""
        wanted = _socket_name(caller.get_extra_info("peername")[1],
                              caller.get_extra_info("sockname")[1])
        for name, region in self.settings["regions"].items():
            with contextlib.suppress(OSError, ValueError):  # the process is not running
                pid = int((self.folder / f"{name}.pid").read_text())
                for descriptor in os.listdir(f"/proc/{pid}/fd"):
                    with contextlib.suppress(OSError):  # it has just been closed
                        if os.readlink(f"/proc/{pid}/fd/{descriptor}") == wanted:
                            return str(region)
        return None

    def is_cut(self, regions: Set[str]) -> bool:
        return len(regions) > 1 and any((self.folder / f"cut-{one}").exists() for one in regions)

    def drop_cut_connections(self) -> None:
        for caller, regions in self.connections.items():
            if self.is_cut(regions):
                caller.transport.abort()

    async def connect(self, node: str, port: int, reader: asyncio.StreamReader,
                      caller: asyncio.StreamWriter) -> None:
        with contextlib.suppress(OSError), contextlib.closing(caller):
            # A process whose pid file is not written yet is refused, and tries again.
            there = self.region_of(caller)
            regions = {self.settings["regions"][node], there}
            if there and not self.is_cut(regions):
                self.connections[caller] = regions
                delay = self.settings["trip_ms"] / 2000 if len(regions) > 1 else 0
                answers, callee = await asyncio.open_connection("127.0.0.1", port)
                await asyncio.gather(_carry(reader, callee, delay), _carry(answers, caller, delay))
        self.connections.pop(caller, None)

    async def run(self) -> None:
        asyncio.get_running_loop().add_signal_handler(signal.SIGHUP, self.drop_cut_connections)
        servers = [await asyncio.start_server(functools.partial(self.connect, node, own),
                                              "127.0.0.1", mapped)
                   for node, (mapped, own) in self.settings["ports"].items()]
        await asyncio.gather(*(server.serve_forever() for server in servers))


if __name__ == "__main__":
    asyncio.run(Relay(pathlib.Path(sys.argv[1])).run())
