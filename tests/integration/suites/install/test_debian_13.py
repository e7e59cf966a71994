#!/usr/bin/env python3
# labels: integration night clock
"""The archive and the packages on a bare Debian 13, to which only Python and OpenSSL are added."""
import pathlib
import re
import shutil
import subprocess
import tempfile
import unittest

from cluster import BIN, ROOT
from hosts import other_systems
from hosts.packages import make_archive, make_packages

SECONDS_MAX = 5
# What it starts ends with it. Its network has loopback only, unless it is to reach the mirror.
ENTER = """root=$1 user=$2 script=$3
[ "$user" = 0 ] || ip link set lo up
mount -t proc proc "$root/proc"
exec chroot --userspec="$user:$user" --groups="$user" "$root" /usr/bin/env -i HOME=/home/user \\
    PATH=/usr/sbin:/usr/bin DEBIAN_FRONTEND=noninteractive bash -ec "cd; $script"
"""
# On a busy machine the clock would measure the others. So this is the processor time of all our
# processes, and the time in which the machine had nothing to do: no less than the clock of a free
# machine shows.
FIRST_WRITE = """
cat >write.py <<'END'
import os, pathlib, sys, urllib.request
def machine():
    return sum(map(int, open("/proc/stat").readline().split()[4:6])) / os.cpu_count()
if len(sys.argv) == 1:
    print(machine())
    sys.exit()
answer = urllib.request.urlopen(urllib.request.Request(
    "http://127.0.0.1:8080/v1/kv/default/key?level=strong", b"value", method="PUT"))
ticks = sum(sum(map(int, stat.read_text().rpartition(")")[2].split()[11:15]))
            for stat in pathlib.Path("/proc").glob("[0-9]*/stat"))
seconds = (ticks + machine() - float(sys.argv[1])) / os.sysconf("SC_CLK_TCK")
print(f"status {answer.status} after {seconds:.2f} s")
END
begin=$(python3 write.py)
tar -xf /opt/quorate-*.tar.gz
cd quorate-*/
bin/quorate try
python3 ../write.py "$begin"
"""
WITH_ETCD = """
data=~/.local/state/quorate/try
echo 'etcd : { endpoints = "http://127.0.0.1:2379"; };' | cat $data/proxy-1.conf - >etcd.conf
! bin/quorate-proxy --config etcd.conf --check
"""


class Debian13(unittest.TestCase):
    def setUp(self):
        self.root = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())) / "root"
        other_systems.make_system(self.root, "trixie", "--variant=apt", "--include=python3,openssl")
        (self.root / "home/user").mkdir()
        shutil.chown(self.root / "home/user", 1000, 1000)

    def type(self, user, script):
        run = subprocess.run(
            ["unshare", "--mount", "--pid", "--fork", "--kill-child", *["--net"] * bool(user),
             "sh", "-ec", ENTER, "sh", self.root, str(user), script], stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
        self.assertEqual(run.returncode, 0, run.stdout)
        return run.stdout

    def test_the_archive_and_then_the_packages(self):
        make_archive(self.root / "opt")
        said = self.type(1000, FIRST_WRITE + "bin/quorate try stop" + WITH_ETCD)
        seconds = float(re.search(r"status 204 after (\S+) s", said)[1])
        print(f"from unpacking to the first strong write: {seconds} s")
        self.assertLess(seconds, SECONDS_MAX)
        self.assertIn("needs curl's library; install libcurl4", said)

        make_packages(ROOT, BIN, self.root / "opt")
        self.type(0, "apt-get update; apt-get install -y /opt/*.deb")
        self.assertIn("\nvalue\n", self.type(1000, """quorate try; python3 -c '
from quorate import Quorate
print(Quorate("http://127.0.0.1:8080").get("default", "key").text)'
quorate try stop
quorate-proxy --config quorate-*/etcd.conf --check"""))


if __name__ == "__main__":
    unittest.main()
