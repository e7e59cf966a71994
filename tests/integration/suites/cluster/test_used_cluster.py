#!/usr/bin/env python3
# labels: integration long
"""Every command of `quorate`, and every option of the two programs, on a cluster that has been in
use: its tables have been flushed and compacted, a namespace has been removed, a plan has been
carried out, and every process has been restarted. A new command or option must be added here."""
import json
import pathlib
import random
import re
import shutil
import subprocess
import unittest
from typing import Any

from client import Client
from cluster import BIN, PATIENCE, ROOT, Cluster, Process, Threads, wait_until
from manual.quickstart import Quickstart
from security.guarded import ADMIN, ADMIN_IDENTITY, add_settings

SMALL_TABLES = {"QUORATE_NODE_WRITE_BUFFER_BYTES": str(1 << 20)}
SETTINGS = f"vote_wait_ms = {int(1000 * PATIENCE)};"
KEYS, VALUE_BYTES = 40, 32768


def documented_commands() -> set[str]:
    """The lint `reference` keeps this page equal to what `quorate --help` offers."""
    page = (ROOT / "deploy/docs/reference/command.md").read_text(encoding="utf-8")
    return set(re.findall(r"(?m)^(?:\*\*|\| )`quorate ([a-z-]+(?: [a-z][a-z-]*)?)", page))


def value_of(number: int) -> bytes:
    """Its bytes cannot be compressed."""
    return random.Random(number).randbytes(VALUE_BYTES)


def files_of(folder: pathlib.Path) -> dict[pathlib.Path, tuple[int, int]]:
    return {path: (path.stat().st_size, path.stat().st_mtime_ns) for path in folder.rglob("*")}


class UsedTest(unittest.TestCase):
    def fill(self, client: Client, directories: list[pathlib.Path]) -> None:
        """Writes until each store has tables, and has deleted one: only a compaction does that."""
        seen: set[pathlib.Path] = set()

        def write_again() -> bool:
            for number in range(KEYS):
                put = client.put(f"key-{number}", value_of(number), "level=all&timeout=30s")
                self.assertEqual(put.status, 204, put)
            tables = {table for data in directories for table in data.glob("store/*.sst")}
            seen.update(tables)
            return all(any(table.is_relative_to(data) for table in group)
                       for data in directories for group in (tables, seen - tables))

        wait_until(write_again, 60, "every node has flushed and compacted")

    def assert_whole(self, client: Client) -> None:
        for number in range(KEYS):
            def read(key: str = f"key-{number}") -> Any:
                got = client.get(key, "level=strong")
                return None if got.status in (503, 504) else got
            self.assertEqual(wait_until(read, 60, "a quorum").body, value_of(number))


class Commands(UsedTest):
    def setUp(self) -> None:
        self.tried: set[str] = set()
        self.cluster = Cluster(node_settings=SETTINGS, environment=SMALL_TABLES)
        self.cluster.write_map(partitions=16)
        self.enterContext(self.cluster)
        self.proxy = self.cluster.proxies[0]
        self.url = f"http://127.0.0.1:{self.proxy.http_port}"
        self.map_file = self.cluster.folder / "map.json"
        self.last_node = len(self.cluster.nodes)

    def test_every_command_and_option(self) -> None:
        self.fill(self.cluster.client(), [node.data for node in self.cluster.nodes])
        self.add_and_remove_namespaces()
        self.restart_and_compare()
        # A map file can name other replicas only until the first plan.
        self.check_other_replicas()
        self.replace_with_downtime()
        self.quorate("add", "--yes", self.new_node(), says="Done")
        self.fill(self.cluster.client(), [node.data for node in self.cluster.nodes])
        self.restart_and_compare()

        self.check_settings()
        self.check_a_node_under_load()
        self.use_keys()
        self.use_ledgers()
        self.export_and_import()
        self.back_up_and_restore()
        self.cancel_a_plan()
        self.change_nodes()
        self.continue_the_chain()
        self.lose_a_disk()
        self.lose_a_majority()
        self.manage_tokens()

        wanted = {name for name in documented_commands() if not name.startswith("try ")}
        wanted -= {"new", "edit", "join", "run", "renew", "rotate"}  # See test_five_commands.py.
        for program in ("quorate-node", "quorate-proxy"):
            page = self.run_program(program, "--help").stdout
            wanted |= {f"{program} {option}"
                       for option in re.findall(r"(?m)^ +(?:-\S, )?(--[a-z-]+)", page)}
        self.assertGreater(len(wanted), 30)
        self.assertEqual(wanted - self.tried, set(), "these were not tried")

    # Running things

    def call(self, *command: Any, status: int = 0) -> "subprocess.CompletedProcess[str]":
        run = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True,
                             timeout=300 * PATIENCE, check=False)
        self.assertEqual(run.returncode, status, f"{command}\n{run.stdout}{run.stderr}")
        return run

    def quorate(self, *words: Any, says: str = "", status: int = 0) -> str:
        """Returns its standard output."""
        self.tried |= {words[0], " ".join(map(str, words[:2]))}
        run = self.call(ROOT / "deploy" / "quorate", "--url", self.url, *words, status=status)
        self.assertIn(says, run.stdout + run.stderr)
        return run.stdout

    def run_program(self, program: str, *words: Any,
                    status: int = 0) -> "subprocess.CompletedProcess[str]":
        self.tried |= {f"{program} {word}" for word in words}
        return self.call(BIN / program, *words, status=status)

    def check(self, process: Process, *words: Any, status: int = 0) -> str:
        run = self.run_program(process.program, "--config", process.config, "--check", *words,
                               status=status)
        return run.stdout + run.stderr

    def download_map(self) -> Any:
        self.map_file.write_bytes(self.proxy.get("/v1/cluster/map")[2])
        return json.loads(self.map_file.read_text())

    def new_node(self) -> str:
        self.download_map()
        self.last_node += 1
        node = self.cluster.start_waiting_node(self.last_node, SETTINGS + (
            f"write_buffer_bytes = {SMALL_TABLES['QUORATE_NODE_WRITE_BUFFER_BYTES']};"))
        return f"{node.name}=127.0.0.1:{node.port}"

    def switch_off(self, node: Any) -> None:
        node.kill()
        self.cluster.nodes.remove(node)

    def await_health(self) -> None:
        for process in self.cluster.processes():
            process.wait_ready()
        self.cluster.wait_for_links()
        wait_until(self.cluster.owes_nothing, 120, "all replicas are equal")

    # Using the cluster

    def add_and_remove_namespaces(self) -> None:
        self.quorate("namespace", "add", "gone", "--kind", "mixed", says="gone is there")
        self.quorate("put", "gone/key", "value", "--level", "all")
        self.quorate("namespace", "open", "gone", says="is not closed")
        self.quorate("namespace", "remove", "--yes", "gone")

    def manage_tokens(self) -> None:
        """This comes last, because the other steps send no token."""
        file, admin = self.cluster.folder / "access.conf", ("-H", f"Authorization: Bearer {ADMIN}")
        file.write_text(f"identities = ( {ADMIN_IDENTITY} );")
        add_settings(self.proxy, f'access = "{file}";')
        self.assertEqual(self.proxy.terminate(), 0)
        self.proxy.start()
        self.quorate("token", "import", file, "--wait", "0", *admin, says="Added 0 tokens")
        self.quorate("token", "add", "shop", "--read", "default", "--wait", "0", *admin)
        self.quorate("token", "list", *admin, says="read default")
        self.quorate("token", "revoke", "shop", "--wait", "200", "--destroyed", "proxy-1", *admin,
                     says="Revoked 1 token")

    def restart_and_compare(self) -> None:
        """The nodes come first, so that for a while the proxy has run longer than they have."""
        for processes in (self.cluster.nodes, self.cluster.proxies):
            for process in processes:
                self.assertEqual(process.terminate(), 0)
                process.start()
            self.await_health()
            self.quorate("compare", says="16 equal, 0 different, 0 not known")
        wait_until(lambda: json.loads(self.proxy.get("/v1/cluster")[2])["well"], 30, "all is well")
        self.quorate("status", says="All is well")
        self.assert_whole(client := self.cluster.client())

        def read(_: int) -> None:
            """The command shows only the last seconds, and may take longer than that to start."""
            while not reader.stop.wait(0.05):
                client.get("key-0")
        with (reader := Threads(read, 1)):
            wait_until(lambda: "default" in self.quorate("top"), 30, "top shows the reads")

    # The programs

    def check_running_and_stopped(self, node: Any, *words: Any, status: int = 0) -> list[str]:
        """What --check says beside the node, after a crash, and after a clean stop."""
        said = [self.check(node, *words, status=status)]
        for stop in (node.kill, node.terminate):
            stop()
            before = files_of(node.data)
            said.append(self.check(node, *words, status=status))
            self.assertEqual(files_of(node.data), before)
            node.start()
        return said

    def check_other_replicas(self) -> None:
        document = self.download_map()
        document["epoch"] += 2
        document["nodes"][2]["replica"] = "0123456789abcdef"
        other = self.cluster.folder / "other.json"
        other.write_text(json.dumps(document))
        node = self.cluster.nodes[0]
        for said in self.check_running_and_stopped(node, "--map", other, status=1):
            self.assertIn("names other replicas", said)
        self.assertIn("are valid", self.check(node, "--map", other, "--new-replicas"))
        other.write_text(json.dumps({**self.download_map(), "epoch": 99, "partitions": 32}))
        self.assertIn("more partitions (32)", self.check(node, "--map", other, status=1))

    def replace_with_downtime(self) -> None:
        """As upgrade.md describes it."""
        self.await_health()
        document = self.download_map()
        for process in self.cluster.processes():
            process.terminate()
        node = self.cluster.nodes[2]
        shutil.rmtree(node.data)
        node.replica = self.run_program("quorate-node", "--init", "--data", node.data, "--cluster",
                                        self.cluster.cluster_id).stdout.strip()
        document["epoch"] += 1
        document["nodes"][2]["replica"] = node.replica
        self.map_file.write_text(json.dumps(document))
        for node in self.cluster.nodes:
            self.assertIn("map and data are valid", self.check(node, "--new-replicas"))
            node.arguments = ["--new-replicas"]
        self.cluster.start()
        for node in self.cluster.nodes:
            node.arguments = []
        self.assert_whole(self.cluster.client())

    def check_settings(self) -> None:
        for program in ("quorate-node", "quorate-proxy"):
            self.assertIn("log_level", self.run_program(program, "--example").stdout)
            self.assertIn(program, self.run_program(program, "--version").stdout)
        self.assertRegex(self.run_program("quorate-node", "--resources").stdout, r"[1-9]\d{8}")
        # The map file is older than the cluster's map at first.
        for _ in range(2):
            self.assertIn("settings and map are valid",
                          self.check(self.proxy, "--map", self.map_file))
            running, *stopped = self.check_running_and_stopped(self.cluster.nodes[0])
            self.assertIn("not checked: the store, because the node is running", running)
            for said in stopped:
                self.assertIn("settings, map and data are valid", said)
            self.download_map()
        self.await_health()

    def check_a_node_under_load(self) -> None:
        node, client = self.cluster.nodes[1], self.cluster.client()

        def check_again(_: int) -> None:
            while not checks.stop.is_set():
                self.assertIn("not checked: the store", self.check(node))

        checks = Threads(check_again, 1)
        with checks:
            self.fill(client, [node.data])

    def lose_a_disk(self) -> None:
        """As trouble.md describes it."""
        node = self.cluster.nodes[0]
        node.kill()
        next(node.data.glob("store/MANIFEST-*")).write_bytes(b"damaged" * 100)
        self.assertIn("move store/ out of its data directory", self.check(node, status=1))
        shutil.rmtree(node.data)
        node.data.mkdir()
        (node.data / "IDENTITY").write_text(self.call(
            ROOT / "deploy" / "remake-identity", self.cluster.cluster_id, node.replica).stdout)
        self.download_map()
        self.assertIn("are valid", self.check(node))
        node.start()
        self.await_health()
        self.assertIn("16 equal", self.cluster.quorate("compare"))

        other = self.cluster.nodes[1]
        run = self.run_program("quorate-node", "--config", other.config, "--accept-loss")
        self.assertIn(f"{other.name} will vote", run.stdout)
        other.terminate()
        other.start()
        wait_until(lambda: not (other.data / "ACCEPT-LOSS").exists(), 30, "it is used up")
        self.await_health()

    # The command

    def use_keys(self) -> None:
        self.quorate("namespace", "set", "bank", "--value-max", "100000", "--weight", "5",
                     "--bytes-max", "1GB", "--ttl", "none")
        listed = self.quorate("namespace", "list", says="bank")
        self.assertNotIn("gone", listed)
        self.quorate("namespace", "add", "gone", "--kind", "mixed")
        self.assertEqual(self.quorate("ls", "gone/"), "")
        self.quorate("put", "default/colour", "red", "--level", "all")
        self.assertEqual(self.quorate("get", "default/colour"), "red")
        self.quorate("watch", "--limit", "1", "default/colour", says="red")
        self.quorate("key", "default/key-1", says="node-")
        self.quorate("release", "bank/account", says="Nothing holds bank/account")
        self.quorate("ls", "--all-types", "default/col", says="key\tdefault/colour")
        self.quorate("export", "default", "--prefix", "col", says='"value":"red"')
        self.quorate("del", "--prefix", "--all-types", "default/none", says="0 keys deleted")
        self.quorate("ls", "default/", "--after", "default/b", "--before", "default/d",
                     says="default/colour")
        self.quorate("del", "default/colour")
        self.assertEqual(self.quorate("ls", "default/").split(),
                         sorted(f"default/key-{number}" for number in range(KEYS)))

    def use_ledgers(self) -> None:
        self.quorate("put", "bank/account/ada", "70")
        self.quorate("ledger", "move", "--prefix", "--yes", "bank/account/", says="1 counter moved")
        self.quorate("ledger", "show", "bank/account/ada", says="\t70\t70\tmoved-from-counter")
        self.quorate("ledger", "trim", "--yes", "bank/account/ada", "--before", "2999")
        self.assertEqual(self.quorate("ledger", "list", "bank/"), "bank/account/ada\t70\n")
        self.quorate("ledger", "delete", "--yes", "bank/account/ada", says="Deleted")
        self.quorate("del", "bank/account/ada")

    def export_and_import(self) -> None:
        lines = self.cluster.folder / "default.ndjson"
        lines.write_text(self.quorate("export", "default"))
        self.quorate("import", "--check", "gone", lines, says="Nothing was written")
        self.quorate("import", "gone", lines)
        self.assert_whole(self.cluster.client(namespace="gone"))

    def back_up_and_restore(self) -> None:
        folder = self.cluster.folder / "backup"
        self.quorate("backup", "--chain", folder)
        self.quorate("del", "--prefix", "default/key-", says=f"{KEYS} keys deleted")
        self.quorate("restore", "--prefix", "key-1", "--only-missing", folder, says="11 keys")
        self.quorate("restore", "--namespace", "default", "--only-missing", folder)
        self.quorate("restore", "--namespace", "default", "--into", "cache", folder)
        self.assert_whole(self.cluster.client(namespace="cache"))
        self.assert_whole(self.cluster.client())

    def continue_the_chain(self) -> None:
        """Two of the nodes that began it have left since, one before each increment."""
        folder = self.cluster.folder
        self.quorate("put", "bank/later", "1")
        self.quorate("backup", folder / "full", "--since", folder / "backup", says="have left")
        self.quorate("backup", folder / "later", "--since", folder / "between", says="it, keep")
        self.quorate("verify", folder / "later", "--cluster", says="0 differences")
        self.quorate("restore", folder / "later", "--merge", "--namespace", "bank", "--into=cache")
        self.assertEqual(self.quorate("get", "cache/later"), "1")
        with Cluster(nodes=1) as other:
            words = ["mirror", folder / "mirror", "--namespace", "default", "--to",
                     f"http://127.0.0.1:{other.proxies[0].http_port}"]
            self.quorate(*words, "--once", "--overwrite", says="s behind")
            self.quorate("verify", *words[1:], says="0 differences")
            self.quorate(*words, "--finish", says="point-in-time copy")
            self.assert_whole(other.client())

    def change_nodes(self) -> None:
        self.quorate("weights", "--yes", "node-4=50", says="Done")
        self.quorate("replicas", "--yes", "4", says="up to 4 replicas")
        self.quorate("replicas", "--yes", "3", says="Done")
        self.quorate("copies", "grow", says="Nothing is left to grow")
        self.quorate("copies", "keep", says="remembers that")
        self.quorate("replace", "--yes", "node-1", self.new_node(), says="Done")
        self.switch_off(self.cluster.nodes[0])
        self.quorate("backup", self.cluster.folder / "between", "--since",
                     self.cluster.folder / "backup", says="it, keep")
        self.quorate("zones", "--yes", "a=node-2,node-5", "b=node-3", "c=node-4", says="Done")
        self.quorate("remove", "--yes", "node-2", says="Done")
        self.switch_off(self.cluster.nodes[0])
        self.await_health()
        self.assert_whole(self.cluster.client())

    def cancel_a_plan(self) -> None:
        """The node hangs before it has its new partitions, or the plan might end too early."""
        said = self.quorate("weights", "--yes", "--no-wait", "node-4=200")
        with self.cluster.paused(self.cluster.nodes[-1:]):
            number = said.split("quorate cancel ")[1].split()[0]
            self.quorate("cancel", number, says="was stopped")
        wait_until(lambda: "plan" not in self.download_map(), 60, "the plan is taken back")
        node = self.cluster.nodes[0]
        self.quorate("address", f"{node.name}=127.0.0.1:{node.port}", says="Done")
        self.await_health()

    def lose_a_majority(self) -> None:
        new = [self.new_node(), self.new_node()]
        for node in self.cluster.nodes[1:3]:
            self.switch_off(node)
        wait_until(lambda: self.proxy.get("/v1/cluster")[2].count(b'"silent"') == 2, 30,
                   "their silence is seen")
        self.quorate("recover", "--yes", "--accept-loss", *new, says="Done")
        self.download_map()
        self.assert_whole(self.cluster.client())


class Try(UsedTest):
    """`quorate try` works on a cluster of its own, which is used in the same way."""

    def act(self, *words: str, says: str = "") -> None:
        self.tried.add(f"try {words[0]}")
        status, said = self.quickstart.begin(*words, **SMALL_TABLES)
        self.assertEqual(status, 0, said)
        self.assertIn(says, said)

    def test_every_action(self) -> None:
        self.tried: set[str] = set()
        self.quickstart = Quickstart(self)
        self.act("start")
        client = Client(self.quickstart.port, timeout=60 * PATIENCE)
        self.addCleanup(client.close)
        data = self.quickstart.folder / "build" / "quickstart"
        self.fill(client, [data / f"node-{number}" for number in (1, 2, 3)])
        url = f"http://127.0.0.1:{self.quickstart.port}"
        for words in (["add", "--kind", "lww"], ["remove", "--yes"]):
            subprocess.run([ROOT / "deploy" / "quorate", "--url", url, "namespace", *words, "gone"],
                           check=True, stdout=subprocess.DEVNULL)
        self.act("url", says=url)
        self.act("add", says="node-4")
        client.close()
        self.act("stop", says="stopped")
        self.act("show")
        self.act("restart", "node-1")
        self.act("replace", "node-2", says="node-5")
        self.act("remove", "node-3")
        self.act("status", says="node-5")
        self.assert_whole(client)
        client.close()
        self.act("reset", says="empty and ready")
        self.act("status", says="node-5")
        self.assertEqual(json.loads(client.request(
            "GET", "/v1/kv/default?level=all").body)["keys"], [])
        # See test_joining.py and test_try_regions.py for the others.
        self.assertEqual(self.tried | {"try run", "try cut", "try heal"},
                         {name for name in documented_commands() if name.startswith("try ")})


if __name__ == "__main__":
    unittest.main()
