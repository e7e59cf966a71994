#!/usr/bin/env python3
# labels: integration sanitized
"""POST …/entries/{id}:copy and PUT of an entry, as curl sends them."""
import base64
import json
import unittest

from client import new_key
from cluster import Cluster, ClusterTest, wait_until


class Posts(ClusterTest):
    def setUp(self):
        super().setUp()
        self.homes = [f"{self.prefix}-{number}" for number in range(3)]

    def post(self, query="", value="first"):
        """Returns the entry's path."""
        return self.client.request("POST", f"/v1/timelines/social/{self.prefix}?level=all{query}",
                                   value, new_key()).headers["Location"]

    def copy(self, path, query="level=all", names=None):
        return self.client.request("POST", f"{path}:copy?{query}",
                                   json.dumps({"names": names or self.homes}))

    def entries(self, name):
        return self.client.request("GET", f"/v1/timelines/social/{name}?level=all").json["entries"]

    def texts(self):
        return [[entry["value"] for entry in self.entries(name)] for name in self.homes]

    def delete_copy(self, path, name):
        self.client.request("DELETE", path.replace(self.prefix, name) + "?level=all")


class Copies(Posts):
    def test_a_copy_equals_its_original_at_every_level(self):
        path = self.post("&ttl=1h")
        for level in "eventual", "session", "quorum", "strong", "all":
            name = f"{self.prefix}-{level}"
            answer = self.copy(path, f"level={level}", [name, name, self.prefix])
            self.assertEqual(answer.json, {"deleted": False, "skipped": 0, "too-old": False})
            self.assertIn(f"level={level}", answer.headers["Consistency-Receipt"])
            self.assertEqual(self.entries(name), self.entries(self.prefix))

    def test_a_thousand_names_get_their_copies(self):
        path, names = self.post(), [f"{self.prefix}-{number}" for number in range(1001)]
        self.assertEqual(self.copy(path, names=names).slug, "bad-body")
        self.assertEqual(self.entries(names[0]), [])
        self.assertEqual(self.copy(path, "level=all&timeout=60s", names[1:]).status, 200)
        page = self.client.request("POST", "/v1/timelines/social:merge?limit=1000&timeout=60s",
                                   json.dumps({"names": names[1:]})).json
        self.assertCountEqual([entry["timeline"] for entry in page["entries"]], names[1:])

    def test_a_large_value_and_a_name_that_is_no_text(self):
        path, name = self.post(value=bytes(300000)), self.prefix.encode() + b"\xff"
        body = json.dumps({"names-base64": [base64.b64encode(name).decode(), "YQ=="]})
        self.assertEqual(self.client.request("POST", f"{path}:copy?level=all", body).status, 200)
        copy = self.client.request("GET", path.replace(self.prefix, self.prefix + "%FF"))
        self.assertEqual(copy.body, bytes(300000))

    def test_a_follower_keeps_what_it_has_deleted_or_trimmed(self):
        path = self.post()
        self.delete_copy(path, self.homes[0])  # No copy has arrived yet.
        self.copy(path)
        self.client.request("DELETE", f"/v1/timelines/social/{self.homes[1]}")
        self.copy(path)
        self.assertEqual(self.texts(), [[], [], ["first"]])

        self.client.request("PUT", path, "second")
        self.homes.append(f"{self.prefix}-new")
        for level in "eventual", "all":
            self.assertEqual(self.copy(path, f"level={level}").json,
                             {"deleted": False, "skipped": 2, "too-old": False})
        self.assertEqual(self.texts(), [[], [], ["second"], ["second"]])
        self.assertEqual(self.copy(path, names=self.homes[:1]).json["skipped"], 1)

    def test_trimming_the_original_deletes_no_copy(self):
        for query in "keep=0", "level=all":
            with self.subTest(query):
                path = self.post()
                self.copy(path)
                self.client.request("DELETE", f"/v1/timelines/social/{self.prefix}?{query}")
                answer = self.copy(path)
                self.assertEqual(self.texts(), 3 * [["first"]])
                self.assertEqual(answer.slug, "key-not-found")
                self.assertIn("DELETE the entry itself", answer.problem["detail"])

                self.client.request("DELETE", path)
                self.client.request("DELETE", f"/v1/timelines/social/{self.prefix}?{query}")
                self.assertIs(self.copy(path).json["deleted"], True)
                self.assertEqual(self.texts(), [[], [], []])

    def test_edits_and_deletes_replace_what_a_plain_append_has_copied(self):
        path = self.post("&ttl=1h")
        expires = self.entries(self.prefix)[0]["expires"]
        for name in self.homes:
            self.client.request("POST", f"/v1/timelines/social/{name}?id={path[-64:]}&level=all",
                                "first")
        edit = self.client.request("PUT", f"{path}?level=eventual", "second")
        self.assertEqual(edit.status, 204)
        self.assertIn("level=strong", edit.headers["Consistency-Receipt"])
        self.copy(path)
        self.assertEqual(self.texts(), 3 * [["second"]])
        self.assertEqual(self.entries(self.homes[0])[0]["expires"], expires)

        self.client.request("DELETE", f"{path}?level=quorum")
        self.assertEqual(self.client.request("PUT", path, "third").status, 404)
        self.assertIs(self.copy(path).json["deleted"], True)
        self.assertEqual(self.texts(), [[], [], []])

        self.client.request("POST", f"/v1/timelines/social/{self.prefix}?id={path[-64:]}&level=all",
                            "restored")
        self.assertEqual(self.copy(path).json["skipped"], 3)
        self.assertEqual(self.texts(), [[], [], []])

    def test_mistakes_change_nothing(self):
        path = self.post()
        names = json.dumps({"names": self.homes})
        for method, target, body, headers, slug in (
                ("POST", f"{path[:-32]}:copy", names, {}, "key-not-found"),
                ("POST", f"{path[:-1]}:copy", names, {}, "not-found"),
                ("POST", f"{path[:-64]}f{path[-63:]}:copy", names, {}, "bad-query"),
                ("POST", f"{path}:copy?ttl=1h", names, {}, "bad-query"),
                ("POST", f"{path}:copy?level=bounded", names, {}, "bad-consistency"),
                ("POST", f"{path}:copy?not-after=2020-01-01T00:00:00Z", names, {}, "too-late"),
                ("POST", f"{path}:copy", names, new_key(), "kind-mismatch"),
                ("POST", f"{path}:copy".replace("social", "default"), names, {}, "kind-mismatch"),
                ("POST", f"{path}:copy", '{"names": []}', {}, "bad-body"),
                ("POST", f"{path}:copy", json.dumps({"names": [*self.homes, ""]}), {}, "bad-body"),
                ("POST", f"{path}:copy", '{"names-base64": ["?"]}', {}, "bad-body"),
                ("PUT", path[:-32], "x", {}, "key-not-found"),
                ("PUT", f"{path}?ttl=1h", "x", {}, "bad-query"),
                ("PUT", path, "x", {"If-Match": "*"}, "kind-mismatch")):
            with self.subTest(f"{method} {target} {body}"):
                self.assertEqual(self.client.request(method, target, body, headers).slug, slug)
        self.assertEqual(self.texts(), [[], [], []])
        self.assertEqual([entry["value"] for entry in self.entries(self.prefix)], ["first"])

    def test_a_restored_post_can_be_repeated_edited_and_deleted(self):
        path, deleted = self.post(), self.post(value="regretted")
        self.client.request("PUT", path, "second")
        self.copy(path)
        self.copy(deleted)
        self.client.request("DELETE", f"{deleted}?level=all")
        self.copy(deleted)
        folder = self.cluster.folder / self.prefix
        self.cluster.quorate("backup", folder)
        with Cluster(nodes=1) as other:
            other.quorate("restore", folder)
            self.client = other.client()
            self.assertEqual((self.copy(path).status, self.copy(deleted).status), (200, 404))
            self.assertEqual(self.texts(), 3 * [["second"]])
            self.client.request("PUT", path, "third")
            self.copy(path)
            self.assertEqual(self.texts(), 3 * [["third"]])
            self.client.request("DELETE", f"{path}?level=all")
            self.copy(path)
            self.assertEqual(self.texts(), [[], [], []])


class Collected(Posts):
    options = {"nodes": 1}

    def test_an_old_post_is_refused_and_its_edit_goes_only_to_those_that_have_it(self):
        path = self.post()
        self.copy(path, names=self.homes[:2])
        self.delete_copy(path, self.homes[0])
        self.assertEqual(self.texts(), [[], ["first"], []])
        self.cluster.shorten_grace(1.5)
        wait_until(lambda: self.copy(path, names=self.homes[:1]).status == 409, 60, "it is too old")
        answer = self.copy(path, names=self.homes[:2])
        self.assertEqual((answer.slug, self.entries(self.homes[0])), ("entry-too-old", []))

        def edit():
            self.client.request("PUT", path, "second")
            return self.copy(path, names=self.homes[:2]).json

        wait_until(lambda: edit() == {"deleted": False, "skipped": 1, "too-old": True}, 60,
                   "the delete is collected")
        self.assertEqual(self.texts(), [[], ["second"], []])


if __name__ == "__main__":
    unittest.main()
