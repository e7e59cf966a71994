"""Reads one amount as banks and spreadsheets write it, such as -1,234.50, ($12.00) or 7,50 EUR.

Digits are only moved, so nothing is rounded. Whatever has two readings is refused.
"""
import re
from typing import NamedTuple, Optional

from quorate_command.tables.currencies import CURRENCY
from quorate_command.tables.faults import Fault, quoted
from quorate_command.tables.rules import AMOUNT_MAX

# An amount is a number with such marks before and after it. Only known currencies count, because
# other letters may mean "debit" or "millions".
MARK = re.compile(f"{CURRENCY}|[-+()]|(?i:[CD]R)")
AMOUNT = re.compile(rf"((?:(?:{MARK.pattern}) *){{0,3}})([.,]?[0-9](?:[0-9.,' ]{{0,99}}[0-9])?)"
                    rf"((?: *(?:{MARK.pattern})){{0,3}})")
SIGNS = {"": 1, "+": 1, "CR": 1, "-": -1, "DR": -1, "()": -1}
# Typography has several minus signs, spaces and apostrophes, and invisible marks of direction.
PLAIN = str.maketrans("\u2010\u2011\u2012\u2013\u2014\u2212\xa0\u2009\u202f\u2019", "------   '",
                      "\u200e\u200f\u202a\u202b\u202c")
# The second form is India's, as in 12,34,567.
GROUPED = re.compile(r"[1-9][0-9]{0,2}([.,' ])[0-9]{3}(\1[0-9]{3})*|"
                     "[1-9][0-9]?(,[0-9]{2})+,[0-9]{3}")
AMBIGUOUS = re.compile("[1-9][0-9]{0,2}[.,][0-9]{3}")
NOTHING = re.compile(f"(({CURRENCY}) *)?-*( *({CURRENCY}))?")


class Amount(NamedTuple):
    """`value` is in the smallest unit. `sign` is one of SIGNS, and `currency` may be empty."""

    value: int
    sign: str
    currency: str


def is_blank(text: str) -> bool:
    """The accounting formats of spreadsheets show a dash where there is no amount."""
    return bool(NOTHING.fullmatch(text.translate(PLAIN)))


def _refuse(text: str) -> Fault:
    return Fault(f"{quoted(text)} is not an amount of up to 19 digits, with at most one sign and "
                 "one known currency", "write it like -1234 or -1234.50")


def _read_number(text: str, number: str, scale: Optional[int], decimal: Optional[str]) -> int:
    """`number` is the part of the cell's `text` that has the digits."""
    shown, point = quoted(text), decimal or "."
    if not decimal and AMBIGUOUS.fullmatch(number):
        raise Fault(f"{shown} may be a whole number or have decimals",
                    "name the file's decimal sign: add --decimal . or --decimal ,")
    whole, _, decimals = number.partition(point)
    if GROUPED.fullmatch(whole):
        whole = re.sub("[^0-9]", "", whole)
    if not (whole + decimals).isdigit():
        other = "," if point == "." else "."
        if other not in number and number.count(point) < 2:
            raise _refuse(text)
        raise Fault(f"{shown} is no number if the decimal sign is '{point}'",
                    f"add --decimal {other} if that is the decimal sign; otherwise correct it")
    if decimals and scale is None:
        raise Fault(f"{shown} is not a whole number, and only whole numbers can be added",
                    "add --scale 2 to book amounts with two decimals as cents")
    if len(decimals := decimals.rstrip("0")) > (scale or 0):
        raise Fault(f"{shown} has more decimals than --scale {scale} allows",
                    "round it, or use a larger --scale for all files of these accounts")
    return int("0" + whole + decimals.ljust(scale or 0, "0"))


def read_amount(text: str, scale: Optional[int], decimal: Optional[str]) -> Amount:
    """`scale` and `decimal` are the values of those options. Raises Fault."""
    if not (match := AMOUNT.fullmatch(text.translate(PLAIN).strip())):
        raise _refuse(text)
    before, number, after = match.groups()
    marks = MARK.findall(f"{before} {after}")
    currencies = [mark for mark in marks if mark.upper() not in {*SIGNS, "(", ")"}]
    sign = "".join(mark.upper() for mark in marks if mark not in currencies)
    if sign not in SIGNS or len(currencies) > 1 or ")" in before or "(" in after:
        raise _refuse(text)
    if (value := _read_number(text, number, scale, decimal)) > AMOUNT_MAX:
        raise Fault(f"{quoted(text)} is not a whole number of 64 bits", "correct it")
    return Amount(SIGNS[sign] * value, sign, "".join(currencies))
