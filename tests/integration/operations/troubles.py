"""What a cluster says about its own state."""
import json
import re
from typing import Any

from cluster import wait_until
from operations.command import run_unattended


def look(cluster: Any) -> Any:
    return json.loads(cluster.proxies[0].get("/v1/cluster")[2])


def await_trouble(cluster: Any, pattern: str, serves: bool = True,
                  seconds: int = 15) -> "re.Match[str]":
    """Waits until the first proxy names the trouble, and checks that the command agrees."""
    def find() -> Any:
        seen = look(cluster)
        return seen["serves"] == serves and re.search(pattern, "\n".join(seen["troubles"]))
    found = wait_until(find, seconds, f"the status says {pattern}")
    status, said = run_unattended(cluster.proxies[0], "status", timeout=None)
    assert status == 1 and re.search(pattern, said), said
    return found
