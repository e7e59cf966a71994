#!/usr/bin/env python3
# labels: integration
"""What each release has stored opens whole: the data of three of its nodes, one of them killed, and
what its proxy answered from them, are in tests/golden, as data-VERSION.tar.xz.

To make such a file, with the programs of that release (releases.py has the commits), whose
clocks begin in 2024 so that no clock of today is behind them:

    cd tests/integration
    QUORATE_BIN=BUILD python3 -m suites.copies.test_stored_data --make data 0.7.0
    QUORATE_BIN=BUILD python3 -m suites.copies.test_stored_data --make state 0.7.0

Backups in it are written by deploy/quorate of this checkout, which must then be that release's too.
"""
import contextlib
import json
import pathlib
import sys
import tarfile
import tempfile
import unittest

from cluster import BIN, Cluster, wait_until
from releases import LAST, VERSIONS, after, load_for_versions, since
from security.access import TOKENS, bearer, identity
from security.guarded import ADMIN, ADMIN_IDENTITY
from stores.hidden_writes import KEY, VALUE, hide_a_write
from stores.stored_data import (Basics, Deletions, Groups, Growth, Ledgers, cluster_in_the_past,
                                find_archive, find_depth, holds, pack, read, succeeds)

AS_ADMIN = "-H", f"Authorization: Bearer {ADMIN}"


@contextlib.contextmanager
def access_control(cluster):
    """In this block the proxy has an access file, which the cluster's tokens need."""
    proxy, file = cluster.proxies[0], cluster.folder / "access"
    file.write_text(f"identities = ({ADMIN_IDENTITY});")
    settings = proxy.config.read_text()

    def restart(more_settings):
        assert proxy.terminate() == 0
        proxy.config.write_text(settings + more_settings)
        proxy.start()

    restart(f'access = "{file}";')
    yield cluster.client()
    restart("")
    cluster.wait_for_links()


class State(Basics):
    """From 0.5.0 on, nodes store the cluster's tokens and displaced writes. These have their own
    archive, because a running proxy would adopt the write."""

    name = "state"

    @classmethod
    def make(cls, path, programs=BIN):
        with cluster_in_the_past(programs) as cluster:
            with access_control(cluster) as client:
                for name in ("watcher", "gone"):
                    text = f"identities = ({identity(name, 'watch = true;')});"
                    succeeds(client.request("POST", "/v1/cluster/tokens", text, bearer(ADMIN)))
                cluster.quorate(*AS_ADMIN, "token", "revoke", "gone")
                cluster.quorate(*AS_ADMIN, "backup", cluster.folder / "backup")
            newest_map = cluster.proxies[0].get("/v1/cluster/map")[2]
            hide_a_write(cluster)
            (cluster.folder / "map.json").write_bytes(newest_map)
            pack(path, cluster, {}, ["backup"])

    def test_everything_is_there(self):
        with self.cluster as cluster:
            self.assertEqual(cluster.client().get(KEY, "level=all").body, VALUE)
            with access_control(cluster) as client:
                assert_only_the_valid_token_works(client)


def assert_only_the_valid_token_works(client):
    def status_for(name):
        return client.request("GET", "/metrics", headers=bearer(TOKENS[name])).status

    wait_until(lambda: status_for("watcher") == 200, 30, "the valid token works")
    assert status_for("gone") == 401


class BackupOfTokens(unittest.TestCase):
    version = LAST

    def test_they_are_restored(self):
        with Cluster(nodes=1) as cluster, access_control(cluster) as client:
            with tarfile.open(find_archive(State.name, self.version)) as archive:
                archive.extractall(cluster.folder / "old")
            cluster.quorate(*AS_ADMIN, "restore", cluster.folder / "old/backup", "--tokens")
            assert_only_the_valid_token_works(client)


class Backup(unittest.TestCase):
    version = LAST

    def test_its_chain_is_restored(self):
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        with tarfile.open(find_archive("data", self.version)) as archive:
            archive.extractall(folder)
        # From 0.11.0 on, the chain begins with a backup by ranges.
        self.assertEqual(len(list(folder.glob("base/bank.*"))) > 2, self.version in after("0.10.0"))
        with Cluster(nodes=1) as cluster:
            for name in "shop", "grown":
                cluster.quorate("namespace", "add", name, "--kind=cas")
            if issubclass(choose_recipe(self.version), Groups):
                cluster.quorate("restore", folder / "increment", "--settings")
                self.assertEqual(find_depth(cluster.client(), "ledger"), 2)
            else:
                cluster.quorate("restore", folder / "increment")
            found = read(cluster.client(), choose_recipe(self.version).more_targets)
        for path, (status, _, body) in json.loads((folder / "answers.json").read_text()).items():
            # Restored keys have new ETags, in listings too.
            if isinstance(body, dict) and "keys" in body:
                body["keys"] = [{**item, "etag": None} for item in body["keys"]]
            with self.subTest(path=path):
                self.assertTrue(holds(found[path], [status, None, body]),
                                f"{found[path]}, not {body}")


def choose_recipe(version):
    """Returns the class that makes and checks all that this release can store."""
    if version in after("0.10.0"):
        return Ledgers
    if version in after("0.9.0"):
        return Groups
    if version in since("0.3.0"):
        return Growth
    return Deletions if version in since("0.2.0") else Basics


def load_tests(loader, *_):
    cases = {State: since("0.5.0"), Backup: since("0.2.0"), BackupOfTokens: since("0.6.0")}
    for version in VERSIONS:
        cases.setdefault(choose_recipe(version), []).append(version)
    return load_for_versions(loader, cases)


if __name__ == "__main__":
    if sys.argv[1:2] == ["--make"]:
        recipe = State if sys.argv[2] == State.name else choose_recipe(sys.argv[3])
        recipe.make(find_archive(*sys.argv[2:]))
    else:
        unittest.main()
