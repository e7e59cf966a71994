"""Runs the mirror between two clusters, and compares them."""
import re
from typing import Any

from operations.backups import NAMESPACES, ChainTest, url_of
from operations.copies import connect_meddler, read_backup
from preloaded import COMMAND


class MirrorTest(ChainTest):
    namespaces = [*NAMESPACES, {"id": 5, "name": "shops", "kind": "cas"}]

    def mirror(self, *words: str, status: int = 0) -> Any:
        return self.run_it(self.source, "mirror", "state", "--to", url_of(self.target), *words,
                           status=status)

    def start(self, url: str, *words: str) -> Any:
        process = self.enterContext(self.begin(self.source, COMMAND, "mirror", "state", "--to", url,
                                               "--every", "0.05", "--timeout=6", *words))
        self.addCleanup(process.kill)
        return process

    def meddler(self, namespace: str) -> Any:
        return self.enterContext(connect_meddler(self.target, namespace))

    def replaced(self) -> Any:
        return read_backup(max(self.folder.glob("state/replaced-*")))

    def assert_equal(self) -> None:
        self.assertEqual(self.contents(self.target), self.contents(self.source))

    def follow_advice(self, said: str) -> None:
        """Types the commands where QUORATE_URL names the first cluster."""
        lines = re.findall(r"(?m)^    quorate (.*)$", said)
        self.assertTrue(lines, said)
        for line in lines:
            self.run_it(self.source, *line.split())
