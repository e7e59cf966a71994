"""The processor time that a call costs its caller, with each client library. See libraries.md."""
import argparse
import asyncio
import contextlib
import http.client
import importlib
import json
import os
import pathlib
import statistics
import subprocess
import sys
import time
from typing import Any, Callable, Iterator

import machine
import peers
from report import markdown_table, publish
from systems import HERE, ROOT, prepare, quorate_cluster, releases

CALLS = ("read", "write", "20 keys", "page of 20")
COUNT, TASKS, VALUE = 200, 20, 100 * "x"
KEYS = [f"key-{number}" for number in range(20)]
EVENTUAL = {"level": "eventual"}
Calls = list[Callable[[], Any]]  # in the order of CALLS


def find_libraries(commit: str, parent: pathlib.Path) -> pathlib.Path:
    """Returns the folder api/clients of a commit, or that of this checkout."""
    return releases.copy_libraries(commit, parent) if commit else ROOT / "api/clients"


def calls_of_library(q: Any, collect: Callable[[Any], Any]) -> Calls:
    return [lambda: q.get("cache", KEYS[0], **EVENTUAL),
            lambda: q.put("cache", "written", VALUE, **EVENTUAL),
            lambda: q.get_many("cache", KEYS, **EVENTUAL),
            lambda: collect(q.entries("social", "page", limit=20, **EVENTUAL))]


def calls_of_redis(client: Any) -> Calls:
    return [lambda: client.get(KEYS[0]), lambda: client.set("written", VALUE),
            lambda: client.mget(KEYS), lambda: client.lrange("page", 0, 19)]


def calls_of_http(port: int) -> Calls:
    connection = http.client.HTTPConnection("127.0.0.1", port)

    def ask(method: str, path: str, body: str | None = None) -> bytes:
        connection.request(method, f"/v1/{path}level=eventual", body and body.encode())
        answer = connection.getresponse()
        assert answer.status < 300, answer.read()
        return answer.read()

    return [lambda: ask("GET", f"kv/cache/{KEYS[0]}?"),
            lambda: ask("PUT", "kv/cache/written?", VALUE),
            lambda: json.loads(ask("POST", "kv/cache:get?values=bytes&",
                                   json.dumps({"names": KEYS}))),
            lambda: json.loads(ask("GET", "timelines/social/page?limit=20&values=bytes&"))]


def in_thread(call: Callable[[], Any]) -> None:
    for _ in range(COUNT):
        call()


async def in_tasks(call: Callable[[], Any]) -> None:
    async def repeat() -> None:
        for _ in range(COUNT // TASKS):
            await call()
    await asyncio.gather(*(repeat() for _ in range(TASKS)))


async def as_list(entries: Any) -> list[Any]:
    return [entry async for entry in entries]


def measure(clients: dict[str, Calls], repeat: Callable[[Any], Any], rounds: int) \
        -> dict[str, list[list[float]]]:
    """Returns the microseconds of each round, for each client and call. The first one warms up."""
    costs: dict[str, list[list[float]]] = {name: [[] for _ in CALLS] for name in clients}
    for number in range(rounds + 1):
        for place in range(len(CALLS)):
            for name, calls in clients.items():
                before = time.process_time()
                repeat(calls[place])
                costs[name][place] += [1e6 * (time.process_time() - before) / COUNT] * (number > 0)
    return costs


def rows(port: int, redis_port: int, folders: dict[str, pathlib.Path], modules: dict[str, Any],
         rounds: int) -> Iterator[list[str]]:
    redis, redis_asyncio = map(importlib.import_module, ("redis", "redis.asyncio"))
    url, plain = f"http://127.0.0.1:{port}", redis.Redis(port=redis_port)
    with modules["Quorate"].Quorate(url, timeout=60) as q:
        for key in KEYS:
            q.put("cache", key, VALUE, level="all")
            q.append("social", "page", VALUE, level="all")
            plain.set(key, VALUE)
            plain.lpush("page", VALUE)
    threads = {name: calls_of_library(module.Quorate(url, timeout=60), list)
               for name, module in modules.items()}
    tasks = {name: calls_of_library(module.AsyncQuorate(url, timeout=60), as_list)
             for name, module in modules.items()}
    with asyncio.Runner() as runner:
        results = {
            "Python": measure({**threads, "http.client": calls_of_http(port),
                               "redis-py": calls_of_redis(plain)}, in_thread, rounds),
            "asyncio": measure({**tasks, "redis-py": calls_of_redis(redis_asyncio.Redis(
                port=redis_port))}, lambda call: runner.run(in_tasks(call)), rounds)}
    results["Node.js"] = json.loads(subprocess.check_output(
        ["node", pathlib.Path(__file__).with_suffix(".mjs"), json.dumps({
            "url": url, "redisPort": redis_port, "rounds": rounds,
            "libraries": {name: str(folder / "javascript/quorate.js")
                          for name, folder in folders.items()}})],
        env={"NODE_PATH": "/usr/share/nodejs", **os.environ}))
    for language, costs in results.items():
        for name, calls in costs.items():
            yield [f"{language}, {name}", *(f"{statistics.median(one):.0f}" for one in calls)]


def main(words: list[str]) -> int:
    parser = argparse.ArgumentParser(prog="run --libraries", description=__doc__)
    parser.add_argument("--rounds", type=int, default=5, help="in which the clients take turns (5)")
    parser.add_argument("--beside", metavar="COMMIT", help="also measure the libraries of this one")
    parser.add_argument("--report", action="store_true",
                        help="also write the table into libraries.md")
    arguments = parser.parse_args(words)
    if arguments.rounds < 1:
        parser.error("it needs at least one round")
    prepare()
    commits = {"Quorate": "", **({f"Quorate of {arguments.beside}": arguments.beside}
                                 if arguments.beside else {})}
    with quorate_cluster.Cluster() as cluster, contextlib.ExitStack() as stack:
        redis_port = cluster.ports.take()
        redis = stack.enter_context(subprocess.Popen(
            [peers.program_of("redis"), "--bind", "127.0.0.1", "--port", str(redis_port), "--save",
             ""], stdout=subprocess.PIPE, cwd=cluster.folder,
            preexec_fn=quorate_cluster.die_with_parent))
        stack.callback(redis.kill)
        if not any(b"Ready to accept" in line for line in redis.stdout or ()):
            raise SystemExit("Redis did not start")
        folders = {name: find_libraries(commit, cluster.folder) for name, commit in commits.items()}
        modules = {name: releases.import_library(folder, f"library{place}")
                   for place, (name, folder) in enumerate(folders.items())}
        table = markdown_table(["client", *CALLS], list(rows(
            cluster.proxies[0].http_port, redis_port, folders, modules, arguments.rounds)), True)
    print(table)
    if arguments.report:
        publish(HERE / "libraries.md", "libraries", machine.describe(sys.executable, "node"), table)
    return 0
