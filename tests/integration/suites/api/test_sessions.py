#!/usr/bin/env python3
# labels: integration quick
"""Sessions: read your writes and the rest of it, through any proxy, while nodes come and go."""
import base64
import hmac
import json
import secrets
import subprocess
import time
import unittest

from client import new_key, target
from cluster import BIN, PATIENCE, Cluster, ClusterTest, wait_until
from traffic.sessions import CHANCE, NAMESPACE, Session

PROXIES = 3
POLL_SECONDS = 15
SECRET = bytes(range(16))
HASTY_MS = int(1000 * PATIENCE)  # for those who go on without an answer


class Sessions(ClusterTest):
    options = {"proxies": PROXIES}
    namespace = NAMESPACE

    def session(self):
        return Session([self.cluster.client(p) for p in range(PROXIES)])

    def test_a_session_reads_what_it_wrote(self):
        session = self.session()
        for number in range(30):
            key = f"{self.prefix}{number % 5}"
            put = session.put(key, f"{number}")
            self.assertEqual((put.status, put.receipt["level"]), (204, "session"), put)
            self.assertEqual((put.receipt["w"], put.receipt["dw"]), (1, 1))
            got = session.get(key)
            self.assertEqual((got.status, got.body), (200, b"%d" % number), got)
            self.assertEqual((got.receipt["level"], got.receipt["r"]), ("session", 1))

    def test_a_read_asks_more_replicas_where_one_proves_nothing(self):
        """The token has no room for so many keys, and has forgotten the version of the first."""
        session = self.session()
        for number in range(100):
            self.assertEqual(session.put(f"{self.prefix}{number}", f"{number}").status, 204)
        got = session.get(f"{self.prefix}0")
        self.assertEqual((got.status, got.body), (200, b"0"), got)
        self.assertGreater(got.receipt["replies"], 1)

    def test_a_session_begins_without_a_token(self):
        answer = self.client.get(self.prefix, "level=session")
        self.assertEqual(answer.status, 404, answer)
        self.assertTrue(answer.headers["Session-Token"])
        plain = self.client.get(self.prefix, "level=strong")
        self.assertIsNone(plain.headers["Session-Token"])

    def test_any_level_brings_a_token_up_to_date(self):
        session = self.session()
        session.get(self.prefix)
        before = session.token
        for query in ("level=strong", "level=eventual", "w=3"):
            put = session.put(self.prefix, query, query)
            self.assertEqual(put.status, 204, put)
            self.assertNotEqual(session.token, before)
            before = session.token
            got = session.get(self.prefix)
            self.assertEqual(got.body, query.encode())
        got = session.get(self.prefix, "level=strong")
        self.assertEqual(got.receipt["level"], "strong")
        self.assertTrue(got.headers["Session-Token"])

    def test_what_a_session_writes_is_on_a_disk(self):
        session = self.session()
        self.assertEqual(self.client.put(self.prefix, "0", "w=1&dw=0").receipt["dw"], 0)
        session.get(self.prefix)
        for number in range(20):
            put = session.put(self.prefix, f"{number}", "w=1&dw=0")
            self.assertEqual((put.status, put.receipt["dw"]), (204, 1), put)
            self.assertGreaterEqual(put.receipt["disk"], 1)
            self.assertEqual(session.get(self.prefix).body, b"%d" % number)

    def test_writes_of_a_session_are_above_all_it_met(self):
        session, last = self.session(), ""
        session.get(self.prefix)
        for number in range(60):
            key = f"{self.prefix}{CHANCE.randrange(20)}"
            query = CHANCE.choice(["level=session", "level=eventual", "level=strong"])
            namespace = CHANCE.choice([NAMESPACE, "default", "bank", "social"])
            if namespace == "bank" and query == "level=eventual":
                query = "level=session"
            put = session.put(key, f"{number}", query, namespace)
            self.assertEqual(put.status, 204, put)
            self.assertGreater(put.receipt["version"], last)
            last = put.receipt["version"]
            self.assertLessEqual(len(session.token), 256)

    def test_where_consensus_decides_the_receipt_says_so(self):
        session = self.session()
        put = session.put(self.prefix, "1", namespace="bank")
        self.assertEqual((put.status, put.receipt["asked"], put.receipt["level"]),
                         (204, "session", "strong"), put)
        got = session.get(self.prefix, namespace="bank")
        self.assertEqual((got.body, got.receipt["level"]), (b"1", "session"))
        keyed = session.put(self.prefix, "2", namespace="default", headers=new_key())
        self.assertEqual((keyed.status, keyed.receipt["asked"], keyed.receipt["level"]),
                         (204, "session", "strong"), keyed)
        failed, _, _ = session.request("PUT", target("bank", self.prefix, "level=session"),
                                       body="3", headers={"If-None-Match": "*"})
        self.assertEqual((failed.status, failed.slug), (412, "precondition-failed"), failed)
        self.assertTrue(failed.headers["Session-Token"])

    def test_deletions_are_seen(self):
        session = self.session()
        session.get(self.prefix)
        session.put(self.prefix, "x", "level=all")
        gone, _, _ = session.request("DELETE", target(NAMESPACE, self.prefix, "level=session"))
        self.assertEqual(gone.status, 204, gone)
        for _ in range(10):
            self.assertEqual(session.get(self.prefix).status, 404)

    def test_tokens_are_merged(self):
        one, two = self.session(), self.session()
        one.put(f"{self.prefix}1", "one")
        two.put(f"{self.prefix}2", "two")
        tokens = [one.token, two.token]
        merged = self.client.request("POST", "/v1/sessions:merge", body=json.dumps(
            {"tokens": tokens}), headers={"Content-Type": "application/json"})
        self.assertEqual(merged.status, 200, merged)
        self.assertEqual(merged.json["token"], merged.headers["Session-Token"])
        by_header = self.client.request("POST", "/v1/sessions:merge",
                                        headers={"Session-Token": ", ".join(tokens)})
        self.assertEqual(by_header.json, merged.json)
        both = self.session()
        both.token = merged.json["token"]
        for number, value in ((1, b"one"), (2, b"two")):
            for _ in range(5):
                self.assertEqual(both.get(f"{self.prefix}{number}").body, value)
        both.token = ",".join(tokens)
        self.assertEqual(both.get(f"{self.prefix}1").body, b"one")

    def assert_refused(self, answer, slug="bad-session-token", status=400):
        self.assertEqual((answer.status, answer.slug), (status, slug), answer)

    def test_bad_tokens_are_refused(self):
        session = self.session()
        session.put(self.prefix, "x")
        token = session.token
        flipped = ("B" if token[40] == "A" else "A").join((token[:40], token[41:]))
        for bad in (flipped, token[:-1], token + "A", "x", ""):
            with self.subTest(bad):
                headers = {"Session-Token": bad}
                self.assert_refused(self.client.get(self.prefix, headers=headers))
                self.assert_refused(self.client.put(self.prefix, "y", headers=headers))
                self.assert_refused(self.client.request("POST", "/v1/sessions:merge",
                                                        headers=headers))
        self.assertEqual(self.client.get(self.prefix).body, b"x")
        self.assert_refused(self.client.request("POST", "/v1/sessions:merge"), "bad-body")
        self.assert_refused(self.client.request("POST", "/v1/sessions:merge", body="[]"),
                            "bad-body")
        self.assert_refused(self.client.request(
            "POST", "/v1/sessions:merge", body="x", headers={"Content-Type": "text/csv"}),
            "body-type-unsupported", 415)
        self.assertEqual(self.client.request("GET", "/v1/sessions:merge").status, 405)

    def test_the_token_of_another_cluster_is_refused(self):
        with Cluster(nodes=1) as other:
            theirs = other.client(namespace=NAMESPACE).put("k", b"v", "level=session")
            answer = self.client.get(self.prefix, headers={
                "Session-Token": theirs.headers["Session-Token"]})
        self.assert_refused(answer)
        self.assertIn("another cluster", answer.problem["detail"])


class Outages(ClusterTest):
    """Each case begins and ends with all nodes up."""
    namespace = NAMESPACE
    options = {"proxy_settings": f'loops = 1; session_key = "{SECRET.hex()}";'}

    def setUp(self):
        super().setUp()
        self.session = Session([self.client])
        self.addCleanup(self.run_only, 0, 1, 2)

    def run_only(self, *numbers):
        for number, node in enumerate(self.cluster.nodes):
            if number not in numbers and node.is_running():
                node.terminate()
        for number in numbers:
            if not self.cluster.nodes[number].is_running():
                self.cluster.nodes[number].start(wait=False)
        wait_until(lambda: self.client.get("none", f"r={len(numbers)}").status == 404, 30, "nodes")

    def ask(self, method, place, suffix="", body=None, headers=None):
        return self.session.request(method, f"/v1/{place}/{self.prefix}{suffix}?level=session",
                                    body and json.dumps(body), headers)[0]

    def write_collections(self):
        for answer in (self.ask("POST", "timelines/social", "", "hello"),
                       self.ask("POST", "sets/social", ":add", {"elements": ["ada"]}),
                       self.ask("POST", "counters/social", ":add", {"by": 7})):
            self.assertLess(answer.status, 300, answer)

    def merge_timelines(self, level="session"):
        return self.session.request("POST", f"/v1/timelines/social:merge?level={level}",
                                    json.dumps({"names": ["nobody", self.prefix]}))[0]

    def assert_collections_are_seen(self):
        self.assertEqual(len(self.merge_timelines().json["entries"]), 1)
        self.assertEqual(len(self.ask("GET", "timelines/social").json["entries"]), 1)
        self.assertEqual(self.ask("GET", "sets/social").json["elements"], ["ada"])
        self.assertEqual(self.ask("GET", "counters/social").json["value"], 7)

    def list_keys(self):
        return self.session.request(
            "GET", f"/v1/kv/{NAMESPACE}?prefix={self.prefix}&level=session")[0]

    def test_a_session_outlives_a_node(self):
        keys = [f"{self.prefix}{number}" for number in range(20)]
        for read, written in zip(keys[:10], keys[10:]):
            self.client.put(read, "x")
            self.session.get(read)
            self.session.put(written, "x")
        self.write_collections()
        self.run_only(1, 2)
        self.assertEqual({self.session.get(key).body for key in keys}, {b"x"})
        self.assertEqual(len(self.list_keys().json["keys"]), len(keys))
        self.assert_collections_are_seen()

    def test_passive_writes_wait_for_one_disk_and_are_seen_while_a_node_is_down(self):
        keys = [f"{self.prefix}{number}" for number in range(10)]
        self.run_only(0, 1)
        self.session.get("absent")
        for key, query in zip(keys, 5 * ["level=eventual", "w=1&dw=0"]):
            put = self.session.put(key, "x", query, headers={"Prefer": "session=passive"})
            self.assertEqual((put.receipt["dw"], put.receipt["disk"]), (1, 1), query)
        self.assertEqual(len(self.list_keys().json["keys"]), len(keys))
        self.assertEqual({self.session.get(key).body for key in keys}, {b"x"})

    def test_a_stall_does_not_tie_a_session_to_a_node_that_was_down(self):
        keys = [f"{self.prefix}{number}" for number in range(10)]
        self.run_only(0)
        self.write_collections()
        self.ask("PUT", "kv/default", "", 100)
        for key in keys:
            self.assertFalse(self.session.put(key, "x").receipt["stable"])
        self.run_only(0, 1)
        self.assertEqual({self.session.get(key).body for key in keys}, {b"x"})
        self.assertEqual(self.session.get("absent").status, 404)
        self.assertEqual(len(self.list_keys().json["keys"]), len(keys))
        self.assert_collections_are_seen()
        self.assertEqual(self.ask("POST", "counters/default", ":add", {"by": 1}).json["value"], 101)
        self.assertEqual(self.ask("POST", "sets/social", ":remove", {"elements": ["ada"]}).status,
                         200)
        self.assertEqual(self.ask("DELETE", "timelines/social").json["deleted"], 1)
        deleted = self.session.request(
            "DELETE", f"/v1/kv/{NAMESPACE}?prefix={self.prefix}&level=session")[0]
        self.assertEqual(deleted.json["deleted"], len(keys))

    def test_nothing_builds_on_less_than_the_session_wrote(self):
        self.run_only(0)
        self.write_collections()
        only_collections = self.session.token
        tag = self.ask("PUT", "kv/default", "", 100).headers["ETag"]
        self.run_only(1, 2)
        refused = [self.ask("POST", "counters/default", ":add", {"by": 1}),
                   self.ask("PATCH", "kv/default", "", {"a": 1}),
                   self.ask("PUT", "kv/default", "", 5, {"If-Match": tag}), self.list_keys()]
        everything, self.session.token = self.session.token, only_collections
        refused += [self.ask("GET", f"{kind}/social") for kind in ("timelines", "sets", "counters")]
        refused += [self.ask("POST", "sets/social", ":remove", {"elements": ["ada"]}),
                    self.ask("DELETE", "sets/social"), self.merge_timelines()]
        self.assertEqual([one.slug for one in refused], ["session-unsatisfied"] * len(refused))
        self.assertEqual(self.merge_timelines("session&else=eventual").receipt["level"], "eventual")
        self.assertEqual(self.session.get(self.prefix).status, 404)
        self.session.token = everything
        self.run_only(0, 1, 2)
        self.assertEqual(self.ask("POST", "counters/default", ":add", {"by": 1}).json["value"], 101)
        self.assert_collections_are_seen()

    def test_no_refusal_undoes_what_one_disk_has_acknowledged(self):
        def ask(method, key, query, body=None, headers=None):
            return self.client.request(method, f"/v1/kv/default/{self.prefix}{key}?{query}", body,
                                       headers)

        def list_own():
            page = self.session.request(
                "GET", f"/v1/kv/default?prefix={self.prefix}listed&level=session")[0]
            return page.status != 503 and page

        keys = ("listed", "own", "counted", "deleted", "untouched")
        for key in keys:
            self.assertEqual(ask("PUT", key, "level=all", "1").status, 204)
        self.run_only(0)
        tags = {key: self.ask("PUT", "kv/default", key, 2).headers["ETag"] for key in keys[:2]}
        tags |= {key: ask("PUT", key, "w=1&ttl=1h", "2").headers["ETag"] for key in keys[2::2]}
        self.assertEqual(ask("DELETE", "deleted", "w=1").status, 204)
        self.run_only(1, 2)
        for key in keys:
            refused = ask("PUT", key, "level=strong", "3", {"If-None-Match": "*", **new_key()})
            self.assertEqual(refused.status, 412, refused)
        self.assertEqual(self.ask("GET", "kv/default", "own").slug, "session-unsatisfied")
        self.run_only(0, 1, 2)
        page = wait_until(list_own, 30, "a listing")
        self.assertEqual([item["etag"].strip('"') for item in page.json["keys"]],
                         [tags["listed"].strip('"')])
        for key, read in (("own", self.ask("GET", "kv/default", "own")),
                          ("counted", ask("GET", "counted", "r=3"))):
            self.assertEqual((read.body, read.headers["ETag"]), (b"2", tags[key]))
        self.assertEqual(ask("GET", "deleted", "r=3").status, 404)
        wait_until(lambda: ask("GET", "untouched", "r=2").body == b"2", 150, "the adoption")

    def test_a_session_needs_all_replicas_only_until_they_are_compared(self):
        """This is what is left if its proxy has crashed before reporting."""
        self.client.put(self.prefix, "x", "level=all")
        self.session.get("none")
        self.session.get(self.prefix, "level=eventual")
        recent = self.session.token
        self.session.token = backdated(recent, minutes=10)
        wait_until(lambda: self.list_keys().receipt["r"] == 2, 150, "the token becomes firm")
        self.session.token = backdated(recent, minutes=-10)
        self.assertEqual(self.list_keys().receipt["r"], 3)

    def test_a_session_reads_its_atomic_batch(self):
        lines = "\n".join(json.dumps({"op": "add", "ns": "bank", "key": self.prefix + key, "by": 1})
                          for key in "ab")
        self.session.get(self.prefix)
        for number in range(1, 21):
            done = self.session.request("POST", "/v1/batch?atomic=1", lines, new_key())[0]
            self.assertTrue(done.headers["Session-Token"], done)
            self.assertEqual(self.ask("GET", "kv/bank", "ab"[number % 2]).body, b"%d" % number)
        self.session.token = "damaged"
        refused = self.session.request("POST", "/v1/batch?atomic=1", lines, new_key())[0]
        self.assertEqual(refused.slug, "bad-session-token")


def backdated(token, minutes):
    """Returns the token as if its session had met its weak versions so much earlier, through
    a proxy that never reports on them."""
    raw = bytearray(base64.urlsafe_b64decode(token + "==")[:-16])
    raw[46:48] = ((int.from_bytes(raw[46:48], "big") - 1 - minutes) % 65535 + 1).to_bytes(2, "big")
    raw[66:71] = bytes(5)
    signed = raw + hmac.digest(SECRET, raw, "sha256")[:16]
    return base64.urlsafe_b64encode(signed).decode().rstrip("=")


class Idle(unittest.TestCase):
    def test_a_quiet_session_stops_depending_on_a_node(self):
        """The second proxy sees no token until it is too late to ask the node."""
        with Cluster(proxies=2, proxy_settings=Outages.options["proxy_settings"]) as cluster:
            client = cluster.client()
            session = Session([client])
            client.put("untouched", "x", "level=all", NAMESPACE)
            session.get("none")
            for number in range(30):
                session.put(f"key-{number}", "x", "level=eventual",
                            headers={"Prefer": "session=passive"})
            session.token = backdated(session.token, minutes=10)
            wait_until(cluster.owes_nothing, 120, "all replicas are equal")
            time.sleep(POLL_SECONDS + 3)  # The session does nothing while the proxy asks.
            session.clients = [cluster.client(1)]
            with cluster.paused(cluster.nodes[:1]):
                listing = session.request("GET", f"/v1/kv/{NAMESPACE}?level=session")[0]
                self.assertEqual((listing.status, listing.receipt["r"]), (200, 2))
                self.assertEqual(session.get("untouched").body, b"x")


class Twins(ClusterTest):
    """With the namespace's id as its seed, XXH3 gives such keys the same hash."""

    def test_similar_keys_of_two_namespaces_have_nothing_in_common(self):
        keys = [str(number) for number in range(100, 400)]
        for op, ns in (("put", "default"), ("put", "bank"), ("get", "default")):
            more = {"value": "1", "idempotency-key": "once"} if op == "put" else {}
            answer = self.client.request("POST", "/v1/batch", "\n".join(
                json.dumps({"op": op, "ns": ns, "key": key, **more}) for key in keys),
                {"Content-Type": "application/x-ndjson"})
            self.assertEqual(json.loads(answer.body.splitlines()[-1])["summary"]["failed"], 0)
        session = Session([self.client])
        session.put("100", b"2", namespace="default")
        self.assertEqual({session.get(key, namespace="bank").status for key in keys[:4]}, {200})
        self.assertEqual(session.get("100", namespace="default").body, b"2")
        self.assertIn(b"\nquo_audit_violations_total 0\n",
                      self.cluster.proxies[0].get("/metrics")[2])


class Keyed(unittest.TestCase):
    def test_proxies_share_a_key_or_refuse_each_other(self):
        with Cluster(nodes=1, proxies=3) as cluster:
            for proxy, key in zip(cluster.proxies, ("ab" * 16, "ab" * 16, "cd" * 16)):
                proxy.terminate()
                with proxy.config.open("a") as config:
                    config.write(f'session_key = "{key}";\n')
                proxy.start()
            first, second, third = (cluster.client(p, namespace=NAMESPACE) for p in range(3))
            token = first.put("k", b"v", "level=session").headers["Session-Token"]
            self.assertEqual(second.get("k", headers={"Session-Token": token}).status, 200)
            self.assertEqual(third.get("k", headers={"Session-Token": token}).slug,
                             "bad-session-token")

    def test_a_bad_key_is_no_setting(self):
        with Cluster(nodes=1) as cluster:
            for key in ("ab", "xy" * 16, "a" * 33):
                run = subprocess.run(
                    [BIN / "quorate-proxy", "--config", cluster.proxies[0].config, "--check"],
                    env={"QUORATE_PROXY_SESSION_KEY": key}, capture_output=True, text=True)
                self.assertNotEqual(run.returncode, 0)
                self.assertIn("SESSION_KEY", run.stderr)


class Faults(unittest.TestCase):
    """One node after the other is killed or paused while sessions go on."""

    SESSIONS, KEYS, OPERATIONS = 4, 6, 700

    def step(self, session):
        key = f"key-{CHANCE.randrange(self.KEYS)}"
        if CHANCE.random() < 0.4:
            answer = session.put(key, secrets.token_hex(8))
            self.assertIn(answer.status, (204, 503, 504), answer)
        else:
            answer = session.get(key)
            self.assertIn(answer.status, (200, 404, 503, 504), answer)

    def disturb(self, cluster, at):
        """Each node is away for a while: the first killed, the second paused, the third killed."""
        length = self.OPERATIONS // 8
        turn, phase = divmod(at, 2 * length)
        if turn >= len(cluster.nodes):
            return
        node = cluster.nodes[turn]
        if phase == length // 2:
            node.pause() if turn == 1 else node.kill()
        elif phase == length // 2 + length:
            node.resume() if turn == 1 else node.start()

    def check(self, cluster, history):
        path = cluster.folder / "sessions.ndjson"
        path.write_text("".join(json.dumps(line) + "\n" for line in history))
        run = subprocess.run([BIN / "tests" / "sim" / "quorate-check", path], capture_output=True,
                             text=True)
        self.assertEqual(run.returncode, 0, run.stdout + run.stderr)
        return path

    def test_guarantees_hold_through_failures(self):
        history = []
        with Cluster(proxies=PROXIES) as cluster:
            clients = [cluster.client(p) for p in range(PROXIES)]
            sessions = [Session(clients, number, history, HASTY_MS)
                        for number in range(1, self.SESSIONS + 1)]
            for at in range(self.OPERATIONS):
                self.disturb(cluster, at)
                self.step(CHANCE.choice(sessions))
            self.check(cluster, history)
            self.check_that_it_would_notice(cluster, history)

    def check_that_it_would_notice(self, cluster, history):
        """The same history, but one read is told to have seen nothing."""
        spoilt = [dict(line) for line in history]
        for at in range(len(spoilt) - 1, 0, -1):
            line = spoilt[at]
            if line["op"] != "get" or not line["version"]:
                continue
            line["version"] = f"{1:032x}"
            break
        path = cluster.folder / "spoilt.ndjson"
        path.write_text("".join(json.dumps(line) + "\n" for line in spoilt))
        run = subprocess.run([BIN / "tests" / "sim" / "quorate-check", path], capture_output=True,
                             text=True)
        self.assertEqual(run.returncode, 1, run.stdout + run.stderr)

    def test_what_only_a_node_that_is_gone_has_is_not_papered_over(self):
        with Cluster() as cluster:
            session = Session([cluster.client()])
            session.put("key", "old", "level=all")
            for node in cluster.nodes[1:]:
                node.kill()
            wait_until(lambda: session.put("key", "new").status == 204, 20, "one ack")
            cluster.nodes[0].kill()
            for node in cluster.nodes[1:]:
                node.start(wait=False)
            answer = wait_until(lambda: self.unsatisfied(session), 30, "the others are back")
            self.assertEqual(answer.problem["outcome"], "not-applied")
            self.assertTrue(answer.headers["Retry-After"])
            # Nor by a strong read that would take level session instead.
            wait_until(lambda: session.get("other", "level=strong").status == 404, 30, "a quorum")
            self.assertEqual(session.get("key", "level=strong&else=session").slug,
                             "session-unsatisfied")
            plain = cluster.client(namespace=NAMESPACE).get("key", "level=eventual")
            self.assertEqual(plain.body, b"old")
            cluster.nodes[0].start()
            wait_until(lambda: session.get("key").body == b"new", 20, "what was written")
            for node in cluster.nodes:
                node.wait_ready()

    @staticmethod
    def unsatisfied(session):
        answer = session.get("key")
        return answer if answer.slug == "session-unsatisfied" else None


if __name__ == "__main__":
    unittest.main()
