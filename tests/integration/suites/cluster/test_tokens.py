#!/usr/bin/env python3
# labels: integration
"""quorate token: what is added works at every proxy, and what is revoked stays so."""
import base64
import contextlib
import json
import re
import shutil
import time
import unittest
from typing import Any

from cluster import in_threads, wait_until
from operations.etcds import Etcd
from security.access import TOKENS, bearer, identity, reload, sha256
from security.guarded import ADMIN, GuardedCluster, GuardedTest, add_settings, write_access

PATH, PLANS, MAP = "/v1/cluster/tokens", "/v1/cluster/plans", "/v1/cluster/map"
PATIENT = ("--wait", "300")


class TokensTest(GuardedTest):
    def add(self, *words, **options):
        return self.quorate("token", "add", *words, *PATIENT, **options).stdout.strip()

    def revoke(self, *words):
        self.assertIn("All known proxies", self.quorate("token", "revoke", *words, *PATIENT).stdout)

    def assert_unconfirmed(self, name, words):
        wait_until(lambda: words in self.quorate("token", "revoke", name, "--wait", "1",
                                                 status=1).stderr, 30, words)

    def insist(self, *request):
        """The nodes get three seconds for the list, which a busy disk can exceed."""
        def attempt():
            answer = self.ask(*request)
            return answer.status not in (503, 504) and [answer]
        return wait_until(attempt, 30, "the nodes answer in time")[0]

    def post(self, token, *identities, proxy=0):
        return self.insist(proxy, "POST", PATH, token, f"identities = ({', '.join(identities)});")

    def statuses(self, token):
        """What both proxies answer to a request that needs a valid token and no node."""
        return [self.ask(proxy, "GET", "/v1/namespaces", token).status for proxy in (0, 1)]


class Tokens(TokensTest):
    def setUp(self):
        self.begin(GuardedCluster(nodes=1))

    def test_add_replace_and_revoke(self):
        file = self.cluster.folder / "shop.header"
        old = self.add("shop", "--write", 'default/"é\\', "--read", "bank", "--rate", "900")
        self.assertEqual([self.ask(1, "PUT", f"/v1/kv/{key}", old, b"x").status
                          for key in ("default/%22%C3%A9%5Ck", "default/k", "bank/k")],
                         [204, 403, 403])
        for _ in range(2):
            self.assertEqual(self.add("shop", "--watch", "--token-file", file), "")
        new = file.read_text().split()[-1]
        file.write_text(f"{new}\n")
        self.add("shop", "--watch", "--token-file", file)
        self.assertEqual((self.statuses(new), file.stat().st_mode & 0o777), ([200, 200], 0o600))
        self.assertIn(b'{identity="shop"} 4\n', self.ask(1, "GET", "/metrics").body)
        self.assertRegex(self.quorate("token", "list").stdout,
                         rf"shop +{sha256(old)[:12]} +write .*; read bank; 900 requests/s\n")
        self.revoke("shop", "--id", sha256(old)[:12])
        self.assertEqual(self.statuses(old) + self.statuses(new), [401, 401, 200, 200])
        self.assertIn("-H @FILE", self.quorate("status", "--may-stop", "--wait", "9999", token=old,
                                               status=1).stderr)
        for token, why in ((old, "has been revoked"), (new, "other rights")):
            self.assertIn(why, self.post(ADMIN, identity("shop", "", token)).problem["detail"])
        self.assertIn("no token", self.quorate("token", "revoke", "admin", status=1).stderr)
        self.assertIn("shop.header exists", self.quorate(
            "token", "add", "till", "--watch", "--token-file", file, status=1).stderr)
        file.unlink()
        self.add("no name", "--watch", "--token-file", file, status=1)
        self.assertFalse(file.exists())
        self.add("idle", status=2)
        said = self.quorate("token", "add", "typo", "--write", "defualt", "--read", "bank/a").stderr
        self.assertEqual(re.findall(r"no namespace (\w+)", said), ["defualt"])

    def test_nobody_raises_their_own_rights(self):
        other, new = TOKENS["writer"], TOKENS["gone"]
        self.assertEqual(self.post(ADMIN, identity("writer", 'write = "bank";')).status, 200)
        lead = self.add("lead", "--grant", "--write", "default/shop/", "--read", "bank")
        for wanted in [identity("gone", rights) for rights in (
                'write = "bank";', 'write = "default/shop";', 'read = "*";', "watch = true;",
                "operate = true;")] + [identity("admin", "", new), identity("writer", "", new),
                                       identity("gone", "", ADMIN)]:
            self.assertEqual(self.post(lead, identity("reader", ""), wanted).status, 403, wanted)
        self.assertEqual(self.insist(0, "DELETE", f"{PATH}/{sha256(other)}", lead).status, 403)
        for wanted in (identity("gone", "grant = true; rate = 5;"), identity("anyone", "", new),
                       '{ name = "anyone"; grant = true; }'):
            self.assertEqual(self.post(ADMIN, wanted).status, 400, wanted)
        self.assertEqual(len(self.insist(0, "GET", PATH).json["tokens"]), 2)
        self.assertEqual(self.post(lead, identity("gone", 'read = "default/shop/a";')).status, 200)
        # The second proxy has most likely not followed the revocation yet.
        self.assertEqual(self.insist(0, "DELETE", f"{PATH}/{sha256(lead)}").status, 200)
        self.assertEqual(self.post(lead, identity("reader", ""), proxy=1).status, 401)

    def test_a_proxy_that_missed_a_revocation_does_not_revive_the_token(self):
        token, (node,) = self.add("shop", "--watch"), self.cluster.nodes
        self.second.kill()
        self.assert_unconfirmed("shop", "Proxy proxy-2 ")
        wait_until(lambda: "revoked=1" in self.first.log(), 30, "the first proxy has followed")
        node.terminate()
        self.second.start(wait=False)
        wait_until(lambda: self.second.get("/livez")[0], 30, "the proxy runs")
        self.assertEqual(self.statuses(token) + self.statuses(ADMIN), [401, 503, 200, 200])
        self.assertEqual(self.ask(1, "GET", PATH).status, 503)
        node.start()
        self.cluster.wait_for_links()
        self.revoke("shop")
        self.assertEqual(self.statuses(token), [401, 401])

    def revoke_many(self, count: int) -> None:
        """The first proxy finds the revocations in its own copy, and writes them to the nodes."""
        self.first.terminate()
        with next(self.first.kept.glob("TOKENS-*")).open("r+") as file:
            lines = {*file, *(f"{sha256(str(number))} shop\n" for number in range(count))}
            file.seek(0)
            file.writelines(sorted(lines))
        self.first.start()
        wait_until(lambda: re.search(rf"revoked=({count}|{count + 1})\b", self.second.log()), 60,
                   "the second proxy has them")

    def test_revoked_tokens_leave_room_for_valid_ones(self) -> None:
        old = self.add("shop", "--watch")
        self.revoke_many(50000)
        self.revoke("shop")
        new = self.add("feed", "--watch")
        self.assertEqual(self.statuses(old) + self.statuses(new), [401, 401, 200, 200])
        self.assertIn("been revoked", self.post(ADMIN, identity("shop", "", old)).problem["detail"])
        self.revoke_many(60000)
        self.assertIn("60001 revoked", self.post(ADMIN, identity("gone", "")).problem["detail"])
        self.revoke("feed")
        self.assertEqual(self.statuses(new), [401, 401])

    def test_a_wrong_token_is_refused_without_nodes_unless_the_cluster_may_have_tokens(self):
        self.second.access.write_text(self.second.access.read_text().replace("grant = true;", ""))
        for process in self.cluster.processes():
            process.kill()
        for proxy in self.cluster.proxies:
            proxy.start(wait=False)
        wait_until(lambda: all(proxy.get("/livez")[0] for proxy in self.cluster.proxies), 30,
                   "the proxies run")
        self.assertEqual(self.statuses(TOKENS["gone"]) + self.statuses(ADMIN), [503, 401, 200, 200])

    def test_an_older_copy_of_the_nodes_revives_no_token(self):
        token, (node,) = self.add("shop", "--watch"), self.cluster.nodes
        image = self.cluster.folder / "image"
        node.terminate()
        shutil.copytree(node.data, image)
        node.start()
        self.cluster.wait_for_links()
        self.assertEqual(self.post(ADMIN, identity("reader", "")).status, 200)
        self.revoke("shop")
        for process in reversed(self.cluster.processes()):
            process.terminate()
        shutil.rmtree(node.data)
        image.rename(node.data)
        next(self.second.kept.glob("TOKENS-*")).write_text("damaged")
        for process in (node, self.first):
            process.start()
        wait_until(lambda: "tokens.restored" in self.first.last_log(), 30, "it writes back")
        self.assertIn("tokens.not_kept", self.second.start().last_log())
        self.cluster.wait_for_links()
        self.assertEqual(self.statuses(token) + self.statuses(TOKENS["reader"]),
                         [401, 401, 200, 200])

    def test_a_revocation_is_confirmed_only_when_it_will_last(self):
        write_access(self.second, identity("reader", 'read = "*";'), '{ name = "anyone"; }')
        reload(self.second)
        self.assertIn("Added 1 token. All", self.quorate("token", "import", self.second.access,
                                                         *PATIENT).stderr)
        self.assertEqual(self.statuses(TOKENS["reader"]), [200, 200])
        away = self.second.kept.rename(self.cluster.folder / "away")
        self.assert_unconfirmed("reader", "proxy-2 cannot save")
        away.rename(self.second.kept)
        self.assert_unconfirmed("reader", "proxy-2 has a revoked token in its access file")
        self.await_status("proxy-2 has a revoked token in its access file")
        self.assertEqual(self.statuses(TOKENS["reader"])[1], 401)
        write_access(self.second)
        reload(self.second)
        self.revoke("reader")

    def test_a_namesake_does_not_confirm_for_the_proxy_that_it_replaces(self) -> None:
        token = self.add("shop", "--watch")
        wait_until(lambda: self.statuses(token) == [200, 200], 30, "it works")
        self.second.kill()
        instance = self.second.kept / "INSTANCE"
        earlier = instance.read_bytes()
        instance.unlink()
        self.second.start()
        self.assertNotEqual(instance.read_bytes(), earlier)
        self.assert_unconfirmed("shop", "An earlier proxy named proxy-2 is silent")
        self.assertIn("All known", self.quorate("token", "add", "new", "--watch", *PATIENT).stderr)
        self.quorate("token", "revoke", "shop", "--destroyed=proxy-1", "--wait=1", status=1)
        self.revoke("shop", "--destroyed=proxy-2")
        self.second.kill()
        self.second.start()
        self.revoke("new")

    def test_concurrent_additions_up_to_the_limit(self):
        def add_many(number):
            many = [identity(f"app-{i}", "", f"{number}-{i:032}") for i in range(125)]
            self.assertEqual(self.post(ADMIN, *many, proxy=number % 2).status, 200)
        in_threads(add_many, 8)
        self.assertEqual(len(self.insist(0, "GET", PATH).json["tokens"]), 1000)
        self.assertIn("is full", self.post(ADMIN, identity("gone", "")).problem["detail"])
        self.revoke("app-7")
        self.assertEqual(self.post(ADMIN, identity("gone", "")).status, 200)


class Unlisted(TokensTest):
    def test_a_proxy_that_nobody_misses_outlasts_no_revocation(self) -> None:
        cluster = GuardedCluster(nodes=1)
        cluster.write_map(proxies=[{"name": "proxy-1", "host": "127.0.0.1",
                                    "port": cluster.ports.take()}])
        config = cluster.proxies[1].config
        config.write_text(config.read_text().replace('name = "proxy-2";', ""))
        self.begin(cluster)
        self.assertNotIn("Not listed", self.quorate("status", status=None).stdout)
        gone, kept = self.add("gone", "--watch"), self.add("kept", "--watch")
        wait_until(lambda: self.statuses(gone) + self.statuses(kept) == [200] * 4, 30, "they work")
        wait_until(lambda: re.search(rf"Not listed in the map: \S+:{self.second.http_port}\. ",
                                     self.quorate("status", "--wait=60").stdout), 30, "it is named")
        with contextlib.closing(cluster.client(1)) as client:
            def ask_on_one_connection() -> int:
                return int(client.request("GET", "/v1/namespaces", headers=bearer(gone)).status)

            self.assertEqual(ask_on_one_connection(), 200)
            self.second.pause()
            # The node forgets the proxy's report, so only the command's patience is left.
            cluster.nodes[0].terminate()
            cluster.nodes[0].start()
            self.revoke("gone")
            cluster.nodes[0].terminate()
            self.second.resume()
            self.assertEqual(ask_on_one_connection(), 503)
        time.sleep(6)  # The listed proxy goes on for longer than the other would.
        self.assertEqual(self.statuses(kept) + self.statuses(ADMIN), [200, 503, 200, 200])
        cluster.nodes[0].start()
        wait_until(lambda: self.statuses(kept) == [200, 200], 30, "it has read the list again")
        self.assertEqual(self.statuses(gone), [401, 401])

    def test_a_removed_proxy_outlasts_no_revocation_even_of_a_token_in_its_file(self) -> None:
        self.begin(GuardedCluster(nodes=1))
        write_access(self.second, identity("reader", "watch = true;"))
        reload(self.second)
        self.quorate("token", "import", self.second.access, *PATIENT)
        gone = self.add("gone", "--watch")
        self.second.pause()
        self.assertIn("add --destroyed", self.quorate("remove", "--proxy=proxy-2", status=1).stderr)
        self.second.resume()
        wait_until(lambda: "Nothing is heard" not in self.quorate(
            "remove", "--proxy=proxy-2", status=None).stderr, 30, "it is heard again")
        wait_until(lambda: "Not listed in the map: proxy-2" in
                   self.quorate("status", status=None).stdout, 30, "it is named")
        self.second.pause()
        self.assertEqual(self.insist(0, "DELETE", f"{PATH}/{sha256(gone)}").status, 200)
        self.revoke("reader")
        self.cluster.nodes[0].terminate()
        self.second.resume()
        self.assertEqual([self.statuses(token) for token in (gone, TOKENS["reader"], ADMIN)],
                         [[401, 503], [401, 503], [200, 200]])

    def plan(self, step: str, change: object, proxy: int = 0) -> Any:
        """The id of a plan is its body, so it can be applied without having been proposed."""
        body = json.dumps(change).encode()
        name = base64.urlsafe_b64encode(body).decode().replace("=", "~")
        with contextlib.closing(self.cluster.client(proxy)) as client:
            if step == "apply":
                return client.request("POST", f"{PLANS}/{name}:apply", headers=bearer(ADMIN))
            return client.request("POST", PLANS, body,
                                  {**bearer(ADMIN), "Content-Type": "application/json"})

    def listed(self) -> list[str]:
        return [one["name"] for one in self.ask(0, "GET", MAP).json.get("proxies", [])]

    def test_no_plan_or_reload_unlists_a_proxy_that_is_only_cut_off(self) -> None:
        self.begin(GuardedCluster(nodes=1))
        self.add("gone", "--watch")
        removal: dict[str, Any] = {"remove_proxies": ["proxy-2"]}
        address = {"host": "127.0.0.1", "port": self.cluster.ports.take()}
        self.assertTrue(self.plan("propose", removal).json["proxies_checked"])
        self.assertIn("lists no proxy typo",
                      self.quorate("remove", "--proxy=typo", status=1).stderr)
        self.second.pause()
        self.addCleanup(self.second.resume)
        # At first, the node still has the proxy's last report.
        for step, change in (("apply", removal), ("propose", removal),
                             ("apply", {**removal, "add_proxies": {"other": address}}),
                             ("apply", {"remove_proxies": ["proxy-1", "proxy-2"]})):
            answer = self.plan(step, change)
            self.assertEqual((answer.status, answer.slug), (409, "node-unreachable"), answer)
            self.assertIn("heard from proxy-2", answer.problem["detail"])
            self.assertIn(b"command of 0.10.0", answer.body)
        edited = self.ask(0, "GET", MAP).json
        edited["epoch"] += 1
        edited["proxies"][1]["name"] = "other"
        (self.cluster.folder / "map.json").write_text(json.dumps(edited))
        for process in *self.cluster.nodes, self.first:
            reload(process, "map.not_taken")
            self.assertIn("quorate remove --proxy proxy-2", process.log())
        self.assertEqual(self.listed(), ["proxy-1", "proxy-2"])
        self.assert_unconfirmed("gone", "Proxy proxy-2 is silent")
        self.quorate("remove", "--proxy=proxy-2", "--destroyed")
        wait_until(lambda: self.listed() == ["proxy-1"], 30, "it has left the map")
        self.revoke("gone")

    def test_a_proxy_without_an_access_file_knows_that_there_are_tokens(self) -> None:
        cluster = GuardedCluster(nodes=1)
        config = cluster.proxies[1].config
        config.write_text(re.sub("access = .*", "", config.read_text()))
        self.begin(cluster)
        self.assertEqual(self.post(ADMIN, identity("gone", "")).status, 200)
        wait_until(lambda: "_cluster" in self.ask(1, "GET", MAP).body.decode(), 30, "it follows")
        self.first.kill()
        self.assertEqual(self.plan("apply", {"remove_proxies": ["proxy-1"]}, proxy=1).status, 409)

    def test_without_tokens_a_silent_proxy_needs_no_promise(self) -> None:
        self.begin(GuardedCluster(nodes=1))
        self.second.kill()
        self.quorate("remove", "--proxy=proxy-2")


class OtherClusters(TokensTest):
    @unittest.skipUnless(shutil.which("etcd"), "etcd is not installed")
    def test_tokens_work_beside_etcd_and_outlast_it(self):
        cluster = GuardedCluster(nodes=1)
        etcd = Etcd(cluster.folder, cluster.ports)
        self.addCleanup(etcd.kill_all)
        etcd.start()
        for proxy in cluster.proxies:
            add_settings(proxy, f'etcd : {{ endpoints = "{etcd.endpoints()}"; }};')
        self.begin(cluster)
        token = self.add("shop", "--watch")
        wait_until(lambda: self.quorate("namespace", "add", "new", "--kind", "lww",
                                        status=None).returncode == 0, 30, "etcd takes a change")
        etcd.kill()
        self.second.terminate()
        self.second.start()
        self.assertEqual(self.statuses(token), [200, 200])
        self.revoke("shop")
        self.assertEqual(self.statuses(token), [401, 401])

    def test_recovery_from_a_node_that_missed_the_revocation(self):
        self.begin(GuardedCluster(nodes=3, node_settings="vote_wait_ms = 1000;"))
        revoked, valid = self.add("shop", "--watch"), self.add("feed", "--watch")
        survivor, *lost = self.cluster.nodes
        survivor.terminate()
        self.revoke("shop")
        for node in lost:
            node.kill()
        survivor.start(wait=False)
        self.await_status("proxy-1 cannot read the cluster's tokens")
        self.assertEqual(self.statuses(revoked) + self.statuses(valid), [401, 401, 200, 200])
        (self.cluster.folder / "map.json").write_text(
            json.dumps(self.ask(0, "GET", "/v1/cluster/map").json))
        new = [self.cluster.start_waiting_node(number, "vote_wait_ms = 1000;") for number in (4, 5)]
        run = self.quorate("recover", "--yes", "--accept-loss", "--destroyed",
                           *(f"{node.name}=127.0.0.1:{node.port}" for node in new))
        self.assertIn("check quorate token list", run.stdout)
        wait_until(lambda: self.ask(0, "GET", PATH).json.get("unconfirmed") == [], 60, "agreement")
        self.assertEqual(self.statuses(revoked) + self.statuses(valid), [401, 401, 200, 200])


if __name__ == "__main__":
    unittest.main()
