#!/usr/bin/env python3
"""Every command takes the words behind -- as they are, and its streams lose nothing."""
import argparse
import contextlib
import io
import os
import pathlib
import runpy
import shutil
import socket
import subprocess
import sys
import tempfile
import unittest
import unittest.mock

sys.dont_write_bytecode = True
DEPLOY = pathlib.Path(__file__).resolve().parents[3] / "deploy"
sys.path.insert(0, str(DEPLOY / "command"))
from quorate_command.cluster import client  # noqa: E402

COMMAND = runpy.run_path(str(DEPLOY / "quorate"))
PARSER = COMMAND["make_parser"]()
# It tells when it would have to wait, so that the test can keep both pipes waiting once.
COPY = """
import os, select, sys
from quorate_command.terminal import streams
wait = select.select
select.select = lambda *files: (os.write(2, b"r" if files[0] else b"w"), wait(*files))
os.set_blocking(0, False)
os.set_blocking(1, False)
streams.install()
sys.stdout.buffer.write(sys.stdin.buffer.read(1 << 24))
sys.exit(streams.finish())
"""


def commands(parser, words=()):
    for action in parser._actions:
        if isinstance(action, argparse._SubParsersAction):
            for name, inner in action.choices.items():
                yield from commands(inner, (*words, name))
            return
    yield list(words), parser


class Start(unittest.TestCase):
    def test_a_command_loads_only_its_own_module(self) -> None:
        for name in {words[0] for words, _ in commands(PARSER)}:
            with unittest.mock.patch("importlib.import_module", wraps=sys.modules.get) as load:
                COMMAND["make_parser"](COMMAND["find_command"](
                    ["--key", "get", "--url=put", name, "status"]))
            self.assertEqual(load.call_count, 1, name)

    def test_short_commands_do_not_load_the_library(self) -> None:
        loaded = subprocess.run([sys.executable, "-B", "-X", "importtime", DEPLOY / "quorate",
                                 "get", "--help"], capture_output=True, text=True, check=True)
        self.assertRegex(loaded.stderr, r"(?m) quorate_command\.cluster\.wire$")
        self.assertNotRegex(loaded.stderr, r"(?m) (quorate|subprocess|concurrent\.futures)$")

    def test_only_the_owner_of_the_modules_keeps_their_bytecode(self) -> None:
        copy = pathlib.Path(tempfile.mkdtemp())
        self.addCleanup(shutil.rmtree, copy)
        shutil.copy(DEPLOY / "quorate", copy)
        folder = shutil.copytree(DEPLOY / "command", copy / "command",
                                 ignore=shutil.ignore_patterns("__pycache__"))
        folder.chmod(0o755)
        with unittest.mock.patch("os.geteuid", return_value=os.geteuid() + 1):
            self.assertFalse(COMMAND["may_keep_bytecode"](folder))
        for umask, is_off, is_kept in (0o002, "", False), (0o022, "1", False), (0o022, "", True):
            subprocess.run([sys.executable, str(copy / "quorate"), "get", "--help"], umask=umask,
                           env={"PYTHONDONTWRITEBYTECODE": is_off}, stdout=subprocess.DEVNULL,
                           check=True)
            self.assertEqual(any(copy.rglob("*.pyc")), is_kept)


class Words(unittest.TestCase):
    def refusal(self, *words):
        said = io.StringIO()
        with contextlib.redirect_stderr(said), self.assertRaises(SystemExit) as end:
            PARSER.parse_args(words)
        self.assertEqual(end.exception.code, 2)
        return said.getvalue()

    def test_nothing_behind_two_dashes_is_an_option(self):
        for words, parser in commands(PARSER):
            for action in parser._get_optional_actions():
                words += [action.option_strings[0], "cas"] if action.required else []
            places = parser._get_positional_actions()
            for word in ("--help", "--url", "-y", "--", ""):
                with self.subTest(words=words, word=word):
                    if not places or any(place.type or place.choices for place in places):
                        rest = max(1, len(places)) * [word]
                        self.assertRegex(self.refusal(*words, "--", *rest),
                                         f"(unrecognized arguments: |invalid .*'){word}'?"
                                         r"( \(choose .*)?\n|"
                                         f": '{word}' is not ")
                        continue
                    args = PARSER.parse_args([*words, "--", *len(places) * [word]])
                    for place in places:
                        self.assertIn(getattr(args, place.dest), (word, [word]))

    def test_options_and_two_dashes(self):
        args = PARSER.parse_args(["put", "a/b", "--json", "--ttl=--", "--", "--file"])
        self.assertEqual((args.name, args.value, args.json, args.ttl),
                         ("a/b", "--file", True, "--"))
        self.assertIsNone(PARSER.parse_args(["put", "a/b", "--json", "--"]).value)
        self.assertIn("expected one argument", self.refusal("put", "a/b", "--file", "--", "x"))


class Streams(unittest.TestCase):
    def test_pipes_that_do_not_block_are_waited_for(self):
        data = os.urandom(1 << 21)
        for unbuffered in ("", "1"):
            with subprocess.Popen(
                    [sys.executable, "-B", "-c", COPY], cwd=DEPLOY / "command", bufsize=0,
                    env={**os.environ, "PYTHONUNBUFFERED": unbuffered}, stdin=subprocess.PIPE,
                    stdout=subprocess.PIPE, stderr=subprocess.PIPE) as copy:
                self.assertEqual(copy.stderr.read(1), b"r")
                copy.stdin.write(data)
                copy.stdin.close()
                while copy.stderr.read(1) == b"r":
                    pass
                self.assertTrue(copy.stdout.read() == data)
            self.assertEqual(copy.returncode, 0)

    def test_a_slow_proxy_is_not_said_to_be_gone(self):
        """Before Python 3.10, the timeout of a socket is no TimeoutError."""
        with unittest.mock.patch("socket.timeout", type("timeout", (OSError,), {})):
            self.assertIn("did not answer in time",
                          str(client.Client()._unreachable(socket.timeout("timed out"))))


if __name__ == "__main__":
    unittest.main()
