"""Where linters keep what spares them work in the next run, for all checkouts of a user."""
import os
import pathlib


def cache_folder(name: str) -> pathlib.Path:
    """It may not exist yet."""
    above = os.environ.get("XDG_CACHE_HOME") or os.path.expanduser("~/.cache")
    return pathlib.Path(above, "quorate", name)
