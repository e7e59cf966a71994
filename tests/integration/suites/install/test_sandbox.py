#!/usr/bin/env python3
# labels: integration clock
"""What the sandbox of the packaged services hides of /proc, the programs do without."""
import os
import pathlib
import time
import unittest

from cluster import ROOT, Cluster
from own_network import in_own_network

HIDDEN = "mount -t proc -o subset=pid,hidepid=invisible proc /proc\nip link set lo up\n"


class Sandbox(unittest.TestCase):
    def test_as_in_the_services(self):
        sandbox = (ROOT / "deploy" / "systemd" / "sandbox.conf").read_text(encoding="ascii")
        self.assertIn("ProcSubset=pid\n", sandbox)
        self.assertIn("ProtectProc=invisible\n", sandbox)


def start_of(process):
    return process.metric("process_start_time_seconds")


@unittest.skipIf(os.geteuid() != 0, "only root can hide parts of /proc")
@in_own_network(HIDDEN)
class Inside(unittest.TestCase):
    def test_the_start_of_a_process_is_known(self):
        self.assertFalse(pathlib.Path("/proc/stat").exists())
        before = time.time()
        with Cluster(nodes=1) as cluster:
            for process in cluster.processes():
                started = start_of(process)
                # Whole seconds, of which each part is rounded.
                self.assertGreater(started, before - 3)
                self.assertLess(started, time.time() + 3)
                self.assertEqual(start_of(process), started)


if __name__ == "__main__":
    unittest.main()
