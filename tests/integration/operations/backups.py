"""Runs the commands that copy data, directly or through a relay that meddles with requests."""
import contextlib
import datetime
import gzip
import http.client
import http.server
import json
import os
import pathlib
import re
import shutil
import subprocess
import tempfile
import threading
import time
import unittest
from typing import Any

from cluster import Cluster
from operations.copies import connect_client
from preloaded import Run

NAMESPACES = [
    {"id": 1, "name": "default", "kind": "mixed"},
    {"id": 2, "name": "bank", "kind": "cas", "require_idempotency_key": True},
    {"id": 3, "name": "social", "kind": "crdt"},
    {"id": 4, "name": "cache", "kind": "lww", "value_max": 4 << 20}]
READ = re.compile(rb'.*"op":"(get|counter|entries|elements)"')
LONG = b"\x01" * 600000  # too long for a page, and sent without a batch
FORBIDDEN = b'{"type":"/problems/forbidden","title":"Forbidden","status":403}'
ODD = ["..", "a/b c%+", "ü\n"]


def deliver(port, request):
    """Returns the response and its body."""
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port)) as link:
        link.request(*request)
        answer = link.getresponse()
        return answer, answer.read()


class Relay(http.server.BaseHTTPRequestHandler):
    """Passes requests on to a proxy. The server's `batches` says how many it takes before it
    refuses all. It counts `lines` that write. Its `rewrite` may change each path, and
    `rewrite_body` each body. Its `hold` gets each request, and returns True if that is to get no
    answer. deliver() passes it on later. Its `date` replaces the proxy's. It answers paths
    with its `forbidden` text as if the token lacked the right."""

    protocol_version, disable_nagle_algorithm = "HTTP/1.1", True

    def do_GET(self):
        server = self.server
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        path = getattr(server, "rewrite", str)(self.path)
        request = (self.command, path, getattr(server, "rewrite_body", bytes)(body) or None,
                   {name: text for name, text in self.headers.items() if name != "Content-Length"})
        if getattr(server, "hold", lambda _: False)(request):
            self.close_connection = True
            return
        if getattr(server, "forbidden", " ") in path:
            self.send_response_only(403)
            self.send_header("Content-Type", "application/problem+json")
            self.send_header("Content-Length", str(len(FORBIDDEN)))
            self.end_headers()
            self.wfile.write(FORBIDDEN)
            return
        with server.lock:
            if path.split("?")[0] == "/v1/batch":
                server.batches -= 1
                if server.batches < 0:
                    path = "/nothing"
                else:
                    server.lines += sum(not READ.match(line) for line in body.splitlines())
        answer, body = deliver(server.proxy_port, (self.command, path, *request[2:]))
        self.send_response_only(answer.status)
        for name, value in answer.getheaders():
            if name.lower() not in ("content-length", "transfer-encoding"):
                self.send_header(name, getattr(server, "date", value) if name.lower() == "date"
                                 else value)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    do_POST = do_PUT = do_DELETE = do_GET

    def log_message(self, *_):
        pass


class BackupTest(unittest.TestCase):
    def setUp(self):
        self.begin_s = time.time()
        self.folder = pathlib.Path(tempfile.mkdtemp(prefix="quorate-"))
        self.addCleanup(shutil.rmtree, self.folder)

    def cluster(self, **options):
        cluster = Cluster(**{"namespaces": NAMESPACES, **options})
        return self.enterContext(cluster)

    def environment(self, cluster):
        """It names all proxies of the cluster."""
        urls = [f"http://127.0.0.1:{proxy.http_port}" for proxy in cluster.proxies]
        return {**{name: text for name, text in os.environ.items() if "QUORATE" not in name},
                "QUORATE_URL": " ".join(urls), "XDG_STATE_HOME": str(self.folder / "home")}

    def begin(self, cluster, *arguments, **options):
        return subprocess.Popen(arguments, cwd=self.folder, env=self.environment(cluster),
                                stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True,
                                **options)

    def begin_preloaded(self, cluster, *arguments, oddity=()):
        return Run(list(map(str, arguments)), self.folder, self.environment(cluster), oddity=oddity)

    def run_it(self, cluster, *arguments, status=0):
        """What it prints, or says if it fails as it should."""
        process = self.begin_preloaded(cluster, *arguments)
        output, errors = process.communicate()
        self.assertEqual(process.returncode, status, errors)
        self.assertNotIn("internal error", errors)
        return errors if status else output

    def relay(self, cluster, batches=1 << 30):
        """The server; its `option` sends the command there."""
        server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Relay)
        vars(server).update(batches=batches, lines=0, lock=threading.Lock(),
                            proxy_port=cluster.proxies[0].http_port,
                            option=f"--url=http://127.0.0.1:{server.server_port}",
                            handle_error=lambda *_: None)  # a killed command takes no answer
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        self.addCleanup(server.server_close)
        self.addCleanup(server.shutdown)
        return server

    def lines(self, backup, is_exact=False):
        """What the namespaces of a backup hold, but for what is new after a restore."""
        found = {}
        for file in (self.folder / backup).glob("*.ndjson.gz"):
            with gzip.open(file) as lines:
                found[file.name] = [json.loads(line) for line in lines]
            for item in found[file.name]:
                if item["op"] != "append":  # whose key is the id of the entry
                    item.pop("idempotency-key", None)
                if "expires" in item and not is_exact:  # in hours, as exact as writes are quick
                    end = datetime.datetime.fromisoformat(item["expires"].replace("Z", "+00:00"))
                    item["expires"] = round((end.timestamp() - self.begin_s) / 3600)
        return found


def url_of(cluster: Any) -> str:
    return f"http://127.0.0.1:{cluster.proxies[0].http_port}"


class ChainTest(BackupTest):
    namespaces = NAMESPACES

    def setUp(self) -> None:
        super().setUp()
        self.source = self.cluster(nodes=1, replicas=1, namespaces=self.namespaces)
        # Values must keep their own expiry, or none, whatever default the target has.
        self.target = self.cluster(nodes=1, replicas=1,
                                   namespaces=[{**one, "ttl": 7200} for one in self.namespaces])
        self.q, self.copy = (self.enterContext(connect_client(cluster))
                             for cluster in (self.source, self.target))

    def fill(self) -> None:
        self.q.batch({"op": "put", "ns": "default", "key": f"still/{i}"} for i in range(300))
        for namespace in "default", "bank", "cache", "social":
            for key in "changed", "deleted", "expired", "back":
                self.q.put(namespace, key, "old")
        self.ids = [self.q.append("social", "posts", f"post {i}") for i in range(4)]
        self.q.add_elements("social", "friends", ["ada", "grace", *ODD])
        for name in "likes", "unliked":
            self.q.add("social", name, 2 ** 60)

    def change(self) -> None:
        for namespace in "default", "bank", "cache", "social":
            self.q.put(namespace, "changed", "new", content_type="a/b", ttl="1h")
            self.q.put(namespace, "expired", "new", ttl="1ms")
            self.q.delete(namespace, "deleted")
            self.q.delete(namespace, "back")
        self.q.put("cache", b"\xff", LONG, ttl="1h")
        self.q.put("cache", "empty", b"")
        self.q.delete_entry("social", "posts", self.ids[1])
        self.q.append("social", "posts", "edited", entry_id=self.ids[2])
        self.q.append("social", "posts", LONG, ttl="1h")
        self.q.append("social", "a/b", "first", level="quorum;else=eventual")
        self.q.remove_elements("social", "friends", ["ada", *ODD[1:]])
        self.q.add_elements("social", "new", ODD)
        self.q.add("social", "likes", 1)
        self.q.delete_counter("social", "unliked")

    def change_again(self) -> None:
        self.q.put("bank", "back", "again")
        self.q.delete("cache", "empty")
        self.q.add_elements("social", "friends", ["ada"])
        self.q.remove_elements("social", "new", ODD[:1])
        self.q.delete_timeline("social", "a/b")

    def contents(self, cluster: Any) -> dict[str, list[str]]:
        """All that a full backup has, with exact moments of expiry."""
        shutil.rmtree(self.folder / "all", ignore_errors=True)
        self.run_it(cluster, "backup", "all")
        return {name: sorted(json.dumps(item)[:300] for item in items)
                for name, items in self.lines("all", is_exact=True).items()}

    def manifest(self, name: str) -> Any:
        return json.loads((self.folder / name / "manifest.json").read_text())

    def lose_positions(self) -> None:
        node = self.source.nodes[0]
        for setting in {"QUORATE_NODE_CHANGES_BYTES": "0"}, {}:
            node.terminate()
            node.environment = setting
            node.start()
        self.source.wait_for_links()
