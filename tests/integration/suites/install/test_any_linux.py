#!/usr/bin/env python3
# labels: integration night clock
"""Both commands of the README, in a fresh clone, as a user without rights, on a system that has no
apt, compiler or libraries: only a shell with the usual tools, git, Python, curl and micromamba."""
import os
import pathlib
import re
import shutil
import subprocess
import tempfile
import time
import unittest

from cluster import ROOT
from hosts import other_systems
from releases import call

# What it starts ends with it. It shares the network, so that micromamba reaches conda-forge.
ENTER = """mount -t proc proc "$1/proc"
mount --rbind /dev "$1/dev"
exec chroot --userspec=1000:1000 --groups=1000 "$1" /usr/bin/env -i HOME=/home/user \\
    PATH=/usr/local/bin:/usr/bin QUORATE_H2O_SOURCE=/opt/h2o bash -ec "cd ~/quorate; $2"
"""
TRANSFER_AND_FEED = r"""
QUORATE_PORT=0 deploy/quickstart
url=$(deploy/quickstart url | cut -d , -f 1)/v1
curl -fsS -X PUT -d 100 $url/kv/bank/ada
printf '%s\n' '{"op":"add","ns":"bank","key":"ada","by":-30,"min":0}' \
    '{"op":"add","ns":"bank","key":"ben","by":30}' |
    curl -fsS -H 'Content-Type: application/x-ndjson' -H 'Idempotency-Key: "rent"' \
        --data-binary @- "$url/batch?atomic=1"
echo "balances: $(curl -fsS $url/kv/bank/ada) $(curl -fsS $url/kv/bank/ben)"
curl -fsS --json '{"post":"hello"}' "$url/timelines/social/ada?level=quorum"
curl -fsS "$url/timelines/social/ada?level=quorum"
deploy/quickstart stop
"""


class AnyLinux(unittest.TestCase):
    def setUp(self):
        other_systems.require("micromamba")
        self.root = pathlib.Path(tempfile.mkdtemp()) / "root"
        if os.environ.get("QUORATE_KEEP") != "1":
            self.addCleanup(shutil.rmtree, self.root.parent)
        other_systems.make_system(self.root, "bookworm", "--variant=essential",
                                  "--include=git,python3,curl,ca-certificates")
        for program in (self.root / "usr/bin").glob("dpkg*"):
            program.unlink()
        for file in "etc/resolv.conf", "etc/hosts", "etc/ssl/certs/ca-certificates.crt":
            shutil.copy(f"/{file}", self.root / file)
        with open(self.root / "etc/passwd", "a", encoding="utf-8") as users:
            print("user:x:1000:1000::/home/user:/bin/bash", file=users)
        other_systems.fetch_source("bookworm", "h2o", self.root / "opt/h2o")
        call("git", "clone", "--no-local", ROOT, self.root / "home/user/quorate")
        call("chown", "-R", "1000:1000", self.root / "home/user")

    def type(self, script, status=0):
        began = time.monotonic()
        run = subprocess.run(
            ["unshare", "--mount", "--pid", "--fork", "--kill-child", "sh", "-ec", ENTER, "sh",
             self.root, script], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT, text=True, check=False)
        print(f"{time.monotonic() - began:.0f} s: {script.strip().splitlines()[0]}", flush=True)
        self.assertEqual(run.returncode, status, run.stdout[-20000:])
        return run.stdout

    def test_both_commands(self):
        self.type("! command -v apt-get dpkg cc make cmake sudo")
        self.assertIn("needs micromamba", self.type("deploy/quickstart", status=1))
        shutil.copy(shutil.which("micromamba"), self.root / "usr/local/bin")

        said = self.type(TRANSFER_AND_FEED)
        for words in "All 100 orders are there.", "balances: 70 30", '"value":{"post":"hello"}':
            self.assertIn(words, said)

        said = self.type("tests/run")
        self.assertNotIn("Fetching", said)
        print(ending := said[said.index("cases that were skipped:"):])
        self.assertIn("libfaketime is not installed", ending)
        passed = re.search(r"^100% tests passed, 0 tests failed out of (\d+)\n\Z", ending, re.M)
        self.assertGreater(int(passed[1]), 200)


if __name__ == "__main__":
    unittest.main()
