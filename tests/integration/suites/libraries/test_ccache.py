#!/usr/bin/env python3
# labels: integration plain
"""Programs that know only passwords, such as ccache with a namespace as its remote storage."""
import base64
import os
import re
import shutil
import subprocess
import unittest

from security.access import IDENTITIES, TOKENS, AccessTest


def basic(text):
    return {"Authorization": "Basic " + base64.b64encode(text.encode()).decode()}


class Passwords(AccessTest):
    def setUp(self):
        super().setUp()
        self.guard(*IDENTITIES)

    def test_browsers_are_not_asked_for_one_and_cannot_use_one(self):
        right = basic("anybody:" + TOKENS["writer"])
        for headers, status in ((right, 404), ({**right, "Sec-Fetch-Site": "same-origin"}, 401),
                                ({**right, "Origin": "http://127.0.0.1"}, 401), ({}, 401),
                                (basic(":" + TOKENS["namespace"]), 403),
                                (basic(TOKENS["writer"]), 401),
                                (basic("a:" + TOKENS["gone"]), 401), (basic("a" * 600 + ":"), 401)):
            answer = self.client.get("none", headers=headers)
            self.assertEqual(answer.status, status, headers)
            self.assertNotIn("Basic", answer.headers.get("WWW-Authenticate", ""))

    @unittest.skipUnless(shutil.which("ccache") and shutil.which("cc"), "ccache is not installed")
    def test_a_second_machine_compiles_nothing(self):
        folder = self.file.folder
        (folder / "a.c").write_text("int answer(void) { return 42; }\n")
        url = (f"http://ccache:{TOKENS['writer']}@127.0.0.1:{self.proxy.http_port}"
               "/v1/kv/default/ccache/")
        objects = []
        for machine, hits in (("first", 0), ("second", 1)):
            # Its 100 ms for connecting are too few on a busy machine.
            environment = {"PATH": os.environ["PATH"], "CCACHE_DIR": str(folder / machine),
                           "CCACHE_REMOTE_STORAGE": url + "|connect-timeout=30000"}
            subprocess.run(["ccache", "cc", "-c", "a.c"], cwd=folder, env=environment, check=True)
            counts = dict(re.findall(r"(\w+)\t(\d+)", subprocess.check_output(
                ["ccache", "--print-stats"], env=environment, text=True)))
            self.assertEqual([int(counts[name]) for name in
                              ("direct_cache_hit", "cache_miss", "remote_storage_error")],
                             [hits, 1 - hits, 0])
            objects.append((folder / "a.o").read_bytes())
            (folder / "a.o").unlink()
        self.assertEqual(*objects)


if __name__ == "__main__":
    unittest.main()
