"""Runs rclone. Credentials reach it only through its configuration, and never as arguments."""
import argparse
import contextlib
import json
import os
import pathlib
import re
import subprocess
from typing import Dict, Iterable, List

from cluster.client import Failure, printable
from joining.places import ETC, JOINED, volume
from terminal.progress import warn

CONFIG = "rclone.conf"
REMOTE = re.compile(r"(\w[\w.+@ -]*):[^\x00-\x1f]*")
SECRET = re.compile("pass|secret|key|token|sas_url|credentials")
# rclone's errors quote connection strings and signed URLs, whose parameters can be secrets too.
PARAMETER = re.compile(rf"""(?i)((?:{SECRET.pattern}|sig)\w*=)(?:'[^']*'|\\"[^"]*"|[^\s"])+""")
# With these words rclone refuses a file that fails its own checksum, or that of the encryption.
# It reports damage in the last encrypted block as an early end.
DAMAGE = re.compile("corrupted on transfer|failed to authenticate decrypted block|bad magic string|"
                    "too short to be encrypted|truncated block header|unexpected EOF")
NO_DIRECTORY = 3  # This is one of rclone's exit statuses.
# With rclone's own defaults, a silent destination would hold up the next local backup.
DEFAULTS = {"RCLONE_CONTIMEOUT": "15s", "RCLONE_TIMEOUT": "2m", "RCLONE_RETRIES": "1",
            "RCLONE_LOW_LEVEL_RETRIES": "3", "RCLONE_ASK_PASSWORD": "false"}


def read_destination(text: str) -> str:
    """The message does not quote the text, because a connection string may hold a password."""
    if text != "none" and (not REMOTE.fullmatch(text) or "://" in text):
        raise argparse.ArgumentTypeError("write REMOTE:PATH, with a remote that you have set up "
                                         "with rclone config; see deploy/docs/destination.md")
    return text


def is_remote(text: str) -> bool:
    return bool(REMOTE.fullmatch(text)) and "://" not in text and \
        not os.path.lexists(text.partition("/")[0])


class Remote:
    """A directory that rclone reaches. On a machine that has joined, the remotes of the cluster
    file come first, unless `is_own` asks for the user's."""

    def __init__(self, path: str, is_own: bool = False) -> None:
        self.path, self.name = re.sub(r"(?<=[^:/])/+\Z", "", path), path.partition(":")[0]
        self._environment = {**DEFAULTS, **os.environ}
        for config in [] if is_own else [home / JOINED / CONFIG for home in (ETC, volume())]:
            # A configuration can name programs to run, so root takes none from the service's user.
            with contextlib.suppress(OSError):
                if config.parent.lstat().st_uid in (0, os.geteuid()) and \
                        f"[{self.name}]" in config.read_text("utf-8").splitlines():
                    self._environment.setdefault("RCLONE_CONFIG", str(config))

    def below(self, name: str) -> "Remote":
        return Remote(self.path + "/" * (self.path[-1] not in ":/") + name)

    def _run(self, *words: str, lines: Iterable[str] = ()) -> "subprocess.CompletedProcess[str]":
        try:
            return subprocess.run(["rclone", *words], input="".join(f"{one}\n" for one in lines),
                                  env=self._environment, capture_output=True, encoding="utf-8",
                                  errors="replace", check=False)
        except FileNotFoundError:
            raise Failure(f"{self.path} is no local directory, and rclone is missing\n"
                          "  What to do: apt-get install rclone") from None

    def read_remotes(self) -> Dict[str, Dict[str, str]]:
        """Returns the options of every remote in the configuration."""
        run = self._run("config", "dump")
        if run.returncode != 0:  # Its message may quote the file.
            raise Failure("rclone cannot read its configuration\n  What to do: see what rclone "
                          "listremotes says. If it is encrypted, set RCLONE_CONFIG_PASS.")
        return dict(json.loads(run.stdout))

    def _check(self, run: "subprocess.CompletedProcess[str]", action: str) -> None:
        if run.returncode == 0:
            return
        last = re.split(r"(?m)^(?:<\d>|\d{4}/\d\d/\d\d [\d:]+ )", run.stderr)[-1]
        for options in self.read_remotes().values():
            for name, value in options.items():
                if SECRET.search(name) and len(value) > len("false"):
                    last = last.replace(value, "...")
        why = re.sub("^.*last error was: ", "", " ".join(PARAMETER.sub(r"\1...", last).split())) \
            if run.returncode > 0 else f"rclone was ended by signal {-run.returncode}"
        raise Failure(f"cannot {action} {self.path}: {printable(why)}\n  What to do: check the "
                      "destination's address, credentials and free space.")

    def list_files(self, depth: int) -> Dict[str, int]:
        """Returns the size of each file by its relative path."""
        run = self._run("lsjson", "--recursive", f"--max-depth={depth}", "--files-only",
                        "--no-modtime", "--no-mimetype", self.path)
        if run.returncode == NO_DIRECTORY:
            return {}
        self._check(run, "list")
        return {one["Path"]: one["Size"] for one in json.loads(run.stdout)}

    def upload(self, folder: pathlib.Path, files: Iterable[str]) -> None:
        """Sends one file at a time, in the order of their paths, even if it seems to be there."""
        if files := list(files):
            self._check(self._run("copy", "--files-from-raw=-", "--no-traverse", "--ignore-times",
                                  "--check-first", "--order-by=name", "--transfers=1",
                                  str(folder.resolve()), self.path, lines=files), "write to")

    def _read(self, files: List[str], *words: str) -> str:
        """Damaged files are left out, so that the caller can turn to another backup."""
        if not files:
            return ""
        run = self._run(*words, "--files-from-raw=-", "--no-traverse", lines=files)
        if run.returncode > 0 and (damage := DAMAGE.search(run.stderr.strip().split("\n")[-1])):
            warn(f"a file in {self.path} cannot be read whole: {damage[0]}")
        else:
            self._check(run, "download from")
        return run.stdout

    def download(self, folder: pathlib.Path, files: Iterable[str]) -> None:
        self._read(list(files), "copy", self.path, str(folder))

    def hash_files(self, files: Iterable[str]) -> Dict[str, str]:
        """Downloads the files without storing them, and returns each one's SHA-256."""
        sums = self._read(list(files), "hashsum", "sha256", "--download", self.path)
        return {path: sha256 for sha256, path in re.findall(r"(?m)^(\w{64})  (.+)$", sums)}

    def delete(self, files: Iterable[str]) -> None:
        self._check(self._run("delete", "--files-from-raw=-", self.path, lines=files),
                    "delete from")

    def delete_empty_folders(self) -> None:
        self._check(self._run("rmdirs", "--leave-root", self.path), "delete from")
