"""Reads a CSV table, and turns each row into a write of a JSON document.

The file's format is detected if only one reading makes sense. Otherwise the user has to name it,
because a wrong guess would write keys that nobody meant.

Titles, empty rows and empty columns are skipped. The first row is a header only if an option says
so, because any header could also be a row. A cell keeps its text, without the spaces around it; in
a column of numbers it keeps its digits, and becomes null if it is empty.
"""
import contextlib
import csv
import decimal
import re
from collections import Counter
from itertools import chain, islice, takewhile, zip_longest
from typing import IO, Callable, Dict, Iterator, List, NamedTuple, Tuple

from quorate_command.cluster.client import Failure, Misuse, printable
from quorate_command.cluster.wire import VALUE_MAX, dump
from quorate_command.tables import cassandra
from quorate_command.tables.encoding import REMEDY, decoding, open_text
from quorate_command.tables.faults import Fault, quoted
from quorate_command.tables.groups import Groups
from quorate_command.tables.keys import Keys
from quorate_command.tables.ledger import Ledger
from quorate_command.tables.lines import Item
from quorate_command.tables.options import Options
from quorate_command.tables.rules import KEY_MAX
from quorate_command.terminal.progress import warn

SEPARATORS = {",": "commas", ";": "semicolons", "\t": "tabs", "|": "vertical bars"}
SAMPLE_LINES = 1000  # the separator is detected from this many lines
SAMPLE_ROWS = 20  # the header is compared with this many rows
# Python's default limit for a cell is far below the size of the largest value.
csv.field_size_limit(VALUE_MAX)
LINE_MAX = 2 * VALUE_MAX  # characters

SEP_LINE = re.compile(r'"?sep=([^"\r\n])"?[,;\t]*[\r\n]*', re.I)
# Some programs write ="007" to keep spreadsheets from reading a number.
AS_TEXT = re.compile('="([^"]*)"')
NUMBER = re.compile(r"-?(0|[1-9][0-9]*)(\.[0-9]+)?([eE][+-]?[0-9]+)?")
DATE = re.compile(r"[0-9]{1,4}([-/.])[0-9]{1,2}\1[0-9]{1,4}")
# This matches UUIDs, digests, blobs, moments and mail addresses.
MACHINE_VALUE = re.compile(r"[0-9a-f-]{24,}|0x[0-9a-f]+|[0-9-]{10}[ T][0-9]{2}:.*|\S+@\S+\.\w+",
                           re.I)
ESCAPED_QUOTE = re.compile(r'\\"[^",;\t|\r\n]')
CODE = re.compile("[0-9@]")
OTHER_QUOTES = re.compile("'.*'|`.*`|\u201c.*\u201d|\u201e.*\u201c|\u00ab.*\u00bb")
THOUSANDS = re.compile(r"-?[1-9][0-9]{0,2}\.[0-9]{3}")
CONTROL = re.compile("[\x00-\x1f\x7f-\x9f\u2028\u2029]")
# Spreadsheets show these in place of a long number, or of a formula's result.
LOST = re.compile(r"[0-9]([.,][0-9]+)?E\+[0-9]+|#N/A|#[A-Z0-9/]+[!?]|##+")
# A whole number looks so once a spreadsheet has formatted it.
FORMATTED = re.compile(r"[0-9]+[.,]00?|[1-9][0-9]{0,2}([.,'\u2019\s][0-9]{3})+([.,]00?)?")
SUM = ("totals?|sum|summe|gesamt(summe|ergebnis)?|ergebnis|total g[eé]n[eé]ral|totale|suma|somme|"
       "totaal|итого|всего|合[计計]|総計|总计")
PART_SUM = "(grand|sub|sous)[- ]?tota(ls?|le|al)|zwischensumme|小[计計]"
TOTAL = re.compile(f"(({SUM})( (of|for) .+)?|({PART_SUM})([ :].*)?) ?:?", re.I)
# This matches the labels that reports give to a key's subtotal: "alice Total", "Total alice".
TOTAL_OF = re.compile(f"(?P<before>.+) ({SUM}|{PART_SUM}):?|({SUM}):? (?P<after>.+)", re.I)
RULE = re.compile("[-=_:+*~ \u2013\u2014\u2500]*")  # the dashes under a header, or above a sum
IF_CUT = "save the table again; if it is complete, add a line break at the end"
Row = Tuple[int, List[str]]  # the number of its first line, and its cells


class Content(NamedTuple):
    """A summary of a table. `largest` is the row with the longest document."""

    rows: int
    first: Item
    largest: Item


def clean(cell: str) -> str:
    """Returns the text that a cell shows, without the blanks around it."""
    text = cell.strip()
    if "\r" in text:
        text = text.replace("\r\n", "\n").replace("\r", "\n")
    match = AS_TEXT.fullmatch(text)
    return match[1] if match else text


def is_kept(number: str) -> bool:
    """Returns whether the number keeps all its digits when it is read as a float."""
    try:
        return decimal.Decimal(number) == decimal.Decimal(repr(float(number)))
    except decimal.InvalidOperation:  # the exponent is out of range even for Decimal
        return False


def shape(text: str) -> str:
    """Reduces a code to its pattern of letters and digits, so that a-1 and b-22 are equal."""
    return re.sub("[0-9]+", "0", re.sub(r"[^\W0-9_]+", "a", text))


def filled(cells: List[str]) -> int:
    return sum(1 for cell in cells if cell and not cell.isspace())


class Table:
    """`file` has to be seekable. Whatever is wrong raises Failure with line, cause and remedy."""

    def __init__(self, file: IO[bytes], where: str, options: Options = Options()) -> None:
        self.where, self.options = where, options
        self._start = file.tell()
        self._last_line = ""  # the line that was read last, with its line break
        self._source = open_text(file, where, options.encoding)
        self._keys = Keys(options)
        self._is_escaped_once = options.is_cassandra and \
            cassandra.is_escaped_once(self._lines(), where, options.backslashes)
        self._clean = cassandra.unescape if options.is_cassandra else clean
        self.separator = self._find_separator()
        self.names_line, self.names = (0, list(options.columns)) if options.columns else \
            self._find_names()
        self._header = f"line {self.names_line}" if self.names_line else "--columns"
        self.key_places = list(map(self._place_of, options.key_columns)) or \
            [next(place for place, name in enumerate(self.names) if name)]
        numbers = {self._place_of(name) for name in options.numbers}
        for place in numbers.intersection(self.key_places):
            raise Misuse(f"--number: the column {printable(self.names[place])} has the "
                         "keys, which are text")
        self._ledger = Ledger(options, self.names, self._place_beside_keys) if options.add else None
        self.together_place = None if options.together is None else \
            self._place_beside_keys("--together", options.together)
        self._columns: List[Tuple[int, str, Callable[[int, int, str], str]]] = [
            (place, dump(name), self._number if place in numbers else self._text)
            for place, name in enumerate(self.names)
            if name and place not in self.key_places and not self._ledger]

    def describe(self) -> str:
        return (f"{self.where}: {self._source.encoding}, cells between "
                f"{SEPARATORS.get(self.separator, repr(self.separator))}, names of columns in "
                f"{self._header}, keys in the column{'s' * (len(self.key_places) > 1)} "
                + printable(" and ".join(self.names[place] for place in self.key_places))
                + (f", {self._ledger.describe()}" if self._ledger else ""))

    def _wrong(self, line: int, cause: str, remedy: str) -> Failure:
        return Failure(f"{self.where}, line {line}: {cause}\n  What to do: {remedy}.")

    # Lines and cells

    def _lines(self) -> Iterator[str]:
        """Yields all lines from the start. This invalidates the iterator of an earlier call."""
        self._source.seek(self._start)
        with decoding(self._source, self.where):
            for number, line in enumerate(iter(lambda: self._source.readline(LINE_MAX), ""), 1):
                self._check_line(number, line)
                self._last_line = line
                # If several files were concatenated, each may begin with a byte order mark.
                yield line.removeprefix("\ufeff")

    def _check_line(self, number: int, line: str) -> None:
        if len(line) == LINE_MAX:
            raise self._wrong(number, "it is far longer than any value can be",
                              "check that the file is a table, with a line for each row")
        if "\0" in line:
            raise self._wrong(number, "it has a null byte, so it is no text in "
                              f"{self._source.encoding}", REMEDY)
        if "\\" in line and not self.options.is_cassandra and ESCAPED_QUOTE.search(line):
            warn(f"{self.where} has a backslash before a quotation mark. If that is an escape by "
                 "Cassandra's COPY TO, add --cassandra.")

    def _ends_open(self) -> bool:
        return not self._last_line.endswith(("\n", "\r"))

    def _rows(self, separator: str) -> Iterator[Row]:
        """Yields all rows, including empty ones."""
        lines = map(cassandra.escape_again, self._lines()) if self._is_escaped_once else \
            self._lines()
        first = next(lines, "")
        reader = csv.reader(chain(["\n" if SEP_LINE.fullmatch(first) else first], lines),
                            delimiter=separator, skipinitialspace=not self.options.is_cassandra,
                            escapechar="\\" if self.options.is_cassandra else None, strict=True)
        line = 1
        while True:
            try:
                cells = next(reader)
            except StopIteration:
                return
            except csv.Error as error:
                if "field limit" in str(error):
                    raise self._wrong(line, "a cell is longer than any value can be", "if it has "
                                      "an opening quotation mark, add the closing one") from None
                if "end of data" in str(error):
                    raise self._wrong(line, "a cell has an opening quotation mark but no closing "
                                      "one", "add the closing one, or remove the opening one") \
                        from None
                raise self._wrong(line, "there is more text after a cell's closing quotation "
                                  "mark", "double any quotation marks inside a cell") from None
            yield line, cells
            line = reader.line_num + 1

    def _from_header(self, separator: str) -> Iterator[Row]:
        """Yields the header and all rows after it. Rows above it with one cell are titles."""
        rows = self._rows(separator)
        for line, cells in rows:
            if line == self.options.names_line or \
                    (not self.options.names_line and filled(cells) > 1) or \
                    (self.options.columns and filled(cells)):
                yield line, cells
                yield from rows

    # Detecting the table's format

    def _find_separator(self) -> str:
        begin = next(filter(str.strip, self._lines()), "")
        if begin.lstrip().startswith("<"):
            raise Failure(f"{self.where} is a web page or XML, not a table\n  What to do: save the "
                          'table that it shows as "CSV UTF-8".')
        first = SEP_LINE.fullmatch(next(self._lines(), ""))
        if first and self.options.separator not in (None, first[1]):
            raise self._wrong(1, f"it says that the separator is {first[1]!r}",
                              "leave out --separator")
        said = first[1] if first else self.options.separator
        if said or self.options.is_cassandra:
            return said or ","
        if len(named := list(filter(self._find_named_line, SEPARATORS))) == 1:
            return named[0]
        fitting = {separator: self._fitting_lines(separator) for separator in SEPARATORS}
        if any(len(lines) > 1 for lines in fitting.values()):
            fitting = {separator: lines for separator, lines in fitting.items() if len(lines) > 1}
        # A separator loses if another one fits all of its lines and more.
        best = [separator for separator, lines in fitting.items()
                if lines and not any(lines < others for others in fitting.values())]
        if len(best) == 1:
            return best[0]
        if not best:
            raise self._no_table()
        raise Failure(f"{self.where}: the cells may be between "
                      + " or ".join(SEPARATORS[one] for one in best)
                      + "\n  What to do: choose one with --separator, for example --separator "
                      + ("tab" if best[0] == "\t" else f"'{best[0]}'") + ".")

    def _no_table(self) -> Failure:
        if not any(line.strip() for line in self._lines()):
            return Failure(f"{self.where} is empty\n  What to do: save the table again.")
        line = self.options.names_line
        return Failure(f"{self.where} has no table (nor JSON lines): "
                       + (f"line {line} does not have" if line else "no line has")
                       + " several cells, between commas, semicolons or tabs\n  What to do: if "
                       "something else is between them, name it with --separator. A table needs a "
                       "column of keys and another one.")

    def _fitting_lines(self, separator: str) -> "set[int]":
        """Returns the lines that have cells, but no more than there are columns."""
        lines, columns = set(), 0
        try:
            for line, cells in takewhile(lambda row: row[0] <= SAMPLE_LINES,
                                         self._from_header(separator)):
                columns = columns or len(cells)
                if 1 < len(cells) <= columns:
                    lines.add(line)
        except Failure:
            # Either the quotation marks belong to another separator, or this one is right and a row
            # is malformed. The row counts as fitting, so that its error is reported later.
            if lines:
                lines.add(max(lines) + 1)
        return lines

    def _find_names(self) -> Tuple[int, List[str]]:
        rows = list(islice(self._from_header(self.separator), 1 + SAMPLE_ROWS))
        if not rows or filled(rows[0][1]) < 2:
            raise self._no_table()
        line, names = rows[0][0], [clean(name) for name in rows[0][1]]
        # Banks begin a statement with the account and its balance.
        if (named := self._find_named_line(self.separator)) > line:
            raise self._wrong(line, f"it comes before the header, which is in line {named}",
                              f"add --names-line {named} to skip everything above that")
        for name, count in Counter(names).items():
            if name and count > 1:
                raise self._wrong(line, f"two columns have the name {printable(name)}",
                                  "give each a name of its own; if the table has no header, name "
                                  "the columns with --columns")
        if not self.options.names_line:
            self._doubt_names(line, names, [cells for _, cells in rows[1:]])
        return line, names

    def _named_columns(self) -> List[str]:
        options = self.options
        return [*options.key_columns, *options.numbers, *options.add,
                *filter(None, [options.together])]

    def _find_named_line(self, separator: str) -> int:
        """Returns the first line that has all columns that the options name, or 0."""
        wanted = {name.strip().casefold() for name in self._named_columns()}
        with contextlib.suppress(Failure):  # Its cause may be that the separator is wrong.
            for line, cells in islice(self._from_header(separator), SAMPLE_LINES if wanted else 0):
                if wanted <= {clean(cell).casefold() for cell in cells} and len(cells) > 1:
                    return line
        return 0

    def _doubt_names(self, line: int, names: List[str], rows: List[List[str]]) -> None:
        """Raises Failure unless an option names a column, and the header looks like neither data
        nor a title. `rows` are the next few."""
        remedy = (f"if these are the column names, use --names-line {line}; otherwise give the "
                  "number of the header line, or name the columns with --columns")
        below: List[str] = next(filter(filled, rows), [])
        for name, cell in zip_longest(names, below[:len(names)], fillvalue=""):
            if NUMBER.fullmatch(name.replace(",", ".")) or DATE.fullmatch(name) or \
                    MACHINE_VALUE.fullmatch(name) or \
                    (CODE.search(name) and shape(name) == shape(clean(cell))):
                raise self._wrong(line, f"{quoted(name)} would be the name of a column, and looks "
                                  "like a value", remedy)
            if OTHER_QUOTES.fullmatch(name):
                raise self._wrong(line, f'{printable(name)} is between other marks than "',
                                  "save the table with these, or replace them in the file")
        # One empty row suggests a title, unless every row is followed by an empty one.
        if [filled(cells) > 0 for cells in rows[:3]] == [False, True, True]:
            raise self._wrong(line, "an empty row follows, as after a title", remedy)
        if not self._named_columns():
            raise self._wrong(line, f"it begins with {quoted(next(filter(None, names)))}, and no "
                              "option says whether it is a header or a row", remedy)

    def _place_of(self, name: str) -> int:
        known = [one for one in self.names if one]
        alike = [one for one in known if one == name.strip()] or \
            [one for one in known if one.casefold() == name.strip().casefold()]
        if len(alike) != 1:
            raise Misuse(f"{self.where} has no column {printable(name)}; there are: "
                         + ", ".join(map(printable, known)))
        return self.names.index(alike[0])

    def _place_beside_keys(self, option: str, name: str) -> int:
        place = self._place_of(name)
        if place in self.key_places:
            raise Misuse(f"{option}: the column {printable(name)} has the keys; name the one that "
                         "has them with --key-column")
        return place

    # Rows

    def items(self) -> Iterator[Item]:
        """Yields the writes, in the order of the rows."""
        rows = self._from_header(self.separator)
        if self.names_line:
            next(rows)
        above = ""
        for line, cells in rows:
            if filled(cells) == 0:
                continue
            texts = list(map(self._clean, cells))
            if texts == self.names:
                continue  # reports repeat the header on each page
            self._check_row(line, texts)
            texts += [""] * (len(self.names) - len(texts))
            if not self.options.all_rows:
                self._doubt_row(line, texts, above)
            above = texts[self.key_places[0]]
            try:
                item = self._write(line, texts)
            except Fault as fault:
                raise self._wrong(line, fault.cause, fault.remedy) from None
            if self.together_place is not None:
                item.group = self._group(line, self.together_place, texts[self.together_place])
            item.line = line
            yield item

    def _group(self, line: int, place: int, name: str) -> str:
        column = f"the column {printable(self.names[place])}"
        if not name:
            raise self._wrong(line, f"there is nothing in {column}",
                              "fill in what the row belongs to, or remove it")
        self._refuse_lost(line, name, column)
        if self._ledger and TOTAL.fullmatch(name) and not self.options.all_rows:
            raise self._wrong(line, f"{printable(name)} looks like the sum of other rows",
                              "remove it, or add --all-rows if it belongs there")
        return name

    def _write(self, line: int, texts: List[str]) -> Item:
        key = self._key(line, texts)
        if self._ledger:
            item = Item(op="add", key=key, by=self._ledger.read(key, texts))
            item.size = len(key.encode()) + sum(len(texts[place]) for place in self._ledger.places)
            return item
        members = ",".join(f"{name}:{convert(line, place, texts[place])}"
                           for place, name, convert in self._columns)
        item = Item(op="put", key=key, value=f"{{{members}}}")
        item["content-type"] = "application/json"
        item.size = len(key.encode()) + len(item["value"].encode())
        return item

    def _check_row(self, line: int, texts: List[str]) -> None:
        if self.options.columns and len(texts) != len(self.names):
            raise self._wrong(line, f"it has {len(texts)} cells, and --columns names "
                              f"{len(self.names)}", "name all columns, in the order of the file")
        if self.options.columns and set(texts) == set(self.names):
            raise self._wrong(line, "it is a header, with another order than --columns",
                              f"give --names-line {line} in the place of --columns")
        if len(texts) > len(self.names):
            raise self._wrong(line, f"it has {len(texts)} cells, and there are {len(self.names)} "
                              f"columns in line {self.names_line}",
                              "put a cell that has the separator in it between quotation marks; if "
                              "the header is on another line, give its number with --names-line")
        for text, name in zip(texts, self.names):
            if text and not name:
                raise self._wrong(line, f"the column of {quoted(text)} has no name in "
                                  f"line {self.names_line}", "give it one; if the header is on "
                                  "another line, give its number with --names-line")
        if len(texts) < len(self.names) and self._ends_open():
            raise self._wrong(line, "the file ends in the middle of it, as if it were truncated",
                              IF_CUT)
        # Where there is a single column beside the key, its cell may well be empty.
        if filled(texts) == 1 and (len(self._columns) > 1 or len(texts) == 1) and \
                not self.options.all_rows:
            text = next(filter(None, texts))
            raise self._wrong(line, f"it has nothing but {quoted(text)}, like a heading "
                              "or a note", "remove it, or add --all-rows if it belongs there")

    def _doubt_row(self, line: int, texts: List[str], above: str) -> None:
        """Raises Failure for a row of sums or dashes. `above` is the previous row's key."""
        key = texts[self.key_places[0]]
        of = TOTAL_OF.fullmatch(key)
        remedy = "remove it, or add --all-rows if it belongs there"
        if TOTAL.fullmatch(key) or (of and (of["before"] or of["after"]) == above):
            raise self._wrong(line, f"{printable(key)} looks like the sum of other rows", remedy)
        if RULE.fullmatch(key) and all(map(RULE.fullmatch, texts)):
            raise self._wrong(line, "it looks like a line that is drawn between rows", remedy)

    def _key(self, line: int, texts: List[str]) -> str:
        for place in self.key_places:
            self._check_key(line, texts[place], f"the column {printable(self.names[place])}")
        parts = [texts[place] for place in self.key_places]
        key = self.options.prefix + self._keys.join(
            parts, [self.options.is_cassandra and bool(NUMBER.fullmatch(part)) for part in parts])
        if len(key.encode()) > KEY_MAX:
            raise self._wrong(line, f"the key is longer than {KEY_MAX} bytes",
                              "shorten it, or name another column with --key-column")
        return key

    def _check_key(self, line: int, text: str, column: str) -> None:
        if not text:
            raise self._wrong(line, f"there is no key in {column}",
                              "add it, remove the row, or name another column with --key-column")
        self._refuse_lost(line, text, column)
        if CONTROL.search(text):
            raise self._wrong(line, f"the key {quoted(text)} has a line break or another control "
                              "character", "take it out")

    def _refuse_lost(self, line: int, text: str, column: str) -> None:
        if LOST.fullmatch(text):
            raise self._wrong(line, f"{text} in {column} is what a spreadsheet shows in place of "
                              "the key or name",
                              "show the column in full, and save the table again")
        if self._ledger and FORMATTED.fullmatch(text) and not self.options.all_rows:
            raise self._wrong(line, f"{text} in {column} looks like a number that a spreadsheet "
                              "has formatted, and would count as a new booking or account",
                              "save the column as text, or add --all-rows if that is its name")

    @staticmethod
    def _text(_line: int, _place: int, text: str) -> str:
        return dump(text)

    def _number(self, line: int, place: int, text: str) -> str:
        """Returns the cell as a JSON number, with exactly the digits that it has in the table."""
        if not text:
            return "null"
        sign, where = self.options.decimal, f"{printable(text)} in the column {self.names[place]}"
        number = text
        if sign == ",":
            number = text.replace(".", "?").replace(",", ".")
        if not NUMBER.fullmatch(number):
            raise self._wrong(line, f"{where} is not written as a number",
                              "add --decimal , if it has a decimal comma"
                              if "," in text and sign is None else
                              "write only digits and the decimal sign, or leave out --number for "
                              "this column")
        if sign is None and THOUSANDS.fullmatch(number):
            raise self._wrong(line, f"{where} may be a whole number or have decimals",
                              "add --decimal . if these are decimals; otherwise remove the point")
        if not is_kept(number):
            raise self._wrong(line, f"{where} has more digits than most programs keep in a number",
                              "leave out --number for this column")
        return number

    def _check_ledger(self, ledger: Ledger, groups: Groups, last: int) -> None:
        """Checks what only all rows together can show. `last` is the line of the last one."""
        try:
            # Some journals write debits with a plus. Their sums show that no sign is missing.
            if not groups.are_all_balanced():
                ledger.check_signs()
            ledger.check_currencies()
            is_balanced = groups.check_balance()
        except Fault as fault:
            raise Failure(f"{self.where}: {fault.cause}\n  What to do: {fault.remedy}.") from None
        # A cell that was cut is still a valid key or amount. A sum can reveal only the latter.
        place = len(self.names) - 1
        matters = place in self.key_places or \
            not is_balanced and place in (*ledger.places, self.together_place)
        if matters and self._ends_open() and self._last_line.strip()[-1:] not in ('"', ""):
            raise self._wrong(last, "the file ends without a line break, so its last "
                              f"{printable(self.names[place])} may be truncated", IF_CUT)

    def check(self) -> Content:
        """Reads all rows, raises Failure at the first mistake, and returns a summary."""
        lines: Dict[str, int] = {}
        groups = Groups(self.options)
        first = largest = None
        rows = 0
        for item in self.items():
            key, rows = item["key"], rows + 1
            try:
                if item.group:
                    groups.add(item)
            except Fault as fault:
                raise self._wrong(item.line, fault.cause, fault.remedy) from None
            if key in lines and item["op"] == "put":
                raise self._wrong(item.line, f"the key {printable(key)} is in line {lines[key]} "
                                  "already", self._keys.advise_on_duplicate(key) or
                                  "remove one of the rows, or choose a column of unique values "
                                  "with --key-column, which can be repeated")
            lines[key] = item.line
            first = first or item
            if largest is None or item.size > largest.size:
                largest = item
        if not first or not largest:
            raise self._wrong(self.names_line or 1, "there are no rows after the header",
                              "if these are values, name the columns with --columns")
        if self._ledger:
            self._check_ledger(self._ledger, groups, item.line)
        return Content(rows, first, largest)
