#!/usr/bin/env python3
# labels: integration quick
"""The script that the manual shows for following a value does what it says."""
import re
import subprocess
import time
import unittest

from client import ROOT
from cluster import ClusterTest, die_with_parent, wait_until

WAIT = "wait=50s"
REFERENCE = (ROOT / "api/docs/reference/changes.md").read_text(encoding="utf-8")
SHOWN = "http://127.0.0.1:8080/v1/kv/default/colour"


def example(language, word):
    """The one program in that language that has the word, made to wait less."""
    found = [text for text in re.findall(rf"^```{language}\n(.*?)^```", REFERENCE, re.S | re.M)
             if word in text]
    assert len(found) == 1, f"{len(found)} examples in {language} have {word}"
    assert WAIT in found[0]
    return found[0].replace(WAIT, "wait=3s")


class Following(ClusterTest):
    """Whoever follows a value learns of each change once, whatever happens to the cluster."""

    def follow(self, *command):
        folder = self.cluster.folder / self.prefix
        folder.mkdir()
        with open(folder / "said", "wb") as said:
            process = subprocess.Popen(command, stdout=said, stderr=subprocess.STDOUT, cwd=folder,
                                       preexec_fn=die_with_parent)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        return lambda: (folder / "said").read_text().split()

    def change(self, send, *told):
        """Until it succeeds: a proxy that has just started may not know the nodes yet."""
        wait_until(lambda: send().status == 204, 30, "changed")
        self.expected += told
        try:
            wait_until(lambda: self.said() == self.expected, 30, "told")
        except AssertionError:
            self.assertEqual(self.said(), self.expected)

    def put(self, value):
        self.change(lambda: self.client.put(self.prefix, value.encode()), value)

    def refusals(self):
        """How many answers had the status 503. Before the first one the metric is not there."""
        responses = self.cluster.proxies[0].metrics().get("quo_http_responses_total", {})
        return responses.get('code="503"', 0)

    def assert_followed(self, *command):
        proxy = self.cluster.proxies[0]
        self.said, self.expected = self.follow(*command), []
        self.put("red")
        self.put("blue")
        for end in proxy.terminate, proxy.kill:
            end()
            self.client.close()
            proxy.start()
            self.put(f"after-{end.__name__}")
        for node in self.cluster.nodes[1:]:
            node.kill()
        began, before = time.monotonic(), self.refusals()
        wait_until(lambda: self.refusals() >= before + 3, 60, "it tries again")
        self.assertLessEqual(self.refusals() - before, time.monotonic() - began + 2,
                             "it pauses for a second each time")
        for node in self.cluster.nodes[1:]:
            node.start()
        self.put("green")
        self.change(lambda: self.client.delete(self.prefix))
        self.put("white")

    def test_in_the_shell(self):
        script = example("sh", "--etag-save")
        self.assertIn(SHOWN, script)
        url = f"http://127.0.0.1:{self.client.port}{self.target(self.prefix)}"
        self.assert_followed("bash", "-c", script.replace(SHOWN, url))


if __name__ == "__main__":
    unittest.main()
