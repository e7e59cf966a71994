"""Walks through JSON of any size, and parses only one value of it at a time."""
import json
import re
from typing import IO, Any, Iterator

from cluster.client import Failure
from tables.rules import VALUE_MAX

BLOCK = 1 << 16
HELD_MAX = 4 * VALUE_MAX  # characters
FILLED = re.compile("[^ \t\r\n\ufeff]")
DECODER = json.JSONDecoder()


class JsonStream:
    """`line` is where reading has got to, and `last_text` is the text of the last value. A mistake
    in the syntax raises Failure."""

    def __init__(self, source: IO[str], where: str) -> None:
        self._source, self._where = source, where
        self._text, self._at, self.line, self.last_text = "", 0, 1, ""

    def _read_more(self) -> bool:
        """Each call doubles the text, so that a long value is not parsed again too often."""
        if more := self._source.read(max(BLOCK, len(self._text) - self._at)):
            self._text, self._at = self._text[self._at:] + more, 0
        return bool(more)

    def _move(self, to: int) -> None:
        self.line += self._text.count("\n", self._at, to)
        self._at = to

    def _wrong(self, cause: str) -> Failure:
        return Failure(f"{self._where}, line {self.line}: the JSON is truncated or malformed "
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

    def value(self) -> Any:
        self.peek()
        while True:
            try:
                value, end = DECODER.raw_decode(self._text, self._at)
            except json.JSONDecodeError as error:
                if len(self._text) - self._at < HELD_MAX and self._read_more():
                    continue
                self._move(error.pos)
                raise self._wrong(error.msg.removesuffix(" at")) from None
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

    def elements(self) -> Iterator[Any]:
        return (self.value() for _ in self._parts("[", "]"))

    def names(self) -> Iterator[str]:
        """Yields the names in an object. The caller has to read each one's value."""
        for _ in self._parts("{", "}"):
            name = str(self.value())
            self.expect(":")
            yield name
