"""The cluster file: the secrets from which each machine sets itself up.

It has neither the cluster's id nor replica ids. Otherwise reinstalled machines would be an empty
cluster with the old ids, and backups could not tell it from the one that had the data.
"""
import base64
import hashlib
import hmac
import json
import secrets
import sys
import textwrap
from typing import List, NamedTuple

from quorate_command.cluster.client import Failure, Misuse
from quorate_command.joining.certificates import Authority, make_authority

TITLE = "Quorate cluster file, format 1. Keep it secret."
# Only a file that uses one of the later members gets this, so that others work with any release.
LATER_TITLE = TITLE.replace("format 1", "format 2")
PARTITIONS_TITLE = TITLE.replace("format 1", "format 3")
BYTES_MAX = 1 << 18
ROTATION_STEPS = 3


class Keys(NamedTuple):
    links: Authority
    https: Authority
    seed: str

    @classmethod
    def make(cls) -> "Keys":
        return cls(make_authority("links"), make_authority("HTTPS"), secrets.token_hex(32))

    def token(self, identity: str) -> str:
        return hmac.new(self.seed.encode(), identity.encode(), "sha256").hexdigest()


class ClusterFile(NamedTuple):
    family: str  # Rotations keep it.
    revision: int  # Each step of a rotation raises it.
    may_found: bool
    addresses: List[str]
    names: List[str]
    session_key: str
    keys: List[Keys]  # Machines accept all of them, and use the first.
    edits: int = 0  # Each quorate edit raises it.
    backup_to: str = ""  # This is "none" once the destination has been taken out.
    remotes: str = ""  # This is rclone's configuration for the destination.
    partitions: int = 0  # The founders' map gets so many; 0 leaves that to the map's default.

    def has_destination(self) -> bool:
        return self.backup_to not in ("", "none")

    def stamp(self) -> str:
        """Certificates carry this, so that a handshake shows which file a process has loaded."""
        return f"{self.revision}-{hashlib.sha256(self.text().encode()).hexdigest()[:16]}"

    def authorities(self, purpose: str) -> str:
        return "".join(getattr(keys, purpose).certificate for keys in self.keys)

    def text(self) -> str:
        members = {name: value for name, value in self._asdict().items()
                   if value or name not in self._field_defaults}
        title = PARTITIONS_TITLE if self.partitions else \
            LATER_TITLE if members.keys() & self._field_defaults else TITLE
        body = json.dumps(members).encode()
        encoded = base64.b64encode(hashlib.sha256(body).digest() + body).decode()
        return "\n".join([title, *textwrap.wrap(encoded, 76), ""])

    def rotated(self) -> "ClusterFile":
        """Returns the next step: accept new keys, then use them, then drop the old ones. Machines
        that are one step apart always accept each other."""
        after = self._replace(revision=self.revision + 1, may_found=False)
        if self.revision % ROTATION_STEPS == 0:
            return after._replace(keys=[*self.keys, Keys.make()])
        if self.revision % ROTATION_STEPS == 1:
            return after._replace(keys=self.keys[::-1])
        return after._replace(keys=self.keys[:1], session_key=secrets.token_hex(32))

    def successor(self, addresses: List[str]) -> "ClusterFile":
        """Returns the file of a new cluster that this one's clients trust. All other keys are new,
        so neither cluster's machines can reach the other's."""
        return self._replace(family=secrets.token_hex(8), revision=0, edits=0, may_found=True,
                             addresses=addresses, session_key=secrets.token_hex(32),
                             keys=[Keys.make()._replace(https=self.keys[0].https)])

    def check_follows(self, kept: "ClusterFile") -> None:
        """Fails unless a machine that has `kept` can take this file."""
        if self.family != kept.family:
            raise Failure("this machine has joined with the file of another cluster\n"
                          "  What to do: check that this is the right machine and the right file.")
        if self.revision < kept.revision:
            raise outdated("this machine")
        if self.edits < kept.edits:
            raise Failure("this machine has a cluster file that was edited later\n  What to do: "
                          "use that one. The machine has it in joined/cluster.secret.")


def outdated(who: str) -> Failure:
    return Failure(f"this cluster file was rotated out: {who} has a newer one\n"
                   "  What to do: use the file that quorate rotate wrote last.")


def read(path: str) -> ClusterFile:
    """Reads a file, or the standard input for "-". No message quotes from it."""
    if path == "-" and sys.stdin.isatty():
        raise Misuse("name the file that quorate new made, or send it to the standard input")
    if path.startswith((TITLE, LATER_TITLE, PARTITIONS_TITLE)):
        raise Misuse("give the name of the cluster file, and not its contents")
    where = "the standard input" if path == "-" else path
    with open(0 if path == "-" else path, "rb", closefd=path != "-") as file:
        text = file.read(BYTES_MAX)
    for later in LATER_TITLE, PARTITIONS_TITLE:
        text = text.replace(later.encode(), TITLE.encode())
    _, title, encoded = text.partition(TITLE.encode())
    if not title:
        raise Failure(f"{where} is not a cluster file that this release can read\n"
                      "  What to do: give the file that quorate new made.")
    try:
        data = base64.b64decode(encoded)
    except ValueError:
        data = b""
    if hashlib.sha256(data[32:]).digest() != data[:32]:
        raise Failure(f"the cluster file in {where} is damaged or incomplete\n  What to do: copy "
                      "it again. Every machine has it in /etc/quorate/joined/cluster.secret.")
    members = json.loads(data[32:])
    members["keys"] = [Keys(Authority(*links), Authority(*https), seed)
                       for links, https, seed in members["keys"]]
    return ClusterFile(**members)
