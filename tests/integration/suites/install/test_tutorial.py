#!/usr/bin/env python3
# labels: integration long
"""The pages on the API do what they print. Right after `deploy/quickstart`, in one
shell, every command of their ```console blocks is run in the order in which it stands there, and
what it prints is compared with what the document shows (see printed.py).

With QUO_REWRITE=1 outputs that differ are written into the documents, with QUO_REWRITE=all every
output.
"""
import os
import pathlib
import re
import shutil
import subprocess
import tempfile
import unittest

from cluster import BIN, PATIENCE, ROOT, wait_until
from manual.pages import Shell
from manual.printed import Example, differences, examples_of
from manual.quickstart import Quickstart

# Their examples build on each other, in this order.
DOCUMENTS = tuple(f"api/docs/{name}.md" for name in (
    "tutorial", "payments", "collections", "levels", "keys", "listings", "retries",
    "reference/levels", "reference/collections", "reference/batches", "reference/retries",
    "reference/failures"))


class Documents(unittest.TestCase):
    def test_no_page_with_examples_is_left_out(self):
        pages = {page.relative_to(ROOT).as_posix() for page in (ROOT / "api/docs").rglob("*.md")
                 if examples_of(page.read_text(encoding="utf-8"))}
        self.assertEqual(pages, set(DOCUMENTS))

    def type_the_first_screen(self, shell):
        """A read of one replica can be stale for a moment, as the README says."""
        examples = list(examples_of((ROOT / "README.md").read_text().partition("\n## ")[0]))
        self.assertEqual([one.command[-4:-1] for one in examples[:4]], ["w=2", "r=2", "w=1", "r=1"])
        weak, payment, statement = examples[3:6]
        for example in *examples[:3], *examples[4:], payment, statement:
            self.assertEqual(shell.run(example.command), example.output)
        wait_until(lambda: shell.run(weak.command) == weak.output, 30, "it spreads")
        for path, value in (("kv/default/author", "Ada"), ("kv/default/post", "hello"),
                            ("counters/social/post-likes", '{"value":1}')):
            curl = f"curl 'http://127.0.0.1:8080/v1/{path}?level=all'"
            self.assertEqual(shell.run(curl), value)
            shell.run(f"{curl} -X DELETE")
        for name in "eve", "joe":
            shell.run(f"curl -X DELETE 'http://127.0.0.1:8080/v1/ledgers/bank/{name}?whole=1'")

    def test_every_command_prints_what_the_document_shows(self):
        quickstart = Quickstart(self)
        status, output = quickstart.begin()
        self.assertEqual(status, 0, output)
        shell = Shell(quickstart)
        self.addCleanup(shell.close)
        self.type_the_first_screen(shell)
        for name in DOCUMENTS:
            text = (ROOT / name).read_text(encoding="utf-8")
            examples = examples_of(text)
            self.assertTrue(examples, name)
            answers = [shell.run(example.command) for example in examples]
            if os.environ.get("QUO_REWRITE"):
                rewrite(ROOT / name, text, zip(examples, answers))
                continue
            for example, answer in zip(examples, answers):
                with self.subTest(document=f"{name}:{example.begin}", command=example.command):
                    found = "\n".join(differences(example.output, answer))
                    self.assertFalse(found, "it prints something else:\n" + found)
                    self.assertEqual(example.unexplained(), [],
                                     "the text above does not say that this fails")


def rewrite(path, text, pairs):
    lines = text.split("\n")
    for example, answer in reversed(list(pairs)):
        if differences(example.output, answer) or os.environ["QUO_REWRITE"] == "all":
            lines[example.begin:example.end] = answer.split("\n") if answer else []
    path.write_text("\n".join(lines), encoding="utf-8")


class Settings(unittest.TestCase):
    """Files that the pages for operators show are valid."""

    def setUp(self):
        self.folder = pathlib.Path(tempfile.mkdtemp())
        self.addCleanup(shutil.rmtree, self.folder)
        self.map = self.write("map.json", "deploy/docs/reference/cluster-map.md", "json",
                              "The cluster map")

    def write(self, name, document, fence, heading):
        """The first block of this kind below that heading of the document, as a file."""
        text = (ROOT / document).read_text(encoding="utf-8").split(f"# {heading}\n")[1]
        path = self.folder / name
        path.write_text(re.search(rf"(?ms)^```{fence}\n(.*?)^```", text)[1], encoding="utf-8")
        return path

    def run_program(self, program, *arguments):
        run = subprocess.run([BIN / program, *arguments], capture_output=True, text=True,
                             timeout=60 * PATIENCE, check=False)
        self.assertEqual(run.returncode, 0, run.stderr)
        return run.stdout

    def test_of_a_proxy(self):
        settings = self.write("proxy.conf", "deploy/docs/reference/settings.md", "conf",
                              "Running a proxy")
        self.run_program("quorate-proxy", "--check", "--config", settings, "--map", self.map)

    def test_of_a_node(self):
        text = self.map.read_text()
        data = self.folder / "data"
        replica = self.run_program("quorate-node", "--init", "--data", data, "--cluster",
                                   re.search(r'"cluster": "(\w+)"', text)[1]).strip()
        self.map.write_text(re.sub(r'"replica": "\w+"', f'"replica": "{replica}"', text, count=1))
        settings = self.write("node.conf", "deploy/docs/reference/settings.md", "conf",
                              "Running a storage node")
        self.run_program("quorate-node", "--check", "--config", settings, "--map", self.map,
                         "--data", data)


RECEIPT = ('level=strong, asked=strong, n=3, r=2, replies=2, acks=2, disk=2, rtt=1, '
           'version="01a2044329920001d23a433416825d56", stable, repaired=?0, epoch=1, '
           'replicas=("node-3" "node-1")')


class Comparison(unittest.TestCase):
    """What a run may print instead of what a document shows, and what not."""

    def assert_agrees(self, printed, said=RECEIPT):
        self.assertEqual(differences(said, printed), [])

    def assert_differs(self, printed, said=RECEIPT):
        self.assertNotEqual(differences(said, printed), [])

    def test_replicas_may_be_others_and_slow(self):
        self.assert_agrees(RECEIPT.replace("node-3", "node-2").replace("01a2", "01a3"))
        self.assert_agrees(RECEIPT.replace("rtt=1", "rtt=1, hedges=1"))
        self.assert_agrees(RECEIPT.replace("replies=2", "replies=3")
                           .replace('"node-1"', '"node-1" "node-2"'))
        self.assert_agrees(RECEIPT.replace("rtt=1", "rtt=2").replace("repaired=?0", "repaired"))
        self.assert_agrees(RECEIPT.replace("rtt=1", "rtt=2").replace("replies=2", "replies=3")
                           .replace('"node-1"', '"node-1" "node-2"'))

    def test_a_receipt_of_something_else_differs(self):
        for old, new in (("level=strong", "level=eventual"), ("level=strong, ", ""),
                         ("r=2", "r=1"), ("acks=2", "acks=1"), ("acks=2", "acks=3"),
                         ("rtt=1", "rtt=3"), ("rtt=1", "rtt=0"), ("stable", "stable=?0"),
                         ("epoch=1", "epoch=2"), (' "node-1"', ""), (", epoch=1", "")):
            with self.subTest(old=old, new=new):
                self.assert_differs(RECEIPT.replace(old, new))

    def test_one_replica_takes_one_round_trip(self):
        eventual = RECEIPT.replace("strong", "eventual")
        self.assert_agrees(eventual, eventual)
        self.assert_differs(eventual.replace("rtt=1", "rtt=2"), eventual)

    def test_names_come_in_any_order(self):
        self.assert_agrees("cannot reach node-3, node-2.", "cannot reach node-2, node-3.")
        self.assert_differs("cannot reach node-3, node-1.", "cannot reach node-2, node-3.")

    def test_only_ids_and_times_vary_elsewhere(self):
        self.assert_agrees('{"request_id":"680aff46976ae06f"}', '{"request_id":"9ef3da232e7a2e18"}')
        self.assert_agrees("Date: Sun, 22 Nov 2026 19:44:52 GMT", "Date: <then>")
        self.assert_differs('{"value":50}', '{"value":51}')
        self.assert_differs("HTTP/1.1 204 No Content", "HTTP/1.1 200 OK")
        self.assert_differs("", "blue")

    def test_a_failure_has_to_be_in_the_text_above(self):
        shown = "```console\n$ curl x\nHTTP/1.1 412 Precondition Failed\n```\n"
        for text, missing in (("Refused with 412:\n", []), ("Nothing to see.\n", ["412"]),
                              ("412 of\n```console\n$ true\n```\nanother one:\n", ["412"])):
            self.assertEqual(examples_of(text + shown)[-1].unexplained(), missing)
        self.assertEqual(Example("", 0, 0, '{"status":503}\n404', "").unexplained(), ["404", "503"])


if __name__ == "__main__":
    unittest.main()
