#!/usr/bin/env python3
# labels: integration
"""What each release has stored opens whole: the data of three of its nodes, one of them killed, and
what its proxy answered from them, are in tests/golden, as first_release.tar.xz and so on.

To make such a file, with the programs of that release (first_release.py has the commits), whose
clocks begin in 2024 so that no clock of today is behind them:

    QUORATE_BIN=BUILD tests/integration/test_first_release.py --make ThirdRelease

Backups in it are written by deploy/quorate of this checkout, which must then be that release's too.
"""
import contextlib
import json
import pathlib
import shutil
import subprocess
import sys
import sysconfig
import tarfile
import tempfile
import time
import unittest

from client import new_key, target
from cluster import BIN, ROOT, TIMEOUT_MS, Cluster, wait_until
from guarded import ADMIN, ADMIN_IDENTITY
from test_access import TOKENS, bearer, identity
from test_hidden_writes import KEY, VALUE, hide_a_write

GOLDEN = pathlib.Path(__file__).resolve().parents[1] / "golden"
NODES = 3
LIBRARIES = f"/usr/lib/{sysconfig.get_config_var('MULTIARCH')}"
FAKETIME = {"LD_PRELOAD": f"{LIBRARIES}/faketime/libfaketimeMT.so.1",
            "FAKETIME_DONT_FAKE_MONOTONIC": "1"}
BEGINNING = 1717243200  # 2024-06-01 12:00 UTC
JSON = {"Content-Type": "application/json"}
KEYED = {"Idempotency-Key": '"once"'}


def values():
    """(namespace, key, value) of what is read one by one."""
    for namespace in ("default", "bank", "cache"):
        yield namespace, "text", "gr\u00fcezi".encode()
        yield namespace, "bytes \x00\xff/?", bytes(range(256))
        yield namespace, "empty", b""
        yield namespace, "long", b"0123456789abcdef" * 5000
        yield namespace, "k" * 4000, b"a long key"
        for number in range(20):
            yield namespace, f"key-{number}", f"value {number}".encode()


def succeeds(answer):
    assert answer.status in (200, 201, 204), answer
    return answer


def run_command(cluster, *arguments):
    subprocess.run([ROOT / "deploy" / "quorate", *arguments,
                    f"--url=http://127.0.0.1:{cluster.proxies[0].http_port}"],
                   stdout=subprocess.DEVNULL, check=True)


def write(client):
    """Writes some of everything that there is, each answered with success."""
    for namespace, key, value in values():
        succeeds(client.put(key, b"older", "level=all", namespace))
        succeeds(client.put(key, value, "level=all", namespace))
    for namespace in ("default", "bank", "cache"):
        succeeds(client.put("deleted", b"x", "level=all", namespace))
        succeeds(client.delete("deleted", "level=all", namespace))
        succeeds(client.put("for good", b"x", "level=all&ttl=3000d", namespace))
    succeeds(client.patch("json", {"a": 1, "b": {"c": [2.50]}}, "level=all"))
    for namespace in ("default", "bank", "social"):
        for by in (5, -2):
            succeeds(client.add("counter", by, "level=all", namespace))
        succeeds(client.add("counter", 1, "level=all", namespace, headers=KEYED))
    for number in range(12):
        succeeds(client.request("POST", "/v1/timelines/social/posts?level=all",
                                f"post {number}"))
    for verb, elements in (("add", ["a", "b", "\u00e9"]), ("remove", ["b"])):
        succeeds(client.request("POST", f"/v1/sets/social/friends:{verb}?level=all",
                                json.dumps({"elements": elements}), JSON))


def read(client, more_targets=()):
    """What the proxy says of all that, by path: [status, ETag, body]. JSON is a document."""
    targets = ["/v1/timelines/social/posts?level=all", "/v1/sets/social/friends?level=all",
               "/v1/kv/default?level=all&limit=1000&prefix=key-", *more_targets]
    targets += [f"/v1/counters/{name}/counter?level=all" for name in ("default", "bank", "social")]
    targets += [target(namespace, key, "level=all") for namespace, key, _ in values()]
    targets += [target(namespace, key, "level=all") for key in ("deleted", "for good")
                for namespace in ("default", "bank", "cache")]
    targets.append(target("default", "json", "level=all"))
    answers = {}
    for path in targets:
        answer = client.request("GET", path)
        body = answer.json if answer.json is not None else answer.body.hex()
        if answer.json is not None:
            answer.json.pop("complete-before", None)  # grows with time
        answers[path] = [answer.status, answer.headers["ETag"], answer.problem is None and body]
    return answers


def lists_in_order(client):
    """While a node is too busy for that, a listing comes unsorted and has another ETag."""
    return client.request("GET", "/v1/kv/default?level=all&order=key").status < 500


def holds(found, stored):
    """Whether all that was there is still there; documents may have got more members, listings an
    ETag and another order."""
    if stored is None:
        return True
    if isinstance(stored, list) and stored and isinstance(stored[0], dict) and "key" in stored[0]:
        found, stored = (sorted(keys, key=lambda key: key["key"]) for keys in (found, stored))
    if isinstance(stored, dict) and isinstance(found, dict):
        return all(name in found and holds(found[name], value) for name, value in stored.items())
    if isinstance(stored, list) and isinstance(found, list):
        return len(found) == len(stored) and all(map(holds, found, stored))
    return found == stored


def cluster_in_the_past(programs):
    # The same distance for all processes, whenever they start.
    environment = {**FAKETIME, "FAKETIME": f"{BEGINNING - int(time.time())}"}
    return Cluster(nodes=NODES, environment=environment, programs=programs)


def pack(path, cluster, answers, more_files=()):
    (cluster.folder / "answers.json").write_text(json.dumps(answers, indent=1))
    with tarfile.open(path, "w:xz") as archive:
        for name in ["map.json", "answers.json", *more_files,
                     *(node.name for node in cluster.nodes)]:
            archive.add(cluster.folder / name, name)


class FirstRelease(unittest.TestCase):
    archive = GOLDEN / "first_release.tar.xz"
    more_targets: list[str] = []

    @classmethod
    def make(cls, path, programs=BIN):
        with cluster_in_the_past(programs) as cluster:
            client = cluster.client(contract=None)
            write(client)
            more_files = cls.write_more(cluster, client)
            # What a node finds in its log at a start goes into tables.
            assert cluster.nodes[2].terminate() == 0
            cluster.nodes[2].start()
            cluster.wait_for_links()
            wait_until(lambda: lists_in_order(client), 30, "all nodes list in order")
            answers = read(client, cls.more_targets)
            cluster.nodes[0].kill()
            # Only two of three have these.
            for number in range(10):
                assert client.put(f"late-{number}", b"late", "level=strong").status == 204
            cls.write_late(client)
            for node in cluster.nodes[1:]:
                assert node.terminate() == 0
            pack(path, cluster, answers, more_files)

    @staticmethod
    def write_more(cluster, client):
        """Uses the features of a later release. Returns the names of further files to keep."""
        return []

    @classmethod
    def write_late(cls, client):
        """Uses the features of a later release while the first node is down."""

    def setUp(self):
        self.folder = pathlib.Path(tempfile.mkdtemp(prefix="quorate-first-"))
        self.addCleanup(shutil.rmtree, self.folder)
        with tarfile.open(self.archive) as archive:
            archive.extractall(self.folder)
        self.answers = json.loads((self.folder / "answers.json").read_text())
        # The node that was killed waits before it votes, but no request from before is left.
        self.cluster = Cluster(nodes=NODES, node_settings="vote_wait_ms = 1000;")
        self.take_over(json.loads((self.folder / "map.json").read_text()))

    def take_over(self, document):
        """Gives the cluster the stored map, but for the ports, and the stored data."""
        for node, stored in zip(self.cluster.nodes, document["nodes"]):
            shutil.rmtree(node.data)
            (self.folder / node.name).rename(node.data)
            stored["port"] = node.port
        for namespace in document["namespaces"]:
            namespace["timeout_ms"] = TIMEOUT_MS
        (self.cluster.folder / "map.json").write_text(json.dumps(document))

    def test_everything_is_there(self):
        for node in self.cluster.nodes:
            run = subprocess.run([BIN / node.program, "--config", node.config, "--check"],
                                 capture_output=True, text=True, check=False)
            self.assertIn("map and data are valid", run.stdout, run.stderr)
        with self.cluster as cluster:
            client = cluster.client()
            # All three are asked, and each may be away for a moment.
            wait_until(lambda: lists_in_order(client), 60, "all nodes list in order")
            found = wait_until(lambda: self.read_all(client), 60, "all nodes answer")
            self.assertEqual(set(found), set(self.answers))
            for path, stored in self.answers.items():
                with self.subTest(path=path):
                    self.assertTrue(holds(found[path], stored), f"{found[path]}, not {stored}")
            for number in range(10):
                self.assertEqual(client.get(f"late-{number}", "level=strong").body, b"late")
            self.go_on(client)

    def read_all(self, client):
        found = read(client, self.more_targets)
        return found if all(status < 500 for status, _, _ in found.values()) else None

    def go_on(self, client):
        """What is there can be changed, under the conditions that its ETag sets."""
        for namespace in ("default", "bank"):
            key = client.get("text", "level=strong", namespace)
            changed = client.put("text", b"new", "level=all", namespace,
                                 headers={"If-Match": key.headers["ETag"]})
            self.assertEqual(changed.status, 204, changed)
            counter = client.add("counter", 1, "level=all", namespace)
            self.assertEqual(counter.json, {"value": 5}, counter)
        for node in self.cluster.nodes:
            self.assertEqual(node.terminate(), 0)
            node.start()
        wait_until(lambda: client.get("text", "level=all", "bank").body == b"new", 30,
                   "all nodes are back")


class SecondRelease(FirstRelease):
    archive = GOLDEN / "second_release.tar.xz"


class ThirdRelease(FirstRelease):
    archive = GOLDEN / "third_release.tar.xz"


class FourthRelease(FirstRelease):
    archive = GOLDEN / "fourth_release.tar.xz"


class FifthRelease(FirstRelease):
    """This archive also has what release 0.2.0 stores in new ways: removed namespaces, quotas,
    deleted collections, atomic batches and chains of backups."""

    archive = GOLDEN / "fifth_release.tar.xz"
    more_targets = [f"/v1/{path}level=all" for path in (
        "counters/bank/payer?", "counters/bank/payee?", "timelines/social/trimmed?",
        "sets/social/gone?", "counters/social/gone?", "kv/cache?prefix=gone/&", "kv/shop/item?",
        "kv/shop/removed?")]

    @staticmethod
    def write_more(cluster, client):
        run_command(cluster, "namespace", "add", "shop", "--kind=mixed")
        succeeds(client.put("removed", b"x", "level=all", "shop"))
        run_command(cluster, "namespace", "remove", "--yes", "shop")
        run_command(cluster, "namespace", "add", "shop", "--kind=cas", "--weight=2",
                    "--bytes-max=1GB", "--ttl=3000d")
        succeeds(client.put("item", b"x", "level=all", "shop"))
        for number in range(5):
            succeeds(client.request("POST", "/v1/timelines/social/trimmed?level=all",
                                    f"post {number}", new_key()))
            succeeds(client.put(f"gone/{number}", b"x", "level=all", "cache"))
        succeeds(client.request("POST", "/v1/sets/social/gone:add", '{"elements": ["a"]}', JSON))
        succeeds(client.add("gone", 3, "level=all", "social"))
        run_command(cluster, "backup", cluster.folder / "base", "--chain")

        for path in ("timelines/social/trimmed?keep=2&", "sets/social/gone?",
                     "counters/social/gone?", "kv/cache?prefix=gone/&"):
            succeeds(client.request("DELETE", f"/v1/{path}level=all"))
        lines = [json.dumps({"op": "add", "ns": "bank", "key": key, "by": by})
                 for key, by in (("payer", -5), ("payee", 5))]
        succeeds(client.request("POST", "/v1/batch?atomic=1", "\n".join(lines),
                                {"Content-Type": "application/x-ndjson", **new_key()}))
        run_command(cluster, "backup", cluster.folder / "increment", "--since",
                    cluster.folder / "base")
        (cluster.folder / "map.json").write_bytes(client.request("GET", "/v1/cluster/map").body)
        return ["base", "increment"]

    def take_over(self, document):
        # The nodes have stored the map, so one with other ports needs a higher epoch.
        super().take_over({**document, "epoch": document["epoch"] + 1})


class SixthRelease(FifthRelease):
    """This archive adds what release 0.3.0 stores in new ways: a namespace that has grown, and
    additions that wait for their replica."""

    archive = GOLDEN / "sixth_release.tar.xz"
    more_targets = [*FifthRelease.more_targets, "/v1/kv/grown/item?level=all"]
    late_additions = 30

    @staticmethod
    def write_more(cluster, client):
        run_command(cluster, "namespace", "add", "grown", "--kind=cas", "--n=1")
        succeeds(client.put("item", b"x", "level=all", "grown"))
        run_command(cluster, "namespace", "set", "grown", "--n=3", "--yes")
        return FifthRelease.write_more(cluster, client)

    @classmethod
    def write_late(cls, client):
        for _ in range(cls.late_additions):
            succeeds(client.add("late", 1, "level=quorum", "social", new_key()))

    def go_on(self, client):
        def has_folded(node):
            return b"\nquorate_node_partitions_deferring 0\n" in node.get("/metrics")[2]

        wait_until(lambda: all(map(has_folded, self.cluster.nodes)), 60, "additions are folded")
        self.assertEqual(client.counter("late", "level=all", "social").json,
                         {"value": self.late_additions})
        super().go_on(client)


class SeventhRelease(SixthRelease):
    """From the same writes, release 0.4.0 also stores an index of deletes and expiring values, and
    manifests with a checksum."""

    archive = GOLDEN / "seventh_release.tar.xz"


class EighthRelease(SixthRelease):
    """Release 0.4.1 stores two sets of floors for each partition that it has collected."""

    archive = GOLDEN / "eighth_release.tar.xz"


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


class NinthRelease(SixthRelease):
    """Release 0.5.0 records the history of each namespace in its backups."""

    archive = GOLDEN / "ninth_release.tar.xz"


class NinthReleaseState(FifthRelease):
    """Release 0.5.0 also stores the cluster's tokens and displaced writes. These have their own
    archive, because a running proxy would adopt the write."""

    archive = GOLDEN / "ninth_release_state.tar.xz"

    @classmethod
    def make(cls, path, programs=BIN):
        with cluster_in_the_past(programs) as cluster:
            with access_control(cluster) as client:
                for name in ("watcher", "gone"):
                    text = f"identities = ({identity(name, 'watch = true;')});"
                    succeeds(client.request("POST", "/v1/cluster/tokens", text, bearer(ADMIN)))
                run_command(cluster, "-H", f"Authorization: Bearer {ADMIN}", "token", "revoke",
                            "gone")
            newest_map = cluster.proxies[0].get("/v1/cluster/map")[2]
            hide_a_write(cluster)
            (cluster.folder / "map.json").write_bytes(newest_map)
            pack(path, cluster, {})

    def test_everything_is_there(self):
        with self.cluster as cluster:
            self.assertEqual(cluster.client().get(KEY, "level=all").body, VALUE)
            with access_control(cluster) as client:
                def status_for(name):
                    return client.request("GET", "/metrics", headers=bearer(TOKENS[name])).status

                wait_until(lambda: status_for("watcher") == 200, 30, "the valid token works")
                self.assertEqual(status_for("gone"), 401)


class FifthReleaseBackup(unittest.TestCase):
    release = FifthRelease
    namespaces = ["shop"]

    def test_its_chain_is_restored(self):
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        with tarfile.open(self.release.archive) as archive:
            archive.extractall(folder)
        with Cluster(nodes=1) as cluster:
            for name in self.namespaces:
                run_command(cluster, "namespace", "add", name, "--kind=cas")
            run_command(cluster, "restore", folder / "increment")
            found = read(cluster.client(), self.release.more_targets)
        for path, (status, _, body) in json.loads((folder / "answers.json").read_text()).items():
            # Restored keys have new ETags, in listings too.
            if isinstance(body, dict) and "keys" in body:
                body["keys"] = [{**item, "etag": None} for item in body["keys"]]
            with self.subTest(path=path):
                self.assertTrue(holds(found[path], [status, None, body]),
                                f"{found[path]}, not {body}")


class SixthReleaseBackup(FifthReleaseBackup):
    release = SixthRelease
    namespaces = ["shop", "grown"]


class SeventhReleaseBackup(SixthReleaseBackup):
    release = SeventhRelease


class EighthReleaseBackup(SixthReleaseBackup):
    release = EighthRelease


class NinthReleaseBackup(SixthReleaseBackup):
    release = NinthRelease


if __name__ == "__main__":
    if sys.argv[1:2] == ["--make"]:
        release = globals()[sys.argv[2]]
        release.make(release.archive)
    else:
        unittest.main()
