"""Walks through JSON of any size, and parses only one value of it at a time."""
import io
import json
import re
from typing import Any, Iterator

from quorate_command.cluster.client import Failure
from quorate_command.cluster.wire import VALUE_MAX
from quorate_command.tables.encoding import decoding

BLOCK = 1 << 16
# A store's record may have this many characters, since it encodes its value.
RECORD_MAX = 4 * VALUE_MAX
TOKEN_MAX = 16  # An error this near the end of the text may be a word or an escape that goes on.
FILLED = re.compile("[^ \t\r\n\ufeff]")
DECODER = json.JSONDecoder()


class JsonStream:
    """`line` is where reading has got to, and `last_text` is the text of the last value. A mistake
    in the syntax raises Failure."""

    def __init__(self, source: io.TextIOWrapper, where: str) -> None:
        self._source, self.where = source, where
        self._text, self._at, self.line, self.last_text = "", 0, 1, ""

    def _read_more(self, most: int = RECORD_MAX) -> bool:
        """Each call doubles the text, up to just over `most` characters, so that a long value is
        not parsed again too often."""
        held = len(self._text) - self._at
        with decoding(self._source, self.where):
            more = self._source.read(max(BLOCK, min(held, most + 1 - held)))
        if more:
            self._text, self._at = self._text[self._at:] + more, 0
        return bool(more)

    def _move(self, to: int) -> None:
        self.line += self._text.count("\n", self._at, to)
        self._at = to

    def _wrong(self, cause: str) -> Failure:
        return Failure(f"{self.where}, line {self.line}: the JSON is truncated or malformed "
                       f"({cause})\n  What to do: export the data again.")

    def peek(self) -> str:
        """Returns the next character that is not blank, or "" at the end."""
        while not (found := FILLED.search(self._text, self._at)):
            self._move(len(self._text))
            if not self._read_more():
                return ""
        self._move(found.start())
        return found[0]

    def expect(self, signs: str) -> str:
        if not (sign := self.peek()) or sign not in signs:
            raise self._wrong(f"expecting {' or '.join(signs)}")
        self._at += 1
        return sign

    def _too_long(self) -> Failure:
        return Failure(f"{self.where}, line {self.line}: a record is longer than {VALUE_MAX} "
                       "bytes, the most that any namespace takes\n  What to do: shorten or divide "
                       "it. If it is a list of documents, take them out with jq -c.")

    def value(self, most: int = RECORD_MAX) -> Any:
        """Gives up on a value of more than `most` characters, which takes many times as much
        memory once it is parsed."""
        self.peek()
        while True:
            try:
                value, end = DECODER.raw_decode(self._text, self._at)
            except json.JSONDecodeError as error:
                if error.msg.startswith("Unterminated") or len(self._text) - error.pos < TOKEN_MAX:
                    if len(self._text) - self._at > most:
                        raise self._too_long() from None
                    if self._read_more(most):
                        continue
                self._move(error.pos)
                raise self._wrong(error.msg.removesuffix(" at")) from None
            except MemoryError:
                raise self._too_long() from None
            except (RecursionError, ValueError):
                raise self._wrong("a value is too deep or too long") from None
            # A number may go on in the next block.
            if end < len(self._text) or not self._read_more():
                self.last_text = self._text[self._at:end]
                self._move(end)
                return value

    def _parts(self, opening: str, closing: str) -> Iterator[None]:
        self.expect(opening)
        if self.peek() == closing:
            self.expect(closing)
            return
        yield
        while self.expect("," + closing) == ",":
            yield

    def elements(self, most: int = RECORD_MAX) -> Iterator[Any]:
        return (self.value(most) for _ in self._parts("[", "]"))

    def texts(self, most: int) -> Iterator[str]:
        """Yields the text of each value up to the end of the file. An array stands for its
        elements."""
        while self.peek():
            for _ in self._parts("[", "]") if self.peek() == "[" else [None]:
                self.value(most)
                yield self.last_text

    def names(self) -> Iterator[str]:
        """Yields the names in an object. The caller has to read each one's value."""
        for _ in self._parts("{", "}"):
            name = str(self.value())
            self.expect(":")
            yield name
