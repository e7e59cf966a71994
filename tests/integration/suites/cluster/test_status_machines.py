#!/usr/bin/env python3
# labels: integration plain clock
"""`quorate status` notices what is wrong with a node's machine: its clock, disk or certificate."""
import unittest

from cluster import BIN, FAKETIME, Cluster, Threads
from operations.troubles import await_trouble
from security.linked import SecurableCluster


class Machines(unittest.TestCase):
    def test_a_clock_is_wrong(self) -> None:
        cluster = self.enterContext(Cluster())
        cluster.nodes[1].terminate()
        cluster.nodes[1].environment.update(FAKETIME, FAKETIME="-1h")
        cluster.nodes[1].start(wait=False)
        await_trouble(cluster, "The clock of node-2 is .* behind", seconds=120)

    def test_a_disk_is_slow(self) -> None:
        cluster = self.enterContext(Cluster())
        cluster.nodes[2].terminate()
        cluster.nodes[2].environment.update(LD_PRELOAD=str(BIN / "test-clock.so"),
                                            TEST_SYNC_MS="300")
        cluster.nodes[2].start()

        def write(_: int) -> None:
            client = cluster.client()
            while not writer.stop.is_set():
                client.put("a", b"1", "level=all&timeout=30s")
        with (writer := Threads(write, 1)):
            await_trouble(cluster, "The disk of node-3 is slow", seconds=120)

    def test_all_certificates_have_expired(self) -> None:
        """Links that are up stay up, so nothing fails until they break."""
        cluster = SecurableCluster("only")
        clock = cluster.folder / "clock"
        clock.write_text("+0")
        for process in cluster.processes():
            process.environment.update(FAKETIME, FAKETIME_TIMESTAMP_FILE=str(clock),
                                       FAKETIME_CACHE_DURATION="1")
        self.enterContext(cluster)
        clock.write_text("+11y")
        with cluster.paused(cluster.nodes[:2]):
            for node in cluster.nodes[:2]:
                await_trouble(cluster, f"{node.name} has been silent", serves=False, seconds=120)
        self.assertEqual(cluster.client().get("a").status, 503)
        await_trouble(cluster, "partitions lack a quorum", serves=False)


if __name__ == "__main__":
    unittest.main()
