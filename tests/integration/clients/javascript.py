"""The client for JavaScript with the methods of the one for Python: calls go to
serve_javascript.mjs, in Node.js or in a browser, and results and errors come back as the module
quorate has them.
"""
from __future__ import annotations

import base64
import concurrent.futures
import contextlib
import dataclasses
import functools
import http.server
import importlib
import itertools
import json
import math
import os
import pathlib
import queue
import re
import shutil
import subprocess
import sys
import threading
import types
from typing import Any, Callable, Iterator

import beat
from clients import browser

FOLDER = pathlib.Path(__file__).resolve().parent
ROOT = FOLDER.parents[2]
sys.path.insert(0, str(ROOT / "api" / "clients" / "python"))
quorate: Any = importlib.import_module("quorate")

NODE = shutil.which("node")
GENERATORS = {"keys", "items", "entries", "elements", "follow", "follow_prefix", "follow_timeline",
              "follow_changes", "merged_entries", "bookings", "names"}
IN_SECONDS = {"timeout", "ttl", "wait"}
FACTS = ("slug", "status", "outcome", "title", "detail", "remedy")
UNDEFINED = {"$undefined": True}
Reply = dict[str, Any]


class Cancelled(Exception):
    """The signal of the call was aborted."""


@dataclasses.dataclass
class Line:
    """What the program makes a Line of."""

    op: str
    arguments: list[Any]
    options: dict[str, Any]


@dataclasses.dataclass
class Function:
    """A callback whose result the client waits for."""

    function: Callable[[Any], Any]

    def __call__(self, value: Any) -> Any:
        return self.function(value)


class Program:
    """Where the client runs. Each line is a call, its answer, or the call of a callback."""

    def __init__(self) -> None:
        self.replies: dict[int, concurrent.futures.Future[Reply]] = {}
        self.callbacks: list[Callable[[Any], object]] = []
        self.numbers, self.lock = itertools.count(), threading.Lock()

    def send(self, line: str) -> None:
        raise NotImplementedError

    def receive(self, line: str | bytes) -> None:
        reply = json.loads(line, object_hook=_from_json)
        if "resolver" in reply:  # in a thread, since the function may call the client
            threading.Thread(target=self.resolve, args=(reply,), daemon=True).start()
        elif "callback" in reply:
            self.callbacks[reply["callback"]](reply["value"])
        else:
            self.replies.pop(reply["number"]).set_result(reply)

    def resolve(self, request: Reply) -> None:
        try:
            result = self.callbacks[request["callback"]](request["value"])
        except Exception as error:
            self.call(request["resolver"], "reject", repr(error))
        else:
            self.call(request["resolver"], "resolve", result)

    def call(self, target: int, method: str, *arguments: Any) -> Any:
        """Calls a method of an object that the program keeps; 0: a constructor."""
        with self.lock:
            number = next(self.numbers)
            waiting = self.replies[number] = concurrent.futures.Future()
            self.send(json.dumps({"number": number, "target": target, "method": method,
                                  "arguments": self.to_json(arguments)}))
        reply = waiting.result()
        if "crash" in reply:
            kinds = {"TypeError": TypeError, "AbortError": Cancelled}
            raise kinds.get(reply["crash"], AssertionError)(reply["text"])
        if "error" in reply:
            raise _error(reply["error"])
        return reply.get("result")

    def to_json(self, value: Any) -> Any:
        if isinstance(value, dict):
            return {name: self.to_json(member) for name, member in value.items()}
        if isinstance(value, (list, tuple)):
            return [self.to_json(member) for member in value]
        if isinstance(value, Line):
            return {"$line": self.to_json([value.op, *value.arguments, _options(value.options)])}
        if isinstance(value, Signal):
            return {"$signal": value.target}
        if isinstance(value, Iterator):
            return {"$iterator": self.to_json(list(value))}
        if isinstance(value, bytes):
            return {"$bytes": base64.b64encode(value).decode()}
        if isinstance(value, int) and abs(value) > 2 ** 53:
            return {"$bigint": str(value)}
        if isinstance(value, float) and not math.isfinite(value):
            return {"$number": json.dumps(value)}
        if callable(value):
            self.callbacks.append(value)
            kind = "$function" if isinstance(value, Function) else "$callback"
            return {kind: len(self.callbacks) - 1}
        return value


class Node(Program):
    def __init__(self, **environment: str) -> None:
        super().__init__()
        assert NODE
        command = [NODE, str(FOLDER / "serve_javascript.mjs")]
        self.process = subprocess.Popen(command, text=True,
                                        stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                        env={**os.environ, **environment})
        beat.wait_for(self.process)
        threading.Thread(target=self._read, daemon=True).start()

    def _read(self) -> None:
        assert self.process.stdout
        with self.process.stdout as lines:
            for line in lines:
                self.receive(line)
        for waiting in list(self.replies.values()):
            waiting.set_result({"crash": "", "text": "the program has ended"})

    def send(self, line: str) -> None:
        print(line, file=self.process.stdin, flush=True)

    def close(self) -> None:
        assert self.process.stdin
        self.process.stdin.close()
        self.process.wait()


class _Files(http.server.SimpleHTTPRequestHandler):
    """The project's files, and the lines to and from the page."""

    protocol_version, disable_nagle_algorithm = "HTTP/1.1", True
    server: Any

    def do_GET(self) -> None:
        if self.path == "/":
            self.answer("<script type=module "
                        "src=tests/integration/clients/serve_javascript.mjs></script>")
        elif self.path == "/next":
            self.answer(self.server.page.lines.get())
        else:
            super().do_GET()

    def do_POST(self) -> None:
        self.server.page.receive(self.rfile.read(int(self.headers["Content-Length"])))
        self.answer("")

    def answer(self, text: str) -> None:
        self.wfile.write(b"HTTP/1.1 200 OK\r\nContent-Type: text/html\r\nContent-Length: %d\r\n\r\n"
                         b"%s" % (len(text), text.encode()))

    def log_message(self, *_: Any) -> None:
        pass


class Page(Program):
    """The page of an application, which has an origin of its own."""

    def __init__(self) -> None:
        super().__init__()
        self.lines: queue.SimpleQueue[str] = queue.SimpleQueue()
        self.server: Any = http.server.ThreadingHTTPServer(
            ("127.0.0.1", 0), functools.partial(_Files, directory=str(ROOT)))
        self.server.page = self
        threading.Thread(target=self.server.serve_forever, daemon=True).start()
        self.origin = f"http://127.0.0.1:{self.server.server_port}"
        self.tab = browser.Browser()
        self.tab.call("Page.navigate", url=self.origin)
        # Nobody reads what it would report of each failed request, and then it would block.
        for domain in ("Page", "Runtime", "Log"):
            self.tab.call(f"{domain}.disable")

    def send(self, line: str) -> None:
        self.lines.put(line)

    def close(self) -> None:
        self.tab.close()
        self.server.shutdown()
        self.server.server_close()


class Signal:
    def __init__(self, program: Program) -> None:
        self.program, self.target = program, program.call(0, "AbortController")

    def close(self) -> None:
        self.program.call(self.target, "abort")


class Generator(Signal):
    """Ends when it is closed, like a Follower."""

    def __init__(self, program: Program, begin: Callable[[Signal], int]) -> None:
        super().__init__(program)
        self.generator = begin(self)

    def __iter__(self) -> Generator:
        return self

    def __next__(self) -> Any:
        try:
            step = self.program.call(self.generator, "next")
        except Cancelled:
            raise StopIteration from None
        if step["done"]:
            raise StopIteration
        return step["value"]


class Client:
    """Has the methods of quorate.Quorate."""

    def __init__(self, program: Program, urls: Any, target: int = 0, **options: Any) -> None:
        self.program = program
        self.target = target or program.call(0, "Quorate", urls, _options(options))

    def session(self, token: Any = None, **options: Any) -> Client:
        return Client(self.program, None,
                      self.program.call(self.target, "session", token, _options(options)))

    @contextlib.contextmanager
    def lock(self, namespace: str, key: str, **options: Any) -> Iterator[Client]:
        """The result has only the lock's transaction()."""
        taken: queue.SimpleQueue[Any] = queue.SimpleQueue()
        over = threading.Event()

        def work(lock: Reply) -> None:
            taken.put(Client(self.program, None, lock["target"]))
            over.wait()

        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            holder = pool.submit(self.program.call, self.target, "withLock", namespace, key,
                                 _options(options), Function(work))
            holder.add_done_callback(lambda _: taken.put(None))
            try:
                yield taken.get() or holder.result()
            finally:
                over.set()

    def transact(self, function: Any, **options: Any) -> Any:
        def work(given: Reply) -> Any:
            try:
                return function(types.SimpleNamespace(**{
                    name: functools.partial(self.program.call, given["draft"], name)
                    for name in ("get", "write")}))
            except Exception as error:
                raised.append(error)
                raise
        raised: list[Exception] = []
        try:
            done = self.program.call(self.target, "transact",
                                     Function(work) if callable(function) else function,
                                     _options(options))
        except AssertionError as crash:  # The function's own error has come back as a text.
            raise raised[-1] if raised else crash
        return quorate.Committed(done.get("value"), done["results"], done["wasMadeBefore"])

    def __getattr__(self, name: str) -> Any:
        if name in ("token", "was_reset"):
            return self.program.call(0, "read", self.target, _camel(name))

        def call(*arguments: Any, **options: Any) -> Any:
            return self.program.call(self.target, _camel(name), *arguments, _options(options))

        def generate(*arguments: Any, **options: Any) -> Generator:
            return Generator(self.program,
                             lambda signal: call(*arguments, signal=signal, **options))
        return generate if name in GENERATORS else call

    def close(self) -> None:
        """There is nothing to close: idle connections end by themselves."""


def _camel(name: str) -> str:
    return re.sub(r"_(\w)", lambda match: match[1].upper(), name)


def _options(options: dict[str, Any]) -> dict[str, Any]:
    return {_camel(name): 1000.0 * value if name in IN_SECONDS and type(value) in (int, float)
            else value for name, value in options.items()}


def _seconds(milliseconds: float | None) -> float | None:
    return None if milliseconds is None else milliseconds / 1000


def _from_json(members: dict[str, Any]) -> Any:
    if "$bytes" in members:
        return base64.b64decode(members["$bytes"])
    if "$bigint" in members:
        return int(members["$bigint"])
    if "$results" in members:
        return quorate.Results(*members["$results"])
    for kind in quorate.Booking, quorate.Statement:
        if members.keys() == {field.name for field in dataclasses.fields(kind)}:
            return kind(**members)
    if of := members.get("$value"):
        value = quorate.Value(of["bytes"], of["etag"], of["contentType"], _seconds(of["ttl"]),
                              of.get("receipt"))
        if "id" not in of:
            return value
        entry = quorate.Entry(**vars(value), id=of["id"], cursor=of.get("cursor"))
        assert entry.time.isoformat(timespec="milliseconds") == of["time"].replace("Z", "+00:00")
        return entry
    if of := members.get("$receipt"):
        receipt = quorate.Receipt(**{field.name: of[_camel(field.name)]
                                     for field in dataclasses.fields(quorate.Receipt)})
        assert (receipt.fell_back, receipt.waited_for) == (of["fellBack"], of["waitedFor"])
        assert receipt.waited == _seconds(of["waited"])
        return dataclasses.replace(receipt, bound=_seconds(receipt.bound))
    return members


def _error(facts: dict[str, Any]) -> Exception:
    error: Exception = getattr(quorate, facts["name"])(*(facts[name] for name in FACTS))
    for name in ("receipt", "etag", "value", "line", "failed_line", "earlier_outcome", "operation",
                 "idempotency_key", "entry_id", "missing", "request_id"):
        setattr(error, name, facts.get(_camel(name)))
    setattr(error, "ttl", _seconds(facts.get("ttl")))
    return error
