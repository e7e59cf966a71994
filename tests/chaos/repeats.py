"""Writes with an Idempotency-Key are sent again when they are decided: at once, or after other
writes have pushed them into notes. Every answer must say what the first one said."""
import collections
import json
import time

from wire import Refused

KEPT_SHARE, AT_ONCE_SHARE = 0.1, 0.3  # of the decided writes; of those
LATER_SECONDS = 6  # well within the shortest retention
WAITING_MAX = 1000
MILLISECONDS, SECONDS = 1500, 3.0


def statement(answer):
    """What an answer says of a write; None if it does not tell the decision. A refusal shows the
    ETag of the present value, and whether a success has a body depends on that value."""
    name = answer.header(b"operation-id")
    if answer.status == 412:
        return "refused", name, answer.problem().get("value")
    if answer.status not in (200, 204):
        return None
    is_sum = answer.body.startswith(b'{"value":')
    return "applied", name, answer.etag(), json.loads(answer.body)["value"] if is_sum else None


class Repeats:
    def __init__(self, load):
        self.load = load
        self.waiting = collections.deque(maxlen=WAITING_MAX)  # (when, wish, first statement)

    async def follow(self, client, story):
        """After an operation: keeps it, perhaps, and sends one again whose time has come."""
        wish, answer, random = story.wish, story.answer, self.load.random
        if answer and answer.header(b"idempotent-replayed") and story.requests == 1:
            self.load.problems.append(f"a {wish.op} of {wish.key.name} was sent once, and called a "
                                      "repetition")
        said = statement(answer) if answer and wish.name else None
        age = time.monotonic() - story.began
        if said and age < 1 and random.random() < KEPT_SHARE:
            if random.random() < AT_ONCE_SHARE:
                await self.repeat(client, wish, said)
            else:
                self.waiting.append((story.began, wish, said))
        if self.waiting and time.monotonic() - self.waiting[0][0] > LATER_SECONDS:
            began, wish, said = self.waiting.popleft()
            if time.monotonic() - began < self.load.retention / 2:
                await self.repeat(client, wish, said)

    async def repeat(self, client, wish, said):
        client.wander()
        try:
            answer = await client.connections.ask(client.proxy, *wish.request(MILLISECONDS),
                                                  seconds=SECONDS)
        except Refused:
            return
        again = statement(answer) if answer else None
        self.load.tallies[wish.key.workload]["sent again when decided"] += again is not None
        if again not in (None, said):
            self.load.problems.append(f"a {wish.op} of {wish.key.name} was answered {said}, and "
                                      f"then {again}")
