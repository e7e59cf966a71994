"""The heart of a test's clock (tests/support/clock.c): time passes, for the test and for all
programs that it starts, only while the test gets to run.

A beat needs the interpreter's lock. So time also stands while the test itself is kept from going
on, between a pause and a resume for example.
"""
import contextlib
import ctypes
import faulthandler
import pathlib
import select
import signal
import subprocess
import threading
import typing

BEAT_SECONDS = 0.025
LAST_BEAT_SECONDS = 0.15  # for which time may go on after the last beat
POLLS_MAX = 2000
STANDING_SECONDS_MAX = 300  # by the clock of the machine
HUNG_SECONDS = 1700  # This is shortly before ctest ends a test.
# None where the clock is not loaded, as when a test is started by hand.
_beat: typing.Any = getattr(ctypes.CDLL(None), "quo_clock_beat", None)
_may_beat = threading.Event()
_is_standing = threading.Event()
_one_beat = threading.Lock()
# Whoever pauses or ends a program, or stops the clock, holds this to keep stutter.py away.
steering = threading.Lock()
_awaited: list["subprocess.Popen[typing.Any]"] = []
_Found = typing.TypeVar("_Found")


def wait_for(process: "subprocess.Popen[typing.Any]") -> None:
    """From here on, time stands while this program works or waits for a processor or the disk. This
    is for programs that do not wait with epoll_wait(), by which the clock follows all others."""
    _awaited.append(process)


def _is_busy(process: "subprocess.Popen[typing.Any]") -> bool:
    if process.returncode is not None:
        return False
    try:
        return any(stat.read_bytes().rsplit(b") ", 1)[1][:1] in b"RD"
                   for stat in pathlib.Path(f"/proc/{process.pid}/task").glob("*/stat"))
    except OSError:
        return False  # it has just ended


def is_any_busy() -> bool:
    """Whether a program that was given to wait_for() works, or waits to do so."""
    return any(map(_is_busy, _awaited))


def _beat_on() -> None:
    while True:
        _may_beat.wait()
        is_held_up = is_any_busy()
        # On a busy machine this thread may get here long after it was woken: time stands again.
        with _one_beat:
            if _may_beat.is_set() and not is_held_up:
                _beat()
        sleep_meanwhile(BEAT_SECONDS)


def _show_where_it_hangs() -> None:
    """When ctest ends a test, its output does not even name the case that was running."""
    sleep_meanwhile(HUNG_SECONDS)
    faulthandler.dump_traceback()


def start() -> None:
    if _beat and not _may_beat.is_set():
        _may_beat.set()
        threading.Thread(target=_beat_on, daemon=True).start()
        threading.Thread(target=_show_where_it_hangs, daemon=True).start()


def sleep_meanwhile(seconds: float) -> None:
    """By the clock of the machine, which goes on while that of the test stands."""
    select.select([], [], [], seconds)


def is_standing() -> bool:
    return _is_standing.is_set()


def wait_meanwhile(condition: typing.Callable[[], _Found], what: str) -> _Found:
    """Polls while time stands, where no deadline would ever come."""
    for _ in range(POLLS_MAX):
        if found := condition():
            return found
        sleep_meanwhile(BEAT_SECONDS)
    raise AssertionError(f"it does not happen: {what}")


def _fail_standing(*_: object) -> None:
    raise AssertionError("this waits for time to pass, in a block of beat.standing()")


@contextlib.contextmanager
def standing() -> typing.Iterator[None]:
    """Time stands in this block: what programs begin by themselves, by their timers, waits. A sleep
    or a timeout would never end in it, so a block that lasts too long fails where it waits."""
    with steering, _one_beat:
        _may_beat.clear()
        _is_standing.set()
    sleep_meanwhile(LAST_BEAT_SECONDS)
    signal.signal(signal.SIGALRM, _fail_standing)
    # Again every second: a signal that another thread gets does not wake this one.
    signal.setitimer(signal.ITIMER_REAL, STANDING_SECONDS_MAX, 1)
    try:
        yield
    finally:
        signal.setitimer(signal.ITIMER_REAL, 0)
        _is_standing.clear()
        _may_beat.set()
