#!/usr/bin/env python3
# labels: integration plain
"""quorate get, put, del, ls and watch."""
import json
import os
import re
import select
import subprocess
import unittest

from client import ROOT
from cluster import PATIENCE, Cluster
from manual.printed import examples_of
from preloaded import COMMAND, run_preloaded
from traffic.faulty_relay import ETAGS, FaultyRelay

# Tab is pressed in a real bash, and the command is then replaced by one that prints its last word.
COMPLETE = b"%s\t\x01last \n"
LAST = b'last() { printf "<%s%s>\\n" "=" "${*: -1}"; }\n'


class Values(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Cluster(nodes=1, replicas=1, namespaces=[
            {"id": 1, "name": "default", "kind": "mixed"},
            {"id": 3, "name": "social", "kind": "crdt"},
            {"id": 2, "name": "bank", "kind": "cas", "require_idempotency_key": True}]))
        cls.client = cls.cluster.client()
        cls.url = f"http://127.0.0.1:{cls.client.port}"
        cls.environment = {name: text for name, text in os.environ.items() if "QUORATE" not in name}
        cls.environment["QUORATE_URL"] = cls.url

    def run_it(self, *arguments, status=0, data=b""):
        run = run_preloaded(arguments, stdin=data, text=False, env=self.environment)
        self.assertEqual(run.returncode, status, run.stderr)
        self.assertNotIn(b"internal error", run.stderr)
        return run

    def watch(self, *arguments):
        process = self.enterContext(subprocess.Popen(
            [COMMAND, "watch", *arguments], env=self.environment, stdout=subprocess.PIPE,
            stderr=subprocess.PIPE))
        self.addCleanup(process.kill)
        return process

    def type_section(self, heading):
        page = (ROOT / "deploy/docs/reference/command.md").read_text(encoding="utf-8")
        examples = list(examples_of(page.partition(f"\n## {heading}\n")[2].partition("\n## ")[0]))
        self.assertGreater(len(examples), 3)
        for example in examples:
            printed = subprocess.run(
                ["sh", "-c", f'PATH="$0:$PATH"; {example.command}', COMMAND.parent], check=True,
                cwd=self.cluster.folder, text=True, env=self.environment, stdout=subprocess.PIPE)
            self.assertEqual(printed.stdout.rstrip("\n"), example.output)

    def add_user(self, prefix):
        """`prefix` is percent-encoded."""
        for method, path, body in (("PUT", "kv/social/{}profile", b"Zed"),
                                   ("POST", "timelines/social/{}posts", b"hello"),
                                   ("POST", "sets/social/{}friends:add", b'{"elements":["ada"]}'),
                                   ("POST", "counters/social/{}likes:add", b'{"by":3}')):
            answer = self.client.request(method, "/v1/" + path.format(prefix), body=body)
            self.assertLess(answer.status, 300, answer.body)

    def test_what_the_page_prints(self):
        self.type_section("Keys")

    def test_one_user_is_exported_erased_and_imported(self):
        def export(*words):  # Each export gives a counter's line another Idempotency-Key.
            return re.sub(rb'"[0-9a-f]{16}-', b"", self.run_it("export", "social", *words).stdout)
        self.add_user("zed%2F")
        self.add_user("zedekiah%2F")
        both = export("--prefix", "zed")
        self.assertEqual(both.count(b"\n"), 8)
        self.assertCountEqual(export("--prefix", "zed", "--unsorted").split(b"\n"),
                              both.split(b"\n"))
        self.type_section("Export and erase one user")
        self.assertEqual(export("--prefix", "zed").splitlines(),
                         [line for line in both.splitlines() if b"zedekiah" in line])
        self.assertIn(b"nothing in social begins with zed/",
                      self.run_it("export", "social", "--prefix", "zed/").stderr)
        self.run_it("import", "social", self.cluster.folder / "zed.ndjson")
        self.assertEqual(export("--prefix", "zed"), both)

    def test_what_is_left_out_is_named(self):
        self.add_user("odd%2F%FF%20%2B%3Aadd")
        for words, printed in ((["ls"], b"social/odd/\\xff +:addprofile\n"),
                               (["del", "--prefix"], b"1 key deleted\n")):
            run = self.run_it(*words, "social/odd/")
            self.assertEqual(run.stdout, printed)
            self.assertIn(b"also timelines, sets and counters with this prefix", run.stderr)
        listed = self.run_it("ls", "--all-types", "--json", "--limit", "2", "social/odd/").stdout
        self.assertEqual([json.loads(line)["type"] for line in listed.splitlines()],
                         ["timeline", "set"])
        relay = FaultyRelay(self.client.port)
        self.addCleanup(relay.close)
        relay.plan([None, "outage"])
        self.assertIn(b"looking for them has failed",
                      self.run_it("del", "--prefix", "social/odd/", "--url", relay.url).stderr)
        self.assertEqual(self.run_it("del", "--prefix", "--all-types", "social/odd/").stdout,
                         b"0 keys, 1 timeline, 1 set, 1 counter deleted\n")
        for words in ["ls"], ["del", "--prefix"]:
            self.assertEqual(self.run_it(*words, "social/odd/").stderr, b"")

    def test_in_other_kinds_a_counter_is_a_key(self):
        self.client.add("plain/likes", 5)
        self.assertEqual(self.run_it("ls", "--all-types", "default/plain/").stdout,
                         b"key\tdefault/plain/likes\n")
        self.assertEqual(self.run_it("del", "--prefix", "--all-types", "default/plain/").stdout,
                         b"1 key deleted\n")

    def test_more_collections_than_a_page_holds(self):
        lines = [json.dumps({"op": "add", "ns": "social", "key": f"crowd/{number}", "by": number})
                 for number in range(1001)]
        self.client.request("POST", "/v1/batch", body="\n".join(lines).encode(),
                            headers={"Content-Type": "application/x-ndjson"})
        self.assertEqual(self.run_it("del", "--prefix", "--all-types", "social/crowd/").stdout,
                         b"0 keys, 0 timelines, 0 sets, 1,001 counters deleted\n")
        self.assertEqual(self.run_it("ls", "--all-types", "social/crowd/").stdout, b"")

    def test_bytes_stay_as_they_are(self):
        key, value = b"bytes/\xff %2F+?\x1b", bytes(range(256)) * 300
        file = self.cluster.folder / "value"
        file.write_bytes(value)
        self.run_it("put", b"default/" + key, "--file", file, "--content-type", "image/x")
        answer = self.client.get(key)
        self.assertEqual((answer.body, answer.headers["Content-Type"]), (value, "image/x"))
        run = self.run_it("get", b"default/" + key, "--receipt", "--level", "all")
        self.assertEqual((run.stdout, run.stderr[:10]), (value, b"level=all,"))
        self.assertEqual(json.loads(self.run_it("get", b"default/" + key, "--json").stdout),
                         json.loads(self.run_it("get", "--prefix", "default/by", "--json").stdout))
        self.assertEqual(self.run_it("ls", "default/bytes/").stdout,
                         b"default/bytes/\\xff %2F+?\\x1b\n")

    def test_an_etag_survives_a_server_that_compresses(self):
        relay = FaultyRelay(self.client.port)
        self.addCleanup(relay.close)
        for fault in ETAGS:
            tag = self.client.put("compressed", b"a").headers["ETag"]
            relay.plan([], fault)
            run = self.run_it("--url", relay.url, "get", "default/compressed", "--json")
            self.assertEqual(json.loads(run.stdout)["etag"], tag, fault)

    def test_a_terminal_is_not_steered(self):
        self.client.put("terminal", b"a\x1b[2J\tb\n")
        screen, terminal = os.openpty()
        self.addCleanup(os.close, screen)
        self.addCleanup(os.close, terminal)
        subprocess.run([COMMAND, "get", "default/terminal"], stdout=terminal, check=True,
                       env=self.environment)
        self.assertEqual(os.read(screen, 100), b"a\\x1b[2J\tb\r\n")

    def test_conditions(self):
        """In a namespace that needs an Idempotency-Key."""
        tag = json.loads(self.run_it("put", "bank/a", "1", "--if-absent", "--json").stdout)["etag"]
        self.assertIn(b"412", self.run_it("put", "bank/a", "2", "--if-absent", status=1).stderr)
        self.run_it("put", "bank/a", "", "--if-match", tag.strip('"'), data=b"not this")
        self.assertIn(b"412", self.run_it("del", "bank/a", "--if-match", tag, status=1).stderr)
        self.assertEqual(self.client.get("a", namespace="bank").body, b"")
        self.run_it("del", "bank/a")
        self.assertIn(b"key-not-found", self.run_it("get", "bank/a", status=1).stderr)

    def test_what_cannot_be_meant_changes_nothing(self):
        self.client.put("kept", b"1")
        for words in (["put", "default/kept", "2", "--if-match", ""], ["put", "default", "2"],
                      ["put", "default/kept", "2", "--file", "x"], ["del", "--prefix", "default/"],
                      ["del", "--prefix", "default/k", "--if-match", "*"], ["ls", "--limit", "0"],
                      ["del", "--all-types", "default/kept"], ["ls", "--all-types"],
                      ["del", "--prefix", "--all-types", "default/"],
                      ["export", "default", "--prefix", ""]):
            self.run_it(*words, status=2)
        self.run_it("put", "default/kept", "2", "--ttl", "", status=1)
        self.assertEqual(self.client.get("kept").body, b"1")

    def test_numbers_of_replicas_reach_the_proxy(self):
        for words, name in ((["put", "default/n", "1"], "w"), (["get", "default/n"], "r"),
                            (["ls", "default/n"], "r"), (["watch", "default/n", "--limit=1"], "r"),
                            (["watch", "default/n", "--prefix", "--limit=1"], "r"),
                            (["del", "default/n"], "w")):
            with self.subTest(words):
                self.assertIn(b"bad-consistency",
                              self.run_it(*words, f"-{name}", "2", status=1).stderr)
                self.assertIn(f"{name}=1".encode(),
                              self.run_it(*words, f"-{name}", "1", "--receipt").stderr)

    def test_a_write_without_an_answer_is_not_sent_again(self):
        relay = FaultyRelay(self.client.port)
        self.addCleanup(relay.close)
        self.run_it("put", "default/late", "kept")
        for words in (["put", "default/late", "x"], ["del", "default/late"],
                      ["del", "--prefix", "default/late"], ["del", "--set", "social/late"]):
            with self.subTest(words):
                relay.plan(["request-lost"])
                run = self.run_it(*words, "--url", relay.url, status=1)
                self.assertIn(b"or may yet", run.stderr)
                self.assertEqual(len(relay.requests), 1)
        relay.plan(["gateway"])
        self.run_it("del", "--prefix", "default/later", "--url", relay.url, status=1)
        relay.plan(["contention"])
        self.assertEqual(self.run_it("del", "--prefix", "default/late", "--url", relay.url).stdout,
                         b"1 key deleted\n")

    def test_more_keys_than_a_page_holds(self):
        keys = [f"many/{number:04}" for number in range(1001)]
        lines = [json.dumps({"op": "put", "ns": "default", "key": key}) for key in [*keys, "many"]]
        self.client.request("POST", "/v1/batch", body="\n".join(lines).encode(),
                            headers={"Content-Type": "application/x-ndjson"})
        self.assertEqual(self.run_it("ls", "default/many/").stdout.decode().split(),
                         [f"default/{key}" for key in keys])
        self.assertEqual(self.run_it("ls", "default/many/", "--reverse", "--level", "strong")
                         .stdout.decode().split(), [f"default/{key}" for key in reversed(keys)])
        for words, between in ((["--after", "default/many/0998"], keys[999:]),
                               (["--before", "default/many/1000"], ["many", *keys[:1000]]),
                               (["--after", "default/many", "--reverse"], keys[::-1]),
                               (["--after=default/many/0002", "--before=default/many/0005",
                                 "--reverse"], ["many/0004", "many/0003"])):
            self.assertEqual(self.run_it("ls", "default/many", *words).stdout.decode().split(),
                             [f"default/{key}" for key in between])
        for bound in "0998", "many/0998":
            self.assertIn(b"such as default/many/2027",
                          self.run_it("ls", "default/many/", "--after", bound, status=2).stderr)
        self.assertEqual(self.run_it("watch", "--prefix", "default/many/", "--level", "all",
                                     "--limit", "1001").stdout.count(b"\n"), 1001)
        self.watch_many(keys)
        self.assertEqual(self.run_it("del", "--prefix", "default/many/").stdout,
                         b"1,001 keys deleted\n")
        self.assertEqual(self.run_it("ls", "default/many").stdout, b"default/many\n")

    def watch_many(self, keys):
        def expect(*lines):
            self.assertEqual([watcher.stdout.readline().decode() for _ in lines], list(lines))
        watcher = self.watch("--prefix", "default/many/")
        expect(*(f"put\tdefault/{key}\t\n" for key in keys))
        self.client.put("many", b"has not the prefix")
        self.client.put("many/brief", b"1", "ttl=1s")
        expect("put\tdefault/many/brief\t1\n", "delete\tdefault/many/brief\n")
        self.client.delete(keys[0])
        expect(f"delete\tdefault/{keys[0]}\n")
        self.client.put(keys[0], b"\0" * 70000)
        expect(f"put\tdefault/{keys[0]}\t" + "\\x00" * 70000 + "\n")
        watcher.kill()

    def test_deleting_collections(self):
        for _ in range(3):
            self.client.request("POST", "/v1/timelines/social/a%2Fb", b"post")
        self.client.add("a/b", 5, namespace="social")
        self.run_it("del", "social/a/b", "--keep", "1", status=2)
        for words, said in ((["--timeline", "--keep", "1"], b"2 entries"),
                            (["--set"], b"0 elements"),
                            (["--timeline"], b"1 entry"), (["--counter"], b"1 counter")):
            self.assertEqual(self.run_it("del", "social/a/b", *words).stdout, said + b" deleted\n")

    def test_watching_outlasts_the_proxy(self):
        self.client.put("w/a", b"1\n")
        one = self.watch("default/w/a", "--limit", "3")
        every = self.watch("--prefix", "default/w/")

        def expect(line, *watchers):
            for watcher in watchers:
                self.assertEqual(watcher.stdout.readline(), line)
        expect(b"put\tdefault/w/a\t1\\n\n", one, every)
        self.client.put("w/b", b"2")
        expect(b"put\tdefault/w/b\t2\n", every)
        self.cluster.proxies[0].kill()
        self.assertIn(b"trying again", one.stderr.readline())
        self.cluster.proxies[0].start()
        self.cluster.wait_for_links()
        self.client.close()
        self.client.delete("w/a")
        expect(b"delete\tdefault/w/a\n", one, every)
        self.client.put("w/a", b"3")
        expect(b"put\tdefault/w/a\t3\n", one, every)
        self.assertEqual(one.wait(), 0)

    def test_a_script_can_tell_an_answer_from_a_failure(self):
        self.assertEqual(self.run_it("get", "bank/s", "--absent-status", "3", status=3).stderr, b"")
        self.run_it("get", "nowhere/s", "--absent-status", "3", status=1)
        self.run_it("get", "bank/s", "--absent-status", "3", "--url", f"{self.url}/x", status=1)
        self.run_it("get", "bank/s", "--absent-status", "1", status=2)
        for status in (0, 4):
            self.run_it("put", "bank/s", "1", "--if-absent", "--unmet-status", "4", status=status)
        self.run_it("del", "bank/s", "--if-match", 32 * "1", "--unmet-status", "4", status=4)
        self.assertEqual(self.run_it("get", "bank/s", "--absent-status", "3").stdout, b"1")

    def test_any_value_can_follow_two_dashes(self):
        for value in ("--json", "--"):
            self.run_it("put", "--", "default/dashes", value, data=b"not this")
            self.assertEqual(self.client.get("dashes").body, value.encode())

    def test_text_with_a_space_is_no_short_option(self):
        for value in ("-warning the disk is full", "-r is for replicas"):
            self.run_it("put", "default/dashes", value)
            self.assertEqual(self.client.get("dashes").body, value.encode())

    def test_closed_streams(self):
        def run(words):
            done = subprocess.run(["sh", "-c", f'"$0" {words}', COMMAND], env=self.environment,
                                  capture_output=True, text=True, check=False)
            return done.returncode, done.stdout, done.stderr
        self.assertEqual(run("put default/closed red <&- >&- 2>&-"), (0, "", ""))
        self.assertIn("there is no value", run("put default/closed <&-")[2])
        self.assertEqual(run("import default <&-"), (1, "", "quorate: standard input is closed\n"))
        self.assertEqual(run("get default/closed --receipt 2>&-"), (1, "red", ""))

    def test_completion(self):
        keys = ["tab/a b", "tab/user:17=x", "tab/it's"]
        for key in keys:
            self.client.put(key, b"")
        cases = {"get de": "default/", "del --prefix default/tab/a\\ ": "default/tab/a b",
                 "get --level strong -- default/tab/user:1": "default/tab/user:17=x",
                 "watch --json 'default/tab/i": "default/tab/it's",
                 'ls "default/tab/a ': "default/tab/a b", "put default/tab/x defau": "defau",
                 "namespace add --ki": "--kind"}
        keyboard, terminal = os.openpty()
        self.addCleanup(os.close, keyboard)
        self.addCleanup(os.close, terminal)
        bash = self.enterContext(subprocess.Popen(
            ["bash", "--norc", "-i"], stdin=terminal, stdout=terminal, stderr=terminal,
            cwd=ROOT / "deploy", start_new_session=True,
            env={**self.environment, "QUORATE_URL": f"{self.url}/nothing", "TERM": "dumb",
                 "HISTFILE": os.devnull, "INPUTRC": os.devnull}))
        self.addCleanup(bash.kill)
        os.write(keyboard, b". ./completion.bash; " + LAST)
        for typed, completed in cases.items():
            os.write(keyboard, COMPLETE % f"./quorate --url {self.url} {typed}".encode())
            shown = b""
            while not (found := re.search(b"<=(.*)>", shown)):
                self.assertTrue(select.select([keyboard], [], [], 60 * PATIENCE)[0], shown)
                shown += os.read(keyboard, 4096)
            self.assertEqual(found[1].decode(), completed)


if __name__ == "__main__":
    unittest.main()
