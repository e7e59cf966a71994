"""Where a machine that has joined keeps its files, and how commands find its proxy there."""
import argparse
import contextlib
import json
import os
import pathlib

from quorate_command.local.folder import IN_SOURCES, PROGRAMS

ETC = pathlib.Path("/etc/quorate") if IN_SOURCES or str(PROGRAMS) == "/usr/bin" else \
    PROGRAMS.parent / "etc/quorate"
DATA = "/var/lib/quorate"
JOINED = "joined"


def programs() -> pathlib.Path:
    return pathlib.Path(os.environ.get("QUORATE_BIN") or PROGRAMS)


def volume() -> pathlib.Path:
    """Returns the directory in which quorate run keeps everything."""
    return pathlib.Path(os.environ.get("QUORATE_DATA") or DATA).absolute()


def use_own_proxy(args: argparse.Namespace) -> None:
    """Lets a command use this machine's proxy and token, if they are its user's own: the service's
    user must not set root's environment. Any option for the connection turns this off, so that the
    token is never sent elsewhere."""
    if any(getattr(args, name) or os.environ.get(f"QUORATE_{name.upper()}")
           for name in ("url", "header", "cacert", "cert")):
        return
    for folder in ETC, volume():
        with contextlib.suppress(OSError, ValueError), \
                open(folder / JOINED / "command.json") as file:
            if os.fstat(file.fileno()).st_uid == os.geteuid():
                os.environ.update(json.load(file))
                return
