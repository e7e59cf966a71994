"""Python loads this from PYTHONPATH. Under libfaketime, its own time.sleep() fails with EINVAL."""
import select
import time


def sleep(seconds: float) -> None:
    select.select([], [], [], seconds)


setattr(time, "sleep", sleep)
