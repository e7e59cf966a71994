"""A client that carries its session token from each answer to the next request."""
import time

from chance import drawn
from client import target
from cluster import TIMEOUT_MS

CHANCE = drawn("sessions")
NAMESPACE = "cache"


class Session:
    """A client that sends the last token it was given, each time through some proxy. Records what
    it saw if there is a history for it."""

    def __init__(self, clients, number=0, history=None, timeout_ms=TIMEOUT_MS):
        self.clients, self.number, self.history = clients, number, history
        self.timeout = f"timeout={timeout_ms}ms"
        self.token = None

    def request(self, method, path, body=None, headers=None):
        headers = dict(headers or {})
        if self.token:
            headers["Session-Token"] = self.token
        began = time.monotonic_ns()
        answer = CHANCE.choice(self.clients).request(method, path, body=body, headers=headers)
        if answer.headers["Session-Token"]:
            self.token = answer.headers["Session-Token"]
        return answer, began, time.monotonic_ns()

    def get(self, key, query="level=session", namespace=NAMESPACE):
        answer, began, ended = self.request("GET", target(namespace, key,
                                                          f"{query}&{self.timeout}"))
        if answer.status in (200, 404):
            value = answer.body.decode() if answer.status == 200 else None
            self.record("get", key, value, "ok", answer, began, ended)
        return answer

    def put(self, key, value, query="level=session", namespace=NAMESPACE, **options):
        answer, began, ended = self.request("PUT", target(namespace, key,
                                                          f"{query}&{self.timeout}"),
                                            body=value, **options)
        outcome = "ok" if answer.status == 204 else (answer.problem or {}).get("outcome", "unknown")
        self.record("put", key, value, outcome, answer, began, ended)
        return answer

    def record(self, kind, key, value, outcome, answer, began, ended):
        if self.history is None:
            return
        version = (answer.receipt or {}).get("version") if outcome == "ok" else None
        self.history.append({"id": len(self.history) + 1, "process": self.number,
                             "session": self.number, "key": key, "op": kind, "level": "session",
                             "value": value, "call": began, "return": ended, "outcome": outcome,
                             "version": version})
