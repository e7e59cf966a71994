"""Finds the records in which two copies of a namespace differ, quickly and in bounded memory.

Nearly all lines of two copies are equal byte for byte, and those cancel each other without being
parsed. If both copies come in the same order, little is ever held. Otherwise the lines are spread
over temporary files by their hashes, and each pair of files is compared by itself.
"""
import contextlib
import json
import tempfile
from typing import IO, Callable, Iterable, Iterator, List, Optional, Sequence, Set, Tuple

from quorate_command.cluster.wire import dump
from quorate_command.copies.directory.index import Subject, content, subjects_of, temporary_database

HELD_MAX = 48 << 20  # bytes
LINE_COST = 100  # a line takes this many bytes of memory besides its text
LINE_LONG = 300  # a longer line is replaced by a digest before it goes into a file
FILE_BITS = 5
BLOCK = 1 << 20


def shorten(line: bytes) -> bytes:
    item = json.loads(line)
    if item["op"] not in ("put", "append") or "digest" in item:
        return line
    kept = ("op", "key", "key-base64", "idempotency-key", "expires")
    return dump({**{name: item[name] for name in kept if name in item},
                 "digest": content(item).hex()}).encode()


def spill(lines: Set[bytes], files: List[IO[bytes]], depth: int) -> None:
    parts: List[List[bytes]] = [[] for _ in files]
    shift, mask = FILE_BITS * depth, len(files) - 1
    for line in lines:
        if len(line) > LINE_LONG and not depth:
            line = shorten(line)
        parts[hash(line) >> shift & mask].append(line)
    for file, part in zip(files, parts):
        file.write(b"\n".join([*part, b""]))
    lines.clear()


def read_blocks(file: IO[bytes]) -> Iterator[bytes]:
    file.seek(0)
    while block := file.read(BLOCK):
        yield block + file.readline()


def find_unmatched(sides: Sequence[Iterable[bytes]], depth: int = 0) \
        -> Iterator[Tuple[int, bytes]]:
    """Yields the lines that only one of two sides has, with its number. Each side is made of blocks
    of whole lines."""
    blocks = {number: iter(side) for number, side in enumerate(sides)}
    held: List[Set[bytes]] = [set(), set()]
    files: List[List[IO[bytes]]] = []
    size, counts = 0, [0, 0]
    with contextlib.ExitStack() as stack:
        while blocks:
            # The side that is behind is the one whose lines the other waits for.
            side = min(blocks, key=lambda one: counts[one])
            if (block := next(blocks[side], None)) is None:
                del blocks[side]
                continue
            lines = set(block.splitlines())
            counts[side] += len(lines)
            common = lines & held[1 - side]
            held[1 - side] -= common
            held[side] |= lines - common
            size += len(block) + LINE_COST * (len(lines) - 2 * len(common)) - \
                2 * sum(map(len, common)) - len(lines)
            if size > HELD_MAX:
                files = files or [[stack.enter_context(tempfile.TemporaryFile())
                                   for _ in range(1 << FILE_BITS)] for _ in held]
                for some, own in zip(held, files):
                    spill(some, own, depth)
                size = 0
        for side, some in enumerate(held):
            if files:
                spill(some, files[side], depth)
            yield from ((side, line) for line in some)
        for pair in zip(*files):
            yield from find_unmatched([read_blocks(file) for file in pair], depth + 1)


def find_differences(left: Iterable[bytes], right: Iterable[bytes], read_now: Callable[[], str]) \
        -> Iterator[Tuple[Subject, Optional[int]]]:
    """Yields each record that differs, with the side that alone has it, or None if both do. Values
    count as missing if they expire before the moment that `read_now` gives after the reading."""
    def rows() -> Iterator[Tuple[object, ...]]:
        # Lines can differ although their records do not, as when a set is split differently.
        for side, line in find_unmatched((left, right)):
            item = json.loads(line)
            digest = (item.get("digest") or content(item).hex()) + item.get("expires", "")
            for subject in subjects_of(item):
                yield (*subject, side, digest, item.get("expires"))
    with temporary_database() as database:
        database.execute("CREATE TABLE odd (kind, name, member, side, digest, expires)")
        database.executemany("INSERT INTO odd VALUES (?, ?, ?, ?, ?, ?)", rows())
        for *subject, first, last in database.execute(
                "SELECT kind, name, member, min(side), max(side) FROM odd WHERE expires IS NULL OR "
                "expires > ? GROUP BY kind, name, member "
                "HAVING min(side) = max(side) OR min(digest) != max(digest)", (read_now(),)):
            yield Subject(*subject), first if first == last else None
