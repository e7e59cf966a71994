"""Sends many requests as the lines of one batch."""
import http.client
import json
import urllib.parse
from concurrent.futures import Future
from typing import Callable, Dict, List, Optional, Tuple, TypeVar

from cluster.client import Client, Refused
from cluster.connections import Connections
from cluster.wire import Document, dump
from tables.lines import key_of

T = TypeVar("T")
NDJSON = {"Content-Type": "application/x-ndjson"}
PATHS = {"counter": "counters", "entries": "timelines", "elements": "sets"}


def find(client: Client, target: str) -> Optional[Tuple[http.client.HTTPMessage, bytes]]:
    """Returns the headers and the body of a single read, or None if it has found nothing."""
    try:
        answer = client.open("GET", target)
    except Refused as refused:
        if refused.kind != "key-not-found":
            raise
        return None
    return answer.headers, answer.read()


def post_lines(client: Client, lines: List[bytes], target: str = "/v1/batch") -> List[bytes]:
    """Returns the response to each line, and then the summary."""
    answers = client.open("POST", target, b"\n".join(lines), NDJSON, is_safe=True).read() \
        .rstrip().split(b"\n")
    if len(answers) != len(lines) + 1 or not answers[-1].startswith(b'{"summary"'):
        raise ConnectionError("the response to a batch was truncated")
    return answers


def take_answer(client: Client, line: Document, answer: Document) -> Optional[Document]:
    """Returns a line's answer, or None if it has found nothing. Raises any other refusal."""
    if answer["status"] == 400 and line["op"] in PATHS:  # the first releases lack these lines
        query = {name: line[name] for name in line.keys() - {"op", "ns", "key", "key-base64"}}
        found = find(client, f"/v1/{PATHS[line['op']]}/{line['ns']}/" + urllib.parse.quote(
            key_of(line), safe="") + f"?{urllib.parse.urlencode(query)}")
        return found and {"document": json.loads(found[1])}
    if answer["status"] < 400:
        return answer
    refused = Refused("", answer["status"], answer["problem"], "", answer.get("retry-after"))
    if refused.kind != "key-not-found" or line["op"] not in ("get", *PATHS):
        raise refused
    return None


def submit_reads(connections: Connections, lines: List[Document],
                 finish: Callable[[Client, int, Optional[Document]], T]) -> "Future[List[T]]":
    """The result has what `finish` makes of each line's place and answer. A retry asks only for the
    rest, or an identity with a rate would never get through."""
    done: Dict[int, T] = {}

    def step(client: Client) -> List[T]:
        before = len(done)
        left = {place: dump(line).encode() for place, line in enumerate(lines) if place not in done}
        asked = list(dict.fromkeys(left.values()))
        answers = dict(zip(asked, map(json.loads, post_lines(client, asked))))
        try:
            # Refusals come last, so that no answer behind one is wasted.
            for place in sorted(left, key=lambda one: answers[left[one]]["status"] > 404):
                done[place] = finish(client, place,
                                     take_answer(client, lines[place], answers[left[place]]))
        except Refused as refused:
            refused.has_progressed = len(done) > before
            raise
        return [done[place] for place in range(len(lines))]
    return connections.submit(step)
