"""The nodes of this machine, and their data directories. A further node's directory is inside the
first one's, so that one disk, one mount and one volume hold them all."""
import pathlib
import re
from typing import NamedTuple

from quorate_command.cluster.machines import NODES_MAX
from quorate_command.copies.directory.files import names_in

FOLDERS = {f"n{number}" for number in range(2, NODES_MAX + 1)}
NO_DATA = {"JOINING", "JOINING.part", "IDENTITY.part", *FOLDERS}


def read_text(path: pathlib.Path) -> str:
    """Returns "" for a file that is not there."""
    try:
        return path.read_bytes().decode(errors="surrogateescape")
    except FileNotFoundError:
        return ""


def program_of(role: str) -> str:
    return role.partition("-")[0]


class OwnNode(NamedTuple):
    number: int
    role: str  # Its service, its certificate and its variables are named after this.
    data: pathlib.Path

    def identity(self, part: str) -> str:
        """Returns the id of the "cluster" or the "replica" from the data directory, or ""."""
        text = read_text(self.data / "IDENTITY") or read_text(self.data / "JOINING")
        found = re.search(rf"(?m)^{part} ([0-9a-f]{{16}})$", text)
        return found[1] if found else ""

    def has_data(self) -> bool:
        return self.data.exists() and bool(set(names_in(self.data)) - NO_DATA)


def possible_nodes(data: pathlib.Path) -> list[OwnNode]:
    return [OwnNode(1, "node", data), *(OwnNode(number, f"node-n{number}", data / f"n{number}")
                                        for number in range(2, NODES_MAX + 1))]
