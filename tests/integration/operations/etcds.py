"""Real members of etcd on loopback, for tests of proxies that keep the cluster's state there."""
import base64
import http.client
import json
import pathlib
import shutil
import ssl
import subprocess
import unittest
from typing import Any, Dict, List, Optional, Tuple

import beat
from cluster import Ports, Process, die_with_parent, wait_until
from operations.command import run_unattended

PASSWORD = "not in any log"
# What members say to who asks again for what an unanswered request has done after all.
DONE = ("already exists", "user name is empty")

needs_etcd = unittest.skipUnless(shutil.which("etcd"),
                                 "etcd is not installed: apt install etcd-server")


def change(proxy: Process, *arguments: str) -> Tuple[int, str]:
    """Runs the operators' command; returns its exit status and what it said."""
    return run_unattended(proxy, *arguments, "--yes")


def error_of(answer: Dict[str, Any]) -> str:
    """Why a member has refused. Not all releases repeat it in "error"."""
    return str(answer.get("message", ""))


def encode(text: str) -> str:
    return base64.b64encode(text.encode()).decode()


class Etcd:
    """`options`: further ones of the command line, for all members."""

    def __init__(self, folder: pathlib.Path, ports: Ports, count: int = 1,
                 options: Tuple[str, ...] = (), context: Optional[ssl.SSLContext] = None) -> None:
        self.folder, self.options, self.context = folder, options, context
        self.members = [(f"m{i}", ports.take(), ports.take()) for i in range(count)]
        self.processes: List[Optional[subprocess.Popen]] = [None] * count
        self.token = ""

    def url(self, number: int) -> str:
        return f"{'https' if self.context else 'http'}://127.0.0.1:{self.members[number][1]}"

    def endpoints(self) -> str:
        return ", ".join(self.url(number) for number in range(len(self.members)))

    def settings(self, number: int) -> Dict[str, str]:
        """By the names of its options, which are also those of its configuration file."""
        name, _, peer = self.members[number]
        return {"name": name, "data-dir": str(self.folder / name),
                "listen-client-urls": self.url(number), "advertise-client-urls": self.url(number),
                "listen-peer-urls": f"http://127.0.0.1:{peer}",
                "initial-advertise-peer-urls": f"http://127.0.0.1:{peer}",
                "initial-cluster": ",".join(f"{one}=http://127.0.0.1:{port}"
                                            for one, _, port in self.members)}

    def start(self, number: int = 0, by_file: bool = False) -> None:
        settings = self.settings(number)
        arguments = [f"--{name}={value}" for name, value in settings.items()]
        if by_file:
            path = self.folder / f"{settings['name']}.json"
            # As etcd 3.4 has it when a file does not say; later releases turn the gateway on.
            path.write_text(json.dumps({**settings, "enable-grpc-gateway": False}))
            arguments = ["--config-file", str(path)]
        with open(self.folder / f"{settings['name']}.log", "ab") as log:
            self.processes[number] = process = subprocess.Popen(
                ["etcd", *arguments, *self.options], stdin=subprocess.DEVNULL, stdout=log,
                stderr=log, preexec_fn=die_with_parent)
        beat.wait_for(process)

    def kill(self, number: int = 0) -> None:
        process = self.processes[number]
        if process:
            process.kill()
            process.wait()

    def kill_all(self) -> None:
        for number in range(len(self.members)):
            self.kill(number)

    def send(self, path: str, body: Dict[str, Any], number: int = 0) -> Tuple[int, Dict[str, Any]]:
        """Status and answer of a member; status 0 if there is none."""
        port = self.members[number][1]
        connection = http.client.HTTPConnection("127.0.0.1", port, timeout=10)
        if self.context:
            connection = http.client.HTTPSConnection("127.0.0.1", port, timeout=10,
                                                     context=self.context)
        try:
            connection.request("POST", f"/v3/{path}", json.dumps(body),
                               {"Authorization": self.token} if self.token else {})
            response = connection.getresponse()
            return response.status, json.loads(response.read())
        except (OSError, ValueError, http.client.HTTPException):
            return 0, {}
        finally:
            connection.close()

    def does(self, path: str, body: Dict[str, Any]) -> Dict[str, Any]:
        """The answer when the first member has done it, now or before."""
        answers = []

        def is_done() -> bool:
            status, answer = self.send(path, body)
            if status == 401:  # tokens expire
                self.log_in()
            answers.append(answer)
            return status == 200 or error_of(answer).endswith(DONE)
        wait_until(is_done, 30, f"etcd does {path}")
        return answers[-1]

    def guard(self) -> None:
        """From then on only who logs in may do anything."""
        self.does("auth/user/add", {"name": "root", "password": PASSWORD})
        self.does("auth/role/add", {"name": "root"})
        self.does("auth/user/grant", {"user": "root", "role": "root"})
        self.does("auth/enable", {})

    def log_in(self) -> None:
        self.token = ""
        self.token = self.does("auth/authenticate", {"name": "root", "password": PASSWORD})["token"]
