#!/usr/bin/env python3
# labels: integration quick sanitized
"""Who may do what, at a proxy that has an access file: every operation of the contract, for all who
might ask."""
import json
import os
import pathlib
import re
import socket
import ssl
import subprocess
import time
import unittest

import http2
from client import CONTRACT, curl
from cluster import BIN, FAKETIME, PATIENCE, ROOT, wait_until
from exposition import parse_metrics
from security.access import (BODIES, IDENTITIES, TOKENS, AccessFile, AccessTest, bearer, identity,
                             reload)
from security.certificates import Certificates, TlsTest
from traffic.raw_http import read_answer

MIB = 1024 * 1024
# What a path is filled in with; data is under shop/.
NAMESPACES = {"kv": "default", "counters": "default", "timelines": "social", "sets": "social",
              "changes": "default", "replicas": "default", "ledgers": "default"}
PARAMETERS = {"closing": 16 * "a",
              "key": "shop%2Fx", "element": "e", "slug": "forbidden", "relation": "operation",
              "sha256": 64 * "0", "node": "node-1"}


def operations():
    """(method, template, whether the contract guards it) of all, but for OPTIONS."""
    for template, item in CONTRACT.load()["paths"].items():
        for method, operation in item.items():
            if method not in ("parameters", "options"):
                yield method.upper(), template, "401" in operation["responses"]


def fill(template):
    """A request target that is valid."""
    kind = template.split("/")[2] if template.count("/") > 2 else ""
    is_version = kind in ("timelines", "snapshots")
    values = {**PARAMETERS, "ns": NAMESPACES.get(kind, ""),
              "id": ("0" * 31 + "1") if is_version else "v" + "0" * 31 + "1"}
    path = re.sub(r"{(\w+)}", lambda match: values[match.group(1)], template)
    if template.endswith("/{ns}"):  # a listing
        return path + "?prefix=shop%2F" + ("&since=now" if kind == "changes" else "")
    return path + ("?partition=0" if template == "/v1/cluster/equality" else "")


def who_may(method, template, guarded):
    """Names of TOKENS that are let in."""
    reads = method in ("GET", "HEAD") or template.endswith(("{ns}:merge", "{ns}:get"))
    if not guarded or template in ("/v1/batch", "/v1/sessions:merge", "/v1/sessions:begin",
                                   "/v1/namespaces"):
        return set(TOKENS) - {"gone"}
    if template.startswith("/v1/snapshots"):
        return set(TOKENS) - {"gone", "watcher", "granter"}
    if template == "/v1/cluster/backups":  # None of them may read everything.
        return set()
    if template.startswith("/v1/cluster/tokens"):
        return {"granter"}
    if template.startswith(("/metrics", "/v1/cluster")):
        return {"watcher"} if reads else {"operator"}
    return {"reader", "writer"} if reads else {"writer"}


class Rights(AccessTest):
    def setUp(self):
        super().setUp()
        self.guard(*IDENTITIES)
        answer = self.client.request("GET", "/v1/kv/default/shop%2Fx?level=session",
                                     headers=bearer(TOKENS["reader"]))
        self.session = answer.headers["Session-Token"]

    def ask(self, method, template, token):
        body = None if method in ("GET", "HEAD", "DELETE") else BODIES.get(template, b"{}")
        headers = bearer(token) if token else {}
        if method == "PATCH":
            headers["Content-Type"] = "application/merge-patch+json"
        if template == "/v1/sessions:merge":
            headers["Session-Token"] = self.session
        return self.client.request(method, fill(template), body=body, headers=headers)

    def test_every_operation(self):
        for method, template, guarded in operations():
            allowed = who_may(method, template, guarded)
            for name in sorted(set(TOKENS) - {"slow", "gone"}):
                with self.subTest(f"{method} {template} as {name}"):
                    answer = self.ask(method, template, TOKENS[name])
                    if name in allowed:
                        self.assertNotIn(answer.status, (400, 401, 403, 405), answer)
                        continue
                    self.assertEqual(answer.status, 403)
                    self.assertRegex(answer.headers["WWW-Authenticate"],
                                     'error="insufficient_scope", scope="[a-z]+"$')
            for token, challenge in ((None, 'Bearer realm="quorate"'),
                                     ("x" * 43, 'Bearer realm="quorate", error="invalid_token"')):
                with self.subTest(f"{method} {template} with {token}"):
                    answer = self.ask(method, template, token)
                    self.assertEqual(answer.status == 401, guarded, answer)
                    self.assertEqual(answer.headers["WWW-Authenticate"],
                                     challenge if guarded else None)

    def test_lines_of_a_batch(self):
        key = {"ns": "default", "key": "shop/x"}
        lines = [{"op": "get", **key}, {"op": "put", "value": "{}", **key},
                 {"op": "patch", "value": "{}", **key}, {"op": "delete", **key},
                 {"op": "add", "by": 1, **key},
                 {"op": "append", "value": "x", "ns": "social", "key": "shop/x"}]
        body = "\n".join(json.dumps(line) for line in lines)
        for name, allowed in (("reader", "get"), ("writer", "get put patch delete add append"),
                              ("watcher", ""), ("prefix", ""), ("namespace", "")):
            answer = self.client.request("POST", "/v1/batch", body=body,
                                         headers=bearer(TOKENS[name]))
            found = [json.loads(line) for line in answer.body.splitlines()][:-1]
            for line, one in zip(lines, found, strict=True):
                with self.subTest(f"{line['op']} as {name}"):
                    self.assertEqual(one["status"] != 403, line["op"] in allowed.split(), one)

    def test_each_name_of_a_merged_page_is_checked_and_counted(self):
        def merge(who, names, ns="social"):
            return self.client.request("POST", f"/v1/timelines/{ns}:merge",
                                       json.dumps({"names": names}), headers=bearer(TOKENS[who]))
        self.guard(*IDENTITIES, identity("gone", 'read = "social/shop/"; rate = 3;'))
        self.assertIn('gone may not read "social" at "secret"',
                      merge("gone", ["shop/a", "secret", "shop/b"]).problem["detail"])
        self.assertEqual(merge("reader", []).status, 400)
        self.assertEqual(*(merge("namespace", ["a"], ns).problem["detail"].replace(ns, "NS")
                           for ns in ("social", "nowhere")))
        self.assertEqual(merge("gone", [f"shop/{number}" for number in range(300)]).status, 200)
        self.assertEqual(merge("gone", ["shop/a"]).status, 429)

    def test_each_name_and_byte_of_a_copy_is_checked_and_counted(self):
        def copy(who, names):
            return self.client.request("POST", f"{post}:copy", json.dumps({"names": names}),
                                       headers=bearer(TOKENS[who]))
        post = self.client.request("POST", "/v1/timelines/social/shop%2Fa?level=all", bytes(1000),
                                   headers=bearer(TOKENS["writer"])).headers["Location"]
        self.assertIn('writer may not write "social" at "secret"',
                      copy("writer", ["shop/b", "secret"]).problem["detail"])
        self.assertIn('prefix may not read "social" at "shop/a"',
                      copy("prefix", ["other/b"]).problem["detail"])
        for limit in "rate = 3;", "rate_bytes = 3000;":
            self.guard(*IDENTITIES)
            self.guard(*IDENTITIES,
                       identity("gone", f'read = "social/shop/"; write = "social/home/"; {limit}'))
            names = [f"home/{number}" for number in range(300)]
            self.assertEqual([copy("gone", some).status for some in (names, names[:1])], [200, 429])

    def test_each_name_of_a_read_of_many_is_checked(self):
        for kind in ("kv", "counters"):
            answer = self.client.request(
                "POST", f"/v1/{kind}/default:get", json.dumps({"names": ["shop/a", 4096 * "s"]}),
                headers=bearer(TOKENS["reader"]))
            self.assertIn('reader may not read "default" at "sss', answer.problem["detail"])

    def test_the_names_of_a_merged_page_are_not_written_bytes(self):
        def post(path, body):
            return self.client.request("POST", f"/v1/timelines/social{path}", body,
                                       headers=bearer(TOKENS["gone"])).status
        self.guard(*IDENTITIES, identity("gone", 'write = "social"; rate_bytes = 1;'))
        # A body this large is also judged by its head, before it is read.
        names = json.dumps({"names": 500 * [1000 * "n"]})
        self.assertEqual([post(path, names) for path in 2 * (":merge", "/ada")],
                         [200, 201, 200, 429])

    def test_what_is_there_is_not_told(self):
        """The same answer for a namespace and for none, however the request is wrong."""
        other = bearer(TOKENS["namespace"])

        def refused(method, ns, rest, body=None):
            answer = self.client.request(method, f"/v1/kv/{ns}{rest}", body=body, headers=other)
            self.assertEqual(answer.status, 403, answer)
            document = {**answer.problem, "request_id": ""}
            return json.dumps(document).replace(ns, "NS")
        for method, rest, body in (("GET", "/k", None), ("GET", "/k?level=none", None),
                                   ("GET", "/" + 5000 * "k", None), ("GET", "/%zz", None),
                                   ("GET", "?limit=0", None), ("PUT", "/k", bytes(2 * MIB)),
                                   ("PUT", "/k", bytes(20 * MIB))):
            with self.subTest(f"{method} {rest[:20]}"):
                self.assertEqual(refused(method, "cache", rest, body),
                                 refused(method, "other", rest, body))
        status, version, body = curl(
            "--http2-prior-knowledge", "-X", "PUT", "--data-binary", f"@{BIN / 'quorate-proxy'}",
            "-H", f"Authorization: {other['Authorization']}",
            f"http://127.0.0.1:{self.proxy.http_port}/v1/kv/cache/k")
        self.assertEqual((status, version), (403, "2"), body)
        # Who has a right there is told what is wrong.
        for rest, status in (("/other%2Fk?level=none", 400), ("/" + 5000 * "k", 414)):
            self.assertEqual(self.client.request("GET", "/v1/kv/default" + rest,
                                                 headers=bearer(TOKENS["prefix"])).status, status)

    def test_namespaces_that_are_shown(self):
        for name, shown in (("writer", ["default", "social"]), ("namespace", ["bank"]),
                            ("watcher", [])):
            answer = self.client.request("GET", "/v1/namespaces", headers=bearer(TOKENS[name]))
            self.assertEqual([ns["name"] for ns in answer.json["namespaces"]], shown)

    def test_listings_need_the_prefix(self):
        reader = bearer(TOKENS["reader"])
        for query, status in (("?prefix=shop%2F", 200), ("?prefix=shop%2Fa", 200), ("", 403),
                              ("?prefix=sho", 403), ("?prefix=shop", 403),
                              ("?partitions=0&values=lines", 403),
                              ("?partitions=0&values=lines&prefix=shop%2F", 200)):
            self.assertEqual(self.client.request("GET", "/v1/kv/default" + query,
                                                 headers=reader).status, status)

    def test_headers_that_are_no_token(self):
        for value in ("", "Bearer", "Bearer short", "Basic dXNlcjpwYXNz", TOKENS["reader"],
                      "Bearer " + "x" * 257, f"Bearer {TOKENS['reader']}, Bearer x",
                      f"Bearer {TOKENS['reader']}\xe4", "Bearer " + 5000 * " "):
            answer = self.client.request("GET", "/v1/kv/default/shop%2Fx",
                                         headers={"Authorization": value})
            self.assertEqual(answer.status, 401, value)
            self.assertNotIn(TOKENS["reader"], answer.body.decode())
        for scheme in ("bearer", "BEARER ", "Bearer" + 300 * " "):
            answer = self.client.request("GET", "/v1/kv/default/shop%2Fnone",
                                         headers={"Authorization": f"{scheme} {TOKENS['reader']}"})
            self.assertEqual(answer.status, 404, scheme)
        # Not the connection's last one, either.
        self.assertEqual(self.client.request("GET", "/v1/kv/default/shop%2Fx").status, 401)
        answer = self.client.request("GET", "/v1/kv/default/shop%2Fx",
                                     headers={"Authorization": ""})
        self.assertEqual(answer.status, 401)

    def test_who_shows_nothing_has_the_rights_of_anyone(self):
        self.guard(*IDENTITIES, '{ name = "anyone"; read = "default/public/"; }')
        for path, status in (("public%2Fx", 404), ("x", 401)):
            answer = self.client.request("GET", "/v1/kv/default/" + path)
            self.assertEqual(answer.status, status)
        self.assertEqual(answer.headers["WWW-Authenticate"], 'Bearer realm="quorate"')
        answer = self.client.request("GET", "/v1/kv/default/public%2Fx", headers=bearer("x" * 43))
        self.assertEqual(answer.status, 401)

    def test_a_rate(self):
        def refused():
            answer = self.client.request("GET", "/v1/kv/default/k", headers=bearer(TOKENS["slow"]))
            return answer if answer.status == 429 else None
        answer = wait_until(refused, 30, "429")
        self.assertEqual((answer.slug, answer.headers["Retry-After"]), ("rate-exceeded", "1"))
        wait_until(lambda: not refused(), 30, "the next second")

    def test_a_rate_in_bytes(self):
        def put(size):
            return self.client.put("k", bytes(size), namespace="bank",
                                   headers=bearer(TOKENS["namespace"]))
        wait_until(lambda: put(MIB).status == 204, 30, "a quiet second")
        self.assertIn("may send 1000 bytes a second", put(1).problem["detail"])
        self.assertEqual(self.client.get("k", namespace="bank",
                                         headers=bearer(TOKENS["namespace"])).status, 200)

    def test_no_identity_takes_all_snapshots(self):
        def take(name):
            headers = bearer(TOKENS[name])
            answer = self.client.request("POST", "/v1/snapshots", headers=headers)
            if answer.status == 201:
                self.addCleanup(self.client.request, "DELETE", answer.headers["Location"],
                                headers=headers)
            return answer.status
        self.assertEqual([take("reader") for _ in range(9)][-1], 429)
        self.assertEqual(take("writer"), 201)

    def test_no_secret_is_written(self):
        secret = TOKENS["reader"]
        for target in (f"/v1/kv/default/shop%2Fx?access_token={secret}", f"/livez?token={secret}",
                       f"/metrics?access_token={secret}", f"/v1/nothing?token={secret}"):
            answer = self.client.request("GET", target, headers=bearer(secret))
            self.assertNotIn(secret, answer.body.decode())
        self.client.request("GET", "/v1/kv/default/shop%2Flast", headers=bearer(secret))
        wait_until(lambda: "shop%2Flast" in self.proxy.log(), 10, "it is in the access log")
        log = self.proxy.log()
        self.assertNotIn(secret, log)
        in_cores = int(pathlib.Path(f"/proc/{self.proxy.pid}/coredump_filter").read_text(), 16)
        self.assertEqual(in_cores & 0b101111, 0, "no kind of memory")
        self.assertRegex(log, r"http.access .*shop%2Flast.* from=127\.0\.0\.1 identity=reader")
        self.assertRegex(log, r"event=access.refused identity=\S+ from=127\.0\.0\.1 method=\S+ "
                              r"namespace=\S+ why=\S+ suppressed=\d+")


class Changes(AccessTest):
    """The file is read again while connections are open."""

    def test_a_token_that_is_taken_out(self):
        gone = identity("gone", 'write = "default";')
        self.guard(*IDENTITIES, gone)
        header, path = bearer(TOKENS["gone"]), "/v1/kv/default/k"
        clients = [self.cluster.client() for _ in range(8)]  # at both loops
        field = ("authorization", header["Authorization"])
        with http2.connect(self.proxy.http_port) as s:
            def ask(stream):
                s.sendall(http2.headers(stream, "GET", path, more=[field]))
                return next(payload for kind, _, number, payload in answers
                            if kind == http2.DATA and number == stream)
            answers = http2.frames(s)
            self.assertIn(b"key-not-found", ask(1))
            for client in clients:
                self.assertEqual(client.request("GET", path, headers=header).status, 404)
            before = metric_of(self.client, 'quo_identity_requests_total{identity="gone"}')
            self.assertEqual(before, 9)
            self.guard(*IDENTITIES, gone, identity("more", "", "y" * 43))
            self.assertEqual(metric_of(self.client, 'quo_identity_requests_total{identity="gone"}'),
                             before)
            self.guard(*IDENTITIES)
            for client in clients:
                self.assertEqual(client.request("GET", path, headers=header).status, 401)
                self.assertEqual(client.connects, 1)
            self.assertIn(b"unauthenticated", ask(3))

    def test_lines_of_a_batch_that_is_under_way(self):
        """The client reads nothing until the token is taken out; most lines have not begun then."""
        self.guard(*IDENTITIES, identity("gone", 'write = "default";'))
        header = bearer(TOKENS["gone"])
        self.client.request("PUT", "/v1/kv/default/large", body=bytes(256 * 1024), headers=header)
        body = 100 * b'{"op":"get","ns":"default","key":"large"}\n'
        client = self.cluster.client()
        client.connection.request("POST", "/v1/batch", body=body, headers=header)
        response = client.connection.getresponse()
        self.guard(*IDENTITIES)
        statuses = [json.loads(line).get("status") for line in response.read().splitlines()][:-1]
        self.assertEqual((statuses[0], statuses[-1], len(statuses)), (200, 401, 100))
        self.assertEqual(statuses, sorted(statuses))

    def test_a_broken_file_changes_nothing(self):
        self.guard(*IDENTITIES)
        reader = bearer(TOKENS["reader"])
        for text in ("identities = (\n{ nam = 1; } );", "identities = (\n", "", "\xff\xfe"):
            self.file.path.write_text(text)
            reload(self.proxy, "access.not_reloaded")
            self.assertEqual(self.client.request("GET", "/v1/kv/default/shop%2Fx",
                                                 headers=reader).status, 404)
            self.assertEqual(self.client.request("GET", "/v1/kv/default/shop%2Fx").status, 401)
        self.file.path.unlink()
        reload(self.proxy, "access.not_reloaded")
        self.assertIn(f'{self.file.path}:2: ', self.proxy.log())
        self.assertEqual(self.client.request("GET", "/v1/kv/default/shop%2Fx").status, 401)


def metric_of(client, name):
    """A sample, asked for as the one who may."""
    text = client.request("GET", "/metrics", headers=bearer(TOKENS["watcher"])).body.decode()
    family, _, labels = name.rstrip("}").partition("{")
    return parse_metrics(text)[family][labels]


class Start(unittest.TestCase):
    """What a start refuses, --check refuses as well."""

    def setUp(self):
        self.file = AccessFile()
        self.addCleanup(self.file.remove)
        self.map = self.file.folder / "map.json"
        self.map.write_text(json.dumps({
            "cluster": "1", "epoch": 1, "replicas": 1,
            "nodes": [{"name": "a", "replica": "1", "host": "127.0.0.1", "port": 1}],
            "namespaces": [{"id": 1, "name": "default", "kind": "lww"}]}))

    def check(self, settings="", **environment):
        config = self.file.folder / "proxy.conf"
        config.write_text(f'map = "{self.map}"; {settings}')
        run = subprocess.run([BIN / "quorate-proxy", "--config", config, "--check"], text=True,
                             capture_output=True, check=False, env={**os.environ, **environment})
        return run.returncode, run.stderr

    def test_a_good_file(self):
        access = f'access = "{self.file.path}";'
        for settings, environment in ((access, {}), (access, {"QUORATE_PROXY_ACCESS": " "}),
                                      ('access = "none";', {}), ("", {}),
                                      ("", {"QUORATE_PROXY_ACCESS": str(self.file.path)})):
            status, said = self.check(settings, **environment)
            self.assertEqual((status, "access.loaded" in said),
                             (0, str(self.file.path) in f"{settings}{environment}"), said)

    def test_a_blank_setting_opens_nothing(self):
        for settings, environment in (('access = "";', {}), ('access = " ";', {}),
                                      ("", {"QUORATE_PROXY_ACCESS": ""}),
                                      ("", {"QUORATE_PROXY_ACCESS": " "})):
            status, said = self.check(settings, **environment)
            self.assertEqual(status, 1, settings)
            self.assertIn("is blank: name a file", said)

    def test_certificates_that_nobody_would_judge(self):
        status, said = self.check('tls : { clients = "optional"; };')
        self.assertEqual(status, 1)
        self.assertIn("everybody would be let in", said)

    def test_a_broken_file(self):
        self.file.path.write_text('identities = (\n  { name = "a"; tokens = [ "secret" ]; } );\n')
        status, said = self.check(f'access = "{self.file.path}";')
        self.assertEqual(status, 1)
        self.assertIn(f"{self.file.path}:2: a token stands here as its SHA-256", said)
        self.assertNotIn("secret", said)


class ByCertificate(TlsTest):
    """Clients show certificates, or need not."""

    tls = 'client_ca = "{folder}/authority.pem"; clients = "optional";'

    @classmethod
    def setUpClass(cls):
        cls.file = AccessFile()
        cls.addClassCleanup(cls.file.remove)
        cls.settings = f'loops = 1; stop_delay = 0; access = "{cls.file.path}";'
        cls.options = {**cls.options, "nodes": 1}
        super().setUpClass()
        cls.file.write('{ name = "client"; certificate = "client"; write = "default"; }',
                       identity("watcher", "watch = true;"))
        reload(cls.proxy)

    def ask(self, context, headers=None, session=None):
        """(answer, session) of a connection of its own."""
        client = self.secure_client(context)
        if session:
            wrap = context.wrap_socket
            context.wrap_socket = lambda s, **options: wrap(s, session=session, **options)
        answer = client.request("GET", "/v1/kv/default/k", headers=headers or {})
        found = client.connection.sock.session, client.connection.sock.session_reused
        client.close()
        return answer, *found

    def test_one_that_is_known(self):
        for version in (ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3):
            context = self.certificates.context(version=version, certified=True)
            answer, session, _ = self.ask(context)
            self.assertEqual(answer.status, 404)
            answer, _, reused = self.ask(context, session=session)
            self.assertEqual((answer.status, reused), (404, True))
        answer, *_ = self.ask(self.certificates.context(certified=True), bearer(TOKENS["watcher"]))
        self.assertEqual(answer.status, 403, "a token goes before a certificate")

    def test_none(self):
        answer, *_ = self.ask(self.certificates.context())
        self.assertEqual((answer.status, answer.headers["WWW-Authenticate"]),
                         (401, 'Bearer realm="quorate"'))

    def test_those_that_do_not_count(self):
        others = Certificates()
        self.addCleanup(others.remove)
        for pem, key, why in ((others.client_pem, others.client_key, "does not count"),
                              (self.certificates.proxy_pem, self.certificates.proxy_key,
                               "does not count")):
            for version in (ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3):
                context = self.certificates.context(version=version)
                context.load_cert_chain(pem, key)
                answer, session, _ = self.ask(context)
                self.assertEqual(answer.status, 401)
                self.assertIn(why, answer.problem["detail"])
                answer, _, reused = self.ask(context, session=session)
                self.assertEqual(answer.status, 401)
        self.assertGreater(metric_of(self.secure_client(), 'quo_refused_total{why="certificate"}'),
                           0)


@unittest.skipUnless(os.path.exists(FAKETIME["LD_PRELOAD"]), "libfaketime is not installed")
class OfShortLife(TlsTest):
    """Certificates that end while their clients are connected."""

    tls = 'client_ca = "{folder}/authority.pem"; clients = "optional";'

    @classmethod
    def setUpClass(cls):
        cls.file = AccessFile()
        cls.addClassCleanup(cls.file.remove)
        cls.authority = cls.file.folder / "authority"
        cls.make_certificate("--authority", cls.authority)
        cls.tls = cls.tls.replace("{folder}", str(cls.authority))
        cls.settings = f'loops = 1; stop_delay = 0; access = "{cls.file.path}";'
        cls.options = {**cls.options, "nodes": 1}
        super().setUpClass()
        cls.file.write('{ name = "client"; certificate = "metrics"; write = "*"; operate = true; }')
        reload(cls.proxy)

    @staticmethod
    def make_certificate(*arguments, **environment):
        subprocess.run([ROOT / "deploy" / "make-certificate", *arguments], check=True,
                       stdout=subprocess.DEVNULL, env={**os.environ, **environment})

    def certified(self, seconds, protocols=(), version=None):
        """Of a client whose certificate ends in so many seconds."""
        for old in self.authority.glob("metrics.*"):
            old.unlink()
        made = 3650 * 86400 - seconds  # seconds ago
        self.make_certificate("--member", "metrics", self.authority,
                              LD_PRELOAD="/usr/$LIB/faketime/libfaketime.so.1",
                              FAKETIME=f"-{made}")
        context = self.certificates.context(protocols, version)
        context.load_cert_chain(self.authority / "metrics.pem", self.authority / "metrics.key")
        return context

    def connect_in_time(self, first, **options):
        """(connection, context) of a client that was known when its first bytes, `first`, were
        answered: on a busy machine its certificate may end before that."""
        for seconds in (4, 16, 64, 256):
            ends = time.time() + seconds
            context = self.certified(seconds, **options)
            try:
                connection = self.connect(context=context)
                self.addCleanup(connection.close)
                connection.sendall(first)
                self.assertTrue(connection.recv(1))
            except OSError:
                self.assertGreater(time.time(), ends)
            if time.time() < ends:
                return connection, context
        raise AssertionError("never in time")

    def assert_unknown(self, context, session):
        with socket.create_connection(("127.0.0.1", self.port)) as plain, \
                context.wrap_socket(plain, server_hostname="localhost", session=session) as s:
            s.sendall(self.get)
            status, body = read_answer(s)
            self.assertEqual(status, 401)
            self.assertIn(b"certificate has expired", body)
            self.assertFalse(s.session_reused)

    def test_nobody_is_known_by_one_that_has_ended(self):
        for version in (ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3):
            with self.subTest(version):
                connection, context = self.connect_in_time(self.get, version=version)
                self.assertEqual(read_answer(connection)[0], 404)
                session = connection.session

                def has_ended():
                    """The connection, or what its client may do."""
                    try:
                        connection.sendall(self.get)
                        status, body = read_answer(connection)
                    except (OSError, EOFError):
                        return True
                    if status == 401:
                        self.assertIn(b"certificate has expired", body)
                    return status == 401

                wait_until(has_ended, 300, "the certificate has ended")
                self.assert_unknown(context, session)

    def test_http_2_clients_are_sent_away(self):
        """So that they come again, with a newer certificate."""
        connection, _ = self.connect_in_time(http2.PREFACE + http2.frame(http2.SETTINGS, 0, 0),
                                             protocols=("h2",))
        connection.settimeout(300 * PATIENCE)
        said = b"".join(iter(lambda: connection.recv(65536), b""))
        self.assertIn(b"certificate has expired", said)


class OfShortLifeNeeded(OfShortLife):
    """Where nobody may connect without one."""

    tls = 'client_ca = "{folder}/authority.pem";'

    def assert_unknown(self, context, session):
        with self.assertRaises(OSError), \
                socket.create_connection(("127.0.0.1", self.port)) as plain, \
                context.wrap_socket(plain, server_hostname="localhost", session=session) as s:
            s.sendall(self.get)
            read_answer(s)


if __name__ == "__main__":
    unittest.main()
