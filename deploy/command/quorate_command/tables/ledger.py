"""Finds what each row of a ledger adds to its key, and notices debits that would be credited."""
import re
import shlex
from typing import Callable, Dict, List, Optional, Set

from quorate_command.cluster.client import Misuse, printable
from quorate_command.tables.amounts import CURRENCY, Amount, is_blank, read_amount
from quorate_command.tables.currencies import Currencies
from quorate_command.tables.faults import Fault, quoted
from quorate_command.tables.options import Options
from quorate_command.tables.rules import AMOUNT_MAX

# These words only raise a doubt. An option always has to say what they mean.
DEBIT = re.compile(r"(d[eé]bit[os]?|debet|debe|dr|db|dbit|soll|af|withdraw(als?|n)|outflow|"
                   r"belastung|(paid|money) out)([ _]?(amount|amt\.?))?"
                   rf"( ?\(.*\)|[ _](in )?({CURRENCY}))?", re.I)
SIDES = re.compile(r"(d[eé]bit|soll|dr|af)\W?(or )?(cr[eé]dit|haben|cr|bij)\b.*|"
                   r"(cr[eé]dit|cr)\W?(or )?(d[eé]bit|dr)\b.*|d/c|c/d|s/h|cdtdbtind", re.I)
LETTERS = ({"d"}, {"d", "c"}, {"d", "k"}, {"d", "h"}, {"s", "h"}, {"-", "+"})
DEBIT_LETTERS = {"d", "s", "-"}
CREDITS = {"c", "cr", "crdt", "credit", "crédit", "h", "haben", "bij", "+"}
OTHERWISE = "; if the signs are right as they are, add --side none"


class Ledger:
    """`names` are those of the columns, and `place_of` finds the one that an option names.
    `places` has all columns that an amount depends on."""

    def __init__(self, options: Options, names: List[str],
                 place_of: Callable[[str, str], int]) -> None:
        self._options, self._names = options, names
        self._added = [place_of("--add", name) for name in options.add]
        self._subtracted = [place_of("--subtract", name) for name in options.subtract]
        self._side = place_of("--side", options.side.column) \
            if options.side and options.side.column else None
        self.places = self._added + self._subtracted + ([] if self._side is None else [self._side])
        if len(set(self.places)) < len(self.places):
            raise Misuse("--add, --subtract and --side have to name different columns")
        self._currency = ""
        self._signs: Set[str] = set()
        self._currencies = Currencies([] if options.has_one_currency else names)
        # Unless an option tells debits from credits, these gather what suggests that it should.
        self._knows_sides = bool(options.side or options.subtract)
        self._has_negatives = False
        self._doubt: Optional[Fault] = None
        self._words: Dict[int, Set[str]] = {}  # the first few of each column
        self._credited: Dict[int, Set[str]] = {}  # the same, in rows with a positive amount

    def describe(self) -> str:
        def columns(places: List[int]) -> str:
            return f"the column{'s' * (len(places) > 1)} " + printable(
                " and ".join(self._names[place] for place in places))
        return f"numbers to add in {columns(self._added)}" + (
            f", to subtract in {columns(self._subtracted)}" if self._subtracted else "") + (
            f", their sides in {columns([self._side])}" if self._side is not None else "")

    def read(self, key: str, texts: List[str]) -> int:
        """Returns a row's amount in the smallest unit, or raises Fault."""
        values = [self._read_cell(place, texts[place])
                  for place in self._added + self._subtracted if not is_blank(texts[place])]
        if not values:
            raise Fault("the amount is empty", "fill it in, or remove the row" + (
                "; if debits have a column of their own, name it with --subtract"
                if len(self.places) == 1 else ""))
        if abs(total := sum(values)) > AMOUNT_MAX:
            raise Fault("its amounts add up to more than 64 bits can hold", "correct them")
        if total and self._side is not None:
            total *= self._read_side(texts[self._side])
        self._has_negatives |= total < 0
        if total:
            self._currencies.add(key, texts)
        if not self._knows_sides and not self._doubt:
            self._look_for_debits(texts, total)
        return total

    def _read_cell(self, place: int, text: str) -> int:
        amount = read_amount(text, self._options.scale, self._options.decimal)
        self._compare_with_earlier(text, amount)
        # The sign may repeat what the column says, or it may reverse an earlier booking.
        if self._side is not None and amount.value and amount.sign not in ("", "+"):
            raise Fault(f"{quoted(text)} has both a sign and a side", "leave out --side if all "
                        "debits have signs; write a reversal on the other side, without its sign")
        if place not in self._subtracted:
            return amount.value
        if amount.value < 0 and amount.sign != "DR" or amount.value and amount.sign == "CR":
            raise Fault(f"{quoted(text)} has a sign, and --subtract names its column",
                        "name the column with another --add if all debits have signs; write a "
                        "reversal in the other column, without its sign")
        return -abs(amount.value)

    def _compare_with_earlier(self, text: str, amount: Amount) -> None:
        self._currency = self._currency or amount.currency
        if amount.currency not in ("", self._currency):
            raise Fault(f"{quoted(text)} has another currency than the earlier amounts in "
                        f"{self._currency}", "import each currency by itself, with its own keys")
        if amount.value:
            self._signs.add(amount.sign)
        if self._signs >= {"CR", ""}:
            raise Fault("some amounts are marked CR and others have no mark, so those may be "
                        "debits", "mark each amount with CR or DR, or with its sign")

    def _read_side(self, text: str) -> int:
        side = self._options.side
        assert side
        if text.casefold() not in (*side.debits, *side.credits):
            raise Fault(f"--side does not say whether {quoted(text)} is a debit or a credit",
                        "add it there after a slash, as in --side type=D/FEE,C")
        return -1 if text.casefold() in side.debits else 1

    def _doubt_side(self, place: int, words: str) -> Fault:
        name = printable(self._names[place])
        return Fault(f"the column {name} has {words}, as if it marked debits that have no minus "
                     "sign", "give its words for debits and credits, as in --side "
                     + shlex.quote(f"{name}=D,C") + OTHERWISE)

    def _look_for_debits(self, texts: List[str], total: int) -> None:
        """A negative amount may be a reversal, so it does not vouch for the signs of other rows."""
        for place, (name, text) in enumerate(zip(self._names, texts)):
            if text and len(words := self._words.setdefault(place, set())) <= 2:
                words.add(text.casefold())
                if total > 0:
                    self._credited.setdefault(place, set()).add(text.casefold())
            if total > 0 and DEBIT.fullmatch(text):
                self._doubt = self._doubt_side(place, quoted(text))
            elif total >= 0 and DEBIT.fullmatch(name) and re.search("[1-9]", text):
                self._doubt = Fault(f"the column {printable(name)} seems to have debits that are "
                                    "not subtracted", f"name it with --subtract{OTHERWISE}")

    def check_signs(self) -> None:
        """Requires that all rows were read. Raises Fault if debits seem to lack their signs."""
        if self._doubt:
            raise self._doubt
        for place, credited in self._credited.items():
            words = self._words[place]
            if words in LETTERS and credited & DEBIT_LETTERS or not self._has_negatives and \
                    SIDES.fullmatch(self._names[place]) and not credited <= CREDITS:
                raise self._doubt_side(place, " and ".join(map(quoted, sorted(words))))

    def check_currencies(self) -> None:
        """Requires that all rows were read. Raises Fault if a key would get several."""
        self._currencies.check()
