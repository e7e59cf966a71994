"""The files of a machine that joins. Each is replaced by a rename, and only if it differs."""
import dataclasses
import json
import os
import pathlib
import secrets
import subprocess
from typing import Dict, List, Mapping, Optional

from quorate_command.cluster.client import Failure
from quorate_command.copies.directory.files import (is_claimed, lock_folder, make_folder,
                                                    replace_file)
from quorate_command.joining import certificates, cluster_file, own_settings, peers
from quorate_command.joining.cluster_file import ClusterFile
from quorate_command.joining.own_nodes import OwnNode, possible_nodes, program_of, read_text
from quorate_command.joining.places import DATA, ETC, JOINED
from quorate_command.local.folder import HOME, IN_SOURCES, PROGRAMS
from quorate_command.local.processes import wait_until

LOCK_SECONDS = 20  # A renewal ends sooner.
REMAKE_IDENTITY = HOME / "remake-identity" if IN_SOURCES else PROGRAMS / "quorate-remake-identity"
NO_ACCESS_FILE = ("", "local", "direct", "none")  # These values of access name no file.
LOOPBACK = {"0.0.0.0": "127.0.0.1", "::": "::1"}


@dataclasses.dataclass
class Notes:
    """What a machine remembers, so that a later run needs no options."""

    name: str = ""
    address: str = ""
    zone: str = ""
    proxy_only: bool = False
    nodes: int = 1
    asked_nodes: int = 0  # This came from --nodes.
    via: str = ""
    trusted: str = ""  # These are further authorities for HTTPS.
    replace: str = ""
    replaced_host: str = ""
    is_adopted: bool = False
    may_found: bool = False  # It began to wait while the file was new, or with --found.
    declines_copies: bool = False  # The cluster has yet to be told of --keep-copies.
    brings_copies: bool = False  # It is the third machine, and the cluster has yet to grow.
    # These two list replica ids, with spaces between them.
    newcomer: str = ""  # They were the last to get empty stores here.
    member: str = ""  # They have been in the map, so they are never added again.
    mount: str = ""  # The node's data was last seen below this mount point.
    started: str = ""  # This is a digest of the settings that the programs run with.
    proxy_name: str = ""  # The proxy was started with this name from the map.
    loaded: str = ""  # This is a digest of the certificates and the access file that they have.
    # These are the hashes of tokens that a rotation has dropped, until they are revoked.
    retired: List[str] = dataclasses.field(default_factory=list)


def new_id() -> str:
    return f"{secrets.randbelow(2 ** 64 - 1) + 1:016x}"


def variable_of(role: str, setting: str) -> str:
    return f"QUORATE_{program_of(role)}_{setting}".upper().replace(".", "_")


class Machine:
    def __init__(self, home: pathlib.Path, user: int, environment: Mapping[str, str]) -> None:
        """The programs run as `user`, with `environment` on top of their settings files."""
        self.folder, self.map_path = home / JOINED, home / "map.json"
        self._user, self._environment = user, environment
        self.data = pathlib.Path(self.setting("node", "data") or DATA)
        self.possible_nodes = possible_nodes(self.data)
        access = self.setting("proxy", "access")
        self.access_path = pathlib.Path(
            home / "access.conf" if access in NO_ACCESS_FILE else access)
        self.notes = Notes()
        self.has_changed = False
        self.why_fewer_nodes = ""

    def setting(self, role: str, name: str) -> str:
        """Returns what the operator has set, or ""."""
        in_file = own_settings.parse(read_text(ETC / f"{program_of(role)}.conf")).get(name, "")
        return self._environment.get(variable_of(role, name)) or in_file

    def nodes(self) -> list[OwnNode]:
        return [] if self.notes.proxy_only else self.possible_nodes[:self.notes.nodes]

    def roles(self) -> List[str]:
        return [*(node.role for node in self.nodes()), "proxy"]

    def load(self) -> Optional[ClusterFile]:
        """Reads the notes, and returns the cluster file that the machine has, if any."""
        path = self.folder / "cluster.secret"
        noted = self._read_json(self.folder / "notes.json")
        self.notes = Notes(**{name: noted[name] for name in vars(self.notes) if name in noted})
        return cluster_file.read(str(path)) if path.exists() else None

    def map(self) -> peers.Map:
        return self._read_json(self.map_path)

    @staticmethod
    def _read_json(path: pathlib.Path) -> peers.Map:
        try:
            return json.loads(read_text(path) or "{}")
        except ValueError as error:
            raise Failure(f"{path} is damaged: {error}\n  What to do: correct it.") from None

    def identity(self, part: str) -> str:
        """Returns the id of the "cluster" or the "replica" that the first node has, or ""."""
        return self.possible_nodes[0].identity(part)

    def replicas(self) -> list[str]:
        return [node.identity("replica") for node in self.nodes()]

    def has_data(self) -> bool:
        return any(node.has_data() for node in self.possible_nodes)

    def cluster_id(self) -> str:
        ids = (node.identity("cluster") for node in self.possible_nodes)
        return next(filter(None, ids), "") or self.map().get("cluster", "")

    def ports(self, cluster: peers.Map) -> list[int]:
        """Returns the port of each node. Further nodes count on from the first one's."""
        listed = {node["replica"]: node["port"] for node in cluster.get("nodes", [])}
        first = int(self.setting("node", "listen.port") or 0) or \
            listed.get(self.identity("replica"), peers.NODE_PORT)
        return [listed.get(replica, first + at) if at else first
                for at, replica in enumerate(self.replicas())]

    def hosts_to_ask(self, file: ClusterFile) -> List[str]:
        return [*filter(None, [self.notes.via]), *file.addresses,
                *(node["host"] for node in self.map().get("nodes", []))]

    def url(self, is_plain: bool = False) -> str:
        """Returns the URL of this machine's proxy. It is plain if the operator has set up HTTPS,
        because nothing says which names and which authority that certificate has."""
        if is_plain or self.setting("proxy", "tls.certificate"):
            host = self.setting("proxy", "listen.host") or "127.0.0.1"
            return peers.url_of(LOOPBACK.get(host, host),
                                self.setting("proxy", "listen.port") or 7000, "http")
        host = self._https_host()
        return peers.url_of(LOOPBACK.get(host, host),
                            self.setting("proxy", "tls.port") or peers.HTTPS_PORT)

    def _https_host(self) -> str:
        return self.setting("proxy", "tls.host") or peers.any_address(self.notes.address)

    def lock(self) -> int:
        """Returns a descriptor that keeps other runs away until it is closed."""
        make_folder(self.folder)
        self.folder.chmod(0o755)
        wait_until(lambda: not is_claimed(self.folder), LOCK_SECONDS)
        lock = lock_folder(self.folder)
        if lock is None:
            raise Failure("another quorate join, run or renew is at work on this machine\n"
                          "  What to do: stop it, or wait until it has ended.")
        return lock

    def _write(self, path: pathlib.Path, text: str, mode: int = 0o600,
               owner: Optional[int] = None) -> None:
        if read_text(path) != text:
            replace_file(path, text, mode, owner)
            self.has_changed = True

    def _find_mount(self) -> pathlib.Path:
        data = self.data.resolve()
        return next(filter(os.path.ismount, [data, *data.parents]))

    def lacks_disk(self) -> bool:
        """Returns whether the data is gone, and nothing is mounted where it was last seen."""
        noted = pathlib.Path(self.notes.mount)
        return not self.has_data() and self.data.resolve().is_relative_to(noted) and \
            self._find_mount() in noted.parents

    def save_notes(self) -> None:
        if self.has_data():
            self.notes.mount = str(self._find_mount())
        self._write(self.folder / "notes.json", json.dumps(vars(self.notes), indent=1))

    def save_map(self, cluster: peers.Map) -> None:
        if cluster["epoch"] > self.map().get("epoch", 0):
            replace_file(self.map_path, json.dumps(cluster) + "\n", 0o644)

    def accept(self, file: ClusterFile) -> None:
        """Keeps the file. The replica id is kept with the data, so a new disk gets a new one."""
        path = self.folder / "cluster.secret"
        if path.exists() and self.cluster_id():
            self.notes.retired += [
                own_settings.hash_of(keys, name) for keys in cluster_file.read(str(path)).keys
                if keys not in file.keys for name in own_settings.RIGHTS]
        self.save_notes()
        self._write(path, file.text())
        for node in self.nodes():
            if not node.identity("replica"):
                make_folder(node.data)
                os.chown(node.data, self._user, -1, follow_symlinks=node.number == 1)
                self._write(node.data / "JOINING", f"replica {new_id()}\n")

    def write_identity(self, cluster: peers.Map) -> None:
        if empty := [node for node in self.nodes() if not node.identity("cluster")]:
            self.notes.newcomer = " ".join(
                node.identity("replica") for node in self.possible_nodes
                if node in empty or node.identity("replica") in self.notes.newcomer.split())
            self.save_notes()
        for node in empty:
            self._write(node.data / "IDENTITY", subprocess.check_output(
                [str(REMAKE_IDENTITY), cluster["cluster"], node.identity("replica")], text=True),
                owner=self._user)
        for node in self.possible_nodes:
            (node.data / "JOINING").unlink(missing_ok=True)

    def write_credentials(self, file: ClusterFile) -> None:
        """Writes all that SIGHUP reloads. A stamp promises that the file's authorities are
        trusted, so those come first."""
        for purpose in "links", "https":
            self._write(self.folder / f"{purpose}-authority.pem", file.authorities(purpose), 0o644)
        own = [self.notes.address, "localhost", *LOOPBACK.values()]
        further = [replica + peers.FURTHER for replica in self.replicas()[1:] if replica]
        for node in self.nodes():
            if replica := node.identity("replica"):
                self._write_certificate(file, node.role, "links",
                                        [replica, *own, *further * (node.number == 1)])
        for name in "proxy", "metrics":
            self._write_certificate(file, name, "links", [name])
        host = self._https_host()
        self._write_certificate(file, "https", "https",
                                [*own, LOOPBACK.get(host, host), self.notes.name, *file.names])
        self._write(self.access_path,
                    own_settings.with_identities(read_text(self.access_path), file),
                    owner=self._user)
        for name, owner in ("machine", None), ("backup", self._user):
            self._write(self.folder / f"{name}.header",
                        f"Authorization: Bearer {file.keys[0].token(name)}\n", owner=owner)

    def _write_certificate(self, file: ClusterFile, name: str, purpose: str,
                           names: List[str]) -> None:
        path, names = self.folder / f"{name}.pem", list(dict.fromkeys(names))
        subject = f"/CN={self.notes.name}/OU={file.stamp()}" + \
            (f"/L={self.notes.zone}" if self.notes.zone else "")
        heading = f"# {subject} for {' '.join(names)}\n"
        if not read_text(path).startswith(heading) or \
                not certificates.lasts(path, self.folder / f"{purpose}-authority.pem"):
            signed = certificates.issue(getattr(file.keys[0], purpose), subject, names)
            self._write(path, heading + signed, owner=self._user)

    def credentials(self) -> str:
        return "".join(map(read_text, [self.access_path, *sorted(self.folder.glob("*.pem"))]))

    def _settings_of_shared_machine(self, node: OwnNode, port: int) -> Dict[str, object]:
        """All nodes read the same file, so these override whatever would make them collide."""
        settings: Dict[str, object] = {"shared_by": self.notes.nodes}
        if node.number > 1:
            settings.update({"data": node.data, "listen.port": port})
            if admin_port := int(self.setting("node", "admin.port") or 0):
                settings["admin.port"] = admin_port + node.number - 1
        return settings

    def _settings_of(self, role: str, file: ClusterFile, cluster: peers.Map) -> Dict[str, object]:
        own, host = self.folder / f"{role}.pem", peers.listening_address(self.notes.address)
        fixed: Dict[str, object] = {
            "map": self.map_path, "cluster.tls": "only", "cluster.certificate": own,
            "cluster.key": own, "cluster.authority": self.folder / "links-authority.pem"}
        if node := next((node for node in self.nodes() if node.role == role), None):
            port = self.ports(cluster)[node.number - 1]
            defaults = {"listen.host": host, "listen.port": port}
            if self.notes.nodes > 1:
                fixed.update(self._settings_of_shared_machine(node, port))
        else:
            fixed["access"] = self.access_path
            if self.setting(role, "session_key") != file.session_key:
                fixed["session_key"] = file.session_key
            name = next((proxy["name"] for proxy in cluster.get("proxies", [])
                         if proxy["host"] == self.notes.address), "")
            defaults = {"zone": self.notes.zone, "name": name, "peers.host": host}
            if not self.setting(role, "tls.certificate"):
                https = self.folder / "https.pem"
                fixed.update({"tls.host": self._https_host(), "tls.certificate": https,
                              "tls.key": https})
        return {**fixed, **{name: value for name, value in defaults.items()
                            if value and not self.setting(role, name)}}

    def write_settings(self, file: ClusterFile, cluster: peers.Map) -> Dict[str, Dict[str, str]]:
        """Returns the environment variables of each program. The operator's files stay as they
        are, because variables override them."""
        variables = {role: {variable_of(role, name): str(value)
                            for name, value in self._settings_of(role, file, cluster).items()}
                     for role in self.roles()}
        # An adopted machine's backups go on as they were set up.
        backup = {} if self.notes.is_adopted else {"backup": self.connection("backup")}
        for service, values in {**variables, **backup}.items():
            self._write(self.folder / f"{service}.env",
                        "".join(f'{name}="{value}"\n' for name, value in values.items()))
        self._write(self.folder / "command.json", json.dumps(self.connection("machine")))
        self.save_map(cluster)  # This comes last, because it lets the services start at boot.
        return variables

    def connection(self, identity: str) -> Dict[str, str]:
        return {"QUORATE_URL": self.url(), "QUORATE_HEADER": f"@{self.folder}/{identity}.header",
                "QUORATE_CACERT": f"{self.folder}/https-authority.pem"}
