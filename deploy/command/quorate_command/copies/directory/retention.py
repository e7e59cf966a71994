"""Decides which backups of a directory may be deleted, from what they contain. Pure.

A backup may go once each of its namespaces has a stand-in: a later full copy, of the same history,
that is old enough to go back as far as asked, and that is kept at least as long. So the last copy
of a namespace always stays, however long no backup was made.
"""
from typing import Callable, Dict, List, NamedTuple, Optional, Set

CLOCK_ERROR_MAX = 60.0  # seconds


class Backup(NamedTuple):
    """Times are in seconds. Namespaces go by the names of their histories, and `full` has those
    that it can restore alone. Its job may delete it after `keep`, but this run waits for `spared`
    if that is longer."""

    name: str
    time: float
    keep: float
    namespaces: Set[str]
    full: Set[str]
    follows: Optional[str]
    spared: float = 0


def find_unneeded(backups: List[Backup], now: float, clock_error: float) -> Dict[str, Set[str]]:
    """Returns the backups that may go, each with its stand-ins. They come in the order in which to
    delete them, the newest first, so that the rest can be restored at any moment."""
    if abs(clock_error) > CLOCK_ERROR_MAX:
        return {}
    backups = sorted(backups, key=lambda one: one.time, reverse=True)
    bases, unneeded = [one for one in backups if one.full], {}
    for one in backups:
        later = [base for base in bases if one.time < base.time <= now - max(one.keep, one.spared)
                 and base.keep >= one.keep]
        stand_ins = {next((base.name for base in later if name in base.full), "")
                     for name in one.namespaces}
        if "" not in stand_ins:
            unneeded[one.name] = stand_ins
    follows = {one.name: one.follows for one in backups}
    for needed in follows.keys() - unneeded.keys():
        while (needed := follows[needed] or "") in unneeded:
            del unneeded[needed]
    return unneeded


def find_replaced(backups: List[Backup], now: float, clock_error: float,
                  is_whole: Callable[[str], bool]) -> List[str]:
    """Returns the unneeded backups whose stand-ins are whole. Each of those is checked once."""
    checked: Set[str] = set()
    while True:
        old = find_unneeded(backups, now, clock_error)
        if not (stand_ins := set().union(*old.values()) - checked):
            return list(old)
        checked |= stand_ins
        backups = [one._replace(full=set()) if one.name in stand_ins and not is_whole(one.name)
                   else one for one in backups]
