"""Starts and stops the processes of a local cluster, sends them requests, and waits for them."""
import contextlib
import functools
import http.client
import json
import os
import pathlib
import re
import signal
import ssl
import subprocess
import sys
import time
from typing import Any, Callable, Dict, List, NamedTuple, Optional

from quorate_command.cluster.client import Failure
from quorate_command.local.folder import Folder

READY_SECONDS = 30
CATCH_UP_SECONDS = 150  # a node whose data was rolled back needs this long to catch up
STOP_SECONDS = 20
MOMENT_SECONDS = 5
NODE_MEMORY_LEAST, NODE_MEMORY_MOST = 512 << 20, 1 << 30


class Answer(NamedTuple):
    """An HTTP response. If none came, the status is 0 and the body says why."""

    status: int
    reason: str
    headers: Dict[str, str]
    body: str


def wait_until(condition: Callable[[], object], seconds: float) -> bool:
    """Polls the condition, and returns whether it became true in time."""
    end = time.monotonic() + seconds
    while not condition():
        if time.monotonic() >= end:
            return False
        time.sleep(0.05)
    return True


def _memory_of_node(nodes: int) -> int:
    """The nodes share half the memory of the machine, or of its container."""
    memory = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE")
    with contextlib.suppress(OSError, ValueError):  # without a limit, the file says "max"
        memory = min(memory, int(pathlib.Path("/sys/fs/cgroup/memory.max").read_bytes()))
    return max(NODE_MEMORY_LEAST, min(NODE_MEMORY_MOST, memory // 2 // nodes))


def _arguments_of(pid: int) -> List[str]:
    try:
        return os.fsdecode(pathlib.Path(f"/proc/{pid}/cmdline").read_bytes()).split("\0")[:-1]
    except OSError:
        return []


def _folder_of(pid: int, name: str) -> Optional[pathlib.Path]:
    """Returns the folder of the cluster in which a process runs as `name`, or None if it is some
    other program. Its command line says where the folder was when it started, and its open log says
    where the folder is now."""
    settings = [word for word in _arguments_of(pid) if word.endswith(f"/{name}.conf")]
    if not settings:
        return None
    with contextlib.suppress(OSError):
        log = pathlib.Path(os.readlink(f"/proc/{pid}/fd/1"))
        if log.name.startswith(f"{name}.log") and log.with_name(f"{name}.conf").exists():
            return log.parent
    return pathlib.Path(settings[0]).parent


def _is_ending(pid: int) -> bool:
    """Returns whether a process is still exiting. Its command line disappears before its last
    thread releases ports and locks."""
    try:
        state = pathlib.Path(f"/proc/{pid}/stat").read_bytes().rpartition(b")")[2].split()[0]
        threads = len(os.listdir(f"/proc/{pid}/task"))
    except (OSError, IndexError):
        return False
    return not _arguments_of(pid) and (state != b"Z" or threads > 1)


class Processes:
    def __init__(self, folder: Folder) -> None:
        self.folder = folder
        self._children: Dict[str, subprocess.Popen] = {}

    def _noted_pid(self, name: str) -> int:
        text = self.folder.read(f"{name}.pid").strip()
        return int(text) if text.isascii() and text.isdigit() else 0

    def pid(self, name: str) -> Optional[int]:
        """Returns None unless the process runs. The pid file is not enough: its number may have
        been reused, and a copy of the folder has the pid files of the original."""
        child = self._children.get(name)
        if child and child.poll() is None:
            return child.pid  # its command line cannot be read while it loads a program
        pid = self._noted_pid(name)
        home = _folder_of(pid, name)
        try:
            return pid if home and home.samefile(self.folder.path) else None
        except FileNotFoundError:  # a move to another file system copies, and removes the original
            return pid
        except OSError:
            return None

    def check_for_copies(self) -> None:
        """A copy of the folder has the same identities and ports. If both ran, even in part, each
        cluster would take the other's nodes for its own."""
        cluster = self.folder.map().get("cluster") if self.folder.has("map.json") else None
        for pid in map(int, filter(str.isdecimal, os.listdir("/proc") if cluster else [])):
            found = re.search(r"\0--config\0/[^\0]*/((node|proxy)-[0-9]+)\.conf$",
                              "\0".join(_arguments_of(pid)))
            home = _folder_of(pid, found[1]) if found else None
            with contextlib.suppress(OSError, ValueError, KeyError, TypeError):
                if home and not home.samefile(self.folder.path) and \
                        json.loads((home / "map.json").read_bytes())["cluster"] == cluster:
                    raise Failure(
                        f"the same cluster is running in {home}, and two copies of a cluster "
                        "cannot run at once\n  What to do: stop that one first. For a second "
                        "cluster with the same data, start a new one and restore a backup into it.")

    def running(self, kind: str) -> List[str]:
        return [name for name in self.folder.names(kind) if self.pid(name)]

    def start(self, name: str) -> None:
        """Starts a process. One that runs is restarted only if its program has been replaced."""
        program, pid = self.folder.program(name), self.pid(name)
        with contextlib.suppress(OSError):
            if pid and program.samefile(f"/proc/{pid}/exe"):
                return
        self.stop(name)
        # A node would reject QUORATE_NODE_PORT as a misspelt setting.
        environment = {key: text for key, text in os.environ.items() if key != "QUORATE_NODE_PORT"}
        # A proxy would take our readiness checks for a load balancer's, and delay its shutdown.
        if name.startswith("proxy") and "stop_delay" not in self.folder.read(f"{name}.conf"):
            environment.setdefault("QUORATE_PROXY_STOP_DELAY", "0")
        # Each node would size its caches as if it had the machine to itself.
        if name.startswith("node") and "memory_bytes" not in self.folder.read(f"{name}.conf"):
            environment.setdefault("QUORATE_NODE_MEMORY_BYTES",
                                   str(_memory_of_node(len(self.folder.names("node")))))
        self.launch(name, [program, "--config"], environment)

    def launch(self, name: str, command: List[Any],
               environment: Optional[Dict[str, str]] = None) -> None:
        """Runs a command in the background, with the path of NAME.conf as its last argument."""
        with open(self.folder.path / f"{name}.log", "ab") as log:
            self._children[name] = subprocess.Popen(
                [*command, self.folder.path / f"{name}.conf"], env=environment,
                stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True)
        self.folder.write(f"{name}.pid", f"{self._children[name].pid}\n")

    def send(self, name: str, number: int) -> None:
        pid = self.pid(name)
        if pid:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, number)

    def await_end(self, name: str, seconds: float) -> bool:
        if not wait_until(lambda: not self.pid(name), seconds):
            return False
        wait_until(lambda: not _is_ending(self._noted_pid(name)), MOMENT_SECONDS)
        return True

    def stop(self, name: str) -> None:
        self.send(name, signal.SIGTERM)
        if not self.await_end(name, STOP_SECONDS):
            print(f"{name} does not stop, killing it", file=sys.stderr)
            self.send(name, signal.SIGKILL)
            if not self.await_end(name, MOMENT_SECONDS):
                raise Failure(f"{name} (pid {self.pid(name)}) cannot be killed")
        self.folder.remove(f"{name}.pid")

    def forget(self, name: str) -> None:
        self.stop(name)
        self.folder.remove(f"{name}.conf", f"{name}.log")

    def ask(self, name: str, path: str, method: str = "GET", body: Optional[str] = None,
            headers: Optional[Dict[str, str]] = None, timeout: float = 10) -> Answer:
        """Sends a request to a process. The admin's token is sent only to paths under /v1/."""
        headers, port = dict(headers or {}), self.folder.served_port(name)
        connection = http.client.HTTPConnection("127.0.0.1", port, timeout)
        try:
            if self.folder.is_guarded():
                connection = http.client.HTTPSConnection("127.0.0.1", port, timeout=timeout,
                                                         context=self._trust)
                identity = self.folder.read("admin.header").partition(":")[2].strip()
                if identity and path.startswith("/v1/"):
                    headers["Authorization"] = identity
            connection.request(method, path, body, headers)
            answer = connection.getresponse()
            return Answer(answer.status, answer.reason,
                          {key.lower(): text for key, text in answer.getheaders()},
                          answer.read().decode(errors="replace"))
        except (OSError, http.client.HTTPException) as error:
            return Answer(0, "", {}, str(error))
        finally:
            connection.close()

    @functools.cached_property
    def _trust(self) -> ssl.SSLContext:
        return ssl.create_default_context(cafile=self.folder.path / "certificates/authority.pem")

    def is_ready(self, name: str) -> bool:
        # Without the parameter a proxy is ready with fewer nodes than strong requests need.
        return self.ask(name, "/readyz?quorum=1", timeout=2).status == 200

    def waits_to_be_added(self, name: str) -> bool:
        return self.ask(name, "/readyz", timeout=2).headers.get("awaits") == "add"

    def await_start(self, name: str) -> str:
        """Returns "" once the process is ready or waits to be added. If a node has to catch up
        first, returns its explanation."""
        def has_begun() -> bool:
            return self.is_ready(name) or self.waits_to_be_added(name)

        def lack() -> str:
            answer = self.ask(name, "/readyz", timeout=2)
            is_catching_up = answer.headers.get("awaits") == "catch-up"
            return answer.body.strip().split(": ", 1)[-1] if is_catching_up else ""

        wait_until(lambda: has_begun() or lack() or not self.pid(name), READY_SECONDS)
        words = lack()
        if not words and not (self.pid(name) and has_begun()):
            raise self.failure(name, "is not ready")
        return words

    def await_ready(self, names: List[str]) -> None:
        for name in names:
            lack = self.await_start(name)
            if lack:
                print(f"{name} {lack.partition(';')[0]}; it catches up, which takes more than a "
                      "minute", file=sys.stderr)
                if not wait_until(lambda: self.is_ready(name) or not self.pid(name),
                                  CATCH_UP_SECONDS) or not self.pid(name):
                    raise self.failure(name, "is not ready")

    def await_links(self) -> None:
        """Gives the proxies a moment to reconnect to restarted nodes. With too few nodes they never
        succeed, so a timeout is not an error."""
        level = "all" if self.running("node") == self.folder.names("node") else "strong"
        # With regions each read is slow, and every key is on all nodes.
        probes = [(proxy, f"/v1/kv/default/quickstart-{number + 1}")
                  for proxy in self.running("proxy")
                  for number in range(1 if self.folder.has_regions else 8)]

        def is_linked(proxy: str, path: str) -> bool:
            answer = self.ask(proxy, f"{path.replace('/kv/', '/replicas/')}?timeout=1s", timeout=2)
            if answer.status != 200:
                return answer.status // 100 == 4
            lacks = [one["state"] in ("silent", "refused")
                     for one in json.loads(answer.body)["replicas"]]
            return not any(lacks) if level == "all" else 2 * sum(lacks) < len(lacks)

        def is_read(proxy: str, path: str) -> bool:
            return self.ask(proxy, f"{path}?level={level}", timeout=2).status // 100 in (2, 4)

        # A read that comes too early would count as a failed request in the status and on the page.
        # Asking the replicas succeeds even while they are silent, so that comes first.
        wait_until(lambda: all(check(*probe) for check in (is_linked, is_read) for probe in probes),
                   MOMENT_SECONDS)

    def failure(self, name: str, what: str) -> Failure:
        log = "\n".join(self.folder.read(f"{name}.log").splitlines()[-20:])
        return Failure(f"{name} {what}\n--- the end of {self.folder.path}/{name}.log:\n{log}")

    def follow_map(self, epoch: int = 0) -> bool:
        """Saves the cluster's current map, and stops and forgets the nodes that are not in it,
        because they were never added or have been removed. A proxy's map counts only if it is at
        least as new as the saved one and as `epoch`, since an old map may lack running nodes.
        Returns whether a proxy had such a map."""
        for proxy in self.running("proxy") if self.folder.has("map.json") else []:
            answer = self.ask(proxy, "/v1/cluster/map", timeout=5)
            found = json.loads(answer.body) if answer.status == 200 else None
            if found and found["epoch"] >= max(epoch, self.folder.map()["epoch"]):
                self.folder.write("map.json", answer.body)
                for name in set(self.folder.names("node")) - {n["name"] for n in found["nodes"]}:
                    self.forget(name)
                return True
        return False
