"""quorate try: runs a whole cluster on this machine. The work is in local/."""
import argparse
import os
import shlex
import sys

VARIABLES = """\
Environment variables, with their defaults for a new cluster. A cluster keeps the first seven: a
later start without them changes nothing.
  QUORATE_GUARD      1 for a cluster with access control: only TLS, also between proxies and nodes,
                     and a token for each of two identities, in app.header and admin.header for
                     curl; 0 for an open cluster (0)
  QUORATE_PORT       port of the first proxy; the others use the following ports. 0 picks free
                     ports for all processes, as tests need, and the action url prints them
                     (8080; with regions 8091)
  QUORATE_PROXIES    number of proxies (2)
  QUORATE_TLS_PORT   port of the first proxy for HTTPS; 0 for no HTTPS (0)
  QUORATE_NODES      number of storage nodes (3); fixed once there is data
  QUORATE_ZONES      number of zones that they are in: a, b, c and so on. No two replicas of a key
                     are in one zone, if there are three or more; 0 for none (0); also fixed
  QUORATE_TRIP_MS    milliseconds for a round trip between two regions (200)
  QUORATE_NODE_PORT  where to begin looking for free ports for the nodes (7101; with regions 7201)
  QUORATE_LISTEN     0.0.0.0 lets clients on other machines, or outside a container, reach the
                     proxies; without QUORATE_GUARD they may do everything, but need an IP address
                     or a host name without a dot (127.0.0.1)
  QUORATE_DATA       directory for data, settings, logs and pid files (~/.local/state/quorate/try;
                     in the sources build/quickstart; with regions, the name ends in -regions)
  QUORATE_BIN        directory of quorate-node and quorate-proxy (that of quorate; in the sources
                     they are built first)
"""
# The help text of each action, and that of its argument if it has one.
ACTIONS = {
    "start": ("start a cluster, or its stopped processes, and leave it running", ""),
    "show": ("the same, with a demonstration of the levels and of a failure", ""),
    "run": ("start a cluster, stay in the foreground, and stop it at Ctrl-C or SIGTERM", ""),
    "status": ("list the processes", ""),
    "url": ("print the proxies' addresses, in the form of QUORATE_URL", ""),
    "restart": ("restart one process, running or not", "such as node-2 or proxy-1"),
    "replace": ("replace a node, which may be dead, with a new one", "such as node-2"),
    "add": ("add a node", ""),
    "remove": ("move a node's data to the others, and remove the node", "such as node-2"),
    "cut": ("cut a region off from the other two", "a, b or c"),
    "heal": ("reconnect all regions", ""),
    "reset": ("delete all data, and start again with the same addresses and namespaces", ""),
    "stop": ("stop everything; the data stays", ""),
}
REGIONS_HELP = "use a second cluster, of three distant regions with a node and a proxy each"


def register(subparsers) -> None:
    parser = subparsers.add_parser(
        "try", help="run a whole cluster on this machine", epilog=VARIABLES,
        description="Runs three nodes and two proxies on this machine, by default on loopback.\n"
                    "Without an action, quorate try does start, and deploy/quickstart does show.",
        formatter_class=argparse.RawDescriptionHelpFormatter)
    # deploy/quickstart passes its own name, so that the printed commands use it.
    parser.add_argument("--called-as", help=argparse.SUPPRESS)
    parser.add_argument("--regions", action="store_true", help=REGIONS_HELP)
    actions = parser.add_subparsers(dest="action", metavar="ACTION")
    for name, (text, argument) in ACTIONS.items():
        action = actions.add_parser(name, help=text, description=f"{text[0].upper()}{text[1:]}.")
        action.add_argument("--regions", action="store_true", default=argparse.SUPPRESS,
                            help=argparse.SUPPRESS)
        if argument:
            action.add_argument("name", metavar="NAME", help=argument)
        if name == "reset":
            action.add_argument("--yes", action="store_true", help="do not ask, even at a terminal")
    parser.set_defaults(run=run, is_local=True)


def run(_: None, args: argparse.Namespace) -> int:
    from quorate_command.local import actions  # imported late, so that other commands start faster
    # Line buffering keeps our output in order with that of the programs we run.
    getattr(sys.stdout, "reconfigure")(line_buffering=True, errors="surrogateescape")
    command = shlex.quote(args.called_as) if args.called_as else f"{shlex.quote(sys.argv[0])} try"
    if args.action == "stop" and not args.regions:
        actions.stop_default_regions(command)
    return actions.perform(args.action or "start", getattr(args, "name", ""), command, args.regions,
                           may_ask=args.action == "reset" and not args.yes and os.isatty(0))
