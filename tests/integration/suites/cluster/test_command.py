#!/usr/bin/env python3
# labels: integration plain
"""How the operator's command finds a proxy and takes its refusals, with a server that plays one."""
import http.server
import json
import os
import pathlib
import re
import shutil
import socket
import ssl
import subprocess
import sys
import tempfile
import threading
import unittest
import urllib.request

from manual.quickstart import Quickstart
from preloaded import COMMAND, run_preloaded

PROBLEM = {"type": "/problems/forbidden", "title": "No right", "status": 403,
           "detail": "It may \x1b[31mread.", "do": "Ask an operator.", "outcome": "not-applied"}

# A node of a plan that gets partitions: without one there is nothing to wait for.
NO_MACHINES = 200, "application/json", b'{"nodes": []}'  # A removal first reads the map.
TAKER = {"name": "node-4", "gets": 8, "gives": 0, "holds": 4, "leaves": False}

# A proxy's date, asked for by a machine whose clock says 1000 before the answer and 1005 after it.
CLOCKS = """
import email.utils, sys, time, types
from quorate_command.copies.backup import taking
clock = iter((1000, 1005))
time.time = lambda: next(clock)
date = email.utils.formatdate(int(sys.argv[1]))
taking.warn_of_clocks(types.SimpleNamespace(call=lambda ask: date))
"""


class Played(http.server.BaseHTTPRequestHandler):
    """Answers everything as its server's `answers` say, in their turn; None: it hangs up."""

    def do_GET(self):
        self.server.seen.append((self.path, dict(self.headers)))
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        answer = self.server.answers.pop(0)
        if answer is None:
            return
        status, kind, body = answer
        self.send_response(status)
        self.send_header("Location" if status // 100 == 3 else "Content-Type", kind)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    do_POST = do_PUT = do_DELETE = do_GET

    def log_message(self, *_):
        pass


class Command(unittest.TestCase):
    def setUp(self):
        self.server = http.server.HTTPServer(("127.0.0.1", 0), Played)
        self.server.seen, self.server.answers = [], []
        thread = threading.Thread(target=self.server.serve_forever, args=(0.01,))
        thread.start()
        self.addCleanup(self.server.server_close)
        self.addCleanup(thread.join)
        self.addCleanup(self.server.shutdown)
        self.url = f"http://127.0.0.1:{self.server.server_port}"
        self.folder = pathlib.Path(tempfile.mkdtemp(prefix="quorate-"))
        self.addCleanup(shutil.rmtree, self.folder)

    def run_it(self, *arguments, program=None, stdin=subprocess.DEVNULL, **environment):
        """Never without an address: what listens at the usual one is not ours."""
        clean = {name: text for name, text in os.environ.items() if "QUORATE" not in name}
        options = {"stdin": stdin, "env": {**clean, "QUORATE_URL": self.url, **environment}}
        if program:
            run = subprocess.run([program, *arguments], capture_output=True, text=True,
                                 check=False, **options)
        else:
            run = run_preloaded(arguments, **options)
        self.assertNotIn("Traceback", run.stderr)
        self.assertNotIn("internal error", run.stderr)
        return run

    def test_a_refusal_is_told_with_its_remedy(self):
        self.server.answers = [(403, "application/problem+json", json.dumps(PROBLEM).encode())]
        run = self.run_it("status")
        self.assertEqual((run.returncode, run.stdout), (1, ""))
        self.assertEqual(run.stderr, "quorate: No right (403 forbidden)\n"
                         "  It may \\x1b[31mread.\n  What to do: Ask an operator.\n")

    def test_what_is_no_proxy_is_told(self):
        for answer in ((502, "text/html", b"<p>"), (403, "application/problem+json", b"{"),
                       (403, "application/problem+json", b"[]")):
            self.server.answers = [answer]
            run = self.run_it("status")
            self.assertEqual((run.returncode, run.stdout), (1, ""), answer)
            self.assertIn(f"answered {answer[0]}", run.stderr)

    def test_every_command_on_a_new_cluster_and_at_other_servers(self):
        (self.folder / "lines").write_text('{"op":"put","key":"a","value":"b"}\n')
        commands = [line.format(self.folder, port=self.server.server_port).split() for line in (
            "status", "top", "namespace list", "namespace add more --kind cas", "compare 0",
            "namespace set cache --timeout-ms 900", "import default {}/lines", "key default/a",
            "release bank/a", "export default", "backup {}/backup", "restore {}/backup",
            "add node-9=127.0.0.1:{port}", "remove node-9", "replace node-9 new=127.0.0.1:{port}",
            "weights node-1=50", "zones a=node-1", "replicas 3", "recover", "cancel 7",
            "put default/a b", "get default/a", "ls", "watch default/a --limit 1", "del default/a",
            "copies grow", "copies keep", "ledger show bank/a", "ledger list bank/",
            "ledger trim bank/a --before 2027", "ledger delete bank/a", "ledger move bank/a",
            "token list", "token add shop --watch", "address node-9=127.0.0.1:{port}",
            "verify {}/backup --cluster", "mirror {}/mirror --once --to http://127.0.0.1:{port}")]
        listed = re.findall(r"(?m)^    ([a-z]+)  ", self.run_it("--help").stdout)
        self.assertEqual(set(listed) - {"try", "new", "edit", "join", "run", "renew", "rotate"},
                         {words[0] for words in commands})
        quickstart = Quickstart(self)
        self.assertEqual(quickstart.begin("start")[0], 0)
        url = f"http://127.0.0.1:{quickstart.port}"
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(
                f"{url}/v1/namespaces") as answer:
            rows = [[str(one[name]) for name in ("name", "kind", "n", "rs", "ws", "read", "write")]
                    for one in json.load(answer)["namespaces"]]
        shown = self.run_it("namespace", "list", QUORATE_URL=url).stdout.splitlines()
        self.assertEqual([line.split()[:7] for line in shown[1:]], rows)
        for words in commands:
            if words[0] not in ("add", "replace", "address", "mirror"):  # they need more nodes
                run = self.run_it(*words, stdin=subprocess.DEVNULL, QUORATE_URL=url)
                self.assertNotIn("is that a Quorate proxy", run.stderr)
        others = [((200, "application/json", b"{}"), "is that a Quorate proxy"),
                  ((200, "text/html", b"<p>"), "is that a Quorate proxy"),
                  ((301, "https://elsewhere/", b""), "(301) to https://elsewhere/")]
        for words in commands:
            words = ["backup", str(self.folder / "other")] if words[0] == "backup" else words
            # All read answers with the same code, but each needs other members.
            for answer, said in others if words[0] in ("status", "export") else others[:1]:
                with self.subTest(words=words, answer=answer):
                    self.server.answers = 10 * [answer]
                    run = self.run_it(*words, stdin=subprocess.DEVNULL)
                    self.assertNotEqual(run.returncode, 0)
                    self.assertIn(said, run.stderr)

    def test_another_proxy_is_asked_if_the_first_is_gone(self):
        self.server.answers = [(200, "application/json", b'{"well": true}')]
        with socket.socket() as gone:
            gone.bind(("127.0.0.1", 0))
            run = self.run_it("status", "--json", "--url",
                              f"http://127.0.0.1:{gone.getsockname()[1]}", "--url", self.url)
        self.assertEqual(run.returncode, 0, run.stderr)

    def test_several_addresses_can_stand_in_one_text(self):
        with socket.socket() as gone:
            gone.bind(("127.0.0.1", 0))
            for between in (" ", ",", ", ", "\n"):
                both = f"http://127.0.0.1:{gone.getsockname()[1]}{between}{self.url}"
                for arguments, environment in ((["--url", both], {}), ([], {"QUORATE_URL": both})):
                    self.server.answers = [(200, "application/json", b'{"well": true}')]
                    run = self.run_it("status", "--json", *arguments, **environment)
                    self.assertEqual(run.returncode, 0, run.stderr)

    def test_all_proxies_that_are_gone_are_named(self):
        with socket.socket() as one, socket.socket() as other:
            urls = []
            for gone in (one, other):
                gone.bind(("127.0.0.1", 0))
                urls.append(f"http://127.0.0.1:{gone.getsockname()[1]}")
            run = self.run_it("status", "--url", urls[0], "--url", urls[1])
        self.assertEqual(run.returncode, 1)
        for url in urls:
            self.assertIn(f"\n  no proxy answers at {url}: Connection refused\n", run.stderr)
        self.assertIn("What to do: start one, or", run.stderr)

    def test_a_plan_is_awaited_at_another_proxy_when_one_is_gone(self):
        plan = {"id": 7, "partitions": 8, "replicas": 3, "fewest_replicas": 3, "moving": 0,
                "nodes": [TAKER]}
        answers = [{"nodes": []}, {**plan, "id": "x", "state": "proposed"},
                   {**plan, "state": "running"}, None, {**plan, "state": "ended"}]
        self.server.answers = [answer and (200, "application/json", json.dumps(answer).encode())
                               for answer in answers]
        run = self.run_it("remove", "node-1", "--yes", "--url", self.url, "--url",
                          self.url + "/other")
        self.assertEqual(run.returncode, 0, run.stderr)
        self.assertEqual([path for path, _ in self.server.seen[3:]],
                         ["/v1/cluster/plans/7", "/other/v1/cluster/plans/7"])

    def propose(self):
        """The answers to whoever wants to know what a plan would do."""
        plan = {"id": "x", "state": "proposed", "partitions": 8, "replicas": 3,
                "fewest_replicas": 3, "moving": 0, "nodes": [
                    {"name": "node-1", "gets": 0, "gives": 8, "leaves": True}, TAKER]}
        return [(200, "application/json", json.dumps(plan).encode())]

    def test_previews_and_progress_say_what_really_happens(self):
        self.server.answers = [(200, "application/json", b'{"replicas": 2}'), *self.propose(), *(
            (200, "application/json", json.dumps(answer).encode()) for answer in (
                {"id": 7}, {"id": 7, "state": "running", "partitions": 8, "left": 8, "moving": 2,
                            "records": 0, "waits": [], "summary": "plan 7, stage 2 of 2: none; x"},
                {"state": "ended"}))]
        said = self.run_it("replicas", "3", "--yes").stdout
        self.assertTrue(said.startswith("Each partition is assigned 3 nodes. No data is"), said)
        self.assertIn("\nplan 7, stage 2 of 2: none\n", said)

    def test_a_ttl_that_could_mean_months_is_refused(self):
        run = self.run_it("namespace", "set", "orders", "--ttl", "6M")
        self.assertEqual(run.returncode, 2)
        self.assertIn("minutes or months", run.stderr)

    def test_a_slow_node_may_be_stopped_or_accepted(self):
        nodes = [{"name": name, "takes_writes": name != "c" or None} for name in "abc"]
        for slow, words, status in (("a", "", 1), ("a", "a", 0), ("a", "b", 1), ("ab", "a", 1),
                                    ("a", "--accept-slow a", 0), ("ab", "b --accept-slow a", 0),
                                    ("c", "--accept-slow c", 1), ("c", "c", 0)):
            self.server.answers = [(200, "application/json", json.dumps(
                {"may_stop": False, "stop_waits_for": list(slow), "nodes": nodes}).encode())]
            run = self.run_it("status", "--json", "--may-stop", *words.split())
            self.assertEqual((run.returncode, run.stderr), (status, ""), (slow, words))
        self.server.answers = [(200, "application/json", b'{"may_stop": true}')]
        self.assertIn("is named d", self.run_it("status", "--may-stop", "d", "--wait", "99").stderr)
        self.assertIn("needs --may-stop", self.run_it("status", "--accept-slow", "a").stderr)

    def test_may_stop_names_the_namespaces_that_need_all_replicas(self):
        namespaces = [dict(zip(("name", "n", "rs", "ws"), row)) for row in (
            ("bank", 3, 2, 2), ("cache", 1, 1, 1), ("prices", 3, 1, 3))]
        self.server.answers = [(200, "application/json", json.dumps(answer).encode())
                               for answer in ({"may_stop": True}, {"namespaces": namespaces})]
        run = self.run_it("status", "--may-stop")
        self.assertEqual(run.returncode, 0)
        self.assertRegex(run.stderr, r"\A.*cache needs all.*\n.*prices needs all.*\n\Z")

    def test_a_plan_says_what_it_waits_for(self):
        """Also while partitions move, if a node does not answer."""
        plan = {"id": 7, "state": "running", "partitions": 8, "left": 4, "moving": 2, "records": 0}
        turn = {"partition": 1, "why": "waits for its turn"}
        gone = {"partition": 2, "node": "node-2", "why": "waits for node-2", "silent_seconds": 300}
        cluster = {"summary": "", "troubles": [], "cluster": "a", "epoch": 9,
                   "well": False, "plan": "/v1/cluster/plans/7", "nodes": [
                       {"name": "node-1", "address": "a:1", "state": "up", "partitions": 8,
                        "disk_free_bytes": None, "hints_waiting": 0, "partitions_not_voting": 0,
                        "clock_ahead_ms": None}]}
        for waits, said in (([turn], "partition 1 waits for its turn"),
                            ([turn, gone], "partition 2 waits for node-2 (silent for 5 minutes)")):
            answers = [cluster, {**plan, "waits": waits}, {"snapshots": []}]
            self.server.answers = [(200, "application/json", json.dumps(answer).encode())
                                   for answer in answers]
            self.assertIn(said, self.run_it("status").stdout)
        self.server.answers = [NO_MACHINES, *self.propose()] + [
            (200, "application/json", json.dumps(answer).encode())
            for answer in ({"id": 7}, {**plan, "waits": [turn]}, {**plan, "waits": [turn, gone]},
                           {**plan, "state": "ended"})]
        said = self.run_it("remove", "node-1", "--yes").stdout
        self.assertNotIn("its turn", said)
        self.assertIn("partition 2 waits for node-2", said)

    def test_who_answers_nothing_has_not_agreed(self):
        keyboard, terminal = os.openpty()
        self.addCleanup(os.close, keyboard)
        self.addCleanup(os.close, terminal)
        for typed in (b"\x04", b"\n", b"no\n"):
            self.server.answers = [NO_MACHINES, *self.propose()]
            os.write(keyboard, typed)
            run = self.run_it("remove", "node-1", stdin=terminal)
            self.assertEqual((run.returncode, run.stderr), (1, ""))
            self.assertIn("Nothing was changed.", run.stdout)

    def test_a_plan_can_be_cancelled_twice(self):
        refusal = {"type": "/problems/plan-not-found", "title": "Not there", "status": 404}
        for state, status in (("cancelled", 0), ("ended", 1)):
            plan = {"id": 7, "state": state, "partitions": 8}
            self.server.answers = [(404, "application/problem+json", json.dumps(refusal).encode()),
                                   (200, "application/json", json.dumps(plan).encode())]
            run = self.run_it("cancel", "7")
            self.assertEqual(run.returncode, status, run.stderr)
            self.assertEqual("was stopped before" in run.stdout, status == 0)

    def test_a_plan_may_have_begun_when_nobody_says_so(self):
        self.server.answers = [NO_MACHINES, *self.propose(), None]
        run = self.run_it("remove", "node-1", "--yes")
        self.assertEqual(run.returncode, 1)
        self.assertIn("closed the connection before it answered\n  The plan may have begun. Run "
                      "the command again to join it", run.stderr)

    def test_https_and_http_are_told_apart(self):
        for scheme, answer, said in (("https", b"HTTP/1.1 400 Bad Request\r\n\r\n", "use http://"),
                                     ("http", b"", "use https://")):
            with socket.create_server(("127.0.0.1", 0)) as server:
                def serve():
                    with server.accept()[0] as link:
                        link.recv(65536)
                        link.sendall(answer)
                thread = threading.Thread(target=serve, daemon=True)
                thread.start()
                run = self.run_it("status", "--url",
                                  f"{scheme}://127.0.0.1:{server.getsockname()[1]}")
                thread.join()
            self.assertIn(said, run.stderr)

    def test_a_certificate_is_refused_with_the_remedy(self):
        key, request, certificate = (self.folder / name for name in ("key", "request", "pem"))
        # Only `openssl ca` takes dates in the past in all releases.
        (self.folder / "index").touch()
        (self.folder / "ca.conf").write_text(
            "[ca]\ndefault_ca = own\n[own]\ndatabase = index\nnew_certs_dir = .\n"
            "default_md = sha256\nrand_serial = yes\npolicy = any\n[any]\ncommonName = supplied\n")
        for line in (["req", "-newkey", "rsa:2048", "-nodes", "-keyout", key, "-out", request,
                      "-subj", "/CN=localhost"],
                     ["ca", "-batch", "-config", "ca.conf", "-selfsign", "-keyfile", key, "-in",
                      request, "-startdate", "200101000000Z", "-enddate", "200102000000Z",
                      "-notext", "-out", certificate]):
            subprocess.run(["openssl", *line], check=True, capture_output=True, cwd=self.folder)
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(certificate, key)
        self.server.socket = context.wrap_socket(self.server.socket, server_side=True)
        for host, said in (("localhost", "certificate has expired\n  What to do: check the clock"),
                           ("127.0.0.1", "What to do: use a host name")):
            run = self.run_it("status", "--cacert", certificate,
                              QUORATE_URL=f"https://{host}:{self.server.server_port}")
            self.assertIn(said, run.stderr)
        # The key that a command is about is not that of a certificate.
        for command in "key", "release":
            run = self.run_it(command, "default/a", "--cert", certificate, "--key", key,
                              QUORATE_URL=f"https://localhost:{self.server.server_port}")
            self.assertIn("is not trusted", run.stderr)

    def test_headers_come_from_a_file(self):
        text = "Authorization: Bearer secret\r\nX-Other: 1\r\n"
        for saved in (text.encode("utf-8-sig"), text.encode("utf-16"),
                      b"\xfe\xff" + text.encode("utf-16-be"),
                      b"# of the operator\n#X-Other: 2\n\n" + text.encode()):
            with self.subTest(saved):
                self.assert_headers_are_sent(saved)

    def assert_headers_are_sent(self, saved):
        file = self.folder / "headers"
        file.write_bytes(saved)
        for arguments, environment in ((["--header", f"@{file}", "status"], {}),
                                       (["status", "-H", f"@{file}"], {}),
                                       (["status"], {"QUORATE_HEADER": f"@{file}"})):
            self.server.answers = [(403, "text/plain", b"")]
            self.run_it(*arguments, **environment)
            sent = self.server.seen.pop()[1]
            self.assertEqual((sent["Authorization"], sent["X-Other"]), ("Bearer secret", "1"))

    def test_a_wrong_command_line_asks_nobody(self):
        file = self.folder / "headers"
        file.write_text("secret\n")
        for arguments in ([], ["nonsense"], ["status", "--timeout", "nan"],
                          ["status", "--url", "ftp://127.0.0.1"], ["status", "--url", "127.0.0.1"],
                          ["status", "--url", "http://127.0.0.1:x"],
                          ["status", "-H", f"@{file}"], ["status", "-H", f"@{file}-absent"],
                          ["status", "--url", "https://127.0.0.1", "--cacert", str(file)]):
            run = self.run_it(*arguments)
            self.assertEqual((run.returncode, run.stdout), (2, ""), arguments)
            self.assertNotIn("secret", run.stderr)
        self.assertEqual(self.server.seen, [])

    def test_a_file_that_fails_is_named(self):
        namespaces = {"namespaces": [{"name": "default", "kind": "mixed",
                                     "require_idempotency_key": False}]}
        self.server.answers = [(200, "application/json", json.dumps(namespaces).encode())]
        run = self.run_it("import", "default", "monday")
        self.assertEqual((run.returncode, run.stderr),
                         (1, "quorate: monday: No such file or directory\n"))

    def test_a_full_disk_is_named_by_the_file(self):
        self.server.answers = [(200, "application/json", b'{"well": true}')]
        run = self.run_it("-c", f"{COMMAND} status --json >/dev/full", program="sh")
        self.assertEqual((run.returncode, run.stderr),
                         (1, "quorate: /dev/full: No space left on device\n"))

    def test_a_slow_answer_is_no_wrong_clock(self):
        for date, said in ((1000, ""), (1003, ""), (1010, "is 6 s ahead"), (990, "is 10 s behind")):
            run = subprocess.run([sys.executable, "-B", "-c", CLOCKS, str(date)], check=True,
                                 cwd=COMMAND.parent / "command", capture_output=True, text=True)
            self.assertIn(said, run.stderr)
            self.assertEqual(run.stderr == "", said == "", date)

    def test_it_finds_its_modules(self):
        """By a link to the repository, and as packages install it."""
        link = self.folder / "link"
        link.symlink_to(COMMAND)
        installed, alone = self.folder / "lib/quorate", shutil.copy(COMMAND, self.folder)
        shutil.copytree(COMMAND.parent / "command", installed / "command")
        programs = [link, shutil.copy(COMMAND, installed)]
        self.assertIn("link to this file", self.run_it("--help", program=alone).stderr)
        for program in programs:
            run = self.run_it("--help", program=program)
            self.assertEqual(run.returncode, 0, run)
            self.assertIn("status", run.stdout)
        (installed / "command/quorate_command/commands/novel.py").write_text(
            "def register(commands): commands.add_parser('novel', help='is in no group')\n")
        said = self.run_it("--help", program=programs[-1]).stdout
        self.assertRegex(said, r"\n\nsee how it is:\n    status  ")
        self.assertRegex(said, r"\nother commands:\n    try .*\n    novel +is in no group\n")


if __name__ == "__main__":
    unittest.main()
