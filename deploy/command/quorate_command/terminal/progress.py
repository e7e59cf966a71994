"""Shows the progress of a long command: in place on a terminal, and otherwise once a minute."""
import functools
import math
import os
import sys
import threading
import time

from quorate_command.terminal.formats import duration

BAR = 20  # characters


def amount(size: float) -> str:
    for unit in ("bytes", "KiB", "MiB", "GiB"):
        if size < 1024:
            break
        size /= 1024
    else:
        unit = "TiB"
    return f"{size:.0f} {unit}" if unit == "bytes" else f"{size:.1f} {unit}"


def quantity(count: int, plural: str) -> str:
    """Returns "1 key" or "1,000 keys", for a noun whose plural only adds an s."""
    return f"{count:,} {plural[:-1] if count == 1 else plural}"


@functools.lru_cache(maxsize=256)
def warn(text: str) -> None:
    """The cache keeps later attempts and rounds from repeating it."""
    print(f"quorate: warning: {text}", file=sys.stderr)


class Progress:
    """Counts lines and their bytes. When its block ends, it clears what it has shown."""

    def __init__(self, is_shown: bool = True) -> None:
        self.size = self.lines = 0
        self._start = time.monotonic()
        self._is_terminal = is_shown and sys.stderr.isatty()
        self._pause = 0.2 if self._is_terminal else 60.0
        self._next = self._start + self._pause if is_shown else math.inf
        self._lock = threading.Lock()
        self.begin("")

    def __enter__(self) -> "Progress":
        return self

    def __exit__(self, *_: object) -> None:
        with self._lock:
            self._next = math.inf
            if self._is_terminal:
                print("\r\x1b[K", end="", file=sys.stderr, flush=True)

    def seconds(self) -> float:
        return time.monotonic() - self._start

    def begin(self, what: str, total: int = 0) -> None:
        """Starts the next stage. `total` is its number of lines, if that is known."""
        self._what, self._total, self._share = what, total, 0.0
        self._before = time.monotonic(), self.size, self.lines

    def reach(self, share: float) -> None:
        """Sets the share that is done, for a stage whose number of lines is not known."""
        self._share = share
        self.add(0, 0)

    def skip(self, size: int) -> None:
        """Counts the bytes of a skipped line, without letting them raise the rate shown."""
        with self._lock:
            self.size += size
            self._before = self._before[0], self._before[1] + size, self._before[2]

    def add(self, size: int, lines: int = 1) -> None:
        with self._lock:
            self.size += size
            self.lines += lines
            now = time.monotonic()
            if now < self._next:
                return
            self._next = now + self._pause
            if self._is_terminal:
                # The line is cut to the terminal's width, or it could not be overwritten.
                columns = os.get_terminal_size(sys.stderr.fileno()).columns or 80
                print(f"\r\x1b[K{self.describe(now)[:columns - 1]}", end="", file=sys.stderr,
                      flush=True)
            else:
                print(self.describe(now), file=sys.stderr, flush=True)

    def describe(self, now: float) -> str:
        since, size, lines = self._before
        seconds, size, lines = max(now - since, 1e-3), self.size - size, self.lines - lines
        share = lines / self._total if self._total else self._share
        facts = [quantity(lines, "lines"), f"{amount(size / seconds)}/s"] if lines else []
        if not 0 < share < 1:
            return f"{self._what}: {', '.join(facts)}"
        facts.insert(0, f"{duration(math.ceil(seconds * (1 - share) / share))} left")
        return (f"{self._what}: [{'#' * int(share * BAR):-<{BAR}}] {int(100 * share)} %, "
                + ", ".join(facts))
