"""Chooses a file's encoding: the one that the user names, else that of its byte order mark, else
UTF-8. It is never guessed from the text, because a wrong guess would write keys that nobody meant.
"""
import codecs
import contextlib
import io
from typing import IO, Iterator, Optional

from quorate_command.cluster.client import Failure, Misuse, printable

MARKS = {codecs.BOM_UTF8: "utf-8", codecs.BOM_UTF16_LE: "utf-16-le",
         codecs.BOM_UTF16_BE: "utf-16-be"}
REMEDY = ("name the file's encoding with --encoding, such as windows-1252 or utf-16-le, or save it "
          "again as UTF-8")


def choose_encoding(begin: bytes, where: str, said: Optional[str]) -> str:
    """`begin` has the first bytes of the file, and `said` is the value of --encoding."""
    marked = next((name for mark, name in MARKS.items() if begin.startswith(mark)), None)
    if not said:
        return marked or "utf-8"
    try:
        b"a".decode(said, "replace")  # This also fails for codecs that do not make text.
    except (LookupError, UnicodeError):
        raise Misuse(f"there is no encoding {printable(said)}; windows-1252 is one, for example") \
            from None
    if marked and not marked.startswith(codecs.lookup(said).name.removesuffix("-sig")):
        raise Failure(f"{where} begins with the byte order mark of {marked}, so it is not {said}\n"
                      "  What to do: leave out --encoding.")
    return marked or said


def _is_plainly_utf8(file: IO[bytes]) -> bool:
    """Returns whether the rest of the file is valid UTF-8, and more than ASCII."""
    blocks = iter(lambda: file.read(io.DEFAULT_BUFFER_SIZE), b"")
    try:
        return False in {text.isascii() for text in codecs.iterdecode(blocks, "utf-8")}
    except UnicodeError:
        return False


def open_text(file: IO[bytes], where: str, said: Optional[str]) -> io.TextIOWrapper:
    """`file` has to be seekable. Read the result inside `decoding`."""
    start, begin = file.tell(), file.read(3)
    encoding = choose_encoding(begin, where, said)
    file.seek(start)
    # Most other encodings decode any bytes, so they would garble the keys without an error.
    if not codecs.lookup(encoding).name.startswith("utf-") and _is_plainly_utf8(file):
        raise Failure(f"{where} is UTF-8, and would be read wrongly as {printable(encoding)}\n"
                      "  What to do: leave out --encoding. If the file really has that encoding, "
                      "also convert it to UTF-8 with iconv.")
    file.seek(start)
    return io.TextIOWrapper(file, encoding, newline="")


@contextlib.contextmanager
def decoding(source: io.TextIOWrapper, where: str) -> Iterator[None]:
    """Turns an error in decoding `source` into a Failure that shows the place."""
    try:
        yield
    except UnicodeError as error:
        near = ""
        if isinstance(error, UnicodeDecodeError):
            near = ", near " + repr(error.object[max(0, error.start - 20):error.end + 20])[1:]
        raise Failure(f"{where} is not {source.encoding}{near}\n  What to do: {REMEDY}.") from None
