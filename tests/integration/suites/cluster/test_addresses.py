#!/usr/bin/env python3
# labels: integration sanitized
"""A cluster map that calls its machines by a name, which has one address here, or two.

What localhost is depends on the machine, so each case runs this program once more in a network of
its own.
"""
import socket
import unittest

from cluster import Cluster
from own_network import in_own_network

HOSTS = "127.0.0.1 localhost\n::1 localhost ip6-localhost\n"
# As on many machines: IPv4 for all, IPv6 for this machine alone.
NETWORK = """
ip link set lo up
ip address add 192.0.2.1/32 dev lo
printf %s "$hosts" > "$folder/hosts"
mount --bind "$folder/hosts" /etc/hosts
"""
WITHOUT_IPV6 = "ip address delete ::1/128 dev lo\n"


@in_own_network(NETWORK, hosts=HOSTS)
class Inside(unittest.TestCase):
    def test_all_addresses_are_served_and_tried(self):
        found = socket.getaddrinfo("localhost", None, type=socket.SOCK_STREAM)
        addresses = sorted({address[0] for *_, address in found if self.is_here(address[0])})
        cluster = Cluster()
        cluster.write_map(nodes=[{"name": node.name, "replica": node.replica, "host": "localhost",
                                  "port": node.port} for node in cluster.nodes])
        for process in cluster.processes():
            text = process.config.read_text().replace('"127.0.0.1"', '"localhost"')
            process.config.write_text(text)
        # Whoever connects to these must find the one address of the name that they have.
        for node, address in zip(cluster.nodes, addresses):
            with open(node.config, "a", encoding="ascii") as config:
                config.write(f'listen : {{ host = "{address}"; }};\n')
        with cluster:
            self.assertEqual(cluster.client().put("k", b"v", "level=all").status, 204)
            for process, port in ((cluster.proxies[0], cluster.proxies[0].http_port),
                                  (cluster.nodes[2], cluster.nodes[2].port),
                                  (cluster.nodes[2], cluster.nodes[2].http_port)):
                for address in addresses:
                    with self.subTest(process=process.name, address=address):
                        socket.create_connection((address, port), 10).close()

    @staticmethod
    def is_here(address):
        with socket.socket(socket.AF_INET6 if ":" in address else socket.AF_INET) as probe:
            try:
                probe.bind((address, 0))
            except OSError:
                return False
            return True


@in_own_network(NETWORK + WITHOUT_IPV6, hosts=HOSTS)
class WithoutIpv6(Inside):
    pass


if __name__ == "__main__":
    unittest.main()
