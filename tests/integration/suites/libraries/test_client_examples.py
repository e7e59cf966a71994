#!/usr/bin/env python3
# labels: integration plain
"""The programs on the pages for clients do what these say while one of two proxies is dead."""
import contextlib
import os
import pathlib
import re
import shutil
import subprocess
import sys
import unittest

from clients.client_cases import LONG
from clients.javascript import quorate
from cluster import ROOT, ClusterTest
from manual.quickstart import Quickstart
from traffic.faulty_relay import FaultyRelay

CLIENTS = ROOT / "api" / "clients"
PAGES = {"python": ROOT / "api/docs/python.md", "js": ROOT / "api/docs/javascript.md"}
TESTING = "## Test your application"
OTHER_LANGUAGES = ROOT / "api/docs/reference/other-languages.md"
EXAMPLES = ROOT / "api" / "examples"
SAID = """Ada
nothing happened: counter-bound
level: session
feed: ada/posts hello
paid: a
paid: a
refused: kim 20
sales: 30
seat: kim
timelines: ada/posts
index: by-mail/b@example.com
job: remind ada
"""


def need(program, package):
    if not shutil.which(program):
        raise unittest.SkipTest(f"{program} is not installed (package {package})")


class Examples(ClusterTest):
    options = {"proxies": 2}

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.relay = FaultyRelay(cls.cluster.proxies[1].http_port)
        cls.addClassCleanup(cls.relay.close)
        cls.ports = [str(cls.cluster.proxies[0].http_port), str(cls.relay.server_port)]
        cls.cluster.proxies[0].kill()

    def setUp(self):
        self.client = self.cluster.client(1, namespace="bank")
        self.folder = self.cluster.folder / self.id().rsplit(".", 1)[1]
        self.folder.mkdir()

    def program(self, page, language, name):
        """The path of a file with a whole program that the page is, or has in that language."""
        text = page.read_text().partition(TESTING)[0]
        text = "".join(re.findall(rf"^```{language}\n(.*?)^```", text, re.S | re.M)) or text
        for shown, real in zip(("8080", "8081"), self.ports):
            text = text.replace(shown, real)
        path = self.folder / name
        path.write_text(text)
        return path

    def call(self, *command, **environment):
        run = subprocess.run(command, cwd=self.folder, env={**os.environ, **environment}, text=True,
                             stdout=subprocess.PIPE, stderr=subprocess.PIPE, check=False,
                             timeout=300)
        self.assertEqual(run.returncode, 0, run.stderr)
        return run.stdout

    def assert_samples_run(self, language, name, interpreter, **environment):
        """The samples of a page are one program, which says the same in either language."""
        with quorate.Quorate(f"http://127.0.0.1:{self.client.port}", timeout=LONG) as q:
            for prefix in {key[0] for key in q.keys("bank")}:
                q.delete_prefix("bank", prefix)
        self.assertEqual(self.call(interpreter, self.program(PAGES[language], language, name),
                                   **environment), SAID)

    def assert_sells_by_hand(self, *command, then=""):
        said = re.search(r"^```\n(.*?)^```", OTHER_LANGUAGES.read_text(), re.S | re.M)[1]
        self.client.put("stock", b"42")
        self.relay.plan(["contention", None, None, "silence-in-body"])
        self.assertEqual(self.call(*command, QUORATE_TOKEN="secret"), said + then)
        self.assertIn("Authorization: Bearer secret", self.relay.requests[-1])
        self.client.put("stock", b"0")
        # The first proxy now drops each request. A program must not go back to that one.
        with contextlib.closing(FaultyRelay(0, int(self.ports[0]))) as broken:
            broken.plan([], "request-lost")
            self.assertIn("/problems/counter-bound", self.call(*command))
            self.assertEqual({request.split()[0] for request in broken.requests}, {"PUT"})
        # A change of a set has no Idempotency-Key, so it is sent again only if it was refused.
        for fault in "delayed", "gateway":
            self.relay.plan([None, None, None, "contention", fault])
            run = subprocess.run(command, cwd=self.folder, text=True, capture_output=True,
                                 check=False, timeout=300)
            self.assertIn("unknown outcome of POST /v1/sets/", run.stderr)
            self.assertEqual(sum("/v1/sets/" in request for request in self.relay.requests), 2)
        # The library of HTTP must not resend it either, as some do on a connection that they reuse.
        self.relay.plan([None, None, None, "delayed"])
        self.assertNotEqual(subprocess.run(command, cwd=self.folder, capture_output=True,
                                           check=False, timeout=300).returncode, 0)
        self.assertEqual(len(self.relay.requests), 4)

    def test_python(self):
        self.assert_samples_run("python", "example.py", sys.executable,
                                PYTHONPATH=str(CLIENTS / "python"))

    def test_the_payment_of_the_guide(self):
        program = self.program(ROOT / "api/docs/payments.md", "python", "pay.py")
        for _ in range(2):
            self.assertEqual(self.call(sys.executable, program, PYTHONPATH=str(CLIENTS / "python")),
                             "paid\npaid\nrefused\nopening 500 500\norder-1 -400 100\n")

    def test_javascript(self):
        """From the packed file, without a network."""
        need("npm", "npm")
        page = PAGES["js"].read_text()
        pack, install = re.search(r"^```sh\n(npm pack .*)\n(npm install .*)\n", page, re.M).groups()
        tarball = pathlib.Path(install.split()[-1])
        self.call("sh", "-c", f"cd {ROOT} && {pack} --pack-destination {self.folder}")
        self.assertTrue((self.folder / tarball).exists(), f"{pack} makes {tarball}")
        self.call("sh", "-c", f"{install} --offline")
        self.assertEqual((self.folder / "node_modules" / "quorate" / "LICENSE").read_text(),
                         (ROOT / "LICENSE").read_text())
        self.assert_samples_run("js", "example.mjs", "node")
        self.assertEqual(self.call("node", self.program(
            CLIENTS / "javascript" / "README.md", "js", "first.mjs")), "one\n")

    def test_commonjs_loads_a_copy(self):
        need("node", "nodejs")
        shutil.copytree(CLIENTS / "javascript", self.folder / "copy")
        (self.folder / "package.json").write_text('{"type": "commonjs"}')
        (self.folder / "main.js").write_text(
            "import('./copy/quorate.js').then(({ Quorate }) => console.log(Quorate.name));")
        self.assertEqual(self.call("node", "main.js"), "Quorate\n")

    def test_java(self):
        need("javac", "default-jdk-headless")
        source = self.program(EXAMPLES / "Stock.java", "java", "Stock.java")
        self.call("javac", "-Xlint:all", "-Werror", source)
        self.assert_sells_by_hand("java", "Stock")

    def test_go(self):
        need("go", "golang-go")
        program = self.folder / "stock"
        self.call("go", "build", "-o", program,
                  self.program(EXAMPLES / "stock.go", "go", "stock.go"),
                  GOCACHE=str(self.folder / "cache"), GOFLAGS="-mod=mod", GOPROXY="off")
        q = self.enterContext(quorate.Quorate(f"http://127.0.0.1:{self.client.port}", timeout=LONG))

        def open_accounts(funds):
            for name, amount in ("account/ada", funds), ("account/ben", 0):
                q.delete_ledger("bank", name)
                q.transaction([quorate.Line.book("bank", name, amount)], id="opening")
        open_accounts(100)
        self.assert_sells_by_hand(program, then="paid\n")
        self.assertIn("paid\n", self.call(program))
        self.assertEqual([q.balance("bank", f"account/{name}") for name in ("ada", "ben")],
                         [70, 30])
        open_accounts(29)
        self.assertRegex(self.call(program), "refused: .*counter-bound")
        self.relay.plan([None, None, None, None, "answer-lost", "forbidden"])
        self.assertRegex(self.call(program), "unknown, .*forbidden")

    def test_c(self):
        program, source = self.folder / "stock", self.program(EXAMPLES / "stock.c", "c", "stock.c")
        self.call("cc", "-Wall", "-Wextra", "-Werror", source, "-lcurl", "-o", program)
        self.assert_sells_by_hand(program)


class Fixtures(unittest.TestCase):
    def test_each_language_gets_an_empty_cluster_again_and_again(self):
        need("node", "nodejs")
        start = Quickstart(self)
        blocks = {kind: text for page in PAGES.values() for kind, text in re.findall(
            r"(?ms)^```(\w+)\n(.*?)^```", page.read_text().partition(TESTING)[2])}
        (start.folder / "test_shop.py").write_text(blocks["python"])
        (start.folder / "shop.mjs").write_text(blocks["js"])
        shutil.copytree(CLIENTS / "javascript", start.folder / "node_modules" / "quorate")
        self.addCleanup(start.run, "stop", QUORATE_DATA="test-cluster")
        run = subprocess.run(
            ["bash", "-ec", blocks["sh"] + 2 * "python3 -m unittest test_shop; node shop.mjs\n"],
            cwd=start.folder, text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
            check=False, env={**start.environment, "PYTHONPATH": str(CLIENTS / "python"),
                              "PATH": f"{start.folder}/deploy:{os.environ['PATH']}"})
        self.assertEqual(run.returncode, 0, run.stdout)
        self.assertEqual(len(re.findall(r"Ran 1 test|\bpass 1\b", run.stdout)), 4, run.stdout)


if __name__ == "__main__":
    unittest.main()
