"""Notices a ledger whose column of currencies shows that one key would get several of them."""
import re
from typing import Dict, List

from quorate_command.cluster.client import printable
from quorate_command.tables.amounts import CURRENCY
from quorate_command.tables.faults import Fault, quoted

KNOWN = re.compile(CURRENCY, re.I)
NAME = re.compile("currency([ _]?code)?|ccy|w[aä]e?hrung|devise|moneda|moeda|waluta", re.I)


class Currencies:
    """A column has currencies if its name says so, or if all of its cells are known ones. A
    statement may also name the currency of a purchase abroad, so one column without a mixture is
    enough."""

    def __init__(self, names: List[str]) -> None:
        self._names = names
        # For each column that may have currencies, this holds the first one of each key.
        self._first: Dict[int, Dict[str, str]] = {place: {} for place in range(len(names))}
        self._mixtures: Dict[int, str] = {}

    def add(self, key: str, texts: List[str]) -> None:
        for place in list(self._first):
            text = texts[place].upper()
            if not KNOWN.fullmatch(text) and not NAME.fullmatch(self._names[place]):
                del self._first[place]
            elif text and (first := self._first[place].setdefault(key, text)) != text:
                self._mixtures.setdefault(
                    place, f"{printable(key)} would get both {quoted(first)} and {quoted(text)}")

    def check(self) -> None:
        """Requires that all rows were added. Raises Fault."""
        if self._first and self._first.keys() <= self._mixtures.keys():
            place = min(self._first)
            raise Fault(f"by the column {printable(self._names[place])}, {self._mixtures[place]}",
                        "give each currency its own keys, by naming that column with a second "
                        "--key-column. If all amounts are in one currency, add --one-currency")
