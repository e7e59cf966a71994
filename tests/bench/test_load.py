#!/usr/bin/env python3
"""quorate-bench-load and chaos-relay against servers whose behaviour is known."""
import contextlib
import json
import os
import pathlib
import re
import shutil
import socket
import socketserver
import subprocess
import sys
import tempfile
import threading
import time
import unittest

sys.dont_write_bytecode = True
import distance  # noqa: E402
import generators  # noqa: E402
from peers import Etcd  # noqa: E402
from places import read_etcd_balances  # noqa: E402
from systems import BIN, http_request, quorate_cluster, write_requests  # noqa: E402

OK = b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok"


class Server:
    """Answers each request with answer(number, bytes), in the order in which they come; None: not
    at all."""

    def __init__(self, answer):
        lock, numbers = threading.Lock(), iter(range(10 ** 9))

        class Handler(socketserver.BaseRequestHandler):
            def handle(self):
                with contextlib.suppress(ConnectionError):
                    while request := self.request.recv(65536):
                        with lock:
                            reply = answer(next(numbers), request)
                        if reply:
                            self.request.sendall(reply)

        class Threads(socketserver.ThreadingTCPServer):
            daemon_threads, request_queue_size = True, 128

        self.server = Threads(("127.0.0.1", 0), Handler)
        self.port = self.server.server_address[1]
        threading.Thread(target=self.server.serve_forever, daemon=True).start()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.server.shutdown()
        self.server.server_close()


class Load(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.folder = pathlib.Path(folder.name)

    def load(self, answer, *options, requests=None):
        requests = requests or [http_request("GET", f"/{i}") for i in range(8)]
        files = ["--requests", write_requests(self.folder / "requests", requests)]
        with Server(answer) as server:
            run = subprocess.run([str(word) for word in [
                BIN / "quorate-bench-load", "--port", server.port, "--connections", 4, *files,
                *options]], capture_output=True, text=True, check=True)
        return json.loads(run.stdout)

    def test_a_stall_is_charged_to_all_that_were_due_meanwhile(self):
        def answer(number, _):
            if number == 20:
                time.sleep(0.5)
            return OK

        open_loop = self.load(answer, "--rate", 200)
        # About half of what was due in the second waited; those at the head of the queue for long.
        self.assertGreater(open_loop["p90_us"], 200000)
        self.assertEqual((open_loop["refused"], open_loop["broken"]), (0, 0))

    def test_what_is_never_answered_counts(self):
        result = self.load(lambda number, _: None, "--rate", 50)
        self.assertEqual((result["requests"], result["unanswered"]), (0, 50))
        self.assertGreater(result["p50_us"], 2000000)

    def test_statuses_and_bodies_are_checked(self):
        result = self.load(lambda number, _: OK.replace(b"200", b"404"))
        self.assertGreater(result["refused"], 0)
        self.assertEqual(self.load(lambda number, _: OK.replace(b"200", b"404"), "--expect",
                                   404)["refused"], 0)
        self.assertGreater(self.load(lambda number, _: OK, "--body", "fine")["refused"], 0)
        self.assertEqual(self.load(lambda number, _: OK, "--body", "ok")["refused"], 0)

    def test_each_answer_needs_its_own_texts_in_their_order(self):
        def echo(_, request):
            return OK.replace(b"ok", request.split()[1])
        for texts, is_right in ((b"200\n\r\n/%d", True), (b"/%d\n200\nHTTP", False)):
            answers = write_requests(self.folder / "answers", [texts % i for i in range(8)])
            self.assertEqual(self.load(echo, "--answers", answers)["refused"] == 0, is_right)

    def test_a_connection_that_breaks_counts_and_is_made_anew(self):
        for options in ((), ("--rate", 100)):
            result = self.load(lambda number, _: OK if number >= 9 else b"nonsense\r\n\r\n",
                               *options)
            self.assertEqual((result["broken"], result["closed"]), (9, 0))
            self.assertGreater(result["succeeded"], 0)

    def test_a_connection_that_the_server_ends_is_made_anew(self):
        last = OK.replace(b"OK\r\n", b"OK\r\nConnection: close\r\n")
        result = self.load(lambda number, _: OK if number >= 9 else last)
        self.assertEqual((result["broken"], result["closed"]), (0, 9))

    def test_in_order_each_is_sent_before_any_is_sent_again(self):
        quorate_cluster.wait_until(self.all_are_sent_in_order, 30, "a second in which all are sent")

    def all_are_sent_in_order(self):
        """Each of the four connections has keys of its own, and begins with the first."""
        seen = []

        def answer(number, request):
            seen.append(int(request.split()[1][1:]))
            return OK

        self.load(answer, "--sequential", "--rate", 400,
                  requests=[http_request("GET", f"/{i}") for i in range(40)])
        for first in range(4):
            mine = [key for key in seen if key % 4 == first]
            self.assertEqual(mine, [(first + 4 * turn) % 40 for turn in range(len(mine))])
        return len(set(seen)) == 40


class Transfers(unittest.TestCase):
    @unittest.skipUnless(shutil.which("etcd"), "etcd is not installed (package etcd-server)")
    def test_clients_of_etcd_lose_no_money_in_conflicts(self):
        etcd, results = Etcd(), []
        self.addCleanup(etcd.remove)
        etcd.start()

        def has_moved_money():
            results.append(generators.ycsb(etcd, "transfer", "--keys", 5, "--accounts", 3,
                                           "--clients", 4, "--uniform", "--fee", "user-fee"))
            return sum(result["applied"] for result in results) > 1

        quorate_cluster.wait_until(has_moved_money, 30, "transfers succeed")
        self.assertIsNone(
            distance.check_books(read_etcd_balances(etcd.port, "user"), "user-fee", results))


class Delay(unittest.TestCase):
    def test_bytes_come_later_and_whole(self):
        ports = quorate_cluster.Ports()
        self.addCleanup(ports.release)
        port, sent = ports.take(), os.urandom(300000)
        with Server(lambda number, request: request) as server:
            relay = subprocess.Popen(quorate_cluster.delaying_relay(port, server.port, 100))
            try:
                quorate_cluster.wait_until(lambda: self.listens(port), 30, "the relay listens")
                with socket.create_connection(("127.0.0.1", port), 60) as client:
                    start = time.monotonic()
                    client.sendall(sent)
                    received = client.recv(65536)
                    self.assertGreaterEqual(time.monotonic() - start, 0.19)
                    while len(received) < len(sent):
                        received += client.recv(65536)
                self.assertEqual(received, sent)
            finally:
                relay.kill()
                relay.wait()

    @staticmethod
    def listens(port):
        with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", port), 1):
            return True
        return False


if __name__ == "__main__":
    unittest.main()
