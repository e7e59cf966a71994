"""The three regions of `quorate try`, and the comparison of levels on their page."""
import os
import socket
import subprocess
import unittest
from typing import Any

import beat
from clients import browser
from cluster import ROOT, die_with_parent, wait_until
from manual.quickstart import Quickstart

TRIP_MS = 600  # longer than by default, so that a read on a busy machine still overtakes a write
EXAMPLES = ROOT / "api/examples"


class RegionsTest(unittest.TestCase):
    start: Quickstart
    trip_ms = TRIP_MS

    @classmethod
    def setUpClass(cls) -> None:
        cls.start = Quickstart(cls, QUORATE_TRIP_MS=str(cls.trip_ms))
        cls.start.first["QUORATE_NODE_PORT"] = str(cls.start.ports.take(15))
        status, said = cls.start.begin("--regions")
        assert status == 0, said

    def serve(self, command: list[Any], region: int, **environment: str) -> int:
        def listens() -> bool:
            with socket.socket() as probe:
                return probe.connect_ex(("127.0.0.1", port)) == 0

        port: int = self.start.ports.take()
        server = self.enterContext(subprocess.Popen(
            [*command, str(port)], preexec_fn=die_with_parent, stdout=subprocess.DEVNULL, env={
                **os.environ, "QUORATE_URL": f"http://127.0.0.1:{self.start.port + region}",
                "PYTHONPATH": f"{ROOT}/api/clients/python:{EXAMPLES}/web",
                "NODE_PATH": "/usr/share/nodejs", **environment}))
        self.addCleanup(server.kill)
        beat.wait_for(server)
        wait_until(listens, 60, "the server listens")
        return port


def compare_levels(tab: browser.Browser, port: int) -> str:
    """Presses the page's button, and returns what it then says about stale reads."""
    def is_idle() -> bool:
        return tab.run("document.getElementById('compare')?.disabled") is False

    tab.call("Page.navigate", url=f"http://127.0.0.1:{port}/")
    wait_until(is_idle, 60, "the page is loaded")
    tab.run("$('compare').click()")
    wait_until(is_idle, 180, "it has compared")
    return str(tab.run("$('staleness').textContent"))
