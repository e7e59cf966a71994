"""Applies the options of quorate new and quorate edit to a cluster file."""
import argparse
import re

from quorate_command.cluster.client import Misuse
from quorate_command.copies.destination.rclone import Remote
from quorate_command.joining.cluster_file import ClusterFile
from quorate_command.terminal.progress import warn


def _copy_remotes(destination: str) -> str:
    """Returns the part of the user's rclone configuration that the destination needs. A remote can
    build on others, as one for encryption does."""
    remote = Remote(destination, is_own=True)
    known, needed, text = remote.read_remotes(), [remote.name], ""
    for name in needed:
        if name not in known:
            raise Misuse(f"rclone has no remote {name} here; it has {', '.join(known) or 'none'}\n"
                         "  What to do: add it with rclone config, or set RCLONE_CONFIG to the "
                         "file that has it.")
        text += f"[{name}]\n"
        for option, value in known[name].items():
            text += f"{option} = {value}\n"
            if option.endswith("_file") and value:
                warn(f"the remote {name} needs {value} on every machine, readable by the user "
                     "quorate and outside home directories")
            if option in ("remote", "upstreams"):
                needed += [other for other in known if other not in needed
                           and re.search(rf'(^|[ ="]){re.escape(other)}[:,]', value)]
    return text


def apply_options(file: ClusterFile, args: argparse.Namespace) -> ClusterFile:
    file = file._replace(names=list(dict.fromkeys([*file.names, *args.name])))
    if not args.backup_to:
        return file
    return file._replace(backup_to=args.backup_to,
                         remotes="" if args.backup_to == "none" else _copy_remotes(args.backup_to))


def keep_remotes(file: ClusterFile, lost: ClusterFile) -> ClusterFile:
    """A new cluster has to read the lost one's backups, even if it sends its own elsewhere."""
    return file._replace(remotes=file.remotes + "".join(
        section for section in re.split(r"(?m)^(?=\[)", lost.remotes)
        if section.partition("\n")[0] not in file.remotes.splitlines()))
