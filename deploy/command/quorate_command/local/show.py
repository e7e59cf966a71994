"""Demonstrates requests at several levels, a bank, and the death of a node. Each request is printed
as a curl command, and each response is checked."""
import concurrent.futures
import re
import signal
import time
from typing import Dict, List, Optional

from quorate_command.cluster.client import Failure
from quorate_command.local.folder import quoted
from quorate_command.local.processes import MOMENT_SECONDS, Answer, Processes, wait_until

GREETING, WALL, ALICE = "/v1/kv/default/greeting", "/v1/kv/social/wall", "/v1/kv/bank/alice"
ORDERS = {f"/v1/kv/default/order-{number}?level=strong": f"order number {number}"
          for number in range(1, 101)}
SHOWN_HEADERS = ("consistency-receipt", "etag", "idempotent-replayed")


def say(text: str) -> None:
    print(f"\n{text}")


class Show:
    def __init__(self, processes: Processes) -> None:
        self.processes, self.folder = processes, processes.folder

    def run(self) -> None:
        self.levels()
        say("A bank: alice has 100. Two branches read the account at the same time, and both pay\n"
            "out: one 70, the other 60. Each writes the balance only if nobody changed it "
            "(If-Match).")
        self.withdrawals([])
        self.counter()
        say("100 orders are written with strong consistency.")
        for path, text in ORDERS.items():
            self.expect(204, self.ask(path, "PUT", text))
        if len(self.folder.map()["nodes"]) < 3:
            say("With fewer than three nodes there is nothing to kill. Try QUORATE_NODES=3.")
        else:
            self.failure()
        if any(self.ask(path).body != text for path, text in ORDERS.items()):
            raise self.surprise("not every order is there")
        say("All 100 orders are there.")

    def surprise(self, what: str) -> Failure:
        return Failure(f"{what}; logs are in {self.folder.path}")

    def ask(self, path: str, method: str = "GET", body: Optional[str] = None,
            headers: Optional[Dict[str, str]] = None) -> Answer:
        return self.processes.ask("proxy-1", path, method, body, headers)

    def expect(self, status: int, answer: Answer) -> Answer:
        if answer.status != status:
            raise self.surprise(f"expected status {status}, got {answer.status or 'no answer'}: "
                                f"{answer.body.strip()}")
        return answer

    def show(self, status: int, path: str, put: str = "", post: str = "", key: str = "") -> None:
        """Prints, sends and checks a request: a PUT of `put`, a POST of `post`, or else a GET.
        `key` is its Idempotency-Key."""
        words, headers = [], {}
        if key:
            headers["Idempotency-Key"] = f'"{key}"'
            words += ["-H", f'Idempotency-Key: "{key}"']
        if post:
            headers["Content-Type"] = "application/json"
            words += ["--json", post]
        if put:
            words += ["-X", "PUT", "--data-binary", put]
        words.append(self.folder.url("proxy-1") + path)
        say(f"  $ {self.folder.curl('admin')} -i {' '.join(map(quoted, words))}")
        answer = self.ask(path, "PUT" if put else "POST" if post else "GET", put or post or None,
                          headers)
        self.expect(status, answer)
        lines = [f"{name}: {text}" for name, text in answer.headers.items()
                 if name in SHOWN_HEADERS]
        for line in [f"HTTP/1.1 {status} {answer.reason}", *lines, *answer.body.splitlines()]:
            print(f"    {line}")

    def levels(self) -> None:
        say("A value, written and read with strong consistency. The receipt shows which replicas "
            "took part:")
        self.show(204, f"{GREETING}?level=strong", put="hello, quorum")
        self.show(200, f"{GREETING}?level=strong")
        say("The same cluster, eventual consistency: one replica answers, nobody waits for the "
            "others\n(a read that follows at once may find nothing; a moment later all have it).")
        self.show(204, f"{WALL}?level=eventual", put="hi")
        wait_until(lambda: self.ask(f"{WALL}?level=all").status == 200, MOMENT_SECONDS)
        self.show(200, f"{WALL}?level=eventual")
        receipt = self.expect(200, self.ask(WALL)).headers["consistency-receipt"]
        replicas = int(re.findall(r"\bn=(\d+)", receipt)[0])
        most = replicas // 2 + 1
        say(f"Or give the numbers yourself. The key has N = {replicas} replicas, and with "
            "R + W > N a read sees the write:")
        self.show(204, f"{WALL}?w={most}", put="hi")
        self.show(200, f"{WALL}?r={most}")

    def withdrawals(self, victims: List[str]) -> None:
        """Runs two withdrawals that have read the same balance. Exactly one must succeed, even if
        the `victims` are killed meanwhile."""
        self.expect(204, self.ask(ALICE, "PUT", "100"))
        tag = self.expect(200, self.ask(ALICE)).headers["etag"]
        proxies = dict(zip(("30", "40"), self.folder.names("proxy") * 2))
        print()
        with concurrent.futures.ThreadPoolExecutor() as pool:
            calls = {}
            for balance, proxy in proxies.items():
                print(f"  $ {self.folder.curl('admin')} -X PUT -d {balance} -H 'If-Match: {tag}' "
                      f"{self.folder.url(proxy)}{ALICE} &")
                calls[balance] = pool.submit(self.processes.ask, proxy, ALICE, "PUT", balance,
                                             {"If-Match": tag})
            for name in victims:
                print(f"  $ kill -9 $(cat {quoted(self.folder.path / f'{name}.pid')})")
                self.processes.send(name, signal.SIGKILL)
        statuses = {balance: call.result().status for balance, call in calls.items()}
        left = self.ask(ALICE).body
        print("    answers:", *(f"balance {text}: {status}" for text, status in statuses.items()))
        print(f"    balance: {left}")
        if sorted(statuses.values()) != [204, 412] or statuses.get(left) != 204:
            raise self.surprise("that is not one withdrawal")

    def counter(self) -> None:
        say("A counter needs no reading first: take 50, not below 0, and once however often it is "
            "sent in ten minutes.")
        # Bob's account and the Idempotency-Key are new in each run, so that the results repeat.
        self.ask("/v1/kv/bank/bob", "DELETE")
        path, cheque = "/v1/counters/bank/bob:add", f"cheque-{time.time_ns() // 1000000}"
        self.show(200, path, post='{"by":100}')
        for _ in range(2):
            self.show(200, path, post='{"by":-50,"min":0}', key=cheque)
        self.show(412, path, post='{"by":-60,"min":0}')

    def choose_victims(self) -> List[str]:
        """Returns the nodes to kill: all of zone b if there are three or more zones. Otherwise it
        is one node that has a replica of the greeting, preferably the second."""
        names = self.folder.names("node")
        zone = [node["name"] for node in self.folder.map()["nodes"]
                if node.get("zone") == "b" and node["name"] in names]
        if zone and len(set(self.folder.zones())) >= 3:
            return zone
        receipt = self.expect(200, self.ask(f"{GREETING}?level=all")).headers["consistency-receipt"]
        holders = re.findall(r'"([^"]+)"', receipt.partition("replicas=(")[2].partition(")")[0])
        return [name for name in names[1:] + names[:1] if name in holders][:1]

    def failure(self) -> None:
        victims = self.choose_victims()
        what = victims[0] if len(victims) == 1 else f"zone b ({' '.join(victims)})"
        say(f"The same two withdrawals again, and {what} is killed in between, with kill -9.")
        self.withdrawals(victims)
        for name in victims:
            if not self.processes.await_end(name, MOMENT_SECONDS):
                raise Failure(f"{name} does not die")
        say("Two of three are a quorum: strong requests still work, and so do eventual ones.")
        self.show(204, f"{GREETING}?level=strong", put="still here")
        self.show(200, f"{GREETING}?level=strong")
        self.show(200, f"{WALL}?level=eventual")
        say("Nothing is downgraded silently: a request for all replicas is told that one is "
            "missing.")
        self.show(503, f"{GREETING}?level=all")
        say(f"{what} comes back.")
        for name in victims:
            self.processes.start(name)
        self.processes.await_ready(victims)
        self.processes.await_links()
        self.show(200, f"{GREETING}?level=strong")
