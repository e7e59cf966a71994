"""Detects the encoding of a text file. If several could be right, the user has to name one."""
import codecs
import io
import re
from typing import IO, Dict, Iterator, List, NoReturn, Optional, Set, Tuple

from cluster.client import Failure, Misuse, printable

BLOCK = 1 << 20
# These byte order marks identify the encoding of a file that begins with one.
MARKS = ((b"\xef\xbb\xbf", "utf-8"), (b"\xff\xfe", "utf-16-le"), (b"\xfe\xff", "utf-16-be"))
# Spreadsheets use these encodings without a mark. If two give the same text, the first is offered.
USUAL = ("windows-1252", "windows-1250", "windows-1251", "windows-1253", "windows-1254",
         "macintosh", "cp850", "shift_jis", "gb18030", "big5", "euc-kr")
WORDS_MAX = 6
CELL = re.compile(rb'[^,;"\t\r\n]*[\x80-\xff][^,;"\t\r\n]*')
FOREIGN = re.compile(r"\S{0,12}[^\x00-\x7f]+\S{0,12}")
LINE_END = re.compile("\r\n|\r|\n")


class _Wrong(Exception):
    """The file is not in the expected encoding. `line` is the first line that shows it."""

    def __init__(self, line: int) -> None:
        super().__init__()
        self.line = line


def _blocks(file: IO[bytes]) -> Iterator[bytes]:
    """Yields the rest of the file in blocks, then an empty one, and restores the position."""
    start = file.tell()
    try:
        while True:
            block = file.read(BLOCK)
            yield block
            if not block:
                return
    finally:
        file.seek(start)


def _check_text(file: IO[bytes], encoding: str) -> bool:
    """Raises _Wrong unless the file is text in this encoding. Returns False for pure ASCII."""
    decoder = io.IncrementalNewlineDecoder(codecs.getincrementaldecoder(encoding)(), translate=True)
    line, is_ascii = 1, True
    for block in _blocks(file):
        try:
            text = decoder.decode(block, final=not block)
        except UnicodeDecodeError as error:
            before = error.object[:error.start].decode(encoding, "replace")
            raise _Wrong(line + len(LINE_END.findall(before))) from None
        except UnicodeError:  # for example, the encoding requires a byte order mark
            raise _Wrong(line) from None
        if "\0" in text:
            raise _Wrong(line + text.count("\n", 0, text.index("\0")))
        line += text.count("\n")
        is_ascii = is_ascii and text.isascii()
    return not is_ascii


def _foreign_cells(file: IO[bytes]) -> List[bytes]:
    """Returns a few cells with non-ASCII bytes. Each has a byte that the earlier ones lack."""
    known: Set[int] = set()
    cells: List[bytes] = []
    for block in _blocks(file):
        for match in CELL.finditer(block):
            fresh = {byte for byte in match[0] if byte >= 0x80} - known
            if fresh:
                known |= fresh
                cells.append(match[0])
            if len(cells) == WORDS_MAX:
                return cells
    return cells


def _ask_for_it(file: IO[bytes], where: str, line: int) -> NoReturn:
    cells = _foreign_cells(file)
    readings: Dict[str, str] = {}
    for encoding in USUAL:
        try:
            texts = [cell.decode(encoding) for cell in cells]
        except UnicodeDecodeError:
            continue
        words = [match[0] for match in map(FOREIGN.search, texts) if match]
        readings.setdefault(printable("  ".join(words)), encoding)
    raise Failure("\n    ".join([
        f"{where}, line {line}: the text is not UTF-8, and the file does not say what it is\n"
        "  What to do: add the option for which these words look right. If there is none, save the "
        'table again as "CSV UTF-8".',
        *(f"--encoding {encoding:13} {text}" for text, encoding in readings.items())]))


def _check_said(file: IO[bytes], where: str, said: str, marked: Optional[str]) -> None:
    """Raises an error if the encoding that the user named is unknown or contradicts the file."""
    try:
        b"a".decode(said, "replace")  # this fails for codecs that are not text encodings
        family = codecs.lookup(said).name[:5]
        is_single = len(bytes(range(256)).decode(said, "replace")) == 256
    except (LookupError, UnicodeError):
        raise Misuse(f"there is no encoding {printable(said)}; windows-1252 is one, for example") \
            from None
    if marked and family != marked[:5]:
        raise Failure(f"{where} begins with the byte order mark of "
                      f"{marked[:6].rstrip('-').upper()}, so it is not {said}\n"
                      "  What to do: leave out --encoding.")
    try:
        if is_single and not marked and _check_text(file, "utf-8"):
            raise Failure(f"{where} is UTF-8, and would be read wrongly as {said}\n"
                          "  What to do: leave out --encoding.")
    except _Wrong:
        pass  # the file is not UTF-8, which agrees with what the user said


def _guess(file: IO[bytes], where: str) -> Tuple[str, bool]:
    """Returns the likely encoding of a file without a byte order mark, and if it is certain."""
    start = file.tell()
    begin = file.read(BLOCK)
    file.seek(start)
    if b"\0" not in begin:
        return "utf-8", False
    # The file is probably UTF-16, and line breaks appear only in the right byte order.
    found = [name for name in ("utf-16-le", "utf-16-be")
             if LINE_END.search(begin.decode(name, "replace"))]
    return (found[0], True) if len(found) == 1 else ("utf-8", True)


def find_encoding(file: IO[bytes], where: str, said: Optional[str] = None) -> str:
    """Returns Python's name for the encoding of a seekable file, or raises Failure if the rest of
    the file is not valid text. `said` is the encoding that the user named."""
    start = file.tell()
    begin = file.read(3)
    file.seek(start)
    encoding = marked = next((name for mark, name in MARKS if begin.startswith(mark)), None)
    is_certain = True
    if said:
        _check_said(file, where, said, marked)
        # UTF-16 without a byte order mark is taken as little-endian, as Windows writes it.
        encoding = marked or ("utf-16-le" if codecs.lookup(said).name == "utf-16" else said)
    elif not marked:
        encoding, is_certain = _guess(file, where)
    assert encoding
    try:
        _check_text(file, encoding)
    except _Wrong as wrong:
        if not is_certain:
            _ask_for_it(file, where, wrong.line)
        raise Failure(f"{where}, line {wrong.line}: it has a byte that does not occur in text in "
                      f'{encoding}\n  What to do: save the table again as "CSV UTF-8".') from None
    return encoding
