"""Transfers between the accounts of small banks, all or nothing, and audits that read all accounts
of a bank as of one moment, by an atomic batch or from a snapshot.

The accounts begin empty, and each may be in debt by no more than a limit. So the balances of a bank
always come to 0, whatever failed."""
import asyncio
import collections
import json
import math
import time

from collected import Collected
from wire import Refused

ACCOUNTS, DEBT_MAX = 4, 100
TRANSFERS = 300  # of one bank, then comes another
TRY_SECONDS = 17  # for which a transfer is sent again while faults go on
AT_ONCE = 2  # banks of a group
SECONDS, MILLISECONDS = 3.0, 1500
HASTY_SHARE, HASTY_SECONDS = 0.1, 0.02  # of the requests: their answer is not waited for
AGAIN_SHARE = 0.2  # of the transfers: they, or an earlier one, are sent once more when decided
SETTLED_SECONDS = 10  # after all faults
CLIENTS_AT_END = 24
# What a request is refused for that is sent again.
PASSING = {"too-many-idempotency-keys", "too-many-in-flight", "contention"}
# A strong read of one account, or a snapshot of all. `shown`: the ETag and balance of each.
Sight = collections.namedtuple("Sight", "began ended is_snapshot shown")


class Transfer:
    """`is_done` is None until it is decided, `statement` until an answer has told all of it."""

    def __init__(self, name, payer, payee, by):
        self.name, self.payer, self.payee, self.by = name, payer, payee, by
        self.is_done = self.statement = None
        self.began, self.ended, self.requests = time.monotonic(), math.inf, 0

    def lines(self):
        """Of one that is done: each account, with the ETag and the balance that it made."""
        return [(account, etag, value) for account, (_, etag, value)
                in zip((self.payer, self.payee), self.statement)]

    def is_in(self, sight):
        return any(account in sight.shown and etag <= sight.shown[account][0]
                   for account, etag, _ in self.lines())

    def is_missing_in(self, sight):
        """In a snapshot, one that was not yet carried out has its balance but not its ETag."""
        return any(account in sight.shown and etag > sight.shown[account][0]
                   and not (sight.is_snapshot and value == sight.shown[account][1])
                   for account, etag, value in self.lines())


class Bank:
    def __init__(self, name):
        self.name, self.transfers, self.sights = name, [], []
        self.accounts = [f"{name}-{number}" for number in range(ACCOUNTS)]

    def expected(self):
        """The balances that the transfers make, once all are decided."""
        balances = dict.fromkeys(self.accounts, 0)
        for transfer in self.transfers:
            if transfer.is_done:
                balances[transfer.payer] -= transfer.by
                balances[transfer.payee] += transfer.by
        return [balances[account] for account in self.accounts]

    def judge(self, balances):
        """What is wrong with balances of one moment; None: nothing."""
        if sum(balances) != 0:
            return f"the accounts of {self.name} come to {sum(balances)} instead of 0: {balances}"
        if min(balances) < -DEBT_MAX:
            return f"an account of {self.name} is below its limit, {-DEBT_MAX}: {balances}"
        return None

    def judge_sums(self):
        """What is wrong with the answers, once all are there: in the order of their ETags, each sum
        follows from the one before it."""
        lines = sorted((etag, account, by, value) for one in self.transfers
                       if isinstance(one.statement, list)
                       for account, by, (_, etag, value)
                       in zip((one.payer, one.payee), (-one.by, one.by), one.statement))
        balances = dict.fromkeys(self.accounts, 0)
        for etag, account, by, value in lines:
            balances[account] += by
            if value != balances[account]:
                return (f"{account} was said to be {value} at {etag}, and the transfers until then "
                        f"make {balances[account]}")
        return None

    def judge_order(self):
        """A transfer has taken effect once it is answered, or a strong read has shown it. Every
        sight has all that took effect before it, or before a transfer that it shows, began."""
        done = [one for one in self.transfers if isinstance(one.statement, list)]
        known = [min([one.ended] + [sight.ended for sight in self.sights
                                    if not sight.is_snapshot and one.is_in(sight)]) for one in done]
        for sight in self.sights:
            what = f"a {'snapshot' if sight.is_snapshot else 'strong read'} of {sight.shown}"
            moment = max([sight.began] + [one.began for one in done if one.is_in(sight)])
            if moment > sight.ended:
                return f"{what} shows a transfer that began after it"
            for one, since in zip(done, known):
                if since < moment and one.is_missing_in(sight):
                    return f"{what} lacks {one.name}, which had taken effect: {one.lines()}"
        return None


def statement(answer):
    """What every answer to a transfer must say alike; None if this one does not tell."""
    if answer.status == 200:
        return [(line["operation-id"], line["etag"], line["document"]["value"])
                for line in map(json.loads, answer.body.splitlines()[:-1])]
    if answer.status == 412:
        problem = answer.problem()
        return answer.header(b"operation-id"), answer.slug(), problem.get("line"), \
            problem.get("value")
    return None


def judge_answer(answer):
    """Whether the transfer took effect; None if another request has to find out."""
    if answer.status == 200:
        return True
    if answer.status == 412:
        return False
    return True if answer.problem().get("outcome") == "applied" else None


class Transfers(Collected):
    """The workload's shared side."""

    def fresh(self, group):
        self.all.append(Bank(f"bank-{group}-{len(self.all)}"))
        return self.all[-1]

    async def send(self, client, lines, name=None, proxy=None):
        """The answer to an atomic batch, None if there was none."""
        fields = [("Content-Type", "application/x-ndjson")]
        seconds = SECONDS
        if name:
            fields.append(("Idempotency-Key", f'"{name}"'))
            if self.load.random.random() < HASTY_SHARE:
                seconds = HASTY_SECONDS
        body = "".join(json.dumps({"ns": "bank", **line}) + "\n" for line in lines).encode()
        try:
            return await client.connections.ask(
                client.proxy if proxy is None else proxy, "POST",
                f"/v1/batch?atomic=1&timeout={MILLISECONDS}ms", fields, body, seconds)
        except Refused:
            await asyncio.sleep(0.05)
            return None

    async def attempt(self, client, bank, transfer):
        """One request for it. Returns whether that has told all of the decision."""
        transfer.requests += 1
        answer = await self.send(client, [
            {"op": "add", "key": transfer.payer, "by": -transfer.by, "min": -DEBT_MAX},
            {"op": "add", "key": transfer.payee, "by": transfer.by}], transfer.name)
        if answer is None:
            return False
        if answer.status in (400, 404, 409, 422, 429, 500) and answer.slug() not in PASSING:
            self.load.problems.append(f"a transfer of {bank.name} was answered {answer.status} "
                                      f"{answer.body}")
        is_done = judge_answer(answer)
        if is_done is None:
            return False
        if transfer.is_done not in (None, is_done):
            self.load.problems.append(f"the transfer {transfer.name} of {bank.name} was said to be "
                                      f"done, and to have failed: {answer.status} {answer.body}")
        transfer.is_done, transfer.ended = is_done, min(transfer.ended, time.monotonic())
        said = statement(answer)
        if transfer.requests == 1 and b"idempotent-replayed" in answer.head.lower() + answer.body:
            self.complain(f"{transfer.name} of {bank.name} was sent once, and called a repetition")
        if said and transfer.statement not in (None, said):
            self.complain(f"{transfer.name} of {bank.name} was answered {transfer.statement}, and "
                          f"then {said}")
        transfer.statement = transfer.statement or said
        return said is not None

    async def decide(self, client, bank, transfer, seconds):
        """Sends it, through changing proxies, until it is known what became of it."""
        until = time.monotonic() + seconds
        while not await self.attempt(client, bank, transfer):
            if time.monotonic() > until:
                return
            client.wander()
            await asyncio.sleep(self.load.random.uniform(0.01, 0.2))

    async def move(self, client, bank):
        payer, payee = self.load.random.sample(bank.accounts, 2)
        transfer = Transfer(f"transfer-{self.load.fresh()}", payer, payee,
                            self.load.random.randint(1, 60))
        bank.transfers.append(transfer)
        await self.decide(client, bank, transfer, TRY_SECONDS)
        self.count("write", "unknown" if transfer.is_done is None else
                   "ok" if transfer.is_done else "failed")
        if transfer.is_done is not None and self.load.random.random() < AGAIN_SHARE:
            # The entries of the oldest one that is surely remembered may have become notes.
            since = time.monotonic() - self.load.retention / 2
            oldest = next((one for one in bank.transfers if one.began > since), transfer)
            client.wander()
            await self.attempt(client, bank, self.load.random.choice((transfer, oldest)))

    async def audit(self, client, bank, proxy=None):
        """The balances as of one moment, None if there was no answer."""
        answer = await self.send(client, [{"op": "get", "key": account}
                                          for account in bank.accounts], proxy=proxy)
        if answer is None or answer.status != 200:
            return None
        *accounts, _ = map(json.loads, answer.body.splitlines())
        balances = [int(account.get("value", 0)) for account in accounts]
        self.complain(bank.judge(balances))
        return balances

    async def look(self, client, bank):
        found = await self.audit(client, bank)
        self.count("read", "unknown" if found is None else "ok")
        if found is None:
            client.wander()

    async def ask(self, client, method, path):
        """The answer, None if there was none."""
        try:
            return await client.connections.ask(client.proxy, method, path, [], b"", SECONDS)
        except Refused:
            client.wander()
            await asyncio.sleep(0.05)
            return None

    async def read(self, client, account, query):
        """Its ETag and balance, None if there was no answer."""
        answer = await self.ask(client, "GET",
                                f"/v1/kv/bank/{account}?{query}&timeout={MILLISECONDS}ms")
        if answer is None or answer.status not in (200, 404):
            return None
        return (answer.header(b"etag"), int(answer.body)) if answer.status == 200 else ("", 0)

    async def peek(self, client, bank):
        """Strong reads of one account after the other."""
        for account in self.load.random.sample(bank.accounts, ACCOUNTS):
            began, shown = time.monotonic(), await self.read(client, account, "level=strong")
            if shown:
                bank.sights.append(Sight(began, time.monotonic(), False, {account: shown}))

    async def view(self, client, bank):
        """Takes a snapshot, and reads each account twice, through changing proxies."""
        began = time.monotonic()
        answer = await self.ask(client, "POST", f"/v1/snapshots?timeout={MILLISECONDS}ms")
        if answer is None or answer.status != 201:
            return
        snapshot, sight = json.loads(answer.body)["id"], Sight(began, time.monotonic(), True, {})
        bank.sights.append(sight)
        for account in 2 * bank.accounts:
            client.wander()
            shown = await self.read(client, account, f"snapshot={snapshot}")
            if shown and sight.shown.setdefault(account, shown) != shown:
                self.complain(f"a snapshot had {sight.shown[account]} in {account}, then {shown}")
        if len(sight.shown) == ACCOUNTS:
            self.complain(bank.judge([balance for _, balance in sight.shown.values()]))
        await self.ask(client, "DELETE", f"/v1/snapshots/{snapshot}?timeout={MILLISECONDS}ms")

    async def touch(self, client, bank):
        """A write of one account that leaves its balance as it is."""
        account = self.load.random.choice(bank.accounts)
        try:
            await client.connections.ask(
                client.proxy, "POST", f"/v1/counters/bank/{account}:add?timeout={MILLISECONDS}ms",
                [("Content-Type", "application/json")], b'{"by":0}', SECONDS)
        except Refused:
            client.wander()
            await asyncio.sleep(0.05)

    def complain(self, problem):
        if problem:
            self.load.problems.append(problem)

    async def for_all(self, step):
        """Awaits step(client, bank) for every bank, some at a time."""
        banks = iter(self.all)

        async def work(client):
            for bank in banks:
                await step(client, bank)

        await asyncio.gather(*(work(self.load.client())
                               for _ in range(min(CLIENTS_AT_END, len(self.all)))))

    async def await_settled(self):
        """Nothing holds an account for long once the faults are over."""
        until = time.monotonic() + SETTLED_SECONDS

        async def settle(client, bank):
            while await self.audit(client, bank) is None:
                if time.monotonic() > until:
                    self.load.problems.append(f"an account of {bank.name} is still held "
                                              f"{SETTLED_SECONDS} s after the last fault")
                    return
                client.wander()
                await asyncio.sleep(0.05)

        await self.for_all(settle)

    async def read_everything(self):
        """Every transfer is decided, and counts once or never, whoever is asked."""
        async def judge(client, bank):
            for transfer in bank.transfers:
                if transfer.statement is None:
                    await self.decide(client, bank, transfer, 20)
                if transfer.statement is None:
                    self.load.problems.append(f"after everything was healed, {transfer.name} of "
                                              f"{bank.name} comes to no end")
                    return
            self.complain(bank.judge_sums() or bank.judge_order())
            for proxy in range(len(self.load.proxies)):
                found = await self.insist(bank.name, self.audit, client, bank, proxy)
                if found is not None and found != bank.expected():
                    self.load.problems.append(f"the accounts of {bank.name} have {found}, and "
                                              f"the transfers make {bank.expected()}")

        await self.for_all(judge)

    def summary(self):
        transfers = [transfer for bank in self.all for transfer in bank.transfers]
        return {"banks": len(self.all), "transfers": len(transfers),
                "done": sum(bool(transfer.is_done) for transfer in transfers),
                "snapshots": sum(len(sight.shown) == ACCOUNTS for bank in self.all
                                 for sight in bank.sights)}


class TransferGroup:
    """A few clients and the banks that they use at the moment."""

    def __init__(self, load, number):
        self.load, self.number, self.random = load, number, load.random
        self.banks = [load.transfers.fresh(number) for _ in range(AT_ONCE)]

    async def run(self, client):
        while not self.load.stopping:
            await self.load.turn()
            await self.act(client)

    async def act(self, client):
        at = self.random.randrange(AT_ONCE)
        if len(self.banks[at].transfers) >= TRANSFERS:
            self.banks[at] = self.load.transfers.fresh(self.number)
        bank, dice = self.banks[at], self.random.random()
        if self.random.random() < 0.1:
            client.wander()
        if dice < 0.6:
            await self.load.transfers.move(client, bank)
        elif dice < 0.75:
            await self.load.transfers.look(client, bank)
        elif dice < 0.87:
            await self.load.transfers.peek(client, bank)
        elif dice < 0.9:
            await self.load.transfers.view(client, bank)
        else:
            await self.load.transfers.touch(client, bank)
