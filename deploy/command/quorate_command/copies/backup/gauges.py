"""Tells Prometheus when the last whole copy was made, in a file for node_exporter."""
import argparse
import pathlib
from typing import Dict, Optional

from quorate_command.cluster.client import Failure, printable
from quorate_command.cluster.wire import parse_moment
from quorate_command.copies.directory.files import replace_file

BACKUP = ("quorate_backup_whole_timestamp_seconds", "directory",
          "The newest backup has all writes before this time; 0 if there is none.")
MIRROR = ("quorate_mirror_whole_timestamp_seconds", "namespace",
          "The second cluster was last known to have all writes before this time; 0 if never.")


def add_option(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--metrics", metavar="FILE", type=pathlib.Path,
                        help="keep the time of the last whole copy in this file, for Prometheus")


def write_gauge(path: pathlib.Path, gauge: tuple[str, str, str],
                moments: Dict[str, Optional[str]]) -> None:
    """`moments` has a moment, or None, for each value of the gauge's label."""
    name, label, explanation = gauge
    lines = [f"# HELP {name} {explanation}", f"# TYPE {name} gauge"]
    for value, moment in moments.items():
        quoted = printable(value).replace("\\", "\\\\").replace('"', '\\"')
        seconds = parse_moment(moment).timestamp() if moment else 0
        lines.append(f'{name}{{{label}="{quoted}"}} {seconds:.3f}')
    try:
        replace_file(path, "\n".join(lines) + "\n", 0o644)
    except OSError as error:
        raise Failure(f"the metrics cannot be written to {path}: {error.strerror}\n  What to do: "
                      "give --metrics a file in a directory that you may write to.") from None
