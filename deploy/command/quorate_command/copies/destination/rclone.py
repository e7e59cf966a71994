"""Runs rclone. Credentials reach it only through its configuration, and never as arguments."""
import argparse
import contextlib
import functools
import json
import os
import pathlib
import re
import subprocess
import tempfile
from typing import Dict, Iterable, Set

from quorate_command.cluster.client import Failure, printable
from quorate_command.copies.directory.files import scratch_folder
from quorate_command.copies.directory.reserve import Reserve
from quorate_command.joining.places import ETC, JOINED, volume
from quorate_command.terminal.progress import warn

CONFIG = "rclone.conf"
REMOTE = re.compile(r"(\w[\w.+@ -]*):[^\x00-\x1f]*")
SECRET = re.compile("pass|secret|key|token|sas_url|credentials")
# rclone's errors quote connection strings and signed URLs, whose parameters can be secrets too.
PARAMETER = re.compile(rf"""(?i)((?:{SECRET.pattern}|sig)\w*=)(?:'[^']*'|\\"[^"]*"|[^\s"])+""")
# With these words rclone refuses to decrypt a file. A cut connection can cause them too.
UNDECRYPTABLE = re.compile("failed to authenticate decrypted block|bad magic string|unexpected EOF|"
                           "too short to be encrypted|truncated block header")
FAILED_FILE = re.compile("ERROR : .*: Failed to copy: ")
STOP_SECONDS = 10  # rclone gets this long to remove a half-written file.
NO_DIRECTORY = 3  # This is one of rclone's exit statuses.
# With rclone's own defaults, it would wait for hours for a silent destination.
DEFAULTS = {"RCLONE_CONTIMEOUT": "15s", "RCLONE_TIMEOUT": "2m", "RCLONE_RETRIES": "1",
            "RCLONE_LOW_LEVEL_RETRIES": "3", "RCLONE_ASK_PASSWORD": "false"}
Run = subprocess.CompletedProcess[str]


def read_destination(text: str) -> str:
    """The message does not quote the text, because a connection string may hold a password."""
    if text != "none" and (not REMOTE.fullmatch(text) or "://" in text):
        raise argparse.ArgumentTypeError("write REMOTE:PATH, with a remote that you have set up "
                                         "with rclone config; see deploy/docs/backup.md")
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

    @property
    def _folder(self) -> str:
        """Without the final slash, rclone first asks whether the path is a file, and some servers
        say so of a directory."""
        return self.path + "/" * (self.path[-1] not in ":/")

    @functools.cached_property
    def _quirks(self) -> Dict[str, str]:
        """This does for an encrypted bucket what the final slash does for others. It makes rclone
        take every file for present and empty, which breaks large uploads to any other remote."""
        remotes, name, types = self.read_remotes(), self.name, set()
        while options := remotes.pop(name, None):
            types.add(options.get("type"))
            name = options.get("remote", "").partition(":")[0]
        return {"RCLONE_S3_NO_HEAD_OBJECT": "true"} if types - {"alias", "s3"} == {"crypt"} else {}

    def below(self, name: str) -> "Remote":
        return Remote(self._folder + name)

    def _run(self, *words: str, lines: Iterable[str] = (), gives_up: bool = False) -> Run:
        """With `gives_up`, the first file that fails ends it. rclone would try all the others, and
        wait as long for each."""
        environment = {**({} if words[0] == "config" else self._quirks), **self._environment}
        with tempfile.TemporaryFile() as given, tempfile.TemporaryFile() as output:
            given.write("".join(f"{one}\n" for one in lines).encode())
            given.seek(0)
            try:
                child = subprocess.Popen(["rclone", *words], env=environment, stdin=given,
                                         stdout=output, stderr=subprocess.PIPE, encoding="utf-8",
                                         errors="replace")
            except FileNotFoundError:
                raise Failure(f"{self.path} is no local directory, and rclone is missing\n"
                              "  What to do: apt-get install rclone") from None
            with child:
                errors, status = [], 1
                try:
                    for line in child.stderr or ():
                        errors.append(line)
                        if gives_up and FAILED_FILE.search(line):
                            break
                    else:
                        status = child.wait()
                finally:
                    child.terminate()
                    with contextlib.suppress(subprocess.TimeoutExpired):
                        child.wait(STOP_SECONDS)
                    child.kill()
            output.seek(0)
            return Run(words, status, output.read().decode(errors="replace"), "".join(errors))

    def read_remotes(self) -> Dict[str, Dict[str, str]]:
        """Returns the options of every remote in the configuration."""
        run = self._run("config", "dump")
        if run.returncode != 0:  # Its message may quote the file.
            raise Failure("rclone cannot read its configuration\n  What to do: see what rclone "
                          "listremotes says. If it is encrypted, set RCLONE_CONFIG_PASS.")
        return dict(json.loads(run.stdout))

    def _check(self, run: Run, action: str) -> None:
        if run.returncode == 0:
            return
        last = re.split(r"(?m)^(?:<\d>|\d{4}/\d\d/\d\d [\d:]+ )", run.stderr)[-1]
        for options in self.read_remotes().values():
            for name, value in options.items():
                if SECRET.search(name) and len(value) > len("false"):
                    last = last.replace(value, "...")
        why = re.sub("^.*last error was: |^ERROR : ", "",
                     " ".join(PARAMETER.sub(r"\1...", last).split())) \
            if run.returncode > 0 else f"rclone was ended by signal {-run.returncode}"
        raise Failure(f"cannot {action} {self.path}: {printable(why)}\n  What to do: check the "
                      "destination's address, credentials and free space.")

    def list_files(self, depth: int) -> Dict[str, int]:
        """Returns the size of each file by its relative path."""
        # Without --fast-list, a bucket would be asked once for each directory.
        run = self._run("lsjson", "--recursive", f"--max-depth={depth}", "--fast-list",
                        "--files-only", "--no-modtime", "--no-mimetype", self._folder)
        # The status is the same if only one directory has vanished while the others were listed.
        if run.returncode == NO_DIRECTORY and "Path" not in run.stdout:
            return {}
        self._check(run, "list")
        return {one["Path"]: one["Size"] for one in json.loads(run.stdout)}

    def upload(self, folder: pathlib.Path, files: Iterable[str]) -> None:
        """Sends one file at a time, even if it seems to be there. With --no-traverse, rclone would
        not see that the bucket exists, and try to create it."""
        if files := list(files):
            self._check(self._run("copy", "--files-from-raw=-", "--ignore-times", "--transfers=1",
                                  str(folder.resolve()), self._folder, lines=files, gives_up=True),
                        "write to")

    def download(self, folder: pathlib.Path, files: Dict[str, int]) -> None:
        """Takes the files with their sizes. It leaves out only those that are proven damaged."""
        if not files:
            return
        # The manifests have better checksums, and tell a damaged file from a failed download.
        run = self._run("copy", "--files-from-raw=-", "--ignore-checksum", self._folder,
                        str(folder), lines=files)
        lacking = {path for path, size in files.items() if run.returncode and path in run.stderr
                   or not (folder / path).exists() or (folder / path).stat().st_size != size}
        for path in lacking:
            (folder / path).unlink(missing_ok=True)
        self._explain(run, lacking, files)

    def hash_files(self, files: Dict[str, int]) -> Dict[str, str]:
        """Like download(), but returns each file's SHA-256 instead of storing it."""
        if not files:
            return {}
        run = self._run("hashsum", "sha256", "--download", "--files-from-raw=-", self._folder,
                        lines=files)
        sums = {path: sha256 for sha256, path in re.findall(r"(?m)^(\w{64})  (.+)$", run.stdout)}
        self._explain(run, files.keys() - sums.keys(), files)
        return sums

    def _explain(self, run: Run, lacking: Set[str], sizes: Dict[str, int]) -> None:
        """Raises Failure unless damage is the only reason why these files have not arrived."""
        if lacking and UNDECRYPTABLE.search(run.stderr) and \
                all(self._is_undecryptable(path, sizes[path]) for path in sorted(lacking)):
            warn(f"{self._folder}{min(lacking)} is damaged: it cannot be decrypted")
            return
        self._check(run, "download from")
        if lacking:  # rclone passes over a file that it does not find.
            raise Failure(f"{self._folder}{min(lacking)} is listed, but has not arrived\n"
                          "  What to do: try again.")

    def _is_undecryptable(self, path: str, size: int) -> bool:
        """Downloads the file as it is stored, and decrypts it here, where no network can fail."""
        options = self.read_remotes().get(self.name, {})
        if options.get("type") != "crypt":
            return False
        path = (self._folder + path).partition(":")[2]
        stored = self._run("backend", "encode", f"{self.name}:", "--", path).stdout.strip("/\n")
        with scratch_folder() as folder:
            Reserve(folder, "set TMPDIR to a directory on another disk").check(size)
            run = self._run("copy", "--files-from-raw=-", "--ignore-checksum",
                            Remote(options["remote"])._folder, str(folder), lines=[stored])
            if run.returncode != 0 or not (folder / stored).is_file():
                return False
            run = self._run("cat", "--discard", f"{self.name},remote='{folder}':{path}")
            return run.returncode > 0 and bool(UNDECRYPTABLE.search(run.stderr))

    def delete(self, files: Iterable[str]) -> None:
        self._check(self._run("delete", "--files-from-raw=-", self._folder, lines=files),
                    "delete from")

    def delete_empty_folders(self) -> None:
        self._check(self._run("rmdirs", "--leave-root", "--fast-list", self._folder), "delete from")
