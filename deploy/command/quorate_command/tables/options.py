"""The options of quorate import that describe a file."""
from typing import NamedTuple, Optional, Sequence


class Side(NamedTuple):
    """The column that tells debits from credits, and its words for each, in lower case."""

    column: str
    debits: Sequence[str]
    credits: Sequence[str]


NO_SIDE = Side("", (), ())  # The user says that the amounts have their signs.


class Options(NamedTuple):
    """`Options()` stands for a command line that has none of them."""

    encoding: Optional[str] = None
    separator: Optional[str] = None
    names_line: Optional[int] = None
    columns: Sequence[str] = ()
    all_rows: bool = False
    key_columns: Sequence[str] = ()
    key_separator: str = "/"
    key_digits: Optional[int] = None
    prefix: str = ""
    numbers: Sequence[str] = ()
    decimal: Optional[str] = None
    add: Sequence[str] = ()
    account: Optional[str] = None
    skips_empty_amounts: bool = False
    subtract: Sequence[str] = ()
    side: Optional[Side] = None
    scale: Optional[int] = None
    together: Optional[str] = None
    markers: str = ""
    are_ledgers: bool = False
    journal: str = ""
    text: Optional[str] = None
    allows_unbalanced: bool = False
    has_one_currency: bool = False
    is_cassandra: bool = False
    backslashes: Optional[str] = None
    is_consul: bool = False
    are_documents: bool = False
    values_only: bool = False
