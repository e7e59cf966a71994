"""The directory in which a mirror keeps its state.

    to-ID                  an empty file that names the cluster which holds the copy
    lock.part              an empty file, which the running mirror locks
    ledger.db              what the copy has, and what it is about to get (ledger.py)
    round-ID/              a backup of the first cluster that is not yet applied completely
    adding-NAMESPACE       an empty file, while an addition without a key may be unanswered
    fence-NAMESPACE        until when a write that was given up may take effect (fence.py)
    closing                the id under which the copy is closed (closed_copy.py)
    applied/manifest.json  for monitors: the moment before which the copy has all writes
    replaced-TIME/         a backup of what the mirror was told to replace; it is never deleted
    forced                 an empty file, once a mirror without --once has used a destructive option
    finished               once the copy has taken over: what --finish found, for each namespace

Release 0.2.0 had no ledger. It kept its last round in applied/, and the unfinished one in next/.
"""
import json
import pathlib
import secrets
import shutil
from typing import Any, Dict, Optional

from quorate_command.cluster.client import Misuse
from quorate_command.copies.backup.increments import read_tail
from quorate_command.copies.directory.archive import MANIFEST, Archive
from quorate_command.copies.directory.files import Claim, make_folder, replace_file, sync_folder
from quorate_command.copies.restore.verdict import Evidence, Finding
from quorate_command.mirror import ledger

TARGET = "to-" + 16 * "[0-9a-f]"
FORMAT = "quorate-mirror-1"  # release 0.2.0 must refuse to continue, as it would skip the ledger


def is_mirror(folder: pathlib.Path) -> bool:
    return (folder / ledger.FILE).exists() or any(folder.glob(TARGET))


def check_target(folder: pathlib.Path, cluster: str) -> None:
    for marker in folder.glob(TARGET):
        if marker.name != f"to-{cluster}":
            raise Misuse(f"the mirror in {folder} writes to the cluster {marker.name[3:]}, but "
                         f"--to names {cluster}")


def check_source(record: ledger.Ledger, first: str, second: str) -> None:
    if first == second:
        raise Misuse(f"--url and --to both name the cluster {second}")
    for state in record.states().values():
        if (last := state.pending or state.whole) and last["cluster"] != first:
            raise Misuse(f"the mirror in {record.path.parent} copies the cluster "
                         f"{last['cluster']}, but --url names {first}\n  What to do: correct "
                         "--url. If that cluster is lost, switch over with --finish.")


def describe_round(archive: Archive, entry: Dict[str, Any]) -> Dict[str, Any]:
    """Returns what the ledger keeps of one namespace of a round."""
    return {**entry, "directory": archive.folder.name, "cluster": archive.manifest["cluster"],
            "contains_writes_before": archive.manifest["contains_writes_before"]}


class MirrorFolder:
    """Holds the directory's lock for as long as the process runs."""

    def __init__(self, directory: str, may_make: bool) -> None:
        self.path = pathlib.Path(directory)
        # Other users may read what is there for monitors; all else has its own modes.
        claim = Claim(self.path, "another mirror is running in", 0o755 if may_make else 0)
        if claim.names and not is_mirror(self.path):
            claim.release()
            raise Misuse(f"{self.path} is neither empty nor the directory of a mirror")
        self.is_finished = "finished" in claim.names
        self.ledger = ledger.Ledger(self.path)
        if not self.ledger.states():
            self._take_over()

    def _take_over(self) -> None:
        """Reads the state of release 0.2.0, if there is one."""
        with self.ledger.transaction():
            for name in "applied", "next":
                manifest = self.path / name / MANIFEST
                if not manifest.exists() or FORMAT.encode() in manifest.read_bytes():
                    continue
                archive = Archive(manifest.parent)
                for entry in archive.namespaces:
                    if name == "applied":
                        self.ledger.replace_tail(entry["name"], read_tail(archive, entry))
                        self.ledger.update(entry["name"], whole=describe_round(archive, entry),
                                           checked=archive.manifest["contains_writes_before"])
                        continue
                    archive.check([entry])
                    # Nothing but this full copy may be in its namespace.
                    self.ledger.update(entry["name"], is_known="changes" not in entry)
                    self.ledger.stage(entry, describe_round(archive, entry), archive.lines(entry))

    def write_marker(self, name: str) -> None:
        if not (self.path / name).exists():
            (self.path / name).touch()
            sync_folder(self.path)

    def finish(self, evidence: Evidence) -> None:
        replace_file(self.path / "finished", json.dumps(
            {name: (finding.value, reason) for name, (finding, reason) in evidence.items()}))
        self.is_finished = True

    def read_evidence(self) -> Evidence:
        """Releases up to 0.3.0 left the file empty, even if a namespace had no whole copy."""
        saved = json.loads((self.path / "finished").read_text() or "{}")
        return {name: (Finding(found), reason) for name, (found, reason) in saved.items()} or {
            name: (Finding.RIGHT if state.whole else Finding.WRONG, "")
            for name, state in self.ledger.states().items()}

    def name_round(self) -> pathlib.Path:
        return self.path / f"round-{secrets.token_hex(8)}"

    def publish(self, moment: Optional[str]) -> None:
        """Deletes the rounds that are no longer needed. Tells monitors the moment, if there is
        one at which the copy was whole."""
        needed = {state.pending["directory"] for state in self.ledger.states().values()
                  if state.pending}
        for folder in [*self.path.glob("round-*"), *self.path.glob("next")]:
            if folder.name not in needed:
                shutil.rmtree(folder)
        if moment:
            applied = self.path / "applied"
            make_folder(applied, 0o755)
            replace_file(applied / MANIFEST, json.dumps(
                {"format": FORMAT, "contains_writes_before": moment}, indent=2) + "\n", 0o644)
            for old in applied.glob("*.gz"):
                old.unlink()
