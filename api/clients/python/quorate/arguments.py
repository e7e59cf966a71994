"""Checks the arguments of calls, and gives them the form that requests need."""
from __future__ import annotations

import datetime
import json
import math
import numbers
import re
import urllib.parse
import uuid
from typing import Any, Callable, Dict, Iterable, List, Mapping, Optional, Tuple, Union

from .limits import (DURATIONS, ELEMENT_BYTES, Key, LEFT_OUT, LEVELS, PAGE, PARAMETERS, UNITS, _Ask,
                     _T)

UNRESERVED = re.compile("[A-Za-z0-9_.~-]*")  # a URL can have such a text as it is
PLAIN_NAME = re.compile("[A-Za-z0-9_-]+")  # such a namespace needs no other check
JSON = json.JSONEncoder(allow_nan=False, ensure_ascii=False)
OWN_HEADERS = ("host|connection|content-.*|.*-encoding|if-.*|consistency|idempotency-key|prefer|"
               "request-id|session-token")


def _shown(value: object) -> str:
    text = repr(value)
    return text if len(text) <= 60 else text[:60] + "..."


def _matching(name: str, value: object, pattern: str, expected: str) -> str:
    if isinstance(value, str) and re.fullmatch(pattern, value):
        return value
    kind = ValueError if isinstance(value, str) else TypeError
    raise kind(f"{name} is {_shown(value)}, it should be {expected}")


def _url(url: object) -> urllib.parse.SplitResult:
    if isinstance(url, str) and "@" in url:
        raise ValueError("the URL of a proxy has a user or a password: give token= instead")
    parts = urllib.parse.urlsplit(_matching(
        "the URL of a proxy", url.strip() if isinstance(url, str) else url,
        r'(?i)https?://[^\s/?#]+(/[!"$->@-~]*)?', "like http://127.0.0.1:8080"))
    if not parts.hostname or parts.port == 0 or not parts.netloc.encode("idna"):
        raise ValueError(f"the URL of a proxy is {url!r}, it should be like http://127.0.0.1:8080")
    return parts


def _urls(name: str, urls: Union[str, Iterable[str]]) -> List[urllib.parse.SplitResult]:
    """A text may list several, as QUORATE_URL does. Other commas belong to a path."""
    is_text = isinstance(urls, str)
    return list(map(_url, re.split(r"(?i),(?=\s*https?://)", str(urls)) if is_text else
                    _several(name, urls)))


def _further_headers(function: Optional[Callable[[], Mapping[str, str]]]) -> Dict[str, str]:
    """Errors do not show a header's value, which may be a secret."""
    headers = dict(function()) if function else {}
    for name, value in headers.items():
        _matching("the name of a header", name, f"(?i)(?!({OWN_HEADERS})$)[a-z0-9_-]+",
                  "one that the client does not set itself")
        if not isinstance(value, str) or not re.fullmatch("[ -~]*", value):
            raise ValueError(f"the header {name} should be one line of ASCII")
    return headers


def _authorization(token: object) -> Dict[str, str]:
    """Returns the header for a token, which errors never show. It is stripped, because a token from
    a file ends with a line break."""
    if token is None or token == "":
        return {}
    if not isinstance(token, str) or not re.fullmatch(r"[\w.~+/=-]+", token.strip(), re.ASCII):
        raise ValueError("the token should be a text of letters, digits and -._~+/=")
    return {"Authorization": f"Bearer {token.strip()}"}


def _is_number(value: object) -> bool:
    return isinstance(value, numbers.Real) and not isinstance(value, bool)


def _seconds(duration: Any) -> Any:
    return duration.total_seconds() if isinstance(duration, datetime.timedelta) else duration


def _receiver(on_receipt: Any) -> Any:
    if on_receipt is not None and not callable(on_receipt):
        raise TypeError(f"on_receipt is {_shown(on_receipt)}, it should be a function")
    return on_receipt


def _timeout(duration: Any) -> float:
    seconds = _seconds(duration)
    if _is_number(seconds) and seconds > 0:
        return float(min(seconds, 1e300))
    kind = ValueError if _is_number(seconds) else TypeError
    raise kind(f"timeout is {_shown(seconds)}, it should be a number of seconds above 0")


def _is_given(name: str, guard: object) -> bool:
    """A guard that is None is most likely a mistake, and dropping it could pay twice or delete."""
    if guard is None:
        instead = {"min": ", or be -math.inf", "max": ", or be math.inf"}.get(name, "")
        raise TypeError(f"{name} is None. If you mean to do without it, it should be left "
                        f"out{instead}")
    return guard is not LEFT_OUT


def _flag(name: str, value: object) -> Optional[bool]:
    if value is not None and value not in (False, True):
        raise TypeError(f"{name} is {_shown(value)}, it should be True or False")
    return None if value is None else bool(value)


def _amount(name: str, value: Any) -> int:
    is_whole = isinstance(value, numbers.Integral) and not isinstance(value, bool)
    if not is_whole:
        _matching(name, value, "-?[0-9]{1,19}", "a whole number")
    if not -2 ** 63 <= int(value) < 2 ** 63:
        raise ValueError(f"{name} does not fit into the 64 bits of a counter")
    return int(value)


def _limit(limit: object) -> Optional[int]:
    if limit is not None and _amount("limit", limit) < 1:
        raise ValueError(f"limit is {limit}, it should be at least 1, or None for all")
    return None if limit is None else _amount("limit", limit)


def _addition(by: int, least: float, most: float) -> Dict[str, int]:
    bounds = {name: bound for name, bound, endless in (("min", least, -math.inf),
                                                       ("max", most, math.inf))
              if _is_given(name, bound) and bound != endless}
    return {name: _amount(name, amount) for name, amount in [("by", by), *bounds.items()]}


def _paging(after: Optional[Key], before: Optional[Key], limit: Optional[int],
            order: Optional[str]) -> Dict[str, Key]:
    if order not in (None, "key", "key-desc"):
        raise ValueError(f'order is {order!r}, it should be "key" or "key-desc"')
    if after is None and before is None and limit is None and order is None:
        return {}
    query: Dict[str, Key] = {"order": order or "key",
                             "limit": str(min(_limit(limit) or PAGE, PAGE))}
    for name, bound in ("after", after), ("before", before):
        if bound is not None and (key := _bytes(name, bound)):
            query[name] = key
    return query


def _duration(name: str, text: str) -> str:
    """Converts a duration such as "30s" to milliseconds, and checks its range."""
    match = re.fullmatch("([0-9]{1,18})(ms|s|m|h|d)" + ("" if name == "ttl" else "?"), text)
    milliseconds = int(match[1]) * UNITS[match[2] or "ms"] if match else 0
    if not 0 < milliseconds <= DURATIONS[name]:
        raise ValueError(f"{name} is {_shown(text)}, it should be like 500ms or 30s, from 1ms to "
                         f"{DURATIONS[name]}ms")
    return str(milliseconds)


def _ttl(ttl: Any) -> Dict[str, str]:
    if ttl is None:
        return {}
    if isinstance(ttl := _seconds(ttl), str):
        return {"ttl": ttl if ttl == "none" else _duration("ttl", ttl) + "ms"}
    if _is_number(ttl) and 0 < 1000 * ttl <= DURATIONS["ttl"]:
        return {"ttl": f"{_milliseconds(ttl)}ms"}
    kind = ValueError if _is_number(ttl) else TypeError
    raise kind(f"ttl is {_shown(ttl)}, it should be a number of seconds above 0 and up to ten "
               'years, or "none" for a value that stays')


def _ask(level: Optional[str]) -> _Ask:
    """Parses a level with its parameters. The proxy checks whether it suits the request."""
    if level is None:
        return {}
    if level in LEVELS:
        return {"level": LEVELS[LEVELS.index(level)]}  # an enum would be formatted by its name
    parts = [part.strip() for part in _matching("level", level, "(?s).*", "a text").split(";")]
    ask = {"level": parts.pop(0)} if parts[0] in LEVELS else {}
    for part in parts:
        name, _, value = part.partition("=")
        if name in ask or name not in PARAMETERS or not re.fullmatch(name + PARAMETERS[name], part):
            raise ValueError(
                f"level is {_shown(level)}, and {_shown(part)} makes no sense there. The levels "
                f"are {', '.join(LEVELS)}. Each of {', '.join(PARAMETERS)} may follow once, as in "
                "'strong;else=eventual;within=50ms' or 'w=2;dw=1'")
        ask[name] = _duration(name, value) if name in DURATIONS else value.lstrip("?") or "1"
    if ask.get("sloppy") == "0":
        del ask["sloppy"]
    return ask


def _idempotency_key(key: object) -> str:
    is_id = isinstance(key, (int, uuid.UUID)) and not isinstance(key, bool)
    return _matching("idempotency_key", str(key) if is_id else key, "[ -~]{1,255}",
                     "1 to 255 characters of ASCII")


def _entry_id(name: str, value: object) -> str:
    return _matching(name, value, "([0-9a-f]{32}){1,2}", "the id of an entry")


def _snapshot_id(value: object) -> str:
    return _matching("the snapshot", value, "[0-9a-f]{32}", "an id from take_snapshot()")


def _entry_ids(**given: Optional[str]) -> Dict[str, str]:
    return {name: _entry_id(name, value) for name, value in given.items() if value is not None}


def _page_of_entries(limit: Optional[int], before: Optional[str], after: Optional[str]) \
        -> Dict[str, str]:
    return {"limit": str(min(_limit(limit) or PAGE, PAGE)), "values": "bytes",
            **_entry_ids(before=before, after=after)}


def _element(element: object) -> str:
    text = _matching("an element", element, "(?s).+", "a text that is not empty")
    if len(text.encode()) > ELEMENT_BYTES:
        raise ValueError(f"the element {_shown(text)} has more than {ELEMENT_BYTES} bytes")
    return text


def _several(name: str, values: Iterable[_T]) -> Iterable[_T]:
    """Refuses a text or a dict in place of a list: it would yield its characters or keys."""
    if isinstance(values, (str, bytes, Mapping)) or not isinstance(values, Iterable):
        raise TypeError(f"{name} is {_shown(values)}, it should be a list")
    return values


def _names(name: str, values: Iterable[str]) -> List[str]:
    return [one if one and isinstance(one, str) else
            _matching("a name", one, "(?s).+", "a text that is not empty")
            for one in _several(name, values)]


def _bytes(name: str, value: Any, errors: str = "surrogateescape") -> bytes:
    if isinstance(value, str):
        return value.encode("utf-8", errors)
    try:
        # bytes(3) would give three zero bytes instead of an error.
        return memoryview(value).tobytes()
    except TypeError:
        raise TypeError(f"{name} is of type {type(value).__name__}, it should be text or "
                        "bytes") from None


def _quoted(key: Key) -> str:
    if type(key) is str and UNRESERVED.fullmatch(key):
        return key
    return urllib.parse.quote_from_bytes(_bytes("the key", key), safe="")


def join_key(*parts: Union[str, int]) -> str:
    """Joins the parts of a key by slashes. A slash within a part becomes %2F, and % becomes %25, so
    no name reaches into the keys of another."""
    if not parts:
        raise ValueError("a key should have at least one part")
    texts = (_matching("a part of the key", str(one) if type(one) is int else one, "(?s).+",
                       "a whole number, or a text that is not empty") for one in parts)
    return "/".join(text.replace("%", "%25").replace("/", "%2F") for text in texts)


def _path(kind: str, namespace: str) -> str:
    if type(namespace) is not str or not PLAIN_NAME.fullmatch(namespace):
        namespace = _quoted(_matching("the namespace", namespace, r"(?!\.\.?$).+",
                                      "the name of one"))
    return f"/v1/{kind}/{namespace}"


def _content(value: object, content_type: Optional[str]) -> Tuple[bytes, Dict[str, str]]:
    """Returns the body and the headers for a value."""
    if content_type is None:
        content_type = "text/plain; charset=utf-8" if isinstance(value, str) else ""
    else:
        _matching("content_type", content_type, "[\t -~\x80-\xff]{0,255}",
                  "like 'application/json'")
    return (_bytes("the value", value, "strict"),
            {"Content-Type": content_type} if content_type else {})


def _patch(document: object) -> bytes:
    if document is None:
        raise TypeError("the patch is None, which would replace the whole value by null")
    return _json(document)


def _condition(if_match: str, only_new: object) -> Dict[str, str]:
    is_new = only_new is not False and _is_given("only_new", only_new) and \
        _flag("only_new", only_new)
    headers = {"If-None-Match": "*"} if is_new else {}
    if not _is_given("if_match", if_match):
        return headers
    if headers:
        raise ValueError("if_match needs a value, and only_new that there is none: give only one")
    return {"If-Match": _matching("if_match", if_match, r' *(\*|(W/)?"[ -~]+") *',
                                  "an ETag with its quotes, or left out for no condition")}


def _json(document: object) -> bytes:
    """Escapes only lone surrogates, because escapes would triple the size of most scripts."""
    return JSON.encode(document).encode(errors="backslashreplace")


def _milliseconds(seconds: float) -> int:
    return max(int(1000 * seconds), 1)
