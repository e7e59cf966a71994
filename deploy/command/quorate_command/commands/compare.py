"""quorate compare: whether the replicas of each partition hold the same bytes."""
import argparse
from typing import Any, Dict, Iterator, Optional

from quorate_command.cluster.client import Client, Failure, printable

ALL_EQUAL, SOME_DIFFER, NOT_KNOWN = 0, 1, 2
TIMEOUT = "400"  # seconds; nodes read each slice up to three times
SLICE_RECORDS = 250_000


def register(subparsers) -> None:
    parser = subparsers.add_parser(
        "compare", help="check that replicas hold the same bytes",
        description="Compares all data on the replicas of every partition, or of the named ones. "
                    "Also checks their key indexes. "
                    "Prints the differences and a summary. Exit status: 0 if all are equal, 1 if "
                    "some differ, 2 if it cannot tell, because a node or the proxy did not "
                    "answer, or keys were being written.")
    parser.add_argument("partitions", metavar="PARTITION", nargs="*", type=int,
                        help="its number, counted from 0")
    parser.set_defaults(run=run)


def look(client: Client, partition: int) -> Iterator[Dict[str, Any]]:
    """Yields the answer for each slice of the partition."""
    cursor: Optional[str] = ""
    while cursor is not None:
        answer = client.get(f"/v1/cluster/equality?partition={partition}&timeout=60s"
                            f"&limit={SLICE_RECORDS}&cursor={cursor}")
        yield answer
        cursor = answer.get("cursor")


def show(answer: Dict[str, Any]) -> None:
    what = "differs" if answer["equal"] is False else "not known"
    print(f"partition {answer['partition']}: {what}")
    for group in answer["groups"]:
        for node in group["nodes"] if not group["equal"] else []:
            print("   ", printable(node["node"]), "did not answer" if not node["answered"] else
                  f"{node['records']} records, {node['bytes']} bytes, {node['digest']}"
                  + ("" if node["steady"] else ", being written")
                  + (", key index wrong, now being rebuilt" if node.get("index_wrong") else ""),
                  flush=True)


def run(client: Client, args: argparse.Namespace) -> int:
    if args.timeout is None:
        args.timeout = TIMEOUT
        client = Client.of(args)
    counts = {True: 0, False: 0, None: 0}
    records = 0
    try:
        partitions = list(args.partitions) or [0]
        for partition in partitions:
            verdict: Optional[bool] = True
            for answer in look(client, partition):
                records += sum(max(node.get("records", 0) for node in group["nodes"])
                               for group in answer["groups"])
                if not answer["equal"] and verdict not in (False, answer["equal"]):
                    verdict = answer["equal"]
                    show(answer)
            counts[verdict] += 1
            if not args.partitions and partition == 0:
                partitions += range(1, answer["partitions"])
    except Failure as failure:
        failure.exit_status = NOT_KNOWN
        raise
    print(f"{sum(counts.values())} partitions, {records} records: {counts[True]} equal, "
          f"{counts[False]} different, {counts[None]} not known")
    return SOME_DIFFER if counts[False] else NOT_KNOWN if counts[None] else ALL_EQUAL
