"""Lists and chooses namespaces, and names the command that adds one."""
import argparse
import shlex
from typing import Any, Dict, List, Optional

from cluster.client import Misuse
from cluster.connections import Connections

LEVELS = ("eventual", "session", "bounded", "quorum", "strong", "all")


def option_of(member: str) -> str:
    return "--" + member.replace("_", "-")


def adding_command(name: str, kind: str, settings: Dict[str, Any]) -> str:
    """Returns the command that adds such a namespace."""
    return shlex.join(["quorate", "namespace", "add", name, "--kind", kind, *as_options(settings)])


def as_options(settings: Dict[str, Any]) -> List[str]:
    return [word for member, value in settings.items()
            for word in (option_of(member), format_setting(value))]


def format_setting(value: Any) -> str:
    return ("yes" if value else "no") if isinstance(value, bool) else str(value or "none")


def add_choice(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--namespace", action="append", metavar="NAME",
                        help="only this namespace; may be repeated")


def list_namespaces(connections: Connections) -> Any:
    return connections.call(lambda client: client.get("/v1/namespaces"))


def choose(all_of_them: List[Dict[str, Any]], names: Optional[List[str]], where: str) \
        -> List[Dict[str, Any]]:
    """Returns the named namespaces, or all if none is named."""
    known = {one["name"]: one for one in all_of_them}
    for name in names or []:
        if name not in known:
            raise Misuse(f"there is no namespace {name} in {where}; there are: "
                         + ", ".join(sorted(known)))
    return [one for one in all_of_them if not names or one["name"] in names]
