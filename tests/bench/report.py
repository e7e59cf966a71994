"""What a run found, as tables: for the terminal, and the same in Markdown."""
import statistics

from systems import LAST

BEGIN, END = "<!-- results -->", "<!-- end of results -->"
GROUPS = {"ycsb": "YCSB", "pauses": "A member fails", "levels": "Levels",
          "statements": "A page of 20 entries"}
HEAD = ["", "per second", "spread", "CPU µs", "p50 ms", "p99 ms", "p99.9 ms", "bad", ""]
# These members of a measurement are the sums of its turns.
SUMS = ("requests", "us", "refused", "broken", "failed", "wrong", "stale", "lost")
PAGE_COLUMNS = HEAD.index("p99.9 ms")


def joined(turns):
    """Returns the measurement that the turns make up. Its percentiles are medians of theirs."""
    def join(name, values):
        if isinstance(values[0], bool):
            return any(values)
        if not isinstance(values[0], (int, float, dict)):
            return values[0]
        if isinstance(values[0], dict):
            return joined(values)
        if name in SUMS:
            return sum(values)
        return (statistics.median if name.endswith("_us") else statistics.mean)(values)
    return turns[0] if len(turns) == 1 else {
        name: join(name, [turn[name] for turn in turns if name in turn]) for name in turns[0]}


def spread_of(values):
    middle = statistics.median(values)
    return (max(values) - min(values)) / middle if middle else 0


class Results:
    """All measurements, in the order in which rows were first measured."""

    def __init__(self):
        self.runs, self.groups = {}, {}

    def add(self, run):
        row_id, group = run["row"], run["group"]
        self.runs.setdefault(row_id, []).append(run)
        self.groups.setdefault(group, [])
        if row_id not in self.groups[group]:
            self.groups[group].append(row_id)

    def median(self, row_id, field):
        """Raises KeyError for what was not measured."""
        return statistics.median(run[field] for run in self.runs[row_id])

    def cells(self, row_id):
        runs = self.runs[row_id]
        rates = [run["per_second"] for run in runs]
        middle = statistics.median(rates)
        marks = " ".join(filter(None, [
            "loaded" if any(run["loaded"] for run in runs) else "",
            *(self.ycsb_marks(row_id) if "writes" in runs[0] else []),
            self.share_of_postgres(row_id)]))
        return [row_id, f"{middle:,.0f}", f"{spread_of(rates):.0%}", self.cost(row_id),
                *(self.time(row_id, field) for field in ("p50_us", "p99_us", "p999_us")),
                f"{sum(bad(run) for run in runs):,}", marks]

    def share_of_postgres(self, row_id: str) -> str:
        """Compares one of Quorate's statements with PostgreSQL's cheapest, by processor time."""
        costs = {one: statistics.median(cpu_us(run) for run in self.runs[one])
                 for one in self.groups.get("statements", []) if ": statement" in one}
        theirs = [cost for one, cost in costs.items() if one.startswith("postgres")]
        if not (row_id.startswith("quorate") and costs.get(row_id) and theirs):
            return ""
        return f"{min(theirs) / costs[row_id]:.2f} of PostgreSQL"

    def ycsb_marks(self, row_id):
        runs = self.runs[row_id]
        marks = [f"{total:,} {name}" for name in ("failed", "stale", "lost")
                 if (total := sum(run[name] for run in runs))]
        if runs[0]["group"] == "pauses":
            marks.insert(0, f"writes pause for {self.median(row_id, 'pause_us') / 1000:,.0f} ms")
        elif runs[0]["group"] == "ycsb" and runs[0]["write_p99_us"]:
            marks.insert(0, f"p99 of writes {self.time(row_id, 'write_p99_us')} ms")
        return [", ".join(marks)]

    def cost(self, row_id):
        """Processor time of the system for each operation: it tells something on a busy machine
        too."""
        if not self.runs[row_id][0].get("system_cpu"):
            return "-"
        return f"{statistics.median(cpu_us(run) for run in self.runs[row_id]):.1f}"

    def time(self, row_id, field):
        if field not in self.runs[row_id][0]:
            return "-"
        return f"{self.median(row_id, field) / 1000:.2f}"

    def tables(self):
        """(title, rows) of each group."""
        for group, title in GROUPS.items():
            if group in self.groups:
                yield title, list(map(self.cells, self.groups[group]))


def cpu_us(run):
    return run["system_cpu"] * 1e6 / run["per_second"] if run["per_second"] else 0


def bad(run):
    return run["refused"] + run["broken"]


def plain_table(head, rows):
    """Aligned text: the first column to the left, numbers to the right, the last to the left."""
    widths = [max(len(str(row[i])) for row in [head, *rows]) for i in range(len(head))]
    lines = []
    for row in [head, *rows]:
        cells = [str(cell).ljust(width) if i in (0, len(head) - 1) else str(cell).rjust(width)
                 for i, (cell, width) in enumerate(zip(row, widths))]
        lines.append("  ".join(cells).rstrip())
    return "\n".join(lines)


def markdown_table(head, rows, ends_with_number=False):
    align = ["---", *["--:"] * (len(head) - 2), "--:" if ends_with_number else "---"]
    return "\n".join("| " + " | ".join(str(cell) for cell in row).rstrip() + " |"
                     for row in [head, align, *rows])


def as_text(results, description):
    return "\n\n".join([description, *(f"{title}\n{plain_table(HEAD, rows)}"
                                       for title, rows in results.tables())])


def page_table(rows):
    """The page has fewer columns than the terminal, and shows bad answers among the marks. It is
    about this release, and leaves out the last one."""
    return markdown_table([*HEAD[:PAGE_COLUMNS], ""], [
        [*cells[:PAGE_COLUMNS], marks if count == "0" else f"{count} bad {marks}".strip()]
        for *cells, count, marks in rows if not cells[0].startswith(LAST)])


def as_markdown(results, description):
    return "\n\n".join([description, *(f"### {title}\n\n{page_table(rows)}"
                                       for title, rows in results.tables())])


def publish(page, name, *parts):
    """Replaces what the page has between the markers of this name."""
    page.write_text(replace_between(page.read_text(), "\n\n".join(parts), name))


def replace_between(document, text, name="results"):
    """The document with what stands between the two markers of this name replaced."""
    begin, end = BEGIN.replace("results", name), END.replace("results", name)
    before, rest = document.split(begin)
    return f"{before}{begin}\n\n{text}\n\n{end}{rest.split(end)[1]}"
