"""What `run --distance` measures, and the tables that it makes of the results."""
import dataclasses
import typing

from report import markdown_table

Result: typing.TypeAlias = dict[str, typing.Any]
# A row and the name of a system lead to the generator's results, one for each place.
Results: typing.TypeAlias = dict[tuple["Row", str], list[Result]]
RECORDS = 10000


@dataclasses.dataclass(frozen=True)
class Layout:
    round_trips: tuple[int, int, int]  # The milliseconds from a to b, a to c, and b to c.
    mtu: int
    turns: tuple[tuple[int, ...], ...]  # The places whose single clients are measured together.
    alone_seconds: int
    many_seconds: int
    ramp_ms: int

    def places(self) -> list[int]:
        return [place for turn in self.turns for place in turn]


# Between zones, single clients would get in each other's way on the cores and the disk, so they
# take turns. Zone c is left out there, because it is no different from b.
LAYOUTS = {"regions": Layout((30, 60, 70), 1500, ((0, 1, 2),), 2, 4, 600),
           "zones": Layout((1, 1, 1), 9000, ((0,), (1,)), 1, 2, 200)}


@dataclasses.dataclass(frozen=True)
class Row:
    name: str
    workload: str
    # "records": the first `count` of those that were filled in; "new": keys never used before;
    # "shared": `count` keys that belong to this row, the same in all places.
    keys: str
    count: int = 1000
    level: str = "strong"
    options: tuple[str, ...] = ()
    clients: int = 1  # 1 means one in each place; more are divided among the places.
    fee: str = ""  # The name of the fee account is this, after the prefix of the row.
    has_etcd: bool = True


LEVELS = {"eventual": "eventual", "session": "session", "bounded": "bounded",
          "quorum": "majority", "strong": "strong", "all": "all"}
UNIFORM = ("--uniform",)


def _rows_of_levels() -> typing.Iterator[Row]:
    for name, level in LEVELS.items():
        is_strong = level == "strong"
        yield Row(f"GET {name}", "C", "records", level=level, options=UNIFORM, has_etcd=is_strong)
        if level != "bounded":
            yield Row(f"PUT {name}", "put", "new", level=level, has_etcd=is_strong)
        if name in ("eventual", "quorum", "all"):
            yield Row(f"listing of 100, {name}", "list", "records", level=level,
                      has_etcd=name == "quorum")


def _transfer_row(name: str, clients: int = 1, fee: str = "") -> Row:
    return Row(name, "transfer", "shared", RECORDS, clients=clients, fee=fee,
               options=(*UNIFORM, "--accounts", "2"))


ROWS = [
    *_rows_of_levels(),
    _transfer_row("transfer of 2 keys"),
    Row("PUT of one key, 64 clients", "put", "shared", 1, clients=64),
    _transfer_row("transfers, 64 clients", 64),
    _transfer_row("with a fee account", 64, fee="fee"),
]


def find_limit(row: Row, layout: Layout, place: int, sync_ms: float) -> float:
    """Returns the least milliseconds in which any system could keep the promise of the level."""
    ab, ac, bc = layout.round_trips
    others = ((ab, ac), (ab, bc), (ac, bc))[place]
    distance = {"majority": min(others), "strong": min(others), "all": max(others)}
    return distance.get(row.level, 0) + (0 if row.workload in ("C", "list") else sync_ms)


def count_failed(results: list[Result]) -> int:
    """Stale reads are not counted, since no generator knows when the others' writes ended."""
    return sum(result["failed"] + result["wrong"] + result["lost"] for result in results)


def _format_ms(times: typing.Iterable[float | None]) -> str:
    return "/".join("none" if ms is None else f"{ms:.0f}" if ms >= 9.95 or ms == 0
                    else f"{ms:.1f}" for ms in times)


def _medians(results: list[Result]) -> list[float | None]:
    return [result["p50_us"] / 1000 if result["requests"] else None for result in results]


def _rate(results: list[Result]) -> float:
    return sum(result["per_second"] for result in results)


def _note_failures(text: str, results: list[Result]) -> str:
    return f"{text} ({count_failed(results):,} failed)" if count_failed(results) else text


def _latency_cell(results: list[Result]) -> str:
    return _note_failures(_format_ms(_medians(results)), results)


def _rate_cells(results: list[Result]) -> list[str]:
    if not results:
        return ["", ""]
    slowest = max(result["p99_us"] for result in results) / 1000
    return [_note_failures(f"{_rate(results):,.0f}", results), _format_ms([slowest or None])]


def make_levels_table(results: Results) -> str:
    """Returns the table from which users choose a level, or nothing if it would be empty."""
    cells = {row.name: _latency_cell(found) for (row, system), found in results.items()
             if system == "Quorate"}
    lines = [[f"`{level}`", *(cells.get(name + level, "")
                              for name in ("GET ", "PUT ", "listing of 100, "))]
             for level in LEVELS]
    lines = [line for line in lines if any(line[1:])]
    return markdown_table(["level", "read", "write", "list 100 keys"], lines, True) if lines else ""


def make_comparison(results: Results, layout: Layout, sync_ms: float) -> str:
    """Returns the tables of the rows that etcd has too."""
    alone, many = [], []
    for row in ROWS:
        ours, theirs = (results.get((row, system), []) for system in ("Quorate", "etcd"))
        if not ours or not row.has_etcd:
            continue
        if row.clients > 1:
            many.append([row.name, *_rate_cells(ours), *_rate_cells(theirs)])
            continue
        limits = [find_limit(row, layout, place, sync_ms) for place in layout.places()]
        worst = max((ms or float("inf")) / limit for ms, limit in zip(_medians(ours), limits))
        alone.append([row.name, _format_ms(limits), _latency_cell(ours), f"{worst:.2f}",
                      _latency_cell(theirs)])
    tables = ((["median ms", "limit", "Quorate", "times the limit", "etcd"], alone),
              (["per second", "Quorate", "p99 ms", "etcd", "p99 ms"], many))
    return "\n\n".join(markdown_table(head, lines, True) for head, lines in tables if lines)
