#!/usr/bin/env python3
# labels: integration
"""What a cluster logs that is started for the first time: no warning, except of who stays away."""
import re
import unittest

import beat
from cluster import Cluster, wait_until


class FirstStart(unittest.TestCase):
    def test_only_who_stays_away_is_a_warning(self):
        cluster = Cluster(proxy_settings="loops = 4;")
        proxy, (first, second, third) = cluster.proxies[0], cluster.nodes
        # Started by hand, since the cluster waits for all of its nodes.
        self.addCleanup(cluster.__exit__, None, None, None)
        proxy.start(wait=False)
        first.start(wait=False)
        second.start(wait=False)
        for process in (proxy, first, second):
            wait_until(lambda p=process: "level=warn event=peer." in p.log(), 60, "a warning")
        second.terminate()
        wait_until(lambda: "event=peer.down node=node-2" in proxy.log(), 30, "it is missed")
        for event, node in ("unreachable", third), ("down", second):
            lines = re.findall(rf"level=warn (event=peer\.{event} node={node.name} .*)",
                               proxy.log())
            self.assertEqual(len(lines), 1, lines)
            self.assertIn(' do="', lines[0])

    def test_a_node_that_dies_is_one_warning_however_each_loop_learns_of_it(self):
        with Cluster(proxy_settings="loops = 4;") as cluster:
            proxy, node = cluster.proxies[0], cluster.nodes[1]
            # The link with a write that the node has not read is reset; the others are closed.
            with beat.standing():
                node.pause()
                self.assertEqual(cluster.client().put("key", b"one", "level=quorum").status, 204)
                node.kill()
            node.start()
            wait_until(lambda: proxy.log().count(f"event=peer.up node={node.name} ") == 8, 30,
                       "every loop has missed it and found it again")
            self.assertEqual(proxy.log().count(f"event=peer.down node={node.name} "), 1)


if __name__ == "__main__":
    unittest.main()
