"""What `run --large` must reach."""
import dataclasses
import typing


@dataclasses.dataclass
class Goal:
    """`value(m)` with m(row, field): the median of a row. `sign`: ">=" or "<="."""
    text: str
    sign: str
    limit: float
    value: typing.Callable
    unit: str = "x"


def judge(goal, medians):
    """(value or None, whether it is reached or None)."""
    try:
        value = goal.value(medians)
    except (KeyError, ZeroDivisionError):
        return None, None
    return value, value >= goal.limit if goal.sign == ">=" else value <= goal.limit
