#!/usr/bin/env python3
# labels: integration
"""An identity that has one namespace sends every operation of the contract, with every parameter.
It learns no name of another namespace, and moves no clock, lock or version there."""
import concurrent.futures
import json
import re
import threading
import time
import unittest
import urllib.parse

from client import CONTRACT, Client, new_key
from cluster import PATIENCE
from security.access import BODIES, OPENING, AccessTest, bearer, identity
from traffic.batches import LINES
from traffic.periods import forge, milliseconds, moment

# Each name of the other tenant has this word, and no request has it, except as a guess.
SECRET = "hush"
KINDS = ("cas", "mixed", "lww", "crdt")
AHEAD = 4  # seconds; replicas would take such a version, and no request may wait as long
BANK, FEED = f"{SECRET}-cas", f"{SECRET}-crdt"
WATCHED = (f"/v1/kv/{BANK}/{SECRET}-lock", f"/v1/kv/{BANK}", f"/v1/kv/{FEED}/{SECRET}-key",
           f"/v1/timelines/{FEED}/{SECRET}-line", f"/v1/sets/{FEED}/{SECRET}-set",
           f"/v1/counters/{FEED}/{SECRET}-likes")


def token_of(kind):
    return f"{kind}-" + 32 * "x"


def operations():
    """Yields the method, the path's template and the parameters of each operation."""
    for template, item in CONTRACT.load()["paths"].items():
        for method, operation in item.items():
            if method != "parameters":
                listed = item.get("parameters", []) + operation.get("parameters", [])
                yield method.upper(), template, [CONTRACT.resolve(one) for one in listed]


def version_ahead():
    return f"{milliseconds(moment(AHEAD)) << 16:016x}{1:016x}"


class Tenants(AccessTest):
    settings = "loops = 1; stop_delay = 0;"
    options = {"namespaces": [
        {"id": number + 1, "name": f"{owner}-{kind}", "kind": kind,
         "timeout_ms": 30000 if owner == SECRET else 1000}
        for number, (owner, kind) in enumerate([*(("own", kind) for kind in KINDS),
                                                (SECRET, "cas"), (SECRET, "crdt")])]}

    def setUp(self):
        super().setUp()
        self.guard(identity("watcher", "watch = true;"), OPENING,
                   *(identity(kind, f'write = "own-{kind}";', token_of(kind)) for kind in KINDS))
        self.tenant = Client(self.proxy.http_port, 30 * PATIENCE, contract=None)
        self.addCleanup(self.tenant.close)

    def send(self, kind, method, target, body=None, headers=None):
        answer = self.tenant.request(method, target, body,
                                     {**bearer(token_of(kind)), **(headers or {})})
        self.assertNotEqual(answer.status, 500, answer)
        if SECRET not in f"{target}{body}":
            self.assertNotIn(SECRET, f"{answer.headers}{answer.body}", f"{method} {target}")
        return answer

    def values_of(self, parameter, known):
        """Returns the contract's example, and whatever could name a moment or foreign data."""
        schema = CONTRACT.resolve(parameter.get("schema", {}))
        name = parameter["name"]
        if name == "wait":
            return ["1ms"]
        values = [*schema.get("enum", []), *filter(None, [parameter.get("example")])]
        if schema.get("format") == "date-time":
            values.append(moment(AHEAD))
        elif name in ("If-Match", "If-None-Match"):
            values.append(f'"{version_ahead()}"')
        elif schema.get("type") == "string" and "enum" not in schema:
            values.append(version_ahead())
        if name == "Session-Token":
            values.append(forge(known[name], known["cluster"], milliseconds(moment(AHEAD)) << 16))
        return [str(value) for value in values + known.get(name, "").split()]

    def requests_of(self, method, template, parameters, namespace, known):
        """Yields targets and headers: one plain request, and one for each value of a parameter."""
        def path(operation_id):
            values = {"ns": namespace, "key": "k", "element": "e", "slug": "forbidden", "node": "n",
                      "relation": "operation", "id": operation_id, "sha256": "0" * 64,
                      "closing": "0" * 15 + "1"}
            return re.sub(r"{(\w+)}", lambda match: values[match[1]], template)

        plain = path("0" * 31 + "1" + version_ahead()[:16] if "/operations/" in template
                     else version_ahead())
        # Without a stated timeout, a write would wait until its moment has come.
        brief = {one["name"]: "1s" for one in parameters if one["name"] == "timeout"}

        def target(start, query):
            return f"{start}?{urllib.parse.urlencode({**brief, **query})}".rstrip("?")

        yield target(plain, {}), {}
        for parameter in parameters:
            for value in self.values_of(parameter, known):
                if parameter["in"] == "query":
                    yield target(plain, {parameter["name"]: value}), {}
                elif parameter["name"] == "Consistency":
                    yield plain, {"Consistency": value}
                elif parameter["in"] == "header":
                    yield target(plain, {}), {parameter["name"]: value}
                elif parameter["name"] == "id" and method != "DELETE":
                    yield target(path(value), {}), {}

    def fill_other_tenant(self):
        """Returns what a tenant might have picked up of the other one's, by parameter."""
        ask, elements = self.client.request, json.dumps({"elements": [SECRET]}).encode()
        as_json, key = {"Content-Type": "application/json"}, new_key()
        answers = [ask("PUT", f"{WATCHED[0]}?ttl=1h", b"x", key),
                   ask("PUT", f"{WATCHED[2]}?level=session", b"x"), ask("POST", WATCHED[3], b"x"),
                   ask("POST", f"{WATCHED[4]}:add", elements, as_json),
                   ask("POST", f"{WATCHED[5]}:add", b'{"by": 1}', as_json),
                   ask("PUT", f"/v1/kv/{BANK}/{SECRET}-other", b"x")]
        self.assertLess(max(answer.status for answer in answers), 300, answers)
        return {**key, "id": answers[0].headers["Operation-Id"].strip('"'),
                "Session-Token": answers[1].headers["Session-Token"],
                "snapshot": ask("POST", "/v1/snapshots").json["id"],
                "since": ask("GET", f"/v1/changes/{BANK}?since=now").json["position"],
                "cluster": ask("GET", "/v1/namespaces").json["cluster"]}

    def other_tenant(self, known):
        answers = [self.client.request("GET", f"{target}?{query}") for target in WATCHED
                   for query in ("level=quorum", f"snapshot={known['snapshot']}")]
        self.assertEqual({answer.status for answer in answers}, {200}, answers)
        # A timeline becomes complete up to some moment by itself.
        return [(answer.headers["ETag"], answer.headers["Expires"],
                 answer.body.partition(b'"complete-before"')[0]) for answer in answers]

    def assert_clock_is_right(self, why):
        etag = self.client.put("clock", b"", "level=eventual", FEED).headers["ETag"]
        self.assertLessEqual(int(etag[1:13], 16), time.time() * 1000 + 1, why)

    def test_everything_that_the_api_allows(self):
        known = self.fill_other_tenant()
        before, statuses = self.other_tenant(known), set()
        for method, template, parameters in operations():
            body = BODIES.get(template, b"{}") if method in ("PUT", "POST", "PATCH") else None
            content_type = {"Content-Type": "application/merge-patch+json" if method == "PATCH"
                            else "application/json"} if body else {}
            for kind in KINDS if "{ns}" in template else KINDS[:1]:
                for target, headers in self.requests_of(method, template, parameters,
                                                        f"own-{kind}", known):
                    statuses.add(self.send(kind, method, target, body,
                                           {**content_type, **headers}).status)
                self.assert_clock_is_right(f"{method} {template} in {kind}")
            if "{ns}" in template and method != "OPTIONS":
                self.assert_guess_tells_nothing(method, template, body, known)
        self.assertLessEqual({200, 201, 204, 400, 403, 404, 409, 412, 503}, statuses)
        self.assertEqual(self.other_tenant(known), before)

    def assert_guess_tells_nothing(self, method, template, body, known):
        def ask(namespace):
            target, _ = next(self.requests_of(method, template, [], namespace, known))
            answer = self.send("cas", method, target, body)
            return answer.status, answer.body and answer.problem["detail"].replace(namespace, "")

        for namespace in (BANK, FEED):
            self.assertEqual(ask(namespace), ask(f"{SECRET}-none"))
            self.assertEqual(ask(namespace)[0], 403)

    def test_lines_of_batches(self):
        known = self.fill_other_tenant()
        before = self.other_tenant(known)
        line = CONTRACT.resolve({"$ref": "#/components/schemas/BatchLine"})
        token = forge(known["Session-Token"], known["cluster"], milliseconds(moment(AHEAD)) << 16)
        for op in line["properties"]["op"]["enum"]:
            for kind in KINDS:
                needs = {"put": {"value": "x"}, "append": {"value": "x"}, "add": {"by": 1}}.get(
                    op, {"elements": ["e"]} if op.endswith("-elements") else {})
                own = {"op": op, "ns": f"own-{kind}", "key": "k", **needs}
                lines = [own, {**own, "not-before": moment(AHEAD)}, {**own, "session_token": token},
                         {**own, "id": version_ahead()}]
                self.batch(kind, "", [{**one, "timeout": "1s"} for one in lines])
                foreign = {**own, "ns": BANK if kind == "cas" else FEED, "key": f"{SECRET}-lock"}
                self.assertNotIn(b'"status":20', self.batch(kind, "", [foreign]).body)
                self.assertGreaterEqual(self.batch(kind, "?atomic=1", [own, foreign]).status, 400)
            self.assert_clock_is_right(op)
        self.assertEqual(self.other_tenant(known), before)

    def batch(self, kind, query, lines):
        return self.send(kind, "POST", f"/v1/batch{query}", "\n".join(map(json.dumps, lines)),
                         {**LINES, **(new_key() if query else {})})

    def test_a_batch_of_somebody_else_holds_a_key(self):
        """These batches are decided at the other tenant's key."""
        is_done = threading.Event()
        lines = [{"op": "add", "ns": "own-cas", "key": "shared", "by": 1},
                 {"op": "add", "ns": BANK, "key": f"{SECRET}-account", "by": 1}]

        def transfer():
            client = self.cluster.client()
            while not is_done.is_set():
                client.request("POST", "/v1/batch?atomic=1",
                               "\n".join(map(json.dumps, lines)).encode(), {**LINES, **new_key()})
            client.close()

        def next_holder():
            target = "/v1/replicas/own-cas/shared?timeout=30s"
            deadline = time.monotonic() + 30 * PATIENCE
            while time.monotonic() < deadline:
                if held := self.send("cas", "GET", target).json.get("held"):
                    return held["operation"]
            self.fail("the key is never held")

        with concurrent.futures.ThreadPoolExecutor() as pool:
            pool.submit(transfer)
            try:
                operation = next_holder()
                self.assertRegex(operation, "^/v1/kv/own-cas/shared/")
            finally:
                is_done.set()
        self.assertEqual(self.send("cas", "GET", f"{operation}?timeout=30s").status, 200)


if __name__ == "__main__":
    unittest.main()
