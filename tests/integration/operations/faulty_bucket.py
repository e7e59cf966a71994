"""A small S3 server that keeps its objects in a folder, counts requests, and fails on demand."""
import collections
import hashlib
import http.server
import os
import pathlib
import threading
import unittest
import urllib.parse
from typing import Any, Callable, Dict, Optional
from unittest import mock

from operations.destinations import s3_remote

THERE = "offsite:backups"
CUT, STALL, REFUSE, VANISH = "cut", "stall", "refuse", "vanish"


class _Handler(http.server.BaseHTTPRequestHandler):
    protocol_version, disable_nagle_algorithm = "HTTP/1.1", True
    server: "Bucket"
    _fault: Optional[str]

    def log_message(self, *_: Any) -> None:
        pass

    def _answer(self, status: int, body: bytes = b"", **headers: str) -> None:
        self.send_response(status)
        for name, value in {**headers, "Content-Length": str(len(body))}.items():
            self.send_header(name.replace("_", "-"), value)
        self.end_headers()
        if self.command != "HEAD":
            self.wfile.write(body[:len(body) // 10] if self._fault == CUT else body)
        self.close_connection = self._fault == CUT

    def _list(self, query: Dict[str, str]) -> None:
        prefix, entries = query.get("prefix", ""), set()
        with self.server.lock:
            for path in filter(pathlib.Path.is_file, self.server.folder.rglob("*")):
                if (key := str(path.relative_to(self.server.folder))).startswith(prefix):
                    folder, slash, _ = key[len(prefix):].partition("/")
                    entries.add(
                        f"<CommonPrefixes><Prefix>{prefix}{folder}/</Prefix></CommonPrefixes>"
                        if slash and query.get("delimiter") else
                        f"<Contents><Key>{key}</Key><Size>{path.stat().st_size}</Size>"
                        "<LastModified>2027-01-01T00:00:00Z</LastModified></Contents>")
        self._answer(200, f"<ListBucketResult>{''.join(entries)}</ListBucketResult>".encode())

    def _serve_object(self, path: pathlib.Path, body: bytes) -> None:
        with self.server.lock:
            if self.command == "PUT":
                path.parent.mkdir(parents=True, exist_ok=True)
                path.write_bytes(body)
            elif self.command == "DELETE":
                path.unlink(missing_ok=True)
            data = path.read_bytes() if path.is_file() and self._fault != VANISH else None
        if data is None:
            # With versioning, SeaweedFS answers so for a directory.
            return self._answer(204 if self.command == "DELETE" else 200 if path.is_dir() else 404)
        begin = int(self.headers.get("Range", "bytes=0-")[len("bytes="):].partition("-")[0])
        self._answer(206 if begin else 200, b"" if self.command == "PUT" else data[begin:],
                     ETag=f'"{hashlib.md5(data).hexdigest()}"',
                     Last_Modified="Fri, 01 Jan 2027 00:00:00 GMT")

    def _serve(self) -> None:
        target = urllib.parse.urlsplit(self.path)
        key = urllib.parse.unquote(target.path)[1:].partition("/")[2]
        body = self.rfile.read(length := int(self.headers.get("Content-Length", 0)))
        kind = self.command if key else "LIST" if self.command == "GET" else "CREATE"
        self.server.counts[kind] += 1
        self._fault = self.server.fault(kind, key)
        if self._fault == STALL or len(body) < length:
            self.rfile.read()
        if self._fault == STALL or len(body) < length or self._fault == CUT and kind == "PUT":
            self.close_connection = True
        elif self._fault == REFUSE or kind == "CREATE":  # The key is for this one bucket.
            self._answer(403, b"<Error><Code>AccessDenied</Code></Error>")
        elif kind == "LIST":
            self._list(dict(urllib.parse.parse_qsl(target.query)))
        else:
            self._serve_object(self.server.folder / key, body)

    do_GET = do_PUT = do_HEAD = do_DELETE = _serve


class Bucket(http.server.ThreadingHTTPServer):
    """It is rclone's remote `offsite` until the test ends. `fault` gets each request's kind and
    key, and returns what goes wrong with it."""

    def __init__(self, test: unittest.TestCase, home: pathlib.Path) -> None:
        super().__init__(("127.0.0.1", 0), _Handler)
        self.folder, self.config = home / "bucket", home / "rclone.conf"
        self.counts, self.lock = collections.Counter[str](), threading.Lock()
        self.fault: Callable[[str, str], Optional[str]] = lambda kind, key: None
        self.folder.mkdir()
        self.config.write_text(s3_remote(address=f"127.0.0.1:{self.server_port}"))
        test.enterContext(mock.patch.dict(os.environ, RCLONE_CONFIG=str(self.config),
                                          XDG_STATE_HOME=str(home / "state")))
        os.environ.pop("AWS_CA_BUNDLE", None)
        threading.Thread(target=self.serve_forever, args=[0.05], daemon=True).start()
        test.addCleanup(self.server_close)
        test.addCleanup(self.shutdown)

    def handle_error(self, *_: Any) -> None:
        """Clients are killed on purpose."""

    def heal(self) -> None:
        self.fault = lambda kind, key: None

    def backups(self) -> list[pathlib.Path]:
        """Returns those that have a manifest, oldest first."""
        with self.lock:
            return sorted((path.parent for path in self.folder.rglob("manifest.json")),
                          key=lambda path: path.name)
