"""Access files, the identities and tokens in them, and a cluster whose proxy has such a file."""
import hashlib
import os
import pathlib
import shutil
import signal
import tempfile

from cluster import ClusterTest, wait_until

TOKENS = {name: f"{name}-" + 32 * "x" for name in
          ("reader", "writer", "watcher", "operator", "prefix", "namespace", "slow", "gone",
           "granter")}
OPENING = '{ name = "anyone"; write = "*"; watch = true; }'
BODIES = {"/v1/cluster/plans": b'{"remove": ["nobody"]}', "/v1/cluster/tokens": b"identities = ();",
          "/v1/cluster/copies": b'{"declined": false}',
          "/v1/cluster/closings/{closing}:close":
          b'{"command": "restore", "after": 0, "ranges": [{"namespace": "nowhere"}]}',
          "/v1/cluster/closings/{closing}:open": b'{"ranges": [{"namespace": "nowhere"}]}',
          "/v1/batch": b"", "/v1/sessions:merge": b"",
          "/v1/counters/{ns}/{key}:add": b'{"by":1}',
          "/v1/timelines/{ns}:merge": b'{"names":["shop/x"]}',
          "/v1/timelines/{ns}/{key}/entries/{id}:copy": b'{"names":["shop/y"]}',
          "/v1/kv/{ns}:get": b'{"names":["shop/x"]}',
          "/v1/counters/{ns}:get": b'{"names":["shop/x"]}',
          "/v1/sets/{ns}/{key}:add": b'{"elements":["e"]}',
          "/v1/sets/{ns}/{key}:remove": b'{"elements":["e"]}'}


def sha256(token):
    return hashlib.sha256(token.encode()).hexdigest()


def identity(name, rights, token=None):
    return f'{{ name = "{name}"; tokens = [ "{sha256(token or TOKENS[name])}" ]; {rights} }}'


IDENTITIES = (
    identity("reader", 'read = [ "default/shop/", "social" ];'),
    identity("writer", 'write = [ "default", "social/shop/" ];'),
    identity("watcher", "watch = true;"), identity("operator", "operate = true;"),
    identity("prefix", 'write = [ "default/other/", "social/other/" ];'),
    identity("namespace", 'write = "bank"; rate_bytes = 1000;'),
    identity("granter", "grant = true;"),
    identity("slow", 'write = "default"; rate = 1;'))


def bearer(token):
    return {"Authorization": f"Bearer {token}"}


class AccessFile:
    """The file, in a folder that goes with the object. A proxy starts with everybody let in."""

    def __init__(self):
        self.folder = pathlib.Path(tempfile.mkdtemp(prefix="quorate-access-"))
        self.path = self.folder / "access.conf"
        self.write(OPENING)

    def write(self, *identities):
        self.path.write_text(f"identities = ( {', '.join(identities)} );\n")

    def remove(self):
        shutil.rmtree(self.folder)


def reload(proxy, event="access.loaded"):
    """SIGHUP; returns when `event` was logged, and so is in force."""
    before = proxy.log().count(f"event={event}")
    os.kill(proxy.pid, signal.SIGHUP)
    wait_until(lambda: proxy.log().count(f"event={event}") > before, 10, event)


class AccessTest(ClusterTest):
    settings = "loops = 2; stop_delay = 0; access_log = true;"

    @classmethod
    def setUpClass(cls):
        cls.file = AccessFile()
        cls.addClassCleanup(cls.file.remove)
        cls.options = {**cls.options, "nodes": 1, "proxy_settings":
                       f'{cls.settings} access = "{cls.file.path}";'}
        super().setUpClass()
        cls.proxy = cls.cluster.proxies[0]

    def guard(self, *identities):
        """Puts identities in force."""
        self.file.write(*identities)
        reload(self.proxy)
        metrics = self.client.request("GET", "/metrics", headers=bearer(TOKENS["watcher"])).body
        digest = hashlib.sha256(self.file.path.read_bytes()).hexdigest()
        self.assertIn(f'sha256="{digest}"', metrics.decode())
