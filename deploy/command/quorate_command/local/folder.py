"""The folder of a local cluster, and the programs for it. The files in the folder are all that is
known of the cluster: map.json, and NAME.conf, NAME.pid and NAME.log of each process."""
import json
import os
import pathlib
import re
import shlex
from typing import Any, Dict, List, Optional

from quorate_command.cluster.client import Failure

# This is deploy/ in the sources, and PREFIX/lib/quorate in an installation.
HOME = pathlib.Path(__file__).resolve().parents[3]
IN_SOURCES = (HOME / "build-programs").exists()
PROGRAMS = HOME.parent / "build/programs" if IN_SOURCES else HOME.parents[1] / "bin"
MAKE_CERTIFICATE = HOME / "make-certificate" if IN_SOURCES else \
    PROGRAMS / "quorate-make-certificate"
REGIONS = ("a", "b", "c")
RELAY = "relay"  # the process that connects the regions


def default_path(has_regions: bool = False) -> pathlib.Path:
    """The cluster with regions has its own folder, so that both can run at once."""
    suffix = "-regions" if has_regions else ""
    if IN_SOURCES:
        return (HOME.parent / f"build/quickstart{suffix}").resolve()
    state = os.environ.get("XDG_STATE_HOME") or os.path.expanduser("~/.local/state")
    return pathlib.Path(state, f"quorate/try{suffix}").resolve()


def quoted(word: object) -> str:
    """Quotes a word for a shell."""
    return shlex.quote(str(word))


def number_of(name: str) -> int:
    return int(name.rpartition("-")[2])


def region_of(name: str) -> str:
    return REGIONS[number_of(name) - 1]


class Folder:
    def __init__(self, command: str, wants_regions: bool = False) -> None:
        """`command` is what the user typed to call this program."""
        data, programs = os.environ.get("QUORATE_DATA"), os.environ.get("QUORATE_BIN")
        self.path = pathlib.Path(data).resolve() if data else default_path(wants_regions)
        self.has_regions = self.has(f"{RELAY}.conf") if self.has("map.json") else wants_regions
        if wants_regions and not self.has_regions:
            raise Failure(f"the cluster in {self.path} has no regions: set QUORATE_DATA to another "
                          "directory")
        self.programs = pathlib.Path(programs).resolve() if programs else PROGRAMS
        self.builds_programs = IN_SOURCES and not programs
        # The user can type this command to reach the same cluster again.
        self.command = f"{command} --regions" if self.has_regions else command
        if programs:
            self.command = f"QUORATE_BIN={quoted(self.programs)} {self.command}"
        if self.path != default_path(self.has_regions):
            self.command = f"QUORATE_DATA={quoted(self.path)} {self.command}"

    def has(self, file: str) -> bool:
        return (self.path / file).exists()

    def read(self, file: str) -> str:
        """Returns "" for a file that is not there."""
        try:
            return os.fsdecode((self.path / file).read_bytes())
        except FileNotFoundError:
            return ""

    def write(self, file: str, text: str, mode: int = 0o666) -> None:
        """Replaces a file atomically."""
        new = self.path / f"{file}.new"
        new.unlink(missing_ok=True)
        with open(os.open(new, os.O_WRONLY | os.O_CREAT, mode), "wb") as stream:
            stream.write(os.fsencode(text))
        new.replace(self.path / file)

    def remove(self, *files: str) -> None:
        for file in files:
            (self.path / file).unlink(missing_ok=True)

    def names(self, kind: str = "node|proxy") -> List[str]:
        """Returns the names of the processes, running or not: nodes first, by number."""
        found = [file.stem for file in self.path.glob("*.conf")
                 if re.fullmatch(rf"({kind})-[0-9]+", file.stem)]
        return sorted(found, key=lambda name: (name.startswith("proxy"), number_of(name)))

    def program(self, name: str) -> pathlib.Path:
        return self.programs / f"quorate-{name.partition('-')[0]}"

    def map(self) -> Dict[str, Any]:
        try:
            return json.loads(self.read("map.json"))
        except ValueError as error:
            raise Failure(f"{self.path}/map.json is missing or is not JSON: {error}") from None

    def zones(self) -> List[str]:
        """Returns the zone of each node that has one."""
        return [node["zone"] for node in self.map()["nodes"] if node.get("zone")]

    def replica_of(self, name: str) -> str:
        """Returns a node's replica id from its data directory or, if that is lost, the map."""
        found = re.findall(r"(?m)^replica (\w+)", self.read(f"{name}/IDENTITY"))
        found += [node["replica"] for node in self.map()["nodes"] if node["name"] == name]
        return found[0] if found else ""

    def port(self, name: str, setting: str) -> Optional[int]:
        found = re.search(rf"(?m)^{setting} .*port = ([0-9]+);", self.read(f"{name}.conf"))
        return int(found[1]) if found else None

    def is_guarded(self, proxy: str = "proxy-1") -> bool:
        return bool(re.search(r'(?m)^access = (?!"none"|"direct")', self.read(f"{proxy}.conf")))

    def served_port(self, name: str) -> Optional[int]:
        """Returns a node's admin port, or a proxy's port for clients."""
        if name.startswith("node"):
            return self.port(name, "admin")
        return self.port(name, "tls" if self.is_guarded(name) else "listen")

    def url(self, name: str) -> str:
        return f"http{'s' if self.is_guarded() else ''}://127.0.0.1:{self.served_port(name)}"

    def curl(self, identity: str) -> str:
        """Returns the start of a curl command that authenticates as "app" or "admin"."""
        if not self.is_guarded():
            return "curl"
        return (f"curl --cacert {quoted(self.path / 'certificates/authority.pem')} "
                f"-H {quoted(f'@{self.path}/{identity}.header')}")
