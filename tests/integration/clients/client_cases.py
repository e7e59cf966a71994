"""Plays the steps of client_cases.yaml, which says what they mean, with a client library."""
from __future__ import annotations

import concurrent.futures
import dataclasses
import functools
import multiprocessing
import re
import secrets
import string
import threading
from typing import Any, Callable, Iterator

import yaml

import beat
from clients import javascript
from clients.javascript import quorate
from cluster import in_threads, wait_until
from traffic.faulty_relay import FaultyRelay

LONG = 60  # seconds: the cases are about what is answered, not how soon
METHODS = [name for name in vars(quorate.Quorate)
           if name[0] != "_" and name not in ("close", "session", "lock", "snapshot")]
# Members of a step that are no options of its call.
WORDS = {"gives", "raises", "error", "receipt", "as", "begin", "by", "in", "cancel"}
Step = dict[str, Any]


@dataclasses.dataclass
class Tagged:
    tag: str
    value: Any


class _Loader(yaml.SafeLoader):
    def tagged(self, tag: str, node: Any) -> Tagged:
        is_list = isinstance(node, yaml.SequenceNode)
        if isinstance(node, yaml.MappingNode):
            return Tagged(tag, self.construct_mapping(node, deep=True))
        return Tagged(tag, self.construct_sequence(node, deep=True) if is_list else node.value)


_Loader.add_multi_constructor("!", _Loader.tagged)
SUITE = yaml.load((javascript.FOLDER / "client_cases.yaml").read_text(), _Loader)


def is_like(got: Any, expected: Any) -> bool:
    """Of an object or a dict only the members that are expected count. Text matches its bytes."""
    if isinstance(expected, Tagged):
        if expected.tag == "between":
            return got is not None and bool(expected.value[0] <= got <= expected.value[1])
        if expected.tag == "unlike":
            return not is_like(got, expected.value[0])
        if expected.tag == "matches":
            return isinstance(got, str) and bool(re.search(expected.value, got))
        return is_like(sorted(got), sorted(expected.value[0]))
    if isinstance(expected, dict):
        return got is not None and all(
            is_like(got.get(name) if isinstance(got, dict) else getattr(got, name), member)
            for name, member in expected.items())
    if isinstance(expected, list):
        return isinstance(got, (list, tuple)) and len(got) == len(expected) and \
            all(map(is_like, got, expected))
    if isinstance(got, quorate.Value):
        return is_like(got.value, expected)
    if isinstance(got, (str, bytes)) and isinstance(expected, (str, bytes)):
        got, expected = (one.encode(errors="surrogateescape") if isinstance(one, str) else one
                         for one in (got, expected))
    return bool(got == expected)


def expect(got: Any, expected: Any, step: object) -> None:
    assert is_like(got, expected), f"{step}\nexpected {expected!r:.1000}\ngot {got!r:.1000}"


_inherited: Callable[[int], Any]  # what the workers of a pool call: it cannot be pickled


def _call_inherited(number: int) -> Any:
    return _inherited(number)


def in_processes(function: Callable[[int], Any], count: int) -> list[Any]:
    """Results and exceptions come back pickled."""
    global _inherited
    _inherited = function
    with multiprocessing.get_context("fork").Pool(count) as pool:
        return pool.map_async(_call_inherited, range(count), 1).get(4 * LONG)


class Play:
    """One case. `test` has the cluster, makes clients, and cleans up."""

    def __init__(self, test: Any, relay: FaultyRelay | None = None, **options: Any) -> None:
        self.test, self.cluster, self.relay = test, test.cluster, relay
        self.names: dict[str, Any] = {"k": f"case-{secrets.token_hex(4)}-"}
        self.client = self.connect(**options)
        self.metrics: list[str] = []  # of each proxy, when a step last began in the background
        self.followed: dict[Any, Any] = {}  # what the last catch_up was told

    def connect(self, **options: Any) -> Any:
        urls = [self.relay.url] if self.relay else \
            [f"http://127.0.0.1:{proxy.http_port}" for proxy in self.cluster.proxies]
        client = self.test.make(urls, **{"timeout": LONG, **options})
        self.test.addCleanup(client.close)
        return client

    def fill(self, value: Any, **more: Any) -> Any:
        """With names replaced by what they stand for, and tags by what they make."""
        names = {**self.names, **more}
        if isinstance(value, str):
            return names[value[1:]] if value[:1] == "$" and value[1:] in names else \
                string.Template(value).safe_substitute(names)
        if isinstance(value, list):
            return [self.fill(member, **more) for member in value]
        if isinstance(value, dict):
            return {name: self.fill(member, **more) for name, member in value.items()}
        if not isinstance(value, Tagged):
            return value
        if value.tag == "each":
            return [self.fill(value.value[1], **{**more, "i": f"{number:05}"})
                    for number in range(value.value[0])]
        inner = self.fill(value.value, **more)
        makers: dict[str, Callable[[], Any]] = {
            "hex": lambda: bytes.fromhex(inner), "iterator": lambda: iter(inner),
            "times": lambda: inner[0] * inner[1], "joined": lambda: sum(inner[1:], inner[0]),
            "bytes": lambda: inner.encode(), "function": lambda: id,
            "reads": lambda: lambda draft: draft.get("bank", "k"),
            "line": lambda: self.line(inner), "appends": lambda: self.appending(*inner),
            "undefined": lambda: javascript.UNDEFINED if self.test.program else None}
        if value.tag == "joined" and not isinstance(inner[0], list):
            return inner[0][:0].join(inner)
        return makers[value.tag]() if value.tag in makers else Tagged(value.tag, inner)

    def line(self, given: Step) -> Any:
        (op, arguments), *options = given.items()
        return javascript.Line(op, arguments, dict(options))

    def appending(self, end: str | None, *meanwhile: Step) -> Any:
        """A function for update(), which plays one of the steps each time, while there are any."""
        left = list(meanwhile)

        def function(old: Any) -> str | None:
            self.steps([left.pop(0)] if left else [])
            return None if end is None else (old.text if old else "") + end
        return javascript.Function(function)

    def with_lines(self, value: Any) -> Any:
        if isinstance(value, javascript.Line) and not self.test.program:
            return getattr(quorate.Line, value.op)(*value.arguments, **value.options)
        return list(map(self.with_lines, value)) if isinstance(value, list) else value

    def steps(self, steps: list[Step], **more: Any) -> None:
        for step in steps:
            if "begin" in step:
                self.metrics = self.read_metrics()
                future = self.names[step["begin"]] = concurrent.futures.Future()
                threading.Thread(target=self.in_background, args=(future, step, more),
                                 daemon=True).start()
            else:
                self.step(step, more)

    def in_background(self, future: Any, step: Step, more: dict[str, Any]) -> None:
        try:
            self.step(step, more)
            future.set_result(None)
        except BaseException as problem:  # raised again by the step that waits for this one
            future.set_exception(problem)

    def step(self, step: Step, more: dict[str, Any]) -> None:
        verb = next(iter(step))
        if verb == "standing":
            with beat.standing():
                self.steps(step["steps"], **more)
            return
        if "steps" in step:
            runs = {"threads": in_threads, "processes": in_processes,
                    "repeat": lambda function, count: list(map(function, range(count)))}
            name = "turn" if verb == "repeat" else "n"
            runs[verb](lambda number: self.steps(step["steps"], **{**more, name: str(number)}),
                       step[verb])
            return
        step = self.fill(step, **more)
        receipts: list[Any] = []
        try:
            if verb not in METHODS:
                result = getattr(self, "do_" + verb)(step[verb])
            elif step.get("in") == "pool":
                result, = in_processes(lambda _: self.call(step, receipts), 1)
            else:
                result = self.call(step, receipts)
        except (quorate.QuorateError, javascript.Cancelled, TypeError, ValueError) as error:
            kind = "TypeError" if isinstance(error, ValueError) else type(error).__name__
            if kind != step.get("raises"):
                raise AssertionError(f"{step!r:.1000}\nraises {error!r}") from error
            expect(vars(error), step.get("error", {}), step)
            result = getattr(error, "idempotency_key", None)
        else:
            assert "raises" not in step, f"{step!r:.1000}\ngives {result!r:.1000}"
            if "gives" in step:
                expect(result, step["gives"], step)
        if "receipt" in step:
            expect(receipts, [step["receipt"]] * max(len(receipts), 1), step)
        if "as" in step:
            self.names[step["as"]] = result

    def call(self, step: Step, receipts: list[Any] | None = None) -> Any:
        method, *others = step
        options = {name: step[name] for name in others if name not in WORDS}
        if "receipt" in step and receipts is not None:
            options["on_receipt"] = receipts.append
        if "cancel" in step:
            options["signal"] = step["cancel"]
        client = step.get("by", self.client)
        result = getattr(client, method)(*self.with_lines(step[method]), **options)
        if method.startswith("follow"):
            self.test.addCleanup(result.close)
            return result
        return list(result) if isinstance(result, Iterator) else result

    def processes(self, names: list[str]) -> list[Any]:
        return [one for one in self.cluster.processes() if one.name in names]

    def read_metrics(self) -> list[str]:
        return [proxy.get("/metrics")[2].decode() for proxy in self.cluster.proxies]

    def do_kill(self, names: list[str]) -> None:
        for process in self.processes(names):
            process.kill()

    def do_stop(self, names: list[str]) -> None:
        for process in self.processes(names):
            process.terminate()

    def do_start(self, names: list[str]) -> None:
        for process in self.processes(names):
            process.start(wait=False)
        for process in self.processes(names):
            process.wait_ready()

    def do_pause(self, names: list[str]) -> None:
        for process in self.processes(names):
            self.test.addCleanup(lambda one=process: one.is_running() and one.resume())
            process.pause()

    def do_resume(self, names: list[str]) -> None:
        for process in self.processes(names):
            process.resume()

    def do_forget_sessions(self, _: None) -> str:
        key = secrets.token_hex(16)
        for proxy in self.cluster.proxies:
            proxy.terminate()
            text = re.sub("session_key.*\n", "", proxy.config.read_text())
            proxy.config.write_text(f'{text}session_key = "{key}";\n')
            proxy.start()
        return key

    def do_until(self, metric: str) -> str:
        def total(text: str) -> float:
            return sum(map(float, re.findall(rf"^{metric} (\S+)$", text, re.M)))

        def names() -> list[str]:
            texts = zip(self.cluster.proxies, self.metrics, self.read_metrics())
            return [proxy.name for proxy, old, new in texts if total(new) > total(old)]
        return str(wait_until(names, 30, f"a proxy counts {metric}")[0])

    def do_end(self, future: Any) -> None:
        future.result(4 * LONG)

    def do_connect(self, options: dict[str, Any]) -> Any:
        return self.connect(**options)

    def do_session(self, token: str | None) -> Any:
        return self.connect().session(token)

    def do_member(self, path: list[Any]) -> Any:
        return functools.reduce(
            lambda of, step: of[step] if isinstance(of, (list, tuple, dict)) else getattr(of, step),
            path)

    def do_signal(self, _: None) -> Any:
        return javascript.Signal(self.test.program)

    def do_close(self, follower: Any) -> None:
        follower.close()

    def do_take(self, given: list[Any]) -> list[Any]:
        follower, count = given
        return [change for _, change in zip(range(count), follower)]

    def do_catch_up(self, follower: Any, known: dict[Any, Any] | None = None) -> dict[str, Any]:
        state = self.followed = {}
        for page in follower:
            page = page if isinstance(page, dict) else vars(page)
            for change in page["changes"]:
                kind, name, member, value = (change if isinstance(change, dict) else
                                             vars(change)).values()
                # Deleting an entry also names an id that never had one.
                if kind != "timeline" or value or member in self.names.values():
                    state[kind, name, member or ""] = value
            if page["complete"]:
                self.names["position"] = page["position"]
                break
        news = [[*key, state[key]] for key in sorted(state)
                if key[0] != "key" or (key, state[key]) not in (known or {}).items()]
        assert len(state) - len(news) <= 100, "more than a few earlier keys are repeated"
        return {"count": len(news), "last": news[-7:]}

    def do_catch_up_again(self, follower: Any) -> dict[str, Any]:
        return self.do_catch_up(follower, known=self.followed)

    def do_see_list_ends(self, _: None) -> None:
        for proxy in self.cluster.proxies:
            wait_until(lambda: proxy.get("/v1/changes/bank?since=now&level=all")[0] == 200, LONG,
                       "all nodes answer")

    def do_lose_positions(self, _: None) -> None:
        for setting in {"QUORATE_NODE_CHANGES_BYTES": "0"}, {}:
            self.do_stop([node.name for node in self.cluster.nodes])
            for node in self.cluster.nodes:
                node.environment = setting
            self.do_start([node.name for node in self.cluster.nodes])
        # A new position that lacks a node would meet the gap in that node's list, too.
        self.cluster.wait_for_links()

    def do_relay(self, faults: list[str | None]) -> None:
        assert self.relay
        self.relay.plan(faults[:-1], faults[-1])

    def do_deliver(self, _: None) -> list[int]:
        assert self.relay
        return self.relay.deliver()

    def do_age(self, seconds: float) -> None:
        assert self.relay
        self.relay.lead += seconds

    def do_sent(self, count: int) -> list[str]:
        relay = self.relay
        assert relay
        wait_until(lambda: len(relay.requests) >= count, 30, f"{count} requests are sent")
        return relay.requests
