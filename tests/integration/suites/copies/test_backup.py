#!/usr/bin/env python3
# labels: integration long
"""quorate backup and restore: what a cluster holds comes back in another one, and nothing else."""
import datetime
import gzip
import hashlib
import json
import re
import shlex
import shutil
import time
import unittest

from client import ROOT, new_key
from cluster import Threads, wait_until
from manual.pages import text_of
from operations.backups import NAMESPACES, BackupTest
from operations.copies import write_manifest
from preloaded import COMMAND

MOMENT = re.compile(r"completed before (\S+Z)")


class Backup(BackupTest):
    def test_what_was_written_before_its_moment_is_in_it(self):
        source = self.cluster(proxies=2)
        written = []  # (when it was answered, key, value)

        def write(thread):
            client = source.client(proxy=1)
            number = 0
            while not writers.stop.is_set():
                number += 1
                for key in f"{thread}/{number}", f"{thread}/last":
                    if client.put(key, str(number), "level=strong&timeout=20s").status == 204:
                        written.append((time.time(), key, number))

        writers = Threads(write, 4)
        with writers:
            wait_until(lambda: len(written) > 40, 20, "some writes")
            backup = self.begin(source, COMMAND, "backup", "monday")
            # It goes on at the other proxy, and with the other nodes.
            source.proxies[0].kill()
            source.nodes[0].kill()
            output, errors = backup.communicate()
        self.assertEqual(backup.returncode, 0, errors)
        said = MOMENT.search(output).group(1)
        moment = datetime.datetime.fromisoformat(said.replace("Z", "+00:00")).timestamp()
        before = [(key, number) for when, key, number in written if when < moment]
        self.assertGreater(len(before), 40)

        target = self.cluster(nodes=5)
        self.run_it(target, "restore", "monday")
        self.run_it(target, "backup", "restored")
        kept = {item["key"]: int(item["value"])
                for item in self.lines("restored")["default.ndjson.gz"]}
        for key, number in before:
            self.assertGreaterEqual(kept.get(key, 0), number, key)

    def test_everything_comes_back_once(self):
        source = self.cluster(nodes=1, replicas=1)
        self.fill(source.client())
        self.run_it(source, "backup", "monday")
        with self.subTest("where it came from"):
            said = (self.run_it(source, "restore", "monday"),
                    self.run_it(source, "backup", "tuesday"))
            self.assertEqual(self.lines("tuesday"), self.lines("monday"))
            # Both count the same.
            self.assertEqual(*(re.search(r": ([0-9.]+ MiB) as JSON lines", text)[1]
                               for text in said))
        target = self.cluster(nodes=1, replicas=1, namespaces=NAMESPACES[:1])

        with self.subTest("namespaces that are missing"):
            said = self.run_it(target, "restore", "monday", status=1)
            for command in re.findall(r"^    quorate (.*)$", said, re.M):
                self.run_it(target, *shlex.split(command))
            self.assertEqual(target.client(namespace="cache").get("x").slug, "key-not-found")

        with self.subTest("a restore that is cut"):
            restore = self.begin(target, COMMAND, "restore", "monday")
            client = target.client()
            wait_until(lambda: restore.poll() is not None or
                       client.get("many/1", "level=eventual").status == 200, 30, "it has begun")
            restore.kill()
            restore.communicate()
            # Its request to open may still be under way, and then the next restore is refused.
            next_one = self.begin(target, COMMAND, "restore", "monday")
            errors = next_one.communicate()[1]
            self.assertTrue(next_one.returncode == 0 or "closing-conflict" in errors, errors)
            for again in "first", "second":
                self.run_it(target, "restore", "monday")
                self.run_it(target, "backup", again)
                self.assertEqual(self.lines(again), self.lines("monday"))

        with self.subTest("a namespace with something else"):
            client.put("many/1", b"newer")
            client.put("other", b"stays")
            client.add("grace", 100, "level=quorum", namespace="social")
            self.assertIn("'many/1' is not as in the backup",
                          self.run_it(target, "restore", "monday", status=1))
            self.assertEqual(client.get("many/1").body, b"newer")
            self.run_it(target, "restore", "monday", "--merge")
            self.assertEqual((client.get("many/1").body, client.get("other").body),
                             (b"value", b"stays"))
            self.assertEqual(client.counter("grace", "level=quorum", namespace="social").json,
                             {"value": -7})

        with self.subTest("the commands of the page"):
            page = "".join(map(text_of, ("backup", "recovery", "import")))
            page = re.sub(r"--before 2\S+", "--before 2999-01-01T00:00Z", page)
            page = page.replace("--replace", "--replace --yes")
            (self.folder / "day.csv").write_text("booking;account;amount\n1;till;9\n1;a;-9\n")
            (self.folder / "deploy").symlink_to(ROOT / "deploy")
            (self.folder / "tuesday").rename(self.folder / "saturday")
            (self.folder / "monday").rename(self.folder / "sunday")
            client.delete("other")
            for block in re.findall(r"^```sh\n(.*?)^```$", page, re.M | re.S):
                if re.search(r"cluster\.secret|rclone", block):
                    continue  # These need machines or containers, and have tests of their own.
                shell = self.begin(target, "sh", "-euc", f"PATH=$PWD/deploy:$PATH\n{block}")
                self.assertEqual((shell.communicate()[1], shell.returncode), ("", 0), block)

        with self.subTest("a backup that is no good"):
            file = self.folder / "sunday" / "default.ndjson.gz"
            packed = bytearray(file.read_bytes())
            packed[len(packed) // 2] ^= 1
            file.write_bytes(packed)
            self.assertIn("default.ndjson.gz is damaged",
                          self.run_it(target, "restore", "sunday", "--merge", status=1))
            file.write_bytes(packed[:-1])
            self.assertIn("default.ndjson.gz has",
                          self.run_it(target, "restore", "sunday", "--merge", status=1))
            (self.folder / "sunday" / "manifest.json").unlink()
            self.assertIn("manifest.json is missing",
                          self.run_it(target, "restore", "sunday", "--merge", status=1))
            self.assertIn("sunday is not empty", self.run_it(target, "backup", "sunday", status=2))

        with self.subTest("a full disk"):
            full = self.begin(target, "sh", "-c", f"ulimit -f 1; exec {COMMAND} backup full")
            self.assertIn("full cannot take the backup", full.communicate()[1])
            self.assertEqual(full.returncode, 1)
            self.assertFalse((self.folder / "full").exists())

    def test_each_key_is_read_once_and_written_once(self):
        """Also if a restore is interrupted, whatever order the backup has."""
        count = 5000
        source = self.cluster(nodes=1, replicas=1)
        self.put_many(source.client(), count)
        source.client().put("long", b"\x80" * 70000, "ttl=1h")
        self.run_it(source, "backup", "monday")
        scanned = source.proxies[0].metric("quo_scan_keys_total")
        self.assertTrue(count < scanned < 1.2 * count, scanned)

        exported = self.run_it(source, "export", "default")
        unsorted = self.run_it(source, "export", "default", "--unsorted")
        self.assertNotEqual(unsorted, exported)
        self.assertEqual(sorted(unsorted.splitlines()), sorted(exported.splitlines()))
        self.sort_backup("monday", "sorted", exported)

        for backup, options in ("monday", []), ("sorted", ["--merge"]):
            with self.subTest(backup):
                # With another id the keys are in other partitions.
                target = self.cluster(nodes=1, replicas=1,
                                      namespaces=[{**NAMESPACES[0], "id": 9}, *NAMESPACES[1:]])
                relay = self.relay(target, batches=2)
                command = ["restore", backup, *options, relay.option]
                self.assertIn("Restore again", self.run_it(target, *command, status=1))
                # Batches are sent at the same time, so short ones may be among the two.
                relay.batches, taken = 100, relay.lines
                self.assertTrue(2 < taken <= 2000, taken)
                self.assertRegex(self.run_it(target, *command),
                                 f"\n({taken - 1:,}|{taken:,}) keys were there")
                # No page shows the long value. If it is there already, it is sent again.
                self.assertIn(relay.lines, (count + 1, count + 2))
                self.assertEqual(self.run_it(target, "export", "default"), exported)

    def sort_backup(self, name, copy, lines):
        """The first releases wrote a backup's keys in order, as `export` does."""
        folder = shutil.copytree(self.folder / name, self.folder / copy)
        manifest = json.loads((folder / "manifest.json").read_text())
        packed = gzip.compress(lines.encode())
        entry, = (one for one in manifest["namespaces"] if one["name"] == "default")
        entry.update(bytes=len(packed), sha256=hashlib.sha256(packed).hexdigest())
        (folder / entry["file"]).write_bytes(packed)
        write_manifest(folder, manifest)

    @staticmethod
    def put_many(client, count):
        many = "".join(json.dumps({"op": "put", "ns": "default", "key": f"many/{i}",
                                   "value": "value"}) + "\n" for i in range(count))
        client.request("POST", "/v1/batch", body=many.encode(),
                       headers={"Content-Type": "application/x-ndjson"})

    def fill(self, client):
        self.put_many(client, 1500)
        for key, value, query, kind in (
                (b"\xff\x00", b"\x00\xfe", "", "image/x"), ("json", b' {"a": 1.0}\n', "",
                                                            "application/json"),
                ("empty", b"", "", "text/plain"), ("hour", b"x", "ttl=1h", "text/plain"),
                ("moment", b"x", "ttl=1ms", "text/plain"),
                ("long", b"\x80" * 300000, "ttl=1h", "text/plain")):
            client.put(key, value, query, headers={"Content-Type": kind})
        client.put("longer", b"x" * (3 << 20), namespace="cache")
        client.add("account", 5, namespace="bank", headers=new_key())
        for number in range(30):
            client.request("POST", f"/v1/timelines/social/{number % 2}?level=quorum",
                           body=b"\xff" * 70000 if number == 9 else f"entry {number}".encode(),
                           headers=new_key() if number % 3 else {"Content-Type": "text/plain"})
        client.request("POST", "/v1/timelines/social/0?level=quorum&ttl=1h", body=b"an hour")
        for name in "ada/1", "grace":
            client.request("POST", f"/v1/sets/social/{name.replace('/', '%2F')}:add?level=quorum",
                           body=json.dumps({"elements": [f"{name} {i}" for i in range(50)]}),
                           headers={"Content-Type": "application/json"})
            client.add(name, -7, "level=quorum", namespace="social")
        client.add("nothing", 0, "level=quorum", namespace="social")


if __name__ == "__main__":
    unittest.main()
