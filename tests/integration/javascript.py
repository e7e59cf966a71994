"""The client for JavaScript, for tests that are written for the one for Python: calls go to a
process of Node.js (serve_javascript.mjs), and results and errors come back as the module quorate
has them.
"""
from __future__ import annotations

import base64
import importlib
import itertools
import json
import os
import pathlib
import queue
import re
import shutil
import subprocess
import threading
import typing

import beat

quorate: typing.Any = importlib.import_module("quorate")

NODE = shutil.which("node")
FOLDER = pathlib.Path(__file__).resolve().parent
GENERATORS = {"keys", "items", "follow", "follow_prefix"}
IN_SECONDS = {"timeout", "ttl"}
FACTS = ("slug", "status", "outcome", "title", "detail", "remedy")
Reply = typing.Dict[str, typing.Any]


class Program:
    """The process. Each line is a call or its answer."""

    def __init__(self, **environment: str) -> None:
        assert NODE
        self.process = subprocess.Popen([NODE, FOLDER / "serve_javascript.mjs"], text=True,
                                        stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                        env={**os.environ, **environment})
        beat.wait_for(self.process)
        self.replies: typing.Dict[int, "queue.SimpleQueue[Reply]"] = {}
        self.numbers, self.lock = itertools.count(), threading.Lock()
        threading.Thread(target=self._read, daemon=True).start()

    def _read(self) -> None:
        assert self.process.stdout
        for line in self.process.stdout:
            reply = json.loads(line, object_hook=_from_json)
            self.replies.pop(reply["number"]).put(reply)
        for waiting in list(self.replies.values()):
            waiting.put({"crash": "the program has ended"})

    def call(self, target: int, method: str, *arguments: typing.Any) -> typing.Any:
        """Calls a method of an object that the program keeps; 0: the constructor."""
        with self.lock:
            number = next(self.numbers)
            waiting = self.replies[number] = queue.SimpleQueue()
            assert self.process.stdin
            line = {"number": number, "target": target, "method": method, "arguments": arguments}
            self.process.stdin.write(json.dumps(line, default=_to_json) + "\n")
            self.process.stdin.flush()
        reply = waiting.get()
        if "crash" in reply:
            kind = TypeError if reply["crash"].startswith("TypeError") else AssertionError
            raise kind(reply["crash"])
        if "error" in reply:
            raise _error(reply["error"])
        return reply.get("result")

    def close(self) -> None:
        assert self.process.stdin and self.process.stdout
        self.process.stdin.close()
        self.process.wait()
        self.process.stdout.close()


class Client:
    """Has the methods of quorate.Quorate."""

    def __init__(self, program: Program, urls: typing.Any, **options: typing.Any) -> None:
        self.program = program
        self.target = program.call(0, "Quorate", urls, _options(options))

    def __getattr__(self, name: str) -> typing.Callable[..., typing.Any]:
        def call(*arguments: typing.Any, **options: typing.Any) -> typing.Any:
            if name == "add":
                arguments = (*arguments[:2], _exact(arguments[2] if arguments[2:] else 1))
            return self.program.call(self.target, _camel(name), *arguments, _options(options))

        def generate(*arguments: typing.Any, **options: typing.Any) -> typing.Iterator[typing.Any]:
            generator = call(*arguments, **options)
            while not (step := self.program.call(generator, "next"))["done"]:
                yield step["value"]
        return generate if name in GENERATORS else call

    def __enter__(self) -> Client:
        return self

    def __exit__(self, *_: object) -> None:
        pass

    def close(self) -> None:
        """There is nothing to close: idle connections end by themselves."""


def _camel(name: str) -> str:
    return re.sub(r"_(\w)", lambda match: match[1].upper(), name)


def _options(options: typing.Dict[str, typing.Any]) -> typing.Dict[str, typing.Any]:
    return {_camel(name): 1000 * value if name in IN_SECONDS else value
            for name, value in options.items() if value is not None}


def _exact(number: int) -> typing.Any:
    """JavaScript would round it."""
    return {"$number": str(number)} if abs(number) > 2 ** 53 else number


def _to_json(value: bytes) -> typing.Dict[str, str]:
    return {"$bytes": base64.b64encode(value).decode()}


def _from_json(members: typing.Dict[str, typing.Any]) -> typing.Any:
    if "$bytes" in members:
        return base64.b64decode(members["$bytes"])
    if "$number" in members:
        return int(members["$number"])
    if "$value" in members:
        of = members["$value"]
        return quorate.Value(of["bytes"], of["etag"], of["contentType"],
                             None if of["ttl"] is None else of["ttl"] / 1000)
    return members


def _error(facts: typing.Dict[str, typing.Any]) -> Exception:
    error = getattr(quorate, facts["name"])(*(facts[name] for name in FACTS))
    error.etag, error.operation = facts.get("etag"), facts.get("operation")
    error.line = facts.get("line")
    error.idempotency_key = facts.get("idempotencyKey")
    return typing.cast(Exception, error)
