"""quorate new, edit, join, run, renew and rotate: set machines up. The work is in joining/."""
import argparse
import ipaddress
import pathlib
import re
import ssl

from quorate_command.cluster.machines import NODES_MAX
from quorate_command.copies.destination.rclone import read_destination

PARTITIONS_MAX = 65536


def _host(text: str) -> str:
    if len(text) <= 253 and \
            re.fullmatch(r"(?ai)(?![\d.]+\Z)\w[\w-]{0,62}(\.\w[\w-]{0,62})*", text):
        return text.lower()
    try:
        if "%" not in text and not ipaddress.ip_address(text).is_unspecified:
            return str(ipaddress.ip_address(text))
    except ValueError:
        pass
    raise argparse.ArgumentTypeError(f"{text!r} is not a machine's name or address, without a port")


def _host_or_url(text: str) -> str:
    return text if text.startswith("https://") else _host(text)


def _zone(text: str) -> str:
    if not re.fullmatch(r"[a-z0-9][a-z0-9_.-]{0,62}", text):
        raise argparse.ArgumentTypeError("use up to 63 of a-z, 0-9, _, . and -, beginning with a "
                                         "letter or a digit")
    return text


def _partitions(text: str) -> int:
    if text not in (str(1 << bits) for bits in range(PARTITIONS_MAX.bit_length())):
        raise argparse.ArgumentTypeError(f"use a power of two, up to {PARTITIONS_MAX}")
    return int(text)


def _authorities(path: str) -> str:
    try:
        ssl.create_default_context(cafile=path)
        return pathlib.Path(path).read_text("ascii", "ignore")
    except OSError as error:
        raise argparse.ArgumentTypeError(f"{path} cannot be used: {error}") from None


def register(subparsers) -> None:
    def command(name: str, text: str, description: str) -> argparse.ArgumentParser:
        parser = subparsers.add_parser(name, help=text, description=description)
        parser.set_defaults(run=run, is_local=True)
        return parser

    new = command("new", "make the secret file with which machines join a cluster",
                  "Makes a cluster file, and beside it the authority that clients have to trust. "
                  "It contacts no machine.")
    new.add_argument("file", metavar="FILE", help="such as cluster.secret; it must not exist")
    new.add_argument("addresses", metavar="ADDRESS", nargs="+", type=_host,
                     help="the first machines, usually three")
    new.add_argument("--partitions", type=_partitions, metavar="NUMBER",
                     help="how many parts the keys are divided into, which never changes: a power "
                          "of two (default: 1024, which is enough for 150 nodes)")
    origin = new.add_mutually_exclusive_group()
    origin.add_argument("--adopt", type=pathlib.Path, metavar="DIRECTORY",
                        help="for a cluster that was set up by hand: the directory with its "
                             "authority.pem and authority.key")
    origin.add_argument("--from", dest="lost", metavar="OLD",
                        help="the file of a cluster whose machines are all lost; the new one keeps "
                             "its clients' authority, its names and its destination")
    edit = command("edit", "add names to a cluster file, or change where backups go",
                   "Changes a cluster file, and shows its names and its destination. Machines get "
                   "the change when they join again, without a restart.")
    edit.add_argument("file", metavar="FILE")
    for parser in new, edit:
        parser.add_argument("--name", action="append", default=[], type=_host, metavar="HOST",
                            help="another name that clients use, such as a load balancer's; can be "
                                 "repeated")
        parser.add_argument("--backup-to", type=read_destination, metavar="REMOTE:PATH",
                            help="where rclone copies the hourly backups, or none; the remote's "
                                 "credentials go into the file")
    join = command("join", "set this machine up, and take it into the cluster",
                   "Sets up and starts this machine's nodes and proxy. It can be interrupted and "
                   "repeated, and remembers its options. Exit status: 0 if the machine has joined "
                   "or waits for the other first machines, 1 if not.")
    join.add_argument("--wait", action="store_true",
                      help="wait for the other first machines, instead of leaving that to a "
                           "service")
    join.add_argument("--accept-slow", action="append", default=[], metavar="NAME",
                      help="if this machine has to restart, rely on this node or proxy although "
                           "it is slow; may be repeated, and is not remembered")
    join.add_argument("--as-service", action="store_true", help=argparse.SUPPRESS)
    foreground = command("run", "join and stay in the foreground, for containers",
                         "Joins without systemd, runs the nodes and the proxy until SIGTERM, "
                         "renews their certificates, and makes hourly backups with the options in "
                         "QUORATE_BACKUP_OPTIONS (--keep 14d). It keeps everything in QUORATE_DATA "
                         "(/var/lib/quorate).")
    foreground.add_argument("--back-up", action="store_true",
                            help="in a running container, only make its hourly backup now")
    foreground.set_defaults(wait=True, accept_slow=[])
    for parser in join, foreground:
        _add_machine_options(parser)
    command("renew", "renew this machine's certificates if they are due",
            "Renews certificates with under 120 days left, and has them reloaded. It also turns "
            "backups on if it is now this machine's turn. A timer runs it every hour.")
    rotate = command("rotate", "replace the keys in a cluster file, in three steps",
                     "Writes the next of three steps into a cluster file, provided that every "
                     "machine has joined with the last one and the cluster is healthy.")
    rotate.add_argument("file", metavar="FILE")
    for parser in join, foreground, rotate:
        parser.add_argument("--via", type=_host_or_url, metavar="HOST",
                            help="a running machine or its HTTPS URL, if those in the file are "
                                 "gone")
        parser.add_argument("--cacert", dest="trusted", type=_authorities, metavar="FILE",
                            help="the authority of your own certificates for HTTPS, if any")


def _add_machine_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("file", metavar="FILE", nargs="?", default="-",
                        help="the cluster file (default: the standard input)")
    role = parser.add_mutually_exclusive_group()
    role.add_argument("--replace", metavar="NODE",
                      help="take the place of this node's machine; if that is silent, you promise "
                           "that it has stopped for good")
    role.add_argument("--proxy-only", action="store_true", help="run no storage node here")
    parser.add_argument("--nodes", type=int, choices=range(1, NODES_MAX + 1), metavar="NUMBER",
                        help=f"how many storage nodes to run here, up to {NODES_MAX} (default: one "
                             "for every four cores, if each gets 1 GiB of memory)")
    parser.add_argument("--keep-copies", action="store_true",
                        help="decline the three copies that a cluster gets with its third machine")
    parser.add_argument("--found", action="store_true",
                        help="begin a new, empty cluster although the file is over a day old")
    parser.add_argument("--zone", type=_zone, help="this machine's zone")
    parser.add_argument("--address", type=_host, metavar="HOST",
                        help="where the others reach this machine, if it cannot tell")


def run(_: None, args: argparse.Namespace) -> int:
    # It is imported late, so that other commands start faster.
    from quorate_command.joining import actions
    return getattr(actions, args.command)(args)
