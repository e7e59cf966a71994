"""Runs the operator's command against a proxy, each time in a process of its own."""
import subprocess
from typing import Any

from cluster import PATIENCE, Process
from preloaded import COMMAND, run_preloaded

# Nobody is there to answer a question, and errors keep their place among the other lines.
UNATTENDED: dict[str, Any] = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE,
                              "stderr": subprocess.STDOUT, "text": True}


def _line(proxy: Process, *words: Any) -> list[Any]:
    return ["--url", f"http://127.0.0.1:{proxy.http_port}", *words]


def begin_command(proxy: Process, *words: Any, **streams: Any) -> "subprocess.Popen[str]":
    return subprocess.Popen([COMMAND, *_line(proxy, *words)], **{**UNATTENDED, **streams})


def run_unattended(proxy: Process, *words: Any,
                   timeout: float | None = 60 * PATIENCE) -> tuple[int, str]:
    """Returns the exit status, and all that was said."""
    run = run_preloaded(_line(proxy, *words), timeout, stderr=subprocess.STDOUT)
    return run.returncode, run.stdout


def run_command(proxy: Process, *words: Any, status: int | None = None,
                **options: Any) -> "subprocess.CompletedProcess[str]":
    """Keeps output and errors apart, and fails if a status is given and the command has another."""
    run = run_preloaded(_line(proxy, *words), **options)
    assert status in (None, run.returncode), f"status {run.returncode}: {run.stdout}{run.stderr}"
    return run
