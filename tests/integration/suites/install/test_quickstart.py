#!/usr/bin/env python3
# labels: integration long
"""deploy/quickstart succeeds however often it is run, keeps its settings with the data, and prints
commands that work as they stand."""
import fcntl
import json
import os
import pathlib
import re
import shlex
import shutil
import signal
import socket
import subprocess
import unittest

from clients.javascript import quorate
from cluster import BIN, PATIENCE, ROOT, Threads, in_threads
from manual.quickstart import Quickstart


def commands_of(output):
    """What is printed below "Go on:"."""
    return [line.strip() for line in output.split("Go on:\n")[1].splitlines()
            if line.startswith("  ")]


class Watch:
    """Notes the arguments and the environment of every process that works in a folder."""

    def __init__(self, folder):
        self.folder, self.seen = str(folder), set()
        self.threads = Threads(self.run, 1)

    def run(self, _):
        while not self.threads.stop.is_set():
            for process in pathlib.Path("/proc").glob("[0-9]*"):
                try:
                    if os.readlink(process / "cwd").startswith(self.folder):
                        self.seen.add((process / "cmdline").read_bytes())
                        self.seen.add((process / "environ").read_bytes())
                except OSError:
                    pass  # it has ended

    def __enter__(self):
        self.threads.__enter__()
        return self

    def __exit__(self, *error):
        self.threads.__exit__(*error)


class EveryTime(unittest.TestCase):
    def setUp(self):
        self.quickstart = Quickstart(self)

    def assert_succeeds(self, call):
        status, output = call
        self.assertEqual(status, 0, output)
        # What is made on the way is said once.
        return re.sub(r"(?s).*(?=\nThe cluster is running)", "", output)

    def shell(self, commands):
        """What each of them prints, all typed into one shell where quickstart was called."""
        script = "\n".join(f"{command}; echo; echo --end--" for command in commands)
        run = subprocess.run(["bash"], input=script, cwd=self.quickstart.folder, text=True,
                             stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                             timeout=300 * PATIENCE, env=self.quickstart.environment)
        return run.stdout.split("--end--\n")[:-1]

    def test_the_show_succeeds_again_and_again(self):
        for call in (self.quickstart.begin, self.quickstart.run):
            status, output = call()
            self.assertEqual(status, 0, output)
            self.assertIn("All 100 orders are there.", output)
            self.assertIn(f"proxy-1  http://127.0.0.1:{self.quickstart.port}\n", output)

    def test_starting_a_cluster_or_a_node_counts_no_failed_request(self):
        start = self.quickstart
        self.assert_succeeds(start.begin("start", QUORATE_PROXIES="1"))
        self.assert_succeeds(start.run("restart", "node-2"))
        metrics, = self.shell([f"curl --noproxy '*' -s http://127.0.0.1:{start.port}/metrics"])
        self.assertIn('namespace="default",result="served"', metrics)
        self.assertNotRegex(metrics, r'result="failed"} [1-9]')

    def test_the_show_kills_a_node_that_has_its_key(self):
        """It kills the second node if it can. That one has next to nothing here."""
        start = self.quickstart
        self.assert_succeeds(start.begin("start", QUORATE_NODES="4", QUORATE_PROXIES="1"))
        weighed, = self.shell(
            [f"deploy/quorate --url http://127.0.0.1:{start.port} weights node-2=1 --yes"])
        self.assertIn("Done", weighed)
        self.assert_succeeds(start.run())

    def test_the_commands_that_it_prints_work(self):
        elsewhere = self.quickstart.folder / "other data"
        commands = commands_of(self.assert_succeeds(self.quickstart.begin(
            "start", QUORATE_DATA=str(elsewhere),
            QUORATE_TLS_PORT=str(self.quickstart.tls_port))))
        expected = (r"^$", "204 No Content", r"(?s)200 OK.*my value", r"(?s)200.*my value",
                    "node-1 is ready", r"^(\S+ +ready .*\n?){5}$", "^stopped$")
        answers = self.shell(commands)
        self.assertEqual(len(commands), len(expected), commands)
        for command, answer, pattern in zip(commands, answers, expected):
            with self.subTest(command=command):
                self.assertRegex(answer.strip(), pattern)

    def test_a_node_is_lost_and_replaced(self):
        """By the commands in the manual."""
        start = self.quickstart
        self.assert_succeeds(start.begin("start"))
        commands = re.search(r"(?ms)^kill -9 .*?replace node-2$",
                             (ROOT / "api/docs/reference/failures.md").read_text())
        put, replaced, got = self.shell([
            f"curl --noproxy '*' -sf -X PUT -d here http://127.0.0.1:{start.port}/v1/kv/bank/key",
            commands[0],
            f"curl --noproxy '*' -s 'http://127.0.0.1:{start.port}/v1/kv/bank/key?level=all'"])
        self.assertEqual(put.strip(), "")
        self.assertIn("Done: node-4 takes the place of node-2.", replaced)
        self.assertEqual(got.strip(), "here")
        self.assert_succeeds(start.run("stop"))
        self.assert_succeeds(start.run("start"))
        self.assertNotIn("node-2", self.assert_succeeds(start.run("status")))

    def test_a_plan_goes_on_that_nobody_waits_for(self):
        """Ctrl-C ends the command; the node that comes may have data by then, and stays."""
        start = self.quickstart
        self.assert_succeeds(start.begin("start", QUORATE_NODES="1", QUORATE_PROXIES="1"))
        with subprocess.Popen(
                ["deploy/quickstart", "add"], cwd=start.folder, env=start.environment, text=True,
                stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                start_new_session=True,
                preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL)) as adding:
            line = next(line for line in adding.stdout if "is under way" in line)
            os.killpg(adding.pid, signal.SIGINT)
            rest = adding.stdout.read()
        self.assertIn(f"{' '.join(line.split()[:2])} goes on", rest)
        self.assertIn("node-2 stays", rest)
        self.assertNotEqual(adding.returncode, 0)
        self.assertRegex(self.assert_succeeds(start.run("status")), "(?m)^node-2 +ready ")
        # A proxy with an older map than the one that is kept has none to tell.
        kept = start.folder / "build" / "quickstart" / "map.json"
        kept.write_text(re.sub(r'"epoch": \d+', '"epoch": 999999', kept.read_text()))
        self.assert_succeeds(start.run("status"))
        self.assertIn('"epoch": 999999', kept.read_text())
        self.assert_succeeds(start.run("stop"))
        self.assertIn("no proxy is ready", start.run("add")[1])
        self.assertNotIn("node-3", self.assert_succeeds(start.run("status")))

    def test_nodes_are_in_zones(self):
        start = self.quickstart
        self.assertIn("2 nodes cannot be in 3 zones",
                      start.begin("start", QUORATE_NODES="2", QUORATE_ZONES="3")[1])
        self.assert_succeeds(start.begin("start", QUORATE_ZONES="3", QUORATE_PROXIES="1"))
        self.assertIn("is of 3 zones", start.run("start", QUORATE_ZONES="2")[1])
        self.assertIn("Done: node-4 added.", self.assert_succeeds(start.run("add")))
        kept = start.folder / "build" / "quickstart" / "map.json"
        self.assertEqual(re.findall('"zone": "(.)"', kept.read_text()), ["a", "b", "c", "a"])

    def test_the_guarded_cluster_that_it_offers(self):
        start = self.quickstart
        data = start.folder / "build" / "quickstart"
        offer = self.assert_succeeds(start.begin(
            "start", QUORATE_NODES="1", QUORATE_PROXIES="1")).splitlines()[-1]
        with Watch(start.folder) as watch:
            guarded = self.shell([offer.partition(": ")[2]])[0].strip()
            commands = commands_of(guarded)
            expected = (r"^$", "HTTP/2 204", r"(?s)HTTP/2 200.*my value", "node-1 is ready",
                        r"^(\S+ +ready .* https://\S+\n?){2}$", "^stopped$")
            self.assertEqual(len(commands), len(expected), guarded)
            for command, answer, pattern in zip(commands, self.shell(commands), expected):
                with self.subTest(command=command):
                    self.assertRegex(answer.strip(), pattern)
        again = self.assert_succeeds(start.run("start"))
        self.assertEqual(commands_of(again), commands)
        self.assertEqual((data / "certificates" / "authority.key").stat().st_mode & 0o777, 0o600)
        self.assertIn("Done: node-2 added.", self.assert_succeeds(start.run("add")))
        for name in ("admin", "app"):
            token = (data / f"{name}.header").read_text().split()[-1]
            self.assertGreaterEqual(len(token), 43)
            self.assertEqual((data / f"{name}.header").stat().st_mode & 0o777, 0o600)
            self.assertNotIn(token, guarded + again + (data / "access.conf").read_text())
            self.assertFalse([text for text in watch.seen if token.encode() in text])
        self.assertTrue(any(b"app.header" in text for text in watch.seen))
        authority = shlex.quote(str(data / "certificates" / "authority.pem"))
        self.assertIn("unauthenticated", self.shell([
            f"curl --noproxy '*' -s --cacert {authority} "
            f"https://localhost:{start.port}/v1/kv/default/my-key"])[0])
        self.assertIn("http://", self.assert_succeeds(start.run("start", QUORATE_GUARD="0")))

    def test_settings_stay_until_the_environment_changes_them(self):
        start = self.quickstart
        secure = f"https://localhost:{start.tls_port}/"
        first = self.assert_succeeds(start.begin("start", QUORATE_PROXIES="1",
                                                 QUORATE_TLS_PORT=str(start.tls_port)))
        self.assertIn(secure, first)
        data = start.folder / "build" / "quickstart"
        # Its own variables are none of the programs' settings.
        self.assertNotIn("settings.unknown", (data / "node-1.log").read_text())
        with open(data / "lock", "w") as lock:  # as another call that changes something
            fcntl.flock(lock, fcntl.LOCK_EX)
            pids = self.assert_succeeds(start.run("status"))
        self.assertEqual(self.assert_succeeds(start.run("start")), first)
        self.assertEqual(self.assert_succeeds(start.run("status")), pids)
        # A line that a user adds stays as well; blank variables say nothing.
        settings = data / "proxy-1.conf"
        settings.write_text(settings.read_text() + 'log_level = "debug";\n')
        self.assert_succeeds(start.run("stop"))
        self.assertEqual(self.assert_succeeds(start.run("start", QUORATE_PORT="",
                                                        QUORATE_TLS_PORT="")), first)
        self.assertIn("debug", settings.read_text())
        changed = self.assert_succeeds(start.run(
            "start", QUORATE_TLS_PORT="0", QUORATE_PROXIES="2", QUORATE_PORT=str(start.port + 1)))
        self.assertNotIn("https:", changed)
        self.assertEqual(re.findall(r"proxy-\d  http://127.0.0.1:(\d+)", changed),
                         [str(start.port + 1), str(start.port + 2)])
        self.assertEqual(self.assert_succeeds(start.run("start")), changed)

    def test_clusters_that_start_at_once_pick_ports_of_their_own(self):
        def run(number, action):
            return self.assert_succeeds(self.quickstart.run(
                action, QUORATE_PORT="0", QUORATE_NODES="1",
                QUORATE_DATA=str(self.quickstart.folder / f"cluster-{number}")))
        for number in range(2):
            self.addCleanup(run, number, "stop")
        in_threads(lambda number: run(number, "start"), 2)
        urls = [run(number, "url").strip().split(",") for number in range(2)]
        self.assertEqual(len({*urls[0], *urls[1]}), 4)
        with quorate.Quorate(urls[0]) as first, quorate.Quorate(urls[1]) as second:
            self.assertEqual([client.add("bank", "k") for client in (first, second)], [1, 1])
        self.assertIn(urls[0][0], run(0, "start"))  # a cluster keeps the ports that it has picked

    def test_a_reset_deletes_all_data_and_keeps_the_rest(self):
        start = self.quickstart
        data = start.folder / "build" / "quickstart"
        self.assert_succeeds(start.begin("start", QUORATE_GUARD="1", QUORATE_NODES="1",
                                         QUORATE_PROXIES="1"))
        operate = (f"deploy/quorate --url https://127.0.0.1:{start.port} --header "
                   "@build/quickstart/admin.header "
                   "--cacert build/quickstart/certificates/authority.pem")
        self.assertIn("add a third node", self.assert_succeeds(start.run("add")))
        self.shell([f"{operate} {words}" for words in (
            "namespace add orders --kind cas --idempotency-retention 900",
            "namespace remove social --yes", "token add shop --watch")])
        with open(data / "node-1.conf", "a") as settings:
            settings.write('log_level = "debug";\n')

        def pay():
            with quorate.Quorate(start.run("url")[1], timeout=60,
                                 token=(data / "admin.header").read_text().split()[-1],
                                 cafile=data / "certificates" / "authority.pem") as client:
                client.add("orders", "till", 5, idempotency_key="opening")
                client.add("orders", "till", 1)
                return client.counter("orders", "till")

        self.assertEqual(pay(), 6)
        declined, = self.shell(["echo n | script -qec 'deploy/quickstart reset' /dev/null"])
        self.assertIn("Nothing was changed", declined)
        self.assertEqual(pay(), 7)
        certificates = len(list(data.glob("certificates/*")))
        for before in "status", "stop":
            start.run(before)
            self.assertEqual(start.run("reset"), (0, "the cluster is empty and ready\n"))
            self.assertEqual(pay(), 6)
        self.assertEqual(len(list(data.glob("certificates/*"))), certificates)
        self.assertIn("debug", (data / "node-1.conf").read_text())
        self.assertNotIn("shop", self.shell([f"{operate} token list"])[0])
        self.assertEqual(
            {one["name"]: one["idempotency_retention"]
             for one in json.loads((data / "map.json").read_text())["namespaces"]
             if not one["name"].startswith("_cluster")},
            {"default": 600, "bank": 600, "orders": 900})
        self.assertTrue(json.loads((data / "map.json").read_text())["ledgers"])

    def test_a_reset_deletes_only_the_stores_of_its_own_nodes(self):
        start = self.quickstart
        data = start.folder / "build" / "quickstart"
        self.assert_succeeds(start.begin("start", QUORATE_NODES="1", QUORATE_PROXIES="1"))
        start.run("stop")
        for name, text in (("node-2/IDENTITY", (data / "node-1/IDENTITY").read_text()),
                           ("node-3/IDENTITY", "quorate-identity 1\ncluster 0123456789abcdef\n"),
                           ("node-20/bin/node", ""), ("node-22", "")):
            (data / name).parent.mkdir(parents=True, exist_ok=True)
            (data / name).write_text(text)
        (data / "node-1").rename(start.folder / "disk")
        (data / "node-1").symlink_to(start.folder / "disk")
        status, said = start.run("reset")
        self.assertEqual((status, (data / "node-2").exists()), (1, True))
        self.assertIn("remove the link first", said)
        (data / "node-1").unlink()
        self.assert_succeeds(start.run("reset"))
        self.assertEqual({path.name for path in data.glob("node-*") if not path.suffix},
                         {"node-1", "node-3", "node-20", "node-22"})

    def test_a_start_after_an_interrupted_reset_advises_another_reset(self):
        start = self.quickstart
        self.assert_succeeds(start.begin("start", QUORATE_NODES="1", QUORATE_PROXIES="1"))
        fatal = start.folder / "fatal"
        fatal.mkdir()
        for name in ("quorate-node", "quorate-proxy"):  # The reset dies as it makes a new store.
            (fatal / name).write_text("#!/bin/sh\nkill -9 $PPID\n")
            (fatal / name).chmod(0o755)
        self.assertEqual(start.run("reset", QUORATE_BIN=str(fatal))[0], -signal.SIGKILL)
        data, moved = start.folder / "build" / "quickstart", start.folder / "moved"
        data.rename(moved)
        self.assertIn("What to do: move it back", start.run("reset", QUORATE_DATA=str(moved))[1])
        moved.rename(data)
        status, said = start.run("start")
        self.assertEqual(status, 1, said)
        self.assertIn("did not finish", said)
        self.assertEqual(self.shell([said.partition("What to do: ")[2].strip() + " --yes"]),
                         ["the cluster is empty and ready\n\n"])
        self.assert_succeeds(start.run("start"))

    def test_programs_that_start_slowly_are_waited_for(self):
        slow = self.quickstart.folder / "slow"
        slow.mkdir()
        for name in ("quorate-node", "quorate-proxy"):
            (slow / name).write_text(f'#!/bin/sh\nsleep 2\nexec "{BIN / name}" "$@"\n')
            (slow / name).chmod(0o755)
        self.assert_succeeds(self.quickstart.begin("start", QUORATE_BIN=str(slow),
                                                   QUORATE_NODES="1", QUORATE_PROXIES="1"))

    def test_a_cluster_goes_on_after_its_folder_was_moved(self):
        start = self.quickstart
        self.assert_succeeds(start.begin("start"))
        self.assertIn("204", self.shell([f"curl --noproxy '*' -si -X PUT -d here "
                                         f"http://127.0.0.1:{start.port}/v1/kv/default/place"])[0])
        self.assert_succeeds(start.run("stop"))
        start.folder = start.folder.rename(start.folder.with_name('a "new" place'))
        self.assert_succeeds(start.run("start"))
        self.assertIn("here", self.shell([f"curl --noproxy '*' -si "
                                          f"http://127.0.0.1:{start.port}/v1/kv/default/place"])[0])

    def test_a_copy_never_meets_the_original(self):
        start = self.quickstart
        self.assert_succeeds(start.begin("start", QUORATE_NODES="1", QUORATE_PROXIES="1"))
        original = start.folder / "build" / "quickstart"
        copy, moved = original.with_name("copy"), original.with_name("moved")
        for folder in (copy, moved):
            self.addCleanup(start.run, "stop", QUORATE_DATA=str(folder))

        def run(folder, *words, **environment):
            return start.run(*words, QUORATE_DATA=str(folder), **environment)

        def assert_refused(call, why):
            self.assertEqual(call[0], 1, call)
            self.assertIn(why, call[1])
        # With its pid files, and without the data, of which files come and go.
        shutil.copytree(original, copy, ignore=shutil.ignore_patterns("node-1"))
        for words in (["start"], ["restart", "proxy-1"]):
            assert_refused(run(copy, *words, QUORATE_PORT=str(start.port + 1)),
                           f"the same cluster is running in {original}")
        self.assert_succeeds(run(copy, "stop"))
        original.rename(moved)
        pids = re.findall(r"ready +pid (\d+)", self.assert_succeeds(run(moved, "status")))
        self.assertEqual(len(pids), 2)
        self.assert_succeeds(run(moved, "stop"))
        for pid in pids:
            self.assertFalse(os.path.exists(f"/proc/{pid}/exe"))
        assert_refused(run(moved, "restart", "node-1"), "was moved or copied")
        port = re.search(r"admin .*port = (\d+)", (moved / "node-1.conf").read_text())[1]
        with socket.create_server(("127.0.0.1", int(port))):
            assert_refused(run(moved, "start"), f"node-1 cannot start: its port {port} is taken")


if __name__ == "__main__":
    unittest.main()
