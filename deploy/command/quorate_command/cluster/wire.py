"""How the API writes documents, times, bytes and the paths of keys."""
import base64
import datetime
import json
import os
import time
import urllib.parse
from typing import Any, Callable, Dict, Optional

from quorate_command.cluster.client import Misuse, printable

dump: Callable[[Any], str] = json.JSONEncoder(ensure_ascii=False, separators=(",", ":")).encode
LEVELS = ("eventual", "session", "bounded", "quorum", "strong", "all")
VALUE_MAX = 16 << 20  # bytes
LOST = ("position-too-old", "bad-position")
NO_FEED = ("changes-off",)
Document = Dict[str, Any]


def moment(when: datetime.datetime) -> str:
    """Formats a UTC time as the API does."""
    return when.strftime("%Y-%m-%dT%H:%M:%S.") + f"{when.microsecond // 1000:03d}Z"


def format_seconds(seconds: float) -> str:
    """Like moment(), for seconds since 1970."""
    return moment(datetime.datetime.fromtimestamp(seconds, datetime.timezone.utc))


def parse_moment(text: str) -> datetime.datetime:
    return datetime.datetime.fromisoformat(text.replace("Z", "+00:00"))


def now() -> datetime.datetime:
    return datetime.datetime.fromtimestamp(time.time(), datetime.timezone.utc)


def text_or_base64(raw: bytes, text: str, base: str) -> Dict[str, str]:
    try:
        return {text: raw.decode()}
    except UnicodeDecodeError:
        return {base: base64.b64encode(raw).decode()}


def read_header(text: Optional[str]) -> Optional[str]:
    """Python takes a header for Latin-1. Listings do so only if it is not UTF-8."""
    try:
        return text and text.encode("latin-1").decode()
    except UnicodeError:
        return text


def path_of(name: str, route: str = "kv") -> str:
    """Returns the URL path for a name of the form NAMESPACE/KEY."""
    namespace, slash, key = name.partition("/")
    if not (namespace and slash and key):
        raise Misuse(f"{printable(name)} is not of the form NAMESPACE/KEY, such as default/colour")
    return f"/v1/{route}/" + "/".join(urllib.parse.quote(os.fsencode(part), safe="")
                                      for part in (namespace, key))
