"""Writes some of all that a release can store, keeps it in tests/golden, and reads it back."""
import json
import pathlib
import shutil
import subprocess
import tarfile
import time
import unittest
import urllib.parse
from typing import Any

from client import new_key, target
from cluster import BIN, FAKETIME, TIMEOUT_MS, Cluster, wait_until
from releases import LAST
from traffic.payments import pay, read_amounts

GOLDEN = pathlib.Path(__file__).resolve().parents[2] / "golden"
NODES = 3
BEGINNING = 1717243200  # 2024-06-01 12:00 UTC
JSON = {"Content-Type": "application/json"}
KEYED = {"Idempotency-Key": '"once"'}
CLOSING = "0123456789abcdef"
SHORT_GRACE = "delete_grace_ms = 3000; allow_short_delete_grace = true; collect_every_ms = 200;"
AS_RESTORE = {"Quorate-Closing": CLOSING}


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


def is_kept(path, found, stored):
    """Whether an answer of read() is what an earlier release gave. The ETag of a set's page is not
    stored but computed, and a new one only makes a cache fetch the page again."""
    status, etag, body = stored
    return holds(found, [status, None if path.startswith("/v1/sets/") else etag, body])


def close(client: Any, namespace: str) -> None:
    """Closes the namespace as a restore does, and returns once the proxy knows."""
    body = json.dumps({"command": "restore", "after": 0, "ranges": [{"namespace": namespace}]})
    epoch = succeeds(client.request("POST", f"/v1/cluster/closings/{CLOSING}:close", body,
                                    JSON)).json["epoch"]
    wait_until(lambda: client.request("GET", "/v1/cluster/map").json["epoch"] >= epoch, 20,
               "the proxy knows of the closing")


def save_map(cluster: Any, client: Any) -> None:
    (cluster.folder / "map.json").write_bytes(client.request("GET", "/v1/cluster/map").body)


def find_depth(client: Any, namespace: str) -> int:
    return next(int(one.get("group_depth", 0)) for one in client.request(
        "GET", "/v1/namespaces").json["namespaces"] if one["name"] == namespace)


def cluster_in_the_past(programs, nodes=NODES):
    # The same distance for all processes, whenever they start.
    environment = {**FAKETIME, "FAKETIME": f"{BEGINNING - int(time.time())}"}
    return Cluster(nodes=nodes, environment=environment, programs=programs)


def pack(path, cluster, answers, more_files=()):
    (cluster.folder / "answers.json").write_text(json.dumps(answers, indent=1))
    with tarfile.open(path, "w:xz") as archive:
        for name in ["map.json", "answers.json", *more_files,
                     *(node.name for node in cluster.nodes)]:
            archive.add(cluster.folder / name, name)


def find_archive(name, version):
    return GOLDEN / f"{name}-{version}.tar.xz"


def unpack(archive, cluster):
    """Gives a cluster that has not started the stored data, and the stored map but for the ports.
    Returns the stored answers."""
    for node in cluster.nodes:
        shutil.rmtree(node.data)
    with tarfile.open(archive) as files:
        files.extractall(cluster.folder)
    document = json.loads((cluster.folder / "map.json").read_text())
    for node, stored in zip(cluster.nodes, document["nodes"]):
        stored["port"] = node.port
    for namespace in document["namespaces"]:
        namespace["timeout_ms"] = TIMEOUT_MS
    # The nodes may have stored the map, so one with other ports needs a higher epoch.
    document["epoch"] += 1
    (cluster.folder / "map.json").write_text(json.dumps(document))
    return json.loads((cluster.folder / "answers.json").read_text())


def crc32c(data):
    crc = 0xffffffff
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ 0x82f63b78 * (crc & 1)
    return crc ^ 0xffffffff


def unpack_as_original(archive, cluster):
    """Like unpack(), but the nodes do not take their directories for copies, which may lack writes.
    So each mark has to name the file that now holds it (storage-node/engine/mark.h)."""
    answers = unpack(archive, cluster)
    for node in cluster.nodes:
        mark = node.data / "LIFE"
        found = subprocess.check_output(["stat", "--format=%i %.9W", mark], env={"LC_ALL": "C"})
        inode, seconds, nanoseconds = map(int, found.replace(b".", b" ").split())
        text = mark.read_text().partition("inode")[0] + \
            f"inode {inode:016x}\nborn {seconds:016x}.{nanoseconds:08x}\n"
        mark.write_text(f"{text}crc32c {crc32c(text.encode()):08x}\n")
    return answers


class Basics(unittest.TestCase):
    """Every release has stored what write() makes."""

    name, version = "data", LAST
    more_targets: list[str] = []

    @classmethod
    def make(cls, path, programs=BIN):
        with cluster_in_the_past(programs) as cluster:
            client = cluster.client(contract=None)
            cls.write_first(cluster, client)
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
    def write_first(cluster, client):
        """Does what would disturb the other data."""

    @staticmethod
    def write_more(cluster, client):
        """Uses the features of a later release. Returns the names of further files to keep."""
        return []

    @classmethod
    def write_late(cls, client):
        """Uses the features of a later release while the first node is down."""

    def get_archive(self):
        return find_archive(self.name, self.version)

    def setUp(self):
        # The node that was killed waits before it votes, but no request from before is left.
        self.cluster = Cluster(nodes=NODES, node_settings="vote_wait_ms = 1000;")
        self.answers = unpack(self.get_archive(), self.cluster)

    def test_everything_is_there(self):
        for node in self.cluster.nodes:
            run = subprocess.run([BIN / node.program, "--config", node.config, "--check"],
                                 capture_output=True, text=True, check=False)
            self.assertIn("map and data are valid", run.stdout, run.stderr)
        with self.cluster as cluster:
            client = cluster.client()
            # All three are asked, and each may be away for a moment.
            wait_until(lambda: lists_in_order(client), 60, "all nodes list in order")
            wait_until(lambda: not any(node.metric("quorate_node_unindexed_partitions")
                                       for node in cluster.nodes), 60, "the keys are indexed")
            found = wait_until(lambda: self.read_all(client), 60, "all nodes answer")
            self.assertEqual(set(found), set(self.answers))
            for path, stored in self.answers.items():
                with self.subTest(path=path):
                    self.assertTrue(is_kept(path, found[path], stored),
                                    f"{found[path]}, not {stored}")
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


class Deletions(Basics):
    """From 0.2.0 on, the archives also have removed namespaces, quotas, deleted collections,
    atomic batches and chains of backups."""

    more_targets = [f"/v1/{path}level=all" for path in (
        "counters/bank/payer?", "counters/bank/payee?", "timelines/social/trimmed?",
        "sets/social/gone?", "counters/social/gone?", "kv/cache?prefix=gone/&", "kv/shop/item?",
        "kv/shop/removed?")]

    @staticmethod
    def write_more(cluster, client):
        cluster.quorate("namespace", "add", "shop", "--kind=mixed")
        succeeds(client.put("removed", b"x", "level=all", "shop"))
        cluster.quorate("namespace", "remove", "--yes", "shop")
        cluster.quorate("namespace", "add", "shop", "--kind=cas", "--weight=2",
                        "--bytes-max=1GB", "--ttl=3000d")
        succeeds(client.put("item", b"x", "level=all", "shop"))
        for number in range(5):
            succeeds(client.request("POST", "/v1/timelines/social/trimmed?level=all",
                                    f"post {number}", new_key()))
            succeeds(client.put(f"gone/{number}", b"x", "level=all", "cache"))
        succeeds(client.request("POST", "/v1/sets/social/gone:add", '{"elements": ["a"]}', JSON))
        succeeds(client.add("gone", 3, "level=all", "social"))
        cluster.quorate("backup", cluster.folder / "base", "--chain", "--workers=2")

        for path in ("timelines/social/trimmed?keep=2&", "sets/social/gone?",
                     "counters/social/gone?", "kv/cache?prefix=gone/&"):
            succeeds(client.request("DELETE", f"/v1/{path}level=all"))
        lines = [json.dumps({"op": "add", "ns": "bank", "key": key, "by": by})
                 for key, by in (("payer", -5), ("payee", 5))]
        succeeds(client.request("POST", "/v1/batch?atomic=1", "\n".join(lines),
                                {"Content-Type": "application/x-ndjson", **new_key()}))
        cluster.quorate("backup", cluster.folder / "increment", "--since", cluster.folder / "base")
        save_map(cluster, client)
        return ["base", "increment"]


class Growth(Deletions):
    """From 0.3.0 on, they also have a namespace that has grown, and additions that wait
    for their replica."""

    more_targets = [*Deletions.more_targets, "/v1/kv/grown/item?level=all"]
    late_additions = 30

    @staticmethod
    def write_more(cluster, client):
        cluster.quorate("namespace", "add", "grown", "--kind=cas", "--n=1")
        succeeds(client.put("item", b"x", "level=all", "grown"))
        cluster.quorate("namespace", "set", "grown", "--n=3", "--yes")
        return Deletions.write_more(cluster, client)

    @classmethod
    def write_late(cls, client):
        for _ in range(cls.late_additions):
            succeeds(client.add("late", 1, "level=quorum", "social", new_key()))

    def go_on(self, client):
        def has_folded(node):
            return node.metric("quorate_node_partitions_deferring") == 0

        wait_until(lambda: all(map(has_folded, self.cluster.nodes)), 60, "additions are folded")
        self.assertEqual(client.counter("late", "level=all", "social").json,
                         {"value": self.late_additions})
        super().go_on(client)


class Groups(Growth):
    """After 0.9.0, they also have a namespace with key groups, and one that a restore has left
    closed. A key is found only if today's programs place its group where that release did."""

    entries = [f"entry/{name}/{number}" for name in ("ada", "adam", "bob") for number in range(4)]
    keys = [*entries, "entry/ada", "entry//0", "settings"]
    more_targets = [*Growth.more_targets, *(target("ledger", key, "level=all") for key in keys),
                    *(f"/v1/kv/ledger?level=all&order=key&values=1&prefix={prefix}"
                      for prefix in ("entry/ada/", "entry/bob/", "entry/"))]

    @staticmethod
    def write_more(cluster: Any, client: Any) -> Any:
        cluster.quorate("namespace", "add", "ledger", "--kind=cas", "--group-depth=2")
        for key in Groups.keys:
            succeeds(client.put(key, key.encode(), "level=all", "ledger"))
        more_files = Growth.write_more(cluster, client)
        # This comes after the backups, which would leave a closed namespace out.
        cluster.quorate("namespace", "add", "closed", "--kind=cas")
        succeeds(client.put("before", b"before", "level=all", "closed"))
        close(client, "closed")
        succeeds(client.put("restored", b"restored", "level=all", "closed", headers=AS_RESTORE))
        save_map(cluster, client)
        return more_files

    def go_on(self, client: Any) -> None:
        self.assertEqual(find_depth(client, "ledger"), 2)
        succeeds(client.put("entry/ada/4", b"new", "level=all", "ledger"))
        page = client.request("GET", "/v1/kv/ledger?level=strong&order=key&prefix=entry/ada/").json
        self.assertEqual([urllib.parse.unquote(one["key"]) for one in page["keys"]],
                         [f"entry/ada/{number}" for number in range(5)])

        for answer in client.get("before", "", "closed"), client.put("new", b"x", "", "closed"):
            self.assertEqual(answer.slug, "namespace-closed", answer)
        self.cluster.quorate("namespace", "open", "closed")
        for key in "before", "restored":
            self.assertEqual(client.get(key, "level=all", "closed").body, key.encode())
        succeeds(client.put("new", b"x", "level=all", "closed"))
        super().go_on(client)


class Ledgers(Groups):
    """After 0.10.0, they also have ledgers with filed pages, and counters that were erased."""

    payments = range(1, 12)
    more_targets = [*Groups.more_targets, *(f"/v1/{path}?level=all" for path in (
        "ledgers/bank/ada", "ledgers/bank/bob", "counters/social/erased",
        "counters/social/reused"))]

    @staticmethod
    def write_first(cluster: Any, client: Any) -> None:
        """One counter is added to after the first step of its erasure, and so keeps a slot of a
        later generation. The change feed reports each step."""
        position = "now"

        def restart(settings: list[str]) -> None:
            for node, text in zip(cluster.nodes, settings):
                assert node.terminate() == 0
                node.config.write_text(text)
                node.start()
            cluster.wait_for_links()

        def count_steps() -> int:
            nonlocal position
            page = succeeds(client.request("GET", f"/v1/changes/social?since={position}")).json
            position = page["position"]
            for name in {name for name in steps if name in json.dumps(page["changes"])}:
                steps[name] += 1
                if (name, steps[name]) == ("reused", 1):
                    succeeds(client.add(name, 3, "level=all", "social"))
            return steps["erased"] if steps["reused"] else 0

        usual = [node.config.read_text() for node in cluster.nodes]
        steps = {"erased": 0, "reused": 0}
        restart([text + SHORT_GRACE for text in usual])
        for name in steps:
            succeeds(client.add(name, 100, "level=all", "social"))
            succeeds(client.request("DELETE", f"/v1/counters/social/{name}?level=all"))
        count_steps()  # This takes a position after the deletions.
        wait_until(lambda: count_steps() >= 3, 120, "one counter is erased")
        restart(usual)

    @staticmethod
    def write_more(cluster: Any, client: Any) -> Any:
        pay(client, Ledgers.payments)
        return Groups.write_more(cluster, client)

    def go_on(self, client: Any) -> None:
        self.assertEqual(pay(client, range(1, 20)), [*range(self.payments.stop, 20)])
        self.assertEqual(read_amounts(client, "bob"), [*range(1, 20)])
        for name, total in ("erased", 1), ("reused", 4):
            succeeds(client.add(name, 1, "level=all", "social"))
            self.assertEqual(client.counter(name, "level=all", "social").json, {"value": total})
        super().go_on(client)
