#!/usr/bin/env python3
# labels: integration night plain
"""Java's client and httpx learn why a large upload was refused, in both versions of HTTP. So do
the client libraries behind an nginx that compresses answers, where they also play their cases."""
import contextlib
import json
import re
import socket
import subprocess
import unittest
import urllib.parse
from typing import Any, Callable, Iterator

import httpx

import beat
from clients import javascript
from clients.client_cases import SUITE, Play
from clients.client_suite import NAMESPACES
from clients.javascript import quorate
from cluster import Cluster, wait_until
from security.access import TOKENS
from security.refusals import SIZE, RefusingTest, Upload
from traffic.nginx import compressing_nginx


def slug_of(body: str) -> str:
    return json.loads(body)["type"].removeprefix("/problems/") if body else ""


class Refusals(RefusingTest):
    settings = "loops = 1; bodies_max = 32; request_timeout = 600;"

    @contextlib.contextmanager
    def overloaded(self) -> Iterator[None]:
        """Other clients have sent unfinished bodies that take all the memory."""
        with contextlib.ExitStack() as links:
            for count in range(1, 100):
                link = socket.create_connection(("127.0.0.1", self.proxy.http_port), 60)
                links.enter_context(link).sendall(
                    b"PUT /v1/kv/default/k HTTP/1.1\r\nHost: x\r\nExpect: 100-continue\r\n"
                    b"Content-Length: %d\r\n\r\n" % SIZE)
                if not link.recv(1000).startswith(b"HTTP/1.1 100"):
                    break
                link.sendall(bytes(SIZE - 1))
                wait_until(lambda: self.proxy.metric("quo_http_held_body_bytes") ==
                           count * (SIZE - 1), 30, "the body has arrived")
            yield

    def check(self, send: Callable[[Upload, int], str], without: tuple[str, ...] = ()) -> None:
        """`send` uploads so many bytes, and returns the name of the problem, or "" for success."""
        for slug, upload in self.refusals():
            if slug not in without:
                with self.subTest(slug):
                    self.assertEqual(send(upload, SIZE), slug)
                    self.assertEqual(send(Upload(), SIZE), "")
        self.assertEqual(send(Upload(), 30 * SIZE), "value-too-large")
        hurried = Upload("/v1/kv/default/k?timeout=500ms")
        with self.overloaded():
            self.assertEqual(send(hurried, SIZE), "overloaded")
        self.cluster.nodes[0].terminate()
        try:
            wait_until(lambda: not self.proxy.is_ready(), 30, "the proxy misses the node")
            self.assertEqual(send(hurried, SIZE), "quorum-unavailable")
        finally:
            self.cluster.nodes[0].start()
            self.cluster.wait_for_links()

    def test_java(self) -> None:
        def send(upload: Upload, size: int) -> str:
            assert java.stdout
            print(upload.method, f"https://localhost:{self.port}{upload.target}", size,
                  *(word for field in upload.fields().items() for word in field),
                  sep="\t", file=java.stdin, flush=True)
            spoken, _, body = java.stdout.readline().strip().partition(" ")
            self.assertEqual(spoken, version)
            return slug_of(body)

        folder = self.cluster.folder
        subprocess.run(["javac", "-Xlint:all", "-Werror", "-d", folder,
                        javascript.FOLDER / "Upload.java"], check=True)
        subprocess.run(["keytool", "-importcert", "-noprompt", "-keystore", folder / "trusted",
                        "-storepass", "public", "-file", self.certificates.authority_pem],
                       check=True, capture_output=True)
        for version in "HTTP_2", "HTTP_1_1":
            with self.subTest(version), subprocess.Popen(
                    ["java", "-cp", folder, f"-Djavax.net.ssl.trustStore={folder}/trusted",
                     "-Djavax.net.ssl.trustStorePassword=public", "Upload", version],
                    stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as java:
                beat.wait_for(java)
                self.check(send)

    def test_httpx(self) -> None:
        def send(upload: Upload, size: int) -> str:
            answer = client.request(upload.method, f"https://localhost:{self.port}{upload.target}",
                                    headers=upload.fields(), content=bytes(size))
            self.assertEqual(answer.http_version, version)
            return slug_of(answer.text)

        for version in "HTTP/2", "HTTP/1.1":
            with self.subTest(version), httpx.Client(
                    http2=version == "HTTP/2", verify=self.certificates.context(), timeout=30,
                    trust_env=False) as client:
                self.check(send)

    def check_library(self, make: Callable[..., Any]) -> None:
        def send(upload: Upload, size: int) -> str:
            target = urllib.parse.urlsplit(upload.target)
            kind, namespace, key = target.path.split("/")[2:]
            options = {name.replace("-", "_"): value for name, value in upload.headers.items()}
            # The libraries retry 429 and 503 until their time is over.
            timeout = 3 if target.query or upload.sender == "slow" else 60
            with contextlib.closing(make(url, token=TOKENS[upload.sender], timeout=timeout)) as own:
                try:
                    (own.put if kind == "kv" else own.append)(namespace, key, size * "x", **options)
                except quorate.NotApplied as error:
                    return error.slug
            return ""

        with compressing_nginx(self.cluster) as url:
            # The libraries never make these mistakes.
            self.check(send, ("bad-query", "bad-consistency", "not-found", "method-not-allowed",
                              "encoding-unsupported", "idempotency-key-required"))

    def test_python_behind_nginx(self) -> None:
        self.check_library(quorate.Quorate)

    def test_node_behind_nginx(self) -> None:
        with contextlib.closing(javascript.Node()) as node:
            self.check_library(lambda url, **options: javascript.Client(node, url, **options))


class CasesBehindNginx(unittest.TestCase):
    program: javascript.Node | None = None

    def make(self, _: list[str], **options: Any) -> Any:
        if self.program:
            return javascript.Client(self.program, self.url, **options)
        return quorate.Quorate(self.url, **options)

    def play_cases(self, library: str) -> None:
        """It leaves out those with failures, which look different through a load balancer."""
        self.cluster = self.enterContext(Cluster(proxies=2, namespaces=NAMESPACES))
        self.url = self.enterContext(compressing_nginx(self.cluster))
        self.cluster.client().put("k", b"compressed")
        self.assertRegex(httpx.get(f"{self.url}/v1/kv/default/k", trust_env=False).headers["ETag"],
                         "^W/")
        for name, case in SUITE["cases"].items():
            if library in case.get("in", [library]) and \
                    not re.search("'(relay|kill|stop|pause|forget_sessions)':", repr(case)):
                with self.subTest(name):
                    Play(self).steps(case["steps"])

    def test_python(self) -> None:
        self.play_cases("Python")

    def test_node(self) -> None:
        self.program = self.enterContext(contextlib.closing(javascript.Node()))
        self.play_cases("Node")


if __name__ == "__main__":
    unittest.main()
