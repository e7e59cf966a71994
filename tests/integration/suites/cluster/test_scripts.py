#!/usr/bin/env python3
# labels: integration plain
"""Every command is safe in a script: it exits with 0 only if all of its output was written."""
import os
import re
import subprocess
import tempfile
import unittest

from client import ROOT
from manual.quickstart import Quickstart

COMMAND = ROOT / "deploy" / "quorate"
ROOM = 3  # bytes that a file can still take, less than any command prints
LIMIT = 1 << 20
# How the output fails, with the reason that is given. The file ends just below its limit.
FAULTS = {"short": ('ulimit -f 1024; export PYTHONUNBUFFERED=1; exec "$@"', "File too large"),
          "full": ('exec "$@" >/dev/full', "/dev/full: No space left on device"),
          "closed": ('exec "$@" <&- >&-', "standard output is closed")}
# Each prints something here. {folder} is for their files.
# A plan is printed before it begins, so none does.
LINES = ["--version", "--help", "status", "top", "compare 0", "key default/a", "release bank/a",
         "get default/a", "put --json default/b c", "del --prefix default/none", "ls default/",
         "watch default/a --limit 1", "export default", "import default {folder}/lines",
         "backup {folder}/new --namespace social", "restore {folder}/backup",
         "verify {folder}/backup", "ledger delete bank/nobody",
         "namespace list", "namespace open social", "namespace add new --kind lww",
         "namespace set social --value-max 999", "try status", "try start",
         "weights node-1=50 --yes", "zones a=node-1,node-2,node-3 --yes"]
# These need other nodes, a plan, an access file or a second cluster to print more than their help.
HELP_ONLY = ["add", "replace", "recover", "remove", "replicas", "cancel", "mirror", "token",
             "address", "copies", "new", "edit", "join", "run", "renew", "rotate"]
# All commands meet short writes. These, which print in different ways, meet the other faults too.
THOROUGH = ["--help", "get default/a", "export default", "try status"]


class Scripts(unittest.TestCase):
    def run_it(self, words, script='exec "$@"', output=subprocess.PIPE):
        return subprocess.run(["bash", "-c", script, "bash", COMMAND, *words], env=self.environment,
                              stdin=subprocess.DEVNULL, stdout=output, stderr=subprocess.PIPE,
                              text=True, check=False)

    def try_faults(self, line):
        for fault, (script, reason) in FAULTS.items():
            if fault != "short" and line not in THOROUGH:
                continue
            with tempfile.TemporaryFile() as output:
                output.seek(LIMIT - ROOM)
                words = [word.format(folder=self.folder) for word in line.split()]
                yield fault, reason, self.run_it(words, script, output)

    def test_lost_output_is_a_failure(self):
        quickstart = Quickstart(self)
        self.assertEqual(quickstart.begin("start", QUORATE_PROXIES="1")[0], 0)
        self.folder = quickstart.folder
        self.environment = {**quickstart.environment, "PYTHONUNBUFFERED": "",
                            "QUORATE_URL": f"http://127.0.0.1:{quickstart.port}",
                            "QUORATE_DATA": str(self.folder / "build" / "quickstart")}
        (self.folder / "lines").write_text('{"op":"put","key":"c","value":"d"}\n')
        for words in (["put", "default/a", "a long value"],
                      ["backup", self.folder / "backup", "--namespace", "social"]):
            self.assertEqual(self.run_it(words).returncode, 0)
        lines = LINES + [f"{name} --help" for name in HELP_ONLY]
        self.assertEqual(set(re.findall(r"(?m)^    ([a-z]+)  ", self.run_it(["--help"]).stdout)),
                         {line.split()[0] for line in lines} - {"--version", "--help"})
        for line in lines:
            for fault, reason, run in self.try_faults(line):
                with self.subTest(line, fault=fault):
                    self.assertEqual(run.returncode, 1, run.stderr)
                    self.assertRegex(run.stderr, rf"\Aquorate: [^\n]*{reason}\n\Z")

        with self.subTest("a message that cannot be written changes no status"):
            for redirection in ("2>&-", "2>/dev/full"):
                run = self.run_it(["get", "/"], f'exec "$@" {redirection}')
                self.assertEqual((run.returncode, run.stdout), (2, ""))
        with self.subTest("a reader that has left needs no message"):
            reader, writer = os.pipe()
            os.close(reader)
            with open(writer, "wb") as output:
                run = self.run_it(["export", "default"], output=output)
            self.assertEqual((run.returncode, run.stderr), (1, ""))


if __name__ == "__main__":
    unittest.main()
