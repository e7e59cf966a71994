"""A cluster with two proxies, each with its own access file and its own state directory."""
import contextlib
import functools
import json
import re
import unittest
from typing import Any

from cluster import Cluster, wait_until
from operations.command import run_command
from security.access import bearer, identity

ADMIN = "admin-" + 32 * "x"
ADMIN_IDENTITY = identity("admin", 'write = "*"; watch = true; operate = true; grant = true;',
                          ADMIN)


class GuardedCluster(Cluster):
    def __init__(self, **options: Any) -> None:
        super().__init__(proxies=2, proxy_settings="loops = 2; stop_delay = 0;", **options)
        self.write_map(proxies=[{"name": proxy.name, "host": "127.0.0.1", "port": self.ports.take()}
                                for proxy in self.proxies])
        for proxy in self.proxies:
            proxy.kept, proxy.access = self.folder / proxy.name, proxy.config.with_suffix(".access")
            proxy.kept.mkdir()
            write_access(proxy)
            add_settings(proxy, f'name = "{proxy.name}"; state = "{proxy.kept}";\n'
                                f'access = "{proxy.access}";')

    def wait_for_links(self) -> None:
        """The usual check sends no token. Each of a proxy's two loops has its own links."""
        def is_linked(client: Any) -> bool:
            metrics = client.request("GET", "/metrics", headers=bearer(ADMIN)).body
            return set(re.findall(rb"(?m)^quo_node_connections\S* (\d+)$", metrics)) == {b"2"}

        for number, proxy in enumerate(self.proxies):
            with contextlib.closing(self.client(number)) as client:
                wait_until(functools.partial(is_linked, client), 30, f"{proxy.name} is linked")
            proxy.wait_ready()


def write_access(proxy: Any, *others: str) -> None:
    proxy.access.write_text(f"identities = ( {', '.join([ADMIN_IDENTITY, *others])} );\n")


def add_settings(process: Any, text: str) -> None:
    process.config.write_text(f"{process.config.read_text()}{text}\n")


class GuardedTest(unittest.TestCase):
    def begin(self, cluster: GuardedCluster) -> None:
        self.cluster = self.enterContext(cluster)
        self.first, self.second = cluster.proxies

    def ask(self, proxy: int, method: str, path: str, token: str = ADMIN, body: Any = None) -> Any:
        with contextlib.closing(self.cluster.client(proxy)) as client:
            return client.request(method, path, body, headers=bearer(token))

    def quorate(self, *words: Any, token: str = ADMIN, status: int | None = 0) -> Any:
        return run_command(self.first, "-H", f"Authorization: Bearer {token}", *words,
                           status=status)

    def await_status(self, words: str) -> Any:
        def find() -> Any:
            status = self.ask(0, "GET", "/v1/cluster").json
            return words in json.dumps([status["summary"], status["troubles"]]) and status
        return wait_until(find, 30, f"the status says: {words}")
