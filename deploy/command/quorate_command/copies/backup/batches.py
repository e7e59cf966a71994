"""Sends many requests as the lines of one batch."""
import http.client
import json
import re
import time
from concurrent.futures import Future
from typing import Dict, List, Optional, Tuple

from quorate_command.cluster.client import Client, Refused, until_refused
from quorate_command.cluster.connections import Connections
from quorate_command.cluster.wire import Document, dump, text_or_base64
from quorate_command.copies.directory.history import time_of_etag

NDJSON = {"Content-Type": "application/x-ndjson"}
# A read that takes this long has waited for the proxy. No rest is longer than the second number.
WAITED_SECONDS, REST_SECONDS_MAX = 0.0002, 0.5
READS = "get", "counter", "entries", "elements", "statement"


def find(client: Client, target: str) -> Optional[Tuple[http.client.HTTPMessage, bytes]]:
    """Returns the headers and the body of a single read, or None if it has found nothing."""
    with until_refused("key-not-found"):
        answer = client.open("GET", target)
        return answer.headers, answer.read()
    return None


def read_in_few_turns(answer: http.client.HTTPResponse, count: int) -> bytes:
    """Reads the answers to so many writes. They trickle in, and waking up for each few of them
    would cost as much as all other work. So this rests until most of the others should be there."""
    parts = [answer.read1()]
    size, began = 0, time.monotonic()
    expected = len(parts[0]) * count // max(parts[0].count(b"\n"), 1) - len(parts[0])
    while parts[-1]:
        before = time.monotonic()
        parts.append(answer.read1())
        size, now = size + len(parts[-1]), time.monotonic()
        if now - before > WAITED_SECONDS and 0 < size < expected:
            time.sleep(min((now - began) * min(0.75 * (expected - size) / size, 3),
                           REST_SECONDS_MAX))
    return b"".join([*parts, answer.read()])


def post_lines(client: Client, lines: List[bytes], target: str = "/v1/batch",
               is_safe: bool = True, is_bulk: bool = False) -> List[bytes]:
    """Returns the response to each line, and then the summary. `is_safe` allows a repetition.
    `is_bulk` says that the lines are many, and alike."""
    answer = client.open("POST", target, b"\n".join(lines), NDJSON, is_safe=is_safe)
    text = read_in_few_turns(answer, len(lines)) if is_bulk else answer.read()
    answers = text.rstrip().split(b"\n")
    if len(answers) != len(lines) + 1 or not answers[-1].startswith(b'{"summary"'):
        raise ConnectionError("the response to a batch was truncated")
    return answers


def parse_all(lines: List[bytes]) -> List[Document]:
    """One call of the parser takes half the time of one for each line."""
    return list(json.loads(b"[%s]" % b",".join(lines)))


def take_answer(client: Client, line: Document, answer: Document) -> Optional[Document]:
    """Returns a line's answer, or None if it has found nothing. Raises any other refusal."""
    if answer["status"] < 400:
        return answer
    refused = Refused("", answer["status"], answer["problem"], "", answer.get("retry-after"))
    if refused.kind != "key-not-found" or line["op"] not in READS:
        raise refused
    return None


def read_write_times(connections: Connections, namespace: str, keys: List[bytes]) -> List[float]:
    """Returns when each key was last written or deleted, or 0 if the cluster has no trace of it.
    Only the receipt of a read tells the time of a delete."""
    lines = [dump({"op": "get", "ns": namespace, "level": "quorum", "timeout": "20s",
                   **text_or_base64(key, "key", "key-base64")}).encode() for key in keys]

    def read(client: Client) -> List[float]:
        times = []
        for answer in parse_all(post_lines(client, lines)[:-1]):
            take_answer(client, {"op": "get"}, answer)
            version = re.search("version=(.*)", answer.get("consistency-receipt", ""))
            times.append(time_of_etag(answer.get("etag") or (version[1] if version else "")))
        return times
    return connections.call(read)


def submit_reads(connections: Connections, lines: List[bytes]) \
        -> "Future[List[Optional[Document]]]":
    """The result has what take_answer() makes of each line. A counter that has overflowed keeps
    its refusal. A retry asks only for the rest, or an identity with a rate would never get through.
    """
    done: Dict[bytes, Optional[Document]] = {}

    def step(client: Client) -> List[Optional[Document]]:
        before, left = len(done), [line for line in dict.fromkeys(lines) if line not in done]
        answers = dict(zip(left, parse_all(post_lines(client, left))))
        done.update((line, answer) for line, answer in answers.items() if answer["status"] < 400
                    or answer["problem"]["type"].endswith("/not-a-counter"))
        try:
            # Refusals come last, so that no answer behind one is wasted.
            for line in sorted(answers.keys() - done, key=lambda one: answers[one]["status"]):
                done[line] = take_answer(client, json.loads(line), answers[line])
        except Refused as refused:
            refused.has_progressed = len(done) > before
            raise
        return [done[line] for line in lines]
    return connections.submit(step)
