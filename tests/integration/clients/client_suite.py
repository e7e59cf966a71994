"""The cases that every client library has to pass, whatever its language."""
import base64
import hashlib
import hmac
import inspect
import re
import subprocess
import urllib.parse
from concurrent.futures import ThreadPoolExecutor

from clients import javascript
from clients.client_cases import LONG, METHODS, SUITE, Play, expect
from clients.javascript import quorate
from cluster import ROOT, TIMEOUT_MS, Cluster, wait_until
from traffic.faulty_relay import FaultyRelay

NAMESPACES = [{"id": number, "name": name, "timeout_ms": TIMEOUT_MS, **settings}
              for number, (name, settings) in enumerate(SUITE["namespaces"].items(), 1)]


class Suite:
    """What all three do. Each case of the file becomes a method."""

    options = {"proxies": 2, "namespaces": NAMESPACES}
    program = None
    is_in_browser = False

    def __init_subclass__(cls):
        for name, case in SUITE["cases"].items():
            if cls.__name__ in case.get("in", ["Python", "Node"]):
                setattr(cls, "test_" + re.sub(r"\W+", "_", name),
                        lambda self, case=case: self.play(case))

    def setUp(self):
        ended = [process for process in self.cluster.processes() if not process.is_running()]
        for process in ended:
            process.start(wait=False)
        for process in ended:
            process.wait_ready()
        super().setUp()
        self.relay = FaultyRelay(self.cluster.proxies[0].http_port)
        self.addCleanup(self.relay.close)

    def make(self, urls, **options):
        if self.program:
            return javascript.Client(self.program, urls, **options)
        return quorate.Quorate(urls, **options)

    def play(self, case):
        Play(self, self.relay if case.get("relay") else None).steps(case["steps"])

    def test_a_namespace_that_has_changed(self):
        """Each way to write has its own client, which remembers the namespace as it was."""
        cluster = self.enterContext(Cluster(nodes=1, replicas=1))  # other cases expect epoch 1
        url = f"http://127.0.0.1:{cluster.proxies[0].http_port}"
        single, batch = self.make(url, timeout=LONG), self.make(url, timeout=LONG)
        for changes in (["add again --kind mixed"], ["remove again", "add again --kind lww"],
                        ["remove again", "add again --kind cas --require-idempotency-key yes"]):
            for words in changes:
                subprocess.run([ROOT / "deploy" / "quorate", "--url", url, "namespace",
                                *words.split(), "--yes"], check=True, stdout=subprocess.DEVNULL)
            single.put("again", "single", "1")
            answers = batch.batch([{"op": "put", "ns": "again", "key": "line", "value": "1"}])
            self.assertEqual(answers[0]["status"], 204, answers)

    def test_near_proxies_are_preferred(self):
        def goes_far(level="strong"):
            far.plan([])
            client.counter("bank", self.prefix, level=level)
            return bool(far.requests)

        far = FaultyRelay(self.cluster.proxies[1].http_port)
        self.addCleanup(far.close)
        client = self.make(self.relay.url, fallback=[far.url], timeout=LONG)
        self.addCleanup(client.close)
        client.delete("bank", self.prefix)  # This reads the namespaces, which no fault should meet.
        self.assertFalse(goes_far())
        self.relay.plan(["first-line"])
        answers = client.batch([{"op": "add", "ns": "bank", "key": self.prefix + name, "by": 1}
                                for name in "abc"])
        self.assertEqual([one["document"]["value"] for one in answers], [1, 1, 1])
        self.assertIn("POST /v1/batch", "".join(far.requests))
        self.assertFalse(goes_far("eventual"))
        self.relay.plan(["outage"])
        self.assertEqual([goes_far(), goes_far("eventual")], [True, False])
        self.cluster.proxies[0].kill()
        self.assertTrue(goes_far())
        self.relay.plan([])
        self.assertEqual((goes_far(), self.relay.requests), (True, []))
        self.cluster.proxies[0].start()
        wait_until(lambda: not goes_far(), 30, "it returns")

    def test_a_reused_key_does_not_decide_an_addition_that_is_in_doubt(self):
        client, given = Play(self, self.relay).client, {"idempotency_key": "k", "level": "all"}
        line = {"op": "add", "ns": "social", "key": self.prefix, "by": 100, "idempotency-key": "k"}
        client.add("social", self.prefix, 1, **given)
        for faults, outcome in ([], "not-applied"), (["gateway"], "unknown"):
            self.relay.plan(faults)
            with self.assertRaises(quorate.QuorateError) as raised:
                client.add("social", self.prefix, 100, **given)
            self.relay.plan(faults)
            self.assertEqual([raised.exception.outcome, client.batch([line])[0]["outcome"]],
                             2 * [outcome])

    def test_calls_at_once_share_one_read_of_the_namespaces(self):
        """The first read is refused, and repeated after a second. The others begin meanwhile."""
        client = self.make(self.relay.url, timeout=10 * LONG)
        self.addCleanup(client.close)
        self.relay.plan(["busy"])
        with ThreadPoolExecutor(4) as pool:
            calls = [pool.submit(client.add, "bank", self.prefix, 1)]
            wait_until(lambda: self.relay.requests, 30, "the namespaces are asked for")
            calls += [pool.submit(client.add, "bank", self.prefix, 1) for _ in range(3)]
        self.assertEqual(sorted(call.result() for call in calls), [1, 2, 3, 4])
        self.assertEqual(sum("/v1/namespaces" in one for one in self.relay.requests), 2)

    def test_a_marker_has_the_same_bytes_for_good(self):
        """The lengths cover the padding of SHA-256, which the library for JavaScript computes."""
        client = Play(self).client
        for size in 0, 55, 56, 64, 1000:
            terms, marker = bytes(range(250)) * 4, f"{self.prefix}/paid/{size}"
            client.transaction([{"op": "add", "ns": "bank", "key": self.prefix, "by": 1}],
                               marker=marker, marker_terms=terms[:size])
            self.assertEqual(client.get("bank", marker).text,
                             "terms " + hashlib.sha256(terms[:size]).hexdigest()[:32])
        client.transaction([
            {"op": "add", "ns": "shop", "key": f"{self.prefix}/é (1)", "by": 2 ** 60},
            {"op": "put", "ns": "shop", "key": self.prefix, "value": "x"},
            {"op": "add", "ns": "bank", "key": self.prefix.encode() + b"\xff", "by": "-7"}],
            marker=f"{self.prefix}/paid", marker_namespace="bank")
        name = urllib.parse.quote(self.prefix, safe="")
        text = f"/{name}%FF/-7 shop/{name}%2F%C3%A9%20%281%29/{2 ** 60}"
        self.assertEqual(client.get("bank", f"{self.prefix}/paid").text,
                         "adds " + hashlib.sha256(text.encode()).hexdigest()[:32])

    def test_json_under_a_key_of_parts(self):
        def join(*parts):
            return self.program.call(0, "joinKey", *parts) if self.program else \
                quorate.join_key(*parts)

        client, key = Play(self).client, self.prefix + join("a/b", "a%2Fb", 7)
        self.assertEqual(key, self.prefix + "a%2Fb/a%252Fb/7")
        for parts in (), ("a", None), ("a", ""):
            self.assertRaises((TypeError, ValueError), join, *parts)
        client.put_json("bank", key, {"é": [1, None]}, only_new=True)
        self.assertEqual((client.get_json("bank", key), client.get("bank", key).content_type),
                         ({"é": [1, None]}, "application/json"))

    def test_a_token_from_the_future_locks_nobody_out(self):
        client, key = Play(self).client, Play(self).do_forget_sessions(None)
        blank = base64.urlsafe_b64decode(
            self.client.request("GET", "/v1/sessions:begin").json["token"] + "==")
        body = blank[:5] + b"\2" + blank[6:-16]
        forged = body + hmac.digest(bytes.fromhex(key), body, "sha256")[:16]
        token = base64.urlsafe_b64encode(forged).decode().rstrip("=")
        self.cluster.wait_for_links()
        self.assertIn(b"clock-skew", self.client.request(
            "PUT", "/v1/kv/cache/k", headers={"Session-Token": token}).body)
        user = client.session(token)
        with self.assertRaises(quorate.NotApplied) as raised:
            user.put("cache", self.prefix, "x", level="session")
        self.assertEqual(raised.exception.slug, "bad-session-token")
        user.put("cache", self.prefix, "x", level="session")
        self.assertTrue(user.was_reset)

    def test_arguments(self):
        """A right value is sent, and a wrong one is an error before anything is."""
        play, usual = Play(self, self.relay), SUITE["arguments"]

        def is_sent(method, arguments, options):
            self.relay.plan([], "forbidden")
            try:
                if method == "__init__":
                    self.make(*arguments, **options).get("bank", "k")
                else:
                    result = getattr(play.client, method)(*arguments, **options)
                    if hasattr(result, "__next__"):
                        next(result)
            except quorate.QuorateError as error:
                self.assertEqual(error.slug, "forbidden")
            except (TypeError, ValueError) as error:
                self.assertEqual(self.relay.requests, [])
                self.assertNotIn("secret", str(error))
                # It names the argument and what is expected, and is no accident of the code.
                self.assertRegex(str(error), "should|at least|no sense|option|keyword|which would|"
                                             "give |fit|has |JSON|surrogates|range|Invalid URL")
            return bool(self.relay.requests)

        play.names["url"] = self.relay.url
        for method in ["__init__", *METHODS]:
            parameters = list(inspect.signature(getattr(quorate.Quorate, method)).parameters
                              .values())[1:]
            places = [one.name for one in parameters if one.kind != one.KEYWORD_ONLY]
            names = [one.name for one in parameters
                     if one.name not in ("cafile", "cert", "headers")]
            table = {name: usual.get(f"{name} of {method}", usual[name]) for name in usual}
            for name in names + ["misspelt"]:
                for kind in ("right", "wrong"):
                    for value in table[name].get(kind, []):
                        given = play.fill({**{one: table[one]["right"][0] for one in places},
                                           name: value})
                        arguments = [given.pop(one) for one in places]
                        with self.subTest(method=method, name=name, value=f"{value!r:.80}"):
                            self.assertEqual(is_sent(method, arguments, given), kind == "right")

    def test_outages(self):
        """Each request of each call fails in each way, once or for good."""
        outages = SUITE["outages"]
        self.judge = quorate.Quorate(f"http://127.0.0.1:{self.relay.proxy_port}", timeout=LONG)
        self.addCleanup(self.judge.close)
        for name, case in outages["calls"].items():
            last = self.outage(case, []) - 1
            plans = {moment: outages["of the others"] for moment in range(last)}
            plans[last] = outages["of the last request"]
            if self.is_in_browser:
                plans = {last: outages["of the last request in a browser"]}
            for moment, faults in plans.items():
                for fault, then in [(fault, None) for fault in faults["once"]] + \
                        [(fault, "outage") for fault in faults["for good"]]:
                    with self.subTest(name, moment=moment, fault=fault, then=then):
                        self.outage(case, moment * [None] + [fault], then)

    def outage(self, case, faults, then=None):
        """Returns how many requests the call has sent."""
        play = Play(self, self.relay)
        play.names["judge"] = self.judge
        play.steps([{**step, "by": "$judge"} for step in case.get("before", [])])
        self.relay.plan(faults, then)
        step = play.fill(case["call"])
        outcome, step, result = self.attempt(play, step)
        count = len(self.relay.requests)
        is_given_up = case.get("once") and faults[-1:] != ["contention"] and outcome == "unknown"
        self.assertTrue(then or outcome == "done" or is_given_up, result)
        if outcome == "unknown":
            if step != play.fill(case["call"]):  # it has a key now, and any client can go on
                self.assertEqual(self.attempt(play, {**step, "by": play.connect()})[0], "unknown")
            self.relay.plan([])
            outcome, _, result = self.attempt(play, step)
            self.assertEqual(outcome, "done", result)
        if outcome == "done" and "gives" in step:
            expect(result, step["gives"], step)
        play.steps([{**check, "by": "$judge"} for check in case.get(outcome, [])])
        return count

    def attempt(self, play, step):
        """The outcome, the step that continues it, and the result or error."""
        try:
            result = play.call(step)
        except quorate.QuorateError as error:
            key = {"idempotency_key": error.idempotency_key} if error.idempotency_key else {}
            return error.outcome, {**step, **key}, error
        if "batch" not in step or all(answer["status"] < 400 for answer in result):
            return "done", step, result
        lines = [{**line, "idempotency-key": answer.get("idempotency-key")}
                 for line, answer in zip(step["batch"][0], result)]
        return result[0]["outcome"], {**step, "batch": [lines]}, result
