#!/usr/bin/env python3
# labels: integration
"""No stop is approved while some event loops of a proxy cannot reach a node."""
import contextlib
import socket
import unittest

import stutter
from cluster import Cluster, wait_until
from operations.troubles import await_trouble, look
from traffic.counting_relay import CountingRelay, Trips


class Firewall(CountingRelay):
    """It can refuse new connections, and break the newest ones."""

    def __init__(self, port, node_port):
        self.accepted, self.is_closed = [], False
        super().__init__(port, node_port, Trips())

    def verify_request(self, request, client_address):
        self.accepted += [] if self.is_closed else [request]
        return not self.is_closed

    def break_newest(self):
        self.is_closed = True
        with contextlib.suppress(OSError):
            self.accepted[-1].shutdown(socket.SHUT_RDWR)


@stutter.exempt("only one link may fail")
class MissedNode(unittest.TestCase):
    def test_the_status_of_each_proxy_says_so(self):
        cluster = Cluster(proxies=2, proxy_settings="loops = 2;")
        node, port = cluster.nodes[0], cluster.ports.take()
        with open(node.config, "a") as config:
            config.write(f'listen : {{ host = "127.0.0.1"; port = {port}; }};\n')
        firewall = Firewall(node.port, port)
        self.addCleanup(firewall.close)
        self.enterContext(cluster)
        wait_until(lambda: look(cluster)["may_stop"], 60, "a stop is approved")
        # After this restart, the newest connection belongs to the second proxy.
        cluster.proxies[1].terminate()
        cluster.proxies[1].start()
        cluster.wait_for_links()
        firewall.break_newest()
        await_trouble(cluster, "Proxy .* cannot reach node-1", seconds=30)
        self.assertIn("Stop nothing yet", cluster.quorate("status", "--may-stop", status=1))
        self.assertIn("event loops cannot reach node-1",
                      cluster.quorate("status", "--may-stop", status=1, proxy=1))
        firewall.is_closed = False
        cluster.quorate("status", "--may-stop", "--wait", "60", proxy=1)


if __name__ == "__main__":
    unittest.main()
