"""Standard input, output and error that never lose a byte without saying so.

Python's own streams do: with PYTHONUNBUFFERED they ignore short writes, on a non-blocking pipe they
take a pause for the end of the input, and a closed one is None, for which print() uses standard
output. So the command replaces all three before it does anything else.
"""
import contextlib
import errno
import io
import os
import select
import signal
import sys
import threading
import time
from typing import Any, Dict, Iterator, Optional

NAMES = ("standard input", "standard output", "standard error")
BUFFER_BYTES = 1 << 16


class Descriptor(io.FileIO):
    """Blocks even if the descriptor does not, and remembers the first write that failed."""

    def __init__(self, number: int, was_closed: bool) -> None:
        super().__init__(number, "w" if number else "r", closefd=False)
        self.was_closed = was_closed
        self.error: Optional[OSError] = None

    def named(self, error: OSError) -> OSError:
        name = NAMES[self.fileno()]
        if self.was_closed:
            return OSError(errno.EBADF, f"{name} is closed")
        with contextlib.suppress(OSError):
            path = os.readlink(f"/proc/self/fd/{self.fileno()}")
            name = path if path.startswith("/") else name
        return OSError(error.errno, error.strerror, name)

    def readinto(self, buffer: Any) -> int:
        try:
            while (count := super().readinto(buffer)) is None:
                select.select([self], [], [])
        except OSError as error:
            raise self.named(error) from None
        return count

    def readall(self) -> bytes:
        buffer, whole = bytearray(BUFFER_BYTES), bytearray()
        while count := self.readinto(buffer):
            whole += buffer[:count]
        return bytes(whole)

    def write(self, data: Any) -> int:
        """Drops everything after a failure, so that the output has no gap in its middle. A failure
        of standard error is not raised: a lost warning must not interrupt a restore."""
        left = memoryview(data)
        try:
            while left and not self.error:
                count = super().write(left)
                if count is None:
                    select.select([], [self], [])
                else:
                    left = left[count:]
        except OSError as error:
            self.error = self.named(error)
            if self.fileno() == 1:
                raise self.error from None
        return len(data)


_descriptors: Dict[int, Descriptor] = {}


def _replace(number: int, old: Any, errors: str) -> io.TextIOWrapper:
    if old is None:
        # The next socket or file would get this number, and with it our output. The placeholder is
        # open in the wrong direction, so using it fails.
        os.dup2(os.open(os.devnull, os.O_RDONLY if number else os.O_WRONLY), number)
        os.set_inheritable(number, True)
    raw = _descriptors[number] = Descriptor(number, old is None)
    is_unbuffered = number == 2 or (number == 1 and getattr(old, "write_through", False))
    buffer: Any = raw
    if not is_unbuffered:
        buffer = (io.BufferedWriter if number else io.BufferedReader)(raw, BUFFER_BYTES)
    return io.TextIOWrapper(buffer, getattr(old, "encoding", None), errors, "\n",
                            line_buffering=raw.isatty() or number == 2,
                            write_through=is_unbuffered and number == 1)


def install() -> None:
    sys.stdin = _replace(0, sys.stdin, "surrogateescape")
    # Names and keys may have letters that the terminal's encoding lacks.
    sys.stdout = _replace(1, sys.stdout, "backslashreplace")
    sys.stderr = _replace(2, sys.stderr, "backslashreplace")


def _has_reader_left(wait_ms: Optional[int]) -> bool:
    output = select.poll()
    output.register(1, select.POLLERR | select.POLLHUP)
    return bool(output.poll(wait_ms))


def hang_up_with_reader() -> None:
    """Sends SIGHUP to this process once nobody reads its output. Ctrl-C on ssh without a terminal
    sends no signal, so a command that waits in silence would otherwise go on for good."""
    def watch() -> None:
        _has_reader_left(None)
        while True:  # Python misses a signal that comes just before a call begins to wait.
            os.kill(os.getpid(), signal.SIGHUP)
            time.sleep(1)

    threading.Thread(target=watch, daemon=True).start()


@contextlib.contextmanager
def interruptible() -> Iterator[None]:
    """Within the block, SIGTERM and the end of an ssh connection act like Ctrl-C, so that the
    command ends its children and removes its temporary files. Under nohup it goes on. The
    exception carries the exit status, or the negative number of the signal."""
    def interrupt(number: int, _: object) -> None:
        signal.signal(signal.SIGHUP, signal.SIG_IGN)  # A terminal that closes causes two.
        raise KeyboardInterrupt(1 if number == signal.SIGHUP and _has_reader_left(0) else -number)

    if signal.getsignal(signal.SIGHUP) != signal.SIG_IGN:
        signal.signal(signal.SIGHUP, interrupt)
        hang_up_with_reader()
    before = signal.signal(signal.SIGTERM, interrupt)
    try:
        yield
    finally:
        signal.signal(signal.SIGHUP, signal.SIG_IGN)
        signal.signal(signal.SIGTERM, before)


def is_input_closed() -> bool:
    return _descriptors[0].was_closed


def finish() -> Optional[OSError]:
    """Writes what is still buffered. Returns the reason if any output was lost, now or earlier."""
    for stream in (sys.stdout, sys.stderr):
        with contextlib.suppress(OSError):
            stream.flush()
    return _descriptors[1].error or _descriptors[2].error
