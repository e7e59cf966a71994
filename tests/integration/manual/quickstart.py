"""deploy/quickstart as somebody uses it who has copied the project: in a folder with a space in its
name, with programs that are built already, on ports of its own. At the end everything is stopped.

Its environment names a proxy for the web that nobody serves, as many offices have one.
"""
import os
import pathlib
import shutil
import subprocess
import tempfile

from cluster import BIN, PATIENCE, ROOT, Ports


class Quickstart:
    def __init__(self, test, **environment):
        """Goes away with `test`, a TestCase or a class of them."""
        cleanup = getattr(test, "addClassCleanup" if isinstance(test, type) else "addCleanup")
        self.ports = Ports()
        cleanup(self.ports.release)
        # Two proxies, their ports for HTTPS, and the nodes' ports above these.
        self.port = self.ports.take(12)
        self.tls_port = self.port + 2
        above = pathlib.Path(tempfile.mkdtemp(prefix="quorate with spaces "))
        cleanup(shutil.rmtree, above, ignore_errors=True)
        self.folder = above / "it's here"
        shutil.copytree(ROOT / "deploy", self.folder / "deploy")
        nobody = f"http://127.0.0.1:{self.port + 11}"
        self.environment = {name: value for name, value in os.environ.items()
                            if not name.startswith("QUORATE_") and name.lower() != "no_proxy"}
        self.environment.update(http_proxy=nobody, QUORATE_BIN=str(BIN))
        self.first = {"QUORATE_PORT": str(self.port), "QUORATE_NODE_PORT": str(self.port + 4),
                      **environment}
        cleanup(self.run, "stop")

    def run(self, *arguments, **environment):
        """(exit status, what was printed) of one call."""
        run = subprocess.run(["deploy/quickstart", *arguments], cwd=self.folder, text=True,
                             stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                             stderr=subprocess.STDOUT, timeout=300 * PATIENCE,
                             env={**self.environment, **environment})
        return run.returncode, run.stdout

    def begin(self, *arguments, **environment):
        """The first call, which says what the cluster keeps."""
        return self.run(*arguments, **self.first, **environment)
